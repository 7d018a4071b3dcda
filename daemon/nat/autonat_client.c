/* SPDX-License-Identifier: Apache-2.0 */
/* autonat_client.c: asks members in other networks to dial this node, and accepts their dial-backs. */
#include <stdlib.h>

#include "daemon/nat/reachability_private.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/libp2p/ping.h"

#define DIAL_DATA_INTERVAL_MS 60000 /* dial data is sent at most this often; an earlier demand is declined */

struct request {
	struct list node; /* in reach.requests */
	struct reach *r;
	struct stream *stream;
	struct autonat_client client;
	struct buf out;
	struct peer_id server;
	struct maddr at; /* the server's address */
};

/* ---- requests ---- */

static void request_free(struct request *q)
{
	list_remove(&q->node);
	autonat_client_deinit(&q->client);
	buf_deinit(&q->out);
	free(q);
}

/* The caller is responsible for the stream. */
static void finish_request(struct request *q)
{
	static const char *const results[] = {[AUTONAT_INCONCLUSIVE] = "no_answer",
		[AUTONAT_REACHED] = "reached",
		[AUTONAT_NOT_REACHED] = "not_reached"};
	char text[MADDR_TEXT_MAX + 1];
	struct reach *r = q->r;
	enum autonat_result found = autonat_client_result(&q->client);
	struct maddr addr = q->client.addr;
	struct peer_id server = q->server;

	log_debug("NETWORK", "reachability_asked", kv_text("address", maddr_text(&addr, text)),
		kv_peer("peer_id", &server), kv_text("result", results[found]));
	request_free(q);
	reach_record_result(r, &addr, &server, found);
	reach_client_send_due(r);
}

static void send_output(struct request *q)
{
	while (reach_flush(q->stream, &q->out) && autonat_client_send(&q->client, &q->out))
		;
}

static void on_data(struct stream *s, struct bytes in)
{
	struct request *q = stream_user(s);
	struct reach *r = q->r;
	mono_t now = loop_now(r->loop);
	bool had_paid = q->client.has_data_request;
	int err = autonat_client_recv(&q->client, in,
		!r->dial_data_sent_at.ns || mono_since_ms(now, r->dial_data_sent_at) >= DIAL_DATA_INTERVAL_MS);

	if (err == P2P_ERR_AGAIN) {
		if (q->client.has_data_request && !had_paid)
			r->dial_data_sent_at = now;
		send_output(q);
		return;
	}
	stream_reset(s); /* the exchange is complete, or the response is invalid */
	finish_request(q);
}

static void on_room(struct stream *s)
{
	send_output(stream_user(s));
}

static void on_gone(struct stream *s, int err)
{
	(void)err;
	finish_request(stream_user(s));
}

static const struct stream_handler request_handler = {.on_data = on_data, .on_room = on_room, .on_gone = on_gone};

/* ---- choosing servers ---- */

struct servers {
	struct peer_id peers[DIALABLE_PEERS_MAX];
	uint64_t conns[DIALABLE_PEERS_MAX];
	size_t count;
};

static bool speaks_autonat(const struct reach *r, uint64_t conn)
{
	return identify_has_protocol(r->o.identify, conn, AUTONAT_PROTOCOL);
}

/* A server in our own network may reach addresses that others cannot, so its result would prove nothing. */
static bool is_outside(const struct reach *r, const struct maddr *remote)
{
	for (size_t i = 0; i < r->d.count; i++)
		if (!reach_is_from_outside(remote, &r->d.at[i].addr, r->nets, r->net_count))
			return false;
	return true;
}

static void find_servers(struct reach *r, struct servers *ret)
{
	struct swarm_conn c;

	ret->count = 0;
	reach_refresh_networks(r);
	for (uint64_t id = swarm_next(r->o.swarm, 0); id && ret->count < DIALABLE_PEERS_MAX;
		id = swarm_next(r->o.swarm, id))
		if (swarm_get(r->o.swarm, id, &c) && c.is_up && reach_is_direct_public(&c) &&
			r->o.is_member(r->o.arg, &c.peer) && speaks_autonat(r, id) && is_outside(r, &c.remote)) {
			ret->peers[ret->count] = c.peer;
			ret->conns[ret->count++] = id;
		}
}

static void send_request(struct reach *r, const struct maddr *about, uint64_t conn, const struct peer_id *server)
{
	struct request *q = xcalloc(1, sizeof(*q));
	struct swarm_conn c;

	q->r = r;
	q->server = *server;
	if (swarm_get(r->o.swarm, conn, &c))
		q->at = c.remote;
	autonat_client_init(&q->client, about, rng_u64(swarm_rng(r->o.swarm)));
	list_append(&r->requests, &q->node);
	if (stream_open(r->o.streams, conn, AUTONAT_PROTOCOL, &request_handler, q,
		    mono_add_ms(loop_now(r->loop), AUTONAT_REQUEST_MS), &q->stream)) {
		finish_request(q);
		return;
	}
	send_output(q);
}

