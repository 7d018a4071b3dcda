/* SPDX-License-Identifier: Apache-2.0 */
/* dialable.h: determines which of our addresses are reachable from outside (nat-protocol.md). It schedules AutoNAT
 * requests and evaluates their results.
 *
 * An address is public if the latest attempt reached it. That attempt may be a member's dial-back or an unsolicited
 * inbound connection. An address is private after DIALABLE_FAILURES consecutive failed attempts, made by different
 * members where possible. Otherwise its state does not change.
 *
 * Only public IP addresses are checked, so this module does not apply to isolated networks. */
#ifndef P2POS_LIBP2P_DIALABLE_H
#define P2POS_LIBP2P_DIALABLE_H

#include "proto/base/clock.h"
#include "proto/libp2p/autonat_client.h"

#define DIALABLE_ADDRS_MAX  16 /* further addresses are ignored */
#define DIALABLE_TRIES      8  /* attempts remembered per address */
#define DIALABLE_FAILURES   3
#define DIALABLE_REFUSALS   5  /* consecutive inconclusive results that start the backoff */
#define DIALABLE_PEERS_MAX  32 /* members considered for one request */

#define DIALABLE_FIRST_MS    5000    /* delay before the first check, while connections come up */
#define DIALABLE_PUBLIC_MS   3600000 /* check interval of a public address */
#define DIALABLE_PRIVATE_MS  900000  /* check interval of a private address, which may get fixed */
#define DIALABLE_RETRY_MS    1000    /* delay before another member is asked about an undecided address */
#define DIALABLE_SAME_MS     10000   /* delay before the same member is asked about it again */
#define DIALABLE_PEER_GAP_MS 6000    /* between requests to one member: 10 per minute, and a server allows 12 */
#define DIALABLE_BACKOFF_MS  600000
#define DIALABLE_AT_ONCE     4       /* concurrent requests */

enum reach_state {
	REACH_UNKNOWN, /* not enough attempts yet */
	REACH_PUBLIC,  /* reachable from outside */
	REACH_PRIVATE, /* not reachable from outside */
};
/* Returns "unknown", "public" or "private". */
const char *reach_state_name(enum reach_state state);

struct dialable_try {
	enum autonat_result found;
	struct peer_id by;
	mono_t at;
	wall_t wall;
};

struct dialable_addr {
	struct maddr addr;
	enum reach_state state;
	struct dialable_try tries[DIALABLE_TRIES]; /* newest first */
	unsigned try_count;
	mono_t next; /* time of the next check */
	struct peer_id asked; /* the peer with a pending request, if any */
	mono_t asked_at;
};

struct dialable {
	struct dialable_addr at[DIALABLE_ADDRS_MAX];
	size_t count;
};

/* Replaces the set of addresses. Addresses that remain keep their state. */
void dialable_set(struct dialable *d, const struct maddr *addrs, size_t count, mono_t now);

/* Schedules an immediate check, because something that affects this address has changed. */
void dialable_recheck(struct dialable *d, const struct maddr *addr, mono_t now);

/* Records the result of an attempt by `by`. Returns false if `addr` is not one of our current addresses. */
bool dialable_record_result(struct dialable *d, const struct maddr *addr, const struct peer_id *by,
	enum autonat_result found, wall_t wall, mono_t now);

/* Selects the next request, as indexes into `at` and `peers`. `peers` are the available AutoNAT servers outside our
 * network. Returns false if no request is due before dialable_deadline(). */
bool dialable_next(const struct dialable *d, const struct peer_id *peers, size_t peer_count, mono_t now,
	size_t *ret_addr, size_t *ret_peer);
/* Marks the request as pending; the caller must later call dialable_record_result(). Requests about other addresses may
 * run concurrently. */
void dialable_mark_pending(struct dialable *d, size_t addr, const struct peer_id *peer, mono_t now);
/* Returns when dialable_next() can next succeed, or MONO_NEVER if there are no addresses or peers. */
mono_t dialable_deadline(const struct dialable *d, const struct peer_id *peers, size_t peer_count, mono_t now);

/* Returns the overall state: public if any address is public, and private if all are private. */
enum reach_state dialable_get_state(const struct dialable *d);

/* Returns the latest conclusive attempt, or NULL. */
const struct dialable_try *dialable_newest(const struct dialable_addr *a);

#endif
