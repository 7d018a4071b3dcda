/* SPDX-License-Identifier: Apache-2.0 */
/* rtt.h: round-trip statistics of one connection, from the responses to probes.
 *
 * Two times are measured. The round-trip time is that of the packet that got through, and is smoothed as in TCP
 * (RFC 6298). The response time runs from the probe to its response, so it includes retransmissions. A response is
 * *late* if its delay indicates a retransmission, and therefore packet loss. */
#ifndef P2POS_LIVENESS_RTT_H
#define P2POS_LIVENESS_RTT_H

#include "proto/base/clock.h"

#define RTT_WINDOW 16 /* the number of recent responses among which late ones are counted */

/* Zero means that nothing was measured. Other modules may read the fields; only the functions below change them. */
struct rtt {
	int64_t smoothed_ns, variation_ns, last_ns;
	int64_t min_response_ns; /* what the path achieves without loss; 0 = unknown */
	uint16_t late_bits;      /* one bit for each response in the window; the lowest is the newest */
	uint8_t responses, late; /* in the window: all responses, and the late ones */
	bool is_known;           /* there is at least one round-trip sample */
};

enum rtt_response {
	RTT_ON_TIME, /* or not measured */
	RTT_SLOW,    /* delayed by a busy host or a long queue: by over 100 ms, or enough to be retransmitted */
	RTT_LATE,    /* probably lost and retransmitted */
};

/* Adds a round-trip time, which must not be negative. */
void rtt_add_sample(struct rtt *r, int64_t rtt_ns);

/* Classifies and counts a response. It is ignored if `response_ns` is not positive or `rtt_ns` is negative. */
enum rtt_response rtt_add_response(struct rtt *r, int64_t response_ns, int64_t rtt_ns, bool is_quic);

/* The retransmission timeout of RFC 6298, without its lower bound. There must be a sample.
 *
 * It is at most what the newest sample alone would give. In a large mesh, a connection gets one sample per minute, so a
 * single slow response would otherwise delay failure detection for a quarter of an hour. */
int64_t rtt_timeout_ms(const struct rtt *r);

#endif
