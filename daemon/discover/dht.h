/* SPDX-License-Identifier: Apache-2.0 */
/* dht.h: finds peers whose addresses have all changed, by Kademlia lookups (proto/libp2p/kad_lookup.h), and serves the
 * lookups of members.
 *
 * There are two DHTs. The members form the cluster's DHT (/p2pos/CLUSTER/kad/1.0.0). In the public DHT
 * (/ipfs/kad/1.0.0), the node queries only the servers in discover.dht and the peers that they return. Nothing is sent
 * before dht_find() or dht_announce(). Results are not trusted: the dial verifies the target's key. */
#ifndef P2POS_DISCOVER_DHT_H
#define P2POS_DISCOVER_DHT_H

#include "config/config.h"
#include "daemon/net/dialer.h"
#include "proto/cluster/core.h"

#define DHT_LOOKUPS_MAX  4     /* concurrent lookups; a further one is dropped, and the caller retries */
#define DHT_DIALS_MAX    4     /* concurrent dials to the target, each based on a different response */
#define DHT_RESPONSE_BURST      20    /* requests that the server answers without delay */
#define DHT_RESPONSE_INTERVAL_MS    50    /* then one per interval; a stream that exceeds the rate is reset */

struct dht;

struct dht_opts {
	struct loop *loop; /* all pointers are borrowed and must outlive the module */
	struct swarm *swarm;
	struct streams *streams;
	struct dialer *dialer;
	const struct core *core;
	const char *protocol; /* the cluster's */
	const struct config *config;
};

struct dht *dht_new(const struct dht_opts *opts);
/* Cancels all lookups. Accepts NULL. */
void dht_free(struct dht *d);

/* Looks up this node's own ID in the public DHT. The servers closest to it thereby learn its addresses, and other
 * nodes' lookups end at those servers. False if that lookup is running, or there is no room for it. */
bool dht_announce(struct dht *d);

/* Looks for a peer that has no working address. There is no callback: success appears as a new connection. */
void dht_find(struct dht *d, const struct peer_id *peer);

#endif
