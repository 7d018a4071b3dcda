/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/delivery.h"

#include <stdio.h>

#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

static struct rng_seeded rng;
static struct peer_id bob, eve;
static mono_t now;

static int set_up(void **state)
{
	rng_seed(&rng, 7);
	bob = person_id(0x12);
	eve = person_id(0x13);
	now = t0;
	*state = delivery_new(&rng.rng);
	return 0;
}

static int tear_down(void **state)
{
	delivery_free(*state);
	return 0;
}

static struct delivery_message make_message(unsigned n)
{
	struct delivery_message l = {.raw = BYTES_LIT("hello")};

	l.id.at[0] = (uint8_t)(n >> 8);
	l.id.at[1] = (uint8_t)n;
	return l;
}

static void stored(struct delivery *p, unsigned n)
{
	struct delivery_message l = make_message(n);

	delivery_on_stored(p, &bob, &l, now);
}

static void answered(struct delivery *p, unsigned n, enum message_refusal refusal)
{
	const struct message_ack v = {make_message(n).id, refusal};

	delivery_on_ack(p, &bob, &v, now);
}

/* Returns all due decisions as text, such as "send 1, fetch, done 1". */
static const char *decisions(struct delivery *p)
{
	static const char *const words[] = {"send", "fetch", "held", "tried", "done", "dead"};
	static char text[400];
	struct delivery_decision d;
	size_t len = 0;

	text[0] = '\0';
	while (delivery_next(p, now, &d) && len < sizeof(text) - 40) {
		len += (size_t)snprintf(text + len, sizeof(text) - len, "%s%s", len ? ", " : "", words[d.what]);
		if (d.what != DELIVERY_FETCH)
			len += (size_t)snprintf(text + len, sizeof(text) - len, " %u", d.id.at[0] << 8 | d.id.at[1]);
	}
	return text;
}

static void fetched(struct delivery *p, unsigned from, unsigned count, bool more)
{
	struct delivery_message l[DELIVERY_BATCH];

	for (unsigned i = 0; i < count; i++)
		l[i] = make_message(from + i);
	delivery_on_fetched(p, &bob, l, count, more, now);
}

static void sends_at_once_to_a_reachable_peer(void **state)
{
	delivery_set_reachable(*state, &bob, true, now);
	stored(*state, 1);
	stored(*state, 2);
	assert_string_equal(decisions(*state), "send 1, send 2");
	answered(*state, 1, MESSAGE_NONE);
	answered(*state, 2, MESSAGE_INVALID);
	assert_string_equal(decisions(*state), "done 1, dead 2");
}

static void a_withdrawn_message_is_not_tried_again(void **state)
{
	const struct message_id id = make_message(1).id;

	delivery_set_reachable(*state, &bob, true, now);
	stored(*state, 1);
	stored(*state, 2);
	assert_string_equal(decisions(*state), "send 1, send 2");
	now = mono_add_ms(now, 3000);
	delivery_tick(*state, now);
	assert_true(delivery_withdraw(*state, &bob, &id, now));
	assert_false(delivery_withdraw(*state, &bob, &id, now));
	assert_false(delivery_withdraw(*state, &eve, &id, now));
	assert_string_equal(decisions(*state), "tried 2, send 2");
}

static void keeps_nothing_in_memory_for_an_offline_peer(void **state)
{
	struct delivery_stats f;

	for (unsigned i = 0; i < 100; i++)
		stored(*state, i);
	assert_string_equal(decisions(*state), "");
	delivery_get_stats(*state, &f);
	assert_int_equal(f.messages, 0);
	delivery_set_reachable(*state, &eve, true, now);
	assert_string_equal(decisions(*state), "");
	delivery_set_reachable(*state, &bob, true, now);
	assert_string_equal(decisions(*state), "fetch");
}

static void the_next_batch_follows_the_last_ack(void **state)
{
	delivery_on_backlog(*state, &bob, now);
	delivery_set_reachable(*state, &bob, true, now);
	assert_string_equal(decisions(*state), "fetch");
	fetched(*state, 1, 2, true);
	assert_string_equal(decisions(*state), "send 1, send 2");
	answered(*state, 1, MESSAGE_NONE);
	assert_string_equal(decisions(*state), "done 1");
	answered(*state, 2, MESSAGE_NONE);
	assert_string_equal(decisions(*state), "done 2, fetch");
	/* A message that is stored meanwhile does not overtake the backlog. */
	stored(*state, 3);
	fetched(*state, 3, 1, false);
	assert_string_equal(decisions(*state), "send 3");
	answered(*state, 3, MESSAGE_NONE);
	stored(*state, 4);
	assert_string_equal(decisions(*state), "done 3, send 4");
}

