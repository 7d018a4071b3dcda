/* SPDX-License-Identifier: Apache-2.0 */
/* do_lease.c: the lease.* methods, except those for stored values, and lease events. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/api/dispatch.h"
#include "daemon/lease/api/lease_clients.h"
#include "daemon/lease/api/lease_status.h"
#include "daemon/lease/api/restart_turn.h"
#include "daemon/control/client.h"
#include "daemon/control/events.h"
#include "daemon/control/facts.h"
#include "daemon/control/known.h"
#include "daemon/control/server.h"
#include "daemon/control/shape.h"
#include "daemon/lease/feature.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

#define PROGRESS_MS_MIN 100
#define WAIT_MS_MAX     30000
#define EXPLAINED_MAX   16 /* leases that explain mentions; lease.list has all */

#define RENEWAL_SIZE 256 /* more than the longest result of lease.renewal */

/* ---- events ---- */

static const char *action_name(enum leases_decision_kind kind)
{
	switch (kind) {
	case LEASES_TAKEN: return "taken";
	case LEASES_LOST: return "lost";
	case LEASES_GIVEN: return "given";
	case LEASES_REFUSED: return "refused";
	case LEASES_WANTED: return "wanted";
	case LEASES_ASK:
	case LEASES_ANSWER:
	case LEASES_STORE:
	case LEASES_VOTERS_ASK:
	case LEASES_VOTERS_ANSWER:
	case LEASES_STORE_VOTERS:
	case LEASES_VALUE_ASK:
	case LEASES_VALUE_ANSWER:
	case LEASES_STORE_VALUE:
	case LEASES_VALUE_DONE:
	case LEASES_SYNC: break;
	}
	return "other";
}

void control_send_lease_event(struct control *c, const struct leases_decision *d)
{
	lease_clients_notify(c, d->name);
	restart_turn_notify(c, d);
	if (events_wanted(c, EVENT_LEASE))
		events_send(c, EVENT_LEASE,
			json_pack("{s:s, s:s, s:o, s:o, s:o}", "lease", d->name, "action",
				action_name(d->kind), "token",
				d->token ? json_integer((json_int_t)d->token) : json_null(), "peer_id",
				shape_peer(&d->peer), "reason",
				d->why == LEASES_WHY_NONE ? json_null() : json_string(leases_why_text(d->why))));
}

/* ---- reading ---- */

static const char *state_name(const struct leases_view *v)
{
	switch (v->state) {
	case LEASES_WAITING: return "waiting";
	case LEASES_HELD: return "held";
	case LEASES_ENDING: return "ending";
	case LEASES_NOT_WANTED: break;
	}
	return "none";
}

static json_t *shape_promise(const struct lease_promise *p)
{
	struct buf text = BUF_INIT;
	json_t *v = json_null();

	if (p->at[sizeof(p->at) - 1] || p->at[0]) {
		(void)text_base64(&text, bytes_of(p->at, sizeof(p->at)));
		v = json_string(buf_cstr(&text));
	}
	buf_deinit(&text);
	return v;
}

/* A fencing token is the time of acquisition in milliseconds, unless a clock was ahead. */
static json_t *shape_since(const struct leases_view *v, wall_t now)
{
	wall_t at = wall_from_ms(v->token);

	return peer_id_is_none(&v->holder) || wall_cmp(at, now) > 0 ? json_null() : shape_time(at);
}

