/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/consequences.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/enum.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/view/membership.h"
#include "proto/view/operation.h"

/* ---- the list ---- */

void consequences_add(struct consequences *list, enum consequence_type type, enum consequence_severity severity,
	const char *subject, const char *fmt, ...)
{
	struct consequence c = {.type = type, .severity = severity};
	va_list ap;

	va_start(ap, fmt);
	if (vasprintf(&c.text, fmt, ap) < 0)
		mem_is_out();
	va_end(ap);
	(void)text_copy(c.subject, sizeof(c.subject), bytes_str(subject ? subject : ""));
	list->all = xrealloc(list->all, (list->count + 1) * sizeof(c));
	list->all[list->count++] = c;
}

void consequences_deinit(struct consequences *list)
{
	for (size_t i = 0; i < list->count; i++)
		free(list->all[i].text);
	free(list->all);
	*list = (struct consequences){0};
}

const struct consequence *consequences_find_blocker(const struct consequences *list)
{
	for (size_t i = 0; i < list->count; i++)
		if (list->all[i].severity == SEVERITY_BLOCKING)
			return &list->all[i];
	return NULL;
}

const struct consequence *consequences_find(const struct consequences *list, enum consequence_type type)
{
	for (size_t i = 0; i < list->count; i++)
		if (list->all[i].type == type)
			return &list->all[i];
	return NULL;
}

static const struct enum_label types[] = {CONSEQUENCE_TYPES(ENUM_LABEL)};

static bool is_outage(const char *type)
{
	static const enum consequence_type outages[] = {CONSEQUENCE_LOCKS_OUT_QUORUM, CONSEQUENCE_NO_STANDBY,
		CONSEQUENCE_SERVICE_CUT_OFF, CONSEQUENCE_COMMITS_BLOCKED, CONSEQUENCE_LOSES_RESOURCES,
		CONSEQUENCE_SERVICE_STOPS, CONSEQUENCE_SERVICE_MOVES, CONSEQUENCE_JOB_RUNNING, CONSEQUENCE_LOSES_QUORUM};

	for (size_t i = 0; i < sizeof(outages) / sizeof(outages[0]); i++)
		if (view_is_same(type, ENUM_GET(types, outages[i]).name))
			return true;
	return false;
}

const char *consequences_read_blocker(const json_t *plan, bool needs_outage)
{
	const json_t *warnings = view_read_plan(plan).warnings;

	for (size_t i = 0; i < json_array_size(warnings); i++) {
		const struct view_warning w = view_read_warning(json_array_get(warnings, i));

		if (needs_outage && !is_outage(w.type))
			continue;
		/* An earlier release sends no severity. */
		if (w.severity ? view_is_same(w.severity, "blocking") : is_outage(w.type))
			return w.text;
	}
	return NULL;
}

json_t *consequences_encode(const struct consequences *list)
{
	static const char *const severity_names[] = {
		[SEVERITY_INFO] = "info", [SEVERITY_WARNING] = "warning", [SEVERITY_BLOCKING] = "blocking"};
	static const enum consequence_severity order[] = {SEVERITY_BLOCKING, SEVERITY_WARNING, SEVERITY_INFO};
	json_t *array = json_array();

	for (size_t k = 0; k < sizeof(order) / sizeof(order[0]); k++)
		for (size_t i = 0; i < list->count; i++) {
			const struct consequence *c = &list->all[i];

			if (c->severity != order[k])
				continue;
			json_array_append_new(array,
				json_pack("{s:s, s:s, s:s?, s:s}", "type", ENUM_GET(types, c->type).name, "severity",
					severity_names[c->severity], "subject", c->subject[0] ? c->subject : NULL,
					"text", c->text));
		}
	return array;
}

json_t *consequence_encode_warning(const struct consequence *c)
{
	return json_pack("{s:s, s:s}", "type", ENUM_GET(types, c->type).name, "text", c->text);
}

