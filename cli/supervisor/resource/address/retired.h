/* SPDX-License-Identifier: Apache-2.0 */
/* retired.h: keeps an address silent after its supervisor has exited.
 *
 * A NAT rule that names the address works without it, so this server would serve again the clients that have missed the
 * takeover. An open IPv6 socket can also still send from it. The fence cannot stay, because another program may be
 * given the address next. A table of its own therefore drops these packets only while the address is not local
 * (ruleset.h). It exists only while it has addresses.
 *
 * Functions return 0 or an errno value. */
#ifndef P2POS_SUPERVISOR_ADDRESS_RETIRED_H
#define P2POS_SUPERVISOR_ADDRESS_RETIRED_H

#include "cli/supervisor/resource/address/link.h"

#define RETIRED_MAX 1024

/* Whether a TCP or UDP socket can still send from an IPv6 address among these. True if that cannot be read. */
bool retired_has_sockets(const struct vip *ips, size_t count);

int retired_list(struct mnl_socket *s, void (*visit)(const void *address, size_t size, void *arg), void *arg);
/* Fails with ERESTART unless the ruleset still has this generation, and with E2BIG beyond RETIRED_MAX. */
int retired_replace(struct mnl_socket *s, uint32_t generation, const struct vip *ips, size_t count);

#endif
