/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/p2ptest.h"

#include "proto/libp2p/relay_table.h"

static const struct relay_terms terms = {
	.reservations = 3, .circuits = 2, .circuit = {120, 1000}, .bytes_per_sec = 10000};

static struct peer_id peer(uint8_t n)
{
	return (struct peer_id){.len = 1, .at = {n}};
}

static mono_t at_ms(int64_t ms)
{
	return mono_add_ms(t0, ms);
}

static void reservations_are_limited_and_expire(void **state)
{
	const int64_t over = RELAY_RESERVATION_SEC * INT64_C(1000);
	struct relay_table *b = relay_table_new(&terms);
	struct peer_id a = peer(1), d = peer(4);

	(void)state;
	for (uint8_t i = 1; i <= 3; i++) {
		struct peer_id p = peer(i);

		assert_int_equal(relay_table_reserve(b, &p, i, at_ms(i)), RELAY_OK);
	}
	assert_int_equal(relay_table_reserve(b, &d, 4, at_ms(10)), RELAY_RESERVATION_REFUSED);
	/* A peer may renew its reservation over another connection. */
	assert_int_equal(relay_table_reserve(b, &a, 9, at_ms(10)), RELAY_OK);
	assert_int_equal(relay_table_count_reservations(b), 3);
	assert_int_equal(relay_table_find(b, &a, at_ms(11)), 9);
	relay_table_remove_conn(b, 1);
	assert_int_equal(relay_table_find(b, &a, at_ms(11)), 9);
	relay_table_remove_conn(b, 9);
	assert_int_equal(relay_table_find(b, &a, at_ms(11)), 0);
	assert_int_equal(relay_table_reserve(b, &d, 4, at_ms(12)), RELAY_OK);
	/* Expired reservations free their space and can no longer be found. */
	assert_int_equal(relay_table_reserve(b, &a, 5, at_ms(over + 1)), RELAY_RESERVATION_REFUSED);
	assert_int_equal(relay_table_reserve(b, &a, 5, at_ms(over + 2)), RELAY_OK);
	assert_int_equal(relay_table_find(b, &d, at_ms(over + 11)), 4);
	assert_int_equal(relay_table_find(b, &d, at_ms(over + 12)), 0);
	relay_table_free(b);
}

static void circuits_are_counted_at_both_ends(void **state)
{
	struct relay_table *b = relay_table_new(&terms);
	struct peer_id a = peer(1), c = peer(2), d = peer(3), e = peer(4);

	(void)state;
	assert_int_equal(relay_table_open_circuit(b, &a, &c), RELAY_OK);
	assert_int_equal(relay_table_open_circuit(b, &d, &a), RELAY_OK);
	assert_int_equal(relay_table_open_circuit(b, &a, &e), RELAY_RESOURCE_LIMIT_EXCEEDED);
	assert_int_equal(relay_table_open_circuit(b, &e, &a), RELAY_RESOURCE_LIMIT_EXCEEDED);
	assert_int_equal(relay_table_open_circuit(b, &c, &d), RELAY_OK);
	assert_int_equal(relay_table_count_circuits(b), 3);
	relay_table_close_circuit(b, &a, &c);
	assert_int_equal(relay_table_open_circuit(b, &e, &a), RELAY_OK);
	relay_table_close_circuit(b, &d, &a);
	relay_table_close_circuit(b, &c, &d);
	relay_table_close_circuit(b, &e, &a);
	assert_int_equal(relay_table_count_circuits(b), 0);
	relay_table_free(b);
}

static void a_short_lived_circuit_ends_at_its_quota(void **state)
{
	struct relay_bucket p;

	(void)state;
	relay_bucket_init(&p, &terms, false, t0);
	assert_int_equal(relay_bucket_available(&p, 400, t0), 400);
	relay_bucket_consume(&p, 400);
	assert_int_equal(relay_bucket_available(&p, 1000, at_ms(100000)), 600); /* a quota is never refilled */
	relay_bucket_consume(&p, 600);
	assert_int_equal(relay_bucket_available(&p, 1, at_ms(100000)), 0);
	assert_true(mono_is_never(relay_bucket_next_refill(&p)));
}

static void a_long_lived_circuit_is_rate_limited(void **state)
{
	struct relay_bucket p;
	uint64_t all = 0;
	mono_t now = t0;

	(void)state;
	relay_bucket_init(&p, &terms, true, t0);
	/* Simulate ten seconds of a sender that always has data, at irregular times. */
	while (mono_since_ms(now, t0) < 10000) {
		size_t n = relay_bucket_available(&p, 100000, now);

		relay_bucket_consume(&p, n);
		all += n;
		now = n ? mono_add_ms(now, 7) : relay_bucket_next_refill(&p);
	}
	assert_in_range(all, 10 * 10000, 11 * 10000 + 100); /* includes the initial burst */
	/* Idle time does not accumulate beyond one burst. */
	assert_int_equal(relay_bucket_available(&p, 100000, mono_add_ms(now, 60000)), 10000);
}

static void an_unlimited_circuit_forwards_everything(void **state)
{
	const struct relay_terms none = {.reservations = 1, .circuits = 1};
	struct relay_bucket p;

	(void)state;
	for (int lasts = 0; lasts < 2; lasts++) {
		relay_bucket_init(&p, &none, lasts, t0);
		assert_int_equal(relay_bucket_available(&p, SIZE_MAX, t0), SIZE_MAX);
		relay_bucket_consume(&p, SIZE_MAX);
		assert_int_equal(relay_bucket_available(&p, SIZE_MAX, t0), SIZE_MAX);
		assert_false(mono_is_never(relay_bucket_next_refill(&p)));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(reservations_are_limited_and_expire),
		cmocka_unit_test(circuits_are_counted_at_both_ends),
		cmocka_unit_test(a_short_lived_circuit_ends_at_its_quota),
		cmocka_unit_test(a_long_lived_circuit_is_rate_limited),
		cmocka_unit_test(an_unlimited_circuit_forwards_everything),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