json_t *consequences_encode_warnings(const struct consequences *list)
{
	json_t *array = json_array();

	for (size_t i = 0; i < list->count; i++)
		if (list->all[i].severity != SEVERITY_INFO)
			json_array_append_new(array, consequence_encode_warning(&list->all[i]));
	return array;
}

/* ---- what several operations share ---- */

static enum consequence_type classify_outage(enum forecast_reason reason)
{
	switch (reason) {
	case FORECAST_REASON_CUT_OFF: return CONSEQUENCE_SERVICE_CUT_OFF;
	case FORECAST_REASON_COMMITS_BLOCKED: return CONSEQUENCE_COMMITS_BLOCKED;
	case FORECAST_REASON_LOSES_RESOURCES: return CONSEQUENCE_LOSES_RESOURCES;
	default: return CONSEQUENCE_NO_STANDBY;
	}
}

void consequences_add_outage(struct consequences *list, enum consequence_severity severity,
	const struct service_facts *s, const struct service_forecast *outcome)
{
	enum consequence_type type = classify_outage(outcome->reason);

	assert(outcome->answer != FORECAST_YES);
	if (outcome->answer == FORECAST_UNKNOWN) {
		type = CONSEQUENCE_OUTCOME_UNKNOWN;
		severity = SEVERITY_WARNING;
	}
	consequences_add(
		list, type, severity, s->name, "service '%s' %s", s->name, forecast_reason_text(outcome->reason));
}

static void add_loss(struct consequences *list, enum consequence_severity severity, const char *service,
	const char *node, const char *loss)
{
	consequences_add(list, CONSEQUENCE_LOSES_RESOURCES, severity, service,
		"service '%s' loses %s on a move to %s, whose definition differs", service, loss, node);
}

/* Some hooks end with an error although they have done their work, so this blocks nothing. */
static void add_hook_behind(struct consequences *list, const char *service, const char *node)
{
	consequences_add(list, CONSEQUENCE_HOOK_BEHIND, SEVERITY_WARNING, service,
		"service '%s' can lose data on a move to %s, whose --on-change command has not succeeded", service,
		node);
}

/* A move is how an operator shows that the standby is repaired, so this blocks nothing. */
static void add_last_choice(struct consequences *list, const char *service, const char *node)
{
	consequences_add(list, CONSEQUENCE_TARGET_NOT_READY, SEVERITY_WARNING, service,
		"service '%s' may not serve its clients on %s, which is the last choice", service, node);
}

static bool may_choose_hook_behind(const struct service_facts *s)
{
	if (s->hook_behind_count == 0)
		return false;
	return s->has_ranks || s->hook_behind_count + s->lacking_count == s->standby_count;
}

void consequences_predict_loss(
	struct consequences *list, enum consequence_severity severity, const struct service_facts *s)
{
	if (may_choose_hook_behind(s))
		add_hook_behind(list, s->name, s->hook_behind_name);
	if (s->lacking_count == 0)
		return;
	if (s->lacking_count == s->standby_count || s->has_ranks)
		add_loss(list, severity, s->name, s->lacking_name, s->loss);
}

void consequences_predict_emptied_tables(struct consequences *list, const struct service_facts *s)
{
	for (const struct candidate_facts *c = s->candidates; c < s->candidates + s->candidate_count; c++)
		if (c->is_holder && c->has_copy && (c->copy.checks.unmet & PG_BIT(PG_NEED_LOGGED)))
			consequences_add(list, CONSEQUENCE_LOSES_RESOURCES, SEVERITY_BLOCKING, s->name,
				"a move of service '%s' would empty its unlogged tables; %s", s->name,
				pg_prerequisite(PG_NEED_LOGGED)->fix);
}

/* The leases of services are judged as services, and the restart lease protects no work. */
bool consequences_is_plain_lease(const struct node_facts *f, const struct lease_facts *l)
{
	return strcmp(l->name, LEASE_RESTART) != 0 && !node_facts_find_service(f, l->name);
}

