/* SPDX-License-Identifier: Apache-2.0 */
/* messenger.c: what the rules decide is carried out; what the disk says is told to them. */
#include "daemon/messages/messenger.h"

#include <stdlib.h>

#include "daemon/messages/messenger_private.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/messages/sealed_message.h"
#include "proto/p2pos/protocols.h"

#define MINUTE_MS   60000
#define SOON_MS     3000   /* the first time */
#define MADE_MS_MAX 300000 /* a message that was signed elsewhere is sent within this */

int64_t messenger_unix_ms(const struct messenger *m)
{
	return wall_to_ms(loop_wall(m->o.loop));
}

void messenger_schedule_delivery(struct messenger *m)
{
	loop_at_turn_end(m->o.loop, &m->pump);
}

static mono_t now(const struct messenger *m)
{
	return loop_now(m->o.loop);
}

/* ---- decisions ---- */

struct fetch {
	struct messenger *m;
	struct peer_id peer;
};

static void on_fetched(void *arg, const struct msgdb_result *a)
{
	struct fetch *f = arg;
	struct delivery_message msgdb[DELIVERY_BATCH_MAX];
	struct message msg;
	size_t count = 0;

	for (size_t i = 0; i < a->count; i++)
		if (message_parse(a->rows[i].raw, &msg) == 0)
			msgdb[count++] = (struct delivery_message){msg.id, a->rows[i].tries, a->rows[i].raw};
	if (a->err)
		delivery_on_fetch_failed(f->m->post, &f->peer, now(f->m));
	else
		delivery_on_fetched(f->m->post, &f->peer, msgdb, count, a->more, now(f->m));
	messenger_schedule_delivery(f->m);
	free(f);
}

static void fetch(struct messenger *m, const struct delivery_decision *x)
{
	static const enum msgdb_query_kind whats[] = {[DELIVERY_SELECT_PENDING] = MSGDB_FIND_PENDING, [DELIVERY_SELECT_OWN] = MSGDB_FIND_OWN, [DELIVERY_SELECT_HELD] = MSGDB_FIND_HELD};
	const struct msgdb_query q = {.what = whats[x->which], .peer = x->peer, .limit = x->limit, .now_ms = messenger_unix_ms(m)};
	struct fetch *f = xcalloc(1, sizeof(*f));

	f->m = m;
	f->peer = x->peer;
	if (x->must_unhold)
		msgdb_unhold(m->msgdb, &x->peer);
	msgdb_find(m->msgdb, &q, on_fetched, f);
}

static void mark(struct messenger *m, const struct delivery_decision *x, enum msgdb_state state)
{
	const struct msgdb_mark mark = {.id = x->id, .is_out = true, .state = state, .tries = x->tries, .why = x->why,
		.now_ms = messenger_unix_ms(m)};

	msgdb_mark(m->msgdb, &mark, NULL, NULL);
}

static void ended(struct messenger *m, const struct message_id *id, const struct peer_id *peer, enum message_refusal why)
{
	const struct messenger_event news = {.kind = why ? MESSENGER_DEAD : MESSENGER_DELIVERED, .id = *id, .peer = *peer, .why = why};
	char text[MESSAGE_ID_TEXT_SIZE];

	summaries_compare_later(m->summaries, peer);
	if (why)
		log_info("MESSAGE", "message_dead", kv_text("id", message_id_text(id, text)), kv_peer("peer_id", peer),
			kv_text("reason", message_refusal_name(why)));
	m->o.on_news(m->o.arg, &news);
}

