/* SPDX-License-Identifier: Apache-2.0 */
/* hook_sim.h: a --on-change command that is slow and may fail, and the application whose role it sets. */
#ifndef P2POS_TESTS_LIB_HOOK_SIM_H
#define P2POS_TESTS_LIB_HOOK_SIM_H

#include "proto/service/candidate/candidate.h"
#include "tests/lib/lease_sim.h"

#define HOOK_SIM_RUN_MS 3000 /* the longest run */

struct hook_sim {
	unsigned failure_percent; /* fault */

	struct hook_values applied; /* HOOK_INIT if the application's role is unknown */
	unsigned standby_runs, handover_runs;
	unsigned restarts;                       /* of the application, which nothing shows; a fault */
	unsigned restarts_seen, restarts_healed; /* by the last run that has begun, and that has succeeded */
	bool has_data;                           /* a run has shown that since the application started */
	bool may_fall_behind;                    /* since that run, one has failed or the node was out of touch */
	bool is_running, is_promotion, will_fail;
	struct hook_run run;
	mono_t ends_at;
};

/* Performs the actions of node `i` that concern the hook, and ignores the others. */
void hook_sim_perform(
	struct hook_sim *h, struct lease_sim *s, unsigned i, struct candidate *c, const struct candidate_action *a);
/* After a turn: the application has the role that the status implies, or the status says that it may not. */
bool hook_sim_matches_status(const struct hook_sim *h, const struct candidate_status *status);

#endif