static void the_batch_grows_while_all_are_acknowledged(void **state)
{
	const size_t limits[] = {50, 100, 200, 400, DELIVERY_BATCH_MAX, DELIVERY_BATCH_MAX, DELIVERY_BATCH};
	struct delivery_decision d;

	delivery_on_backlog(*state, &bob, now);
	delivery_set_reachable(*state, &bob, true, now);
	for (unsigned i = 0; i < sizeof(limits) / sizeof(limits[0]); i++) {
		assert_true(delivery_next(*state, now, &d) && d.what == DELIVERY_FETCH);
		assert_int_equal(d.limit, limits[i]);
		fetched(*state, i, 1, true);
		(void)decisions(*state);
		answered(*state, i, i == 5 ? MESSAGE_FULL : MESSAGE_NONE);
		if (i == 5) { /* a refusal resets the batch size */
			now = mono_add_ms(now, DELIVERY_FULL_MS_MAX);
			delivery_tick(*state, now);
		}
		assert_true(i == 5 || (delivery_next(*state, now, &d) && d.what == DELIVERY_DONE));
	}
}

static void gives_up_after_five_tries(void **state)
{
	static const int64_t patience[DELIVERY_TRIES] = {2000, 4000, 8000, 16000, 30000};

	delivery_set_reachable(*state, &bob, true, now);
	stored(*state, 1);
	assert_string_equal(decisions(*state), "send 1");
	for (unsigned i = 0; i < DELIVERY_TRIES; i++) {
		int64_t ms = mono_since_ms(delivery_deadline(*state), now);

		assert_in_range(ms, patience[i] * 4 / 5, patience[i] * 6 / 5);
		now = mono_add_ms(now, ms - 1);
		delivery_tick(*state, now);
		assert_string_equal(decisions(*state), "");
		now = mono_add_ms(now, 2);
		delivery_tick(*state, now);
		assert_string_equal(decisions(*state), i < DELIVERY_TRIES - 1 ? "tried 1, send 1" : "dead 1");
	}
	assert_true(mono_is_never(delivery_deadline(*state)));
}

static void run_to_deadline(struct delivery *p)
{
	now = delivery_deadline(p);
	delivery_tick(p, now);
}

/* A retry opens a new stream, so whatever is not sent again at once is overtaken. */
static void a_retry_repeats_all_messages_in_flight_in_order(void **state)
{
	const char *next = "";

	delivery_set_reachable(*state, &bob, true, now);
	for (unsigned first = 0; first < 300; first += 3) {
		char expected[100];

		for (unsigned n = first; n < first + 3; n++) {
			stored(*state, n);
			assert_memory_equal(decisions(*state), "send", 4);
			now = mono_add_ms(now, first);
		}
		for (next = ""; !next[0]; next = decisions(*state))
			run_to_deadline(*state);
		snprintf(expected, sizeof(expected), "tried %u, tried %u, tried %u, send %u, send %u, send %u", first,
			first + 1, first + 2, first, first + 1, first + 2);
		assert_string_equal(next, expected);
		for (unsigned n = first; n < first + 3; n++)
			answered(*state, n, MESSAGE_NONE);
		assert_memory_equal(decisions(*state), "done", 4);
	}
}

static void a_retry_does_not_overtake_a_refused_message(void **state)
{
	delivery_set_reachable(*state, &bob, true, now);
	stored(*state, 1);
	stored(*state, 2);
	assert_string_equal(decisions(*state), "send 1, send 2");
	answered(*state, 1, MESSAGE_FULL);
	now = mono_add_ms(now, 3000);
	delivery_tick(*state, now);
	assert_string_equal(decisions(*state), "fetch");
}

static void a_denial_fails_all_messages_in_flight(void **state)
{
	delivery_set_reachable(*state, &bob, true, now);
	stored(*state, 1);
	stored(*state, 2);
	assert_string_equal(decisions(*state), "send 1, send 2");
	delivery_on_backlog(*state, &bob, now);
	delivery_on_denied(*state, &bob, now);
	assert_string_equal(decisions(*state), "dead 1, dead 2, fetch");
	fetched(*state, 3, 1, false);
	assert_string_equal(decisions(*state), "send 3"); /* the peer may accept messages now */
}