static void pump(void *arg)
{
	struct messenger *m = arg;
	struct delivery_decision x;

	while (delivery_next(m->post, now(m), &x))
		switch (x.what) {
		case DELIVERY_SEND: messenger_transmit(m, &x.peer, x.raw, x.tries > 0); break;
		case DELIVERY_FETCH: fetch(m, &x); break;
		case DELIVERY_HELD: mark(m, &x, MSGDB_HELD); break;
		case DELIVERY_TRIED: mark(m, &x, MSGDB_PENDING); break;
		case DELIVERY_DONE:
			mark(m, &x, MSGDB_DELIVERED);
			ended(m, &x.id, &x.peer, MESSAGE_NONE);
			break;
		case DELIVERY_DEAD:
			mark(m, &x, MSGDB_DEAD);
			ended(m, &x.id, &x.peer, x.why);
			break;
		}
	loop_timer_set(m->o.loop, &m->timer, delivery_deadline(m->post));
}

static void on_timer(void *arg, mono_t at)
{
	struct messenger *m = arg;

	delivery_tick(m->post, at);
	messenger_schedule_delivery(m);
}

/* ---- sending ---- */

struct sending {
	struct messenger *m;
	struct message_id id;
	struct peer_id to;
	bool is_sealed;
	messenger_stored_fn *on_kept;
	void *arg;
};

static void on_written(void *arg, const struct msgdb_result *a)
{
	struct sending *s = arg;
	const struct delivery_message l = {.id = s->id, .raw = a->raw};

	if (!a->err && s->is_sealed && !messenger_can_reach(s->m, &s->to)) { /* no other one is to keep it, too */
		delivery_on_backlog(s->m->post, &s->to, now(s->m));
	} else if (!a->err) {
		delivery_on_stored(s->m->post, &s->to, &l, now(s->m));
		forwarder_request_route(s->m->box, &s->to);
	}
	if (!a->err && !messenger_can_reach(s->m, &s->to))
		s->m->o.on_waiting(s->m->o.arg, &s->to);
	if (s->on_kept)
		s->on_kept(s->arg, a->err, &s->id);
	else if (a->err) /* its sender went on long ago */
		ended(s->m, &s->id, &s->to, MESSAGE_NOT_KEPT);
	messenger_schedule_delivery(s->m);
	free(s);
}

static void keep(struct messenger *m, const struct message *msg, struct buf *take_raw, bool is_lazy, messenger_stored_fn *on_kept, void *arg)
{
	struct sending *s = xcalloc(1, sizeof(*s));

	s->m = m;
	s->id = msg->id;
	s->to = msg->to;
	s->is_sealed = sealed_is_wrapped_id(&msg->id);
	s->on_kept = is_lazy ? NULL : on_kept;
	s->arg = arg;
	if (is_lazy)
		on_kept(arg, 0, &s->id);
	msgdb_put(m->msgdb, true, msg, take_raw, messenger_unix_ms(m), is_lazy, on_written, s);
	messenger_schedule_maintenance(m);
}

void messenger_new_id(const struct messenger *m, struct message_id *ret)
{
	message_id_make(ret, messenger_unix_ms(m), swarm_rng(m->o.swarm));
}

int messenger_send(struct messenger *m, const struct message *what, int64_t life_ms, bool is_lazy, messenger_stored_fn *on_kept, void *arg)
{
	static const struct message_id none;
	struct message msg = *what;
	struct buf raw = BUF_INIT;
	int err;

	msg.from = *swarm_self(m->o.swarm);
	msg.created_ms = messenger_unix_ms(m);
	msg.expires_ms = msg.created_ms + life_ms;
	if (message_id_eq(&msg.id, &none))
		messenger_new_id(m, &msg.id);
	err = message_encode(&raw, &msg);
	if (!err)
		keep(m, &msg, &raw, is_lazy, on_kept, arg);
	return err;
}

int messenger_send_signed(struct messenger *m, struct bytes made, messenger_stored_fn *on_kept, void *arg)
{
	struct buf raw = BUF_INIT;
	struct message msg;
	int err = message_parse(made, &msg);

	if (err)
		return err;
	if (!peer_id_eq(&msg.from, swarm_self(m->o.swarm)))
		return P2P_ERR_MISMATCH;
	if (llabs(msg.created_ms - messenger_unix_ms(m)) > MADE_MS_MAX)
		return P2P_ERR_STALE;
	(void)buf_put(&raw, made); /* no maximum; checked above */
	keep(m, &msg, &raw, false, on_kept, arg);
	return 0;
}

