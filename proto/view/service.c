/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/view/service.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/service/policy/policy.h"
#include "proto/view/service.inc"

enum registry_state view_parse_registry_state(const char *name)
{
	for (enum registry_state state = 0; state <= REGISTRY_STATE_STOPPED; state++)
		if (view_is_same(name, registry_state_name(state)))
			return state;
	return REGISTRY_STATE_STARTING;
}

enum registry_level view_parse_registry_level(const char *name)
{
	for (enum registry_level level = 0; level < REGISTRY_LEVEL_CRITICAL; level++)
		if (view_is_same(name, registry_level_name(level)))
			return level;
	return REGISTRY_LEVEL_CRITICAL;
}

/* A role alone is a valid status line. */
enum pg_status_role view_parse_pg_status_role(const char *name)
{
	struct pg_status status;

	return pg_status_decode(name, &status) ? status.role : PG_STATUS_UNAVAILABLE;
}

enum report_cause view_parse_report_cause(const char *name)
{
	enum report_cause cause;

	return report_cause_parse(name, &cause) ? cause : REPORT_CAUSE_NONE;
}

static void derive_copy(const struct view_reader *r, struct view_copy *copy)
{
	for (size_t i = 0; i < copy->problem_count; i++) {
		struct view_reader problem = view_open_item(r, "problems", i);
		const char *code = view_read_text(&problem, "code", VIEW_REQUIRED);

		for (enum pg_problem p = 0; p < PG_PROBLEM_COUNT; p++)
			copy->has_problem[p] |= view_is_same(code, pg_problem_code(p));
	}
}

/* Supervisors of every release say this only through the reason. */
void view_classify_reason(struct view_candidate *c)
{
	c->is_ready_but_stopped = view_is_same(c->reason, POLICY_REASON_STOPPED);
	c->is_ready_but_drained = view_is_same(c->reason, "this node is drained") || /* from its supervisor */
				  view_is_same(c->reason, "the node is drained");    /* from the registry */
	c->is_never_promoted = c->reason && strstr(c->reason, "this server has --no-promote");
}

enum registry_reach view_parse_registry_reach(const char *name)
{
	for (enum registry_reach reach = 0; reach <= REGISTRY_REACH_UNREACHABLE; reach++)
		if (view_is_same(name, registry_reach_name(reach)))
			return reach;
	return REGISTRY_REACH_PENDING;
}

static void derive_candidate(const struct view_reader *r, struct view_candidate *c)
{
	if (!c->ip)
		c->ip = c->address;
	c->resources = view_decode_resources(c->summary, view_read_text(r, "resources", VIEW_OPTIONAL));
	c->has_unknown_state = !report_state_parse(view_read_text(r, "state", VIEW_REQUIRED), &c->state);
	if (c->has_unknown_state)
		c->state = REPORT_NOT_READY;
	view_classify_reason(c);
	c->is_stuck = c->state == REPORT_STUCK || view_find_detail(c, REPORT_STUCK_KEY);
}

static struct exclusion_view read_exclusion(const struct view_reader *service)
{
	struct exclusion_view v = {0};

	v.announced = (uint64_t)view_read_number(service, "announced", VIEW_REQUIRED);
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

static void derive_service(const struct view_reader *r, struct view_service *s)
{
	for (struct view_candidate *c = s->candidates; c < s->candidates + s->candidate_count; c++) {
		c->is_holder = view_is_same(c->peer_id, s->holder_id);
		if (c->is_self)
			s->self = c;
		if (c->is_holder)
			s->holder = c;
	}
	s->resources = view_decode_resources(s->summary, NULL);
	s->exclusion = read_exclusion(r);
}

void view_service_deinit(struct view_service *s)
{
	for (size_t i = 0; i < s->candidate_count; i++) {
		view_resources_deinit(&s->candidates[i].resources);
		free(s->candidates[i].proofs);
	}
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
		e.validation = view_read_number(&r, "validate", VIEW_OPTIONAL);
	}
	return VIEW_FINISH(&r, ret, e);
}
