/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/problem_scan.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/diagnose/findings.h"
#include "proto/diagnose/remedy.h"

#define OFFLINE_VOTERS_MAX 16 /* further ones show only in the list of members */

/* ---- the list ---- */

static unsigned rank_entry(const struct problem_entry *e)
{
	return e->level == PROBLEM_LEVEL_NOTE ? PROBLEM_COUNT + e->id : e->id;
}

/* Without a text, the entry gets that of its row. The result is valid until the next entry is added. */
static struct problem_entry *insert_entry(struct problem_scan *scan, struct problem_entry e)
{
	const struct problem *row = problem_get(e.id);
	size_t i = scan->count++;

	e.has_details = e.text != NULL;
	if (!e.text && row->one && e.subject)
		e.text = json_sprintf("%s %s %s", problem_get_noun(e.id), e.subject, row->one);
	if (!e.text)
		e.text = json_string(row->summary ? row->summary : row->code);
	scan->at = xrealloc(scan->at, scan->count * sizeof(*scan->at));
	for (; i > 0 && rank_entry(&scan->at[i - 1]) > rank_entry(&e); i--)
		scan->at[i] = scan->at[i - 1];
	scan->at[i] = e;
	return &scan->at[i];
}

static struct problem_entry *add_with_text(
	struct problem_scan *scan, enum problem_id id, const char *subject, json_t *take_text)
{
	return insert_entry(
		scan, (struct problem_entry){
			      .id = id, .level = problem_get(id)->level, .subject = subject, .text = take_text});
}

static struct problem_entry *add_problem(struct problem_scan *scan, enum problem_id id, const char *subject)
{
	return add_with_text(scan, id, subject, NULL);
}

static struct problem_entry *add_note(
	struct problem_scan *scan, enum problem_id id, const char *subject, const char *text)
{
	return insert_entry(
		scan, (struct problem_entry){
			      .id = id, .level = PROBLEM_LEVEL_NOTE, .subject = subject, .text = json_string(text)});
}

static struct problem_entry *find_entry(const struct problem_scan *scan, enum problem_id id, const char *subject)
{
	for (size_t i = 0; i < scan->count; i++)
		if (scan->at[i].id == id &&
			(scan->at[i].subject == subject || view_is_same(scan->at[i].subject, subject)))
			return &scan->at[i];
	return NULL;
}

static size_t count_serious(const struct problem_scan *scan)
{
	size_t count = scan->count;

	while (count > 0 && scan->at[count - 1].level == PROBLEM_LEVEL_NOTE)
		count--;
	return count;
}

size_t problem_scan_count(const struct problem_scan *scan, enum problem_id id)
{
	size_t count = 0;

	for (size_t i = 0; i < scan->count; i++)
		count += scan->at[i].id == id && scan->at[i].level != PROBLEM_LEVEL_NOTE;
	return count;
}

const struct problem_entry *problem_scan_find(const struct problem_scan *scan, enum problem_id id)
{
	for (size_t i = 0; i < scan->count; i++)
		if (scan->at[i].id == id && scan->at[i].level != PROBLEM_LEVEL_NOTE)
			return &scan->at[i];
	return NULL;
}

/* ---- services ---- */

static bool has_detail(const struct view_service *service, const char *key)
{
	view_each_candidate (service, c)
		if (c->state != REPORT_STOPPED && view_find_detail(c, key))
			return true;
	return false;
}

static bool has_drained_standby(const struct view_service *service)
{
	view_each_candidate (service, c)
		if (c->is_drained && !c->is_holder)
			return true;
	return false;
}

static bool has_stuck_candidate(const struct view_service *service)
{
	view_each_candidate (service, c)
		if (c->is_stuck)
			return true;
	return false;
}

static bool has_hook(const struct view_service *service, enum report_hook hook)
{
	view_each_candidate (service, c)
		if (report_read_hook(c->details, c->state) == hook)
			return true;
	return false;
}

