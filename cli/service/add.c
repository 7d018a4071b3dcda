/* SPDX-License-Identifier: Apache-2.0 */
/* service add and service remove: install or delete a service file, and the instance of p2pos-service@ that runs it. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/rpc.h"
#include "cli/service/address.h"
#include "cli/service/plan.h"
#include "cli/service/unit.h"
#include "cli/ui/out.h"
#include "config/file.h"
#include "proto/base/err.h"
#include "proto/lease/wire.h"

#define UNIT_SIZE    (LEASE_NAME_SIZE + 32)
#define SYSTEMCTL_MS (15 * 60 * 1000) /* longer than the unit's own timeouts */
#define DAEMON_MS    5000

static void name_unit(const char *service, char ret[UNIT_SIZE])
{
	(void)snprintf(ret, UNIT_SIZE, "p2pos-service@%s.service", service);
}

/* The unit reads only the default directory. */
static bool manages_unit(const struct cli *c)
{
	return !cli_given(c, "dir") && sd_booted() > 0;
}

/* `option` may be NULL. */
static struct child_result try_systemctl(const char *verb, const char *unit, const char *option)
{
	char *argv[] = {"systemctl", (char *)verb, (char *)unit, (char *)option, NULL};
	struct child child = CHILD_INIT;

	child_start(&child, &(struct child_opts){.argv = argv, .timeout_ms = SYSTEMCTL_MS});
	child_wait(&child);
	return child.result;
}

