/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/problem_watch.h"

#include <stdio.h>
#include <string.h>

#include "tests/lib/p2ptest.h"

static struct problem_watch watch;
static int clock_sec;

static int reset(void **state)
{
	(void)state;
	problem_watch_deinit(&watch);
	clock_sec = 0;
	return 0;
}

static struct problem_entry *list(const char *code, enum problem_level level, bool notifies)
{
	static struct problem_entry e;

	e = (struct problem_entry){.id = problem_parse(code),
		.level = level,
		.subject = "web",
		.text = json_string("it failed"),
		.notifies = notifies};
	return &e;
}

/* Drives the watch as the daemon does. Returns the changes as "+CODE@SECOND" and "-CODE@SECOND". */
static const char *run_until(int end_sec, struct problem_entry *take_problem)
{
	static char log[128];
	const struct problem_scan scan = {.at = take_problem, .count = take_problem != NULL};
	struct problem_change c;

	log[0] = '\0';
	for (; clock_sec < end_sec; clock_sec++) {
		const mono_t now = mono_add_ms(MONO_ZERO, clock_sec * INT64_C(1000));

		if (clock_sec % 60 == 0 || mono_reached(problem_watch_deadline(&watch), now))
			problem_watch_update(&watch, &scan, now);
		while (problem_watch_next(&watch, &c))
			(void)snprintf(log + strlen(log), sizeof(log) - strlen(log), "%c%s@%d", c.has_ended ? '-' : '+',
				c.problem.code, clock_sec);
	}
	if (take_problem)
		json_decref(take_problem->text);
	return log;
}

static void a_problem_that_lasts_has_one_beginning_and_one_end(void **state)
{
	(void)state;
	assert_string_equal(
		run_until(600, list("candidate_broken", PROBLEM_LEVEL_WARNING, true)), "+candidate_broken@300");
	assert_true(mono_is_never(problem_watch_deadline(&watch)));
	assert_string_equal(run_until(625, NULL), "");
	assert_string_equal(run_until(900, list("candidate_broken", PROBLEM_LEVEL_WARNING, true)), "");
	assert_string_equal(
		run_until(1200, list("candidate_broken", PROBLEM_LEVEL_NOTE, false)), "-candidate_broken@930");
	assert_int_equal(watch.count, 0);
}

static void short_and_explained_problems_are_not_reported(void **state)
{
	(void)state;
	for (int minute = 0; minute < 5; minute++) {
		assert_string_equal(run_until(minute * 60 + 45, list("hook_failed", PROBLEM_LEVEL_WARNING, true)), "");
		assert_string_equal(run_until(minute * 60 + 60, NULL), "");
	}
	assert_string_equal(run_until(320, list("hook_failed", PROBLEM_LEVEL_WARNING, true)), "");
	assert_string_equal(run_until(9000, list("hook_failed", PROBLEM_LEVEL_WARNING, false)), "");
}

static void a_restored_problem_ends_only_with_evidence(void **state)
{
	const struct history_problem p = history_make_problem("hook_failed", "web", "it failed");

	(void)state;
	problem_watch_restore(&watch, &p);
	assert_string_equal(run_until(300, list("no_quorum", PROBLEM_LEVEL_CRITICAL, false)), "");
	assert_string_equal(run_until(600, list("hook_failed", PROBLEM_LEVEL_WARNING, true)), "");
	assert_string_equal(run_until(900, list("service_stopped", PROBLEM_LEVEL_WARNING, false)), "");
	assert_string_equal(run_until(1200, list("hook_failed", PROBLEM_LEVEL_WARNING, false)), "");
	assert_string_equal(run_until(1500, NULL), "-hook_failed@1230");
}

static void the_number_of_watched_problems_is_limited(void **state)
{
	static struct problem_entry entries[PROBLEM_WATCH_MAX + 1];
	json_t *texts = json_array();

	(void)state;
	for (int i = 0; i <= PROBLEM_WATCH_MAX; i++)
	{
		entries[i] = (struct problem_entry){.id = PROBLEM_LEASE_VACANT, .notifies = true};
		entries[i].subject = view_keep(texts, json_sprintf("%d", i));
		entries[i].text = json_array_get(texts, 0);
	}
	problem_watch_update(&watch, &(struct problem_scan){.at = entries, .count = PROBLEM_WATCH_MAX + 1}, MONO_ZERO);
	json_decref(texts);
	assert_int_equal(watch.count, PROBLEM_WATCH_MAX);
}

static void the_timeline_keeps_the_facts_of_a_problem(void **state)
{
	static const char *const subjects[] = {"", "web", "fd00::/64"};
	char text[HISTORY_TEXT_MAX];
	struct history_problem read;

	(void)state;
	for (size_t i = 0; i < sizeof(subjects) / sizeof(subjects[0]); i++) {
		const struct history_problem p = history_make_problem("network_down", subjects[i], "a: b\033");

		assert_true(history_read_problem(bytes_str(history_problem_text(&p, text)), &read));
		assert_string_equal(read.code, "network_down");
		assert_string_equal(read.subject, subjects[i]);
		assert_string_equal(read.text, "a: b?");
	}
	assert_false(history_read_problem(BYTES_LIT("network_down"), &read));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(a_problem_that_lasts_has_one_beginning_and_one_end, reset),
		cmocka_unit_test_teardown(short_and_explained_problems_are_not_reported, reset),
		cmocka_unit_test_teardown(a_restored_problem_ends_only_with_evidence, reset),
		cmocka_unit_test_teardown(the_number_of_watched_problems_is_limited, reset),
		cmocka_unit_test(the_timeline_keeps_the_facts_of_a_problem),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
