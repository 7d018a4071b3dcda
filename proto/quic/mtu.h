/* SPDX-License-Identifier: Apache-2.0 */
/* mtu.h: MTU black hole detection (rule R-43; RFC 8899 section 4.3; inside this folder only).
 *
 * ngtcp2 probes for larger datagrams, but never returns to smaller ones when the path changes. It does not report
 * which packets were acknowledged either. A black hole is therefore recognized by its effect: full datagrams are sent,
 * and no acknowledgement covers a datagram's worth of stream data.
 *
 * After 3 probe timeouts of that, datagrams are held to QUIC_PAYLOAD_BYTES_MIN for a while. An outage looks the same,
 * so the first hold is short. It doubles until a large datagram is acknowledged.
 *
 * If datagrams of that size are lost too, pings are answered forever and no data arrives. The connection must end. */
#ifndef P2POS_QUIC_MTU_H
#define P2POS_QUIC_MTU_H

#include "proto/quic/quic.h"

#define QUIC_MTU_HELD_MS  1000   /* the first hold */
#define QUIC_MTU_RAISE_MS 600000 /* the longest hold (RFC 8899 section 5.1.1) */
#define QUIC_MTU_NARROW   6      /* failed trials in a row; each spans about two retransmissions */

struct quic_mtu {
	/* Since data last got through: */
	uint32_t large;   /* datagrams above QUIC_PAYLOAD_BYTES_MIN */
	mono_t since;     /* when the first of them was sent */
	bool is_on_trial; /* a full datagram was sent at `trial_at` */
	mono_t trial_at;  /* otherwise the earliest time of the next trial */
	uint32_t failed_trials;

	int64_t hold_ms; /* of the next hold; 0: QUIC_MTU_HELD_MS */
	mono_t held_until;
};

/* An acknowledgement of packets that were in flight. */
struct quic_ack {
	mono_t sent_at;      /* of the newest of them */
	int64_t rtt_ns;      /* the latest sample */
	size_t stream_bytes; /* that it confirmed in order */
	bool is_complete;    /* no stream data is unacknowledged any more */
};

/* Notes a datagram that was sent. MTU probes are expected to be lost, and must not be noted. */
void quic_mtu_sent(struct quic_mtu *m, size_t len, mono_t now);

/* Notes an acknowledgement. Returns false if the path is too narrow for QUIC. */
bool quic_mtu_acked(struct quic_mtu *m, const struct quic_ack *ack, mono_t now);

/* Whether datagrams must stay small now. */
bool quic_mtu_is_held(struct quic_mtu *m, int64_t pto_ns, mono_t now);

#endif
