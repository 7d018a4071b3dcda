/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/liveness/rtt.h"

#include <assert.h>

#define LATE_QUIC_MS 22  /* QUIC retransmits after the acknowledgement delay at the earliest, which is 25 ms */
#define LATE_TCP_MS  180 /* TCP retransmits after 200 ms at the earliest */
#define SLOW_MS      100 /* more than the jitter of an idle host and network */

_Static_assert(RTT_WINDOW == 8 * sizeof(((struct rtt *)0)->late_bits), "one bit for each response in the window");

void rtt_add_sample(struct rtt *r, int64_t rtt_ns)
{
	int64_t deviation;

	assert(rtt_ns >= 0);
	r->last_ns = rtt_ns;
	if (!r->is_known) {
		r->is_known = true;
		r->smoothed_ns = rtt_ns;
		r->variation_ns = rtt_ns / 2;
		return;
	}
	deviation = r->smoothed_ns > rtt_ns ? r->smoothed_ns - rtt_ns : rtt_ns - r->smoothed_ns;
	r->variation_ns += (deviation - r->variation_ns) / 4;
	r->smoothed_ns += (rtt_ns - r->smoothed_ns) / 8;
	assert(r->smoothed_ns >= 0 && r->variation_ns >= 0);
}

/* QUIC measures the round trip of the packet that got through, so any time beyond it was spent waiting for a
 * retransmission. TCP hides its retransmissions, so the fastest response serves as the baseline there. */
enum rtt_response rtt_add_response(struct rtt *r, int64_t response_ns, int64_t rtt_ns, bool is_quic)
{
	int64_t waited_ms;
	bool is_late;

	if (response_ns <= 0 || rtt_ns < 0)
		return RTT_ON_TIME;
	if (r->min_response_ns == 0 || response_ns < r->min_response_ns)
		r->min_response_ns = response_ns;
	waited_ms = (response_ns - (is_quic ? rtt_ns : r->min_response_ns)) / NS_PER_MS;
	is_late = waited_ms > (is_quic ? LATE_QUIC_MS : LATE_TCP_MS);
	r->late_bits = (uint16_t)(r->late_bits << 1 | is_late);
	r->late = (uint8_t)__builtin_popcount(r->late_bits);
	if (r->responses < RTT_WINDOW)
		r->responses++;
	assert(r->late <= r->responses);
	/* A peer that waits for a CPU also causes a retransmission, but then the packet that got through is slow too. */
	if (is_late)
		return is_quic && rtt_ns - r->min_response_ns > LATE_QUIC_MS * NS_PER_MS ? RTT_SLOW : RTT_LATE;
	return response_ns - r->min_response_ns > SLOW_MS * NS_PER_MS ? RTT_SLOW : RTT_ON_TIME;
}

int64_t rtt_timeout_ms(const struct rtt *r)
{
	int64_t smoothed_ns = r->smoothed_ns + 4 * r->variation_ns, fresh_ns = 3 * r->last_ns;

	assert(r->is_known);
	return (smoothed_ns < fresh_ns ? smoothed_ns : fresh_ns) / NS_PER_MS;
}
