/* SPDX-License-Identifier: Apache-2.0 */
/* voters.h: how the voter set follows the membership. Private to proto/lease.
 *
 * Voter sets form a chain. Each link is decided by single-decree Paxos among the voters of the previous link. Any
 * voter or voting member whose snapshot differs from the voter set proposes the next link, in rounds. Non-voting members
 * take no part, so "the members" are the voting ones here.
 *
 *   POLL     are a quorum of the present voters and a quorum of the members ready?
 *   PREPARE  Paxos phase 1; the members also show that they can write to their disks
 *   ACCEPT   Paxos phase 2
 *   FETCH    announces the new link, which makes the previous voters stop voting, and copies their promises
 *            and stored values
 *
 * A node without voter state also uses POLL to learn the chain. Nothing is sent while the voters are the members.
 *
 * voters.c holds the state and answers requests. rounds.c sends them, and proposer.c acts on the replies. */
#ifndef P2POS_LEASE_VOTERS_H
#define P2POS_LEASE_VOTERS_H

#include "proto/lease/leases.h"
#include "proto/p2pos/quorum.h"

/* Later replies do not count. This is well below LEASE_TERM_MS, so a voter that lost its disk has no part in any round
 * when its wait ends. */
#define VOTERS_ROUND_MS 3000

enum peer_outcome {
	PEER_PENDING,
	PEER_FAILED,
	PEER_REPLIED,
	PEER_FOREIGN, /* it refuses the protocol: a Go node, or it does not know this node as a member */
};

/* One peer in a round, with the parts of its reply that are needed later. */
struct round_peer {
	struct peer_id id;
	uint64_t request_id;
	enum peer_outcome outcome;
	enum voter_standing standing;
	uint64_t epoch, imported, ballot;
	bool is_ok, is_ready, is_recovered, is_stored, is_settled, has_same_list;
	uint64_t values_epoch;
	bool gave_values, has_amnesia, is_copy_blocked;
	/* Its table, while this node has to import. */
	struct lease_export *exports; /* owned */
	size_t export_count;
	mono_t exported_at;
};

struct round {
	enum voters_kind kind; /* VOTERS_STATE: no round is running */
	uint64_t epoch;        /* in which it began */
	mono_t began, ends;
	bool is_complete; /* every relevant peer was asked, not a sample */
	bool is_contested; /* the replies suffice for the import, which waits for further ones */
	size_t peer_count;
	struct round_peer *peers; /* owned */

	uint64_t ballot;
	/* The value with the highest accepted ballot in the replies; in an ACCEPT round, the proposal. */
	uint64_t accepted_ballot;
	struct voter_config value;
	bool drops_agreement; /* there are too many members for an agreed voter set */
};

/* ---- voters.c ---- */

struct voters *voters_new(void);
/* Call it after the promises and the values have been loaded. */
void voters_load(struct leases *l, const struct leases_opts *o, mono_t now);
void voters_free(struct leases *l);
void voters_handle_list(struct leases *l, bool members_changed, mono_t now);
void voters_handle_request(struct leases *l, uint64_t ref, const struct peer_id *from, struct bytes text, mono_t now);
void voters_handle_stored(struct leases *l, uint64_t id, bool ok, mono_t now);
void voters_tick(struct leases *l, wall_t wall, mono_t now);
mono_t voters_deadline(const struct leases *l);

bool voters_are_agreed(const struct leases *l);
/* Is the agreed voter set equal to the voting members? */
bool voters_are_members(const struct leases *l);
/* Could members of an unsupported release grant a lease without any quorum of the agreed voters? */
bool voters_can_be_bypassed(const struct leases *l);
/* Is the peer a voting member or a present voter? A removed or demoted member has no say once the next voter set has
 * taken over (L-19). */
bool voters_trust(const struct leases *l, const struct peer_id *peer);
bool voters_must_import(const struct leases *l);
bool voters_can_vote(const struct leases *l);
bool voters_are_suspended(const struct leases *l);

/* May this node vote on the request? Returns LEASE_YES or the refusal. */
enum lease_vote voters_check_request(
	struct leases *l, const struct peer_id *from, const struct lease_ask *a, mono_t now, int64_t *ret_left_ms);

/* Takes over a newer configuration that `m` carries, and notes one that it only mentions. */
void voters_learn(struct leases *l, const struct peer_id *from, const struct voters_message *m, mono_t now);
/* The peer has a different epoch, so one of the two is behind. */
void voters_suspect_lag(struct leases *l, const struct peer_id *peer, mono_t now);
/* A peer has reported its highest token, which shows whether the cluster uses leases. */
void voters_note_token(struct leases *l, uint64_t highest_token);
/* Has the record written again. It includes the token floor and the state of the copy of the values. */
void voters_mark_changed(struct leases *l);

/* ---- status.c ---- */

const struct voter_config *voters_get_config(const struct leases *l);
/* The import and the copy of the values read the replies to a FETCH. */
const struct round *voters_get_round(const struct leases *l);
enum voter_standing voters_get_standing(const struct leases *l);
uint64_t voters_get_imported_epoch(const struct leases *l);
mono_t voters_get_adoption_time(const struct leases *l);
/* Has this node kept its state, or learned the chain again after losing it (L-10)? */
bool voters_are_known(const struct leases *l);
/* Have all members answered without a link, although there may be voters (L-22)? Only a reset ends that. */
bool voters_are_unknown_to_all(const struct leases *l);
bool voters_may_be_reset(const struct leases *l);
bool voters_have_heard_of_leases(const struct leases *l);

/* ---- rounds.c ---- */

void round_handle_reply(struct leases *l, uint64_t id, int err, struct bytes text, mono_t now);
/* Returns false if `id` is not a version probe of the present round. */
typedef bool reply_test(const struct round *r, const struct round_peer *p);
/* Counts those of `ids` that have replied, not from a later epoch, and pass the test. */
struct quorum round_count(const struct round *r, const struct peer_id *ids, size_t count, reply_test *test);
bool round_is_over(const struct round *r, mono_t now);

/* ---- founding.c ---- */

void founding_note_own_list(struct leases *l, mono_t now);
/* Does this node know of no voter set, and have evidence that the cluster has none? */
bool founding_is_pending(const struct leases *l);

/* ---- proposer.c ---- */

/* Something has changed that may let the next round succeed. */
void proposer_wake(struct leases *l, mono_t now);
/* Permits a reset if the present change cannot complete otherwise (L-11). */
void proposer_permit_reset(struct leases *l, mono_t now);

#endif
