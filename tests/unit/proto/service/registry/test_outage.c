/* SPDX-License-Identifier: Apache-2.0 */
/* The outage record and the loss of the last standby, as all members see them. */
#include "proto/service/registry/outage.h"

#include "tests/unit/proto/service/registry/registry_fixture.h"

#define SPREAD_MS 500 /* every record has arrived by then */

static void expect_events(enum registry_decision_kind kind, unsigned count)
{
	for (size_t i = 0; i < NODES; i++)
		assert_int_equal(nodes[i].events[kind], count);
}

static void expect_down(bool is_down)
{
	for (size_t i = 0; i < NODES; i++) {
		assert_int_equal(view_at(i).outage.is_down, is_down);
		assert_true(!is_down || view_at(i).level == REGISTRY_LEVEL_CRITICAL);
	}
}

static void fail_on(size_t i, uint64_t token)
{
	REPORT(i, .state = REPORT_BACKOFF, .cause = REPORT_CAUSE_CHECK_FAILED, .cause_token = token,
		.reason = "HTTP 500");
	set_lease(NODES, token, 0);
}

static void attempt_on(size_t i, uint64_t token)
{
	set_lease(i, token, 0);
	REPORT(i, .state = REPORT_STARTING, .token = token);
}

static void run_on(size_t i, uint64_t token)
{
	set_lease(i, token, 0);
	REPORT(i, .state = REPORT_RUNNING, .token = token);
}

/* Node 0 fails, and node 1 is still starting when the gap has become an outage. */
static void begin_outage(void)
{
	start_service();
	run_for(OUTAGE_RECOVERY_MS);
	fail_on(0, 10);
	run_for(100);
	attempt_on(1, 11);
	run_for(OUTAGE_AFTER_MS - 101);
	expect_down(false);
	run_for(1 + SPREAD_MS);
	expect_down(true);
}

static void one_record_lasts_across_attempts_and_holders(void **state)
{
	uint64_t since_ms;

	(void)state;
	begin_outage();
	since_ms = view_at(0).outage.since_ms;
	for (uint64_t token = 11; token < 15; token++) {
		fail_on(token % 2, token);
		run_for(1000);
		expect_down(true);
		attempt_on((token + 1) % 2, token + 1);
		run_for(9000);
		expect_down(true);
	}
	for (size_t i = 0; i < NODES; i++) {
		struct registry_view v = view_at(i);

		assert_int_equal(v.state, REGISTRY_STATE_STARTING);
		assert_int_equal(v.outage.since_ms, since_ms);
		assert_int_equal(registry_measure_outage(&v.outage, wall_of(i)), OUTAGE_AFTER_MS + SPREAD_MS + 40000);
		assert_true(peer_id_eq(&v.outage.subject, &nodes[0].id));
		assert_string_equal(v.outage.reason, "failed its health check: HTTP 500");
		assert_int_equal(v.outage.attempts, 4);
	}
	run_on(1, 15);
	run_for(SPREAD_MS);
	expect_down(false);
	expect_events(REGISTRY_UP, 0);
	run_for(OUTAGE_RECOVERY_MS);
	expect_events(REGISTRY_DOWN, 1);
	expect_events(REGISTRY_UP, 1);
	assert_int_equal(nodes[4].last[REGISTRY_UP].gap_ms, OUTAGE_AFTER_MS + SPREAD_MS + 40000);
	assert_int_equal(nodes[4].last[REGISTRY_UP].token, nodes[2].last[REGISTRY_DOWN].token);
}

static void the_gaps_of_a_crash_loop_add_up_to_one_outage(void **state)
{
	(void)state;
	start_service();
	for (uint64_t token = 10; token < 30; token++) {
		fail_on(0, token);
		run_for(3000);
		expect_down((token - 9) * 3000 >= OUTAGE_AFTER_MS);
		run_on(0, token + 1);
		run_for(OUTAGE_RECOVERY_MS - 1);
		expect_down(false);
	}
	expect_events(REGISTRY_DOWN, 1);
	expect_events(REGISTRY_UP, 0);
}

