/* SPDX-License-Identifier: Apache-2.0 */
/* The policy is level-triggered. Each call of policy_next() moves the phase as far as the facts allow, and then takes
 * one step towards the state that the phase asks for (group.h). policy_private.h lists the other files. */
#include "proto/service/policy/policy.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/service/policy/peers.h"
#include "proto/service/policy/policy_private.h"

struct policy *policy_new(const struct policy_opts *o)
{
	struct policy *p = xcalloc(1, sizeof(*p));

	assert(o->resource_count <= POLICY_RESOURCES_MAX && o->check_count <= POLICY_CHECKS_MAX);
	p->o = *o;
	p->status.state = REPORT_NOT_READY;
	group_init(&p->group, &p->o);
	succession_init(&p->succession);
	policy_init_phase(p);
	return p;
}

void policy_free(struct policy *p)
{
	free(p);
}

void policy_reconfigure(struct policy *p, const struct policy_opts *o, const size_t *origins)
{
	p->o = *o;
	group_replace_checks(&p->group, origins, policy_get_phase(p) == PHASE_RUNNING);
}

/* ---- decisions ---- */

static bool must_shut_down_after_move(const struct policy *p)
{
	if (!p->o.shuts_down_after_move)
		return false;
	if (p->view.is_paused)
		return false;
	return policy_get_phase(p) == PHASE_WAITING;
}

static void observe_holder(struct policy *p)
{
	const struct policy_peer *stable = NULL;

	if (policy_is_due(p, TIMER_STABLE)) {
		stable = peers_find_by_state(&p->view, REPORT_RUNNING);
		p->backoff.has_had_turn = false;
	}
	failback_observe(&p->failback, &p->view, stable);
	if (stable && must_shut_down_after_move(p))
		p->is_shutting_down = true;
}

static bool step_start(struct policy *p, struct policy_decision *ret)
{
	if (policy_get_phase(p) != PHASE_STARTING)
		return false;
	if (!policy_is_due(p, TIMER_CATCH_UP))
		return false;
	if (p->first_held_start && p->start_count >= p->first_held_start)
		return false;
	return group_start_next(&p->group, ret);
}

static bool step_alert(struct policy *p, struct policy_decision *ret)
{
	if (policy_get_phase(p) != PHASE_STOPPING)
		return false;
	if (p->has_alerted)
		return false;
	if (!group_is_stuck(&p->group, NULL))
		return false;
	p->has_alerted = true;
	*ret = (struct policy_decision){.kind = POLICY_ALERT};
	return true;
}

/* A candidate that has not heard of an operator's stop would take the lease over. */
static bool waits_for_stop_order(const struct policy *p)
{
	if (!p->view.order.is_stopped)
		return false;
	if (!peers_lack_order(&p->view))
		return false;
	return !policy_is_due(p, TIMER_ORDER);
}

static bool step_release(struct policy *p, struct policy_decision *ret)
{
	if (policy_get_phase(p) != PHASE_STOPPING)
		return false;
	if (!group_is_stopped_from(&p->group, 0))
		return false;
	if (waits_for_stop_order(p))
		return false;
	policy_begin_waiting(p);
	policy_update_status(p);
	*ret = (struct policy_decision){
		.kind = POLICY_RELEASE, .successor = peers_confirm_successor(&p->view, p->successor)};
	return true;
}

static struct ranking_need find_rank_need(const struct policy *p)
{
	enum policy_phase phase = policy_get_phase(p);
	struct failback_holder holder = policy_describe_holder(p);

	if (phase == PHASE_WAITING)
		return ranking_find_need(&p->o, &p->view, p->status.state);
	if (phase == PHASE_ELECTING)
		return ranking_make_need(RANKING_FOR_ELECTION, p->grant.token);
	if (phase == PHASE_RUNNING && failback_needs_rank(&p->failback, &holder, p->now))
		return ranking_make_need(RANKING_FOR_PREVIEW, p->grant.token);
	return ranking_make_need(RANKING_NOT_NEEDED, 0);
}

