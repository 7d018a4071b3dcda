/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/job/job_tracker.h"

#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

static struct job_tracker tracker;
static struct job_runs runs;
static mono_t now;

static void begin(void)
{
	runs = (struct job_runs){0};
	now = (mono_t){NS_PER_SEC};
	job_tracker_init(&tracker, &runs, &PEER_ID_NONE, now);
}

/* Passes the runs through their stored form, and returns the number of results. */
static size_t store(void)
{
	struct job_runs copy, results;
	struct buf text = BUF_INIT;

	job_runs_print(&text, &runs);
	assert_true(job_runs_parse(buf_bytes(&text), &copy));
	buf_deinit(&text);
	job_tracker_update(&tracker, &copy, now, &results);
	return results.count;
}

static struct job_run *start(struct job_run *again)
{
	const struct peer_id node = person_id(0);

	return job_start(&runs, again, &(struct job_invocation){.key = "-", .node = node}, 1000 + (int64_t)runs.count);
}

static bool is_reported_after(int64_t ms, bool has_holder)
{
	now = mono_add_ms(now, ms);
	return job_tracker_poll(&tracker, has_holder, now) && job_tracker_confirm(&tracker, wall_from_ms(0), now);
}

static void a_run_has_one_result_after_its_last_attempt(void **state)
{
	(void)state;
	begin();
	job_end(start(NULL), 3, 10);
	runs.at[0].will_retry = true;
	assert_int_equal(store(), 0);
	assert_null(job_tracker_find_failure(&tracker));
	job_end(start(&runs.at[0]), 4, 10);
	assert_int_equal(store(), 1);
	assert_int_equal(store(), 0);
	start(NULL);
	assert_int_equal(store(), 0);
	assert_int_equal(job_tracker_find_failure(&tracker)->exit_code, 4);
	job_end(&runs.at[0], 0, 10);
	assert_int_equal(store(), 1);
	assert_null(job_tracker_find_failure(&tracker));
	assert_false(job_tracker_is_unsettled(&tracker));
}

static void a_restarted_node_reports_only_the_runs_that_it_has_missed(void **state)
{
	(void)state;
	begin();
	job_end(start(NULL), 3, 10);
	job_tracker_init(&tracker, &runs, &PEER_ID_NONE, now);
	assert_true(job_tracker_poll(&tracker, false, now));
	job_end(start(NULL), 0, 10);
	job_end(start(NULL), 0, 10);
	assert_int_equal(store(), 2);
}

static void a_run_is_abandoned_once_after_its_lease_has_ended(void **state)
{
	(void)state;
	begin();
	start(NULL);
	assert_int_equal(store(), 0);
	assert_false(is_reported_after(LEASE_TERM_MS_MAX, true));
	assert_false(is_reported_after(JOB_ABANDONED_MS, false));
	assert_true(is_reported_after(JOB_ABANDONED_MS, false));
	assert_non_null(job_tracker_find_failure(&tracker));
	assert_false(is_reported_after(JOB_ABANDONED_MS, false));
	runs.at[0].state = JOB_UNKNOWN;
	assert_int_equal(store(), 0);
}

static void a_node_that_was_cut_off_waits_for_the_longest_term(void **state)
{
	(void)state;
	begin();
	start(NULL);
	assert_int_equal(store(), 0);
	assert_false(is_reported_after(0, true));
	job_tracker_distrust(&tracker, &PEER_ID_NONE, now);
	assert_false(is_reported_after(0, false));
	assert_false(is_reported_after(LEASE_TERM_MS_MAX - 1, false));
	assert_true(is_reported_after(1, false));
}

static void a_node_that_was_cut_off_knows_that_its_own_run_has_ended(void **state)
{
	const struct peer_id self = person_id(0);

	(void)state;
	begin();
	start(NULL);
	assert_int_equal(store(), 0);
	assert_false(is_reported_after(0, true));
	job_tracker_distrust(&tracker, &self, now);
	assert_false(is_reported_after(JOB_ABANDONED_MS - 1, false));
	assert_true(is_reported_after(1, false));
}

static void a_restarted_node_knows_that_its_own_run_has_ended_unless_it_is_resumed(void **state)
{
	const struct peer_id self = person_id(0);

	(void)state;
	for (int is_resumed = 0; is_resumed <= 1; is_resumed++) {
		begin();
		start(NULL);
		job_tracker_init(&tracker, &runs, &self, now);
		(void)is_reported_after(JOB_RESUME_MS - 1, false);
		assert_null(job_tracker_find_failure(&tracker));
		(void)is_reported_after(1, is_resumed);
		assert_int_equal(job_tracker_find_failure(&tracker) == NULL, is_resumed);
	}
}

static void an_interrupted_key_is_a_failure_until_it_is_dismissed(void **state)
{
	const struct peer_id node = person_id(0);

	(void)state;
	begin();
	(void)job_start(&runs, NULL, &(struct job_invocation){.key = "a", .node = node}, 1);
	assert_int_equal(store(), 0);
	job_end(job_start(&runs, NULL, &(struct job_invocation){.key = "b", .node = node}, 2), 0, 10);
	assert_int_equal(store(), 2);
	assert_string_equal(job_tracker_find_failure(&tracker)->key, "a");
	job_dismiss(&runs, 0);
	assert_int_equal(store(), 0);
	assert_null(job_tracker_find_failure(&tracker));
}

static void a_job_is_overdue_only_after_a_quorum_has_confirmed_the_copy(void **state)
{
	const wall_t early = wall_from_ms(5000), late = wall_from_ms(60000);

	(void)state;
	begin();
	for (int k = 0; k < 3; k++)
		job_end(job_start(&runs, NULL, &(struct job_invocation){.key = "-", .node = person_id(0)}, k + 1), 0,
			0);
	assert_int_equal(store(), 3);
	(void)job_tracker_confirm(&tracker, early, now);
	assert_false(job_tracker_check_overdue(&tracker, false, early));
	assert_false(job_tracker_is_unsettled(&tracker));
	assert_false(job_tracker_check_overdue(&tracker, false, late));
	assert_true(job_tracker_poll(&tracker, false, now));
	(void)job_tracker_confirm(&tracker, late, now);
	assert_true(job_tracker_check_overdue(&tracker, false, late));
	assert_false(job_tracker_is_unsettled(&tracker));
	job_tracker_distrust(&tracker, &PEER_ID_NONE, now);
	assert_false(job_tracker_check_overdue(&tracker, false, late));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_run_has_one_result_after_its_last_attempt),
		cmocka_unit_test(a_restarted_node_reports_only_the_runs_that_it_has_missed),
		cmocka_unit_test(a_run_is_abandoned_once_after_its_lease_has_ended),
		cmocka_unit_test(a_node_that_was_cut_off_waits_for_the_longest_term),
		cmocka_unit_test(a_node_that_was_cut_off_knows_that_its_own_run_has_ended),
		cmocka_unit_test(a_restarted_node_knows_that_its_own_run_has_ended_unless_it_is_resumed),
		cmocka_unit_test(an_interrupted_key_is_a_failure_until_it_is_dismissed),
		cmocka_unit_test(a_job_is_overdue_only_after_a_quorum_has_confirmed_the_copy),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
