/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/definition/definition.h"

#include <string.h>

#include "tests/lib/p2ptest.h"

#define ADDRESS "\"resources\": [{\"address\": \"192.0.2.10/24\"}]"
#define ROUTE(text) "\"resources\": [{\"address\": \"192.0.2.10/24\"}, {\"route\": \"" text "\"}]"
#define UNIT    "\"resources\": [{\"unit\": \"a\"}]"

static struct definition parse(const char *text)
{
	struct definition_error error = {""};
	struct definition d = {0};

	assert_that(definition_parse(bytes_str(text), &d, &error) == 0, error.text);
	return d;
}

static void expect_times(const char *text, int64_t term_ms, int64_t margin_ms, int64_t stop_timeout_ms)
{
	struct definition d = parse(text);

	assert_int_equal(d.term_ms, term_ms);
	assert_int_equal(d.margin_ms, margin_ms);
	assert_int_equal(d.stop_timeout_ms, stop_timeout_ms);
	definition_deinit(&d);
}

static bool has_same_hash(const char *a, const char *b)
{
	struct definition first = parse(a), second = parse(b);
	char hashes[2][DEFINITION_HASH_SIZE];

	definition_hash(&first, hashes[0]);
	definition_hash(&second, hashes[1]);
	definition_deinit(&first);
	definition_deinit(&second);
	return strcmp(hashes[0], hashes[1]) == 0;
}

static void the_default_times_depend_on_the_resources(void **state)
{
	(void)state;
	expect_times("{" ADDRESS "}", 1000, 10, 10);
	expect_times("{" ADDRESS ", \"watchdog\": \"/dev/watchdog\"}", 10000, 3000, 3000);
	expect_times("{" ROUTE("default via 192.0.2.1") "}", 1000, 10, 10);
	expect_times("{" ROUTE("default via 192.0.2.1") ", \"tiebreaker\": \"192.0.2.1\"}", 1000, 10, 10);
	expect_times("{" UNIT "}", 10000, 3000, 3000);
	expect_times("{" UNIT ", \"term\": \"5s\"}", 5000, 2500, 2500);
	expect_times("{" UNIT ", \"term\": \"2s\"}", 2000, 1000, 1000);
	expect_times("{" UNIT ", \"term\": \"4s\"}", 4000, 1200, 1200);
	expect_times("{" ADDRESS ", \"watchdog\": \"/dev/watchdog\", \"term\": \"2s\"}", 2000, 600, 600);
	expect_times("{\"resources\": [{\"postgres\": \"/db\"}]}", 10000, 3000, 60000);
}

static void options_keep_their_order_and_survive_the_file(void **state)
{
	const struct definition_option options[] = {{"ocf", "heartbeat:X,password=secret"}, {"check", "true"},
		{"address", "192.0.2.1"}, {"no-fencing", ""}, {"unit", "b"}, {"check-interval", "2s"},
		{"check", "false"}, {"priority", "7"}};
	char *const command[] = {"run", "secret"};
	char summary[DEFINITION_SUMMARY_SIZE];
	struct definition_error error;
	struct definition given, read;
	struct buf text = BUF_INIT;

	(void)state;
	assert_ok(definition_apply(NULL, &(struct definition_edit){options, 8, command, 2}, &given, &error));
	assert_ok(definition_print(&text, &given));
	read = parse(buf_cstr(&text));
	definition_summarize(&read, summary);
	assert_string_equal(summary, "ocf heartbeat:X, address 192.0.2.1, unit b, command run");
	assert_int_equal(read.checks.count, 2);
	assert_string_equal(read.checks.at[1], "false");
	assert_int_equal(read.check_interval_ms, 2000);
	assert_int_equal(read.priority, 7);
	assert_true(read.no_fencing);
	definition_deinit(&given);
	definition_deinit(&read);
	buf_deinit(&text);
}

static void synchronous_without_a_number_means_one_standby(void **state)
{
	const struct definition_option options[] = {{"postgres", "/db"}, {"synchronous", ""}, {"max-lag", "2KiB"}};
	struct definition_error error;
	struct definition d;

	(void)state;
	assert_ok(definition_apply(NULL, &(struct definition_edit){options, 3, NULL, 0}, &d, &error));
	assert_int_equal(d.synchronous, 1);
	assert_int_equal(d.max_lag, 2048);
	definition_deinit(&d);
}

