/* SPDX-License-Identifier: Apache-2.0 */
/* The policy is level-triggered. Each call of policy_next() moves the phase as far as the facts allow, and then takes
 * one step towards the state that the phase asks for (group.h). */
#include "proto/service/policy.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/service/backoff.h"
#include "proto/service/failback.h"
#include "proto/service/group.h"
#include "proto/service/peers.h"

enum phase {
	PHASE_WAITING,
	PHASE_ELECTING,
	PHASE_STARTING,
	PHASE_RUNNING,
	PHASE_FAILING,
	PHASE_RESTARTING,
	PHASE_STOPPING
};

static const char stopped_reason[] = "an operator stopped the service";

struct policy {
	struct policy_opts o;
	struct policy_status status;
	mono_t now, deadline;

	struct group group;
	struct policy_view view;
	bool has_view, is_shutting_down;
	bool is_view_current; /* it arrived after the grant */
	mono_t vacant_since;  /* no candidate has had the lease since then; MONO_NEVER: one has it */
	mono_t failing_since; /* another candidate has been failing since then; MONO_NEVER: none is */
	uint64_t running_token; /* under which another candidate runs the service; 0: none does */
	mono_t running_since;
	mono_t order_until; /* the others may not know of a stop or start until then */
	char obstacle[POLICY_TEXT_SIZE], notice[POLICY_TEXT_SIZE];

	enum phase phase;
	mono_t phase_since;
	struct policy_grant grant;
	bool has_alerted;
	bool is_established; /* a pause keeps the service here even if it fails */
	bool is_leaving;     /* it stays out of the election that follows a move without a target */
	char successor[POLICY_ID_SIZE];
	char stop_reason[POLICY_TEXT_SIZE];

	struct fault fault; /* the last one */
	bool failed_in_pause;
	struct backoff backoff;
	struct failback failback;
	/* The standbys that were ready at `offered_at` did not take over, and are passed over until `keep_until`. */
	mono_t offered_at, keep_until;
	int64_t keep_ms; /* 0 once another candidate has had the lease */

	uint64_t ranking_token; /* the election for which the rank command last started */
	mono_t preview_at;      /* it does not run for a failback before then */
	mono_t unranked_until;  /* the rank command failed, and the node is not ready until then */
	mono_t answer_at;       /* a node that is not ready does not run it before then */
	bool ranks_unready;     /* it last started on such a node */
	char rank_error[POLICY_TEXT_SIZE];
	unsigned lost_elections;
};

struct policy *policy_new(const struct policy_opts *o)
{
	struct policy *p = xcalloc(1, sizeof(*p));

	assert(o->resource_count <= POLICY_RESOURCES_MAX && o->check_count <= POLICY_CHECKS_MAX);
	p->o = *o;
	group_init(&p->group, &p->o);
	p->status.state = REPORT_NOT_READY;
	p->vacant_since = p->failing_since = MONO_NEVER;
	return p;
}

void policy_free(struct policy *p)
{
	free(p);
}

void policy_reconfigure(struct policy *p, const struct policy_opts *o, const size_t *origins)
{
	p->o = *o;
	group_replace_checks(&p->group, origins, p->phase == PHASE_RUNNING);
}

static void set_text(char to[POLICY_TEXT_SIZE], const char *text)
{
	(void)text_copy(to, POLICY_TEXT_SIZE, bytes_str(text ? text : ""));
}

/* Every comparison with the clock goes through here, so that the deadline is always the next time that matters. */
static bool is_due(struct policy *p, mono_t at)
{
	if (mono_reached(at, p->now))
		return true;
	p->deadline = mono_min(p->deadline, at);
	return false;
}

static void enter_phase(struct policy *p, enum phase phase)
{
	mono_t failed_at = mono_max(group_find_first_failure(&p->group), p->phase_since);

	if (p->phase == PHASE_RUNNING || phase == PHASE_RUNNING)
		p->status.detection_ms = phase == PHASE_RUNNING ? 0 : mono_since_ms(p->now, failed_at);
	p->phase = phase;
	p->phase_since = p->now;
	p->group.needs_ready_checks = phase == PHASE_WAITING || phase == PHASE_ELECTING;
}

