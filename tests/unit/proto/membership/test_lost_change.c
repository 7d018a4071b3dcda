/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/lost_change.h"

#include "proto/membership/metadata_gossip.h"
#include "tests/lib/golden.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#include <stdio.h>

struct node {
	struct key_pair key;
	struct members members;
	struct membership_events events;
	struct gossip names;
	struct lost_change lc;
	struct snapshot first, second; /* two admins derive these from `members.before` */
	unsigned count[MEMBERSHIP_EVENT_KINDS];
	char alert[512];
};

static void link_to(struct snapshot *s, const struct snapshot *base)
{
	struct key_pair admin = person(GOLDEN_ADMIN_SEED);

	snapshot_link(s, chain_after(base ? base->hash : NULL, base ? &base->chain : NULL), &admin);
}

/* The base has 3 members, and the first change adds one. The second change, to `members`, is current, but this node's
 * copy of it has no chain. */
static void start_node(struct node *n, unsigned members)
{
	*n = (struct node){.key = person(0x11),
		.members = {.has_held = true,
			.before = snapshot_of("2026-06-01T12:30:00Z", 3),
			.held = snapshot_of("2026-06-01T12:32:00Z", members)},
		.first = snapshot_of("2026-06-01T12:31:00Z", 4),
		.second = snapshot_of("2026-06-01T12:32:00Z", members)};
	link_to(&n->members.before, NULL);
	link_to(&n->first, &n->members.before);
	link_to(&n->second, &n->members.before);
	membership_events_init(&n->events);
	gossip_init(&n->names, &n->key, NULL, &n->events);
	lost_change_init(&n->lc, &n->members, &n->names, &n->events);
}

static void stop_node(struct node *n)
{
	lost_change_deinit(&n->lc);
	gossip_deinit(&n->names);
	membership_events_deinit(&n->events);
	members_deinit(&n->members);
	snapshot_deinit(&n->first);
	snapshot_deinit(&n->second);
}

static void collect_events(struct node *n)
{
	struct membership_event *e;

	memset(n->count, 0, sizeof(n->count));
	while ((e = membership_events_next(&n->events))) {
		n->count[e->kind]++;
		if (e->kind == MEMBERSHIP_ALERT)
			(void)snprintf(n->alert, sizeof(n->alert), "%s", buf_cstr(&e->data));
		membership_event_free(e);
	}
}

static void a_lost_change_is_reported_once_and_forwarded_for_ten_minutes(void **state)
{
	struct snapshot forwarded;
	struct node n;

	(void)state;
	start_node(&n, 2);
	assert_false(lost_change_is_recent(&n.lc, t0));
	lost_change_check(&n.lc, &n.second, &n.first, t0);
	collect_events(&n);
	assert_int_equal(n.count[MEMBERSHIP_CHANGE_LOST], 1);
	assert_int_equal(n.count[MEMBERSHIP_FORWARD_LOST], 1);
	assert_non_null(strstr(n.alert, ": it added 12D3"));
	assert_ok(snapshot_parse(lost_change_json(&n.lc), &forwarded, NULL));
	assert_int_equal(snapshot_cmp(&forwarded, &n.first), 0);
	assert_true(lost_change_is_recent(&n.lc, mono_add_ms(t0, 599999)));
	assert_false(lost_change_is_recent(&n.lc, mono_add_ms(t0, 600000)));
	lost_change_check(&n.lc, &n.second, &n.first, t0);
	assert_true(membership_events_is_empty(&n.events));
	snapshot_deinit(&forwarded);
	stop_node(&n);
}

static void nothing_is_lost_if_both_admins_made_the_same_change(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, 4);
	lost_change_report(&n.lc, &n.second, &n.first);
	lost_change_check(&n.lc, &n.second, &n.members.before, t0);
	assert_true(membership_events_is_empty(&n.events));
	stop_node(&n);
}

static void a_chain_that_arrives_later_reveals_the_loss(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, 2);
	lost_change_learn_chain(&n.lc, &n.first, t0); /* the chain of another snapshot */
	assert_false(lost_change_is_new(&n.lc, &n.first));
	lost_change_learn_chain(&n.lc, &n.second, t0);
	lost_change_learn_chain(&n.lc, &n.second, t0);
	collect_events(&n);
	assert_int_equal(n.count[MEMBERSHIP_STORE_SNAPSHOT], 1);
	assert_true(lost_change_is_new(&n.lc, &n.first));
	lost_change_report(&n.lc, &n.members.held, &n.first);
	collect_events(&n);
	assert_int_equal(n.count[MEMBERSHIP_CHANGE_LOST], 1);
	assert_int_equal(n.count[MEMBERSHIP_FORWARD_LOST], 0);
	assert_false(lost_change_is_new(&n.lc, &n.first));
	stop_node(&n);
}

static void a_change_is_not_described_if_its_base_is_unknown(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, 2);
	snapshot_deinit(&n.members.before);
	n.members.before = snapshot_of("2026-06-01T12:29:00Z", 3);
	lost_change_report(&n.lc, &n.second, &n.first);
	collect_events(&n);
	assert_int_equal(n.count[MEMBERSHIP_CHANGE_LOST], 1);
	assert_null(strstr(n.alert, ": it "));
	stop_node(&n);
}

static void a_lost_removal_is_described(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, 4);
	snapshot_deinit(&n.first);
	n.first = snapshot_of("2026-06-01T12:31:00Z", 2);
	link_to(&n.first, &n.members.before);
	lost_change_report(&n.lc, &n.second, &n.first);
	collect_events(&n);
	assert_non_null(strstr(n.alert, ": it removed 12D3"));
	stop_node(&n);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_lost_change_is_reported_once_and_forwarded_for_ten_minutes),
		cmocka_unit_test(nothing_is_lost_if_both_admins_made_the_same_change),
		cmocka_unit_test(a_chain_that_arrives_later_reveals_the_loss),
		cmocka_unit_test(a_change_is_not_described_if_its_base_is_unknown),
		cmocka_unit_test(a_lost_removal_is_described),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
