/* SPDX-License-Identifier: Apache-2.0 */
/* A phase changes only in enter_phase(), which asserts that the table allows it. No fact can cause a forbidden
 * transition: each is made either by the advance_ function of its phase, or after a test of the phase. */
#include <stdio.h>

#include "proto/service/policy/peers.h"
#include "proto/service/policy/policy_private.h"

#define TO(name) SM_TO(PHASE_##name)

static const struct sm_state phases[] = {
	[PHASE_WAITING] = {"waiting", TO(ELECTING) | TO(STARTING) | TO(STOPPING)},
	[PHASE_ELECTING] = {"electing", TO(STARTING) | TO(STOPPING)},
	[PHASE_STARTING] = {"starting", TO(RUNNING) | TO(FAILING) | TO(RESTARTING) | TO(STOPPING)},
	[PHASE_RUNNING] = {"running", TO(FAILING) | TO(RESTARTING) | TO(STOPPING)},
	/* It begins again when a fault outlasts a pause. */
	[PHASE_FAILING] = {"failing", TO(RUNNING) | TO(STARTING) | TO(FAILING) | TO(RESTARTING) | TO(STOPPING)},
	/* It begins again with another order to restart. */
	[PHASE_RESTARTING] = {"restarting", TO(STARTING) | TO(RESTARTING) | TO(STOPPING)},
	[PHASE_STOPPING] = {"stopping", TO(WAITING)},
};

void policy_init_phase(struct policy *p)
{
	sm_init(&p->phase, phases, PHASE_WAITING);
}

static void enter_phase(struct policy *p, enum policy_phase phase)
{
	if (policy_get_phase(p) == PHASE_RUNNING) {
		mono_t failed_at = mono_max(group_find_first_failure(&p->group), p->phase_since);

		p->status.detection_ms = mono_since_ms(p->now, failed_at);
	}
	sm_move(&p->phase, phase);
	p->phase_since = p->now;
	p->group.needs_ready_checks = phase == PHASE_WAITING || phase == PHASE_ELECTING;
}

/* ---- entering a phase ---- */

static void begin_start(struct policy *p)
{
	enter_phase(p, PHASE_STARTING);
	p->start_count++;
	if (p->view.is_last_choice) /* an earlier supervisor may have seen it crash */
		p->suspect_start = p->start_count;
	p->has_passed_on = false;
	p->group.target = p->o.resource_count;
	p->lost_elections = 0;
	p->retry_until = MONO_NEVER;
}

static void begin_running(struct policy *p)
{
	p->status.has_failed = false;
	enter_phase(p, PHASE_RUNNING);
	p->is_retrying = false;
	p->status.detection_ms = 0;
	p->status.failed_start = 0;
	p->backoff.is_active = false;
	p->failback.has_rank = false;
	ranking_reset_previews(&p->ranking);
}

static bool has_service_check(const struct policy *p)
{
	for (size_t k = 0; k < p->o.check_count; k++)
		if (p->o.checks[k].kind == POLICY_SERVICE)
			return true;
	return false;
}

bool policy_runs_unchecked_work(const struct policy *p)
{
	if (has_service_check(p))
		return false;
	for (size_t i = 0; i < p->o.resource_count; i++)
		if (p->o.resources[i].kind == POLICY_WORK && !p->o.resources[i].runs_on_standby)
			return true;
	return false;
}

/* Such a resource says that it is not ready if the fault is its own. */
static bool has_only_lost_election(const struct policy *p, size_t resource)
{
	return p->o.resources[resource].runs_on_standby && p->group.resources[resource].is_ready;
}

static bool is_early_crash(const struct policy *p, const struct fault *f)
{
	if (f->cause != REPORT_CAUSE_RESOURCE_FAILED || f->restart_from == GROUP_NO_RESTART)
		return false;
	if (p->o.resources[f->restart_from].runs_on_standby || policy_is_in_maintenance(p))
		return false;
	return policy_get_phase(p) == PHASE_RUNNING && mono_since_ms(p->now, p->phase_since) < POLICY_EARLY_MS;
}

/* One crash may be chance, or an operator's test. */
static bool is_repeated_crash(const struct policy *p, const struct fault *f)
{
	return is_early_crash(p, f) && p->suspect_start == p->start_count;
}

static bool is_failed_start(const struct policy *p, const struct fault *f)
{
	if (f->restart_from == GROUP_NO_RESTART) /* a standby sees such a fault too, and its repair */
		return false;
	if (policy_is_in_maintenance(p))
		return false;
	if (f->cause == REPORT_CAUSE_RESOURCE_FAILED && has_only_lost_election(p, f->restart_from))
		return false;
	if (policy_get_phase(p) == PHASE_STARTING)
		return true;
	if (policy_get_phase(p) != PHASE_RUNNING)
		return false;
	if (is_repeated_crash(p, f))
		return true;
	/* Without a check, a program counts as running once it has been executed. */
	return !has_service_check(p) && mono_since_ms(p->now, p->phase_since) < POLICY_STABLE_MS;
}

