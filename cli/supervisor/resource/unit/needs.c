/* SPDX-License-Identifier: Apache-2.0 */
/* needs.c: the units, the files and the user that the services of a group need for a start. */
#include <pwd.h>
#include <string.h>
#include <unistd.h>

#include "cli/supervisor/resource/unit/validate.h"

#define SERVICE SYSTEMD_NAME ".Service"

/* `ret` is empty after an error. */
static void read_text(
	sd_bus *bus, const char *unit, const char *interface, const char *key, char ret[RESOURCE_TEXT_SIZE])
{
	sd_bus_message *reply = unit_get_property(bus, unit, interface, key, "s");
	const char *text = "";

	if (reply)
		(void)sd_bus_message_read(reply, "s", &text);
	resource_format(ret, "%s", text);
	sd_bus_message_unref(reply);
}

static bool is_below_bind(sd_bus *bus, const char *unit, const char *key, const char *path)
{
	sd_bus_message *list = unit_get_property(bus, unit, SERVICE, key, "a(ssbt)");
	const bool has_list = list && sd_bus_message_enter_container(list, 'a', "(ssbt)") > 0;
	const char *to;
	bool is_below = false;

	while (has_list && !is_below && sd_bus_message_read(list, "(ssbt)", NULL, &to, NULL, NULL) > 0)
		is_below = strncmp(path, to, strlen(to)) == 0;
	sd_bus_message_unref(list);
	return is_below;
}

/* Does its start also start a service or a mount, other than those that systemd adds to ordinary services? */
static bool starts_suppliers(sd_bus *bus, const char *unit)
{
	static const char *const keys[] = {"Requires", "Wants", "BindsTo"};
	static const char *const implied[] = {"-.mount", "tmp.mount", NULL};
	bool is_found = false;

	for (size_t k = 0; k < sizeof(keys) / sizeof(keys[0]) && !is_found; k++) {
		sd_bus_message *list = unit_get_names(bus, unit, keys[k]);

		for (const char *name; !is_found && (name = unit_next_name(list));)
			is_found =
				(strstr(name, ".mount") || strstr(name, ".service")) && !unit_is_one_of(name, implied);
		sd_bus_message_unref(list);
	}
	return is_found;
}

/* With `is_first`, no command and no other member of the group can have created the file or its directory. */
static bool lacks_file(sd_bus *bus, const char *unit, const char *path, int mode, bool is_first)
{
	if (path[0] != '/' || strpbrk(path, "*?[") || access(path, mode) == 0)
		return false;
	if (!resource_lacks_file(path, mode) && (!is_first || strstr(path, "/run/") || starts_suppliers(bus, unit)))
		return false;
	return !is_below_bind(bus, unit, "BindPaths", path) && !is_below_bind(bus, unit, "BindReadOnlyPaths", path);
}

/* Each entry of the list begins with a path. The fields `skipped` follow, and then whether it is optional. */
struct file_list {
	const char *key, *type, *entry, *skipped, *rest;
	int mode;
};

/* Clears `is_first` once it has passed a command. */
static bool find_missing_file(
	sd_bus *bus, const char *unit, const struct file_list *l, bool *is_first, char ret[RESOURCE_TEXT_SIZE])
{
	sd_bus_message *list = unit_get_property(bus, unit, SERVICE, l->key, l->type);
	bool is_missing = false, has_list = list && sd_bus_message_enter_container(list, 'a', l->type + 1) > 0;

	while (has_list && !is_missing && sd_bus_message_enter_container(list, 'r', l->entry) > 0) {
		const char *path = "";
		int is_optional = 1;

		has_list = sd_bus_message_read(list, "s", &path) >= 0 && sd_bus_message_skip(list, l->skipped) >= 0 &&
			   sd_bus_message_read(list, "b", &is_optional) >= 0 &&
			   sd_bus_message_skip(list, l->rest) >= 0 && sd_bus_message_exit_container(list) >= 0;
		is_missing = !is_optional && lacks_file(bus, unit, path, l->mode, *is_first);
		*is_first &= l->mode != X_OK;
		if (is_missing)
			resource_format(ret, "%s needs %s, which is missing%s", unit, path,
				l->mode == X_OK ? " or not executable" : "");
		if (!is_missing && !is_optional && l->mode == X_OK && resource_lacks_interpreter(path)) {
			resource_format(ret, "%s needs %s, whose interpreter is missing", unit, path);
			is_missing = true;
		}
	}
	sd_bus_message_unref(list);
	return is_missing;
}

