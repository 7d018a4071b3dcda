/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/lease/drive.h"

#include <stdlib.h>
#include <string.h>

#include "daemon/lease/transport.h"
#include "daemon/net/ask.h"
#include "daemon/sys/log.h"
#include "daemon/sys/metrics.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/cluster/restore.h"
#include "proto/cluster/trust.h"
#include "proto/lease/suspend.h"
#include "proto/p2pos/protocols.h"

#define ASK_BYTES    1024
#define SYNC_MS      1000
#define REFRESH_MS   60000
#define REFRESH_MAX  16 /* values that one refresh reads */
#define MOVE_ID      (UINT64_C(1) << 63) /* marks the id of a request that lease_drive_move() has sent */

/* A request of this node that waits for its answer: to the voter set on a stream of its own, or a move. */
struct request {
	struct list node;
	struct lease_drive *d;
	uint64_t id;
	struct ask *ask;                     /* NULL for a move */
	void (*on_done)(void *arg, int err); /* of a move */
	void *arg;
};

/* A read or write of a stored value for a local client. */
struct value_call {
	struct list node;
	uint64_t id;
	lease_value_done_fn *on_done;
	void *arg;
};

struct lease_drive {
	struct lease_opts o;
	struct leases *leases;
	struct lease_transport *transport;
	struct lease_monitor monitor;
	struct turn_end pump;
	struct timer timer;
	struct list requests; /* struct request */
	struct list stores; /* struct pending_write */
	struct list value_calls;
	mono_t refresh_after;
	size_t refresh_next; /* the index of a value */
	uint64_t refs, last_move;
	mono_t synced; /* when on_other_list was called last */
};

/* Not the start of the turn: a promise must be counted from after its request arrived, and a slow turn would look like
 * a step of the wall clock. */
static mono_t now(const struct lease_drive *d)
{
	return loop_clock(d->o.loop);
}

static wall_t wall(const struct lease_drive *d)
{
	return loop_wall(d->o.loop);
}

static void wake(struct lease_drive *d)
{
	loop_at_turn_end(d->o.loop, &d->pump);
}

/* ---- requests of this node ---- */

static int error_of_move(enum lease_vote vote)
{
	return vote == LEASE_YES ? 0 : vote == LEASE_UNREACHABLE ? P2P_ERR_CLOSED : P2P_ERR_REFUSED;
}

static void finish_move(struct lease_drive *d, uint64_t id, int err)
{
	list_each (node, &d->requests) {
		struct request *a = list_entry(node, struct request, node);

		if (a->id != id)
			continue;
		list_remove(node);
		a->on_done(a->arg, err);
		free(a);
		return;
	}
}

static void on_voters_answer(void *arg, int err, struct bytes json)
{
	struct request *a = arg;
	struct lease_drive *d = a->d;

	list_remove(&a->node);
	leases_voters_answered(d->leases, a->id, err, json, wall(d), now(d));
	free(a);
	wake(d);
}

/* These requests are rare and their replies large, so they do not use the channel. */
static void send_voters_request(struct lease_drive *d, const struct leases_decision *x)
{
	struct request *a = xcalloc(1, sizeof(*a));
	struct ask_opts o = {.protocol = PROTOCOL_LEASE_VOTERS,
		.question = x->text,
		.answer_limits = &VOTERS_REPLY_LIMITS,
		.timeout_ms = CHANNEL_ANSWER_MS,
		.on_done = on_voters_answer,
		.arg = a};
	int err;

	/* A cluster that uses no leases does not connect beyond its mesh for them. */
	if (leases_need_conn(d->leases, &x->peer, now(d)))
		d->o.on_voter(d->o.arg, &x->peer);
	*a = (struct request){.d = d, .id = x->id};
	list_append(&d->requests, &a->node);
	o.conn = swarm_find(d->o.swarm, &x->peer);
	err = o.conn ? ask_send(d->o.streams, &o, &a->ask) : P2P_ERR_CLOSED;
	if (err)
		on_voters_answer(a, err, BYTES_NONE);
}

static void on_channel_done(void *arg, const struct channel_decision *x)
{
	struct lease_drive *d = arg;
	struct lease_answer answer;
	int err = x->err;

	if (!err && x->kind != CHANNEL_VALUE)
		err = lease_answer_parse(x->text, &answer);
	if (x->kind == CHANNEL_VALUE)
		leases_value_answered(d->leases, x->id, err, x->text, wall(d), now(d));
	else if (x->id & MOVE_ID)
		finish_move(d, x->id, err ? err : error_of_move(answer.vote));
	else
		leases_answered(d->leases, x->id, err, err ? NULL : &answer, wall(d), now(d));
	wake(d);
}

