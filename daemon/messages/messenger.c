/* SPDX-License-Identifier: Apache-2.0 */
/* messenger.c: executes the decisions of proto/messages/delivery.h, and passes the database's results back to it. */
#include "daemon/messages/messenger.h"

#include <stdlib.h>

#include "daemon/messages/messenger_private.h"
#include "daemon/sys/log.h"
#include "daemon/sys/metrics.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/cluster/clocks.h"
#include "proto/messages/sealed_message.h"
#include "proto/p2pos/protocols.h"

#define MAINTENANCE_MS       60000
#define FIRST_MAINTENANCE_MS 3000
#define QUOTA_QUIET_MS       60000  /* a busy queue can become full many times a second */
#define SIGNED_AGE_MS_MAX    300000 /* the largest accepted age of a message that an admin has signed */

static struct clock_range assess_clock(const struct messenger *m)
{
	return core_assess_clock(m->o.core, loop_wall(m->o.loop), loop_now(m->o.loop));
}

int64_t messenger_unix_ms(const struct messenger *m)
{
	return wall_to_ms(assess_clock(m).latest);
}

int64_t messenger_earliest_ms(const struct messenger *m)
{
	return wall_to_ms(assess_clock(m).earliest);
}

bool messenger_is_expiry_unknown(const struct messenger *m, const struct message *msg)
{
	const struct clock_range range = assess_clock(m);

	return wall_to_ms(range.earliest) < msg->expires_ms && msg->expires_ms <= wall_to_ms(range.latest);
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
	struct delivery_message batch[DELIVERY_BATCH_MAX];
	struct message msg;
	size_t count = 0;

	for (size_t i = 0; i < a->count; i++)
		if (message_parse(a->rows[i].raw, &msg) == 0)
			batch[count++] = (struct delivery_message){msg.id, a->rows[i].tries, a->rows[i].raw};
	if (a->err)
		delivery_on_fetch_failed(f->m->delivery, &f->peer, now(f->m));
	else
		delivery_on_fetched(f->m->delivery, &f->peer, batch, count, a->more, now(f->m));
	messenger_schedule_delivery(f->m);
	free(f);
}

static void fetch_batch(struct messenger *m, const struct delivery_decision *x)
{
	static const enum msgdb_query_kind kinds[] = {[DELIVERY_SELECT_PENDING] = MSGDB_FIND_PENDING,
		[DELIVERY_SELECT_OWN] = MSGDB_FIND_OWN,
		[DELIVERY_SELECT_HELD] = MSGDB_FIND_HELD};
	const struct msgdb_query q = {
		.what = kinds[x->which], .peer = x->peer, .limit = x->limit, .now_ms = messenger_unix_ms(m)};
	struct fetch *f = xcalloc(1, sizeof(*f));

	f->m = m;
	f->peer = x->peer;
	if (x->must_unhold)
		msgdb_unhold(m->msgdb, &x->peer);
	msgdb_find(m->msgdb, &q, on_fetched, f);
}

static void store_state(struct messenger *m, const struct delivery_decision *x, enum msgdb_state state)
{
	const struct msgdb_mark mark = {.id = x->id,
		.is_out = true,
		.state = state,
		.tries = x->tries,
		.why = x->why,
		.now_ms = messenger_unix_ms(m)};

	msgdb_mark(m->msgdb, &mark, NULL, NULL);
}

static void report_outcome(
	struct messenger *m, const struct message_id *id, const struct peer_id *peer, enum message_refusal why)
{
	const struct messenger_event event = {
		.kind = why ? MESSENGER_DEAD : MESSENGER_DELIVERED, .id = *id, .peer = *peer, .why = why};
	char text[MESSAGE_ID_TEXT_SIZE];

	summaries_compare_later(m->summaries, peer);
	if (why)
		messenger_recount_failures(m);
	if (withdrawal_on_answer(m, id, why))
		return;
	if (why)
		log_info("MESSAGE", "message_dead", kv_text("id", message_id_text(id, text)), kv_peer("peer_id", peer),
			kv_text("reason", message_refusal_name(why)));
	m->o.on_news(m->o.arg, &event);
}

