/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/registry/working.h"

#include "proto/base/evidence.h"
#include "proto/base/number.h"

struct working_facts working_make_facts(uint64_t token, enum registry_reach reach, const json_t *details)
{
	const int64_t listen_ms = number_first(json_string_value(json_object_get(details, REPORT_LISTEN_KEY)));

	return (struct working_facts){.token = token,
		.reach = reach,
		.hook = report_read_hook(details, REPORT_RUNNING),
		.is_unproven = json_object_get(details, REPORT_UNPROVEN_KEY) != NULL,
		.listen_ms = listen_ms > 0 && listen_ms <= INT32_MAX ? listen_ms : 0};
}

struct working_facts working_read_facts(const struct registry *r, const struct registry_view *v, mono_t now)
{
	struct registry_candidate c;
	const bool has_holder = registry_find_candidate(r, v->name, &v->holder, now, &c);

	return working_make_facts(v->token, v->reach, has_holder ? c.report->details : NULL);
}

static enum working_answer conclude(struct working *w, enum working_answer answer, const char *problem)
{
	w->problem = problem;
	return answer;
}

/* If the port may open after the first probes, only the next regular probe can show that. */
static int64_t find_reach_wait_ms(const struct working *w, const struct working_facts *f)
{
	if (f->listen_ms || w->has_awaited_hook)
		return f->listen_ms + EVIDENCE_PROBE_INTERVAL_MS + EVIDENCE_PROBE_TIMEOUT_MS;
	return WORKING_WAIT_MS;
}

enum working_answer working_judge(struct working *w, const struct working_facts *f, int64_t now_ms)
{
	bool has_waited;

	/* A hook may open the firewall, so the time counts from its end. */
	if (!w->has_begun || w->token != f->token || f->hook == REPORT_HOOK_PENDING)
		*w = (struct working){.has_begun = true, .token = f->token, .since_ms = now_ms};
	w->has_awaited_hook |= f->hook == REPORT_HOOK_PENDING;
	has_waited = now_ms - w->since_ms >= WORKING_WAIT_MS;
	if (f->is_unproven)
		return conclude(w, WORKING_NOT_YET, "has only just started it");
	if (f->hook == REPORT_HOOK_PENDING)
		return conclude(w, WORKING_NOT_YET, "runs it, but its --on-change command has not finished");
	if (f->hook == REPORT_HOOK_FAILED)
		return conclude(
			w, has_waited ? WORKING_NO : WORKING_NOT_YET, "runs it, but its --on-change command failed");
	if (f->reach == REGISTRY_REACH_UNREACHABLE)
		return conclude(w, now_ms - w->since_ms >= find_reach_wait_ms(w, f) ? WORKING_NO : WORKING_NOT_YET,
			"runs it, but the other servers cannot connect to it");
	if (f->reach == REGISTRY_REACH_PENDING)
		return conclude(w, now_ms - w->since_ms >= WORKING_PROBE_MS ? WORKING_UNPROBED : WORKING_NOT_YET,
			"runs it, but no other server has probed it");
	return conclude(w, WORKING_YES, NULL);
}
