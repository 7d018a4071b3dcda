/* SPDX-License-Identifier: Apache-2.0 */
/* registry_evidence.c: keeps this node's evidence (report_evidence.h), and combines that of all candidates. */
#include <stdio.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/evidence.h"
#include "proto/base/text.h"
#include "proto/service/registry/registry_private.h"

/* ---- probes of the holder ---- */

static bool probes_holder(const struct registry *r, const struct registry_entry *e)
{
	const struct record *holder = registry_find_record(e->service, RECORD_CANDIDATE, &e->service->lease.holder);

	if (!registry_is_candidate(e) || !holder || holder == &e->record)
		return false;
	if (!e->record.report.evidence.probes.has_targets)
		return false;
	if (e->record.report.state == REPORT_STOPPED)
		return false;
	if (strcmp(e->record.report.definition, holder->report.definition) != 0)
		return false;
	return registry_is_online(r, &e->record.peer);
}

/* One server that reaches the holder shows that the fault is with those that do not. `ret_port` is 0 unless
 * the result is REGISTRY_REACH_UNREACHABLE. */
static enum registry_reach find_reach(const struct registry *r, const struct registry_service *s, uint16_t *ret_port)
{
	enum registry_reach best = REGISTRY_REACH_OFF;
	char id[PEER_ID_TEXT_SIZE];

	*ret_port = 0;
	for (size_t i = 0; i < s->entry_count; i++) {
		const struct evidence_probes *p = &s->entries[i]->record.report.evidence.probes;
		enum registry_reach reach = REGISTRY_REACH_UNANSWERED;

		if (!probes_holder(r, s->entries[i]))
			continue;
		if (p->token != s->lease.token) {
			reach = REGISTRY_REACH_PENDING;
		} else if (p->is_reached) {
			*ret_port = 0;
			return REGISTRY_REACH_REACHED;
		} else if (p->silent_count > 0 && evidence_find_silence(p, peer_id_text(&s->lease.holder, id))) {
			reach = REGISTRY_REACH_UNREACHABLE;
			*ret_port = evidence_find_silence(p, id);
		}
		if (reach > best)
			best = reach;
	}
	return best;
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

/* Once the service has left, no probe would show that it passed its checks here and still served no client. */
static void remember_silence(const struct registry *r, const struct registry_entry *own, struct report *next)
{
	uint16_t port;

	if (next->cause_token != own->record.report.token || report_cause_is_failure(next->cause))
		return;
	if (find_reach(r, own->service, &port) != REGISTRY_REACH_UNREACHABLE)
		return;
	next->evidence.failed_ms = find_end_of_run(r, own);
	(void)snprintf(next->evidence.failure, sizeof(next->evidence.failure),
		"the other servers could not connect to its port %u", port);
}

void registry_carry_evidence(const struct registry *r, const struct registry_entry *own, struct report *next)
{
	const struct report *old = own && registry_is_candidate(own) ? &own->record.report : NULL;
	struct report_evidence *e = &next->evidence;

	*e = old ? old->evidence : (struct report_evidence){0};
	e->is_present = true;
	if (next->state == REPORT_RUNNING)
		e->failure[0] = '\0';
	if (next->state == REPORT_STOPPED)
		report_evidence_end(e);
	if (!old)
		return;
	if (old->state == REPORT_RUNNING && next->state == REPORT_STOPPING)
		remember_silence(r, own, next);
	/* A command counts as running once it has been executed, even if its start then fails. */
	if (old->state == REPORT_RUNNING && next->state != REPORT_RUNNING && !e->failure[0])
		e->ran_ms = find_end_of_run(r, own);
	if (strcmp(old->definition, next->definition) == 0)
		return;
	e->ran_ms = e->answered = 0;
	e->probes = (struct evidence_probes){0};
}

int registry_set_evidence(
	struct registry *r, const char *name, const struct report_evidence *sent, wall_t wall, mono_t now)
{
	struct registry_entry *e = find_own_candidate(r, name);
	struct record draft;
	bool has_changed;

	if (!e || !e->is_attached)
		return P2P_ERR_NOT_FOUND;
	draft = e->record;
	report_evidence_merge(&draft.report.evidence, sent);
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
	const struct registry_entry *e = find_own_candidate(r, name);
	struct record draft;

