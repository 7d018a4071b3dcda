/* SPDX-License-Identifier: Apache-2.0 */
#include <string.h>

#include "proto/service/postgres/profile.h"
#include "proto/service/postgres/software.h"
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

static void assert_differences(struct pg_profile *standby, const char *primary, const char *expected)
{
	struct buf names = BUF_INIT;

	pg_list_differences(standby, primary, &names);
	assert_string_equal(buf_cstr(&names), expected);
	buf_deinit(&names);
}

static void each_demand_is_compared_in_its_own_way(void **state)
{
	struct pg_profile a = {0}, b = {0};

	(void)state;
	pg_profile_add(&a, PG_DEMAND_EQUAL, "Both", bytes_str("1"));
	pg_profile_add(&b, PG_DEMAND_EQUAL, "both", bytes_str("2"));
	pg_profile_add(&a, PG_DEMAND_EQUAL, "only a,", bytes_str(""));
	pg_profile_add(&a, PG_DEMAND_PRESENT, "name", bytes_str(""));
	pg_profile_add(&b, PG_DEMAND_NONE, "name", bytes_str(""));
	pg_profile_add(&b, PG_DEMAND_PRESENT, "extra", bytes_str(""));
	assert_differences(&b, buf_cstr(&a.text), "both,only?a?");
	assert_differences(&a, buf_cstr(&b.text), "both,extra,only?a?");
	pg_profile_accept(&a, "BOTH, only*");
	assert_differences(&a, buf_cstr(&b.text), "extra");
	assert_differences(&a, "\n=\n= \n? later\n= \033[2J,x", "?[2j?x");
	pg_profile_deinit(&a);
	pg_profile_deinit(&b);
}

static void spellings_and_the_time_of_a_tuning_make_no_difference(void **state)
{
	static const char *const cases[][4] = {{"timezone", "utc", "etc/utc", ""}, {"log_timezone", "zulu", "utc", ""},
		{"timezone", "utc", "europe/london", "timezone"}, {"log_connections", "on", "true", ""},
		{"log_connections", "off", "false", ""}, {"log_connections", "on", "off", "log_connections"},
		{"app.flag", "on", "true", "app.flag"}, {"timescaledb.last_tuned", "monday", "friday", ""},
		{"timescaledb.last_tuned_version", "1", "2", ""},
		{"timescaledb.license", "apache", "timescale", "timescaledb.license"}};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct pg_profile a = {0}, b = {0};

		pg_profile_accept(&b, "");
		pg_profile_add_setting(&a, cases[i][0], cases[i][1]);
		pg_profile_add_setting(&b, cases[i][0], cases[i][2]);
		assert_differences(&b, buf_cstr(&a.text), cases[i][3]);
		pg_profile_deinit(&a);
		pg_profile_deinit(&b);
	}
}

static void a_digest_depends_on_the_key(void **state)
{
	struct pg_profile a = {0}, b = {0};

	(void)state;
	pg_profile_set_key(&a, bytes_str("one"));
	pg_profile_set_key(&b, bytes_str("two"));
	pg_profile_add(&a, PG_DEMAND_EQUAL, "app.key", bytes_str("secret"));
	pg_profile_add(&b, PG_DEMAND_EQUAL, "app.key", bytes_str("secret"));
	assert_differences(&b, buf_cstr(&a.text), "app.key");
	pg_profile_deinit(&a);
	pg_profile_deinit(&b);
}

static void a_long_list_ends_with_the_number_of_further_names(void **state)
{
	char list[16];

	(void)state;
	pg_shorten_list("abc,def,ghi,jkl", list, sizeof(list));
	assert_string_equal(list, "abc,def,ghi,jkl");
	pg_shorten_list("abc,def,ghi,jkl,m", list, sizeof(list));
	assert_string_equal(list, "abc,+4");
	pg_shorten_list("a_name_that_is_too_long", list, sizeof(list));
	assert_string_equal(list, "+1");
}

static void profiles_replace_some_checks_once_both_copies_have_one(void **state)
{
	const uint64_t unmet = PG_BIT(PG_NEED_LOGICAL) | PG_BIT(PG_NEED_SSL);
	struct pg_software own = {.profile = 1}, primary = {.profile = 3}, unscanned = {0};

	(void)state;
	assert_int_equal(pg_apply_profiles(unmet, &own, &unscanned), unmet);
	assert_int_equal(pg_apply_profiles(unmet, &own, &primary), PG_BIT(PG_NEED_SSL));
	strcpy(own.differences, "timezone");
	assert_int_equal(pg_apply_profiles(0, &own, &primary), PG_BIT(PG_NEED_SAME_SETTINGS));
	assert_int_equal(pg_select_unmet(PG_BIT(PG_NEED_SAME_SETTINGS), PG_EFFECT_NO_MOVE), 0);
	strcpy(own.differences, "pg_hba.conf:local");
	assert_int_equal(pg_select_unmet(pg_apply_profiles(0, &own, &primary), PG_EFFECT_NO_MOVE), 0);
	strcpy(own.differences, "timezone,pg_hba.conf");
	assert_int_equal(
		pg_select_unmet(pg_apply_profiles(0, &own, &primary), PG_EFFECT_NO_MOVE), PG_BIT(PG_NEED_SAME_RULES));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_listed_settings_may_differ),
		cmocka_unit_test(commands_and_custom_texts_are_secret),
		cmocka_unit_test(each_demand_is_compared_in_its_own_way),
		cmocka_unit_test(spellings_and_the_time_of_a_tuning_make_no_difference),
		cmocka_unit_test(a_digest_depends_on_the_key),
		cmocka_unit_test(a_long_list_ends_with_the_number_of_further_names),
		cmocka_unit_test(profiles_replace_some_checks_once_both_copies_have_one),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
