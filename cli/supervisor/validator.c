/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/validator.h"

#include <string.h>
#include <unistd.h>

#include "proto/base/evidence.h"

_Static_assert(sizeof(struct plan_finding) < CHILD_OUTPUT_SIZE, "a finding is the output of the child");

void validator_init(struct validator *v, const struct plan *plan, const struct cli *c, const struct view_service *view)
{
	*v = (struct validator){.child = CHILD_INIT, .plan = plan, .c = c, .view = view, .is_suspended = true};
}

void validator_deinit(struct validator *v)
{
	child_cancel(&v->child);
}

static int run_validation(const void *arg)
{
	const struct validator *v = arg;
	const struct plan_finding finding = plan_validate(v->plan, v->c, v->view, v->is_running);

	return write(STDOUT_FILENO, &finding, sizeof(finding)) == sizeof(finding) ? 0 : 1;
}

static bool finish_validation(struct validator *v)
{
	const struct child_result *result = &v->child.result;
	const bool is_complete = result->code == 0 && result->output_len == sizeof(struct plan_finding);
	struct plan_finding finding = {.validity = RESOURCE_CANNOT_START};
	bool is_new;

	if (is_complete)
		memcpy(&finding, result->output, sizeof(finding));
	else
		resource_format(finding.text, "the validation %s", result->reason);
	/* A package upgrade or a reload of systemd can make a single run fail. */
	if (is_complete && finding.validity != RESOURCE_VALID && !v->has_failed) {
		v->has_failed = v->is_confirming = true;
		v->due_at = process_now() + EVIDENCE_VALIDATION_RETRY_MS * NS_PER_MS;
		return false;
	}
	v->has_failed = finding.validity != RESOURCE_VALID;
	is_new = finding.validity != v->finding.validity || strcmp(finding.text, v->finding.text) != 0;
	v->finding = finding;
	v->has_finding = true;
	v->served = v->begun;
	v->has_result |= !v->routing.suspected;
	return is_new;
}

static bool is_changing(enum report_state state)
{
	return state == REPORT_ELECTING || state == REPORT_STARTING || state == REPORT_STOPPING ||
	       state == REPORT_STUCK || state == REPORT_STOPPED;
}

bool validator_step(struct validator *v, enum report_state state, int64_t request)
{
	const int64_t now = process_now();

	if (is_changing(state)) {
		child_cancel(&v->child);
		v->is_suspended = true;
		v->served = request; /* nothing newer can be known */
		return false;
	}
	if (v->is_suspended) { /* a failover that is under way gets the CPU first */
		v->is_suspended = false;
		v->due_at = now + EVIDENCE_VALIDATION_RETRY_MS * NS_PER_MS;
		if (v->routing.knows_routes && v->routing.due_at < v->due_at)
			v->routing.due_at = v->due_at;
	}
	if (now >= v->routing.due_at)
		routing_step(&v->routing, v->plan, state);
	v->has_result |= v->has_finding && !v->routing.suspected;
	if (request != v->begun && request != v->served && !v->is_confirming)
		v->due_at = 0;
	if (v->child.is_running)
		return child_step(&v->child) && finish_validation(v);
	if (now < v->due_at)
		return false;
	v->due_at = now + EVIDENCE_VALIDATION_INTERVAL_MS * NS_PER_MS;
	v->is_running = report_state_has_service(state);
	v->begun = request;
	v->is_confirming = false;
	child_start(
		&v->child, &(struct child_opts){
				   .function = run_validation, .arg = v, .timeout_ms = EVIDENCE_VALIDATION_TIMEOUT_MS});
	return false;
}

int64_t validator_wakeup(const struct validator *v)
{
	int64_t at = v->due_at;

	if (v->is_suspended)
		return INT64_MAX;
	if (v->child.is_running)
		at = v->child.fd < 0 ? 0 : v->child.wakeup;
	return at < v->routing.due_at ? at : v->routing.due_at;
}
