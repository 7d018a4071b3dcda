/* SPDX-License-Identifier: Apache-2.0 */
/* service add, set, export and remove: manage a service file, and the instance of p2pos-service@ that runs it. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "cli/local/edit.h"
#include "cli/local/service_file.h"
#include "cli/rpc.h"
#include "cli/supervisor/resource/address/address.h"
#include "cli/supervisor/commands.h"
#include "cli/cmd/service/setup/first_checks.h"
#include "cli/supervisor/plan.h"
#include "cli/cmd/service/postgres/command.h"
#include "cli/supervisor/postgres/postgres.h"
#include "cli/cmd/service/setup/preflight.h"
#include "cli/supervisor/removal.h"
#include "cli/supervisor/resource/route/route.h"
#include "cli/supervisor/systemctl.h"
#include "cli/supervisor/resource/unit/unit.h"
#include "cli/cmd/service/setup/update.h"
#include "cli/ui/out.h"
#include "config/file.h"
#include "proto/base/err.h"
#include "proto/lease/wire.h"

#define UNIT_SIZE (LEASE_NAME_SIZE + 32)
#define DAEMON_MS 5000
#define FILE_MODE 0600 /* a command's arguments may be secret */

static void name_unit(const char *service, char ret[UNIT_SIZE])
{
	(void)snprintf(ret, UNIT_SIZE, "p2pos-service@%s.service", service);
}

/* The unit reads only the default directory. */
static bool manages_unit(const struct cli *c)
{
	return !cli_given(c, "dir") && sd_booted() > 0;
}

static int fail_write(struct cli *c, const char *verb, const char *path, bool is_denied, const char *reason)
{
	return out_fail(c, is_denied ? CLI_NOPERM : CLI_CANTCREAT, NULL, "cannot %s %s: %s", verb, path,
		is_denied ? "permission denied; this command needs root" : reason);
}

static bool has_address(const struct definition *d, const char *argument)
{
	for (size_t i = 0; d && i < d->resource_count; i++)
		if (d->resources[i].kind == DEFINITION_ADDRESS && strcmp(d->resources[i].argument, argument) == 0)
			return true;
	return false;
}

static void remove_routes(const struct definition *d)
{
	for (size_t i = 0; i < d->resource_count; i++)
		if (d->resources[i].kind == DEFINITION_ROUTE)
			route_remove_leftovers(d->resources[i].argument);
}

/* The fence of a killed supervisor would go on dropping an address that no later supervisor claims. `old` is the text
 * of a service file, and `keep` may be NULL. */
static void remove_old_addresses(struct bytes old, const struct definition *keep)
{
	struct definition_error error;
	struct definition d = {0};

	if (old.len == 0 || definition_parse(old, &d, &error))
		return;
	remove_routes(&d);
	for (size_t i = 0; i < d.resource_count; i++)
		if (d.resources[i].kind == DEFINITION_ADDRESS && !has_address(keep, d.resources[i].argument))
			address_remove_leftovers(d.resources[i].argument);
	definition_deinit(&d);
}

/* ---- add and set ---- */

struct change {
	struct buf old;  /* the text of the service file */
	bool is_changed; /* the file */
	bool is_up;      /* the daemon */
	enum update_kind kind;
	size_t disabled; /* the number of enabled units that have been disabled */
};

/* `old` receives the text of the file, and stays empty if there is none. */
static int compare_file(struct cli *c, const struct plan *p, struct buf *old, bool *ret_is_changed)
{
	struct definition_error error;
	struct definition before = {0};
	char flaw[SERVICE_FILE_ERROR_SIZE];

	if (service_file_check_access(p->path, flaw))
		return out_fail(c, CLI_CONFIG, plan_hint, "%s", flaw);
	*ret_is_changed = file_read(p->path, old, NULL) || definition_parse(buf_bytes(old), &before, &error) ||
			  !json_equal(before.json, p->definition.json);
	definition_deinit(&before);
	return 0;
}

