/* SPDX-License-Identifier: Apache-2.0 */
/* subnet.h: IP networks in CIDR notation, such as 10.0.0.0/24 and fd00::/64. */
#ifndef P2POS_MULTI_SUBNET_H
#define P2POS_MULTI_SUBNET_H

#include "proto/multi/maddr.h"

#define SUBNET_TEXT_SIZE 52

/* Zero is no network, and contains no address. */
struct subnet {
	struct maddr_ip ip; /* any address in the network; the port is ignored */
	uint8_t bits;
};

/* Keeps the host part of the address. Returns false if `text` is not ADDRESS/LENGTH. */
bool subnet_parse(struct bytes text, struct subnet *ret);
/* Writes ADDRESS/LENGTH, or "" for no network, and returns `to`. */
char *subnet_text(const struct subnet *net, char to[SUBNET_TEXT_SIZE]);

/* The same network with a host part of zero. */
struct subnet subnet_mask(const struct subnet *net);
bool subnet_contains(const struct subnet *net, const struct maddr_ip *ip);

/* Compares two IP addresses without their ports. */
bool subnet_is_same_ip(const struct maddr_ip *a, const struct maddr_ip *b);

#endif
