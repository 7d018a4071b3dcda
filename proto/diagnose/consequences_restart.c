/* SPDX-License-Identifier: Apache-2.0 */
/* consequences_restart.c: whether this node would come back after a stop or an upgrade.
 *
 * A drain only warns, because a server may be drained in order to repair it. */
#include "proto/diagnose/consequences.h"

#include "proto/service/postgres/restart.h"

static void predict_daemon(struct consequences *list, enum operation_kind kind, const struct self_check *c)
{
	const enum consequence_severity severity = kind == OPERATION_DRAIN ? SEVERITY_WARNING : SEVERITY_BLOCKING;

	if (c->disk_error)
		consequences_add(list, CONSEQUENCE_RESTART_WOULD_FAIL, severity, NULL,
			"p2posd would not start again: it cannot write to its data directory: %s", c->disk_error);
	if (c->obstacle == START_POSSIBLE)
		return;
	if (c->obstacle != START_NOT_ENABLED)
		consequences_add(list, CONSEQUENCE_RESTART_WOULD_FAIL, severity, NULL,
			"p2posd would not start again: %s", c->start_error);
	else if (kind != OPERATION_UPGRADE)
		consequences_add(list, CONSEQUENCE_RESTART_WOULD_FAIL, severity, NULL,
			"p2posd would not start at boot: %s", c->start_error);
}

/* An upgrade restarts the supervisors of standbys, and leaves that of a holder running. */
static void predict_supervisor(struct consequences *list, enum operation_kind kind, const struct service_facts *s)
{
	const bool is_restarted = kind == OPERATION_STOP || (kind == OPERATION_UPGRADE && !s->is_holder);

	if (s->restart_error)
		consequences_add(list, CONSEQUENCE_RESTART_WOULD_FAIL,
			is_restarted ? SEVERITY_BLOCKING : SEVERITY_WARNING, s->name,
			"service '%s' would not run on this node after a restart: %s", s->name, s->restart_error);
}

/* An upgrade leaves PostgreSQL running. */
static void predict_copy(
	struct consequences *list, enum operation_kind kind, const struct node_facts *f, const struct service_facts *s)
{
	char cause[PG_RESTART_TEXT_SIZE];

	for (const struct candidate_facts *c = s->candidates; c < s->candidates + s->candidate_count; c++)
		if (c->has_copy && f->servers[c->server].is_self && pg_explain_restart_failure(&c->copy, false, cause))
			consequences_add(list, CONSEQUENCE_RESTART_WOULD_FAIL,
				kind == OPERATION_STOP ? SEVERITY_BLOCKING : SEVERITY_WARNING, s->name,
				"service '%s' would not run on this node after a restart: %s", s->name, cause);
}

void consequences_predict_restart(struct consequences *list, enum operation_kind kind, const struct node_facts *f)
{
	if (f->self_check)
		predict_daemon(list, kind, f->self_check);
	for (size_t i = 0; i < f->service_count; i++) {
		predict_supervisor(list, kind, &f->services[i]);
		if (f->services[i].has_copies)
			predict_copy(list, kind, f, &f->services[i]);
	}
}
