/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/registry/working.h"

#include "proto/base/evidence.h"
#include "tests/lib/p2ptest.h"

#define NEXT_PROBE_MS (EVIDENCE_PROBE_INTERVAL_MS + EVIDENCE_PROBE_TIMEOUT_MS)

static void expect_after(struct working_facts f, int64_t ms, enum working_answer answer)
{
	struct working w = {0};

	assert_int_equal(working_judge(&w, &f, 1000), ms ? WORKING_NOT_YET : answer);
	if (ms)
		assert_int_equal(working_judge(&w, &f, 1000 + ms - 1), WORKING_NOT_YET);
	assert_int_equal(working_judge(&w, &f, 1000 + ms), answer);
	assert_int_equal(w.problem == NULL, answer == WORKING_YES);
}

static void a_sound_service_works_at_once(void **state)
{
	(void)state;
	expect_after((struct working_facts){.reach = REGISTRY_REACH_OFF}, 0, WORKING_YES);
	expect_after((struct working_facts){.reach = REGISTRY_REACH_UNANSWERED}, 0, WORKING_YES);
	expect_after((struct working_facts){.reach = REGISTRY_REACH_REACHED, .listen_ms = 60000}, 0, WORKING_YES);
}

static void a_fault_counts_once_the_service_has_had_its_time(void **state)
{
	(void)state;
	expect_after(
		(struct working_facts){.hook = REPORT_HOOK_FAILED, .listen_ms = 60000}, WORKING_WAIT_MS, WORKING_NO);
	expect_after((struct working_facts){.reach = REGISTRY_REACH_UNREACHABLE}, WORKING_WAIT_MS, WORKING_NO);
	expect_after((struct working_facts){.reach = REGISTRY_REACH_UNREACHABLE, .listen_ms = 60000},
		60000 + NEXT_PROBE_MS, WORKING_NO);
	expect_after((struct working_facts){.reach = REGISTRY_REACH_PENDING}, WORKING_PROBE_MS, WORKING_UNPROBED);
	expect_after((struct working_facts){.is_unproven = true}, 60000, WORKING_NOT_YET);
}

static void the_time_begins_again_after_the_hook_and_with_a_new_holder(void **state)
{
	struct working_facts f = {.reach = REGISTRY_REACH_UNREACHABLE, .hook = REPORT_HOOK_PENDING};
	struct working w = {0};

	(void)state;
	assert_int_equal(working_judge(&w, &f, 0), WORKING_NOT_YET);
	assert_int_equal(working_judge(&w, &f, 50000), WORKING_NOT_YET);
	f.hook = REPORT_HOOK_CURRENT;
	assert_int_equal(working_judge(&w, &f, 50000 + NEXT_PROBE_MS - 1), WORKING_NOT_YET);
	assert_int_equal(working_judge(&w, &f, 50000 + NEXT_PROBE_MS), WORKING_NO);
	f.token++;
	assert_int_equal(working_judge(&w, &f, 90000), WORKING_NOT_YET);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_sound_service_works_at_once),
		cmocka_unit_test(a_fault_counts_once_the_service_has_had_its_time),
		cmocka_unit_test(the_time_begins_again_after_the_hook_and_with_a_new_holder),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
