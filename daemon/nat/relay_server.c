/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/nat/relay_server.h"

#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/libp2p/framed.h"

enum { SOURCE, TARGET };

/* One hop request, and the circuit that may result from it.
 *
 * reading the request ──► connecting to the target ──► joined ──► closed */
struct session {
	struct list node;
	struct relay_server *server;
	struct {
		struct stream *stream; /* NULL: not yet open, or closed */
		struct peer_id peer;
		struct relay_bucket bucket; /* limits what this end sends */
		bool has_ended;      /* this end has closed its sending side */
		bool is_end_forwarded;       /* we have closed our sending side towards it */
	} end[2];
	struct framed in;
	bool is_counted; /* in the relay table */
	bool is_joined;
	bool is_non_member; /* describes the source */
	bool lasts;
	mono_t until;    /* the time limit; MONO_NEVER: none */
	mono_t last_progress;    /* when bytes were last forwarded */
	struct timer timer;
};

struct relay_server {
	struct relay_server_opts opts;
	struct swarm *swarm;
	struct loop *loop;
	struct relay_table *table;
	struct list carried;
	size_t pending_count; /* sessions that are not joined */
	struct relay_server_stats stats;
};

static void session_free(struct session *c)
{
	struct relay_server *r = c->server;

	if (c->is_counted)
		relay_table_close_circuit(r->table, &c->end[SOURCE].peer, &c->end[TARGET].peer);
	r->pending_count -= !c->is_joined;
	loop_timer_stop(r->loop, &c->timer);
	framed_deinit(&c->in);
	list_remove(&c->node);
	free(c);
}

static void abort_session(struct session *c)
{
	for (int i = SOURCE; i <= TARGET; i++)
		if (c->end[i].stream)
			stream_reset(c->end[i].stream);
	session_free(c);
}

/* ---- forwarding ---- */

static int end_of(const struct session *c, const struct stream *s)
{
	return c->end[TARGET].stream == s;
}

/* Forwards as much as the rate limit and the receiver allow, and returns that amount. */
static size_t forward_bytes(struct session *c, int from, struct bytes in)
{
	struct relay_server *r = c->server;
	mono_t now = loop_now(r->loop);
	size_t n = relay_bucket_available(&c->end[from].bucket, in.len, now);

	if (!c->end[!from].stream)
		return in.len;
	n = n ? stream_write(c->end[!from].stream, bytes_head(in, n)) : 0;
	relay_bucket_consume(&c->end[from].bucket, n);
	r->stats.bytes += n;
	if (n)
		c->last_progress = now;
	return n;
}

static size_t unread_bytes(const struct session *c, int from)
{
	return c->end[from].stream ? stream_unread(c->end[from].stream).len : 0;
}

/* Forwards an end of stream after the last byte. Ending a stream discards its unread bytes, so these must have been
 * forwarded first. */
static void forward_ends(struct session *c)
{
	for (int from = SOURCE; from <= TARGET; from++) {
		if (!c->end[from].has_ended || c->end[!from].is_end_forwarded || unread_bytes(c, from) ||
			(c->end[!from].has_ended && unread_bytes(c, !from)))
			continue;
		c->end[!from].is_end_forwarded = true;
		if (c->end[!from].stream)
			stream_end(c->end[!from].stream);
	}
}

/* Sets the timer to the time limit, the stall timeout or the next refill, whichever is first. */
static void set_timer(struct session *c)
{
	mono_t at = c->until;

	for (int from = SOURCE; from <= TARGET; from++) {
		if (!unread_bytes(c, from))
			continue;
		at = mono_min(at, mono_add_ms(c->last_progress, RELAY_STALL_MS));
		if (!relay_bucket_available(&c->end[from].bucket, 1, loop_now(c->server->loop)))
			at = mono_min(at, relay_bucket_next_refill(&c->end[from].bucket));
	}
	loop_timer_set(c->server->loop, &c->timer, at);
}

/* Returns whether this end has reached the circuit's data limit. */
static bool is_quota_spent(struct session *c, int from)
{
	return mono_is_never(relay_bucket_next_refill(&c->end[from].bucket)) &&
	       !relay_bucket_available(&c->end[from].bucket, 1, loop_now(c->server->loop));
}

