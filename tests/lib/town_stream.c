/* SPDX-License-Identifier: Apache-2.0 */
/* town_stream.c: messages and streams on the connections of a simulated node, with the daemon's limits. */
#include "tests/lib/town_parts.h"

#include <stdlib.h>

#include "daemon/cluster/drive.h"
#include "daemon/net/listener.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

enum frame_kind { FRAME_REQUEST, FRAME_RESPONSE, FRAME_RESET, FRAME_CLIENT_DATA, FRAME_SERVER_DATA };

struct frame { /* the text follows */
	uint64_t stream;
	enum frame_kind kind;
	enum town_protocol protocol;
	int err;
};

struct stream {
	struct list node;
	uint64_t id;   /* the same at both ends */
	uint64_t conn; /* 0 without a connection */
	unsigned peer;
	enum town_protocol protocol;
	uint64_t app_id;      /* outbound */
	mono_t deadline;      /* outbound */
	uint32_t open_number; /* inbound; of yamux_churn_open() */
};

static void free_stream(struct stream *s)
{
	list_remove(&s->node);
	free(s);
}

static struct stream *find_stream(struct list *streams, uint64_t id)
{
	list_each (node, streams)
		if (list_entry(node, struct stream, node)->id == id)
			return list_entry(node, struct stream, node);
	return NULL;
}

/* `protocol` may be NULL for all. */
static size_t count_streams(struct list *streams, uint64_t conn, const enum town_protocol *protocol)
{
	size_t count = 0;

	list_each (node, streams) {
		const struct stream *s = list_entry(node, struct stream, node);

		count += s->conn == conn && (!protocol || s->protocol == *protocol);
	}
	return count;
}

static void finish_request(struct town *t, struct node *n, struct stream *s, int err, struct bytes text)
{
	const struct town_request r = {.protocol = s->protocol, .peer = s->peer, .id = s->app_id, .text = text};

	free_stream(s);
	t->o.app->on_response(t->o.app->arg, n->index, &r, err);
}

static void reset_streams(struct town *t, struct node *n, uint64_t conn)
{
	list_each (node, &n->calls)
		if (list_entry(node, struct stream, node)->conn == conn)
			free_stream(list_entry(node, struct stream, node));
	list_each (node, &n->requests)
		if (list_entry(node, struct stream, node)->conn == conn)
			finish_request(t, n, list_entry(node, struct stream, node), P2P_ERR_CLOSED, BYTES_NONE);
}

void town_free_streams(struct node *n)
{
	list_each (node, &n->calls)
		free_stream(list_entry(node, struct stream, node));
	list_each (node, &n->requests)
		free_stream(list_entry(node, struct stream, node));
	n->has_request_timer = false;
}

/* ---- connections ---- */

struct wire *town_wire(struct node *n, uint64_t id)
{
	struct wire *w = n->wires;

	while (w && w->id != id)
		w = w->next;
	return w;
}

void town_say(struct wire *w, enum word word, struct bytes what)
{
	uint8_t small[1024];
	uint8_t *m = what.len < sizeof(small) ? small : xmalloc(what.len + 1);

	m[0] = (uint8_t)word;
	if (what.len)
		memcpy(m + 1, what.at, what.len);
	net_send(w->pipe, w->end, bytes_of(m, what.len + 1));
	if (m != small)
		free(m);
}

void town_drop_wire(struct town *t, struct node *n, struct wire *w)
{
	struct wire **at = &n->wires;

	while (*at != w)
		at = &(*at)->next;
	*at = w->next;
	net_close(w->pipe, w->end);
	reset_streams(t, n, w->id);
	free(w);
}

uint64_t town_find_conn(const struct town *t, unsigned node, unsigned peer)
{
	for (const struct wire *w = t->nodes[node].wires; w; w = w->next)
		if (w->up && w->other == peer)
			return w->id;
	return 0;
}

static void send_frame(
	struct town *t, struct node *n, const struct stream *s, enum frame_kind kind, int err, struct bytes text)
{
	const struct frame f = {s->id, kind, s->protocol, err};
	struct buf m = BUF_INIT;

	(void)buf_put(&m, bytes_of(&f, sizeof(f)));
	(void)buf_put(&m, text);
	if (s->conn)
		town_say(town_wire(n, s->conn), STREAM, buf_bytes(&m));
	else
		net_send_datagram(t->net, n->index, s->peer, buf_bytes(&m));
	buf_deinit(&m);
}

