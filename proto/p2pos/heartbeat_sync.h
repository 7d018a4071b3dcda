/* SPDX-License-Identifier: Apache-2.0 */
/* heartbeat_sync.h: a roll call: how new one node's heartbeat of each member is, and those that another has newer (p2pos.md
 * section 3.7).
 *
 * Asked:    {"list":"base64","step_ms":3750,"have":"base64"}
 * Answered: {"list":"base64","beats":"base64"}
 *
 * Members are named by their place in the list whose hash begins with `list`. `have` is a byte for each, heartbeat_sync_stamp().
 * `beats` are heartbeats behind each other: the place (2 bytes), seconds (5) and nanoseconds (4) of its time, all with
 * the highest byte first, and the signature (64). Cluster and peer id, which are signed too, follow from the list. */
#ifndef P2POS_P2POS_HEARTBEAT_SYNC_H
#define P2POS_P2POS_HEARTBEAT_SYNC_H

#include "proto/p2pos/heartbeat.h"

#define HEARTBEAT_SYNC_HASH_BYTES 6
#define HEARTBEAT_SYNC_ENTRY_BYTES (2 + 5 + 4 + KEY_SIGNATURE_BYTES)
#define HEARTBEAT_SYNC_ENTRIES_MAX  1024 /* in one answer, which takes some 50 ms to verify; who gets so many asks again */
#define HEARTBEAT_SYNC_TEXT_MAX   (HEARTBEAT_SYNC_ENTRIES_MAX * HEARTBEAT_SYNC_ENTRY_BYTES * 4 / 3)
#define HEARTBEAT_SYNC_LIMITS     {HEARTBEAT_SYNC_TEXT_MAX + 256, 16, HEARTBEAT_SYNC_TEXT_MAX}
#define HEARTBEAT_SYNC_NONE       0 /* in `have`: any heartbeat of this member is welcome */

/* A question or an answer. */
struct heartbeat_sync {
	uint8_t list[HEARTBEAT_SYNC_HASH_BYTES];
	int64_t step_ms;  /* of a question; 0 in an answer */
	struct buf bytes; /* owned: `have`, or `beats` */
};

/* A time on a dial of 255 steps: 1 to 255. */
uint8_t heartbeat_sync_stamp(wall_t ts, int64_t step_ms);
/* Is `age` ahead of `than` on that dial, by less than half a turn? */
bool heartbeat_sync_is_newer(uint8_t age, uint8_t than);

/* The heartbeats of an answer. Add no more than HEARTBEAT_SYNC_ENTRIES_MAX, and only such that were verified. */
void heartbeat_sync_add(struct heartbeat_sync *r, size_t place, const struct heartbeat *h);
size_t heartbeat_sync_count(const struct heartbeat_sync *r);
/* Writes time and signature of number `i`, and returns its place, which is as the sender chose it. */
size_t heartbeat_sync_get(const struct heartbeat_sync *r, size_t i, struct heartbeat *ret);

/* Appends the message. P2P_ERR_TOO_LARGE. */
int heartbeat_sync_encode(struct buf *out, const struct heartbeat_sync *r);
/* P2P_ERR_JSON, P2P_ERR_TRUNCATED, P2P_ERR_TOO_LARGE, P2P_ERR_INVALID. */
int heartbeat_sync_parse(struct bytes json, struct heartbeat_sync *ret);
void heartbeat_sync_deinit(struct heartbeat_sync *r);

#endif
