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

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(case_is_ignored_in_every_script),
		cmocka_unit_test(different_letters_stay_different),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
