/* SPDX-License-Identifier: Apache-2.0 */
/* replay.h: tells new packets from repeated ones by their numbers, with a sliding window (RFC 9000, 12.3). */
#ifndef P2POS_QUIC_REPLAY_H
#define P2POS_QUIC_REPLAY_H

#include "proto/base/buf.h"

#define QUIC_REPLAY_WINDOW 1024 /* a packet that this many later numbers have overtaken counts as lost */

/* Zero is the state before the first packet. */
struct quic_replay {
	uint64_t expected;                     /* the highest number seen, plus one */
	uint8_t seen[QUIC_REPLAY_WINDOW / 8]; /* one bit per number, modulo the window */
};

/* The full number of a packet, from its header without header protection (RFC 9000, 17.1 and A.3). */
uint64_t quic_replay_decode_number(const struct quic_replay *r, struct bytes header);

bool quic_replay_is_new(const struct quic_replay *r, uint64_t number);

/* Records a new number. Call it only after the packet has been authenticated. */
void quic_replay_add(struct quic_replay *r, uint64_t number);

#endif
