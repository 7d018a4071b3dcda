/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/service/api/service_status.h"

#include <arpa/inet.h>

#include "daemon/api/cluster/member_ip.h"
#include "daemon/control/events.h"
#include "daemon/control/peer_names.h"
#include "daemon/control/server.h"
#include "daemon/control/shape.h"
#include "daemon/service/api/service_proofs.h"
#include "proto/base/mem.h"
#include "proto/base/quantity.h"
#include "proto/service/exclusion_view.h"

static json_t *shape_token(uint64_t token)
{
	return token ? json_integer((json_int_t)token) : json_null();
}

static json_t *shape_unix_ms(uint64_t ms)
{
	return ms ? shape_time(wall_from_ms(ms)) : json_null();
}

/* The address of the last direct connection. A relayed one has none. Two non-voting members may never connect, but a
 * standby must still find its primary. */
static bool find_ip(const struct control_node *n, const struct core_member *m, struct maddr_ip *ret)
{
	if (m->is_non_voting && !m->conn)
		return core_find_ip(n->core, m, ret);
	return maddr_to_ip(&m->addr, ret) == 0;
}

/* Behind NAT, only the address of the connection may be reachable. */
static bool find_stable_ip(const struct control_node *n, const struct core_member *m, struct maddr_ip *ret)
{
	return path_drive_choose_ip(n->networks, m, ret) || find_ip(n, m, ret);
}

static json_t *shape_ip(const struct control_node *n, const struct peer_id *peer,
	bool (*find)(const struct control_node *n, const struct core_member *m, struct maddr_ip *ret))
{
	char text[INET6_ADDRSTRLEN];
	struct core_member m;
	struct maddr_ip ip;

	if (!core_member_get(n->core, peer, loop_wall(n->loop), loop_now(n->loop), &m) || m.self || !find(n, &m, &ip))
		return json_null();
	return shape_text(inet_ntop(ip.family == 4 ? AF_INET : AF_INET6, ip.ip, text, sizeof(text)));
}

static json_t *shape_holder_ip(const struct control_node *n, const struct peer_id *holder)
{
	struct core_member m;

	if (peer_id_is_none(holder) || !core_member_get(n->core, holder, loop_wall(n->loop), loop_now(n->loop), &m))
		return json_null();
	return member_ip_shape(n, &m);
}

/* The corrected state, as that of an offline node, must not hide an unconfirmed stop. */
static json_t *shape_details(const struct registry_candidate *c)
{
	json_t *details = c->report->details ? json_deep_copy(c->report->details) : json_object();

	if (c->report->state == REPORT_STUCK && c->state != REPORT_STUCK)
		json_object_set_new(details, REPORT_STUCK_KEY, json_string("true"));
	return details;
}

static json_t *shape_candidate(const struct control_node *n, const struct registry_candidate *c)
{
	const struct report *r = c->report;
	bool waits = c->state == REPORT_BACKOFF || c->state == REPORT_FAILING;

	return json_pack("{s:o, s:s?, s:b, s:o, s:b, s:s, s:o, s:I, s:I, s:I, s:o, s:o, s:o, s:o, s:o, s:o, s:I, s:o, s:o, s:b}", "peer_id",
		shape_peer(&c->peer), "name", core_name(n->core, &c->peer), "self", c->is_self, "address",
		shape_ip(n, &c->peer, find_ip), "online", c->is_online, "state", report_state_name(c->state), "reason",
		shape_text(c->reason), "priority", (json_int_t)r->priority, "term_ms", (json_int_t)r->term_ms,
		"ready_ms",
		(json_int_t)c->ready_ms, "token", shape_token(c->state == r->state ||
		c->state == REPORT_STARTING ? r->token : 0),
		"rank", r->has_rank ? json_integer(r->rank) : json_null(), "rank_token", shape_token(r->rank_token),
		"definition", shape_text(r->definition), "summary", shape_text(r->summary), "details",
		shape_details(c), "backoff_ms",
		(json_int_t)(waits ? report_read_backoff_ms(r, loop_wall(n->loop)) : 0), "order",
		r->has_order ? json_integer((json_int_t)r->order) : json_null(), "reload_key",
		shape_text(r->reload_key), "drained", c->is_drained);
}

