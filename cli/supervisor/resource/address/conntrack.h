/* SPDX-License-Identifier: Apache-2.0 */
/* conntrack.h: ends the connections that NAT translates from or to a virtual IP.
 *
 * The kernel goes on translating a tracked connection after the address has been removed. The fence drops its packets,
 * but they would pass again when the rules are gone. */
#ifndef P2POS_SUPERVISOR_ADDRESS_CONNTRACK_H
#define P2POS_SUPERVISOR_ADDRESS_CONNTRACK_H

#include <stdatomic.h>

#include "cli/supervisor/resource/address/link.h"

enum conntrack_scope {
	CONNTRACK_ALL,
	CONNTRACK_INCOMING, /* those that were opened to the address, and have destination NAT */
};

/* The TCP packets that one socket sends. The ports are in network byte order. */
struct conntrack_flow {
	struct vip source, destination;
	uint16_t source_port, destination_port;
};

/* Ask this first, because a request would load the kernel's modules on a server that does not use them. */
bool conntrack_has_connections(void);
/* The address to which the client of this server socket has connected, before any NAT. All zeros if unknown. */
struct vip conntrack_find_destination(struct mnl_socket *s, const struct conntrack_flow *f);

/* Whether a caller whose rules still cover the address should leave the connections. conntrackd would replicate the
 * deletions to the next holder, which needs the entries. A delay would not do, because conntrackd can write directly
 * to that server's kernel. Its own purge of a former holder is not replicated.
 *
 * False on a server with a flowtable, whose packets skip some of the rules, and if anything cannot be read. */
bool conntrack_should_keep(struct mnl_socket *nft);

/* Connections that only pass through to the holder stay. Another thread may clear `is_wanted`, after which no more are
 * deleted. Reads the whole table, and may block for seconds. Returns false if the kernel has refused to delete one, as
 * older ones do while it is in a flowtable. */
bool conntrack_delete_translated(
	const struct vip *ips, size_t count, enum conntrack_scope scope, const atomic_bool *is_wanted);

#endif
