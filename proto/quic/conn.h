/* SPDX-License-Identifier: Apache-2.0 */
/* conn.h: a connection as the files of this folder share it (inside this folder only). */
#ifndef P2POS_QUIC_CONN_H
#define P2POS_QUIC_CONN_H

#include <ngtcp2/ngtcp2.h>
#include <ngtcp2/ngtcp2_crypto.h>

#include "proto/base/delay_window.h"
#include "proto/base/sm.h"
#include "proto/quic/endpoint.h"
#include "proto/quic/mtu.h"
#include "proto/quic/replay.h"
#include "proto/quic/stream.h"
#include "proto/tls/session_tickets.h"
#include "proto/tls/peer.h"
#include "proto/yamux/churn.h"

#define QUIC_KEEP_ALIVE_MS   14000 /* and never more than half of the negotiated idle time */
#define QUIC_GROWN_BYTES_MAX (4 * 1024 * 1024) /* growth of all windows; beyond it they stay */
#define QUIC_TICKET_BYTES_MAX 65536 /* of TLS messages behind the handshake; more closes */

/*   shaking ──► live ──► closing ──► over        closing: a close has still to be handed out.
 *      └─────────┴──────────┴───────►            over: nothing is sent or taken any more.     */
enum quic_state { QUIC_SHAKING, QUIC_LIVE, QUIC_CLOSING, QUIC_OVER };

/* Why it ended. */
struct quic_end {
	int err;
	const char *why, *detail;
	uint64_t code;
	enum quic_end_kind kind;
};

/* A datagram that did not fit the train at hand: it begins the next one. */
struct quic_held {
	struct buf data;
	struct datagram_path path;
	uint8_t ecn;
};

struct quic_conn {
	struct quic_endpoint *ep; /* outlives us */
	void *user;               /* the owner's mark */
	struct sm state;          /* enum quic_state */
	bool is_dialer;
	mono_t now; /* of the last call that had one */
	struct list routes; /* names that the endpoint knows us by */

	/* ngtcp2's part, and the memory that it has from us. */
	ngtcp2_conn *wire;
	ngtcp2_mem mem;
	size_t wire_bytes;

	/* The handshake; freed when it is confirmed. */
	struct gnutls_session_int *tls;
	ngtcp2_crypto_conn_ref ref;
	struct tls_peer peer;
	int tls_code; /* of GnuTLS, when it failed */
	uint32_t crypto_bytes;
	bool is_proven, is_confirmed, is_reset;
	bool is_first_cid_activated; /* ngtcp2 has left its handshake state (wire.c) */
	struct tls_ticket_skipper tickets;
	uint32_t ticket_bytes; /* in all */

	/* The effect of the peer's datagrams (recv.c). */
	size_t delivered_bytes, acked_bytes; /* stream data, by the current datagram */
	bool is_authentic;                   /* the current datagram had a new packet from the peer */
	struct quic_replay replay;
	mono_t heard_at;
	mono_t waste_until; /* when the allowance of QUIC_WASTE_BYTES is whole again */
	ngtcp2_duration keep_alive_ns;
	struct yamux_churn churn; /* opens and resets of streams */
	struct quic_mtu mtu;

	/* When our unanswered pings were sent, oldest first. */
	mono_t pings[QUIC_PINGS_MAX];
	uint8_t pings_open, pings_wanted;
	bool pong_noted;

	/* Streams. */
	struct quic_stream **buckets; /* QUIC_STREAM_BUCKETS of them while there are streams */
	uint32_t stream_count;        /* in the table */
	uint32_t inbound, outbound;   /* that the owner knows */
	struct quic_limits limits;
	bool has_limits;
	uint32_t inbound_granted; /* live ones that the peer was told it may have */
	uint32_t inbound_owed;    /* that are gone, and for which it may open others: not told yet */
	uint32_t queued_bytes, unsent_bytes, unread_bytes;
	uint32_t grown_bytes;      /* of all live streams' windows */
	uint32_t conn_grown_bytes; /* of the connection's window */
	struct list news, sending, blocked;
	bool blocked_check; /* one that waits for WRITABLE may have room */
	bool stop_seen;     /* sending found one stopped by the peer, and the owner needs a tick to learn it */
	mono_t progress_at; /* when something was last acknowledged, or first queued */