static json_t *shape_failover(const struct control_node *n, const struct failover *f)
{
	char id[PEER_ID_TEXT_SIZE];

	return json_pack("{s:o, s:o, s:o, s:s?, s:o, s:s?, s:s, s:s++, s:o}", "time", shape_unix_ms(f->time_ms),
		"token",
		shape_token(f->token), "from", shape_peer(&f->from), "from_name", core_last_name(n->core, &f->from), "to",
		shape_peer(&f->to), "to_name", core_last_name(n->core, &f->to), "cause", report_cause_name(f->cause),
		"reason",
		peer_names_label(n, &f->from, id), " ", report_cause_text(f->cause), "gap_ms",
		f->gap_ms < 0 ? json_null() : json_integer(f->gap_ms));
}

static json_t *shape_problem(const struct control_node *n, const struct registry_view *v)
{
	char id[PEER_ID_TEXT_SIZE];

	if (!v->problem)
		return json_null();
	if (!peer_id_is_none(&v->copy))
		return json_sprintf("%s %s%s%s", peer_names_label(n, &v->copy, id), v->problem,
			v->detail ? ": " : "", v->detail ? v->detail : "");
	return json_sprintf("%s%s%s%s%s", v->names_holder ? peer_names_label(n, &v->holder, id) : "",
		v->names_holder ? " " : "", v->problem, v->detail ? ": " : "", v->detail ? v->detail : "");
}

static json_t *shape_outage_reason(const struct control_node *n, const struct registry_outage_view *o)
{
	char id[PEER_ID_TEXT_SIZE];

	if (peer_id_is_none(&o->subject))
		return json_string(o->reason);
	return json_sprintf("%s %s", peer_names_label(n, &o->subject, id), o->reason);
}

static json_t *shape_outage(const struct control_node *n, const struct registry_outage_view *o)
{
	wall_t wall = loop_wall(n->loop);
	int64_t down_ms = registry_measure_outage(o, wall);
	wall_t since = o->since_ms ? wall_from_ms(o->since_ms) : wall_add_ns(wall, -down_ms * NS_PER_MS);

	if (!o->is_down)
		return json_null();
	return json_pack("{s:o, s:I, s:s, s:o, s:I}", "since", shape_time(since), "down_ms", (json_int_t)down_ms,
		"cause", report_cause_name(o->cause), "reason", shape_outage_reason(n, o), "attempts",
		(json_int_t)o->attempts);
}

/* In an outage, the present problem is often only the next attempt, so it follows the duration and the cause. */
static json_t *shape_reason(const struct control_node *n, const struct registry_view *v)
{
	json_t *problem = shape_problem(n, v), *cause, *reason;
	char span[QUANTITY_SPAN_SIZE];

	if (!v->outage.is_down)
		return problem;
	cause = shape_outage_reason(n, &v->outage);
	(void)quantity_format_span(registry_measure_outage(&v->outage, loop_wall(n->loop)) / 1000, span);
	if (json_is_string(problem) && !json_equal(problem, cause))
		reason = json_sprintf("down for %s: %s; now %s", span, json_string_value(cause),
			json_string_value(problem));
	else
		reason = json_sprintf("down for %s: %s", span, json_string_value(cause));
	json_decref(problem);
	json_decref(cause);
	return reason;
}

