/* SPDX-License-Identifier: Apache-2.0 */
/* spread.h: the propagation of snapshots: to which peers the current one is pushed, and from which peers one is pulled
 * (p2pos.md 3.1, 3.2, 3.5).
 *
 * The module tracks which snapshot each connected peer has, and queues and limits the transfers. It emits
 * MEMBERSHIP_PULL and MEMBERSHIP_PUSH, and the owner reports each result. It does not validate snapshots. Each
 * connection has at most one pull and one push in progress, and waits in at most one queue:
 *
 *   idle --> pull queued --> pulling --> idle      A pull replaces a queued push, because its result shows whether the
 *   idle --> push queued --> pushing --> idle      push is still needed.
 */
#ifndef P2POS_MEMBERSHIP_SPREAD_H
#define P2POS_MEMBERSHIP_SPREAD_H

#include "proto/base/rng.h"
#include "proto/membership/conn.h"
#include "proto/membership/events.h"
#include "proto/membership/members.h"

#define SPREAD_PUSHES_MAX 16 /* in progress at once; further peers wait in the queue (P-070) */
#define SPREAD_PULLS_MAX  32 /* likewise */
#define SPREAD_SYNC_MAX   32 /* the members that are asked to confirm a snapshot whose admin proof has expired */

/* The fields of both structs are private. */
struct spread {
	const struct members *members;
	struct peer_id self;
	struct rng *rng;
	struct membership_events *events;
	size_t pulls, pushes; /* in progress */
	struct list pulls_wanted, pushes_wanted;
	struct bucket pull_rate;
	uint32_t said_list;               /* heartbeat_list_mark() in this node's newest heartbeat */
	struct snapshot_stamp said_stamp; /* the snapshot of that mark */
};

struct spread_conn {
	uint64_t id;                   /* valid while it is queued */
	struct list transfer;          /* in `pulls_wanted` or `pushes_wanted` */
	struct snapshot_stamp has;     /* if `has_stamp`: the newest snapshot that the peer is known to hold */
	struct snapshot_stamp offered; /* the last one that was pushed to it */
	uint32_t says_list;            /* heartbeat_list_mark() in its last heartbeat; 0 = none */
	bool has_stamp;
	bool has_only_accepted; /* `has` is known only from the answer to a push */
	bool pull_wanted, pulling, pull_done;
	bool push_wanted, pushing;
	bool list_cut; /* the last transfer was interrupted */
	bool lacks_key; /* it could not verify the admin proof of the last push */
	bool shuns;    /* a member that may not count this node as a member */
};

/* The pointers are borrowed and outlive `s`, which owns no memory. */
void spread_init(struct spread *s, const struct members *members, const struct peer_id *self, struct rng *rng,
	struct membership_events *events);
/* Asserts the invariants; for tests. The owner counts the transfers in progress with spread_status(). */
void spread_check(const struct spread *s, size_t pulls, size_t pushes);

/* ---- connections ---- */

/* The peer's protocols are known. Starts the first transfer, if one is needed. */
void spread_met(struct spread *s, const struct membership_conn *l, mono_t now);
/* The connection is closing. Call this before the storage of `l` is released. */
void spread_forget(struct spread *s, struct spread_conn *l);
/* The peer has shown that it holds this snapshot. It is sent the current one if that is newer. */
void spread_knows(struct spread *s, const struct membership_conn *l, const struct snapshot_stamp *stamp);

/* Returns the mark of the current snapshot for a heartbeat that is about to be sent to all members; 0 = none. */
uint32_t spread_say(struct spread *s);
/* The peer's own heartbeat carried this mark; 0 = none. */
void spread_said(struct spread *s, const struct membership_conn *l, uint32_t list);

/* ---- pushing ---- */

/* Pushes the current snapshot, if the peer is or was a member and may lack it. */
void spread_offer(struct spread *s, const struct membership_conn *l);
/* Repeats a push that has failed. The peer may accept the date by now, and need not pull from this node. */
void spread_offer_again(struct spread *s, const struct membership_conn *l);
/* Whether a snapshot that has just been applied came from another member, so that most members will get it from there.
 * If so, the owner sends a heartbeat and calls spread_defer(). Otherwise it offers the snapshot to all members now. */
bool spread_should_defer(const struct spread *s);
void spread_defer(struct spread *s, mono_t now);

enum spread_push_result {
	SPREAD_PUSH_APPLIED,
	SPREAD_PUSH_REFUSED,
	SPREAD_PUSH_FAILED,
};

/* The result of MEMBERSHIP_PUSH: a response, or an error. Call spread_pulls() afterwards. */
enum spread_push_result spread_push_done(struct spread *s, const struct membership_conn *l, struct bytes json, int err);

/* ---- pulling ---- */

void spread_queue_pull(struct spread *s, const struct membership_conn *l);
/* Starts the queued pulls that the limits allow, and sets a timer for the others. */
void spread_pulls(struct spread *s, mono_t now);
/* The result of MEMBERSHIP_PULL. The caller validates the response, then calls spread_pulls(). Returns true if the peer
 * has shown that it does not count this node as a member. */
bool spread_pull_done(struct spread *s, const struct membership_conn *l, int err, mono_t now);

/* Anti-entropy, which repairs lost pushes. The first function schedules the next round, and returns how many members
 * the owner should choose at random for the second, at most SPREAD_SYNC_MAX. Unless `force` is set, a member is not
 * asked if its heartbeat shows that it has the current snapshot. */
size_t spread_begin_sync(struct spread *s, mono_t now);
/* Whether the current snapshot has no signed description here, and the peer holds it with another text. */
bool spread_may_have_description(const struct spread *s, const struct spread_conn *l);
void spread_sync_with(struct spread *s, const struct membership_conn *from, size_t count, bool force);

/* ---- disagreement about the membership ---- */

/* The peer has sent this snapshot. If the peer is a member and that snapshot excludes this node, sets `may_exclude_us`
 * and returns true. */
bool spread_left_out(const struct spread *s, const struct membership_conn *l, const struct snapshot *theirs);
/* The peer has no snapshot. If it is a member that has refused this node's, sets `may_exclude_us` and returns true. */
bool spread_note_empty(const struct spread *s, const struct membership_conn *l);
/* The peer treats this node as a member after all. */
void spread_welcomed(struct spread_conn *l);

/* ---- queries ---- */

struct spread_status {
	const struct snapshot_stamp *has; /* the newest snapshot that the peer is known to hold, or NULL */
	bool is_pull_queued, is_pulling, is_push_queued, is_pushing;
	bool has_answered_pull;
	bool was_interrupted; /* the last transfer ended with a timeout or a closed connection */
	bool lacks_key;       /* it could not verify the last push, and still lacks that snapshot */
	bool may_exclude_us;  /* a member that has refused a pull, or holds a snapshot without this node */
};

struct spread_status spread_status(const struct spread_conn *l);
/* Whether the newest snapshot that the peer is known to hold is the current one. */
bool spread_has_current(const struct spread *s, const struct spread_conn *l);
/* The same, but the peer has sent or announced that snapshot. It also accepts a push from which it takes only the reset. */
bool spread_has_shown_current(const struct spread *s, const struct spread_conn *l);
/* Is this node a member in that snapshot? */
bool spread_is_listed(const struct spread *s, const struct snapshot *in);
size_t spread_count_pulls(const struct spread *s); /* in progress */

#endif