/* ---- reading, and another chance ---- */

struct moving {
	struct messenger *m;
	msgdb_fn *fn;
	void *arg;
};

static void on_receipt_kept(void *arg, int err, const struct message_id *id)
{
	(void)arg;
	(void)err; /* a receipt is a courtesy */
	(void)id;
}

static void tell_sender(struct messenger *m, const struct msgdb_result *a)
{
	struct message msg, receipt = {0};

	if (a->count == 0 || message_parse(a->rows[0].raw, &msg) || !msg.wants_receipt)
		return;
	receipt.to = msg.from;
	receipt.read = bytes_of(msg.id.at, sizeof(msg.id.at));
	(void)messenger_send(m, &receipt, MESSAGE_LIFE_MS_DEFAULT, true, on_receipt_kept, NULL);
}

static void on_read(void *arg, const struct msgdb_result *a)
{
	struct moving *r = arg;

	if (!a->err && a->is_new)
		tell_sender(r->m, a);
	r->fn(r->arg, a);
	free(r);
}

void messenger_mark_read(struct messenger *m, const struct message_id *id, msgdb_fn *fn, void *arg)
{
	const struct msgdb_mark mark = {.id = *id, .state = MSGDB_READ, .was_read = true, .now_ms = messenger_unix_ms(m)};
	struct moving *r = xcalloc(1, sizeof(*r));

	*r = (struct moving){m, fn, arg};
	msgdb_mark(m->msgdb, &mark, on_read, r);
}

static void on_retried(void *arg, const struct msgdb_result *a)
{
	struct moving *r = arg;
	struct message msg;

	if (!a->err && a->is_new && message_parse(a->rows[0].raw, &msg) == 0) {
		delivery_on_backlog(r->m->post, &msg.to, now(r->m));
		forwarder_request_route(r->m->box, &msg.to);
		if (!messenger_can_reach(r->m, &msg.to))
			r->m->o.on_waiting(r->m->o.arg, &msg.to);
		messenger_schedule_delivery(r->m);
	}
	r->fn(r->arg, a);
	free(r);
}

static void on_retry_found(void *arg, const struct msgdb_result *a)
{
	struct moving *r = arg;
	struct msgdb_mark mark = {.is_out = true, .state = MSGDB_PENDING, .now_ms = messenger_unix_ms(r->m)};
	struct msgdb_result refusal = {.err = a->err};
	struct message msg;

	if (!refusal.err)
		refusal.err = message_parse(a->rows[0].raw, &msg);
	if (!refusal.err && a->rows[0].is_out && a->rows[0].state == MSGDB_DEAD &&
		(msg.expires_ms <= mark.now_ms || a->rows[0].why == MESSAGE_CANCELLED))
		refusal.err = P2P_ERR_STALE;
	if (refusal.err) {
		r->fn(r->arg, &refusal);
		free(r);
		return;
	}
	mark.id = msg.id;
	msgdb_mark(r->m->msgdb, &mark, on_retried, r);
}

void messenger_retry(struct messenger *m, const struct message_id *id, msgdb_fn *fn, void *arg)
{
	const struct msgdb_query q = {.what = MSGDB_FIND_ONE, .id = *id, .has_id = true, .limit = 1};
	struct moving *r = xcalloc(1, sizeof(*r));

	*r = (struct moving){m, fn, arg};
	msgdb_find(m->msgdb, &q, on_retry_found, r);
}

/* ---- time ---- */

static void on_aged(void *arg, const struct msgdb_result *a)
{
	struct messenger *m = arg;
	struct message msg;

	for (size_t i = 0; i < a->count; i++)
		if (message_parse(a->rows[i].raw, &msg) == 0)
			ended(m, &msg.id, &msg.to, MESSAGE_EXPIRED);
	if (a->more && !a->err)
		msgdb_run_retention(m->msgdb, messenger_unix_ms(m), on_aged, m);
}

