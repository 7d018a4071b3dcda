/* SPDX-License-Identifier: Apache-2.0 */
/* Before a planned move, the successor confirms that its supervisor responds and that its application is ready:
 *
 *   holder: keeps running, and reports a `request`   -->  standby: looks for a restart, and repeats the hook if it may
 *   holder: passes the move on to the policy         <--  standby: reports that request as `verified_token`
 *
 * The holder's database then tests that this successor still receives its data. The standby itself cannot tell an idle
 * connection from a broken one.
 *
 * Without a confirmation, the holder stays. It gives up a move or a failback, and begins another attempt for a drain or
 * a shutdown. It goes ahead only if a hook that sets no role explains the silence, because some hooks fail although
 * they have done their work, or if the successor of a service without data is a program that cannot confirm.
 *
 * A hook may suspend the holder's writes for longer than an attempt lasts, so a confirmation counts only in its own
 * attempt. The first request is the fencing token, which is what an earlier release confirms. For a service
 * without data, so is every request. */
#include "proto/service/candidate/private.h"

#include <string.h>

#include "proto/base/text.h"
#include "proto/service/policy/peers.h"

#define ATTEMPT_SHIFT 48 /* the number of the attempt goes into the high bits of the request */

/* ---- the holder ---- */

static bool has_data(const struct candidate *c)
{
	return candidate_sets_role(c) || c->has_live_resource;
}

static bool needs_confirmation(const struct candidate *c)
{
	return has_data(c) || c->handover.is_awaited;
}

static bool can_wait(const struct candidate *c)
{
	const struct policy_status *s = c->status.policy;

	if (!s->token)
		return false;
	if (!candidate_sets_role(c))
		return s->state == REPORT_RUNNING;
	return s->state != REPORT_FAILING && s->state != REPORT_STUCK;
}

static bool should_ask(const struct candidate *c)
{
	return can_wait(c) && (c->hook.is_defined || c->has_live_resource || c->can_ask_standby);
}

static bool is_confirmed(const struct candidate *c)
{
	if (!c->handover.confirmed[0])
		return false;
	if (!c->has_live_resource)
		return true;
	return c->handover.passed_test == c->status.replication_test;
}

static void note_confirmation(struct candidate *c, const char *successor)
{
	struct handover *h = &c->handover;

	if (strcmp(successor, h->confirmed) == 0)
		return;
	(void)text_copy(h->confirmed, sizeof(h->confirmed), bytes_str(successor));
	c->status.replication_test++;
}

void candidate_confirm_replication(struct candidate *c, uint64_t test)
{
	c->handover.passed_test = test;
}

static void begin_attempt(struct candidate *c, mono_t now)
{
	struct handover *h = &c->handover;

	if (h->token != c->status.policy->token || !has_data(c))
		h->attempts = 0;
	h->token = c->status.policy->token;
	h->until = mono_add_ms(now, CANDIDATE_VERIFY_MS);
	h->is_forced = false;
	h->confirmed[0] = '\0';
	c->status.request = h->token ^ (h->attempts++ << ATTEMPT_SHIFT);
}

static void request_handover(struct candidate *c, enum report_cause cause, const char *successor, mono_t now)
{
	struct handover *h = &c->handover;

	if (!c->status.request)
		begin_attempt(c, now);
	if (successor && strcmp(successor, h->confirmed) != 0)
		h->confirmed[0] = '\0';
	h->cause = cause;
	(void)text_copy(h->successor, sizeof(h->successor), bytes_str(successor ? successor : ""));
}

static void force_handover(struct candidate *c, mono_t until)
{
	c->handover.is_forced = true;
	c->handover.until = mono_min(c->handover.until, until);
}

/* A drain and a shutdown last, unlike the order to move. */
static bool must_leave(const struct candidate *c)
{
	return c->is_stop_requested || (c->handover.cause == REPORT_CAUSE_DRAINED && c->is_drained);
}

/* A drain names the first in the queue of the lease, which knows only priorities. A database holds an election. */
static const char *find_target(const struct candidate *c, const struct candidate_lease_event *e)
{
	if (e->is_drained && !c->status.request && c->can_ask_standby && !c->has_live_resource)
		return NULL;
	return e->successor;
}

bool candidate_delay_handover(struct candidate *c, const struct candidate_lease_event *e, mono_t now)
{
	const bool is_delayed = e->kind == CANDIDATE_LEASE_WANTED && (c->status.request || should_ask(c));
	/* Without a standby, an operator has forced the drain. */
	const bool is_outage = is_delayed && !c->status.request && e->is_drained && !c->has_standby;

	if (!c->status.request)
		c->handover.is_awaited = false;
	if (is_delayed)
		request_handover(c, candidate_find_cause(e), find_target(c, e), now);
	if (is_outage)
		force_handover(c, now);
	if (e->is_daemon_stopping)
		force_handover(c, mono_add_ms(now, c->hook.is_defined || has_data(c) ? CANDIDATE_HURRY_MS : 0));
	if (e->kind != CANDIDATE_LEASE_DISCONNECTED)
		return is_delayed;
	c->has_standby = false;
	c->handover.until = now;
	c->handover.is_forced |= must_leave(c);
	return false;
}