static void begin_failing(struct policy *p, struct fault f)
{
	if (is_failed_start(p, &f)) {
		p->status.failed_start = p->start_count;
		policy_set_text(p->status.start_failure, f.text);
	}
	if (is_repeated_crash(p, &f))
		p->crash_after_ms = mono_since_ms(p->now, p->phase_since);
	if (is_early_crash(p, &f))
		p->suspect_start = p->start_count + 1;
	enter_phase(p, PHASE_FAILING);
	p->status.has_failed = true;
	p->is_retrying = false;
	p->fault = f;
	p->failed_in_pause = policy_is_in_maintenance(p);
	if (!p->failed_in_pause)
		backoff_count_failure(&p->backoff, p->now);
}

static void begin_stop(struct policy *p, enum report_cause cause, const struct policy_peer *to, const char *reason)
{
	enter_phase(p, PHASE_STOPPING);
	p->group.target = 0;
	p->status.cause = cause;
	p->status.cause_token = cause == REPORT_CAUSE_NONE ? 0 : p->grant.token;
	(void)text_copy(p->successor, sizeof(p->successor), bytes_str(to ? to->id : ""));
	policy_set_text(p->stop_reason, reason);
}

void policy_stop_work(struct policy *p, enum report_cause cause, const struct policy_peer *to, const char *reason)
{
	if (policy_has_work(p))
		begin_stop(p, cause, to, reason);
}

void policy_begin_restart(struct policy *p)
{
	if (!policy_has_work(p))
		return;
	if (policy_get_phase(p) == PHASE_ELECTING) /* nothing has started yet */
		return;
	enter_phase(p, PHASE_RESTARTING);
	policy_set_text(p->stop_reason, "an operator restarts the service");
}

void policy_begin_retry(struct policy *p)
{
	if (policy_get_phase(p) == PHASE_RUNNING)
		return;
	if (policy_is_in_maintenance(p))
		return;
	p->backoff = (struct backoff){0};
	p->is_retrying = true;
	if (policy_get_phase(p) != PHASE_FAILING)
		return;
	if (p->fault.restart_from != GROUP_NO_RESTART) {
		policy_begin_restart(p);
	} else if (group_has_started(&p->group)) {
		group_repeat_failed_checks(&p->group);
		begin_start(p);
	}
}

/* ---- waiting ---- */

/* For an eligible node. The end is recorded, so that a later view cannot bring the backoff back. */
static void end_backoff_if_due(struct policy *p)
{
	struct fault f;

	if (group_find_fault(&p->group, &f))
		return;
	if (policy_is_due(p, TIMER_BACKOFF))
		p->backoff.is_active = false;
}

static void advance_waiting(struct policy *p)
{
	char reason[POLICY_TEXT_SIZE];

	if (p->is_shutting_down)
		return;
	if (policy_is_eligible(p, reason))
		end_backoff_if_due(p);
}

void policy_begin_waiting(struct policy *p)
{
	enter_phase(p, PHASE_WAITING);
	p->has_alerted = false;
	p->is_established = false;
	p->succession.vacant_since = p->now;
	advance_waiting(p);
}

static void begin_work(struct policy *p)
{
	if (p->o.rank_timeout_ms)
		enter_phase(p, PHASE_ELECTING);
	else
		begin_start(p);
}

static const char *describe_shortcoming(const struct policy *p)
{
	if (p->view.is_last_choice)
		return "this server is the last choice";
	if (p->view.lacks_resources)
		return "another standby has resources that this server lacks";
	return "the --on-change command has succeeded on another standby, but not here";
}

void policy_accept_grant(struct policy *p)
{
	/* An operator's choice is not passed on. */
	const struct policy_peer *standby = p->grant.is_pinned ? NULL : peers_find_best_standby(&p->view);
	char reason[POLICY_TEXT_SIZE] = "";
	bool is_second_choice = false;

	if (p->is_shutting_down || !policy_is_eligible(p, reason)) {
		begin_stop(p, REPORT_CAUSE_NONE, NULL, reason);
		return;
	}
	p->is_view_current = false;
	if (standby) {
		end_backoff_if_due(p);
		is_second_choice = policy_assess_standby(p, reason) != REPORT_STANDBY;
	}
	if (standby && !is_second_choice && policy_is_last_choice(p)) {
		policy_set_text(reason, describe_shortcoming(p));
		is_second_choice = true;
		if (!p->has_passed_on) /* after a time without quorum, that standby has not had its turn yet */
			p->succession.vacant_since = p->now;
		p->has_passed_on = true;
	}
	if (!is_second_choice) {
		p->succession.state = SUCCESSION_NORMAL;
		begin_work(p);
	} else if (policy_is_due(p, TIMER_TAKEOVER)) {
		succession_ignore_standbys(&p->succession, p->successor[0] != '\0', p->now);
		begin_work(p);
	} else {
		begin_stop(p, REPORT_CAUSE_NONE, standby, reason);
	}
}

