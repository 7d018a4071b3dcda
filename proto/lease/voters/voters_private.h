/* SPDX-License-Identifier: Apache-2.0 */
/* voters_private.h: the state behind voters.h. */
#ifndef P2POS_LEASE_VOTERS_PRIVATE_H
#define P2POS_LEASE_VOTERS_PRIVATE_H

#include "proto/lease/internal.h"

#define VOTERS_DEFERRED_MAX 256 /* replies that wait for the disk; the next request is answered with "not ok" */

struct deferred_reply {
	uint64_t ref, revision;
	struct buf text;
};

struct voters {
	/* The record on disk. */
	enum voter_standing standing;
	struct voter_config config;
	uint64_t imported;
	uint64_t promised_ballot, accepted_ballot;
	struct voter_config accepted;
	bool is_forced;
	bool is_founder; /* a quorum of the first membership knew no link, and this node still waits for the others */

	/* Every change of the record raises `revision`. */
	uint64_t revision, storing_revision, stored_revision;
	uint64_t store_id;
	mono_t store_retry_at;
	size_t deferred_count;
	struct deferred_reply deferred[VOTERS_DEFERRED_MAX];

	bool is_unused_key; /* the key had never voted when this process started */
	bool is_recovered;  /* LOST, and the chain is known; only the wait is left */
	bool is_suspended;  /* LOST, and it must not recover; see leases_suspend() */
	bool is_importing;  /* the promises have been fetched and are being written */
	bool is_blocked;    /* in the last poll, no quorum of the present voters could take part */
	bool is_stranded;   /* in the last poll, a quorum of the members knew of no voter set at all */
	bool are_unknown;   /* all members have answered it, and only removed servers could know the voters */
	bool has_own_list;  /* an operator gave it the membership when it had none, and that may be the first */
	bool has_seen_lost_link; /* a non-voting member has shown that the members are the voters */
	size_t too_old_count; /* voting members of the snapshot */
	bool has_foreign_member; /* in the last poll, a voting member spoke no lease protocol */
	bool are_all_lost;       /* in the last poll, every voting member had lost its state */
	bool is_quorum_lost;     /* likewise for a quorum of the voters of the link */
	mono_t forced_at, adopted_at;
	mono_t contest_ends; /* the import waits for further replies until then (L-21); MONO_ZERO = it has not waited */
	struct peer_id informer; /* the last peer that showed a different epoch; it is asked first */
	bool may_be_behind;
	bool is_replaced;         /* a voter has shown that it no longer needs this node; see handover.c */
	size_t offline_at_leave;  /* members that were offline when this node asked to leave */
	bool is_dispensable;      /* the voters that its removal left were a quorum */
	bool has_heard_of_leases; /* a lease request or a token has arrived; only problems.c reads this */

	struct round round;
	mono_t next_round;
	unsigned attempts; /* rounds since the last progress */
	uint64_t highest_ballot;
};

/* ---- voters.c ---- */

/* May this node learn a newer link from the peer? */
bool voters_may_inform(const struct leases *l, const struct peer_id *peer);
/* Fills in the longest term and the highest token. */
void voters_describe_leases(const struct leases *l, struct voters_message *m, mono_t now);
void voters_adopt(struct leases *l, const struct voter_config *c, mono_t now);
/* Ends the NEW or LOST standing of a node that has found no agreed voter set. */
void voters_assume_unagreed(struct leases *l, mono_t now);
/* Returns to the state of a node that has lost its database. */
void voters_forget_chain(struct leases *l, mono_t now);

/* ---- rounds.c ---- */

void round_start(struct leases *l, enum voters_kind kind, bool is_complete, mono_t now);
void round_stop(struct leases *l);
bool round_has_state(const struct round *r, const struct round_peer *p);
bool round_has_lost_state(const struct round *r, const struct round_peer *p);
/* Returns a voting member with this outcome, or NULL. */
const struct round_peer *round_find_outcome(const struct leases *l, enum peer_outcome outcome);

/* ---- founding.c ---- */

void founding_note_members(struct leases *l);
void founding_note_poll(struct leases *l);
void founding_note_recovery(struct leases *l);
/* Is it a voter of its link, and has yet to recover? */
bool founding_has_unchecked_link(const struct leases *l);
/* Could a quorum have decided the next link, and forgotten that? Its voters may be non-voting members by now. */
bool founding_may_have_successor(const struct leases *l);
/* Have all non-voting members answered the poll without a later link? */
bool founding_rules_out_successor(const struct leases *l);
/* Does the link stem from backups alone? The non-voting members may then know a later one. */
bool founding_has_restored_link(const struct leases *l);
/* Must the non-voting members answer before this node concludes that there is no voter set? */
bool founding_needs_non_voting(const struct leases *l);
/* After a poll: could there be voters of which no voting member knows? */
bool founding_may_miss_voters(const struct leases *l);

/* ---- proposer.c ---- */

/* Starts the round that is due, and acts on the replies of the running one. */
void proposer_tick(struct leases *l, wall_t wall, mono_t now);
bool proposer_has_work(const struct leases *l);

/* ---- handover.c ---- */

void handover_note_members(struct leases *l);
void handover_note_reply(struct leases *l, const struct round_peer *p);
/* The peer does not offer the lease protocols to this node. */
void handover_note_refusal(struct leases *l, const struct round_peer *p);

#endif
