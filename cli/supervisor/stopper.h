/* SPDX-License-Identifier: Apache-2.0 */
/* stopper.h: stops a resource, after it has reset the connections of the addresses that the policy names.
 *
 * Until then the resource keeps running under the lease, so its deadlines and its fence work as at any other time. */
#ifndef P2POS_SUPERVISOR_STOPPER_H
#define P2POS_SUPERVISOR_STOPPER_H

#include "cli/supervisor/plan.h"

struct stopper {
	int fd;          /* poll it for POLLIN; -1 unless a stop waits */
	int64_t stop_at; /* of the lease; the owner keeps it current */

	/* Private. */
	struct cli *c;
	const struct plan *plan;
	int reset; /* of connections.h; open until the addresses have stopped */
	struct policy_range range;
	size_t waiting;
	int64_t give_up_at;
};

#define STOPPER_INIT(cli, p) {.fd = -1, .c = (cli), .plan = (p), .reset = -1}

/* The resource may still be running afterwards. A later step then stops it. */
void stopper_stop(struct stopper *s, size_t index, struct policy_range disconnect);
/* Returns true if it has stopped the resource `ret_index`. */
bool stopper_step(struct stopper *s, size_t *ret_index);
int64_t stopper_wakeup(const struct stopper *s);

#endif