static void separate_failovers_are_no_outage(void **state)
{
	(void)state;
	start_service();
	for (uint64_t token = 10; token < 20; token++) {
		fail_on(token % 2, token);
		run_for(OUTAGE_AFTER_MS - SPREAD_MS);
		run_on((token + 1) % 2, token + 1);
		run_for(OUTAGE_RECOVERY_MS);
	}
	expect_events(REGISTRY_DOWN, 0);
}

static void a_first_start_counts_only_once_it_has_failed(void **state)
{
	(void)state;
	link_all();
	REPORT(0, .state = REPORT_STANDBY);
	run_for(1000);
	attempt_on(0, 10);
	run_for(100000);
	expect_events(REGISTRY_DOWN, 0);
	fail_on(0, 10);
	run_for(1000);
	attempt_on(0, 11);
	run_for(OUTAGE_AFTER_MS);
	expect_down(true);
	assert_string_equal(view_at(3).outage.reason, "failed its health check: HTTP 500");
}

static void an_operators_stop_ends_an_outage_and_begins_none(void **state)
{
	(void)state;
	begin_outage();
	assert_ok(registry_order(nodes[2].r, "web", true, 0, NULL, wall_of(2), now));
	REPORT(1, .state = REPORT_NOT_READY);
	set_lease(NODES, 11, 0);
	run_for(100000);
	expect_down(false);
	expect_events(REGISTRY_UP, 1);
	assert_int_equal(nodes[4].last[REGISTRY_UP].cause, REPORT_CAUSE_STOPPED);
	assert_ok(registry_order(nodes[2].r, "web", false, 0, NULL, wall_of(2), now));
	attempt_on(1, 12);
	run_for(100000);
	expect_events(REGISTRY_DOWN, 1);
}

static void a_restarted_member_continues_the_record(void **state)
{
	struct registry_view before, after;

	(void)state;
	begin_outage();
	run_for(60000);
	before = view_at(2);
	for (size_t i = 3; i < NODES; i++) {
		restart(i, i == 3);
		run_for(SPREAD_MS);
		after = view_at(i);
		assert_true(after.outage.is_down);
		assert_int_equal(after.outage.since_ms, before.outage.since_ms);
		assert_true(registry_measure_outage(&after.outage, wall_of(i)) > 70000);
	}
	assert_int_equal(nodes[3].events[REGISTRY_DOWN], 1);
}

static void a_member_that_was_cut_off_learns_of_the_whole_outage(void **state)
{
	(void)state;
	begin_outage();
	run_on(1, 11);
	run_for(10000);
	for (size_t i = 0; i < 4; i++)
		conns[i][4] = conns[4][i] = 0;
	announce_members();
	fail_on(1, 11);
	run_for(30000);
	run_on(0, 12);
	run_for(10000);
	link_all();
	run_for(10000);
	expect_down(false);
	expect_events(REGISTRY_DOWN, 2);
	expect_events(REGISTRY_UP, 2);
}

static void the_old_report_of_a_returning_holder_hides_nothing(void **state)
{
	(void)state;
	start_service();
	for (size_t i = 1; i < NODES; i++)
		conns[i][0] = conns[0][i] = 0;
	nodes[0].is_online = false;
	announce_members();
	set_lease(NODES, 10, 0);
	run_for(OUTAGE_AFTER_MS + SPREAD_MS);
	nodes[0].is_online = true;
	announce_members();
	assert_true(view_at(3).outage.is_down);
}

/* Node 0 sees itself serve, and all others see it offline. */
static void members_that_disagree_do_not_repeat_their_events(void **state)
{
	(void)state;
	start_service();
	nodes[0].is_online = false;
	announce_members();
	run_for(1000000);
	assert_true(view_at(3).outage.is_down);
	assert_in_range(nodes[3].events[REGISTRY_DOWN], 1, NODES - 1);
}

