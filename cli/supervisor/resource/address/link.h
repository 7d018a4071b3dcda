/* SPDX-License-Identifier: Apache-2.0 */
/* link.h: reads interfaces and sets a virtual IP over rtnetlink.
 *
 * A virtual IP is deprecated, has a limited lifetime, and brings no prefix route:
 *
 * - IPv6 does not choose a deprecated address as a source address.
 * - p2posd recognizes this mark without privileges, and does not advertise the address (daemon/io/interfaces.h).
 *
 * It is normally a host address (/32 or /128). With its real prefix, an IPv4 address can become the primary address of
 * the subnet, which the kernel prefers as a source. That is wanted only where the server has no address of its own:
 * masquerading and DHCP servers look for an address whose prefix contains the other host. Removing a primary address
 * removes all later ones of its subnet unless promote_secondaries is set, so this module sets it on such an interface.
 *
 * The kernel handles a request within the system call, so nothing here waits. Functions return 0 or an errno value. */
#ifndef P2POS_SUPERVISOR_ADDRESS_LINK_H
#define P2POS_SUPERVISOR_ADDRESS_LINK_H

#include <net/ethernet.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct mnl_socket;

struct vip {
	int family; /* AF_INET or AF_INET6 */
	uint8_t bytes[16];
	unsigned size;   /* 4 or 16 */
	unsigned prefix; /* of its subnet, in bits */
	char text[INET6_ADDRSTRLEN];
};

struct link_state {
	unsigned index; /* 0: there is no such interface */
	bool is_up, has_carrier;
	uint32_t carrier_changes;
	bool has_neighbors; /* Ethernet with ARP and neighbor discovery */
	bool is_dummy;      /* or the loopback interface: it leads to no other host */
	bool promotes_secondaries;
	uint8_t mac[ETH_ALEN];
};

/* What the addresses of this server say about a virtual IP. */
struct address_survey {
	unsigned own_index;     /* an interface that has the address without the mark; 0: none */
	unsigned dummy_index;   /* instead, if it is a host address on `lo` or a dummy interface, as for IPVS */
	unsigned virtual_index; /* an interface that has it with the mark; 0: none */
	unsigned virtual_prefix;
	bool shares_prefix;     /* an address without the mark is within the prefix of the virtual IP */
	unsigned subnet_index;  /* the interface with the narrowest subnet that contains it; 0: none */
	unsigned subnet_prefix;
	unsigned tied_index;  /* another interface with an equally narrow subnet; 0: none */
};

/* The family of all the addresses, or AF_UNSPEC if they differ. */
int link_find_family(const struct vip *ips, size_t count);

/* A socket for the requests below. NULL with errno on failure. */
struct mnl_socket *link_open(void);
/* A socket that becomes readable when an interface or an address changes, but not when a virtual IP is renewed. */
struct mnl_socket *link_open_events(int family);
/* Discards the pending events. Returns whether there were any. */
bool link_drain_events(struct mnl_socket *events);

int link_read_state(struct mnl_socket *s, const char *name, struct link_state *ret);
/* With `index` other than 0, only subnets of that interface count. */
int link_survey_addresses(struct mnl_socket *s, const struct vip *ip, unsigned index, struct address_survey *ret);
/* The same for `count` addresses, each on its interface in `links`, with one request. */
int link_survey_all(struct mnl_socket *s, const struct vip *ips, const struct link_state *links, size_t count,
	struct address_survey *ret);

/* The server's own address on the interface from which to ask for `target`: for IPv4 preferably one in its subnet, for
 * IPv6 a link-local one. It is never a virtual IP, and has size 0 if there is none. */
int link_find_source(struct mnl_socket *s, const struct vip *target, unsigned index, struct vip *ret);

/* Lists the permanent addresses of this server: no virtual, temporary or link-local ones. */
struct probe_addresses;
int link_list_own_addresses(struct mnl_socket *s, struct probe_addresses *ret);

#define LINK_MACS_MAX 4096 /* further interfaces are left out */

struct link_macs {
	uint8_t (*at)[ETH_ALEN]; /* the caller frees it */
	size_t count;
};

/* Replaces `macs`, which begins zeroed, with the MAC addresses of the interfaces that are up. */
int link_list_macs(struct mnl_socket *s, struct link_macs *macs);

/* Adds the address, or replaces its lifetime. To the kernel, each `prefix` makes a different IPv4 address. */
int link_set_address(struct mnl_socket *s, const struct vip *ip, unsigned prefix, unsigned index, uint32_t lifetime_s);
/* Succeeds if the address is not there. */
int link_remove_address(struct mnl_socket *s, const struct vip *ip, unsigned prefix, unsigned index);
/* Removes the address and its route wherever it has the mark, whatever its prefix. */
int link_remove_leftover(struct mnl_socket *s, const struct vip *ip);

/* The route to the subnet, for an interface that has no address of its own there. It ends with the address. */
int link_set_route(struct mnl_socket *s, const struct vip *ip, unsigned index, uint32_t lifetime_s);
void link_remove_route(struct mnl_socket *s, const struct vip *ip, unsigned index);

/* Lists the gateway that replies from `ip` would use on the interface, if any, and then the neighbors of its family that
 * were confirmed last. Returns their number, at most REACH_HOSTS_MAX. What cannot be read is left out. */
struct reach_host;
size_t link_list_hosts(struct mnl_socket *s, const struct vip *ip, unsigned index, struct reach_host *ret);

/* Does the kernel lack the MAC address of the gateway that replies from `ip` would use? It is asked to confirm that
 * address, which takes up to LINK_RESOLVE_MS if it had none. False without a gateway, and if the kernel does not tell.
 */
#define LINK_RESOLVE_MS 3000
bool link_misses_gateway(struct mnl_socket *s, const struct vip *ip);

#endif
