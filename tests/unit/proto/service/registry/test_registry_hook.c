/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/proto/service/registry/registry_fixture.h"

static void a_standby_is_a_warning_until_its_hook_succeeds_and_is_ready_from_then(void **state)
{
	json_t *details = json_pack("{s:s}", REPORT_HOOK_KEY, "failed");

	(void)state;
	start_service();
	REPORT(1, .state = REPORT_STANDBY, .details = details);
	run_for(30000);
	assert_int_equal(view_at(4).level, REGISTRY_LEVEL_WARNING);
	assert_int_equal(view_at(4).hooks_behind, 1);
	REPORT(1, .state = REPORT_STANDBY);
	run_for(1000);
	assert_int_equal(view_at(4).level, REGISTRY_LEVEL_OK);
	assert_true(candidate_at(0, 1).ready_ms <= 1000);
	json_decref(details);
}

static void a_failure_on_the_holder_comes_before_a_missing_standby(void **state)
{
	json_t *details = json_pack("{s:s}", REPORT_HOOK_KEY, "failed");

	(void)state;
	start_service();
	REPORT(1, .state = REPORT_NOT_READY, .details = details);
	run_for(1000);
	assert_string_equal(view_at(4).problem, "no standby is ready to take over");
	REPORT(0, .state = REPORT_RUNNING, .token = 10, .details = details);
	run_for(1000);
	assert_string_equal(view_at(4).problem, "has a failing --on-change command");
	json_decref(details);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			a_standby_is_a_warning_until_its_hook_succeeds_and_is_ready_from_then, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			a_failure_on_the_holder_comes_before_a_missing_standby, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
