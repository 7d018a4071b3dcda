/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/lease/api/lease_status.h"

#include <stdlib.h>
#include <string.h>

#include "daemon/control/events.h"
#include "daemon/control/peer_names.h"
#include "daemon/control/shape.h"
#include "daemon/lease/feature.h"
#include "proto/base/mem.h"
#include "proto/cluster/inspect.h"

static const struct lease_problems *get_problems(const struct control_node *n)
{
	return &lease_drive_monitor(leases_of(n))->problems;
}

static json_t *list_voters(const struct lease_monitor *m)
{
	json_t *list = json_array();
	struct peer_id voter;
	bool is_online;

	for (size_t i = 0; lease_monitor_voter_at(m, i, &voter, &is_online); i++) {
		json_t *entry = json_pack("{s:o, s:b}", "peer_id", shape_peer(&voter), "online", is_online);
		struct metadata meta;

		if (core_metadata(m->o.core, &voter, &meta) && meta.slow_sync_ms)
			json_object_set_new(entry, "slow_fsync_ms", json_integer(meta.slow_sync_ms));
		json_array_append_new(list, entry);
	}
	return list;
}

static const char *find_fix(const struct control_node *n)
{
	return lease_problems_fix(get_problems(n), lease_drive_monitor(leases_of(n))->o.leases);
}

static json_t *describe_outage(const struct control_node *n)
{
	const struct lease_problems *p = get_problems(n);

	if (p->outage == LEASE_OUTAGE_NONE)
		return json_null();
	return json_pack("{s:s, s:s, s:s?, s:o}", "reason_code", lease_outage_name(p->outage), "reason",
		lease_outage_text(p->outage), "fix", find_fix(n), "since", shape_mono(n, p->outage_since));
}

struct vacancy {
	const char *name, *code;
	json_t *reason;
	mono_t since;
};

struct vacancies {
	struct vacancy *at;
	size_t count;
};

static void add_vacancy(struct vacancies *list, struct vacancy v)
{
	list->at = xrealloc(list->at, (list->count + 1) * sizeof(v));
	list->at[list->count++] = v;
}

static void vacancies_deinit(struct vacancies *list)
{
	for (size_t i = 0; i < list->count; i++)
		json_decref(list->at[i].reason);
	free(list->at);
}

/* An expired lease that is wanted again is reported with the reason why it is not granted. */
static struct vacancies list_vacancies(const struct control_node *n)
{
	const struct lease_monitor *m = lease_drive_monitor(leases_of(n));
	struct vacancies list = {0};
	const struct lease_vacancy *v;
	const struct lease_holder *h;
	struct leases_view wanted;
	char id[PEER_ID_TEXT_SIZE];

	for (size_t i = 0; (v = lease_problems_vacancy_at(get_problems(n), i)); i++)
		add_vacancy(&list, (struct vacancy){v->name, leases_why_name(v->why),
					   json_string(leases_why_text(v->why)), v->since});
	for (const char *name = "";
		(h = lease_holders_next_orphan(&m->holders, m->o.leases, name, loop_clock(n->loop))); name = h->name)
		if (h->is_reported && !lease_drive_get(leases_of(n), h->name, &wanted) &&
			!node_knows_service(n, h->name))
			add_vacancy(&list, (struct vacancy){h->name, "expired",
						   json_sprintf("it expired on %s, and no other node waits for it",
							   peer_names_label(n, &h->peer, id)),
						   h->seen_at});
	return list;
}

static json_t *serialize_vacancies(const struct control_node *n)
{
	struct vacancies all = list_vacancies(n);
	json_t *list = json_array();

	for (size_t i = 0; i < all.count; i++)
		json_array_append_new(
			list, json_pack("{s:s, s:s, s:O, s:o}", "lease", all.at[i].name, "reason_code", all.at[i].code,
				      "reason", all.at[i].reason, "since", shape_mono(n, all.at[i].since)));
	vacancies_deinit(&all);
	return list;
}

