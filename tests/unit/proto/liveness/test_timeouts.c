/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/liveness/timeouts.h"

#include "tests/lib/p2ptest.h"

#define INPUTS(rto, score) (&(struct timeout_inputs){.dead_ms = 4000, .rto_ms = (rto), .health = (score)})

static void the_probe_timeout_follows_the_path_between_300_ms_and_a_quarter_of_dead_after(void **state)
{
	(void)state;
	assert_int_equal(timeout_probe_ms(INPUTS(0, 0)), 300);
	assert_int_equal(timeout_probe_ms(INPUTS(301, 0)), 301);
	assert_int_equal(timeout_probe_ms(INPUTS(999, 0)), 999);
	assert_int_equal(timeout_probe_ms(INPUTS(1001, 0)), 1000);
	assert_int_equal(timeout_probe_ms(INPUTS(INT64_MAX, 0)), 1000);
	assert_int_equal(timeout_probe_ms(&(struct timeout_inputs){.dead_ms = 1000}), 250);
}

static void poor_local_health_multiplies_the_probe_timeout_up_to_its_limit(void **state)
{
	(void)state;
	assert_int_equal(timeout_probe_ms(INPUTS(0, 1)), 600);
	assert_int_equal(timeout_probe_ms(INPUTS(0, 2)), 900);
	assert_int_equal(timeout_probe_ms(INPUTS(0, 3)), 1000);
	assert_int_equal(timeout_probe_ms(INPUTS(INT64_MAX, 8)), 1000);
}

static void each_point_of_the_score_delays_the_report_by_a_quarter_of_dead_after(void **state)
{
	(void)state;
	assert_int_equal(timeout_report_ms(INPUTS(0, 0)), 300);
	assert_int_equal(timeout_report_ms(INPUTS(0, 1)), 1600);
	assert_int_equal(timeout_report_ms(INPUTS(0, 8)), 9000);
}

static void confirmations_shorten_the_suspicion_in_proportion(void **state)
{
	(void)state;
	assert_int_equal(timeout_suspicion_ms(INPUTS(0, 0), 0, 3), 4000);
	assert_int_equal(timeout_suspicion_ms(INPUTS(0, 0), 1, 3), 3034);
	assert_int_equal(timeout_suspicion_ms(INPUTS(0, 0), 2, 3), 2067);
	assert_int_equal(timeout_suspicion_ms(INPUTS(0, 0), 3, 3), 1100);
	assert_int_equal(timeout_suspicion_ms(INPUTS(500, 0), 1, 1), 1300);
	assert_int_equal(timeout_suspicion_ms(INPUTS(INT64_MAX, 0), 1, 1), 1800);
}

static void poor_local_health_extends_the_suspicion_whatever_the_confirmations(void **state)
{
	(void)state;
	assert_int_equal(timeout_suspicion_ms(INPUTS(0, 4), 0, 3), 8000);
	assert_int_equal(timeout_suspicion_ms(INPUTS(0, 4), 3, 3), 5100);
}

static void the_hard_limits_scale_with_dead_after(void **state)
{
	(void)state;
	assert_int_equal(timeout_stale_ms(4000), 1000);
	assert_int_equal(timeout_proof_ms(4000), 4400);
	assert_int_equal(timeout_overdue_ms(4000), 1333);
	assert_int_equal(timeout_stale_ms(60000), 15000);
	assert_int_equal(timeout_proof_ms(60000), 66000);
	assert_int_equal(timeout_overdue_ms(60000), 20000);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_probe_timeout_follows_the_path_between_300_ms_and_a_quarter_of_dead_after),
		cmocka_unit_test(poor_local_health_multiplies_the_probe_timeout_up_to_its_limit),
		cmocka_unit_test(each_point_of_the_score_delays_the_report_by_a_quarter_of_dead_after),
		cmocka_unit_test(confirmations_shorten_the_suspicion_in_proportion),
		cmocka_unit_test(poor_local_health_extends_the_suspicion_whatever_the_confirmations),
		cmocka_unit_test(the_hard_limits_scale_with_dead_after),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
