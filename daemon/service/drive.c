/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/service/drive.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/net/ask.h"
#include "daemon/service/prober.h"
#include "daemon/sys/log.h"
#include "proto/base/mem.h"
#include "proto/cluster/restore.h"
#include "proto/p2pos/history.h"
#include "proto/p2pos/protocols.h"
#include "proto/service/registry/order.h"

#define ANSWER_MS   3000       /* a member that takes longer gets the records again */
#define NOTE_PREFIX "service:" /* of the keys in the store */

static const struct json_limits message_limits = REGISTRY_LIMITS;
static const struct json_limits answer_limits = {1024, 24, 256};

/* A message that waits for its acknowledgement. */
struct push {
	struct list node;
	struct service_drive *d;
	uint64_t conn;
	struct ask *ask;
};

struct service_drive {
	struct service_opts o;
	struct registry *registry;
	struct turn_end pump;
	struct timer timer;
	struct list pushes;
	struct prober prober;
	bool are_members_stale;
	mono_t started_at;
};

static mono_t now(const struct service_drive *d)
{
	return loop_clock(d->o.loop);
}

static wall_t wall(const struct service_drive *d)
{
	return loop_wall(d->o.loop);
}

static void wake(struct service_drive *d)
{
	loop_at_turn_end(d->o.loop, &d->pump);
}

/* ---- facts ---- */

/* A member that runs the Go implementation does not list the protocol, and is never contacted. */
uint64_t service_drive_find_connection(const struct service_drive *d, const struct peer_id *peer, const char *protocol)
{
	const uint64_t conn = swarm_find(d->o.swarm, peer);

	return conn && identify_has_protocol(d->o.identify, conn, protocol) ? conn : 0;
}

static void update_members(struct service_drive *d)
{
	const struct snapshot *held = core_snapshot(d->o.core);
	struct registry_member *members;
	struct core_member m;
	size_t count = 0;
	wall_t at = wall(d);

	d->are_members_stale = false;
	if (!held)
		return;
	members = xcalloc(held->member_count + 1, sizeof(*members));
	for (size_t i = 0; core_member_at(d->o.core, i, at, loop_now(d->o.loop), &m); i++)
		if (!peer_id_is_none(&m.peer))
			members[count++] = (struct registry_member){.peer = m.peer, .is_online = m.self || m.online,
				.is_non_voting = m.is_non_voting,
				.is_drained = !wall_is_zero(m.drained_at),
				.conn = service_drive_find_connection(d, &m.peer, PROTOCOL_SERVICES),
				.can_probe = service_drive_find_connection(d, &m.peer, PROTOCOL_PORT_PROBE) != 0,
				.heard_at = wall_is_zero(m.last_seen) ? MONO_ZERO : mono_add_ms(now(d),
				wall_diff_ms(m.last_seen, at))};
	registry_set_description(d->registry, held->granted);
	registry_set_members(d->registry, members, count, now(d));
	free(members);
}

static void update_lease(struct service_drive *d, const char *name)
{
	struct registry_lease lease;
	struct leases_view v;
	int64_t uptime_ms = mono_since_ms(now(d), d->started_at);

	(void)lease_drive_get(d->o.leases, name, &v);
	lease = (struct registry_lease){.holder = v.holder, .token = v.token, .left_ms = v.left_ms, .lag_ms = v.lag_ms,
		.unsure_ms = uptime_ms < LEASE_TERM_MS ? LEASE_TERM_MS - uptime_ms : 0};
	if (v.state == LEASES_ENDING || (v.state == LEASES_HELD && v.left_ms == 0))
		lease.holder = PEER_ID_NONE;
	if (v.why != LEASES_WHY_NONE && v.why != LEASES_WHY_HELD && v.why != LEASES_WHY_DRAINED &&
		v.why != LEASES_WHY_BUSY)
		lease.why = leases_why_text(v.why);
	registry_set_lease(d->registry, name, &lease, now(d));
}

static void update_facts(struct service_drive *d)
{
	if (registry_is_empty(d->registry))
		return;
	if (d->are_members_stale)
		update_members(d);
	for (const char *name = ""; (name = registry_after(d->registry, name)) != NULL;)
		update_lease(d, name);
}

void service_drive_notify_members(struct service_drive *d)
{
	if (!d)
		return;
	d->are_members_stale = true;
	service_drive_notify_leases(d);
}

void service_drive_notify_stall(struct service_drive *d, int64_t ms)
{
	if (d)
		registry_note_own_stall(d->registry, ms, now(d));
}

void service_drive_notify_leases(struct service_drive *d)
{
	if (d && !registry_is_empty(d->registry))
		wake(d);
}

