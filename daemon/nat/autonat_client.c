/* SPDX-License-Identifier: Apache-2.0 */
/* autonat_client.c: asks members from outside whether they can dial us, and lets in who comes to prove it. */
#include <stdlib.h>

#include "daemon/nat/reachability_private.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/libp2p/ping.h"

#define PAY_MS 60000 /* data are sent for an answer once in that time; who wants them earlier says nothing */

struct question {
	struct list node; /* in reach.questions */
	struct reach *r;
	struct stream *stream;
	struct autonat_client ask;
	struct buf out;
	struct peer_id of;
	struct maddr at; /* where that one is */
};

/* ---- the question ---- */

static void question_free(struct question *q)
{
	list_remove(&q->node);
	autonat_client_deinit(&q->ask);
	buf_deinit(&q->out);
	free(q);
}

/* The stream is dealt with by the caller. */
static void finish(struct question *q)
{
	static const char *const results[] = {
		[AUTONAT_INCONCLUSIVE] = "no_answer", [AUTONAT_REACHED] = "reached", [AUTONAT_NOT_REACHED] = "not_reached"};
	char text[MADDR_TEXT_MAX + 1];
	struct reach *r = q->r;
	enum autonat_result found = autonat_client_result(&q->ask);
	struct maddr addr = q->ask.addr;
	struct peer_id of = q->of;

	log_debug("NETWORK", "reachability_asked", kv_text("address", maddr_text(&addr, text)), kv_peer("peer_id", &of),
		kv_text("result", results[found]));
	question_free(q);
	reach_tried(r, &addr, &of, found);
	reach_ask_next(r);
}

static void say(struct question *q)
{
	while (reach_write(q->stream, &q->out) && autonat_client_send(&q->ask, &q->out))
		;
}

static void on_data(struct stream *s, struct bytes in)
{
	struct question *q = stream_user(s);
	struct reach *r = q->r;
	mono_t now = loop_now(r->loop);
	bool had_paid = q->ask.has_paid;
	int err = autonat_client_recv(&q->ask, in, !r->paid_at.ns || mono_since_ms(now, r->paid_at) >= PAY_MS);

	if (err == P2P_ERR_AGAIN) {
		if (q->ask.has_paid && !had_paid)
			r->paid_at = now;
		say(q);
		return;
	}
	stream_reset(s); /* there is nothing more to say, or it is no server that we understand */
	finish(q);
}

static void on_room(struct stream *s)
{
	say(stream_user(s));
}

static void on_gone(struct stream *s, int err)
{
	(void)err;
	finish(stream_user(s));
}

static const struct stream_handler question_handler = {.on_data = on_data, .on_room = on_room, .on_gone = on_gone};

/* ---- whom to ask ---- */

struct servers {
	struct peer_id peers[DIALABLE_PEERS_MAX];
	uint64_t conns[DIALABLE_PEERS_MAX];
	size_t count;
};

static bool speaks(const struct reach *r, uint64_t conn)
{
	for (const char *p = NULL; (p = identify_next(r->o.identify, conn, p));)
		if (strcmp(p, AUTONAT_PROTOCOL) == 0)
			return true;
	return false;
}

/* What somebody beside us can dial, others may not. */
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
	reach_look_at_nets(r);
	for (uint64_t id = swarm_next(r->o.swarm, 0); id && ret->count < DIALABLE_PEERS_MAX; id = swarm_next(r->o.swarm, id))
		if (swarm_get(r->o.swarm, id, &c) && c.is_up && reach_is_elsewhere(&c) &&
			r->o.is_member(r->o.arg, &c.peer) && speaks(r, id) && is_outside(r, &c.remote)) {
			ret->peers[ret->count] = c.peer;
			ret->conns[ret->count++] = id;
		}
}

static void ask(struct reach *r, const struct maddr *about, uint64_t conn, const struct peer_id *of)
{
	struct question *q = xcalloc(1, sizeof(*q));
	struct swarm_conn c;

	q->r = r;
	q->of = *of;
	if (swarm_get(r->o.swarm, conn, &c))
		q->at = c.remote;
	autonat_client_init(&q->ask, about, rng_u64(swarm_rng(r->o.swarm)));
	list_append(&r->questions, &q->node);
	if (stream_open(r->o.streams, conn, AUTONAT_PROTOCOL, &question_handler, q,
		    mono_add_ms(loop_now(r->loop), AUTONAT_REQUEST_MS), &q->stream)) {
		finish(q);
		return;
	}
	say(q);
}

