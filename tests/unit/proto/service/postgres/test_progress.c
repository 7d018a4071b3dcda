/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/postgres/progress.h"
#include "tests/lib/p2ptest.h"

#define LIMIT_MS INT64_C(60000)
#define MIB      (UINT64_C(1) << 20)

static void each_task_stalls_at_the_limit_and_recovers_with_progress(void **state)
{
	static const enum pg_problem problems[] = {[PG_TASK_START] = PG_PROBLEM_START_STALLED,
		[PG_TASK_REWIND] = PG_PROBLEM_REWIND_STALLED,
		[PG_TASK_REBUILD] = PG_PROBLEM_REBUILD_STALLED,
		[PG_TASK_CATCH_UP] = PG_PROBLEM_CATCH_UP_STALLED,
		[PG_TASK_ARCHIVE] = PG_PROBLEM_ARCHIVE_FAILING};

	(void)state;
	for (enum pg_task task = PG_TASK_START; task <= PG_TASK_ARCHIVE; task++) {
		struct pg_progress p = {0};
		struct pg_status status = {0};

		pg_progress_note(&p, task, 0, LIMIT_MS, LIMIT_MS);
		pg_progress_note(&p, task, 0, LIMIT_MS, 2 * LIMIT_MS - 1);
		assert_int_equal(p.stalled, PG_TASK_NONE);
		pg_progress_note(&p, task, 0, LIMIT_MS, 2 * LIMIT_MS);
		pg_progress_report(&p, &status);
		assert_true(status.has_problem[problems[task]]);
		pg_progress_note(&p, task, MIB, LIMIT_MS, 3 * LIMIT_MS);
		assert_int_equal(p.stalled, PG_TASK_NONE);
	}
}

static void polling_and_a_change_of_the_task_are_no_progress(void **state)
{
	struct pg_progress p = {0};

	(void)state;
	pg_progress_note(&p, PG_TASK_REWIND, 0, LIMIT_MS, 0);
	pg_progress_note(&p, PG_TASK_START, MIB, LIMIT_MS, 1);
	pg_progress_note(&p, PG_TASK_START, MIB + PG_IDLE_IO_BYTES, LIMIT_MS, LIMIT_MS);
	pg_progress_note(&p, PG_TASK_REWIND, 0, LIMIT_MS, LIMIT_MS + 1);
	assert_int_equal(p.stalled, PG_TASK_START);
	pg_progress_note(&p, PG_TASK_NONE, 0, LIMIT_MS, LIMIT_MS + 2);
	assert_int_equal(p.stalled, PG_TASK_NONE);
}

static void every_state_without_the_lease_is_timed_until_the_copy_has_caught_up(void **state)
{
	struct pg_facts f = {.cluster.is_holder_running = true};
	const struct pg_status standby = {.role = PG_STATUS_STANDBY}, stopped = {0};
	const struct pg_status lagging = {.role = PG_STATUS_STANDBY, .lag = 1},
			       rebuilding = {.role = PG_STATUS_REBUILDING};
	struct pg_machine m = {0};

	(void)state;
	for (; !pg_machine_has_lease(&m); m.state++) {
		assert_int_equal(pg_find_task(&m, &f, PG_WAIT, &standby) == PG_TASK_NONE, m.state == PG_FOLLOWING);
		assert_int_equal(pg_find_task(&m, &f, PG_WAIT, &lagging), PG_TASK_CATCH_UP);
		assert_int_equal(pg_find_task(&m, &f, PG_WAIT, &stopped), PG_TASK_START);
		assert_int_equal(pg_find_task(&m, &f, PG_WAIT, &rebuilding), PG_TASK_REBUILD);
		assert_int_equal(pg_find_task(&m, &f, PG_REWIND, &standby), PG_TASK_REWIND);
	}
	assert_int_equal(pg_find_task(&m, &f, PG_WAIT, &stopped), PG_TASK_NONE);
	m.state = PG_UNMANAGED;
	f.cluster.is_paused = true;
	assert_int_equal(pg_find_task(&m, &f, PG_WAIT, &stopped), PG_TASK_NONE);
}

static void a_disk_is_low_below_a_tenth_or_a_gibibyte_until_it_has_half_as_much_again(void **state)
{
	(void)state;
	assert_false(pg_is_space_low(100 * MIB, 1000 * MIB, false));
	assert_true(pg_is_space_low(100 * MIB - 1, 1000 * MIB, false));
	assert_true(pg_is_space_low(150 * MIB - 1, 1000 * MIB, true));
	assert_false(pg_is_space_low(150 * MIB, 1000 * MIB, true));
	assert_false(pg_is_space_low(1024 * MIB, MIB * MIB, false));
	assert_true(pg_is_space_low(1024 * MIB - 1, MIB * MIB, false));
	assert_false(pg_is_space_low(0, 0, false)); /* ramfs */
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_task_stalls_at_the_limit_and_recovers_with_progress),
		cmocka_unit_test(polling_and_a_change_of_the_task_are_no_progress),
		cmocka_unit_test(every_state_without_the_lease_is_timed_until_the_copy_has_caught_up),
		cmocka_unit_test(a_disk_is_low_below_a_tenth_or_a_gibibyte_until_it_has_half_as_much_again),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