static void send_request(struct lease_drive *d, const struct leases_decision *x)
{
	struct buf text = BUF_INIT;
	const struct channel_request r = channel_request_of(x, swarm_find(d->o.swarm, &x->peer), &text);

	d->o.on_voter(d->o.arg, &x->peer);
	if (r.conn)
		lease_transport_send(d->transport, &r);
	else
		on_channel_done(d,
			&(struct channel_decision){.action = CHANNEL_DONE, .id = r.id, .kind = r.kind, .err = P2P_ERR_CLOSED});
	buf_deinit(&text);
}

/* ---- requests of other nodes ---- */

bool lease_drive_serves(const struct lease_drive *d, const struct peer_id *peer)
{
	struct core_member member;

	return leases_is_voter(d->leases, peer) || core_member_get(d->o.core, peer, wall(d), now(d), &member);
}

static bool may_use_channel(void *arg, const struct peer_id *peer)
{
	return lease_drive_serves(arg, peer);
}

static int on_request(void *arg, uint64_t ref, const struct peer_id *from, enum channel_kind kind, struct bytes text)
{
	struct lease_drive *d = arg;
	struct lease_ask ask;
	int err = 0;

	if (kind == CHANNEL_VALUE)
		leases_value_asked(d->leases, ref, from, text, wall(d), now(d));
	else if ((err = lease_ask_parse(text, &ask)) == 0)
		leases_asked(d->leases, ref, from, &ask, wall(d), now(d));
	wake(d);
	return err;
}

static void on_voters_request(void *arg, uint64_t ref, const struct peer_id *from, struct bytes text)
{
	struct lease_drive *d = arg;

	leases_voters_asked(d->leases, ref, from, text, wall(d), now(d));
	wake(d);
}

static void send_answer(struct lease_drive *d, const struct leases_decision *x)
{
	struct buf text = BUF_WITH_MAX(ASK_BYTES);

	(void)lease_answer_print(&text, &x->answer); /* on failure the text stays empty */
	lease_transport_answer(d->transport, x->id, buf_bytes(&text));
	buf_deinit(&text);
}

/* ---- the disk ---- */

/* A write in progress. It may outlive the driver, because the store completes its writes when it closes. */
struct pending_write {
	struct list node;
	struct lease_drive *d; /* NULL after the driver has been freed */
	uint64_t id;
};

static void on_stored(void *arg, int err)
{
	struct pending_write *s = arg;

	if (err)
		log_warn("STORE", "write_failed", kv_text("what", "lease"), kv_err("reason", err));
	if (s->d) {
		leases_stored(s->d->leases, s->id, err == 0, wall(s->d), now(s->d));
		wake(s->d);
	}
	list_remove(&s->node);
	free(s);
}

static void start_write(struct lease_drive *d, const struct leases_decision *x)
{
	struct pending_write *s = xcalloc(1, sizeof(*s));
	int err;

	s->d = d;
	s->id = x->id;
	list_append(&d->stores, &s->node);
	if (x->kind == LEASES_STORE)
		err = store_put_lease(d->o.store, &x->kept, on_stored, s);
	else if (x->kind == LEASES_STORE_VALUE)
		err = store_put_lease_value(d->o.store, x->name, x->text, on_stored, s);
	else
		err = store_put_lease_voters(d->o.store, x->text, on_stored, s);
	if (err)
		on_stored(s, err);
	if (x->kind == LEASES_STORE_VALUE)
		d->o.on_value(d->o.arg, x->name);
}

/* ---- decisions ---- */

static void update_gauges(const struct lease_drive *d)
{
	struct leases_view v = {0};
	double held = 0, waited = 0;

	for (char name[LEASE_NAME_SIZE] = ""; leases_after(d->leases, name, now(d), &v);
		memcpy(name, v.name, sizeof(name))) {
		held += v.state == LEASES_HELD;
		waited += v.state == LEASES_WAITING;
	}
	metric_set(M_LEASES_HELD, held);
	metric_set(M_LEASES_WAITED, waited);
}

static void report_event(struct lease_drive *d, const struct leases_decision *x)
{
	if (x->kind == LEASES_TAKEN) {
		metric_inc(M_LEASES_TAKEN);
		log_info("LEASE", "lease_taken", kv_text("lease", x->name), kv_uint("token", x->token));
	} else if (x->kind == LEASES_LOST) {
		metric_inc(M_LEASES_LOST);
		log_warn("LEASE", "lease_lost", kv_text("lease", x->name), kv_uint("token", x->token));
	} else if (x->kind == LEASES_GIVEN) {
		log_info("LEASE", "lease_given", kv_text("lease", x->name), kv_uint("token", x->token));
	} else if (x->kind == LEASES_REFUSED) {
		log_info("LEASE", "lease_refused", kv_text("lease", x->name),
			kv_text("reason", leases_why_name(x->why)), kv_peer("peer_id", &x->peer));
	}
	update_gauges(d);
	d->o.on_news(d->o.arg, x);
}