static void apply_decisions(void *arg)
{
	struct messenger *m = arg;
	struct delivery_decision x;

	while (delivery_next(m->delivery, now(m), &x))
		switch (x.what) {
		case DELIVERY_SEND: messenger_transmit(m, &x.peer, x.raw, x.tries > 0); break;
		case DELIVERY_FETCH: fetch_batch(m, &x); break;
		case DELIVERY_HELD: store_state(m, &x, MSGDB_HELD); break;
		case DELIVERY_TRIED: store_state(m, &x, MSGDB_PENDING); break;
		case DELIVERY_DONE:
			store_state(m, &x, MSGDB_DELIVERED);
			report_outcome(m, &x.id, &x.peer, MESSAGE_NONE);
			break;
		case DELIVERY_DEAD:
			store_state(m, &x, MSGDB_DEAD);
			report_outcome(m, &x.id, &x.peer, x.why);
			break;
		}
	loop_timer_set(m->o.loop, &m->timer, delivery_deadline(m->delivery));
}

static void on_timer(void *arg, mono_t at)
{
	struct messenger *m = arg;

	delivery_tick(m->delivery, at);
	messenger_schedule_delivery(m);
}

/* ---- removed members and contacts ---- */

static void find_queued(struct messenger *m, const struct peer_id *peer, msgdb_fn *fn)
{
	const struct msgdb_query q = {.what = MSGDB_FIND_QUEUED, .peer = *peer, .limit = MSGDB_ROWS_MAX};

	if (msgdb_exists(m->msgdb))
		msgdb_find(m->msgdb, &q, fn, m);
}

static void end_queued(struct messenger *m, const struct msgdb_result *a, enum message_refusal why, msgdb_fn *again)
{
	struct message msg = {0};
	size_t ended = 0;

	for (size_t i = 0; i < a->count; i++) {
		if (message_parse(a->rows[i].raw, &msg) || core_is_member(m->o.core, &msg.to))
			return;
		if (msg.has_group && m->o.is_participant(m->o.arg, &msg.to, &msg.group))
			continue;
		(void)delivery_withdraw(m->delivery, &msg.to, &msg.id, now(m));
		store_state(m, &(struct delivery_decision){.id = msg.id, .why = why}, MSGDB_DEAD);
		report_outcome(m, &msg.id, &msg.to, why);
		ended++;
	}
	if (ended > 0) /* this also writes the states at once */
		find_queued(m, &msg.to, again);
}

static void deny_queued(void *arg, const struct msgdb_result *a)
{
	end_queued(arg, a, MESSAGE_DENIED, deny_queued);
}

static void cancel_queued(void *arg, const struct msgdb_result *a)
{
	end_queued(arg, a, MESSAGE_CANCELLED, cancel_queued);
}

void messenger_on_removed(struct messenger *m, const struct peer_id *peer)
{
	forwarder_end_route(m->forwarder, peer);
	find_queued(m, peer, deny_queued);
	messenger_fail_commands(m, peer);
}

void messenger_cancel_queued(struct messenger *m, const struct peer_id *peer)
{
	find_queued(m, peer, cancel_queued);
}

/* ---- sending ---- */

struct sending {
	struct messenger *m;
	struct message_id id;
	struct peer_id to;
	bool is_sealed;
	bool must_fetch; /* its route is not stored yet, which the fetch does */
	messenger_stored_fn *on_stored;
	void *arg;
};

static void on_written(void *arg, const struct msgdb_result *a)
{
	struct sending *s = arg;
	const struct delivery_message l = {.id = s->id, .raw = a->raw};

	if (!a->err && s->is_sealed && !messenger_can_reach(s->m, &s->to)) { /* a mailbox copy is not forwarded again */
		delivery_on_backlog(s->m->delivery, &s->to, now(s->m));
	} else if (!a->err && s->must_fetch) {
		delivery_on_backlog(s->m->delivery, &s->to, now(s->m));
		forwarder_request_route(s->m->forwarder, &s->to);
	} else if (!a->err) {
		delivery_on_stored(s->m->delivery, &s->to, &l, now(s->m));
		forwarder_request_route(s->m->forwarder, &s->to);
	}
	if (!a->err && !messenger_can_reach(s->m, &s->to))
		s->m->o.on_waiting(s->m->o.arg, &s->to);
	s->m->is_disk_full = a->has_failed && a->err == P2P_ERR_FULL;
	if (s->on_stored)
		s->on_stored(s->arg, a->has_failed ? P2P_ERR_STORAGE : a->err, &s->id);
	else if (a->err) /* the node stops, and an accepted lazy message still cannot be written */
		report_outcome(s->m, &s->id, &s->to, MESSAGE_NOT_KEPT);
	messenger_schedule_delivery(s->m);
	free(s);
}

