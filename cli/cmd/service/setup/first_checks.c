/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cmd/service/setup/first_checks.h"

#include "cli/rpc.h"
#include "cli/supervisor/hooks.h"
#include "cli/cmd/service/setup/update.h"
#include "cli/ui/out.h"

#define POLL_MS  20
#define LEASE_MS 2000 /* then the service is taken to have no holder for now */
#define START_MS 5000 /* a slower start is reported, and not awaited */
#define STAYS_MS 1000 /* a program without a check may exit at once */
#define DOWN_MS  1500 /* for the report of a successor */

void first_checks_set_environment(struct cli *c, const struct plan *p, const struct view_service *view)
{
	hooks_init_environment(p->name, rpc_socket_path(c));
	hooks_set_environment(&(struct hook_values){.state = update_is_holder(view) ? HOOK_MASTER : HOOK_BACKUP,
		.holder = hooks_describe_node(update_is_holder(view) ? view->self : view->holder)});
}

/* A package starts its unit, so that may run before the service exists. */
static bool has_work_running(const struct plan *p, const struct view_service *view)
{
	size_t count = 0;

	if (update_is_holder(view) && view->self->state != REPORT_STOPPED)
		return view_is_same(view->self->summary, p->summary);
	for (size_t i = 0; i < p->policy.resource_count; i++)
		count += p->policy.resources[i].kind == POLICY_WORK;
	return count > 0 && count == json_array_size(p->context.active_units);
}

static const char *describe_consequence(enum policy_check_kind kind)
{
	if (kind == POLICY_READY)
		return "this server does not take over";
	return kind == POLICY_REQUIRED ? "this server does not run the service" : "this server is only a last resort";
}

bool first_checks_run(struct cli *c, const struct plan *p, const struct view_service *view)
{
	bool is_holder = update_is_holder(view), has_left_out = false;

	first_checks_set_environment(c, p, view);
	for (size_t k = 0; k < p->policy.check_count; k++) {
		const enum policy_check_kind kind = p->policy.checks[k].kind;
		const bool is_check = kind == POLICY_SERVICE || kind == POLICY_EVERYWHERE;

		if (kind == POLICY_READY && is_holder)
			continue;
		if (kind == POLICY_SERVICE && !has_work_running(p, view))
			has_left_out = true;
		else if (is_check && !is_holder && plan_find_target(p, p->checks[k]))
			has_left_out = true;
		else if (!check_run(p->checks[k]))
			out_note(c, "warning: the %s fails (%s); until it passes, %s", p->policy.checks[k].label,
				check_reason(p->checks[k]), describe_consequence(kind));
	}
	return has_left_out;
}

static bool is_start_pending(const struct view_service *view, int64_t waited_ms)
{
	if (update_is_holder(view))
		return waited_ms < START_MS && view->self->state != REPORT_RUNNING &&
		       view->self->state != REPORT_FAILING;
	return waited_ms < LEASE_MS && !view->holder_id && !view->is_stopped;
}

void first_checks_follow_start(struct cli *c, const struct plan *p)
{
	const int64_t began_ms = cli_clock_ms();
	struct view_service view;

	while (plan_fetch_view(c, p->name, &view) && is_start_pending(&view, cli_clock_ms() - began_ms)) {
		view_service_deinit(&view);
		cli_pause_ms(POLL_MS);
	}
	if (view.self && (view.self->state == REPORT_FAILING || view.self->state == REPORT_BACKOFF)) {
		out_note(c, "warning: the service has failed on this server: %s",
			view.self->reason ? view.self->reason : "see its log");
	} else if (!view.self || !update_is_holder(&view)) {
		out_note(c, "--check is not tested until the service runs on this server");
	} else if (view.self->state == REPORT_STARTING) {
		first_checks_set_environment(c, p, &view);
		for (size_t k = 0; k < p->policy.check_count; k++)
			if (p->policy.checks[k].kind == POLICY_SERVICE && !check_run(p->checks[k]))
				out_note(c, "warning: the service is still starting, and the %s fails (%s)",
					p->policy.checks[k].label, check_reason(p->checks[k]));
	}
	view_service_deinit(&view);
}

/* A candidate that is only unready, such as a database that is starting, may still take over. */
static bool has_failed_everywhere(const struct view_service *view)
{
	if (!view->self || view->standby_count > 0)
		return false;
	if (view->state == REGISTRY_STATE_STARTING || view->state == REGISTRY_STATE_RUNNING)
		return false;
	return view->self->state == REPORT_FAILING || view->self->state == REPORT_BACKOFF;
}

int first_checks_follow_handover(struct cli *c, const struct plan *p, const struct view_service *before)
{
	int64_t now_ms = cli_clock_ms(), unproven_ms = now_ms, hopeful_ms = now_ms;
	const int64_t until_ms = now_ms + p->definition.term_ms + p->definition.start_timeout_ms;
	struct view_service view;

	if (!update_is_holder(before) || before->state != REGISTRY_STATE_RUNNING)
		return 0;
	for (; now_ms < until_ms && now_ms - hopeful_ms < DOWN_MS; now_ms = cli_clock_ms()) {
		(void)plan_fetch_view(c, p->name, &view);
		if (view.state != REGISTRY_STATE_RUNNING && !view.is_stopped)
			unproven_ms = now_ms;
		if (!has_failed_everywhere(&view))
			hopeful_ms = now_ms;
		view_service_deinit(&view);
		if (now_ms - unproven_ms >= STAYS_MS)
			return 0;
		cli_pause_ms(POLL_MS);
	}
	return out_fail(c, CLI_FAILED, NULL,
		"%s was written, but '%s' no longer runs on any server; see the log of its supervisor", p->path,
		p->name);
}
