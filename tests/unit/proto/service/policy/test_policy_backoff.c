/* SPDX-License-Identifier: Apache-2.0 */
/* Backoff, turns during an outage, and the last resort. */
#include "tests/unit/proto/service/policy/policy_fixture.h"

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

static void only_an_early_failure_is_a_failed_start(void **state)
{
	struct policy_opts unchecked = application;

	begin_running(&application);
	policy_set_resource(rig.p, 1, RESOURCE_FAILED, true, "broken");
	EXPECT(0, "-1", "failing");
	assert_int_equal(policy_status(rig.p)->failed_start, 0); /* its check had passed */
	rig.after_start[1] = RESOURCE_FAILED;
	EXPECT(POLICY_BACKOFF_MS, "+1 -1", "failing");
	assert_int_equal(policy_status(rig.p)->failed_start, 2);
	assert_string_equal(policy_status(rig.p)->start_failure, "unit failed: broken");
	rig.after_start[1] = RESOURCE_RUNNING;
	EXPECT(2 * POLICY_BACKOFF_MS, "+1", "running");
	assert_int_equal(policy_status(rig.p)->failed_start, 0);

	unchecked.check_count = 0;
	for (int64_t ms = POLICY_STABLE_MS - 1; ms <= POLICY_STABLE_MS; ms++) {
		(void)tear_down(state);
		begin_running(&unchecked);
		advance(ms);
		policy_set_resource(rig.p, 1, RESOURCE_FAILED, true, "broken");
		EXPECT(0, "-1", "failing");
		assert_int_equal(policy_status(rig.p)->failed_start, ms < POLICY_STABLE_MS);
	}
}

static void the_second_early_crash_in_a_row_is_a_failed_start(void **state)
{
	const int64_t runs_ms[] = {POLICY_EARLY_MS - 1, POLICY_EARLY_MS, POLICY_STABLE_MS, POLICY_EARLY_MS - 1};

	(void)state;
	begin_running(&application);
	for (uint64_t start = 1; start <= 4; start++) {
		advance(runs_ms[start - 1]);
		policy_set_resource(rig.p, 1, RESOURCE_FAILED, true, "broken");
		EXPECT(0, "-1", "failing");
		assert_int_equal(policy_status(rig.p)->failed_start, start == 4 ? start : 0);
		EXPECT(POLICY_BACKOFF_MS << (start - 1), "+1", "running");
		assert_int_equal(policy_status(rig.p)->is_unproven, start == 4);
	}
	advance(POLICY_EARLY_MS - 2 + POLICY_STABLE_MS);
	assert_true(policy_status(rig.p)->is_unproven);
	advance(1);
	assert_false(policy_status(rig.p)->is_unproven);
}

static void the_last_choice_comes_last_but_takes_over(void **state)
{
	begin_running(&application);
	set_peer(0, (struct policy_peer){.state = REPORT_STANDBY, .priority = 9, .is_last_choice = true});
	set_peer(1, (struct policy_peer){.state = REPORT_STANDBY, .lacks_resources = true});
	policy_yield_lease(rig.p, REPORT_CAUSE_DRAINED, false);
	EXPECT(0, "-1 -0 >c", "standby");

	(void)tear_down(state);
	begin(&application);
	rig.view.is_last_choice = true;
	set_peer(0, standby);
	grant();
	EXPECT(0, ">b", "standby");
	set_peer(0, (struct policy_peer){.state = REPORT_NOT_READY});
	grant();
	EXPECT(0, "+0 +1", "running");
	advance(POLICY_STABLE_MS);
	policy_set_resource(rig.p, 1, RESOURCE_FAILED, true, "broken");
	EXPECT(0, "-1", "failing");
	assert_int_equal(policy_status(rig.p)->failed_start, 1); /* it may be the last choice for earlier crashes */
}

/* Ends with a backoff of 40 s, and with the peer b as the holder. */
static void fail_four_times(void)
{
	begin_running(&application);
	for (int i = 0; i < 4; i++) {
		policy_set_resource(rig.p, 1, RESOURCE_FAILED, true, "broken");
		if (i < 3)
			EXPECT(POLICY_BACKOFF_MS << i, "-1 +1", "running");
	}
	set_peer(0, standby);
	EXPECT(0, "-1 -0 >b", "backoff");
	assert_int_equal(mono_since_ms(policy_status(rig.p)->backoff_until, rig.now), 40000);
	set_peer(0, running);
}

