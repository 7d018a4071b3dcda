/* SPDX-License-Identifier: Apache-2.0 */
/* local_health.h: the local health score of Lifeguard. It estimates how likely a missing response is the fault of this
 * node or its network, rather than of the member.
 *
 * Zero is healthy. Each sign of trouble raises the score, and it falls by one point every five seconds. Fractions are
 * dropped, so a single late response has no effect. */
#ifndef P2POS_LIVENESS_LOCAL_HEALTH_H
#define P2POS_LIVENESS_LOCAL_HEALTH_H

#include "proto/base/clock.h"

#define LOCAL_HEALTH_DELAY_MAX 4 /* the highest score without stalls; it doubles net.dead_after (timeouts.h) */
#define LOCAL_HEALTH_MAX       8 /* only stalls lead above LOCAL_HEALTH_DELAY_MAX */

/* A zeroed struct is healthy. The fields are private. */
struct local_health {
	mono_t recovers_at;   /* when the score will have fallen to zero */
	mono_t next_delay_at; /* an earlier delay has the same cause as the last one */
};

/* Records a response that needed a retransmission, or a refuted suspicion: one point. */
void local_health_note_loss(struct local_health *h, mono_t now);
/* Records a slow response: one point, at most once per second. */
void local_health_note_delay(struct local_health *h, mono_t now);
/* Records a stall of the event loop: two points. */
void local_health_note_stall(struct local_health *h, mono_t now);

unsigned local_health_score(const struct local_health *h, mono_t now);

#endif
