/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/view/operation.h"
#include "tests/lib/p2ptest.h"

static bool needs_force(const char *type, const char *severity)
{
	json_t *reply = json_pack("{s:b, s:s, s:[{s:s, s:s, s:s}]}", "safe", 0, "reason", "", "consequences", "type",
		type, "severity", severity, "text", "");
	struct view_safety safety = {0};
	struct view_error error;

	assert_int_equal(view_decode_safety(reply, &safety, &error), 0);
	json_decref(reply);
	return safety.outage != NULL;
}

static void only_an_unaccepted_stop_of_a_service_needs_force(void **state)
{
	(void)state;
	assert_true(needs_force("service_stops", "blocking"));
	assert_false(needs_force("service_stops", "warning"));
	assert_false(needs_force("no_standby", "blocking"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(only_an_unaccepted_stop_of_a_service_needs_force)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
