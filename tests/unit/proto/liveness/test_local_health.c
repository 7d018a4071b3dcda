/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/liveness/local_health.h"

#include "tests/lib/p2ptest.h"

static mono_t at(int64_t ms)
{
	return mono_add_ms((mono_t){1000 * NS_PER_SEC}, ms);
}

static void one_late_response_means_loss_for_30_seconds(void **state)
{
	struct local_health h = {0};

	(void)state;
	local_health_note_response(&h, RTT_SLOW, at(0));
	assert_false(local_health_sees_loss(&h, at(0)));
	local_health_note_response(&h, RTT_LATE, at(1));
	assert_true(local_health_sees_loss(&h, at(30000)));
	assert_false(local_health_sees_loss(&h, at(30001)));
}

static void the_fourth_separate_slow_response_means_congestion(void **state)
{
	struct local_health h = {0};

	(void)state;
	for (int64_t ms = 0; ms < 2700; ms += 100)
		local_health_note_response(&h, RTT_SLOW, at(ms));
	local_health_note_response(&h, RTT_ON_TIME, at(2700));
	assert_false(local_health_is_congested(&h, at(2700)));
	local_health_note_response(&h, RTT_SLOW, at(2700));
	assert_true(local_health_is_congested(&h, at(32699)));
	assert_false(local_health_is_congested(&h, at(32700)));
}

static void three_consecutive_stalls_mean_overload(void **state)
{
	struct local_health h = {0};

	(void)state;
	local_health_note_stall(&h, at(0));
	local_health_note_stall(&h, at(10000)); /* begins a new series */
	local_health_note_stall(&h, at(19999));
	assert_false(local_health_is_overloaded(&h, at(19999)));
	local_health_note_stall(&h, at(20000));
	local_health_note_backlog(&h, at(20000));
	assert_true(local_health_is_overloaded(&h, at(29999)));
	assert_false(local_health_is_overloaded(&h, at(30000)));
	assert_true(local_health_is_congested(&h, at(79999)));
	assert_false(local_health_is_congested(&h, at(80000)));
}

static void the_fourth_refutation_means_false_suspicions(void **state)
{
	struct local_health h = {0};

	(void)state;
	for (int i = 0; i < 4; i++) {
		assert_false(local_health_is_mistaken(&h, at(0)));
		local_health_note_refutation(&h, at(0));
	}
	assert_true(local_health_is_mistaken(&h, at(29999)));
	assert_false(local_health_is_mistaken(&h, at(30000)));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_late_response_means_loss_for_30_seconds),
		cmocka_unit_test(the_fourth_separate_slow_response_means_congestion),
		cmocka_unit_test(three_consecutive_stalls_mean_overload),
		cmocka_unit_test(the_fourth_refutation_means_false_suspicions),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
