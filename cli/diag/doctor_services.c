/* SPDX-License-Identifier: Apache-2.0 */
/* The checks of `doctor` for services, their files, and the systemd units of services and leases. */
#include <errno.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/diag/doctor.h"
#include "cli/local/service_file.h"
#include "cli/reply.h"
#include "cli/process/child.h"
#include "cli/ui/out.h"
#include "cli/ui/overview.h"
#include "proto/base/text.h"
#include "proto/diagnose/verdict.h"

#define ENABLED_UNITS "/etc/systemd/system/*.wants/"
#define NAME_SIZE     256           /* of a file */
#define SYSTEMCTL_MS  10000

static bool has_enabled_unit(const char *service)
{
	char pattern[sizeof(ENABLED_UNITS) + NAME_SIZE];
	glob_t found = {0};
	bool has_unit;

	(void)snprintf(pattern, sizeof(pattern), ENABLED_UNITS "p2pos-service@%s.service", service);
	has_unit = glob(pattern, 0, NULL, &found) == 0;
	globfree(&found);
	return has_unit;
}

/* The cluster remembers a candidate until `service remove`, also if the server has lost its disk. A running supervisor
 * may have got its definition from the command line. Returns whether it reported a failure. */
static bool check_lost_definition(struct doctor *d, const struct view_service *service)
{
	const char *name = service->name;
	char path[sizeof(CLI_SERVICES_DEFAULT) + NAME_SIZE], fix[NAME_SIZE + 128];
	bool is_stopped = service->self && service->self->state == REPORT_STOPPED;

	(void)snprintf(path, sizeof(path), CLI_SERVICES_DEFAULT "/%s.json", name);
	if (strcmp(d->data_dir, CLI_STATE_DEFAULT) != 0 || access(path, F_OK) == 0 || errno != ENOENT ||
		!(is_stopped || (has_enabled_unit(name) && !service_file_is_removed(name))))
		return false;
	(void)snprintf(fix, sizeof(fix),
		"add the service here again; or, if this server must not run it: p2posctl service remove %s", name);
	doctor_say(d, DOCTOR_FAIL, "service file", fix,
		"this server was a candidate for %s, but %s is missing; its application may run here without the lease",
		name, path);
	return true;
}

static void check_fencing(struct doctor *d, const struct view_service *service)
{
	view_each_candidate (service, c) {
		const char *risk = view_find_detail(c, REPORT_UNFENCED_KEY);
		struct buf text = BUF_INIT;

		if (!risk || c->state == REPORT_STOPPED)
			continue;
		(void)text_escape(&text, bytes_str(risk), REPORT_DETAILS_BYTES);
		doctor_say(d, DOCTOR_WARN, "fencing", NULL, "%s on %s: %s", service->name, view_name_candidate(c),
			buf_cstr(&text));
		buf_deinit(&text);
	}
}

static void check_service(struct doctor *d, const json_t *row, const struct view_service *service)
{
	json_t *advice = json_array();

	if (!check_lost_definition(d, service)) /* otherwise it would advise a start that cannot work */
		verdict_advise(service, advice);
	if (service->level == REGISTRY_LEVEL_OK)
		doctor_say(d, DOCTOR_OK, "service", NULL, "%s is running on %s; standbys: %s", out_text(row, "name"),
			out_text(row, "holder"), out_text(row, "standbys"));
	else
		doctor_say(d, service->level == REGISTRY_LEVEL_WARNING ? DOCTOR_WARN : DOCTOR_FAIL, "service",
			json_string_value(json_array_get(advice, 0)), "%s: %s", out_text(row, "name"),
			out_text(row, "reason"));
	check_fencing(d, service);
	json_decref(advice);
}

/* ---- units ---- */

/* Reads KEY=VALUE from the output of systemctl. */
static const char *read_property(const char *output, const char *key, char to[32])
{
	const char *at = strstr(output, key);

	at = at ? at + strlen(key) : "";
	(void)snprintf(to, 32, "%.*s", (int)strcspn(at, "\n"), at);
	return to;
}

static void report_unit(struct doctor *d, const char *unit, const char *output)
{
	char active[32], enabled[32], load[32], fix[NAME_SIZE + 128];
	bool is_active = strcmp(read_property(output, "ActiveState=", active), "active") == 0;
	bool is_enabled = strncmp(read_property(output, "UnitFileState=", enabled), "enabled", strlen("enabled")) == 0;

	if (strcmp(read_property(output, "LoadState=", load), "loaded") != 0) {
		doctor_say(d, DOCTOR_FAIL, "unit", NULL, "systemd cannot load %s (%s)", unit, load);
	} else if (!is_enabled) {
		(void)snprintf(fix, sizeof(fix), "start it now and at every boot: systemctl enable --now %s", unit);
		doctor_say(d, is_active ? DOCTOR_WARN : DOCTOR_FAIL, "unit", fix, "%s is %s and not enabled", unit, active);
	} else if (!is_active) {
		(void)snprintf(fix, sizeof(fix), "find out why it does not run: journalctl -u %s -n 30", unit);
		doctor_say(d, DOCTOR_FAIL, "unit", fix, "%s is enabled, but its state is '%s'", unit, active);
	} else {
		doctor_say(d, DOCTOR_OK, "unit", NULL, "%s is active and enabled", unit);
	}
}

