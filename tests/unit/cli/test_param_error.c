/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/p2ptest.h"

#include "cli/param_error.h"

#include "cli/commands.h"

static const struct cli_command command = {
	.options = {{.name = "ttl"}, {.name = "max-uses"}, {.name = "topic"}}};

/* Every option but --topic was given. `wanted` is NULL if the error must not be restated. */
static void assert_restated(const char *data, const char *message, const char *wanted)
{
	const struct cli c = {.command = &command, .values = {{"x"}, {"x"}}};
	json_t *parsed = json_loads(data, 0, NULL);
	struct buf out = BUF_INIT;

	assert_non_null(parsed);
	assert_int_equal(param_error_restate(&c, parsed, message, &out), wanted != NULL);
	assert_string_equal(buf_cstr(&out), wanted ? wanted : "");
	buf_deinit(&out);
	json_decref(parsed);
}

static void limits_use_the_largest_unit_that_divides_them(void **state)
{
	(void)state;
	assert_restated("{\"param\":\"ttl_s\",\"min\":90,\"max\":2592000}", "", "--ttl must be between 90s and 30d");
	assert_restated("{\"param\":\"ttl_ms\",\"min\":300,\"max\":300000}", "", "--ttl must be between 300ms and 5m");
	assert_restated("{\"param\":\"life_s\",\"min\":0,\"max\":7200}", "", "--ttl must be between 0 and 2h");
	assert_restated("{\"param\":\"max_uses\",\"min\":1,\"max\":1000}", "", "--max-uses must be between 1 and 1000");
}

static void a_limit_that_overflows_stays_a_number(void **state)
{
	(void)state;
	assert_restated("{\"param\":\"ttl_s\",\"min\":1,\"max\":9223372036854775807}", "",
		"--ttl must be between 1s and 9223372036854775807");
}

static void only_a_duration_keeps_its_parameter_name(void **state)
{
	(void)state;
	assert_restated("{\"param\":\"max_uses\"}", "max_uses: must be even", "--max-uses: must be even");
	assert_restated("{\"param\":\"ttl_s\"}", "ttl_s: must exceed 5", "--ttl: ttl_s: must exceed 5");
}

static void an_option_that_was_not_given_is_not_blamed(void **state)
{
	(void)state;
	assert_restated("{\"param\":\"topic\"}", "topic: invalid", NULL);
	assert_restated("{\"param\":\"unknown\"}", "unknown: invalid", NULL);
	assert_restated("{}", "invalid", NULL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(limits_use_the_largest_unit_that_divides_them),
		cmocka_unit_test(a_limit_that_overflows_stays_a_number),
		cmocka_unit_test(only_a_duration_keeps_its_parameter_name),
		cmocka_unit_test(an_option_that_was_not_given_is_not_blamed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