/* A pause is for maintenance on the holder. It does not apply to a standby, or to a holder that is taking over. */
static bool is_in_maintenance(const struct policy *p)
{
	return p->view.is_paused && p->is_established;
}

/* ---- readiness ---- */

/* May this node run the service at all? Otherwise `ret_reason` says why not. */
static bool is_eligible(struct policy *p, char ret_reason[POLICY_TEXT_SIZE])
{
	if (!group_can_start(&p->group, ret_reason))
		return false;
	if (p->view.order.is_stopped)
		set_text(ret_reason, stopped_reason);
	else if (!is_due(p, p->unranked_until))
		(void)snprintf(ret_reason, POLICY_TEXT_SIZE, "the rank command failed: %.220s", p->rank_error);
	else if (!p->has_view || !group_has_verdicts(&p->group))
		set_text(ret_reason, "readiness is not known yet");
	else
		return true;
	return false;
}

/* When the standbys should have taken over. A holder that keeps failing may not see them. */
static mono_t find_takeover_deadline(const struct policy *p)
{
	return mono_min(mono_add_ms(p->vacant_since, p->o.term_ms), mono_add_ms(p->failing_since, POLICY_OVERDUE_MS));
}

/* The state of an eligible node without the lease. */
static enum report_state assess_standby(struct policy *p, char ret_reason[POLICY_TEXT_SIZE])
{
	struct fault f;

	if (group_find_fault(&p->group, &f)) {
		set_text(ret_reason, f.text);
		return REPORT_NOT_READY;
	}
	/* A fault that no restart repairs is one that a standby sees too. */
	if (p->backoff.is_active &&
		!is_due(p, backoff_find_end(&p->backoff, &p->view, p->fault.restart_from == GROUP_NO_RESTART,
				   find_takeover_deadline(p)))) {
		set_text(ret_reason, p->fault.text);
		return REPORT_BACKOFF;
	}
	p->backoff.is_active = false;
	if (p->is_leaving) {
		set_text(ret_reason, "the service is moving to another node");
		return REPORT_NOT_READY;
	}
	set_text(ret_reason, "");
	return REPORT_STANDBY;
}

/* A standby can look ready and still fail to get the lease: it may be frozen, or reach too few voters. */
static bool is_takeover_overdue(struct policy *p)
{
	return is_due(p, mono_add_ms(p->vacant_since, (p->is_leaving ? 0 : p->o.term_ms) + POLICY_OVERDUE_MS));
}

/* After a start, the candidate that hears of it first must not win for that reason. */
static bool defers_start(struct policy *p)
{
	const struct policy_peer *best = peers_find_best_standby(&p->view);

	return !mono_is_never(p->vacant_since) && !is_due(p, p->order_until) &&
	       (peers_lack_order(&p->view) || (best && best->priority > p->o.priority));
}

static void observe_holder(struct policy *p)
{
	const struct policy_peer *stable = NULL;

	if (p->running_token && is_due(p, mono_add_ms(p->running_since, POLICY_STABLE_MS))) {
		stable = peers_find_by_state(&p->view, REPORT_RUNNING);
		p->backoff.has_had_turn = false;
	}
	failback_observe(&p->failback, &p->view, stable);
	if (p->o.shuts_down_after_move && stable && p->phase == PHASE_WAITING && !p->view.is_paused)
		p->is_shutting_down = true;
}

/* ---- phases ---- */

static void begin_start(struct policy *p)
{
	enter_phase(p, PHASE_STARTING);
	p->group.target = p->o.resource_count;
	p->lost_elections = 0;
}

