/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/candidate/hook.h"
#include "tests/lib/p2ptest.h"

#define TAKEOVER_MS 6000

static struct hook h;
static mono_t now;

/* A token of 0 means that the service has no holder. */
static void set(enum hook_state state, uint64_t token)
{
	h.has_working_holder = token && state != HOOK_MASTER;
	hook_set_values(&h, &(struct hook_values){state, {.token = token}}, now);
}

/* Returns how long the run has waited. */
static int64_t begin(void)
{
	int64_t ms = mono_since_ms(hook_deadline(&h), now);

	assert_false(mono_is_never(hook_deadline(&h)));
	assert_true(ms == 0 || hook_next(&h, mono_add_ms(now, ms - 1)) == HOOK_STEP_NONE);
	now = mono_add_ms(now, ms);
	assert_int_equal(hook_next(&h, now), HOOK_STEP_RUN);
	return ms;
}

static int64_t run(const char *error)
{
	int64_t ms = begin();

	now = mono_add_ms(now, 10);
	hook_finish(&h, error, now);
	return ms;
}

static void expect_no_run(void)
{
	assert_true(mono_is_never(hook_deadline(&h)));
}

static int set_up(void **state)
{
	(void)state;
	now = mono_add_ms(MONO_ZERO, 1000000);
	hook_init(&h, now);
	h.is_defined = true;
	h.takeover_ms = TAKEOVER_MS;
	set(HOOK_BACKUP, 1);
	return 0;
}

static void a_failure_is_retried_with_a_backoff_of_up_to_a_minute(void **state)
{
	static const int64_t waits_s[] = {0, 1, 2, 4, 8, 16, 32, 60, 60};

	(void)state;
	assert_int_equal(hook_report(&h), REPORT_HOOK_PENDING);
	for (size_t i = 0; i < sizeof(waits_s) / sizeof(waits_s[0]); i++) {
		assert_int_equal(run("no"), waits_s[i] * 1000);
		assert_int_equal(hook_report(&h), REPORT_HOOK_FAILED);
	}
	set(HOOK_BACKUP, 2);
	assert_int_equal(run(NULL), 0);
	assert_true(h.run.is_new_state);
	assert_int_equal(hook_report(&h), REPORT_HOOK_CURRENT);
	expect_no_run();
}

static void a_standby_waits_for_the_next_holder_and_a_former_holder_does_not(void **state)
{
	(void)state;
	(void)run(NULL);
	set(HOOK_BACKUP, 0);
	assert_int_equal(run(NULL), TAKEOVER_MS);
	assert_false(h.run.is_new_state);
	set(HOOK_FAULT, 0);
	assert_int_equal(run(NULL), 0);
	set(HOOK_BACKUP, 0);
	assert_int_equal(hook_next(&h, now), HOOK_STEP_NONE);
	assert_int_equal(hook_report(&h), REPORT_HOOK_PENDING);
	set(HOOK_MASTER, 2);
	assert_int_equal(run(NULL), 0);
	set(HOOK_BACKUP, 0);
	assert_int_equal(run("no"), 0);
	assert_int_equal(run(NULL), 1000);
}

static void a_new_address_of_the_holder_causes_a_run_and_a_lost_one_does_not(void **state)
{
	(void)state;
	(void)run(NULL);
	hook_set_values(&h, &(struct hook_values){HOOK_BACKUP, {.token = 1, .address = "192.0.2.1"}}, now);
	assert_int_equal(run(NULL), 0);
	set(HOOK_BACKUP, 1);
	expect_no_run();
}

static void a_new_role_cancels_a_retry_but_not_a_first_attempt(void **state)
{
	(void)state;
	(void)run("no");
	set(HOOK_BACKUP, 7);
	(void)begin();
	set(HOOK_MASTER, 2);
	assert_int_equal(hook_next(&h, now), HOOK_STEP_CANCEL);
	assert_int_equal(hook_next(&h, now), HOOK_STEP_NONE);
	hook_finish(&h, "killed", now);
	assert_int_equal(begin(), 0);
	set(HOOK_BACKUP, 3);
	assert_int_equal(hook_next(&h, now), HOOK_STEP_NONE);
}

static void a_supervisor_that_exits_makes_one_attempt(void **state)
{
	(void)state;
	(void)run("no");
	h.is_ending = true;
	set(HOOK_STOP, 1);
	assert_int_equal(run("no"), 0);
	expect_no_run();
}

static void a_standby_that_flaps_backs_off_but_takes_over_at_once(void **state)
{
	(void)state;
	(void)run(NULL);
	for (int i = 0; i < HOOK_REPEATS_MAX + 3; i++) {
		set(HOOK_FAULT, 1);
		set(HOOK_BACKUP, 1);
		assert_int_equal(run(NULL), i < HOOK_REPEATS_MAX ? 0 : 1000 << (i - HOOK_REPEATS_MAX));
	}
	set(HOOK_BACKUP, 7);
	assert_int_equal(run("no"), 0);
	assert_int_equal(run(NULL), 1000);
	set(HOOK_MASTER, 2);
	assert_int_equal(run(NULL), 0);
}

static void a_holder_repeats_after_a_fault_unless_the_hook_causes_it(void **state)
{
	(void)state;
	set(HOOK_MASTER, 2);
	(void)run(NULL);
	assert_true(hook_note_recovery(&h, mono_add_ms(now, -1), now));
	expect_no_run();
	for (int i = 0; i < HOOK_REPEATS_MAX; i++) {
		assert_true(hook_note_recovery(&h, now, now));
		assert_int_equal(run(NULL), 0);
	}
	assert_false(hook_note_recovery(&h, now, now));
	expect_no_run();
	assert_int_equal(hook_report(&h), REPORT_HOOK_FAILED);
	now = mono_add_ms(now, HOOK_EFFECT_MS);
	assert_true(hook_note_recovery(&h, now, now));
	assert_int_equal(run(NULL), 0);
	assert_int_equal(hook_report(&h), REPORT_HOOK_CURRENT);
}

