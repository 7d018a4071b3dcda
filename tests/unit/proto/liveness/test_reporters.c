/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/liveness/reporters.h"

#include "tests/lib/p2ptest.h"

static mono_t at(int64_t ms)
{
	return mono_add_ms((mono_t){1000 * NS_PER_SEC}, ms);
}

static void repeated_reports_of_one_member_count_once(void **state)
{
	struct reporters r = {0};

	(void)state;
	assert_true(mono_is_never(reporters_fresh_since(&r, at(0))));
	assert_true(reporters_add(&r, 7, 1, 1000, at(0)));
	assert_false(reporters_add(&r, 7, 2, 1000, at(999)));
	assert_true(reporters_add(&r, 7, 2, 1000, at(1999)));
	assert_int_equal(reporters_count_fresh(&r, at(3999)), 1);
	assert_int_equal(reporters_count_fresh(&r, at(4000)), 0);
	assert_int_equal(reporters_fresh_since(&r, at(3999)).ns, at(0).ns);
	assert_true(reporters_add(&r, 7, 2, 1000, at(3999))); /* begins a new series */
	assert_int_equal(reporters_fresh_since(&r, at(3999)).ns, at(3999).ns);
}

static void a_full_table_replaces_the_oldest_report(void **state)
{
	struct reporters r = {0};

	(void)state;
	for (unsigned i = 0; i < REPORTERS_MAX; i++)
		assert_true(reporters_add(&r, i, 1, 1000, at(i)));
	assert_false(reporters_add(&r, 0, 1, 1000, at(100)));
	assert_true(reporters_add(&r, 99, 1, 1000, at(100)));
	assert_int_equal(reporters_count_fresh(&r, at(100)), REPORTERS_MAX);
	assert_false(reporters_add(&r, 0, 1, 1000, at(100)));
	assert_true(reporters_add(&r, 1, 1, 1000, at(100)));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(repeated_reports_of_one_member_count_once),
		cmocka_unit_test(a_full_table_replaces_the_oldest_report),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
