/* SPDX-License-Identifier: Apache-2.0 */
/* heartbeat_sync.h: the anti-entropy exchange for heartbeats, /p2pos/roll (p2pos.md section 3.7). The request says how
 * recent the sender's heartbeat of each member is. The response contains the heartbeats that are newer.
 *
 *   Request:  {"list":"base64","step_ms":3750,"have":"base64"}
 *   Response: {"list":"base64","beats":"base64"}
 *
 * Members are identified by their index in the snapshot whose hash starts with `list`. `have` has one byte per member,
 * from heartbeat_sync_stamp(). `beats` is a sequence of entries: the index (2 bytes), the seconds (5) and nanoseconds
 * (4) of the timestamp, all big-endian, and the signature (64). The cluster id and peer id, which are also signed,
 * follow from the snapshot.
 *
 * Both may also have "roster_ms" and "except", a bitmap of member indexes without trailing zero bytes. A request then
 * asks for a roster (proto/cluster/roster.h). It gives the sender's monotonic time, and the members whose heartbeats
 * it needs nevertheless. A response says that all non-voting members but these were heard at that time or later.
 * It may add "failed", a bitmap of the members that the voter suspects or has recently declared dead. */
#ifndef P2POS_P2POS_HEARTBEAT_SYNC_H
#define P2POS_P2POS_HEARTBEAT_SYNC_H

#include "proto/p2pos/heartbeat.h"

#define HEARTBEAT_SYNC_HASH_BYTES  6
#define HEARTBEAT_SYNC_ENTRY_BYTES (2 + 5 + 4 + KEY_SIGNATURE_BYTES)
/* Per response, about 50 ms of verification; after a full response, ask again. */
#define HEARTBEAT_SYNC_ENTRIES_MAX 1024
#define HEARTBEAT_SYNC_TEXT_MAX    (HEARTBEAT_SYNC_ENTRIES_MAX * HEARTBEAT_SYNC_ENTRY_BYTES * 4 / 3)
#define HEARTBEAT_SYNC_BYTES_MAX   (HEARTBEAT_SYNC_TEXT_MAX + 3072) /* with a bitmap of 16,384 members */
/* clang-format off */
#define HEARTBEAT_SYNC_LIMITS      {HEARTBEAT_SYNC_BYTES_MAX, 16, HEARTBEAT_SYNC_TEXT_MAX}
/* clang-format on */
#define HEARTBEAT_SYNC_NONE        0 /* in `have`: any heartbeat of this member is wanted */
/* A century. A "roster_ms" beyond it, in either direction, is invalid. */
#define HEARTBEAT_SYNC_ROSTER_MS_MAX (INT64_C(36500) * 86400 * 1000)

/* A request or a response. */
struct heartbeat_sync {
	uint8_t list[HEARTBEAT_SYNC_HASH_BYTES];
	int64_t step_ms;  /* 0 in a response */
	struct buf bytes; /* owned; `have` or `beats` */

	bool has_roster;
	int64_t roster_ms; /* on the requester's clock */
	struct buf except; /* owned */
	struct buf failed; /* owned */
};

/* Reduces a timestamp to a value from 1 to 255 that advances every `step_ms` and wraps around. */
uint8_t heartbeat_sync_stamp(wall_t ts, int64_t step_ms);
/* Compares two such values. Returns true if `age` is less than half a cycle ahead of `than`, or if `than` is
 * HEARTBEAT_SYNC_NONE. */
bool heartbeat_sync_is_newer(uint8_t age, uint8_t than);

/* Adds a verified heartbeat to a response, which can hold HEARTBEAT_SYNC_ENTRIES_MAX of them. */
void heartbeat_sync_add(struct heartbeat_sync *r, size_t member_index, const struct heartbeat *h);
size_t heartbeat_sync_count(const struct heartbeat_sync *r);
/* Writes the timestamp and signature of entry `i` to `ret`. Returns the member index, which the sender chose and the
 * caller must validate. */
size_t heartbeat_sync_get(const struct heartbeat_sync *r, size_t i, struct heartbeat *ret);

void heartbeat_sync_add_exception(struct heartbeat_sync *r, size_t member_index);
bool heartbeat_sync_is_exception(const struct heartbeat_sync *r, size_t member_index);
void heartbeat_sync_add_failure(struct heartbeat_sync *r, size_t member_index);
bool heartbeat_sync_is_failure(const struct heartbeat_sync *r, size_t member_index);

/* Appends the message. Returns 0 or P2P_ERR_TOO_LARGE. */
int heartbeat_sync_encode(struct buf *out, const struct heartbeat_sync *r);
/* Returns 0, P2P_ERR_JSON, P2P_ERR_TRUNCATED, P2P_ERR_TOO_LARGE or P2P_ERR_INVALID. */
int heartbeat_sync_parse(struct bytes json, struct heartbeat_sync *ret);
void heartbeat_sync_deinit(struct heartbeat_sync *r);

#endif
