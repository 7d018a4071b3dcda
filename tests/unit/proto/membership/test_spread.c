/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/spread.h"

#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#define SELF  0x11 /* the first member of snapshot_of() */
#define CONNS 40

#define APPLIED BYTES_LIT("{\"applied\":true}")
#define REFUSED BYTES_LIT("{\"applied\":false}")

struct node {
	struct members members;
	struct rng_seeded rng;
	struct membership_events events;
	struct spread s;
	struct peer_id peer;
	struct spread_conn state[CONNS];
	struct membership_conn conn[CONNS];
	unsigned pulls, pushes, timers; /* counted by the last collect_events() */
};

static void apply(struct node *n, const char *issued_at, unsigned members)
{
	snapshot_deinit(&n->members.held);
	n->members.held = snapshot_of(issued_at, members);
	n->members.has_held = true;
}

/* With 0 members, the node has no snapshot. */
static void start_node(struct node *n, unsigned members)
{
	struct peer_id self = person_id(SELF);

	*n = (struct node){.peer = person_id(SELF + 1)};
	rng_seed(&n->rng, 1);
	membership_events_init(&n->events);
	spread_init(&n->s, &n->members, &self, &n->rng.rng, &n->events);
	if (members)
		apply(n, "2026-06-01T12:00:00Z", members);
	for (unsigned i = 0; i < CONNS; i++)
		n->conn[i] = (struct membership_conn){.id = i + 1,
			.peer = &n->peer,
			.role = members ? MEMBERSHIP_ROLE_MEMBER : MEMBERSHIP_ROLE_OPEN,
			.speaks_pull = true,
			.speaks_push = true,
			.spread = &n->state[i]};
}

static void stop_node(struct node *n)
{
	membership_events_deinit(&n->events);
	members_deinit(&n->members);
}

static void collect_events(struct node *n)
{
	struct membership_event *e;
	size_t pulling = 0, pushing = 0;

	n->pulls = n->pushes = n->timers = 0;
	while ((e = membership_events_next(&n->events))) {
		n->pulls += e->kind == MEMBERSHIP_PULL;
		n->pushes += e->kind == MEMBERSHIP_PUSH;
		n->timers += e->kind == MEMBERSHIP_ADVANCE_TIMER;
		membership_event_free(e);
	}
	for (unsigned i = 0; i < CONNS; i++) {
		pulling += spread_status(&n->state[i]).is_pulling;
		pushing += spread_status(&n->state[i]).is_pushing;
	}
	spread_check(&n->s, pulling, pushing);
}

#define assert_started(n, want_pulls, want_pushes)                                                                     \
	do {                                                                                                           \
		collect_events(n);                                                                                     \
		assert_int_equal((n)->pulls, want_pulls);                                                              \
		assert_int_equal((n)->pushes, want_pushes);                                                            \
	} while (0)

static void each_snapshot_is_pushed_to_a_peer_once(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, 3);
	spread_offer(&n.s, &n.conn[0]);
	assert_started(&n, 0, 1);
	assert_int_equal(spread_push_done(&n.s, &n.conn[0], BYTES_NONE, P2P_ERR_TIMEOUT), SPREAD_PUSH_FAILED);
	assert_true(spread_status(&n.state[0]).was_interrupted);
	spread_offer(&n.s, &n.conn[0]);
	assert_started(&n, 0, 0);
	apply(&n, "2026-06-01T12:01:00Z", 3);
	spread_offer(&n.s, &n.conn[0]);
	assert_started(&n, 0, 1);
	apply(&n, "2026-06-01T12:02:00Z", 3); /* during the push */
	assert_int_equal(spread_push_done(&n.s, &n.conn[0], APPLIED, 0), SPREAD_PUSH_APPLIED);
	assert_started(&n, 0, 1);
	assert_false(spread_has_current(&n.s, &n.state[0]));
	assert_int_equal(spread_push_done(&n.s, &n.conn[0], APPLIED, 0), SPREAD_PUSH_APPLIED);
	assert_false(spread_status(&n.state[0]).was_interrupted);
	assert_true(spread_has_current(&n.s, &n.state[0]));
	stop_node(&n);
}

static void pushes_beyond_the_limit_wait_for_a_free_slot(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, 3);
	for (unsigned i = 0; i < SPREAD_PUSHES_MAX + 3; i++)
		spread_offer(&n.s, &n.conn[i]);
	assert_started(&n, 0, SPREAD_PUSHES_MAX);
	spread_said(&n.s, &n.conn[SPREAD_PUSHES_MAX], spread_say(&n.s)); /* it gets the snapshot elsewhere */
	spread_queue_pull(&n.s, &n.conn[SPREAD_PUSHES_MAX + 1]);
	spread_forget(&n.s, &n.state[0]);
	assert_started(&n, 0, 1);
	assert_true(spread_status(&n.state[SPREAD_PUSHES_MAX + 2]).is_pushing);
	stop_node(&n);
}