/* Stored tries count after a restart too. */
static void stored_tries_are_counted(void **state)
{
	struct delivery_message l = make_message(1);

	l.tries = DELIVERY_TRIES - 1;
	delivery_on_backlog(*state, &bob, now);
	delivery_set_reachable(*state, &bob, true, now);
	assert_string_equal(decisions(*state), "fetch");
	delivery_on_fetched(*state, &bob, &l, 1, false, now);
	assert_string_equal(decisions(*state), "send 1");
	now = mono_add_ms(now, 36001);
	delivery_tick(*state, now);
	assert_string_equal(decisions(*state), "dead 1");
}

/* A later version may have tried more often. */
static void too_many_stored_tries_leave_one(void **state)
{
	for (unsigned tries = DELIVERY_TRIES; tries < DELIVERY_TRIES + 3; tries++) {
		struct delivery_message l = make_message(tries);

		l.tries = tries;
		delivery_on_backlog(*state, &bob, now);
		delivery_set_reachable(*state, &bob, true, now);
		assert_string_equal(decisions(*state), "fetch");
		delivery_on_fetched(*state, &bob, &l, 1, false, now);
		assert_memory_equal(decisions(*state), "send", 4);
		assert_in_range(mono_since_ms(delivery_deadline(*state), now), 24000, 36000);
		now = mono_add_ms(now, 36001);
		delivery_tick(*state, now);
		assert_memory_equal(decisions(*state), "dead", 4);
	}
}

static void the_window_is_limited(void **state)
{
	struct delivery_decision d;
	unsigned sent = 0;

	delivery_set_reachable(*state, &bob, true, now);
	for (unsigned i = 0; i <= DELIVERY_WINDOW_MAX; i++)
		stored(*state, i);
	while (delivery_next(*state, now, &d))
		sent += d.what == DELIVERY_SEND;
	assert_int_equal(sent, DELIVERY_WINDOW_MAX);
}

static void a_disconnect_does_not_count_as_a_try(void **state)
{
	delivery_set_reachable(*state, &bob, true, now);
	stored(*state, 1);
	assert_string_equal(decisions(*state), "send 1");
	delivery_set_reachable(*state, &bob, false, now);
	now = mono_add_ms(now, 3600000);
	delivery_tick(*state, now);
	assert_string_equal(decisions(*state), "");
	delivery_set_reachable(*state, &bob, true, now);
	assert_string_equal(decisions(*state), "fetch");
}

static void reachability_can_change_during_a_fetch(void **state)
{
	delivery_on_backlog(*state, &bob, now);
	delivery_set_reachable(*state, &bob, true, now);
	assert_string_equal(decisions(*state), "fetch");
	delivery_set_reachable(*state, &bob, false, now);
	fetched(*state, 1, 1, false);
	assert_string_equal(decisions(*state), "");
	delivery_set_reachable(*state, &bob, true, now);
	assert_string_equal(decisions(*state), "fetch");
	delivery_set_reachable(*state, &bob, false, now);
	delivery_set_reachable(*state, &bob, true, now);
	assert_string_equal(decisions(*state), "");
	fetched(*state, 1, 1, false);
	assert_string_equal(decisions(*state), "send 1");
}

static void a_failed_fetch_is_retried(void **state)
{
	delivery_on_backlog(*state, &bob, now);
	delivery_set_reachable(*state, &bob, true, now);
	assert_string_equal(decisions(*state), "fetch");
	delivery_on_fetch_failed(*state, &bob, now);
	assert_string_equal(decisions(*state), "");
	now = mono_add_ms(now, 601);
	delivery_tick(*state, now);
	assert_string_equal(decisions(*state), "fetch");
	fetched(*state, 1, 1, false);
	assert_string_equal(decisions(*state), "send 1");
}

