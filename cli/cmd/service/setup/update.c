/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cmd/service/setup/update.h"

#include <string.h>

#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/cmd/service/setup/first_checks.h"
#include "cli/ui/out.h"
#include "proto/service/postgres/host.h"

#define RELOAD_MS 30000 /* then the command fails, and the file applies from the next start */
#define POLL_MS   20

bool update_is_holder(const struct view_service *view)
{
	return view->self && view->self->is_holder;
}

static bool has_settings(const struct view_candidate *self, const struct plan *p)
{
	const char *wanted = p->definition.replication_address, *reported;

	if (!self || !view_is_same(self->definition, p->hash) || self->priority != p->definition.priority)
		return false;
	reported = view_find_detail(self, PG_HOST_KEY);
	return wanted ? view_is_same(reported, wanted) : !reported;
}

/* The report counts more than the file, which may have been changed by other means. */
enum update_kind update_choose(
	const struct plan *p, const struct view_service *view, bool is_changed, bool may_interrupt)
{
	const struct view_candidate *self = view->self;
	enum settings_effect effect;

	if (!self || self->state == REPORT_STOPPED)
		return UPDATE_START;
	effect = self->reload_key ? plan_find_effect(p, self->reload_key) : SETTINGS_RESTART;
	if (effect == SETTINGS_AT_ONCE)
		return has_settings(self, p) ? UPDATE_NOTHING : UPDATE_RELOAD;
	if (effect == SETTINGS_AFTER_MOVE)
		return update_is_holder(view) && !may_interrupt ? UPDATE_DEFER : UPDATE_RESTART;
	return is_changed || !has_settings(self, p) ? UPDATE_RESTART : UPDATE_NOTHING;
}

int update_protect_holder(struct cli *c, const struct plan *p, const struct view_service *view, enum update_kind kind)
{
	/* The checks that it has now pass, so one that fails is new, wherever the definition comes from. */
	bool is_healthy = view->self && view->self->state == REPORT_RUNNING && !view->is_paused;

	if (!update_is_holder(view) || kind == UPDATE_NOTHING)
		return 0;
	if (kind == UPDATE_RESTART)
		return out_fail(c, CLI_FAILED, NULL,
			"this change restarts the supervisor, which interrupts '%s' on this server; move the service "
			"first, or add --yes",
			p->name);
	first_checks_set_environment(c, p, view);
	for (size_t k = 0; k < p->policy.check_count; k++) {
		enum policy_check_kind type = p->policy.checks[k].kind;

		if (type != POLICY_READY &&
			(is_healthy || cli_given(c, type == POLICY_REQUIRED ? "require" : "check")) &&
			!check_run(p->checks[k]))
			return out_fail(c, CLI_FAILED, NULL,
				"the %s fails (%s), which would interrupt '%s' on this server; correct it, or add "
				"--yes",
				p->policy.checks[k].label, check_reason(p->checks[k]), p->name);
	}
	return 0;
}

int update_reload(struct cli *c, const struct plan *p)
{
	int64_t until_ms = cli_clock_ms() + RELOAD_MS;
	struct view_service view = {0};
	struct view_error error;
	json_t *reply = NULL;
	int code = rpc_call(c, "service.reload", json_pack("{s:s}", "service", p->name), 0, &reply);

	if (!code && view_decode_service(reply, &view, &error))
		code = reply_fail(c, "service.reload", &error);
	json_decref(reply);
	while (!code && !has_settings(view.self, p)) {
		if (cli_clock_ms() > until_ms)
			code = out_fail(c, CLI_TEMPFAIL, NULL,
				"%s was written, but the supervisor has not loaded it; see its log, then repeat this "
				"command",
				p->path);
		cli_pause_ms(POLL_MS);
		view_service_deinit(&view);
		(void)plan_fetch_view(c, p->name, &view);
	}
	view_service_deinit(&view);
	return code;
}