/* Forwards the bytes that did not fit earlier. */
static void forward_unread(struct session *c)
{
	for (int from = SOURCE; from <= TARGET; from++) {
		struct bytes in = c->end[from].stream ? stream_unread(c->end[from].stream) : BYTES_NONE;

		if (in.len)
			stream_took(c->end[from].stream, forward_bytes(c, from, in));
	}
	if ((unread_bytes(c, SOURCE) && is_quota_spent(c, SOURCE)) ||
		(unread_bytes(c, TARGET) && is_quota_spent(c, TARGET))) {
		c->server->stats.cut++;
		abort_session(c);
		return;
	}
	forward_ends(c);
	set_timer(c);
}

static void on_timer(void *arg, mono_t now)
{
	struct session *c = arg;
	bool is_stalled = (unread_bytes(c, SOURCE) || unread_bytes(c, TARGET)) &&
		mono_since_ms(now, c->last_progress) >= RELAY_STALL_MS;

	if (c->is_joined && !mono_reached(c->until, now) && !is_stalled) {
		forward_unread(c);
		return;
	}
	c->server->stats.cut += c->is_joined;
	abort_session(c);
}

static void on_circuit_data(struct stream *s, struct bytes in)
{
	struct session *c = stream_user(s);
	int from = end_of(c, s);
	size_t n = forward_bytes(c, from, in);

	if (n == in.len)
		return;
	stream_took(s, n);
	/* stream_unread() is accurate only after this callback has returned. */
	loop_timer_in_ms(c->server->loop, &c->timer, 0);
}

static void on_circuit_room(struct stream *s)
{
	forward_unread(stream_user(s));
}

static void on_circuit_end(struct stream *s)
{
	struct session *c = stream_user(s);

	c->end[end_of(c, s)].has_ended = true;
	forward_ends(c);
}

static void on_circuit_gone(struct stream *s, int err)
{
	struct session *c = stream_user(s);

	c->end[end_of(c, s)].stream = NULL;
	if (err || (!c->end[SOURCE].stream && !c->end[TARGET].stream))
		abort_session(c);
}

static const struct stream_handler circuit_handler = {.on_data = on_circuit_data,
	.on_room = on_circuit_room,
	.on_end = on_circuit_end,
	.on_gone = on_circuit_gone};

/* ---- requests ---- */

static struct relay_limit limit_of(const struct session *c)
{
	return c->lasts ? (struct relay_limit){0} : c->server->opts.terms.circuit;
}

static void send_message(struct stream *s, const struct relay_message *m, bool is_hop, const struct peer_id *self)
{
	struct buf out = BUF_INIT;

	(void)(is_hop ? relay_hop_put(&out, m, self) : relay_stop_put(&out, m)); /* unbounded buffer */
	(void)stream_write(s, buf_bytes(&out)); /* the first message always fits */
	buf_deinit(&out);
}

/* After the final response, the stream only waits to be closed. */
static void on_closing_gone(struct stream *s, int err)
{
	(void)s;
	(void)err;
}
static const struct stream_handler closing_handler = {.on_gone = on_closing_gone};

/* Sends the final response and frees the session. */
static void respond_and_close(struct session *c, const struct relay_message *m)
{
	struct relay_server *r = c->server;
	struct stream *s = c->end[SOURCE].stream;

	send_message(s, m, true, self_peer(r->opts.self));
	stream_attach(s, &closing_handler, NULL, mono_add_ms(loop_now(r->loop), RELAY_REQUEST_MS));
	stream_end(s);
	c->end[SOURCE].stream = NULL;
	abort_session(c);
}

static void refuse_request(struct session *c, enum relay_status why)
{
	struct relay_server_stats *st = &c->server->stats;

	st->refused_reservations += why == RELAY_RESERVATION_REFUSED;
	st->refused_circuits += why == RELAY_RESOURCE_LIMIT_EXCEEDED;
	st->failed += why == RELAY_NO_RESERVATION || why == RELAY_CONNECTION_FAILED;
	respond_and_close(c, &(struct relay_message){.type = RELAY_STATUS, .status = why});
}

