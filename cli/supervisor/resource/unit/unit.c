/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/unit/unit.h"

#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/supervisor/resource/resource.h"
#include "cli/supervisor/resource/unit/guard.h"
#include "cli/supervisor/resource/unit/owner.h"
#include "cli/supervisor/resource/unit/pin.h"
#include "cli/supervisor/resource/unit/validate.h"
#include "cli/supervisor/resource/unit/watch.h"
#include "proto/base/mem.h"
#include "proto/service/definition/definition.h"

/* Signals trigger a reading at once. These intervals cover what has no signal, such as the end of a leftover process
 * or a new part of the group. */
#define READ_IDLE_NS      (30 * NS_PER_SEC)
#define READ_UNRELATED_NS NS_PER_SEC
#define READ_BUSY_NS      (250 * NS_PER_MS)
#define READ_KILLING_NS   (50 * NS_PER_MS)
#define SOON_NS           (5 * NS_PER_MS)   /* for what cannot be polled with `fd` */
#define KILL_EARLY_NS     (500 * NS_PER_MS) /* before the deadline, because the kill goes through systemd */
#define STOP_AGAIN_NS     NS_PER_SEC
#define STUCK_NS          (PROCESS_STUCK_MS * NS_PER_MS)

enum phase {
	PHASE_IDLE,
	PHASE_GUARDING, /* waits for the guard to run */
	PHASE_STARTED,  /* the resource is STARTING, RUNNING or FAILED */
	PHASE_STOPPING, /* if the resource is STOPPED, these are members that started without the lease */
};

struct unit {
	struct resource r;
	const struct resource_context *context;
	struct unit_group group;
	struct unit_guard guard;
	enum phase phase;
	bool is_claimed;
	bool has_escape; /* a risk that only the constructor can look for */

	sd_bus *bus;               /* NULL while it is lost */
	bool is_reading, is_stale; /* a reading is stale if we changed something after it began */
	int64_t read_at;           /* of the next reading */
	int64_t unreachable_since; /* 0: the last reading was complete */

	int64_t kill_at;
	int64_t interrupt_at;                            /* until then, a stop waits for members that are starting */
	int64_t interrupted_at, stop_sent_at, killed_at; /* 0: not yet */
	bool has_new_expiry;                             /* the guard has not been told */
};

static int64_t earliest(int64_t a, int64_t b)
{
	return a < b ? a : b;
}

static void read_within(struct unit *u, int64_t delay_ns)
{
	u->read_at = earliest(u->read_at, process_now() + delay_ns);
}

static bool is_starting_or_running(const struct unit *u)
{
	return u->r.state == RESOURCE_STARTING || u->r.state == RESOURCE_RUNNING;
}

static void fail(struct unit *u, const char *what, const char *detail)
{
	if (!is_starting_or_running(u))
		return;
	u->r.state = RESOURCE_FAILED;
	resource_format(u->r.reason, "%s%s", what, detail);
}

/* ---- the bus ---- */

static int on_signal(sd_bus_message *m, void *arg, sd_bus_error *ret)
{
	struct unit *u = arg;

	(void)ret;
	if (unit_group_has_path(&u->group, sd_bus_message_get_path(m)))
		read_within(u, 0);
	else if (unit_group_note_signal(&u->group, m))
		read_within(u, READ_UNRELATED_NS);
	return 0;
}

/* For calls whose effect the next reading shows. */
static int ignore_reply(sd_bus_message *reply, void *arg, sd_bus_error *ret)
{
	(void)reply;
	(void)arg;
	(void)ret;
	return 0;
}

static int on_start_reply(sd_bus_message *reply, void *arg, sd_bus_error *ret)
{
	const sd_bus_error *e = sd_bus_message_get_error(reply);

	(void)ret;
	if (e)
		fail(arg, "cannot start: ", e->message ? e->message : e->name);
	return 0;
}

/* systemd handles the calls of a connection in order, so a reading that begins after this call shows its effect. */
#define CALL_MANAGER(u, on_reply, method, ...) \
	note_change(u, !(u)->bus ? -ENOTCONN : sd_bus_call_method_async((u)->bus, NULL, SYSTEMD_NAME, SYSTEMD_PATH, \
						       SYSTEMD_MANAGER, method, on_reply, u, __VA_ARGS__))

