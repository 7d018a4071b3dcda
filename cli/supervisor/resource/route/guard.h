/* SPDX-License-Identifier: Apache-2.0 */
/* guard.h: a process that removes a route at the end of the lease, or when the supervisor dies.
 *
 * The kernel cannot do that for every route. Only IPv6 routes expire. An IPv4 route ends with its source address only
 * in the main table, and naming a virtual IP as the source would change the server's own connections.
 *
 * Both processes share one timer, so a renewal does not wake the guard. */
#ifndef P2POS_SUPERVISOR_ROUTE_GUARD_H
#define P2POS_SUPERVISOR_ROUTE_GUARD_H

#include "cli/supervisor/resource/route/spec.h"

struct route_guard {
	int fd, timer;
};

#define ROUTE_GUARD_INIT ((struct route_guard){.fd = -1, .timer = -1})

/* Sets the time of the removal; INT64_MAX means never. Starts the process unless it runs. Returns 0 or an errno value.
 */
int route_guard_arm(struct route_guard *g, const struct route_spec *spec, int64_t remove_at);
/* The process removes the route once more, and exits. */
void route_guard_deinit(struct route_guard *g);

#endif
