/* SPDX-License-Identifier: Apache-2.0 */
/* described.h: which description applies (docs/internals/p2pos.md 3.12).
 *
 * A description travels, and is ordered, stored and revoked, with the snapshot for which it is signed. What remains is
 * that a peer can remove it, as older versions do, and that older tools sign none. A node then keeps the one that it
 * has, and completes the snapshot when a whole copy arrives. */
#ifndef P2POS_MEMBERSHIP_DESCRIBED_H
#define P2POS_MEMBERSHIP_DESCRIBED_H

#include "proto/membership/conn.h"
#include "proto/membership/events.h"
#include "proto/membership/members.h"

/* Removes the description from a verified snapshot, unless it can be trusted. `from` is NULL for the control socket.
 * Returns false if its signature is invalid. */
bool described_check(const struct members *m, struct snapshot *s, const struct membership_conn *from, wall_t wall);
/* If the current or a pending snapshot is a copy of `s` without its description, completes that. `s` may be
 * unverified. */
void described_learn(struct members *m, struct membership_events *events, struct snapshot *s,
	const struct membership_conn *from, wall_t wall);
/* Call it for the snapshot that is about to replace the current one. */
void described_inherit(const struct members *m, struct snapshot *next);

#endif
