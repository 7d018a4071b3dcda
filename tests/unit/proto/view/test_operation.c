/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/view/operation.h"
#include "tests/lib/p2ptest.h"

static bool harms(const char *type, const char *severity, const char *subject)
{
	json_t *reply = json_pack("{s:b, s:s, s:[{s:s, s:s, s:s?}]}", "safe", 0, "reason", "", "consequences", "type",
		type, "severity", severity, "subject", subject);
	struct view_safety safety = {0};
	struct view_error error;

	assert_int_equal(view_decode_safety(reply, &safety, &error), 0);
	json_decref(reply);
	return safety.harms_service;
}

static void only_an_unintended_outage_harms_a_service(void **state)
{
	(void)state;
	assert_true(harms("no_standby", "blocking", "web"));
	assert_true(harms("service_stops", "warning", "web"));
	assert_true(harms("newer", "newer", "web"));
	assert_false(harms("service_stops", "info", "web"));
	assert_false(harms("last_standby", "warning", "web"));
	assert_false(harms("loses_quorum", "blocking", "web"));
	assert_false(harms("not_member", "blocking", NULL));
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(only_an_unintended_outage_harms_a_service)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
