/* SPDX-License-Identifier: Apache-2.0 */
/* netif.h: classifies network interfaces by name. */
#ifndef P2POS_MULTI_NETIF_H
#define P2POS_MULTI_NETIF_H

#include <stdbool.h>

/* Returns whether the interface leads only to containers and virtual machines on this host. Other hosts cannot reach
 * its address and often use the same one, so it is advertised last. VPN interfaces do not count. */
bool netif_is_host_local(const char *name);

#endif
