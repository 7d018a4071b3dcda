/* SPDX-License-Identifier: Apache-2.0 */
/* election.h: elects the node that sends a notification, among those that run the same hook.
 *
 * The election needs no lease, because a lost quorum must be reported too. Each notifier publishes a claim for every
 * incident in its timeline (proto/p2pos/claims.h), waits for the others to do the same, and collects their claims. The
 * lowest peer id sends, voters first, and the others wait until its claim says "sent". The new holder of a service and
 * the node that ran a job send at once, before the others have finished waiting.
 *
 * Invariant: a notifier gives up an incident only when some node has sent it. A node without the hook, or of an older
 * release, has no claims. A hook that fails withdraws its claim, and the claims of a dead notifier expire. A node that
 * cannot be reached causes a second notification, and never a lost one.
 *
 * The caller repeats: election_update(), publish election_make_claims(), then do what election_next() returns. */
#ifndef P2POS_DIAGNOSE_ELECTION_H
#define P2POS_DIAGNOSE_ELECTION_H

#include "proto/diagnose/incident.h"

#define ELECTION_POLL_MS      1000   /* between collections while another node has the turn */
#define ELECTION_WAIT_MS_MAX  120000 /* after this time, a node sends whatever the others claim */
#define ELECTION_RETRY_MS     2000   /* after a failure of the hook; doubles up to the next */
#define ELECTION_RETRY_MS_MAX 60000
#define ELECTION_SINGLES_MAX  3 /* more incidents of one kind at once are combined, if their rule allows it */

struct election;

/* `done` is from election_make_done() of an earlier run, or NULL. A state file of a release without claims lists only
 * some kinds of incident, so the others are ignored if they happened before `claims_since`. */
struct election *election_new(const json_t *done, wall_t claims_since);
void election_free(struct election *e);

/* Takes the incidents from the timeline, and forgets those that it no longer contains. */
void election_update(struct election *e, const struct incident_source *s, mono_t now);
/* These return new objects: the CLAIMS of this node, and the finished incidents for the state file. */
json_t *election_make_claims(const struct election *e);
json_t *election_make_done(const struct election *e);

enum election_step {
	ELECTION_IDLE,            /* until election_deadline(), or until the timeline changes */
	ELECTION_SEND,            /* run the hook for election_make_notice(), then call election_take_result() */
	ELECTION_COLLECT_CLAIMS,  /* call election_take_claims() */
	ELECTION_COLLECT_HISTORY, /* call election_take_history() */
};
enum election_step election_next(const struct election *e, mono_t now);
mono_t election_deadline(const struct election *e);

/* `nodes` is from notify.claims, or NULL if that call has failed. */
void election_take_claims(struct election *e, const json_t *nodes, mono_t now);
/* `nodes` is from status.nodes with events, or NULL if that call has failed. */
void election_take_history(struct election *e, const json_t *nodes, mono_t now);

/* Returns a new array with the EVENTs of the next notification, which all have the kind `ret_kind`. */
json_t *election_make_notice(const struct election *e, enum incident_kind *ret_kind);
void election_take_result(struct election *e, bool is_sent, mono_t now);

#endif
