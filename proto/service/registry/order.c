/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/registry/order.h"

#include <string.h>

#include "proto/service/registry/registry_private.h"

static const struct move_outcome pending = {.is_pending = true, .detail = ""}, done = {.detail = ""};

static struct move_outcome fail(const struct peer_id *peer, const char *problem, const char *detail)
{
	return (struct move_outcome){.peer = peer ? *peer : PEER_ID_NONE, .problem = problem, .detail = detail};
}

const char *order_kind_name(enum order_kind kind)
{
	static const char *const names[] = {
		[ORDER_STOP] = "stop", [ORDER_START] = "start", [ORDER_RESTART] = "restart"};

	return names[kind];
}

struct order order_begin(const struct registry_view *v, enum order_kind kind)
{
	struct order o = {.kind = kind == ORDER_RESTART && v->is_stopped ? ORDER_START : kind, .holder = v->holder};

	memcpy(o.name, v->name, sizeof(o.name));
	o.is_change = kind == ORDER_RESTART || v->is_stopped != (kind == ORDER_STOP);
	if (kind == ORDER_START && v->state == REGISTRY_STATE_FAILING)
		o.is_change = true;
	o.restart_token = o.kind == ORDER_RESTART ? v->token : 0;
	return o;
}

/* Does the holder have a PostgreSQL primary that would not come back, or not serve its clients and standbys? */
static bool would_break_primary(const struct registry_candidate *c, char ret[PG_RESTART_TEXT_SIZE])
{
	struct pg_status copy;

	if (c->state != REPORT_RUNNING)
		return false;
	if (!pg_status_decode(json_string_value(json_object_get(c->report->details, PG_STATUS_KEY)), &copy))
		return false;
	return pg_explain_restart_failure(&copy, true, ret);
}

struct move_outcome order_validate(struct order *o, const struct registry *r, mono_t now)
{
	struct registry_candidate c;

	if (o->kind == ORDER_RESTART) {
		if (!o->restart_token || !registry_find_candidate(r, o->name, &o->holder, now, &c))
			return fail(NULL, "no candidate holds its lease", "");
		if (c.state != REPORT_RUNNING && c.state != REPORT_FAILING && c.state != REPORT_STARTING)
			return fail(&c.peer, "does not run it", c.reason);
		if (would_break_primary(&c, o->refusal))
			return fail(&c.peer, "does not meet a prerequisite", o->refusal);
		if (c.state == REPORT_RUNNING && c.report->evidence.cannot_start)
			return fail(&c.peer, "could not start it again", c.report->evidence.restart_error);
	}
	return pending;
}

struct leases_order order_describe(const struct registry *r, const char *name)
{
	const struct registry_service *s = registry_find_service(r, name);
	const struct record *order = registry_find_record(s, RECORD_ORDER, NULL);
	const struct record *own = registry_find_record(s, RECORD_CANDIDATE, &r->self);

	if (!order || !registry_is_listed(s))
		return (struct leases_order){0};
	/* A supervisor learns of an order later than its daemon. */
	return (struct leases_order){.stop = order->is_stopped ? order->seq : 0,
		.seen = own && own->report.state != REPORT_STOPPED ? own->report.order : order->seq};
}

static bool has_seen(const struct order *o, const struct registry_candidate *c)
{
	return c->report->order >= o->number;
}

static struct move_outcome check_stop(
	const struct order *o, const struct registry *r, const struct registry_view *v, bool has_quorum, mono_t now)
{
	struct move_outcome outcome = done;
	bool is_pending = !peer_id_is_none(&v->holder);
	struct registry_candidate c;

	if (v->state != REGISTRY_STATE_STOPPED)
		outcome = fail(NULL, "a server that this node cannot reach still runs it", "");
	for (size_t i = 0; registry_candidate_at(r, o->name, i, now, &c); i++) {
		if (report_is_stuck(c.report))
			return fail(&c.peer, "cannot stop it", c.reason);
		if (!c.is_online && !has_quorum)
			outcome = fail(&c.peer, "is offline and may still run it, because this node has no quorum",
				"it stays stopped on the reachable servers");
		if (c.state != REPORT_STOPPED)
			is_pending |= !has_seen(o, &c) || c.report->state != REPORT_NOT_READY;
		else if (has_quorum) /* the voters have to keep it from starting when it returns */
			is_pending |= !registry_has_spread_order(r, o->name);
	}
	return is_pending || (has_quorum && outcome.problem) ? pending : outcome;
}

/* No standby takes over from a failing holder that a pause protects. A newer holder's start can still fail over. */
static bool is_kept_by_pause(const struct order *o, const struct registry *r, const struct registry_view *v, mono_t now,
	struct registry_candidate *ret_holder)
{
	if (!v->is_paused)
		return false;
	if (!peer_id_eq(&v->holder, &o->holder))
		return false;
	if (!registry_find_candidate(r, o->name, &v->holder, now, ret_holder))
		return false;
	return ret_holder->state == REPORT_FAILING;
}

static struct move_outcome check_start(
	struct order *o, const struct registry *r, const struct registry_view *v, mono_t now)
{
	struct move_outcome outcome = fail(NULL, "no supervisor is running", "");
	struct registry_candidate c;

	if (v->state == REGISTRY_STATE_RUNNING) {
		if (registry_find_candidate(r, o->name, &v->holder, now, &c) && !has_seen(o, &c))
			return pending; /* an earlier stop may be about to take effect */
		return move_check_holder(&o->working, r, v, now);
	}
	if (is_kept_by_pause(o, r, v, now, &c))
		return fail(
			&c.peer, "is failing, and the pause suspends its restarts until `service resume`", c.reason);
	for (size_t i = 0; registry_candidate_at(r, o->name, i, now, &c); i++) {
		enum report_state state = c.report->state;

		if (c.state == REPORT_STOPPED)
			continue;
		if (!has_seen(o, &c))
			return pending;
		if (state != REPORT_NOT_READY && state != REPORT_BACKOFF && state != REPORT_FAILING &&
			state != REPORT_STUCK)
			return pending;
		/* Candidates that are not ready may become so, for example once their first checks have run. */
		if (state == REPORT_FAILING || state == REPORT_STUCK)
			outcome = fail(&c.peer, "could not start it", c.reason);
		else if (peer_id_is_none(&outcome.peer))
			outcome = pending;
	}
	return outcome;
}

static struct move_outcome check_restart(
	struct order *o, const struct registry *r, const struct registry_view *v, mono_t now)
{
	struct registry_candidate c = {.reason = ""};

	if (!registry_find_candidate(r, o->name, &o->holder, now, &c) || v->token != o->restart_token)
		return fail(&o->holder, "has given it up", c.reason);
	if (!has_seen(o, &c) || c.state == REPORT_STOPPING || c.state == REPORT_STARTING)
		return pending;
	if (c.state != REPORT_RUNNING)
		return fail(&c.peer, "could not restart it", c.reason);
	return move_check_holder(&o->working, r, v, now);
}

struct move_outcome order_check(struct order *o, const struct registry *r, bool has_quorum, mono_t now)
{
	struct registry_view v;

	if (!registry_get(r, o->name, now, &v))
		return fail(NULL, "it has been removed", "");
	if (v.is_stopped != (o->kind == ORDER_STOP) || (o->restart_token && v.restart_token != o->restart_token))
		return fail(NULL, "a later request has replaced this one", "");
	switch (o->kind) {
	case ORDER_STOP: return check_stop(o, r, &v, has_quorum, now);
	case ORDER_START: return check_start(o, r, &v, now);
	case ORDER_RESTART: break;
	}
	return check_restart(o, r, &v, now);
}
