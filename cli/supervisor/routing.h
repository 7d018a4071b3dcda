/* SPDX-License-Identifier: Apache-2.0 */
/* routing.h: watches whether this server could route the clients' packets. Only a comparison with the other candidates
 * makes that a finding, because many services need neither a gateway nor forwarding.
 *
 * Each set has a bit for IPv4 and one for IPv6. Nothing blocks. Times are on the clock of process_now(). */
#ifndef P2POS_SUPERVISOR_ROUTING_H
#define P2POS_SUPERVISOR_ROUTING_H

#include "cli/supervisor/plan.h"

#define ROUTING_FORWARDING_KEY "forwarding" /* the detail of a report that has `forwarding` */

/* It begins zeroed. */
struct routing {
	bool knows_routes;
	uint64_t routes, lost_routes; /* as in struct report_evidence */
	uint64_t suspected;           /* the gateway has just been asked, and the next step decides */
	uint64_t forwarding;          /* of a router: it forwarded packets when it last did not run the service */
	int64_t due_at;

	/* Private. */
	uint64_t standby_routes; /* those that it had when it last did not run the service */
	uint64_t missed;         /* the gateway was unresolved at the last step */
};

/* Call it at `due_at`, while nothing starts or stops. */
void routing_step(struct routing *r, const struct plan *p, enum report_state state);
uint64_t routing_read_forwarding(void);
/* Returns the sysctl that is off here although another candidate of a router has it on, or NULL. */
const char *routing_find_missing_sysctl(const struct plan *p, const struct view_service *view);

#endif
