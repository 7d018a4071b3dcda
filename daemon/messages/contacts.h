/* SPDX-License-Identifier: Apache-2.0 */
/* contacts.h: the contacts of this node (proto/messages/contact.h). All of them are kept in memory and stored in
 * messages.db.
 *
 * The node stays connected to the most recently active contacts, so that it knows whether they are online. Any other
 * contact is dialled while messages wait for it. Failed dials are repeated with the backoff of contact_retry_ms().
 *
 * The participants of groups (groups.h) are dialled in the same way, by a second table that is not stored. */
#ifndef P2POS_MESSAGES_CONTACTS_H
#define P2POS_MESSAGES_CONTACTS_H

#include "daemon/net/dialer.h"
#include "daemon/store/msgdb.h"
#include "proto/cluster/core.h"
#include "proto/messages/contact_invite.h"

#define CONTACTS_MAX           10000 /* including removed ones that keep their name; then P2P_ERR_FULL */
#define CONTACTS_DIALS_MAX     4     /* at once, to leave the dialer room for members; others wait for their turn */
#define CONTACTS_WATCHED_MAX   64    /* kept connected; the least recently active one is replaced */
#define CONTACTS_PARTICIPANTS_WATCHED_MAX 32    /* the same for the participants of groups */
#define CONTACTS_RELAYS_MAX               2 /* of this node's own relays, through which a contact is dialled as well */
#define CONTACTS_HINTS_MAX     4     /* unverified addresses of one contact; the oldest is replaced */
#define CONTACTS_REDIAL_MS_MIN 5000  /* a new message shortens a longer backoff to this */

struct contacts;

struct contacts_opts {
	/* All pointers are borrowed and must outlive the contacts, except `msgdb`, which contacts_free() does not
	 * use. */
	struct loop *loop;
	struct swarm *swarm;
	struct dialer *dialer;
	const struct core *core;
	struct msgdb *msgdb;
	bool is_for_participants; /* nothing is stored, and contacts_name() puts a ~ before each name */
	void *arg;
	/* Called when the result of contacts_get_status() for `peer` has changed. */
	void (*on_changed)(void *arg, const struct peer_id *peer);
	/* Takes the place of on_changed in the table of participants. */
	void (*on_participant_changed)(void *arg, const struct peer_id *peer);
	/* The stored contacts have been read. */
	void (*on_loaded)(void *arg);
	/* Writes the addresses of this node's relays, each ending in /p2p/ID, and returns their number. */
	size_t (*list_relays)(void *arg, struct maddr ret[CONTACTS_RELAYS_MAX]);
	/* Called when a dial has failed, so that discovery can look for another address. */
	void (*on_lost)(void *arg, const struct peer_id *peer);
};

struct contacts *contacts_new(const struct contacts_opts *o);
/* Ends the running dials and starts no more, because the node is shutting down. */
void contacts_stop(struct contacts *c);
/* Call it after msgdb_free(). Accepts NULL. */
void contacts_free(struct contacts *c);

enum contact_status { CONTACTS_UNKNOWN, CONTACTS_KNOWN, CONTACTS_BLOCKED };
enum contact_status contacts_get_status(const struct contacts *c, const struct peer_id *peer);

/* These return NULL if there is no such contact, and also find removed ones. The result is valid until a contact
 * changes. */
const struct contact *contacts_get(const struct contacts *c, const struct peer_id *peer);
const struct contact *contacts_find_by_name(const struct contacts *c, struct bytes name);
/* Iterates in the order of names, with unnamed contacts last. Returns NULL past the end. */
const struct contact *contacts_at(const struct contacts *c, size_t i);
/* Returns the name, or NULL if the peer is not a contact or has no name. */
const char *contacts_name(const struct contacts *c, const struct peer_id *peer);
/* Returns the error of the last dial, or 0 if it succeeded or there was none. */
int contacts_error(const struct contacts *c, const struct peer_id *peer);
/* The contact's last answer to this node's request. It is not stored, and contacts_put() resets it. */
enum contact_answer contacts_get_answer(const struct contacts *c, const struct peer_id *peer);
void contacts_set_answer(struct contacts *c, const struct peer_id *peer, enum contact_answer answer);

/* Returns true if the node tries to stay connected to `peer`. Only then does a missing connection mean that the
 * contact is offline. */
bool contacts_is_watched(const struct contacts *c, const struct peer_id *peer);
/* Returns true if there is a contact that is neither blocked nor removed. */
bool contacts_has_any(const struct contacts *c);

/* Stores a contact, replacing the one with its peer ID and the one with the ID `before`, which may be the same.
 * Returns P2P_ERR_FULL or P2P_ERR_INVALID, or returns 0 and calls `fn` when it is on disk. */
int contacts_put(struct contacts *c, const struct contact *what, const struct peer_id *before, msgdb_fn *fn, void *arg);
/* Deletes a contact. */
void contacts_drop(struct contacts *c, const struct peer_id *peer, msgdb_fn *fn, void *arg);

/* Report that a message waits for `peer`, that a message was exchanged with it, or that its connection has opened or
 * closed. */
void contacts_on_demand(struct contacts *c, const struct peer_id *peer);
void contacts_on_activity(struct contacts *c, const struct peer_id *peer);
void contacts_on_connection_change(struct contacts *c, const struct peer_id *peer);
/* Stores the addresses that a connected contact has announced. */
void contacts_learn(struct contacts *c, const struct identify_news *news);
/* Tries an address that an unauthenticated source, such as mDNS, has named for `peer`. */
void contacts_add_hint(struct contacts *c, const struct peer_id *peer, const struct maddr *addr);
/* Ends the backoff of the watched contacts, because this node's own connectivity has changed. */
void contacts_retry(struct contacts *c);

#endif
