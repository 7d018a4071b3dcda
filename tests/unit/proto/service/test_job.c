/* SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "proto/service/job.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#define HOUR  INT64_C(3600000)
#define NIGHT INT64_C(1800000000000)

static struct job_runs runs;

static int set_up(void **state)
{
	(void)state;
	runs = (struct job_runs){0};
	return 0;
}

static struct job_invocation within_an_hour(int64_t invoked_ms)
{
	return (struct job_invocation){.key = "-", .invoked_ms = invoked_ms, .within_ms = HOUR};
}

static struct job_invocation with_key(int number)
{
	struct job_invocation i = {.invoked_ms = NIGHT};
	char text[16];

	(void)snprintf(text, sizeof(text), "%d", number);
	job_make_key(text, i.key);
	return i;
}

/* Does what an invocation does when it gets the lease. An `exit_code` of -1 means that the runner dies. */
static enum job_verdict invoke(struct job_invocation i, int64_t now_ms, int exit_code)
{
	struct job_run *run = job_find_run(&runs, &i, now_ms);
	enum job_verdict verdict = job_decide(run, &i);
	struct peer_id node = person_id(1);
	struct buf text = BUF_WITH_MAX(LEASE_VALUE_BYTES_MAX);

	if (verdict == JOB_RUN)
		run = job_start(&runs, run, &i, &node, now_ms);
	if (verdict == JOB_RUN && exit_code >= 0)
		job_end(run, exit_code, 1000 * HOUR);
	job_runs_print(&text, &runs);
	assert_true(job_runs_parse(buf_bytes(&text), &runs));
	buf_deinit(&text);
	return verdict;
}

static void the_window_counts_from_the_start_and_is_compared_with_the_invocation(void **state)
{
	(void)state;
	assert_int_equal(invoke(within_an_hour(NIGHT - 500), NIGHT, 0), JOB_RUN);
	assert_int_equal(invoke(within_an_hour(NIGHT - 900), NIGHT + 5 * HOUR, 0), JOB_SUCCEEDED);
	assert_int_equal(invoke(within_an_hour(NIGHT + HOUR - 1), NIGHT + 5 * HOUR, 0), JOB_SUCCEEDED);
	assert_int_equal(invoke(within_an_hour(NIGHT + HOUR), NIGHT + 5 * HOUR, 3), JOB_RUN);
	assert_int_equal(invoke(within_an_hour(NIGHT + 2 * HOUR), NIGHT + 5 * HOUR, 0), JOB_FAILED);
	assert_int_equal(invoke(within_an_hour(NIGHT), NIGHT + 6 * HOUR, 0), JOB_SUCCEEDED); /* its own run */
}

static void a_run_from_the_far_future_suppresses_nothing(void **state)
{
	(void)state;
	assert_int_equal(invoke(within_an_hour(NIGHT + 9000 * HOUR), NIGHT + 9000 * HOUR, 0), JOB_RUN);
	assert_int_equal(invoke(within_an_hour(NIGHT), NIGHT, 0), JOB_RUN);
	assert_int_equal(invoke(within_an_hour(NIGHT - 60000), NIGHT - 60000, 0), JOB_SUCCEEDED); /* a slow clock */
}

static void the_last_eight_keys_are_remembered(void **state)
{
	(void)state;
	for (int k = 0; k <= JOB_RUNS_MAX; k++)
		assert_int_equal(invoke(with_key(k), NIGHT, 255), JOB_RUN);
	assert_int_equal(runs.count, JOB_RUNS_MAX);
	assert_int_equal(invoke(with_key(1), NIGHT + 9000 * HOUR, 0), JOB_FAILED);
	assert_int_equal(invoke(with_key(0), NIGHT, 0), JOB_RUN);
}

static void run_keys(int first, int count, int64_t now_ms)
{
	for (int k = first; k < first + count; k++)
		assert_int_equal(invoke(with_key(k), now_ms, 0), JOB_RUN);
}

