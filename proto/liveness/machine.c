/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/liveness/machine.h"

#include <assert.h>

#include "proto/liveness/timeouts.h"

#define REPEAT_MS  1000  /* between the probes of a member that is silent, or that has no connection */
#define REPLACE_MS 30000 /* a live member keeps a broken path this long, because a close would look like our death */

#define SMALL_SAMPLE 3 /* replaces DETECTOR_SAMPLE when more probes would cause more false suspicions */

#define PATH_EVENTS                                                                                                    \
	(1u << DETECTOR_CLOSE | 1u << DETECTOR_PATH_BROKEN | 1u << DETECTOR_PATH_RECOVERED | 1u << DETECTOR_TRY_BACKUP |    \
		1u << DETECTOR_PING)

static void emit(struct detector *d, struct detector_member *m, enum detector_event_kind kind)
{
	m->events |= (uint16_t)(1u << kind);
	if (!list_is_linked(&m->in_pending))
		list_append(&d->pending, &m->in_pending);
}

/* ---- timeouts ---- */

bool machine_is_path_bypassed(const struct detector_member *m)
{
	return m->path == PATH_NONE || (m->path != PATH_OK && mono_before(m->pinged_since, m->proven_at));
}

static struct timeout_inputs path_inputs(const struct detector *d, const struct detector_member *m, mono_t now)
{
	unsigned health = local_health_score(&d->health, now);

	if (health > LOCAL_HEALTH_DELAY_MAX && !detector_is_overloaded(d, now))
		health = LOCAL_HEALTH_DELAY_MAX;
	return (struct timeout_inputs){.dead_ms = d->config.dead_ms, .rto_ms = m->rto_ms, .health = health};
}

static struct timeout_inputs member_inputs(const struct detector *d, const struct detector_member *m, mono_t now)
{
	struct timeout_inputs in = path_inputs(d, m, now);

	/* The round trip through a forwarder is not measured. A flood takes the fastest of many routes. */
	if (machine_is_path_bypassed(m))
		in.rto_ms = machine_is_meshed(d, m) ? INT64_MAX : 0;
	return in;
}

static int64_t suspicion_ms(const struct detector *d, const struct detector_member *m, mono_t now)
{
	struct timeout_inputs in = member_inputs(d, m, now);
	size_t others = machine_count_voters(d) > 2 ? machine_count_voters(d) - 2 : 1;
	unsigned needed = others < DETECTOR_CONFIRMATIONS ? (unsigned)others : DETECTOR_CONFIRMATIONS;
	unsigned confirmations = m->confirmations < needed ? m->confirmations : needed;

	if (m->is_confirmed_by_flood) /* the member had many routes to refute it, whatever the state of our path */
		confirmations = needed;
	else if (confirmations > 0 && (detector_sees_mass_failure(d) || detector_has_just_resumed(d, now)))
		confirmations = 0;
	return timeout_suspicion_ms(&in, confirmations, needed);
}

/* When the member leaves its state, unless an input comes first. */
static mono_t state_ends_at(const struct detector *d, const struct detector_member *m, mono_t now)
{
	struct timeout_inputs in = member_inputs(d, m, now);

	if (!time_is_set(m->waiting_since))
		return MONO_NEVER;
	if (m->state == MEMBER_ALIVE)
		return mono_add_ms(m->silent_since, timeout_probe_ms(&in));
	return time_is_set(m->grace_until) ? m->grace_until : mono_add_ms(m->silent_since, suspicion_ms(d, m, now));
}

/* The same for its path. A proof on another route confirms that the path is at fault. */
static mono_t path_state_ends_at(const struct detector *d, const struct detector_member *m, mono_t now)
{
	struct timeout_inputs in = path_inputs(d, m, now);

	if (!time_is_set(m->pinged_since))
		return MONO_NEVER;
	if (m->path == PATH_OK)
		return mono_add_ms(m->path_silent_since, timeout_probe_ms(&in));
	if (m->path == PATH_LATE)
		return mono_add_ms(m->path_silent_since, timeout_suspicion_ms(&in, machine_is_path_bypassed(m), 1));
	return mono_add_ms(
		m->path_silent_since, timeout_suspicion_ms(&in, 0, 1) + (detector_is_online(m) ? REPLACE_MS : 0));
}

/* When an online member's evidence is too old, even if no probe has failed. */
static mono_t expires_at(const struct detector *d, const struct detector_member *m)
{
	if (!detector_is_online(m))
		return MONO_NEVER;
	if (machine_is_path_bypassed(m) && (!machine_is_meshed(d, m) || m->has_only_heartbeat))
		return mono_add_ms(m->proven_at, d->config.heartbeat_ms);
	return mono_add_ms(mono_max(m->heard_at, m->proven_at), d->config.idle_ms);
}