static bool step_rank(struct policy *p, struct policy_decision *ret)
{
	p->ranking.need = find_rank_need(p);
	if (!policy_is_due(p, TIMER_RANK))
		return false;
	ranking_begin(&p->ranking);
	*ret = (struct policy_decision){.kind = POLICY_RUN_RANK, .token = p->ranking.need.token};
	return true;
}

static bool step_stop(struct policy *p, struct policy_decision *ret)
{
	if (!group_stop_next(&p->group, policy_is_due(p, TIMER_URGENT_STOP), ret))
		return false;
	/* Nothing may delay the stop if the lease is ending, or if another service has the address. */
	if (mono_reached(p->grant.stop_at, p->now) || p->conflict[0])
		ret->disconnect.end = ret->disconnect.first;
	return true;
}

static bool take_step(struct policy *p, struct policy_decision *ret)
{
	if (group_step_checks(&p->group, policy_is_in_maintenance(p), p->is_shutting_down, p->now, ret))
		return true;
	if (step_stop(p, ret))
		return true;
	if (step_start(p, ret))
		return true;
	if (step_alert(p, ret))
		return true;
	if (step_release(p, ret))
		return true;
	return step_rank(p, ret);
}

/* The two safety rules of policy.h. They test this module's decision against the facts of the same call, so no fact
 * and no order of facts can violate them. */
static void assert_safety(const struct policy *p, const struct policy_decision *d)
{
	if (d->kind == POLICY_START) {
		assert(policy_has_work(p));
		assert(mono_before(p->now, p->grant.stop_at));
	}
	if (d->kind == POLICY_RELEASE) {
		assert(group_is_stopped_from(&p->group, 0));
		assert(p->group.target == 0);
	}
}