static json_t *shape_lease(const struct control *c, const struct leases_view *v)
{
	const struct control_node *n = c->node;
	const struct lease_holder *orphan = lease_status_find_orphan(n, v->name);
	json_t *waiting = json_array(), *lease;
	struct peer_id peer;

	for (size_t i = 0; lease_drive_waiter_at(leases_of(n), v->name, i, &peer); i++)
		json_array_append_new(waiting, shape_peer(&peer));
	lease = json_pack("{s:s, s:o, s:o, s:o, s:s, s:o, s:I, s:I, s:I, s:o, s:I, s:I, s:I, s:I, s:o}", "lease",
		v->name, "since", shape_since(v, loop_wall(n->loop)), "holder", shape_peer(&v->holder), "token",
		v->token ? json_integer((json_int_t)v->token) : json_null(), "here", state_name(v), "reason",
		v->why == LEASES_WHY_NONE ? json_null() : json_string(leases_why_text(v->why)), "left_ms",
		(json_int_t)v->left_ms, "hard_ms", (json_int_t)v->hard_ms, "fresh_ms",
		(json_int_t)v->fresh_ms, "waiting", waiting, "yes", (json_int_t)v->yes, "answers",
		(json_int_t)v->answers, "members", (json_int_t)v->members, "needed", (json_int_t)v->needed,
		"promise", shape_promise(&v->own));
	json_object_update_new(lease,
		json_pack("{s:s?, s:s?, s:b}", "reason_code",
			v->why == LEASES_WHY_NONE ? NULL : leases_why_name(v->why), "supervision",
			lease_clients_supervision(c, v->name), "pinned", v->is_pinned));
	json_object_update_new(lease,
		json_pack("{s:b, s:o, s:o}", "service", node_knows_service(n, v->name), "last_holder",
			orphan ? shape_peer(&orphan->peer) : json_null(), "vacant_since",
			orphan ? shape_mono(n, orphan->seen_at) : json_null()));
	if (v->term_ms)
		json_object_set_new(lease, "term_ms", json_integer(v->term_ms));
	return lease;
}

static void explain_lease(const struct control_node *n, const struct leases_view *v, struct node_status *s)
{
	const char *name = core_name(n->core, &v->holder);
	json_t *since = shape_since(v, loop_wall(n->loop));
	char peer[PEER_ID_TEXT_SIZE], line[400], from[64] = "";

	if (json_is_string(since))
		(void)snprintf(from, sizeof(from), " since %s", json_string_value(since));
	if (v->state == LEASES_HELD)
		(void)snprintf(line, sizeof(line), "lease %s: held here%s", v->name, from);
	else if (v->state == LEASES_ENDING)
		(void)snprintf(line, sizeof(line), "lease %s: lost; its command is being stopped", v->name);
	else if (v->why == LEASES_WHY_HELD && !peer_id_is_none(&v->holder))
		(void)snprintf(line, sizeof(line), "lease %s: this node is waiting: held by %s%s%s%s%s", v->name,
			name ? name : "", name ? " (" : "", peer_id_text(&v->holder, peer), name ? ")" : "", from);
	else
		(void)snprintf(line, sizeof(line), "lease %s: this node is waiting: %s", v->name,
			leases_why_text(v->why));
	status_add_remark(s, json_string(line));
	json_decref(since);
}

void control_explain_leases(const struct control_node *n, struct node_status *s)
{
	struct leases_view v = {0};
	size_t left = leases_of(n) ? EXPLAINED_MAX : 0;

	for (char name[LEASE_NAME_SIZE] = ""; left > 0 && lease_drive_after(leases_of(n), name, &v);
		memcpy(name, v.name, sizeof(name)))
		if (v.state != LEASES_NOT_WANTED) {
			explain_lease(n, &v, s);
			left--;
		}
}

struct answer *do_LEASE_LIST(struct call *c)
{
	const struct control_node *n = call_node(c);
	json_t *list = json_array();
	struct leases_view v = {0};
	char name[LEASE_NAME_SIZE] = "";

	while (lease_status_after(n, name, &v)) {
		json_array_append_new(list, shape_lease(call_client(c)->control, &v));
		memcpy(name, v.name, sizeof(name));
	}
	return call_ok(c, json_pack("{s:o, s:o}", "leases", list, "lease_status", lease_status_json(n)));
}

struct answer *control_lease_name_param(struct call *c, const char **ret)
{
	*ret = call_text(c, "lease");
	if (!lease_name_is_valid(bytes_str(*ret)))
		return call_refuse_param(c, "lease", "the name must be 1 to 64 characters from A-Z a-z 0-9 . _ -");
	return NULL;
}

static void reply_with_lease(
	struct ticket *t, const struct control *c, const char *name, bool is_mine, int64_t waited_ms)
{
	struct peer_id self;
	struct leases_view v;
	json_t *lease;

	(void)lease_drive_get(leases_of(c->node), name, &v);
	lease = shape_lease(c, &v);
	json_object_set_new(lease, "mine", json_boolean(is_mine));
	json_object_set_new(lease, "waited_ms", json_integer(waited_ms));
	json_object_set_new(lease, "unconfirmed", json_boolean(v.needs_confirmation));
	if (c->node->is_stopping)
		json_object_set_new(lease, "stopping", json_true());
	key_pair_peer_id(c->node->identity, &self);
	if (core_snapshot(c->node->core) && !core_is_member(c->node->core, &self))
		json_object_set_new(lease, "removed", json_true());
	ticket_ok(t, lease);
}