/* It is known at once, while an outage begins only after the time of a failover. */
static bool misses_virtual_ip(const struct view_service *s)
{
	struct pg_status copy;

	if (s->state != REGISTRY_STATE_RUNNING || !s->holder)
		return false;
	return pg_status_decode(view_find_detail(s->holder, PG_STATUS_KEY), &copy) && copy.misses_virtual_ip;
}

static void read_copies(struct problem_scan *scan, const struct view_service *s)
{
	bool is_blocked = false, has_problem = false, is_drained = true;

	view_each_candidate (s, c) {
		if (c->copy.problem_count == 0)
			continue;
		has_problem = true;
		is_blocked |= c->state == REPORT_RUNNING && c->copy.has_problem[PG_PROBLEM_COMMITS_BLOCKED];
		is_drained &= c->is_drained;
	}
	if (is_blocked)
		add_problem(scan, PROBLEM_COMMITS_BLOCKED, s->name);
	else if (has_problem)
		add_problem(scan, PROBLEM_COPY_PROBLEM, s->name)->is_explained = is_drained;
}

/* It is only a note, because the loss is in the past and nothing can repair it. */
static void read_loss(struct problem_scan *scan, const struct view_service *s, const struct view_candidate *c)
{
	struct pg_status copy;
	json_t *text;

	if (!pg_status_decode(view_find_detail(c, PG_STATUS_KEY), &copy) || copy.loss.time_ms == 0)
		return;
	if (c->state == REPORT_STOPPED) /* its report would never end */
		return;
	text = pg_loss_explain(&copy.loss);
	add_with_text(scan, PROBLEM_COMMITS_DISCARDED, s->name,
		json_sprintf("service %s: %s %s", s->name, view_name_candidate(c), json_string_value(text)));
	json_decref(text);
}

/* An offline server is a problem of the member, and a backoff ends by itself. */
static bool is_broken(const struct view_candidate *c)
{
	if (!c->is_online || c->is_holder)
		return false;
	if (c->is_drained || c->is_ready_but_drained || c->is_ready_but_stopped || c->is_never_promoted)
		return false;
	return c->state == REPORT_STOPPED || c->state == REPORT_NOT_READY;
}

static void read_candidates(struct problem_scan *scan, const struct view_service *s)
{
	view_each_candidate (s, c) {
		const char *reason = c->state == REPORT_STOPPED ? "its supervisor is not running" : c->reason;
		struct problem_entry *e;

		if (!is_broken(c))
			continue;
		e = add_with_text(scan, PROBLEM_CANDIDATE_BROKEN, s->name,
			json_sprintf("service %s cannot fail over to %s: %s", s->name, view_name_candidate(c),
				reason ? reason : "it is not ready"));
		e->is_explained = s->standby_count == 0 || s->is_paused || c->copy.problem_count > 0;
		return;
	}
}

static const char *explain_last_choice(const struct view_candidate *c, const char **ret_detail)
{
	if (c->failed_start_reason) {
		*ret_detail = c->failed_start_reason;
		return "its last start failed: ";
	}
	*ret_detail = c->unreachable ? c->unreachable : c->restart_error;
	return "";
}

/* Each problem names the first candidate that has it. */
static void read_evidence(struct problem_scan *scan, const struct view_service *s, const struct view_candidate *c)
{
	const char *name = view_name_candidate(c), *detail = c->restart_error ? c->restart_error : c->warning;

	if (c->state == REPORT_STOPPED)
		return;
	if (c->is_last_choice && c->state != REPORT_NOT_READY && !c->is_holder &&
		!find_entry(scan, PROBLEM_LAST_CHOICE, s->name)) {
		const char *lead = explain_last_choice(c, &detail);

		add_with_text(scan, PROBLEM_LAST_CHOICE, s->name,
			json_sprintf("%s is the last choice for service %s: %s%s", name, s->name, lead,
				detail ? detail : "see its log"));
		return;
	}
	if (c->unreachable && c->is_holder)
		add_with_text(scan, PROBLEM_SERVICE_UNREACHABLE, s->name,
			json_sprintf("service %s runs on %s, but %s", s->name, name, c->unreachable));
	if (detail && !find_entry(scan, PROBLEM_PRECONDITION_UNMET, s->name))
		add_with_text(scan, PROBLEM_PRECONDITION_UNMET, s->name,
			json_sprintf("service %s %s on %s: %s", s->name,
				c->restart_error ? "would not run after a restart" : "needs attention", name, detail));
}

