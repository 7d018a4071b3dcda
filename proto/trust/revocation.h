/* SPDX-License-Identifier: Apache-2.0 */
/* revocation.h: plans and signs the revocation of an admin key (reliability.md, R-16).
 *
 * A revocation is a reset (proto/p2pos/reset.h), signed with the system key. It invalidates every snapshot of that
 * admin, except possibly the standing snapshot: the newest one that this node has accepted and that the revocation does
 * not undo. The reset is attached to the standing snapshot and propagates with it.
 *
 * Earlier releases know only the keys in the current reset, so it repeats as many recently revoked keys as fit. */
#ifndef P2POS_MEMBERSHIP_REVOCATION_H
#define P2POS_MEMBERSHIP_REVOCATION_H

#include "proto/p2pos/snapshot.h"
#include "proto/trust/revoked_keys.h"

/* A snapshot that this node has accepted. */
struct revocation_entry {
	struct peer_id issuer;
	wall_t issued_at;
	uint8_t hash[SNAPSHOT_HASH_BYTES];
	bool is_revoked; /* the node knows an earlier revocation that invalidates it */
	bool is_voided; /* set by revocation_plan() */
};

struct revocation {
	const struct snapshot *current;
	struct peer_id admin;
	bool keeps_current;               /* nothing is undone, and `since` is ignored */
	wall_t since;                     /* the admin's snapshots from this time on are undone */
	struct revocation_entry *history; /* borrowed; newest first */
	size_t history_count;
	/* Borrowed; as from revoked_keys_list(). NULL if the node's release would forget a key that a reset omits. */
	const struct peer_id *revoked;
	size_t revoked_count;

	/* Set by revocation_plan(), unless no snapshot would remain. */
	size_t standing; /* index into `history` */
	/* Another admin signed the standing snapshot after one that should be undone, and may have kept its changes. */
	bool may_keep_changes;
};

enum revocation_verdict {
	REVOCATION_NEEDED,
	REVOCATION_ALREADY_DONE, /* the admin is revoked, and the current snapshot is the standing one */
	REVOCATION_LEAVES_NO_SNAPSHOT,
};

/* Selects the standing snapshot, and marks the snapshots that the revocation voids. */
enum revocation_verdict revocation_plan(struct revocation *r);

/* Does the plan keep the current snapshot? The voters can then order the revocation, so that it undoes nothing. */
bool revocation_keeps_snapshot(const struct revocation *r);

/* Any other plan overrides the voters, whom a thief may have replaced. It would undo every confirmed change that this
 * node has missed after the standing snapshot, also one from before `since`. So the node needs evidence that it has
 * missed none. All of it concerns the oldest snapshot that the plan undoes. */
struct revocation_evidence {
	struct chain chain;
	bool was_healthy;        /* this node was, from the date of that snapshot until it applied it */
	bool was_published_here; /* it replaced this node's own snapshot, whatever its chain says */
	bool reaches_voters;     /* a quorum of the standing snapshot's voters is present now */
};
/* Returns the index of that snapshot in `history`. */
size_t revocation_find_first_undone(const struct revocation *r);
bool revocation_has_evidence(const struct revocation *r, const struct revocation_evidence *e);

/* Returns how many admins can be revoked through this node. */
size_t revocation_get_limit(const struct revocation *r);

/* Returns whether the node already rejects the admin's key. */
bool revocation_is_known(const struct revocation *r);
/* Signs a reset that revokes only the key. It is valid on no snapshot, so it can undo nothing, and needs no quorum. */
struct reset revocation_sign_key(const struct revocation *r, const struct key_pair *system);

enum revocation_result {
	REVOCATION_SIGNED,
	REVOCATION_TOO_MANY_ADMINS, /* see revocation_get_limit() */
	REVOCATION_TOO_LARGE,       /* the snapshot has no room for the reset */
};

/* Signs the planned revocation and attaches it to `standing`, the snapshot that revocation_plan() selected. On failure,
 * `standing` is unchanged. */
enum revocation_result revocation_sign(const struct revocation *r, const struct key_pair *system,
	struct snapshot *standing);

#endif