static void request_sync(struct lease_drive *d)
{
	if (d->synced.ns && mono_since_ms(now(d), d->synced) < SYNC_MS)
		return;
	d->synced = now(d);
	d->o.on_other_list(d->o.arg);
}

/* NULL ends every call. */
static void finish_value_calls(struct lease_drive *d, const struct leases_decision *x)
{
	list_each (node, &d->value_calls) {
		struct value_call *c = list_entry(node, struct value_call, node);

		if (x && c->id != x->id)
			continue;
		list_remove(node);
		c->on_done(c->arg, x);
		free(c);
	}
}

static void pump(void *arg)
{
	struct lease_drive *d = arg;
	struct leases_decision x;

	while (leases_next(d->leases, &x))
		switch (x.kind) {
		case LEASES_ASK:
		case LEASES_VALUE_ASK: send_request(d, &x); break;
		case LEASES_ANSWER: send_answer(d, &x); break;
		case LEASES_VOTERS_ASK: send_voters_request(d, &x); break;
		case LEASES_VALUE_DONE: finish_value_calls(d, &x); break;
		case LEASES_VALUE_ANSWER:
		case LEASES_VOTERS_ANSWER: lease_transport_answer(d->transport, x.id, x.text); break;
		case LEASES_STORE:
		case LEASES_STORE_VALUE:
		case LEASES_STORE_VOTERS: start_write(d, &x); break;
		case LEASES_SYNC: request_sync(d); break;
		case LEASES_TAKEN:
		case LEASES_LOST:
		case LEASES_REFUSED:
		case LEASES_GIVEN:
		case LEASES_WANTED: report_event(d, &x); break;
		}
	lease_transport_flush(d->transport);
	core_keep_removed_voters(d->o.core, leases_need_removed_voters(d->leases));
	core_set_agreed_voters(d->o.core, leases_get_voters(d->leases)->ids, leases_get_voters(d->leases)->count);
	loop_timer_set(d->o.loop, &d->timer, leases_deadline(d->leases));
	d->o.on_renewal(d->o.arg);
	lease_monitor_notify_or_check(&d->monitor);
}

static void on_timer(void *arg, mono_t at)
{
	struct lease_drive *d = arg;

	(void)at;
	leases_tick(d->leases, wall(d), now(d));
	wake(d);
}

/* ---- facts ---- */

static void follow_restore(struct lease_drive *d)
{
	if (leases_suspend(d->leases, core_is_unconfirmed(d->o.core), wall(d), now(d)))
		wake(d);
}

static void count_too_old_voters(struct lease_drive *d)
{
	struct core_member m;
	size_t count = 0;

	if (leases_get_voters(d->leases)->count == 0) /* it matters only with an agreed set, which limits this loop */
		return;
	for (size_t i = 0; core_next_member(d->o.core, &i, CORE_PICK_VOTERS, wall(d), now(d), &m);)
		count += core_is_too_old(d->o.core, &m.peer);
	leases_set_too_old(d->leases, count);
}

void lease_drive_set_membership(struct lease_drive *d, const struct snapshot *held)
{
	follow_restore(d);
	leases_list(d->leases, held, wall(d), now(d));
	count_too_old_voters(d);
	wake(d);
}

void lease_drive_note_conn(struct lease_drive *d, const struct peer_id *peer)
{
	leases_met(d->leases, peer, wall(d), now(d));
	wake(d);
}

void lease_drive_note_loss(struct lease_drive *d, const struct peer_id *peer)
{
	if (!d)
		return;
	leases_note_loss(d->leases, peer, now(d));
	loop_timer_set(d->o.loop, &d->timer, leases_deadline(d->leases));
}

