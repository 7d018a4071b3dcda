/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/status_log.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/supervisor/log.h"

static bool is_failure(const struct policy_status *s)
{
	struct view_candidate c = {.reason = s->reason};

	view_classify_reason(&c);
	if (s->state == REPORT_NOT_READY)
		return !c.is_ready_but_drained && !c.is_ready_but_stopped && !c.is_never_promoted;
	if (s->state == REPORT_STOPPING)
		return report_cause_is_failure(s->cause);
	return s->state == REPORT_FAILING || s->state == REPORT_STUCK || s->state == REPORT_BACKOFF;
}

bool status_log_state(struct status_log *l, const struct policy_status *s, const struct notifier *notifier)
{
	char text[SERVICE_LOG_LINE_SIZE], token[48] = "";

	if (s->state == l->state && s->token == l->token && strcmp(s->reason, l->reason) == 0)
		return false;
	if (s->token)
		(void)snprintf(token, sizeof(token), " (fencing token %" PRIu64 ")", s->token);
	else if (report_state_has_service(s->state))
		(void)snprintf(token, sizeof(token), " without quorum");
	(void)snprintf(text, sizeof(text), "%s%s%s%s",
		s->state == REPORT_NOT_READY ? "not ready" : report_state_name(s->state), token,
		s->reason[0] ? ": " : "", s->reason);
	service_log(l->c, is_failure(s), "%s", text);
	notifier_set_status(notifier, text);
	l->state = s->state;
	l->token = s->token;
	memcpy(l->reason, s->reason, sizeof(s->reason));
	return true;
}

void status_log_view(struct status_log *l, const struct view_service *s)
{
	if (s->definitions_differ && !l->definitions_differ)
		service_log(l->c, true, "warning: the definitions of this service differ between the nodes");
	if (s->is_paused != l->is_paused)
		service_log(l->c, false, "%s",
			s->is_paused ? "paused: checks and voluntary moves are suspended" : "resumed");
	l->definitions_differ = s->definitions_differ;
	l->is_paused = s->is_paused;
}

void status_log_quorum(struct status_log *l, bool lacks_quorum, const char *reason)
{
	if (lacks_quorum && !l->lacks_quorum)
		service_log(l->c, false, "waiting for the lease: %s", reason);
	l->lacks_quorum = lacks_quorum;
}

void status_log_tiebreaker(struct status_log *l, const char *silence)
{
	if (silence && !l->misses_tiebreaker)
		service_log(l->c, true, "warning: %s", silence);
	if (!silence && l->misses_tiebreaker)
		service_log(l->c, false, "the tiebreaker answers again");
	l->misses_tiebreaker = silence != NULL;
}

void status_log_hook(struct status_log *l, const char *error)
{
	if (error)
		service_log(l->c, true, "warning: the --on-change command failed: %s", error);
	else if (l->has_hook_failed)
		service_log(l->c, false, "the --on-change command has succeeded");
	l->has_hook_failed = error != NULL;
}

void status_log_finding(struct status_log *l, const struct plan_finding *f)
{
	if (f->validity == RESOURCE_VALID)
		service_log(l->c, false, "the validation passes again");
	else
		service_log(l->c, true, "warning: %s", f->detail[0] ? f->detail : f->text);
}
