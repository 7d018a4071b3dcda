/* SPDX-License-Identifier: Apache-2.0 */
/* registry_evidence.c: keeps this node's evidence (report_evidence.h), and combines that of all candidates. */
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/evidence.h"
#include "proto/base/text.h"
#include "proto/service/registry/registry_private.h"

#define EXIT_MS 1000 /* a program may close its port before it exits */

/* ---- probes of the holder ---- */

static enum registry_reach read_reach(const struct port_proof *port, uint64_t token)
{
	if (port->token != token)
		return REGISTRY_REACH_PENDING;
	if (port->serving.result == PROOF_FAILED)
		return REGISTRY_REACH_UNREACHABLE;
	return port->serving.result == PROOF_PROVEN ? REGISTRY_REACH_REACHED : REGISTRY_REACH_UNANSWERED;
}

static enum registry_reach find_reach(const struct registry_service *s)
{
	const struct record *holder = registry_find_record(s, RECORD_CANDIDATE, &s->lease.holder);
	enum registry_reach worst = REGISTRY_REACH_OFF;

	if (holder && holder->report.evidence.ports.count > 0 && holder->report.state == REPORT_RUNNING &&
		!registry_is_probed(&holder->report))
		return REGISTRY_REACH_UNANSWERED;
	for (size_t i = 0; holder && i < holder->report.evidence.ports.count; i++) {
		const enum registry_reach reach = read_reach(&holder->report.evidence.ports.at[i], s->lease.token);

		if (reach > worst)
			worst = reach;
	}
	return worst;
}

const char *registry_reach_name(enum registry_reach reach)
{
	static const char *const names[] = {[REGISTRY_REACH_OFF] = "off",
		[REGISTRY_REACH_UNANSWERED] = "unanswered",
		[REGISTRY_REACH_PENDING] = "pending",
		[REGISTRY_REACH_UNREACHABLE] = "unreachable",
		[REGISTRY_REACH_REACHED] = "reached"};

	return names[reach];
}

/* ---- this node's evidence ---- */

static struct registry_entry *find_own_candidate(const struct registry *r, const char *name)
{
	struct registry_entry *e = registry_find_entry(registry_find_service(r, name), RECORD_CANDIDATE, &r->self);

	return e && registry_is_candidate(e) ? e : NULL;
}

/* A report that was loaded from the disk, and whose supervisor has not returned, ended at an unknown time. */
static uint64_t find_end_of_run(const struct registry *r, const struct registry_entry *own)
{
	const uint64_t seen_ms = own->seen_ms ? own->seen_ms : r->crashed_ms;

	return seen_ms > own->record.seq ? seen_ms : own->record.seq;
}

/* The time since the checks last passed. A port that had failed before then has a fault of its own. */
static uint64_t find_fault_age_ms(const struct report *failed)
{
	return (uint64_t)report_read_detection_ms(failed) + failed->evidence.check_interval_ms + EXIT_MS;
}

/* A success of the hook for a standby says nothing about the hook for a holder, so that failure outlasts the run. */
static void end_run(const struct registry *r, const struct registry_entry *own, struct report *next)
{
	const struct report *old = &own->record.report;
	struct report_evidence *e = &next->evidence;
	const bool has_failed = next->cause == REPORT_CAUSE_CHECK_FAILED || next->cause == REPORT_CAUSE_RESOURCE_FAILED;

	if (next->state == REPORT_FAILING || (has_failed && next->cause_token == old->token)) {
		registry_excuse_ports(own, &e->ports, find_fault_age_ms(next), find_end_of_run(r, own));
	} else if (report_read_hook(old->details, old->state) == REPORT_HOOK_FAILED) {
		e->failed_ms = find_end_of_run(r, own);
		(void)text_copy(e->failure, sizeof(e->failure), BYTES_LIT("its --on-change command failed"));
	}
}

/* Few operators wait for --start-timeout during an outage, and the start that they give up has shown the same. */
static void abandon_start(const struct registry *r, const struct registry_entry *own, struct report *next)
{
	const uint64_t now_ms = find_end_of_run(r, own);

	if (next->cause != REPORT_CAUSE_MOVED && next->cause != REPORT_CAUSE_DRAINED)
		return;
	if (next->cause_token != own->record.report.token || !own->state_since_ms)
		return;
	if (now_ms < own->state_since_ms + OUTAGE_AFTER_MS)
		return;
	next->evidence.failed_ms = now_ms;
	(void)text_copy(next->evidence.failure, sizeof(next->evidence.failure),
		BYTES_LIT("the service was moved away while it was still starting"));
}

