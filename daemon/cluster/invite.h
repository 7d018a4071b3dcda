/* SPDX-License-Identifier: Apache-2.0 */
/* invite.h: the driver of proto/membership/invites.h (features.md N-07). Joining nodes present their invitations, and
 * members exchange what they know about them, and about all join requests (proto/membership/join_requests.h).
 *
 * A node that is not a member yet has a file from `p2posctl join` with its invitation and its join request. It presents
 * that to every peer to which it connects. */
#ifndef P2POS_CLUSTER_INVITE_H
#define P2POS_CLUSTER_INVITE_H

#include "daemon/net/identify.h"
#include "daemon/net/streams.h"
#include "daemon/net/swarm.h"
#include "daemon/store/store.h"
#include "proto/cluster/core.h"
#include "proto/membership/invites.h"

#define INVITE_FILE "invitation.json" /* in the data directory */

struct invite_drive;

struct invite_opts {
	struct loop *loop; /* all borrowed; all outlive the driver */
	struct core *core;
	struct swarm *swarm;
	struct streams *streams;
	struct identify_service *identify;
	struct store *store;
	const char *cluster_id;
	const char *dir;   /* the data directory */
	struct bytes kept; /* of store_start; borrowed for the call */
	void *arg;
	/* A peer has asked to join with an invitation, or through another member. */
	void (*on_newcomer)(void *arg, const struct peer_id *peer);
};

/* Serves /p2pos/invite/1.0.0. */
struct invite_drive *invite_drive_new(const struct invite_opts *o);
/* Call it before streams_free(). Accepts NULL. */
void invite_drive_free(struct invite_drive *d);

/* Reports a decision of the core. The driver needs new memberships and new members' connections. */
void invite_drive_notify(struct invite_drive *d, const struct core_decision *x);
/* Reports the result of identify. */
void invite_drive_note_identify(struct invite_drive *d, const struct identify_news *news);
/* Repeats the join request of a non-member, whose name, system keys or invitation may have changed. */
void invite_drive_present_again(struct invite_drive *d);
/* Sends changed join requests to the members soon. Call it when a connection has closed. */
void invite_drive_review_requests(struct invite_drive *d);

/* The known invitations, for reading. */
const struct invites *invite_drive_table(const struct invite_drive *d);
/* Returns whether a non-member gets a vote if it is added without a role. A pending invitation decides, and then the
 * role that the peer had last. */
bool invite_drive_is_voting(const struct invite_drive *d, const struct peer_id *peer);
/* These call invites_add() and invites_revoke() with the current time. */
int invite_drive_make(struct invite_drive *d, const struct invite *i);
bool invite_drive_revoke(struct invite_drive *d, const struct invite *i);
/* Sends the invitation to the connected voters. `on_done` says whether a quorum has it, and may run at once. */
void invite_drive_confirm(
	struct invite_drive *d, const struct invite *i, void (*on_done)(void *arg, bool is_confirmed), void *arg);

/* The invitation with which this node asks to join. */
struct invite_own {
	char id[INVITE_ID_SIZE];      /* "" = none */
	enum invites_verdict verdict; /* INVITES_VERDICT_COUNT: no member has answered yet */
	struct peer_id by;            /* the member that gave the verdict */
};
/* Returns the last verdict, and presents the invitation again so that the next call has a fresh one. */
void invite_drive_poll_own(struct invite_drive *d, struct invite_own *ret);
/* Returns whether the last verdict is INVITES_SYSTEM_KEY. */
bool invite_drive_lacks_key(const struct invite_drive *d);

#endif
