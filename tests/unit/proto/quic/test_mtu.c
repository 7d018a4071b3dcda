/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/quic/mtu.h"

#include "tests/lib/p2ptest.h"

#define PTO (100 * NS_PER_MS)

static mono_t at(int64_t ms)
{
	return mono_add_ms(t0, ms);
}

static void send_large(struct quic_mtu *m, int count, int64_t ms)
{
	while (count--)
		quic_mtu_sent(m, 1452, at(ms));
}

/* Acknowledges a packet that was sent 10 ms earlier. */
static bool ack(struct quic_mtu *m, size_t stream_bytes, int64_t ms)
{
	return quic_mtu_acked(m, &(struct quic_ack){at(ms - 10), 40 * NS_PER_MS, stream_bytes, false}, at(ms));
}

static void three_large_ones_that_vanish_are_enough(void **state)
{
	struct quic_mtu m = {0};

	(void)state;
	send_large(&m, 2, 0);
	assert_false(quic_mtu_is_held(&m, PTO, at(1000)));
	send_large(&m, 1, 1000);
	assert_true(quic_mtu_is_held(&m, PTO, at(1000)));
	assert_true(quic_mtu_is_held(&m, PTO, at(1000 + QUIC_MTU_HELD_MS - 1)));
	assert_false(quic_mtu_is_held(&m, PTO, at(1000 + QUIC_MTU_HELD_MS)));
}

static void it_takes_three_timeouts_too(void **state)
{
	struct quic_mtu m = {0};

	(void)state;
	send_large(&m, 10, 0);
	assert_true(ack(&m, 300, 100)); /* a small message proves nothing */
	assert_false(quic_mtu_is_held(&m, PTO, at(300)));
	assert_true(quic_mtu_is_held(&m, PTO, at(301)));
}

static void one_that_got_through_clears_all(void **state)
{
	struct quic_mtu m = {0};

	(void)state;
	send_large(&m, 10, 0);
	assert_true(ack(&m, 1400, 10));
	assert_false(quic_mtu_is_held(&m, PTO, at(10000)));
	send_large(&m, 10, 10000);
	assert_true(quic_mtu_acked(&m, &(struct quic_ack){at(10000), 40 * NS_PER_MS, 1, true}, at(10010)));
	assert_false(quic_mtu_is_held(&m, PTO, at(20000)));
}

static void holds_double_until_a_large_one_is_acknowledged(void **state)
{
	struct quic_mtu m = {0};
	int64_t now = 0, held = QUIC_MTU_HELD_MS;

	(void)state;
	for (int i = 0; i < 12; i++) {
		send_large(&m, 1, now);
		assert_true(ack(&m, 5000, now + 5)); /* of datagrams from the previous hold */
		send_large(&m, 3, now + 5);
		now += 306;
		assert_true(quic_mtu_is_held(&m, PTO, at(now)));
		assert_true(quic_mtu_is_held(&m, PTO, at(now + held - 1)));
		now += held;
		assert_false(quic_mtu_is_held(&m, PTO, at(now)));
		held = 2 * held < QUIC_MTU_RAISE_MS ? 2 * held : QUIC_MTU_RAISE_MS;
	}
	send_large(&m, 1, now);
	assert_true(ack(&m, 1400, now + 10));
	assert_int_equal(m.hold_ms, 0);
}

static void a_path_is_narrow_when_many_in_a_row_vanish_and_small_ones_do_not(void **state)
{
	struct quic_mtu m = {0};
	int64_t now = 0;

	(void)state;
	for (int round = 0; round < 2; round++) {
		assert_true(ack(&m, 1150, now));
		for (int trial = 1; trial < QUIC_MTU_NARROW; trial++, now += 200) {
			for (int i = 0; i < 80; i++) { /* a burst is one trial */
				quic_mtu_sent(&m, QUIC_PAYLOAD_BYTES_MIN, at(now + i));
				assert_true(ack(&m, 0, now + i));
			}
		}
	}
	quic_mtu_sent(&m, QUIC_PAYLOAD_BYTES_MIN, at(now));
	assert_true(ack(&m, 0, now + 9)); /* of an earlier packet */
	assert_false(ack(&m, 0, now + 10));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(three_large_ones_that_vanish_are_enough),
		cmocka_unit_test(it_takes_three_timeouts_too),
		cmocka_unit_test(one_that_got_through_clears_all),
		cmocka_unit_test(a_path_is_narrow_when_many_in_a_row_vanish_and_small_ones_do_not),
		cmocka_unit_test(holds_double_until_a_large_one_is_acknowledged),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