/* ---- electing, starting and running ---- */

static bool wins_election(const struct policy *p, bool has_best_rank)
{
	/* An operator's choice wins. The ranks are still collected, because a database may need them to promote. */
	if (p->grant.is_pinned)
		return true;
	if (p->lost_elections == POLICY_ELECTIONS_MAX)
		return true;
	return has_best_rank;
}

static void advance_election(struct policy *p)
{
	const struct policy_peer self = policy_describe_self(p);
	const struct policy_peer *best;
	char reason[POLICY_TEXT_SIZE];
	bool is_complete = p->is_view_current;

	if (!policy_is_eligible(p, reason)) {
		begin_stop(p, REPORT_CAUSE_CHECK_FAILED, peers_find_best_standby(&p->view), reason);
		return;
	}
	if (p->status.rank_token != p->grant.token) /* its own rank is missing */
		return;
	best = peers_find_best_rank(&p->view, &self, p->grant.token, &is_complete);
	if (!is_complete && !policy_is_due(p, TIMER_ELECTION))
		return;
	if (wins_election(p, best == &self)) {
		begin_start(p);
		return;
	}
	p->lost_elections++;
	(void)snprintf(reason, sizeof(reason), "another candidate comes first, with rank %lld against %lld",
		(long long)best->rank, (long long)self.rank);
	begin_stop(p, REPORT_CAUSE_OUTRANKED, best, reason);
}

static bool find_start_fault(const struct policy *p, struct fault *ret)
{
	if (!group_find_fault(&p->group, ret))
		return false;
	/* A fault that no restart would repair does not keep the remaining resources from starting. */
	if (ret->restart_from == GROUP_NO_RESTART)
		return group_is_up(&p->group);
	return true;
}

/* A command is up as soon as it has been executed, so one that still fails would pass for repaired. */
static void finish_start(struct policy *p)
{
	if (!p->is_retrying) {
		begin_running(p);
		return;
	}
	if (mono_is_never(p->retry_until))
		p->retry_until = mono_add_ms(p->now, POLICY_RETRY_MS);
	if (policy_is_due(p, TIMER_RETRY))
		begin_running(p);
}

static void advance_start(struct policy *p)
{
	struct fault f;

	if (find_start_fault(p, &f))
		begin_failing(p, f);
	else if (group_is_up(&p->group))
		finish_start(p);
	else if (policy_is_due(p, TIMER_START))
		begin_failing(p, group_describe_timeout(&p->group));
}

static void advance_running(struct policy *p)
{
	struct failback_holder holder = policy_describe_holder(p);
	const struct policy_peer *target;
	struct fault f;

	/* A command counts as running once it has been executed, so a start can still fail in this phase. */
	if (!p->view.is_paused || policy_is_due(p, TIMER_ESTABLISHED))
		p->is_established = true;
	if (group_find_fault(&p->group, &f)) {
		begin_failing(p, f);
		return;
	}
	if (policy_is_due(p, TIMER_PROOF))
		p->crash_after_ms = 0;
	target = failback_find_target(&p->failback, &holder, p->now);
	p->failback.has_rank = false; /* a rank may change, so it serves for one comparison */
	if (!target)
		return;
	failback_count_attempt(&p->failback, target, p->now);
	if (p->o.confirms_failback)
		p->is_failback_due = true;
	else
		begin_stop(p, REPORT_CAUSE_FAILBACK, target, POLICY_REASON_FAILBACK);
}

/* ---- failing and restarting ---- */

/* Stops the resources from `first` on, and starts them once they have stopped. Returns false if one is stuck. */
static bool restart_resources(struct policy *p, size_t first)
{
	group_stop_from(&p->group, first);
	if (!group_is_stopped_from(&p->group, p->group.target))
		return !group_is_stuck(&p->group, NULL);
	begin_start(p);
	return true;
}

static void stop_for_fault(struct policy *p)
{
	begin_stop(p, p->fault.cause, succession_find_standby(&p->succession, &p->view), p->fault.text);
}

static void restart_in_place(struct policy *p)
{
	if (!restart_resources(p, p->fault.restart_from))
		stop_for_fault(p);
}

/* Must the failed resource and those after it stop now, without waiting for the restart? */
static bool must_stop_at_once(const struct policy *p)
{
	if (!p->fault.must_stop)
		return false;
	if (p->fault.restart_from == GROUP_NO_RESTART)
		return false;
	/* Even during a pause, nothing may run without its fence. */
	if (p->o.resources[p->fault.restart_from].kind == POLICY_FENCE)
		return true;
	return !policy_is_in_maintenance(p);
}

