/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/update.h"

#include <poll.h>
#include <string.h>

#include "cli/rpc.h"
#include "cli/supervisor/hooks.h"
#include "cli/ui/out.h"

#define DAEMON_MS 5000
#define RELOAD_MS 30000 /* then the command fails, and the file applies from the next start */
#define POLL_MS   20

json_t *update_fetch_view(struct cli *c, const char *service, bool *ret_is_up)
{
	json_t *view = NULL;
	char reason[32] = "";

	*ret_is_up = rpc_try(c, "service.get", json_pack("{s:s}", "service", service), DAEMON_MS, &view, reason) == 0 ||
		     strcmp(reason, "not_found") == 0;
	return view;
}

static const json_t *find_self(const json_t *view)
{
	const json_t *candidates = json_object_get(view, "candidates");

	for (size_t i = 0; i < json_array_size(candidates); i++)
		if (json_is_true(json_object_get(json_array_get(candidates, i), "self")))
			return json_array_get(candidates, i);
	return NULL;
}

bool update_is_holder(const json_t *view)
{
	return json_equal(json_object_get(find_self(view), "peer_id"), json_object_get(view, "holder"));
}

static bool has_settings(const json_t *self, const struct plan *p)
{
	return strcmp(out_text(self, "definition"), p->hash) == 0 &&
	       out_number(self, "priority") == p->definition.priority;
}

/* The report counts more than the file, which may have been changed by other means. */
enum update_kind update_choose(const struct plan *p, const json_t *view, bool is_changed, bool may_interrupt)
{
	const json_t *self = find_self(view);
	const char *key = json_string_value(json_object_get(self, "reload_key"));
	enum settings_effect effect = key ? plan_find_effect(p, key) : SETTINGS_RESTART;

	if (!self || strcmp(out_text(self, "state"), report_state_name(REPORT_STOPPED)) == 0)
		return UPDATE_START;
	if (effect == SETTINGS_AT_ONCE)
		return has_settings(self, p) ? UPDATE_NOTHING : UPDATE_RELOAD;
	if (effect == SETTINGS_AFTER_MOVE)
		return update_is_holder(view) && !may_interrupt ? UPDATE_DEFER : UPDATE_RESTART;
	return is_changed || !has_settings(self, p) ? UPDATE_RESTART : UPDATE_NOTHING;
}

static bool run_check(struct check *check)
{
	enum check_result result;

	check_start(check, NULL);
	while ((result = check_step(check)) == CHECK_NOTHING)
		(void)poll(&(struct pollfd){check_fd(check), POLLIN, 0}, 1, POLL_MS);
	return result == CHECK_PASSED;
}

int update_protect_holder(struct cli *c, const struct plan *p, const json_t *view, enum update_kind kind)
{
	/* The checks that it has now pass, so one that fails is new, wherever the definition comes from. */
	bool is_healthy = strcmp(out_text(find_self(view), "state"), report_state_name(REPORT_RUNNING)) == 0 &&
			  !json_is_true(json_object_get(view, "paused"));

	if (!update_is_holder(view) || kind == UPDATE_NOTHING)
		return 0;
	if (kind == UPDATE_RESTART)
		return out_fail(c, CLI_FAILED, NULL,
			"this change restarts the supervisor, which interrupts '%s' on this server; move the service "
			"first, or add --yes",
			p->name);
	hooks_init_environment(p->name, rpc_socket_path(c));
	(void)hooks_set_holder(find_self(view), true, (uint64_t)out_number(view, "token"));
	for (size_t k = 0; k < p->policy.check_count; k++) {
		enum policy_check_kind type = p->policy.checks[k].kind;

		if (type != POLICY_READY &&
			(is_healthy || cli_given(c, type == POLICY_REQUIRED ? "require" : "check")) &&
			!run_check(p->checks[k]))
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
	json_t *view = NULL;
	int code = rpc_call(c, "service.reload", json_pack("{s:s}", "service", p->name), 0, &view);

	while (!code && !has_settings(find_self(view), p)) {
		if (cli_clock_ms() > until_ms)
			code = out_fail(c, CLI_TEMPFAIL, NULL,
				"%s was written, but the supervisor has not loaded it; see its log, then repeat this "
				"command",
				p->path);
		cli_pause_ms(POLL_MS);
		json_decref(view);
		view = update_fetch_view(c, p->name, &(bool){false});
	}
	json_decref(view);
	return code;
}
