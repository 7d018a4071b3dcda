/* SPDX-License-Identifier: Apache-2.0 */
/* detector.c: the inputs and queries of the failure detector. machine.c has its transitions and deadlines. */
#include "proto/liveness/detector.h"

#include <assert.h>

#include "proto/liveness/machine.h"
#include "proto/liveness/timeouts.h"

/* Shorter stalls only affect local health. A starved process reports one every second, which must not stretch the hard
 * limit on `healthy`. */
#define LONG_STALL_MS 1000

/* The margin of quorum is thin if the loss of so many members would end it. A larger failure is unlikely to escape both
 * this node's regular probes and those of the members that still reach it. */
#define THIN_MARGIN 2

/* Before any heartbeat. One that was signed before this host booted has a negative time. */
#define LONG_AGO ((mono_t){INT64_MIN / 2})

#define each_member(node, d) list_each (node, &(d)->all)
#define member_at(node)      list_entry(node, struct detector_member, in_all)

static bool is_added(const struct detector_member *m)
{
	return list_is_linked(&m->in_all);
}

static void settle(struct detector *d, struct detector_member *m, mono_t now)
{
	machine_advance(d, m, now);
	machine_enforce_limit(d, now);
}

static void settle_all(struct detector *d, mono_t now)
{
	each_member (node, d)
		machine_advance(d, member_at(node), now);
	machine_enforce_limit(d, now);
}

/* ---- life cycle ---- */

void detector_init(struct detector *d)
{
	*d = (struct detector){.quorum_lost_at = LONG_AGO};
	list_init(&d->all);
	list_init(&d->connected);
	list_init(&d->overdue);
	list_init(&d->pending);
}

void detector_deinit(struct detector *d)
{
	assert(list_is_empty(&d->all));
	deadline_heap_deinit(&d->deadlines);
}

void detector_configure(struct detector *d, const struct detector_config *config, mono_t now)
{
	assert(config->dead_ms > 0 && config->idle_ms > 0 && config->backoff_ms_max > 0 && config->heartbeat_ms >= 0);
	assert(config->non_voting <= config->members && (config->non_voting == 0 || config->heartbeat_ms > 0));
	d->config = *config;
	machine_recount(d);
	settle_all(d, now);
}

void detector_add(struct detector *d, struct detector_member *m)
{
	assert(!is_added(m));
	*m = (struct detector_member){.loss = LOSS_UNREACHABLE,
		.proven_at = LONG_AGO,
		.lost_at = LONG_AGO,
		.probed_at = LONG_AGO,
		.probe_at = MONO_NEVER};
	list_append(&d->all, &m->in_all);
}

void detector_remove(struct detector *d, struct detector_member *m)
{
	if (is_added(m))
		machine_unlink(d, m);
	*m = (struct detector_member){0};
}

/* A member without a connection stays online while it is probed for the first time. But a node that has lost quorum
 * since its heartbeat may have missed a suspicion, and must not count it. */
static void promote(const struct detector *d, struct detector_member *m)
{
	bool is_current = machine_has_quorum(d) && mono_before(d->quorum_lost_at, m->proven_at);

	m->has_only_heartbeat = !is_current && m->path == PATH_NONE;
	if (m->has_only_heartbeat)
		m->proven_at = LONG_AGO;
}

void detector_set_non_voting(const struct detector *d, struct detector_member *m, bool is_non_voting)
{
	if (!is_added(m))
		return;
	if (m->is_non_voting && !is_non_voting)
		promote(d, m);
	m->is_non_voting = is_non_voting;
}

bool detector_next(struct detector *d, struct detector_event *ret)
{
	list_each (node, &d->pending) {
		struct detector_member *m = list_entry(node, struct detector_member, in_pending);

		if (m->events) {
			*ret = (struct detector_event){(enum detector_event_kind)__builtin_ctz(m->events), m};
			m->events &= (uint16_t)(m->events - 1);
			return true;
		}
		list_remove(node);
	}
	return false;
}

mono_t detector_deadline(const struct detector *d)
{
	return deadline_heap_next(&d->deadlines);
}

void detector_tick(struct detector *d, mono_t now)
{
	struct deadline_handle *due;

	while ((due = deadline_heap_pop_due(&d->deadlines, now)))
		machine_advance(d, deadline_owner(due, struct detector_member, deadline), now);
	machine_enforce_limit(d, now);
}

void detector_request_probe(struct detector *d, struct detector_member *m, mono_t at, mono_t now)
{
	if (!is_added(m))
		return;
	m->backoff = 0;
	if (!time_is_set(m->pinged_since)) /* otherwise the ping is repeated anyway */
		m->probe_at = mono_min(m->probe_at, at);
	settle(d, m, now);
}