struct answer *do_LEASE_GET(struct call *c)
{
	struct client *client = call_client(c);
	const char *name;
	struct answer *answer = control_lease_name_param(c, &name);
	uint64_t wait_ms;

	if (!answer)
		answer = call_uint(c, "wait_ms", 0, WAIT_MS_MAX, 0, &wait_ms);
	if (answer)
		return answer;
	if (call_flag(c, "confirm"))
		lease_clients_confirm(client, name);
	return lease_clients_await_renewal(c, name, (int64_t)wait_ms, reply_with_lease);
}

/* Each service gets this result three times a second, so it is written as text. */
static void reply_with_renewal(
	struct ticket *t, const struct control *c, const char *name, bool is_mine, int64_t waited_ms)
{
	char token[sizeof("18446744073709551615")] = "null", promise[2 * LEASE_PROMISE_BYTES] = "null";
	char text[RENEWAL_SIZE];
	struct leases_view v;
	json_t *own;

	(void)lease_drive_get(leases_of(c->node), name, &v);
	if (!is_mine || v.state != LEASES_HELD)
		v = (struct leases_view){0};
	if (v.token)
		(void)snprintf(token, sizeof(token), "%" PRIu64, v.token);
	own = shape_promise(&v.own);
	if (json_is_string(own))
		(void)snprintf(promise, sizeof(promise), "\"%s\"", json_string_value(own));
	json_decref(own);
	(void)snprintf(text, sizeof(text),
		"{\"token\":%s,\"left_ms\":%" PRId64 ",\"hard_ms\":%" PRId64 ",\"waited_ms\":%" PRId64
		",\"pinned\":%s,\"promise\":%s}",
		token, v.left_ms, v.hard_ms, waited_ms, v.is_pinned ? "true" : "false", promise);
	ticket_ok_text(t, bytes_str(text));
}

struct answer *do_LEASE_RENEWAL(struct call *c)
{
	const char *name;
	struct answer *refused = control_lease_name_param(c, &name);
	uint64_t wait_ms;

	if (!refused)
		refused = call_uint(c, "wait_ms", 0, WAIT_MS_MAX, 0, &wait_ms);
	if (refused)
		return refused;
	return lease_clients_await_renewal(c, name, (int64_t)wait_ms, reply_with_renewal);
}

/* ---- taking ---- */

static struct answer *read_want_params(struct call *c, struct leases_want *ret)
{
	const char *promise = call_text(c, "promise");
	struct buf raw = BUF_WITH_MAX(LEASE_PROMISE_BYTES);
	uint64_t term, margin, priority;
	struct answer *refused =
		call_uint(c, "term_ms", LEASE_TERM_MS_MIN, LEASE_TERM_MS_MAX, LEASE_TERM_MS, &term);

	if (!refused)
		refused = call_uint(c, "margin_ms", 0, (uint64_t)lease_longest_margin_ms((int64_t)term),
			(uint64_t)lease_default_margin_ms((int64_t)term), &margin);
	if (!refused)
		refused = call_uint(c, "priority", 0, LEASE_PRIORITY_MAX, 0, &priority);
	if (!refused)
		refused = call_uint(c, "token", 0, INT64_MAX, 0, &ret->token);
	if (refused)
		return refused;
	ret->term_ms = (int64_t)term;
	ret->margin_ms = (int64_t)margin;
	ret->priority = (unsigned)priority;
	ret->is_adaptive = call_flag(c, "adaptive");
	ret->prefer = call_flag(c, "prefer");
	/* A promise that cannot be decoded counts as absent. */
	if (promise && text_unbase64(&raw, bytes_str(promise)) == 0 && raw.len == LEASE_PROMISE_BYTES)
		memcpy(ret->own.at, raw.data, LEASE_PROMISE_BYTES);
	buf_deinit(&raw);
	return NULL;
}

/* `err` is from lease_clients_add(). The client is expected to wait and ask again, unless the queue is full. */
static struct answer *refuse_take(struct call *c, const char *name, int err)
{
	const char *hint = "list the leases: p2posctl lease list";
	unsigned limit = lease_clients_enqueue(call_client(c), name);
	struct leases_view v;
	json_t *data;