/* ---- limits ---- */

/* Returns whether the connection survives. */
static bool handle_churn(struct town *t, struct node *n, struct wire *w)
{
	const char *why = w->quic ? "quic_churn" : "yamux_churn";
	uint64_t conn = w->id;

	t->count.churn_excesses++;
	if (core_conn_class(n->core, conn) == CORE_MEMBER)
		return true;
	n->blocked_until[w->other] = mono_add_ms(town_now(t), LISTEN_CHURN_MS);
	town_drop_wire(t, n, w);
	core_conn_down(n->core, conn, CORE_DOWN_ERROR, why, NOW(t, n));
	return false;
}

static bool count_open(struct town *t, struct node *n, struct wire *w, uint32_t *ret_number)
{
	return yamux_churn_open(&w->churn, town_now(t), ret_number) || handle_churn(t, n, w);
}

bool town_admit_message(struct town *t, struct node *n, struct wire *w, enum word word)
{
	/* The others are responses, or belong to the connection itself. */
	static const bool opens_stream[STREAM + 1] = {[WHO] = true,
		[BEAT] = true,
		[DIGEST] = true,
		[BEAT_SYNC] = true,
		[SUSPECT] = true,
		[RESTART] = true,
		[ASK] = true,
		[PULL] = true,
		[PUSH] = true,
		[LOST] = true,
		[PEERS] = true,
		[METADATA] = true,
		[REVOCATIONS] = true,
		[STATUS] = true};
	uint32_t number;

	return !w->up || !opens_stream[word] || count_open(t, n, w, &number);
}

void town_grant_streams(struct town *t, struct node *n, struct wire *w)
{
	const struct snapshot *held = core_snapshot(n->core);
	const struct peer_id other = town_id(t, w->other);

	w->may_use_leases = t->o.app && t->o.app->is_voter(t->o.app->arg, n->index, w->other);
	w->may_use_leases |= t->o.app && held && snapshot_has_member(held, &other);
}

/* Follows daemon/cluster/grant.c. Returns 0, or the error that the peer sees. */
static int check_grant(struct town *t, struct node *n, const struct wire *w, enum town_protocol protocol)
{
	bool is_member = core_conn_class(n->core, w->id) == CORE_MEMBER;
	bool is_for_voters = protocol == TOWN_LEASE || protocol == TOWN_LEASE_VOTERS || protocol == TOWN_CHANNEL;

	if (!is_member && !(w->may_use_leases && is_for_voters))
		return P2P_ERR_UNSUPPORTED;
	if (count_streams(&n->calls, w->id, NULL) < (is_member ? DRIVE_MEMBER_STREAMS : DRIVE_GUEST_STREAMS) &&
		count_streams(&n->calls, w->id, &protocol) < DRIVE_PROTOCOL_STREAMS)
		return 0;
	t->count.refused_streams++;
	return P2P_ERR_RESET;
}

/* ---- outbound streams ---- */

/* All requests have the same timeout, so one timer for the oldest suffices. */
static void arm_request_timer(struct town *t, struct node *n, const struct stream *oldest)
{
	if (n->has_request_timer)
		return;
	n->has_request_timer = true;
	net_after(
		t->net, n->index, mono_since_ns(oldest->deadline, town_now(t)) / 1000 + 1, (uint64_t)AT_REQUEST << 56);
}

int town_send_request(struct town *t, unsigned node, const struct town_request *r)
{
	struct node *n = &t->nodes[node];
	uint64_t conn = r->conn ? r->conn : town_find_conn(t, node, r->peer);
	const struct wire *w = town_wire(n, conn);
	struct stream *s;

	if (!w && !t->o.coreless && r->peer != NET_NOWHERE)
		return P2P_ERR_CLOSED;
	if (conn && count_streams(&n->requests, conn, NULL) >= CONN_STREAMS_OUT_MAX) {
		t->count.refused_streams++;
		return P2P_ERR_FULL;
	}
	s = xmalloc(sizeof(*s));
	*s = (struct stream){.id = ++t->stream_ids,
		.conn = conn,
		.peer = w ? w->other : r->peer,
		.protocol = r->protocol,
		.app_id = r->id,
		.deadline = mono_add_ms(town_now(t), TOWN_REQUEST_MS)};
	list_append(&n->requests, &s->node);
	if (s->protocol != TOWN_CHANNEL)
		arm_request_timer(t, n, s);
	if (s->peer != NET_NOWHERE)
		send_frame(t, n, s, FRAME_REQUEST, 0, r->text);
	return 0;
}