static void store_outgoing(struct messenger *m, const struct message *msg, struct buf *take_raw, bool is_lazy,
	messenger_stored_fn *on_stored, void *arg)
{
	struct sending *s = xcalloc(1, sizeof(*s));
	bool is_accepted;

	s->m = m;
	s->id = msg->id;
	s->to = msg->to;
	s->is_sealed = sealed_is_wrapped_id(&msg->id);
	s->must_fetch = msgdb_tracks_sending(msg) && !messenger_can_reach(m, &msg->to);
	s->arg = arg;
	if (msgdb_tracks_sending(msg) && !s->must_fetch)
		is_accepted = msgdb_put_sent(m->msgdb, msg, take_raw, messenger_unix_ms(m), is_lazy, on_written, s);
	else
		is_accepted = msgdb_put(m->msgdb, true, msg, take_raw, messenger_unix_ms(m), is_lazy, on_written, s);
	if (is_accepted)
		on_stored(arg, 0, &s->id);
	else
		s->on_stored = on_stored;
	messenger_schedule_maintenance(m);
}

void messenger_new_id(const struct messenger *m, struct message_id *ret)
{
	message_id_make(ret, messenger_unix_ms(m), swarm_rng(m->o.swarm));
}

int messenger_send(struct messenger *m, const struct message *what, int64_t life_ms, bool is_lazy,
	messenger_stored_fn *on_stored, void *arg)
{
	static const struct message_id none;
	struct message msg = *what;
	struct buf raw = BUF_INIT;
	int err;

	msg.from = *swarm_self(m->o.swarm);
	if (!msg.created_ms)
		msg.created_ms = messenger_unix_ms(m);
	msg.expires_ms = msg.created_ms + life_ms;
	if (message_id_eq(&msg.id, &none))
		messenger_new_id(m, &msg.id);
	err = message_encode(&raw, &msg);
	if (!err)
		store_outgoing(m, &msg, &raw, is_lazy, on_stored, arg);
	return err;
}

int messenger_record_unsent(struct messenger *m, const struct message *what, msgdb_fn *fn, void *arg)
{
	struct msgdb_mark mark = {.is_out = true, .state = MSGDB_READ, .now_ms = messenger_unix_ms(m)};
	struct message msg = *what;
	struct buf raw = BUF_INIT;
	int err;

	messenger_new_id(m, &mark.id);
	msg.id = mark.id;
	msg.from = *swarm_self(m->o.swarm);
	msg.created_ms = mark.now_ms;
	msg.expires_ms = msg.created_ms + MESSAGE_LIFE_MS_DEFAULT;
	err = message_encode(&raw, &msg);
	if (err)
		return err;
	/* The database runs requests in order, so no fetch for delivery can come between these two. */
	msgdb_put(m->msgdb, true, &msg, &raw, mark.now_ms, true, NULL, NULL);
	msgdb_mark(m->msgdb, &mark, fn, arg);
	return 0;
}

int messenger_send_signed(struct messenger *m, struct bytes made, messenger_stored_fn *on_stored, void *arg)
{
	struct buf raw = BUF_INIT;
	struct message msg;
	int err = message_parse(made, &msg);

	if (err)
		return err;
	if (!peer_id_eq(&msg.from, swarm_self(m->o.swarm)))
		return P2P_ERR_MISMATCH;
	if (llabs(msg.created_ms - wall_to_ms(loop_wall(m->o.loop))) > SIGNED_AGE_MS_MAX)
		return P2P_ERR_STALE;
	(void)buf_put(&raw, made); /* no maximum; checked above */
	store_outgoing(m, &msg, &raw, false, on_stored, arg);
	return 0;
}