bool policy_next(struct policy *p, mono_t now, struct policy_decision *ret)
{
	p->now = now;
	observe_holder(p);
	policy_advance(p);
	policy_update_status(p);
	if (!take_step(p, ret)) {
		p->deadline = policy_find_deadline(p);
		return false;
	}
	assert_safety(p, ret);
	p->deadline = now; /* further decisions may follow */
	return true;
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

void policy_set_probing(struct policy *p, size_t index, bool is_probing)
{
	group_set_probing(&p->group, index, is_probing);
}

void policy_finish_check(struct policy *p, size_t index, bool passed, const char *reason)
{
	group_finish_check(&p->group, index, passed, reason);
}

void policy_finish_rank(struct policy *p, int64_t rank, const char *error, mono_t now)
{
	ranking_end(&p->ranking, now);
	if (policy_get_phase(p) == PHASE_RUNNING) {
		/* A holder whose command fails would lose the election. */
		p->failback.rank = error ? INT64_MIN : rank;
		p->failback.has_rank = true;
	} else if (error) {
		ranking_note_failure(&p->ranking, error, now);
		p->status.rank_token = 0;
	} else {
		p->status.rank = rank;
		p->status.rank_token = p->ranking.last_run.token;
	}
}

/* While the service is stopped, an operator can choose a candidate, which then outranks all others. */
void policy_note_top_rank(struct policy *p)
{
	if (p->has_predecessor)
		p->top_rank_token = p->status.rank_token;
}

static bool is_new_restart(const struct policy *p, const struct policy_order *o)
{
	if (o->number == p->view.order.number)
		return false;
	if (!o->restart_token)
		return false;
	return o->restart_token == p->grant.token;
}

/* A start of a service that no operator had stopped. */
static bool is_new_retry(const struct policy *p, const struct policy_order *o)
{
	if (!p->has_view)
		return false;
	if (o->number <= p->view.order.number)
		return false;
	if (o->restart_token)
		return false;
	return !o->is_stopped && !p->view.order.is_stopped;
}

static void accept_order(struct policy *p, const struct policy_order *o)
{
	if (o->is_stopped != p->view.order.is_stopped) {
		p->order_until = mono_add_ms(p->now, o->is_stopped ? POLICY_STOP_ORDER_MS : POLICY_ORDER_MS);
		p->succession.vacant_since = MONO_NEVER;
		p->backoff = (struct backoff){0};
	}
	if (is_new_restart(p, o))
		policy_begin_restart(p);
	p->view.order = *o;
}

void policy_set_view(struct policy *p, const struct policy_view *v, mono_t now)
{
	const struct policy_peer *running = peers_find_by_state(v, REPORT_RUNNING);

	p->now = now;
	if (running)
		p->is_retrying = false;
	else if (is_new_retry(p, &v->order))
		policy_begin_retry(p);
	accept_order(p, &v->order);
	p->view.is_paused = v->is_paused;
	p->view.is_catching_up = v->is_catching_up;
	p->view.lacks_resources = v->lacks_resources;
	p->view.is_last_choice = v->is_last_choice;
	p->view.count = v->count;
	memcpy(p->view.peers, v->peers, v->count * sizeof(v->peers[0]));
	p->has_view = true;
	p->is_view_current = true;
	succession_observe(&p->succession, v, now);
	if (v->order.is_stopped)
		p->has_predecessor = false;
	else if (running)
		p->has_predecessor = true;
	if (running || peers_find_by_state(v, REPORT_FAILING))
		p->has_passed_on = false;
	if (running || peers_find_by_state(v, REPORT_STARTING))
		p->lost_elections = 0;
	if (running && running->token != p->running_token)
		p->running_since = now;
	p->running_token = running ? running->token : 0;
}

void policy_set_obstacle(struct policy *p, const char *reason)
{
	policy_set_text(p->obstacle, reason);
}

void policy_set_last_resort(struct policy *p, const char *reason)
{
	p->last_resort_reason = reason;
}

void policy_set_exclusion(struct policy *p, uint64_t first_held, const char *conflict)
{
	p->first_held_start = first_held;
	policy_set_text(p->conflict, conflict);
}

void policy_set_hook_behind(struct policy *p, bool is_behind)
{
	p->is_hook_behind = is_behind;
}

void policy_set_data(struct policy *p, enum policy_data data, const char *reason)
{
	p->data = data;
	policy_set_text(p->data_reason, reason);
}

void policy_set_notice(struct policy *p, const char *notice)
{
	policy_set_text(p->notice, notice);
}

void policy_hold_lease(struct policy *p, const struct policy_grant *g, mono_t now)
{
	p->now = now;
	p->obstacle[0] = '\0';
	if (policy_get_phase(p) == PHASE_WAITING) {
		p->grant = *g;
		policy_accept_grant(p);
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
	policy_stop_work(p, REPORT_CAUSE_LEASE_LOST, NULL, POLICY_REASON_LOST);
}

/* With a rank, this node could win the election that follows the move, and the service would stay. A standby with a
 * shortcoming would pass the lease back. */
static bool must_skip_election(const struct policy *p, enum report_cause cause, bool has_successor)
{
	const struct policy_peer *best = peers_find_best_standby(&p->view);

	if (cause != REPORT_CAUSE_MOVED)
		return false;
	if (has_successor)
		return false;
	if (!best) /* the daemon knows of a standby that is not in the view yet */
		return true;
	if (peers_find_shortcoming(best) != PEERS_COMPLETE)
		return true;
	return p->o.rank_timeout_ms != 0;
}

void policy_yield_lease(struct policy *p, enum report_cause cause, bool has_successor)
{
	const char *reason = "an operator moves the service";

	if (cause == REPORT_CAUSE_DRAINED)
		reason = "this node is being drained or shut down";
	if (policy_has_work(p) && must_skip_election(p, cause, has_successor))
		p->succession.state = SUCCESSION_LEAVING;
	policy_stop_work(p, cause, peers_find_best_standby(&p->view), reason);
	if (has_successor)
		p->successor[0] = '\0';
}

bool policy_take_failback(struct policy *p, char ret_target[POLICY_ID_SIZE])
{
	if (!p->is_failback_due)
		return false;
	p->is_failback_due = false;
	memcpy(ret_target, p->failback.target, POLICY_ID_SIZE);
	return true;
}

void policy_hand_over(struct policy *p, enum report_cause cause, const char *successor, mono_t now)
{
	p->now = now;
	policy_stop_work(p, cause, peers_find_by_id(&p->view, successor),
		cause == REPORT_CAUSE_FAILBACK ? POLICY_REASON_FAILBACK : POLICY_REASON_SHUTDOWN);
}

void policy_shut_down(struct policy *p)
{
	p->is_shutting_down = true;
}
