/* SPDX-License-Identifier: Apache-2.0 */
/* The policy is level-triggered. Each call of policy_next() moves the phase as far as the facts allow, and then takes
 * one step towards the state that the phase asks for (group.h). */
#include "proto/service/policy.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/service/group.h"

enum phase { PHASE_WAITING, PHASE_ELECTING, PHASE_STARTING, PHASE_RUNNING, PHASE_FAILING, PHASE_STOPPING };

struct policy {
	struct policy_opts o;
	struct policy_status status;
	mono_t now, deadline;

	struct group group;
	struct policy_view view;
	bool has_view, is_shutting_down;
	bool is_view_current; /* it arrived after the grant */
	mono_t vacant_since;  /* no candidate has had the lease since then; MONO_NEVER: one has it */
	char obstacle[POLICY_TEXT_SIZE], notice[POLICY_TEXT_SIZE];

	enum phase phase;
	mono_t phase_since;
	struct policy_grant grant;
	bool has_alerted;
	char successor[POLICY_ID_SIZE];
	char stop_reason[POLICY_TEXT_SIZE];

	struct fault fault; /* the last one */
	bool failed_in_pause;
	int64_t backoff_ms;
	mono_t failed_at, backoff_until;
	mono_t keep_until; /* no handover before then, because the standbys did not take the last one */

	uint64_t ranking_token; /* the election for which the rank command last started */
	mono_t unranked_until;  /* the rank command failed, and the node is not ready until then */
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
	p->vacant_since = MONO_NEVER;
	return p;
}

void policy_free(struct policy *p)
{
	free(p);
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
	p->phase = phase;
	p->phase_since = p->now;
	p->group.needs_ready_checks = phase == PHASE_WAITING || phase == PHASE_ELECTING;
}

/* ---- readiness ---- */

/* May this node run the service at all? Otherwise `ret_reason` says why not. */
static bool is_eligible(struct policy *p, char ret_reason[POLICY_TEXT_SIZE])
{
	if (!group_can_start(&p->group, ret_reason))
		return false;
	if (!is_due(p, p->unranked_until))
		(void)snprintf(ret_reason, POLICY_TEXT_SIZE, "the rank command failed: %.220s", p->rank_error);
	else if (!p->has_view || !group_has_verdicts(&p->group))
		set_text(ret_reason, "readiness is not known yet");
	else
		return true;
	return false;
}

/* The state of an eligible node without the lease. */
static enum report_state assess_standby(struct policy *p, char ret_reason[POLICY_TEXT_SIZE])
{
	struct fault f;

	if (group_find_fault(&p->group, &f)) {
		set_text(ret_reason, f.text);
		return REPORT_NOT_READY;
	}
	if (!is_due(p, p->backoff_until)) {
		set_text(ret_reason, p->fault.text);
		return REPORT_BACKOFF;
	}
	set_text(ret_reason, "");
	return REPORT_STANDBY;
}

static bool is_peer_before(const struct policy_peer *a, const struct policy_peer *b)
{
	return !b ||
	       (a->priority != b->priority ? a->priority > b->priority : mono_before(a->ready_since, b->ready_since));
}

static const struct policy_peer *find_best_standby(const struct policy *p)
{
	const struct policy_peer *best = NULL;

	for (const struct policy_peer *c = p->view.peers; c < p->view.peers + p->view.count; c++)
		if (c->state == REPORT_STANDBY && is_peer_before(c, best))
			best = c;
	return best;
}

/* A standby can look ready and still fail to get the lease: it may be frozen, or reach too few voters. */
static bool is_takeover_overdue(struct policy *p)
{
	return is_due(p, mono_add_ms(p->vacant_since, p->o.term_ms + POLICY_OVERDUE_MS));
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
	const struct policy_peer *standby = find_best_standby(p);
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
		p->keep_until = mono_add_ms(p->now, p->backoff_ms ? p->backoff_ms : POLICY_BACKOFF_MS);
	}
	if (p->o.rank_timeout_ms)
		enter_phase(p, PHASE_ELECTING);
	else
		begin_start(p);
}

