/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/control.h"

#include "proto/lease/wire.h"
#include "tests/lib/p2ptest.h"

/* Repeats the timeout as the fence does, and returns how long before the deadline the last one ends. */
static int64_t measure_loss_ms(int64_t left_ms, int64_t term_ms)
{
	for (int repeats = 0;; repeats++) {
		int64_t timeout_ms = control_step_ms(control_find_step(left_ms));
		int64_t repeat_ms = control_find_repeat_ms(left_ms, term_ms);

		assert_in_range(timeout_ms, 0, left_ms);
		if (repeat_ms < 0)
			return left_ms - timeout_ms;
		assert_in_range(repeats, 0, 3);
		assert_in_range(repeat_ms, 1, timeout_ms / 6);
		left_ms -= repeat_ms;
		if (timeout_ms >= 80) /* the stall that it survives at the worst moment */
			assert_true(timeout_ms - repeat_ms > left_ms * 6 / 10);
	}
}

static void a_timeout_is_rounded_down_by_at_most_a_sixteenth_of_the_term(void **state)
{
	(void)state;
	for (int64_t ms = 0; ms <= LEASE_TERM_MS_MAX; ms++) {
		int64_t shortest_term_ms = ms > LEASE_TERM_MS_MIN ? ms : LEASE_TERM_MS_MIN;

		assert_in_range(measure_loss_ms(ms, shortest_term_ms), 0, shortest_term_ms / 16);
	}
}

/* The renewals of an adaptive lease come every third of the term, also while it has the longer term. */
static void an_extended_lease_needs_no_repetition_between_its_renewals(void **state)
{
	(void)state;
	for (int64_t left_ms = 1001; left_ms <= LEASE_SLOW_TERM_MS; left_ms++)
		assert_true(control_find_repeat_ms(left_ms, 1000) > 1000 / 3);
}

static void the_timeout_of_an_extended_lease_is_repeated_in_its_first_half(void **state)
{
	(void)state;
	for (int64_t term_ms = LEASE_TERM_MS_MIN; term_ms <= LEASE_TERM_MS_MAX; term_ms++) {
		const int64_t timeout_ms = control_step_ms(control_find_step(term_ms));

		assert_in_range(control_find_repeat_ms(term_ms + 1, term_ms), 1, timeout_ms / 2);
	}
}

static void every_step_has_a_command_and_expires(void **state)
{
	(void)state;
	assert_int_equal(control_find_step(-CONTROL_TICKET_MS), 0);
	assert_int_equal(control_find_step(INT64_MAX), CONTROL_STEPS);
	assert_true(control_step_ms(1) >= CONTROL_TICK_MS);
	assert_int_equal(CONTROL_LAST >> 8, CONTROL_TICKET >> 8);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_timeout_is_rounded_down_by_at_most_a_sixteenth_of_the_term),
		cmocka_unit_test(an_extended_lease_needs_no_repetition_between_its_renewals),
		cmocka_unit_test(the_timeout_of_an_extended_lease_is_repeated_in_its_first_half),
		cmocka_unit_test(every_step_has_a_command_and_expires),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
