/* SPDX-License-Identifier: Apache-2.0 */
/* A turn asks each module for its decisions, until none has any:
 *
 *   IDLE -> GRANT -> POLICY -> EXCLUSION -> TIEBREAKER -> HOOK -> IDLE
 *                      ^           |            |          |
 *                      +-----------+------------+----------+   if they have changed a fact of the policy
 *
 * The resources are read after GRANT, because a command that ended with its grant has not failed. */
#include "proto/service/candidate/private.h"

enum stage { STAGE_IDLE, STAGE_GRANT, STAGE_POLICY, STAGE_EXCLUSION, STAGE_TIEBREAKER, STAGE_HOOK };

static const struct sm_state stages[] = {
	[STAGE_IDLE] = {"idle", SM_TO(STAGE_GRANT)},
	[STAGE_GRANT] = {"grant", SM_TO(STAGE_POLICY)},
	[STAGE_POLICY] = {"policy", SM_TO(STAGE_EXCLUSION)},
	[STAGE_EXCLUSION] = {"exclusion", SM_TO(STAGE_POLICY) | SM_TO(STAGE_TIEBREAKER)},
	[STAGE_TIEBREAKER] = {"tiebreaker", SM_TO(STAGE_POLICY) | SM_TO(STAGE_HOOK)},
	[STAGE_HOOK] = {"hook", SM_TO(STAGE_GRANT) | SM_TO(STAGE_POLICY) | SM_TO(STAGE_IDLE)},
};

void candidate_init_stage(struct candidate *c)
{
	sm_init(&c->stage, stages, STAGE_IDLE);
}

struct candidate_action *candidate_queue(struct candidate *c, enum candidate_action_kind kind)
{
	if (c->taken == c->queued)
		c->taken = c->queued = 0;
	assert(c->queued < CANDIDATE_QUEUE_MAX);
	c->queue[c->queued] = (struct candidate_action){.kind = kind};
	return &c->queue[c->queued++];
}

void candidate_queue_deadlines(struct candidate *c, const struct policy_grant *g)
{
	c->deadlines = *g;
	candidate_queue(c, CANDIDATE_SET_DEADLINES)->grant = *g;
}

/* ---- the tiebreaker ---- */

static void queue_tiebreaker_decision(struct candidate *c, const struct tiebreaker_decision *d)
{
	switch (d->kind) {
	case TIEBREAKER_SEND_ROUND:
		candidate_queue(c, CANDIDATE_SEND_ROUND)->round = d;
		candidate_queue(c, CANDIDATE_REPORT_CLAIM)->text = d->claim;
		break;
	case TIEBREAKER_ASK_AGAIN: candidate_queue(c, CANDIDATE_SEND_ROUND)->round = d; break;
	case TIEBREAKER_REPORT_CLAIM: candidate_queue(c, CANDIDATE_REPORT_CLAIM)->text = d->claim; break;
	case TIEBREAKER_SET_DEADLINES: candidate_queue_deadlines(c, &d->grant); break;
	case TIEBREAKER_ANNOUNCE: (void)candidate_queue(c, CANDIDATE_ANNOUNCE); break;
	case TIEBREAKER_READ_LEASE: (void)candidate_queue(c, CANDIDATE_READ_LEASE); break;
	case TIEBREAKER_RELEASE_LEASE: (void)candidate_queue(c, CANDIDATE_RELEASE); break;
	case TIEBREAKER_POLICY_CHANGED: break;
	}
}

/* Returns false if it has nothing more to decide. */
static bool step_tiebreaker(struct candidate *c, mono_t now)
{
	if (!c->tiebreaker)
		return false;
	if (!tiebreaker_next(c->tiebreaker, now, &c->round)) {
		c->status.tiebreaker = *tiebreaker_status(c->tiebreaker);
		return false;
	}
	queue_tiebreaker_decision(c, &c->round);
	c->has_policy_news = true;
	return true;
}

/* ---- the policy ---- */

static void queue_start(struct candidate *c, size_t index, mono_t now)
{
	struct candidate_action *a = candidate_queue(c, CANDIDATE_START);

	a->index = index;
	a->grant = c->deadlines;
	a->grant.token = c->status.policy->token;
	assert(mono_before(now, a->grant.stop_at));
	assert(a->grant.token == c->deadlines.token);
}

static void queue_stop(struct candidate *c, const struct policy_decision *d)
{
	struct candidate_action *a;

	/* The other nodes learn why this one stops, even if it stops within this turn. */
	(void)candidate_queue(c, CANDIDATE_REPORT);
	a = candidate_queue(c, CANDIDATE_STOP);
	a->index = d->index;
	a->disconnect = d->disconnect;
}

static void queue_release(struct candidate *c, const char *successor, mono_t now)
{
	assert(c->status.environment.state != HOOK_MASTER);
	/* A successor with an empty id is known only from the clients' network. */
	candidate_queue(c, CANDIDATE_RELEASE)->text = successor && successor[0] ? successor : NULL;
	if (c->tiebreaker)
		tiebreaker_finish_release(c->tiebreaker, now);
}

