/* SPDX-License-Identifier: Apache-2.0 */
/* mdns.h: nodes on the same network segment: says where we are, and hears where others are (multicast
 * DNS; rules and packets in proto/libp2p/mdns.h). Each segment is told our addresses on that segment alone. */
#ifndef P2POS_DISCOVER_MDNS_H
#define P2POS_DISCOVER_MDNS_H

#include "daemon/net/self.h"
#include "proto/p2pos/cluster_note.h"

struct mdns_discovery;

struct mdns_discovery_opts {
	struct loop *loop;
	struct rng *rng;
	const struct self *self; /* borrowed */
	/* Somebody says that `peer` is there; nothing is proven. */
	void (*on_addr)(void *arg, const struct peer_id *peer, const struct maddr *addr);
	/* Of which cluster this node is a member; false: of none yet. */
	bool (*cluster)(void *arg, struct cluster_note *ret);
	void *arg;
};

/* Asks at once. */
struct mdns_discovery *mdns_discovery_new(const struct mdns_discovery_opts *opts);
/* Interfaces may have come, gone or changed. To be called now and then. */
void mdns_discovery_scan_links(struct mdns_discovery *n);
/* There are others to look for: asks as at the start. */
void mdns_discovery_query(struct mdns_discovery *n);
/* Says goodbye. NULL is fine. */
void mdns_discovery_free(struct mdns_discovery *n);

#endif
