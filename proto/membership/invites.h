/* SPDX-License-Identifier: Apache-2.0 */
/* invites.h: the invitations that a member knows, and who came by them (features.md N-07). Pure.
 *
 * An invitation proves itself, so members need not agree on anything beforehand: the one that meets a newcomer
 * judges it and tells the others, and what they know only grows. Of revocations and of uses a member knows what it
 * was told; whoever knows more tells it as soon as it hears of the invitation.
 *
 * Facts go in with the list in force; invites_next() says what is to be stored and told to the members. */
#ifndef P2POS_MEMBERSHIP_INVITES_H
#define P2POS_MEMBERSHIP_INVITES_H

#include "proto/p2pos/invite.h"
#include "proto/p2pos/snapshot.h"

#define INVITES_MAX        64        /* beyond it the one that ended first makes room; if none has, the next is refused */
#define INVITES_REQUESTS_MAX 256       /* of all together; beyond it newcomers are refused */
#define INVITES_EXTRA      4         /* who may ask beyond the uses, so that a stolen invitation is seen */
#define INVITES_KEPT_SEC   (7 * 86400) /* after its end: who came in time can still be let in */
#define INVITES_CLOCK_SEC  300       /* a newcomer's clock may be off by this much */

/* What a newcomer is told. */
#define INVITES_VERDICTS(X)                                                                                            \
	X(TAKEN, "taken", "the invitation is valid, and the join request awaits approval by an admin")                \
	X(EXPIRED, "expired", "the invitation has expired")                                                           \
	X(USED_UP, "used_up", "the invitation has no uses left")                                                      \
	X(REVOKED, "revoked", "the invitation was revoked")                                                           \
	X(FOREIGN, "foreign", "the invitation is for another cluster")                                                \
	X(FORGED, "forged", "the invitation was not issued for this node by a member of this cluster")                \
	X(CLOCK, "clock", "this host's clock was off by more than 5 minutes when it joined")                          \
	X(CROWDED, "crowded", "too many join requests with invitations are pending")

enum invites_verdict {
#define X(id, name, text) INVITES_##id,
	INVITES_VERDICTS(X)
#undef X
	INVITES_VERDICT_COUNT
};
const char *invites_verdict_name(enum invites_verdict v);
const char *invites_verdict_text(enum invites_verdict v);
/* INVITES_VERDICT_COUNT for a word that is none. */
enum invites_verdict invites_verdict_of(struct bytes name);

struct invites;

struct invites *invites_new(const char *cluster_id);
void invites_free(struct invites *b);

/* One that was stored; not to be stored again. */
void invites_load(struct invites *b, const struct invite *i, wall_t now);

/* Another list is in force: who was let in has used its invitation, and who was put out invites nobody. */
void invites_set_membership(struct invites *b, const struct snapshot *held, wall_t now);

/* `guest` shows its invitation, with its own knock. */
enum invites_verdict invites_add_request(struct invites *b, const struct invite *i, const struct peer_id *guest,
	const struct snapshot *held, wall_t now);

/* A member tells what it knows. Whatever does not hold is left out. */
void invites_merge(struct invites *b, const struct invite *i, const struct snapshot *held, wall_t now);

/* One that this node signed just now. P2P_ERR_FULL. */
int invites_add(struct invites *b, const struct invite *i, wall_t now);

/* False when it was revoked already. */
bool invites_revoke(struct invites *b, const struct invite *i);

/* The i-th, in no order; NULL past the end. Borrowed until the next call that takes a non-const book. */
const struct invite *invites_at(const struct invites *b, size_t i);

/* By whose invitation does `peer` ask? NULL: by none, by one that was revoked, or it was let in. `ret_name` (may be
 * NULL) is what it calls itself, "" = nothing. */
const struct invite *invites_of(const struct invites *b, const struct peer_id *peer, const char **ret_name);

/* How many came in by it. */
unsigned invites_used(const struct invite *i);

enum invites_state { INVITES_OPEN, INVITES_IS_USED_UP, INVITES_IS_EXPIRED, INVITES_IS_REVOKED };
enum invites_state invites_state(const struct invite *i, wall_t now);
const char *invites_state_name(enum invites_state s); /* "open", "used_up", "expired", "revoked" */

/* Whoever learns something from a newcomer or its operator tells all members that it is connected to; whoever
 * hears it from a member a few of them, in case those are not connected to the first. */
enum invites_fanout { INVITES_NOBODY, INVITES_FEW, INVITES_ALL };

/* What is to be done; false when nothing is. */
struct invites_action {
	char id[INVITE_ID_SIZE];
	const struct invite *invite; /* store it; NULL: forget the one with that id. Borrowed as above */
	enum invites_fanout tell;     /* and tell so many members */
	struct peer_id newcomer;     /* who came by it just now; none if nobody did */
};
bool invites_next(struct invites *b, wall_t now, struct invites_action *ret);

#endif