static void begin_stop(struct policy *p, enum report_cause cause, const struct policy_peer *to, const char *reason)
{
	enter_phase(p, PHASE_STOPPING);
	p->group.target = 0;
	p->status.cause = cause;
	p->status.cause_token = cause == REPORT_CAUSE_NONE ? 0 : p->grant.token;
	(void)text_copy(p->successor, sizeof(p->successor), bytes_str(to ? to->id : ""));
	set_text(p->stop_reason, reason);
}

static bool has_work(const struct policy *p)
{
	return p->phase != PHASE_WAITING && p->phase != PHASE_STOPPING;
}

static void accept_grant(struct policy *p)
{
	const struct policy_peer *standby = peers_find_best_standby(&p->view);
	char reason[POLICY_TEXT_SIZE] = "";

	if (p->is_shutting_down || !is_eligible(p, reason)) {
		begin_stop(p, REPORT_CAUSE_NONE, NULL, reason);
		return;
	}
	p->keep_until = MONO_ZERO;
	p->is_view_current = false;
	if (standby && !p->grant.is_pinned && assess_standby(p, reason) != REPORT_STANDBY) {
		if (!is_takeover_overdue(p)) {
			begin_stop(p, REPORT_CAUSE_NONE, standby, reason);
			return;
		}
		/* Only a handover that was not taken lengthens the wait. The standbys may merely have lacked a quorum.
		 */
		p->keep_ms = backoff_double_ms(p->successor[0] ? p->keep_ms : 0);
		p->keep_until = mono_add_ms(p->now, p->keep_ms);
		p->offered_at = mono_add_ms(p->now, -POLICY_OVERDUE_MS);
	}
	p->is_leaving = false;
	if (p->o.rank_timeout_ms)
		enter_phase(p, PHASE_ELECTING);
	else
		begin_start(p);
}

static void advance_election(struct policy *p)
{
	struct policy_peer self = {.rank = p->status.rank, .priority = p->o.priority};
	const struct policy_peer *best;
	char reason[POLICY_TEXT_SIZE];
	bool is_complete = p->is_view_current;

	if (!is_eligible(p, reason)) {
		begin_stop(p, REPORT_CAUSE_CHECK_FAILED, peers_find_best_standby(&p->view), reason);
		return;
	}
	if (p->status.rank_token != p->grant.token)
		return;
	best = peers_find_best_rank(&p->view, &self, p->grant.token, &is_complete);
	if (!is_complete && !is_due(p, mono_add_ms(p->phase_since, p->o.rank_timeout_ms + POLICY_ELECTION_MS)))
		return;
	/* An operator's choice wins. The ranks are still collected, because a database may need them to promote. */
	if (best == &self || p->grant.is_pinned || p->lost_elections == POLICY_ELECTIONS_MAX) {
		begin_start(p);
		return;
	}
	p->lost_elections++;
	(void)snprintf(reason, sizeof(reason), "another candidate comes first, with rank %lld against %lld",
		(long long)best->rank, (long long)self.rank);
	begin_stop(p, REPORT_CAUSE_OUTRANKED, best, reason);
}

static void begin_failing(struct policy *p, const struct fault *f)
{
	enter_phase(p, PHASE_FAILING);
	p->fault = *f;
	p->failed_in_pause = is_in_maintenance(p);
	if (!p->failed_in_pause)
		backoff_count_failure(&p->backoff, p->now);
}

static void begin_running(struct policy *p)
{
	enter_phase(p, PHASE_RUNNING);
	p->backoff.is_active = p->failback.has_rank = false;
	p->preview_at = MONO_ZERO;
}

static void advance_start(struct policy *p)
{
	struct fault f;

	/* A fault that no restart would repair does not keep the remaining resources from starting. */
	if (group_find_fault(&p->group, &f) && (f.restart_from != GROUP_NO_RESTART || group_is_up(&p->group))) {
		begin_failing(p, &f);
	} else if (group_is_up(&p->group)) {
		begin_running(p);
	} else if (is_due(p, mono_add_ms(p->phase_since, p->o.start_timeout_ms))) {
		f = group_describe_timeout(&p->group);
		begin_failing(p, &f);
	}
}

