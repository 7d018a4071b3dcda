/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/postgres/profile.h"
#include "tests/lib/p2ptest.h"

static void only_listed_settings_may_differ(void **state)
{
	(void)state;
	assert_int_equal(pg_classify_setting("work_mem", false), PG_SCOPE_LOCAL);
	assert_int_equal(pg_classify_setting("Primary_Conninfo", true), PG_SCOPE_LOCAL);
	assert_int_equal(pg_classify_setting("port", false), PG_SCOPE_LOCAL);
	assert_int_equal(pg_classify_setting("portal", false), PG_SCOPE_SHARED);
	assert_int_equal(pg_classify_setting("search_path", true), PG_SCOPE_SHARED);
	assert_int_equal(pg_classify_setting("TimeZone", true), PG_SCOPE_SHARED);
	assert_int_equal(pg_classify_setting("pg_stat_statements.max", false), PG_SCOPE_SHARED);
}

static void commands_and_custom_texts_are_secret(void **state)
{
	(void)state;
	assert_int_equal(pg_classify_setting("archive_command", true), PG_SCOPE_SECRET);
	assert_int_equal(pg_classify_setting("app.key_file", true), PG_SCOPE_SECRET);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_listed_settings_may_differ),
		cmocka_unit_test(commands_and_custom_texts_are_secret),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
