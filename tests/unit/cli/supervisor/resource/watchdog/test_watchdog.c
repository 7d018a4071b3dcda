/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/p2ptest.h"

#include "cli/supervisor/resource/watchdog/watchdog.h"

#define ALL_TIMEOUTS (~UINT64_C(1))

/* Closing the device restarts the timer, at the latest just before the reset. */
static void the_reset_precedes_the_deadline_even_if_the_timer_restarts_once(void **state)
{
	static const uint64_t devices[] = {ALL_TIMEOUTS, ALL_TIMEOUTS & ~UINT64_C(7), 1 << 2 | 1 << 8 | 1 << 16};

	(void)state;
	for (size_t i = 0; i < sizeof(devices) / sizeof(devices[0]); i++)
		for (int64_t left_ms = -3000; left_ms < 300000; left_ms += 10) {
			int t = watchdog_choose_timeout(devices[i], left_ms * NS_PER_MS);

			assert_true(t == 0 || (devices[i] >> t & 1));
			assert_true(t == 0 || 2000 * t + WATCHDOG_SLACK_MS <= left_ms);
		}
}

static void the_longest_safe_timeout_is_chosen(void **state)
{
	(void)state;
	assert_int_equal(watchdog_choose_timeout(ALL_TIMEOUTS, 9500 * NS_PER_MS), 4);
	assert_int_equal(watchdog_choose_timeout(ALL_TIMEOUTS, 2250 * NS_PER_MS), 1);
	assert_int_equal(watchdog_choose_timeout(ALL_TIMEOUTS, 2249 * NS_PER_MS), 0);
	assert_int_equal(watchdog_choose_timeout(ALL_TIMEOUTS, 300 * NS_PER_SEC), WATCHDOG_TIMEOUT_MAX);
	assert_int_equal(watchdog_choose_timeout(1 << 2 | 1 << 8, 9500 * NS_PER_MS), 2);
	assert_int_equal(watchdog_choose_timeout(1 << 8, 9500 * NS_PER_MS), 0);
}

static void an_earlier_deadline_shortens_the_timer_and_never_delays_the_reset(void **state)
{
	(void)state;
	assert_int_equal(watchdog_shorten_timeout(ALL_TIMEOUTS, 120 * NS_PER_SEC, 60, 59 * NS_PER_SEC), 0);
	assert_int_equal(watchdog_shorten_timeout(ALL_TIMEOUTS, 100 * NS_PER_SEC, 60, 59 * NS_PER_SEC), 49);
	assert_int_equal(watchdog_shorten_timeout(ALL_TIMEOUTS, 5 * NS_PER_SEC, 60, 59 * NS_PER_SEC), 2);
	assert_int_equal(watchdog_shorten_timeout(ALL_TIMEOUTS, -NS_PER_SEC, 60, 59 * NS_PER_SEC), 1);
	assert_int_equal(watchdog_shorten_timeout(1 << 2 | 1 << 8, 0, 8, 7 * NS_PER_SEC), 2);
	assert_int_equal(watchdog_shorten_timeout(ALL_TIMEOUTS, 0, 1, NS_PER_SEC), 0);
	assert_int_equal(watchdog_shorten_timeout(ALL_TIMEOUTS, 0, 4, 500 * NS_PER_MS), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_reset_precedes_the_deadline_even_if_the_timer_restarts_once),
		cmocka_unit_test(the_longest_safe_timeout_is_chosen),
		cmocka_unit_test(an_earlier_deadline_shortens_the_timer_and_never_delays_the_reset),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
