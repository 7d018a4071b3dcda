/* SPDX-License-Identifier: Apache-2.0 */
/* copies_sim.h: makes a service of service_sim.h a replicated database, by the rules of docs/guides/postgresql.md.
 *
 * The model has no WAL and shares no decision with the product; pg_sim.h runs the real ones. Replication has its own
 * network, which always works. A copy runs while its supervisor does, unless `fails_check` is set. Only a node with
 * quorum takes part in an election or learns of a new primary. Sets of copies are bitmaps. */
#ifndef P2POS_TESTS_LIB_COPIES_SIM_H
#define P2POS_TESTS_LIB_COPIES_SIM_H

#include "tests/lib/service_sim.h"

/* Set the options, and zero the rest. */
struct copies_sim {
	unsigned quorum; /* W of --synchronous; 0: asynchronous */
	bool has_async_fallback;
	bool is_old; /* the supervisors do not report these options */

	bool commits;

	/* Private. */
	unsigned timeline; /* 0 before the first primary */
	unsigned primary, streaming, recorded;
	int64_t closed_ms; /* for how long there has been no primary */
	bool is_open, is_alone, has_handed_over;
};

/* Call it after each service_sim_step(). */
void copies_sim_step(struct copies_sim *d, struct service_sim *c, unsigned name);

#endif
