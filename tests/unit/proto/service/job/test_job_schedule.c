/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/job/job_schedule.h"

#include "proto/base/rng.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#define MINUTE INT64_C(60000)
#define HOUR   (60 * MINUTE)
#define DAY    (24 * HOUR)
#define WEEK   (7 * DAY)
#define MONDAY (INT64_C(20822) * DAY) /* 2027-01-04 */
#define SEEDS  60

static struct job_runs runs;

static int set_up(void **state)
{
	(void)state;
	runs = (struct job_runs){0};
	return 0;
}

static void store(void)
{
	struct buf text = BUF_WITH_MAX(LEASE_VALUE_BYTES_MAX);

	job_runs_print(&text, &runs);
	assert_true(job_runs_parse(buf_bytes(&text), &runs));
	buf_deinit(&text);
}

static void start(int64_t now_ms, const char *key, bool is_rerun)
{
	struct job_invocation i = {
		.invoked_ms = now_ms, .within_ms = key ? 0 : MINUTE, .is_rerun = is_rerun, .node = person_id(0)};

	job_set_key(&i, key);
	(void)job_start(&runs, job_find_run(&runs, &i, now_ms), &i, now_ms);
	store();
}

static void run(int64_t now_ms)
{
	start(now_ms, NULL, false);
	job_end(&runs.at[0], 0, 10);
}

static void run_every(int64_t gap_ms, int64_t from_ms, int count)
{
	for (int k = 0; k < count; k++)
		run(from_ms + k * gap_ms);
}

static int64_t deadline(void)
{
	return job_schedule_find_deadline_ms(&runs, false);
}

static void a_job_is_overdue_after_three_regular_runs(void **state)
{
	(void)state;
	assert_int_equal(deadline(), INT64_MAX);
	run_every(DAY, MONDAY, 2);
	assert_int_equal(deadline(), INT64_MAX);
	start(MONDAY + 2 * DAY, NULL, false); /* it hangs */
	assert_int_equal(deadline(), MONDAY + 3 * DAY + 12 * HOUR);
}

static void runs_by_hand_and_keys_are_no_schedule(void **state)
{
	(void)state;
	for (int64_t k = 1; k < 20; k++) {
		run(MONDAY + k * k * HOUR);
		assert_int_equal(deadline(), INT64_MAX);
	}
	run_every(DAY, MONDAY + 4 * WEEK, 3);
	start(MONDAY + 4 * WEEK + 3 * DAY, "a", false);
	assert_int_equal(job_schedule_find_deadline_ms(&runs, true), INT64_MAX);
}

static void a_monthly_job_is_regular(void **state)
{
	static const int64_t days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
	int64_t now = MONDAY;

	(void)state;
	for (size_t k = 0; k < 24; now += days[k++ % 12] * DAY) {
		assert_true(now < deadline());
		run(now);
		assert_true(k < 3 || deadline() < now + 47 * DAY);
	}
}

static void the_end_of_daylight_saving_time_is_no_missed_run(void **state)
{
	(void)state;
	run_every(2 * HOUR, MONDAY, 3);
	assert_true(deadline() > MONDAY + 7 * HOUR + MINUTE);
}

static void a_clock_that_was_ahead_and_an_outage_are_forgotten(void **state)
{
	(void)state;
	run_every(HOUR, MONDAY, 3);
	run(MONDAY + 400 * DAY);
	run_every(HOUR, MONDAY + 3 * HOUR, 8);
	assert_int_equal(deadline(), MONDAY + 11 * HOUR + 30 * MINUTE);
	run_every(HOUR, MONDAY + 2 * DAY, 14 * 24);
	assert_int_equal(deadline(), MONDAY + 16 * DAY + 30 * MINUTE);
}

static void a_second_invocation_behind_the_first_run_is_overdue(void **state)
{
	(void)state;
	start(MONDAY, NULL, false);
	assert_int_equal(deadline(), INT64_MAX);
	assert_int_equal(job_schedule_find_deadline_ms(&runs, true), MONDAY + MINUTE + JOB_GRACE_MS);
	job_end(&runs.at[0], 0, 10);
	assert_int_equal(job_schedule_find_deadline_ms(&runs, true), INT64_MAX);
}

static void a_dismissal_covers_only_a_run_that_is_overdue_already(void **state)
{
	(void)state;
	run_every(DAY, MONDAY, 3);
	job_dismiss(&runs, deadline() - 1);
	assert_true(deadline() < INT64_MAX);
	job_dismiss(&runs, deadline());
	store();
	assert_int_equal(deadline(), INT64_MAX);
	run(MONDAY + WEEK);
	assert_true(deadline() < INT64_MAX);
}

/* The crontab line is "0-59/STEP FIRST-LAST * * 1-DAYS". Starts have jitter, and an operator reruns the job at times.
 */
static void check_cron_line(struct rng *rng)
{
	static const int64_t steps_min[] = {15, 20, 25, 30, 45, 60};
	const int64_t step = steps_min[rng_below(rng, 6)], days = 1 + (int64_t)rng_below(rng, 7);
	const int64_t first = (int64_t)rng_below(rng, 24),
		      last = first + (int64_t)rng_below(rng, (uint64_t)(24 - first));
	const int64_t begin = MONDAY + (int64_t)rng_below(rng, 7 * 24) * HOUR;
	int64_t previous = 0, longest = 0, rerun_after = begin + 2 * WEEK;

	runs = (struct job_runs){0};
	for (int64_t t = begin; t < begin + 6 * WEEK; t += 5 * MINUTE) {
		const int64_t hour = t / HOUR % 24, now = t + (int64_t)rng_below(rng, 3000);

		if ((t - MONDAY) / DAY % 7 >= days || hour < first || hour > last || t / MINUTE % 60 % step != 0) {
			if (t > rerun_after && rng_below(rng, 1000) == 0) {
				start(now, NULL, true);
				rerun_after = t + 3 * WEEK;
			}
			continue;
		}
		assert_true(previous < begin + WEEK || now < deadline());
		run(now);
		if (previous && now - previous > longest)
			longest = now - previous;
		previous = now;
		assert_true(t < begin + 3 * WEEK || deadline() <= now + 2 * longest);
	}
}

static void a_cron_line_is_overdue_if_it_stops_and_otherwise_only_in_its_first_week(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < SEEDS; seed++) {
		struct rng_seeded seeded;

		rng_seed(&seeded, seed);
		check_cron_line(&seeded.rng);
	}
}

#define TEST(name) cmocka_unit_test_setup(name, set_up)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_job_is_overdue_after_three_regular_runs),
		TEST(runs_by_hand_and_keys_are_no_schedule),
		TEST(a_monthly_job_is_regular),
		TEST(the_end_of_daylight_saving_time_is_no_missed_run),
		TEST(a_clock_that_was_ahead_and_an_outage_are_forgotten),
		TEST(a_second_invocation_behind_the_first_run_is_overdue),
		TEST(a_dismissal_covers_only_a_run_that_is_overdue_already),
		TEST(a_cron_line_is_overdue_if_it_stops_and_otherwise_only_in_its_first_week),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
