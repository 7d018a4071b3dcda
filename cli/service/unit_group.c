/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/unit_group.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/service/refuse.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

#define ANCESTORS_MAX 256 /* further units are not searched for a start at boot */

static bool is_one_of(const char *word, const char *const *words)
{
	for (; *words; words++)
		if (strcmp(word, *words) == 0)
			return true;
	return false;
}

bool unit_member_is_down(const struct unit_member *m)
{
	return strcmp(m->state, "inactive") == 0 || strcmp(m->state, "failed") == 0;
}

static void init_member(struct unit_member *m, struct unit_group *g, const char *name)
{
	*m = (struct unit_member){.group = g};
	(void)text_copy(m->name, sizeof(m->name), bytes_str(name));
}

void unit_group_init(struct unit_group *g, const char *unit, const char *guard)
{
	memset(g, 0, sizeof(*g));
	init_member(&g->members[g->count++], g, unit);
	g->members[0].is_part = true;
	init_member(&g->guard, g, guard);
}

static struct unit_member *find_member(const struct unit_group *g, const char *name)
{
	for (size_t i = 0; i < g->count; i++)
		if (strcmp(g->members[i].name, name) == 0)
			return (struct unit_member *)&g->members[i];
	return NULL;
}

bool unit_group_has_path(const struct unit_group *g, const char *path)
{
	char *name = NULL;
	bool found = sd_bus_path_decode(path, SYSTEMD_PATH "/unit", &name) > 0 &&
		     (find_member(g, name) || strcmp(name, g->guard.name) == 0);

	free(name);
	return found;
}

/* ---- reading ---- */

static void request_properties(struct unit_member *m, sd_bus *bus);

static void note_call(struct unit_member *m, int result)
{
	if (result >= 0)
		m->group->pending++;
	else
		resource_format(m->group->error, "cannot reach systemd: %s", strerror(-result));
}

/* Returns whether the reply is no error. */
static bool note_reply(struct unit_member *m, sd_bus_message *reply)
{
	const sd_bus_error *e = sd_bus_message_get_error(reply);

	m->group->pending--;
	if (e)
		resource_format(m->group->error, "cannot read the state of %s: %s", m->name,
			e->message ? e->message : e->name);
	return !e;
}

static int read_dependents(struct unit_member *m, sd_bus_message *reply, bool are_parts)
{
	struct unit_group *g = m->group;
	const char *name;
	int err = sd_bus_message_enter_container(reply, 'v', "as");

	if (err < 0 || (err = sd_bus_message_enter_container(reply, 'a', "s")) < 0)
		return err;
	while ((err = sd_bus_message_read(reply, "s", &name)) > 0) {
		struct unit_member *other = find_member(g, name);

		if (!other && g->count == UNIT_GROUP_MAX) {
			g->has_overflowed = true;
			continue;
		}
		if (!other) {
			other = &g->members[g->count++];
			init_member(other, g, name);
			g->has_changed = true;
			request_properties(other, sd_bus_message_get_bus(reply));
		}
		other->is_referenced = true;
		other->is_part |= are_parts && m->is_part;
	}
	if (err < 0 || (err = sd_bus_message_exit_container(reply)) < 0)
		return err;
	return sd_bus_message_exit_container(reply);
}

static int read_text(sd_bus_message *reply, char *ret, size_t size)
{
	const char *text = "";
	int err = sd_bus_message_read(reply, "v", "s", &text);

	(void)text_copy(ret, size, bytes_str(text));
	return err;
}

static int read_property(struct unit_member *m, sd_bus_message *reply, const char *key)
{
	static const char *const dependents[] = {
		"ConsistsOf", "BoundBy", "RequiredBy", "RequisiteOf", "PropagatesStopTo", NULL};
	const char *text = "";
	uint32_t number = 0;
	int err, flag = 0;

	if (strcmp(key, "Id") == 0) /* replaces an alias, which signals do not use */
		return read_text(reply, m->name, sizeof(m->name));
	if (strcmp(key, "LoadState") == 0)
		return read_text(reply, m->load_state, sizeof(m->load_state));
	if (strcmp(key, "ActiveState") == 0)
		return read_text(reply, m->state, sizeof(m->state));
	if (strcmp(key, "SubState") == 0)
		return read_text(reply, m->sub_state, sizeof(m->sub_state));
	if (strcmp(key, "Result") == 0)
		return read_text(reply, m->result, sizeof(m->result));
	if (strcmp(key, "NRestarts") == 0)
		return sd_bus_message_read(reply, "v", "u", &m->restarts);
	if (is_one_of(key, dependents) && m != &m->group->guard)
		return read_dependents(m, reply, strcmp(key, "ConsistsOf") == 0);
	if (strcmp(key, "Job") == 0) {
		err = sd_bus_message_read(reply, "v", "(uo)", &number, &text);
		m->has_job = number != 0;
	} else if (strcmp(key, "ControlGroup") == 0) {
		err = sd_bus_message_read(reply, "v", "s", &text);
		m->has_cgroup = text[0] != '\0';
	} else if (strcmp(key, "RefuseManualStart") == 0 || strcmp(key, "RefuseManualStop") == 0) {
		err = sd_bus_message_read(reply, "v", "b", &flag);
		m->refuses_control |= flag;
	} else if (strcmp(key, "NeedDaemonReload") == 0) {
		err = sd_bus_message_read(reply, "v", "b", &flag);
		m->needs_reload = flag;
	} else {
		err = sd_bus_message_skip(reply, "v");
	}
	return err;
}

