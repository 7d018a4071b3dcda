/* SPDX-License-Identifier: Apache-2.0 */
/* One policy with resources and checks that answer at once. Its decisions are written to a trace: "+0" starts the
 * first resource, "-0" stops it, "rank", "alert", and ">b" releases the lease to the peer b. */
#include "proto/service/policy.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/buf.h"
#include "tests/lib/p2ptest.h"

#define TERM_MS   10000
#define MARGIN_MS 3000

static struct rig {
	struct policy *p;
	mono_t now;
	struct policy_view view;
	struct policy_grant grant;
	bool is_renewed;
	bool fails[POLICY_CHECKS_MAX];
	enum resource_state after_start[POLICY_RESOURCES_MAX], after_stop[POLICY_RESOURCES_MAX];
	unsigned check_runs;
	struct buf trace;
} rig;

static const struct policy_opts application = {.resources = {{POLICY_ADDRESS, "address"}, {POLICY_WORK, "unit"}},
	.checks = {{POLICY_SERVICE, 0, "check"}, {POLICY_READY, 0, "ready"}},
	.resource_count = 2,
	.check_count = 2,
	.health = {500, 2, 2},
	.term_ms = TERM_MS,
	.start_timeout_ms = 60000,
	.priority = 5};

static void execute(const struct policy_decision *d)
{
	switch (d->kind) {
	case POLICY_START:
	case POLICY_STOP:
		(void)buf_printf(&rig.trace, " %c%zu", d->kind == POLICY_START ? '+' : '-', d->index);
		policy_set_resource(rig.p, d->index,
			(d->kind == POLICY_START ? rig.after_start : rig.after_stop)[d->index], true, "broken");
		break;
	case POLICY_RUN_CHECK:
		rig.check_runs += d->index == 0;
		policy_finish_check(rig.p, d->index, !rig.fails[d->index], "refused");
		break;
	case POLICY_CANCEL_CHECK: break;
	case POLICY_RUN_RANK: (void)buf_printf(&rig.trace, " rank"); break;
	case POLICY_ALERT: (void)buf_printf(&rig.trace, " alert"); break;
	case POLICY_RELEASE:
		(void)buf_printf(&rig.trace, " >%s", d->successor ? d->successor : "");
		rig.is_renewed = false;
		break;
	}
}

static void renew(void)
{
	rig.grant.kill_at = mono_add_ms(rig.now, TERM_MS);
	rig.grant.stop_at = mono_add_ms(rig.now, TERM_MS - MARGIN_MS);
	policy_hold_lease(rig.p, &rig.grant, rig.now);
}

/* Wakes the policy only at its own deadlines, so that a missing deadline fails the test. */
static void advance(int64_t ms)
{
	mono_t end = mono_add_ms(rig.now, ms);
	struct policy_decision d;

	for (;;) {
		if (rig.is_renewed)
			renew();
		while (policy_next(rig.p, rig.now, &d))
			execute(&d);
		if (mono_before(end, policy_deadline(rig.p)))
			break;
		rig.now = policy_deadline(rig.p);
	}
	rig.now = end;
}

#define EXPECT(ms, decisions, expected_state)                                                                          \
	do {                                                                                                           \
		advance(ms);                                                                                           \
		assert_string_equal(buf_cstr(&rig.trace) + (rig.trace.len > 0), decisions);                            \
		assert_string_equal(report_state_name(policy_status(rig.p)->state), expected_state);                   \
		buf_reset(&rig.trace);                                                                                 \
	} while (0)

static void set_peer(size_t i, struct policy_peer peer)
{
	peer.id[0] = (char)('b' + i);
	peer.ready_since = rig.now;
	rig.view.peers[i] = peer;
	rig.view.count = i < rig.view.count ? rig.view.count : i + 1;
	policy_set_view(rig.p, &rig.view, rig.now);
}

static void set_paused(bool is_paused)
{
	rig.view.is_paused = is_paused;
	policy_set_view(rig.p, &rig.view, rig.now);
}

static void begin(const struct policy_opts *o)
{
	rig = (struct rig){.p = policy_new(o), .now = {1000 * NS_PER_SEC}};
	for (size_t i = 0; i < o->resource_count; i++) {
		rig.after_start[i] = RESOURCE_RUNNING;
		policy_set_resource(rig.p, i, RESOURCE_STOPPED, true, "");
	}
	policy_set_view(rig.p, &rig.view, rig.now);
}

static void grant(void)
{
	advance(0);
	rig.grant.token++;
	rig.is_renewed = true;
}

static void begin_running(const struct policy_opts *o)
{
	begin(o);
	grant();
	EXPECT(0, "+0 +1", "running");
}