static mono_t overdue_at(const struct detector *d, const struct detector_member *m)
{
	if (!time_is_set(m->waiting_since))
		return MONO_NEVER;
	if (machine_is_peripheral(d, m))
		return MONO_NEVER;
	return mono_max(m->proof_ends_at, mono_add_ms(m->waiting_since, timeout_overdue_ms(d->config.dead_ms)));
}

/* When an online member with a working path is probed because it has sent nothing. */
static mono_t quiet_probe_at(const struct detector *d, const struct detector_member *m)
{
	mono_t at = mono_add_ms(expires_at(d, m), -d->config.idle_ms / 4);

	if (d->config.quiet_ms == 0 || !machine_is_peripheral(d, m))
		return at;
	return mono_min(at, mono_add_ms(m->heard_at, d->config.quiet_ms));
}

static mono_t next_probe_at(const struct detector *d, const struct detector_member *m)
{
	bool is_probed_indirectly = detector_is_online(m) && m->path == PATH_NONE && machine_is_meshed(d, m);
	mono_t at = m->probe_at;

	if (!d->config.is_active)
		return MONO_NEVER;
	if (is_probed_indirectly || time_is_set(m->waiting_since) || time_is_set(m->pinged_since))
		at = mono_min(at, mono_add_ms(m->probed_at, REPEAT_MS));
	else if (detector_is_online(m) && m->path == PATH_OK) /* in a large mesh, its regular turn may come too late */
		at = mono_min(at, quiet_probe_at(d, m));
	return mono_max(at, mono_add_ms(m->probed_at, TIMEOUT_RESPONSE_MS_MIN));
}

/* ---- transitions ---- */

static void set_overdue(struct detector *d, struct detector_member *m, bool is_overdue)
{
	size_t connected = m->path != PATH_NONE;

	if (is_overdue == list_is_linked(&m->in_overdue))
		return;
	if (is_overdue) {
		list_append(&d->overdue, &m->in_overdue);
		d->overdue_count += !m->is_non_voting;
		d->overdue_connected_count += connected;
	} else {
		list_remove(&m->in_overdue);
		d->overdue_count -= !m->is_non_voting;
		d->overdue_connected_count -= connected;
	}
}

static void count_path(struct detector *d, struct detector_member *m, enum path_state next)
{
	bool was_silent = m->path >= PATH_LATE, is_silent = next >= PATH_LATE;

	if (m->path == PATH_NONE) {
		list_prepend(&d->connected, &m->in_connected);
		d->connected_count++;
	} else if (next == PATH_NONE) {
		list_remove(&m->in_connected);
		d->connected_count--;
	}
	d->silent_path_count = d->silent_path_count - was_silent + is_silent;
}

void machine_recount(struct detector *d)
{
	d->online_count = d->overdue_count = 0;
	d->connected_count = d->silent_path_count = d->overdue_connected_count = 0;
	list_each (node, &d->all) {
		struct detector_member *m = list_entry(node, struct detector_member, in_all);

		list_remove(&m->in_overdue);
		d->online_count += detector_is_online(m) && !m->is_non_voting;
		if (m->path == PATH_NONE || machine_is_peripheral(d, m)) {
			list_remove(&m->in_connected);
			continue;
		}
		if (!list_is_linked(&m->in_connected))
			list_prepend(&d->connected, &m->in_connected);
		d->connected_count++;
		d->silent_path_count += m->path >= PATH_LATE;
	}
}

void machine_set_path(struct detector *d, struct detector_member *m, enum path_state next)
{
	if (next == m->path)
		return;
	set_overdue(d, m, false); /* its counts depend on the path; machine_advance() restores it */
	if (!machine_is_peripheral(d, m))
		count_path(d, m, next);
	if (next == PATH_NONE) {
		m->pinged_since = MONO_ZERO;
		m->events &= (uint16_t)~PATH_EVENTS;
	}
	if (next == PATH_BROKEN && m->path != PATH_NONE)
		emit(d, m, DETECTOR_PATH_BROKEN);
	else if (next == PATH_OK)
		emit(d, m, DETECTOR_PATH_RECOVERED);
	m->path = next;
}

static void set_state(struct detector *d, struct detector_member *m, enum member_state next)
{
	bool was_online = detector_is_online(m);

	assert(was_online || next != MEMBER_SUSPECT);
	m->state = next;
	if (next != MEMBER_SUSPECT) {
		m->confirmations = 0;
		m->is_reported = m->is_announced = m->is_flooded = m->is_confirmed_by_flood = m->was_isolated = false;
		m->grace_until = MONO_ZERO;
	}
	if (was_online == detector_is_online(m))
		return;
	if (!m->is_non_voting)
		d->online_count = d->online_count - was_online + !was_online;
	emit(d, m, DETECTOR_CHANGED);
}

