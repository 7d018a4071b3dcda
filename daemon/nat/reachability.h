/* SPDX-License-Identifier: Apache-2.0 */
/* reachability.h: can others dial this node from outside its own networks (nat.md; features.md P-035, P-036)?
 *
 * Whoever does so is the proof; where nobody has, members outside are asked to try (AutoNAT 2). The same is done for
 * them. The rules are in proto/libp2p/dialable.h and autonat_serve.h. */
#ifndef P2POS_NAT_REACHABILITY_H
#define P2POS_NAT_REACHABILITY_H

#include "daemon/net/identify.h"
#include "proto/libp2p/dialable.h" /* enum reach_state */

#define REACH_LISTENERS_MAX 4 /* beyond: our bug */
#define REACH_OBSERVED_MAX      2 /* addresses of routers before us; the newest count */
#define REACH_MAPPED_MAX    8 /* ports that a router forwards; further ones are not looked at */
#define REACH_DIAL_BACKS_MAX  4 /* connections that come to prove an address; further ones are guests */
#define REACH_JOBS_MAX      8 /* questions of others being answered; further streams are reset … */
#define REACH_JOBS_PER_PEER     2 /* …as is one peer's third */
#define REACH_DIAL_MS       5000 /* for a dial that somebody has asked for */
#define REACH_NONCE_MS       5000 /* to tell the nonce there */

struct reach;

struct reach_opts {
	struct swarm *swarm; /* all borrowed, all outlive it */
	struct streams *streams;
	struct identify_service *identify;
	struct self *self;
	bool speaks_tcp, speaks_quic;
	bool (*is_member)(void *arg, const struct peer_id *peer);
	/* Something else holds for one of our addresses from now on. */
	void (*on_address)(void *arg, const struct dialable_addr *a);
	void *arg;
};

/* Serves both versions of AutoNAT. */
struct reach *reach_new(const struct reach_opts *opts);
/* After streams_free(). NULL is fine. */
void reach_free(struct reach *r);

/* Public when one of our addresses is, private when none of them can be dialled. */
enum reach_state reach_get_state(const struct reach *r);

/* Told each time reach_get_state() changes, from the loop; not for what it is now. */
void reach_subscribe(struct reach *r, void (*on_changed)(void *arg, enum reach_state state), void *arg);

/* The public addresses under which this node may be found, with what is known of each; NULL beyond. */
const struct dialable_addr *reach_addr_at(const struct reach *r, size_t i);

/* What listens, as for self_set_addrs(), which is to be called first. `is_announced`: the operator says himself what our
 * addresses are, so nothing is guessed. */
void reach_set_listeners(struct reach *r, const struct listen_door *sockets, size_t count, bool is_announced);

/* What a router promises to hand on to us, which is to be tried at once; replaces what it promised before. */
void reach_set_mapped(struct reach *r, const struct maddr *addrs, size_t count);

/* A peer has said how it sees us. True when it has dialled us from outside, at another address than the one
 * before did. */
bool reach_on_identify(struct reach *r, const struct identify_news *news);

/* Where somebody from outside has dialled us last; empty: nobody yet. */
const struct maddr *reach_last_inbound_addr(const struct reach *r);

/* Does this connection come to prove an address? Then it is let in whoever it is, for that alone (`ret_grant`). */
bool reach_admit_dial_back(struct reach *r, const struct swarm_conn *c, struct swarm_grant *ret_grant);

/* What was done for others. */
struct reach_stats {
	uint64_t served;  /* addresses dialled */
	uint64_t refused; /* questions that came to no dial */
};
void reach_stats(const struct reach *r, struct reach_stats *ret);

#endif
