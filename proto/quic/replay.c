/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/quic/replay.h"

#include <assert.h>

#define NUMBER_LENGTH_BITS 0x03 /* of the first byte: the length of the packet number, minus one */

static size_t byte_index(uint64_t number)
{
	return (size_t)(number % QUIC_REPLAY_WINDOW / 8);
}

static uint8_t bit_mask(uint64_t number)
{
	return (uint8_t)(1U << (number % 8));
}

uint64_t quic_replay_decode_number(const struct quic_replay *r, struct bytes header)
{
	size_t length = (size_t)(header.at[0] & NUMBER_LENGTH_BITS) + 1;
	uint64_t span = UINT64_C(1) << (8 * length);
	uint64_t low_bits = 0, number;

	assert(header.len > length);
	for (size_t i = header.len - length; i < header.len; i++)
		low_bits = low_bits << 8 | header.at[i];
	/* Of all numbers that end in these bits, the sender means the one that is closest to the expected one. */
	number = r->expected - r->expected % span + low_bits;
	if (number + span / 2 <= r->expected)
		return number + span;
	if (number > r->expected + span / 2 && number >= span)
		return number - span;
	return number;
}

bool quic_replay_is_new(const struct quic_replay *r, uint64_t number)
{
	if (number >= r->expected)
		return true;
	if (r->expected - number > QUIC_REPLAY_WINDOW)
		return false;
	return !(r->seen[byte_index(number)] & bit_mask(number));
}

void quic_replay_add(struct quic_replay *r, uint64_t number)
{
	assert(quic_replay_is_new(r, number));
	if (number >= r->expected + QUIC_REPLAY_WINDOW)
		*r = (struct quic_replay){.expected = number};
	for (; r->expected <= number; r->expected++)
		r->seen[byte_index(r->expected)] &= (uint8_t)~bit_mask(r->expected);
	r->seen[byte_index(number)] |= bit_mask(number);
}