static void read_service(struct problem_scan *scan, const struct view_service *s)
{
	const size_t before = count_serious(scan);

	if (s->is_stopped && s->level == REGISTRY_LEVEL_WARNING) {
		add_problem(scan, PROBLEM_SERVICE_STOPPED, s->name);
		return;
	}
	if (s->outage.is_down)
		add_problem(scan, PROBLEM_SERVICE_DOWN, s->name);
	if (s->candidate_count == 0) {
		add_problem(scan, PROBLEM_NO_CANDIDATE, s->name);
		return;
	}
	/* A missing holder is only a warning on a node that has just started, and has not heard from it yet. */
	if (s->state == REGISTRY_STATE_NO_HOLDER)
		add_problem(
			scan, s->level == REGISTRY_LEVEL_WARNING ? PROBLEM_HOLDER_UNKNOWN : PROBLEM_NO_HOLDER, s->name);
	if (s->state == REGISTRY_STATE_FAILING || misses_virtual_ip(s))
		add_problem(scan, PROBLEM_SERVICE_FAILING, s->name);
	if (s->state == REGISTRY_STATE_RUNNING && s->holder && !s->holder->is_online)
		add_problem(scan, PROBLEM_HOLDER_UNREACHABLE, s->name);
	if (has_stuck_candidate(s))
		add_problem(scan, PROBLEM_SERVICE_STUCK, s->name);
	if (s->is_without_quorum)
		add_problem(scan, PROBLEM_WITHOUT_QUORUM, s->name);
	if (s->state == REGISTRY_STATE_STARTING)
		add_problem(scan, PROBLEM_SERVICE_STARTING, s->name)->is_explained = s->outage.is_down;
	if (has_detail(s, REPORT_TIEBREAKER_SILENT_KEY))
		add_problem(scan, PROBLEM_TIEBREAKER_SILENT, s->name);
	if (has_detail(s, REPORT_UNFENCED_KEY))
		add_problem(scan, PROBLEM_SERVICE_UNFENCED, s->name);
	if (s->standby_count == 0)
		add_problem(scan, PROBLEM_NO_STANDBY, s->name)->is_explained = has_drained_standby(s);
	if (s->is_paused)
		add_problem(scan, PROBLEM_SERVICE_PAUSED, s->name);
	if (s->definitions_differ)
		add_problem(scan, PROBLEM_DEFINITIONS_DIFFER, s->name);
	if (has_hook(s, REPORT_HOOK_FAILED))
		add_problem(scan, PROBLEM_HOOK_FAILED, s->name);
	if (has_hook(s, REPORT_HOOK_PENDING))
		add_problem(scan, PROBLEM_HOOK_PENDING, s->name);
	read_copies(scan, s);
	read_candidates(scan, s);
	view_each_candidate (s, c) {
		read_evidence(scan, s, c);
		read_loss(scan, s, c);
	}
	if (s->level != REGISTRY_LEVEL_OK && count_serious(scan) == before)
		add_with_text(scan, PROBLEM_SERVICE_DEGRADED, s->name,
			s->reason ? json_sprintf("service %s needs attention: %s", s->name, s->reason) : NULL);
}

/* ---- the node ---- */

