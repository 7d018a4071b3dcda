/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/prekeys.h"

#include "tests/lib/p2ptest.h"

static void uses_a_weaker_key_only_when_no_better_one_exists(void **state)
{
	struct prekey_supply s = {.count = 1, .has_fallback = true};

	(void)state;
	assert_int_equal(prekey_choose(&s), PREKEY_ONE_TIME);
	s.count = 0;
	assert_int_equal(prekey_choose(&s), PREKEY_WAIT);
	s.is_exhausted = true;
	assert_int_equal(prekey_choose(&s), PREKEY_FALLBACK);
	s.has_fallback = false;
	assert_int_equal(prekey_choose(&s), PREKEY_IDENTITY);
}

static void requests_keys_at_the_low_water_mark(void **state)
{
	struct prekey_supply s = {.count = PREKEY_LENT_LOW + 1, .request_due = MONO_ZERO};

	(void)state;
	assert_false(prekey_must_request(&s, t0));
	s.count--;
	assert_true(prekey_must_request(&s, t0));
	s.request_due = mono_add_ms(t0, 1);
	assert_false(prekey_must_request(&s, t0));
}

static void a_retired_key_outlives_the_copies_that_need_it(void **state)
{
	(void)state;
	assert_false(prekey_has_expired(PREKEY_KIND_RETIRED, 0, PREKEY_MAILBOX_MS));
	assert_true(prekey_has_expired(PREKEY_KIND_RETIRED, 0, PREKEY_RETIRED_MS));
	assert_false(prekey_has_expired(PREKEY_KIND_FALLBACK, 0, PREKEY_ROTATE_MS - 1));
	assert_true(prekey_has_expired(PREKEY_KIND_FALLBACK, 0, PREKEY_ROTATE_MS));
	assert_true(prekey_has_expired(PREKEY_KIND_FALLBACK, PREKEY_ROTATE_MS, 0));
	assert_false(prekey_has_expired(PREKEY_KIND_ONE_TIME, 0, PREKEY_UNUSED_MS - 1));
	assert_true(prekey_has_expired(PREKEY_KIND_ONE_TIME, 0, PREKEY_UNUSED_MS));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(uses_a_weaker_key_only_when_no_better_one_exists),
		cmocka_unit_test(requests_keys_at_the_low_water_mark),
		cmocka_unit_test(a_retired_key_outlives_the_copies_that_need_it),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
