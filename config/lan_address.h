/* SPDX-License-Identifier: Apache-2.0 */
/* lan_address.h: the private address that a join string has in addition to `announce`.
 *
 * Many routers do not forward packets from the LAN to their own public address (hairpin NAT), so a server in the same
 * LAN needs this address. Only join strings have it, because the operator decides who gets those. */
#ifndef P2POS_CONFIG_LAN_ADDRESS_H
#define P2POS_CONFIG_LAN_ADDRESS_H

#include "config/config.h"
#include "proto/multi/endpoint.h"

/* Returns the first private IPv4 address in `interfaces` on which the node listens, outside net.ignore_networks.
 * Returns none unless the node is behind NAT and announces only public addresses. */
struct endpoint_addrs config_find_lan_address(
	const struct config *cfg, const struct maddr_ip *interfaces, size_t count);

#endif