static int on_processes(sd_bus_message *reply, void *arg, sd_bus_error *ret)
{
	struct unit_member *m = arg;

	(void)ret;
	if (sd_bus_message_is_method_error(reply, SYSTEMD_NAME ".NoSuchUnit")) /* unloaded since, so it was empty */
		m->group->pending--;
	else if (note_reply(m, reply))
		m->has_leftovers =
			sd_bus_message_enter_container(reply, 'a', "(sus)") < 0 || sd_bus_message_at_end(reply, 0) <= 0;
	return 0;
}

static int on_properties(sd_bus_message *reply, void *arg, sd_bus_error *ret)
{
	struct unit_member *m = arg;
	const char *key;
	int err;

	(void)ret;
	if (!note_reply(m, reply))
		return 0;
	m->has_leftovers = false;
	err = sd_bus_message_enter_container(reply, 'a', "{sv}");
	while (err >= 0 && (err = sd_bus_message_enter_container(reply, 'e', "sv")) > 0)
		if ((err = sd_bus_message_read(reply, "s", &key)) >= 0 && (err = read_property(m, reply, key)) >= 0)
			err = sd_bus_message_exit_container(reply);
	m->has_effects = strcmp(m->sub_state, "exited") == 0 || (m->has_effects && strcmp(m->state, "inactive") != 0);
	if (err < 0)
		resource_format(m->group->error, "cannot read the state of %s: %s", m->name, strerror(-err));
	else if (unit_member_is_down(m) && m->has_cgroup)
		note_call(m, sd_bus_call_method_async(sd_bus_message_get_bus(reply), NULL, SYSTEMD_NAME, SYSTEMD_PATH,
				     SYSTEMD_MANAGER, "GetUnitProcesses", on_processes, m, "s", m->name));
	return 0;
}

/* systemd loads a unit when its object is used. The empty interface name stands for all interfaces. */
static void request_properties(struct unit_member *m, sd_bus *bus)
{
	char *path = NULL;
	int err = sd_bus_path_encode(SYSTEMD_PATH "/unit", m->name, &path);

	if (err >= 0)
		err = sd_bus_call_method_async(bus, NULL, SYSTEMD_NAME, path, "org.freedesktop.DBus.Properties",
			"GetAll", on_properties, m, "s", "");
	note_call(m, err);
	free(path);
}

/* Instances of a template come and go. */
static void forget_former_members(struct unit_group *g)
{
	for (size_t i = g->count; i-- > 1;) {
		struct unit_member *m = &g->members[i];

		if (!m->is_referenced && unit_member_is_down(m) && !m->has_leftovers && !m->has_effects) {
			*m = g->members[--g->count];
			g->has_changed = true;
		}
	}
}

void unit_group_read(struct unit_group *g, sd_bus *bus)
{
	forget_former_members(g);
	g->error[0] = '\0';
	g->has_overflowed = false;
	for (size_t i = 0; i < g->count; i++) {
		g->members[i].is_referenced = false;
		request_properties(&g->members[i], bus);
	}
	request_properties(&g->guard, bus);
}

const char *unit_group_find_gap(const struct unit_group *g)
{
	_Static_assert(UNIT_GROUP_MAX == 64, "the text below names the limit");

	if (g->error[0])
		return g->error;
	return g->has_overflowed ? "more than 63 units stop together with it" : NULL;
}

/* ---- validation ---- */

struct ancestors {
	struct {
		char *name;
		size_t child; /* through which it starts the group; its own index for a member */
	} at[ANCESTORS_MAX];
	size_t count;
};

static void add_ancestor(struct ancestors *a, const char *name, size_t child)
{
	for (size_t i = 0; i < a->count; i++)
		if (strcmp(a->at[i].name, name) == 0)
			return;
	if (a->count == ANCESTORS_MAX)
		return;
	a->at[a->count].name = xstrdup(name);
	a->at[a->count++].child = child;
}