/* ---- reading and retrying ---- */

struct state_change {
	struct messenger *m;
	msgdb_fn *fn;
	void *arg;
	struct message_id replaced; /* by renew_offer() */
};

static void on_receipt_stored(void *arg, int err, const struct message_id *id)
{
	(void)arg;
	(void)err; /* receipts are best effort */
	(void)id;
}

static bool is_correspondent(const struct messenger *m, const struct peer_id *peer)
{
	return peer_id_eq(peer, swarm_self(m->o.swarm)) || core_is_member(m->o.core, peer) ||
	       m->o.is_contact(m->o.arg, peer) || m->o.is_participant(m->o.arg, peer, NULL);
}

void messenger_send_receipt(struct messenger *m, const struct msgdb_result *a)
{
	struct message msg, receipt = {0};

	if (a->count == 0 || message_parse(a->rows[0].raw, &msg) || !msg.wants_receipt)
		return;
	if (!is_correspondent(m, &msg.from)) /* the receipt would stay queued until it expires */
		return;
	receipt.to = msg.from;
	receipt.read = bytes_of(msg.id.at, sizeof(msg.id.at));
	(void)messenger_send(m, &receipt, MESSAGE_LIFE_MS_DEFAULT, true, on_receipt_stored, NULL);
}

static void on_read(void *arg, const struct msgdb_result *a)
{
	struct state_change *r = arg;

	if (!a->err && a->is_new)
		messenger_send_receipt(r->m, a);
	r->fn(r->arg, a);
	free(r);
}

void messenger_mark_read(struct messenger *m, const struct message_id *id, msgdb_fn *fn, void *arg)
{
	const struct msgdb_mark mark = {
		.id = *id, .state = MSGDB_READ, .was_read = true, .now_ms = messenger_unix_ms(m)};
	struct state_change *r = xcalloc(1, sizeof(*r));

	*r = (struct state_change){.m = m, .fn = fn, .arg = arg};
	msgdb_mark(m->msgdb, &mark, on_read, r);
}

void messenger_resume_sending(struct messenger *m, const struct peer_id *to)
{
	delivery_on_backlog(m->delivery, to, now(m));
	forwarder_request_route(m->forwarder, to);
	if (!messenger_can_reach(m, to))
		m->o.on_waiting(m->o.arg, to);
	messenger_schedule_delivery(m);
}

static void on_retried(void *arg, const struct msgdb_result *a)
{
	struct state_change *r = arg;
	struct message msg;

	if (!a->err && a->is_new && message_parse(a->rows[0].raw, &msg) == 0)
		messenger_resume_sending(r->m, &msg.to);
	r->fn(r->arg, a);
	free(r);
}

static void on_offer_renewed(void *arg, int err, const struct message_id *id)
{
	struct state_change *r = arg;

	(void)id;
	r->m->renewed_offers++;
	if (err)
		r->fn(r->arg, &(struct msgdb_result){.err = err});
	else
		msgdb_delete_dead(r->m->msgdb, &r->replaced, r->fn, r->arg);
	free(r);
}

/* The recipient would take the old offer for a duplicate, or find it expired. */
static void renew_offer(struct state_change *r, const struct message *old)
{
	struct message offer = *old;
	int err;

	r->replaced = old->id;
	offer.id = (struct message_id){0};
	offer.created_ms = 0;
	err = messenger_send(r->m, &offer, old->expires_ms - old->created_ms, false, on_offer_renewed, r);
	if (err)
		on_offer_renewed(r, err, NULL);
}

bool messenger_is_disk_full(const struct messenger *m)
{
	return m->is_disk_full;
}

uint64_t messenger_count_renewed_offers(const struct messenger *m)
{
	return m->renewed_offers;
}

static bool needs_new_offer(const struct msgdb_row *row, const struct message *msg)
{
	if (!row->is_out || row->state != MSGDB_DEAD || msg->is_reply || !bytes_eq(msg->topic, BYTES_LIT(FILE_TOPIC)))
		return false;
	return row->why != MESSAGE_CANCELLED;
}