static bool has_thin_margin(const struct detector *d)
{
	return 2 * machine_count_online_voters(d) <= machine_count_voters(d) + 2 * (THIN_MARGIN + d->silent_path_count);
}

/* A new connection shifts the rotation, and has the longest probe timeout until its first response. The regular probes
 * can then find a partition too late. In a larger cluster, more of them hit it, and probing all voters costs too much. */
static bool has_unreliable_rotation(const struct detector *d)
{
	if (machine_count_voters(d) > DETECTOR_SAMPLE)
		return false;
	list_each (node, &d->connected)
		if (list_entry(node, struct detector_member, in_connected)->rto_ms == INT64_MAX)
			return true;
	return false;
}

void detector_protect_quorum(struct detector *d, mono_t now)
{
	if (!machine_are_voters_meshed(d))
		return;
	if (!has_thin_margin(d) && !has_unreliable_rotation(d))
		return;
	each_member (node, d) {
		struct detector_member *m = member_at(node);

		if (!m->is_non_voting && detector_is_online(m) && m->path == PATH_OK)
			detector_request_probe(d, m, mono_add_ms(m->proof_ends_at, -timeout_overdue_ms(d->config.dead_ms)), now);
	}
}

/* ---- connections ---- */

void detector_note_connect(struct detector *d, struct detector_member *m, bool is_trusted, mono_t now)
{
	if (!is_added(m))
		return;
	machine_set_path(d, m, PATH_NONE);
	machine_set_path(d, m, is_trusted ? PATH_OK : PATH_BROKEN);
	m->rto_ms = INT64_MAX;
	m->restart_until = MONO_ZERO;
	m->probed_at = LONG_AGO; /* the limit on pings applies to each connection */
	m->probe_at = is_trusted && !time_is_set(m->waiting_since) ? MONO_NEVER : now;
	settle(d, m, now);
}

void detector_note_disconnect(
	struct detector *d, struct detector_member *m, enum alive_loss loss, mono_t grace_until, mono_t now)
{
	bool is_bypassed = machine_is_path_bypassed(m);
	/* If the path was silent already, a forwarded proof from since then shows that the member outlived it. */
	mono_t lost_at = m->path >= PATH_LATE ? m->pinged_since : now;

	if (!is_added(m))
		return;
	machine_set_path(d, m, PATH_NONE);
	m->backoff = 0;
	m->probe_at = now;
	if (loss != LOSS_NONE && detector_is_online(m) && !is_bypassed) {
		if (loss == LOSS_REMOTE || loss == LOSS_ERROR)
			grace_until = mono_max(grace_until, m->restart_until);
		if (mono_before(now, grace_until)) {
			machine_suspect(d, m, now);
			m->grace_until = grace_until;
			m->loss = loss;
			m->lost_at = lost_at;
		} else {
			machine_declare_dead(d, m, loss, lost_at, now);
		}
	}
	settle(d, m, now);
}

void detector_note_restart(struct detector_member *m, mono_t until)
{
	if (!is_added(m))
		return;
	m->restart_until = until;
	m->proof_ends_at = mono_max(m->proof_ends_at, until);
}

/* ---- signs of life ---- */

static void note_seen(struct detector_member *m, enum alive_kind kind, mono_t at)
{
	if (m->evidence != ALIVE_NEVER && !mono_before(m->seen_at, at))
		return;
	m->evidence = kind;
	m->seen_at = at;
}

static void record_proof(const struct detector *d, struct detector_member *m, mono_t at, bool is_heartbeat)
{
	if (mono_before(m->proven_at, at))
		m->has_only_heartbeat = is_heartbeat;
	m->proven_at = mono_max(m->proven_at, at);
	m->proof_ends_at = mono_max(m->proof_ends_at, mono_add_ms(at, timeout_proof_ms(d->config.dead_ms)));
}

static bool is_stale(const struct detector *d, mono_t sent_at, mono_t now)
{
	return mono_since_ms(now, sent_at) >= timeout_stale_ms(d->config.dead_ms);
}

void detector_note_proof(
	struct detector *d, struct detector_member *m, enum alive_kind kind, mono_t sent_at, mono_t now)
{
	bool is_direct = kind != ALIVE_INDIRECT;

	assert(!mono_before(now, sent_at));
	if (!is_added(m))
		return;
	if (!m->is_excluded && mono_since_ms(now, sent_at) < timeout_proof_ms(d->config.dead_ms) &&
		(is_direct || mono_before(m->lost_at, sent_at))) {
		note_seen(m, kind, is_direct ? now : sent_at);
		if (is_direct)
			m->heard_at = now;
		record_proof(d, m, sent_at, false);
		machine_refute(d, m, now);
		/* After a stale proof the probing continues, and the member is overdue when that proof ends. */
		m->waiting_since = is_stale(d, m->proven_at, now) ? m->proven_at : MONO_ZERO;
	}
	settle(d, m, now);
}