static void advance_running(struct policy *p)
{
	const struct policy_peer *target;
	struct fault f;

	/* A command counts as running once it has been executed, so a start can still fail in this phase. */
	if (!p->view.is_paused || is_due(p, mono_add_ms(p->phase_since, p->o.start_timeout_ms)))
		p->is_established = true;
	if (group_find_fault(&p->group, &f)) {
		begin_failing(p, &f);
		return;
	}
	if (p->grant.is_pinned)
		return;
	target = failback_find_target(&p->failback, &p->o, &p->view, p->grant.token, p->phase_since, p->now);
	p->deadline = mono_min(p->deadline, p->failback.deadline);
	if (target) {
		failback_count_attempt(&p->failback, target, p->now);
		begin_stop(p, REPORT_CAUSE_FAILBACK, target, "a candidate with a higher priority is ready");
	}
}

static void advance_failing(struct policy *p)
{
	const struct policy_peer *standby = is_due(p, p->keep_until) ? peers_find_best_standby(&p->view)
								     : peers_find_new_standby(&p->view, p->offered_at);
	struct fault f;

	p->is_established |= !p->view.is_paused;
	if (group_find_fault(&p->group, &f)) {
		if (f.must_stop || group_has_started(&p->group))
			p->fault = f;
	} else if (group_is_up(&p->group)) {
		begin_running(p);
		return;
	}
	/* Even during a pause, nothing may run without its fence. */
	if (p->fault.must_stop && (!is_in_maintenance(p) || p->o.resources[p->fault.restart_from].kind == POLICY_FENCE))
		group_stop_from(&p->group, p->fault.restart_from);
	if (is_in_maintenance(p))
		return;
	/* What an operator stopped during maintenance is no reason to move. It is started again in place. */
	if (p->failed_in_pause && p->fault.restart_from == GROUP_NO_RESTART) {
		f = p->fault;
		begin_failing(p, &f);
	}
	if (!p->failed_in_pause && (standby || group_is_stuck(&p->group, NULL))) {
		backoff_begin(&p->backoff, p->now);
		begin_stop(p, p->fault.cause, standby, p->fault.text);
	} else if (p->fault.restart_from != GROUP_NO_RESTART && (p->failed_in_pause || is_due(p, p->backoff.until))) {
		group_stop_from(&p->group, p->fault.restart_from);
		if (group_is_stopped_from(&p->group, p->group.target))
			begin_start(p);
		else if (group_is_stuck(&p->group, NULL))
			begin_stop(p, p->fault.cause, standby, p->fault.text);
	}
}

static void advance_restart(struct policy *p)
{
	group_stop_from(&p->group, p->o.resources[0].kind == POLICY_FENCE);
	if (group_is_stopped_from(&p->group, p->group.target))
		begin_start(p);
	else if (group_is_stuck(&p->group, NULL))
		begin_stop(p, REPORT_CAUSE_RESOURCE_FAILED, peers_find_best_standby(&p->view), "the restart failed");
}

static void advance_phase(struct policy *p)
{
	char reason[POLICY_TEXT_SIZE];
	enum phase before;

	if (has_work(p) && is_due(p, p->grant.stop_at))
		begin_stop(p, REPORT_CAUSE_LEASE_LOST, NULL, "the lease was lost");
	if (has_work(p) && p->is_shutting_down)
		begin_stop(p, REPORT_CAUSE_STOPPED, NULL, "the supervisor was asked to stop");
	if (has_work(p) && p->view.order.is_stopped)
		begin_stop(p, REPORT_CAUSE_STOPPED, NULL, stopped_reason);
	/* No backoff follows, because the check itself keeps the node out for as long as necessary. */
	if (has_work(p) && group_fails_requirement(&p->group, reason))
		begin_stop(p, REPORT_CAUSE_CHECK_FAILED, peers_find_best_standby(&p->view), reason);
	do {
		before = p->phase;
		switch (p->phase) {
		case PHASE_ELECTING: advance_election(p); break;
		case PHASE_STARTING: advance_start(p); break;
		case PHASE_RUNNING: advance_running(p); break;
		case PHASE_FAILING: advance_failing(p); break;
		case PHASE_RESTARTING: advance_restart(p); break;
		case PHASE_WAITING:
		case PHASE_STOPPING: break;
		}
	} while (p->phase != before && p->phase != PHASE_STARTING);
}

