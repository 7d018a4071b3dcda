/* SPDX-License-Identifier: Apache-2.0 */
/* authority.h: which membership is current?
 *
 * The voters decide. A change enters the cluster with their reservation (proto/publish) or by an operator's override,
 * so a newer snapshot from a member is normally the current one. Where its signature does not prove that, the snapshot
 * waits in `struct members` until enough peers show it:
 *
 * - `join`: the first snapshot of a node, which a single source could roll back. The node takes the newest of
 *   several responses.
 * - `late`: a snapshot whose admin proof has expired, so that a former admin could have backdated it. A node
 *   that has a snapshot takes it if more than half of its connected voters hold it. A joining node takes it if all
 *   sources that responded in time hold it. A snapshot on an outdated basis needs a quorum of the voters, which shows
 *   that the newer basis was never confirmed. So does the snapshot of an admin who was revoked without a quorum,
 *   because the voters may have confirmed it before they knew that, and one that was seen before its date and would
 *   undo this node's snapshot. */
#ifndef P2POS_MEMBERSHIP_AUTHORITY_H
#define P2POS_MEMBERSHIP_AUTHORITY_H

#include "proto/membership/conn.h"
#include "proto/membership/members.h"

/* A push that starts with this text is a new change, whose sender does not mean to override the voters. */
#define AUTHORITY_ORDERED_PREFIX "{\"ordered\":true,"

/* Must this node have the voters reserve the pushed snapshot before it applies it? */
bool authority_needs_reservation(const struct members *m, const struct snapshot *s, const struct membership_conn *from,
	bool has_ordered_prefix);
/* Must this verified, newer snapshot wait in `late`? */
bool authority_needs_voters(const struct members *m, const struct snapshot *s, wall_t wall);
/* Does a revocation invalidate its issuer or its basis? */
bool authority_is_revoked(const struct members *m, const struct snapshot *s);
/* Could the voters have confirmed such a snapshot all the same? */
bool authority_may_predate_revocation(const struct members *m, const struct snapshot *s);
/* Was it seen before its date, and does it lack the change of the current snapshot? */
bool authority_is_superseded(const struct members *m, const struct snapshot *s);
/* For one of these two reasons, its date does not show that it is newer. */
bool authority_distrusts_date(const struct members *m, const struct snapshot *s);
/* Does it need a quorum of the voters? A minority that has it is then no sign that this node is outdated. */
bool authority_needs_quorum(const struct members *m, const struct snapshot *s);
/* Is its basis outdated, or could a former admin have backdated it? */
bool authority_doubts_basis(const struct members *m, const struct snapshot *s, wall_t wall);
/* Does the waiting snapshot `s` keep its place when `other` arrives? */
bool authority_prefers(const struct members *m, const struct snapshot *s, const struct snapshot *other);
/* Was the reset of `s` signed without knowledge of `ours`, and does it give no reason to undo it? */
bool authority_survives_reset(
	const struct members *m, const struct snapshot *ours, const struct snapshot *s, wall_t wall);

/* ---- what a peer shows to a restored node, which may be unable to accept it ---- */

enum authority_sender { AUTHORITY_NON_MEMBER, AUTHORITY_BOOTSTRAP, AUTHORITY_MEMBER };

/* The order of snapshot_stamp_cmp() without its tie-break by hash, which a stored claim lacks. */
bool authority_is_later(struct snapshot_stamp a, struct snapshot_stamp b);
/* Returns the stamp that the cluster has reached according to `s`, or zero if `s` is no evidence. The stamp has no date
 * if this node lacks the system key, and therefore relies on the sender alone. */
struct snapshot_stamp authority_weigh_claim(
	const struct members *m, const char *cluster_id, const struct snapshot *s, enum authority_sender sender);

/* ---- asking the other members ---- */

struct snapshot_sources {
	const struct membership_conn *conns; /* all open connections */
	size_t count;
	size_t dials; /* in progress */
	size_t known; /* the other peers and bootstrap addresses that this node knows */
};

/* Removes from `m` the snapshot that may now be accepted, and passes its ownership to the caller. Returns NULL if there
 * is none. For a first snapshot, it also sets `m->single_source`. `time_is_up` means that a joining node no longer
 * waits for slow sources. */
struct judged *authority_take(struct members *m, const struct snapshot_sources *from, bool time_is_up, mono_t now);

#endif