static void note_change(struct unit *u, int result)
{
	if (result < 0)
		fail(u, "cannot send a request to systemd: ", strerror(-result));
	u->is_stale = true;
	read_within(u, u->bus ? 0 : READ_BUSY_NS);
}

static void subscribe(struct unit *u)
{
	(void)sd_bus_add_match_async(u->bus, NULL,
		"type='signal',sender='" SYSTEMD_NAME "',interface='org.freedesktop.DBus.Properties',"
		"member='PropertiesChanged',arg0='" SYSTEMD_NAME ".Unit'",
		on_signal, NULL, u); /* if this fails, the connection is closed or the readings remain periodic */
	(void)sd_bus_match_signal_async(
		u->bus, NULL, SYSTEMD_NAME, SYSTEMD_PATH, SYSTEMD_MANAGER, "Reloading", on_signal, NULL, u);
	CALL_MANAGER(u, ignore_reply, "Subscribe", "");
}

static void process_bus(struct unit *u)
{
	int err = 0;

	while (u->bus && (err = sd_bus_process(u->bus, NULL)) > 0)
		;
	if (err >= 0)
		return;
	u->bus = sd_bus_close_unref(u->bus);
	u->group.pending = 0;
	resource_format(u->group.error, "lost the connection to systemd: %s", strerror(-err));
	u->is_reading = true;
}

static void begin_reading(struct unit *u)
{
	int err = u->bus ? 0 : sd_bus_open_system(&u->bus);

	if (err < 0) {
		resource_format(u->group.error, "cannot reach systemd: %s", strerror(-err));
	} else {
		if (sd_bus_is_ready(u->bus) <= 0)
			subscribe(u);
		unit_group_read(&u->group, u->bus);
	}
	u->read_at = INT64_MAX;
	u->is_reading = true;
	u->is_stale = false;
}

/* ---- starting and running ---- */

static void update_guard(struct unit *u)
{
	int err;

	if (!u->guard.pid)
		return;
	if (u->group.has_changed) {
		u->group.has_changed = false;
		err = unit_guard_set_members(&u->guard, &u->group);
		if (err)
			fail(u, "cannot update its guard: ", strerror(err));
	}
	if (u->has_new_expiry) {
		err = unit_guard_set_expiry(&u->guard, u->kill_at - u->context->margin_ms * NS_PER_MS);
		u->r.lags_deadlines = u->has_new_expiry = err == EAGAIN;
		if (err && err != EAGAIN)
			fail(u, "cannot extend its guard: ", err == EPERM ? "CAP_SYS_ADMIN is missing" : strerror(err));
	}
}

static void start_members(struct unit *u)
{
	assert(u->guard.pid > 0);
	u->group.has_changed = u->has_new_expiry = true;
	update_guard(u);
	if (u->r.state != RESOURCE_STARTING || u->has_new_expiry)
		return;
	u->phase = PHASE_STARTED;
	unit_pin_members(&u->group, u->bus);
	/* This clears earlier failures, the start rate limit and the count of restarts. */
	for (size_t i = 0; i < u->group.count; i++)
		if (u->group.members[i].is_part)
			CALL_MANAGER(u, ignore_reply, "ResetFailedUnit", "s", u->group.members[i].name);
	CALL_MANAGER(u, on_start_reply, "StartUnit", "ss", u->group.members[0].name, "replace");
}

static void check_running(struct unit *u)
{
	char text[RESOURCE_TEXT_SIZE];
	bool is_settled = true;

	unit_pin_members(&u->group, u->bus);
	if (strcmp(u->group.guard.state, "active") != 0)
		fail(u, "its guard has ended: ", u->guard.name);
	for (size_t i = 0; i < u->group.count; i++) {
		struct unit_member *m = &u->group.members[i];

		if (!m->is_part)
			continue;
		if (!unit_watch_part(m, u->context, &u->r, text))
			fail(u, text, "");
		is_settled &= !m->has_job;
	}
	if (u->r.state == RESOURCE_STARTING && is_settled)
		u->r.state = RESOURCE_RUNNING;
}

/* ---- stopping ---- */

static const struct unit_member *find_live_member(const struct unit *u, bool counts_jobs)
{
	for (size_t i = 0; i < u->group.count; i++) {
		const struct unit_member *m = &u->group.members[i];

		if (!unit_member_is_down(m) || m->has_leftovers || (counts_jobs && m->has_job))
			return m;
	}
	return NULL;
}

