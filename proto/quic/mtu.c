/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/quic/mtu.h"

#define FULL_BYTES (QUIC_PAYLOAD_BYTES_MIN - 64) /* a datagram of this size counts as full */
#define DATA_BYTES 1000                          /* a full datagram carries at least this much stream data */
#define PAUSE_NS   (25 * NS_PER_MS)              /* the usual max_ack_delay */

void quic_mtu_sent(struct quic_mtu *m, size_t len, mono_t now)
{
	if (len > QUIC_PAYLOAD_BYTES_MIN && m->large++ == 0)
		m->since = now;
	/* Large datagrams count too. If only they are lost, the hold gets data through before the last trial. */
	if (len > FULL_BYTES && !m->is_on_trial && mono_reached(m->trial_at, now)) {
		m->is_on_trial = true;
		m->trial_at = now;
	}
}

bool quic_mtu_acked(struct quic_mtu *m, const struct quic_ack *ack, mono_t now)
{
	if (ack->stream_bytes > QUIC_PAYLOAD_BYTES_MIN && m->large && !mono_before(ack->sent_at, m->since))
		m->hold_ms = 0;
	if (ack->stream_bytes >= DATA_BYTES || ack->is_complete) {
		*m = (struct quic_mtu){.hold_ms = m->hold_ms, .held_until = m->held_until};
	} else if (m->is_on_trial && mono_reached(m->trial_at, ack->sent_at)) {
		/* A packet that is no older arrived. The pause keeps one burst of losses from failing several trials.
		 * The probe timeout would be too long: ngtcp2 resets it to a second after persistent congestion. */
		m->is_on_trial = false;
		m->trial_at = mono_add_ns(now, 2 * ack->rtt_ns + PAUSE_NS);
		m->failed_trials++;
	}
	return m->failed_trials < QUIC_MTU_NARROW;
}

bool quic_mtu_is_held(struct quic_mtu *m, int64_t pto_ns, mono_t now)
{
	if (m->large >= QUIC_MTU_LOST_MAX && mono_since_ns(now, m->since) > 3 * pto_ns) {
		if (!m->hold_ms)
			m->hold_ms = QUIC_MTU_HELD_MS;
		m->held_until = mono_add_ms(now, m->hold_ms);
		m->hold_ms = m->hold_ms * 2 < QUIC_MTU_RAISE_MS ? m->hold_ms * 2 : QUIC_MTU_RAISE_MS;
		m->large = 0;
	}
	return mono_before(now, m->held_until);
}