static void a_full_recipient_causes_exponential_backoff(void **state)
{
	static const int64_t waits[] = {500, 1000, 2000, 4000, 8000, 16000, 30000, 30000};

	delivery_set_reachable(*state, &bob, true, now);
	stored(*state, 1);
	stored(*state, 2);
	assert_string_equal(decisions(*state), "send 1, send 2");
	for (size_t i = 0; i < sizeof(waits) / sizeof(waits[0]); i++) {
		answered(*state, 1, MESSAGE_FULL);
		answered(*state, 2, MESSAGE_FULL);
		assert_string_equal(decisions(*state), "");
		now = mono_add_ms(now, waits[i] * 4 / 5 - 1);
		delivery_tick(*state, now);
		assert_string_equal(decisions(*state), "");
		now = mono_add_ms(now, waits[i] * 2 / 5 + 2);
		delivery_tick(*state, now);
		assert_string_equal(decisions(*state), "fetch");
		fetched(*state, 1, 2, false);
		assert_string_equal(decisions(*state), "send 1, send 2");
	}
	/* One accepted message resets the backoff. */
	answered(*state, 1, MESSAGE_NONE);
	answered(*state, 2, MESSAGE_FULL);
	now = mono_add_ms(now, 601);
	delivery_tick(*state, now);
	assert_string_equal(decisions(*state), "done 1, fetch");
}

/* Messages beyond the memory limit stay in the database, for every recipient. */
static void memory_use_is_limited(void **state)
{
	static uint8_t large[MESSAGE_BODY_MAX];
	struct delivery_message l = {.raw = bytes_of(large, sizeof(large))};
	struct delivery_stats f;
	struct delivery_decision d;

	delivery_set_reachable(*state, &bob, true, now);
	for (unsigned i = 0; i < 40; i++) {
		l.id.at[1] = (uint8_t)i;
		delivery_on_stored(*state, &bob, &l, now);
	}
	delivery_on_backlog(*state, &eve, now);
	delivery_set_reachable(*state, &eve, true, now);
	while (delivery_next(*state, now, &d))
		assert_int_equal(d.what, DELIVERY_SEND);
	delivery_get_stats(*state, &f);
	assert_int_equal(f.bytes, DELIVERY_BYTES_MAX);
	/* Eve's turn comes when there is room for a whole batch. */
	answered(*state, 0, MESSAGE_NONE);
	assert_string_equal(decisions(*state), "done 0");
	answered(*state, 1, MESSAGE_NONE);
	assert_string_equal(decisions(*state), "done 1, fetch");
}

/* A batch is fetched as long as its first message fits, however long that is. */
static void the_memory_limit_can_be_reached(void **state)
{
	static uint8_t large[MESSAGE_BYTES_MAX];
	size_t left = DELIVERY_BYTES_MAX - MESSAGE_BYTES_MAX;
	struct delivery_decision d;

	delivery_set_reachable(*state, &bob, true, now);
	while (left > 0) {
		struct delivery_message l = {.raw = bytes_of(large, left < sizeof(large) ? left : sizeof(large))};

		delivery_on_stored(*state, &bob, &l, now);
		left -= l.raw.len;
	}
	while (delivery_next(*state, now, &d))
		assert_int_equal(d.what, DELIVERY_SEND);
	delivery_on_backlog(*state, &eve, now);
	delivery_set_reachable(*state, &eve, true, now);
	assert_string_equal(decisions(*state), "fetch");
}

static void held(struct delivery *p, unsigned n)
{
	const struct message_id id = make_message(n).id;

	delivery_on_held(p, &bob, &id, now);
}

/* Held messages are also sent directly, and first, when the recipient returns. */
static void held_messages_are_also_sent_directly(void **state)
{
	struct delivery *p = *state;
	struct delivery_decision d;

	stored(p, 1);
	delivery_set_mailbox_route(p, &bob, true, now);
	assert_true(delivery_next(p, now, &d));
	assert_int_equal(d.what, DELIVERY_FETCH);
	assert_int_equal(d.which, DELIVERY_SELECT_OWN);
	fetched(p, 1, 1, false);
	assert_string_equal(decisions(p), "send 1");
	held(p, 1);
	assert_string_equal(decisions(p), "held 1");
	stored(p, 2);
	assert_string_equal(decisions(p), "send 2");
	delivery_set_reachable(p, &bob, true, now);
	assert_true(delivery_next(p, now, &d));
	assert_int_equal(d.which, DELIVERY_SELECT_HELD);
	fetched(p, 1, 1, false);
	assert_string_equal(decisions(p), "send 1");
	answered(p, 1, MESSAGE_NONE);
	assert_true(delivery_next(p, now, &d)); /* the result of the first message */
	assert_int_equal(d.what, DELIVERY_DONE);
	assert_true(delivery_next(p, now, &d));
	assert_int_equal(d.which, DELIVERY_SELECT_PENDING);
	fetched(p, 2, 1, false);
	assert_string_equal(decisions(p), "send 2");
}

