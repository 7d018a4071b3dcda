/* SPDX-License-Identifier: Apache-2.0 */
/* The encoding of a note on the clients' network. */
#include <string.h>

#include "proto/service/network/tiebreaker.h"

#define NOTE_MAGIC   "p2TB"
#define NOTE_FAILING 0x01
#define NOTE_MISSES  0x02
#define STOP_MAX     ((UINT64_C(1) << 48) - 1)

enum { AT_ROLE = sizeof(NOTE_MAGIC) - 1, AT_FLAGS, AT_PRIORITY, AT_STOP = AT_PRIORITY + 2 };

void tiebreaker_encode_note(const struct tiebreaker_note *n, uint8_t ret[TIEBREAKER_NOTE_SIZE])
{
	uint64_t stop = n->stop < STOP_MAX ? n->stop : STOP_MAX;

	memcpy(ret, NOTE_MAGIC, sizeof(NOTE_MAGIC) - 1);
	ret[AT_ROLE] = (uint8_t)n->role;
	ret[AT_FLAGS] = (n->is_failing ? NOTE_FAILING : 0) | (n->misses_tiebreaker ? NOTE_MISSES : 0);
	ret[AT_PRIORITY] = (uint8_t)(n->priority >> 8);
	ret[AT_PRIORITY + 1] = (uint8_t)n->priority;
	for (size_t i = TIEBREAKER_NOTE_SIZE; i-- > AT_STOP; stop >>= 8)
		ret[i] = (uint8_t)stop;
}

bool tiebreaker_decode_note(const uint8_t bytes[TIEBREAKER_NOTE_SIZE], struct tiebreaker_note *ret)
{
	int priority = bytes[AT_PRIORITY] << 8 | bytes[AT_PRIORITY + 1];

	if (memcmp(bytes, NOTE_MAGIC, AT_ROLE) != 0 || bytes[AT_ROLE] > TIEBREAKER_LEASED ||
		priority > REPORT_PRIORITY_MAX)
		return false;
	*ret = (struct tiebreaker_note){.role = bytes[AT_ROLE],
		.is_failing = (bytes[AT_FLAGS] & NOTE_FAILING) != 0,
		.misses_tiebreaker = (bytes[AT_FLAGS] & NOTE_MISSES) != 0,
		.priority = priority};
	for (size_t i = AT_STOP; i < TIEBREAKER_NOTE_SIZE; i++)
		ret->stop = ret->stop << 8 | bytes[i];
	return true;
}