	if (!e)
		return P2P_ERR_NOT_FOUND;
	if (!e->record.report.evidence.failure[0])
		return P2P_ERR_EXISTS;
	draft = e->record;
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
	draft.report.evidence.probes = (struct evidence_probes){0};
	(void)text_copy(draft.report.reason, sizeof(draft.report.reason), BYTES_LIT(SILENT_REASON));
	(void)registry_publish(r, draft, now, now); /* it replaces a record of about the same size */
}

/* ---- the evidence of all candidates ---- */

/* What a holder has found out about the standbys is needed most after it has failed, so its state does not matter. */
static const struct record *find_last_holder(const struct registry_service *s)
{
	const struct record *start = registry_find_record(s, RECORD_START, NULL);

	return start ? registry_find_record(s, RECORD_CANDIDATE, &start->peer) : NULL;
}

static bool lacks_route(const struct report *standby, const struct report *holder)
{
	if (!standby->evidence.knows_routes)
		return false;
	if (strcmp(standby->definition, holder->definition) != 0)
		return false;
	return (holder->evidence.routes & ~standby->evidence.routes) != 0;
}

static void compare_with_holder(const struct registry_service *s, struct registry_candidate *c)
{
	const struct record *holder = find_last_holder(s);
	const struct evidence_probes *p = holder ? &holder->report.evidence.probes : NULL;
	char id[PEER_ID_TEXT_SIZE];

	if (!holder || peer_id_eq(&holder->peer, &c->peer))
		return;
	c->lacks_route = lacks_route(c->report, &holder->report);
	if (p->silent_count > 0 && p->token == registry_find_record(s, RECORD_START, NULL)->token)
		c->silent_port = evidence_find_silence(p, peer_id_text(&c->peer, id));
}

static void compare_with_standbys(
	const struct registry *r, const struct registry_service *s, struct registry_candidate *c)
{
	(void)find_reach(r, s, &c->silent_port);
	for (size_t i = 0; c->report->evidence.lost_routes && i < s->entry_count; i++) {
		const struct report *other = &s->entries[i]->record.report;

		if (other->state == REPORT_STANDBY && (other->evidence.routes & c->report->evidence.lost_routes))
			c->lacks_route = true;
	}
}

void registry_weigh_evidence(const struct registry *r, const struct registry_service *s, struct registry_candidate *c)
{
	const struct report_evidence *e = &c->report->evidence;

	if (c->state == REPORT_STOPPED)
		return;
	if (c->state == REPORT_RUNNING)
		compare_with_standbys(r, s, c);
	else if (!report_state_has_service(c->state))
		compare_with_holder(s, c);
	if (c->state == REPORT_RUNNING)
		return;
	c->is_last_choice = e->failure[0] || e->cannot_start || c->silent_port || c->lacks_route;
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
	if (c->silent_port && !c->is_last_choice) {
		*ret_problem = "runs the service, but the other servers cannot connect to it";
		return FLAW_UNREACHABLE;
	}
	if (c->lacks_route && !c->is_last_choice) {
		*ret_problem = "runs the service, but has lost its default route";
		return FLAW_UNREACHABLE;
	}
	if (c->is_last_choice && e->cannot_start) {
		*ret_problem = "is the last choice, because it could not start the service";
		*ret_detail = e->restart_error;
	} else if (c->is_last_choice && e->failure[0]) {
		*ret_problem = "is the last choice, because its last start failed";
		*ret_detail = e->failure;
	} else if (c->is_last_choice) {
		*ret_problem = c->silent_port
				       ? "is the last choice, because the holder cannot connect to its port"
				       : "is the last choice, because it has no default route, unlike the holder";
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
	uint16_t port;

	v->reach = find_reach(r, s, &port);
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

struct probe_expectation registry_find_expectation(const struct registry *r, const char *name)
{
	const struct registry_entry *own = find_own_candidate(r, name);
	struct probe_expectation x = {0};

	for (size_t i = 0; own && i < own->service->entry_count; i++) {
		const struct registry_entry *e = own->service->entries[i];
		const struct report_evidence *other = &e->record.report.evidence;

		if (strcmp(e->record.report.definition, own->record.report.definition) != 0)
			continue;
		x.answered |= other->answered;
		if (probes_holder(r, e) && other->probes.token == e->service->lease.token)
			x.direct |= other->probes.direct;
	}
	return x;
}

uint64_t registry_find_last_run(const struct registry *r, const struct registry_candidate *c, wall_t wall, mono_t now)
{
	const struct registry_link *link = registry_find_link(r, &c->peer);

	if (c->report->state != REPORT_RUNNING || c->report->evidence.failure[0])
		return c->report->evidence.ran_ms;
	if (c->is_online)
		return wall_to_unsigned_ms(wall);
	if (link && link->member.heard_at.ns)
		return wall_to_unsigned_ms(wall_add_ns(wall, -mono_since_ns(now, link->member.heard_at)));
	return c->reported_ms;
}
