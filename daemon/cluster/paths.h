/* SPDX-License-Identifier: Apache-2.0 */
/* paths.h: the driver of proto/mesh/networks.h and proto/mesh/paths.h. It exchanges offers with members, sends and
 * answers probes, and tells the swarm where to send.
 *
 * A node with one network does not announce the protocol, so it neither sends nor receives anything here. */
#ifndef P2POS_CLUSTER_PATHS_H
#define P2POS_CLUSTER_PATHS_H

#include "daemon/net/identify.h"
#include "daemon/net/listener.h"
#include "daemon/net/quic_ports.h"
#include "daemon/store/store.h"
#include "proto/cluster/core.h"
#include "proto/mesh/paths.h"

struct ip_facts;
struct path_drive;

struct path_drive_opts {
	struct streams *streams; /* all borrowed; all outlive the driver */
	struct quic_ports *ports;
	struct identify_service *identify;
	struct self *self;
	struct store *store;
	const struct core *core;
	const struct store_start *start; /* borrowed for the call */
};

struct path_drive *path_drive_new(const struct path_drive_opts *opts);
/* Call it before streams_free(). Accepts NULL. */
void path_drive_free(struct path_drive *d);

/* Reads the interfaces again. The arguments are copied. */
void path_drive_configure(
	struct path_drive *d, const struct listen_door *sockets, size_t count, const struct network_policy *policy);

/* The peer on `conn` has listed its protocols, or has become a member. */
void path_drive_note_conn(struct path_drive *d, uint64_t conn);
void path_drive_note_gone(struct path_drive *d, uint64_t conn);

/* The paths of a connection, borrowed until the next turn of the loop. NULL unless it has at least two. */
const struct paths *path_drive_get(const struct path_drive *d, uint64_t conn);

/* ip_choose() for another member. `d` may be NULL. */
bool path_drive_choose_ip(const struct path_drive *d, const struct core_member *m, struct maddr_ip *ret);
/* The same for `advertised` and `seen` of `facts`, whose other fields it fills in. `conn` may be 0. */
bool path_drive_choose_among(const struct path_drive *d, uint64_t conn, struct ip_facts *facts, struct maddr_ip *ret);

/* The paths on one of this node's networks. */
struct network_summary {
	char name[SUBNET_TEXT_SIZE], interface[NETWORK_NAME_SIZE];
	unsigned up, active, down; /* `active` is a part of `up` or `down` */
	struct peer_id first_down; /* the member whose path has been down longest */
	mono_t down_since;
	bool was_last_spare; /* a member that it does not reach has only one path left */
	bool has_failed;     /* a path is down that a member needs */
};
/* Returns the number of networks that have paths. */
size_t path_drive_summarize(const struct path_drive *d, struct network_summary ret[PATH_ADDRESSES_MAX]);
/* Sets the gauges. */
void path_drive_measure(const struct path_drive *d);

#endif
