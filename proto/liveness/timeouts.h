/* SPDX-License-Identifier: Apache-2.0 */
/* timeouts.h: the timeouts of the failure detector. With D = net.dead_after (4 s) and H = the local health score:
 *
 *   response   R = the retransmission timeout of the path, at least 300 ms and at most D/4
 *   probe      R * (1 + H), at most D/4                        after this silence, a member is suspected
 *   report     probe + H * D/4                                 after this, the suspicion is announced to all members
 *   suspicion  from D down to R + D/5, in proportion to the    after this, the member is dead
 *              confirmations; plus H * D/4
 *   proof      1.1 * D, whatever H is                          how long a response may support quorum */
#ifndef P2POS_LIVENESS_TIMEOUTS_H
#define P2POS_LIVENESS_TIMEOUTS_H

#include "proto/base/clock.h"

/* Above the first retransmission of TCP (200 ms). It is also the shortest interval between two pings, because a peer
 * closes a connection that carries more than four per second. */
#define TIMEOUT_RESPONSE_MS_MIN 300

struct timeout_inputs {
	int64_t dead_ms;
	int64_t rto_ms; /* of the path; INT64_MAX if it is unknown */
	unsigned health;
};

int64_t timeout_probe_ms(const struct timeout_inputs *in);
int64_t timeout_report_ms(const struct timeout_inputs *in);
/* `needed` confirmations give the shortest timeout. It must be positive, and not less than `confirmations`. */
int64_t timeout_suspicion_ms(const struct timeout_inputs *in, unsigned confirmations, unsigned needed);

/* The longest probe timeout. An older response is stale: it does not show that the member is reachable now. */
int64_t timeout_stale_ms(int64_t dead_ms);

/* The hard limit on `healthy`. A member is overdue when its newest proof is older than timeout_proof_ms(), and a probe
 * has been unanswered for timeout_overdue_ms(). The second condition exists because most members of a large cluster
 * have not been probed for many seconds. */
int64_t timeout_proof_ms(int64_t dead_ms);
int64_t timeout_overdue_ms(int64_t dead_ms);

#endif
