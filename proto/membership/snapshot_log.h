/* SPDX-License-Identifier: Apache-2.0 */
/* snapshot_log.h: the membership log, and the proof that each snapshot was derived from the previous one
 * (features.md, N-02).
 *
 * Each snapshot names its parent by hash (proto/p2pos/chain.h), so the chain is followed from the newest one back.
 * The snapshots may come from several nodes or files, in any order and more than once. */
#ifndef P2POS_MEMBERSHIP_SNAPSHOT_LOG_H
#define P2POS_MEMBERSHIP_SNAPSHOT_LOG_H

#include "proto/p2pos/snapshot.h"

#define SNAPSHOT_LOG_MAX 1024 /* further snapshots are refused */

struct snapshot_log_entry {
	struct snapshot snapshot;
	bool is_lost; /* it lost a conflict with another admin's snapshot, or the system key voided it */
	bool is_in_chain;
};

/* Callers may read the fields. */
struct snapshot_log {
	size_t count;
	struct snapshot_log_entry entries[SNAPSHOT_LOG_MAX]; /* newest first */
};

struct snapshot_log *snapshot_log_new(void);
void snapshot_log_free(struct snapshot_log *log);

/* Adds a snapshot. Of two copies of one snapshot, the one that names its parent is kept. Returns 0 or P2P_ERR_FULL. */
int snapshot_log_add(struct snapshot_log *log, struct snapshot *take_snapshot);

/* Why the walk along the chain ended. */
enum snapshot_log_end {
	/* The chain is intact. */
	SNAPSHOT_LOG_COMPLETE,  /* it reaches the cluster's first snapshot */
	SNAPSHOT_LOG_TRUNCATED, /* no older snapshot is available */
	SNAPSHOT_LOG_LEGACY,    /* all older snapshots come from versions that did not record a parent */
	/* The chain is broken. */
	SNAPSHOT_LOG_INVALID,        /* snapshot_check() rejects the snapshot */
	SNAPSHOT_LOG_FORGED_LINK,    /* its issuer did not sign the link to its parent */
	SNAPSHOT_LOG_FORGED_DESCRIPTION, /* or its description */
	SNAPSHOT_LOG_UNLINKED,       /* it names no parent, although an older snapshot does */
	SNAPSHOT_LOG_FALSE_FIRST,    /* it claims to be the first, but older snapshots exist */
	SNAPSHOT_LOG_MISSING_PARENT, /* older snapshots exist, but its parent is not among them */
};

struct snapshot_log_proof {
	enum snapshot_log_end end;
	enum snapshot_reason reason; /* for SNAPSHOT_LOG_INVALID */
	size_t last;                 /* the index of the snapshot at which the walk ended */
	size_t verified_count;
	size_t legacy_count; /* for SNAPSHOT_LOG_LEGACY: the older snapshots, except lost ones */
};

/* Follows the chain from the newest snapshot back, and marks the lost snapshots on the way. If `system` is NULL, only
 * the links are checked, and no signatures. A forged link is removed from its snapshot. The log must not be empty. */
struct snapshot_log_proof snapshot_log_verify(struct snapshot_log *log, const struct key_public *system);

/* Returns the snapshot against which entry `index` shows its changes: its parent, or else the next older one that is
 * not lost. Returns NULL if there is none. Call snapshot_log_verify() first. */
const struct snapshot *snapshot_log_find_base(const struct snapshot_log *log, size_t index);

#endif
