/* SPDX-License-Identifier: Apache-2.0 */
/* nat.h: detects NAT.
 *
 * A rule that names a virtual IP, or a tracked connection, redirects requests even if no interface has the address. The
 * chain that drops them (ruleset.h) exists on every server, because NAT can appear while no supervisor can react. */
#ifndef P2POS_SUPERVISOR_ADDRESS_NAT_H
#define P2POS_SUPERVISOR_ADDRESS_NAT_H

#include "cli/supervisor/resource/address/nft.h"

/* In ascending order of evidence. */
enum nat_use { NAT_ABSENT, NAT_UNKNOWN, NAT_PRESENT };

/* Looks for NAT chains and IPVS services. `s` is NULL without nftables. */
enum nat_use nat_detect(struct mnl_socket *s);

#endif