static void mark_stuck(struct unit *u, const char *what, const char *detail)
{
	if (u->r.state != RESOURCE_STOPPED)
		u->r.state = RESOURCE_STUCK;
	resource_format(u->r.reason, "%s%s", what, detail);
}

/* An irreversible job cannot be cancelled by `systemctl start` or a timer. */
static void send_stop(struct unit *u)
{
	unit_guard_allow_stop(&u->guard);
	for (size_t i = 0; i < u->group.count; i++)
		CALL_MANAGER(u, ignore_reply, "StopUnit", "ss", u->group.members[i].name, "replace-irreversibly");
	u->stop_sent_at = process_now();
}

/* A stop job would skip ExecStop=, and its SIGTERM could leave the result "success", which the operator cannot reset.
 * After SIGKILL, the start either fails, or completes because the killed command was optional. Returns whether the
 * stop has to wait for that. */
static bool interrupt_starts(struct unit *u)
{
	int64_t now = process_now();
	bool has_killed = false;

	for (size_t i = 0; i < u->group.count; i++) {
		struct unit_member *m = &u->group.members[i];

		if (!unit_member_is_starting(m) || !m->proof.stop.are_required)
			continue;
		if (!u->interrupted_at)
			u->interrupted_at = now;
		if (now - u->interrupted_at >= STUCK_NS)
			mark_stuck(u, m->name, " is still starting after SIGKILL");
		m->proof.expects_stop = has_killed = true;
		CALL_MANAGER(u, ignore_reply, "KillUnit", "ssi", m->name, "all", SIGKILL);
		u->read_at = now + (u->r.state == RESOURCE_STUCK ? READ_BUSY_NS : READ_KILLING_NS);
	}
	return has_killed && !u->killed_at;
}

/* Needs a current reading. It lets starts and reloads finish first, so that systemd runs ExecStop=. */
static void request_stop(struct unit *u)
{
	bool may_wait = !u->killed_at && process_now() < u->interrupt_at, must_wait = false;

	if (find_live_member(u, true))
		unit_pin_members(&u->group, u->bus);
	for (size_t i = 0; i < u->group.count; i++) {
		struct unit_member *m = &u->group.members[i];

		must_wait |= may_wait && unit_member_is_starting(m) && m->proof.stop.count > 0;
	}
	if (must_wait || interrupt_starts(u))
		return;
	for (size_t i = 0; i < u->group.count; i++)
		u->group.members[i].proof.expects_stop |= strcmp(u->group.members[i].state, "active") == 0;
	send_stop(u);
}

static void send_kill(struct unit *u)
{
	for (size_t i = 0; i < u->group.count; i++)
		CALL_MANAGER(u, ignore_reply, "KillUnit", "ssi", u->group.members[i].name, "all", SIGKILL);
	if (!u->killed_at)
		u->killed_at = process_now();
}

static void begin_stop(struct unit *u)
{
	u->phase = PHASE_STOPPING;
	u->interrupted_at = u->stop_sent_at = u->killed_at = 0;
	u->interrupt_at = process_now() + u->context->start_timeout_ms * NS_PER_MS;
	unit_guard_forbid_start(&u->guard);
	note_change(u, 0);
}

static bool are_all_down(const struct unit *u)
{
	for (size_t i = 0; i < u->group.count; i++)
		if (!unit_member_is_down(&u->group.members[i]))
			return false;
	return true;
}

static bool report_failed_stop(struct unit *u)
{
	static const char *const causes[] = {[UNIT_FAULT_FAILED] = "a stop command failed; ",
		[UNIT_FAULT_KILLED] = "a stop command was killed; ",
		[UNIT_FAULT_SKIPPED] = "systemd skipped ExecStop=; ",
		[UNIT_FAULT_UNKNOWN] = "no stop command is known to have succeeded; "};
	char detail[RESOURCE_TEXT_SIZE];

	for (size_t i = 0; i < u->group.count; i++) {
		const struct unit_member *m = &u->group.members[i];

		if (!m->proof.fault)
			continue;
		resource_format(detail, "clean up by hand, then run systemctl reset-failed %s", m->name);
		mark_stuck(u, causes[m->proof.fault], detail);
		return true;
	}
	return false;
}

