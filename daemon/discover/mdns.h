/* SPDX-License-Identifier: Apache-2.0 */
/* mdns.h: advertises this node and discovers others on the local network, by multicast DNS. The packet format and the
 * timing are in proto/libp2p/mdns.h. Each link learns only the addresses that this node has on that link. */
#ifndef P2POS_DISCOVER_MDNS_H
#define P2POS_DISCOVER_MDNS_H

#include "daemon/net/self.h"
#include "proto/p2pos/cluster_note.h"

struct mdns_discovery;

struct mdns_discovery_opts {
	struct loop *loop;
	struct rng *rng;
	const struct self *self; /* borrowed */
	/* A response gives `addr` for `peer`, and perhaps a cluster note. Neither is authenticated. */
	void (*on_addr)(void *arg, const struct peer_id *peer, const struct maddr *addr, struct bytes note);
	/* Gets this node's cluster. Returns false if the node is not a member of one. */
	bool (*cluster)(void *arg, struct cluster_note *ret);
	void *arg;
};

/* Sends the first query at once. */
struct mdns_discovery *mdns_discovery_new(const struct mdns_discovery_opts *opts);
/* Updates the set of network interfaces. Call it periodically. */
void mdns_discovery_scan_links(struct mdns_discovery *n);
/* Restarts the query schedule, because there are new peers to find. */
void mdns_discovery_query(struct mdns_discovery *n);
/* Withdraws the advertisement. Accepts NULL. */
void mdns_discovery_free(struct mdns_discovery *n);

#endif