/* Returns 0, or the exit code of an error that has been printed. */
static int run_systemctl(struct cli *c, const char *verb, const char *unit, const char *option)
{
	struct child_result r = try_systemctl(verb, unit, option);

	return r.code ? out_fail(c, CLI_FAILED, NULL, "systemd could not %s %s: %s", verb, unit, r.reason) : 0;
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

/* The fence of a killed supervisor would go on dropping an address that no later supervisor claims. `old` is the text
 * of a service file, and `keep` may be NULL. */
static void remove_old_addresses(struct bytes old, const struct definition *keep)
{
	struct definition_error error;
	struct definition d = {0};

	if (old.len == 0 || definition_parse(old, &d, &error))
		return;
	for (size_t i = 0; i < d.resource_count; i++)
		if (d.resources[i].kind == DEFINITION_ADDRESS && !has_address(keep, d.resources[i].argument))
			address_remove_leftovers(d.resources[i].argument);
	definition_deinit(&d);
}

/* ---- add ---- */

/* Returns the view of the service, or NULL if it has none. `ret_is_up` says whether the daemon answered. */
static json_t *fetch_view(struct cli *c, const char *service, bool *ret_is_up)
{
	json_t *view = NULL;
	char reason[32] = "";

	*ret_is_up = rpc_try(c, "service.get", json_pack("{s:s}", "service", service), DAEMON_MS, &view, reason) == 0 ||
		     strcmp(reason, "not_found") == 0;
	return view;
}

/* Without the daemon, the service may be running anywhere. */
static bool may_have_holder(struct cli *c, const char *service)
{
	bool is_up;
	json_t *view = fetch_view(c, service, &is_up);
	bool has_holder = json_is_string(json_object_get(view, "holder"));

	json_decref(view);
	return has_holder || !is_up;
}

static int verify_resources(struct cli *c, const struct plan *p)
{
	const struct definition *d = &p->definition;
	size_t first = p->policy.resource_count - d->resource_count; /* after the watchdog */
	struct resource_error error = {0};
	int code = 0;

	for (size_t i = 0; i < d->resource_count && !code; i++) {
		const struct definition_resource *r = &d->resources[i];

		/* The second look is for a server that was set up at the same time, and has just taken the address. */
		if (r->kind == DEFINITION_ADDRESS && !may_have_holder(c, p->name) &&
			!address_check_unused(p->resources[first + i], &error) && !may_have_holder(c, p->name))
			code = plan_fail(c, &error);
		else if (r->kind == DEFINITION_POSTGRES)
			code = postgres_verify(c, r->argument, d->synchronous);
		else if (r->kind == DEFINITION_COMMAND && r->argument[0] != '/' && strchr(r->argument, '/'))
			code = out_fail(c, CLI_USAGE, plan_hint,
				"the command '%s' needs an absolute path, because the "
				"service does not run in this directory",
				r->argument);
	}
	return code;
}

/* `old` receives the previous text of the file, and stays empty if there was none. */
static int write_file(struct cli *c, const struct plan *p, struct buf *old, bool *ret_is_changed)
{
	const char *dir = cli_given(c, "dir") ? cli_value(c, "dir") : PLAN_DIR;
	struct buf text = BUF_INIT;
	struct definition_error error;
	struct definition before = {0};
	int err = 0;

	if (mkdir(dir, 0755) && errno != EEXIST)
		return fail_write(c, "create", dir, errno == EACCES, strerror(errno));
	*ret_is_changed = file_read(p->path, old, NULL) || definition_parse(buf_bytes(old), &before, &error) ||
			  !json_equal(before.json, p->definition.json);
	(void)definition_print(&text, &p->definition);
	if (*ret_is_changed)
		err = file_replace(p->path, buf_bytes(&text), 0600); /* a command's arguments may be secret */
	definition_deinit(&before);
	buf_deinit(&text);
	return err ? fail_write(c, "write", p->path, err == P2P_ERR_DENIED, err_text(err)) : 0;
}

/* True if the file was changed by other means, or an earlier run was interrupted before the restart. */
static bool runs_other_definition(const json_t *view, const struct plan *p)
{
	const json_t *candidates = json_object_get(view, "candidates");

	for (size_t i = 0; i < json_array_size(candidates); i++) {
		const json_t *c = json_array_get(candidates, i);

		if (json_is_true(json_object_get(c, "self")))
			return strcmp(out_text(c, "definition"), p->hash) != 0 ||
			       out_number(c, "priority") != p->definition.priority;
	}
	return false;
}

/* Otherwise systemd would retry a definition that cannot work for ever. The error has been printed. */
static void undo_add(struct cli *c, const struct plan *p, const char *unit, struct bytes old)
{
	json_t *result = NULL;
	char reason[32];

	if (old.len > 0) {
		if (file_replace(p->path, old, 0600) == 0)
			(void)try_systemctl("restart", unit, "--no-block");
		return;
	}
	(void)try_systemctl("disable", unit, "--now");
	(void)try_systemctl("reset-failed", unit, NULL);
	(void)unlink(p->path);
	unit_unbind(p->name, NULL);
	(void)rpc_try(c, "service.forget", json_pack("{s:s}", "service", p->name), DAEMON_MS, &result, reason);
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

static int start_unit(struct cli *c, const struct plan *p, const char *unit, struct bytes old, bool is_changed)
{
	bool is_up;
	json_t *view = fetch_view(c, p->name, &is_up);
	bool must_restart = is_changed || runs_other_definition(view, p);
	int code = run_systemctl(c, "enable", unit, NULL);
	struct child_result start = {0};

	json_decref(view);
	if (!code && !is_up)
		out_note(c, "warning: p2posd does not answer; the service starts when it does");
	if (!code && must_restart)
		code = run_systemctl(c, "stop", unit, NULL);
	if (!code && must_restart) {
		unit_unbind(p->name, &p->definition);
		remove_old_addresses(old, &p->definition);
	}
	if (!code)
		start = try_systemctl("start", unit, is_up ? NULL : "--no-block");
	if (start.code)
		code = fail_start(c, unit, start.reason);
	if (code && is_changed)
		undo_add(c, p, unit, old);
	return code;
}

static void print_added(struct cli *c, json_t *r)
{
	printf("Service %s: %s\n", out_text(r, "service"), out_text(r, "summary"));
	printf("%s %s\n", json_is_true(json_object_get(r, "changed")) ? "Wrote" : "No change to", out_text(r, "file"));
	if (json_is_string(json_object_get(r, "unit")))
		printf("%s is enabled. Add the service on every server that may run it.\n", out_text(r, "unit"));
	else if (!cli_given(c, "dir"))
		printf("Nothing was started, because systemd does not run here. Have your init system run "
		       "'service run %s'.\n",
			out_text(r, "service"));
}

int cmd_service_add(struct cli *c)
{
	struct buf old = BUF_WITH_MAX(DEFINITION_BYTES_MAX);
	struct plan p;
	char unit[UNIT_SIZE];
	bool is_changed = false;
	int code = plan_init(&p, c, false);

	name_unit(c->argv[0], unit);
	if (!code)
		code = plan_check_daemon(c);
	if (!code)
		code = verify_resources(c, &p);
	if (!code)
		code = write_file(c, &p, &old, &is_changed);
	if (!code && manages_unit(c))
		code = start_unit(c, &p, unit, buf_bytes(&old), is_changed);
	else if (!code)
		remove_old_addresses(buf_bytes(&old), &p.definition);
	if (!code)
		code = out_result(c,
			json_pack("{s:s, s:s, s:s, s:b, s:s?}", "service", p.name, "summary", p.summary, "file", p.path,
				"changed", is_changed, "unit", manages_unit(c) ? unit : NULL),
			CLI_OK, print_added);
	plan_deinit(&p);
	buf_deinit(&old);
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
			reason);
	json_decref(result);
	return 0;
}

int cmd_service_remove(struct cli *c)
{
	const char *service = c->argv[0];
	struct buf old = BUF_WITH_MAX(DEFINITION_BYTES_MAX);
	char unit[UNIT_SIZE], *path = NULL;
	bool is_changed = false;
	int code = plan_find_file(c, &path);

	name_unit(service, unit);
	if (!code && manages_unit(c) && geteuid() != 0)
		code = fail_write(c, "remove", path, true, "");
	if (!code && manages_unit(c))
		code = run_systemctl(c, "disable", unit, "--now");
	if (!code)
		code = forget_candidate(c, service, &is_changed);
	if (!code && file_read(path, &old, NULL) == 0)
		remove_old_addresses(buf_bytes(&old), NULL);
	if (!code && unlink(path) == 0)
		is_changed = true;
	else if (!code && errno != ENOENT)
		code = fail_write(c, "remove", path, errno == EACCES, strerror(errno));
	if (!code && manages_unit(c))
		unit_unbind(service, NULL);
	if (!code)
		code = out_result(c,
			json_pack("{s:s, s:s, s:b}", "service", service, "file", path, "changed", is_changed), CLI_OK,
			print_removed);
	buf_deinit(&old);
	free(path);
	return code;
}
