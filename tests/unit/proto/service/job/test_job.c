/* SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <string.h>

#include "proto/base/rng.h"
#include "proto/service/job/job.h"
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
	job_set_key(&i, text);
	return i;
}

/* Does what an invocation does when it gets the lease. An `exit_code` of -1 means that the runner dies. */
static enum job_verdict invoke(struct job_invocation i, int64_t now_ms, int exit_code)
{
	struct job_run *run = job_find_run(&runs, &i, now_ms);
	enum job_verdict verdict = job_decide(run, &i);
	struct buf text = BUF_WITH_MAX(LEASE_VALUE_BYTES_MAX);

	i.node = person_id(1);
	if (verdict == JOB_RUN)
		run = job_start(&runs, run, &i, now_ms);
	if (verdict == JOB_RUN && exit_code >= 0)
		job_end(run, exit_code, 1000 * HOUR);
	job_runs_print(&text, &runs);
	assert_true(job_runs_parse(buf_bytes(&text), &runs));
	buf_deinit(&text);
	return verdict;
}

static void after_a_restore_no_key_runs_until_an_operator_decides(void **state)
{
	const int64_t restored_ms = NIGHT + HOUR;
	struct job_invocation second = with_key(2), third = with_key(3);

	(void)state;
	assert_true(job_may_be_forgotten(&runs, &second, NIGHT - JOB_UNSEEN_MS + 1));
	assert_false(job_may_be_forgotten(&runs, &second, NIGHT - JOB_UNSEEN_MS));
	assert_int_equal(invoke(with_key(1), NIGHT, 0), JOB_RUN);
	assert_false(job_may_be_forgotten(&runs, &second, 0));
	assert_true(job_may_be_forgotten(&runs, &second, restored_ms));
	second.node = person_id(1);
	(void)job_assume_run(&runs, NULL, &second, restored_ms);
	assert_int_equal(invoke(second, restored_ms, 0), JOB_OUTCOME_UNKNOWN);
	assert_true(runs.at[0].is_assumed);
	assert_true(job_may_be_forgotten(&runs, &third, restored_ms));
	second.is_rerun = true;
	assert_false(job_may_be_forgotten(&runs, &second, restored_ms));
	assert_int_equal(invoke(second, restored_ms + 1, 0), JOB_RUN);
	assert_false(runs.at[0].is_assumed);
	assert_false(job_may_be_forgotten(&runs, &third, restored_ms));
}

