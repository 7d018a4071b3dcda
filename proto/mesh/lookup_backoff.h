/* SPDX-License-Identifier: Apache-2.0 */
/* lookup_backoff.h: when to ask other members for the addresses of members that cannot be reached.
 *
 * Lookups run in rounds, with an exponential backoff from 1 s to ten minutes. A new loss resets the backoff, at a
 * limited rate, because a member may flap forever. The owner keeps the timer and chooses the members to ask. */
#ifndef P2POS_MESH_LOOKUP_BACKOFF_H
#define P2POS_MESH_LOOKUP_BACKOFF_H

#include "proto/base/bucket.h"
#include "proto/base/rng.h"

/* Zero is the initial state. The fields are private. */
struct lookup_backoff {
	int64_t wait_ms; /* 0 = no member is missing */
	struct bucket rate;
	size_t missing_records; /* at the last lookup_backoff_take_prefetch() */
};

/* A member is missing. Returns the time of the next round, which is never later than `scheduled_at`, the time for which
 * it is scheduled already (MONO_NEVER if it is not). Unless the loss `is_urgent`, the backoff restarts at 10 s. */
mono_t lookup_backoff_note_loss(
	struct lookup_backoff *b, bool is_urgent, mono_t scheduled_at, struct rng *rng, mono_t now);
/* A round has run. Returns the time of the next one. */
mono_t lookup_backoff_end_round(struct lookup_backoff *b, struct rng *rng, mono_t now);
/* No member is missing any more. */
void lookup_backoff_stop(struct lookup_backoff *b);

/* Whether a newly connected member may be asked at once, between two rounds. */
bool lookup_backoff_take_extra(struct lookup_backoff *b, mono_t now);
/* Whether peer records have failed for long enough to justify more expensive lookups. `can_wait` extends that time from
 * one round to 30 s. */
bool lookup_backoff_should_escalate(const struct lookup_backoff *b, bool can_wait);
/* Whether to request peer records before they are needed, given the number of online members without one. */
bool lookup_backoff_take_prefetch(struct lookup_backoff *b, size_t missing_records, struct rng *rng);

#endif
