/* SPDX-License-Identifier: Apache-2.0 */
/* machine.h: the transitions of the state machine in detector.h. Private to proto/liveness.
 *
 * Each input in detector.c records its fact, and then calls machine_advance(). */
#ifndef P2POS_LIVENESS_MACHINE_H
#define P2POS_LIVENESS_MACHINE_H

#include "proto/liveness/detector.h"

static inline bool time_is_set(mono_t t)
{
	return t.ns != MONO_ZERO.ns;
}

static inline bool machine_are_voters_meshed(const struct detector *d)
{
	return d->config.heartbeat_ms == 0 || d->config.are_voters_meshed;
}

/* Do the rules of a full mesh apply to the member? */
static inline bool machine_is_meshed(const struct detector *d, const struct detector_member *m)
{
	return machine_are_voters_meshed(d) && !m->is_non_voting;
}

static inline bool machine_is_peripheral(const struct detector *d, const struct detector_member *m)
{
	return machine_are_voters_meshed(d) && m->is_non_voting;
}

static inline size_t machine_count_voters(const struct detector *d)
{
	return d->config.members - d->config.non_voting;
}

/* Includes this node if it votes. */
static inline size_t machine_count_online_voters(const struct detector *d)
{
	return (d->config.is_active && !d->config.is_non_voting) + d->online_count;
}

static inline bool machine_has_quorum(const struct detector *d)
{
	return 2 * machine_count_online_voters(d) > machine_count_voters(d);
}

/* Has the member given a proof on another route since its path fell silent, or does it have no path? */
bool machine_is_path_bypassed(const struct detector_member *m);

void machine_set_path(struct detector *d, struct detector_member *m, enum path_state next);
/* Makes the member ALIVE, and restarts its suspicion timeout. */
void machine_refute(struct detector *d, struct detector_member *m, mono_t now);
/* Makes an online member SUSPECT. */
void machine_suspect(struct detector *d, struct detector_member *m, mono_t now);
/* Makes the member DEAD. A forwarded proof revives it only if it is from after `lost_at`. */
void machine_declare_dead(
	struct detector *d, struct detector_member *m, enum alive_loss loss, mono_t lost_at, mono_t now);
/* Rebuilds the lists and counts that depend on the roles. machine_advance() must follow for every member. */
void machine_recount(struct detector *d);
/* Takes the member out of all lists and counts. */
void machine_unlink(struct detector *d, struct detector_member *m);

/* Makes the transitions that are due, sends a probe that is due, and sets the member's next deadline. */
void machine_advance(struct detector *d, struct detector_member *m, mono_t now);
/* Applies the hard limit on `healthy`. Call it after the last machine_advance() of an input. */
void machine_enforce_limit(struct detector *d, mono_t now);

#endif
