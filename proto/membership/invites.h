/* SPDX-License-Identifier: Apache-2.0 */
/* invites.h: the invitations that a member knows, and the join requests that use them (features.md N-07).
 *
 * An invitation is self-certifying, so members need no prior agreement. The member that a joining node contacts
 * validates the invitation and forwards it to the others. A member's knowledge of uses and revocations only grows. A
 * member that knows more than the sender of an invitation sends its own version immediately.
 *
 * A request is pending until its peer appears in a snapshot. It then stays admitted, also after the peer's removal, so
 * an invitation admits each peer at most once. An invitation is kept while one of its admitted peers is a member.
 *
 * Events are passed in together with the current snapshot. invites_next() returns what to store and what to send. */
#ifndef P2POS_MEMBERSHIP_INVITES_H
#define P2POS_MEMBERSHIP_INVITES_H

#include "proto/p2pos/invite.h"
#include "proto/p2pos/snapshot.h"

#define INVITES_MAX          64          /* open invitations; a further one is refused */
#define INVITES_STORED_MAX   512         /* all invitations; beyond it, a closed one is evicted */
#define INVITES_PENDING_MAX  256         /* requests that await approval; further ones are refused */
#define INVITES_REQUESTS_MAX 4096        /* all requests; beyond it, a closed invitation forgets its non-members */
#define INVITES_EXTRA        4           /* requests beyond the allowed uses, which reveal a stolen invitation */
#define INVITES_KEPT_SEC     (7 * 86400) /* after expiry, so that earlier requests can still be approved */
#define INVITES_WARN_SEC     (30 * 86400) /* the earliest warning of an expiry */
#define INVITES_CLOCK_SEC    300         /* the allowed clock error of a joining node */

/* The response to a joining node. */
#define INVITES_VERDICTS(X)                                                                                            \
	X(TAKEN, "taken", "the invitation is valid, and the join request awaits approval by an admin")                \
	X(EXPIRED, "expired", "the invitation has expired")                                                           \
	X(USED_UP, "used_up", "the invitation has no uses left")                                                      \
	X(REVOKED, "revoked", "the invitation was revoked")                                                           \
	X(FOREIGN, "foreign", "the invitation is for another cluster")                                                \
	X(FORGED, "forged", "the invitation was not issued for this node by a member of this cluster")                \
	X(CLOCK, "clock", "this host's clock was off by more than 5 minutes when it joined")                          \
	X(SYSTEM_KEY, "system_key", "the cluster has a new system key, which this node does not trust")               \
	X(CROWDED, "crowded", "too many join requests with invitations are pending")

enum invites_verdict {
#define X(id, name, text) INVITES_##id,
	INVITES_VERDICTS(X)
#undef X
	INVITES_VERDICT_COUNT
};
const char *invites_verdict_name(enum invites_verdict v);
const char *invites_verdict_text(enum invites_verdict v);
/* Returns INVITES_VERDICT_COUNT for an unknown name. */
enum invites_verdict invites_verdict_of(struct bytes name);

struct invites;

struct invites *invites_new(const char *cluster_id);
void invites_free(struct invites *b);

/* Restores a stored invitation. It is not stored again. */
void invites_load(struct invites *b, const struct invite *i, wall_t now);

/* Reports a new snapshot. An added member has used its invitation, and the invitations of a removed member become
 * invalid. Returns true if snapshots may have been missed since the last call. */
bool invites_set_membership(struct invites *b, const struct snapshot *held, wall_t now);

/* A missed snapshot may have admitted a peer that has been removed since. The owner therefore marks the table as
 * syncing until it has merged those of other members. Meanwhile, no request counts as pending. */
void invites_set_syncing(struct invites *b, bool is_syncing);
bool invites_is_syncing(const struct invites *b);

/* Returns whether request `k` of invitation `i` may be approved. */
bool invites_is_pending(const struct invites *b, const struct invite *i, size_t k);

/* Two tables with the same invitations, revocations, requests and admissions have the same digest. */
uint64_t invites_digest(const struct invites *b);

/* `guest` presents its invitation, which contains its own join request. */
enum invites_verdict invites_add_request(struct invites *b, const struct invite *i, const struct peer_id *guest,
	const struct snapshot *held, wall_t now);

/* Merges what another member knows about an invitation. Invalid parts are ignored. */
void invites_merge(struct invites *b, const struct invite *i, const struct snapshot *held, wall_t now);

/* Adds an invitation that this node has just signed. Returns 0 or P2P_ERR_FULL. */
int invites_add(struct invites *b, const struct invite *i, wall_t now);

/* Returns false if it was already revoked. */
bool invites_revoke(struct invites *b, const struct invite *i);

/* Returns invitation `i`, in no particular order, or NULL past the end. It is borrowed until the table changes. */
const struct invite *invites_at(const struct invites *b, size_t i);

/* Returns the invitation with which `peer` asks to join. Returns NULL if it has no pending request.
 * `ret_name` may be NULL; it receives the name that the peer states, or "". */
const struct invite *invites_of(const struct invites *b, const struct peer_id *peer, const char **ret_name);
/* The one whose tags it gets. Any member can create an invitation, so only those of voters count. */
const struct invite *invites_find_grant(
	const struct invites *b, const struct peer_id *peer, const struct snapshot *held);

/* Returns whether the peer asks to join with an invitation for non-voting members. A request with a voting invitation
 * overrides that only after the other invitation has been revoked. */
bool invites_is_non_voting(const struct invites *b, const struct peer_id *peer);

/* Returns the invitation with which `peer` was admitted, or NULL. Of several, it is the one that the peer used last.
 * `ret_at` may be NULL; it receives the time of that join request. */
const struct invite *invites_find_admission(const struct invites *b, const struct peer_id *peer, wall_t *ret_at);

/* The number of members that have joined with it. */
unsigned invites_used(const struct invite *i);

enum invites_state { INVITES_OPEN, INVITES_IS_USED_UP, INVITES_IS_EXPIRED, INVITES_IS_REVOKED };
enum invites_state invites_state(const struct invite *i, wall_t now);
const char *invites_state_name(enum invites_state s); /* "open", "used_up", "expired", "revoked" */
/* Returns whether it is open, but has less than a third of its lifetime and less than INVITES_WARN_SEC left. */
bool invites_is_expiring(const struct invite *i, wall_t now);

/* A change that comes from a joining node or an operator is sent to all connected members. One that comes from a member
 * is forwarded to a few, in case they are not connected to that member. */
enum invites_fanout { INVITES_NONE, INVITES_FEW, INVITES_ALL };

/* The next action. invites_next() returns false if there is none. */
struct invites_action {
	char id[INVITE_ID_SIZE];
	const struct invite *invite; /* to store; NULL: delete the one with this id. Borrowed as above */
	enum invites_fanout tell;     /* to how many members it is sent */
	size_t first_new;            /* the requests before this index have been returned before */
};
bool invites_next(struct invites *b, wall_t now, struct invites_action *ret);

#endif
