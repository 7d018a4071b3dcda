/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/api/cluster/node_status.h"

#include <stdlib.h>

#include "daemon/api/cluster/entry_facts.h"
#include "daemon/api/cluster/description_status.h"
#include "daemon/api/cluster/forecast_cache.h"
#include "daemon/api/cluster/network_status.h"
#include "daemon/api/cluster/stall_status.h"
#include "daemon/api/cluster/trust_status.h"
#include "daemon/cluster/admins.h"
#include "daemon/control/around.h"
#include "daemon/control/facts.h"
#include "daemon/control/shape.h"
#include "daemon/sys/metrics.h"
#include "daemon/sys/metrics_named.h"
#include "proto/base/mem.h"
#include "proto/base/rfc3339.h"
#include "proto/cluster/clocks.h"
#include "proto/cluster/inspect.h"
#include "proto/cluster/trust.h"
#include "proto/diagnose/verdict.h"
#include "proto/p2pos/versions.h"

#define CLOCK_SHOWN_SEC 300 /* every restart causes a shorter delay */

#define OBSTACLES_NAMED_MAX 8 /* members that would not start again; further ones show it only themselves */
#define TOO_OLD_NAMED_MAX   8 /* members of an unsupported release; further ones appear as these are upgraded */

static void add_member(struct view_status *v, const struct view_member *m)
{
	v->members.at = xrealloc(v->members.at, (v->members.count + 1) * sizeof(*m));
	v->members.at[v->members.count++] = *m;
}

static bool is_absent_voter(const struct server_facts *server)
{
	return server->votes[ELECTORATE_MEMBERS] && (!server->is_online || server->is_restarting);
}

static void collect_members(struct node_status *s)
{
	const struct snapshot *list = s->core.snapshot;
	struct view_status *v = &s->view;

	for (size_t i = 0; list && list->odd_count > 0 && i < list->member_count; i++)
		if (peer_id_is_none(&list->members[i].peer))
			add_member(v,
				&(struct view_member){.peer_id = view_keep(v->json, shape_text(list->members[i].text)),
					.is_offline = true});
	for (size_t i = 0; i < s->facts.server_count; i++) {
		const struct server_facts *x = &s->facts.servers[i];

		if (peer_id_is_none(&x->peer) || !(x->is_self || is_absent_voter(x)))
			continue;
		add_member(v, &(struct view_member){.peer_id = view_keep(v->json, shape_peer(&x->peer)),
				      .name = x->name,
				      .is_self = x->is_self,
				      .is_online = x->is_online,
				      .is_offline = !x->is_online,
				      .is_drained = x->is_drained,
				      .is_restarting = x->is_restarting,
				      .is_non_voting = !x->votes[ELECTORATE_MEMBERS]});
	}
}

static void collect_node(struct node_status *s)
{
	static const enum view_node_state states[] = {[CORE_UNCONFIGURED] = VIEW_NODE_UNCONFIGURED,
		[CORE_DEGRADED] = VIEW_NODE_DEGRADED,
		[CORE_HEALTHY] = VIEW_NODE_HEALTHY};
	struct view_status *v = &s->view;

	v->peer_id = view_keep(v->json, shape_peer(&s->core.self));
	v->state = states[s->core.state];
	v->is_drained = s->facts.is_drained;
	v->is_outdated = view_is_same(s->core.reason, "membership_outdated");
	v->member_count = (int64_t)s->core.members;
	v->online_count = (int64_t)s->core.online;
	v->quorum = (int64_t)s->core.needed;
	v->voter_count = (int64_t)s->core.voters;
	v->online_voter_count = (int64_t)s->core.voters_online;
	collect_members(s);
}

/* This is only a note, because a node that was off cannot tell that from a wrong clock. */
static void add_clock_alert(const struct control_node *n, struct node_status *s)
{
	static const char *const causes[] = {[CLOCK_AHEAD] = "has moved forward since it was last trusted",
		[CLOCK_BEHIND] = "has moved back since it was last trusted",
		[CLOCK_OUTVOTED] = "differs from most members' clocks"};
	const struct clock_range r = core_assess_clock(n->core, loop_wall(n->loop), loop_now(n->loop));
	char earliest[RFC3339_SIZE];
	json_t *text;

	if (r.latest.sec - r.earliest.sec < CLOCK_SHOWN_SEC)
		return;
	text = json_sprintf("this node's clock %s, so deletions and expiries that are due after %s wait",
		causes[r.state], rfc3339_text((wall_t){r.earliest.sec, 0}, earliest));
	status_add_alert(s, "clock_skew", NULL, text)->is_informational = true;
}

/* One alert names the proof that expires first. */
static void add_admin_alert(const struct control_node *n, struct node_status *s)
{
	struct admin_summary a, first = {0};
	char id[PEER_ID_TEXT_SIZE], at[RFC3339_SIZE];
	size_t count = 0;

	for (size_t i = 0; admin_drive_next_expiring(n->admins, &i, &a); count++)
		if (count == 0 || wall_cmp(a.valid_to, first.valid_to) < 0)
			first = a;
	if (count > 0)
		status_add_alert(s, "admin_proof_ends", NULL,
			json_sprintf("the proof of admin %s expires at %s%s", peer_id_text(&first.admin, id),
				rfc3339_text(first.valid_to, at), count > 1 ? ", and others expire soon" : ""));
}

