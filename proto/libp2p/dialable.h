/* SPDX-License-Identifier: Apache-2.0 */
/* dialable.h: which of our addresses can be dialled from outside (nat.md): which one is asked about when, and of
 * whom, and what the answers come to.
 *
 * An address is public when the newest attempt reached us there, whoever made it: a member that was asked, or anybody
 * who came of its own accord. It is private after DIALABLE_FAILURES attempts in a row that did not, by as many
 * different members as there are. In between it stays what it was.
 *
 * Nothing here is about networks without a way out: an address that is no public one is not asked about. */
#ifndef P2POS_LIBP2P_DIALABLE_H
#define P2POS_LIBP2P_DIALABLE_H

#include "proto/base/clock.h"
#include "proto/libp2p/autonat_client.h"

#define DIALABLE_ADDRS_MAX  16 /* further ones are not looked at */
#define DIALABLE_TRIES      8  /* remembered of an address */
#define DIALABLE_FAILURES   3
#define DIALABLE_REFUSALS   5  /* answers in a row that say nothing; then the address rests */
#define DIALABLE_PEERS_MAX  32 /* members that can be asked, looked at for one question */

#define DIALABLE_FIRST_MS   5000    /* from a new address to the first question: connections come up meanwhile */
#define DIALABLE_PUBLIC_MS  3600000 /* while it is public it is asked about once an hour */
#define DIALABLE_PRIVATE_MS 900000  /* somebody may be mending it */
#define DIALABLE_RETRY_MS   1000    /* while it is not decided, by somebody else … */
#define DIALABLE_SAME_MS    10000   /* …or by the same one */
#define DIALABLE_PEER_GAP_MS    6000    /* between two questions to one member: ten a minute, a server takes twelve */
#define DIALABLE_BACKOFF_MS    600000
#define DIALABLE_AT_ONCE    4 /* questions under way */

enum reach_state {
	REACH_UNKNOWN, /* nobody has tried, or not often enough */
	REACH_PUBLIC,  /* it can be dialled from outside */
	REACH_PRIVATE, /* it cannot */
};
/* "unknown", "public", "private". */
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
	mono_t next; /* it is asked about again */
	struct peer_id asked; /* who is trying just now; none: nobody */
	mono_t asked_at;
};

struct dialable {
	struct dialable_addr at[DIALABLE_ADDRS_MAX];
	size_t count;
};

/* These are our addresses now; of those that were there before everything stays known. */
void dialable_set(struct dialable *d, const struct maddr *addrs, size_t count, mono_t now);

/* Something was done about this address: it is asked about at once. */
void dialable_recheck(struct dialable *d, const struct maddr *addr, mono_t now);

/* What an attempt of `by` came to. False when `addr` is none of ours (any more). */
bool dialable_record_result(struct dialable *d, const struct maddr *addr, const struct peer_id *by, enum autonat_result found,
	wall_t wall, mono_t now);

/* Whom to ask now, and about what: indexes into `at` and into `peers`, those that are there to be asked and come from
 * outside. False: nobody, before dialable_deadline(). */
bool dialable_next(const struct dialable *d, const struct peer_id *peers, size_t peer_count, mono_t now, size_t *ret_addr,
	size_t *ret_peer);
/* That question is on its way: dialable_record_result() has to follow. Others may be asked about other addresses meanwhile. */
void dialable_mark_pending(struct dialable *d, size_t addr, const struct peer_id *peer, mono_t now);
/* When that may be true; MONO_NEVER without addresses or peers. */
mono_t dialable_deadline(const struct dialable *d, const struct peer_id *peers, size_t peer_count, mono_t now);

/* Of all: public when one is, private when all are. */
enum reach_state dialable_get_state(const struct dialable *d);

/* The newest attempt that says anything; NULL: none. */
const struct dialable_try *dialable_newest(const struct dialable_addr *a);

#endif
