/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/unit/validate.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/supervisor/resource/unit/daemon.h"
#include "cli/supervisor/resource/unit/guard.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/service/definition/definition.h"

#define ANCESTORS_MAX    256 /* further units are not searched for a start at boot */
#define TARGET_DEPTH_MAX 4   /* a target that is nested deeper counts as work that does not stop */

static const char *const boot_targets[] = {"sysinit.target", "basic.target", "multi-user.target", "graphical.target",
	"local-fs.target", "remote-fs.target", "sockets.target", "timers.target", "paths.target", NULL};

static bool has_type(const char *unit, const char *suffix)
{
	const char *found = strrchr(unit, '.');

	return found && strcmp(found, suffix) == 0;
}

static bool is_p2pos_unit(const char *unit)
{
	return strcmp(unit, "p2posd.service") == 0 || bytes_starts(bytes_str(unit), bytes_str("p2pos-service@"));
}

sd_bus_message *unit_get_property(
	sd_bus *bus, const char *unit, const char *interface, const char *key, const char *type)
{
	sd_bus_message *reply = NULL;
	char *path = NULL;

	if (sd_bus_path_encode(SYSTEMD_PATH "/unit", unit, &path) >= 0)
		(void)sd_bus_get_property(bus, SYSTEMD_NAME, path, interface, key, NULL, &reply, type);
	free(path);
	return reply;
}

sd_bus_message *unit_get_names(sd_bus *bus, const char *unit, const char *key)
{
	sd_bus_message *list = unit_get_property(bus, unit, SYSTEMD_NAME ".Unit", key, "as");

	return list && sd_bus_message_enter_container(list, 'a', "s") < 0 ? sd_bus_message_unref(list) : list;
}

const char *unit_next_name(sd_bus_message *list)
{
	const char *name = NULL;

	return list && sd_bus_message_read(list, "s", &name) > 0 ? name : NULL;
}

/* ---- starts at boot ---- */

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

static void add_once(json_t *names, const char *name)
{
	for (size_t i = 0; i < json_array_size(names); i++)
		if (strcmp(json_string_value(json_array_get(names, i)), name) == 0)
			return;
	json_array_append_new(names, json_string(name));
}

/* With `to_disable`, the child is added to that array in place of a parent that is a boot target. */
static void add_parents(struct ancestors *a, sd_bus *bus, size_t child, json_t *to_disable)
{
	static const char *const keys[] = {"WantedBy", "RequiredBy", "BoundBy", "UpheldBy"};

	for (size_t k = 0; k < sizeof(keys) / sizeof(keys[0]); k++) {
		sd_bus_message *list = unit_get_names(bus, a->at[child].name, keys[k]);

		for (const char *name; (name = unit_next_name(list));)
			if (to_disable && unit_is_one_of(name, boot_targets))
				add_once(to_disable, a->at[child].name);
			else
				add_ancestor(a, name, child);
		sd_bus_message_unref(list);
	}
}

static void free_ancestors(struct ancestors *a)
{
	for (size_t i = 0; i < a->count; i++)
		free(a->at[i].name);
}

/* Would `systemctl disable` remove the links that start it? */
static bool is_enabled(sd_bus *bus, const char *unit)
{
	sd_bus_message *reply = unit_get_property(bus, unit, SYSTEMD_NAME ".Unit", "UnitFileState", "s");
	const char *state = unit_next_name(reply);
	bool result = state && strcmp(state, "enabled") == 0;

	sd_bus_message_unref(reply);
	return result;
}

/* Finds the unit through which a boot starts a member. With `to_disable`, a member that is enabled for a boot target
 * is added to that array instead. Other units are never disabled, because they are no part of the service. */
static bool find_start_at_boot(const struct unit_group *g, sd_bus *bus, json_t *to_disable, char ret[UNIT_NAME_SIZE])
{
	struct ancestors a = {.count = 0};
	bool found = false;

	add_ancestor(&a, g->members[0].name, 0);
	for (size_t i = 1; i < g->count; i++)
		if (!unit_is_one_of(g->members[i].name, boot_targets))
			add_ancestor(&a, g->members[i].name, a.count);
	for (size_t i = 0; i < a.count && !found; i++) {
		found = unit_is_one_of(a.at[i].name, boot_targets);
		if (found)
			(void)text_copy(ret, UNIT_NAME_SIZE, bytes_str(a.at[a.at[i].child].name));
		else if (to_disable && a.at[i].child == i && is_enabled(bus, a.at[i].name))
			add_parents(&a, bus, i, to_disable);
		else
			add_parents(&a, bus, i, NULL);
	}
	free_ancestors(&a);
	return found;
}