void reach_client_send_due(struct reach *r)
{
	struct servers all;
	size_t addr, peer;
	mono_t now = loop_now(r->loop);

	loop_timer_stop(r->loop, &r->timer);
	if (!r->d.count)
		return;
	find_servers(r, &all);
	while (dialable_next(&r->d, all.peers, all.count, now, &addr, &peer)) {
		dialable_mark_pending(&r->d, addr, &all.peers[peer], now);
		send_request(r, &r->d.at[addr].addr, all.conns[peer], &all.peers[peer]);
	}
	loop_timer_set(r->loop, &r->timer, dialable_deadline(&r->d, all.peers, all.count, now));
}

/* ---- dial-backs ---- */

static bool is_from_server(const struct maddr *remote, const struct maddr *server)
{
	struct maddr_ip a, b;

	/* In the other address family the server's address is unknown to us, so any source is accepted. */
	return maddr_to_ip(remote, &a) == 0 && maddr_to_ip(server, &b) == 0 &&
	       (a.family != b.family || memcmp(a.ip, b.ip, sizeof(a.ip)) == 0);
}

static bool is_awaited(const struct reach *r, const struct swarm_conn *c)
{
	list_each(node, &r->requests) {
		const struct request *q = list_entry(node, struct request, node);

		if (maddr_kind(&c->local) == maddr_kind(&q->client.addr) && is_from_server(&c->remote, &q->at))
			return true;
	}
	return false;
}

/* Closes the dial-back connections that their servers have not closed in time. */
static void close_dial_backs(void *arg, mono_t now)
{
	struct reach *r = arg;

	(void)now;
	while (r->dial_back_count)
		swarm_close(r->o.swarm, r->dial_backs[--r->dial_back_count], "closed");
}

bool reach_admit_dial_back(struct reach *r, const struct swarm_conn *c, struct swarm_grant *ret_grant)
{
	static const char *const protocols[] = {AUTONAT_BACK_PROTOCOL, PING_PROTOCOL};

	if (c->side != CONN_LISTENER || r->dial_back_count == REACH_DIAL_BACKS_MAX || !is_awaited(r, c))
		return false;
	if (!timer_is_armed(&r->dial_back_timer))
		loop_timer_in_ms(r->loop, &r->dial_back_timer, REACH_NONCE_MS);
	r->dial_backs[r->dial_back_count++] = c->id;
	*ret_grant = (struct swarm_grant){
		.conn = {protocols, 2, 4, 2, 4, 64 * 1024, 256 * 1024, false, false}, .is_expendable = true, .is_visit = true};
	return true;
}

struct nonce_stream {
	struct list node; /* in reach.nonce_streams */
	struct reach *r;
	struct framed in;
};

static void nonce_stream_free(struct nonce_stream *b)
{
	list_remove(&b->node);
	b->r->nonce_stream_count--;
	framed_deinit(&b->in);
	free(b);
}

static bool accept_nonce(struct reach *r, uint64_t nonce, enum maddr_kind over)
{
	list_each(node, &r->requests)
		if (autonat_client_accept_nonce(&list_entry(node, struct request, node)->client, nonce, over))
			return true;
	return false;
}

static void on_nonce_data(struct stream *s, struct bytes in)
{
	struct nonce_stream *b = stream_user(s);
	struct buf out = BUF_INIT;
	struct bytes message;
	struct swarm_conn c;
	uint64_t nonce;
	int err = framed_take(&b->in, &in, &message);

	if (err == P2P_ERR_AGAIN)
		return;
	if (err || autonat_back_read(message, &nonce) || !swarm_get(b->r->o.swarm, stream_conn(s), &c) ||
		!accept_nonce(b->r, nonce, maddr_kind(&c.local))) {
		stream_reset(s);
		nonce_stream_free(b);
		return;
	}
	(void)autonat_back_answer_put(&out);
	(void)reach_flush(s, &out); /* two bytes always fit */
	buf_deinit(&out);
	stream_end(s);
}

static void on_nonce_gone(struct stream *s, int err)
{
	(void)err;
	nonce_stream_free(stream_user(s));
}

static const struct stream_handler nonce_handler = {.on_data = on_nonce_data, .on_gone = on_nonce_gone};

static bool on_nonce_open(void *arg, struct stream *s)
{
	struct reach *r = arg;
	struct nonce_stream *b;

	if (list_is_empty(&r->requests) || r->nonce_stream_count == REACH_DIAL_BACKS_MAX)
		return false;
	b = xcalloc(1, sizeof(*b));
	b->r = r;
	list_append(&r->nonce_streams, &b->node);
	r->nonce_stream_count++;
	framed_init(&b->in, AUTONAT_BACK_BYTES_MAX);
	stream_attach(s, &nonce_handler, b, mono_add_ms(loop_now(r->loop), REACH_NONCE_MS));
	return true;
}

void reach_client_init(struct reach *r)
{
	list_init(&r->requests);
	list_init(&r->nonce_streams);
	r->dial_back_timer = TIMER(close_dial_backs, r);
	/* Cannot fail: it is registered once. */
	(void)streams_serve(r->o.streams, AUTONAT_BACK_PROTOCOL, on_nonce_open, r);
}

void reach_client_deinit(struct reach *r)
{
	list_each(node, &r->nonce_streams)
		nonce_stream_free(list_entry(node, struct nonce_stream, node));
	list_each(node, &r->requests)
		request_free(list_entry(node, struct request, node));
	loop_timer_stop(r->loop, &r->dial_back_timer);
}
