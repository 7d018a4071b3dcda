/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/view/service.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/service/policy.h"

static enum registry_state parse_state(const char *name)
{
	for (enum registry_state state = 0; state <= REGISTRY_STATE_STOPPED; state++)
		if (view_is_same(name, registry_state_name(state)))
			return state;
	return REGISTRY_STATE_STARTING;
}

enum registry_level view_parse_level(const char *name)
{
	for (enum registry_level level = 0; level < REGISTRY_LEVEL_CRITICAL; level++)
		if (view_is_same(name, registry_level_name(level)))
			return level;
	return REGISTRY_LEVEL_CRITICAL;
}

/* A role alone is a valid status line. */
static enum pg_status_role parse_role(const char *name)
{
	struct pg_status status;

	return pg_status_decode(name, &status) ? status.role : PG_STATUS_UNAVAILABLE;
}

static struct view_copy read_copy(const struct view_reader *candidate)
{
	struct view_reader r = view_open_field(candidate, "postgres", VIEW_OPTIONAL);
	struct view_copy copy = {0};

	if (!r.object)
		return copy;
	copy.is_known = true;
	copy.role = parse_role(view_read_text(&r, "role", VIEW_REQUIRED));
	copy.is_synchronous = view_read_flag(&r, "synchronous", VIEW_OPTIONAL);
	copy.has_local_slots = view_read_flag(&r, "local_slots", VIEW_OPTIONAL);
	copy.problem_count = view_read_count(&r, "problems", VIEW_REQUIRED);
	for (size_t i = 0; i < copy.problem_count; i++) {
		struct view_reader problem = view_open_item(&r, "problems", i);
		const char *code = view_read_text(&problem, "code", VIEW_REQUIRED);

		for (enum pg_problem p = 0; p < PG_PROBLEM_COUNT; p++)
			copy.has_problem[p] |= view_is_same(code, pg_problem_code(p));
	}
	return copy;
}

/* Supervisors of every release say this only through the reason. */
void view_classify_reason(struct view_candidate *c)
{
	c->is_ready_but_stopped = view_is_same(c->reason, POLICY_REASON_STOPPED);
	c->is_ready_but_drained = view_is_same(c->reason, "this node is drained") || /* from its supervisor */
				  view_is_same(c->reason, "the node is drained");    /* from the registry */
	c->is_never_promoted = c->reason && strstr(c->reason, "this server has --no-promote");
}

static void read_evidence(const struct view_reader *r, struct view_candidate *c)
{
	struct view_reader failure = view_open_field(r, "failed_start", VIEW_OPTIONAL);

	c->has_run_last = view_read_flag(r, "ran_last", VIEW_OPTIONAL);
	c->has_evidence = view_read_flag(r, "has_evidence", VIEW_OPTIONAL);
	c->last_ran_at = view_read_text(r, "last_ran_at", VIEW_OPTIONAL);
	c->failed_start_at = view_read_text(&failure, "at", VIEW_NULLABLE);
	c->failed_start_reason = view_read_text(&failure, "reason", VIEW_REQUIRED);
	c->unreachable = view_read_text(r, "unreachable", VIEW_OPTIONAL);
	c->restart_error = view_read_text(r, "restart_error", VIEW_OPTIONAL);
	c->warning = view_read_text(r, "warning", VIEW_OPTIONAL);
	c->is_last_choice = view_read_flag(r, "last_choice", VIEW_OPTIONAL);
}

static enum registry_reach parse_reach(const char *name)
{
	for (enum registry_reach reach = 0; reach <= REGISTRY_REACH_REACHED; reach++)
		if (view_is_same(name, registry_reach_name(reach)))
			return reach;
	return name ? REGISTRY_REACH_PENDING : REGISTRY_REACH_OFF;
}