/* Only node 1 sees the holder. The others are no candidates, and know nothing of the lease. */
static void hide_holder(void)
{
	start_service();
	for (size_t i = 2; i < NODES; i++) {
		nodes[i].sees_offline[0] = nodes[i].reads_answers = true;
		conns[i][0] = conns[0][i] = 0;
		registry_set_lease(nodes[i].r, "web", &(struct registry_lease){0}, now);
	}
	announce_members();
}

static void a_holder_that_one_member_sees_is_no_outage(void **state)
{
	(void)state;
	hide_holder();
	run_for(30000);
	restart(4, true);
	run_for(30000);
	messages = 0;
	run_for(100000);
	assert_in_range(messages, 1, 3 * 100);
	expect_down(false);
	expect_events(REGISTRY_DOWN, 0);
}

static void a_holder_that_only_others_see_is_a_warning_until_it_dies(void **state)
{
	(void)state;
	hide_holder();
	registry_set_lease(nodes[3].r, "web", &(struct registry_lease){.holder = nodes[0].id, .token = 10}, now);
	registry_set_lease(nodes[4].r, "web", &(struct registry_lease){.holder = nodes[0].id, .token = 9}, now);
	run_for(30000);
	assert_int_equal(view_at(2).state, REGISTRY_STATE_NO_HOLDER); /* unknown, without the lease */
	assert_int_equal(view_at(2).level, REGISTRY_LEVEL_WARNING);
	assert_int_equal(view_at(3).state, REGISTRY_STATE_RUNNING);
	assert_int_equal(view_at(3).level, REGISTRY_LEVEL_WARNING);
	assert_int_equal(view_at(4).state, REGISTRY_STATE_FAILING);

	nodes[0].is_online = false;
	announce_members();
	run_for(OUTAGE_AFTER_MS / 2);
	for (size_t i = 1; i < NODES; i++)
		assert_int_equal(view_at(i).level, REGISTRY_LEVEL_CRITICAL);
}

static void members_do_not_keep_a_dead_holder_alive_for_each_other(void **state)
{
	(void)state;
	hide_holder();
	run_for(30000);
	nodes[0].is_online = false;
	nodes[1].reads_answers = true;
	conns[1][0] = conns[0][1] = 0;
	announce_members();
	run_for(OUTAGE_AFTER_MS + SPREAD_MS);
	for (size_t i = 1; i < NODES; i++)
		assert_true(view_at(i).outage.is_down);
	run_on(1, 11);
	run_for(30000);
	messages = 0;
	run_for(30000);
	assert_int_equal(messages, 0);
}

static void stall_all(int64_t ms)
{
	now = mono_add_ms(now, ms);
	for (size_t i = 0; i < NODES; i++)
		registry_note_own_stall(nodes[i].r, ms, now);
}

static void only_service_after_a_stall_ends_an_outage(void **state)
{
	(void)state;
	begin_outage();
	run_on(1, 11);
	run_for(SPREAD_MS);
	stall_all(60000);
	run_for(OUTAGE_RECOVERY_MS - 1);
	expect_events(REGISTRY_UP, 0);
	run_for(1 + SPREAD_MS);
	expect_events(REGISTRY_UP, 1);
}

static void a_stall_neither_begins_nor_ends_an_outage(void **state)
{
	(void)state;
	start_service();
	run_for(OUTAGE_RECOVERY_MS);
	fail_on(0, 10);
	run_for(1000);
	stall_all(60000);
	stall_all(1000); /* this is too short to be skipped */
	run_for(OUTAGE_AFTER_MS - 2001);
	expect_down(false);
	run_for(1);
	expect_down(true);
	stall_all(60000);
	expect_down(true);
}

static void a_node_without_quorum_declares_nothing(void **state)
{
	(void)state;
	start_service();
	nodes[0].is_online = nodes[1].is_online = nodes[2].is_online = false;
	announce_members();
	run_for(100000);
	expect_down(false);
	nodes[0].is_online = nodes[1].is_online = true;
	announce_members();
	run_for(100000);
	expect_events(REGISTRY_DOWN, 0);
	expect_events(REGISTRY_NO_STANDBY, 0);
}

