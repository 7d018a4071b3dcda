/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/liveness/local_health.h"

#include "tests/lib/p2ptest.h"

static mono_t at(int64_t ms)
{
	return mono_add_ms(t0, ms);
}

static void a_single_delay_has_no_effect(void **state)
{
	struct local_health h = {0};

	(void)state;
	assert_int_equal(local_health_score(&h, at(0)), 0);
	local_health_note_delay(&h, at(0));
	assert_int_equal(local_health_score(&h, at(0)), 0);
}

static void delays_count_at_most_once_per_second(void **state)
{
	struct local_health h = {0};

	(void)state;
	local_health_note_delay(&h, at(0));
	local_health_note_delay(&h, at(999));
	assert_int_equal(local_health_score(&h, at(999)), 0);
	local_health_note_delay(&h, at(1000));
	assert_int_equal(local_health_score(&h, at(1000)), 1);
}

static void the_score_falls_by_one_point_every_five_seconds(void **state)
{
	struct local_health h = {0};

	(void)state;
	local_health_note_stall(&h, at(0));
	assert_int_equal(local_health_score(&h, at(0)), 1);
	local_health_note_stall(&h, at(0));
	assert_int_equal(local_health_score(&h, at(4999)), 3);
	assert_int_equal(local_health_score(&h, at(5000)), 2);
	assert_int_equal(local_health_score(&h, at(14999)), 1);
	assert_int_equal(local_health_score(&h, at(15000)), 0);
	assert_int_equal(local_health_score(&h, at(20000)), 0);
}

static void only_stalls_raise_the_score_above_the_limit_for_delays(void **state)
{
	struct local_health h = {0};

	(void)state;
	for (int64_t ms = 0; ms <= 60000; ms += 1000)
		local_health_note_delay(&h, at(ms));
	assert_int_equal(local_health_score(&h, at(60000)), LOCAL_HEALTH_DELAY_MAX);
	for (unsigned i = 0; i < 10; i++)
		local_health_note_stall(&h, at(60000));
	assert_int_equal(local_health_score(&h, at(60000)), LOCAL_HEALTH_MAX);
	local_health_note_delay(&h, at(61000)); /* it neither raises nor lowers such a score */
	assert_int_equal(local_health_score(&h, at(64999)), LOCAL_HEALTH_MAX);
	assert_int_equal(local_health_score(&h, at(65000)), LOCAL_HEALTH_MAX - 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_single_delay_has_no_effect),
		cmocka_unit_test(delays_count_at_most_once_per_second),
		cmocka_unit_test(the_score_falls_by_one_point_every_five_seconds),
		cmocka_unit_test(only_stalls_raise_the_score_above_the_limit_for_delays),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
