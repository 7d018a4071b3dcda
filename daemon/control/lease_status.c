/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/control/lease_status.h"

#include "daemon/control/events.h"
#include "daemon/control/shape.h"

static const struct lease_problems *get_problems(const struct control_node *n)
{
	return &lease_drive_monitor(n->leases)->problems;
}

static json_t *list_voters(const struct lease_monitor *m)
{
	json_t *list = json_array();
	struct peer_id voter;
	bool is_online;

	for (size_t i = 0; lease_monitor_voter_at(m, i, &voter, &is_online); i++)
		json_array_append_new(list, json_pack("{s:o, s:b}", "peer_id", shape_peer(&voter), "online", is_online));
	return list;
}

static json_t *describe_outage(const struct control_node *n)
{
	const struct lease_problems *p = get_problems(n);

	if (p->outage == LEASE_OUTAGE_NONE)
		return json_null();
	return json_pack("{s:s, s:s, s:s?, s:o}", "reason_code", lease_outage_name(p->outage), "reason",
		lease_outage_text(p->outage), "fix", lease_outage_fix(p->outage), "since",
		shape_mono(n, p->outage_since));
}

static json_t *list_vacancies(const struct control_node *n)
{
	json_t *list = json_array();
	const struct lease_vacancy *v;

	for (size_t i = 0; (v = lease_problems_vacancy_at(get_problems(n), i)); i++)
		json_array_append_new(list,
			json_pack("{s:s, s:s, s:s, s:o}", "lease", v->name, "reason_code", leases_why_name(v->why),
				"reason", leases_why_text(v->why), "since", shape_mono(n, v->since)));
	return list;
}

json_t *lease_status_json(const struct control_node *n)
{
	const struct lease_monitor *m;
	struct leases_status s;

	if (!n->leases)
		return json_null();
	m = lease_drive_monitor(n->leases);
	lease_drive_status(n->leases, &s);
	return json_pack("{s:b, s:s, s:s, s:o, s:I, s:o, s:b, s:o, s:o}", "used", leases_were_used(m->o.leases), "phase",
		leases_phase_name(s.phase), "phase_text", leases_phase_text(s.phase), "voters", list_voters(m), "quorum",
		(json_int_t)leases_quorum(m->o.leases), "old_node", shape_peer(&s.old_node), "disk_failed",
		s.disk_failed, "problem", describe_outage(n), "without_holder", list_vacancies(n));
}

static void add_alert(const struct control_node *n, json_t *alerts, const char *type, json_t *take_text, mono_t since)
{
	json_array_append_new(alerts,
		json_pack("{s:s, s:o, s:o}", "type", type, "text", take_text, "since", shape_mono(n, since)));
}

void lease_status_add_alerts(const struct control_node *n, json_t *alerts)
{
	const struct lease_problems *p;
	const struct lease_vacancy *v;

	if (!n->leases)
		return;
	p = get_problems(n);
	if (p->outage != LEASE_OUTAGE_NONE)
		add_alert(n, alerts, "leases_unavailable",
			json_sprintf("leases are unavailable on this node: %s", lease_outage_text(p->outage)),
			p->outage_since);
	for (size_t i = 0; i < LEASE_STATUS_VACANCIES_SHOWN && (v = lease_problems_vacancy_at(p, i)); i++)
		add_alert(n, alerts, "lease_vacant",
			json_sprintf("lease '%s' has no known holder: %s", v->name, leases_why_text(v->why)), v->since);
	v = lease_problems_vacancy_at(p, LEASE_STATUS_VACANCIES_SHOWN);
	if (v)
		add_alert(n, alerts, "lease_vacant",
			json_sprintf("further leases without a known holder: %zu",
				lease_problems_count_vacancies(p) - LEASE_STATUS_VACANCIES_SHOWN),
			v->since);
}

void lease_status_explain(const struct control_node *n, json_t *result)
{
	const char *fix = n->leases ? lease_outage_fix(get_problems(n)->outage) : NULL;
	json_t *alerts = json_array(), *alert;
	size_t i;

	lease_status_add_alerts(n, alerts);
	json_array_foreach(alerts, i, alert)
		json_array_append(json_object_get(result, "notes"), json_object_get(alert, "text"));
	json_decref(alerts);
	if (!fix)
		return;
	json_array_append_new(json_object_get(result, "remedies"), json_sprintf("to restore leases, %s", fix));
	json_array_append_new(json_object_get(result, "lines"), json_sprintf("to restore leases, %s", fix));
}

struct answer *lease_status_refuse_old_node(struct call *c, const char *feature)
{
	const struct control_node *n = call_node(c);
	char peer[PEER_ID_TEXT_SIZE];
	struct leases_status s;
	const char *name;

	lease_drive_status(n->leases, &s);
	if (s.phase != LEASES_PHASE_LEGACY || peer_id_is_none(&s.old_node))
		return NULL;
	name = core_name(n->core, &s.old_node);
	return call_fail_with(c, RPC_ERR_UNSUPPORTED, json_pack("{s:o}", "old_node", shape_peer(&s.old_node)),
		"list the leases: p2posctl lease list", "%s needs a newer p2posd on every member; upgrade %s", feature,
		name ? name : peer_id_text(&s.old_node, peer));
}

void lease_status_send_event(struct control *c, const struct lease_problem_event *e)
{
	static const char *const actions[] = {[LEASE_OUTAGE_BEGAN] = "unavailable",
		[LEASE_OUTAGE_ENDED] = "available",
		[LEASE_VACANCY_BEGAN] = "vacant",
		[LEASE_VACANCY_ENDED] = "vacancy_ended"};

	if (events_wanted(c, EVENT_LEASE))
		events_send(c, EVENT_LEASE,
			json_pack("{s:s, s:s, s:n, s:n, s:s?, s:s?}", "lease", e->name, "action", actions[e->kind],
				"token", "peer_id", "reason", e->text, "reason_code", e->code));
}
