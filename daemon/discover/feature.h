/* SPDX-License-Identifier: Apache-2.0 */
/* feature.h: the state of the peer discovery in a node. */
#ifndef P2POS_DISCOVER_FEATURE_H
#define P2POS_DISCOVER_FEATURE_H

#include "daemon/discover/bootstrap.h"
#include "daemon/discover/dht.h"
#include "daemon/discover/extra_bootstrap.h"
#include "daemon/discover/mdns.h"
#include "daemon/feature.h"

struct discovery_feature {
	struct control_node *node;
	struct bootstrap *bootstrap;
	struct extra_bootstrap extra;
	struct dht *dht;
	struct mdns_discovery *mdns; /* NULL: discover.mdns is off */
};

extern const struct feature discovery_feature_table;

static inline struct discovery_feature *discovery_of(const struct control_node *n)
{
	return feature_get(n, FEATURE_DISCOVERY);
}

/* Looks for another address of a peer, in the DHT and with mDNS. */
void discovery_find(struct discovery_feature *f, const struct peer_id *peer);
/* Does this node look its DNS names up regularly, so that it can report outdated records? */
bool discovery_watches_records(const struct control_node *n);

#endif
