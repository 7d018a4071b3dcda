/* SPDX-License-Identifier: Apache-2.0 */
/* ip_choice.h: chooses the IP address of a member that hooks and inventories pass to other programs.
 *
 * Those programs often listen only on IPv4, and a change reconfigures them, so the connection in use does not decide.
 * The result is always an address that the member advertises, which excludes its virtual IPs. It is the first of these:
 *
 * 1. An address in the preferred network.
 * 2. An IPv4 address at which the member was connected, or which is on the network of an IPv6 connection.
 * 3. An IPv6 address at which it was connected.
 * 4. An IPv4 address on the link of any connection, as of one that was made to a virtual IP.
 *
 * Within each step, the oldest connection decides. A matching private subnet alone proves nothing, because container
 * bridges and the LANs of other sites use the same numbers. Ignored networks are skipped, and so are those whose path
 * is down. The active path then counts as a connection. Before the first connection, so does an advertised
 * address on the link of this node's main address, an IPv6 address on any of its links, or any if it has no IPv4.
 *
 * A node's *main address* is on the interface through which it reaches the cluster. A non-voting member advertises it
 * first, so the first address is the best guess if no step applies. */
#ifndef P2POS_MESH_IP_CHOICE_H
#define P2POS_MESH_IP_CHOICE_H

#include "proto/mesh/networks.h"

struct paths;

#define IP_LIST_MAX 16 /* as in a peer record; further addresses are ignored */

/* Zero is empty. */
struct ip_list {
	size_t count;
	struct maddr_ip at[IP_LIST_MAX];
};

/* Ignores duplicates, names and relayed addresses. */
void ip_list_add(struct ip_list *list, const struct maddr *addr);

struct ip_facts {
	struct ip_list advertised; /* in the member's order, in which an alias follows the main address */
	struct ip_list seen;       /* its ends of direct connections, oldest first */
	const struct paths *paths; /* to the member; may be NULL */
	const struct network_policy *policy;
	const struct network_address *host; /* the addresses of this node */
	size_t host_count;
	struct maddr_ip main; /* the main address of this node; zero while it is unknown */
};

/* Chooses the main address, preferably IPv4, from the source address of a connection. Only `host` is used. Returns
 * false if the connection does not leave this host. */
bool ip_choose_main(const struct ip_facts *f, const struct maddr_ip *source, struct maddr_ip *ret);

/* Returns false if no step applies, as for a member behind NAT. */
bool ip_choose(const struct ip_facts *f, struct maddr_ip *ret);

#endif
