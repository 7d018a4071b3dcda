/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/mailbox_route.h"

#include <stdio.h>

#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

static struct peer_id bob, mailboxes[3];
static mono_t now;

static int set_up(void **state)
{
	bob = person_id(0x12);
	for (uint8_t i = 0; i < 3; i++)
		mailboxes[i] = person_id((uint8_t)(0x20 + i));
	now = t0;
	*state = mailbox_routes_new();
	return 0;
}

static int tear_down(void **state)
{
	mailbox_routes_free(*state);
	return 0;
}

/* Returns all due decisions as text, such as "choose, open 1". `reached` mailbox nodes are reachable. */
static const char *decisions(struct mailbox_routes *d, size_t reached)
{
	static const char *const words[] = {"choose", "keys", "open", "close"};
	static char text[200];
	struct mailbox_route_decision x;
	size_t len = 0;

	text[0] = '\0';
	mailbox_routes_tick(d, now);
	while (mailbox_routes_next(d, &x)) {
		int who = 0;

		while (who < 3 && !peer_id_eq(&x.mailbox, &mailboxes[who]))
			who++;
		len += (size_t)snprintf(text + len, sizeof(text) - len, "%s%s", len ? ", " : "", words[x.what]);
		if (x.what == MAILBOX_ROUTE_CHOOSE)
			mailbox_routes_set_candidates(d, &x.to, mailboxes, reached, now);
		else
			len += (size_t)snprintf(text + len, sizeof(text) - len, " %d", who);
	}
	return text;
}

static void advance_clock(int64_t ms)
{
	now = mono_add_ms(now, ms);
}

static void an_offline_recipient_gets_a_mailbox(void **state)
{
	struct mailbox_routes *d = *state;

	mailbox_routes_request(d, &bob, now);
	assert_string_equal(decisions(d, 3), "");
	advance_clock(MAILBOX_ROUTE_DELAY_MS);
	assert_string_equal(decisions(d, 3), "choose, keys 0");
	assert_null(mailbox_routes_get_node(d, &bob));
	advance_clock(MAILBOX_ROUTE_KEYS_MS);
	assert_string_equal(decisions(d, 3), "open 0");
	assert_true(peer_id_eq(mailbox_routes_get_node(d, &bob), &mailboxes[0]));
	assert_true(peer_id_eq(mailbox_routes_get_recipient(d, &mailboxes[0], 0), &bob));
	assert_null(mailbox_routes_get_recipient(d, &mailboxes[0], 1));
	assert_null(mailbox_routes_get_recipient(d, &mailboxes[1], 0));
	mailbox_routes_on_recipient_up(d, &bob);
	assert_string_equal(decisions(d, 3), "close 0");
	assert_true(mono_is_never(mailbox_routes_deadline(d)));
}

static void a_restarting_recipient_needs_no_mailbox(void **state)
{
	struct mailbox_routes *d = *state;

	mailbox_routes_request(d, &bob, now);
	advance_clock(MAILBOX_ROUTE_DELAY_MS - 1);
	mailbox_routes_on_recipient_up(d, &bob);
	advance_clock(MAILBOX_ROUTE_DELAY_MS);
	assert_string_equal(decisions(d, 3), "");
}

static void the_route_opens_when_keys_arrive(void **state)
{
	struct mailbox_routes *d = *state;

	mailbox_routes_request(d, &bob, now);
	advance_clock(MAILBOX_ROUTE_DELAY_MS);
	assert_string_equal(decisions(d, 3), "choose, keys 0");
	mailbox_routes_on_keys(d, &bob);
	assert_string_equal(decisions(d, 3), "open 0");
}

static void a_failed_mailbox_is_replaced(void **state)
{
	struct mailbox_routes *d = *state;

	mailbox_routes_request(d, &bob, now);
	advance_clock(MAILBOX_ROUTE_DELAY_MS);
	(void)decisions(d, 3);
	mailbox_routes_on_keys(d, &bob);
	(void)decisions(d, 3);
	mailbox_routes_on_refused(d, &bob);
	assert_string_equal(decisions(d, 3), "close 0, choose, keys 1");
	mailbox_routes_on_node_down(d, &mailboxes[1]);
	mailboxes[1] = mailboxes[2];
	assert_string_equal(decisions(d, 2), "choose, keys 1");
	mailbox_routes_on_keys(d, &bob);
	assert_string_equal(decisions(d, 2), "open 1");
	mailbox_routes_on_refused(d, &bob);
	assert_string_equal(decisions(d, 2), "close 1, choose"); /* no candidate is left */
	advance_clock(MAILBOX_ROUTE_RETRY_MS);
	assert_string_equal(decisions(d, 2), "choose, keys 0");
}