void town_expire_requests(struct town *t, struct node *n)
{
	n->has_request_timer = false;
	list_each (node, &n->requests) {
		struct stream *s = list_entry(node, struct stream, node);

		if (s->protocol == TOWN_CHANNEL)
			continue;
		if (mono_before(town_now(t), s->deadline)) {
			arm_request_timer(t, n, s);
			break;
		}
		if (s->conn)
			send_frame(t, n, s, FRAME_RESET, 0, BYTES_NONE);
		finish_request(t, n, s, P2P_ERR_TIMEOUT, BYTES_NONE);
	}
}

/* ---- channels ---- */

static struct stream *find_channel(struct node *n, uint64_t app_id)
{
	list_each (node, &n->requests) {
		struct stream *s = list_entry(node, struct stream, node);

		if (s->protocol == TOWN_CHANNEL && s->app_id == app_id)
			return s;
	}
	return NULL;
}

void town_write_stream(struct town *t, unsigned node, uint64_t id, bool is_inbound, struct bytes text)
{
	struct node *n = &t->nodes[node];
	const struct stream *s = is_inbound ? find_stream(&n->calls, id) : find_channel(n, id);

	if (s)
		send_frame(t, n, s, is_inbound ? FRAME_SERVER_DATA : FRAME_CLIENT_DATA, 0, text);
}

void town_close_channel(struct town *t, unsigned node, uint64_t id)
{
	struct stream *s = find_channel(&t->nodes[node], id);

	if (!s)
		return;
	send_frame(t, &t->nodes[node], s, FRAME_RESET, 0, BYTES_NONE);
	free_stream(s);
}

static void receive_data(struct town *t, struct node *n, uint64_t id, bool is_inbound, struct bytes text)
{
	const struct stream *s = find_stream(is_inbound ? &n->calls : &n->requests, id);

	if (s)
		t->o.app->on_data(t->o.app->arg, n->index,
			&(struct town_request){s->protocol, s->peer, is_inbound ? s->id : s->app_id, s->conn, text}, is_inbound);
}

/* ---- inbound streams ---- */

static void accept_request(struct town *t, struct node *n, struct wire *w, struct stream call, struct bytes text)
{
	struct stream *s;
	int err;

	if (w && !count_open(t, n, w, &call.open_number))
		return;
	err = w ? check_grant(t, n, w, call.protocol) : 0;
	if (err) {
		send_frame(t, n, &call, FRAME_RESPONSE, err, BYTES_NONE);
		return;
	}
	s = xmalloc(sizeof(*s));
	*s = call;
	list_append(&n->calls, &s->node);
	t->o.app->on_request(
		t->o.app->arg, n->index, &(struct town_request){s->protocol, s->peer, s->id, s->conn, text});
}

void town_respond(struct town *t, unsigned node, uint64_t id, int err, struct bytes text)
{
	struct stream *s = find_stream(&t->nodes[node].calls, id);

	if (!s)
		return;
	send_frame(t, &t->nodes[node], s, FRAME_RESPONSE, err, text);
	free_stream(s);
}

void town_receive_frame(struct town *t, struct node *n, struct wire *w, unsigned from, struct bytes m)
{
	struct bytes text = bytes_from(m, sizeof(struct frame));
	struct stream *s;
	struct frame f;

	memcpy(&f, m.at, sizeof(f));
	switch (f.kind) {
	case FRAME_REQUEST:
		accept_request(t, n, w,
			(struct stream){.id = f.stream, .conn = w ? w->id : 0, .peer = from, .protocol = f.protocol},
			text);
		break;
	case FRAME_RESPONSE:
		s = find_stream(&n->requests, f.stream);
		if (s)
			finish_request(t, n, s, f.err, text);
		break;
	case FRAME_RESET:
		s = find_stream(&n->calls, f.stream);
		if (!s || !w)
			break;
		if (yamux_churn_reset(&w->churn, s->open_number) || handle_churn(t, n, w))
			free_stream(s);
		break;
	case FRAME_CLIENT_DATA:
	case FRAME_SERVER_DATA: receive_data(t, n, f.stream, f.kind == FRAME_CLIENT_DATA, text); break;
	}
}