/* A missing file has no lock, so another command may have created it since it was compared. */
static int create_file(struct cli *c, const struct plan *p, struct bytes text)
{
	struct buf other = BUF_WITH_MAX(DEFINITION_BYTES_MAX);
	int err = file_create(p->path, text, FILE_MODE);

	if (err == P2P_ERR_EXISTS && file_read(p->path, &other, NULL) == 0 && bytes_eq(buf_bytes(&other), text))
		err = 0;
	buf_deinit(&other);
	if (err == P2P_ERR_EXISTS)
		return out_fail(c, CLI_TEMPFAIL, NULL,
			"nothing was changed: another command has just created %s with a different definition", p->path);
	return err ? fail_write(c, "write", p->path, err == P2P_ERR_DENIED, err_text(err)) : edit_lock(c, p->path);
}

static int write_file(struct cli *c, const struct plan *p)
{
	const char *dir = cli_given(c, "dir") ? cli_value(c, "dir") : CLI_SERVICES_DEFAULT;
	struct buf text = BUF_INIT;
	int err = 0, code = 0;

	if (mkdir(dir, 0755) && errno != EEXIST)
		return fail_write(c, "create", dir, errno == EACCES, strerror(errno));
	(void)definition_print(&text, &p->definition);
	if (edit_is_locked(p->path))
		err = edit_replace(p->path, buf_bytes(&text), FILE_MODE);
	else
		code = create_file(c, p, buf_bytes(&text));
	buf_deinit(&text);
	return err ? fail_write(c, "write", p->path, err == P2P_ERR_DENIED, err_text(err)) : code;
}

/* Otherwise systemd would retry a definition that cannot work for ever. The error has been printed. */
static void undo_add(struct cli *c, const struct plan *p, const char *unit, struct bytes old)
{
	struct view_service view;
	json_t *result = NULL;
	char reason[32];

	if (old.len > 0) {
		if (edit_replace(p->path, old, FILE_MODE) == 0)
			(void)try_systemctl("restart", unit, "--no-block");
		return;
	}
	(void)try_systemctl("disable", unit, "--now");
	(void)try_systemctl("reset-failed", unit, NULL);
	(void)unlink(p->path);
	(void)sandbox_update(c, NULL, &(bool){false});
	if (service_file_is_removed(p->name)) /* its units were guarded before */
		(void)try_systemctl("enable", unit, "--now");
	else
		unit_unbind(p->name, NULL);
	/* Without `peer`, this would also end a service that has lost its candidates and is still down. */
	(void)plan_fetch_view(c, p->name, &view);
	if (view.self)
		(void)rpc_try(c, "service.forget",
			json_pack("{s:s, s:s}", "service", p->name, "peer", view.self->peer_id), DAEMON_MS, &result,
			reason);
	view_service_deinit(&view);
	json_decref(result);
}

/* A supervisor that cannot use a resource leaves the reason as the status of its unit. */
static int fail_start(struct cli *c, const char *unit, const char *reason)
{
	struct child_result status = try_systemctl("show", unit, "--property=StatusText");
	const char *text = strchr(status.output, '=');
	int len = text ? (int)strcspn(++text, "\n") : 0;

	if (len > 0)
		return out_fail(c, CLI_FAILED, plan_hint, "%s did not start: %.*s", unit, len, text);
	return out_fail(c, CLI_FAILED, NULL, "%s did not start: %s", unit, reason);
}

static int start_unit(struct cli *c, const struct plan *p, const char *unit, const struct change *change)
{
	struct bytes old = buf_bytes(&change->old);
	bool must_restart = change->kind == UPDATE_RESTART || (change->kind == UPDATE_START && change->is_changed);
	struct child_result start = {0};
	int code;

	if (old.len == 0 && must_restart) /* after a removal, the unit may be about to disable itself */
		(void)try_systemctl("stop", unit, NULL);
	code = run_systemctl(c, "enable", unit, NULL);
	if (!code && !change->is_up)
		out_note(c, "warning: p2posd does not answer; the service starts when it does");
	if (!code && must_restart)
		code = run_systemctl(c, "stop", unit, NULL);
	if (!code && must_restart)
		remove_old_addresses(old, &p->definition);
	if (!code) /* a supervisor that keeps running gets it at its next start */
		code = sandbox_update(c, &p->definition, &(bool){false});
	if (!code)
		start = try_systemctl("start", unit, change->is_up ? NULL : "--no-block");
	if (start.code)
		code = fail_start(c, unit, start.reason);
	if (code && must_restart && change->is_changed)
		undo_add(c, p, unit, old);
	if (!code)
		removal_delete_marker(p->name);
	return code;
}

