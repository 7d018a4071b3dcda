/* SPDX-License-Identifier: Apache-2.0 */
/* clock_trust.h: decides whether this node's wall clock may be wrong (docs/reference/clocks.md). Pure.
 *
 * The *reference* is the last time that the node has trusted, advanced by the monotonic clock. It is stored, so it
 * survives a restart, and then lacks the downtime. While the wall clock may be wrong, the present is a range:
 *
 *   - Delete, reject or expire something only if its time has come at `earliest`.
 *   - Accept something only if it is still valid at `latest`, and date new records with `latest`.
 *
 * Whatever expires between the two waits. Offsets are a wall clock minus the monotonic clock, in seconds. */
#ifndef P2POS_LIVENESS_CLOCK_TRUST_H
#define P2POS_LIVENESS_CLOCK_TRUST_H

#include <stddef.h>

#include "proto/base/clock.h"

#define CLOCK_TOLERANCE_SEC 10    /* clocks that differ by no more than this agree */
#define CLOCK_WAIT_SEC      3600  /* a clock that has run this long without a step is trusted */
#define CLOCK_DISPUTE_SEC   86400 /* the same, if a member has contradicted it */

enum clock_trust_state {
	CLOCK_TRUSTED,
	CLOCK_AHEAD,    /* of the reference: it was set forward, or the node was off */
	CLOCK_BEHIND,   /* the reference: it was set back, or has lost the time */
	CLOCK_OUTVOTED, /* it differs from the clocks of most members */
};

/* `earliest` and `latest` include the wall clock, and equal it if it is trusted. */
struct clock_range {
	enum clock_trust_state state;
	wall_t earliest, latest;
};

/* What the members' heartbeats say (skew.h). */
struct clock_witnesses {
	size_t count; /* of the other members behind the median; 0: there is no median */
	int64_t median_sec;
	bool has_quorum;
};

struct clock_trust {
	int64_t reference_sec;
	int64_t candidate_sec; /* the offset of the wall clock since its last step */
	mono_t waits_since;
	bool is_disputed; /* a member has contradicted the candidate */
};

/* Starts from the result of clock_trust_get_reference() in an earlier run, or else from the wall clock. */
void clock_trust_load(struct clock_trust *t, wall_t stored, mono_t now);
struct clock_range clock_trust_assess(
	const struct clock_trust *t, const struct clock_witnesses *w, wall_t wall, mono_t now);
/* Follows a trusted clock, and times the wait of any other. Call it several times a minute. */
void clock_trust_update(struct clock_trust *t, const struct clock_witnesses *w, wall_t wall, mono_t now);
wall_t clock_trust_get_reference(const struct clock_trust *t, wall_t wall, mono_t now);

#endif