/* Its paths and its user are then not those of this process. */
static bool has_own_root(sd_bus *bus, const char *unit)
{
	char directory[RESOURCE_TEXT_SIZE], image[RESOURCE_TEXT_SIZE];

	read_text(bus, unit, SERVICE, "RootDirectory", directory);
	read_text(bus, unit, SERVICE, "RootImage", image);
	return directory[0] || image[0];
}

static bool find_missing_user(sd_bus *bus, const char *unit, char ret[RESOURCE_TEXT_SIZE])
{
	char user[RESOURCE_TEXT_SIZE];

	read_text(bus, unit, SERVICE, "User", user);
	if (!user[strspn(user, "0123456789")] || getpwnam(user))
		return false;
	resource_format(ret, "%s needs the user %s, which does not exist", unit, user);
	return !unit_has_flag(bus, unit, SERVICE, "DynamicUser");
}

static bool find_missing_unit(sd_bus *bus, const char *unit, char ret[RESOURCE_TEXT_SIZE])
{
	sd_bus_message *list = unit_get_names(bus, unit, "Requires");
	char state[RESOURCE_TEXT_SIZE];
	bool is_missing = false;

	for (const char *name; !is_missing && (name = unit_next_name(list));) {
		/* Most services require these by default, and a masked mount may be mounted all the same. */
		if (strcmp(name, "sysinit.target") == 0 || strstr(name, ".slice") || strstr(name, ".mount"))
			continue;
		read_text(bus, name, SYSTEMD_NAME ".Unit", "LoadState", state);
		is_missing = strcmp(state, "not-found") == 0 || strcmp(state, "masked") == 0;
		if (is_missing)
			resource_format(ret, "%s requires %s, whose load state is '%s'", unit, name, state);
	}
	sd_bus_message_unref(list);
	return is_missing;
}

static bool find_need(sd_bus *bus, const struct unit_member *m, char ret[RESOURCE_TEXT_SIZE])
{
	static const struct file_list lists[] = {
		{"EnvironmentFiles", "a(sb)", "sb", "", "", R_OK},
		{"ExecStartPre", "a(sasbttttuii)", "sasbttttuii", "as", "ttttuii", X_OK},
		{"ExecStart", "a(sasbttttuii)", "sasbttttuii", "as", "ttttuii", X_OK},
	};
	char path[RESOURCE_TEXT_SIZE] = "";
	bool has_need, is_first = m->group->count == 1;

	if (m->needs_reload) /* systemd still has the unit, but only until its next reload */
		read_text(bus, m->name, SYSTEMD_NAME ".Unit", "FragmentPath", path);
	if (path[0] && access(path, F_OK) != 0) {
		resource_format(ret, "the unit file %s is missing", path);
		return true;
	}
	if (find_missing_unit(bus, m->name, ret))
		return true;
	if (strcmp(strrchr(m->name, '.'), ".service") != 0)
		return false;
	has_need = find_missing_user(bus, m->name, ret);
	for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]) && !has_need; i++)
		has_need = find_missing_file(bus, m->name, &lists[i], &is_first, ret);
	return has_need && !has_own_root(bus, m->name);
}

bool unit_group_find_need(const struct unit_group *g, sd_bus *bus, char ret_reason[RESOURCE_TEXT_SIZE])
{
	for (const struct unit_member *m = g->members; m < g->members + g->count; m++)
		if (m->is_part && find_need(bus, m, ret_reason))
			return true;
	return false;
}