/* Asserts that the only decision is a fetch of `which`. */
static void fetches(struct delivery *p, enum delivery_selection which)
{
	struct delivery_decision d;

	assert_true(delivery_next(p, now, &d));
	assert_int_equal(d.what, DELIVERY_FETCH);
	assert_int_equal(d.which, which);
	assert_false(delivery_next(p, now, &d));
}

/* Held messages are remembered while the recipient is offline, and fetched when it returns. */
static void held_messages_are_fetched_when_the_recipient_returns(void **state)
{
	struct delivery *p = *state;

	delivery_on_held_backlog(p, &bob, now);
	assert_false(delivery_is_pending(p, &bob, NULL));
	answered(p, 9, MESSAGE_NONE); /* too late */
	delivery_set_reachable(p, &bob, true, now);
	fetches(p, DELIVERY_SELECT_HELD);
	fetched(p, 1, 0, false);
	fetches(p, DELIVERY_SELECT_PENDING);
	fetched(p, 1, 0, false);
	delivery_on_held_backlog(p, &bob, now);
	fetches(p, DELIVERY_SELECT_HELD);
}

static void held_messages_are_not_fetched_for_a_mailbox(void **state)
{
	struct delivery *p = *state;

	delivery_set_mailbox_route(p, &bob, true, now);
	delivery_on_held_backlog(p, &bob, now);
	assert_string_equal(decisions(p), "");
	delivery_set_reachable(p, &bob, true, now);
	fetches(p, DELIVERY_SELECT_HELD);
}

/* This node is a mailbox node for bob, and sends its own messages for him to another one. */
static void copies_for_others_are_fetched_when_the_recipient_returns(void **state)
{
	struct delivery *p = *state;

	for (int closes_route = 0; closes_route < 2; closes_route++) {
		delivery_set_mailbox_route(p, &bob, true, now);
		delivery_on_backlog(p, &bob, now);
		fetches(p, DELIVERY_SELECT_OWN);
		fetched(p, 0, 0, false);
		if (closes_route)
			delivery_set_mailbox_route(p, &bob, false, now);
		assert_false(delivery_is_pending(p, &bob, NULL)); /* a copy needs no further mailbox node */
		delivery_set_reachable(p, &bob, true, now);
		fetches(p, DELIVERY_SELECT_PENDING);
		fetched(p, 0, 0, false);
		delivery_set_reachable(p, &bob, true, now);
		assert_string_equal(decisions(p), "");
		delivery_set_reachable(p, &bob, false, now);
	}
}

/* A silent mailbox node says nothing about the recipient. */
static void a_silent_mailbox_fails_no_message(void **state)
{
	struct delivery *p = *state;

	stored(p, 1);
	delivery_set_mailbox_route(p, &bob, true, now);
	assert_string_equal(decisions(p), "fetch");
	fetched(p, 1, 1, false);
	assert_string_equal(decisions(p), "send 1");
	for (unsigned i = 1; i < DELIVERY_TRIES; i++) {
		now = mono_add_ms(now, 36000);
		delivery_tick(p, now);
		assert_string_equal(decisions(p), "tried 1, send 1");
	}
	for (unsigned i = 0; i < 40; i++) {
		const char *said = decisions(p);

		assert_null(strstr(said, "dead"));
		if (strstr(said, "fetch"))
			fetched(p, 1, 1, false);
		now = mono_add_ms(now, 10000);
		delivery_tick(p, now);
	}
	delivery_set_reachable(p, &bob, true, now);
	assert_true(delivery_is_pending(p, &bob, NULL));
}

static void reports_pending_messages(void **state)
{
	const struct message_id first = make_message(1).id, second = make_message(2).id;
	struct delivery *p = *state;

	assert_false(delivery_is_pending(p, &bob, NULL));
	assert_false(delivery_is_pending(p, &bob, &first));
	delivery_set_reachable(p, &bob, true, now);
	stored(p, 1);
	assert_true(delivery_is_pending(p, &bob, NULL));
	assert_true(delivery_is_pending(p, &bob, &first));
	assert_false(delivery_is_pending(p, &bob, &second));
	assert_false(delivery_is_pending(p, &eve, NULL));
	stored(p, 2);
	assert_true(delivery_is_pending(p, &bob, &second));
	delivery_on_backlog(p, &eve, now);
	assert_true(delivery_is_pending(p, &eve, NULL));
	assert_false(delivery_is_pending(p, &eve, &first));
}

