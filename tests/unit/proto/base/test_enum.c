/* SPDX-License-Identifier: Apache-2.0 */
/* The lookup of the names of enum values. */
#include "proto/base/enum.h"

#include "tests/lib/p2ptest.h"

#define COLOURS(X) X(RED, "red", "like a tomato") X(GREEN, "green")

static const struct enum_label colours[] = {[0] = {0}, COLOURS(ENUM_LABEL)};

static void a_value_and_its_name_find_each_other(void **state)
{
	(void)state;
	assert_string_equal(ENUM_GET(colours, 1).text, "like a tomato");
	assert_string_equal(ENUM_GET(colours, 2).name, "green");
	assert_int_equal(ENUM_FIND(colours, "green"), 2);
	assert_int_equal(ENUM_FIND(colours, "blue"), -1);
	assert_int_equal(ENUM_FIND(colours, NULL), -1);
}

static void a_value_in_a_gap_or_out_of_range_is_unknown(void **state)
{
	(void)state;
	assert_string_equal(ENUM_GET(colours, 0).name, "unknown");
	assert_string_equal(ENUM_GET(colours, 3).name, "unknown");
	assert_string_equal(ENUM_GET(colours, -1).text, "unknown");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_value_and_its_name_find_each_other),
		cmocka_unit_test(a_value_in_a_gap_or_out_of_range_is_unknown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
