/* SPDX-License-Identifier: Apache-2.0 */
/* An application whose role a hook sets can start empty or from an old snapshot, or stop copying the holder. If it
 * became the primary, the others would copy that. Only a run of the hook shows that it has the data: one that succeeds
 * as MASTER, or as BACKUP of a holder. That evidence ends when the application or the supervisor restarts, and when the
 * service may have gone on without this node.
 *
 * A standby's hook fails when it stops copying, but also when the holder dies, and it must then take over. The holder
 * tells the two apart: it repeats its own hook, and reports a success as `is_sound`. That ends the standby's evidence.
 *
 * Without the evidence, only the last holder takes the service, because no other can have more than it has stored. */
#include <stdio.h>

#include "proto/service/candidate/private.h"

void candidate_note_closed_listener(struct candidate *c, size_t index)
{
	const struct hook_run *run = &c->hook.run;

	if (c->checks[index].kind == POLICY_SERVICE) /* only the holder runs that application */
		return;
	c->has_restarted_in_run = c->hook.activity != HOOK_IDLE;
	/* A hook may restart the application to promote it, so the result of that run decides. */
	if (c->has_restarted_in_run && run->values.state == HOOK_MASTER && !run->is_repetition)
		return;
	c->has_data = false;
}

static bool does_run_show_data(const struct candidate *c)
{
	const struct hook_run *run = &c->hook.run;

	if (run->is_repetition && c->has_restarted_in_run)
		return false;
	if (run->values.state != HOOK_MASTER)
		return run->values.state == HOOK_BACKUP && run->values.holder.id[0];
	/* A node that has handed the service over meanwhile may have done so for its lack of data. */
	if (c->has_data)
		return true;
	return c->status.environment.state == HOOK_MASTER && !c->hook.is_suspended;
}

void candidate_judge_run(struct candidate *c, bool has_succeeded)
{
	if (has_succeeded && does_run_show_data(c)) {
		c->has_data = true;
		c->data_expires_at = MONO_NEVER; /* only a node that competes learns that the quorum is back */
	} else if (c->has_restarted_in_run) {
		c->has_data = false;
	}
	c->has_restarted_in_run = false;
}

void candidate_observe_hooks(struct candidate *c, const struct policy_view *v)
{
	const bool had_failing_standby = c->has_failing_standby;

	c->has_failing_standby = false;
	for (const struct policy_peer *p = v->peers; p < v->peers + v->count; p++)
		c->has_failing_standby |= p->state == REPORT_STANDBY && p->has_failed_hook;
	if (c->has_failing_standby && !had_failing_standby && c->status.environment.state == HOOK_MASTER)
		hook_verify(&c->hook);
}

bool candidate_is_sound(const struct candidate *c)
{
	if (!candidate_sets_role(c) || !c->has_failing_standby)
		return false;
	if (c->status.policy->state != REPORT_RUNNING)
		return false;
	return c->has_data && hook_is_verified(&c->hook);
}

/* Without the holder's answer, the evidence lasts until this node would have noticed its death and taken over. */
mono_t candidate_find_data_expiry(const struct candidate *c)
{
	if (!c->has_data)
		return MONO_NEVER;
	if (!c->is_holder_running && !c->status.lacks_quorum)
		return MONO_NEVER;
	return c->data_expires_at;
}

static bool may_fall_behind(const struct candidate *c)
{
	if (c->status.environment.state == HOOK_MASTER)
		return false;
	return c->hook.error[0] || c->status.lacks_quorum;
}

/* A node that sees no holder needs a quorum to know that the service does not go on without it. */
static bool has_lost_track(const struct candidate *c)
{
	if (!c->has_other_last_holder)
		return false;
	if (c->status.environment.state == HOOK_FAULT) /* the hook is not repeated, so nothing shows that it copies */
		return true;
	if (c->is_holder_working)
		return false;
	if (c->status.policy->state == REPORT_NOT_READY) /* it does not compete, so it never asks the voters */
		return true;
	return c->status.lacks_quorum && !c->tiebreaker; /* a tiebreaker takes over without a quorum */
}

static enum policy_data classify_data(const struct candidate *c)
{
	if (c->has_data || !candidate_sets_role(c))
		return POLICY_DATA_CURRENT;
	if (c->has_served_without_lease)
		return POLICY_DATA_UNKNOWN;
	if (c->is_holder_running && !c->status.policy->token)
		return POLICY_DATA_BEHIND;
	return c->has_other_last_holder ? POLICY_DATA_BEHIND : POLICY_DATA_UNKNOWN;
}

void candidate_update_data(struct candidate *c, mono_t now)
{
	const char *error = c->hook.error;
	char reason[POLICY_TEXT_SIZE];

	if (c->is_holder_working)
		c->has_served_without_lease = false;
	else if (c->status.policy->state == REPORT_RUNNING)
		c->has_served_without_lease = c->tiebreaker && !c->status.policy->token;
	if (!may_fall_behind(c))
		c->data_expires_at = MONO_NEVER;
	else if (mono_is_never(c->data_expires_at))
		c->data_expires_at = mono_add_ms(now, c->hook.takeover_ms);
	if (mono_reached(candidate_find_data_expiry(c), now))
		c->has_data = false;
	if (error[0] && c->is_holder_sound)
		c->has_data = false;
	if (has_lost_track(c))
		c->has_data = false;
	if (c->has_other_last_holder && !c->is_holder_working)
		(void)snprintf(reason, sizeof(reason),
			"the application may lack the data of the last holder; bring that "
			"back, or see 'Verify the role' in the guide hooks");
	else
		(void)snprintf(reason, sizeof(reason),
			"the application may lack the data until the --on-change command succeeds%s%.160s",
			error[0] ? ": " : "", error);
	c->status.lacks_data = classify_data(c) == POLICY_DATA_BEHIND;
	policy_set_data(c->policy, classify_data(c), reason);
}