static bool check_boot(const struct unit_group *g, sd_bus *bus, json_t *to_disable, struct resource_error *ret)
{
	const char *unit = g->members[0].name;
	char enabled[UNIT_NAME_SIZE];

	if (!find_start_at_boot(g, bus, to_disable, enabled))
		return true;
	if (strstr(enabled, ".mount")) {
		resource_refuse(ret, CLI_CONFIG,
			"--unit %s: %s is mounted at boot; it must be disabled, or have noauto in /etc/fstab", unit,
			enabled);
		return false;
	}
	resource_refuse(
		ret, CLI_CONFIG, "--unit %s: %s starts at boot, but only the lease holder may start it", unit, enabled);
	resource_format(ret->hint, "disable it: sudo systemctl disable %.200s", enabled);
	return false;
}

/* ---- control ---- */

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
		if (is_p2pos_unit(g->members[i].name))
			resource_refuse(ret, CLI_CONFIG, "--unit %s: stopping it would stop %s", unit->name,
				g->members[i].name);
	return ret->code == CLI_OK;
}

static bool check_control(struct unit_group *g, sd_bus *bus, struct resource_error *ret)
{
	const char *unit = g->members[0].name;
	int has_watchdogs = 1;

	unit_group_read(g, bus);
	if (!wait_for_reading(g, bus)) {
		resource_refuse(ret, CLI_UNAVAILABLE, "--unit %s: %s", unit, unit_group_find_gap(g));
		return false;
	}
	if (!check_members(g, ret))
		return false;
	for (struct unit_member *m = g->members; m < g->members + g->count; m++)
		if (m->proof.stop.are_required && unit_is_daemon(m, bus))
			unit_proof_mark_daemon(m);
	(void)sd_bus_get_property_trivial(
		bus, SYSTEMD_NAME, SYSTEMD_PATH, SYSTEMD_MANAGER, "ServiceWatchdogs", NULL, 'b', &has_watchdogs);
	if (!has_watchdogs)
		resource_refuse(
			ret, CLI_CONFIG, "--unit %s needs systemd's service watchdogs, which are turned off", unit);
	return has_watchdogs;
}

static bool connect_to_systemd(
	const struct resource_context *context, const char *name, sd_bus **ret_bus, struct resource_error *ret)
{
	int err;

	if (context->term_ms < 2 * UNIT_GUARD_KILL_MS) /* the margin is at most half of it */
		resource_refuse(ret, CLI_USAGE, "--unit needs a --term of at least 2s");
	else if (context->margin_ms < UNIT_GUARD_KILL_MS)
		resource_refuse(ret, CLI_USAGE, "--unit needs a --stop-margin of at least 1s");
	else if (access("/run/systemd/system", F_OK) != 0)
		resource_refuse(ret, CLI_UNAVAILABLE, "--unit %s: this machine was not booted with systemd", name);
	else if (geteuid() != 0)
		resource_refuse(ret, CLI_NOPERM, "--unit %s needs root", name);
	else if ((err = sd_bus_open_system(ret_bus)) < 0)
		resource_refuse(ret, CLI_UNAVAILABLE, "--unit %s: cannot connect to the system bus (package dbus): %s",
			name, strerror(-err));
	else
		return true;
	return false;
}

static enum resource_validity assess_group(struct unit_group *g, const struct resource_context *context,
	bool follows_work, sd_bus *bus, struct resource_error *ret)
{
	char need[RESOURCE_TEXT_SIZE];
	bool starts_at_boot;

	if (!check_control(g, bus, ret))
		return RESOURCE_REFUSED;
	if (context->active_units && strcmp(g->members[0].state, "active") == 0)
		add_once(context->active_units, g->members[0].name);
	/* The permanent drop-in of an installed service keeps an enabled unit from starting without the lease. */
	starts_at_boot = !check_boot(g, bus, context->enabled_units, ret);
	if (starts_at_boot && !context->is_installed)
		return RESOURCE_REFUSED;
	if (!follows_work && unit_group_find_need(g, bus, need)) {
		resource_refuse(ret, CLI_NOINPUT, "%s", need);
		return RESOURCE_CANNOT_START;
	}
	return starts_at_boot ? RESOURCE_HARMLESS : RESOURCE_VALID;
}

