/* SPDX-License-Identifier: Apache-2.0 */
/* Pause, stop, start, restart and changed options. */
#include "tests/unit/proto/service/policy/policy_fixture.h"

static void a_holder_that_fails_a_requirement_stops_even_alone_and_in_a_pause(void **state)
{
	struct policy_opts o = application;

	(void)state;
	o.checks[1].kind = POLICY_REQUIRED;
	begin_running(&o);
	set_paused(true);
	rig.fails[1] = true;
	EXPECT(500, "", "running");
	EXPECT(500, "-1 -0 >", "not_ready");
	assert_string_equal(policy_status(rig.p)->reason, "ready failed: refused");
	assert_int_equal(policy_status(rig.p)->cause, REPORT_CAUSE_CHECK_FAILED);
	assert_false(policy_status(rig.p)->competes);
	rig.fails[1] = false;
	EXPECT(500, "", "not_ready");
	EXPECT(500, "", "standby");

	set_peer(0, (struct policy_peer){.state = REPORT_STANDBY});
	rig.after_start[1] = RESOURCE_STARTING;
	grant();
	EXPECT(0, "+0 +1", "starting");
	rig.fails[1] = true;
	EXPECT(1000, "-1 -0 >b", "not_ready");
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

static void a_pause_keeps_a_new_holder_only_after_the_start_timeout(void **state)
{
	(void)state;
	begin(&application);
	set_peer(0, standby);
	set_paused(true);
	grant();
	EXPECT(59999, "+0 +1", "running");
	policy_set_resource(rig.p, 1, RESOURCE_FAILED, true, "broken");
	EXPECT(0, "-1 -0 >b", "backoff");
	advance(TERM_MS);
	grant();
	EXPECT(60000, "+0 +1", "running");
	policy_set_resource(rig.p, 1, RESOURCE_FAILED, true, "stopped");
	EXPECT(100000, "", "failing");
}

static void a_standby_runs_its_checks_during_a_pause(void **state)
{
	struct policy_opts o = application;

	(void)state;
	o.checks[0].kind = POLICY_EVERYWHERE;
	begin(&o);
	set_paused(true);
	EXPECT(0, "", "standby");
	rig.fails[0] = true;
	EXPECT(1000, "", "not_ready");
}

static void give_order(bool is_stopped, uint64_t restart_token)
{
	rig.view.order = (struct policy_order){rig.view.order.number + 1, restart_token, is_stopped};
	for (size_t i = 0; i < rig.view.count; i++)
		rig.view.peers[i].lacks_order = true;
	policy_set_view(rig.p, &rig.view, rig.now);
}

static void a_stop_keeps_the_lease_until_the_standbys_know_and_refuses_a_new_one(void **state)
{
	(void)state;
	begin_running(&application);
	set_peer(0, standby);
	set_paused(true);
	give_order(true, 0);
	EXPECT(POLICY_STOP_ORDER_MS - 1, "-1 -0", "stopping");
	set_peer(0, (struct policy_peer){.state = REPORT_NOT_READY});
	EXPECT(0, ">", "not_ready");
	EXPECT(600000, "", "not_ready");
	assert_false(policy_status(rig.p)->competes);
	grant();
	EXPECT(0, ">", "not_ready");
}

static void a_start_waits_for_a_higher_priority_but_not_for_ever(void **state)
{
	(void)state;
	begin(&application);
	set_peer(0, (struct policy_peer){.state = REPORT_NOT_READY});
	give_order(true, 0);
	give_order(false, 0);
	EXPECT(0, "", "standby");
	assert_false(policy_status(rig.p)->competes);
	set_peer(0, (struct policy_peer){.state = REPORT_STANDBY, .priority = 6});
	EXPECT(POLICY_ORDER_MS - 1, "", "standby");
	assert_false(policy_status(rig.p)->competes);
	EXPECT(1, "", "standby");
	assert_true(policy_status(rig.p)->competes);
}

static void a_node_that_was_offline_waits_for_news_of_a_stop_but_not_for_ever(void **state)
{
	(void)state;
	begin(&application);
	rig.view.is_catching_up = true;
	set_peer(0, (struct policy_peer){.state = REPORT_STOPPED});
	grant();
	EXPECT(POLICY_ORDER_MS - 1, "", "starting");
	give_order(true, 0);
	EXPECT(0, ">", "not_ready");
	give_order(false, 0);
	grant();
	EXPECT(POLICY_ORDER_MS, "+0 +1", "running");
}

static void a_restart_happens_once_in_place_and_moves_only_if_it_fails(void **state)
{
	(void)state;
	begin_running(&application);
	set_peer(0, standby);
	give_order(false, rig.grant.token + 1);
	EXPECT(1000, "", "running");
	give_order(false, rig.grant.token);
	EXPECT(0, "-1 -0 +0 +1", "running");
	set_peer(0, standby);
	EXPECT(1000, "", "running");
	rig.after_start[1] = RESOURCE_FAILED;
	give_order(false, rig.grant.token);
	EXPECT(0, "-1 -0 +0 +1 -1 -0 >b", "backoff");
}

static void a_restart_keeps_the_fence_and_starts_nothing_after_the_lease_is_lost(void **state)
{
	struct policy_opts o = application;

	(void)state;
	o.resources[0].kind = POLICY_FENCE;
	begin_running(&o);
	rig.after_stop[1] = RESOURCE_STOPPING;
	give_order(false, rig.grant.token);
	EXPECT(1000, "-1", "stopping");
	rig.is_renewed = false;
	EXPECT(TERM_MS, "", "stopping");
	policy_set_resource(rig.p, 1, RESOURCE_STOPPED, true, "");
	EXPECT(0, "-0 >", "standby");
}

static void a_restart_does_not_hide_a_fence_that_has_just_failed(void **state)
{
	struct policy_opts o = application;

	(void)state;
	o.resources[0].kind = POLICY_FENCE;
	begin(&o);
	rig.after_start[0] = RESOURCE_STARTING;
	grant();
	EXPECT(0, "+0", "starting");
	policy_set_resource(rig.p, 0, RESOURCE_FAILED, true, "broken");
	rig.view.order = (struct policy_order){.number = 1, .restart_token = rig.grant.token};
	policy_set_view(rig.p, &rig.view, rig.now);
	EXPECT(0, "-0", "failing");
}

static void a_new_check_on_the_holder_fails_only_after_the_new_fall(void **state)
{
	struct policy_opts o = application;

	(void)state;
	begin_running(&o);
	set_peer(0, standby);
	o.health = (struct health_opts){100, 5, 2};
	policy_reconfigure(rig.p, &o, (const size_t[]){POLICY_NEW_CHECK, 1});
	rig.fails[0] = true;
	EXPECT(399, "", "running");
	EXPECT(1, "-1 -0 >b", "backoff");
}

static void pending_timings_end_a_supervisor_only_when_its_successor_is_stable(void **state)
{
	struct policy_opts o = application;

	(void)state;
	begin_running(&o);
	o.shuts_down_after_move = true;
	policy_reconfigure(rig.p, &o, (const size_t[]){0, 1});
	set_peer(0, standby);
	EXPECT(100000, "", "running");
	policy_yield_lease(rig.p, REPORT_CAUSE_MOVED, false);
	EXPECT(100000, "-1 -0 >b", "standby");
	set_peer(0, (struct policy_peer){.state = REPORT_RUNNING, .is_holder = true, .token = 9});
	EXPECT(POLICY_STABLE_MS - 1, "", "standby");
	set_paused(true);
	EXPECT(100000, "", "standby");
	set_paused(false);
	EXPECT(0, "", "stopped");
}

static void a_standby_that_lacks_resources_takes_over_only_if_no_other_does(void **state)
{
	(void)state;
	begin(&application);
	rig.view.lacks_resources = true;
	set_peer(0, standby);
	advance(60000); /* without quorum */
	grant();
	EXPECT(TERM_MS, ">b", "standby");
	assert_false(policy_status(rig.p)->competes);
	advance(POLICY_OVERDUE_MS);
	assert_true(policy_status(rig.p)->competes);
	grant();
	EXPECT(0, "+0 +1", "running");
}

static void a_higher_priority_does_not_make_up_for_lacking_resources(void **state)
{
	struct policy_opts o = application;

	(void)state;
	o.failback_ms = 1000;
	begin_running(&o);
	set_peer(0, (struct policy_peer){.state = REPORT_STANDBY, .priority = 9, .lacks_resources = true});
	set_peer(1, standby);
	EXPECT(TERM_MS, "", "running");
	policy_yield_lease(rig.p, REPORT_CAUSE_DRAINED, false);
	EXPECT(0, "-1 -0 >c", "standby");
}

static void a_move_to_a_standby_that_lacks_resources_is_not_passed_back(void **state)
{
	(void)state;
	begin_running(&application);
	set_peer(0, (struct policy_peer){.state = REPORT_STANDBY, .lacks_resources = true});
	policy_yield_lease(rig.p, REPORT_CAUSE_MOVED, false);
	EXPECT(0, "-1 -0 >b", "not_ready");
	set_peer(0, (struct policy_peer){.state = REPORT_STARTING, .is_holder = true, .token = 9});
	EXPECT(0, "", "standby");
}

static void a_start_retries_a_failed_service_unless_it_is_paused(void **state)
{
	(void)state;
	begin_running(&application);
	give_order(false, 0);
	EXPECT(0, "", "running");
	policy_set_resource(rig.p, 1, RESOURCE_FAILED, true, "exited");
	EXPECT(0, "-1", "failing");
	give_order(false, 0);
	EXPECT(999, "-0 +0 +1", "starting");
	EXPECT(1, "", "running");
	set_paused(true);
	policy_set_resource(rig.p, 1, RESOURCE_FAILED, true, "stopped");
	EXPECT(0, "", "failing");
	give_order(false, 0);
	EXPECT(100000, "", "failing");
}

static void a_start_ends_a_backoff_only_while_the_service_is_down(void **state)
{
	(void)state;
	begin_running(&application);
	set_peer(0, standby);
	policy_set_resource(rig.p, 1, RESOURCE_FAILED, true, "exited");
	EXPECT(0, "-1 -0 >b", "backoff");
	set_peer(0, (struct policy_peer){.state = REPORT_RUNNING, .token = 99});
	give_order(false, 0);
	EXPECT(0, "", "backoff");
	set_peer(0, (struct policy_peer){.state = REPORT_FAILING, .token = 99});
	EXPECT(0, "", "backoff");
	give_order(false, 0);
	EXPECT(0, "", "standby");
}

static void a_start_repeats_the_failed_check_of_an_address_without_removing_it(void **state)
{
	struct policy_opts o = application;

	(void)state;
	o.resources[1].kind = POLICY_ADDRESS;
	o.checks[0].kind = POLICY_EVERYWHERE;
	begin_running(&o);
	rig.fails[0] = true;
	EXPECT(10000, "", "failing");
	give_order(false, 0);
	EXPECT(0, "", "failing");
	rig.fails[0] = false;
	give_order(false, 0);
	EXPECT(0, "", "starting");
	EXPECT(1000, "", "running");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_holder_that_fails_a_requirement_stops_even_alone_and_in_a_pause),
		TEST(a_pause_suspends_checks_and_ends_with_a_restart_in_place),
		TEST(a_failed_fence_stops_the_service_even_during_a_pause),
		TEST(a_start_retries_a_failed_service_unless_it_is_paused),
		TEST(a_start_ends_a_backoff_only_while_the_service_is_down),
		TEST(a_start_repeats_the_failed_check_of_an_address_without_removing_it),
		TEST(a_pause_keeps_a_new_holder_only_after_the_start_timeout),
		TEST(a_standby_runs_its_checks_during_a_pause),
		TEST(a_stop_keeps_the_lease_until_the_standbys_know_and_refuses_a_new_one),
		TEST(a_start_waits_for_a_higher_priority_but_not_for_ever),
		TEST(a_node_that_was_offline_waits_for_news_of_a_stop_but_not_for_ever),
		TEST(a_restart_happens_once_in_place_and_moves_only_if_it_fails),
		TEST(a_restart_keeps_the_fence_and_starts_nothing_after_the_lease_is_lost),
		TEST(a_restart_does_not_hide_a_fence_that_has_just_failed),
		TEST(a_new_check_on_the_holder_fails_only_after_the_new_fall),
		TEST(pending_timings_end_a_supervisor_only_when_its_successor_is_stable),
		TEST(a_standby_that_lacks_resources_takes_over_only_if_no_other_does),
		TEST(a_higher_priority_does_not_make_up_for_lacking_resources),
		TEST(a_move_to_a_standby_that_lacks_resources_is_not_passed_back),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
