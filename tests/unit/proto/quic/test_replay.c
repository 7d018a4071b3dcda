/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/quic/replay.h"

#include "proto/base/rng.h"
#include "tests/lib/p2ptest.h"

#define NUMBERS 50000

/* Decodes the last `length` bytes of `number`, as they stand in a short header. */
static uint64_t decode(uint64_t expected, uint64_t number, size_t length)
{
	uint8_t header[7] = {(uint8_t)(0x40 | (length - 1)), 0xc1, 0xd1};

	for (size_t i = 0; i < length; i++)
		header[3 + i] = (uint8_t)(number >> (8 * (length - 1 - i)));
	return quic_replay_decode_number(&(struct quic_replay){.expected = expected}, bytes_of(header, 3 + length));
}

static void a_truncated_number_is_the_one_closest_to_the_expected(void **state)
{
	(void)state;
	assert_int_equal(decode(0xa82f30eb, 0x9b32, 2), 0xa82f9b32); /* the example of RFC 9000, A.3 */
	assert_int_equal(decode(0, 0xff, 1), 0xff);
	assert_int_equal(decode(0, 0xffffffff, 4), 0xffffffff);
	for (uint64_t expected = 200; expected < 800; expected++)
		for (uint64_t number = expected - 127; number <= expected + 128; number++)
			assert_int_equal(decode(expected, number, 1), number);
}

static void the_window_ends_at_its_limit(void **state)
{
	struct quic_replay r = {0};

	(void)state;
	quic_replay_add(&r, 5000);
	assert_true(quic_replay_is_new(&r, 5000 - QUIC_REPLAY_WINDOW + 1));
	assert_false(quic_replay_is_new(&r, 5000 - QUIC_REPLAY_WINDOW));
}

static void each_number_within_the_window_is_new_exactly_once(void **state)
{
	static bool was_seen[NUMBERS];
	struct rng_seeded rng;

	(void)state;
	for (uint64_t seed = 0; seed < 20; seed++) {
		struct quic_replay r = {0};
		uint64_t highest = 0;

		rng_seed(&rng, seed);
		memset(was_seen, 0, sizeof(was_seen));
		while (highest < NUMBERS - 3000) {
			uint64_t ahead = rng_below(&rng.rng, 500) ? 3 : 2500;
			uint64_t behind = rng_below(&rng.rng, 2) ? 0 : rng_below(&rng.rng, 1500);
			uint64_t top = highest + rng_below(&rng.rng, ahead);
			uint64_t number = top > behind ? top - behind : 0;
			bool is_new = !was_seen[number] && number + QUIC_REPLAY_WINDOW > highest;

			assert_int_equal(quic_replay_is_new(&r, number), is_new);
			if (!is_new)
				continue;
			quic_replay_add(&r, number);
			was_seen[number] = true;
			highest = number > highest ? number : highest;
		}
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_truncated_number_is_the_one_closest_to_the_expected),
		cmocka_unit_test(the_window_ends_at_its_limit),
		cmocka_unit_test(each_number_within_the_window_is_new_exactly_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