static int tear_down(void **state)
{
	(void)state;
	policy_free(rig.p);
	buf_deinit(&rig.trace);
	return 0;
}

static void a_resource_waits_for_the_one_before_it_and_for_its_check(void **state)
{
	struct policy_opts o = application;

	(void)state;
	o.checks[0].kind = POLICY_RESOURCE;
	begin(&o);
	rig.after_start[0] = RESOURCE_STARTING;
	rig.after_stop[1] = RESOURCE_STOPPING;
	rig.fails[0] = true;
	grant();
	EXPECT(1000, "+0", "starting");
	policy_set_resource(rig.p, 0, RESOURCE_RUNNING, true, "");
	EXPECT(10, "", "starting");
	rig.fails[0] = false;
	EXPECT(HEALTH_FIRST_RETRY_MS, "+1", "running");
	policy_shut_down(rig.p);
	EXPECT(20000, "-1", "stopping");
	policy_set_resource(rig.p, 1, RESOURCE_STOPPED, true, "");
	EXPECT(0, "-0 >", "stopped");
	assert_false(policy_status(rig.p)->competes);
}

static void two_failures_in_a_row_hand_over_to_the_best_standby(void **state)
{
	(void)state;
	begin_running(&application);
	set_peer(0, (struct policy_peer){.state = REPORT_STANDBY, .priority = 1});
	set_peer(1, (struct policy_peer){.state = REPORT_STANDBY, .priority = 2});
	set_peer(2, (struct policy_peer){.state = REPORT_BACKOFF, .priority = 3});
	for (int i = 0; i < 3; i++) {
		rig.fails[0] = i != 1;
		EXPECT(500, "", "running");
	}
	EXPECT(500, "-1 -0 >c", "backoff");
	assert_string_equal(policy_status(rig.p)->reason, "check failed: refused");
	assert_int_equal(policy_status(rig.p)->cause, REPORT_CAUSE_CHECK_FAILED);
	assert_false(policy_status(rig.p)->competes);
	set_peer(1, (struct policy_peer){.state = REPORT_RUNNING, .token = 2});
	EXPECT(POLICY_BACKOFF_MS - 1, "", "backoff");
	EXPECT(1, "", "standby");
}

static void without_a_standby_it_restarts_with_backoff_and_keeps_the_address(void **state)
{
	(void)state;
	begin_running(&application);
	rig.after_start[1] = RESOURCE_FAILED;
	policy_set_resource(rig.p, 1, RESOURCE_FAILED, true, "broken");
	EXPECT(0, "-1", "failing");
	for (int64_t ms = 5000; ms < 1000000; ms *= 2) {
		EXPECT((ms < 300000 ? ms : 300000) - 1, "", "failing");
		rig.after_start[1] = ms < 600000 ? RESOURCE_FAILED : RESOURCE_RUNNING;
		EXPECT(1, ms < 600000 ? "+1 -1" : "+1", ms < 600000 ? "failing" : "running");
	}
	EXPECT(POLICY_BACKOFF_MS_MAX + 1, "", "running");
	policy_set_resource(rig.p, 1, RESOURCE_FAILED, true, "broken");
	EXPECT(POLICY_BACKOFF_MS, "-1 +1", "running");
}

static void a_check_that_recovers_in_time_prevents_the_restart(void **state)
{
	(void)state;
	begin_running(&application);
	rig.fails[0] = true;
	EXPECT(1000, "", "failing");
	rig.fails[0] = false;
	EXPECT(500, "", "failing");
	EXPECT(500, "", "running");
	rig.fails[0] = true;
	EXPECT(1000 + 2 * POLICY_BACKOFF_MS, "-1 +1", "starting");
	EXPECT(60000, "", "failing");
	assert_string_equal(policy_status(rig.p)->reason, "check did not pass within 1m: refused");
}

static void a_start_that_takes_too_long_is_handed_over(void **state)
{
	(void)state;
	begin(&application);
	set_peer(0, (struct policy_peer){.state = REPORT_STANDBY});
	rig.after_start[1] = RESOURCE_STARTING;
	grant();
	EXPECT(59999, "+0 +1", "starting");
	EXPECT(1, "-1 -0 >b", "backoff");
	assert_string_equal(policy_status(rig.p)->reason, "unit did not start within 1m");
}

static void a_node_that_fails_its_ready_check_never_starts(void **state)
{
	(void)state;
	begin(&application);
	rig.fails[1] = true;
	EXPECT(100000, "", "not_ready");
	assert_false(policy_status(rig.p)->competes);
	grant();
	EXPECT(0, ">", "not_ready");
}