static void advance_election(struct policy *p)
{
	struct policy_peer self = {.rank = p->status.rank, .priority = p->o.priority};
	const struct policy_peer *best = &self;
	char reason[POLICY_TEXT_SIZE];
	bool is_complete = p->is_view_current;

	if (!is_eligible(p, reason)) {
		begin_stop(p, REPORT_CAUSE_CHECK_FAILED, find_best_standby(p), reason);
		return;
	}
	if (p->status.rank_token != p->grant.token)
		return;
	for (const struct policy_peer *c = p->view.peers; c < p->view.peers + p->view.count; c++) {
		if (c->state != REPORT_STANDBY)
			continue;
		if (c->rank_token != p->grant.token)
			is_complete = false;
		else if (c->rank != best->rank ? c->rank > best->rank : is_peer_before(c, best))
			best = c;
	}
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
	p->failed_in_pause = p->view.is_paused;
	if (p->failed_in_pause)
		return;
	if (!p->backoff_ms || mono_since_ms(p->now, p->failed_at) > p->backoff_ms + POLICY_BACKOFF_MS_MAX)
		p->backoff_ms = POLICY_BACKOFF_MS;
	else
		p->backoff_ms = 2 * p->backoff_ms < POLICY_BACKOFF_MS_MAX ? 2 * p->backoff_ms : POLICY_BACKOFF_MS_MAX;
	p->failed_at = p->now;
	p->backoff_until = mono_add_ms(p->now, p->backoff_ms);
}

static void begin_running(struct policy *p)
{
	enter_phase(p, PHASE_RUNNING);
	p->backoff_until = MONO_ZERO;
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
	const struct policy_peer *best = NULL;
	struct fault f;

	if (group_find_fault(&p->group, &f)) {
		begin_failing(p, &f);
		return;
	}
	if (!p->o.failback_ms || p->grant.is_pinned || p->view.is_paused)
		return;
	/* Also counted from this node's start, or a better candidate that loses every election would cause a loop. */
	for (const struct policy_peer *c = p->view.peers; c < p->view.peers + p->view.count; c++)
		if (c->state == REPORT_STANDBY && c->priority > p->o.priority && is_peer_before(c, best) &&
			is_due(p, mono_add_ms(mono_max(c->ready_since, p->phase_since), p->o.failback_ms)))
			best = c;
	if (best)
		begin_stop(p, REPORT_CAUSE_FAILBACK, best, "a candidate with a higher priority is ready");
}

static void advance_failing(struct policy *p)
{
	const struct policy_peer *standby = find_best_standby(p);
	struct fault f;

	if (group_find_fault(&p->group, &f)) {
		if (f.must_stop || group_has_started(&p->group))
			p->fault = f;
	} else if (group_is_up(&p->group)) {
		begin_running(p);
		return;
	}
	/* Even during a pause, nothing may run without its fence. */
	if (p->fault.must_stop && (!p->view.is_paused || p->o.resources[p->fault.restart_from].kind == POLICY_FENCE))
		group_stop_from(&p->group, p->fault.restart_from);
	if (p->view.is_paused)
		return;
	/* What an operator stopped during maintenance is no reason to move. It is started again in place. */
	if (p->failed_in_pause && p->fault.restart_from == GROUP_NO_RESTART) {
		f = p->fault;
		begin_failing(p, &f);
	}
	if (!p->failed_in_pause && ((standby && is_due(p, p->keep_until)) || group_is_stuck(&p->group, NULL))) {
		p->backoff_until = mono_add_ms(p->now, p->backoff_ms);
		begin_stop(p, p->fault.cause, standby, p->fault.text);
	} else if (p->fault.restart_from != GROUP_NO_RESTART && (p->failed_in_pause || is_due(p, p->backoff_until))) {
		group_stop_from(&p->group, p->fault.restart_from);
		if (group_is_stopped_from(&p->group, p->group.target))
			begin_start(p);
		else if (group_is_stuck(&p->group, NULL))
			begin_stop(p, p->fault.cause, standby, p->fault.text);
	}
}

