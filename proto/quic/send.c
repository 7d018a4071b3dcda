/* SPDX-License-Identifier: Apache-2.0 */
/* What leaves: datagrams of one size in trains, filled from the streams in turn. */
#include <assert.h>

#include "proto/base/err.h"
#include "proto/quic/conn.h"
#include "proto/quic/path.h"

#define PIECES_MAX    16    /* of written bytes that are shown to ngtcp2 at a time */
#define LARGE_BYTES   8900  /* of the largest datagram that is ever tried (wire.c) … */
#define USUAL_BYTES   1452  /* … and of those before there is much to send */
#define CLOSE_ROOM    QUIC_PAYLOAD_BYTES_MIN /* kept in a train for the close */
#define REPEAT_MS     100   /* a silence begins after this time; also the interval of repetitions */
#define REPEAT_FOR_MS 10000 /* a longer silence is left to the probe timeout */

#define STALE_PACING_VERSION 0x011700 /* ngtcp2 1.23 */

/* One datagram that was written. */
struct written {
	ngtcp2_path_storage along;
	ngtcp2_pkt_info info;
	uint8_t *at;
	size_t room;
};

/* ---- One datagram ---- */

static uint64_t count_in_flight(const struct quic_conn *q)
{
	ngtcp2_conn_info info;

	ngtcp2_conn_get_conn_info(q->wire, &info);
	return info.bytes_in_flight;
}

/* A connection that is closing cannot wait for acknowledgements. */
static bool is_window_full(const struct quic_conn *q)
{
	if (!q->limits.is_paced || q->close_owed || list_is_empty(&q->sending))
		return false;
	return count_in_flight(q) >= delay_window_bytes(&q->window);
}

static struct quic_stream *first_to_send(const struct quic_conn *q, bool needs_priority)
{
	struct list *node = list_first(&q->sending);
	struct quic_stream *s = node ? list_entry(node, struct quic_stream, sending) : NULL;

	return s && (s->has_priority || !needs_priority) ? s : NULL;
}

/* `n` bytes of it, and perhaps its end, are in a packet: the next stream's turn. */
static void sent(struct quic_conn *q, struct quic_stream *s, size_t n, bool with_end)
{
	assert(n <= q->unsent_bytes);
	quic_tx_sent(&s->tx, n);
	q->unsent_bytes -= (uint32_t)n;
	if (with_end && s->tx.unsent_bytes == 0)
		s->fin_sent = true;
	list_remove(&s->sending);
	if (quic_stream_wants_send(s))
		quic_stream_schedule(q, s);
}

/* Fills a packet from one stream, or completes it without: what ngtcp2 says. */
static ngtcp2_ssize fill(struct quic_conn *q, struct written *w, struct quic_stream *s)
{
	ngtcp2_vec pieces[PIECES_MAX];
	size_t count = 0, sum = 0;
	uint32_t flags = NGTCP2_WRITE_STREAM_FLAG_NONE;
	ngtcp2_ssize n, taken = -1;

	if (s) {
		count = quic_tx_gather(&s->tx, pieces, PIECES_MAX, w->room);
		for (size_t i = 0; i < count; i++)
			sum += pieces[i].len;
		flags = NGTCP2_WRITE_STREAM_FLAG_MORE;
		if (s->fin_wanted && sum == s->tx.unsent_bytes)
			flags |= NGTCP2_WRITE_STREAM_FLAG_FIN;
	}
	n = ngtcp2_conn_writev_stream(q->wire, &w->along.path, &w->info, w->at, w->room, &taken,
		flags, s ? s->id : -1, pieces, count, quic_stamp(q->now));
	if (s && taken >= 0)
		sent(q, s, (size_t)taken, flags & NGTCP2_WRITE_STREAM_FLAG_FIN);
	return n;
}