/* ---- decisions ---- */

/* With half of the stop margin gone, the order no longer matters as much as stopping in time. */
static bool is_time_running_out(struct policy *p)
{
	const struct policy_grant *g = &p->grant;

	return p->phase == PHASE_STOPPING &&
	       is_due(p, mono_min(g->kill_at, mono_add_ns(g->stop_at, mono_since_ns(g->kill_at, g->stop_at) / 2)));
}

/* The fencing token of the election that needs this node's rank; 0 if there is none. */
static uint64_t find_election_token(const struct policy *p)
{
	bool cannot_win = p->status.state == REPORT_BACKOFF || p->status.state == REPORT_NOT_READY;

	if (p->o.rank_timeout_ms && (p->status.state == REPORT_STANDBY || (p->o.needs_all_ranks && cannot_win)))
		return peers_find_election(&p->view, p->o.needs_all_ranks);
	return p->phase == PHASE_ELECTING ? p->grant.token : 0;
}

static uint64_t find_preview_token(const struct policy *p)
{
	if (p->phase == PHASE_RUNNING)
		return p->failback.needs_rank && !p->grant.is_pinned ? p->grant.token : 0;
	return p->status.state == REPORT_STANDBY ? failback_find_preview_token(&p->o, &p->view) : 0;
}

static bool step_rank(struct policy *p, struct policy_decision *ret)
{
	uint64_t election = find_election_token(p), token = election ? election : find_preview_token(p);

	if (!token || (election ? token == p->ranking_token : !is_due(p, p->preview_at)))
		return false;
	if (p->status.state == REPORT_NOT_READY && !is_due(p, p->answer_at))
		return false;
	p->ranks_unready = p->status.state == REPORT_NOT_READY;
	p->ranking_token = token;
	p->preview_at = MONO_NEVER;
	*ret = (struct policy_decision){.kind = POLICY_RUN_RANK, .token = token};
	return true;
}

static void update_waiting_status(struct policy *p)
{
	struct policy_status *s = &p->status;

	s->state = REPORT_NOT_READY;
	if (p->is_shutting_down) {
		s->state = group_is_stopped_from(&p->group, 0) || group_is_stuck(&p->group, NULL) ? REPORT_STOPPED
												  : REPORT_NOT_READY;
	} else if (is_eligible(p, s->reason)) {
		s->state = assess_standby(p, s->reason);
		s->competes =
			s->state == REPORT_STANDBY || !peers_find_best_standby(&p->view) || is_takeover_overdue(p);
		s->competes = s->competes && !defers_start(p);
	}
	if (!s->competes) {
		p->obstacle[0] = '\0'; /* only an attempt would tell whether it is still there */
	} else if (p->obstacle[0]) {
		s->state = REPORT_NOT_READY;
		set_text(s->reason, p->obstacle);
	}
}

static void update_status(struct policy *p)
{
	struct policy_status *s = &p->status;

	s->reason[0] = '\0';
	s->order = p->view.order.number;
	s->competes = p->phase != PHASE_WAITING;
	s->token = p->phase == PHASE_WAITING ? 0 : p->grant.token;
	switch (p->phase) {
	case PHASE_WAITING: update_waiting_status(p); break;
	case PHASE_ELECTING: s->state = REPORT_ELECTING; break;
	case PHASE_STARTING: s->state = REPORT_STARTING; break;
	case PHASE_RUNNING:
		s->state = REPORT_RUNNING;
		set_text(s->reason, p->notice);
		break;
	case PHASE_FAILING:
		s->state = REPORT_FAILING;
		set_text(s->reason, p->fault.text);
		break;
	case PHASE_RESTARTING:
	case PHASE_STOPPING:
		s->state = REPORT_STOPPING;
		set_text(s->reason, p->stop_reason);
		break;
	}
	if (group_is_stuck(&p->group, s->reason) && p->phase != PHASE_WAITING)
		s->state = REPORT_STUCK;
	s->backoff_until = MONO_ZERO;
	if (s->state == REPORT_BACKOFF ||
		(s->state == REPORT_FAILING && !is_in_maintenance(p) && p->fault.restart_from != GROUP_NO_RESTART))
		s->backoff_until = p->backoff.until;
}