static bool must_give_up_lease(const struct policy *p)
{
	if (succession_find_standby(&p->succession, &p->view))
		return true;
	return group_is_stuck(&p->group, NULL); /* no restart is possible */
}

/* Outside maintenance, the service moves if it can. Otherwise it restarts here after the backoff. */
static void recover_from_fault(struct policy *p)
{
	bool can_restart = p->fault.restart_from != GROUP_NO_RESTART;

	if (p->failed_in_pause) {
		/* What an operator stopped during maintenance is no reason to move. */
		if (can_restart) {
			restart_in_place(p);
			return;
		}
		begin_failing(p, p->fault); /* it counts as a failure from now on */
	}
	if (must_give_up_lease(p)) {
		backoff_begin(&p->backoff, p->now);
		stop_for_fault(p);
		return;
	}
	if (!can_restart)
		return;
	if (policy_is_due(p, TIMER_RESTART))
		restart_in_place(p);
}

static void advance_failing(struct policy *p)
{
	struct fault f;

	if (!p->view.is_paused)
		p->is_established = true;
	if (policy_is_due(p, TIMER_IGNORING))
		p->succession.state = SUCCESSION_NORMAL;
	if (group_find_fault(&p->group, &f)) {
		/* While resources are down, only a failed resource replaces the fault that stopped them. */
		if (f.must_stop || group_has_started(&p->group))
			p->fault = f;
	} else if (group_is_up(&p->group)) {
		begin_running(p);
		return;
	}
	if (must_stop_at_once(p))
		group_stop_from(&p->group, p->fault.restart_from);
	if (!policy_is_in_maintenance(p))
		recover_from_fault(p);
}

static void advance_restart(struct policy *p)
{
	size_t first = p->o.resources[0].kind == POLICY_FENCE ? 1 : 0; /* the fence stays armed */

	if (!restart_resources(p, first))
		begin_stop(p, REPORT_CAUSE_RESOURCE_FAILED, peers_find_best_standby(&p->view), "the restart failed");
}

/* ---- all phases ---- */

/* These reasons end the work in every phase, also during a pause. */
static void stop_if_required(struct policy *p)
{
	const struct policy_peer *standby = succession_find_standby(&p->succession, &p->view);
	char reason[POLICY_TEXT_SIZE];

	if (!policy_has_work(p))
		return;
	if (policy_is_due(p, TIMER_LEASE))
		begin_stop(p, REPORT_CAUSE_LEASE_LOST, NULL, POLICY_REASON_LOST);
	else if (p->is_shutting_down)
		begin_stop(p, REPORT_CAUSE_STOPPED, NULL, POLICY_REASON_SHUTDOWN);
	else if (p->view.order.is_stopped)
		begin_stop(p, REPORT_CAUSE_STOPPED, NULL, POLICY_REASON_STOPPED);
	else if (p->conflict[0])
		begin_stop(p, REPORT_CAUSE_RESOURCE_FAILED, peers_find_best_standby(&p->view), p->conflict);
	else if (group_fails_requirement(&p->group, reason)) /* no backoff: the check itself keeps the node out */
		begin_stop(p, REPORT_CAUSE_CHECK_FAILED, peers_find_best_standby(&p->view), reason);
	else if (p->data == POLICY_DATA_BEHIND && !standby) /* it has learned that only after the grant */
		begin_stop(p, REPORT_CAUSE_CHECK_FAILED, NULL, p->data_reason);
	else if (p->data != POLICY_DATA_CURRENT && standby)
		begin_stop(p, REPORT_CAUSE_CHECK_FAILED, standby, "the application has stopped or restarted");
}

static void advance_phase(struct policy *p)
{
	switch (policy_get_phase(p)) {
	case PHASE_WAITING: advance_waiting(p); break;
	case PHASE_ELECTING: advance_election(p); break;
	case PHASE_STARTING: advance_start(p); break;
	case PHASE_RUNNING: advance_running(p); break;
	case PHASE_FAILING: advance_failing(p); break;
	case PHASE_RESTARTING: advance_restart(p); break;
	case PHASE_STOPPING: break; /* it ends with POLICY_RELEASE */
	}
}

/* The loop ends even if a fault persists, because a start that fails is followed by a backoff or by maintenance. */
void policy_advance(struct policy *p)
{
	enum policy_phase phase;
	size_t target;

	do {
		phase = policy_get_phase(p);
		target = p->group.target;
		group_forget_stopped(&p->group);
		stop_if_required(p);
		advance_phase(p);
	} while (policy_get_phase(p) != phase || p->group.target != target);
}