	/* Sending. */
	bool may_send;
	bool is_bulky; /* much waited to be sent at once: large datagrams are tried */
	struct quic_held held;
	bool has_priority; /* a stream has, or has had */
	struct delay_window window;
	struct quic_held repeated; /* the last datagram of a silence (send.c); empty otherwise */
	mono_t repeat_at;
	enum { QUIC_RTT_TRUE, QUIC_RTT_REPEATED, QUIC_RTT_INFLATED } rtt_state;
	bool is_pacing_stale; /* ngtcp2 has kept the pacing rate of an inflated round trip (send.c) */

	/* The end. */
	bool close_owed; /* quic_send() has to hand it out */
	ngtcp2_ccerr ccerr;
	struct buf farewell; /* the close that was handed out */
	mono_t closed_until;
	bool proven_noted, closed_noted;
	struct quic_end end;
};

static inline bool quic_is_running(const struct quic_conn *q)
{
	return q->state.state == QUIC_SHAKING || q->state.state == QUIC_LIVE;
}

static inline ngtcp2_tstamp quic_stamp(mono_t t)
{
	return t.ns < 0 ? 0 : (ngtcp2_tstamp)t.ns;
}

/* ---- conn.c ---- */

/* Ends it without a word to the peer. */
void quic_end(struct quic_conn *q, int err, const char *why, const char *detail, uint64_t code);

/* Ends it by a fault; the peer is told `code` of QUIC's own (RFC 9000 section 20.1). */
void quic_fail(struct quic_conn *q, int err, const char *why, const char *detail, uint64_t code);

/* Notes the time. It never goes back: ngtcp2 does not bear that. */
static inline void quic_set_now(struct quic_conn *q, mono_t now)
{
	q->now = mono_max(q->now, now);
}

/* ngtcp2 returned `liberr`. */
void quic_failed(struct quic_conn *q, int liberr);

/* For functions that ngtcp2 calls: quic_fail() with what they return to it. */
int quic_fault(struct quic_conn *q, const char *why, const char *detail, uint64_t code);

/* ---- wire.c: ngtcp2 is set up; what it calls ---- */

/* What a listener knows from the first packet of its peer. */
struct quic_first {
	ngtcp2_pkt_hd head;
	ngtcp2_cid original; /* the first id that the dialer chose, before any Retry */
	bool is_retried;
};

/* `first` is NULL for a dialer. 0, P2P_ERR_CRYPTO. */
int quic_wire_init(
	struct quic_conn *q, const struct datagram_path *path, const struct quic_first *first);
void quic_wire_deinit(struct quic_conn *q);

/* ---- shake.c: the handshake ---- */

int quic_shake_init(struct quic_conn *q, const struct quic_opts *opts);
void quic_shake_deinit(struct quic_conn *q);

/* TLS has failed: ends the connection with the alert that fits. */
void quic_shake_failed(struct quic_conn *q);

/* The peer's TLS has: what its alert means. */
const char *quic_alert_name(uint8_t alert);

/* ngtcp2's callback. */
int quic_on_crypto(ngtcp2_conn *wire, ngtcp2_encryption_level level, uint64_t offset,
	const uint8_t *data, size_t len, void *arg);

/* ---- send.c ---- */

/* Queues the last datagram of a silence again, when the deadline has come. */
void quic_repeat(struct quic_conn *q);
mono_t quic_repeat_deadline(const struct quic_conn *q);
/* An acknowledgement has arrived. */
void quic_end_silence(struct quic_conn *q, const ngtcp2_conn_info *info);

/* ---- recv.c ---- */

/* ngtcp2's decrypt callback. */
int quic_on_decrypt(uint8_t *to, const ngtcp2_crypto_aead *aead, const ngtcp2_crypto_aead_ctx *key,
	const uint8_t *sealed, size_t len, const uint8_t *nonce, size_t nonce_len, const uint8_t *aad, size_t aad_len);

/* Processes one datagram. Returns 0 or ngtcp2's error. */
int quic_read_datagram(struct quic_conn *q, const struct datagram *in, mono_t now);

#endif