static void shut_down(struct candidate *c)
{
	policy_shut_down(c->policy);
	c->hook.is_ending = true;
}

void candidate_shut_down(struct candidate *c)
{
	const bool has_successor = candidate_sets_role(c) && can_wait(c) && c->has_standby;

	if (c->is_stop_requested || !has_successor)
		shut_down(c);
	c->is_stop_requested = true;
}

void candidate_request_failback(struct candidate *c, mono_t now)
{
	char target[POLICY_ID_SIZE];

	if (policy_take_failback(c->policy, target) && !c->status.request && can_wait(c))
		request_handover(c, REPORT_CAUSE_FAILBACK, target, now);
}

/* A standby whose hook fails or hangs is no longer the best one, so the wait turns to the next. */
static void observe_successor(struct candidate *c, const struct policy_view *v, mono_t now)
{
	struct handover *h = &c->handover;
	const struct policy_peer *next =
		h->successor[0] ? peers_find_by_id(v, h->successor) : peers_find_best_standby(v);

	if (must_leave(c) && !peers_have_supervisor(v)) {
		force_handover(c, now);
	} else if (!next || next->state != REPORT_STANDBY) {
		if (!needs_confirmation(c) || !must_leave(c))
			h->until = now;
	} else if (next->verified_token == c->status.request) {
		if (!mono_reached(h->until, now))
			note_confirmation(c, next->id);
	} else if (!has_data(c)) {
		h->is_awaited = next->can_confirm && !next->is_hook_behind;
		if (!next->can_confirm && !c->hook.is_defined)
			h->until = now;
	}
}

mono_t candidate_find_handover_time(const struct candidate *c)
{
	if (!c->status.request)
		return MONO_NEVER;
	return can_wait(c) && !is_confirmed(c) ? c->handover.until : MONO_ZERO;
}

static void hand_over(struct candidate *c, mono_t now)
{
	const struct handover *h = &c->handover;

	if (h->cause == REPORT_CAUSE_FAILBACK || h->cause == REPORT_CAUSE_STOPPED)
		policy_hand_over(c->policy, h->cause, h->confirmed, now);
	else
		candidate_pass_lease_event(c,
			&(struct candidate_lease_event){.kind = CANDIDATE_LEASE_WANTED,
				.is_drained = h->cause == REPORT_CAUSE_DRAINED,
				.successor = h->successor[0] ? h->successor : NULL},
			now);
}

void candidate_step_handover(struct candidate *c, mono_t now)
{
	const struct handover *h = &c->handover;
	bool has_lease;

	if (c->is_stop_requested && !c->hook.is_ending && !c->status.request)
		request_handover(c, REPORT_CAUSE_STOPPED, NULL, now);
	if (!mono_reached(candidate_find_handover_time(c), now))
		return;
	c->status.request = 0;
	has_lease = c->status.policy->token == h->token;
	if (has_lease && can_wait(c) && !is_confirmed(c) && needs_confirmation(c) && !h->is_forced) {
		candidate_queue(c, CANDIDATE_WARN)->text =
			"the service stays here, because its successor has not confirmed that it is ready";
		if (must_leave(c))
			request_handover(c, c->is_stop_requested ? REPORT_CAUSE_STOPPED : h->cause, NULL, now);
		return;
	}
	if (has_lease)
		hand_over(c, now);
	if (c->is_stop_requested)
		shut_down(c);
}

const char *candidate_find_successor(const struct candidate *c)
{
	return c->handover.token == c->status.policy->token ? c->handover.confirmed : "";
}

/* ---- both sides ---- */

void candidate_confirm_resource(struct candidate *c)
{
	c->awaits_resource = false;
}

void candidate_observe_handover(struct candidate *c, const struct candidate_view *v, mono_t now)
{
	if (c->is_drained && !v->is_drained && c->handover.cause == REPORT_CAUSE_DRAINED)
		c->handover.until = now;
	c->is_drained = v->is_drained;
	if (c->status.request)
		observe_successor(c, &v->policy, now);
	if (v->holder_request && v->holder_request != c->asked_token) {
		hook_verify(&c->hook);
		c->awaits_resource = c->has_live_resource;
	}
	c->asked_token = v->holder_request;
	c->hook.is_handover = v->holder_request != 0;
}