/* Events can arrive at any time, also for recipients without a route. */
static void unexpected_events_are_ignored(void **state)
{
	struct peer_id eve = person_id(0x13);
	struct mailbox_routes *d = *state;

	mailbox_routes_set_candidates(d, &eve, mailboxes, 3, now);
	mailbox_routes_on_keys(d, &eve);
	mailbox_routes_on_refused(d, &eve);
	mailbox_routes_on_recipient_up(d, &eve);
	mailbox_routes_request(d, &bob, now);
	mailbox_routes_set_candidates(d, &bob, mailboxes, 3, now);
	mailbox_routes_on_keys(d, &bob);
	mailbox_routes_on_refused(d, &bob);
	mailbox_routes_on_node_down(d, &mailboxes[0]);
	mailbox_routes_on_node_up(d); /* it may be restarting */
	assert_string_equal(decisions(d, 3), "");
	advance_clock(MAILBOX_ROUTE_DELAY_MS);
	assert_string_equal(decisions(d, 3), "choose, keys 0");
	mailbox_routes_on_refused(d, &bob);
	mailbox_routes_on_node_down(d, &mailboxes[1]);
	assert_string_equal(decisions(d, 3), "");
	mailbox_routes_on_keys(d, &bob);
	assert_string_equal(decisions(d, 3), "open 0");
	mailbox_routes_on_keys(d, &bob);
	mailbox_routes_set_candidates(d, &bob, mailboxes, 3, now);
	mailbox_routes_on_node_down(d, &mailboxes[1]);
	mailbox_routes_on_node_up(d);
	assert_string_equal(decisions(d, 3), "");
	mailbox_routes_on_node_down(d, &mailboxes[0]);
	assert_string_equal(decisions(d, 3), "close 0, choose, keys 0");
}

static void a_new_connection_ends_the_backoff(void **state)
{
	struct mailbox_routes *d = *state;

	mailbox_routes_request(d, &bob, now);
	advance_clock(MAILBOX_ROUTE_DELAY_MS);
	assert_string_equal(decisions(d, 0), "choose");
	mailbox_routes_on_node_up(d);
	assert_string_equal(decisions(d, 1), "choose, keys 0");
}

static void the_number_of_routes_is_limited(void **state)
{
	struct mailbox_routes *d = *state;
	struct peer_id to = bob;

	for (unsigned i = 0; i <= MAILBOX_ROUTES_MAX; i++) {
		struct key_public k = {{(uint8_t)i, (uint8_t)(i >> 8), 1}};

		key_peer_id(&k, &to);
		mailbox_routes_request(d, &to, now);
	}
	advance_clock(MAILBOX_ROUTE_DELAY_MS);
	mailbox_routes_tick(d, now);
	for (unsigned i = 0; i < MAILBOX_ROUTES_MAX; i++) {
		struct mailbox_route_decision x;

		assert_true(mailbox_routes_next(d, &x));
	}
	assert_string_equal(decisions(d, 0), "");
}

/* The same membership gives the same mailbox nodes, and the load is spread. */
static void all_members_rank_mailboxes_alike(void **state)
{
	struct peer_id members[40], turned[40], a[MAILBOX_NODES_MAX], b[MAILBOX_NODES_MAX];
	unsigned work[40] = {0};

	(void)state;
	for (uint8_t i = 0; i < 40; i++)
		turned[39 - i] = members[i] = person_id((uint8_t)(1 + i));
	for (size_t i = 0; i < 40; i++) {
		assert_int_equal(mailbox_rank_nodes(&members[i], members, 40, a), MAILBOX_NODES_MAX);
		assert_int_equal(mailbox_rank_nodes(&members[i], turned, 40, b), MAILBOX_NODES_MAX);
		assert_memory_equal(a, b, sizeof(a));
		for (size_t k = 0; k < MAILBOX_NODES_MAX; k++) {
			assert_false(peer_id_eq(&a[k], &members[i]));
			for (size_t m = 0; m < 40; m++)
				work[m] += peer_id_eq(&a[k], &members[m]);
		}
	}
	for (size_t m = 0; m < 40; m++)
		assert_true(work[m] <= 12);
	assert_int_equal(mailbox_rank_nodes(&members[0], members, 2, a), 1);
}

static void a_preferred_node_comes_first(void **state)
{
	const struct peer_id a = person_id(1), b = person_id(2), c = person_id(3), d = person_id(4);
	struct peer_id nodes[MAILBOX_NODES_MAX] = {a, b};

	(void)state;
	assert_int_equal(mailbox_prefer_node(&b, nodes, 2), 2);
	assert_true(peer_id_eq(&nodes[0], &b) && peer_id_eq(&nodes[1], &a));
	assert_int_equal(mailbox_prefer_node(&c, nodes, 2), 3);
	assert_true(peer_id_eq(&nodes[0], &c) && peer_id_eq(&nodes[1], &b) && peer_id_eq(&nodes[2], &a));
	assert_int_equal(mailbox_prefer_node(&d, nodes, 3), 3);
	assert_true(peer_id_eq(&nodes[0], &d) && peer_id_eq(&nodes[1], &c) && peer_id_eq(&nodes[2], &b));
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		T(an_offline_recipient_gets_a_mailbox),
		T(a_restarting_recipient_needs_no_mailbox),
		T(the_route_opens_when_keys_arrive),
		T(a_failed_mailbox_is_replaced),
		T(unexpected_events_are_ignored),
		T(a_new_connection_ends_the_backoff),
		T(the_number_of_routes_is_limited),
		T(all_members_rank_mailboxes_alike),
		T(a_preferred_node_comes_first),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