/* Without the reference, systemd would load an inactive unit again for each question. */
enum resource_validity unit_group_validate(struct unit_group *g, const struct resource_context *context,
	bool follows_work, sd_bus **ret_bus, struct resource_error *ret)
{
	const char *unit = g->members[0].name;
	enum resource_validity validity;

	if (!connect_to_systemd(context, unit, ret_bus, ret))
		return RESOURCE_REFUSED;
	(void)sd_bus_call_method_async(
		*ret_bus, NULL, SYSTEMD_NAME, SYSTEMD_PATH, SYSTEMD_MANAGER, "RefUnit", NULL, NULL, "s", unit);
	validity = assess_group(g, context, follows_work, *ret_bus, ret);
	(void)sd_bus_call_method_async(
		*ret_bus, NULL, SYSTEMD_NAME, SYSTEMD_PATH, SYSTEMD_MANAGER, "UnrefUnit", NULL, NULL, "s", unit);
	return validity;
}

/* ---- work that outlasts a stop ---- */

bool unit_has_flag(sd_bus *bus, const char *unit, const char *interface, const char *key)
{
	sd_bus_message *reply = unit_get_property(bus, unit, interface, key, "b");
	int flag = 0;

	if (reply)
		(void)sd_bus_message_read(reply, "b", &flag);
	sd_bus_message_unref(reply);
	return flag;
}

static bool can_start(sd_bus *bus, const char *unit)
{
	return !has_type(unit, ".slice") && unit_has_flag(bus, unit, SYSTEMD_NAME ".Unit", "CanStart");
}

/* A unit that runs on every server anyway, such as network-online.target, is no work of the service. */
static bool is_shared(sd_bus *bus, const char *unit)
{
	struct ancestors a = {.count = 0};
	bool found = false;

	add_ancestor(&a, unit, 0);
	for (size_t i = 0; i < a.count && !found; i++) {
		found = unit_is_one_of(a.at[i].name, boot_targets) || is_p2pos_unit(a.at[i].name);
		if (!found)
			add_parents(&a, bus, i, NULL);
	}
	free_ancestors(&a);
	return found;
}

/* Finds a unit that the target starts, and that does not stop with the group. */
static bool find_loose_unit(
	const struct unit_group *g, sd_bus *bus, const char *target, int depth, char ret[UNIT_NAME_SIZE])
{
	static const char *const keys[] = {"Wants", "Requires", "BindsTo", "Upholds"};
	bool found = false;

	for (size_t k = 0; k < sizeof(keys) / sizeof(keys[0]) && !found; k++) {
		sd_bus_message *list = unit_get_names(bus, target, keys[k]);

		for (const char *name; !found && (name = unit_next_name(list));) {
			if (unit_group_find(g, name) || !can_start(bus, name) || is_shared(bus, name))
				continue;
			(void)text_copy(ret, UNIT_NAME_SIZE, bytes_str(name));
			found = !has_type(name, ".target") || depth == TARGET_DEPTH_MAX ||
				find_loose_unit(g, bus, name, depth + 1, ret);
		}
		sd_bus_message_unref(list);
	}
	return found;
}

/* session.h finds a login session only through the main process, which systemd then does not know. */
static bool loses_session(const struct unit_member *m, sd_bus *bus)
{
	sd_bus_message *type, *pid_file;
	const char *word, *path;
	bool is_lost;

	if (!m->proof.container.opens_session)
		return false;
	type = unit_get_property(bus, m->name, SYSTEMD_NAME ".Service", "Type", "s");
	pid_file = unit_get_property(bus, m->name, SYSTEMD_NAME ".Service", "PIDFile", "s");
	word = unit_next_name(type);
	path = unit_next_name(pid_file);
	if (word && strcmp(word, "forking") == 0)
		is_lost = !path || !path[0];
	else
		is_lost = m->proof.remains_after_exit;
	sd_bus_message_unref(type);
	sd_bus_message_unref(pid_file);
	return is_lost;
}