static void a_guest_gets_the_snapshot_only_if_it_was_a_member(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, 3);
	n.conn[0].role = MEMBERSHIP_ROLE_GUEST;
	n.conn[0].is_dialer = true;
	spread_met(&n.s, &n.conn[0], t0);
	spread_offer(&n.s, &n.conn[0]);
	assert_started(&n, 0, 0);
	n.conn[0].was_member = true;
	spread_met(&n.s, &n.conn[0], t0);
	assert_started(&n, 0, 1);
	stop_node(&n);
}

static void only_a_snapshot_from_another_member_is_deferred(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, 3);
	assert_false(spread_should_defer(&n.s));
	n.members.held_from = person_id(SELF + 3);
	assert_false(spread_should_defer(&n.s));
	n.members.held_from = person_id(SELF);
	assert_false(spread_should_defer(&n.s));
	n.members.held_from = n.peer;
	assert_true(spread_should_defer(&n.s));
	stop_node(&n);
}

static void the_dialer_pulls_at_a_limited_rate(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, 3);
	spread_met(&n.s, &n.conn[0], t0);
	assert_started(&n, 0, 0);
	for (unsigned i = 0; i < 9; i++) {
		n.conn[i].is_dialer = true;
		spread_met(&n.s, &n.conn[i], t0);
	}
	assert_started(&n, 8, 0);
	assert_int_equal(n.timers, 1);
	spread_queue_pull(&n.s, &n.conn[9]);
	spread_pulls(&n.s, mono_add_ms(t0, 600));
	assert_started(&n, 2, 0);
	assert_int_equal(n.timers, 0);
	stop_node(&n);
}

static void a_joining_node_asks_a_few_peers_at_once_and_retries_soon(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, 0);
	for (unsigned i = 0; i < CONNS; i++)
		spread_met(&n.s, &n.conn[i], t0);
	assert_started(&n, MEMBERS_JOIN_FROM, 0);
	assert_false(spread_pull_done(&n.s, &n.conn[0], P2P_ERR_TIMEOUT, t0));
	assert_started(&n, 0, 0);
	assert_int_equal(n.timers, 1);
	spread_pulls(&n.s, t0);
	assert_started(&n, 1, 0);
	stop_node(&n);
}

static void a_sync_skips_members_that_have_the_current_snapshot(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, 3);
	assert_int_equal(spread_begin_sync(&n.s, t0), 3);
	spread_said(&n.s, &n.conn[0], spread_say(&n.s));
	spread_sync_with(&n.s, n.conn, 3, false);
	assert_started(&n, 2, 0);
	spread_sync_with(&n.s, n.conn, 3, true);
	assert_started(&n, 1, 0);
	spread_sync_with(&n.s, n.conn, CONNS, true);
	assert_started(&n, SPREAD_PULLS_MAX - 3, 0);
	stop_node(&n);
}

static void a_member_that_refuses_a_pull_and_a_push_excludes_this_node(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, 3);
	spread_sync_with(&n.s, n.conn, 1, true);
	assert_false(spread_pull_done(&n.s, &n.conn[0], P2P_ERR_UNSUPPORTED, t0)); /* it may only be behind */
	assert_started(&n, 1, 1);
	assert_true(spread_status(&n.state[0]).may_exclude_us);
	assert_int_equal(spread_push_done(&n.s, &n.conn[0], REFUSED, 0), SPREAD_PUSH_REFUSED);
	spread_pulls(&n.s, t0);
	assert_started(&n, 1, 0);
	assert_true(spread_pull_done(&n.s, &n.conn[0], P2P_ERR_UNSUPPORTED, t0));
	spread_welcomed(&n.state[0]);
	assert_false(spread_status(&n.state[0]).may_exclude_us);
	stop_node(&n);
}

static void only_a_member_can_exclude_this_node_by_its_snapshot(void **state)
{
	struct snapshot with = snapshot_of("2026-06-01T12:01:00Z", 2), without = snapshot_of("2026-06-01T12:01:00Z", 1);
	struct node n;

	(void)state;
	start_node(&n, 3);
	spread_init(&n.s, &n.members, &n.peer, &n.rng.rng, &n.events); /* as the second member */
	n.conn[1].role = MEMBERSHIP_ROLE_GUEST;
	assert_false(spread_left_out(&n.s, &n.conn[1], &without));
	assert_false(spread_left_out(&n.s, &n.conn[0], &with));
	assert_true(spread_left_out(&n.s, &n.conn[0], &without));
	assert_true(spread_status(&n.state[0]).may_exclude_us);
	snapshot_deinit(&with);
	snapshot_deinit(&without);
	stop_node(&n);
}