static bool has_started(const struct report *report)
{
	if (report->state != REPORT_RUNNING || report_is_unproven(report))
		return false;
	return report_read_hook(report->details, report->state) == REPORT_HOOK_CURRENT;
}

void registry_carry_evidence(const struct registry *r, const struct registry_entry *own, struct report *next)
{
	const struct report *old = own && registry_is_candidate(own) ? &own->record.report : NULL;
	struct report_evidence *e = &next->evidence;

	*e = old ? old->evidence : (struct report_evidence){0};
	e->is_present = true;
	if (has_started(next))
		e->failure[0] = '\0';
	if (!old)
		return;
	for (size_t i = 0; next->state == REPORT_STARTING && i < e->ports.count; i++)
		e->ports.at[i].token = 0; /* a restart keeps the token, but needs new probes */
	if (old->state == REPORT_RUNNING && next->state != REPORT_RUNNING)
		end_run(r, own, next);
	if (old->state == REPORT_STARTING && !report_state_has_service(next->state))
		abandon_start(r, own, next);
	/* A command counts as running once it has been executed, even if its start then fails. */
	if (old->state == REPORT_RUNNING && next->state != REPORT_RUNNING && !e->failure[0])
		e->ran_ms = find_end_of_run(r, own);
	if (strcmp(old->definition, next->definition) != 0)
		e->ran_ms = 0;
}

int registry_set_evidence(
	struct registry *r, const char *name, const struct report_evidence *sent, wall_t wall, mono_t now)
{
	struct registry_entry *e = find_own_candidate(r, name);
	struct record draft;
	bool has_changed;

	if (!e || !e->is_attached)
		return P2P_ERR_NOT_FOUND;
	/* What the observers saw before the service was removed says nothing about the new one. */
	if (e->record.report.evidence.ports.count == 0)
		registry_reset_ports(e);
	draft = e->record;
	report_evidence_merge(&draft.report.evidence, sent);
	registry_merge_ports(e, &draft.report.evidence);
	has_changed = e->is_silent || !report_evidence_is_same(&e->record.report.evidence, &draft.report.evidence);
	if (e->is_silent) {
		draft.report.state = e->silent_state;
		memcpy(draft.report.reason, e->silent_reason, sizeof(draft.report.reason));
	}
	e->is_silent = false;
	e->seen_ms = wall_to_unsigned_ms(wall);
	e->silent_at = mono_add_ms(now, EVIDENCE_SUPERVISOR_AGE_MS);
	return has_changed ? registry_publish(r, draft, now, now) : P2P_ERR_EXISTS;
}

int registry_clear_failure(struct registry *r, const char *name, mono_t now)
{
	struct registry_entry *e = find_own_candidate(r, name);
	struct record draft;

	if (!e)
		return P2P_ERR_NOT_FOUND;
	draft = e->record;
	if (!registry_clear_ports(&draft.report.evidence.ports) && !draft.report.evidence.failure[0])
		return P2P_ERR_EXISTS;
	registry_reset_ports(e);
	draft.report.evidence.failure[0] = '\0';
	return registry_publish(r, draft, now, now);
}

#define SILENT_REASON "its supervisor does not respond" /* other nodes recognise the state by it */

bool registry_is_silent(const struct registry_candidate *c)
{
	return c->report->state == REPORT_NOT_READY && strcmp(c->report->reason, SILENT_REASON) == 0;
}

void registry_expire_supervisor(struct registry *r, struct registry_entry *own, mono_t now)
{
	struct record draft;

	if (!mono_reached(own->silent_at, now))
		return;
	own->silent_at = MONO_NEVER;
	draft = own->record;
	if (draft.report.token || draft.report.state == REPORT_STOPPED) /* the lease shows a stalled holder */
		return;
	own->is_silent = true;
	own->silent_state = draft.report.state;
	memcpy(own->silent_reason, draft.report.reason, sizeof(own->silent_reason));
	draft.report.state = REPORT_NOT_READY;
	(void)text_copy(draft.report.reason, sizeof(draft.report.reason), BYTES_LIT(SILENT_REASON));
	(void)registry_publish(r, draft, now, now); /* it replaces a record of about the same size */
}

/* ---- the evidence of all candidates ---- */

