/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/unit/daemon.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

#define UNIT_INTERFACE    SYSTEMD_NAME ".Unit"
#define SERVICE_INTERFACE SYSTEMD_NAME ".Service"

/* Patterns for matches(). */
#define PACKAGED_PATH "/@(bin|sbin|lib|usr/bin|usr/sbin|usr/lib|usr/libexec|usr/share)/*"
#define SHELL_SCRIPT  "#!*sh[[:space:]]*"
#define COMMAND_LINE  "*([ \t])Exec@(Condition|Start|StartPre|StartPost|Stop)[ \t=]*"

struct object {
	sd_bus *bus;
	char *path;
};

static bool matches(const char *text, const char *pattern)
{
	return fnmatch(pattern, text, FNM_EXTMATCH) == 0;
}

static bool has_setting(const struct object *o, const char *interface, const char *key, const char *pattern)
{
	char *value = NULL;
	int err = sd_bus_get_property_string(o->bus, SYSTEMD_NAME, o->path, interface, key, NULL, &value);
	bool found = err >= 0 && matches(value, pattern);

	free(value);
	return found;
}

/* Looks at the first `count` lines. A file that cannot be read may have any line. */
static bool may_have_line(const char *path, const char *pattern, size_t count)
{
	FILE *f = fopen(path, "re");
	bool found = false;
	char line[256];

	if (!f)
		return true;
	for (size_t i = 0; i < count && !found && fgets(line, sizeof(line), f); i++)
		found = matches(line, pattern);
	found |= ferror(f) != 0;
	(void)fclose(f);
	return found;
}

static bool has_packaged_commands(const struct object *o)
{
	bool are_packaged = has_setting(o, UNIT_INTERFACE, "FragmentPath", PACKAGED_PATH);
	char **drop_ins = NULL;

	if (sd_bus_get_property_strv(o->bus, SYSTEMD_NAME, o->path, UNIT_INTERFACE, "DropInPaths", NULL, &drop_ins) < 0)
		return false;
	for (char **path = drop_ins; path && *path; path++) {
		are_packaged &= !may_have_line(*path, COMMAND_LINE, SIZE_MAX);
		free(*path);
	}
	free((void *)drop_ins);
	return are_packaged;
}

/* Managers of containers, virtual machines and jobs have one of these settings. */
static bool manages_other_work(const struct object *o)
{
	int delegates = 1;

	(void)sd_bus_get_property_trivial(
		o->bus, SYSTEMD_NAME, o->path, SERVICE_INTERFACE, "Delegate", NULL, 'b', &delegates);
	return delegates || !has_setting(o, SERVICE_INTERFACE, "KillMode", "@(control-group|mixed)");
}

static bool runs_daemon(const struct object *o, const struct unit_proof *p)
{
	bool is_script;

	if (!matches(p->program, PACKAGED_PATH))
		return false;
	if (container_is_wrapper_command(p->program))
		return false;
	if (manages_other_work(o))
		return false;
	is_script = may_have_line(p->program, SHELL_SCRIPT, 1);
	/* A script such as apachectl leaves a daemon. One that stays may only wait for work that runs elsewhere. */
	if (has_packaged_commands(o))
		return has_setting(o, SERVICE_INTERFACE, "Type", is_script ? "forking" : "!(oneshot)");
	if (is_script)
		return false;
	if (p->start.count > 1 || p->stop.count > 1) /* the others may mount and unmount a disk */
		return false;
	/* The program itself reports that it serves. */
	return has_setting(o, SERVICE_INTERFACE, "Type", "notify*") &&
	       has_setting(o, SERVICE_INTERFACE, "NotifyAccess", "main");
}

bool unit_is_daemon(const struct unit_member *m, sd_bus *bus)
{
	struct object o = {.bus = bus};
	bool is_daemon;

	if (m->proof.remains_after_exit)
		return false;
	if (m->proof.container.place != CONTAINER_NONE)
		return false;
	if (sd_bus_path_encode(SYSTEMD_PATH "/unit", m->name, &o.path) < 0)
		return false;
	is_daemon = runs_daemon(&o, &m->proof);
	free(o.path);
	return is_daemon;
}
