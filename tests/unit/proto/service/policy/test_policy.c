/* SPDX-License-Identifier: Apache-2.0 */
/* Starting, stopping and handing over. */
#include "tests/unit/proto/service/policy/policy_fixture.h"

static void a_resource_waits_for_the_one_before_it(void **state)
{
	(void)state;
	begin(&application);
	rig.after_start[0] = RESOURCE_STARTING;
	rig.after_stop[1] = RESOURCE_STOPPING;
	rig.fails[0] = true;
	grant();
	EXPECT(1000, "+0", "starting");
	policy_set_resource(rig.p, 0, RESOURCE_RUNNING, true, "");
	EXPECT(10, "+1", "starting");
	rig.fails[0] = false;
	EXPECT(HEALTH_FIRST_RETRY_MS, "", "running");
	policy_shut_down(rig.p);
	EXPECT(20000, "-1", "stopping");
	policy_set_resource(rig.p, 1, RESOURCE_STOPPED, true, "");
	EXPECT(0, "-0 >", "stopped");
	assert_false(policy_status(rig.p)->competes);
}

/* `kinds` has a letter for each resource: Address, Route or Work. */
static void begin_with_resources(const char *kinds)
{
	struct policy_opts o = application;

	for (o.resource_count = 0; *kinds; kinds++) {
		o.resources[o.resource_count].label = "resource";
		o.resources[o.resource_count++].kind = *kinds == 'A'   ? POLICY_ADDRESS
						       : *kinds == 'R' ? POLICY_ROUTE
								       : POLICY_WORK;
	}
	begin(&o);
	grant();
	advance(1000);
	buf_reset(&rig.trace);
	rig.traces_disconnects = true;
}

static void each_address_is_disconnected_once_while_it_still_has_its_routes(void **state)
{
	static const char *const cases[][2] = {
		{"W", "-0 >"},
		{"WA", "[1,2) -1 -0 >"},
		{"AAW", "-2 [0,2) -1 -0 >"},
		{"AWA", "[2,3) -2 -1 [0,1) -0 >"},
		{"ARA", "[0,3) -2 -1 -0 >"},
		{"AWR", "[0,3) -2 -1 -0 >"},
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		if (i > 0)
			(void)tear_down(state);
		begin_with_resources(cases[i][0]);
		policy_shut_down(rig.p);
		EXPECT(0, cases[i][1], "stopped");
	}
}

static void a_restart_keeps_the_connections_of_earlier_addresses(void **state)
{
	(void)state;
	begin_with_resources("AWR");
	policy_set_resource(rig.p, 1, RESOURCE_FAILED, true, "broken");
	EXPECT(0, "[1,3) -2 -1", "failing");
}

static void no_disconnection_delays_the_stop_at_the_end_of_the_lease(void **state)
{
	(void)state;
	begin_with_resources("WA");
	rig.is_renewed = false;
	advance(TERM_MS);
	assert_string_equal(buf_cstr(&rig.trace), " -1 -0 >");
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

static void a_move_does_not_override_a_requirement_that_is_unknown_or_fails(void **state)
{
	struct policy_opts o = application;

	(void)state;
	o.checks[1].kind = POLICY_REQUIRED;
	begin(&o);
	rig.fails[1] = rig.grant.is_pinned = rig.is_renewed = true;
	EXPECT(0, ">", "not_ready");
	EXPECT(1000000, "", "not_ready");
	assert_false(policy_status(rig.p)->competes);
	grant();
	EXPECT(0, ">", "not_ready");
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
	policy_yield_lease(rig.p, REPORT_CAUSE_MOVED, true);
	EXPECT(100000, "-2 alert", "stuck");
	assert_string_equal(policy_status(rig.p)->reason, "unit does not stop: broken");
	renew();
	rig.is_renewed = false;
	EXPECT(TERM_MS - MARGIN_MS / 2 - 1, "", "stuck");
	EXPECT(100000, "-1", "stuck");
	policy_set_resource(rig.p, 2, RESOURCE_STOPPED, true, "");
	EXPECT(0, "-0 >", "standby");
}

static void a_shutdown_waits_for_a_stuck_resource_until_the_lease_expires(void **state)
{
	(void)state;
	begin_running(&application);
	rig.after_stop[1] = RESOURCE_STUCK;
	policy_shut_down(rig.p);
	EXPECT(100000, "-1 alert", "stuck");
	renew();
	rig.is_renewed = false;
	EXPECT(TERM_MS - 1, "-0", "stuck");
	assert_false(policy_status(rig.p)->abandons_stop);
	EXPECT(1, "", "stuck");
	assert_true(policy_status(rig.p)->abandons_stop);
	policy_set_resource(rig.p, 0, RESOURCE_STOPPING, true, "");
	EXPECT(0, "", "stuck");
	assert_false(policy_status(rig.p)->abandons_stop);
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

static void detection_counts_from_the_first_failure_after_the_last_success(void **state)
{
	struct policy_opts o = application;

	(void)state;
	o.health.fall = 4;
	begin_running(&o);
	set_peer(0, (struct policy_peer){.state = REPORT_STANDBY});
	rig.fails[0] = true;
	EXPECT(1000, "", "running");
	rig.fails[0] = false;
	EXPECT(500, "", "running");
	rig.fails[0] = true;
	EXPECT(2000, "-1 -0 >b", "backoff");
	assert_int_equal(policy_status(rig.p)->detection_ms, 1500);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(detection_counts_from_the_first_failure_after_the_last_success),
		TEST(a_resource_waits_for_the_one_before_it),
		TEST(each_address_is_disconnected_once_while_it_still_has_its_routes),
		TEST(a_restart_keeps_the_connections_of_earlier_addresses),
		TEST(no_disconnection_delays_the_stop_at_the_end_of_the_lease),
		TEST(two_failures_in_a_row_hand_over_to_the_best_standby),
		TEST(a_check_that_recovers_in_time_prevents_the_restart),
		TEST(a_start_that_takes_too_long_is_handed_over),
		TEST(a_node_that_fails_its_ready_check_never_starts),
		TEST(a_move_does_not_override_a_requirement_that_is_unknown_or_fails),
		TEST(a_resource_that_does_not_stop_keeps_the_lease_and_the_fence),
		TEST(a_shutdown_waits_for_a_stuck_resource_until_the_lease_expires),
		TEST(without_renewals_it_stops_at_the_margin_and_without_backoff),
		TEST(leftovers_are_stopped_before_the_node_competes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