/* ---- the network ---- */

static void on_acknowledged(void *arg, int err, struct bytes answer)
{
	struct push *p = arg;

	if (!err)
		registry_read_answer(p->d->registry, p->conn, answer);
	registry_sent(p->d->registry, p->conn, err == 0, now(p->d));
	wake(p->d);
	list_remove(&p->node);
	free(p);
}

static void send_records(struct service_drive *d, const struct registry_decision *x)
{
	struct push *p = xcalloc(1, sizeof(*p));
	const struct ask_opts o = {.conn = x->conn, .protocol = PROTOCOL_SERVICES, .question = x->text,
		.answer_limits = &answer_limits, .timeout_ms = ANSWER_MS, .on_done = on_acknowledged, .arg = p};
	int err;

	p->d = d;
	p->conn = x->conn;
	list_append(&d->pushes, &p->node);
	err = ask_send(d->o.streams, &o, &p->ask);
	if (err)
		on_acknowledged(p, err, BYTES_NONE);
}

int service_drive_receive(struct service_drive *d, const struct peer_id *from, uint64_t conn, struct bytes text)
{
	if (d->are_members_stale)
		update_members(d);
	wake(d);
	return registry_receive(d->registry, from, conn, text, wall(d), now(d));
}

static void on_records(void *arg, struct ask_call *call, int err, struct bytes text)
{
	struct service_drive *d = arg;

	if (!err)
		err = service_drive_receive(d, ask_call_peer(call), ask_call_conn(call), text);
	if (err) {
		log_info("SERVICE", "message_refused", kv_peer("peer_id", ask_call_peer(call)),
			kv_text("protocol", "services"), kv_err("reason", err));
		ask_refuse(call);
		return;
	}
	ask_answer(call, registry_answer(d->registry));
}

/* ---- decisions ---- */

static void store_record(struct service_drive *d, const struct registry_decision *x)
{
	char key[sizeof(NOTE_PREFIX) + REGISTRY_KEY_SIZE];

	(void)snprintf(key, sizeof(key), NOTE_PREFIX "%s", x->key);
	store_put_note(d->o.store, &(struct store_note){.key = key, .value = x->text, .at_once = x->is_urgent});
}

static void add_to_timeline(struct service_drive *d, enum store_presence_kind kind, const struct registry_decision *x,
	const struct peer_id *peer)
{
	const struct failover *f = &x->failover;
	bool has_cause = x->kind == REGISTRY_MOVED || x->kind == REGISTRY_DOWN || x->kind == REGISTRY_UP;
	struct history_change change = {.subject = x->name,
		.token = f->token,
		.gap_ms = f->gap_ms,
		.previous = x->kind == REGISTRY_MOVED ? f->from : PEER_ID_NONE,
		.cause = has_cause ? report_cause_name(f->cause) : NULL};
	wall_t at = wall_from_ms(f->time_ms);
	char text[HISTORY_CHANGE_SIZE];

	if (x->kind == REGISTRY_DISCARDED) {
		change.cause = pg_loss_cause(&x->loss);
		change.commits = x->loss.commits;
		change.wal_bytes = x->loss.bytes;
	}
	/* A node that was down learns of an event long after it happened. */
	if (f->time_ms == 0 || wall_diff_ms(wall(d), at) < ANSWER_MS)
		at = wall(d);
	store_put_presence(d->o.store, &(struct store_presence){.at = at, .kind = kind, .rtt_ms = -1,
		.peer = peer_id_is_none(peer) ? *swarm_self(d->o.swarm) : *peer,
		.addr = x->author, .reason = history_change_text(&change, text)});
}

static void tell_leases(struct service_drive *d, const char *name)
{
	struct peer_id peers[2 * REGISTRY_CANDIDATES_MAX]; /* servers that join at once can exceed the limit */
	struct registry_candidate c;
	size_t count = 0;

	while (count < sizeof(peers) / sizeof(peers[0]) && registry_candidate_at(d->registry, name, count, now(d), &c))
		peers[count++] = c.peer;
	lease_drive_set_candidates(d->o.leases, name, service_drive_knows(d, name) ? peers : NULL, count);
	lease_drive_set_order(d->o.leases, name, order_describe(d->registry, name));
}

