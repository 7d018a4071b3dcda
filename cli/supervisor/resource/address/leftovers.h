/* SPDX-License-Identifier: Apache-2.0 */
/* leftovers.h: removes what supervisors have left that have exited or were killed.
 *
 * An address is abandoned if the fence guards it and no supervisor claims it (address_lock.h). It leaves the fence only after
 * it has been removed from its interface, and its translated connections have been deleted (conntrack.h). While `lo` or
 * a dummy interface has it too, it stays until its service is removed. If NAT or a socket could still use it, it is
 * then retired (retired.h), until a supervisor has it again or its service is removed.
 *
 * Functions return 0 or an errno value, and may wait for the lock of the ruleset. */
#ifndef P2POS_SUPERVISOR_ADDRESS_LEFTOVERS_H
#define P2POS_SUPERVISOR_ADDRESS_LEFTOVERS_H

#include "cli/supervisor/resource/address/control.h"

/* A release that was decided before a claim existed has no effect from this long after the claim. */
#define LEFTOVERS_SETTLE_MS (CONTROL_TICKET_MS + CONTROL_TICK_MS)

/* Removes all abandoned addresses. If no supervisor is left, it removes the ordinary tables too. */
int leftovers_sweep(struct control *c, struct mnl_socket *requests);

/* Takes these addresses out of the retired ones. The caller has claimed and fenced them. */
int leftovers_reinstate(struct control *c, const struct vip *ips, size_t count);

/* Removes the address and does both of the above, unless a living supervisor has it. */
int leftovers_remove(const struct vip *ip);

#endif
