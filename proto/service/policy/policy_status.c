/* SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "proto/service/policy/peers.h"
#include "proto/service/policy/policy_private.h"

/* A database takes the place of the rank command. */
static bool has_own_rank(const struct policy *p)
{
	for (size_t i = 0; i < p->o.resource_count; i++)
		if (p->o.resources[i].runs_on_standby)
			return true;
	return false;
}

bool policy_is_eligible(const struct policy *p, char ret_reason[POLICY_TEXT_SIZE])
{
	if (p->conflict[0]) {
		policy_set_text(ret_reason, p->conflict);
		return false;
	}
	if (!group_can_start(&p->group, ret_reason))
		return false;
	if (p->view.order.is_stopped) {
		policy_set_text(ret_reason, POLICY_REASON_STOPPED);
		return false;
	}
	if (p->data == POLICY_DATA_BEHIND) {
		policy_set_text(ret_reason, p->data_reason);
		return false;
	}
	if (!policy_is_due(p, TIMER_RANK_EXCLUDED)) {
		(void)snprintf(ret_reason, POLICY_TEXT_SIZE, "%s: %.200s",
			has_own_rank(p) ? "it could not answer the election" : "the rank command failed", p->ranking.error);
		return false;
	}
	if (!p->has_view || !group_has_verdicts(&p->group)) {
		policy_set_text(ret_reason, "readiness is not known yet");
		return false;
	}
	return true;
}

enum report_state policy_assess_standby(const struct policy *p, char ret_reason[POLICY_TEXT_SIZE])
{
	struct fault f;

	if (group_find_fault(&p->group, &f)) {
		policy_set_text(ret_reason, f.text);
		return REPORT_NOT_READY;
	}
	if (!policy_is_due(p, TIMER_BACKOFF)) {
		policy_set_text(ret_reason, p->fault.text);
		return REPORT_BACKOFF;
	}
	if (p->succession.state == SUCCESSION_LEAVING) {
		policy_set_text(ret_reason, "the service is moving to another node");
		return REPORT_NOT_READY;
	}
	if (p->data != POLICY_DATA_CURRENT) {
		policy_set_text(ret_reason, p->data_reason);
		return REPORT_NOT_READY;
	}
	if (p->last_resort_reason) {
		policy_set_text(ret_reason, p->last_resort_reason);
		return REPORT_NOT_READY;
	}
	policy_set_text(ret_reason, "");
	return REPORT_STANDBY;
}

bool policy_is_last_choice(const struct policy *p)
{
	const struct policy_peer *best = peers_find_best_standby(&p->view);
	const struct policy_peer self = policy_describe_self(p);

	if (p->o.rank_timeout_ms) /* the election decides, because a lower rank may mean lost data */
		return false;
	if (!p->grant.token) /* a tiebreaker's grant cannot be passed on */
		return false;
	return best && peers_find_shortcoming(best) < peers_find_shortcoming(&self);
}

/* After a start, the candidate that hears of it first must not win for that reason. */
static bool defers_start(const struct policy *p)
{
	const struct policy_peer *best = peers_find_best_standby(&p->view);
	const struct policy_peer self = policy_describe_self(p);

	if (mono_is_never(p->succession.vacant_since))
		return false;
	if (policy_is_due(p, TIMER_ORDER))
		return false;
	if (peers_lack_order(&p->view))
		return true;
	if (!best || peers_find_shortcoming(best) > peers_find_shortcoming(&self))
		return false;
	return best->priority > p->o.priority;
}

/* For an eligible node. One that is no standby competes only as the last resort. */
static bool wants_lease(const struct policy *p, enum report_state state)
{
	if (defers_start(p))
		return false;
	/* The last choice competes until then, so that an operator can move the service to it. */
	if (p->has_passed_on && policy_is_last_choice(p))
		return policy_is_due(p, TIMER_TAKEOVER);
	if (state == REPORT_STANDBY)
		return true;
	if (!peers_find_best_standby(&p->view))
		return true;
	return policy_is_due(p, TIMER_TAKEOVER);
}

static enum report_state assess_shutdown(const struct policy *p)
{
	if (group_is_stopped_from(&p->group, 0))
		return REPORT_STOPPED;
	if (group_is_stuck(&p->group, NULL)) /* waiting would not end it */
		return REPORT_STOPPED;
	return REPORT_NOT_READY;
}

static enum policy_condition assess_condition(const struct policy *p)
{
	if (p->is_shutting_down || p->view.order.is_stopped)
		return POLICY_CONDITION_STOPPED;
	if (p->conflict[0])
		return POLICY_CONDITION_FAULTY;
	return group_assess_condition(&p->group);
}

static void update_waiting_status(struct policy *p)
{
	struct policy_status *s = &p->status;

	s->token = 0;
	s->competes = false;
	s->condition = assess_condition(p);
	if (p->is_shutting_down) {
		s->state = assess_shutdown(p);
	} else if (!policy_is_eligible(p, s->reason)) {
		s->state = REPORT_NOT_READY;
	} else {
		s->state = policy_assess_standby(p, s->reason);
		s->competes = wants_lease(p, s->state);
	}
	if (!s->competes) {
		p->obstacle[0] = '\0'; /* only an attempt would tell whether it is still there */
	} else if (p->obstacle[0]) {
		s->state = REPORT_NOT_READY;
		policy_set_text(s->reason, p->obstacle);
	}
	(void)group_is_stuck(&p->group, s->reason); /* this reason comes before any other */
}

static void update_holder_status(struct policy *p, enum report_state state, const char *reason)
{
	struct policy_status *s = &p->status;

	s->token = p->grant.token;
	s->competes = true;
	s->state = state;
	policy_set_text(s->reason, reason);
	if (group_is_stuck(&p->group, s->reason))
		s->state = REPORT_STUCK;
}

static bool waits_for_backoff(const struct policy *p)
{
	if (p->status.state == REPORT_BACKOFF)
		return true;
	if (p->status.state != REPORT_FAILING)
		return false;
	if (policy_is_in_maintenance(p))
		return false;
	return p->fault.restart_from != GROUP_NO_RESTART;
}

void policy_update_status(struct policy *p)
{
	struct policy_status *s = &p->status;

	s->reason[0] = '\0';
	s->order = p->view.order.number;
	s->start = p->start_count;
	s->is_last_resort = p->last_resort_reason != NULL;
	switch (policy_get_phase(p)) {
	case PHASE_WAITING: update_waiting_status(p); break;
	case PHASE_ELECTING: update_holder_status(p, REPORT_ELECTING, ""); break;
	case PHASE_STARTING: update_holder_status(p, REPORT_STARTING, p->notice); break;
	case PHASE_RUNNING: update_holder_status(p, REPORT_RUNNING, p->notice); break;
	case PHASE_FAILING: update_holder_status(p, REPORT_FAILING, p->fault.text); break;
	case PHASE_RESTARTING:
	case PHASE_STOPPING: update_holder_status(p, REPORT_STOPPING, p->stop_reason); break;
	}
	s->is_unproven = s->state == REPORT_RUNNING && !policy_is_due(p, TIMER_PROOF);
	s->listen_ms = s->state == REPORT_RUNNING && policy_runs_unchecked_work(p) ? p->o.start_timeout_ms : 0;
	/* An armed watchdog prevents this. Closing the device would restart its timer. */
	s->abandons_stop = policy_is_due(p, TIMER_EXPIRY) && group_has_only_stuck(&p->group);
	s->backoff_until = waits_for_backoff(p) ? p->backoff.until : MONO_ZERO;
}
