/* SPDX-License-Identifier: Apache-2.0 */
/* conflict.h: checks that no foreign host uses one of a service's virtual IPs.
 *
 * All addresses are probed at the same time. The check of an address ends for good when its probes go unanswered, or
 * when the answers are known to come from the holder of the service:
 *
 * - A holder with the same definition has every address, so nothing is probed.
 * - A holder with another definition has the addresses that its summary lists. The others are probed.
 * - If that summary is cut, an answer is foreign only if a listed address on the same interface is answered by another
 *   MAC address. */
#ifndef P2POS_SUPERVISOR_ADDRESS_CONFLICT_H
#define P2POS_SUPERVISOR_ADDRESS_CONFLICT_H

#include "cli/supervisor/address/link.h"
#include "cli/supervisor/resource.h"

#define CONFLICT_PROBES      4 /* unanswered in a row, after which the address counts as unused */
#define CONFLICT_INTERVAL_MS 50

/* The check of one address. It begins zeroed. */
struct conflict {
	bool is_unused;
	int foreign_answers; /* counted up to 2 */
	uint8_t answerer[ETH_ALEN];

	/* Private. */
	bool is_listed, is_answered;
	int answers, probes_sent, pause_rounds;
};

struct conflict_check {
	/* Set by the owner. The arrays have `count` elements. */
	const struct resource_context *context;
	const struct vip *ips;
	const struct link_state *links;
	struct conflict *conflicts;
	size_t count;
	int sender; /* from neighbor_open() */

	int listeners[2]; /* for IPv4 and IPv6; -1 unless probing, and at first */
};

/* Reads the answers and sends the next probes. Call it every CONFLICT_INTERVAL_MS for as long as it returns true. An
 * address without carrier is skipped. */
bool conflict_probe_all(struct conflict_check *c);
void conflict_close_listeners(struct conflict_check *c);

#endif