static json_t *shape_service(
	const struct control_node *n, const struct registry *r, const char *name, bool is_catching_up)
{
	json_int_t answered = 0, direct = 0;
	json_t *candidates, *failovers, *service;
	struct registry_candidate c;
	struct registry_view v;
	mono_t now = loop_now(n->loop);

	if (!registry_get(r, name, now, &v))
		return NULL;
	candidates = json_array();
	for (size_t i = 0; registry_candidate_at(r, name, i, now, &c); i++) {
		json_t *candidate;
		char loss[RESOURCE_LIST_LOSS_SIZE];
		struct pg_status copy;

		for (size_t k = 0; peer_id_eq(&c.peer, &v.holder) && k < c.report->evidence.ports.count; k++) {
			answered |= (c.report->evidence.ports.at[k].serving.result != PROOF_UNTESTED) << k;
			direct |= c.report->evidence.ports.at[k].is_direct << k;
		}
		candidate = shape_candidate(n, &c);
		json_object_set_new(candidate, "ip", shape_ip(n, &c.peer, find_stable_ip));
		json_object_set_new(
			candidate, "lacks", registry_find_loss(r, name, &c.peer, loss) ? json_string(loss) : json_null());
		json_object_set_new(candidate, "postgres",
			registry_read_copy(&v, &c, &copy) ? pg_status_describe(&copy, &v.primary) : json_null());
		if (peer_id_eq(&c.peer, &v.last_holder))
			json_object_set_new(candidate, "ran_last", json_true());
		if (c.report->resources)
			json_object_set_new(candidate, "resources", json_string(c.report->resources));
		json_object_update_new(candidate, service_shape_evidence(&c, registry_find_last_run(r, &c, loop_wall(n->loop), now)));
		json_array_append_new(candidates, candidate);
	}
	failovers = json_array();
	for (size_t i = 0; i < v.failover_count; i++)
		json_array_append_new(failovers, shape_failover(n, &v.failovers[i]));
	service = json_pack(
		"{s:s, s:s, s:s, s:o, s:o, s:s?, s:o, s:o, s:b, s:b, s:b, s:I, s:o, s:o, s:o, s:b, s:I, s:o, s:b, s:o, s:I, s:s, s:I, s:I}",
		"service", v.name, "state",
		registry_state_name(v.state), "level", registry_level_name(v.level), "reason", shape_reason(n, &v),
		"holder",
		shape_peer(&v.holder), "holder_name", peer_id_is_none(&v.holder) ? NULL : core_name(n->core, &v.holder),
		"token",
		shape_token(v.token), "since", shape_unix_ms(v.since_ms), "paused", v.is_paused, "definitions_differ",
		v.definitions_differ, "without_quorum", v.is_without_quorum, "standbys", (json_int_t)v.standby_count,
		"summary", shape_text(v.summary), "candidates",
		candidates, "failovers", failovers, "stopped", v.is_stopped, "order", (json_int_t)v.order,
		"restart_token", shape_token(v.restart_token), "catching_up", is_catching_up, "outage",
		shape_outage(n, &v.outage), "announced", (json_int_t)registry_find_announced(r, name, now), "probe",
		registry_reach_name(v.reach), "probe_answered", answered, "probe_direct", direct);
	json_object_set_new(service, "holder_ip", shape_holder_ip(n, &v.holder));
	if (v.pause && v.pause->author)
		(void)shape_add_authors(service, "paused_by", bytes_str(v.pause->author), &v.pause->peer);
	if (v.stop && v.stop->author)
		(void)shape_add_authors(service, "stopped_by", bytes_str(v.stop->author), &v.stop->peer);
	return service;
}

struct overlap_list {
	const struct control_node *node;
	json_t *array;
};