	(void)lease_drive_get(leases_of(call_node(c)), name, &v);
	data = err == P2P_ERR_EXISTS ? json_pack("{s:I}", "free_in_ms", (json_int_t)v.hard_ms)
				     : json_pack("{s:i}", "limit", LEASES_WANTS_MAX);
	if (limit)
		json_object_set_new(data, "queue_limit", json_integer(limit));
	if (limit == CONTROL_JOB_QUEUED_MAX)
		return call_fail_with(c, RPC_ERR_BUSY, data, hint,
			"%u invocations of job '%s' are already queued on this node, which is the limit; a run may be "
			"stuck",
			limit, name + strlen(LEASE_JOB_PREFIX));
	if (limit)
		return call_fail_with(c, RPC_ERR_BUSY, data, hint,
			"cannot wait for lease '%s': %u clients are already queued on this node, which is the limit",
			name, limit);
	if (err == P2P_ERR_EXISTS)
		return call_fail_with(
			c, RPC_ERR_BUSY, data, hint, "another client on this node holds or waits for lease '%s'", name);
	return call_fail_with(c, RPC_ERR_BUSY, data, hint,
		"this node already holds or waits for %d leases, which is the limit", LEASES_WANTS_MAX);
}

static struct answer *read_client_params(struct call *c, struct lease_client_opts *o)
{
	const char *supervision = call_text(c, "supervision");
	struct answer *refused = NULL;
	uint64_t progress_ms = 0;

	if (call_param(c, "progress_ms"))
		refused = call_uint(c, "progress_ms", PROGRESS_MS_MIN, LEASE_TERM_MS_MAX, 0, &progress_ms);
	o->progress_ms = (int64_t)progress_ms;
	if (refused || !supervision)
		return refused;
	if (strcmp(supervision, "subreaper") == 0) {
		o->supervision = "subreaper";
		cgroup_files_close(&o->cgroup);
	} else if (strcmp(supervision, "cgroup") != 0) {
		return call_refuse_param(c, "supervision", "must be cgroup or subreaper");
	} else if (!cgroup_files_are_valid(&o->cgroup)) {
		return call_refuse_param(c, "supervision",
			"cgroup needs open descriptors of cgroup.kill and cgroup.events");
	} else {
		o->supervision = "cgroup";
	}
	return NULL;
}

/* A service is not: it is better run for a short time than not at all. */
static bool is_new_work(struct call *c, const char *name, const struct leases_want *want)
{
	return !want->token && strcmp(name, LEASE_RESTART) != 0 && !node_knows_service(call_node(c), name);
}

struct answer *do_LEASE_TAKE(struct call *c)
{
	struct client *client = call_client(c);
	struct lease_client_opts o = {.cgroup = CGROUP_FILES_NONE};
	struct leases_want want = {0};
	const char *name;
	struct answer *refused;
	int err;

	if (!client->flow) /* dropped earlier in the same batch: nothing would ever end its claim */
		return call_fail(c, RPC_ERR_UNSUPPORTED, NULL);
	if (call_text(c, "supervision")) {
		o.cgroup.kill_fd = flow_take_file(client->flow);
		o.cgroup.events_fd = flow_take_file(client->flow);
	}
	refused = control_lease_name_param(c, &name);
	if (!refused)
		refused = call_require_service_right(c, name);
	if (!refused)
		refused = read_want_params(c, &want);
	if (!refused)
		refused = read_client_params(c, &o);
	if (!refused && is_new_work(c, name, &want) && restart_turn_bars_work(client->control))
		refused = call_fail(c, RPC_ERR_NOT_READY, "this server is about to restart");
	if (refused) {
		cgroup_files_close(&o.cgroup);
		return refused;
	}
	if (strcmp(name, LEASE_RESTART) == 0)
		restart_turn_end(client->control);
	err = lease_clients_add(client, name, &want, &o);
	if (err)
		return refuse_take(c, name, err);
	return call_ok(c, json_pack("{s:b}", "changed", 1));
}

/* Reads the optional parameter `peer`. */
static struct answer *read_next_param(struct call *c, struct peer_id *ret)
{
	*ret = PEER_ID_NONE;
	return call_text(c, "peer") ? call_peer(c, "peer", ret) : NULL;
}