static void print_change(struct cli *c, json_t *r)
{
	bool is_dry = cli_given(c, "dry-run");
	const char *wrote = is_dry ? "Would write" : "Wrote";
	json_t *unit;
	size_t i;

	printf("Service %s: %s\n", out_text(r, "service"), out_text(r, "summary"));
	json_array_foreach (json_object_get(r, "disabled_units"), i, unit)
		printf("%s %s\n", is_dry ? "Would disable" : "Disabled", json_string_value(unit));
	printf("%s %s\n", json_is_true(json_object_get(r, "changed")) ? wrote : "No change to", out_text(r, "file"));
	if (json_is_true(json_object_get(r, "reloaded")))
		printf("The supervisor %s the change without a restart.\n", is_dry ? "would apply" : "applied");
	if (json_is_true(json_object_get(r, "pending")) && json_is_string(json_object_get(r, "unit")))
		printf("This server holds the service, so the term and the stop timings change after the next move.\n"
		       "To apply them now, which interrupts the service, add --yes.\n");
	if (json_is_true(json_object_get(r, "restarted")))
		printf("The supervisor %s restarted.\n", is_dry ? "would be" : "was");
	(void)fflush(stdout);
}

static void print_added(struct cli *c, json_t *r)
{
	print_change(c, r);
	if (json_is_string(json_object_get(r, "unit")))
		printf("%s is enabled. Add the service on every server that may run it.\n", out_text(r, "unit"));
	else if (!cli_given(c, "dir"))
		printf("Nothing was started, because systemd does not run here. Have your init system run "
		       "'service run %s'.\n",
			out_text(r, "service"));
}

/* They keep running, because the supervisor stops them in order and proves the stop. */
static int disable_units(struct cli *c, const struct plan *p, struct change *change)
{
	const json_t *units = p->context.enabled_units;
	int code = 0;

	while (!code && change->disabled < json_array_size(units))
		code = run_systemctl(c, "disable", json_string_value(json_array_get(units, change->disabled++)), NULL);
	return code;
}

/* Without a service file, nothing else would start them at the next boot. */
static void restore_units(const struct plan *p, const struct change *change)
{
	struct buf text = BUF_WITH_MAX(DEFINITION_BYTES_MAX);
	bool is_undone = file_read(p->path, &text, NULL) || bytes_eq(buf_bytes(&text), buf_bytes(&change->old));

	for (size_t i = 0; i < change->disabled && is_undone; i++)
		(void)try_systemctl("enable", json_string_value(json_array_get(p->context.enabled_units, i)), NULL);
	buf_deinit(&text);
}

static int mark_new_copies(struct cli *c, const struct definition *d)
{
	int code = 0;

	for (size_t i = 0; i < d->resource_count && !code; i++)
		if (d->resources[i].kind == DEFINITION_POSTGRES)
			code = postgres_mark_outsider(c, d->resources[i].argument);
	return code;
}

static int apply_change(struct cli *c, const struct plan *p, const char *unit, struct change *change)
{
	int code = change->old.len == 0 ? mark_new_copies(c, &p->definition) : 0;

	if (!code)
		code = disable_units(c, p, change);
	if (!code && change->is_changed)
		code = write_file(c, p);
	if (!code && (change->kind == UPDATE_RELOAD || change->kind == UPDATE_DEFER))
		code = update_reload(c, p);
	if (!code && unit)
		code = start_unit(c, p, unit, change);
	else if (!code && (change->kind == UPDATE_START || change->kind == UPDATE_RESTART))
		remove_old_addresses(buf_bytes(&change->old), &p->definition);
	if (!code && !unit && (change->kind == UPDATE_RESTART || change->kind == UPDATE_DEFER))
		out_note(c, "warning: the running supervisor keeps its %s until you restart it",
			change->kind == UPDATE_DEFER ? "term and stop timings" : "definition");
	if (code)
		restore_units(p, change);
	return code;
}