void lease_drive_notify(struct lease_drive *d, const struct core_decision *x)
{
	if (x->kind == CORE_MEMBERSHIP) {
		if (x->u.membership.source == SNAPSHOT_LOCAL)
			leases_list_locally(d->leases, x->u.membership.snapshot, wall(d), now(d));
		else
			follow_restore(d);
		leases_list(d->leases, x->u.membership.snapshot, wall(d), now(d));
		count_too_old_voters(d);
		wake(d);
	} else if (x->kind == CORE_STORE_NOTE) { /* the state of a restore, or the metadata of a member */
		follow_restore(d);
		count_too_old_voters(d);
		lease_monitor_note_members(&d->monitor);
	} else if (x->kind == CORE_DUPLICATE) {
		leases_set_duplicate(d->leases, &x->peer, x->u.is_duplicate, wall(d), now(d));
		wake(d);
	} else if (x->kind == CORE_MEMBER_UP || x->kind == CORE_MEMBER_DOWN) {
		if (x->kind == CORE_MEMBER_DOWN)
			lease_drive_note_loss(d, &x->peer);
		lease_monitor_note_members(&d->monitor);
	}
}

void lease_drive_force(struct lease_drive *d)
{
	core_end_restore(d->o.core, wall(d), now(d));
	follow_restore(d);
	leases_force(d->leases, wall(d), now(d));
	wake(d);
}

void lease_drive_note_leaving(struct lease_drive *d, size_t offline)
{
	leases_note_leaving(d->leases, offline);
}

enum leases_handover lease_drive_check_handover(struct lease_drive *d)
{
	enum leases_handover handover = leases_check_handover(d->leases, now(d));

	wake(d);
	return handover;
}

void lease_drive_status(const struct lease_drive *d, struct leases_status *ret)
{
	leases_status(d->leases, ret);
}

const struct lease_monitor *lease_drive_monitor(const struct lease_drive *d)
{
	return &d->monitor;
}

void lease_drive_set_candidates(struct lease_drive *d, const char *name, const struct peer_id *peers, size_t count)
{
	leases_set_candidates(d->leases, name, peers, count);
}

void lease_drive_set_order(struct lease_drive *d, const char *name, struct leases_order order)
{
	leases_set_order(d->leases, name, order);
}

void lease_drive_dismiss(struct lease_drive *d, const char *name, uint64_t token)
{
	lease_holders_dismiss(&d->monitor.holders, name, token);
}

/* ---- requests of local clients ---- */

int lease_drive_take(struct lease_drive *d, const char *name, const struct leases_want *w)
{
	int err = leases_take(d->leases, name, w, wall(d), now(d));

	wake(d);
	return err;
}

int lease_drive_leave(struct lease_drive *d, const char *name, const struct peer_id *next)
{
	int err = leases_leave(d->leases, name, next, wall(d), now(d));

	update_gauges(d);
	wake(d);
	return err;
}

void lease_drive_abandon(struct lease_drive *d, const char *name)
{
	leases_abandon(d->leases, name, wall(d), now(d));
	wake(d);
}

bool lease_drive_get(const struct lease_drive *d, const char *name, struct leases_view *ret)
{
	return leases_get(d->leases, name, now(d), ret);
}

bool lease_drive_after(const struct lease_drive *d, const char *name, struct leases_view *ret)
{
	return leases_after(d->leases, name, now(d), ret);
}

bool lease_drive_is_used(const struct lease_drive *d)
{
	return leases_are_used(d->leases, now(d));
}

bool lease_drive_waiter_at(
	const struct lease_drive *d, const char *name, size_t i, struct peer_id *ret)
{
	return leases_waiter_at(d->leases, name, i, now(d), ret);
}

const struct value_record *lease_drive_value_at(const struct lease_drive *d, size_t i)
{
	return leases_value_at(d->leases, i);
}

bool lease_drive_has_values(const struct lease_drive *d)
{
	return leases_has_values(d->leases);
}

int lease_drive_use_value(struct lease_drive *d, const struct leases_value_op *op, lease_value_done_fn *on_done, void *arg)
{
	struct leases_value_op numbered = *op;
	struct value_call *c;
	int err;

	numbered.id = ++d->refs;
	err = leases_use_value(d->leases, &numbered, wall(d), now(d));
	wake(d);
	if (err)
		return err;
	c = xcalloc(1, sizeof(*c));
	*c = (struct value_call){.id = numbered.id, .on_done = on_done, .arg = arg};
	list_append(&d->value_calls, &c->node);
	return 0;
}

void lease_drive_refresh_values(struct lease_drive *d, const char *prefix)
{
	const struct value_record *r;
	size_t started = 0;

	if (mono_before(now(d), d->refresh_after))
		return;
	d->refresh_after = mono_add_ms(now(d), REFRESH_MS);
	for (; started < REFRESH_MAX && (r = leases_value_at(d->leases, d->refresh_next)); d->refresh_next++)
		if (r->value.writer && strncmp(r->name, prefix, strlen(prefix)) == 0) {
			(void)leases_use_value(d->leases, &(struct leases_value_op){.name = r->name}, wall(d), now(d));
			started++;
			wake(d);
		}
	if (started < REFRESH_MAX)
		d->refresh_next = 0;
}

