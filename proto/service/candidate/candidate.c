/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/candidate/candidate.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/service/candidate/private.h"
#include "proto/service/policy/peers.h"

static void copy_options(struct candidate *c, const struct candidate_opts *o, mono_t now)
{
	for (size_t k = 0; k < o->policy->check_count; k++)
		c->checks[k].kind = o->policy->checks[k].kind;
	if (o->hook && (!c->hook_command || strcmp(o->hook, c->hook_command) != 0))
		hook_request(&c->hook, now);
	free(c->hook_command);
	c->hook_command = o->hook ? xstrdup(o->hook) : NULL;
	c->hook.is_defined = o->hook != NULL;
	c->hook.repeat_ms = o->repeat_hook_ms;
	c->hook.takeover_ms = o->policy->term_ms + o->policy->rank_timeout_ms + HOOK_TAKEOVER_MS;
}

struct candidate *candidate_new(const struct candidate_opts *o, mono_t now)
{
	struct candidate *c = xcalloc(1, sizeof(*c));

	c->policy = policy_new(o->policy);
	c->status.policy = policy_status(c->policy);
	c->exclusion = exclusion_new(c->policy, o->service);
	if (o->has_tiebreaker)
		c->tiebreaker = tiebreaker_new(c->policy, o->policy->term_ms, o->policy->priority, now);
	c->data_expires_at = MONO_NEVER;
	c->has_live_resource = o->has_live_resource;
	hook_init(&c->hook, now);
	copy_options(c, o, now);
	candidate_init_stage(c);
	return c;
}

void candidate_free(struct candidate *c)
{
	if (!c)
		return;
	tiebreaker_free(c->tiebreaker);
	exclusion_free(c->exclusion);
	policy_free(c->policy);
	free(c->hook_command);
	free(c);
}

void candidate_reconfigure(struct candidate *c, const struct candidate_opts *o, const size_t *origins, mono_t now)
{
	assert(o->has_tiebreaker == (c->tiebreaker != NULL));
	policy_reconfigure(c->policy, o->policy, origins);
	if (c->tiebreaker)
		tiebreaker_set_priority(c->tiebreaker, o->policy->priority);
	copy_options(c, o, now);
}

/* ---- the daemon ---- */

static bool is_excluded(const struct candidate_lease_event *e)
{
	return e->is_unconfigured || e->why == LEASES_WHY_DRAINED || e->why == LEASES_WHY_NO_VOTE;
}

static void note_waiting(struct candidate *c, const struct candidate_lease_event *e)
{
	bool is_refused = e->why == LEASES_WHY_UNAGREED || e->why == LEASES_WHY_FULL || e->why == LEASES_WHY_LARGE;

	policy_set_obstacle(c->policy, is_excluded(e) || is_refused ? e->reason : NULL);
	c->status.lacks_quorum = e->why == LEASES_WHY_MAJORITY;
}

static void pass_to_policy(struct candidate *c, const struct candidate_lease_event *e, mono_t now)
{
	switch (e->kind) {
	case CANDIDATE_LEASE_WAITING: note_waiting(c, e); break;
	case CANDIDATE_LEASE_REFUSED:
	case CANDIDATE_LEASE_UNREADABLE:
	case CANDIDATE_LEASE_DISCONNECTED: policy_set_obstacle(c->policy, e->reason); break;
	case CANDIDATE_LEASE_HELD:
		candidate_queue_deadlines(c, &e->grant);
		(void)candidate_queue(c, CANDIDATE_CONFIRM_DEADLINES);
		policy_hold_lease(c->policy, &e->grant, now);
		break;
	case CANDIDATE_LEASE_LOST:
		candidate_queue_deadlines(c, &e->grant);
		policy_lose_lease(c->policy, e->grant.kill_at, now);
		break;
	case CANDIDATE_LEASE_WANTED:
		policy_yield_lease(c->policy, candidate_find_cause(e), e->successor != NULL);
		break;
	}
}

/* The tiebreaker can serve without the daemon, so the loss of the daemon is no obstacle. */
static void pass_to_tiebreaker(struct candidate *c, const struct candidate_lease_event *e, mono_t now)
{
	struct tiebreaker *t = c->tiebreaker;

	switch (e->kind) {
	case CANDIDATE_LEASE_WAITING:
		if (e->is_daemon_stopping) /* it drains its leases too */
			break;
		note_waiting(c, e);
		tiebreaker_await_lease(t, mono_add_ms(now, e->left_ms), is_excluded(e), c->status.lacks_quorum);
		break;
	case CANDIDATE_LEASE_REFUSED: policy_set_obstacle(c->policy, e->reason); break;
	case CANDIDATE_LEASE_UNREADABLE: break;
	case CANDIDATE_LEASE_DISCONNECTED: /* the states of the peers grow stale */
		tiebreaker_set_view(t, &(struct policy_view){.is_paused = c->is_paused, .order = c->order}, NULL, now);
		break;
	case CANDIDATE_LEASE_HELD:
		tiebreaker_hold_lease(t, &e->grant);
		/* It sets these deadlines in the next turn, so only those of an earlier renewal can be confirmed. */
		if (mono_reached(c->deadlines.kill_at, e->grant.kill_at))
			(void)candidate_queue(c, CANDIDATE_CONFIRM_DEADLINES);
		break;
	case CANDIDATE_LEASE_LOST: tiebreaker_lose_lease(t, e->grant.kill_at, now); break;
	case CANDIDATE_LEASE_WANTED: tiebreaker_yield_lease(t, candidate_find_cause(e), e->successor != NULL); break;
	}
}