/* Whatever can refuse or ask comes before the first change. `ret_is_untested`: a --check could not run yet. */
static int confirm_change(struct cli *c, const struct plan *p, enum plan_source source, const struct view_service *view,
	const struct change *change, bool has_unit, bool *ret_is_untested)
{
	bool is_dry = cli_given(c, "dry-run"), is_holder = update_is_holder(view), protects_holder;
	int code = 0;

	/* Scripts rely on `service add` with options to replace the definition in any case. */
	if (change->kind == UPDATE_RELOAD || change->kind == UPDATE_DEFER)
		protects_holder = source == PLAN_SET || p->is_imported;
	else
		protects_holder = source == PLAN_SET && has_unit && !is_dry;
	if (protects_holder && is_holder && !c->yes)
		code = update_protect_holder(c, p, view, change->kind);
	else if (!is_dry && (source == PLAN_ADD || change->kind != UPDATE_NOTHING))
		*ret_is_untested = first_checks_run(c, p, view);
	if (!code && has_unit && is_holder && change->kind == UPDATE_RESTART && !c->yes)
		code = preflight_confirm_handover(c, p);
	return code ? code : preflight_confirm_units(c, p, has_unit && !is_holder && change->kind != UPDATE_NOTHING);
}

/* The change does not depend on p2posd, so a missing record is only worth a warning if the user gave a reason. */
static void record_change(struct cli *c, const char *service, const char *action)
{
	json_t *params = json_pack("{s:s, s:s}", "service", service, "action", action), *result = NULL;
	char error[32];

	if (rpc_try(c, "service.note_change", params, DAEMON_MS, &result, error) != 0 && c->reason)
		out_note(c, "warning: p2posd has not recorded the reason (%s)",
			error[0] ? error : "it does not respond");
	json_decref(result);
}

static int install(struct cli *c, struct plan *p, enum plan_source source)
{
	struct change change = {.old = BUF_WITH_MAX(DEFINITION_BYTES_MAX)};
	bool is_dry = cli_given(c, "dry-run"), is_untested = false;
	char name[UNIT_SIZE];
	const char *unit = manages_unit(c) ? name : NULL;
	struct view_service view;
	int code;

	change.is_up = plan_fetch_view(c, p->name, &view);
	code = compare_file(c, p, &change.old, &change.is_changed);
	name_unit(p->name, name);
	/* `service set` also applies what was edited in the file, where only the reload key may show it. */
	change.kind = update_choose(
		p, &view, change.is_changed || (source == PLAN_SET && view.self && view.self->reload_key), c->yes);
	/* `service set` does not start a supervisor that an operator has stopped. */
	if (unit && source == PLAN_SET && change.kind == UPDATE_START && try_systemctl("is-active", unit, NULL).code)
		unit = NULL;
	/* It may be serving all the same: during a restart of the daemon, or through a tiebreaker. */
	if (!code && unit && source == PLAN_SET && !change.is_up && change.is_changed && !c->yes && !is_dry)
		code = out_fail(c, CLI_TEMPFAIL, NULL,
			"p2posd does not answer, so this change would restart the supervisor; try again, or add --yes");
	if (!code && change.is_up && source == PLAN_ADD)
		code = preflight_check_grant(c, p);
	if (!code)
		code = preflight_check_addresses(c, p);
	if (!code)
		code = preflight_check_resources(c, p);
	if (!code)
		code = confirm_change(c, p, source, &view, &change, unit != NULL, &is_untested);
	if (!code && !is_dry)
		code = apply_change(c, p, unit, &change);
	if (!code && !is_dry && change.is_changed && (change.is_up || c->reason))
		record_change(c, p->name, source == PLAN_ADD ? "add" : "set");
	if (!code && !is_dry && unit && change.kind == UPDATE_RESTART)
		code = first_checks_follow_handover(c, p, &view);
	if (!code)
		code = out_result(c,
			json_pack("{s:s, s:s, s:s, s:b, s:s?, s:b, s:b, s:b, s:O}", "service", p->name, "summary", p->summary,
				"file", p->path, "changed", change.is_changed, "unit", unit, "reloaded",
				change.kind == UPDATE_RELOAD, "restarted", unit && change.kind == UPDATE_RESTART,
				"pending", change.kind == UPDATE_DEFER, "disabled_units", p->context.enabled_units),
			CLI_OK, source == PLAN_ADD && !is_dry ? print_added : print_change);
	if (!code && is_untested && unit && change.is_up)
		first_checks_follow_start(c, p);
	if (!code && view.is_stopped)
		out_note(c, "the service stays stopped until you start it");
	view_service_deinit(&view);
	buf_deinit(&change.old);
	return code;
}