static bool step_lease(struct policy *p, struct policy_decision *ret)
{
	if (p->phase != PHASE_STOPPING)
		return false;
	if (group_is_stuck(&p->group, NULL) && !p->has_alerted) {
		p->has_alerted = true;
		*ret = (struct policy_decision){.kind = POLICY_ALERT};
		return true;
	}
	if (!group_is_stopped_from(&p->group, 0))
		return false;
	if (p->view.order.is_stopped && peers_lack_order(&p->view) && !is_due(p, p->order_until))
		return false; /* that candidate would take over */
	enter_phase(p, PHASE_WAITING);
	p->has_alerted = p->is_established = false;
	p->vacant_since = p->now;
	update_status(p);
	*ret = (struct policy_decision){
		.kind = POLICY_RELEASE, .successor = peers_confirm_successor(&p->view, p->successor)};
	return true;
}

static bool step_start(struct policy *p, struct policy_decision *ret)
{
	int64_t wait_ms = p->o.start_timeout_ms / 2 < POLICY_ORDER_MS ? p->o.start_timeout_ms / 2 : POLICY_ORDER_MS;

	/* The lease can arrive before the news that the service was stopped while this node was offline. */
	return p->phase == PHASE_STARTING &&
	       (!p->view.is_catching_up || !p->grant.token || is_due(p, mono_add_ms(p->phase_since, wait_ms))) &&
	       group_start_next(&p->group, ret);
}

bool policy_next(struct policy *p, mono_t now, struct policy_decision *ret)
{
	size_t target;

	p->now = now;
	p->deadline = MONO_NEVER;
	observe_holder(p);
	do {
		target = p->group.target;
		group_forget_stopped(&p->group);
		advance_phase(p);
	} while (p->group.target != target);
	update_status(p);
	if (group_step_checks(&p->group, is_in_maintenance(p), p->is_shutting_down, now, ret))
		return true;
	p->deadline = mono_min(p->deadline, p->group.next_check_at);
	return group_stop_next(&p->group, is_time_running_out(p), ret) || step_start(p, ret) || step_lease(p, ret) ||
	       step_rank(p, ret);
}

const struct policy_status *policy_status(const struct policy *p)
{
	return &p->status;
}

mono_t policy_deadline(const struct policy *p)
{
	return p->deadline;
}

/* ---- facts ---- */

void policy_set_resource(struct policy *p, size_t index, enum resource_state state, bool is_ready, const char *reason)
{
	group_set_resource(&p->group, index, state, is_ready, reason);
}

void policy_finish_check(struct policy *p, size_t index, bool passed, const char *reason)
{
	group_finish_check(&p->group, index, passed, reason);
}

void policy_finish_rank(struct policy *p, int64_t rank, const char *error, mono_t now)
{
	p->preview_at = mono_add_ms(now, POLICY_PREVIEW_MS);
	if (p->phase == PHASE_RUNNING) {
		/* A holder whose command fails would lose the election. */
		p->failback.rank = error ? INT64_MIN : rank;
		p->failback.has_rank = true;
	} else if (error) {
		set_text(p->rank_error, error);
		if (!p->ranks_unready) /* there a failure is expected, and must not delay the node's return */
			p->unranked_until = mono_add_ms(now, POLICY_BACKOFF_MS);
		p->answer_at = mono_add_ms(now, POLICY_ANSWER_MS);
		p->ranking_token = p->status.rank_token = 0;
	} else {
		p->status.rank = rank;
		p->status.rank_token = p->ranking_token;
	}
}

