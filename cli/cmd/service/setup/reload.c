/* SPDX-License-Identifier: Apache-2.0 */
/* service reload, which is also the ExecReload= of p2pos-service@. */
#include <stdio.h>
#include <stdlib.h>

#include "cli/supervisor/commands.h"
#include "cli/cmd/service/setup/first_checks.h"
#include "cli/cmd/service/setup/preflight.h"
#include "cli/process/cgroup.h"
#include "cli/supervisor/systemctl.h"
#include "cli/cmd/service/setup/update.h"
#include "cli/ui/out.h"

static void print_reloaded(struct cli *c, json_t *r)
{
	bool is_pending = json_is_true(json_object_get(r, "pending"));

	(void)c;
	printf("%s %s\n", json_is_true(json_object_get(r, "changed")) ? "Applied" : "No change in",
		out_text(r, "file"));
	if (is_pending)
		printf("The term and the stop timings change once the service has run on another server.\n");
}

static int refuse_restart(struct cli *c, const struct plan *p, bool is_holder)
{
	char hint[RESOURCE_TEXT_SIZE];

	resource_format(hint, "apply it with a restart: sudo p2posctl service set %s --yes", p->name);
	return out_fail(c, CLI_FAILED, hint, "%s was not applied: the change needs a restart of the supervisor%s",
		p->path, is_holder ? ", which interrupts the service on this server" : "");
}

/* `systemctl reload-or-restart` must apply every valid file. systemd merges the restart into the job of the reload,
 * so its client waits for the new supervisor, and gets that result. */
static int turn_into_restart(struct cli *c, const struct plan *p)
{
	char unit[RESOURCE_TEXT_SIZE];

	resource_format(unit, "p2pos-service@%s.service", p->name);
	out_note(c, "the change needs a restart of the supervisor");
	return run_systemctl(c, "restart", unit, "--no-block");
}

static int reload(struct cli *c, const struct plan *p, const struct view_service *view)
{
	enum update_kind kind = update_choose(p, view, true, false);
	bool is_pending;
	int code = 0;

	if (kind == UPDATE_START)
		return out_fail(
			c, CLI_UNAVAILABLE, NULL, "p2posd knows of no supervisor of '%s' on this server", p->name);
	/* A standby takes new timings by itself, as a holder does after a move. */
	is_pending = view->self->reload_key && plan_find_effect(p, view->self->reload_key) == SETTINGS_AFTER_MOVE;
	if (kind == UPDATE_RESTART && !is_pending && getenv("MAINPID") && cgroup_is_service_unit())
		return turn_into_restart(c, p);
	if (kind == UPDATE_RESTART && !is_pending)
		return refuse_restart(c, p, update_is_holder(view));
	if (update_is_holder(view) && !c->yes)
		code = update_protect_holder(c, p, view, is_pending ? UPDATE_DEFER : kind);
	else if (kind != UPDATE_NOTHING)
		(void)first_checks_run(c, p, view);
	if (!code && kind != UPDATE_NOTHING)
		code = update_reload(c, p);
	if (code)
		return code;
	preflight_warn_of_difference(c, p);
	return out_result(c,
		json_pack("{s:s, s:s, s:b, s:b}", "service", p->name, "file", p->path, "changed",
			kind != UPDATE_NOTHING, "pending", is_pending),
		CLI_OK, print_reloaded);
}

int cmd_service_reload(struct cli *c)
{
	struct view_service view = {0};
	struct plan p;
	int code = plan_init(&p, c, PLAN_RUN);

	if (!code && !plan_fetch_view(c, p.name, &view))
		code = out_fail(c, CLI_UNAVAILABLE, NULL, "%s was not applied: p2posd does not answer", p.path);
	if (!code)
		code = reload(c, &p, &view);
	view_service_deinit(&view);
	plan_deinit(&p);
	return code;
}