void detector_note_pong(struct detector *d, struct detector_member *m, mono_t sent_at, int64_t rto_ms,
	enum rtt_response response, mono_t now)
{
	bool needs_another = is_stale(d, sent_at, now) && d->config.is_active;

	if (m->path == PATH_NONE)
		return;
	if (response == RTT_LATE)
		local_health_note_loss(&d->health, now);
	else if (response == RTT_SLOW)
		local_health_note_delay(&d->health, now);
	m->rto_ms = rto_ms;
	m->path_silent_since = now;
	m->pinged_since = needs_another ? now : MONO_ZERO;
	m->probe_at = needs_another ? now : MONO_NEVER;
	machine_set_path(d, m, PATH_OK);
	detector_note_proof(d, m, ALIVE_PONG, sent_at, now);
}

void detector_note_data(
	struct detector *d, struct detector_member *m, enum alive_kind kind, bool is_stream, mono_t at, mono_t now)
{
	/* This is called for every read. It only moves deadlines later, so the timer can stay as it is. */
	bool is_routine = m->state == MEMBER_ALIVE && m->path == PATH_OK;

	if (m->path == PATH_NONE)
		return;
	if (is_stream) {
		m->path_silent_since = at;
		if (m->path == PATH_LATE)
			machine_set_path(d, m, PATH_OK);
	}
	if (!m->is_excluded && m->path != PATH_BROKEN && (detector_is_online(m) || !time_is_set(m->pinged_since))) {
		note_seen(m, kind, at);
		m->heard_at = mono_max(m->heard_at, at);
		machine_refute(d, m, at);
	}
	if (!is_routine)
		settle(d, m, now);
}

void detector_note_heartbeat(
	struct detector *d, struct detector_member *m, enum alive_kind kind, mono_t signed_at, mono_t now)
{
	if (!is_added(m))
		return;
	note_seen(m, kind, signed_at);
	if (machine_is_meshed(d, m) || m->is_excluded || !mono_before(m->lost_at, signed_at) ||
		mono_since_ms(now, signed_at) >= d->config.heartbeat_ms)
		return;
	record_proof(d, m, signed_at, true);
	if (time_is_set(d->isolated_at) && mono_before(signed_at, d->isolated_at)) {
		m->was_isolated = !detector_is_online(m);
		return;
	}
	if (m->is_flooded)
		local_health_note_loss(&d->health, now);
	if (m->is_flooded || !time_is_set(m->waiting_since) || mono_before(m->waiting_since, signed_at)) {
		machine_refute(d, m, now);
		m->waiting_since = MONO_ZERO;
	}
	settle(d, m, now);
}

/* ---- suspicions of other members ---- */

void detector_note_report(struct detector *d, struct detector_member *m, uint64_t reporter, mono_t now)
{
	bool is_new = m->confirmations < DETECTOR_CONFIRMATIONS;

	if (!detector_is_online(m))
		return;
	for (unsigned i = 0; i < m->confirmations; i++)
		is_new &= m->reporters[i] != reporter;
	if (is_new)
		m->reporters[m->confirmations++] = reporter;
	if (!time_is_set(m->waiting_since))
		m->probe_at = now;
	settle(d, m, now);
}

void detector_note_flood(struct detector *d, struct detector_member *m, bool is_reliable, mono_t now)
{
	m->was_isolated = false;
	if (!detector_is_online(m) || !d->config.is_active)
		return;
	machine_suspect(d, m, now);
	m->is_flooded = true;
	m->is_confirmed_by_flood = is_reliable;
	m->silent_since = now; /* the member learns of the suspicion only now */
	settle(d, m, now);
}

/* ---- the condition of this node ---- */

void detector_set_excluded(struct detector *d, struct detector_member *m, bool is_excluded, mono_t now)
{
	if (!is_added(m) || m->is_excluded == is_excluded)
		return;
	m->is_excluded = is_excluded;
	if (is_excluded)
		machine_declare_dead(d, m, LOSS_OUTSIDE, now, now);
	settle(d, m, now);
}

void detector_set_isolated(struct detector *d, bool is_isolated, mono_t now)
{
	d->isolated_at = is_isolated ? now : MONO_ZERO;
	each_member (node, d) {
		struct detector_member *m = member_at(node);

		if (is_isolated && machine_is_meshed(d, m)) /* it does not count because of a heartbeat */
			continue;
		if (is_isolated && m->state == MEMBER_ALIVE && machine_is_path_bypassed(m)) {
			machine_declare_dead(d, m, LOSS_UNREACHABLE, LONG_AGO, now);
			m->was_isolated = true;
		} else if (!is_isolated && m->was_isolated) {
			machine_refute(d, m, now); /* it dies again if its heartbeat has expired */
		}
	}
	settle_all(d, now);
}