static void a_waiting_key_may_run_only_if_it_has_seen_every_run(void **state)
{
	const struct job_invocation i = with_key(0), unkeyed = within_an_hour(NIGHT);
	struct job_watch w = {0}, other = {0};

	(void)state;
	assert_false(job_may_have_missed_run(&w, &runs, &i, NIGHT));
	assert_false(job_may_have_missed_run(&other, &runs, &unkeyed, NIGHT));
	for (int round = 1; round <= 3; round++) {
		run_keys(10 * round, JOB_RUNS_MAX - 1, NIGHT);
		assert_false(job_may_have_missed_run(&w, &runs, &i, NIGHT + HOUR));
	}
	run_keys(100, JOB_RUNS_MAX, NIGHT);
	assert_true(job_may_have_missed_run(&w, &runs, &i, NIGHT + HOUR));
	assert_false(job_may_have_missed_run(&other, &runs, &unkeyed, NIGHT + HOUR));
}

static void a_key_that_was_listed_and_then_evicted_does_not_run(void **state)
{
	const struct job_invocation i = with_key(0);
	struct job_watch w = {0}, copy;

	(void)state;
	(void)invoke(i, NIGHT, -1);
	run_keys(1, JOB_RUNS_MAX - 1, NIGHT);
	assert_false(job_may_have_missed_run(&w, &runs, &i, NIGHT));
	copy = w;
	assert_false(job_may_have_missed_run(&copy, &(struct job_runs){0}, &i, NIGHT)); /* --forget */
	run_keys(100, 1, NIGHT);
	assert_true(job_may_have_missed_run(&w, &runs, &i, NIGHT));
}

static void a_late_first_read_is_judged_by_the_clocks(void **state)
{
	const int64_t prompt = NIGHT + JOB_PROMPT_MS, late = prompt + 1;
	struct job_invocation plain = with_key(0), strict = with_key(0);

	(void)state;
	strict.is_at_most_once = true;
	run_keys(10, JOB_RUNS_MAX, NIGHT - 1);
	assert_false(job_may_have_missed_run(&(struct job_watch){0}, &runs, &strict, late));
	run_keys(20, JOB_RUNS_MAX - 1, NIGHT);
	assert_true(job_may_have_missed_run(&(struct job_watch){0}, &runs, &strict, late));
	assert_false(job_may_have_missed_run(&(struct job_watch){0}, &runs, &strict, prompt));
	assert_false(job_may_have_missed_run(&(struct job_watch){0}, &runs, &plain, late));
	run_keys(30, 1, NIGHT);
	assert_true(job_may_have_missed_run(&(struct job_watch){0}, &runs, &plain, late));
}

static void failures_use_up_the_retries_and_deaths_do_not(void **state)
{
	struct job_invocation i = with_key(1);

	(void)state;
	i.retries = 1;
	assert_int_equal(invoke(i, NIGHT, 1), JOB_RUN);
	assert_int_equal(invoke(i, NIGHT + 1, -1), JOB_RUN);
	assert_int_equal(invoke(i, NIGHT + 2, 1), JOB_RUN);
	assert_int_equal(invoke(i, NIGHT + 3, 0), JOB_FAILED);
	assert_int_equal(runs.at[0].started_ms, NIGHT);
}

static void at_most_once_does_not_repeat_an_abandoned_run(void **state)
{
	struct job_invocation i = with_key(1);

	(void)state;
	i.is_at_most_once = true;
	assert_int_equal(invoke(i, NIGHT, -1), JOB_RUN);
	assert_int_equal(invoke(i, NIGHT, 0), JOB_OUTCOME_UNKNOWN);
	runs.at[0].state = JOB_UNKNOWN;
	assert_int_equal(invoke(with_key(1), NIGHT, 0), JOB_OUTCOME_UNKNOWN);
}

static void the_summary_has_the_last_outcomes_and_the_longest_gap(void **state)
{
	static const int days[] = {0, 1, 4, 5}, codes[] = {0, 1, 0, -1};
	struct job_summary s;

	(void)state;
	for (size_t k = 0; k < 4; k++) {
		int64_t at = NIGHT + 24 * HOUR * days[k];

		assert_int_equal(job_summarize(&runs, NULL).longest_gap_ms > 0, k == 3);
		(void)invoke(within_an_hour(at), at, codes[k]);
	}
	s = job_summarize(&runs, NULL);
	assert_int_equal(s.succeeded_ms, NIGHT + 96 * HOUR + runs.at[1].duration_ms);
	assert_int_equal(s.failed_ms, NIGHT + 24 * HOUR);
	assert_int_equal(s.longest_gap_ms, 72 * HOUR);
	(void)invoke(with_key(1), NIGHT + 200 * HOUR, 0);
	assert_int_equal(job_summarize(&runs, NULL).longest_gap_ms, 0);
}