/* As in a pair with a tiebreaker: only drained voters are missing, and every service runs without them. */
static bool is_quorum_loss_planned(const struct problem_scan *scan)
{
	const struct view_status *s = scan->status;
	int64_t drained = 0;

	if (s->is_drained)
		return true;
	for (const struct view_member *m = s->members.at; m < s->members.at + s->members.count; m++)
		drained += m->is_offline && !m->is_non_voting && m->is_drained;
	if (drained == 0 || s->online_voter_count + drained < s->voter_count)
		return false;
	for (size_t i = 0; i < scan->services->count; i++)
		if (!scan->services->at[i].is_stopped && !scan->services->at[i].is_without_quorum)
			return false;
	return true;
}

static void read_node(struct problem_scan *scan)
{
	const struct view_status *s = scan->status;
	size_t offline = 0;
	json_t *text = NULL;

	switch (s->state) {
	case VIEW_NODE_HEALTHY: break;
	case VIEW_NODE_DEGRADED:
		/* A restored node is degraded although a quorum is online, which may grant it a lease. */
		if (s->online_voter_count >= s->quorum)
			text = json_string("this server does not vote");
		add_with_text(scan, PROBLEM_NO_QUORUM, NULL, text)->is_explained = is_quorum_loss_planned(scan);
		break;
	case VIEW_NODE_UNCONFIGURED: add_problem(scan, PROBLEM_UNCONFIGURED, NULL); return;
	}
	for (const struct view_member *m = s->members.at; m < s->members.at + s->members.count; m++)
		if (m->is_offline && !m->is_non_voting && !m->is_drained && offline++ < OFFLINE_VOTERS_MAX)
			add_problem(scan, PROBLEM_MEMBER_OFFLINE, m->name ? m->name : m->peer_id);
}

static void read_leases(struct problem_scan *scan)
{
	const struct view_lease_status *leases = &scan->status->leases;

	if (!leases->is_used)
		return;
	if (leases->problem)
		add_problem(scan, PROBLEM_LEASES_UNAVAILABLE, NULL);
	for (size_t i = 0; i < leases->vacant_count; i++)
		if (!view_find_service(scan->services, leases->vacant[i]))
			add_problem(scan, PROBLEM_LEASE_VACANT, leases->vacant[i])->is_explained =
				leases->problem != NULL;
}

static bool lacks_voter(const struct view_members *members)
{
	for (const struct view_member *m = members->at; m < members->at + members->count; m++)
		if (!m->is_non_voting && (!m->is_online || m->is_restarting))
			return true;
	return false;
}

/* Is a server indispensable because of maintenance, or of something that is reported already? */
static bool is_risk_explained(const struct problem_scan *scan, const char *service)
{
	const struct view_service *s = view_find_service(scan->services, service);

	if (!s) /* the quorum depends on it */
		return lacks_voter(&scan->status->members) || scan->status->failed_network_count > 0;
	if (s->level != REGISTRY_LEVEL_OK)
		return true;
	view_each_candidate (s, c)
		if (!c->is_online || c->is_drained || is_broken(c))
			return true;
	return false;
}

static bool are_risks_explained(const struct problem_scan *scan, bool has_cause)
{
	const struct view_forecast *f = &scan->status->forecast;

	for (size_t i = 0; i < f->risk_count; i++)
		if (!is_risk_explained(scan, f->risks[i].service))
			return false;
	return f->risk_count > 0 || has_cause;
}

