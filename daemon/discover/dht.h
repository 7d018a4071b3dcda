/* SPDX-License-Identifier: Apache-2.0 */
/* dht.h: looks for peers whose addresses have all changed, by asking others who are near to them (rules in
 * proto/libp2p/kad_lookup.h), and answers members who do the same.
 *
 * There are two books: that of the cluster (/p2pos/CLUSTER/kad/1.0.0), which members keep for each other; and a
 * public one (/ipfs/kad/1.0.0), of which only the servers in discover.dht are asked, and whom they name. Nothing is
 * sent before a lookup or dht_announce(). What anybody says is tried by a dial that wants that peer's own key. */
#ifndef P2POS_DISCOVER_DHT_H
#define P2POS_DISCOVER_DHT_H

#include "config/config.h"
#include "daemon/net/dialer.h"
#include "proto/cluster/core.h"

#define DHT_LOOKUPS_MAX  4     /* at once; who is looked for beyond that is looked for again later */
#define DHT_DIALS_MAX    4     /* dials to the one that is looked for, at once, each by another's word */
#define DHT_RESPONSE_BURST      20    /* that members get at once, and then … */
#define DHT_RESPONSE_INTERVAL_MS    50    /* … one in this time; a question beyond that is reset */
#define DHT_PROTOCOL_SIZE (CONFIG_CLUSTER_ID_MAX + 24)

struct dht;

struct dht_opts {
	struct loop *loop; /* all borrowed; all outlive it */
	struct swarm *swarm;
	struct streams *streams;
	struct dialer *dialer;
	const struct core *core;
	const char *protocol; /* of the cluster, dht_protocol() */
	const struct config *config;
};

/* `to` has DHT_PROTOCOL_SIZE bytes. Returns `to`. */
char *dht_protocol(const char *cluster_id, char *to);

struct dht *dht_new(const struct dht_opts *opts);
/* Searches end without news. NULL is fine. */
void dht_free(struct dht *d);

/* Looks up this node's own ID in the public DHT. The servers closest to it thereby learn its addresses, and other
 * nodes' lookups end at those servers. False if that lookup is running, or there is no room for it. */
bool dht_announce(struct dht *d);

/* No address of it works. When it is found there is a connection to it; that is all the news there is. */
void dht_find(struct dht *d, const struct peer_id *peer);

#endif