bool unit_group_find_escape(
	const struct unit_group *g, sd_bus *bus, const struct resource_context *context, char ret_reason[RESOURCE_TEXT_SIZE])
{
	char loose[UNIT_NAME_SIZE];

	for (size_t i = 0; i < g->count; i++) {
		const char *name = g->members[i].name;

		if (!g->members[i].is_work)
			continue;
		if (has_type(name, ".target") && find_loose_unit(g, bus, name, 1, loose))
			resource_format(
				ret_reason, "%s would keep running after a stop; add PartOf=%s to it", loose, name);
		else if (has_type(name, ".socket") && unit_has_flag(bus, name, SYSTEMD_NAME ".Socket", "Accept"))
			resource_format(ret_reason, "%s has Accept=yes, so its connections would outlast a stop", name);
		else if (has_type(name, ".mount") && unit_has_flag(bus, name, SYSTEMD_NAME ".Mount", "LazyUnmount"))
			resource_format(
				ret_reason, "%s has LazyUnmount=yes, so it could stay in use after a stop", name);
		else if ((has_type(name, ".mount") || has_type(name, ".swap")) && !context->has_fencing)
			resource_format(ret_reason,
				"%s needs --watchdog, because a device that is busy cannot be released in time; "
				"--no-fencing accepts the risk of two active nodes",
				name);
		else if (!context->definition->no_fencing && loses_session(&g->members[i], bus))
			resource_format(ret_reason,
				"%s runs su through sudo, so its work would outlast a stop; use User= or PIDFile=; "
				"--no-fencing accepts the risk",
				name);
		else
			continue;
		return true;
	}
	return false;
}

static void describe_container(const struct unit_member *m, bool has_watchdog, char ret[RESOURCE_TEXT_SIZE])
{
	const struct container *c = &m->proof.container;
	char fix[RESOURCE_TEXT_SIZE];

	if (c->place == CONTAINER_IN_SLICE)
		resource_format(fix, "add PartOf=%s to %s and list that in Requires=", m->name, c->slice);
	else if (c->is_podman)
		resource_format(fix, "use 'podman run --cgroups=split'");
	else
		resource_format(fix, "use 'docker run --cgroup-parent' with a slice that is PartOf= the unit");
	resource_format(ret, "%s%s would outlast a lost lease; %s, or %s",
		m == m->group->members ? "its container" : "the container of ", m == m->group->members ? "" : m->name, fix,
		has_watchdog ? "stop it in an ExecStopPost= without '-', on which the watchdog depends"
			     : "add --watchdog; --no-fencing accepts the risk");
}

bool unit_group_find_container(
	const struct unit_group *g, const struct definition *d, char ret_reason[RESOURCE_TEXT_SIZE])
{
	if (d->no_fencing)
		return false;
	for (const struct unit_member *m = g->members; m < g->members + g->count; m++) {
		/* Otherwise the watchdog would be disarmed while the container runs. */
		bool proves_stop = m->proof.stop.are_required || m->proof.cleanup.are_required;

		if (!m->is_work || !unit_proof_has_loose_container(m))
			continue;
		if (d->watchdog && proves_stop)
			continue;
		describe_container(m, d->watchdog != NULL, ret_reason);
		return true;
	}
	return false;
}

bool unit_parse_name(const char *argument, char ret[UNIT_NAME_SIZE])
{
	static const char *const types[] = {
		".service", ".target", ".mount", ".automount", ".socket", ".timer", ".path", ".swap"};
	const char *suffix = strrchr(argument, '.');
	size_t len = strspn(argument, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789:-_.\\@");
	bool has_type = false;

	for (size_t i = 0; suffix && i < sizeof(types) / sizeof(types[0]); i++)
		has_type |= strcmp(suffix, types[i]) == 0;
	resource_format(ret, "%s%s", argument, has_type ? "" : ".service");
	return len > 0 && !argument[len] && len < UNIT_NAME_SIZE - sizeof(".service") && !strstr(ret, "@.");
}