static void a_started_run_has_failed_once_its_node_has_lost_the_lease(void **state)
{
	const struct peer_id runner = person_id(1), other = person_id(2);

	(void)state;
	(void)invoke(with_key(1), NIGHT, -1);
	assert_int_equal(job_summarize(&runs, &runner).failed_ms, 0);
	assert_int_equal(job_summarize(&runs, NULL).failed_ms, 0);
	assert_int_equal(job_summarize(&runs, &other).failed_ms, NIGHT);
	assert_int_equal(job_summarize(&runs, &PEER_ID_NONE).failed_ms, NIGHT);
	(void)invoke(with_key(2), NIGHT + HOUR, -1);
	assert_int_equal(job_summarize(&runs, &runner).failed_ms, NIGHT);
}

/* A node that has missed the result sees a started run and a free lease. The alert compares the two times. */
static void an_outdated_copy_shows_no_failure_after_the_success(void **state)
{
	int64_t failed_ms;

	(void)state;
	(void)invoke(with_key(1), NIGHT, -1);
	failed_ms = job_summarize(&runs, &PEER_ID_NONE).failed_ms;
	job_end(&runs.at[0], 0, 0);
	assert_int_equal(job_summarize(&runs, &PEER_ID_NONE).failed_ms, 0);
	assert_true(failed_ms <= job_summarize(&runs, &PEER_ID_NONE).succeeded_ms);
}

static void other_text_is_refused(void **state)
{
	static const char *const heads[] = {"- 1 done 1 0 0", "- -1 ended 1 0 0", "- 1 ended 1 256 0", "- 1 ended 1 0",
		"- 99999999999999999999 ended 1 0 0", "0123456789abcdef0 1 ended 1 0 0", "\n- 1 ended 1 0 0", "- 1 ended 1 0 0"};
	const size_t count = sizeof(heads) / sizeof(heads[0]);
	struct peer_id node = person_id(1);
	char id[PEER_ID_TEXT_SIZE], text[160];

	(void)state;
	for (size_t k = 0; k < count; k++) {
		(void)snprintf(text, sizeof(text), "%s %s", heads[k], peer_id_text(&node, id));
		assert_int_equal(job_runs_parse(bytes_str(text), &runs), k == count - 1);
	}
}

static void only_the_end_of_the_window_suggests_a_skipped_run(void **state)
{
	const struct job_run run = {.started_ms = NIGHT};
	static const struct {
		int64_t within_ms, after_ms;
		bool is_at_end;
	} rows[] = {{60000, -500, false}, {60000, 30000, false}, {60000, 58000, true}, {HOUR, HOUR - 600000, false},
		{HOUR, HOUR - 60000, true}};
	struct job_invocation i = with_key(1);

	(void)state;
	assert_false(job_is_at_window_end(&run, &i));
	for (size_t k = 0; k < sizeof(rows) / sizeof(rows[0]); k++) {
		i = within_an_hour(NIGHT + rows[k].after_ms);
		i.within_ms = rows[k].within_ms;
		assert_int_equal(job_is_at_window_end(&run, &i), rows[k].is_at_end);
	}
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup(name, set_up)
	const struct CMUnitTest tests[] = {
		TEST(the_window_counts_from_the_start_and_is_compared_with_the_invocation),
		TEST(a_run_from_the_far_future_suppresses_nothing),
		TEST(the_last_eight_keys_are_remembered),
		TEST(a_waiting_key_may_run_only_if_it_has_seen_every_run),
		TEST(a_key_that_was_listed_and_then_evicted_does_not_run),
		TEST(a_late_first_read_is_judged_by_the_clocks),
		TEST(failures_use_up_the_retries_and_deaths_do_not),
		TEST(at_most_once_does_not_repeat_an_abandoned_run),
		TEST(the_summary_has_the_last_outcomes_and_the_longest_gap),
		TEST(a_started_run_has_failed_once_its_node_has_lost_the_lease),
		TEST(an_outdated_copy_shows_no_failure_after_the_success),
		TEST(other_text_is_refused),
		TEST(only_the_end_of_the_window_suggests_a_skipped_run),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