static void a_failing_node_is_the_last_resort_for_an_address(void **state)
{
	struct policy_opts o = application;

	(void)state;
	o.resources[1].kind = POLICY_ADDRESS;
	o.checks[0].kind = POLICY_EVERYWHERE;
	begin(&o);
	rig.fails[0] = true;
	EXPECT(0, "", "not_ready");
	assert_true(policy_status(rig.p)->competes);
	set_peer(0, (struct policy_peer){.state = REPORT_STANDBY});
	grant();
	EXPECT(0, ">b", "not_ready");
	assert_false(policy_status(rig.p)->competes);

	/* The standby does not take over. */
	advance(TERM_MS + POLICY_OVERDUE_MS);
	assert_true(policy_status(rig.p)->competes);
	grant();
	EXPECT(POLICY_BACKOFF_MS - 1, "+0 +1", "failing");
	set_peer(0, (struct policy_peer){.state = REPORT_NOT_READY});
	EXPECT(1000000, "", "failing");
}

static void the_token_of_an_expired_lease_does_not_delay_the_last_resort(void **state)
{
	struct policy_opts o = application;

	(void)state;
	o.checks[0].kind = POLICY_EVERYWHERE;
	begin(&o);
	rig.fails[0] = true;
	set_peer(0, (struct policy_peer){.state = REPORT_STANDBY});
	set_peer(1, (struct policy_peer){.state = REPORT_STUCK, .token = 7, .is_holder = true});
	advance(TERM_MS + POLICY_OVERDUE_MS);
	assert_false(policy_status(rig.p)->competes);
	set_peer(1, (struct policy_peer){.state = REPORT_STUCK, .token = 7});
	advance(TERM_MS + POLICY_OVERDUE_MS);
	assert_true(policy_status(rig.p)->competes);
}

static void a_resource_that_does_not_stop_keeps_the_lease_and_the_fence(void **state)
{
	struct policy_opts o = application;

	(void)state;
	o.resources[0].kind = POLICY_FENCE;
	o.resources[2] = o.resources[1];
	o.resource_count = 3;
	begin(&o);
	grant();
	rig.after_stop[2] = RESOURCE_STUCK;
	EXPECT(0, "+0 +1 +2", "running");
	policy_yield_lease(rig.p, REPORT_CAUSE_MOVED);
	EXPECT(100000, "-2 alert", "stuck");
	assert_string_equal(policy_status(rig.p)->reason, "unit does not stop: broken");
	renew();
	rig.is_renewed = false;
	EXPECT(TERM_MS - MARGIN_MS / 2 - 1, "", "stuck");
	EXPECT(100000, "-1", "stuck");
	policy_set_resource(rig.p, 2, RESOURCE_STOPPED, true, "");
	EXPECT(0, "-0 >", "standby");
}

static void without_renewals_it_stops_at_the_margin_and_without_backoff(void **state)
{
	(void)state;
	begin_running(&application);
	rig.is_renewed = false;
	EXPECT(TERM_MS - MARGIN_MS - 1, "", "running");
	EXPECT(1, "-1 -0 >", "standby");
	assert_int_equal(policy_status(rig.p)->cause, REPORT_CAUSE_LEASE_LOST);
}

static void leftovers_are_stopped_before_the_node_competes(void **state)
{
	(void)state;
	begin(&application);
	policy_set_resource(rig.p, 1, RESOURCE_STOPPING, true, "");
	EXPECT(0, "", "not_ready");
	assert_false(policy_status(rig.p)->competes);
	policy_set_resource(rig.p, 1, RESOURCE_STOPPED, true, "");
	EXPECT(0, "", "standby");
}

static void a_pause_suspends_checks_and_ends_with_a_restart_in_place(void **state)
{
	(void)state;
	begin_running(&application);
	set_peer(0, (struct policy_peer){.state = REPORT_STANDBY});
	set_paused(true);
	rig.check_runs = 0;
	EXPECT(100000, "", "running");
	assert_int_equal(rig.check_runs, 0);
	policy_set_resource(rig.p, 1, RESOURCE_FAILED, true, "stopped");
	EXPECT(100000, "", "failing");
	set_paused(false);
	EXPECT(0, "-1 +1", "running");
}

static void a_failed_fence_stops_the_service_even_during_a_pause(void **state)
{
	struct policy_opts o = application;

	(void)state;
	o.resources[0].kind = POLICY_FENCE;
	begin_running(&o);
	set_paused(true);
	policy_set_resource(rig.p, 0, RESOURCE_FAILED, true, "broken");
	EXPECT(0, "-1 -0", "failing");
}