static void execute(struct service_drive *d, const struct registry_decision *x)
{
	const struct failover *f = &x->failover;

	switch (x->kind) {
	case REGISTRY_SEND: send_records(d, x); return;
	case REGISTRY_STORE: store_record(d, x); return;
	case REGISTRY_PROBE: prober_ask(&d->prober, x); return;
	case REGISTRY_DISMISSED: lease_drive_dismiss(d->o.leases, x->name, f->token); return;
	case REGISTRY_CHANGED: tell_leases(d, x->name); break;
	case REGISTRY_STARTED:
		log_info("SERVICE", "service_started", kv_text("service", x->name), kv_peer("peer_id", &f->to),
			kv_uint("token", f->token));
		add_to_timeline(d, STORE_SERVICE_STARTED, x, &f->to);
		break;
	case REGISTRY_MOVED:
		log_info("SERVICE", "service_moved", kv_text("service", x->name), kv_peer("from", &f->from),
			kv_peer("peer_id", &f->to), kv_uint("token", f->token),
			kv_text("reason", report_cause_name(f->cause)),
			kv_int("gap_ms", f->gap_ms));
		add_to_timeline(d, STORE_SERVICE_MOVED, x, &f->to);
		break;
	case REGISTRY_NO_HOLDER:
		log_warn("SERVICE", "service_no_holder", kv_text("service", x->name));
		add_to_timeline(d, STORE_SERVICE_NO_HOLDER, x, &f->from);
		break;
	case REGISTRY_DOWN:
		log_error("SERVICE", "service_down", kv_text("service", x->name),
			kv_text("reason", report_cause_name(f->cause)));
		add_to_timeline(d, STORE_SERVICE_DOWN, x, &f->from);
		break;
	case REGISTRY_UP:
		log_info("SERVICE", "service_up", kv_text("service", x->name), kv_int("gap_ms", f->gap_ms));
		add_to_timeline(d, STORE_SERVICE_UP, x, &f->to);
		break;
	case REGISTRY_NO_STANDBY:
		log_warn("SERVICE", "service_no_standby", kv_text("service", x->name), kv_peer("peer_id", &f->to));
		add_to_timeline(d, STORE_SERVICE_NO_STANDBY, x, &f->to);
		break;
	case REGISTRY_DISCARDED:
		log_warn("SERVICE", "service_discarded", kv_text("service", x->name), kv_peer("peer_id", &f->to),
			kv_uint("commits", x->loss.commits), kv_uint("bytes", x->loss.bytes));
		add_to_timeline(d, STORE_SERVICE_DISCARDED, x, &f->to);
		break;
	case REGISTRY_PAUSED:
		log_info("SERVICE", "service_paused", kv_text("service", x->name), kv_peer("peer_id", &f->to));
		add_to_timeline(d, STORE_SERVICE_PAUSED, x, &f->to);
		break;
	case REGISTRY_STOPPED:
		log_info("SERVICE", "service_stopped", kv_text("service", x->name), kv_peer("peer_id", &f->to));
		add_to_timeline(d, STORE_SERVICE_STOPPED, x, &f->to);
		break;
	case REGISTRY_RESTARTED:
		log_info("SERVICE", "service_restarted", kv_text("service", x->name), kv_peer("peer_id", &f->to));
		add_to_timeline(d, STORE_SERVICE_RESTARTED, x, &f->to);
		break;
	case REGISTRY_RESUMED:
		log_info("SERVICE", "service_resumed", kv_text("service", x->name), kv_peer("peer_id", &f->to));
		add_to_timeline(d, STORE_SERVICE_RESUMED, x, &f->to);
		break;
	}
	d->o.on_event(d->o.arg, x);
}

static void pump(void *arg)
{
	struct service_drive *d = arg;
	struct registry_decision x;

	update_facts(d);
	registry_tick(d->registry, wall(d), now(d));
	while (registry_next(d->registry, now(d), &x))
		execute(d, &x);
	loop_timer_set(d->o.loop, &d->timer, registry_deadline(d->registry));
}

static void on_timer(void *arg, mono_t at)
{
	(void)at;
	wake(arg);
}

/* ---- requests of local clients ---- */

const struct registry *service_drive_read(struct service_drive *d)
{
	update_facts(d);
	service_drive_notify_leases(d);
	return d->registry;
}

bool service_drive_may_run(struct service_drive *d, const char *name)
{
	if (d->are_members_stale)
		update_members(d);
	return registry_may_operate(d->registry, name, swarm_self(d->o.swarm));
}

bool service_drive_knows(const struct service_drive *d, const char *name)
{
	struct registry_view unused;

	return d && registry_get(d->registry, name, now(d), &unused);
}