void reach_ask_next(struct reach *r)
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
		ask(r, &r->d.at[addr].addr, all.conns[peer], &all.peers[peer]);
	}
	loop_timer_set(r->loop, &r->timer, dialable_deadline(&r->d, all.peers, all.count, now));
}

/* ---- who comes to prove it ---- */

static bool is_there(const struct maddr *remote, const struct maddr *server)
{
	struct maddr_ip a, b;

	/* Over the other family of addresses it comes from one that we have not seen. */
	return maddr_to_ip(remote, &a) == 0 && maddr_to_ip(server, &b) == 0 &&
	       (a.family != b.family || memcmp(a.ip, b.ip, sizeof(a.ip)) == 0);
}

static bool is_awaited(const struct reach *r, const struct swarm_conn *c)
{
	list_each(node, &r->questions) {
		const struct question *q = list_entry(node, struct question, node);

		if (maddr_kind(&c->local) == maddr_kind(&q->ask.addr) && is_there(&c->remote, &q->at))
			return true;
	}
	return false;
}

/* Those that were not gone by themselves have had their time. */
static void on_leave(void *arg, mono_t now)
{
	struct reach *r = arg;

	(void)now;
	while (r->visitor_count)
		swarm_close(r->o.swarm, r->visitors[--r->visitor_count], "closed");
}

bool reach_expects(struct reach *r, const struct swarm_conn *c, struct swarm_grant *ret_grant)
{
	static const char *const protocols[] = {AUTONAT_BACK_PROTOCOL, PING_PROTOCOL};

	if (c->side != CONN_LISTENER || r->visitor_count == REACH_VISITORS_MAX || !is_awaited(r, c))
		return false;
	if (!timer_is_armed(&r->leave))
		loop_timer_in_ms(r->loop, &r->leave, REACH_BACK_MS);
	r->visitors[r->visitor_count++] = c->id;
	*ret_grant = (struct swarm_grant){.conn = {protocols, 2, 4, 2, 4, 64 * 1024, 256 * 1024}, .is_expendable = true, .is_visit = true};
	return true;
}

struct back {
	struct list node; /* in reach.backs */
	struct reach *r;
	struct framed in;
};

static void back_free(struct back *b)
{
	list_remove(&b->node);
	b->r->back_count--;
	framed_deinit(&b->in);
	free(b);
}

static bool is_answer(struct reach *r, uint64_t nonce, enum maddr_kind over)
{
	list_each(node, &r->questions)
		if (autonat_client_accept_nonce(&list_entry(node, struct question, node)->ask, nonce, over))
			return true;
	return false;
}

static void back_on_data(struct stream *s, struct bytes in)
{
	struct back *b = stream_user(s);
	struct buf out = BUF_INIT;
	struct bytes message;
	struct swarm_conn c;
	uint64_t nonce;
	int err = framed_take(&b->in, &in, &message);

	if (err == P2P_ERR_AGAIN)
		return;
	if (err || autonat_back_read(message, &nonce) || !swarm_get(b->r->o.swarm, stream_conn(s), &c) ||
		!is_answer(b->r, nonce, maddr_kind(&c.local))) {
		stream_reset(s);
		back_free(b);
		return;
	}
	(void)autonat_back_answer_put(&out);
	(void)reach_write(s, &out); /* two bytes: a stream has room for them */
	buf_deinit(&out);
	stream_end(s);
}

static void back_on_gone(struct stream *s, int err)
{
	(void)err;
	back_free(stream_user(s));
}

static const struct stream_handler back_handler = {.on_data = back_on_data, .on_gone = back_on_gone};

static bool on_open_back(void *arg, struct stream *s)
{
	struct reach *r = arg;
	struct back *b;

	if (list_is_empty(&r->questions) || r->back_count == REACH_VISITORS_MAX)
		return false;
	b = xcalloc(1, sizeof(*b));
	b->r = r;
	list_append(&r->backs, &b->node);
	r->back_count++;
	framed_init(&b->in, AUTONAT_BACK_BYTES_MAX);
	stream_attach(s, &back_handler, b, mono_add_ms(loop_now(r->loop), REACH_BACK_MS));
	return true;
}

void reach_ask_serve(struct reach *r)
{
	list_init(&r->questions);
	list_init(&r->backs);
	r->leave = TIMER(on_leave, r);
	(void)streams_serve(r->o.streams, AUTONAT_BACK_PROTOCOL, on_open_back, r); /* served once a process */
}

void reach_ask_deinit(struct reach *r)
{
	list_each(node, &r->backs)
		back_free(list_entry(node, struct back, node));
	list_each(node, &r->questions)
		question_free(list_entry(node, struct question, node));
	loop_timer_stop(r->loop, &r->leave);
}