/* One beyond the limit tells the supervisor that the list is incomplete. */
static void add_overlap(void *arg, const struct registry_overlap *o)
{
	const struct overlap_list *list = arg;
	const struct report *r = &o->record->report;
	char id[PEER_ID_TEXT_SIZE];

	if (json_array_size(list->array) > EXCLUSION_PEERS_MAX)
		return;
	json_array_append_new(list->array,
		json_pack("{s:s, s:s, s:o, s:s, s:s, s:o, s:o, s:b, s:b, s:b}", "service", o->record->name, "node",
			peer_names_label(list->node, &o->record->peer, id), "address",
			shape_ip(list->node, &o->record->peer, find_ip), "resources", o->addresses, "state",
			report_state_name(r->state), "token", shape_token(r->token), "announcement",
			shape_token(r->exclusion.announcement), "contested", r->exclusion.is_contested, "online",
			o->is_online, "current", o->is_current));
}

json_t *service_status_get(const struct control_node *n, const char *name)
{
	const struct registry *r = node_read_services(n);
	struct overlap_list overlaps = {n, json_array()};
	json_t *service = shape_service(n, r, name, registry_is_catching_up(r));

	registry_visit_overlaps(r, name, loop_now(n->loop), add_overlap, &overlaps);
	if (json_array_size(overlaps.array) > 0)
		json_object_set(service, "overlaps", overlaps.array);
	json_decref(overlaps.array);
	return service;
}

json_t *service_status_list(const struct control_node *n)
{
	const struct registry *r = node_read_services(n);
	const bool is_catching_up = registry_is_catching_up(r);
	json_t *list = json_array();

	for (const char *name = ""; (name = registry_after(r, name)) != NULL;)
		json_array_append_new(list, shape_service(n, r, name, is_catching_up));
	return list;
}

static struct view_candidate view_candidate(
	const struct control_node *n, const struct registry_view *v, const struct registry_candidate *c, json_t *texts)
{
	struct view_candidate x = {.name = core_name(n->core, &c->peer),
		.reason = view_keep(texts, shape_text(c->reason)),
		.is_self = c->is_self,
		.is_online = c->is_online,
		.is_holder = peer_id_eq(&c->peer, &v->holder),
		.is_drained = c->is_drained,
		.is_stuck = c->state == REPORT_STUCK || report_is_stuck(c->report),
		.state = c->state,
		.details = c->report->details};
	struct pg_status copy;

	x.peer_id = x.name ? "" : view_keep(texts, shape_peer(&c->peer)); /* it only replaces a missing name */
	view_classify_reason(&x);
	x.is_last_choice = c->is_last_choice;
	x.unreachable = view_keep(texts, service_shape_unreachable(c));
	x.failed_start_reason = view_keep(texts, shape_text(c->report->evidence.failure));
	x.restart_error = view_keep(texts, shape_text(c->report->evidence.restart_error));
	x.warning = view_keep(texts, shape_text(c->report->evidence.warning));
	x.copy.is_known = registry_read_copy(v, c, &copy);
	for (enum pg_problem p = 0; x.copy.is_known && p < PG_PROBLEM_COUNT; p++) {
		x.copy.has_problem[p] =
			copy.has_problem[p] || (p == PG_PROBLEM_PREREQUISITE && pg_describe_unmet(copy.checks.unmet));
		x.copy.problem_count += x.copy.has_problem[p];
	}
	return x;
}

/* Sets what proto/diagnose/problem_scan.c reads. */
static struct view_service view_service(
	const struct control_node *n, const struct registry *r, const struct registry_view *v, json_t *texts)
{
	struct view_service s = {.name = view_keep(texts, json_string(v->name)),
		.state = v->state,
		.level = v->level,
		.reason = view_keep(texts, shape_reason(n, v)),
		.is_paused = v->is_paused,
		.definitions_differ = v->definitions_differ,
		.standby_count = (int64_t)v->standby_count,
		.is_stopped = v->is_stopped,
		.is_without_quorum = v->is_without_quorum,
		.outage.is_down = v->outage.is_down};
	struct registry_candidate c;

	if (s.outage.is_down)
		s.outage.down_ms = registry_measure_outage(&v->outage, loop_wall(n->loop));
	while (registry_candidate_at(r, v->name, s.candidate_count, loop_now(n->loop), &c)) {
		s.candidates = xrealloc(s.candidates, (s.candidate_count + 1) * sizeof(*s.candidates));
		s.candidates[s.candidate_count++] = view_candidate(n, v, &c, texts);
	}
	view_each_candidate (&s, x)
		if (x->is_holder)
			s.holder = x;
	return s;
}

