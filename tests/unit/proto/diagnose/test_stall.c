/* SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "proto/diagnose/problem.h"
#include "proto/diagnose/stall.h"
#include "tests/lib/p2ptest.h"

#define MINUTE_MS INT64_C(60000)

static const struct {
	int64_t ms;
	enum problem_id problem;
} limits[STALL_KIND_COUNT] = {
	[STALL_APPROVER] = {MINUTE_MS / 2, PROBLEM_APPROVER_DOWN},
	[STALL_MEMBER] = {2 * MINUTE_MS, PROBLEM_MEMBER_BEHIND},
	[STALL_COMMAND] = {60 * MINUTE_MS, PROBLEM_COMMAND_STALLED},
	[STALL_FILE] = {10 * MINUTE_MS, PROBLEM_FILE_STALLED},
	[STALL_VOTERS] = {10 * MINUTE_MS, PROBLEM_VOTERS_STALLED},
	[STALL_LEAVE] = {60 * MINUTE_MS, PROBLEM_LEAVE_STALLED},
	[STALL_CERTIFICATE] = {60 * MINUTE_MS, PROBLEM_CERTIFICATE_STALLED},
	[STALL_HOOK] = {MINUTE_MS, PROBLEM_NOTIFY_HOOK_FAILING},
	[STALL_DRAIN] = {1440 * MINUTE_MS, PROBLEM_STILL_DRAINED},
};

/* Runs a round with that many waits, and returns the number of alerts. */
static size_t run_round(struct stalls *s, enum stall_kind kind, int waits, int64_t progress, int64_t ms)
{
	const mono_t now = mono_add_ms(MONO_ZERO, ms);
	struct view_alerts alerts = {0};
	char subject[16];
	size_t i;

	for (int k = 0; k < waits; k++) {
		(void)snprintf(subject, sizeof(subject), "%d", k);
		stalls_observe(s, kind, subject, progress, now);
	}
	stalls_end_round(s, now, &alerts);
	for (i = 0; i < alerts.count; i++)
		assert_int_equal(problem_parse(alerts.at[i].type), limits[kind].problem);
	view_alerts_deinit(&alerts);
	return i;
}

static void each_wait_is_a_problem_from_its_limit_until_it_progresses_or_ends(void **state)
{
	(void)state;
	for (enum stall_kind kind = 0; kind < STALL_KIND_COUNT; kind++) {
		const int64_t ms = limits[kind].ms;
		struct stalls s = {0};

		assert_int_equal(run_round(&s, kind, 1, 0, ms), 0);
		assert_int_equal(run_round(&s, kind, 1, 0, 2 * ms - 1), 0);
		assert_int_equal(run_round(&s, kind, 2, 0, 2 * ms), 1);
		assert_int_equal(run_round(&s, kind, 1, 1, 3 * ms), 0);
		assert_int_equal(run_round(&s, kind, 1, 1, 4 * ms), 1);
		assert_int_equal(run_round(&s, kind, 0, 1, 5 * ms), 0);
		assert_int_equal(run_round(&s, kind, 1, 1, 6 * ms), 0);
		stalls_deinit(&s);
	}
}

static void the_alerts_of_one_kind_are_limited(void **state)
{
	struct stalls s = {0};

	(void)state;
	assert_int_equal(run_round(&s, STALL_MEMBER, 200, 0, 0), 0);
	assert_int_equal(run_round(&s, STALL_MEMBER, 200, 0, limits[STALL_MEMBER].ms), STALL_ALERTS_MAX);
	stalls_deinit(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_wait_is_a_problem_from_its_limit_until_it_progresses_or_ends),
		cmocka_unit_test(the_alerts_of_one_kind_are_limited),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