/* Its length; 0 when nothing can be sent now; ngtcp2's error. */
static ngtcp2_ssize write_datagram(struct quic_conn *q, struct written *w)
{
	bool needs_priority = is_window_full(q);

	for (;;) {
		struct quic_stream *s = first_to_send(q, needs_priority);
		bool is_probe = s && !quic_stream_wants_send(s); /* of quic_stream_probe_stopped() */
		ngtcp2_ssize n = fill(q, w, s);

		if (is_probe) {
			list_remove(&s->sending);
			if (n == 0)
				continue;
		}
		switch (n) { /* of many: these concern one stream */
		case NGTCP2_ERR_WRITE_MORE: continue;
		case NGTCP2_ERR_STREAM_SHUT_WR:
			quic_stream_stop(q, s);
			q->stop_seen = true;
			continue;
		case NGTCP2_ERR_STREAM_DATA_BLOCKED:
		case NGTCP2_ERR_STREAM_NOT_FOUND: list_remove(&s->sending); continue;
		default: return n;
		}
	}
}

/* ---- Pings ---- */

/* ngtcp2 sends a ping when nothing was heard for the time of its keep-alive. That time can be made
 * as short as the clock's step, which then has to be taken. */
static ngtcp2_ssize write_pinging(struct quic_conn *q, struct written *w)
{
	ngtcp2_conn_info before, after;
	ngtcp2_ssize n;

	if (!q->pings_wanted || q->state.state != QUIC_LIVE)
		return write_datagram(q, w);
	ngtcp2_conn_get_conn_info(q->wire, &before);
	ngtcp2_conn_set_keep_alive_timeout(q->wire, 1);
	q->now = mono_add_ns(q->now, 1);
	n = write_datagram(q, w);
	ngtcp2_conn_set_keep_alive_timeout(q->wire, q->keep_alive_ns);
	ngtcp2_conn_get_conn_info(q->wire, &after);
	if (after.bytes_in_flight <= before.bytes_in_flight) /* nothing was sent that the peer must acknowledge */
		return n;
	for (; q->pings_wanted; q->pings_wanted--) {
		assert(q->pings_open < QUIC_PINGS_MAX);
		q->pings[q->pings_open++] = q->now;
	}
	return n;
}

/* ---- Silence ---- */

static void hold(struct quic_held *held, const struct written *w, size_t len)
{
	buf_reset(&held->data);
	(void)buf_put(&held->data, bytes_of(w->at, len)); /* it has no maximum */
	quic_path_get(&w->along.path, &held->path);
	held->ecn = w->info.ecn;
}

/* With a full congestion window only probes leave, and their interval doubles. A blackout would therefore last up to
 * twice as long for a lease, and ngtcp2 has no setting against that. So the last datagram that needs an acknowledgement
 * is repeated unchanged. If it was lost, its acknowledgement restarts the connection; otherwise the peer drops it. */
static ngtcp2_ssize write_repeatable(struct quic_conn *q, struct written *w)
{
	uint64_t in_flight;
	ngtcp2_ssize n;

	if (!q->has_priority || q->queued_bytes == 0 || mono_since_ms(q->now, q->progress_at) < REPEAT_MS)
		return write_pinging(q, w);
	in_flight = count_in_flight(q);
	n = write_pinging(q, w);
	if (n <= 0 || (size_t)n > ngtcp2_conn_get_path_max_tx_udp_payload_size(q->wire)) /* an MTU probe may never arrive */
		return n;
	if (count_in_flight(q) > in_flight) {
		hold(&q->repeated, w, (size_t)n);
		q->repeat_at = mono_add_ns(q->now, REPEAT_MS * NS_PER_MS + (int64_t)ngtcp2_conn_get_pto(q->wire));
	}
	return n;
}

mono_t quic_repeat_deadline(const struct quic_conn *q)
{
	if (q->repeated.data.len == 0 || mono_since_ms(q->repeat_at, q->progress_at) > REPEAT_FOR_MS)
		return MONO_NEVER;
	return q->repeat_at;
}

