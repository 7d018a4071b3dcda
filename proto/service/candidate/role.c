/* SPDX-License-Identifier: Apache-2.0 */
/* Derives the environment of commands, and the facts of the hook, from the status of the policy. */
#include "proto/service/candidate/private.h"

static bool is_stopping(const struct policy_status *s)
{
	return s->state == REPORT_STOPPING || s->state == REPORT_STUCK;
}

static enum hook_state find_state(const struct policy_status *s, enum hook_state previous)
{
	if (report_state_has_service(s->state))
		return HOOK_MASTER;
	if (s->state == REPORT_ELECTING)
		return HOOK_BACKUP;
	switch (s->condition) {
	case POLICY_CONDITION_GOOD: return HOOK_BACKUP;
	case POLICY_CONDITION_FAULTY: return HOOK_FAULT;
	case POLICY_CONDITION_STOPPED: return HOOK_STOP;
	case POLICY_CONDITION_UNKNOWN: break;
	}
	/* A former holder does not wait for its checks, because its application may still act as the primary. */
	return previous == HOOK_MASTER ? HOOK_BACKUP : previous;
}

void candidate_update_environment(struct candidate *c)
{
	const struct policy_status *s = c->status.policy;
	struct hook_values *v = &c->status.environment;

	if (is_stopping(s)) /* the role changes only once the resources have stopped */
		return;
	v->state = find_state(s, v->state);
	if (v->state == HOOK_MASTER) {
		v->holder = c->self;
		v->holder.token = s->token;
	} else if (s->state == REPORT_ELECTING) {
		v->holder = (struct hook_node){0};
	} else {
		v->holder = c->holder;
	}
	c->status.runs_elsewhere = v->state != HOOK_MASTER && (v->holder.id[0] || c->status.tiebreaker.hears_owner);
}

/* An application that has restarted on the holder has lost what the hook had set up. */
static void follow_service(struct candidate *c, mono_t now)
{
	const struct policy_status *s = c->status.policy;
	bool has_come_up = s->state == REPORT_RUNNING && c->last_state != REPORT_RUNNING;

	if (s->start != c->last_start)
		hook_request(&c->hook, now);
	else if (has_come_up && c->last_state != REPORT_FAILING)
		hook_end_backoff(&c->hook);
	else if (has_come_up && !hook_note_recovery(&c->hook, c->last_state_since, now))
		candidate_queue(c, CANDIDATE_WARN)->text =
			"the --on-change command is not repeated, because the service fails after each run";
	if (s->state != c->last_state)
		c->last_state_since = now;
	c->last_state = s->state;
	c->last_start = s->start;
}

/* In the other states, the hook runs anyway when the service or its checks have come up. */
void candidate_note_restart(struct candidate *c, mono_t at, mono_t now)
{
	if (c->status.policy->state == REPORT_RUNNING || c->status.environment.state == HOOK_BACKUP)
		hook_note_restart(&c->hook, at, now);
}

bool candidate_update_hook(struct candidate *c, mono_t now)
{
	enum report_hook previous = c->status.hook;

	c->hook.is_suspended = is_stopping(c->status.policy);
	/* The view can still name the former holder when this node gets the lease. */
	c->hook.has_working_holder = c->is_holder_working && c->status.policy->state != REPORT_ELECTING;
	hook_set_values(&c->hook, &c->status.environment, now);
	follow_service(c, now);
	c->status.hook = hook_report(&c->hook);
	c->status.verified_token = hook_is_verified(&c->hook) && !c->awaits_resource ? c->asked_token : 0;
	c->status.is_sound = candidate_is_sound(c);
	c->status.hook_error = hook_describe_failure(&c->hook);
	policy_set_hook_behind(c->policy, c->status.hook != REPORT_HOOK_CURRENT);
	return c->status.hook != previous;
}
