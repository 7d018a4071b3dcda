/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/close_reason.h"

#include "tests/lib/p2ptest.h"

static void every_name_is_parsed_as_its_reason(void **state)
{
	(void)state;
#define X(id, name) assert_int_equal(close_reason_parse(close_reason_name(CLOSE_##id)), CLOSE_##id);
	CLOSE_REASONS(X)
#undef X
}

static void other_names_have_no_reason(void **state)
{
	(void)state;
	assert_int_equal(close_reason_parse(NULL), CLOSE_NONE);
	assert_int_equal(close_reason_parse(""), CLOSE_NONE);
	assert_int_equal(close_reason_parse("remote_closed"), CLOSE_NONE);
	assert_null(close_reason_name(CLOSE_NONE));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_name_is_parsed_as_its_reason),
		cmocka_unit_test(other_names_have_no_reason),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
