/* SPDX-License-Identifier: Apache-2.0 */
/* interfaces.h: the addresses of this machine. */
#ifndef P2POS_IO_INTERFACES_H
#define P2POS_IO_INTERFACES_H

#include "proto/multi/subnet.h"

#define INTERFACE_IPS_MAX 64 /* the rest is left out */

/* Addresses of all interfaces that are up, ports 0, in the kernel's order but those of bridges to
 * containers last (netif.h), without duplicates. Addresses that are deprecated and have a limited lifetime are left
 * out; that is how a virtual IP is marked, which must not be advertised as this node's own.
 * Returns how many were written (at most `max`); 0 also when the kernel does not say. */
size_t interface_ips(struct maddr_ip *ret, size_t max);

/* The same with the number of bits of each that belong to its network. */
size_t interface_networks(struct maddr_ip *ret, uint8_t *ret_bits, size_t max);

struct interface_address {
	char name[16]; /* of the interface, without an alias label */
	struct subnet address;
};
/* The same with the interface of each. */
size_t interface_list_addresses(struct interface_address *ret, size_t max);

/* getifaddrs(), but `ifa_addr` is NULL for the addresses that are deprecated and have a limited lifetime, however many
 * there are. Returns NULL on failure. The caller calls freeifaddrs(). */
struct ifaddrs *interface_read_lasting(void);

/* Whether this machine has the address now; "any" it always has. */
bool interface_has(const struct maddr_ip *ip);

#endif