/* The list is free of problems only if there is evidence that the cluster serves, and will do so after a failure. */
static void read_tolerance(struct problem_scan *scan)
{
	const struct verdict_tolerance *t = scan->tolerance;
	const struct view_status *s = scan->status;
	const char *noun = s->voter_count < s->member_count ? "voter" : "server";
	const bool has_cause = count_serious(scan) > 0;
	struct problem_entry *e;

	if (s->state != VIEW_NODE_HEALTHY)
		return;
	if (t->serves && t->count > 0)
		return;
	if (!t->has_quorum_to_spare)
		e = add_with_text(scan, PROBLEM_NO_TOLERANCE, NULL, json_sprintf("no %s may fail", noun));
	else if (t->is_unknown)
		e = add_problem(scan, PROBLEM_TOLERANCE_UNKNOWN, NULL);
	else if (!t->serves && !has_cause)
		e = add_problem(scan, PROBLEM_SERVICE_UNCONFIRMED, NULL);
	else
		e = add_with_text(scan, PROBLEM_NO_TOLERANCE, NULL, json_string("not every server may fail"));
	/* A cluster without a spare voter is either built that way, or has reported a lost member. */
	e->is_explained = !t->has_quorum_to_spare || are_risks_explained(scan, has_cause);
}

/* ---- alerts and findings ---- */

/* Other fields of the status list these completely. Their alerts are limited in number, and add only the details. */
static bool has_own_field(enum problem_id id)
{
	return id == PROBLEM_LEASES_UNAVAILABLE || id == PROBLEM_LEASE_VACANT || id == PROBLEM_JOB_FAILED ||
	       id == PROBLEM_NETWORK_DOWN;
}

static void read_alert(struct problem_scan *scan, const struct view_alert *a)
{
	const enum problem_id id = problem_parse(a->type);
	const char *text = json_string_value(a->text);
	struct problem_entry *known = has_own_field(id) ? find_entry(scan, id, a->subject) : NULL;

	if (known)
		json_string_set(known->text, text);
	else if (has_own_field(id) || a->is_informational)
		add_note(scan, id, a->subject, text);
	else
		add_with_text(scan, id, a->subject, json_string(text));
}

/* A finding that needs an operator also has an alert, or has a consequence that is listed. */
static void read_finding(struct problem_scan *scan, const struct finding *f)
{
	const enum problem_id id = problem_parse(f->cause);
	struct problem_entry *e = find_entry(scan, id, NULL);

	if (!e || e->remedy)
		e = add_note(scan, id, NULL, f->text);
	if (f->remedy[0])
		e->remedy = f->remedy;
	if (f == scan->findings->list)
		e->is_cause = strcmp(json_string_value(e->text), f->text) == 0;
}

/* ---- what needs action ---- */

/* An offline voter needs an operator, although it does not change the verdict while the cluster can spare it. */
static bool is_serious(const struct problem_entry *e)
{
	return e->level != PROBLEM_LEVEL_NOTE || e->id == PROBLEM_MEMBER_OFFLINE;
}

static bool is_of_service(const struct problem_entry *e)
{
	return e->subject && problem_get(e->id)->one && !problem_get(e->id)->noun;
}

const struct problem_entry *problem_scan_find_of_service(const struct problem_scan *scan, const char *name)
{
	for (const struct problem_entry *e = scan->at; e < scan->at + scan->count; e++)
		if (is_serious(e) && is_of_service(e) && view_is_same(e->subject, name))
			return e;
	return NULL;
}

static bool is_caused(const struct problem_scan *scan, const struct problem_entry *e)
{
	for (const struct problem_entry *x = scan->at; x < scan->at + scan->count; x++) {
		if (!is_serious(x) || !problem_causes(x->id, e->id))
			continue;
		if (!is_of_service(x) || !is_of_service(e) || view_is_same(x->subject, e->subject))
			return true;
	}
	return false;
}

/* A non-voting member may sleep, and would repeat what the voters have reported when it wakes. */
static bool speaks_for_cluster(const struct view_status *s)
{
	const struct view_member *self = view_find_member(&s->members, s->peer_id);

	return s->state == VIEW_NODE_HEALTHY && !(self && self->is_non_voting);
}

