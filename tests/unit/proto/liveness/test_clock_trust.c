/* SPDX-License-Identifier: Apache-2.0 */
/* When a wall clock is trusted. test_msgdb_clock.c has the random sequences. */
#include "proto/liveness/clock_trust.h"

#include "tests/lib/p2ptest.h"

#define STORED_SEC INT64_C(1767225600)
#define YEAR_SEC   INT64_C(31536000)

/* A node that has started at the monotonic time 0. Clocks are given relative to its stored time. */
static struct clock_trust trust;
static struct clock_witnesses witnesses;
static int64_t uptime_sec;

static void start(void)
{
	uptime_sec = 0;
	witnesses = (struct clock_witnesses){0};
	clock_trust_load(&trust, (wall_t){STORED_SEC, 0}, MONO_ZERO);
}

static void meet(size_t count, bool has_quorum, int64_t off_sec)
{
	witnesses = (struct clock_witnesses){count, STORED_SEC + off_sec, has_quorum};
}

/* Runs for `sec` with a clock that is `off_sec` off, and returns the last assessment. */
static struct clock_range run(int64_t off_sec, int64_t sec)
{
	for (const int64_t end_sec = uptime_sec + sec;; uptime_sec += 15) {
		const wall_t wall = {STORED_SEC + off_sec + uptime_sec, 0};
		const mono_t now = {uptime_sec * NS_PER_SEC};

		clock_trust_update(&trust, &witnesses, wall, now);
		if (uptime_sec >= end_sec)
			return clock_trust_assess(&trust, &witnesses, wall, now);
	}
}

static void an_untrusted_clock_is_trusted_after_the_stated_time(void **state)
{
	static const struct {
		const char *name;
		int64_t own_sec;
		size_t others;
		bool has_quorum;
		int64_t others_sec;
		enum clock_trust_state state;
		int64_t wait_sec;
	} rows[] = {
		{"a quick restart", CLOCK_TOLERANCE_SEC, 0, true, 0, CLOCK_TRUSTED, 0},
		{"alone and off for a year", YEAR_SEC, 0, true, 0, CLOCK_AHEAD, CLOCK_WAIT_SEC},
		{"alone in 1970", -STORED_SEC, 0, true, 0, CLOCK_BEHIND, CLOCK_WAIT_SEC},
		{"confirmed", YEAR_SEC, 1, true, YEAR_SEC, CLOCK_TRUSTED, 0},
		{"confirmed by a minority", YEAR_SEC, 1, false, YEAR_SEC, CLOCK_AHEAD, CLOCK_WAIT_SEC},
		{"all in 1970", -STORED_SEC, 2, true, -STORED_SEC, CLOCK_BEHIND, CLOCK_WAIT_SEC},
		{"one member is wrong", 0, 1, true, YEAR_SEC, CLOCK_TRUSTED, 0},
		{"a minority is wrong", 0, 2, false, YEAR_SEC, CLOCK_TRUSTED, 0},
		{"one member contradicts", YEAR_SEC, 1, true, 0, CLOCK_AHEAD, CLOCK_DISPUTE_SEC},
		{"a minority contradicts", YEAR_SEC, 2, false, 0, CLOCK_AHEAD, CLOCK_DISPUTE_SEC},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		start();
		meet(rows[i].others, rows[i].has_quorum, rows[i].others_sec);
		assert_that(run(rows[i].own_sec, 0).state == rows[i].state, rows[i].name);
		if (rows[i].wait_sec)
			assert_that(run(rows[i].own_sec, rows[i].wait_sec - 15).state == rows[i].state, rows[i].name);
		assert_that(run(rows[i].own_sec, 15).state == CLOCK_TRUSTED, rows[i].name);
	}
}

static void each_step_begins_a_new_wait(void **state)
{
	(void)state;
	start();
	assert_int_equal(run(YEAR_SEC, CLOCK_WAIT_SEC - 15).state, CLOCK_AHEAD);
	assert_int_equal(run(2 * YEAR_SEC, CLOCK_WAIT_SEC - 15).state, CLOCK_AHEAD);
	assert_int_equal(run(0, 0).state, CLOCK_TRUSTED);
}

static void the_members_outvote_a_stored_time_that_was_wrong(void **state)
{
	struct clock_range r;

	(void)state;
	start();
	meet(2, true, -YEAR_SEC);
	r = run(0, 2 * CLOCK_DISPUTE_SEC);
	assert_int_equal(r.state, CLOCK_OUTVOTED);
	assert_int_equal(r.earliest.sec, STORED_SEC - YEAR_SEC + uptime_sec);
	assert_int_equal(r.latest.sec, STORED_SEC + uptime_sec);
	meet(0, false, 0);
	assert_int_equal(
		run(0, CLOCK_DISPUTE_SEC - 15).earliest.sec, STORED_SEC - YEAR_SEC + CLOCK_DISPUTE_SEC * 3 - 15);
	assert_int_equal(run(-YEAR_SEC, 0).state, CLOCK_TRUSTED);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_untrusted_clock_is_trusted_after_the_stated_time),
		cmocka_unit_test(each_step_begins_a_new_wait),
		cmocka_unit_test(the_members_outvote_a_stored_time_that_was_wrong),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
