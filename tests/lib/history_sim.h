/* SPDX-License-Identifier: Apache-2.0 */
/* history_sim.h: a node's table of snapshots in memory, with proto/membership/backfill.h and the audit on top. */
#ifndef P2POS_TESTS_LIB_HISTORY_SIM_H
#define P2POS_TESTS_LIB_HISTORY_SIM_H

#include "proto/membership/backfill.h"
#include "proto/membership/snapshot_log.h"

/* Zero is empty. */
struct sim_history {
	size_t count;
	struct history_row *rows;
	uint8_t complete[SNAPSHOT_HASH_BYTES]; /* the mark of the backfill */
};

void sim_history_deinit(struct sim_history *h);
void sim_history_copy(struct sim_history *to, const struct sim_history *from);
/* Replaces the row with the same hash, if there is one. */
void sim_history_put(struct sim_history *h, const struct snapshot *s);
/* The result is empty if there is no such row. */
struct bytes sim_history_find(const struct sim_history *h, const uint8_t hash[SNAPSHOT_HASH_BYTES]);
/* Carries out the next action of the backfill, and returns it. `sources` has `f->source_count` entries. */
enum backfill_action sim_history_step(struct sim_history *h, struct backfill *b, const struct backfill_facts *f,
	const struct sim_history *const *sources);
/* As `member log --verify` does. */
struct snapshot_log_proof sim_history_audit(const struct sim_history *h, const struct key_public *system);

#endif