static void add_parents(struct ancestors *a, sd_bus *bus, size_t child)
{
	static const char *const keys[] = {"WantedBy", "RequiredBy", "BoundBy", "UpheldBy"};
	char *path = NULL;

	if (sd_bus_path_encode(SYSTEMD_PATH "/unit", a->at[child].name, &path) < 0)
		return;
	for (size_t k = 0; k < sizeof(keys) / sizeof(keys[0]); k++) {
		char **names = NULL;

		if (sd_bus_get_property_strv(bus, SYSTEMD_NAME, path, SYSTEMD_NAME ".Unit", keys[k], NULL, &names) < 0)
			continue; /* UpheldBy is new in systemd 249 */
		for (char **name = names; name && *name; name++) {
			add_ancestor(a, *name, child);
			free(*name);
		}
		free(names);
	}
	free(path);
}

/* Finds the unit through which a boot starts a member. */
static bool find_start_at_boot(const struct unit_group *g, sd_bus *bus, char ret[UNIT_NAME_SIZE])
{
	static const char *const boot_targets[] = {"sysinit.target", "basic.target", "multi-user.target",
		"graphical.target", "local-fs.target", "remote-fs.target", "sockets.target", "timers.target",
		"paths.target", NULL};
	struct ancestors a = {.count = 0};
	bool found = false;

	add_ancestor(&a, g->members[0].name, 0);
	for (size_t i = 1; i < g->count; i++)
		if (!is_one_of(g->members[i].name, boot_targets))
			add_ancestor(&a, g->members[i].name, a.count);
	for (size_t i = 0; i < a.count && !found; i++) {
		found = is_one_of(a.at[i].name, boot_targets);
		if (found)
			(void)text_copy(ret, UNIT_NAME_SIZE, bytes_str(a.at[a.at[i].child].name));
		else
			add_parents(&a, bus, i);
	}
	for (size_t i = 0; i < a.count; i++)
		free(a.at[i].name);
	return found;
}

static bool wait_for_reading(struct unit_group *g, sd_bus *bus)
{
	int err = 0;

	while (g->pending && err >= 0)
		if ((err = sd_bus_process(bus, NULL)) == 0)
			err = sd_bus_wait(bus, UINT64_MAX); /* every call has a timeout */
	if (err < 0)
		resource_format(g->error, "cannot reach systemd: %s", strerror(-err));
	return !unit_group_find_gap(g);
}

static bool check_members(const struct unit_group *g, struct resource_error *ret)
{
	const struct unit_member *unit = &g->members[0];

	if (strcmp(unit->load_state, "not-found") == 0)
		resource_refuse(ret, CLI_NOINPUT, "--unit %s: no such unit", unit->name);
	else if (strcmp(unit->load_state, "loaded") != 0)
		resource_refuse(ret, CLI_CONFIG, "--unit %s cannot be started: its load state is '%s'", unit->name,
			unit->load_state);
	else if (unit->refuses_control)
		resource_refuse(ret, CLI_CONFIG, "--unit %s has RefuseManualStart= or RefuseManualStop=", unit->name);
	else
		ret->code = CLI_OK;
	for (size_t i = 0; i < g->count && !ret->code; i++)
		if (strcmp(g->members[i].name, "p2posd.service") == 0 ||
			strncmp(g->members[i].name, "p2pos-service@", strlen("p2pos-service@")) == 0)
			resource_refuse(ret, CLI_CONFIG, "--unit %s: stopping it would stop %s", unit->name,
				g->members[i].name);
	return ret->code == CLI_OK;
}

bool unit_group_validate(struct unit_group *g, sd_bus *bus, struct resource_error *ret)
{
	const char *unit = g->members[0].name;
	char enabled[UNIT_NAME_SIZE];
	int has_watchdogs = 1;

	unit_group_read(g, bus);
	if (!wait_for_reading(g, bus)) {
		resource_refuse(ret, CLI_UNAVAILABLE, "--unit %s: %s", unit, unit_group_find_gap(g));
		return false;
	}
	if (!check_members(g, ret))
		return false;
	if (find_start_at_boot(g, bus, enabled)) {
		resource_refuse(ret, CLI_CONFIG, "--unit %s: %s starts at boot, but only the lease holder may start it",
			unit, enabled);
		if (strstr(enabled, ".mount"))
			resource_refuse(ret, CLI_CONFIG,
				"--unit %s: %s is mounted at boot; it must be disabled, or have noauto in /etc/fstab",
				unit, enabled);
		else
			(void)snprintf(ret->hint, sizeof(ret->hint), "disable it: sudo systemctl disable %.200s",
				enabled);
		return false;
	}
	(void)sd_bus_get_property_trivial(bus, SYSTEMD_NAME, SYSTEMD_PATH, SYSTEMD_MANAGER, "ServiceWatchdogs", NULL,
		'b', &has_watchdogs);
	if (!has_watchdogs)
		resource_refuse(ret, CLI_CONFIG, "--unit %s needs systemd's service watchdogs, which are turned off",
			unit);
	return has_watchdogs;
}
