/* SPDX-License-Identifier: Apache-2.0 */
/* Before a planned move of a service with a hook, the successor confirms that its application has its role:
 *
 *   holder: keeps running, and reports `is_leaving`  -->  standby: looks for a restart, and repeats the hook if it may
 *   holder: passes the request on to the policy      <--  standby: reports the holder's token as `verified_token`
 *
 * The wait costs no downtime, and has a limit, because some hooks fail although they have done their work. */
#include "proto/service/candidate/private.h"

#include "proto/base/text.h"
#include "proto/service/peers.h"

/* ---- the holder ---- */

static bool is_running(const struct candidate *c)
{
	return c->status.policy->state == REPORT_RUNNING && c->status.policy->token;
}

static void shorten_wait(struct candidate *c, mono_t until)
{
	c->handover.until = mono_min(c->handover.until, until);
}

bool candidate_delay_handover(struct candidate *c, const struct candidate_lease_event *e, mono_t now)
{
	struct handover *h = &c->handover;

	if (e->kind == CANDIDATE_LEASE_DISCONNECTED)
		shorten_wait(c, now);
	if (e->is_daemon_stopping)
		shorten_wait(c, mono_add_ms(now, CANDIDATE_HURRY_MS));
	if (e->kind != CANDIDATE_LEASE_WANTED)
		return false;
	if (!c->status.is_leaving && (!c->hook.is_defined || !is_running(c)))
		return false;
	if (!c->status.is_leaving)
		*h = (struct handover){
			.token = c->status.policy->token, .until = mono_add_ms(now, CANDIDATE_VERIFY_MS)};
	c->status.is_leaving = true;
	h->is_drained = e->is_drained;
	(void)text_copy(h->successor, sizeof(h->successor), bytes_str(e->successor ? e->successor : ""));
	return true;
}

/* A standby whose hook fails or hangs is no longer the best one, so the wait turns to the next. */
static bool awaits_successor(const struct handover *h, const struct policy_view *v)
{
	const struct policy_peer *next =
		h->successor[0] ? peers_find_by_id(v, h->successor) : peers_find_best_standby(v);

	if (!next || next->state != REPORT_STANDBY)
		return false;
	return next->can_verify && next->verified_token != h->token;
}

mono_t candidate_find_handover_time(const struct candidate *c)
{
	if (!c->status.is_leaving)
		return MONO_NEVER;
	return is_running(c) ? c->handover.until : MONO_ZERO;
}

void candidate_step_handover(struct candidate *c, mono_t now)
{
	const struct handover *h = &c->handover;

	if (!mono_reached(candidate_find_handover_time(c), now))
		return;
	c->status.is_leaving = false;
	if (c->status.policy->token != h->token) /* that lease has ended meanwhile */
		return;
	candidate_pass_lease_event(c,
		&(struct candidate_lease_event){.kind = CANDIDATE_LEASE_WANTED,
			.is_drained = h->is_drained,
			.successor = h->successor[0] ? h->successor : NULL},
		now);
}

/* ---- both sides ---- */

void candidate_observe_handover(struct candidate *c, const struct candidate_view *v, mono_t now)
{
	const uint64_t asked_token = v->is_holder_leaving ? v->holder.token : 0;

	if (c->status.is_leaving && !awaits_successor(&c->handover, &v->policy))
		shorten_wait(c, now);
	if (asked_token && asked_token != c->asked_token)
		hook_verify(&c->hook);
	c->asked_token = asked_token;
}