static void acks_for_unknown_messages_are_ignored(void **state)
{
	answered(*state, 9, MESSAGE_NONE);
	delivery_set_reachable(*state, &bob, true, now);
	answered(*state, 9, MESSAGE_FULL);
	stored(*state, 1);
	assert_string_equal(decisions(*state), "send 1");
}

static void a_mailbox_node_gets_one_message_at_a_time_from_the_oldest(void **state)
{
	struct delivery *p = *state;
	struct delivery_decision d;

	delivery_set_mailbox_route(p, &bob, true, now);
	stored(p, 1);
	assert_true(delivery_next(p, now, &d) && d.what == DELIVERY_FETCH && d.must_unhold && d.limit == 1);
	fetched(p, 1, 1, false);
	stored(p, 2);
	assert_string_equal(decisions(p), "send 1");
	answered(p, 1, MESSAGE_FULL);
	assert_false(delivery_is_peer_full(p, &bob)); /* the mailbox node is full, not the recipient */
	now = mono_add_ms(now, DELIVERY_FULL_MS_MAX);
	delivery_tick(p, now);
	assert_true(delivery_next(p, now, &d) && d.what == DELIVERY_FETCH && !d.must_unhold);
	delivery_set_reachable(p, &bob, true, now);
	fetched(p, 1, 1, true); /* fetched for the mailbox node; held messages may come first now */
	assert_string_equal(decisions(p), "fetch");
	fetched(p, 1, 2, true);
	answered(p, 1, MESSAGE_FULL);
	answered(p, 2, MESSAGE_NONE);
	assert_true(delivery_is_peer_full(p, &bob));
}

static void held_messages_stay_first_until_they_are_confirmed(void **state)
{
	struct delivery *p = *state;

	delivery_on_held_backlog(p, &bob, now);
	delivery_set_reachable(p, &bob, true, now);
	fetches(p, DELIVERY_SELECT_HELD);
	delivery_set_reachable(p, &bob, false, now); /* during the fetch */
	fetched(p, 1, 1, false);
	delivery_set_reachable(p, &bob, true, now);
	fetches(p, DELIVERY_SELECT_HELD);
	fetched(p, 1, 1, false);
	assert_string_equal(decisions(p), "send 1");
	delivery_set_reachable(p, &bob, false, now); /* before the acknowledgement */
	delivery_set_reachable(p, &bob, true, now);
	fetches(p, DELIVERY_SELECT_HELD);
	fetched(p, 1, 1, false);
	assert_string_equal(decisions(p), "send 1");
	answered(p, 1, MESSAGE_FULL);
	now = mono_add_ms(now, DELIVERY_FULL_MS_MAX);
	delivery_tick(p, now);
	fetches(p, DELIVERY_SELECT_HELD);
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		T(sends_at_once_to_a_reachable_peer),
		T(a_withdrawn_message_is_not_tried_again),
		T(keeps_nothing_in_memory_for_an_offline_peer),
		T(the_next_batch_follows_the_last_ack),
		T(the_batch_grows_while_all_are_acknowledged),
		T(gives_up_after_five_tries),
		T(a_retry_repeats_all_messages_in_flight_in_order),
		T(a_retry_does_not_overtake_a_refused_message),
		T(a_mailbox_node_gets_one_message_at_a_time_from_the_oldest),
		T(held_messages_stay_first_until_they_are_confirmed),
		T(a_denial_fails_all_messages_in_flight),
		T(stored_tries_are_counted),
		T(too_many_stored_tries_leave_one),
		T(the_window_is_limited),
		T(a_disconnect_does_not_count_as_a_try),
		T(reachability_can_change_during_a_fetch),
		T(a_failed_fetch_is_retried),
		T(a_full_recipient_causes_exponential_backoff),
		T(memory_use_is_limited),
		T(the_memory_limit_can_be_reached),
		T(held_messages_are_also_sent_directly),
		T(held_messages_are_fetched_when_the_recipient_returns),
		T(held_messages_are_not_fetched_for_a_mailbox),
		T(copies_for_others_are_fetched_when_the_recipient_returns),
		T(a_silent_mailbox_fails_no_message),
		T(reports_pending_messages),
		T(acks_for_unknown_messages_are_ignored),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