static void accept_order(struct policy *p, const struct policy_order *o, mono_t now)
{
	p->now = now;
	if (o->is_stopped != p->view.order.is_stopped) {
		p->order_until = mono_add_ms(now, o->is_stopped ? POLICY_STOP_ORDER_MS : POLICY_ORDER_MS);
		p->vacant_since = MONO_NEVER;
		p->backoff = (struct backoff){0};
	}
	if (o->number != p->view.order.number && o->restart_token && o->restart_token == p->grant.token &&
		has_work(p) && p->phase != PHASE_ELECTING) {
		enter_phase(p, PHASE_RESTARTING);
		set_text(p->stop_reason, "an operator restarts the service");
	}
	p->view.order = *o;
}

void policy_set_view(struct policy *p, const struct policy_view *v, mono_t now)
{
	const struct policy_peer *running = peers_find_by_state(v, REPORT_RUNNING);
	bool is_held = false;

	accept_order(p, &v->order, now);
	p->view.is_paused = v->is_paused;
	p->view.is_catching_up = v->is_catching_up;
	p->view.count = v->count;
	memcpy(p->view.peers, v->peers, v->count * sizeof(v->peers[0]));
	p->has_view = p->is_view_current = true;
	for (const struct policy_peer *c = v->peers; c < v->peers + v->count; c++) {
		is_held |= c->is_holder;
		if (c->state == REPORT_STARTING || c->state == REPORT_RUNNING)
			p->lost_elections = 0;
		if (c->state == REPORT_STARTING || c->state == REPORT_RUNNING || c->state == REPORT_FAILING)
			p->is_leaving = false;
	}
	if (is_held)
		p->keep_ms = 0;
	if (running && running->token != p->running_token)
		p->running_since = now;
	p->running_token = running ? running->token : 0;
	p->failing_since = peers_find_by_state(v, REPORT_FAILING) ? mono_min(p->failing_since, now) : MONO_NEVER;
	p->vacant_since = is_held ? MONO_NEVER : mono_min(p->vacant_since, now);
}

void policy_set_obstacle(struct policy *p, const char *reason)
{
	set_text(p->obstacle, reason);
}

void policy_set_notice(struct policy *p, const char *notice)
{
	set_text(p->notice, notice);
}

void policy_hold_lease(struct policy *p, const struct policy_grant *g, mono_t now)
{
	p->now = now;
	p->obstacle[0] = '\0';
	if (p->phase == PHASE_WAITING) {
		p->grant = *g;
		accept_grant(p);
	} else if (g->token != p->grant.token && !g->is_seamless) {
		policy_lose_lease(p, now, now); /* another node may have held it in between */
	} else {
		p->grant.token = g->token;
		p->grant.stop_at = g->stop_at;
		p->grant.kill_at = g->kill_at;
		p->grant.is_pinned |= g->is_pinned;
	}
}

void policy_lose_lease(struct policy *p, mono_t kill_at, mono_t now)
{
	p->now = now;
	p->grant.stop_at = mono_min(p->grant.stop_at, now);
	p->grant.kill_at = mono_min(p->grant.kill_at, kill_at);
	if (has_work(p))
		begin_stop(p, REPORT_CAUSE_LEASE_LOST, NULL, "the lease was lost");
}

void policy_yield_lease(struct policy *p, enum report_cause cause, bool has_successor)
{
	if (has_work(p)) {
		begin_stop(p, cause, peers_find_best_standby(&p->view),
			cause == REPORT_CAUSE_DRAINED ? "this node is being drained or shut down"
						      : "an operator moves the service");
		p->is_leaving = cause == REPORT_CAUSE_MOVED && !has_successor && p->o.rank_timeout_ms;
	}
	if (has_successor)
		p->successor[0] = '\0';
}

void policy_shut_down(struct policy *p)
{
	p->is_shutting_down = true;
}