/* Lists this node's direct addresses. */
static size_t own_addrs(const struct relay_server *r, const struct maddr *remote, struct maddr ret[RELAY_ADDRS_MAX])
{
	struct maddr all[SELF_ADDRS_MAX];
	size_t count = self_addrs(r->opts.self, remote, all, SELF_ADDRS_MAX), kept = 0;

	for (size_t i = 0; i < count && kept < RELAY_ADDRS_MAX; i++)
		if (maddr_kind(&all[i]) != MADDR_CIRCUIT)
			ret[kept++] = all[i];
	return kept;
}

static void grant_reservation(struct session *c)
{
	struct relay_server *r = c->server;
	const struct peer_id *peer = &c->end[SOURCE].peer;
	uint64_t conn = stream_conn(c->end[SOURCE].stream);
	struct relay_message m = {.type = RELAY_STATUS, .status = RELAY_OK, .has_reservation = true, .has_limit = true};
	struct buf voucher = BUF_INIT;
	struct swarm_conn at;
	enum relay_status status = relay_table_reserve(r->table, peer, conn, loop_now(r->loop));

	if (status != RELAY_OK) {
		refuse_request(c, status);
		return;
	}
	m.expires = (uint64_t)loop_wall(r->loop).sec + RELAY_RESERVATION_SEC;
	if (swarm_get(r->swarm, conn, &at))
		m.addr_count = own_addrs(r, &at.remote, m.addrs);
	if (relay_voucher_seal(&voucher, self_identity(r->opts.self), peer, m.expires) == 0)
		m.voucher = buf_bytes(&voucher);
	if (!r->opts.lasts(r->opts.arg, conn))
		m.limit = r->opts.terms.circuit;
	m.has_limit = m.limit.duration_sec || m.limit.bytes;
	respond_and_close(c, &m);
	buf_deinit(&voucher);
}

/* Establishes the circuit. Both ends learn its limit; without one, they treat it as an ordinary connection. */
static void join_streams(struct session *c)
{
	struct relay_server *r = c->server;
	struct relay_limit limit = limit_of(c);
	struct relay_message m = {.type = RELAY_STATUS, .status = RELAY_OK, .limit = limit,
		.has_limit = limit.duration_sec || limit.bytes};
	mono_t now = loop_now(r->loop);

	send_message(c->end[SOURCE].stream, &m, true, NULL);
	r->pending_count--;
	r->stats.carried++;
	c->is_joined = true;
	c->last_progress = now;
	if (limit.duration_sec)
		c->until = mono_add_ms(now, limit.duration_sec * INT64_C(1000));
	for (int i = SOURCE; i <= TARGET; i++) {
		relay_bucket_init(&c->end[i].bucket, &r->opts.terms, c->lasts, now);
		stream_attach(c->end[i].stream, &circuit_handler, c, MONO_NEVER);
	}
	/* Otherwise circuits could use up the streams needed to renew a reservation. */
	stream_lasts(c->end[SOURCE].stream);
	loop_timer_in_ms(r->loop, &c->timer, 0); /* data may have followed the last message */
}

static void on_target_data(struct stream *s, struct bytes in)
{
	struct session *c = stream_user(s);
	struct relay_message m;
	struct bytes text, rest = in;
	int err = framed_take(&c->in, &rest, &text);

	if (err == P2P_ERR_AGAIN)
		return;
	if (!err)
		err = relay_stop_parse(text, &m);
	stream_took(s, in.len - rest.len);
	if (err || m.type != RELAY_STATUS || m.status != RELAY_OK)
		refuse_request(c, RELAY_CONNECTION_FAILED);
	else
		join_streams(c);
}

static void on_target_end(struct stream *s)
{
	refuse_request(stream_user(s), RELAY_CONNECTION_FAILED);
}

static void on_target_gone(struct stream *s, int err)
{
	struct session *c = stream_user(s);

	(void)err;
	c->end[TARGET].stream = NULL;
	refuse_request(c, RELAY_CONNECTION_FAILED);
}

static const struct stream_handler target_handler = {
	.on_data = on_target_data, .on_end = on_target_end, .on_gone = on_target_gone};

