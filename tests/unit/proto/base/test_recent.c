/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/recent.h"

#include "tests/lib/p2ptest.h"

static void a_slot_keeps_its_highest_value(void **state)
{
	struct recent r = {0};

	(void)state;
	recent_put(&r, 7, 5);
	recent_put(&r, 7, 9);
	recent_put(&r, 7, 3);
	assert_int_equal(recent_at(&r, 7), 9);
	assert_int_equal(recent_at(&r, 6), 0);
	assert_int_equal(recent_at(&r, 8), 0);
}

static void old_values_expire(void **state)
{
	struct recent r = {0};

	(void)state;
	recent_put(&r, 1000, 1);
	recent_put(&r, 1000 + RECENT_SLOTS - 1, 2);
	assert_int_equal(recent_at(&r, 1000), 1);
	assert_int_equal(recent_at(&r, 1000 + RECENT_SLOTS - 1), 2);
	recent_put(&r, 1000 + RECENT_SLOTS, 3);
	assert_int_equal(recent_at(&r, 1000), 0);
	assert_int_equal(recent_at(&r, 1000 + RECENT_SLOTS - 1), 2);
	recent_put(&r, 999, 8); /* an old slot is ignored */
	assert_int_equal(recent_at(&r, 999), 0);
	assert_int_equal(recent_at(&r, 999 + RECENT_SLOTS), 2);
	recent_put(&r, 100000, 4);
	for (int64_t s = 100000 - 2 * RECENT_SLOTS; s < 100000; s++)
		assert_int_equal(recent_at(&r, s), 0);
	assert_int_equal(recent_at(&r, 100000), 4);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_slot_keeps_its_highest_value),
		cmocka_unit_test(old_values_expire),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