static bool has_ended(const struct unit_member *m)
{
	return unit_member_is_down(m) && !m->has_job;
}

static void finish_stop(struct unit *u)
{
	assert(u->stop_sent_at);
	assert(!find_live_member(u, true)); /* the guard ends only after its members */
	for (size_t i = 0; i < u->group.count; i++)
		unit_proof_close(&u->group.members[i].proof);
	u->group.has_inherited_run = false;
	unit_guard_close_run(&u->guard);
	unit_guard_end(&u->guard, true);
	/* The next start needs the names of the pins and of the other transient services. */
	if (unit_unpin_members(&u->group, u->bus)) {
		read_within(u, SOON_NS);
		return;
	}
	if (!has_ended(&u->group.guard) || !has_ended(&u->group.order))
		return;
	unit_guard_remove_directory(&u->guard);
	u->phase = PHASE_IDLE;
	u->r.state = RESOURCE_STOPPED;
	u->r.is_ready = true;
}

static void check_stopping(struct unit *u)
{
	const struct unit_member *m = find_live_member(u, true);
	int64_t now = process_now();

	if (!u->stop_sent_at) {
		request_stop(u);
		return;
	}
	if (!m) {
		if (!report_failed_stop(u))
			finish_stop(u);
		return;
	}
	if (u->killed_at && now - u->killed_at >= STUCK_NS)
		mark_stuck(u, m->name, " is still active or has processes after SIGKILL");
	if (!unit_member_is_down(m) && !m->has_job && now - u->stop_sent_at >= STOP_AGAIN_NS) {
		mark_stuck(u, m->name, " is still active after its stop");
		send_stop(u);
	}
	if (u->killed_at || are_all_down(u))
		send_kill(u);
	/* Our own calls must not cause a busy loop. */
	if (u->is_stale)
		u->read_at = now + (u->r.state == RESOURCE_STUCK ? READ_BUSY_NS : READ_KILLING_NS);
}

/* A member that had no drop-in yet has started without the lease. */
static void check_idle(struct unit *u)
{
	const struct unit_member *m = find_live_member(u, false);

	u->r.is_ready = !m;
	if (!m)
		return;
	resource_format(u->r.reason, "%s runs without the lease, and is being stopped", m->name);
	u->kill_at = process_now() + u->context->margin_ms * NS_PER_MS;
	begin_stop(u);
}

/* ---- the resource ---- */

static void note_unreachable(struct unit *u, const char *gap)
{
	int64_t now = process_now();

	u->read_at = now + READ_BUSY_NS;
	if (!u->unreachable_since)
		u->unreachable_since = now;
	if (now - u->unreachable_since < STUCK_NS) /* systemd or the bus may be restarting */
		return;
	if (u->phase == PHASE_STOPPING) {
		unit_guard_end(&u->guard, false); /* it does not need the bus */
		mark_stuck(u, "cannot confirm the stop: ", gap);
	} else if (u->phase == PHASE_IDLE) {
		u->r.is_ready = false;
		resource_format(u->r.reason, "%s", gap);
	} else {
		resource_format(u->r.notice, "%s is not supervised: %s", u->r.label, gap);
	}
}

/* A unit file can change at any time. A repair counts only once the container that predates it has stopped. */
static void update_risk(struct unit *u)
{
	if (u->has_escape)
		return;
	if (u->phase == PHASE_IDLE || u->phase == PHASE_GUARDING)
		u->r.risk[0] = '\0';
	(void)unit_group_find_container(&u->group, u->context->definition, u->r.risk);
}

static void finish_reading(struct unit *u)
{
	const char *gap = unit_group_find_gap(&u->group);

	u->is_reading = false;
	if (gap && !u->group.error[0] && u->phase == PHASE_STOPPING && !u->stop_sent_at && !u->is_stale)
		request_stop(u);
	/* The known members can show a failure, but only all members can confirm a stop. */
	if (u->group.error[0] || (gap && u->phase != PHASE_STARTED)) {
		note_unreachable(u, gap);
		return;
	}
	u->r.notice[0] = '\0';
	u->r.is_interrupted = false;
	if (gap)
		resource_format(u->r.notice, "%s is only partly supervised: %s", u->r.label, gap);
	if (u->unreachable_since && u->phase == PHASE_STOPPING)
		u->stop_sent_at = 0;
	u->unreachable_since = 0;
	if (u->is_stale)
		return;
	switch (u->phase) {
	case PHASE_IDLE: check_idle(u); break;
	case PHASE_GUARDING:
		if (has_ended(&u->group.guard))
			fail(u, "its guard did not start: ", u->guard.name);
		break;
	case PHASE_STARTED: check_running(u); break;
	case PHASE_STOPPING: check_stopping(u); break;
	}
	update_risk(u);
	read_within(u, u->phase == PHASE_STOPPING || u->r.state == RESOURCE_STARTING ? READ_BUSY_NS : READ_IDLE_NS);
	if (u->r.is_interrupted) /* that has a time limit */
		read_within(u, READ_UNRELATED_NS);
}

