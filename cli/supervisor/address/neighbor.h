/* SPDX-License-Identifier: Apache-2.0 */
/* neighbor.h: probes for an address and announces it, by ARP (RFC 5227) or neighbor discovery (RFC 4861).
 *
 * These packets bypass nftables, so the caller must check its deadline before it announces. Nothing here waits. */
#ifndef P2POS_SUPERVISOR_ADDRESS_NEIGHBOR_H
#define P2POS_SUPERVISOR_ADDRESS_NEIGHBOR_H

#include "cli/supervisor/address/link.h"

struct neighbor_claim {
	struct vip ip;  /* without the text */
	unsigned index; /* of the interface; 0 if the packet is to be ignored */
	uint8_t mac[ETH_ALEN];
};

/* A socket that only sends. -1 with errno on failure. */
int neighbor_open(void);
/* A socket that receives, on any interface, the packets in which another host claims one of the addresses of `family`.
 */
int neighbor_open_listener(int family, const struct vip *ips, size_t count);

/* Asks who has the address, without changing any neighbor's cache. Returns whether the packet was sent. */
bool neighbor_probe(int fd, const struct vip *ip, const struct link_state *link);
/* Reads the next packet of a listener, which may be about another address. Returns false if there is none. */
bool neighbor_read_claim(int fd, int family, struct neighbor_claim *ret);

/* Sends a gratuitous ARP request, or an unsolicited neighbor advertisement with the override flag. */
void neighbor_announce(int fd, const struct vip *ip, const struct link_state *link, const char *interface);

#endif