static void a_new_outage_ends_the_backoff_unless_a_standby_is_ready(void **state)
{
	(void)state;
	fail_four_times();
	EXPECT(POLICY_STABLE_MS, "", "backoff");
	set_peer(1, standby);
	set_peer(0, failing);
	EXPECT(1000, "", "backoff");
	set_peer(1, (struct policy_peer){.state = REPORT_NOT_READY});
	EXPECT(0, "", "standby");
	assert_int_equal(policy_status(rig.p)->backoff_until.ns, 0);
}

static void a_standby_that_a_failing_holder_passes_over_does_not_prolong_the_backoff(void **state)
{
	(void)state;
	fail_four_times();
	advance(POLICY_STABLE_MS);
	set_peer(1, standby);
	set_peer(0, (struct policy_peer){.state = REPORT_FAILING, .token = 9, .is_holder = true});
	EXPECT(POLICY_OVERDUE_MS - 1, "", "backoff");
	EXPECT(1, "", "standby");
}

static void a_service_that_crashes_everywhere_keeps_its_backoff(void **state)
{
	(void)state;
	fail_four_times();
	EXPECT(POLICY_STABLE_MS - 1, "", "backoff");
	set_peer(0, failing);
	EXPECT(40000 - POLICY_STABLE_MS, "", "backoff");
	EXPECT(1, "", "standby");
}

static void a_node_that_has_had_its_turn_lets_a_standby_go_first(void **state)
{
	(void)state;
	fail_four_times();
	set_peer(0, (struct policy_peer){.state = REPORT_STARTING, .token = 9, .is_holder = true});
	set_peer(1, standby);
	EXPECT(100000, "", "backoff");
	set_peer(0, (struct policy_peer){.state = REPORT_BACKOFF});
	EXPECT(TERM_MS - 1, "", "backoff");
	EXPECT(1, "", "standby");
}

static void an_address_whose_check_passes_again_replaces_a_failing_holder(void **state)
{
	struct policy_opts o = application;

	(void)state;
	o.resources[1].kind = POLICY_ADDRESS;
	o.checks[0].kind = POLICY_EVERYWHERE;
	begin_running(&o);
	set_peer(0, standby);
	rig.fails[0] = true;
	EXPECT(1000, "-1 -0 >b", "not_ready");
	set_peer(0, running);
	rig.fails[0] = false;
	EXPECT(1000, "", "backoff");
	set_peer(0, failing);
	EXPECT(0, "", "standby");
}

static void a_last_resort_hands_over_to_a_new_standby_at_once(void **state)
{
	struct policy_opts o = application;

	(void)state;
	o.resources[1].kind = POLICY_ADDRESS;
	o.checks[0].kind = POLICY_EVERYWHERE;
	begin(&o);
	rig.fails[0] = true;
	set_peer(0, (struct policy_peer){.state = REPORT_STANDBY, .priority = 9});
	advance(TERM_MS + POLICY_OVERDUE_MS);
	grant();
	EXPECT(1000, "+0 +1", "failing");
	set_peer(1, standby);
	EXPECT(0, "-1 -0 >c", "not_ready");
}

static void a_long_backoff_does_not_delay_the_handover_of_a_last_resort(void **state)
{
	(void)state;
	fail_four_times();
	set_peer(0, standby);
	rig.now = mono_add_ms(rig.now, TERM_MS + POLICY_OVERDUE_MS); /* a quorum was lacking */
	for (int64_t ms = POLICY_BACKOFF_MS; ms <= 2 * (int64_t)POLICY_BACKOFF_MS; ms *= 2) {
		grant();
		EXPECT(0, "+0 +1", "running");
		policy_set_resource(rig.p, 1, RESOURCE_FAILED, true, "broken");
		EXPECT(ms - 1, "-1", "failing");
		EXPECT(1, "-0 >b", "backoff");
		advance(TERM_MS + POLICY_OVERDUE_MS);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(without_a_standby_it_restarts_with_backoff_and_keeps_the_address),
		TEST(a_failing_node_is_the_last_resort_for_an_address),
		TEST(only_an_early_failure_is_a_failed_start),
		TEST(the_second_early_crash_in_a_row_is_a_failed_start),
		TEST(the_last_choice_comes_last_but_takes_over),
		TEST(the_token_of_an_expired_lease_does_not_delay_the_last_resort),
		TEST(a_new_outage_ends_the_backoff_unless_a_standby_is_ready),
		TEST(a_standby_that_a_failing_holder_passes_over_does_not_prolong_the_backoff),
		TEST(a_service_that_crashes_everywhere_keeps_its_backoff),
		TEST(a_node_that_has_had_its_turn_lets_a_standby_go_first),
		TEST(an_address_whose_check_passes_again_replaces_a_failing_holder),
		TEST(a_last_resort_hands_over_to_a_new_standby_at_once),
		TEST(a_long_backoff_does_not_delay_the_handover_of_a_last_resort),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