static void pulls_that_wait_for_a_slot_do_not_use_up_the_rate(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, 3);
	spread_sync_with(&n.s, n.conn, CONNS, true);
	spread_pulls(&n.s, t0);
	assert_started(&n, SPREAD_PULLS_MAX, 0);
	for (unsigned i = CONNS - 3; i < CONNS; i++)
		assert_false(spread_pull_done(&n.s, &n.conn[i], 0, t0));
	spread_pulls(&n.s, t0);
	assert_started(&n, 3, 0);
	stop_node(&n);
}

static void a_former_member_gets_the_snapshot_on_connect_unless_it_is_a_member_again(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, 3);
	n.conn[0].was_member = n.conn[1].was_member = true;
	spread_met(&n.s, &n.conn[0], t0);
	assert_started(&n, 0, 0);
	n.conn[1].role = MEMBERSHIP_ROLE_CONTACT;
	spread_met(&n.s, &n.conn[1], t0);
	assert_started(&n, 0, 1);
	stop_node(&n);
}

static void a_mark_saves_the_push_only_if_it_is_that_of_the_current_snapshot(void **state)
{
	uint32_t old_mark, new_mark;
	struct node n;

	(void)state;
	start_node(&n, 3);
	apply(&n, "2026-06-01T12:01:00Z", 3);
	new_mark = spread_say(&n.s);
	apply(&n, "2026-06-01T12:00:00Z", 3);
	old_mark = spread_say(&n.s);
	spread_said(&n.s, &n.conn[0], new_mark); /* before this node has that snapshot */
	spread_said(&n.s, &n.conn[1], old_mark);
	assert_null(spread_status(&n.state[0]).has);
	apply(&n, "2026-06-01T12:01:00Z", 3);
	(void)spread_say(&n.s);
	spread_offer(&n.s, &n.conn[0]);
	assert_started(&n, 0, 0);
	spread_offer(&n.s, &n.conn[1]);
	assert_started(&n, 0, 1);
	stop_node(&n);
}

static void a_deferred_push_waits_between_300_and_600_ms(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, 3);
	for (unsigned i = 0; i < 10; i++) {
		struct membership_event *e;

		spread_defer(&n.s, t0);
		e = membership_events_next(&n.events);
		assert_int_equal(e->u.timer.which, MEMBERSHIP_TIMER_SPREAD);
		assert_in_range(mono_since_ms(e->u.timer.at, t0), 300, 599);
		membership_event_free(e);
	}
	stop_node(&n);
}

static void a_member_does_not_repeat_a_pull_that_timed_out(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, 3);
	spread_sync_with(&n.s, n.conn, 1, true);
	assert_false(spread_pull_done(&n.s, &n.conn[0], P2P_ERR_TIMEOUT, t0));
	assert_started(&n, 1, 0);
	assert_int_equal(n.timers, 0);
	stop_node(&n);
}

static void a_newer_snapshot_follows_a_failed_push_also_if_the_peer_is_leaving(void **state)
{
	struct node n;

	(void)state;
	start_node(&n, 3);
	n.conn[1].is_leaving = true;
	spread_offer(&n.s, &n.conn[0]);
	spread_offer(&n.s, &n.conn[1]);
	assert_started(&n, 0, 2);
	apply(&n, "2026-06-01T12:01:00Z", 3);
	(void)spread_push_done(&n.s, &n.conn[0], BYTES_NONE, P2P_ERR_TIMEOUT);
	assert_started(&n, 0, 1);
	(void)spread_push_done(&n.s, &n.conn[1], BYTES_NONE, P2P_ERR_TIMEOUT);
	assert_started(&n, 0, 1);
	stop_node(&n);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_snapshot_is_pushed_to_a_peer_once),
		cmocka_unit_test(pushes_beyond_the_limit_wait_for_a_free_slot),
		cmocka_unit_test(a_guest_gets_the_snapshot_only_if_it_was_a_member),
		cmocka_unit_test(only_a_snapshot_from_another_member_is_deferred),
		cmocka_unit_test(the_dialer_pulls_at_a_limited_rate),
		cmocka_unit_test(a_joining_node_asks_a_few_peers_at_once_and_retries_soon),
		cmocka_unit_test(a_sync_skips_members_that_have_the_current_snapshot),
		cmocka_unit_test(a_member_that_refuses_a_pull_and_a_push_excludes_this_node),
		cmocka_unit_test(only_a_member_can_exclude_this_node_by_its_snapshot),
		cmocka_unit_test(pulls_that_wait_for_a_slot_do_not_use_up_the_rate),
		cmocka_unit_test(a_former_member_gets_the_snapshot_on_connect_unless_it_is_a_member_again),
		cmocka_unit_test(a_mark_saves_the_push_only_if_it_is_that_of_the_current_snapshot),
		cmocka_unit_test(a_deferred_push_waits_between_300_and_600_ms),
		cmocka_unit_test(a_member_does_not_repeat_a_pull_that_timed_out),
		cmocka_unit_test(a_newer_snapshot_follows_a_failed_push_also_if_the_peer_is_leaving),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