/* A node that drains cannot otherwise tell this from a successor that has failed. */
static void record_finish(const struct control_node *n, const char *name)
{
	struct leases_view v;

	if (!lease_drive_get(leases_of(n), name, &v) || v.state == LEASES_NOT_WANTED || v.state == LEASES_WAITING)
		return;
	store_put_presence(n->store, &(struct store_presence){.at = loop_wall(n->loop),
					     .kind = STORE_LEASE_FINISHED,
					     .peer = *swarm_self(n->swarm),
					     .rtt_ms = -1,
					     .reason = name});
}

struct answer *do_LEASE_LEAVE(struct call *c)
{
	struct peer_id next;
	const char *name;
	struct answer *refused = control_lease_name_param(c, &name);
	bool changed = false;

	if (!refused)
		refused = read_next_param(c, &next);
	if (refused)
		return refused;
	if (call_flag(c, "finished"))
		record_finish(call_node(c), name);
	if (call_flag(c, "stuck"))
		lease_clients_report_stuck(call_client(c), name);
	else
		changed = lease_clients_leave(call_client(c), name, &next);
	return call_ok(c, json_pack("{s:b}", "changed", changed));
}

struct answer *do_LEASE_DISMISS(struct call *c)
{
	const struct control_node *n = call_node(c);
	const struct lease_holder *orphan;
	const char *name;
	struct answer *refused = control_lease_name_param(c, &name);

	if (refused)
		return refused;
	orphan = lease_status_find_orphan(n, name);
	if (orphan) {
		features_notify(n, ON_LEASE_DISMISSED, .name = name, .number = (int64_t)orphan->token);
		lease_drive_dismiss(leases_of(n), name, orphan->token);
	}
	return call_ok(c, json_pack("{s:b}", "changed", orphan != NULL));
}

/* ---- moving ---- */

struct move {
	struct ticket *ticket;
	struct peer_id next;
	char name[LEASE_NAME_SIZE];
	struct consequences consequences;
};

static void on_moved(void *arg, int err)
{
	struct move *m = arg;

	if (!err)
		ticket_ok(m->ticket, json_pack("{s:b, s:o, s:o}", "asked", 1, "peer_id", shape_peer(&m->next),
			"warnings", consequences_encode_warnings(&m->consequences)));
	else if (err == P2P_ERR_NOT_FOUND || err == P2P_ERR_REFUSED)
		ticket_fail_with(m->ticket, RPC_ERR_NOT_FOUND, NULL, "list the leases: p2posctl lease list",
			"lease '%s' has no holder", m->name);
	else
		ticket_fail_with(m->ticket, RPC_ERR_NOT_CONNECTED, NULL, "list the leases: p2posctl lease list",
			"the holder of lease '%s' is not reachable from this node", m->name);
	consequences_deinit(&m->consequences);
	free(m);
}

static bool is_waiting(const struct control_node *n, const char *name, const struct peer_id *who)
{
	struct peer_id peer;

	for (size_t i = 0; lease_drive_waiter_at(leases_of(n), name, i, &peer); i++)
		if (peer_id_eq(&peer, who))
			return true;
	return false;
}

struct answer *do_LEASE_MOVE(struct call *c)
{
	const struct control_node *n = call_node(c);
	struct peer_id next;
	const char *name;
	struct leases_view v;
	struct move *m;
	struct answer *refused = control_lease_name_param(c, &name), *later;

	if (!refused)
		refused = call_require_service_right(c, name);
	if (!refused)
		refused = read_next_param(c, &next);
	if (refused)
		return refused;
	if (!lease_drive_get(leases_of(n), name, &v))
		return call_fail_with(c, RPC_ERR_NOT_FOUND, NULL, "list the leases: p2posctl lease list",
			"unknown lease '%s': it has no holder and no waiting node", name);
	if (!peer_id_is_none(&next) && !is_waiting(n, name, &next))
		return call_fail_with(c, RPC_ERR_NOT_FOUND, NULL,
			"list the leases: p2posctl lease list",
			"%s is not waiting for lease '%s'", call_text(c, "peer"), name);
	m = xcalloc(1, sizeof(*m));
	m->next = next;
	m->consequences = facts_predict_move(n, OPERATION_RELEASE, name, &next);
	memcpy(m->name, v.name, sizeof(m->name));
	later = call_later(c, &m->ticket);
	lease_drive_move(leases_of(n), name, &next, on_moved, m);
	return later;
}