/* Only the advice of node.explain needs the resources, so that it can name the units. */
static void explain_services(const struct control_node *n, struct node_status *s)
{
	struct registry_candidate c;

	for (size_t i = 0; i < s->services.count; i++) {
		struct view_service *x = &s->services.at[i];

		for (size_t k = 0; k < x->candidate_count; k++)
			if (registry_candidate_at(node_read_services(n), x->name, k, loop_now(n->loop), &c))
				x->candidates[k].resources = view_decode_resources(c.report->summary, NULL);
	}
}

void service_status_add(const struct control_node *n, struct node_status *s)
{
	const struct registry *r = node_read_services(n);
	struct view_services *list = &s->services;
	struct registry_view v;

	for (const char *name = ""; (name = registry_after(r, name)) != NULL;) {
		if (!registry_get(r, name, loop_now(n->loop), &v))
			continue;
		list->at = xrealloc(list->at, (list->count + 1) * sizeof(*list->at));
		list->at[list->count++] = view_service(n, r, &v, s->view.json);
	}
	if (s->remedies)
		explain_services(n, s);
}

static json_t *shape_start(const struct failover *f)
{
	return json_pack("{s:o, s:o}", "to", shape_peer(&f->to), "token", shape_token(f->token));
}

/* The fields have the names and meanings that they have in the timeline. */
static json_t *shape_outage_event(const struct registry_decision *d)
{
	const struct failover *f = &d->failover;

	return json_pack("{s:o, s:o, s:s, s:o}", "peer_id", shape_peer(d->kind == REGISTRY_DOWN ? &f->from : &f->to),
		"token", shape_token(f->token), "cause", report_cause_name(f->cause), "gap_ms",
		f->gap_ms < 0 ? json_null() : json_integer(f->gap_ms));
}

void service_status_send_event(struct control *c, const struct registry_decision *d)
{
	static const char *const actions[] = {[REGISTRY_CHANGED] = "changed", [REGISTRY_STARTED] = "started",
		[REGISTRY_MOVED] = "moved", [REGISTRY_NO_HOLDER] = "no_holder", [REGISTRY_PAUSED] = "paused",
		[REGISTRY_RESUMED] = "resumed", [REGISTRY_STOPPED] = "stopped", [REGISTRY_RESTARTED] = "restarted",
		[REGISTRY_DOWN] = "down", [REGISTRY_UP] = "up", [REGISTRY_NO_STANDBY] = "no_standby",
		[REGISTRY_DISCARDED] = "discarded"};
	json_t *event, *view = NULL;

	if (!events_wanted(c, EVENT_SERVICE))
		return;
	event = json_pack("{s:s, s:s}", "service", d->name, "action", actions[d->kind]);
	if (d->kind == REGISTRY_MOVED) {
		json_object_update_new(event, shape_failover(c->node, &d->failover));
		json_object_del(event, "time"); /* every event has its own */
	} else if (d->kind == REGISTRY_STARTED) {
		json_object_update_new(event, shape_start(&d->failover));
	} else if (d->kind == REGISTRY_DOWN || d->kind == REGISTRY_UP || d->kind == REGISTRY_NO_STANDBY) {
		json_object_update_new(event, shape_outage_event(d));
	}
	if (d->kind == REGISTRY_NO_HOLDER || d->kind == REGISTRY_DOWN)
		view = service_status_get(c->node, d->name);
	if (view) {
		json_object_set(event, "reason", json_object_get(view, "reason"));
		json_decref(view);
	}
	events_send(c, EVENT_SERVICE, event);
}