void machine_refute(struct detector *d, struct detector_member *m, mono_t now)
{
	assert(!m->is_excluded);
	set_state(d, m, MEMBER_ALIVE);
	m->silent_since = mono_max(m->silent_since, now);
}

void machine_suspect(struct detector *d, struct detector_member *m, mono_t now)
{
	set_state(d, m, MEMBER_SUSPECT);
	if (!time_is_set(m->waiting_since))
		m->waiting_since = m->silent_since = now;
	m->probe_at = now;
}

void machine_declare_dead(
	struct detector *d, struct detector_member *m, enum alive_loss loss, mono_t lost_at, mono_t now)
{
	set_state(d, m, MEMBER_DEAD);
	set_overdue(d, m, false);
	if (!machine_has_quorum(d))
		d->quorum_lost_at = now;
	m->loss = loss;
	m->lost_at = mono_max(m->lost_at, lost_at);
	m->waiting_since = MONO_ZERO;
	m->backoff = 0;
	m->probe_at = now;
}

void machine_unlink(struct detector *d, struct detector_member *m)
{
	machine_set_path(d, m, PATH_NONE);
	set_state(d, m, MEMBER_DEAD);
	set_overdue(d, m, false);
	deadline_heap_remove(&d->deadlines, &m->deadline);
	list_remove(&m->in_pending);
	list_remove(&m->in_all);
}

/* Its probes have gone unanswered, so neither the member nor a path that it has not answered on counts any more. */
static void give_up(struct detector *d, struct detector_member *m, mono_t now)
{
	enum alive_loss loss = machine_is_path_bypassed(m) ? LOSS_UNREACHABLE : LOSS_SILENCE;

	/* A flood suspects one heartbeat. Any newer one refutes it, even if it was signed before the flood. */
	machine_declare_dead(
		d, m, time_is_set(m->grace_until) ? m->loss : loss, m->is_flooded ? m->proven_at : m->waiting_since, now);
	if (time_is_set(m->pinged_since))
		machine_set_path(d, m, PATH_BROKEN);
}

/* One path is silent. The hard limit on `healthy` needs to know soon whether others are too. A lost quorum means that
 * half of the members are unreachable, so a sample finds more of them, and each of those enlarges the sample. */
static void probe_sample(struct detector *d, const struct detector_member *silent, mono_t now)
{
	/* If one response in 16 is late anyway, full samples would trigger each other without end. Without a full mesh, the
	 * guaranteed limit comes from the age of the heartbeats, so the sample can shrink at the first sign of trouble.
	 * It also shrinks after a flood, which makes all neighbours of the member take a sample at the same moment. */
	bool is_cautious = machine_are_voters_meshed(d) ? detector_is_overloaded(d, now)
							: silent->is_flooded || local_health_score(&d->health, now) > 0;
	size_t left = is_cautious ? SMALL_SAMPLE : DETECTOR_SAMPLE;

	list_each (node, &d->connected) {
		struct detector_member *m = list_entry(node, struct detector_member, in_connected);

		if (time_is_set(m->pinged_since) || mono_reached(m->probe_at, now) ||
			mono_before(silent->pinged_since, m->proven_at))
			continue;
		m->probe_at = now;
		deadline_heap_set(&d->deadlines, &m->deadline, now, ++d->deadline_order);
		if (--left == 0)
			return;
	}
}

static void advance_state(struct detector *d, struct detector_member *m, mono_t now)
{
	if (mono_reached(expires_at(d, m), now))
		machine_declare_dead(d, m, machine_is_path_bypassed(m) ? LOSS_UNREACHABLE : LOSS_EXPIRED, m->proven_at, now);
	if (m->state == MEMBER_ALIVE && mono_reached(state_ends_at(d, m, now), now)) {
		/* A reporter had already waited for a response, so all nodes reach their verdict at the same time. */
		if (m->confirmations > 0)
			m->silent_since = mono_max(m->heard_at, mono_add_ms(m->silent_since, -TIMEOUT_RESPONSE_MS_MIN));
		machine_suspect(d, m, now);
	}
	if (m->state == MEMBER_SUSPECT && mono_reached(state_ends_at(d, m, now), now)) {
		give_up(d, m, now);
		if (m->path == PATH_BROKEN)
			emit(d, m, DETECTOR_CLOSE);
	}
}

static void advance_path(struct detector *d, struct detector_member *m, mono_t now)
{
	if (m->path == PATH_OK && mono_reached(path_state_ends_at(d, m, now), now)) {
		machine_set_path(d, m, PATH_LATE);
		m->probe_at = now;
		if (!machine_is_peripheral(d, m))
			probe_sample(d, m, now);
	}
	if (m->path == PATH_LATE && mono_reached(path_state_ends_at(d, m, now), now))
		machine_set_path(d, m, PATH_BROKEN);
	if (m->path == PATH_BROKEN && mono_reached(path_state_ends_at(d, m, now), now))
		emit(d, m, DETECTOR_CLOSE);
}

