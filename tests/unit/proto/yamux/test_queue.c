/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/p2ptest.h"

#include "proto/base/rng.h"
#include "proto/yamux/queue.h"

static void bytes_come_out_in_order(void **state)
{
	static uint8_t piece[3 * YAMUX_BLOCK_BYTES];
	struct yamux_queue q = {0};
	struct rng_seeded rng;
	uint8_t in = 0, out = 0;

	(void)state;
	rng_seed(&rng, 3);
	for (int i = 0; i < 4000; i++) {
		/* Mostly small writes, and some that fill several blocks. */
		size_t n = (size_t)rng_below(&rng.rng, i % 50 ? 300 : sizeof(piece)), before = q.len;

		for (size_t k = 0; k < n; k++)
			piece[k] = in++;
		yamux_queue_put(&q, bytes_of(piece, n));
		assert_int_equal(q.len, before + n);
		n = (size_t)rng_below(&rng.rng, (q.len < sizeof(piece) ? q.len : sizeof(piece)) + 1);
		yamux_queue_take(&q, piece, n);
		for (size_t k = 0; k < n; k++)
			if (piece[k] != out++)
				fail_msg("byte %zu of round %d", k, i);
	}
	yamux_queue_deinit(&q);
	assert_int_equal(q.memory, 0);
}

static void memory_use_follows_the_queued_bytes(void **state)
{
	static uint8_t bulk[256 * 1024];
	struct yamux_queue q = {0};

	(void)state;
	for (size_t left = sizeof(bulk); left > 1; left /= 2) {
		yamux_queue_put(&q, bytes_of(bulk, sizeof(bulk) - q.len));
		yamux_queue_take(&q, bulk, sizeof(bulk) - left);
		assert_true(q.memory <= left + 2 * YAMUX_BLOCK_BYTES + 1024);
		if (left <= YAMUX_BLOCK_BYTES / 4) /* only the last block remains */
			assert_true(q.memory <= 1100 || q.memory <= 4 * left + 100);
	}
	yamux_queue_take(&q, bulk, q.len);
	assert_int_equal(q.memory, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(bytes_come_out_in_order),
		cmocka_unit_test(memory_use_follows_the_queued_bytes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
