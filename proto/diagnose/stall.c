/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/stall.h"

#include "proto/base/quantity.h"
#include "proto/diagnose/problem.h"

/* The text is `before`, the subject, `after` and the time. */
static const struct {
	enum problem_id problem;
	int64_t limit_s;
	const char *before, *after;
} rules[STALL_KIND_COUNT] = {
	[STALL_APPROVER] = {PROBLEM_APPROVER_DOWN, 30, "the approver of invitation ", " has not worked"},
	[STALL_MEMBER] = {PROBLEM_MEMBER_BEHIND, 120, "", " is connected, but has not accepted the membership"},
	[STALL_COMMAND] = {PROBLEM_COMMAND_STALLED, 3600, "the oldest command with topic ", " has been unfinished"},
	[STALL_FILE] = {PROBLEM_FILE_STALLED, 600, "the download of file ", " has made no progress"},
	/* A voter that has lost its state waits for the longest term, which is five minutes. */
	[STALL_VOTERS] = {PROBLEM_VOTERS_STALLED, 600, "", "a change or recovery of the voters has made no progress"},
	[STALL_LEAVE] = {PROBLEM_LEAVE_STALLED, 3600, "", "this server has been waiting to be removed"},
	[STALL_CERTIFICATE] = {PROBLEM_CERTIFICATE_STALLED, 3600, "", "AutoTLS has had no valid certificate"},
	[STALL_HOOK] = {PROBLEM_NOTIFY_HOOK_FAILING, 60, "", "a notification hook has been failing"},
	[STALL_DRAIN] = {PROBLEM_STILL_DRAINED, 86400, "", "this server has been drained"},
};

void stalls_observe(struct stalls *s, enum stall_kind kind, const char *subject, int64_t progress, mono_t since)
{
	json_t *wait = json_object_get(s->last[kind], subject);

	if (!s->present[kind])
		s->present[kind] = json_object();
	if (wait && json_integer_value(json_array_get(wait, 0)) == progress)
		json_object_set(s->present[kind], subject, wait);
	else
		json_object_set_new(
			s->present[kind], subject, json_pack("[I, I]", (json_int_t)progress, (json_int_t)since.ns));
}

static void add_alerts(enum stall_kind kind, json_t *waits, mono_t now, struct view_alerts *alerts)
{
	const size_t most = alerts->count + STALL_ALERTS_MAX;
	char span[QUANTITY_SPAN_SIZE];
	const char *subject;
	json_t *wait;

	json_object_foreach (waits, subject, wait) {
		int64_t waited_s = mono_since_ms(now, (mono_t){json_integer_value(json_array_get(wait, 1))}) / 1000;

		if (waited_s < rules[kind].limit_s || alerts->count == most)
			continue;
		view_add_alert(alerts, problem_get(rules[kind].problem)->code, subject[0] ? subject : NULL,
			json_sprintf("%s%s%s for %s", rules[kind].before, subject, rules[kind].after,
				quantity_format_span(waited_s, span)));
	}
}

void stalls_end_round(struct stalls *s, mono_t now, struct view_alerts *alerts)
{
	for (enum stall_kind kind = 0; kind < STALL_KIND_COUNT; kind++) {
		add_alerts(kind, s->present[kind], now, alerts);
		json_decref(s->last[kind]);
		s->last[kind] = s->present[kind];
		s->present[kind] = NULL;
	}
}

void stalls_deinit(struct stalls *s)
{
	for (enum stall_kind kind = 0; kind < STALL_KIND_COUNT; kind++) {
		json_decref(s->last[kind]);
		json_decref(s->present[kind]);
	}
	*s = (struct stalls){0};
}