static void a_database_without_a_mode_is_synchronous_with_a_fallback(void **state)
{
	static const struct {
		const char *fields;
		int synchronous;
		bool async_fallback;
	} cases[] = {{"", 1, true}, {", \"async_fallback\": true", 1, true}, {", \"synchronous\": 0", 0, false},
		{", \"synchronous\": 1", 1, false}, {", \"synchronous\": 2", 2, false}};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct definition_error error;
		struct definition d;
		char text[128];

		(void)snprintf(text, sizeof(text), "{\"resources\": [{\"postgres\": \"/db\"}]%s}", cases[i].fields);
		assert_ok(definition_parse(bytes_str(text), &d, &error));
		assert_int_equal(d.synchronous, cases[i].synchronous);
		assert_int_equal(d.async_fallback, cases[i].async_fallback);
		definition_deinit(&d);
	}
}

static void the_hash_covers_what_must_be_equal(void **state)
{
	(void)state;
	assert_true(has_same_hash("{" ADDRESS "}", "\xef\xbb\xbf{\r\n" ADDRESS "\r\n}\r\n"));
	assert_true(has_same_hash("{" ADDRESS "}", "{" ADDRESS ", \"priority\": 5, \"term\": \"1000ms\"}"));
	assert_true(has_same_hash("{" ADDRESS "}", "{\"resources\": [{\"address\": \"192.0.2.10/24@eth1\"}]}"));
	assert_true(has_same_hash("{" UNIT ", \"check\": \"x\"}", "{\"check\": [\"x\"], " UNIT "}"));
	assert_true(has_same_hash("{" UNIT ", \"watchdog\": \"/a\"}", "{" UNIT ", \"watchdog\": \"/b\"}"));
	assert_true(has_same_hash("{" ROUTE("default dev a metric 1") "}", "{" ROUTE("default  dev b metric 1") "}"));
	assert_false(has_same_hash("{" ROUTE("default dev a metric 1") "}", "{" ROUTE("default dev a metric 2") "}"));
	assert_false(has_same_hash("{" UNIT "}", "{" UNIT ", \"watchdog\": \"/a\"}"));
	assert_false(has_same_hash("{" ADDRESS "}", "{" ADDRESS ", \"term\": \"2s\"}"));
	assert_false(has_same_hash("{" UNIT ", \"require\": \"x\"}", "{" UNIT ", \"ready\": \"x\"}"));
	assert_false(has_same_hash("{" UNIT ", \"check\": \"x\"}", "{" UNIT ", \"ready\": \"x\"}"));
	assert_false(has_same_hash("{\"resources\": [{\"unit\": \"a\"}, {\"unit\": \"b\"}]}",
		"{\"resources\": [{\"unit\": \"b\"}, {\"unit\": \"a\"}]}"));
	assert_false(has_same_hash("{\"resources\": [{\"command\": [\"a\", \"b\"]}]}",
		"{\"resources\": [{\"command\": [\"a\", \"c\"]}]}"));
}

static enum settings_effect find_effect(const char *text, const char *context, const char *reload_key)
{
	struct definition d = parse(text);
	enum settings_effect effect = definition_find_effect(&d, context, reload_key);

	definition_deinit(&d);
	return effect;
}

static void the_most_disruptive_change_decides_how_a_supervisor_takes_a_definition(void **state)
{
	struct definition running = parse("{" UNIT "}");
	char key[DEFINITION_KEY_SIZE];

	(void)state;
	definition_make_reload_key(&running, "a", key);
	definition_deinit(&running);
	assert_int_equal(find_effect("{" UNIT ", \"fall\": 9, \"term\": \"10s\"}", "a", key), SETTINGS_AT_ONCE);
	assert_int_equal(find_effect("{" UNIT ", \"fall\": 9, \"term\": \"20s\"}", "a", key), SETTINGS_AFTER_MOVE);
	assert_int_equal(find_effect("{" UNIT ", \"stop_margin\": \"2s\"}", "a", key), SETTINGS_AFTER_MOVE);
	assert_int_equal(find_effect("{" UNIT ", \"stop_timeout\": \"1m\"}", "a", key), SETTINGS_AFTER_MOVE);
	assert_int_equal(find_effect("{" UNIT ", \"rank\": \"x\", \"term\": \"20s\"}", "a", key), SETTINGS_RESTART);
	assert_int_equal(find_effect("{" ADDRESS "}", "a", key), SETTINGS_RESTART);
	assert_int_equal(find_effect("{" UNIT "}", "b", key), SETTINGS_RESTART);
	key[DEFINITION_HASH_SIZE - 1] = '\0'; /* a supervisor that cannot defer a change reports only the first hash */
	assert_int_equal(find_effect("{" UNIT ", \"fall\": 9}", "a", key), SETTINGS_AT_ONCE);
	assert_int_equal(find_effect("{" UNIT ", \"term\": \"20s\"}", "a", key), SETTINGS_RESTART);

	running = parse("{" ADDRESS ", \"tiebreaker\": \"192.0.2.1\"}");
	definition_make_reload_key(&running, "a", key);
	definition_deinit(&running);
	assert_int_equal(find_effect("{" ADDRESS ", \"tiebreaker\": \"192.0.2.1\", \"term\": \"2s\"}", "a", key),
		SETTINGS_RESTART);
}

