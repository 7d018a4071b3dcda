/* SPDX-License-Identifier: Apache-2.0 */
/* fence.h: silences the virtual IPs of a service at a deadline, even if this process is frozen or dead.
 *
 * nftables rules (ruleset.h) drop the traffic of an address unless it has a set element with a timeout. All services of
 * a server share the rules, so the cost of a packet does not depend on their number. A packet on the loopback interface
 * (control.h) refreshes the element, so a renewal needs neither another supervisor nor the lock of the ruleset.
 *
 * The timeout is relative, and a packet can be late. This process reads the clock after it has seen its ticket in the
 * kernel, and asks for what remains less the 20 ms of a ticket. However long it is stalled, the element ends by the
 * deadline.
 *
 *   IDLE -> TICKET_SENT -> COMMAND_SENT -> IDLE       usually within one call; an unconfirmed packet starts it again
 *
 * The rules exist in several copies (copies.h). When one is missing or the ruleset has changed, a thread creates it
 * again and covers new flowtables (flowtables.h). A standby does that too, because NAT rules or a second copy of the
 * address can serve clients long after the address has been removed. After a block, the same thread ends the translated
 * connections (conntrack.h).
 *
 * Only fence_check_support(), fence_new() and fence_free() can block. Functions return 0 or an errno value. Times are
 * on the clock of process_now(). */
#ifndef P2POS_SUPERVISOR_ADDRESS_FENCE_H
#define P2POS_SUPERVISOR_ADDRESS_FENCE_H

#include <stddef.h>

#include "cli/supervisor/resource/address/link.h"

struct fence;

struct fence_opts {
	const struct vip *ips; /* borrowed for the life of the fence */
	size_t count;
	int64_t term_ms;
	struct mnl_socket *requests; /* from link_open(); borrowed for the life of the fence */
	int sender;                  /* from packet_open(); borrowed for the life of the fence */
	int inherited;               /* the fence_socket() of a killed supervisor, or -1; borrowed */
};

/* Checks that the kernel accepts the rules, without installing them. ENETDOWN: the loopback interface is down. */
int fence_check_support(struct mnl_socket *requests, const struct vip *ip);

/* Claims and blocks the addresses, and removes what dead processes have left (leftovers.h). Fails with EBUSY if a
 * living process has claimed one of them, and may then set `ret_busy` to its index. Fails with EUSERS if it
 * can neither share nor create an owned copy. */
int fence_new(const struct fence_opts *o, struct fence **ret, size_t *ret_busy);
/* With `keep_rules`, the addresses stay in the fence, as after a kill. */
void fence_free(struct fence *f, bool keep_rules);
/* While any process keeps this descriptor open, the rules survive a kill and a flush together. */
int fence_socket(const struct fence *f);

/* Lets traffic pass until `deadline`, or up to 20 ms and a sixteenth of the term less. */
void fence_allow_until(struct fence *f, int64_t deadline);
void fence_block(struct fence *f);

/* Continues what these two have begun, and watches the ruleset. Call it by fence_wakeup(). */
void fence_step(struct fence *f);
int64_t fence_wakeup(const struct fence *f);
/* Whether a block has yet to take effect, because its packets are late or lost. */
bool fence_is_blocking(const struct fence *f);
/* True from fence_allow_until() until the next block. */
bool fence_has_deadline(const struct fence *f);
/* Why the rules could not be renewed or restored, or 0. The first fence_allow_until() after a block resets it. */
int fence_error(const struct fence *f);
/* Why some traffic can pass the fence (flowtables.h), or NULL. */
const char *fence_gap(const struct fence *f);

#endif