static void it_fails_back_after_the_delay_but_not_after_a_move(void **state)
{
	struct policy_opts o = application;

	(void)state;
	o.failback_ms = 30000;
	begin_running(&o);
	set_peer(0, (struct policy_peer){.state = REPORT_STANDBY, .priority = 5});
	EXPECT(100000, "", "running");
	set_peer(1, (struct policy_peer){.state = REPORT_STANDBY, .priority = 6});
	EXPECT(29999, "", "running");
	EXPECT(1, "-1 -0 >c", "standby");
	grant();
	rig.grant.is_pinned = true;
	EXPECT(1000000, "+0 +1", "running");
}

static void begin_election(int64_t own_rank)
{
	grant();
	EXPECT(0, "rank", "electing");
	policy_finish_rank(rig.p, own_rank, NULL, rig.now);
	EXPECT(0, "", "electing");
}

static void answer_election(size_t peer, int64_t rank)
{
	set_peer(peer, (struct policy_peer){.state = REPORT_STANDBY, .rank = rank, .rank_token = rig.grant.token});
}

static void begin_ranked(void)
{
	struct policy_opts o = application;

	o.rank_timeout_ms = 2000;
	begin(&o);
}

static void an_election_waits_for_every_standby_but_not_for_ever(void **state)
{
	(void)state;
	begin_ranked();
	set_peer(1, (struct policy_peer){.state = REPORT_STANDBY, .rank = 99});
	begin_election(10);
	answer_election(0, 11);
	EXPECT(100, "", "electing");
	answer_election(1, 12);
	EXPECT(0, ">c", "standby");
	begin_election(10);
	answer_election(0, 10);
	EXPECT(2000 + POLICY_ELECTION_MS - 1, "", "electing");
	EXPECT(1, "+0 +1", "running");
}

static void ranks_that_keep_overtaking_each_other_do_not_prevent_a_start(void **state)
{
	(void)state;
	begin_ranked();
	for (int i = 0; i <= POLICY_ELECTIONS_MAX; i++) {
		begin_election(i);
		answer_election(0, i + 1);
		EXPECT(0, i < POLICY_ELECTIONS_MAX ? ">b" : "+0 +1", i < POLICY_ELECTIONS_MAX ? "standby" : "running");
	}
}

static void the_target_of_a_move_wins_its_election(void **state)
{
	(void)state;
	begin_ranked();
	rig.grant.is_pinned = true;
	begin_election(1);
	answer_election(0, 2);
	EXPECT(0, "+0 +1", "running");
}

static void a_standby_answers_each_election_once_or_is_not_ready(void **state)
{
	(void)state;
	begin_ranked();
	set_peer(0, (struct policy_peer){.state = REPORT_ELECTING, .token = 7});
	EXPECT(0, "rank", "standby");
	policy_finish_rank(rig.p, -3, NULL, rig.now);
	EXPECT(1000, "", "standby");
	assert_int_equal(policy_status(rig.p)->rank, -3);
	assert_int_equal(policy_status(rig.p)->rank_token, 7);
	set_peer(0, (struct policy_peer){.state = REPORT_ELECTING, .token = 8});
	EXPECT(0, "rank", "standby");
	policy_finish_rank(rig.p, 0, "no number", rig.now);
	set_peer(0, (struct policy_peer){.state = REPORT_RUNNING, .token = 8});
	EXPECT(POLICY_BACKOFF_MS - 1, "", "not_ready");
	EXPECT(1, "", "standby");
}

#define TEST(name) cmocka_unit_test_teardown(name, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_resource_waits_for_the_one_before_it_and_for_its_check),
		TEST(two_failures_in_a_row_hand_over_to_the_best_standby),
		TEST(without_a_standby_it_restarts_with_backoff_and_keeps_the_address),
		TEST(a_check_that_recovers_in_time_prevents_the_restart),
		TEST(a_start_that_takes_too_long_is_handed_over),
		TEST(a_node_that_fails_its_ready_check_never_starts),
		TEST(a_failing_node_is_the_last_resort_for_an_address),
		TEST(the_token_of_an_expired_lease_does_not_delay_the_last_resort),
		TEST(a_resource_that_does_not_stop_keeps_the_lease_and_the_fence),
		TEST(without_renewals_it_stops_at_the_margin_and_without_backoff),
		TEST(leftovers_are_stopped_before_the_node_competes),
		TEST(a_pause_suspends_checks_and_ends_with_a_restart_in_place),
		TEST(a_failed_fence_stops_the_service_even_during_a_pause),
		TEST(it_fails_back_after_the_delay_but_not_after_a_move),
		TEST(an_election_waits_for_every_standby_but_not_for_ever),
		TEST(ranks_that_keep_overtaking_each_other_do_not_prevent_a_start),
		TEST(the_target_of_a_move_wins_its_election),
		TEST(a_standby_answers_each_election_once_or_is_not_ready),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