static void read_candidate(const struct view_reader *r, struct view_candidate *c)
{
	c->json = r->object;
	c->peer_id = view_read_text(r, "peer_id", VIEW_REQUIRED);
	c->name = view_read_text(r, "name", VIEW_NULLABLE);
	c->address = view_read_text(r, "address", VIEW_NULLABLE);
	c->ip = view_read_text(r, "ip", VIEW_OPTIONAL);
	if (!c->ip)
		c->ip = c->address;
	c->reason = view_read_text(r, "reason", VIEW_NULLABLE);
	c->definition = view_read_text(r, "definition", VIEW_NULLABLE);
	c->summary = view_read_text(r, "summary", VIEW_NULLABLE);
	c->resources = view_decode_resources(c->summary, view_read_text(r, "resources", VIEW_OPTIONAL));
	c->is_self = view_read_flag(r, "self", VIEW_REQUIRED);
	c->is_online = view_read_flag(r, "online", VIEW_REQUIRED);
	c->has_unknown_state = !report_state_parse(view_read_text(r, "state", VIEW_REQUIRED), &c->state);
	if (c->has_unknown_state)
		c->state = REPORT_NOT_READY;
	view_classify_reason(c);
	c->priority = view_read_number(r, "priority", VIEW_REQUIRED);
	c->ready_ms = view_read_number(r, "ready_ms", VIEW_REQUIRED);
	c->token = (uint64_t)view_read_number(r, "token", VIEW_NULLABLE);
	c->has_rank = view_has_value(r, "rank");
	c->rank = view_read_number(r, "rank", VIEW_NULLABLE);
	c->rank_token = (uint64_t)view_read_number(r, "rank_token", VIEW_NULLABLE);
	c->details = view_open_field(r, "details", VIEW_REQUIRED).object;
	c->is_stuck = c->state == REPORT_STUCK || view_find_detail(c, REPORT_STUCK_KEY);

	c->is_drained = view_read_flag(r, "drained", VIEW_OPTIONAL);
	c->backoff_ms = view_read_number(r, "backoff_ms", VIEW_OPTIONAL);
	c->takes_orders = view_has_value(r, "order");
	c->order = (uint64_t)view_read_number(r, "order", VIEW_OPTIONAL);
	c->reload_key = view_read_text(r, "reload_key", VIEW_OPTIONAL);
	c->copy = read_copy(r);
	c->lacks = view_read_text(r, "lacks", VIEW_OPTIONAL);
	read_evidence(r, c);
}

static void read_candidates(const struct view_reader *r, struct view_service *s)
{
	s->candidate_count = view_read_count(r, "candidates", VIEW_REQUIRED);
	s->candidates = xcalloc(s->candidate_count + 1, sizeof(*s->candidates));
	for (size_t i = 0; i < s->candidate_count; i++) {
		struct view_reader item = view_open_item(r, "candidates", i);
		struct view_candidate *c = &s->candidates[i];

		read_candidate(&item, c);
		c->is_holder = view_is_same(c->peer_id, s->holder_id);
		if (c->is_self)
			s->self = c;
		if (c->is_holder)
			s->holder = c;
	}
}

static struct view_outage read_outage(const struct view_reader *service)
{
	struct view_reader r = view_open_field(service, "outage", VIEW_OPTIONAL);
	struct view_outage outage = {.is_down = r.object != NULL};

	outage.since = view_read_text(&r, "since", VIEW_NULLABLE);
	outage.reason = view_read_text(&r, "reason", VIEW_NULLABLE);
	outage.down_ms = view_read_number(&r, "down_ms", VIEW_REQUIRED);
	outage.attempts = view_read_number(&r, "attempts", VIEW_REQUIRED);
	if (!report_cause_parse(view_read_text(&r, "cause", VIEW_REQUIRED), &outage.cause))
		outage.cause = REPORT_CAUSE_NONE;
	return outage;
}

static struct exclusion_view read_exclusion(const struct view_reader *service)
{
	struct exclusion_view v = {.is_supported = view_has_value(service, "announced")};

	v.announced = (uint64_t)view_read_number(service, "announced", VIEW_OPTIONAL);
	v.count = view_read_count(service, "overlaps", VIEW_OPTIONAL);
	v.peers = xcalloc(v.count + 1, sizeof(*v.peers));
	for (size_t i = 0; i < v.count; i++) {
		struct view_reader r = view_open_item(service, "overlaps", i);
		struct exclusion_peer *p = &v.peers[i];

		p->service = view_read_text(&r, "service", VIEW_REQUIRED);
		p->node = view_read_text(&r, "node", VIEW_REQUIRED);
		p->ip = view_read_text(&r, "address", VIEW_NULLABLE);
		p->addresses = view_read_text(&r, "resources", VIEW_REQUIRED);
		if (!report_state_parse(view_read_text(&r, "state", VIEW_REQUIRED), &p->state))
			p->state = REPORT_RUNNING; /* the safe assumption */
		p->token = (uint64_t)view_read_number(&r, "token", VIEW_NULLABLE);
		p->announces = view_read_number(&r, "announcement", VIEW_NULLABLE) != 0;
		p->is_contested = view_read_flag(&r, "contested", VIEW_REQUIRED);
		p->is_online = view_read_flag(&r, "online", VIEW_REQUIRED);
		p->is_current = view_read_flag(&r, "current", VIEW_REQUIRED);
	}
	return v;
}