static bool awaits_guard(const struct unit *u)
{
	return u->phase == PHASE_GUARDING && u->r.state == RESOURCE_STARTING;
}

static int64_t find_kill_time(const struct unit *u)
{
	return u->phase == PHASE_STOPPING && !u->killed_at ? u->kill_at - KILL_EARLY_NS : INT64_MAX;
}

static void update_poll(struct unit *u)
{
	int64_t now = process_now();
	int64_t reading_at = u->group.pending ? now + NS_PER_SEC : now; /* calls time out in sd_bus_process() */
	int64_t at = earliest(find_kill_time(u), u->is_reading ? reading_at : u->read_at);
	uint64_t timeout_us = UINT64_MAX;

	if (awaits_guard(u) || (u->has_new_expiry && u->guard.pid) || (u->bus && (sd_bus_get_events(u->bus) & POLLOUT)))
		at = earliest(at, now + SOON_NS);
	if (u->bus && sd_bus_get_timeout(u->bus, &timeout_us) >= 0 && timeout_us == 0) /* messages are queued */
		at = now;
	u->r.fd = u->bus ? sd_bus_get_fd(u->bus) : -1;
	u->r.wakeup = at;
}

static void step(struct resource *r)
{
	struct unit *u = (struct unit *)r;

	if (!u->is_claimed)
		return;
	process_bus(u);
	if (u->is_reading && !u->group.pending)
		finish_reading(u);
	if (awaits_guard(u) && unit_guard_is_running(&u->guard))
		start_members(u);
	update_guard(u);
	if (process_now() >= find_kill_time(u))
		send_kill(u);
	if (!u->is_reading && process_now() >= u->read_at)
		begin_reading(u);
	update_poll(u);
}

static void start(struct resource *r, uint64_t token, struct process_deadlines d)
{
	struct unit *u = (struct unit *)r;
	int64_t margin_ms = u->context->margin_ms;
	sd_bus_message *call = NULL, *order = NULL;
	int err = -ENOTCONN;

	(void)token;
	r->state = RESOURCE_STARTING;
	u->phase = PHASE_GUARDING;
	u->kill_at = d.kill_at;
	if (u->bus)
		err = unit_guard_prepare(&u->guard, u->bus, &u->group, margin_ms, d.kill_at - margin_ms * NS_PER_MS,
			&call);
	if (err >= 0)
		err = sd_bus_call_async(u->bus, NULL, call, on_start_reply, u, 0);
	if (err >= 0)
		err = unit_guard_prepare_order(&u->guard, u->bus, &u->group, &order);
	if (err >= 0)
		err = sd_bus_call_async(u->bus, NULL, order, on_start_reply, u, 0);
	sd_bus_message_unref(call);
	sd_bus_message_unref(order);
	note_change(u, err);
	update_poll(u);
}

static void set_deadlines(struct resource *r, struct process_deadlines d)
{
	struct unit *u = (struct unit *)r;

	u->has_new_expiry |= d.kill_at != u->kill_at;
	u->kill_at = d.kill_at;
	update_guard(u);
	update_poll(u);
}

static void stop(struct resource *r)
{
	struct unit *u = (struct unit *)r;

	if (r->state == RESOURCE_STOPPING || r->state == RESOURCE_STUCK)
		return;
	r->state = RESOURCE_STOPPING;
	begin_stop(u);
	update_poll(u);
}

static bool is_unused_hash(uint32_t hash, const void *definition)
{
	const struct definition *d = definition;

	for (size_t i = 0; d && i < d->resource_count; i++)
		if (d->resources[i].kind == DEFINITION_UNIT && resource_hash(d->resources[i].argument) == hash)
			return false;
	return true;
}

