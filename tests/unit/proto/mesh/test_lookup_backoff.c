/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/lookup_backoff.h"

#include "tests/lib/p2ptest.h"

static struct rng_seeded seeded;

static int64_t note_loss(struct lookup_backoff *b, mono_t scheduled_at)
{
	return mono_since_ms(lookup_backoff_note_loss(b, true, scheduled_at, &seeded.rng, t0), t0);
}

static int64_t end_round(struct lookup_backoff *b)
{
	return mono_since_ms(lookup_backoff_end_round(b, &seeded.rng, t0), t0);
}

static void rounds_back_off_to_ten_minutes_and_escalate(void **state)
{
	struct lookup_backoff b = {0};
	int64_t wait_ms = 1000;

	(void)state;
	rng_seed(&seeded, 1);
	assert_in_range(note_loss(&b, MONO_NEVER), 750, 1250);
	for (unsigned i = 0; i < 12; i++) {
		assert_int_equal(lookup_backoff_should_escalate(&b, false), i >= 1);
		assert_int_equal(lookup_backoff_should_escalate(&b, true), i >= 5);
		wait_ms = i < 9 ? 2 * wait_ms : 600000;
		assert_in_range(end_round(&b), wait_ms * 3 / 4, wait_ms * 5 / 4);
	}
	lookup_backoff_stop(&b);
	assert_false(lookup_backoff_should_escalate(&b, false));
}

static void a_loss_resets_the_backoff_at_a_limited_rate(void **state)
{
	struct lookup_backoff b = {0};

	(void)state;
	rng_seed(&seeded, 1);
	for (unsigned i = 0; i < 7; i++) {
		assert_in_range(note_loss(&b, mono_add_ms(t0, 2000)), 750, 1250);
		assert_in_range(end_round(&b), 1500, 2500);
		assert_int_equal(note_loss(&b, mono_add_ms(t0, 999)), 999);
	}
	assert_true(lookup_backoff_take_extra(&b, t0));
	assert_false(lookup_backoff_take_extra(&b, t0));
	assert_in_range(note_loss(&b, MONO_NEVER), 7500, 12500);
	assert_int_equal(note_loss(&b, mono_add_ms(t0, 2000)), 2000);
	assert_in_range(end_round(&b), 3000, 5000); /* a limited reset does not lengthen the backoff */
}

static void a_loss_that_is_not_urgent_starts_at_ten_seconds(void **state)
{
	struct lookup_backoff b = {0};

	(void)state;
	rng_seed(&seeded, 1);
	for (unsigned i = 0; i < 10; i++) {
		assert_in_range(mono_since_ms(lookup_backoff_note_loss(&b, false, MONO_NEVER, &seeded.rng, t0), t0), 7500, 12500);
		assert_in_range(end_round(&b), 15000, 25000);
	}
	assert_in_range(note_loss(&b, MONO_NEVER), 750, 1250); /* the rate limit is untouched */
}

static void a_prefetch_that_did_not_help_is_seldom_repeated(void **state)
{
	struct lookup_backoff b = {0};
	unsigned repeats = 0;

	(void)state;
	rng_seed(&seeded, 1);
	for (size_t missing = 1; missing <= 5; missing++)
		assert_true(lookup_backoff_take_prefetch(&b, missing, &seeded.rng));
	for (unsigned i = 0; i < 1000; i++)
		repeats += lookup_backoff_take_prefetch(&b, 5, &seeded.rng);
	assert_in_range(repeats, 60, 140);
	assert_false(lookup_backoff_take_prefetch(&b, 0, &seeded.rng));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(rounds_back_off_to_ten_minutes_and_escalate),
		cmocka_unit_test(a_loss_resets_the_backoff_at_a_limited_rate),
		cmocka_unit_test(a_loss_that_is_not_urgent_starts_at_ten_seconds),
		cmocka_unit_test(a_prefetch_that_did_not_help_is_seldom_repeated),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
