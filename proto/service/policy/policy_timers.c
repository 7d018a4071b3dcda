/* SPDX-License-Identifier: Apache-2.0 */
/* A timer is not armed or cancelled. Its time follows from the state, whenever it is asked for. */
#include "proto/service/policy/policy_private.h"

#define EVERY_PHASE UINT32_MAX

/* In any other phase, a timer is never due. */
static const uint32_t timer_phases[TIMER_COUNT] = {
	[TIMER_LEASE] = POLICY_WORK_PHASES,
	[TIMER_URGENT_STOP] = SM_TO(PHASE_STOPPING),
	[TIMER_EXPIRY] = SM_TO(PHASE_STOPPING),
	[TIMER_ELECTION] = SM_TO(PHASE_ELECTING),
	[TIMER_CATCH_UP] = SM_TO(PHASE_STARTING),
	[TIMER_START] = SM_TO(PHASE_STARTING),
	[TIMER_RETRY] = SM_TO(PHASE_STARTING),
	[TIMER_PROOF] = SM_TO(PHASE_RUNNING),
	[TIMER_ESTABLISHED] = SM_TO(PHASE_RUNNING),
	[TIMER_RESTART] = SM_TO(PHASE_FAILING),
	[TIMER_IGNORING] = SM_TO(PHASE_FAILING),
	[TIMER_BACKOFF] = SM_TO(PHASE_WAITING),
	[TIMER_TAKEOVER] = SM_TO(PHASE_WAITING),
	[TIMER_ORDER] = SM_TO(PHASE_WAITING) | SM_TO(PHASE_STOPPING),
	[TIMER_RANK] = SM_TO(PHASE_WAITING) | SM_TO(PHASE_ELECTING) | SM_TO(PHASE_RUNNING),
	[TIMER_RANK_EXCLUDED] = SM_TO(PHASE_WAITING) | SM_TO(PHASE_ELECTING),
	[TIMER_STABLE] = EVERY_PHASE,
};

/* Half of the stop margin is gone then. */
static mono_t find_urgent_stop(const struct policy_grant *g)
{
	return mono_min(g->kill_at, mono_add_ns(g->stop_at, mono_since_ns(g->kill_at, g->stop_at) / 2));
}

/* The lease can arrive before the news that the service was stopped while this node was offline. */
static mono_t find_catch_up_end(const struct policy *p)
{
	int64_t wait_ms = p->o.start_timeout_ms / 2;

	if (!p->view.is_catching_up)
		return MONO_ZERO;
	if (!p->grant.token) /* the tiebreaker grants without the daemon */
		return MONO_ZERO;
	if (wait_ms > POLICY_ORDER_MS)
		wait_ms = POLICY_ORDER_MS;
	return mono_add_ms(p->phase_since, wait_ms);
}

static mono_t find_backoff_end(const struct policy *p)
{
	/* A fault that no restart repairs is one that a standby sees too, so the node knows when it is gone. */
	bool is_repaired = p->fault.restart_from == GROUP_NO_RESTART;
	mono_t turn_end = succession_find_turn_end(&p->succession, p->o.term_ms);

	if (!p->backoff.is_active)
		return MONO_ZERO;
	return backoff_find_end(&p->backoff, &p->view, is_repaired, turn_end);
}

static mono_t find_time(const struct policy *p, enum policy_timer timer)
{
	if (!(timer_phases[timer] & SM_TO(p->phase.state)))
		return MONO_NEVER;
	switch (timer) {
	case TIMER_LEASE: return p->grant.stop_at;
	case TIMER_URGENT_STOP: return find_urgent_stop(&p->grant);
	case TIMER_EXPIRY: return p->is_shutting_down ? p->grant.kill_at : MONO_NEVER;
	case TIMER_ELECTION:
		return mono_add_ms(p->phase_since,
			(p->top_rank_token == p->grant.token ? 0 : p->o.rank_timeout_ms) + POLICY_ELECTION_MS);
	case TIMER_CATCH_UP: return find_catch_up_end(p);
	case TIMER_START: return mono_add_ms(p->phase_since, p->o.start_timeout_ms);
	case TIMER_RETRY: return p->retry_until;
	case TIMER_PROOF:
		if (!policy_runs_unchecked_work(p) && !p->crash_after_ms)
			return MONO_ZERO;
		return mono_add_ms(p->phase_since, p->crash_after_ms + POLICY_STABLE_MS);
	case TIMER_ESTABLISHED:
		return p->is_established ? MONO_NEVER : mono_add_ms(p->phase_since, p->o.start_timeout_ms);
	case TIMER_RESTART: return p->backoff.until;
	case TIMER_IGNORING: return succession_find_ignoring_end(&p->succession);
	case TIMER_BACKOFF: return find_backoff_end(p);
	case TIMER_TAKEOVER: return succession_find_overdue_time(&p->succession, p->o.term_ms);
	case TIMER_ORDER: return p->order_until;
	case TIMER_RANK: return ranking_find_start(&p->ranking);
	case TIMER_RANK_EXCLUDED: return p->ranking.excluded_until;
	case TIMER_STABLE: return p->running_token ? mono_add_ms(p->running_since, POLICY_STABLE_MS) : MONO_NEVER;
	case TIMER_COUNT: break;
	}
	return MONO_NEVER;
}

bool policy_is_due(const struct policy *p, enum policy_timer timer)
{
	return mono_reached(find_time(p, timer), p->now);
}

mono_t policy_find_deadline(const struct policy *p)
{
	mono_t deadline = p->group.next_check_at;

	for (enum policy_timer timer = 0; timer < TIMER_COUNT; timer++) {
		mono_t at = find_time(p, timer);

		if (mono_before(p->now, at))
			deadline = mono_min(deadline, at);
	}
	if (policy_get_phase(p) == PHASE_RUNNING) {
		struct failback_holder holder = policy_describe_holder(p);

		deadline = mono_min(deadline, failback_find_deadline(&p->failback, &holder, p->now));
	}
	return deadline;
}