/* The facts have the voters, and the other members on which a service or a path depends. */
static void add_self_checks(const struct control_node *n, struct node_status *s)
{
	size_t named = 0;

	if (n->self_check)
		self_check_add_alerts(n->self_check, &s->view.alerts);
	for (size_t i = 0; i < s->facts.server_count && named < OBSTACLES_NAMED_MAX; i++) {
		const struct server_facts *x = &s->facts.servers[i];
		char id[PEER_ID_TEXT_SIZE];
		struct metadata meta;

		if (x->is_self || !x->is_online || x->is_outsider)
			continue;
		if (!core_metadata(n->core, &x->peer, &meta) || meta.start_obstacle == START_POSSIBLE)
			continue;
		self_check_add_member_alert(
			core_display_name(n->core, &x->peer, id), meta.start_obstacle, &s->view.alerts);
		named++;
	}
}

static void add_too_old_members(const struct control_node *n, struct node_status *s)
{
	const wall_t wall = loop_wall(n->loop);
	const mono_t now = loop_now(n->loop);
	struct core_member m;

	for (size_t i = 0, named = 0;
		named < TOO_OLD_NAMED_MAX && core_next_member(n->core, &i, CORE_PICK_DESCRIBED, wall, now, &m);) {
		char id[PEER_ID_TEXT_SIZE];
		const char *name;

		if (!core_is_too_old(n->core, &m.peer))
			continue;
		name = core_display_name(n->core, &m.peer, id);
		view_add_alert(&s->view.alerts, "member_too_old", name,
			json_sprintf(
				"%s runs a release before " OLDEST_MEMBER_VERSION ", which is not supported", name));
		named++;
	}
}

/* What members say of the invitation with which this node requests to join. */
static void explain_invitation(const struct control_node *n, struct node_status *s)
{
	struct invite_own own;
	char peer[PEER_ID_TEXT_SIZE];
	json_t *text;

	invite_drive_poll_own(n->invites, &own);
	if (!own.id[0])
		return;
	if (own.verdict == INVITES_VERDICT_COUNT)
		text = json_sprintf(
			"this node requests to join with invitation %s, which no member has seen yet", own.id);
	else
		text = json_sprintf("this node requests to join with invitation %s, and %s replied: %s", own.id,
			peer_id_text(&own.by, peer), invites_verdict_text(own.verdict));
	status_add_remark(s, text);
}

static void collect_status(struct control *c, struct node_status *s)
{
	const struct control_node *n = c->node;
	struct around around;

	s->facts = facts_collect_services(n);
	s->view.json = json_array();
	core_view(n->core, loop_wall(n->loop), loop_now(n->loop), &s->core);
	collect_node(s);
	alerts_list(&c->alerts, &s->core, loop_wall(n->loop), &s->view.alerts, s->notes);
	around_look(c, &around);
	s->findings = around_add_alerts(c, &s->core, &around, &s->view.alerts);
	if (s->notes)
		explain_invitation(n, s);
	add_clock_alert(n, s);
	add_admin_alert(n, s);
	add_self_checks(n, s);
	add_too_old_members(n, s);
	entry_facts_add_alerts(c, &s->view.alerts);
	network_status_add(n, s);
	stall_status_observe(c, s);
	features_call(n, status, s);
	stalls_end_round(s->stalls, loop_now(n->loop), &s->view.alerts);
	description_status_add(n, s);
	trust_status_add(n, s);
	s->view.forecast = forecast_cache_get(c, &s->facts);

	s->tolerance = verdict_tolerance_read(&s->view);
	s->problems = (struct problem_scan){
		.status = &s->view, .services = &s->services, .tolerance = &s->tolerance, .findings = s->findings};
	problem_scan_run(&s->problems);
}

void node_status_collect(struct control *c, json_t *reply, struct node_status *ret)
{
	*ret = (struct node_status){.reply = reply};
	collect_status(c, ret);
}

void node_status_explain(struct control *c, struct node_status *ret)
{
	*ret = (struct node_status){.notes = json_array(), .remarks = json_array(), .remedies = json_array()};
	collect_status(c, ret);
}

void node_status_deinit(struct node_status *s)
{
	json_decref(s->notes);
	json_decref(s->remarks);
	json_decref(s->remedies);
	problem_scan_deinit(&s->problems);
	json_decref(s->tolerance.text);
	free(s->findings);
	view_services_deinit(&s->services);
	view_status_deinit(&s->view);
	node_facts_deinit(&s->facts);
}

static void measure_problem(const struct problem_entry *e)
{
	const struct problem *row = problem_get(e->id);
	const char *level = problem_level_name(e->level);

	metric_named_count(NAMED_PROBLEMS, row->code, (struct named_labels){.level = level});
	if (e->is_actionable)
		metric_named_count(NAMED_ACTIONABLE, row->code,
			(struct named_labels){level, row->is_local ? "server" : "cluster", e->subject});
}

void node_status_measure(struct control *c)
{
	const struct problem_entry *verdict;
	struct node_status s;

	node_status_collect(c, NULL, &s);
	for (size_t i = 0; i < s.view.alerts.count; i++)
		metric_named_count(NAMED_ALERTS, s.view.alerts.at[i].type, (struct named_labels){0});
	for (size_t i = 0; i < s.problems.count; i++)
		measure_problem(&s.problems.at[i]);
	verdict = verdict_find_problem(&s.problems);
	metric_named(NAMED_VERDICT, "ok", !verdict);
	metric_named(NAMED_VERDICT, "warning", verdict && verdict->level == PROBLEM_LEVEL_WARNING);
	metric_named(NAMED_VERDICT, "critical", verdict && verdict->level == PROBLEM_LEVEL_CRITICAL);
	metric_set(M_STATUS_TIME, (double)loop_wall(c->loop).sec);
	metric_set(M_TOLERATED_FAILURES, (double)s.tolerance.count);
	node_status_deinit(&s);
}