static void decide_actions(struct problem_scan *scan)
{
	const bool speaks = speaks_for_cluster(scan->status), is_member = scan->status->state != VIEW_NODE_UNCONFIGURED;

	for (size_t i = 0; i < scan->count; i++) {
		struct problem_entry *e = &scan->at[i];
		const struct problem *row = problem_get(e->id);

		if (!is_serious(e) || row->is_intended || e->is_explained || is_caused(scan, e))
			continue;
		e->is_actionable = speaks || row->is_local || row->is_first_hand;
		e->notifies = problem_get_wait_min(e->id) > 0 && (row->is_local ? is_member : speaks);
	}
}

void problem_scan_run(struct problem_scan *scan)
{
	const struct view_status *s = scan->status;

	read_node(scan);
	read_leases(scan);
	for (size_t i = 0; i < scan->services->count; i++)
		read_service(scan, &scan->services->at[i]);
	for (size_t i = 0; i < s->failed_network_count; i++)
		add_problem(scan, PROBLEM_NETWORK_DOWN, s->failed_networks[i]);
	read_tolerance(scan); /* after all that can be its cause */
	for (size_t i = 0; i < s->failed_job_count; i++)
		add_problem(scan, PROBLEM_JOB_FAILED, s->failed_jobs[i]);
	for (size_t i = 0; i < s->alerts.count; i++)
		read_alert(scan, &s->alerts.at[i]);
	for (size_t i = 0; scan->findings && i < scan->findings->count; i++)
		read_finding(scan, &scan->findings->list[i]);
	decide_actions(scan);
}

void problem_scan_deinit(struct problem_scan *scan)
{
	for (size_t i = 0; i < scan->count; i++)
		json_decref(scan->at[i].text);
	free(scan->at);
}

/* ---- the result ---- */

/* The `reason` of a service stands for its first problem, with the causes and effects of that. */
static bool is_in_reason(const struct problem_scan *scan, const struct problem_entry *e)
{
	const struct problem_entry *first = is_of_service(e) ? problem_scan_find_of_service(scan, e->subject) : NULL;
	const struct view_service *service = view_find_service(scan->services, e->subject);

	if (!first || !service || !service->reason)
		return false;
	if (e->has_details)
		return e->id == PROBLEM_SERVICE_DEGRADED; /* which quotes the reason */
	return e == first || problem_causes(first->id, e->id) || problem_causes(e->id, first->id);
}

/* The keys of `remedies` are those of the earlier entries. */
static json_t *describe_entry(const struct problem_scan *scan, const struct problem_entry *e, json_t *remedies)
{
	const struct problem *row = problem_get(e->id);
	char general[FINDING_TEXT_SIZE];
	const char *remedy = e->remedy;
	json_t *steps = json_array();
	bool is_repeated;

	if (!remedy && row->remedy && e->level == row->level) {
		cause_format(general, sizeof(general), row->remedy, &(struct cause_args){.s = e->subject});
		remedy = general;
	}
	remedy_add_steps(steps, remedy);
	is_repeated = remedy && json_object_get(remedies, remedy);
	if (remedy)
		json_object_set_new(remedies, remedy, json_true());
	return json_pack("{s:s, s:s, s:s?, s:O, s:o?, s:b, s:b, s:o, s:b, s:b, s:b, s:b}", "code", row->code, "level",
		problem_level_name(e->level), "subject", e->subject, "text", e->text, "remedy", json_string(remedy),
		"notifies", e->notifies, "actionable", e->is_actionable, "steps", steps, "is_cause", e->is_cause,
		"in_service", is_in_reason(scan, e), "in_remedies",
		e->remedy || e->id == PROBLEM_RESTORED_ALONE, "repeats_remedy", is_repeated);
}

json_t *problem_scan_describe(const struct problem_scan *scan)
{
	json_t *list = json_array(), *remedies = json_object();

	for (size_t i = 0; i < scan->count; i++)
		json_array_append_new(list, describe_entry(scan, &scan->at[i], remedies));
	json_decref(remedies);
	return list;
}
