/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/p2ptest.h"

#include "proto/libp2p/relay_selector.h"

#define HOUR INT64_C(3600000)

static struct relay_offer offer(uint8_t n)
{
	return (struct relay_offer){.peer = {.len = 1, .at = {n}}, .conn = n};
}

static mono_t at_ms(int64_t ms)
{
	return mono_add_ms(t0, ms);
}

static struct rng *seeded_rng(void)
{
	static struct rng_seeded seeded;

	rng_seed(&seeded, 1);
	return &seeded.rng;
}

static void two_reservations_are_kept_at_different_relays(void **state)
{
	struct relay_offer all[] = {offer(1), offer(2), offer(3)};
	struct relay_selector k = {0};
	struct rng *rng = seeded_rng();
	uint64_t a = relay_selector_next(&k, all, 3, rng, t0), b = relay_selector_next(&k, all, 3, rng, t0);

	(void)state;
	assert_true(a && b && a != b);
	assert_int_equal(relay_selector_next(&k, all, 3, rng, t0), 0);
	assert_true(relay_selector_on_granted(&k, a, HOUR, t0));
	assert_false(relay_selector_on_granted(&k, a, HOUR, t0)); /* no request is pending */
	assert_true(relay_selector_on_granted(&k, b, HOUR, t0));
	assert_int_equal(relay_selector_next(&k, all, 3, rng, t0), 0);
	/* When one relay fails, the third replaces it. */
	assert_true(relay_selector_on_closed(&k, a));
	assert_false(relay_selector_on_closed(&k, a));
	assert_int_equal(relay_selector_next(&k, all, 3, rng, t0) + a + b, 1 + 2 + 3);
}

static void a_reservation_is_renewed_before_it_expires(void **state)
{
	struct relay_offer all[] = {offer(1)};
	struct relay_selector k = {0};
	struct rng *rng = seeded_rng();

	(void)state;
	assert_int_equal(relay_selector_next(&k, all, 1, rng, t0), 1);
	assert_true(relay_selector_on_granted(&k, 1, HOUR, t0));
	assert_true(mono_before(relay_selector_deadline(&k), at_ms(HOUR)));
	assert_int_equal(relay_selector_next(&k, all, 1, rng, mono_add_ms(relay_selector_deadline(&k), -1)), 0);
	assert_int_equal(relay_selector_next(&k, all, 1, rng, relay_selector_deadline(&k)), 1);
	assert_true(mono_is_never(relay_selector_deadline(&k))); /* while the request is pending */
}

static void the_backoff_doubles_with_each_refusal(void **state)
{
	struct relay_offer all[] = {offer(1)};
	struct relay_selector k = {0};
	struct rng *rng = seeded_rng();
	int64_t rest = RELAY_BACKOFF_MS;
	mono_t now = t0;

	(void)state;
	for (int i = 0; i < 12; i++) {
		assert_int_equal(relay_selector_next(&k, all, 1, rng, now), 1);
		relay_selector_on_refused(&k, 1, now);
		assert_int_equal(relay_selector_next(&k, all, 1, rng, now), 0);
		assert_int_equal(mono_since_ms(relay_selector_deadline(&k), now), rest);
		now = relay_selector_deadline(&k);
		rest = 2 * rest < RELAY_BACKOFF_MS_MAX ? 2 * rest : RELAY_BACKOFF_MS_MAX;
	}
	/* A granted reservation resets the backoff. */
	assert_int_equal(relay_selector_next(&k, all, 1, rng, now), 1);
	assert_true(relay_selector_on_granted(&k, 1, HOUR, now));
	assert_true(relay_selector_on_closed(&k, 1));
	assert_int_equal(relay_selector_next(&k, all, 1, rng, now), 1);
	relay_selector_on_refused(&k, 1, now);
	assert_int_equal(mono_since_ms(relay_selector_deadline(&k), now), RELAY_BACKOFF_MS);
}

static void a_new_connection_ends_the_backoff(void **state)
{
	struct relay_offer one = offer(1);
	struct relay_selector k = {0};
	struct rng *rng = seeded_rng();

	(void)state;
	assert_int_equal(relay_selector_next(&k, &one, 1, rng, t0), 1);
	relay_selector_on_refused(&k, 1, t0);
	one.conn = 2;
	assert_int_equal(relay_selector_next(&k, &one, 1, rng, t0), 2);
	relay_selector_on_refused(&k, 2, t0);
	assert_int_equal(relay_selector_next(&k, &one, 1, rng, t0), 0);
	assert_int_equal(mono_since_ms(relay_selector_deadline(&k), t0), RELAY_BACKOFF_MS);
}

static void only_the_latest_refusals_are_remembered(void **state)
{
	struct relay_selector k = {0};
	struct rng *rng = seeded_rng();

	(void)state;
	for (uint8_t i = 1; i <= RELAY_REFUSED_MAX + 1; i++) {
		struct relay_offer one = offer(i);

		assert_int_equal(relay_selector_next(&k, &one, 1, rng, at_ms(i)), i);
		relay_selector_on_refused(&k, i, at_ms(i));
	}
	for (uint8_t i = 1; i <= RELAY_REFUSED_MAX + 1; i++) {
		struct relay_offer one = offer(i);

		assert_int_equal(relay_selector_next(&k, &one, 1, rng, at_ms(100)), i == 1);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(two_reservations_are_kept_at_different_relays),
		cmocka_unit_test(a_reservation_is_renewed_before_it_expires),
		cmocka_unit_test(the_backoff_doubles_with_each_refusal),
		cmocka_unit_test(a_new_connection_ends_the_backoff),
		cmocka_unit_test(only_the_latest_refusals_are_remembered),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