static void advance_phase(struct policy *p)
{
	enum phase before;

	if (has_work(p) && is_due(p, p->grant.stop_at))
		begin_stop(p, REPORT_CAUSE_LEASE_LOST, NULL, "the lease was lost");
	if (has_work(p) && p->is_shutting_down)
		begin_stop(p, REPORT_CAUSE_STOPPED, NULL, "the supervisor was asked to stop");
	do {
		before = p->phase;
		switch (p->phase) {
		case PHASE_ELECTING: advance_election(p); break;
		case PHASE_STARTING: advance_start(p); break;
		case PHASE_RUNNING: advance_running(p); break;
		case PHASE_FAILING: advance_failing(p); break;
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

static bool step_rank(struct policy *p, struct policy_decision *ret)
{
	uint64_t token = p->phase == PHASE_ELECTING ? p->grant.token : 0;

	if (p->o.rank_timeout_ms &&
		(p->status.state == REPORT_STANDBY || (p->o.needs_all_ranks && p->status.state == REPORT_BACKOFF)))
		for (const struct policy_peer *c = p->view.peers; c < p->view.peers + p->view.count; c++)
			if ((c->state == REPORT_ELECTING || (p->o.needs_all_ranks && c->state == REPORT_STARTING)) &&
				c->token > token)
				token = c->token;
	if (!token || token == p->ranking_token)
		return false;
	p->ranking_token = token;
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
		s->competes = s->state == REPORT_STANDBY || !find_best_standby(p) || is_takeover_overdue(p);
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
	case PHASE_STOPPING:
		s->state = REPORT_STOPPING;
		set_text(s->reason, p->stop_reason);
		break;
	}
	if (group_is_stuck(&p->group, s->reason) && p->phase != PHASE_WAITING)
		s->state = REPORT_STUCK;
}

/* A stop can take long, and the successor may have changed meanwhile. */
static const char *confirm_successor(struct policy *p)
{
	const struct policy_peer *best = find_best_standby(p);

	if (!p->successor[0])
		return NULL;
	for (const struct policy_peer *c = p->view.peers; c < p->view.peers + p->view.count; c++)
		if (c->state == REPORT_STANDBY && strcmp(c->id, p->successor) == 0)
			return c->id;
	return best ? best->id : NULL;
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
	enter_phase(p, PHASE_WAITING);
	p->has_alerted = false;
	p->vacant_since = p->now;
	update_status(p);
	*ret = (struct policy_decision){.kind = POLICY_RELEASE, .successor = confirm_successor(p)};
	return true;
}

bool policy_next(struct policy *p, mono_t now, struct policy_decision *ret)
{
	size_t target;

	p->now = now;
	p->deadline = MONO_NEVER;
	do {
		target = p->group.target;
		group_forget_stopped(&p->group);
		advance_phase(p);
	} while (p->group.target != target);
	update_status(p);
	if (group_step_checks(&p->group, p->view.is_paused, p->is_shutting_down, now, ret))
		return true;
	p->deadline = mono_min(p->deadline, p->group.next_check_at);
	return group_stop_next(&p->group, is_time_running_out(p), ret) ||
	       (p->phase == PHASE_STARTING && group_start_next(&p->group, ret)) || step_lease(p, ret) ||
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
	if (error) {
		set_text(p->rank_error, error);
		p->unranked_until = mono_add_ms(now, POLICY_BACKOFF_MS);
		p->ranking_token = 0;
	} else {
		p->status.rank = rank;
		p->status.rank_token = p->ranking_token;
	}
}

void policy_set_view(struct policy *p, const struct policy_view *v, mono_t now)
{
	bool is_held = false;

	p->view.is_paused = v->is_paused;
	p->view.count = v->count;
	memcpy(p->view.peers, v->peers, v->count * sizeof(v->peers[0]));
	p->has_view = p->is_view_current = true;
	for (const struct policy_peer *c = v->peers; c < v->peers + v->count; c++) {
		is_held |= c->is_holder;
		if (c->state == REPORT_STARTING || c->state == REPORT_RUNNING)
			p->lost_elections = 0;
	}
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
	} else if (g->token != p->grant.token) {
		policy_lose_lease(p, now, now); /* another node may have held it in between */
	} else {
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

void policy_yield_lease(struct policy *p, enum report_cause cause)
{
	if (has_work(p))
		begin_stop(p, cause, NULL,
			cause == REPORT_CAUSE_DRAINED ? "this node is being drained or shut down"
						      : "an operator moves the service");
	p->successor[0] = '\0';
}

void policy_shut_down(struct policy *p)
{
	p->is_shutting_down = true;
}
