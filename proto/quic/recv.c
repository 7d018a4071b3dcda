/* SPDX-License-Identifier: Apache-2.0 */
/* Passes a datagram to ngtcp2 and evaluates its effect: a sign of life, the response to a ping, the state of the path
 * and the cost of the peer. ngtcp2 has no callback for packets, so all of this is derived from its
 * decryption and stream callbacks and from its statistics (quic.md 6.3). */
#include "proto/quic/conn.h"
#include "proto/quic/path.h"

#define WASTE_SPAN_NS  (10 * NS_PER_SEC)
#define DATAGRAM_BYTES 256 /* the fixed cost of a datagram, expressed in bytes */
#define LONG_HEADER    0x80 /* in the first byte of a packet */

/* The connection that quic_read_datagram() is reading, or NULL. It stands in for the user data that ngtcp2 passes to
 * every callback except the cryptographic ones. */
static _Thread_local struct quic_conn *reading;

/* A packet is authentic if it decrypts. ngtcp2 discards a repeated packet without saying so, so those are refused here:
 * what passes is exactly what ngtcp2 treats as new. The associated data is the header (RFC 9001, 5.3). */
int quic_on_decrypt(uint8_t *to, const ngtcp2_crypto_aead *aead, const ngtcp2_crypto_aead_ctx *key,
	const uint8_t *sealed, size_t len, const uint8_t *nonce, size_t nonce_len, const uint8_t *aad, size_t aad_len)
{
	uint64_t number;
	int liberr;

	/* Handshake packets have numbers of their own, and anyone can compute the keys of the first ones. */
	if (!reading || (aad[0] & LONG_HEADER))
		return ngtcp2_crypto_decrypt_cb(to, aead, key, sealed, len, nonce, nonce_len, aad, aad_len);
	number = quic_replay_decode_number(&reading->replay, bytes_of(aad, aad_len));
	if (!quic_replay_is_new(&reading->replay, number))
		return NGTCP2_ERR_DECRYPT;
	liberr = ngtcp2_crypto_decrypt_cb(to, aead, key, sealed, len, nonce, nonce_len, aad, aad_len);
	if (liberr)
		return liberr;
	quic_replay_add(&reading->replay, number);
	reading->is_authentic = true;
	return 0;
}

/* Charges an authentic datagram to a token bucket, which is stored as the time at which it is full again. Stream data
 * is refunded twice, so that it also pays for retransmissions. Returns false if the bucket is empty. */
static bool charge_waste(struct quic_conn *q, size_t len)
{
	int64_t useful = (int64_t)(q->delivered_bytes + q->acked_bytes);
	int64_t cost = (int64_t)len + (useful ? -DATAGRAM_BYTES - 2 * useful : DATAGRAM_BYTES);

	q->waste_until = mono_add_ns(mono_max(q->waste_until, q->now), cost * (WASTE_SPAN_NS / QUIC_WASTE_BYTES));
	return mono_since_ns(q->waste_until, q->now) <= WASTE_SPAN_NS;
}

/* Reassembly buffers grow with the receive windows, and the records of sent packets with the send queue. */
static size_t memory_max(const struct quic_conn *q)
{
	return QUIC_LIBRARY_BYTES + (size_t)q->stream_count * QUIC_LIBRARY_STREAM_BYTES +
		2 * (size_t)q->conn_grown_bytes + q->limits.queue_bytes_max;
}

/* Packets are no longer in flight. Returns 0 or ngtcp2's error. */
static int note_ack(struct quic_conn *q, const ngtcp2_conn_info *info)
{
	/* The RTT sample is that of the newest acknowledged packet. Not every acknowledgement yields one, but if nothing
	 * is in flight, every ping has been overtaken by a packet that arrived. */
	struct quic_ack ack = {
		.sent_at = info->bytes_in_flight ? mono_add_ns(q->now, -(int64_t)info->latest_rtt) : q->now,
		.rtt_ns = (int64_t)info->latest_rtt,
		.stream_bytes = q->acked_bytes,
		.is_complete = q->queued_bytes == q->unsent_bytes,
	};
	uint8_t done = 0;

	while (done < q->pings_open && mono_reached(q->pings[done], ack.sent_at))
		done++;
	if (done) {
		q->pings_open = (uint8_t)(q->pings_open - done);
		memmove(q->pings, q->pings + done, q->pings_open * sizeof(q->pings[0]));
		q->pong_noted = true;
	}
	if (!info->bytes_in_flight)
		quic_stream_probe_stopped(q);
	if (quic_mtu_acked(&q->mtu, &ack, q->now))
		return 0;
	return quic_fault(q, "path_too_narrow", "1,200-byte datagrams are lost, but small ones arrive", NGTCP2_NO_ERROR);
}

static int evaluate(struct quic_conn *q, size_t len, uint64_t was_in_flight, mono_t now)
{
	ngtcp2_conn_info info = {0};
	int liberr = 0;

	if (was_in_flight)
		ngtcp2_conn_get_conn_info(q->wire, &info);
	if (info.bytes_in_flight < was_in_flight) {
		delay_window_note_ack(&q->window, was_in_flight - info.bytes_in_flight, (int64_t)info.latest_rtt, q->now);
		quic_end_silence(q, &info);
		liberr = note_ack(q, &info);
	}
	/* Anyone can send other datagrams, so they must neither keep the peer alive nor count against it. */
	if (!q->is_authentic)
		return liberr;
	q->heard_at = now;
	if (liberr || charge_waste(q, len))
		return liberr;
	return quic_fault(q, "quic_churn", "too much traffic without effect", NGTCP2_INTERNAL_ERROR);
}

int quic_read_datagram(struct quic_conn *q, const struct datagram *in, mono_t now)
{
	ngtcp2_pkt_info pkt = {.ecn = in->ecn};
	bool is_live = q->state.state == QUIC_LIVE;
	ngtcp2_path_storage along;
	ngtcp2_conn_info before;
	int liberr;

	quic_set_now(q, now);
	q->may_send = true;
	q->is_authentic = false;
	q->delivered_bytes = q->acked_bytes = 0;
	ngtcp2_conn_get_conn_info(q->wire, &before);
	quic_path_set(&along, &in->path);
	reading = q;
	liberr = ngtcp2_conn_read_pkt(q->wire, &along.path, &pkt, in->data.at, in->data.len, quic_stamp(q->now));
	reading = NULL;
	if (liberr)
		return liberr;
	if (q->wire_bytes > memory_max(q))
		return quic_fault(q, "quic_churn", "too much memory in use", NGTCP2_INTERNAL_ERROR);
	return is_live ? evaluate(q, in->data.len, before.bytes_in_flight, now) : 0;
}