static void queue_policy_decision(struct candidate *c, const struct policy_decision *d, mono_t now)
{
	switch (d->kind) {
	case POLICY_START: queue_start(c, d->index, now); break;
	case POLICY_STOP: queue_stop(c, d); break;
	case POLICY_RUN_CHECK:
		c->checks[d->index].began_on_standby = !report_state_has_service(c->status.policy->state);
		candidate_queue(c, CANDIDATE_RUN_CHECK)->index = d->index;
		break;
	case POLICY_CANCEL_CHECK: candidate_queue(c, CANDIDATE_CANCEL_CHECK)->index = d->index; break;
	case POLICY_RUN_RANK: candidate_queue(c, CANDIDATE_RUN_RANK)->grant.token = d->token; break;
	case POLICY_ALERT: (void)candidate_queue(c, CANDIDATE_ALERT); break;
	case POLICY_RELEASE: queue_release(c, d->successor, now); break;
	}
}

/* Returns false if it has nothing more to decide. */
static bool step_policy(struct candidate *c, mono_t now)
{
	struct policy_decision d;
	bool has_decision;

	candidate_update_data(c, now);
	has_decision = policy_next(c->policy, now, &d);
	candidate_request_failback(c, now);
	c->status.competes = c->status.policy->competes && !c->status.tiebreaker.abstains;
	candidate_update_environment(c);
	c->has_policy_news = candidate_update_hook(c, now);
	(void)candidate_queue(c, CANDIDATE_APPLY_STATUS);
	if (has_decision)
		queue_policy_decision(c, &d, now);
	return has_decision;
}

/* ---- the hook ---- */

static void step_hook(struct candidate *c, mono_t now)
{
	/* This process may have stalled since the policy last ran. */
	if (c->status.environment.state == HOOK_MASTER && mono_reached(c->deadlines.stop_at, now))
		c->hook.is_suspended = true;
	switch (hook_next(&c->hook, now)) {
	case HOOK_STEP_NONE: break;
	case HOOK_STEP_CANCEL: (void)candidate_queue(c, CANDIDATE_CANCEL_HOOK); break;
	case HOOK_STEP_RUN:
		assert(c->hook.run.values.state != HOOK_MASTER || mono_before(now, c->deadlines.stop_at));
		candidate_queue(c, CANDIDATE_RUN_HOOK)->hook = &c->hook.run;
		break;
	}
}

/* ---- the turn ---- */

static void step_stage(struct candidate *c, mono_t now)
{
	switch ((enum stage)c->stage.state) {
	case STAGE_IDLE: break;
	case STAGE_GRANT:
		candidate_step_handover(c, now);
		if (step_tiebreaker(c, now))
			break;
		(void)candidate_queue(c, CANDIDATE_READ_PARTS);
		(void)candidate_queue(c, CANDIDATE_READ_OVERLAPS);
		sm_move(&c->stage, STAGE_POLICY);
		break;
	case STAGE_POLICY:
		if (step_policy(c, now))
			break;
		(void)candidate_queue(c, CANDIDATE_REPORT);
		(void)candidate_queue(c, CANDIDATE_READ_OVERLAPS);
		sm_move(&c->stage, STAGE_EXCLUSION);
		break;
	case STAGE_EXCLUSION: sm_move(&c->stage, c->has_policy_news ? STAGE_POLICY : STAGE_TIEBREAKER); break;
	case STAGE_TIEBREAKER:
		if (step_tiebreaker(c, now))
			break;
		sm_move(&c->stage, c->has_policy_news ? STAGE_POLICY : STAGE_HOOK);
		break;
	case STAGE_HOOK:
		step_hook(c, now);
		if (hook_report(&c->hook) != c->status.hook)
			sm_move(&c->stage, STAGE_POLICY);
		else if (mono_reached(candidate_find_handover_time(c), now)) /* the service has just stopped running */
			sm_move(&c->stage, STAGE_GRANT);
		else
			sm_move(&c->stage, STAGE_IDLE);
		break;
	}
}

void candidate_begin_turn(struct candidate *c)
{
	sm_move(&c->stage, STAGE_GRANT);
}

bool candidate_next(struct candidate *c, mono_t now, struct candidate_action *ret)
{
	while (c->taken == c->queued) {
		if (c->stage.state == STAGE_IDLE)
			return false;
		step_stage(c, now);
	}
	*ret = c->queue[c->taken++];
	return true;
}

const struct candidate_status *candidate_status(const struct candidate *c)
{
	return &c->status;
}

mono_t candidate_deadline(const struct candidate *c)
{
	mono_t at = mono_min(policy_deadline(c->policy), exclusion_deadline(c->exclusion));

	at = mono_min(at, hook_deadline(&c->hook));
	at = mono_min(at, candidate_find_handover_time(c));
	at = mono_min(at, candidate_find_data_expiry(c));
	return c->tiebreaker ? mono_min(at, tiebreaker_deadline(c->tiebreaker)) : at;
}
