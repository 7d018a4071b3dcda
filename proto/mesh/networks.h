/* SPDX-License-Identifier: Apache-2.0 */
/* networks.h: the networks of this node, and the independent paths that they offer to a member.
 *
 * A network is an interface. Its addresses, of either family, count as one. Loopback, link-local addresses and bridges
 * to local containers do not count, unless such a bridge is the preferred network.
 *
 * An address that has been part of a redundant connection is remembered, also across restarts. It stays listed when its
 * interface disappears or loses it, so that the loss is reported. It is forgotten when the interface gets another
 * address instead, when the node stops listening on it, and when the operator ignores its network. */
#ifndef P2POS_MESH_NETWORKS_H
#define P2POS_MESH_NETWORKS_H

#include "proto/mesh/path_wire.h"
#include "proto/multi/subnet.h"
#include "proto/quic/datagram.h"

#define NETWORK_NAME_SIZE 16 /* IFNAMSIZ */
#define PATHS_MAX         PATH_ADDRESSES_MAX /* to one member; only a probe shows which of them work */

struct network_address {
	char interface[NETWORK_NAME_SIZE];
	struct subnet address; /* with the QUIC port */
	bool has_worked;
	bool is_in_use; /* a connection to a member was made on it */
};

/* Zero is empty. Of more than PATH_ADDRESSES_MAX addresses it keeps the preferred network, then those that are in use
 * or have worked, and then one for each interface. */
struct networks {
	size_t count;
	struct network_address at[PATH_ADDRESSES_MAX];
};

struct network_policy {
	struct subnet preferred;
	const struct subnet *ignored;
	size_t ignored_count;
};

struct network_facts {
	const struct network_address *host; /* all addresses of interfaces that are up, without ports */
	size_t host_count;
	const struct maddr_ip *listeners; /* the QUIC ports */
	size_t listener_count;
};

/* Returns whether the list has changed. */
bool networks_update(struct networks *n, const struct network_facts *facts, const struct network_policy *policy);
bool networks_are_redundant(const struct networks *n);
/* Remembers a local address. Returns whether that is a change. */
bool networks_note_working(struct networks *n, const struct maddr_ip *local);

/* The remembered addresses, one "INTERFACE ADDRESS/LENGTH" per line. Loading skips invalid lines. */
void networks_save(const struct networks *n, struct buf *out);
void networks_load(struct networks *n, struct bytes saved);

/* Fills in the addresses of an offer. */
void networks_describe(const struct networks *n, const struct network_policy *policy, struct path_offer *offer);

struct path_plan {
	struct datagram_path ends;
	struct network_address local;
	bool is_expected; /* one of its ends has worked before, so silence is a failure */
	bool is_preferred;
};

struct network_peer {
	struct datagram_path origin; /* the path on which the connection was made */
	const struct path_offer *offer;
	/* For each address of the offer, the source address that the routing table chooses; zero without a route. */
	const struct maddr_ip *sources;
};

/* Chooses paths of which no two share an interface at either end, and returns their number. If this node prefers no
 * network, the peer's preference applies. */
size_t networks_plan_paths(const struct networks *n, const struct network_policy *policy,
	const struct network_peer *peer, struct path_plan ret[PATHS_MAX]);

#endif
