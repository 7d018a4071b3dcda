/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/unicode.h"

#include "tests/lib/p2ptest.h"

static void case_is_ignored_in_every_script(void **state)
{
	static const char *const pairs[][2] = {{"Bob", "bOB"}, {"ПРИВЕТ", "привет"}, {"ΟΔΟΣ", "οδος"},
		{"Straße", "STRASSE"}, {"José", "JOSE\xcc\x81"}, {"李明", "李明"}, {"", ""}, {"\xff", "\xff"}};

	(void)state;
	for (size_t i = 0; i < sizeof(pairs) / sizeof(pairs[0]); i++)
		assert_true(unicode_equals(bytes_str(pairs[i][0]), bytes_str(pairs[i][1])));
}

static void different_letters_stay_different(void **state)
{
	static const char *const pairs[][2] = {{"José", "Jose"}, {"й", "и"}, {"[", "{"}, {"\xff", "\xfe"}};

	(void)state;
	for (size_t i = 0; i < sizeof(pairs) / sizeof(pairs[0]); i++)
		assert_false(unicode_equals(bytes_str(pairs[i][0]), bytes_str(pairs[i][1])));
}

static void an_invalid_sequence_is_decoded_byte_by_byte(void **state)
{
	static const char *const invalid[] = {"\x80", "\xc0\x80", "\xe2\x82", "\xed\xa0\x80", "\xf4\x90\x80\x80"};
	size_t len;

	(void)state;
	assert_int_equal(unicode_decode(BYTES_LIT("€x"), &len), 0x20ac);
	assert_int_equal(len, 3);
	for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++) {
		assert_int_equal(unicode_decode(bytes_str(invalid[i]), &len), (uint8_t)invalid[i][0]);
		assert_int_equal(len, 1);
	}
}

static void a_head_splits_no_character(void **state)
{
	static const size_t lengths[] = {0, 1, 1, 3, 3, 3, 3, 7, 8, 9, 9};

	(void)state;
	for (size_t max = 0; max < sizeof(lengths) / sizeof(lengths[0]); max++)
		assert_int_equal(unicode_head(BYTES_LIT("aя😀\x80\x80"), max).len, lengths[max]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(case_is_ignored_in_every_script),
		cmocka_unit_test(different_letters_stay_different),
		cmocka_unit_test(an_invalid_sequence_is_decoded_byte_by_byte),
		cmocka_unit_test(a_head_splits_no_character),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