void quic_repeat(struct quic_conn *q)
{
	q->repeat_at = mono_add_ms(q->now, REPEAT_MS);
	q->rtt_state = QUIC_RTT_REPEATED;
	if (q->held.data.len)
		return;
	(void)buf_put(&q->held.data, buf_bytes(&q->repeated.data)); /* it has no maximum */
	q->held.path = q->repeated.path;
	q->held.ecn = q->repeated.ecn;
}

/* ngtcp2 measures a repeated datagram from its first transmission, and would pace the backlog by that round trip.
 * So fill_train() postpones the pacing until the average has recovered. The congestion window still applies.
 *
 * From 1.23 on, ngtcp2 keeps the low rate until the congestion window changes, which light traffic never causes. The
 * pacing of this connection then stays off. A shared library can be upgraded, so its version is read at run time. */
void quic_end_silence(struct quic_conn *q, const ngtcp2_conn_info *info)
{
	if (q->repeated.data.len)
		buf_deinit(&q->repeated.data);
	if (q->rtt_state == QUIC_RTT_REPEATED) {
		q->rtt_state = QUIC_RTT_INFLATED;
		q->is_pacing_stale = ngtcp2_version(STALE_PACING_VERSION) != NULL;
	} else if (info->smoothed_rtt <= 2 * info->latest_rtt + NGTCP2_MILLISECONDS) {
		q->rtt_state = QUIC_RTT_TRUE;
	}
}

/* ---- Trains ---- */

/* Whoever gets one large datagram keeps a buffer of 16 KiB for it, which is a third of an idle
 * connection. ngtcp2 puts off a probe for which there is no room, so that large ones are only tried
 * once they are worth it. */
static size_t size_max(struct quic_conn *q)
{
	if (quic_mtu_is_held(&q->mtu, (int64_t)ngtcp2_conn_get_pto(q->wire), q->now))
		return QUIC_PAYLOAD_BYTES_MIN;
	if (q->rtt_state != QUIC_RTT_TRUE) /* after a blackout, one large probe could take the whole congestion window */
		return USUAL_BYTES;
	return q->is_bulky ? LARGE_BYTES : USUAL_BYTES;
}

static bool send_held(struct quic_conn *q, struct buf *out, struct datagram_train *ret)
{
	if (buf_put(out, buf_bytes(&q->held.data)))
		return false;
	*ret = (struct datagram_train){.path = q->held.path, .ecn = q->held.ecn, .segment = q->held.data.len};
	buf_deinit(&q->held.data);
	return true;
}

/* Where a train stands while it is put together. */
struct train {
	struct buf *out;
	size_t begin; /* where it begins in `out` */
	size_t limit; /* bytes of it */
	unsigned count;
	struct datagram_train head;
};

/* Takes in a datagram that was written behind the end of `out`; true when another may follow. One of
 * another path, marking or size begins a train of its own. */
static bool couple(struct quic_conn *q, struct train *t, const struct written *w, size_t len)
{
	struct datagram_path path;

	assert(len <= w->room);
	quic_path_get(&w->along.path, &path);
	if (t->count == 0) {
		t->head = (struct datagram_train){.path = path, .ecn = w->info.ecn, .segment = len};
	} else if (!datagram_path_eq(&path, &t->head.path) || w->info.ecn != t->head.ecn ||
		len > t->head.segment) {
		hold(&q->held, w, len);
		return false;
	}
	t->out->len += len;
	t->count++;
	return len == t->head.segment;
}

/* Room for the next datagram; 0 when the train is full. */
static size_t next_room(struct quic_conn *q, const struct train *t)
{
	size_t left = t->limit - (t->out->len - t->begin);
	size_t want = t->count ? t->head.segment : size_max(q);

	assert(t->out->len - t->begin <= t->limit);
	if (t->count + q->close_owed == DATAGRAM_TRAIN_MAX || left < QUIC_PAYLOAD_BYTES_MIN)
		return 0;
	/* ngtcp2 wants room for its smallest full datagram. */
	if (want < QUIC_PAYLOAD_BYTES_MIN || (t->count && left < want))
		return 0;
	return want < left ? want : left;
}

