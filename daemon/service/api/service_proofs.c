/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/service/api/service_proofs.h"

#include "daemon/control/shape.h"

static const char no_route[] = "it has no working default route, unlike another candidate";

static json_t *shape_optional_time(uint64_t ms)
{
	return ms ? shape_time(wall_from_ms(ms)) : NULL;
}

json_t *service_shape_unreachable(const struct registry_candidate *c)
{
	const struct port_proof *p = c->closed;
	const char *origin = p && p->target.is_seen ? ", which clients have used" : "";

	if (!p)
		return c->lacks_route ? json_string(no_route) : NULL;
	if (c->state != REPORT_RUNNING && p->standby.result != PROOF_FAILED)
		return json_sprintf(
			"when it last ran the service, the other servers could not connect to its port %u%s%s%s",
			p->target.port, p->target.ip[0] ? " at " : "", p->target.ip, origin);
	return json_sprintf("the other servers cannot connect to its port %u%s%s%s", p->target.port,
		!p->target.ip[0]             ? ""
		: c->state == REPORT_RUNNING ? " at "
					     : " in the network of ",
		p->target.ip, origin);
}

/* `target` and `reason` may be NULL. */
static void add_proof(
	json_t *list, const char *kind, struct proof p, const struct probe_target *target, const char *reason)
{
	json_array_append_new(
		list, json_pack("{s:s, s:s, s:s*, s:o*, s:o*, s:s*}", "kind", kind, "result",
			      proof_result_name(p.result), "address", target && target->ip[0] ? target->ip : NULL,
			      "port", target ? json_integer(target->port) : NULL, "at", shape_optional_time(p.since_ms),
			      "reason", reason));
}

static json_t *shape_proofs(const struct registry_candidate *c, uint64_t ran_ms)
{
	const struct report_evidence *e = &c->report->evidence;
	const struct proof failed = {PROOF_FAILED, 0},
			   passed = {c->state == REPORT_STOPPED ? PROOF_UNTESTED : PROOF_PROVEN, 0};
	json_t *list = json_array();

	if (e->cannot_start || (c->state != REPORT_STOPPED && e->restart_error[0]))
		add_proof(list, "validation", failed, NULL, e->restart_error);
	else
		add_proof(list, "validation", passed, NULL, NULL);
	if (e->failure[0])
		add_proof(list, "start", (struct proof){PROOF_FAILED, e->failed_ms}, NULL, e->failure);
	else
		add_proof(list, "start", (struct proof){ran_ms ? PROOF_PROVEN : PROOF_UNTESTED, ran_ms}, NULL, NULL);
	if (report_read_hook(c->report->details, c->state) == REPORT_HOOK_FAILED)
		add_proof(list, "hook", failed, NULL, NULL);
	if (c->lacks_route)
		add_proof(list, "route", failed, NULL, no_route);
	for (const struct port_proof *p = e->ports.at; p < e->ports.at + e->ports.count; p++) {
		add_proof(list, "service_port", p->serving, &p->target, NULL);
		if (c->state != REPORT_RUNNING || p->standby.result == PROOF_FAILED)
			add_proof(list, "standby_port", p->standby, &p->target, NULL);
	}
	return list;
}

json_t *service_shape_evidence(const struct registry_candidate *c, uint64_t ran_ms)
{
	const struct report_evidence *e = &c->report->evidence;
	const bool is_live = c->state != REPORT_STOPPED;

	ran_ms = e->is_present ? ran_ms / 1000 * 1000 : 0;
	return json_pack("{s:b, s:b, s:o*, s:o*, s:o*, s:s*, s:s*, s:o*}", "has_evidence", e->is_present, "last_choice",
		c->is_last_choice, "last_ran_at", shape_optional_time(ran_ms), "failed_start",
		e->failure[0] ? json_pack("{s:o?, s:s}", "at", shape_optional_time(e->failed_ms), "reason", e->failure)
			      : NULL,
		"unreachable", service_shape_unreachable(c), "restart_error",
		is_live && e->restart_error[0] ? e->restart_error : NULL, "warning",
		is_live && e->warning[0] ? e->warning : NULL, "proofs", e->is_present ? shape_proofs(c, ran_ms) : NULL);
}
