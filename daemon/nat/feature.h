/* SPDX-License-Identifier: Apache-2.0 */
/* feature.h: the state of the NAT traversal in a node. */
#ifndef P2POS_NAT_FEATURE_H
#define P2POS_NAT_FEATURE_H

#include "config/config.h"
#include "daemon/feature.h"
#include "daemon/nat/hole_punch.h"
#include "daemon/nat/port_mapper.h"
#include "daemon/nat/reachability.h"
#include "daemon/nat/relay_client.h"
#include "daemon/nat/relay_server.h"

/* A connection to a relay or a DHT server outside the cluster. */
struct uplink {
	struct nat_feature *owner;
	struct peer_id peer;
	struct resolution *resolution; /* of a /dnsaddr entry, before each dial; NULL: none is running */
	struct dial *dial;             /* NULL: none is running */
	unsigned failures;
	mono_t again; /* not dialled before */
};

struct nat_feature {
	struct control_node *node;

	/* feature_reach.c */
	struct reach *reach;
	struct port_mapper *router;
	bool was_mapping_on;     /* a mapping made under port_mapping `on` is not kept under `auto` */
	bool is_mapping_suspect; /* the next check renews the port mappings */
	struct turn_end advertise;
	struct timer address_check;
	mono_t address_check_from; /* the earliest time of the next check */

	/* feature_relay.c */
	struct relay_server *server;
	struct relay_client *client;
	struct relay_client *named; /* reservations at the relays of relay.via */
	struct hole_puncher *punches;
	struct turn_end update_roles;
	mono_t interfaces_listed_at;
	bool looks_public;

	/* feature_uplinks.c */
	struct uplink servers[CONFIG_VIA_MAX + CONFIG_DHT_MAX]; /* those of relay.via, then those of discover.dht */
	struct timer dial, sweep, announce;
};

extern const struct feature nat_feature_table;

static inline struct nat_feature *nat_of(const struct control_node *n)
{
	return feature_get(n, FEATURE_NAT);
}

/* Applies the configuration, the membership and the presence of contacts. Call it when one of them has changed. */
void uplinks_review(struct nat_feature *f);

#endif