void lease_drive_extend(struct lease_drive *d)
{
	leases_extend(d->leases, wall(d), now(d));
	wake(d);
}

void lease_drive_confirm(struct lease_drive *d, const char *name)
{
	leases_confirm(d->leases, name, wall(d), now(d));
	wake(d);
}

void lease_drive_drain(struct lease_drive *d, bool on)
{
	leases_drain(d->leases, on, wall(d), now(d));
	wake(d);
}

bool lease_drive_is_drained(const struct lease_drive *d)
{
	if (leases_held(d->leases) > 0)
		return false;
	/* A release of this turn becomes a request only at the end of the turn. */
	if (list_is_linked(&d->pump.node))
		return false;
	return list_is_empty(&d->requests) && lease_transport_is_idle(d->transport);
}

/* Returns false if there is a direct connection to `to`, or none to any other voter. */
static bool find_forwarder(const struct lease_drive *d, const struct peer_id *to, struct peer_id *ret)
{
	struct leases_status status;

	leases_status(d->leases, &status);
	for (size_t i = 0; !swarm_find(d->o.swarm, to) && i < status.voters->count; i++)
		if (swarm_find(d->o.swarm, &status.voters->ids[i])) {
			*ret = status.voters->ids[i];
			return true;
		}
	return false;
}

void lease_drive_move(struct lease_drive *d, const char *name, const struct peer_id *next,
	void (*on_done)(void *arg, int err), void *arg)
{
	struct leases_view v;
	struct leases_decision x = {.kind = LEASES_ASK, .ask = {.what = LEASE_MOVE, .next = *next}};
	struct request *a;

	(void)leases_get(d->leases, name, now(d), &v);
	if (peer_id_is_none(&v.holder)) {
		on_done(arg, P2P_ERR_NOT_FOUND);
		return;
	}
	if (v.state == LEASES_HELD || v.state == LEASES_ENDING) {
		on_done(arg, leases_move(d->leases, name, next));
		wake(d);
		return;
	}
	memcpy(x.ask.name, v.name, sizeof(x.ask.name));
	x.ask.token = v.token;
	x.id = MOVE_ID | ++d->last_move;
	x.peer = v.holder;
	if (find_forwarder(d, &v.holder, &x.peer))
		x.ask.to = v.holder;
	a = xmalloc(sizeof(*a));
	*a = (struct request){.d = d, .id = x.id, .on_done = on_done, .arg = arg};
	list_append(&d->requests, &a->node);
	send_request(d, &x);
	wake(d);
}

/* ---- life cycle ---- */

struct lease_drive *lease_drive_new(const struct lease_opts *o)
{
	struct lease_drive *d = xcalloc(1, sizeof(*d));
	const struct leases_opts opts = {.identity = o->identity, .rng = swarm_rng(o->swarm),
		.kept = o->kept, .kept_count = o->kept_count, .record = o->record, .values = o->values, .origin = o->origin};

	d->o = *o;
	d->pump = (struct turn_end){.run = pump, .arg = d};
	d->timer = TIMER(on_timer, d);
	list_init(&d->requests);
	list_init(&d->stores);
	list_init(&d->value_calls);
	d->leases = leases_new(&opts, wall(d), now(d));
	d->transport = lease_transport_new(&(struct lease_transport_opts){.streams = o->streams, .arg = d,
		.on_done = on_channel_done, .is_allowed = may_use_channel, .on_request = on_request,
		.on_voters_request = on_voters_request});
	lease_monitor_init(&d->monitor, &(struct lease_monitor_opts){.loop = o->loop, .swarm = o->swarm, .core = o->core,
		.leases = d->leases, .on_problem = o->on_problem, .on_change = o->on_change,
		.on_recovery = o->on_recovery, .arg = o->arg});
	return d;
}

void lease_drive_free(struct lease_drive *d)
{
	if (!d)
		return;
	loop_timer_stop(d->o.loop, &d->timer);
	loop_turn_end_cancel(&d->pump);
	finish_value_calls(d, NULL);
	list_each(node, &d->requests) {
		struct request *a = list_entry(node, struct request, node);

		if (a->ask)
			ask_cancel(a->ask);
		if (a->on_done)
			a->on_done(a->arg, P2P_ERR_CLOSED);
		list_remove(node);
		free(a);
	}
	list_each(node, &d->stores) {
		list_entry(node, struct pending_write, node)->d = NULL;
		list_remove(node);
	}
	lease_transport_free(d->transport);
	lease_monitor_deinit(&d->monitor);
	leases_free(d->leases);
	free(d);
}
