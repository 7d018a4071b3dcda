/* SPDX-License-Identifier: Apache-2.0 */
/* netif.h: what the name of a network interface tells. */
#ifndef P2POS_MULTI_NETIF_H
#define P2POS_MULTI_NETIF_H

#include <stdbool.h>

/* Does it lead to containers and virtual machines of this host alone? Others cannot reach its address,
 * and often have the same one themselves; so it is told last. A VPN's leads to others. */
bool netif_is_host_local(const char *name);

#endif