/* The record of a failover has only the kind of the cause, and the report soon changes again. */
static void record_failure(struct service_drive *d, const char *name, const struct report *next)
{
	struct registry_candidate old;
	char text[HISTORY_TEXT_MAX];

	if (next->cause != REPORT_CAUSE_CHECK_FAILED && next->cause != REPORT_CAUSE_RESOURCE_FAILED)
		return;
	if (!registry_find_candidate(d->registry, name, swarm_self(d->o.swarm), now(d), &old))
		return;
	if (old.report->cause_token >= next->cause_token || !next->reason[0])
		return;
	(void)snprintf(text, sizeof(text), "%.64s %.190s", name, next->reason);
	store_put_presence(d->o.store, &(struct store_presence){.at = wall(d),
					       .kind = STORE_HOLDER_FAILED,
					       .rtt_ms = -1,
					       .peer = *swarm_self(d->o.swarm),
					       .reason = text});
}

int service_drive_report(struct service_drive *d, const char *name, const struct report *report)
{
	int err = 0;

	update_members(d); /* the cause of a failover depends on when the last holder was heard */
	wake(d);
	record_failure(d, name, report);
	/* The registry follows the lease only of a service that it knows. */
	if (!service_drive_knows(d, name))
		err = registry_report(d->registry, name, report, wall(d), now(d));
	update_lease(d, name);
	return err ? err : registry_report(d->registry, name, report, wall(d), now(d));
}

int service_drive_set_evidence(struct service_drive *d, const char *name, const struct report_evidence *evidence)
{
	wake(d);
	return registry_set_evidence(d->registry, name, evidence, wall(d), now(d));
}

int service_drive_clear_failure(struct service_drive *d, const char *name)
{
	wake(d);
	return registry_clear_failure(d->registry, name, now(d));
}

void service_drive_note_stall(struct service_drive *d, const char *name)
{
	registry_note_stall(d->registry, name, now(d));
	wake(d);
}

void service_drive_detach(struct service_drive *d, const char *name)
{
	registry_detach(d->registry, name, now(d));
	wake(d);
}

int service_drive_pause(struct service_drive *d, const char *name, bool on, const char *author)
{
	wake(d);
	return registry_pause(d->registry, name, on, author, wall(d), now(d));
}

int service_drive_order(
	struct service_drive *d, const char *name, bool stop, uint64_t restart_token, const char *author)
{
	wake(d);
	return registry_order(d->registry, name, stop, restart_token, author, wall(d), now(d));
}

int service_drive_forget(struct service_drive *d, const char *name, const struct peer_id *peer)
{
	update_facts(d);
	wake(d);
	return registry_forget(d->registry, name, peer, wall(d), now(d));
}

int service_drive_dismiss(struct service_drive *d, const char *lease, uint64_t token)
{
	wake(d);
	return registry_dismiss(d->registry, lease, token, wall(d), now(d));
}

/* ---- life cycle ---- */

static void load_records(struct service_drive *d, const struct store_start *start)
{
	for (size_t i = 0; i < start->note_count; i++) {
		const struct store_note *note = &start->notes[i];
		int err;

		if (strncmp(note->key, NOTE_PREFIX, strlen(NOTE_PREFIX)) != 0)
			continue;
		err = registry_load(d->registry, note->value, wall(d), now(d));
		if (err)
			log_warn("SERVICE", "service_record_unreadable", kv_text("key", note->key),
				kv_err("reason", err));
	}
}

struct service_drive *service_drive_new(const struct service_opts *o)
{
	struct service_drive *d = xcalloc(1, sizeof(*d));

	d->o = *o;
	d->registry = registry_new(swarm_self(o->swarm));
	d->pump = (struct turn_end){.run = pump, .arg = d};
	d->timer = TIMER(on_timer, d);
	d->started_at = now(d);
	list_init(&d->pushes);
	load_records(d, o->start);
	if (core_is_unconfirmed(o->core))
		registry_note_restore(d->registry);
	if (o->start->has_crashed)
		registry_note_crash(d->registry, o->start->alive_at);
	(void)ask_serve(o->streams,
		&(struct ask_service){.protocol = PROTOCOL_SERVICES, .limits = &message_limits,
		.on_question = on_records, .arg = d});
	d->prober = (struct prober){.o = &d->o, .registry = d->registry, .pump = &d->pump};
	prober_start(&d->prober);
	service_drive_notify_members(d);
	return d;
}

void service_drive_free(struct service_drive *d)
{
	if (!d)
		return;
	prober_stop(&d->prober);
	loop_timer_stop(d->o.loop, &d->timer);
	loop_turn_end_cancel(&d->pump);
	list_each (node, &d->pushes) {
		struct push *p = list_entry(node, struct push, node);

		ask_cancel(p->ask);
		list_remove(node);
		free(p);
	}
	registry_free(d->registry);
	free(d);
}
