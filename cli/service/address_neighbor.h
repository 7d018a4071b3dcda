/* SPDX-License-Identifier: Apache-2.0 */
/* address_neighbor.h: probes for an address and announces it, by ARP (RFC 5227) or neighbor discovery (RFC 4861).
 *
 * These packets bypass nftables, so the caller must check its deadline before it announces. Nothing here waits. */
#ifndef P2POS_SERVICE_ADDRESS_NEIGHBOR_H
#define P2POS_SERVICE_ADDRESS_NEIGHBOR_H

#include "cli/service/address_link.h"

/* A socket that only sends. -1 with errno on failure. */
int neighbor_open(void);
/* A socket that also receives the packets in which another host on the interface claims the address. */
int neighbor_open_listener(const struct vip *ip, unsigned index);

/* Asks who has the address, without changing any neighbor's cache. Returns whether the packet was sent. */
bool neighbor_probe(int fd, const struct vip *ip, const struct link_state *link);
/* Empties a listener. Returns whether a host has claimed the address. */
bool neighbor_read_claim(int fd, uint8_t ret_mac[ETH_ALEN]);

/* Sends a gratuitous ARP request, or an unsolicited neighbor advertisement with the override flag. */
void neighbor_announce(int fd, const struct vip *ip, const struct link_state *link, const char *interface);

#endif