static void a_window_that_began_after_a_restore_is_not_in_doubt(void **state)
{
	const struct job_invocation early = within_an_hour(NIGHT + HOUR - 1), late = within_an_hour(NIGHT + HOUR);

	(void)state;
	assert_true(job_may_be_forgotten(&runs, &early, NIGHT));
	assert_false(job_may_be_forgotten(&runs, &late, NIGHT));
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

static bool is_refused(struct job_invocation i)
{
	return job_may_be_evicted(&(struct job_watch){0}, &runs, &i);
}

static void run_keys(int first, int count, int64_t now_ms)
{
	for (int k = first; k < first + count; k++) {
		assert_false(is_refused(with_key(k)));
		assert_int_equal(invoke(with_key(k), now_ms + k, 0), JOB_RUN);
	}
}

static void ascending_keys_have_no_limit_and_never_run_again(void **state)
{
	(void)state;
	run_keys(0, 2000, NIGHT);
	assert_int_equal(runs.count, JOB_RUNS_MAX);
	for (int k = 0; k < 2000; k++)
		assert_true(is_refused(with_key(k)) != (k >= 2000 - (int)runs.count));
}

static void a_run_that_does_not_fit_enters_the_history(void **state)
{
	struct job_invocation i = with_key(0);

	(void)state;
	run_keys(0, 20, NIGHT);
	for (size_t k = 0; k < runs.count; k++)
		runs.at[k].duration_ms = NIGHT;
	job_set_key(&i, "a key that is longer than the part of it that is stored");
	assert_int_equal(invoke(i, NIGHT + HOUR, 0), JOB_RUN);
	assert_int_equal(runs.count, JOB_RUNS_MAX - 1);
	assert_true(is_refused(with_key(13)));
}

static void keys_without_order_are_rarely_refused_within_the_limit(void **state)
{
	int refused = 0;

	(void)state;
	for (int k = 0; k < 100; k++)
		(void)invoke(with_key(900000 - k), NIGHT, 0);
	for (int k = 0; k < 5000; k++)
		refused += is_refused(with_key(k));
	assert_in_range(refused, 1, 75);
}

/* Invocations wait with their own watch, runners die, and the operator dismisses failures. */
static void no_key_runs_twice_in_any_order(void **state)
{
	enum { KEYS = 400, WAITERS = 6 };
	int started = 0;

	(void)state;
	for (uint64_t seed = 0; seed < 20; seed++) {
		struct job_watch watches[WAITERS] = {0};
		int keys[WAITERS] = {0};
		bool has_run[KEYS] = {0};
		struct rng_seeded seeded;
		struct rng *rng = &seeded.rng;

		rng_seed(&seeded, seed);
		runs = (struct job_runs){0};
		for (int step = 0; step < 2000; step++) {
			const size_t k = rng_below(rng, 1 + rng_below(rng, WAITERS));
			const struct job_invocation i = with_key(keys[k]);
			const bool is_evicted = job_may_be_evicted(&watches[k], &runs, &i);

			if (rng_below(rng, 30) == 0)
				job_dismiss(&runs, 0);
			if (!is_evicted && rng_below(rng, 2) == 0)
				continue;
			if (!is_evicted && invoke(i, NIGHT + step, (int)rng_below(rng, 3) - 1) == JOB_RUN) {
				assert_false(has_run[keys[k]]);
				has_run[keys[k]] = true;
				started++;
			}
			keys[k] = (int)rng_below(rng, 10 + (uint64_t)step * (KEYS - 10) / 2000);
			watches[k] = (struct job_watch){0};
		}
	}
	assert_true(started > 20 * 100);
}

static void a_waiting_key_runs_after_a_higher_one_if_it_has_seen_every_run(void **state)
{
	const struct job_invocation i = with_key(2000);
	struct job_watch w = {0};

	(void)state;
	run_keys(0, 2000, NIGHT);
	assert_false(job_may_be_evicted(&w, &runs, &i));
	run_keys(2001, 3, NIGHT);
	assert_true(is_refused(i));
	assert_false(job_may_be_evicted(&w, &runs, &i));
	run_keys(2010, JOB_RUNS_MAX, NIGHT);
	assert_true(job_may_be_evicted(&w, &runs, &i));
}

static void the_keys_in_a_record_without_history_enter_it(void **state)
{
	struct job_invocation late = with_key(1);

	(void)state;
	run_keys(500, JOB_RUNS_MAX, NIGHT);
	runs.highest[0] = '\0';
	assert_true(is_refused(late)); /* all of them have started since */
	late.invoked_ms = NIGHT + HOUR;
	assert_false(is_refused(late));
	assert_int_equal(invoke(late, NIGHT + HOUR, 0), JOB_RUN);
	assert_true(is_refused(with_key(500)));
}

static struct job_invocation in_zone(int64_t local_ms, int zone_min, int64_t within_ms)
{
	return (struct job_invocation){.key = "-",
		.invoked_ms = local_ms - zone_min * INT64_C(60000),
		.within_ms = within_ms,
		.zone_min = zone_min};
}

/* Two servers invoke a job at each multiple of `interval_ms` in their local time. Returns the runs of five days. */
static int count_runs(int64_t interval_ms, int east_min, int west_min)
{
	int count = 0;

	runs = (struct job_runs){0};
	for (int64_t utc = NIGHT; utc < NIGHT + 7 * 24 * HOUR; utc += HOUR / 4)
		for (int k = 0; k < 2; k++) {
			const int zone_min = k ? east_min : west_min;
			const int64_t local = utc + zone_min * INT64_C(60000);

			if (local % interval_ms == 0 &&
				invoke(in_zone(local, zone_min, HOUR / 8), utc + 700, 0) == JOB_RUN)
				count += utc >= NIGHT + 2 * 24 * HOUR;
		}
	return count;
}

static void a_job_runs_once_in_all_time_zones(void **state)
{
	static const int zones[] = {-480, -300, 0, 60, 120, 330, 480}, hours[] = {24, 12, 6, 2};

	(void)state;
	for (size_t west = 0; west < 7; west++)
		for (size_t east = west; east < 7; east++) {
			const int shift_min = zones[east] - zones[west];

			for (size_t k = 0; k < 4; k++)
				if (shift_min < JOB_RUNS_MAX / 2 * hours[k] * 60)
					assert_int_equal(
						count_runs(hours[k] * HOUR, zones[east], zones[west]), 120 / hours[k]);
			if (shift_min % 60 == 0)
				assert_int_equal(count_runs(HOUR, zones[east], zones[west]), 120);
		}
}

static void a_change_of_the_zone_loses_no_run(void **state)
{
	static const int64_t intervals[] = {HOUR / 2, HOUR, 24 * HOUR};

	(void)state;
	for (size_t k = 0; k < 3; k++) {
		runs = (struct job_runs){0};
		for (int n = 0; n < 12; n++) { /* daylight saving time ends, and begins again */
			const int zone_min = n / 4 == 1 ? 60 : 120;
			const int64_t local = NIGHT + n * intervals[k] + (k < 2 ? zone_min * 60000 : 0);
			const struct job_invocation i = in_zone(local, zone_min, HOUR / 4);

			assert_int_equal(invoke(i, i.invoked_ms, 0), JOB_RUN);
		}
	}
}

static void failures_use_up_the_retries_and_deaths_do_not(void **state)
{
	struct job_invocation i = with_key(1);

	(void)state;
	i.retries = 1;
	i.is_at_least_once = true;
	assert_int_equal(invoke(i, NIGHT, 1), JOB_RUN);
	assert_int_equal(invoke(i, NIGHT + 1, -1), JOB_RUN);
	assert_int_equal(invoke(i, NIGHT + 2, 1), JOB_RUN);
	assert_int_equal(invoke(i, NIGHT + 3, 0), JOB_FAILED);
	assert_int_equal(runs.at[0].started_ms, NIGHT);
}

static void an_abandoned_run_is_repeated_only_on_request(void **state)
{
	struct job_invocation i = with_key(1);

	(void)state;
	assert_int_equal(invoke(i, NIGHT, -1), JOB_RUN);
	assert_int_equal(invoke(i, NIGHT, 0), JOB_OUTCOME_UNKNOWN);
	run_keys(2, 3 * JOB_RUNS_MAX, NIGHT);
	assert_int_equal(invoke(i, NIGHT, 0), JOB_OUTCOME_UNKNOWN);
	assert_true(job_summarize(&runs, NULL).failed_ms > job_summarize(&runs, NULL).succeeded_ms);
	i.is_rerun = true;
	assert_int_equal(invoke(i, NIGHT + HOUR, 0), JOB_RUN);
	assert_int_equal(invoke(with_key(1), NIGHT + HOUR, 0), JOB_SUCCEEDED);
	assert_int_equal(job_summarize(&runs, NULL).failed_ms, 0);
}

static void a_start_that_was_recorded_but_not_used_is_no_abandoned_run(void **state)
{
	struct job_invocation i = with_key(1);

	(void)state;
	(void)invoke(i, NIGHT, -1);
	i.unused_start = runs.at[0];
	job_abandon(&runs);
	assert_int_equal(invoke(i, NIGHT + 1, 0), JOB_RUN);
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

static void reruns_that_overlap_are_one_run(void **state)
{
	struct job_invocation first = with_key(1), early, late, after;
	struct job_watch early_watch = {0}, late_watch = {0}, after_watch = {0};

	(void)state;
	assert_int_equal(invoke(first, NIGHT, 1), JOB_RUN);
	first.is_rerun = true;
	early = late = after = first;
	job_join_rerun(&early_watch, &runs.at[0], &early);
	assert_int_equal(invoke(first, NIGHT + HOUR, -1), JOB_RUN);
	job_join_rerun(&late_watch, &runs.at[0], &late);
	assert_true(late.is_rerun); /* the runner may have died */
	job_end(&runs.at[0], 0, 1);
	job_join_rerun(&early_watch, &runs.at[0], &early);
	job_join_rerun(&late_watch, &runs.at[0], &late);
	job_join_rerun(&after_watch, &runs.at[0], &after);
	assert_int_equal(job_decide(&runs.at[0], &early), JOB_SUCCEEDED);
	assert_int_equal(job_decide(&runs.at[0], &late), JOB_SUCCEEDED);
	assert_int_equal(job_decide(&runs.at[0], &after), JOB_RUN);
}

static void a_late_run_or_a_rerun_does_not_swallow_the_next_one(void **state)
{
	struct job_invocation rerun = within_an_hour(NIGHT + 47 * HOUR + HOUR / 2);

	(void)state;
	assert_int_equal(invoke(within_an_hour(NIGHT), NIGHT + 23 * HOUR + HOUR / 2, 0), JOB_RUN);
	assert_int_equal(invoke(within_an_hour(NIGHT + 1), NIGHT + 24 * HOUR, 0), JOB_SUCCEEDED);
	assert_int_equal(invoke(within_an_hour(NIGHT + 24 * HOUR), NIGHT + 24 * HOUR, 1), JOB_RUN);
	rerun.is_rerun = true;
	assert_int_equal(invoke(rerun, rerun.invoked_ms, 0), JOB_RUN);
	assert_int_equal(invoke(within_an_hour(NIGHT + 48 * HOUR), NIGHT + 48 * HOUR, 1), JOB_RUN);
	rerun.invoked_ms = NIGHT + 48 * HOUR + HOUR / 2; /* within the window, which stays as it is */
	assert_int_equal(invoke(rerun, rerun.invoked_ms, 0), JOB_RUN);
	assert_int_equal(invoke(within_an_hour(NIGHT + 49 * HOUR - 1), NIGHT + 49 * HOUR, 0), JOB_SUCCEEDED);
	assert_int_equal(invoke(within_an_hour(NIGHT + 49 * HOUR), NIGHT + 49 * HOUR, 0), JOB_RUN);
}

static void other_text_is_refused(void **state)
{
	static const char *const heads[] = {"- 1 done 1 0 0", "- -1 ended 1 0 0", "- 1 ended 1 256 0", "- 1 ended 1 0",
		"- 99999999999999999999 ended 1 0 0", "0123456789abcdef0 1 ended 1 0 0", "\n- 1 ended 1 0 0",
		"- 1 ended 1 0 0"};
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
		TEST(ascending_keys_have_no_limit_and_never_run_again),
		TEST(a_run_that_does_not_fit_enters_the_history),
		TEST(keys_without_order_are_rarely_refused_within_the_limit),
		TEST(no_key_runs_twice_in_any_order),
		TEST(a_waiting_key_runs_after_a_higher_one_if_it_has_seen_every_run),
		TEST(the_keys_in_a_record_without_history_enter_it),
		TEST(a_job_runs_once_in_all_time_zones),
		TEST(a_change_of_the_zone_loses_no_run),
		TEST(failures_use_up_the_retries_and_deaths_do_not),
		TEST(an_abandoned_run_is_repeated_only_on_request),
		TEST(a_start_that_was_recorded_but_not_used_is_no_abandoned_run),
		TEST(the_summary_has_the_last_outcomes_and_the_longest_gap),
		TEST(a_started_run_has_failed_once_its_node_has_lost_the_lease),
		TEST(an_outdated_copy_shows_no_failure_after_the_success),
		TEST(reruns_that_overlap_are_one_run),
		TEST(a_late_run_or_a_rerun_does_not_swallow_the_next_one),
		TEST(after_a_restore_no_key_runs_until_an_operator_decides),
		TEST(a_window_that_began_after_a_restore_is_not_in_doubt),
		TEST(other_text_is_refused),
		TEST(only_the_end_of_the_window_suggests_a_skipped_run),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
