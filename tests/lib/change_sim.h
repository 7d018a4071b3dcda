/* SPDX-License-Identifier: Apache-2.0 */
/* change_sim.h: drives the sequencer of one node of lease_sim.h, as the daemon's publish queue does. */
#ifndef P2POS_TESTS_LIB_CHANGE_SIM_H
#define P2POS_TESTS_LIB_CHANGE_SIM_H

#include "proto/publish/sequencer.h"
#include "tests/lib/lease_sim.h"

/* Zero is idle, and is the state after a restart. */
struct sim_publisher {
	struct sequencer sequencer;
	const struct snapshot *snapshot;
	uint64_t op_id, verdict_token;
};

/* `snapshot` is borrowed until the change is done. */
void sim_start_change(
	struct lease_sim *s, unsigned node, struct sim_publisher *p, const struct snapshot *snapshot, enum sequencer_mode mode);
/* Call it every SEQUENCER_STEP_MS. Returns true when the change is done. */
bool sim_step_change(struct lease_sim *s, unsigned node, struct sim_publisher *p);
/* Call it from `on_membership_value`. */
void sim_note_change_value(struct lease_sim *s, unsigned node, struct sim_publisher *p, const struct leases_decision *d);

#endif