void consequences_predict_plain_lease(struct consequences *list, const struct lease_facts *l, bool may_stop)
{
	if (l->waiter_count == 0)
		consequences_add(list, CONSEQUENCE_LEASE_VACANT, may_stop ? SEVERITY_WARNING : SEVERITY_BLOCKING,
			l->name, "no other node waits for lease '%s', so its work stops%s", l->name,
			may_stop ? "" : " unless it ends first");
	else
		consequences_add(list, CONSEQUENCE_LEASE_MOVES, may_stop ? SEVERITY_INFO : SEVERITY_WARNING, l->name,
			"lease '%s' moves to a waiting node, so its command on the holder is stopped", l->name);
}

/* ---- moving a service ---- */

/* A move is refused for each obstacle. The release of the service's lease goes ahead despite them. */
static void add_obstacle(struct consequences *list, const struct operation *op, enum consequence_type type,
	const char *node, const char *problem, const char *detail)
{
	const char *lead = op->kind == OPERATION_MOVE ? "cannot move" : "a release bypasses the checks of";

	consequences_add(list, type, SEVERITY_BLOCKING, op->name, "%s service '%s': %s%s%s%s%s", lead, op->name, node,
		node[0] ? " " : "", problem, detail[0] ? ": " : "", detail);
}

static void predict_target(struct consequences *list, const struct operation *op, const struct service_facts *s)
{
	const struct operation_target *t = &op->target;

	switch (t->role) {
	case TARGET_ANY:
		if (s->standby_count == 0)
			add_obstacle(list, op, CONSEQUENCE_NO_STANDBY, "", "no standby is ready", "");
		break;
	case TARGET_NO_CANDIDATE:
		add_obstacle(list, op, CONSEQUENCE_TARGET_NOT_READY, t->name, "is not a candidate for it", "");
		break;
	case TARGET_HOLDER:
		add_obstacle(list, op, CONSEQUENCE_TARGET_NOT_READY, t->name, "already holds it, but does not run it",
			t->reason);
		break;
	case TARGET_NOT_READY:
		add_obstacle(list, op, CONSEQUENCE_TARGET_NOT_READY, t->name, "is not a ready standby", t->reason);
		break;
	case TARGET_STANDBY: break;
	}
}

static bool may_get_service(const struct operation *op, const struct node_facts *f, const struct candidate_facts *c)
{
	if (c->state != REPORT_STANDBY || c->server == NO_SERVER)
		return false;
	return op->target.role == TARGET_ANY || peer_id_eq(&op->target.peer, &f->servers[c->server].peer);
}

static void predict_successors(struct consequences *list, const struct operation *op, const struct node_facts *f)
{
	const struct service_facts *s = node_facts_find_service(f, op->name);
	const size_t turn = node_facts_find_turn(f);
	const char *start_error = NULL;
	bool can_start = false;

	for (const struct candidate_facts *c = s->candidates; c < s->candidates + s->candidate_count; c++) {
		if (!may_get_service(op, f, c))
			continue;
		if (c->server == turn)
			add_obstacle(list, op, CONSEQUENCE_TARGET_NOT_READY,
				node_facts_find_lease(f, LEASE_RESTART)->holder_name, CONSEQUENCES_TURN_TEXT, "");
		start_error = c->start_error;
		can_start |= !start_error;
	}
	if (start_error && !can_start)
		add_obstacle(list, op, CONSEQUENCE_TARGET_NOT_READY,
			op->target.role == TARGET_ANY ? "its standby" : op->target.name, "could not start it",
			start_error);
}

const char *consequences_find_stopping_candidate(const struct node_facts *f, const struct service_facts *s)
{
	const size_t turn = node_facts_find_turn(f);

	for (const struct candidate_facts *c = s->candidates; c < s->candidates + s->candidate_count; c++)
		if (turn != NO_SERVER && c->server == turn && c->state != REPORT_STOPPED && s->live_count == 1)
			return node_facts_find_lease(f, LEASE_RESTART)->holder_name;
	return NULL;
}

