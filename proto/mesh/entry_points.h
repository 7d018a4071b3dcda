/* SPDX-License-Identifier: Apache-2.0 */
/* entry_points.h: how a new server reaches this cluster.
 *
 * The caller collects the facts from all sources into one `struct entry_points`: the daemon from its running state, and
 * `init` from the files that it writes. Everything that tells a new server where to connect is derived from it here. */
#ifndef P2POS_MESH_ENTRY_POINTS_H
#define P2POS_MESH_ENTRY_POINTS_H

#include <jansson.h>

#include "proto/multi/dnsaddr.h"
#include "proto/p2pos/tokens.h"

enum entry_source {
	ENTRY_ADVERTISED, /* by the member itself: `announce`, or else its interfaces */
	ENTRY_KNOWN,      /* in the address book, best first; it may be outdated */
	ENTRY_SEEN,       /* one end of a connection between members; behind NAT, its port means nothing */
	ENTRY_MAPPED,     /* this node only: mapped by the router, but not confirmed */
	ENTRY_LAN,        /* this node only: see config/lan_address.h */
};

/* A zeroed struct is empty. The sources limit the length. */
struct entry_list {
	size_t count;
	struct entry_addr {
		struct maddr addr;
		enum entry_source source;
	} *at; /* owned */
};

struct entry_member {
	struct peer_id peer;
	bool is_self, is_voting, is_online, is_leaving;
	wall_t invited_at;       /* WALL_ZERO if it has joined without an invitation */
	wall_t since;            /* online or offline */
	struct entry_list addrs; /* without the peer ID */
};

/* A zeroed struct is empty. */
struct entry_points {
	size_t name_count, member_count;
	char names[JOIN_BOOTSTRAP_MAX][DNSADDR_NAME_SIZE]; /* further names are ignored */
	struct entry_member *members;                      /* owned; in the order of the membership */
};

void entry_list_add(struct entry_list *l, const struct maddr *addr, enum entry_source source);
void entry_list_deinit(struct entry_list *l);

/* Adds a DNS name of the cluster, unless it is there. */
void entry_points_add_name(struct entry_points *e, struct bytes name);
/* Adds a copy, and returns its list of addresses, which is valid until the next member is added. */
struct entry_list *entry_points_add_member(struct entry_points *e, const struct entry_member *m);
void entry_points_deinit(struct entry_points *e);

/* Appends this node's direct addresses: first those at which members see it, then public ones, and the LAN address
 * last. WSS addresses are omitted, because they are long and add no path. */
void entry_points_rank_own(const struct entry_list *own, struct entry_list *to);

/* Adds the entries of a join string or invitation: the names, this node's addresses, and those of a few other members.
 * Appends this node's addresses that did not fit to the array `left_out`. */
void entry_points_fill_token(const struct entry_points *e, struct join_token *t, json_t *left_out);

/* Returns a new array with the zone file lines to publish under `domain`. Together they fit into one UDP answer. Online
 * voters come first, and several members before several addresses of one. QUIC, TCP and secure WebSocket each get a
 * record if one fits. The array is empty if no member has a direct address. */
json_t *entry_points_list_records(const struct entry_points *e, const char *domain);

/* Checks a published address. Returns "not_member", "stale_address", or NULL if nothing shows that it is wrong. */
const char *entry_points_check_record(const struct entry_points *e, struct maddr addr);

/* Whether members see this node at IP addresses of the same family and reach as `addr`, but none sees it there. */
bool entry_points_is_seen_elsewhere(const struct entry_list *own, const struct maddr *addr);

#endif