static bool is_member(const struct relay_server *r, const struct peer_id *peer)
{
	return !r->opts.is_member || r->opts.is_member(r->opts.arg, peer);
}

/* Counts the circuits from non-members to `to`, or with NULL their requests that are not yet circuits. */
static size_t count_non_members(const struct relay_server *r, const struct peer_id *to)
{
	size_t count = 0;

	for (const struct list *n = r->carried.next; n != &r->carried; n = n->next) {
		const struct session *c = list_entry(n, struct session, node);

		count += c->is_non_member &&
			(to ? c->is_counted && peer_id_eq(&c->end[TARGET].peer, to) : !c->is_joined);
	}
	return count;
}

static enum relay_status begin_circuit(const struct session *c, const struct peer_id *to)
{
	struct relay_server *r = c->server;

	if (c->is_non_member && is_member(r, to) && 2 * count_non_members(r, to) >= r->opts.terms.circuits)
		return RELAY_RESOURCE_LIMIT_EXCEEDED;
	return relay_table_open_circuit(r->table, &c->end[SOURCE].peer, to);
}

static void connect_to(struct session *c, const struct peer_id *peer)
{
	struct relay_server *r = c->server;
	mono_t now = loop_now(r->loop);
	uint64_t conn = relay_table_find(r->table, peer, now);
	struct relay_message m = {.type = RELAY_CONNECT, .peer = c->end[SOURCE].peer};
	bool may_call = conn && (!r->opts.may_call || r->opts.may_call(r->opts.arg, &c->end[SOURCE].peer, conn));
	enum relay_status status = may_call && !peer_id_eq(peer, &c->end[SOURCE].peer)
		? begin_circuit(c, peer) : RELAY_NO_RESERVATION;

	if (status != RELAY_OK) {
		refuse_request(c, status);
		return;
	}
	c->end[TARGET].peer = *peer;
	c->is_counted = true;
	c->lasts = r->opts.lasts(r->opts.arg, conn) && r->opts.lasts(r->opts.arg, stream_conn(c->end[SOURCE].stream));
	m.limit = limit_of(c);
	m.has_limit = m.limit.duration_sec || m.limit.bytes;
	if (stream_open(r->opts.streams, conn, RELAY_STOP_PROTOCOL, &target_handler, c,
		    mono_add_ms(now, RELAY_REQUEST_MS), &c->end[TARGET].stream)) {
		refuse_request(c, RELAY_CONNECTION_FAILED);
		return;
	}
	/* The target's expires first. */
	stream_set_deadline(c->end[SOURCE].stream, mono_add_ms(now, 2 * RELAY_REQUEST_MS));
	send_message(c->end[TARGET].stream, &m, false, NULL);
}

static void on_request_data(struct stream *s, struct bytes in)
{
	struct session *c = stream_user(s);
	struct relay_message m;
	struct bytes text, rest = in;
	int err;

	if (c->end[TARGET].stream) { /* early data belongs to the circuit */
		stream_took(s, 0);
		return;
	}
	err = framed_take(&c->in, &rest, &text);
	if (err == P2P_ERR_AGAIN)
		return;
	if (!err)
		err = relay_hop_parse(text, &m);
	stream_took(s, in.len - rest.len);
	framed_deinit(&c->in);
	framed_init(&c->in, RELAY_BYTES_MAX); /* for the target's response */
	if (err)
		refuse_request(c, RELAY_MALFORMED_MESSAGE);
	else if (m.type == RELAY_RESERVE)
		grant_reservation(c);
	else if (m.type == RELAY_CONNECT)
		connect_to(c, &m.peer);
	else
		refuse_request(c, RELAY_UNEXPECTED_MESSAGE);
}

/* The source is gone, so no response is sent. */
static void on_request_gone(struct stream *s, int err)
{
	struct session *c = stream_user(s);

	(void)err;
	c->end[SOURCE].stream = NULL;
	abort_session(c);
}

/* Some clients close their sending side after the request. Their circuit then carries data in one direction only. */
static void on_request_end(struct stream *s)
{
	struct session *c = stream_user(s);

	c->end[SOURCE].has_ended = true;
}