/* The plain leases whose work would end with their holder. */
static json_t *list_without_standby(const struct control_node *n)
{
	json_t *list = json_array();
	struct leases_view v = {0};

	for (char name[LEASE_NAME_SIZE] = ""; lease_drive_after(leases_of(n), name, &v);
		memcpy(name, v.name, sizeof(name))) {
		struct peer_id waiter;

		if (peer_id_is_none(&v.holder) || lease_is_transient(v.name) || node_knows_service(n, v.name))
			continue;
		if (!lease_drive_waiter_at(leases_of(n), v.name, 0, &waiter))
			json_array_append_new(list, json_string(v.name));
	}
	return list;
}

json_t *lease_status_json(const struct control_node *n)
{
	const struct lease_monitor *m;
	struct leases_status s;

	if (!leases_of(n))
		return json_null();
	m = lease_drive_monitor(leases_of(n));
	lease_drive_status(leases_of(n), &s);
	return json_pack("{s:b, s:s, s:s, s:o, s:I, s:o, s:b, s:o, s:o, s:o}", "used", lease_monitor_is_relevant(m),
		"phase", leases_phase_name(s.phase), "phase_text", leases_phase_text(s.phase), "voters", list_voters(m),
		"quorum", (json_int_t)leases_quorum(m->o.leases), "old_node", json_null(), "disk_failed", s.disk_failed,
		"problem", describe_outage(n), "without_holder", serialize_vacancies(n), "without_standby",
		list_without_standby(n));
}

/* This node has more specific problems for itself. */
static void add_unusable_voters(const struct control_node *n, struct view_alerts *alerts)
{
	struct peer_id voter;

	for (size_t i = 0; leases_voter_at(lease_drive_monitor(leases_of(n))->o.leases, i, &voter); i++) {
		char id[PEER_ID_TEXT_SIZE];
		struct core_peer peer;
		struct metadata meta;
		const char *name;

		if (!core_metadata(n->core, &voter, &meta) || !meta.cannot_vote)
			continue;
		if (!core_peer_get(n->core, &voter, loop_now(n->loop), &peer) || peer.is_self || !peer.is_online)
			continue;
		name = core_display_name(n->core, &voter, id);
		view_add_alert(alerts, "voter_unusable", name,
			json_sprintf("%s cannot grant leases: its disk is full or unusable, or it has lost its state",
				name));
	}
}

static void add_alerts(const struct control_node *n, const struct vacancies *vacant, struct view_alerts *alerts)
{
	const struct lease_problems *p = get_problems(n);

	if (p->outage != LEASE_OUTAGE_NONE)
		view_add_alert(alerts, "leases_unavailable", NULL,
			json_sprintf("leases are unavailable on this node: %s", lease_outage_text(p->outage)))
			->since = shape_wall(n, p->outage_since);
	for (enum lease_warning_kind kind = 0; kind < LEASE_WARNING_COUNT; kind++) {
		struct lease_warning w;

		if (leases_find_warning(lease_drive_monitor(leases_of(n))->o.leases, kind, loop_now(n->loop), &w))
			view_add_alert(alerts, w.type, w.name, json_string(w.text))->since = shape_wall(n, w.since);
	}
	add_unusable_voters(n, alerts);
	for (size_t i = 0; i < vacant->count && i <= LEASE_STATUS_VACANCIES_SHOWN; i++) {
		const struct vacancy *v = &vacant->at[i];
		const bool is_named = i < LEASE_STATUS_VACANCIES_SHOWN;
		json_t *text = is_named ? json_sprintf("lease '%s' has no known holder: %s", v->name,
						  json_string_value(v->reason))
					: json_sprintf("further leases without a known holder: %zu", vacant->count - i);

		view_add_alert(alerts, "lease_vacant", is_named ? v->name : NULL, text)->since =
			shape_wall(n, v->since);
	}
}