static void on_retry_found(void *arg, const struct msgdb_result *a)
{
	struct state_change *r = arg;
	struct msgdb_mark mark = {.is_out = true, .state = MSGDB_PENDING, .now_ms = messenger_unix_ms(r->m)};
	struct msgdb_result refusal = {.err = a->err};
	struct message msg;

	if (!refusal.err)
		refusal.err = message_parse(a->rows[0].raw, &msg);
	if (!refusal.err && needs_new_offer(&a->rows[0], &msg)) {
		renew_offer(r, &msg);
		return;
	}
	if (!refusal.err && a->rows[0].is_out && a->rows[0].state == MSGDB_DEAD &&
		(msg.expires_ms <= mark.now_ms || a->rows[0].why == MESSAGE_CANCELLED ||
			command_is_failure(a->rows[0].command.state)))
		refusal = (struct msgdb_result){.err = P2P_ERR_STALE, .rows = a->rows, .count = 1};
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
	struct state_change *r = xcalloc(1, sizeof(*r));

	*r = (struct state_change){.m = m, .fn = fn, .arg = arg};
	msgdb_find(m->msgdb, &q, on_retry_found, r);
}

/* ---- maintenance ---- */

static void on_failures_counted(void *arg, const struct msgdb_result *a)
{
	struct messenger *m = arg;

	m->is_counting = false;
	if (a->err)
		return;
	m->failures = a->failures;
	if (m->must_count_again)
		messenger_recount_failures(m);
}

void messenger_recount_failures(struct messenger *m)
{
	m->must_count_again = m->is_counting;
	if (m->is_counting)
		return;
	m->is_counting = true;
	msgdb_find(m->msgdb, &(struct msgdb_query){.what = MSGDB_FIND_FAILURES, .limit = 1}, on_failures_counted, m);
}

struct msgdb_failures messenger_get_failures(const struct messenger *m)
{
	return m->failures;
}

static void on_retention_done(void *arg, const struct msgdb_result *a)
{
	struct messenger *m = arg;
	struct message msg;

	for (size_t i = 0; i < a->count; i++)
		if (message_parse(a->rows[i].raw, &msg) == 0)
			report_outcome(m, &msg.id, &msg.to, MESSAGE_EXPIRED);
	if (a->more && !a->err)
		msgdb_run_retention(m->msgdb, messenger_unix_ms(m), on_retention_done, m);
}

static void on_oldest_commands(void *arg, const struct msgdb_result *a)
{
	struct messenger *m = arg;
	char topic[MESSAGE_TOPIC_MAX + 1];

	if (a->err)
		return;
	json_decref(m->oldest_commands);
	m->oldest_commands = json_object();
	for (size_t i = 0; i < a->count; i++) {
		(void)text_copy(topic, sizeof(topic), a->rows[i].raw);
		json_object_set_new(m->oldest_commands, topic, json_integer(a->rows[i].number));
	}
}

json_t *messenger_get_oldest_commands(const struct messenger *m)
{
	return m->oldest_commands;
}

static void on_backlogs(void *arg, const struct msgdb_result *a);

static void on_maintenance(void *arg, mono_t at)
{
	struct messenger *m = arg;

	(void)at;
	if (!m->has_backlogs)
		msgdb_get_backlogs(m->msgdb, on_backlogs, m);
	msgdb_run_retention(m->msgdb, messenger_unix_ms(m), on_retention_done, m);
	messenger_expire_commands(m);
	msgdb_find(m->msgdb, &(struct msgdb_query){.what = MSGDB_FIND_OLDEST, .limit = MSGDB_ROWS_MAX},
		on_oldest_commands, m);
	messenger_recount_failures(m);
	forwarder_maintain(m->forwarder);
	messenger_schedule_maintenance(m);
}

void messenger_schedule_maintenance(struct messenger *m)
{
	if (!timer_is_armed(&m->maintenance))
		loop_timer_in_ms(m->o.loop, &m->maintenance,
			m->has_scheduled_maintenance ? MAINTENANCE_MS : FIRST_MAINTENANCE_MS);
	m->has_scheduled_maintenance = true;
}

