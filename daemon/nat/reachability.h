/* SPDX-License-Identifier: Apache-2.0 */
/* reachability.h: determines whether this node can be dialed from outside its own networks (nat-protocol.md;
 * features.md P-035, P-036).
 *
 * An inbound connection from outside is proof. Without one, the node asks members in other networks to dial back
 * (AutoNAT v2), and it does the same for them. The rules are in proto/libp2p/dialable.h and autonat_server.h. */
#ifndef P2POS_NAT_REACHABILITY_H
#define P2POS_NAT_REACHABILITY_H

#include "daemon/net/identify.h"
#include "proto/libp2p/dialable.h" /* enum reach_state */

#define REACH_LISTENERS_MAX 4 /* subscribers; exceeding it is a bug */
#define REACH_OBSERVED_MAX      2 /* observed router addresses; only the newest are tested */
#define REACH_MAPPED_MAX    8 /* mapped ports; further ones are ignored */
#define REACH_DIAL_BACKS_MAX  4 /* inbound dial-back connections; further ones are treated as guests */
#define REACH_JOBS_MAX      8 /* requests being served; further streams are reset */
#define REACH_JOBS_PER_PEER     2 /* the same limit for one peer */
#define REACH_DIAL_MS       5000 /* timeout for dialing back */
#define REACH_NONCE_MS       5000 /* timeout for delivering the nonce */

struct reach;

struct proxy;

struct reach_opts {
	struct swarm *swarm; /* all pointers are borrowed and must outlive the module */
	struct streams *streams;
	struct identify_service *identify;
	struct self *self;
	const struct proxy *proxy; /* may be NULL; while it is enabled, requests to dial back are refused */
	bool speaks_tcp, speaks_quic;
	bool (*is_member)(void *arg, const struct peer_id *peer);
	/* Called when the state of one of this node's addresses changes. */
	void (*on_address)(void *arg, const struct dialable_addr *a);
	void *arg;
};

/* Starts serving both versions of AutoNAT. */
struct reach *reach_new(const struct reach_opts *opts);
/* Call it after streams_free(). Accepts NULL. */
void reach_free(struct reach *r);

/* The node is public if one of its addresses is, and private if none can be dialed. */
enum reach_state reach_get_state(const struct reach *r);

/* Calls `on_changed` from the event loop whenever reach_get_state() changes. The current state is not reported. */
void reach_subscribe(struct reach *r, void (*on_changed)(void *arg, enum reach_state state), void *arg);

/* Returns the i-th public candidate address with its state, or NULL past the end. */
const struct dialable_addr *reach_addr_at(const struct reach *r, size_t i);

/* Sets the listening sockets. Call self_set_addrs() first. With `is_announced`, the operator has configured the
 * addresses, and no further candidates are derived. */
void reach_set_listeners(struct reach *r, const struct listen_door *sockets, size_t count, bool is_announced);

/* Replaces the addresses that the router has mapped, and tests them at once. */
void reach_set_mapped(struct reach *r, const struct maddr *addrs, size_t count);

/* Processes an identify result. Returns true if the peer has dialed this node from outside, at an address other than
 * the previous one. */
bool reach_on_identify(struct reach *r, const struct identify_news *news);

/* The address at which this node was last dialed from outside; empty if it never was. */
const struct maddr *reach_last_inbound_addr(const struct reach *r);

/* Returns whether the connection is an expected dial-back. It is then admitted regardless of its peer ID, with a grant
 * for that purpose only. */
bool reach_admit_dial_back(struct reach *r, const struct swarm_conn *c, struct swarm_grant *ret_grant);

/* Counters of the AutoNAT server. */
struct reach_stats {
	uint64_t served;  /* addresses dialed */
	uint64_t refused; /* requests that did not lead to a dial */
};
void reach_stats(const struct reach *r, struct reach_stats *ret);

#endif
