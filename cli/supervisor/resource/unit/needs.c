/* SPDX-License-Identifier: Apache-2.0 */
/* needs.c: the units, the files and the user that the services of a group need for a start. */
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/supervisor/resource/program.h"
#include "cli/supervisor/resource/unit/validate.h"
#include "config/file.h"

#define SERVICE SYSTEMD_NAME ".Service"
#define COMMAND "sasbttttuii" /* the path, the arguments, whether it may fail, and its last run */

#define DEFAULT_PATH     "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
#define ENVIRONMENT_SIZE 16384 /* of a file; a PATH behind that is missed */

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

static bool is_bound(sd_bus *bus, const char *unit, const char *path)
{
	return is_below_bind(bus, unit, "BindPaths", path) || is_below_bind(bus, unit, "BindReadOnlyPaths", path);
}

static bool has_entry(sd_bus *bus, const char *unit, const char *key, const char *prefix)
{
	sd_bus_message *list = unit_get_property(bus, unit, SERVICE, key, "as");
	const bool has_list = list && sd_bus_message_enter_container(list, 'a', "s") > 0;
	bool is_found = false;

	for (const char *entry; has_list && !is_found && (entry = unit_next_name(list));)
		is_found = strncmp(entry, prefix, strlen(prefix)) == 0;
	sd_bus_message_unref(list);
	return is_found;
}

/* A pipe is not opened, because that would take its content. */
static bool may_set_path(const char *path)
{
	char text[ENVIRONMENT_SIZE];
	struct stat st;

	return stat(path, &st) == 0 &&
	       (!S_ISREG(st.st_mode) || strstr(file_read_start(path, text, sizeof(text)), "PATH="));
}

/* systemd reads these just before the start, so another unit may write them. Clears the PATH if one may set it. */
static bool find_missing_environment(
	sd_bus *bus, const char *unit, struct program_scope *s, char ret[RESOURCE_TEXT_SIZE])
{
	sd_bus_message *list = unit_get_property(bus, unit, SERVICE, "EnvironmentFiles", "a(sb)");
	const bool has_list = list && sd_bus_message_enter_container(list, 'a', "(sb)") > 0;
	bool is_missing = false;
	const char *path;
	int is_optional;

	while (has_list && !is_missing && sd_bus_message_read(list, "(sb)", &path, &is_optional) > 0) {
		const bool is_pattern = strpbrk(path, "*?[") != NULL,
			   is_absent = !is_optional && access(path, R_OK) != 0;

		if (is_pattern || is_absent || may_set_path(path))
			s->path = NULL;
		is_missing =
			is_absent && !is_pattern && program_lacks_file(path, R_OK, s) && !starts_suppliers(bus, unit);
		if (is_missing)
			resource_format(ret, "%s needs %s, which is missing", unit, path);
	}
	sd_bus_message_unref(list);
	return is_missing;
}

/* Reads one entry of a list of commands. The path replaces the first argument, which may be any name. */
static bool read_command(sd_bus_message *list, const char *ret[PROGRAM_WORDS_MAX + 1], int *ret_is_optional)
{
	size_t count = 0;

	if (sd_bus_message_enter_container(list, 'r', COMMAND) <= 0 || sd_bus_message_read(list, "s", &ret[0]) < 0 ||
		sd_bus_message_enter_container(list, 'a', "s") < 0)
		return false;
	for (const char *word; (word = unit_next_name(list)); count++)
		if (count > 0 && count < PROGRAM_WORDS_MAX)
			ret[count] = word;
	for (count = count ? count : 1; count <= PROGRAM_WORDS_MAX; count++)
		ret[count] = NULL;
	return sd_bus_message_exit_container(list) >= 0 && sd_bus_message_read(list, "b", ret_is_optional) >= 0 &&
	       sd_bus_message_skip(list, "ttttuii") >= 0 && sd_bus_message_exit_container(list) >= 0;
}

static bool find_missing_program(
	sd_bus *bus, const char *unit, const char *key, struct program_scope *s, char ret[RESOURCE_TEXT_SIZE])
{
	sd_bus_message *list = unit_get_property(bus, unit, SERVICE, key, "a(" COMMAND ")");
	const bool has_list = list && sd_bus_message_enter_container(list, 'a', "(" COMMAND ")") > 0;
	const char *argv[PROGRAM_WORDS_MAX + 1] = {NULL};
	char missing[RESOURCE_TEXT_SIZE];
	bool is_missing = false;
	int is_optional;

	while (has_list && !is_missing && read_command(list, argv, &is_optional)) {
		is_missing = !is_optional && program_find_missing(argv, s, missing) && !is_bound(bus, unit, missing);
		s->may_be_supplied = true; /* by this command */
	}
	if (is_missing)
		resource_format(ret, PROGRAM_NEEDS, unit, missing);
	sd_bus_message_unref(list);
	return is_missing;
}

/* Units inherit the PATH of systemd, and so does the supervisor. */
static bool find_missing_file(sd_bus *bus, const struct unit_member *m, char ret[RESOURCE_TEXT_SIZE])
{
	const bool has_own_path =
		has_entry(bus, m->name, "Environment", "PATH=") || has_entry(bus, m->name, "ExecSearchPath", "");
	char path[PATH_MAX], dir[RESOURCE_TEXT_SIZE];
	struct program_scope s = {.path = has_own_path ? NULL : path,
		.may_be_supplied = m->group->count > 1 || starts_suppliers(bus, m->name)};

	(void)snprintf(path, sizeof(path), DEFAULT_PATH ":%s", process_get_path());
	read_text(bus, m->name, SERVICE, "WorkingDirectory", dir);
	s.dir = dir[0] == '/' && !is_bound(bus, m->name, dir) ? dir : NULL;
	return find_missing_environment(bus, m->name, &s, ret) ||
	       find_missing_program(bus, m->name, "ExecStartPre", &s, ret) ||
	       find_missing_program(bus, m->name, "ExecStart", &s, ret);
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
	char path[RESOURCE_TEXT_SIZE] = "";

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
	return (find_missing_user(bus, m->name, ret) || find_missing_file(bus, m, ret)) && !has_own_root(bus, m->name);
}

bool unit_group_find_need(const struct unit_group *g, sd_bus *bus, char ret_reason[RESOURCE_TEXT_SIZE])
{
	for (const struct unit_member *m = g->members; m < g->members + g->count; m++)
		if (m->is_part && find_need(bus, m, ret_reason))
			return true;
	return false;
}