static void postpone(mono_t *t, int64_t ms, mono_t limit)
{
	if (time_is_set(*t))
		*t = mono_min(mono_add_ms(*t, ms), limit);
}

/* The time of a long stall does not count towards the timeout of any probe, because the responses may be waiting in the
 * socket buffers. Grace periods and the age of evidence are not affected. */
void detector_note_stall(struct detector *d, int64_t ms, mono_t now)
{
	local_health_note_stall(&d->health, now);
	if (ms < LONG_STALL_MS)
		return;
	d->resumed_at = now;
	each_member (node, d) {
		struct detector_member *m = member_at(node);

		postpone(&m->waiting_since, ms, now);
		postpone(&m->silent_since, ms, now);
		postpone(&m->path_silent_since, ms, now);
		postpone(&m->proof_ends_at, ms, mono_add_ms(now, timeout_proof_ms(d->config.dead_ms)));
		if (m->path != PATH_NONE)
			m->probe_at = now;
	}
	settle_all(d, now);
}

/* ---- queries ---- */

bool detector_is_restarting(const struct detector_member *m)
{
	return time_is_set(m->grace_until) && mono_cmp(m->grace_until, m->restart_until) == 0;
}

bool detector_is_indirect(const struct detector_member *m)
{
	return detector_is_online(m) && !time_is_set(m->grace_until) && (m->path == PATH_NONE || m->path == PATH_BROKEN);
}

mono_t detector_resumed_at(const struct detector *d)
{
	return d->resumed_at;
}

bool detector_has_just_resumed(const struct detector *d, mono_t now)
{
	if (!time_is_set(d->resumed_at) || mono_since_ms(now, d->resumed_at) >= d->config.dead_ms)
		return false;
	list_each (node, &d->connected)
		if (mono_before(list_entry(node, struct detector_member, in_connected)->heard_at, d->resumed_at))
			return true;
	return d->connected_count == 0;
}

bool detector_sees_mass_failure(const struct detector *d)
{
	return d->silent_path_count >= 2 && 2 * d->silent_path_count >= d->connected_count;
}

bool detector_needs_fresh_proofs(const struct detector *d, mono_t now)
{
	size_t probed = machine_are_voters_meshed(d) ? machine_count_voters(d) : d->config.members;

	return probed <= DETECTOR_SAMPLE && local_health_score(&d->health, now) > 0;
}

bool detector_needs_second_probe(const struct detector *d, mono_t now)
{
	return !machine_are_voters_meshed(d) && local_health_score(&d->health, now) == 0;
}

bool detector_is_overloaded(const struct detector *d, mono_t now)
{
	return d->config.members > DETECTOR_SAMPLE && local_health_score(&d->health, now) > LOCAL_HEALTH_DELAY_MAX;
}

void detector_check(const struct detector *d)
{
	size_t online = 0, connected = 0, silent = 0, overdue = 0, overdue_connected = 0;

	each_member (node, d) {
		const struct detector_member *m = member_at(node);
		bool is_waiting = time_is_set(m->waiting_since), is_overdue = list_is_linked(&m->in_overdue);
		bool is_listed = m->path != PATH_NONE && !machine_is_peripheral(d, m);

		online += detector_is_online(m) && !m->is_non_voting;
		connected += is_listed;
		silent += is_listed && m->path >= PATH_LATE;
		overdue += is_overdue && !m->is_non_voting;
		overdue_connected += is_overdue && m->path != PATH_NONE;
		assert(list_is_linked(&m->in_connected) == is_listed);
		assert(m->state != MEMBER_SUSPECT || is_waiting);
		assert(m->state == MEMBER_SUSPECT || !(m->is_flooded || m->is_announced || time_is_set(m->grace_until)));
		assert(detector_is_online(m) ? !m->is_excluded && deadline_is_set(&m->deadline) : !is_waiting);
		assert(is_waiting || !is_overdue);
		assert(m->path != PATH_NONE || !time_is_set(m->pinged_since));
		assert(m->path != PATH_LATE || time_is_set(m->pinged_since));
	}
	assert(online == d->online_count && connected == d->connected_count && silent == d->silent_path_count);
	assert(overdue == d->overdue_count && overdue_connected == d->overdue_connected_count);
	assert(overdue == 0 || 2 * (machine_count_online_voters(d) - overdue) > machine_count_voters(d));
}
