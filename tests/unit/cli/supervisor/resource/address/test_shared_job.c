/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/shared_job.h"

#include <unistd.h>

#include "tests/lib/abilities.h"
#include "tests/lib/p2ptest.h"

#define OTHER_UID 65534

/* The name is that of no supervisor, and of no other run of this test. */
static bool take(struct turn *t, int64_t now_ms)
{
	const struct turn_job job = {.name = "test", .index = (unsigned)getpid(), .period_ms = 1000};

	return turn_take(t, &job, (mono_t){now_ms * NS_PER_MS});
}

static void each_period_has_one_turn(void **state)
{
	struct turn first = {0}, second = {0};

	(void)state;
	assert_true(take(&first, 0));
	for (int i = 0; i < 100; i++)
		assert_false(take(&second, 999));
	assert_true(take(&second, 1000));
	assert_false(take(&first, 1000));
	turn_release(&first);
	turn_release(&second);
}

static void another_user_cannot_take_a_turn_away(void **state)
{
	struct turn theirs = {0}, ours = {0};

	(void)state;
	require_ability("users");
	assert_int_equal(seteuid(OTHER_UID), 0);
	(void)take(&theirs, 0);
	assert_int_equal(seteuid(0), 0);
	assert_true(theirs.is_held);
	assert_true(take(&ours, 0));
	turn_release(&theirs);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_period_has_one_turn),
		cmocka_unit_test(another_user_cannot_take_a_turn_away),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
