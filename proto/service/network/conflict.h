/* SPDX-License-Identifier: Apache-2.0 */
/* conflict.h: decides whether a foreign host uses a virtual IP.
 *
 * The check of an address ends for good when its probes go unanswered, or when the answers are known to come from the
 * holder of the service:
 *
 * - A holder with the same definition has every address, so nothing is probed.
 * - A holder with another definition has the addresses that its summary lists. The others are probed.
 * - If that summary is cut, an answer is foreign only if the listed addresses on the same interface are answered by other
 *   MAC addresses. */
#ifndef P2POS_SERVICE_NETWORK_CONFLICT_H
#define P2POS_SERVICE_NETWORK_CONFLICT_H

#include "proto/service/network/evidence.h"

#define CONFLICT_PROBES      4 /* unanswered in a row, after which the address counts as unused */
#define CONFLICT_INTERVAL_MS 50

/* What is known about another node that holds the service. Zeroed if there is none. */
struct conflict_holder {
	bool has_all;
	bool is_summary_cut;
	struct mac_set macs; /* which answer for the listed addresses */
};

/* The check of one address. It begins zeroed. */
struct conflict {
	bool is_listed; /* in the holder's summary; set by the owner */
	bool is_unused;
	int foreign_answers; /* counted up to 2 */
	uint8_t answerer[MAC_SIZE];

	/* Private. */
	bool was_answered;
	mono_t counted_at, pause_until;
};

/* Call it every CONFLICT_INTERVAL_MS until `is_unused`. Returns true if a probe is due. */
bool conflict_step(struct conflict *c, const struct evidence *e, const struct conflict_holder *holder, mono_t now);

#endif