static void a_last_resort_repeats_when_its_application_comes_up(void **state)
{
	const mono_t failed_at = now;

	(void)state;
	set(HOOK_MASTER, 2);
	(void)run(NULL);
	assert_true(hook_note_recovery(&h, failed_at, now));
	assert_int_equal(run(NULL), 0);
}

static void a_repetition_changes_no_report_unless_it_fails_or_is_slow(void **state)
{
	(void)state;
	h.repeat_ms = 5000;
	(void)run(NULL);
	assert_int_equal(begin(), 5000);
	assert_true(h.run.is_repetition);
	assert_int_equal(hook_report(&h), REPORT_HOOK_CURRENT);
	hook_finish(&h, NULL, now);
	assert_int_equal(run("no"), 5000);
	assert_int_equal(hook_report(&h), REPORT_HOOK_FAILED);
	assert_int_equal(run(NULL), HOOK_BACKOFF_MS);
	assert_false(h.run.is_repetition);

	(void)begin();
	set(HOOK_MASTER, 2);
	assert_int_equal(hook_next(&h, now), HOOK_STEP_NONE);
	now = mono_add_ms(now, HOOK_SLOW_MS);
	assert_int_equal(hook_next(&h, now), HOOK_STEP_CANCEL);
	hook_finish(&h, "killed", now);
	assert_int_equal(run(NULL), 0);
	(void)begin();
	assert_int_equal(hook_next(&h, hook_deadline(&h)), HOOK_STEP_NONE);
	assert_int_equal(hook_report(&h), REPORT_HOOK_PENDING);
}

static void only_a_role_is_repeated_and_no_fault_counts_as_its_effect(void **state)
{
	(void)state;
	h.repeat_ms = 1000;
	(void)run(NULL);
	set(HOOK_FAULT, 1);
	(void)run(NULL);
	expect_no_run();
	set(HOOK_MASTER, 2);
	for (int fault = 0; fault <= 2 * HOOK_REPEATS_MAX; fault++) {
		for (int i = 0; i <= HOOK_EFFECT_MS / 1000; i++)
			(void)run(NULL);
		assert_true(hook_note_recovery(&h, now, now));
	}
}

static void a_verification_needs_a_run_that_began_after_the_request(void **state)
{
	(void)state;
	(void)run(NULL);
	hook_verify(&h);
	assert_true(hook_is_verified(&h));
	expect_no_run();
	h.repeat_ms = 5000;
	(void)begin();
	hook_verify(&h);
	hook_finish(&h, NULL, now);
	assert_false(hook_is_verified(&h));
	assert_int_equal(run(NULL), 0);
	assert_true(hook_is_verified(&h));
}

static void a_hook_that_does_not_wait_for_its_restart_runs_twice(void **state)
{
	(void)state;
	for (uint64_t token = 1; token <= 2; token++) {
		set(HOOK_BACKUP, token);
		(void)run(NULL);
		hook_note_restart(&h, now, now);
		assert_int_equal(run(NULL), 0);
		hook_note_restart(&h, now, now);
		expect_no_run();
		assert_int_equal(hook_report(&h), REPORT_HOOK_CURRENT);
	}
	now = mono_add_ms(now, HOOK_RESTART_MS);
	hook_note_restart(&h, now, now);
	assert_int_equal(run(NULL), 0);
}

static void a_restart_during_a_repetition_is_not_its_effect(void **state)
{
	(void)state;
	h.repeat_ms = 60000;
	(void)run(NULL);
	(void)begin();
	hook_note_restart(&h, now, now);
	hook_finish(&h, NULL, now);
	assert_int_equal(run(NULL), 0);
	assert_true(h.run.is_new_state);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(a_failure_is_retried_with_a_backoff_of_up_to_a_minute, set_up),
		cmocka_unit_test_setup(a_standby_waits_for_the_next_holder_and_a_former_holder_does_not, set_up),
		cmocka_unit_test_setup(a_new_address_of_the_holder_causes_a_run_and_a_lost_one_does_not, set_up),
		cmocka_unit_test_setup(a_new_role_cancels_a_retry_but_not_a_first_attempt, set_up),
		cmocka_unit_test_setup(a_supervisor_that_exits_makes_one_attempt, set_up),
		cmocka_unit_test_setup(a_standby_that_flaps_backs_off_but_takes_over_at_once, set_up),
		cmocka_unit_test_setup(a_holder_repeats_after_a_fault_unless_the_hook_causes_it, set_up),
		cmocka_unit_test_setup(a_last_resort_repeats_when_its_application_comes_up, set_up),
		cmocka_unit_test_setup(a_repetition_changes_no_report_unless_it_fails_or_is_slow, set_up),
		cmocka_unit_test_setup(only_a_role_is_repeated_and_no_fault_counts_as_its_effect, set_up),
		cmocka_unit_test_setup(a_verification_needs_a_run_that_began_after_the_request, set_up),
		cmocka_unit_test_setup(a_hook_that_does_not_wait_for_its_restart_runs_twice, set_up),
		cmocka_unit_test_setup(a_restart_during_a_repetition_is_not_its_effect, set_up),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
