/* SPDX-License-Identifier: Apache-2.0 */
/* dial.h: a dial, its limits and stages, and the sources of a peer's addresses. These types are part of the cluster's
 * API (proto/cluster/core.h). */
#ifndef P2POS_MESH_DIAL_H
#define P2POS_MESH_DIAL_H

#include "proto/multi/maddr.h"

#define CORE_PEER_ADDRS_MAX 24    /* addresses of one peer; beyond it, the one that failed most is evicted */
#define CORE_DIAL_ADDRS_MAX 8     /* addresses in one dial; further ones wait for the next dial */
#define CORE_DIALS_MAX      64    /* concurrent dials; further peers wait */
#define CORE_IDLE_MS        30000 /* how long a connection that was requested on demand stays open without use */

enum core_addr_from {     /* in order of trust; a better source replaces a worse one */
	CORE_ADDR_SEEN,   /* the peer was connected at this address */
	CORE_ADDR_CONFIG, /* a multiaddr entry of init_connections */
	CORE_ADDR_RECORD, /* signed by the peer */
	CORE_ADDR_IDENTIFY,
	CORE_ADDR_DNS,
	CORE_ADDR_HINT, /* status addrs (P-095) */
	CORE_ADDR_MDNS, /* unauthenticated; accepted for members, and for peers that the configuration or DNS names */
};
#define CORE_LOOSE_MAX   8    /* unauthenticated addresses of one peer; they never evict others */
#define CORE_LOOSE_BURST 30   /* new unauthenticated addresses of all peers together; further ones are dropped */
#define CORE_LOOSE_MS    2000 /* after the burst, one more is accepted in this interval */
const char *core_addr_from_name(enum core_addr_from from);

enum core_stage { /* how far a dial got */
	CORE_AT_CONNECT,
	CORE_AT_UPGRADE,
	CORE_AT_SECURE,
	CORE_AT_MUX,
	CORE_AT_READY,
};
const char *core_stage_name(enum core_stage stage); /* "connect", "upgrade", … */

struct core_dial {
	uint64_t id;
	struct peer_id peer; /* the peer that must answer; none = any peer */
	size_t count;
	struct maddr addrs[CORE_DIAL_ADDRS_MAX]; /* best first, without /p2p */
};

#endif