static void check_unit(struct doctor *d, char *unit)
{
	char *const argv[] = {"systemctl", "show", "--property=LoadState,ActiveState,UnitFileState", unit, NULL};
	struct child_result result;

	if (access("/run/systemd/system", F_OK) != 0)
		return;
	result = child_run(argv, SYSTEMCTL_MS);
	if (result.code == 0)
		report_unit(d, unit, result.output);
	else
		doctor_say(d, DOCTOR_WARN, "unit", NULL, "the query for %s %s", unit, result.reason);
}

/* The file name of `path` up to its last dot. */
static char *get_stem(const char *path, char to[NAME_SIZE])
{
	const char *name = strrchr(path, '/') + 1;

	(void)snprintf(to, NAME_SIZE, "%.*s", (int)(strrchr(name, '.') - name), name);
	return to;
}

/* A unit that also has a service file is reported once, because doctor_say() drops repetitions. */
static void check_enabled_units(struct doctor *d)
{
	glob_t found = {0};
	char unit[NAME_SIZE];

	if (glob(ENABLED_UNITS "p2pos-service@*.service", 0, NULL, &found) == 0)
		for (size_t i = 0; i < found.gl_pathc; i++)
			check_unit(d, get_stem(found.gl_pathv[i], unit));
	globfree(&found);
}

/* ---- service files ---- */

static void check_definition(struct doctor *d, const char *path)
{
	char error[SERVICE_FILE_ERROR_SIZE];
	struct definition definition;
	enum cli_exit code = service_file_read(path, &definition, error);

	if (code)
		doctor_say(d, code == CLI_NOPERM ? DOCTOR_WARN : DOCTOR_FAIL, "service file", NULL, "%s", error);
	else
		definition_deinit(&definition);
}

/* `list` is NULL if the daemon has sent none. */
static void check_file(struct doctor *d, const char *path, const struct view_services *list)
{
	char name[NAME_SIZE], unit[NAME_SIZE + 16];
	const char *flaw = definition_check_name(get_stem(path, name));

	if (flaw) {
		doctor_say(d, DOCTOR_FAIL, "service file", NULL, "a file in %s has an invalid name: %s", CLI_SERVICES_DEFAULT, flaw);
		return;
	}
	check_definition(d, path);
	if (d->has_daemon && !(list && view_find_service(list, name)))
		doctor_say(d, DOCTOR_FAIL, "service", NULL, "%s is defined on this server, but %s", name,
			list ? "its supervisor has never run" : "the running p2posd does not support services");
	(void)snprintf(unit, sizeof(unit), "p2pos-service@%s", name);
	check_unit(d, unit);
}

static void check_files(struct doctor *d, const struct view_services *list)
{
	glob_t found = {0};

	if (access(CLI_SERVICES_DEFAULT, R_OK | X_OK) != 0 && errno == EACCES)
		doctor_say(d, DOCTOR_WARN, "service file", "use sudo", "permission denied: cannot read %s", CLI_SERVICES_DEFAULT);
	if (glob(CLI_SERVICES_DEFAULT "/*.json", 0, NULL, &found) == 0)
		for (size_t i = 0; i < found.gl_pathc; i++)
			check_file(d, found.gl_pathv[i], list);
	globfree(&found);
}

void doctor_check_services(struct doctor *d)
{
	struct view_services services = {0};
	struct view_error error;
	struct top t = {0};
	json_t *rows, *row;
	const char *problem;
	size_t i;

	if (d->has_daemon && (t.services = reply_try(d->c, "service.list", NULL)))
		t.status = reply_try(d->c, "node.status", NULL); /* for the names and the voters */
	if (t.services && view_decode_service_list(t.services, &services, &error)) {
		doctor_say(d, DOCTOR_FAIL, "service", NULL, REPLY_INVALID_FORMAT, "service.list", error.text);
		top_deinit(&t);
		return;
	}
	rows = overview_list_services(&t);
	json_array_foreach(rows, i, row)
		check_service(d, row, view_find_service(&services, json_string_value(json_object_get(row, "name"))));
	problem = overview_find_witness_problem(&t);
	if (problem)
		doctor_say(d, DOCTOR_WARN, "witness", VERDICT_WITNESS_ADVICE, "%s", problem);
	/* The files and units of the system do not belong to a node that has a data directory of its own. */
	if (strcmp(d->data_dir, CLI_STATE_DEFAULT) == 0) {
		check_files(d, t.services ? &services : NULL);
		check_enabled_units(d);
	}
	json_decref(rows);
	view_services_deinit(&services);
	top_deinit(&t);
}