/* ---- probes ---- */

static void ping(struct detector *d, struct detector_member *m, mono_t now)
{
	struct timeout_inputs in = path_inputs(d, m, now);

	emit(d, m, DETECTOR_PING);
	if (!time_is_set(m->pinged_since))
		m->pinged_since = m->path_silent_since = now;
	list_remove(&m->in_connected);
	if (!machine_is_peripheral(d, m))
		list_append(&d->connected, &m->in_connected);
	if (m->path == PATH_LATE && mono_since_ms(now, m->path_silent_since) >= timeout_report_ms(&in))
		emit(d, m, DETECTOR_TRY_BACKUP);
}

/* The first node to suspect a member tells all others. They probe it, and each confirms to a few. With a poor local
 * health score, the announcement waits: most suspicions are false then, and more traffic would cause more of them. */
static void report(struct detector *d, struct detector_member *m, mono_t now)
{
	struct timeout_inputs in = member_inputs(d, m, now);
	bool is_first = !m->is_announced && !m->is_flooded && m->confirmations == 0;

	if (is_first && mono_since_ms(now, m->silent_since) >= timeout_report_ms(&in)) {
		m->is_announced = true;
		emit(d, m, DETECTOR_ANNOUNCE);
	} else if (!m->is_reported) {
		emit(d, m, DETECTOR_REPORT);
	}
	m->is_reported = true;
}

static void back_off(const struct detector *d, struct detector_member *m, mono_t now)
{
	int64_t ms = (int64_t)REPEAT_MS << m->backoff;

	if (ms < d->config.backoff_ms_max)
		m->backoff++;
	else
		ms = d->config.backoff_ms_max;
	m->probe_at = mono_add_ms(now, ms);
}

static void probe(struct detector *d, struct detector_member *m, mono_t now)
{
	bool is_indirect = m->path != PATH_OK && machine_is_meshed(d, m);

	m->probed_at = now;
	m->probe_at = MONO_NEVER;
	if (m->path != PATH_NONE)
		ping(d, m, now);
	if (is_indirect)
		emit(d, m, DETECTOR_PROBE_INDIRECTLY);
	if (m->state == MEMBER_DEAD && is_indirect)
		back_off(d, m, now);
	else if (m->state == MEMBER_SUSPECT && !time_is_set(m->grace_until))
		report(d, m, now);
	else if (m->state == MEMBER_ALIVE && !time_is_set(m->waiting_since) && (is_indirect || !machine_is_path_bypassed(m)))
		m->waiting_since = m->silent_since = now;
}

/* ---- time ---- */

static mono_t earlier_if_future(mono_t best, mono_t at, mono_t now)
{
	return mono_before(now, at) ? mono_min(best, at) : best;
}

void machine_advance(struct detector *d, struct detector_member *m, mono_t now)
{
	mono_t next;

	assert(list_is_linked(&m->in_all));
	do {
		advance_state(d, m, now);
		advance_path(d, m, now);
		if (mono_reached(next_probe_at(d, m), now))
			probe(d, m, now);
	} while (mono_reached(expires_at(d, m), now)); /* the state of the path decides which evidence counts */
	set_overdue(d, m, mono_reached(overdue_at(d, m), now));

	/* The timeouts also depend on other members and on local health. Repeated probes pick up such changes. */
	next = mono_min(next_probe_at(d, m), expires_at(d, m));
	next = earlier_if_future(next, state_ends_at(d, m, now), now);
	next = earlier_if_future(next, path_state_ends_at(d, m, now), now);
	next = earlier_if_future(next, overdue_at(d, m), now);
	assert(mono_before(now, next));
	if (mono_is_never(next))
		deadline_heap_remove(&d->deadlines, &m->deadline);
	else
		deadline_heap_set(&d->deadlines, &m->deadline, next, ++d->deadline_order);
}

/* Without a full mesh, the neighbours are a random sample, and stand for all members. */
static bool quorum_depends_on_overdue(const struct detector *d)
{
	size_t certain = machine_count_online_voters(d) - d->overdue_count;

	if (!machine_are_voters_meshed(d) && 2 * d->overdue_connected_count >= d->connected_count)
		return true;
	return 2 * certain <= machine_count_voters(d);
}

void machine_enforce_limit(struct detector *d, mono_t now)
{
	if (list_is_empty(&d->overdue) || !quorum_depends_on_overdue(d))
		return;
	list_each (node, &d->overdue) {
		struct detector_member *m = list_entry(node, struct detector_member, in_overdue);

		give_up(d, m, now);
		machine_advance(d, m, now);
	}
	assert(d->overdue_count == 0);
}
