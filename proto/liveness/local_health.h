/* SPDX-License-Identifier: Apache-2.0 */
/* local_health.h: signs that this node or its network is slow, rather than that a member has failed.
 *
 * The idea is the local health of Lifeguard. Instead of one score there are four conditions, and the failure detector
 * reacts to each with longer timeouts or fewer messages:
 *
 *   condition   begins with                                   ends
 *   loss        one retransmitted response                    30 s after the last one
 *   congested   more than 3 slow responses, or 1 in 5 s       30 s later; 60 s after an overload
 *   overloaded  3 stalls of the event loop, each within 10 s  10 s after the last stall
 *   mistaken    more than 3 refuted suspicions, or 1 in 5 s   30 s later */
#ifndef P2POS_LIVENESS_LOCAL_HEALTH_H
#define P2POS_LIVENESS_LOCAL_HEALTH_H

#include "proto/base/bucket.h"
#include "proto/liveness/rtt.h"

/* Zero is healthy. The fields are private. */
struct local_health {
	mono_t stalled_at; /* the last stall */
	unsigned stalls;   /* consecutive ones */
	mono_t late_at;    /* the last retransmitted response on any connection; MONO_ZERO = never */
	mono_t slow_at;    /* the last slow response that was counted */
	mono_t congested_until, mistaken_until;
	struct bucket slow_rate, refuted_rate;
};

/* Records a response on any connection, as classified by rtt_add_response(). */
void local_health_note_response(struct local_health *h, enum rtt_response response, mono_t now);
/* Records a stall of the event loop. */
void local_health_note_stall(struct local_health *h, mono_t now);
/* Records that the node postpones work because it is overloaded. Catching up counts as congestion. */
void local_health_note_backlog(struct local_health *h, mono_t now);
/* Records a suspicion that its member refuted in time. */
void local_health_note_refutation(struct local_health *h, mono_t now);

bool local_health_sees_loss(const struct local_health *h, mono_t now);
bool local_health_is_congested(const struct local_health *h, mono_t now);
bool local_health_is_overloaded(const struct local_health *h, mono_t now);
bool local_health_is_mistaken(const struct local_health *h, mono_t now);

#endif