static int define_service(struct cli *c, enum plan_source source)
{
	struct plan p;
	int code = plan_init(&p, c, source);

	if (!code)
		code = preflight_check_overlaps(c, &p);
	if (!code)
		code = install(c, &p, source);
	if (!code && source == PLAN_ADD && !p.definition.tiebreaker)
		preflight_warn_of_two_voters(c, &p.definition);
	if (!code)
		preflight_warn_of_difference(c, &p);
	plan_deinit(&p);
	return code;
}

int cmd_service_add(struct cli *c)
{
	return define_service(c, PLAN_ADD);
}

int cmd_service_set(struct cli *c)
{
	return define_service(c, PLAN_SET);
}

/* ---- export ---- */

int cmd_service_export(struct cli *c)
{
	struct definition d = {0};
	struct buf text = BUF_INIT;
	char *path = NULL;
	int code = plan_find_file(c, &path);

	if (!code)
		code = plan_read_file(c, path, &d);
	if (!code && (c->json || c->field))
		code = out_result(c,
			json_pack("{s:s, s:s, s:O}", "service", c->argv[0], "file", path, "definition", d.json), CLI_OK,
			NULL);
	else if (!code && definition_print(&text, &d) == 0)
		(void)fputs(buf_cstr(&text), stdout);
	buf_deinit(&text);
	definition_deinit(&d);
	free(path);
	return code;
}

/* ---- cleanup ---- */

/* The ExecStopPost= of p2pos-service@, because systemd kills the guards of the routes together with the supervisor. */
int cmd_service_cleanup(struct cli *c)
{
	struct definition d = {0};
	char *path = NULL;
	int code = plan_find_file(c, &path);

	if (!code)
		code = plan_read_file(c, path, &d);
	if (!code)
		remove_routes(&d);
	definition_deinit(&d);
	free(path);
	return code;
}

/* ---- remove ---- */

static void print_removed(struct cli *c, json_t *r)
{
	(void)c;
	if (json_is_true(json_object_get(r, "changed")))
		printf("Removed service %s from this server.\n", out_text(r, "service"));
	else
		printf("Service %s is not defined on this server.\n", out_text(r, "service"));
	if (json_is_true(json_object_get(r, "guarded")))
		printf("Its units cannot start here until it is removed on every server. --force releases them now.\n");
}

/* Without this, the cluster would go on listing this node as a stopped candidate. */
static int forget_candidate(struct cli *c, const char *service, bool *is_changed)
{
	json_t *result = NULL;
	char reason[32] = "";

	if (rpc_try(c, "service.forget", json_pack("{s:s}", "service", service), DAEMON_MS, &result, reason) == 0)
		*is_changed |= json_is_true(json_object_get(result, "changed"));
	else if (strcmp(reason, "busy") == 0)
		return out_fail(c, CLI_FAILED, NULL,
			"the service '%s' still has a supervisor on this server; stop "
			"that process, then repeat this command",
			service);
	else if (strcmp(reason, "not_found") != 0)
		out_note(c,
			"warning: p2posd was not told (%s), so the cluster still lists this candidate; repeat "
			"this command later",
			reason[0] ? reason : "it does not respond");
	json_decref(result);
	return 0;
}

#define STRANDED_MS      3000 /* a candidate that was just removed still looks unready for a moment */
#define STRANDED_POLL_MS 100

