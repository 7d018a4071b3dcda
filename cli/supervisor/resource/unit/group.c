/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/unit/group.h"

#include <stdlib.h>
#include <string.h>

#include "cli/supervisor/resource/resource.h"
#include "cli/supervisor/resource/unit/pin.h"
#include "cli/supervisor/resource/unit/session.h"
#include "proto/base/text.h"

bool unit_is_one_of(const char *word, const char *const *words)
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

bool unit_member_is_starting(const struct unit_member *m)
{
	static const char *const states[] = {"activating", "reloading", "refreshing", NULL};

	return unit_is_one_of(m->state, states) && !strstr(m->sub_state, "auto-restart");
}

static void init_member(struct unit_member *m, struct unit_group *g, const char *name)
{
	*m = (struct unit_member){.group = g};
	(void)text_copy(m->name, sizeof(m->name), bytes_str(name));
}

void unit_group_init(struct unit_group *g, const char *unit, const char *guard, const char *order)
{
	memset(g, 0, sizeof(*g));
	init_member(&g->members[g->count++], g, unit);
	g->members[0].is_part = g->members[0].is_work = true;
	init_member(&g->guard, g, guard);
	init_member(&g->order, g, order);
}

struct unit_member *unit_group_find(const struct unit_group *g, const char *name)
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
		     (unit_group_find(g, name) || strcmp(name, g->guard.name) == 0 || strcmp(name, g->order.name) == 0);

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

/* Returns NULL if there is no room. */
static struct unit_member *refer_to_member(struct unit_group *g, const char *name, sd_bus *bus)
{
	struct unit_member *m = unit_group_find(g, name);

	if (!m && g->count == UNIT_GROUP_MAX) {
		g->has_overflowed = true;
		return NULL;
	}
	if (!m) {
		m = &g->members[g->count++];
		init_member(m, g, name);
		g->has_changed = true;
		request_properties(m, bus);
	}
	m->is_referenced = true;
	return m;
}

struct session_search {
	struct unit_group *group;
	sd_bus *bus;
};

static void add_session(void *arg, const char *scope)
{
	const struct session_search *s = arg;

	(void)refer_to_member(s->group, scope, s->bus);
}

