/* SPDX-License-Identifier: Apache-2.0 */
/* invitations.h: the driver of proto/messages/contact_invite.h. It stores this node's invitations, answers contact
 * requests, and sends this node's own requests.
 *
 * A node that has not invited anyone does not serve the protocol, stores nothing and arms no timer. */
#ifndef P2POS_MESSAGES_INVITATIONS_H
#define P2POS_MESSAGES_INVITATIONS_H

#include "daemon/messages/contacts.h"

struct invitations;

struct invitations_opts {
	/* All pointers are borrowed. invitations_free() uses only `loop` and `streams`. */
	struct loop *loop;
	struct streams *streams;
	struct identify_service *identify;
	const struct core *core;
	struct contacts *contacts;
	struct msgdb *msgdb;
	void *arg;
	/* Whether a user who types `name` already means another node. */
	bool (*is_name_taken)(void *arg, const char *name);
	/* The node has stopped taking requests. */
	void (*on_closed)(void *arg);
};

struct invitations *invitations_new(const struct invitations_opts *o);
/* Call it after msgdb_free(). Accepts NULL. */
void invitations_free(struct invitations *v);

/* Writes an unused name that is based on the one in the waiting request of `peer`, or "" if there is none. */
void invitations_propose_name(const struct invitations *v, const struct peer_id *peer, char ret[NODE_NAME_SIZE]);

/* Returns NULL while the node takes no requests, and if `v` is NULL. */
const struct contact_invites *invitations_get(const struct invitations *v);

/* Fills in the secret. Returns P2P_ERR_FULL, or returns 0 and calls `fn` when the invitation is on disk. */
int invitations_create(struct invitations *v, struct contact_invite *invite, msgdb_fn *fn, void *arg);
/* Revokes all invitations and discards the waiting requests. */
void invitations_revoke(struct invitations *v, msgdb_fn *fn, void *arg);

/* Discards the request of a peer that was added or blocked. */
void invitations_on_contact(struct invitations *v, const struct peer_id *peer);
/* Sends a request to a contact that has invited this node, or that takes requests and does not know this node. */
void invitations_on_identify(struct invitations *v, const struct identify_news *news);

#endif