static void a_wrong_clock_changes_no_duration_that_a_member_has_seen(void **state)
{
	(void)state;
	nodes[0].skew_ms = nodes[1].skew_ms = -YEAR_MS;
	begin_outage();
	for (size_t i = 0; i < NODES; i++) {
		struct registry_view v = view_at(i);

		assert_int_equal(registry_measure_outage(&v.outage, wall_of(i)), OUTAGE_AFTER_MS + SPREAD_MS);
	}
	run_on(1, 11);
	run_for(100000);
	expect_events(REGISTRY_DOWN, 1);
	expect_events(REGISTRY_UP, 1);
	assert_int_equal(nodes[4].last[REGISTRY_UP].gap_ms, OUTAGE_AFTER_MS + SPREAD_MS);
}

static void the_last_standby_is_reported_once_when_it_stays_away(void **state)
{
	(void)state;
	start_service();
	REPORT(2, .state = REPORT_STANDBY);
	run_for(1000);
	REPORT(1, .state = REPORT_NOT_READY);
	run_for(100000);
	REPORT(2, .state = REPORT_NOT_READY);
	run_for(REGISTRY_NO_STANDBY_MS - 1);
	REPORT(2, .state = REPORT_STANDBY);
	run_for(100000);
	expect_events(REGISTRY_NO_STANDBY, 0);
	REPORT(2, .state = REPORT_STOPPED);
	run_for(REGISTRY_NO_STANDBY_MS + SPREAD_MS);
	expect_events(REGISTRY_NO_STANDBY, 1);
	run_for(100000);
	expect_events(REGISTRY_NO_STANDBY, 1);
}

static void a_failover_that_uses_up_the_last_standby_is_reported(void **state)
{
	(void)state;
	start_service();
	nodes[0].is_online = false;
	announce_members();
	run_on(1, 11);
	run_for(REGISTRY_NO_STANDBY_MS + SPREAD_MS);
	expect_events(REGISTRY_NO_STANDBY, 1);
	assert_true(peer_id_eq(&nodes[3].last[REGISTRY_NO_STANDBY].to, &nodes[1].id));
}

static void a_drained_standby_is_not_lost(void **state)
{
	(void)state;
	start_service();
	nodes[1].is_drained = true;
	announce_members();
	nodes[1].is_online = false;
	announce_members();
	run_for(100000);
	expect_events(REGISTRY_NO_STANDBY, 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		TEST(one_record_lasts_across_attempts_and_holders),
		TEST(the_gaps_of_a_crash_loop_add_up_to_one_outage),
		TEST(separate_failovers_are_no_outage),
		TEST(a_first_start_counts_only_once_it_has_failed),
		TEST(an_operators_stop_ends_an_outage_and_begins_none),
		TEST(a_restarted_member_continues_the_record),
		TEST(a_member_that_was_cut_off_learns_of_the_whole_outage),
		TEST(the_old_report_of_a_returning_holder_hides_nothing),
		TEST(members_that_disagree_do_not_repeat_their_events),
		TEST(a_holder_that_one_member_sees_is_no_outage),
		TEST(a_holder_that_only_others_see_is_a_warning_until_it_dies),
		TEST(members_do_not_keep_a_dead_holder_alive_for_each_other),
		TEST(only_service_after_a_stall_ends_an_outage),
		TEST(a_stall_neither_begins_nor_ends_an_outage),
		TEST(a_node_without_quorum_declares_nothing),
		TEST(a_wrong_clock_changes_no_duration_that_a_member_has_seen),
		TEST(the_last_standby_is_reported_once_when_it_stays_away),
		TEST(a_failover_that_uses_up_the_last_standby_is_reported),
		TEST(a_drained_standby_is_not_lost),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
