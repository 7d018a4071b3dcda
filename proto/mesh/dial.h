/* SPDX-License-Identifier: Apache-2.0 */
/* dial.h: the sources of a peer's addresses and the stages of a dial. These types are part of the cluster's API
 * (proto/cluster/core.h). */
#ifndef P2POS_MESH_DIAL_H
#define P2POS_MESH_DIAL_H

#define CORE_PEER_ADDRS_MAX 24 /* addresses of one peer; beyond it, the one that failed most is evicted */

enum core_addr_from {     /* in order of trust; a better source replaces a worse one */
	CORE_ADDR_SEEN,   /* the peer was connected at this address */
	CORE_ADDR_CONFIG, /* a multiaddr entry of init_connections */
	CORE_ADDR_RECORD, /* signed by the peer */
	CORE_ADDR_IDENTIFY,
	CORE_ADDR_DNS,
	CORE_ADDR_HINT, /* status addrs (P-095) */
	CORE_ADDR_MDNS, /* unauthenticated; accepted for members, and for peers that the configuration or DNS names */
};
#define CORE_LOOSE_MAX 8 /* unauthenticated addresses of one peer; they never evict others */
const char *core_addr_from_name(enum core_addr_from from);

enum core_stage { /* how far a dial got */
	CORE_AT_CONNECT,
	CORE_AT_UPGRADE,
	CORE_AT_SECURE,
	CORE_AT_MUX,
	CORE_AT_READY,
};
const char *core_stage_name(enum core_stage stage); /* "connect", "upgrade", … */

#endif
