/* SPDX-License-Identifier: Apache-2.0 */
/* mtu_fallback.h: the fallback for paths that silently drop packets below QUIC's minimum of 1,200 bytes (quic.md 7.1).
 *
 * QUIC cannot work on such a path. TCP connects, because its handshake is small, and stalls at the first full segment.
 * After MTU_FALLBACK_STALLS stalled connections in a row, the peer is dialled over TCP with a small maximum segment
 * size. The dialer announces that size in its SYN, so it applies to both directions. A QUIC connection ends the
 * fallback. */
#ifndef P2POS_MESH_MTU_FALLBACK_H
#define P2POS_MESH_MTU_FALLBACK_H

#include "proto/mesh/failures.h"

#define MTU_FALLBACK_STALLS 2 /* a single stall is usually a short outage */

/* The state of one peer; zero is the initial state. The field is private. */
struct mtu_fallback {
	uint8_t stalls;
};

/* How the peer's primary connection ended. */
struct mtu_fallback_close {
	enum maddr_kind transport;
	enum close_reason reason;
	int64_t age_ms;
	bool has_stalled; /* one of the two sides stopped receiving responses */
};

void mtu_fallback_note_connect(struct mtu_fallback *f, enum maddr_kind transport);
void mtu_fallback_note_close(struct mtu_fallback *f, const struct mtu_fallback_close *end);
void mtu_fallback_note_failed_dial(struct mtu_fallback *f, enum dial_failure outcome);

bool mtu_fallback_is_active(const struct mtu_fallback *f);
/* Whether the next TCP connection should use small segments. `is_stalled` describes the current connection, and
 * `outcome` the failed dials. */
bool mtu_fallback_needs_small_segments(const struct mtu_fallback *f, bool is_stalled, enum dial_failure outcome);

#endif