/* 0, or ngtcp2's error. */
static int fill_train(struct quic_conn *q, struct train *t)
{
	size_t room;

	while ((room = next_room(q, t)) > 0) {
		struct written w = {.at = t->out->data + t->out->len, .room = room};
		ngtcp2_ssize n;

		ngtcp2_path_storage_zero(&w.along);
		n = write_repeatable(q, &w);
		if (n < 0)
			return (int)n;
		/* A datagram above the known path MTU is a probe. */
		if ((size_t)n <= ngtcp2_conn_get_path_max_tx_udp_payload_size(q->wire))
			quic_mtu_sent(&q->mtu, (size_t)n, q->now);
		if (n == 0 || !couple(q, t, &w, (size_t)n))
			break;
	}
	if (q->rtt_state != QUIC_RTT_INFLATED && !q->is_pacing_stale)
		ngtcp2_conn_update_pkt_tx_time(q->wire, quic_stamp(q->now));
	return 0;
}

/* ---- The close ---- */

/* Puts the close behind what the train has, or into the next one. */
static void put_close(struct quic_conn *q, struct train *t)
{
	struct written w = {.at = t->out->data + t->out->len, .room = CLOSE_ROOM};
	ngtcp2_ssize n;

	assert(q->end.why && t->out->cap - t->out->len >= CLOSE_ROOM);
	ngtcp2_path_storage_zero(&w.along);
	n = ngtcp2_conn_write_connection_close(q->wire, &w.along.path, &w.info, w.at, w.room,
		&q->ccerr, quic_stamp(q->now));
	if (n > 0) {
		int err = buf_put(&q->farewell, bytes_of(w.at, (size_t)n));

		assert(!err); /* it has no maximum */
		(void)err;
		q->closed_until =
			mono_add_ns(q->now, 3 * (int64_t)ngtcp2_conn_get_pto(q->wire));
		(void)couple(q, t, &w, (size_t)n);
	}
	/* Without keys there is nobody to tell. */
	q->close_owed = false;
	q->closed_noted = q->closed_noted || q->end.kind == QUIC_END_LOCAL;
	sm_move(&q->state, QUIC_OVER);
}

/* ---- The verbs ---- */

static size_t limit_of(const struct quic_conn *q, size_t budget)
{
	size_t quantum = ngtcp2_conn_get_send_quantum(q->wire);

	if (quantum < LARGE_BYTES)
		quantum = LARGE_BYTES;
	if (budget > quantum)
		budget = quantum;
	return budget < DATAGRAM_TRAIN_BYTES ? budget : DATAGRAM_TRAIN_BYTES;
}

bool quic_send(struct quic_conn *q, struct buf *out, size_t budget, mono_t now,
	struct datagram_train *ret_train)
{
	struct train t = {.out = out, .begin = out->len};
	int liberr = 0;

	if (q->held.data.len)
		return send_held(q, out, ret_train);
	if (!q->may_send)
		return false;
	t.limit = limit_of(q, budget);
	/* With room for less than a datagram nothing is said, and all of it later. */
	if (t.limit < CLOSE_ROOM || buf_reserve(out, t.limit))
		return false;
	if (q->close_owed)
		t.limit -= CLOSE_ROOM;
	quic_set_now(q, now);
	if (q->queued_bytes && mono_is_never(q->progress_at))
		q->progress_at = q->now;
	if (quic_is_running(q) || (q->close_owed && q->stream_count))
		liberr = fill_train(q, &t);
	if (liberr && quic_is_running(q))
		quic_failed(q, liberr);
	if (q->close_owed && !q->held.data.len && out->cap - out->len >= CLOSE_ROOM)
		put_close(q, &t);
	q->may_send = (t.count > 0 && quic_is_running(q)) || q->close_owed;
	*ret_train = t.head;
	return t.count > 0;
}

bool quic_has_output(const struct quic_conn *q)
{
	return q->may_send || q->held.data.len > 0;
}