int view_decode_service(const json_t *reply, struct view_service *ret, struct view_error *ret_error)
{
	struct view_reader r = view_open(reply, ret_error);
	struct view_service s = {0};

	s.name = view_read_text(&r, "service", VIEW_REQUIRED);
	s.state_name = view_read_text(&r, "state", VIEW_REQUIRED);
	s.state = parse_state(s.state_name);
	s.level = view_parse_level(view_read_text(&r, "level", VIEW_REQUIRED));
	s.reason = view_read_text(&r, "reason", VIEW_NULLABLE);
	s.summary = view_read_text(&r, "summary", VIEW_NULLABLE);
	s.resources = view_decode_resources(s.summary, NULL);
	s.holder_id = view_read_text(&r, "holder", VIEW_NULLABLE);
	s.holder_name = view_read_text(&r, "holder_name", VIEW_NULLABLE);
	s.token = (uint64_t)view_read_number(&r, "token", VIEW_NULLABLE);
	s.is_paused = view_read_flag(&r, "paused", VIEW_REQUIRED);
	s.definitions_differ = view_read_flag(&r, "definitions_differ", VIEW_REQUIRED);
	s.standby_count = view_read_number(&r, "standbys", VIEW_REQUIRED);
	read_candidates(&r, &s);

	s.has_orders = view_has_value(&r, "order");
	s.order = (uint64_t)view_read_number(&r, "order", VIEW_OPTIONAL);
	s.restart_token = (uint64_t)view_read_number(&r, "restart_token", VIEW_OPTIONAL);
	s.is_stopped = view_read_flag(&r, "stopped", VIEW_OPTIONAL);
	s.is_without_quorum = view_read_flag(&r, "without_quorum", VIEW_OPTIONAL);
	s.is_catching_up = view_read_flag(&r, "catching_up", VIEW_OPTIONAL);
	s.outage = read_outage(&r);
	s.exclusion = read_exclusion(&r);
	s.probe = parse_reach(view_read_text(&r, "probe", VIEW_OPTIONAL));
	s.expectation.answered = (uint64_t)view_read_number(&r, "probe_answered", VIEW_OPTIONAL);
	s.expectation.direct = (uint64_t)view_read_number(&r, "probe_direct", VIEW_OPTIONAL);
	if (view_check(&r)) {
		view_service_deinit(&s);
		return P2P_ERR_PROTOCOL;
	}
	s.json = json_incref((json_t *)reply);
	*ret = s;
	return 0;
}

void view_service_deinit(struct view_service *s)
{
	for (size_t i = 0; i < s->candidate_count; i++)
		view_resources_deinit(&s->candidates[i].resources);
	view_resources_deinit(&s->resources);
	free(s->candidates);
	free(s->exclusion.peers);
	json_decref(s->json);
	*s = (struct view_service){0};
}

int view_decode_services(const json_t *array, struct view_services *ret, struct view_error *ret_error)
{
	struct view_services list = {0};

	if (!json_is_array(array)) {
		*ret_error = (struct view_error){"field 'services' is not an array"};
		return P2P_ERR_PROTOCOL;
	}
	list.at = xcalloc(json_array_size(array) + 1, sizeof(*list.at));
	for (; list.count < json_array_size(array); list.count++)
		if (view_decode_service(json_array_get(array, list.count), &list.at[list.count], ret_error)) {
			view_services_deinit(&list);
			return P2P_ERR_PROTOCOL;
		}
	*ret = list;
	return 0;
}

int view_decode_service_list(const json_t *reply, struct view_services *ret, struct view_error *ret_error)
{
	return view_decode_services(json_object_get(reply, "services"), ret, ret_error);
}

void view_services_deinit(struct view_services *list)
{
	for (size_t i = 0; i < list->count; i++)
		view_service_deinit(&list->at[i]);
	free(list->at);
	*list = (struct view_services){0};
}

const struct view_service *view_find_service(const struct view_services *list, const char *name)
{
	for (size_t i = 0; i < list->count; i++)
		if (view_is_same(list->at[i].name, name))
			return &list->at[i];
	return NULL;
}

const char *view_find_detail(const struct view_candidate *c, const char *key)
{
	return json_string_value(json_object_get(c->details, key));
}

const char *view_name_candidate(const struct view_candidate *c)
{
	return c->name ? c->name : c->peer_id;
}

int view_decode_service_event(const json_t *event, struct view_service_event *ret, struct view_error *ret_error)
{
	struct view_reader r = view_open(event, ret_error);
	struct view_service_event e = {0};

	if (view_is_same(view_read_text(&r, "type", VIEW_REQUIRED), "service")) {
		e.service = view_read_text(&r, "service", VIEW_REQUIRED);
		e.is_reload = view_is_same(view_read_text(&r, "action", VIEW_REQUIRED), "reload");
	}
	return VIEW_FINISH(&r, ret, e);
}