static bool lacks_route(const struct registry_service *s, const struct report *own)
{
	const uint64_t missing =
		report_state_has_service(own->state) ? own->evidence.lost_routes : ~own->evidence.routes;

	for (size_t i = 0; own->evidence.knows_routes && i < s->entry_count; i++) {
		const struct report *other = &s->entries[i]->record.report;

		if (strcmp(own->definition, other->definition) != 0)
			continue;
		if (other->evidence.routes & missing)
			return true;
	}
	return false;
}

static const struct port_proof *find_closed_port(const struct port_proofs *ports)
{
	for (const struct port_proof *port = ports->at; port < ports->at + ports->count; port++)
		if (proof_has_failed(port))
			return port;
	return NULL;
}

void registry_weigh_evidence(const struct registry_service *s, struct registry_candidate *c)
{
	const struct report_evidence *e = &c->report->evidence;

	if (c->state == REPORT_STOPPED)
		return;
	c->closed = find_closed_port(&e->ports);
	c->lacks_route = lacks_route(s, c->report);
	if (c->state != REPORT_RUNNING)
		c->is_last_choice = e->failure[0] || e->cannot_start || c->closed || c->lacks_route;
}

const char registry_no_standby[] = "no standby is ready to take over";

/* The worst comes last. */
enum flaw { FLAW_NONE, FLAW_WARNING, FLAW_RESTART, FLAW_LAST_CHOICE, FLAW_UNREACHABLE };

static enum flaw find_flaw(const struct registry_candidate *c, const char **ret_problem, const char **ret_detail)
{
	const struct report_evidence *e = &c->report->evidence;

	*ret_detail = NULL;
	if (c->state == REPORT_STOPPED)
		return FLAW_NONE;
	if (c->closed && !c->is_last_choice) {
		*ret_problem = "runs the service, but the other servers cannot connect to it";
		return FLAW_UNREACHABLE;
	}
	if (c->lacks_route && !c->is_last_choice) {
		*ret_problem = "runs the service, but has no working default route";
		return FLAW_UNREACHABLE;
	}
	if (c->is_last_choice && e->cannot_start) {
		*ret_problem = "is the last choice, because it could not start the service";
		*ret_detail = e->restart_error;
	} else if (c->is_last_choice && e->failure[0]) {
		*ret_problem = "is the last choice, because its last start failed";
		*ret_detail = e->failure;
	} else if (c->is_last_choice) {
		*ret_problem =
			c->closed ? "is the last choice, because the other servers cannot connect to one of its ports"
				  : "is the last choice, because it has no working default route";
	}
	if (c->is_last_choice)
		return FLAW_LAST_CHOICE;
	if (e->restart_error[0]) {
		*ret_problem = "would not run the service after a restart";
		*ret_detail = e->restart_error;
		return FLAW_RESTART;
	}
	*ret_problem = "needs attention";
	*ret_detail = e->warning;
	return e->warning[0] ? FLAW_WARNING : FLAW_NONE;
}

/* A last choice explains why no standby is ready, so it replaces that warning, but no other. */
void registry_describe_evidence(
	const struct registry *r, const struct registry_service *s, mono_t now, struct registry_view *v)
{
	enum flaw worst = FLAW_NONE;
	struct registry_candidate c;

	v->reach = find_reach(s);
	if (v->level == REGISTRY_LEVEL_CRITICAL || v->is_paused)
		return;
	if (v->problem)
		worst = v->problem == registry_no_standby ? FLAW_RESTART : FLAW_LAST_CHOICE;
	for (size_t i = 0; registry_candidate_at(r, s->name, i, now, &c); i++) {
		const char *problem, *detail;
		enum flaw flaw = find_flaw(&c, &problem, &detail);

		if (flaw <= worst)
			continue;
		worst = flaw;
		v->level = REGISTRY_LEVEL_WARNING;
		v->copy = c.peer;
		v->problem = problem;
		v->detail = detail;
	}
}

uint64_t registry_find_last_run(const struct registry *r, const struct registry_candidate *c, wall_t wall, mono_t now)
{
	const struct registry_link *link = registry_find_link(r, &c->peer);

	if (c->report->state != REPORT_RUNNING || c->report->evidence.failure[0])
		return c->report->evidence.ran_ms;
	if (c->is_online && c->state == REPORT_NOT_READY) /* the report has outlived its lease */
		return c->reported_ms;
	if (c->is_online)
		return wall_to_unsigned_ms(wall);
	if (link && link->member.heard_at.ns)
		return wall_to_unsigned_ms(wall_add_ns(wall, -mono_since_ns(now, link->member.heard_at)));
	return c->reported_ms;
}