static void an_edit_keeps_the_other_settings_and_the_start_order(void **state)
{
	static const struct definition_option options[] = {
		{"unit", "x"}, {"route", "r"}, {"unit", "y"}, {"unit", "z"}, {"unset", "check-interval"}};
	struct definition d,
		base = parse("{\"resources\": [{\"unit\": \"a\"}, {\"address\": \"b\"}, {\"unit\": \"c\"}],"
			     "\"fall\": 7, \"check_interval\": \"1s\"}");
	struct definition_error error;
	char summary[DEFINITION_SUMMARY_SIZE];

	(void)state;
	assert_ok(definition_apply(&base, &(struct definition_edit){options, 5, NULL, 0}, &d, &error));
	definition_summarize(&d, summary);
	assert_string_equal(summary, "unit x, address b, unit y, unit z, route r");
	assert_int_equal(d.fall, 7);
	assert_int_equal(d.check_interval_ms, 500);
	definition_deinit(&d);
	assert_ok(definition_apply(&base, &(struct definition_edit){options, 1, NULL, 0}, &d, &error));
	definition_summarize(&d, summary);
	assert_string_equal(summary, "unit x, address b");
	definition_deinit(&d);
	definition_deinit(&base);
}

static void an_error_in_a_file_names_the_field(void **state)
{
	static const char *const cases[][2] = {
		{"", "the file is empty"},
		{"[]", "must contain a JSON object"},
		{"{\n" UNIT ",\n}", "line 2, column 29: JSON does not allow a trailing comma"},
		{"{\"check\": [\"http://a/#\\\",]\", ]}", "column 28: JSON does not allow a trailing comma"},
		{"// web\n{" UNIT "}", "line 1, column 1: JSON does not allow a comment"},
		{"{" UNIT ", /* web */ \"fall\": 1}", "a comment"},
		{"{" UNIT "}\n# web", "line 2, column 1: JSON does not allow a comment"},
		{"{\"fall\" 1 # web\n}", "':' expected"},
		{"{" UNIT ", \"fall\": \"3\"}", "\"fall\" is a quoted number"},
		{"{" UNIT ", \"fall\": 3.0}", "without a decimal point"},
		{"{" UNIT ", " UNIT "}", "duplicate"},
		{"{}", "\"resources\" must list at least one"},
		{"{\"unit\": \"a\"}", "\"unit\" belongs in the list \"resources\""},
		{"{\"resources\": [\"a\"]}", "an object with one field"},
		{"{\"resources\": [{\"vip\\u001b\": \"a\"}]}", "unknown resource \"vip\\x1b\""},
		{"{\"resources\": [{\"unit\": \" \"}]}", "\"unit\" must not be empty"},
		{"{\"resources\": [{\"unit\": \"a\"}, {\"unit\": \"a\"}]}", "\"unit\" a is given twice"},
		{"{\"resources\": [{\"route\": \"a\"}, {\"address\": \"b\"}]}", "\"route\" a needs an \"address\" before"},
		{"{\"resources\": [{\"command\": \"a b\"}]}", "\"command\" must be a list"},
		{"{\"resources\": [{\"command\": [\"a\", 1]}]}", "each word of \"command\""},
		{"{\"resources\": [{\"postgres\": \"/db\"}, {\"command\": [\"a\"]}]}",
			"one command or one \"postgres\""},
		{"{\"resources\": [{\"postgres\": \"/db\"}], \"rank\": \"x\"}", "\"rank\" cannot be combined"},
		{"{\"resources\": [{\"ocf\": \"a:b\"}]}", "\"ocf\" needs \"watchdog\""},
		{"{" UNIT ", \"check-interval\": \"1s\"}", "did you mean \"check_interval\"?"},
		{"{" UNIT ", \"term\": 10}", "\"term\" must be a duration"},
		{"{" UNIT ", \"term\": \"299ms\"}", "\"term\" must be between 300ms and 5m"},
		{"{" UNIT ", \"term\": \"1s\", \"stop_margin\": \"501ms\"}", "\"stop_margin\" must be at most half"},
		{"{" UNIT ", \"stop_timeout\": \"1s\"}", "\"stop_timeout\" must be at least the stop margin"},
		{"{" UNIT ", \"fall\": 0}", "\"fall\" must be a whole number from 1 to 100"},
		{"{" UNIT ", \"check\": true}", "\"check\" must be a string or a list"},
		{"{" UNIT ", \"tiebreaker\": \"192.0.2.1\"}", "\"tiebreaker\" allows only addresses and routes"},
		{"{" ADDRESS ", \"tiebreaker\": \"192.0.2.1\", \"rank\": \"x\"}", "cannot be combined with \"rank\""},
		{"{" ADDRESS ", \"tiebreaker\": \"192.0.2.1\", \"watchdog\": \"/a\"}", "combined with \"watchdog\""},
		{"{" UNIT ", \"no_fencing\": 1}", "\"no_fencing\" must be true or false"},
		{"{" UNIT ", \"max_lag\": -1}", "\"max_lag\" must be a size"},
		{"{" UNIT ", \"synchronous\": 1}", "\"synchronous\" needs \"postgres\""},
		{"{" UNIT ", \"no_sync\": true}", "\"no_sync\" needs \"postgres\""},
		{"{\"resources\": [{\"postgres\": \"/a\"}], \"synchronous\": 0, \"async_fallback\": true}",
			"needs \"synchronous\" with one"},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct definition_error error = {""};
		struct definition d;

		assert_that(definition_parse(bytes_str(cases[i][0]), &d, &error) != 0, cases[i][0]);
		assert_that(strstr(error.text, cases[i][1]) != NULL, error.text);
	}
}