static const struct stream_handler request_handler = {
	.on_data = on_request_data, .on_end = on_request_end, .on_gone = on_request_gone};

static bool on_open(void *arg, struct stream *s)
{
	struct relay_server *r = arg;
	struct swarm_conn conn;
	struct session *c;

	if (!r->stats.is_open || r->pending_count >= RELAY_REQUESTS_MAX || !swarm_get(r->swarm, stream_conn(s), &conn))
		return false;
	if (!is_member(r, &conn.peer) && count_non_members(r, NULL) >= RELAY_REQUESTS_MAX / 2)
		return false;
	if (r->opts.admits && !r->opts.admits(r->opts.arg, conn.id))
		return false;
	c = xcalloc(1, sizeof(*c));
	framed_init(&c->in, RELAY_BYTES_MAX);
	c->server = r;
	c->is_non_member = !is_member(r, &conn.peer);
	c->end[SOURCE].stream = s;
	c->end[SOURCE].peer = *stream_peer(s);
	c->until = MONO_NEVER;
	c->timer = TIMER(on_timer, c);
	list_append(&r->carried, &c->node);
	r->pending_count++;
	stream_attach(s, &request_handler, c, mono_add_ms(loop_now(r->loop), RELAY_REQUEST_MS));
	/* A reservation or circuit over a relayed connection would be useless. */
	if (maddr_kind(&conn.remote) == MADDR_CIRCUIT)
		refuse_request(c, RELAY_PERMISSION_DENIED);
	return true;
}

/* ---- lifecycle ---- */

static void on_conn_gone(void *arg, const struct swarm_conn *c, enum swarm_end how, int err, const char *why)
{
	struct relay_server *r = arg;

	(void)how;
	(void)err;
	(void)why;
	relay_table_remove_conn(r->table, c->id);
}

struct relay_server *relay_server_new(const struct relay_server_opts *opts)
{
	struct relay_server *r = xcalloc(1, sizeof(*r));

	r->opts = *opts;
	r->swarm = streams_swarm(opts->streams);
	r->loop = swarm_loop(r->swarm);
	r->table = relay_table_new(&opts->terms);
	list_init(&r->carried);
	/* This cannot fail: the protocol is registered once, and the table has room. */
	(void)streams_serve(opts->streams, RELAY_HOP_PROTOCOL, on_open, r);
	(void)streams_tell(opts->streams, RELAY_HOP_PROTOCOL, false);
	swarm_watch(r->swarm, &(struct swarm_watch){.arg = r, .on_gone = on_conn_gone});
	return r;
}

void relay_server_free(struct relay_server *r)
{
	if (!r)
		return;
	list_each(node, &r->carried) {
		struct session *c = list_entry(node, struct session, node);

		c->end[SOURCE].stream = c->end[TARGET].stream = NULL; /* streams_free() has freed them */
		session_free(c);
	}
	relay_table_free(r->table);
	free(r);
}

void relay_server_set_open(struct relay_server *r, bool is_open)
{
	r->stats.is_open = is_open;
	if (streams_tell(r->opts.streams, RELAY_HOP_PROTOCOL, is_open))
		identify_push_all(r->opts.identify);
}

void relay_server_set_limits(struct relay_server *r, const struct relay_terms *terms)
{
	r->opts.terms = *terms;
	relay_table_set_limits(r->table, terms);
}

void relay_server_stats(const struct relay_server *r, struct relay_server_stats *ret)
{
	*ret = r->stats;
	ret->reservations = relay_table_count_reservations(r->table);
	ret->circuits = relay_table_count_circuits(r->table);
}

bool relay_server_has_reservation(const struct relay_server *r, const struct peer_id *peer)
{
	return relay_table_find(r->table, peer, loop_now(r->loop)) != 0;
}

size_t relay_server_list_circuits(const struct relay_server *r, struct relay_circuit *ret, size_t max)
{
	size_t count = 0;

	list_each(node, &r->carried) {
		const struct session *c = list_entry(node, struct session, node);

		if (c->is_joined && count < max)
			ret[count++] = (struct relay_circuit){{c->end[SOURCE].peer, c->end[TARGET].peer}};
	}
	return count;
}
