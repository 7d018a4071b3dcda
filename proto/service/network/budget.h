/* SPDX-License-Identifier: Apache-2.0 */
/* budget.h: limits the ARP and neighbor discovery packets that a service sends on one interface in any second.
 *
 * Switches with ARP inspection commonly shut a port above 15 packets a second. One address gets BUDGET_PACKETS. The
 * rounds of a tiebreaker are never delayed, so their share is reserved. Probes leave room for announcements, so that the
 * search for a failed holder does not delay the takeover. A token bucket would allow its burst on top of its rate.
 *
 * A packet counts when it is scheduled. A round of two packets can leave late, so a switch may count two more. */
#ifndef P2POS_SERVICE_NETWORK_BUDGET_H
#define P2POS_SERVICE_NETWORK_BUDGET_H

#include <stddef.h>

#include "proto/base/clock.h"

#define BUDGET_PACKETS 10
#define BUDGET_TICK_MS 50 /* try again after this time */
#define BUDGET_TICKS   (1000 / BUDGET_TICK_MS + 1)

enum budget_kind { BUDGET_PROBE, BUDGET_ANNOUNCEMENT, BUDGET_KINDS };

struct budget {
	/* Set by the owner. */
	size_t addresses; /* at least 1 */
	size_t reserved;  /* packets a second that are sent without asking; at most BUDGET_PACKETS - 2 */

	/* Private. */
	struct {
		int64_t number;
		unsigned spent[BUDGET_KINDS];
	} ticks[BUDGET_TICKS];
};

/* Returns true, and counts the packet, if it may be sent now. */
bool budget_take(struct budget *b, enum budget_kind kind, mono_t now);

#endif