static void predict_move(struct consequences *list, const struct operation *op, const struct node_facts *f)
{
	const struct service_facts *s = node_facts_find_service(f, op->name);

	assert(s);
	if (op->target.role == TARGET_HOLDER && s->state == REGISTRY_STATE_RUNNING)
		return; /* nothing changes */
	if (s->is_stopped) {
		add_obstacle(list, op, CONSEQUENCE_STOPPED, "", "it is stopped", "");
		return;
	}
	if (s->is_paused)
		add_obstacle(list, op, CONSEQUENCE_PAUSED, "", "it is paused", "");
	if (s->is_without_quorum)
		add_obstacle(list, op, CONSEQUENCE_WITHOUT_QUORUM, "", "it is running without quorum", "");
	else if (s->state == REGISTRY_STATE_NO_HOLDER)
		add_obstacle(list, op, CONSEQUENCE_NO_HOLDER, "", "it has no holder", s->problem ? s->problem : "");
	else
		predict_target(list, op, s);
	predict_successors(list, op, f);
	consequences_predict_emptied_tables(list, s);
	if (list->count == 0)
		consequences_add(list, CONSEQUENCE_SERVICE_MOVES, SEVERITY_INFO, s->name, "service '%s' moves to %s",
			s->name, op->target.role == TARGET_ANY ? "a standby" : op->target.name);
	/* A move is how an operator completes a rolling change, so it is not refused. */
	if (op->target.role == TARGET_ANY)
		consequences_predict_loss(list, SEVERITY_WARNING, s);
	else if (op->target.loss[0])
		add_loss(list, SEVERITY_WARNING, s->name, op->target.name, op->target.loss);
	if (op->target.is_hook_behind)
		add_hook_behind(list, s->name, op->target.name);
	if (op->target.role == TARGET_STANDBY && op->target.is_last_choice)
		add_last_choice(list, s->name, op->target.name);
	if (op->target.role == TARGET_ANY && s->standby_count > 0 && s->last_choice_count == s->standby_count)
		add_last_choice(list, s->name, s->last_choice_name);
}

static void predict_release(struct consequences *list, const struct operation *op, const struct node_facts *f)
{
	const struct service_facts *s = node_facts_find_service(f, op->name);
	const struct lease_facts *l = node_facts_find_lease(f, op->name);

	assert(s || l);
	if (s)
		predict_move(list, op, f);
	else if (consequences_is_plain_lease(f, l))
		consequences_predict_plain_lease(list, l, true);
}

/* ---- stopping a service ---- */

static void predict_service_stop(struct consequences *list, const struct operation *op, const struct service_facts *s)
{
	assert(s);
	for (size_t i = 0; i < op->candidate_count; i++)
		if (!op->candidates[i].is_online)
			consequences_add(list, CONSEQUENCE_CANDIDATE_OFFLINE, SEVERITY_WARNING, s->name,
				"%s is offline, and learns of the stop when it reconnects", op->candidates[i].name);
	if (s->is_stopped)
		return;
	if (s->is_paused)
		consequences_add(list, CONSEQUENCE_PAUSED, SEVERITY_WARNING, s->name,
			"service '%s' is paused, but it stops all the same", s->name);
	consequences_add(list, CONSEQUENCE_SERVICE_STOPS, SEVERITY_INFO, s->name, "service '%s' stops on all nodes",
		s->name);
}

struct consequences consequences_predict(const struct operation *op, const struct node_facts *f)
{
	struct consequences list = {0};

	switch (op->kind) {
	case OPERATION_DRAIN:
	case OPERATION_STOP:
	case OPERATION_UPGRADE:
	case OPERATION_LEAVE: consequences_predict_stop(&list, op, f); break;
	case OPERATION_STOP_SERVICE: predict_service_stop(&list, op, node_facts_find_service(f, op->name)); break;
	case OPERATION_MOVE: predict_move(&list, op, f); break;
	case OPERATION_RELEASE: predict_release(&list, op, f); break;
	case OPERATION_PUBLISH: consequences_predict_change(&list, &op->change, f); break;
	}
	return list;
}