void candidate_pass_lease_event(struct candidate *c, const struct candidate_lease_event *e, mono_t now)
{
	if (c->tiebreaker)
		pass_to_tiebreaker(c, e, now);
	else
		pass_to_policy(c, e, now);
}

void candidate_handle_lease(struct candidate *c, const struct candidate_lease_event *e, mono_t now)
{
	assert(c->taken == c->queued);
	if (e->kind == CANDIDATE_LEASE_HELD)
		c->status.lacks_quorum = false;
	if (e->kind == CANDIDATE_LEASE_DISCONNECTED)
		exclusion_outdate_view(c->exclusion);
	if (!candidate_delay_handover(c, e, now))
		candidate_pass_lease_event(c, e, now);
}

void candidate_set_view(struct candidate *c, const struct candidate_view *v, mono_t now)
{
	const struct policy_peer *holder = peers_find_by_id(&v->policy, v->holder.id);
	const struct policy_peer *standby = peers_find_best_standby(&v->policy);

	exclusion_set_view(c->exclusion, &v->exclusion);
	if (c->tiebreaker)
		tiebreaker_set_view(c->tiebreaker, &v->policy, v->claims, now);
	else
		policy_set_view(c->policy, &v->policy, now);
	c->is_paused = v->policy.is_paused;
	c->has_standby = standby != NULL;
	c->can_ask_standby = standby && standby->can_confirm;
	c->has_other_last_holder = v->has_other_last_holder;
	c->order = v->policy.order;
	c->self = v->self;
	c->holder = v->holder;
	c->is_holder_running = holder && holder->state == REPORT_RUNNING;
	c->is_holder_working = c->is_holder_running || (holder && holder->state == REPORT_STARTING);
	c->is_holder_sound = c->is_holder_running && holder->is_sound;
	candidate_observe_hooks(c, &v->policy);
	candidate_observe_handover(c, v, now);
	candidate_update_environment(c); /* resources need it before the first turn */
}

/* ---- this node ---- */

void candidate_set_resource(
	struct candidate *c, size_t index, enum resource_state state, bool is_ready, const char *reason)
{
	policy_set_resource(c->policy, index, state, is_ready, reason);
}

void candidate_set_probing(struct candidate *c, size_t index, bool is_probing)
{
	policy_set_probing(c->policy, index, is_probing);
}

void candidate_note_restoration(struct candidate *c, mono_t now)
{
	/* What the hook has set up, such as a route, may have gone with an address. */
	if (!hook_note_restoration(&c->hook, now))
		candidate_queue(c, CANDIDATE_WARN)->text =
			"the --on-change command is not repeated, because an address is lost in each run";
}

void candidate_finish_check(struct candidate *c, size_t index, bool tests_address, const char *error)
{
	/* On a standby, a check of the virtual IP tests the holder. If that counted, no standby could take over. */
	bool tests_holder =
		tests_address && c->checks[index].kind == POLICY_EVERYWHERE && c->checks[index].began_on_standby;

	policy_finish_check(c->policy, index, !error || tests_holder, error ? error : "");
}

void candidate_finish_rank(struct candidate *c, int64_t rank, const char *error, mono_t now)
{
	policy_finish_rank(c->policy, rank, error, now);
}

void candidate_note_top_rank(struct candidate *c)
{
	policy_note_top_rank(c->policy);
}

void candidate_finish_hook(struct candidate *c, const char *error, mono_t now)
{
	candidate_judge_run(c, error == NULL);
	hook_finish(&c->hook, error, now);
}

void candidate_set_notice(struct candidate *c, const char *notice)
{
	policy_set_notice(c->policy, notice);
}

/* ---- the clients' network ---- */

struct tiebreaker *candidate_get_tiebreaker(struct candidate *c)
{
	return c->tiebreaker;
}

struct exclusion *candidate_get_exclusion(struct candidate *c)
{
	return c->exclusion;
}

void candidate_step_exclusion(struct candidate *c, mono_t now, exclusion_probe_fn *probe, void *arg)
{
	c->has_policy_news |= exclusion_step(c->exclusion, now, probe, arg);
}
