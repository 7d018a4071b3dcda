/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/local/json_input.h"

#include "tests/lib/p2ptest.h"

/* Does an array of `count` times `element` parse? */
static bool parses(const char *element, size_t count)
{
	struct buf text = BUF_INIT;
	json_error_t error;
	bool is_parsed;
	json_t *doc;

	for (size_t i = 0; i < count; i++)
		assert_ok(buf_put_u8(&text, i ? ',' : '[') || buf_put_str(&text, element));
	assert_ok(buf_put_u8(&text, ']'));
	doc = json_input_parse(buf_bytes(&text), 0, &error);
	is_parsed = doc != NULL;
	if (!is_parsed)
		assert_non_null(
			strstr(error.text, "the limit of 1000000 JSON values, or of 200000 objects and arrays"));
	json_decref(doc);
	buf_deinit(&text);
	return is_parsed;
}

static void a_document_is_refused_just_beyond_a_limit(void **state)
{
	(void)state;
	assert_true(parses("null", JSON_INPUT_VALUES_MAX));
	assert_false(parses("null", JSON_INPUT_VALUES_MAX + 1));
	assert_true(parses("[]", JSON_INPUT_CONTAINERS_MAX - 1));
	assert_false(parses("{}", JSON_INPUT_CONTAINERS_MAX));
}

static void only_what_is_outside_strings_counts(void **state)
{
	(void)state;
	assert_true(parses("\"\\\"[{[{[{[{[{\"", JSON_INPUT_CONTAINERS_MAX / 5));
	assert_false(parses("\"\\\\\",{}", JSON_INPUT_CONTAINERS_MAX));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_document_is_refused_just_beyond_a_limit),
		cmocka_unit_test(only_what_is_outside_strings_counts),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
