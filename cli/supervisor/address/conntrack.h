/* SPDX-License-Identifier: Apache-2.0 */
/* conntrack.h: ends the connections that NAT translates from or to a virtual IP.
 *
 * The kernel goes on translating a tracked connection after the address has been removed. The fence drops the replies,
 * but requests would still reach a container, and the replies would return when the address leaves the fence. */
#ifndef P2POS_SUPERVISOR_ADDRESS_CONNTRACK_H
#define P2POS_SUPERVISOR_ADDRESS_CONNTRACK_H

#include <stdatomic.h>

#include "cli/supervisor/address/link.h"

/* Connections that only pass through to the holder stay. Another thread may clear `is_wanted`, after which no more are
 * deleted. Reads the whole table, and may block for seconds. Returns false if the kernel has refused to delete one, as
 * older ones do while it is in a flowtable. */
bool conntrack_delete_translated(const struct vip *ips, size_t count, const atomic_bool *is_wanted);

#endif