void lease_status_add(const struct control_node *n, struct node_status *s)
{
	const struct lease_monitor *m = lease_drive_monitor(leases_of(n));
	struct view_lease_status *v = &s->view.leases;
	struct vacancies vacant = list_vacancies(n);
	json_t *alone = list_without_standby(n);
	const size_t first_alert = s->view.alerts.count;
	const char *fix = s->remedies ? find_fix(n) : NULL;
	struct leases_status voters;

	v->is_used = lease_monitor_is_relevant(m);
	v->problem = m->problems.outage == LEASE_OUTAGE_NONE ? NULL : lease_outage_text(m->problems.outage);
	v->vacant = (const char **)xcalloc(vacant.count + 1, sizeof(*v->vacant));
	for (; v->vacant_count < vacant.count; v->vacant_count++)
		v->vacant[v->vacant_count] = view_keep(s->view.json, json_string(vacant.at[v->vacant_count].name));
	if (json_array_size(alone) > 0)
		v->without_standby = view_keep(s->view.json, json_incref(json_array_get(alone, 0)));
	json_decref(alone);
	add_alerts(n, &vacant, &s->view.alerts);
	status_note_alerts(s, first_alert);
	if (fix)
		json_array_append_new(s->remedies, json_sprintf("to restore leases, %s", fix));
	vacancies_deinit(&vacant);
	lease_drive_status(leases_of(n), &voters);
	if (s->core.is_member && v->is_used && voters.phase != LEASES_PHASE_AGREED &&
		voters.phase != LEASES_PHASE_UNAGREED)
		stalls_observe(s->stalls, STALL_VOTERS, "", (int64_t)voters.epoch, loop_now(n->loop));
	if (s->reply)
		json_object_set_new(s->reply, "lease_status", lease_status_json(n));
}

void lease_status_send_event(struct control *c, const struct lease_problem_event *e)
{
	static const char *const actions[] = {[LEASE_OUTAGE_BEGAN] = "unavailable",
		[LEASE_OUTAGE_ENDED] = "available",
		[LEASE_VACANCY_BEGAN] = "vacant",
		[LEASE_VACANCY_ENDED] = "vacancy_ended"};

	if (e->kind == LEASE_WARNING_BEGAN)
		events_send(c, EVENT_ALERT, json_pack("{s:s, s:s, s:n}", "alert", e->code, "text", e->text, "peer_id"));
	else if (events_wanted(c, EVENT_LEASE))
		events_send(c, EVENT_LEASE,
			json_pack("{s:s, s:s, s:n, s:n, s:s?, s:s?}", "lease", e->name, "action", actions[e->kind],
				"token", "peer_id", "reason", e->text, "reason_code", e->code));
}

void lease_status_send_change(struct control *c, const struct holder_change *change)
{
	if (events_wanted(c, EVENT_LEASE))
		events_send(c, EVENT_LEASE,
			json_pack("{s:s, s:s, s:I, s:o, s:n, s:o, s:s, s:I}", "lease", change->name, "action",
				change->kind == HOLDER_CHANGE_MOVED ? "moved" : "no_holder", "token",
				(json_int_t)change->token, "peer_id", shape_peer(&change->to), "reason", "from",
				shape_peer(&change->from), "cause", change->was_released ? "released" : "expired",
				"gap_ms", (json_int_t)change->gap_ms));
}

const struct lease_holder *lease_status_find_orphan(const struct control_node *n, const char *name)
{
	const struct lease_monitor *m = lease_drive_monitor(leases_of(n));

	if (node_knows_service(n, name))
		return NULL;
	return lease_holders_find_orphan(&m->holders, m->o.leases, name, loop_clock(n->loop));
}

bool lease_status_after(const struct control_node *n, const char *name, struct leases_view *ret)
{
	const struct lease_monitor *m = lease_drive_monitor(leases_of(n));
	bool is_found = lease_drive_after(leases_of(n), name, ret);
	const struct lease_holder *orphan;

	/* The clock is read later here, so a lease that expires in between is not missed. */
	while ((orphan = lease_holders_next_orphan(&m->holders, m->o.leases, name, loop_clock(n->loop))) &&
		node_knows_service(n, orphan->name))
		name = orphan->name;
	if (!orphan || (is_found && strcmp(ret->name, orphan->name) <= 0))
		return is_found;
	(void)lease_drive_get(leases_of(n), orphan->name, ret);
	return true;
}