static void on_counted(void *arg, const struct msgdb_result *a);

static void on_minute(void *arg, mono_t at)
{
	struct messenger *m = arg;

	(void)at;
	if (!m->is_counted)
		msgdb_get_backlogs(m->msgdb, on_counted, m);
	msgdb_run_retention(m->msgdb, messenger_unix_ms(m), on_aged, m);
	forwarder_maintain(m->box);
	messenger_schedule_maintenance(m);
}

void messenger_schedule_maintenance(struct messenger *m)
{
	if (!timer_is_armed(&m->minute))
		loop_timer_in_ms(m->o.loop, &m->minute, m->is_looked_after ? MINUTE_MS : SOON_MS);
	m->is_looked_after = true;
}

/* What was left by an earlier life. Where the disk gave no answer it is asked again. */
static void on_counted(void *arg, const struct msgdb_result *a)
{
	struct messenger *m = arg;

	m->is_counted = a->err == 0;
	for (size_t i = 0; i < a->backlog_count; i++)
		if (a->backlogs[i].out) {
			const struct msgdb_backlog *t = &a->backlogs[i];

			if (t->held)
				delivery_on_held_backlog(m->post, &t->peer, now(m));
			if (t->out > t->held)
				delivery_on_backlog(m->post, &t->peer, now(m));
			if (t->out > t->held + t->kept)
				forwarder_request_route(m->box, &t->peer);
			m->o.on_waiting(m->o.arg, &t->peer);
		}
	messenger_schedule_delivery(m);
}

/* ---- life ---- */

static void wake_thread(void *arg)
{
	struct messenger *m = arg;

	wake_send(m->wake);
}

static void on_wake(void *arg)
{
	struct messenger *m = arg;

	msgdb_dispatch(m->msgdb);
}

struct messenger *messenger_new(const struct messenger_opts *o)
{
	struct messenger *m = xcalloc(1, sizeof(*m));
	const struct msgdb_opts msgdb = {.dir = o->dir, .limits = o->limits, .wake = wake_thread, .arg = m};

	if (wake_open(o->loop, on_wake, m, &m->wake)) {
		free(m);
		return NULL;
	}
	m->o = *o;
	m->msgdb = msgdb_new(&msgdb);
	m->post = delivery_new(swarm_rng(o->swarm));
	delivery_set_reachable(m->post, swarm_self(o->swarm), true, loop_now(o->loop));
	m->pump = (struct turn_end){.run = pump, .arg = m};
	m->timer = TIMER(on_timer, m);
	m->minute = TIMER(on_minute, m);
	list_init(&m->inbounds);
	(void)streams_serve(o->streams, PROTOCOL_MESSAGE, messenger_accept_stream, m);
	m->box = forwarder_new(m);
	m->summaries = summaries_new(m);
	m->is_counted = !msgdb_exists(m->msgdb);
	if (!m->is_counted) {
		msgdb_get_backlogs(m->msgdb, on_counted, m);
		messenger_schedule_maintenance(m);
	}
	return m;
}

void messenger_free(struct messenger *m)
{
	if (!m)
		return;
	/* Answers that are still due find everything in place, and what they then ask goes nowhere. */
	msgdb_free(m->msgdb);
	messenger_free_outbounds(m);
	messenger_free_inbounds(m);
	loop_timer_stop(m->o.loop, &m->timer);
	loop_timer_stop(m->o.loop, &m->minute);
	loop_turn_end_cancel(&m->pump);
	summaries_free(m->summaries);
	forwarder_free(m->box);
	delivery_free(m->post);
	wake_close(m->wake);
	free(m);
}

struct msgdb *messenger_db(struct messenger *m)
{
	return m->msgdb;
}
