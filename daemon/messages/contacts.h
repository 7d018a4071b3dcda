/* SPDX-License-Identifier: Apache-2.0 */
/* contacts.h: the contacts of this node (proto/messages/contact.h): all of them in memory, each on the disk in
 * messages.db, and a way to those for whom something waits.
 *
 * The node stays connected to the most recently active contacts, so that it knows whether they are online. Any other
 * contact is dialled while messages wait for it. Failed dials are repeated with the backoff of contact_retry_ms(). */
#ifndef P2POS_MESSAGES_CONTACTS_H
#define P2POS_MESSAGES_CONTACTS_H

#include "daemon/net/dialer.h"
#include "daemon/store/msgdb.h"
#include "proto/cluster/core.h"
#include "proto/messages/contact.h"

#define CONTACTS_MAX          10000 /* removed ones whose name is kept among them; then P2P_ERR_FULL */
#define CONTACTS_DIALS_MAX    4     /* at once, to leave the dialer room for members; others wait for their turn */
#define CONTACTS_WATCHED_MAX  64    /* kept connected; the least recently active one is replaced */
#define CONTACTS_HINTS_MAX    4     /* unverified addresses of one contact; the oldest is replaced */
#define CONTACTS_REDIAL_MS_MIN 5000  /* a new message shortens a longer backoff to this */

struct contacts;

struct contacts_opts {
	struct loop *loop; /* all borrowed; all outlive it, but letters, of which nothing is asked at the end */
	struct swarm *swarm;
	struct dialer *dialer;
	const struct core *core;
	struct msgdb *msgdb;
	void *arg;
	/* What contacts_get_status() says of `peer` has changed. */
	void (*on_changed)(void *arg, const struct peer_id *peer);
	/* The stored contacts have been read. */
	void (*on_loaded)(void *arg);
	/* It was dialled in vain: somebody else may know where it is. */
	void (*on_lost)(void *arg, const struct peer_id *peer);
};

struct contacts *contacts_new(const struct contacts_opts *o);
/* Ends the running dials and starts no more, because the node is shutting down. */
void contacts_stop(struct contacts *c);
/* After msgdb_free(). NULL is fine. */
void contacts_free(struct contacts *c);

enum contact_status { CONTACTS_UNKNOWN, CONTACTS_KNOWN, CONTACTS_BLOCKED };
enum contact_status contacts_get_status(const struct contacts *c, const struct peer_id *peer);

/* Each is borrowed until a contact is changed; NULL: there is none. Removed ones are found, too. */
const struct contact *contacts_get(const struct contacts *c, const struct peer_id *peer);
const struct contact *contacts_find_by_name(const struct contacts *c, struct bytes name);
/* By name, then those without one; NULL past the end. */
const struct contact *contacts_at(const struct contacts *c, size_t i);
/* As text, for people; NULL for strangers and those without one. */
const char *contacts_name(const struct contacts *c, const struct peer_id *peer);
/* Why it was not reached last; 0: it was, or nobody has tried. */
int contacts_error(const struct contacts *c, const struct peer_id *peer);

/* Does the node try to stay connected to it? Only then does a missing connection mean that it is offline. */
bool contacts_is_watched(const struct contacts *c, const struct peer_id *peer);
/* Is there a contact that is neither blocked nor removed? */
bool contacts_has_any(const struct contacts *c);

/* Keeps it, in the place of what was there of its key and of `before`, which may be the same. P2P_ERR_FULL,
 * P2P_ERR_INVALID; else `fn` is told when it is on the disk. */
int contacts_put(struct contacts *c, const struct contact *what, const struct peer_id *before, msgdb_fn *fn, void *arg);
/* Forgets it. */
void contacts_drop(struct contacts *c, const struct peer_id *peer, msgdb_fn *fn, void *arg);

/* Facts: a message waits for it, or its answer came; its connection is there, or gone. */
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
