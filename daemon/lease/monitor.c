/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/lease/monitor.h"

#include <stdlib.h>

#include "daemon/sys/log.h"
#include "daemon/sys/metrics.h"
#include "proto/base/mem.h"

#define COALESCE_MS 100 /* one check covers all changes within this time */
#define FEW_LEASES  4   /* checking so many at once costs less than waking up for a timer */

bool lease_monitor_voter_at(const struct lease_monitor *m, size_t i, struct peer_id *ret, bool *ret_is_online)
{
	struct core_member member;

	if (!leases_voter_at(m->o.leases, i, ret))
		return false;
	/* The failure detector does not watch a voter that has been removed from the membership. */
	if (core_member_get(m->o.core, ret, loop_wall(m->o.loop), loop_now(m->o.loop), &member))
		*ret_is_online = member.self || member.online;
	else
		*ret_is_online = swarm_find(m->o.swarm, ret) != 0;
	return true;
}

static void log_problem(const struct lease_problem_event *e)
{
	switch (e->kind) {
	case LEASE_OUTAGE_BEGAN: log_warn("LEASE", "leases_unavailable", kv_text("reason", e->code)); break;
	case LEASE_OUTAGE_ENDED: log_info("LEASE", "leases_available", kv_int("after_ms", e->duration_ms)); break;
	case LEASE_VACANCY_BEGAN:
		log_warn("LEASE", "lease_vacant", kv_text("lease", e->name), kv_text("reason", e->code));
		break;
	case LEASE_WARNING_BEGAN:
		log_warn("LEASE", "lease_term_too_short", kv_text("lease", e->name), kv_text("reason", e->code),
			kv_text("text", e->text));
		break;
	case LEASE_VACANCY_ENDED:
		log_info("LEASE", "lease_vacancy_ended", kv_text("lease", e->name), kv_int("after_ms", e->duration_ms));
		break;
	}
}

static void set_metrics(const struct lease_problems *p)
{
	metric_set(M_LEASES_AVAILABLE, p->outage == LEASE_OUTAGE_NONE);
	metric_set(M_LEASES_WITHOUT_HOLDER, (double)lease_problems_count_vacancies(p));
}

/* A new cluster also begins without voter state, which is no news. */
static bool is_watched(const struct lease_monitor *m)
{
	return leases_were_used(m->o.leases) || leases_is_lost_voter(m->o.leases);
}

static bool is_recovering(const struct lease_monitor *m)
{
	struct leases_status status;
	struct core_view view;

	leases_status(m->o.leases, &status);
	if (status.phase != LEASES_PHASE_RECOVERING || !is_watched(m))
		return false;
	core_view(m->o.core, loop_wall(m->o.loop), loop_now(m->o.loop), &view);
	return view.state != CORE_UNCONFIGURED && !view.is_non_voting;
}

static void check_recovery(struct lease_monitor *m)
{
	const bool was_recovering = m->is_recovering;

	m->is_recovering = is_recovering(m);
	if (m->is_recovering != was_recovering && m->o.on_recovery)
		m->o.on_recovery(m->o.arg);
}

static bool is_unusable(const struct lease_monitor *m, const struct peer_id *voter)
{
	struct metadata meta;

	if (peer_id_eq(voter, swarm_self(m->o.swarm)))
		return false;
	return core_metadata(m->o.core, voter, &meta) && meta.cannot_vote;
}

static void check_problems(void *arg, mono_t now)
{
	struct lease_monitor *m = arg;
	struct lease_problem_event e;
	struct holder_change change;
	struct peer_id voter;
	size_t count = 0, unusable = 0;
	bool *is_online;

	while (leases_voter_at(m->o.leases, count, &voter))
		count++;
	is_online = xcalloc(count + 1, sizeof(*is_online));
	for (size_t i = 0; i < count; i++) {
		(void)lease_monitor_voter_at(m, i, &voter, &is_online[i]);
		unusable += is_online[i] && is_unusable(m, &voter);
	}
	lease_problems_update(&m->problems, m->o.leases, is_online, unusable, now);
	free(is_online);
	while (lease_problems_next(&m->problems, &e)) {
		log_problem(&e);
		m->o.on_problem(m->o.arg, &e);
	}
	set_metrics(&m->problems);
	check_recovery(m);
	lease_holders_update(&m->holders, m->o.leases, now);
	while (lease_holders_next(&m->holders, &change))
		m->o.on_change(m->o.arg, &change);
	loop_timer_set(m->o.loop, &m->timer,
		mono_min(lease_problems_deadline(&m->problems), lease_holders_deadline(&m->holders)));
}

static void log_voter_change(struct lease_monitor *m)
{
	struct leases_status status;

	leases_status(m->o.leases, &status);
	if (status.epoch == m->epoch)
		return;
	m->epoch = status.epoch;
	log_info("LEASE", "lease_voters_changed", kv_uint("epoch", status.epoch),
		kv_uint("voters", status.voters->count));
}

void lease_monitor_note_members(struct lease_monitor *m)
{
	mono_t soon = mono_add_ms(loop_now(m->o.loop), COALESCE_MS);

	if (!timer_is_armed(&m->timer) || mono_before(soon, timer_when(&m->timer)))
		loop_timer_set(m->o.loop, &m->timer, soon);
}

static void notify(struct lease_monitor *m)
{
	log_voter_change(m);
	if (is_watched(m))
		lease_monitor_note_members(m);
}

bool lease_monitor_is_relevant(const struct lease_monitor *m)
{
	return leases_were_used(m->o.leases) || m->problems.outage != LEASE_OUTAGE_NONE;
}

void lease_monitor_notify_or_check(struct lease_monitor *m)
{
	if (m->holders.count == 0 || m->holders.count > FEW_LEASES || m->problems.vacancy_count > 0) {
		notify(m);
		return;
	}
	log_voter_change(m);
	check_problems(m, loop_clock(m->o.loop));
}

void lease_monitor_init(struct lease_monitor *m, const struct lease_monitor_opts *o)
{
	struct leases_status status;

	leases_status(o->leases, &status);
	*m = (struct lease_monitor){.o = *o, .timer = TIMER(check_problems, m), .epoch = status.epoch};
	set_metrics(&m->problems);
}

void lease_monitor_deinit(struct lease_monitor *m)
{
	loop_timer_stop(m->o.loop, &m->timer);
	lease_problems_deinit(&m->problems);
	lease_holders_deinit(&m->holders);
}