/* Resumes the backlog from before the start. If the query failed, the next maintenance repeats it. */
static void on_backlogs(void *arg, const struct msgdb_result *a)
{
	struct messenger *m = arg;

	m->has_backlogs = a->err == 0;
	for (size_t i = 0; i < a->backlog_count; i++)
		if (a->backlogs[i].out) {
			const struct msgdb_backlog *t = &a->backlogs[i];

			if (t->held)
				delivery_on_held_backlog(m->delivery, &t->peer, now(m));
			if (t->out > t->held)
				delivery_on_backlog(m->delivery, &t->peer, now(m));
			if (t->out > t->held + t->for_others)
				forwarder_request_route(m->forwarder, &t->peer);
			m->o.on_waiting(m->o.arg, &t->peer);
		}
	messenger_schedule_delivery(m);
}

/* ---- lifecycle ---- */

static void wake_thread(void *arg)
{
	struct messenger *m = arg;

	wake_send(m->wake);
}

static int64_t get_earliest_ms(void *arg)
{
	return messenger_earliest_ms(arg);
}

static void check_quotas(struct messenger *m)
{
	const size_t count = msgdb_list_full_quotas(m->msgdb, NULL, 0);

	if (count != m->full_quotas)
		metric_set(M_MESSAGE_QUEUES_FULL, (double)count);
	if (count > m->full_quotas)
		m->must_announce_quota = true;
	if (count == 0)
		m->must_announce_quota = false;
	m->full_quotas = count;
	if (m->must_announce_quota && mono_reached(m->quota_quiet_until, now(m)) && m->o.on_quota_full(m->o.arg)) {
		m->must_announce_quota = false;
		m->quota_quiet_until = mono_add_ms(now(m), QUOTA_QUIET_MS);
	}
}

static void on_wake(void *arg)
{
	struct messenger *m = arg;

	msgdb_dispatch(m->msgdb);
	check_quotas(m);
}

struct messenger *messenger_new(const struct messenger_opts *o)
{
	struct messenger *m = xcalloc(1, sizeof(*m));
	const struct msgdb_opts db_opts = {
		.dir = o->dir, .limits = o->limits, .wake = wake_thread, .get_earliest_ms = get_earliest_ms, .arg = m};

	if (wake_open(o->loop, on_wake, m, &m->wake)) {
		free(m);
		return NULL;
	}
	m->o = *o;
	m->msgdb = msgdb_new(&db_opts);
	m->delivery = delivery_new(swarm_rng(o->swarm));
	delivery_set_reachable(m->delivery, swarm_self(o->swarm), true, loop_now(o->loop));
	m->pump = (struct turn_end){.run = apply_decisions, .arg = m};
	m->timer = TIMER(on_timer, m);
	m->maintenance = TIMER(on_maintenance, m);
	list_init(&m->inbounds);
	list_init(&m->withdrawals);
	list_init(&m->queries);
	(void)streams_serve(o->streams, PROTOCOL_MESSAGE, messenger_accept_stream, m);
	m->forwarder = forwarder_new(m);
	m->summaries = summaries_new(m);
	m->has_backlogs = !msgdb_exists(m->msgdb);
	if (!m->has_backlogs) {
		msgdb_interrupt_commands(m->msgdb);
		messenger_recount_failures(m);
		msgdb_get_backlogs(m->msgdb, on_backlogs, m);
		messenger_schedule_maintenance(m);
	}
	return m;
}

void messenger_free(struct messenger *m)
{
	if (!m)
		return;
	/* The database goes first, because its last callbacks use everything else. Requests that they make fail. */
	msgdb_free(m->msgdb);
	command_queries_free(m);
	withdrawals_free(m);
	messenger_free_outbounds(m);
	messenger_free_inbounds(m);
	loop_timer_stop(m->o.loop, &m->timer);
	loop_timer_stop(m->o.loop, &m->maintenance);
	loop_turn_end_cancel(&m->pump);
	summaries_free(m->summaries);
	forwarder_free(m->forwarder);
	delivery_free(m->delivery);
	wake_close(m->wake);
	json_decref(m->oldest_commands);
	free(m);
}

struct msgdb *messenger_db(struct messenger *m)
{
	return m->msgdb;
}