static void an_error_in_an_option_names_the_option(void **state)
{
	static const char *const cases[][3] = {
		{"check-interval", "soon", "--check-interval must be a duration such as 500ms or 10s"},
		{"priority", "1e3", "--priority must be a whole number from 0 to 1000"},
		{"priority", "99999999999999999999", "--priority must be a whole number from 0 to 1000"},
		{"on-change", "", "--on-change must not be empty"},
		{"max-lag", "1MiB", "--max-lag needs --postgres"},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		const struct definition_option options[] = {{"unit", "a"}, {cases[i][0], cases[i][1]}};
		struct definition_error error = {""};
		struct definition d;

		assert_int_not_equal(
			definition_apply(NULL, &(struct definition_edit){options, 2, NULL, 0}, &d, &error), 0);
		assert_string_equal(error.text, cases[i][2]);
	}
}

static void names_of_paths_and_of_reserved_leases_are_refused(void **state)
{
	static const char *const names[] = {"", "..", "a/b", "-a", "restart", "job.backup"};

	(void)state;
	assert_null(definition_check_name("db-1.main"));
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		assert_that(definition_check_name(names[i]) != NULL, names[i]);
}

/* Returns the error, which is empty if the file is accepted. */
static struct definition_error parse_resources(int addresses, int units)
{
	struct definition_error error = {""};
	struct definition d = {0};
	struct buf text = BUF_INIT;

	for (int i = 0; i < addresses + units; i++)
		assert_ok(buf_printf(&text, "%s{\"%s\": \"2001:db8:1111:2222:3333:4444:5555:%x/64\"}",
			i ? ", " : "{\"resources\": [", i < addresses ? "address" : "unit", i));
	assert_ok(buf_printf(&text, "]}"));
	if (definition_parse(buf_bytes(&text), &d, &error) == 0)
		assert_int_equal(d.resource_count, addresses + units);
	definition_deinit(&d);
	buf_deinit(&text);
	return error;
}

static void a_service_has_up_to_256_addresses_and_16_other_resources(void **state)
{
	(void)state;
	assert_string_equal(parse_resources(256, 16).text, "");
	assert_string_equal(parse_resources(257, 0).text, "a service can have at most 256 addresses");
	assert_string_equal(
		parse_resources(1, 17).text, "a service can have at most 16 resources besides its addresses");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_default_times_depend_on_the_resources),
		cmocka_unit_test(options_keep_their_order_and_survive_the_file),
		cmocka_unit_test(synchronous_without_a_number_means_one_standby),
		cmocka_unit_test(a_database_without_a_mode_is_synchronous_with_a_fallback),
		cmocka_unit_test(the_hash_covers_what_must_be_equal),
		cmocka_unit_test(the_most_disruptive_change_decides_how_a_supervisor_takes_a_definition),
		cmocka_unit_test(an_edit_keeps_the_other_settings_and_the_start_order),
		cmocka_unit_test(an_error_in_a_file_names_the_field),
		cmocka_unit_test(an_error_in_an_option_names_the_option),
		cmocka_unit_test(a_service_has_up_to_256_addresses_and_16_other_resources),
		cmocka_unit_test(names_of_paths_and_of_reserved_leases_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