static int read_dependents(struct unit_member *m, sd_bus_message *reply, const char *key)
{
	bool are_parts = strcmp(key, "ConsistsOf") == 0;
	const char *name;
	int err = sd_bus_message_enter_container(reply, 'v', "as");

	if (err < 0 || (err = sd_bus_message_enter_container(reply, 'a', "s")) < 0)
		return err;
	while ((err = sd_bus_message_read(reply, "s", &name)) > 0) {
		struct unit_member *other = refer_to_member(m->group, name, sd_bus_message_get_bus(reply));

		if (!other)
			continue;
		other->is_part |= are_parts && m->is_part;
		other->is_work |= (are_parts || strcmp(key, "Triggers") == 0) && m->is_work;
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

static int on_job_type(sd_bus_message *reply, void *arg, sd_bus_error *ret)
{
	struct unit_member *m = arg;

	(void)ret;
	m->group->pending--;
	if (!sd_bus_message_get_error(reply)) /* otherwise the job has ended, which causes another reading */
		(void)read_text(reply, m->job, sizeof(m->job));
	return 0;
}

/* Until its type is known, a job is no sign of a failure. */
static int read_job(struct unit_member *m, sd_bus_message *reply)
{
	const char *path = "";
	uint32_t number = 0;
	int err = sd_bus_message_read(reply, "v", "(uo)", &number, &path);

	m->has_job = number != 0;
	(void)text_copy(m->job, sizeof(m->job), bytes_str(m->has_job ? "restart" : ""));
	if (m->has_job && m->is_part)
		note_call(m, sd_bus_call_method_async(sd_bus_message_get_bus(reply), NULL, SYSTEMD_NAME, path,
				     "org.freedesktop.DBus.Properties", "Get", on_job_type, m, "ss",
				     SYSTEMD_NAME ".Job", "JobType"));
	return err;
}

/* A program that p2pos runs as a unit has no other way to raise a warning without failing. */
static int read_alarm(struct unit_member *m, sd_bus_message *reply)
{
	static const char prefix[] = "p2pos-warning: ";
	const char *text = "";
	const int err = sd_bus_message_read(reply, "v", "s", &text);

	m->alarm[0] = '\0';
	if (strncmp(text, prefix, strlen(prefix)) == 0)
		resource_format(m->alarm, "%s", text + strlen(prefix));
	return err;
}

static int read_property(struct unit_member *m, sd_bus_message *reply, const char *key)
{
	static const char *const dependents[] = {
		"ConsistsOf", "BoundBy", "RequiredBy", "RequisiteOf", "PropagatesStopTo", "Triggers", NULL};
	const char *text = "";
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
	if (strcmp(key, "FreezerState") == 0)
		return read_text(reply, m->freezer, sizeof(m->freezer));
	if (strcmp(key, "StatusText") == 0)
		return read_alarm(m, reply);
	if (strcmp(key, "NRestarts") == 0)
		return sd_bus_message_read(reply, "v", "u", &m->restarts);
	if (strcmp(key, "MainPID") == 0)
		return sd_bus_message_read(reply, "v", "u", &m->main_pid);
	if (strcmp(key, "Before") == 0)
		return unit_pin_read(m, reply);
	if (unit_is_one_of(key, dependents))
		return read_dependents(m, reply, key);
	if (strcmp(key, "Job") == 0)
		return read_job(m, reply);
	if (strcmp(key, "ControlGroup") == 0) {
		err = sd_bus_message_read(reply, "v", "s", &text);
		m->has_cgroup = text[0] != '\0';
	} else if (strcmp(key, "RefuseManualStart") == 0 || strcmp(key, "RefuseManualStop") == 0) {
		err = sd_bus_message_read(reply, "v", "b", &flag);
		m->refuses_control |= flag;
	} else if (strcmp(key, "NeedDaemonReload") == 0) {
		err = sd_bus_message_read(reply, "v", "b", &flag);
		m->needs_reload = flag;
	} else {
		err = unit_proof_read_property(&m->proof, reply, key);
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
	unit_proof_begin_reading(&m->proof);
	err = sd_bus_message_enter_container(reply, 'a', "{sv}");
	while (err >= 0 && (err = sd_bus_message_enter_container(reply, 'e', "sv")) > 0)
		if ((err = sd_bus_message_read(reply, "s", &key)) >= 0 && (err = read_property(m, reply, key)) >= 0)
			err = sd_bus_message_exit_container(reply);
	if (err >= 0)
		unit_proof_update(m);
	if (err >= 0 && m->main_pid && m->group->has_sessions)
		unit_find_sessions((pid_t)m->main_pid, add_session,
			&(struct session_search){m->group, sd_bus_message_get_bus(reply)});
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

static int on_transient_listed(sd_bus_message *reply, void *arg, sd_bus_error *ret)
{
	struct unit_member *m = arg;
	const char *state = "inactive"; /* if it is not loaded */
	uint32_t job = 0;
	int err;

	(void)ret;
	if (!note_reply(m, reply))
		return 0;
	err = sd_bus_message_enter_container(reply, 'a', "(ssssssouso)");
	if (err >= 0)
		err = sd_bus_message_read(
			reply, "(ssssssouso)", NULL, NULL, NULL, &state, NULL, NULL, NULL, &job, NULL, NULL);
	if (err < 0)
		resource_format(m->group->error, "cannot read the state of %s: %s", m->name, strerror(-err));
	(void)text_copy(m->state, sizeof(m->state), bytes_str(state));
	m->has_job = job != 0;
	return 0;
}

/* Unlike a request for properties, this never loads the unit. After a reload, systemd remembers the file of a transient
 * unit that has ended, and logs an error for each attempt to load it. */
static void request_transient(struct unit_member *m, sd_bus *bus)
{
	note_call(m, sd_bus_call_method_async(bus, NULL, SYSTEMD_NAME, SYSTEMD_PATH, SYSTEMD_MANAGER,
			     "ListUnitsByPatterns", on_transient_listed, m, "asas", 0, 1, m->name));
}

/* Instances of a template come and go. */
static void forget_former_members(struct unit_group *g)
{
	for (size_t i = g->count; i-- > 1;) {
		struct unit_member *m = &g->members[i];

		if (!m->is_referenced && unit_member_is_down(m) && !m->has_leftovers && !m->proof.fault &&
			!m->is_pinned) {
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
	request_transient(&g->guard, bus);
	request_transient(&g->order, bus);
}

const char *unit_group_find_gap(const struct unit_group *g)
{
	_Static_assert(UNIT_GROUP_MAX == 64, "the text below names the limit");

	if (g->error[0])
		return g->error;
	return g->has_overflowed ? "more than 63 units stop together with it" : NULL;
}

/* Returns a number that grows with the time of the unit's last change of state, or 0 if the signal has none. */
static uint64_t read_change_time(sd_bus_message *signal)
{
	const char *key;
	uint64_t time = 0;

	if (sd_bus_message_skip(signal, "s") < 0 || sd_bus_message_enter_container(signal, 'a', "{sv}") <= 0)
		return 0;
	while (sd_bus_message_enter_container(signal, 'e', "sv") > 0 && sd_bus_message_read(signal, "s", &key) > 0) {
		if (strcmp(key, "StateChangeTimestampMonotonic") == 0)
			return sd_bus_message_read(signal, "v", "t", &time) > 0 ? time + 1 : 0;
		if (sd_bus_message_skip(signal, "v") < 0 || sd_bus_message_exit_container(signal) < 0)
			break;
	}
	return 0;
}

/* A reading loads an inactive member, and systemd then signals each of its dependencies although their state is the
 * same. Those signals must not cause the next reading. */
bool unit_group_note_signal(struct unit_group *g, sd_bus_message *signal)
{
	const uint64_t time = read_change_time(signal);

	if (time == 0)
		return true;
	if (time <= g->newest_change)
		return false;
	g->newest_change = time;
	return true;
}

void unit_reload_systemd(void)
{
	sd_bus *bus = NULL;

	if (sd_bus_open_system(&bus) >= 0)
		(void)sd_bus_call_method(bus, SYSTEMD_NAME, SYSTEMD_PATH, SYSTEMD_MANAGER, "Reload", NULL, NULL, "");
	sd_bus_close_unref(bus);
}