/* No lease sets a deadline for the stop that follows, so the members' own timeouts apply. */
static bool claim(struct resource *r, struct resource_error *ret)
{
	struct unit *u = (struct unit *)r;
	bool needs_reload = false;

	u->group.has_sessions = !u->context->definition->no_fencing;
	if (!unit_owner_claim(&u->guard, &u->group, u->context->is_installed, &needs_reload, ret))
		return false;
	u->is_claimed = true;
	/* The drop-in of a former --unit would keep a member from starting under this guard. */
	for (size_t i = 0; i < u->group.count && u->context->is_installed; i++)
		needs_reload |= unit_guard_unbind(
			u->group.members[i].name, u->context->service, is_unused_hash, u->context->definition);
	subscribe(u);
	if (needs_reload)
		CALL_MANAGER(u, ignore_reply, "Reload", "");
	u->phase = PHASE_STARTED;
	r->state = RESOURCE_FAILED;
	update_poll(u);
	return true;
}

static bool is_own_hash(uint32_t hash, const void *guard)
{
	return hash == ((const struct unit_guard *)guard)->hash;
}

static void free_unit(struct resource *r)
{
	struct unit *u = (struct unit *)r;

	unit_guard_end(&u->guard, false);
	sd_bus_close_unref(u->bus);
	if (u->is_claimed && !u->context->is_installed && r->state == RESOURCE_STOPPED &&
		unit_guard_unbind("*", u->context->service, is_own_hash, &u->guard))
		unit_reload_systemd();
	free(u);
}

bool unit_is_bound(const char *service)
{
	return unit_guard_has_drop_ins(service);
}

void unit_unbind(const char *service, const struct definition *keep)
{
	if (unit_guard_unbind("*", service, is_unused_hash, keep))
		unit_reload_systemd();
}

/* ---- construction ---- */

static enum resource_validity validate(struct unit *u, bool follows_work, struct resource_error *ret)
{
	enum resource_validity validity = unit_group_validate(&u->group, u->context, follows_work, &u->bus, ret);
	struct resource_error shared;
	enum resource_validity ownership;

	if (validity == RESOURCE_REFUSED)
		return validity;
	ownership = unit_owner_check(&u->guard, &u->group, u->bus, &shared);
	if (ownership <= validity)
		return validity;
	*ret = shared;
	return ownership;
}

/* The connection and the group belong to the parent process. */
static enum resource_validity validate_again(struct resource *r, bool follows_work, struct resource_error *ret)
{
	struct unit *u = (struct unit *)r;
	char name[UNIT_NAME_SIZE];

	memcpy(name, u->group.members[0].name, sizeof(name));
	unit_group_init(&u->group, name, u->guard.name, u->guard.order_name);
	return validate(u, follows_work, ret);
}

struct resource *unit_new(
	const struct resource_context *context, const char *argument, bool follows_work, struct resource_error *ret)
{
	static const struct resource_ops ops = {
		claim, start, set_deadlines, stop, step, .free = free_unit, .validate = validate_again};
	struct resource_error error = {0};
	enum resource_validity validity;
	char name[UNIT_NAME_SIZE];
	struct unit *u;

	if (!unit_parse_name(argument, name)) {
		resource_refuse(ret, CLI_USAGE, "--unit must name a unit or an instance of a template, not '%s'",
			argument);
		return NULL;
	}
	u = xcalloc(1, sizeof(*u));
	u->r = (struct resource){.ops = &ops, .is_ready = true, .fd = -1, .wakeup = INT64_MAX};
	resource_format(u->r.label, "unit %s", name);
	u->context = context;
	u->kill_at = u->read_at = INT64_MAX;
	unit_guard_init(&u->guard, context->service, argument);
	unit_group_init(&u->group, name, u->guard.name, u->guard.order_name);
	u->group.has_inherited_run = unit_guard_has_open_run(&u->guard);
	validity = validate(u, follows_work, &error);
	if (validity == RESOURCE_REFUSED) {
		*ret = error;
		free_unit(&u->r);
		return NULL;
	}
	if (validity != RESOURCE_VALID)
		resource_format(u->r.warning, "%s", error.message);
	u->has_escape = unit_group_find_escape(&u->group, u->bus, context, u->r.risk);
	update_risk(u);
	return &u->r;
}