/* An online candidate whose supervisor has stopped does not count, because it is usually being removed too. */
static bool strands_candidate(const struct view_service *view)
{
	bool has_unready = false;

	if (!update_is_holder(view) || view->state != REGISTRY_STATE_RUNNING)
		return false;
	view_each_candidate (view, x) {
		if (x->state == REPORT_STANDBY)
			return false;
		has_unready |= !x->is_self && (x->state != REPORT_STOPPED || !x->is_online);
	}
	return has_unready;
}

static int check_handover(struct cli *c, const char *service)
{
	const int64_t until_ms = cli_clock_ms() + STRANDED_MS;
	struct view_service view;
	int code = 0;

	(void)plan_fetch_view(c, service, &view);
	while (strands_candidate(&view) && !c->yes && cli_clock_ms() < until_ms) {
		view_service_deinit(&view);
		cli_pause_ms(STRANDED_POLL_MS);
		(void)plan_fetch_view(c, service, &view);
	}
	if (strands_candidate(&view) && !c->yes) {
		code = out_fail(c, CLI_FAILED, NULL,
			"not removed: '%s' runs here and has no ready standby, so it would go down; stop it first, or "
			"add --yes",
			service);
	} else if (update_is_holder(&view) && view.candidate_count > 1) {
		out_note(c, "warning: this server holds '%s', %s", service,
			view.standby_count ? "so another candidate starts it next" : "and no standby is ready");
		out_note(c, "to remove it everywhere, stop it first: p2posctl service stop %s", service);
	} else if (update_is_holder(&view)) {
		out_note(c, "warning: this is the last candidate, so '%s' ends for the whole cluster", service);
	}
	view_service_deinit(&view);
	return code;
}

static int release_database(struct cli *c, const char *service, const struct definition *d)
{
	for (size_t i = 0; i < d->resource_count; i++)
		if (d->resources[i].kind == DEFINITION_POSTGRES)
			postgres_remove_leftovers(c, d->resources[i].argument, service);
	return postgres_delete_record(c, service);
}

static int remove_service(struct cli *c, const char *service, const char *path)
{
	struct buf old = BUF_WITH_MAX(DEFINITION_BYTES_MAX);
	char unit[UNIT_SIZE];
	struct definition_error error;
	struct definition d = {0};
	bool is_changed = false, has_database = false, is_guarded = false;
	int code = edit_lock(c, path);

	name_unit(service, unit);
	if (!code && file_read(path, &old, NULL) == 0 && definition_parse(buf_bytes(&old), &d, &error) == 0)
		has_database = definition_count(&d, DEFINITION_POSTGRES) > 0;
	if (has_database)
		code = postgres_check_removal(c, service);
	if (!code)
		code = check_handover(c, service);
	if (!code && manages_unit(c))
		code = run_systemctl(c, "disable", unit, "--now");
	if (!code)
		code = forget_candidate(c, service, &is_changed);
	if (!code)
		remove_old_addresses(buf_bytes(&old), NULL);
	if (!code && has_database)
		code = release_database(c, service, &d);
	if (!code && unlink(path) == 0)
		is_changed = true;
	else if (!code && errno != ENOENT)
		code = fail_write(c, "remove", path, errno == EACCES, strerror(errno));
	if (!code && manages_unit(c))
		code = sandbox_update(c, NULL, &(bool){false});
	if (!code && manages_unit(c))
		code = removal_finish(c, unit, &is_guarded);
	if (!code && is_changed)
		record_change(c, service, "remove");
	if (!code)
		code = out_result(c,
			json_pack("{s:s, s:s, s:b, s:b}", "service", service, "file", path, "changed", is_changed,
				"guarded", is_guarded),
			CLI_OK, print_removed);
	definition_deinit(&d);
	buf_deinit(&old);
	return code;
}

int cmd_service_remove(struct cli *c)
{
	char *path = NULL;
	int code = plan_find_file(c, &path);

	if (!code && manages_unit(c) && geteuid() != 0)
		code = fail_write(c, "remove", path, true, "");
	if (!code)
		code = cli_given(c, "dry-run") ? removal_preview(c, c->argv[0], path)
					       : remove_service(c, c->argv[0], path);
	free(path);
	return code;
}
