/* SPDX-License-Identifier: Apache-2.0 */
/* recovery.h: recovers from a snapshot that was signed with a clock set ahead (reliability.md, R-11).
 *
 * Such a snapshot blocks all later ones until its date. A recovery voids it with a reset (proto/p2pos/reset.h), signed
 * with the system key, and signs the same members again with the current time. */
#ifndef P2POS_MEMBERSHIP_RECOVERY_H
#define P2POS_MEMBERSHIP_RECOVERY_H

#include "proto/p2pos/snapshot.h"

struct recovery {
	const struct snapshot *current;
	wall_t now;
	const struct snapshot_stamp *history; /* the snapshots that this node has accepted, newest first */
	size_t history_count;
	struct snapshot_stamp reserved; /* from sequencer_find_recoverable(); zero if there is none */
};

/* Returns whether the current or the reserved snapshot is dated in the future, or a reset is unfinished. */
bool recovery_is_needed(const struct recovery *r);

/* Counts the online members by the snapshot that they have. Members whose snapshot is unknown are in neither count. */
struct recovery_poll {
	size_t same, different;
};

/* If only this node was blocked, it has missed later changes, and a recovery here would undo them. It must then run on
 * one of the other members. */
bool recovery_may_start_here(const struct recovery_poll *poll);

/* Builds the new snapshot with its signed reset. The admin must still sign it, as after snapshot_prepare().
 * Returns SNAPSHOT_OK, or the reason for which it cannot be signed. */
enum snapshot_reason recovery_prepare(const struct recovery *r, const struct key_pair *system,
	const struct admin_proof *proof, const struct peer_id *admin, struct snapshot *ret);

#endif
