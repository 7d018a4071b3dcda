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

static inline bool machine_is_full_mesh(const struct detector *d)
{
	return d->config.heartbeat_ms == 0;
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
/* Takes the member out of all lists and counts. */
void machine_unlink(struct detector *d, struct detector_member *m);

/* Makes the transitions that are due, sends a probe that is due, and sets the member's next deadline. */
void machine_advance(struct detector *d, struct detector_member *m, mono_t now);
/* Applies the hard limit on `healthy`. Call it after the last machine_advance() of an input. */
void machine_enforce_limit(struct detector *d, mono_t now);

#endif
