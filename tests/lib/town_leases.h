/* SPDX-License-Identifier: Apache-2.0 */
/* town_leases.h: one lease on a simulated cluster of any size (town.h). Every node runs the lease module, and connects to
 * the voters on demand, as the daemon does. The test fails if the lease ever has two holders.
 *
 * A node cannot be restarted. lease_sim.h has that and many other faults, for a few nodes. */
#ifndef P2POS_TESTS_LIB_TOWN_LEASES_H
#define P2POS_TESTS_LIB_TOWN_LEASES_H

#include "tests/lib/town_app.h"

struct town_lease_node;

struct town_leases {
	struct town_app app; /* for town_opts */
	unsigned grants, losses;

	/* Private. */
	struct town *town;
	struct town_lease_node *nodes;
	uint64_t token;
};

/* Call it before the first node starts. */
void town_leases_init(struct town_leases *l, struct town *t);
/* Call it before town_free(). */
void town_leases_deinit(struct town_leases *l);
void town_leases_take(struct town_leases *l, unsigned node, int64_t term_ms);
/* Returns -1 if there is none. A node that is down holds the lease until it expires. */
int town_leases_find_holder(const struct town_leases *l);

#endif
