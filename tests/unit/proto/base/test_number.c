/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/number.h"
#include "tests/lib/p2ptest.h"

static void only_digits_within_the_maximum_are_a_number(void **state)
{
	static const char *const refused[] = {"", " 1", "1 ", "+1", "-1", "1a", "0x1", "1,000", "1.0", "256"};
	uint64_t n = 7;

	(void)state;
	for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++)
		assert_that(!number_parse(bytes_str(refused[i]), 255, &n), refused[i]);
	assert_false(number_parse(BYTES_LIT("18446744073709551616"), UINT64_MAX, &n));
	assert_false(number_parse(BYTES_LIT("184467440737095516150"), UINT64_MAX, &n));
	assert_int_equal(n, 7);
	assert_true(number_parse(BYTES_LIT("0255"), 255, &n));
	assert_int_equal(n, 255);
	assert_true(number_parse(BYTES_LIT("18446744073709551615"), UINT64_MAX, &n));
	assert_true(n == UINT64_MAX);
}

static void a_signed_number_has_the_range_of_its_type(void **state)
{
	static const char *const refused[] = {
		"", "-", "+-1", "- 1", "1x", "9223372036854775808", "-9223372036854775809"};
	int64_t n = 0;

	(void)state;
	for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++)
		assert_that(!number_parse_signed(bytes_str(refused[i]), &n), refused[i]);
	assert_true(number_parse_signed(BYTES_LIT("-9223372036854775808"), &n));
	assert_true(n == INT64_MIN);
	assert_true(number_parse_signed(BYTES_LIT("+9223372036854775807"), &n));
	assert_true(n == INT64_MAX);
}

static void the_text_advances_only_behind_a_number(void **state)
{
	struct bytes text = BYTES_LIT("12 x");
	const char *fields = "\n12\t-3 x";
	uint64_t n;

	(void)state;
	assert_false(number_take(&text, 11, &n));
	assert_true(number_take(&text, 12, &n));
	assert_bytes(text, BYTES_LIT(" x"));
	assert_int_equal(number_next(&fields), 12);
	assert_int_equal(number_next(&fields), -3);
	assert_int_equal(number_next(&fields), 0);
	assert_string_equal(fields, " x");
	fields = "1 18446744073709551615";
	assert_int_equal(number_next(&fields), 1);
	assert_true(number_next_unsigned(&fields, 10) == UINT64_MAX);
	assert_string_equal(fields, "");
}

static void a_missing_field_is_zero(void **state)
{
	(void)state;
	assert_int_equal(number_first(NULL), 0);
	assert_int_equal(number_first("self"), 0);
	assert_int_equal(number_first(" 16beta1\n"), 16);
	assert_int_equal(number_first_unsigned("-1", 10), 0);
	assert_int_equal(number_first_unsigned("1aF/2", 16), 0x1af);
	assert_true(number_first_unsigned("ffffffffffffffff", 16) == UINT64_MAX);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_digits_within_the_maximum_are_a_number),
		cmocka_unit_test(a_signed_number_has_the_range_of_its_type),
		cmocka_unit_test(the_text_advances_only_behind_a_number),
		cmocka_unit_test(a_missing_field_is_zero),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
