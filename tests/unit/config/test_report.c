/* SPDX-License-Identifier: Apache-2.0 */
#include "config/report.h"

#include "tests/lib/p2ptest.h"

static void the_first_error_is_found_behind_any_number_of_warnings(void **state)
{
	(void)state;
	for (unsigned warnings = 0; warnings <= CONFIG_FAULTS_MAX + 1; warnings++) {
		struct config_report r = {0};

		for (unsigned i = 0; i < warnings; i++)
			config_warning(&r, "/a", "harmless");
		assert_null(config_first_error(&r));
		config_error(&r, "/b", "first");
		config_error(&r, "/c", "second");
		assert_non_null(config_first_error(&r));
		assert_string_equal(config_first_error(&r)->message, "first");
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(the_first_error_is_found_behind_any_number_of_warnings)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
