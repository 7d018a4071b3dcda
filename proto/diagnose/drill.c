/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/drill.h"

#include <stdlib.h>

#include "proto/base/mem.h"
#include "proto/service/policy/policy.h"

#define RETURNS_MAX 2 /* a failed start on the first holder is repeated once */

static const char interrupted[] = "the drill was interrupted";
static const char failed_return[] = "the return of the service failed";

const char *drill_result_name(enum drill_result result)
{
	static const char *const names[] = {[DRILL_PLANNED] = "planned",
		[DRILL_PASSED] = "passed",
		[DRILL_FAILED] = "failed",
		[DRILL_UNTESTED] = "untested",
		[DRILL_SKIPPED] = "skipped"};

	return names[result];
}

size_t drill_count(const struct drill *d, enum drill_result result)
{
	size_t count = 0;

	for (const struct drill_step *step = d->steps; step < d->home; step++)
		count += step->result == result;
	return count;
}

bool drill_has_passed(const struct drill *d)
{
	if (d->end_reason)
		return false;
	if (d->home->result != DRILL_PASSED)
		return false;
	return d->steps + drill_count(d, DRILL_PASSED) + drill_count(d, DRILL_SKIPPED) == d->home;
}

/* `problem` and `detail` may be NULL. */
static void set_result(struct drill_step *step, enum drill_result result, const char *problem, const char *detail)
{
	struct buf text = BUF_INIT;

	free(step->reason);
	(void)buf_printf(&text, "%s%s%s", problem ? problem : "", detail ? ": " : "", detail ? detail : "");
	step->reason = problem ? xstrdup(buf_cstr(&text)) : NULL;
	step->result = result;
	buf_deinit(&text);
}

static const struct view_candidate *find_candidate(const struct view_service *s, const struct drill_step *step)
{
	view_each_candidate (s, c)
		if (view_is_same(c->peer_id, step->peer_id))
			return c;
	return NULL;
}

/* Why the service must not move to `c` now; NULL if it may. */
static const char *find_unreadiness(const struct view_candidate *c)
{
	if (!c)
		return "it is no longer a candidate";
	if (!c->is_online)
		return "it is offline";
	if (c->is_drained)
		return "it is drained";
	if (c->state != REPORT_STANDBY)
		return c->reason ? c->reason : "it is not a standby";
	if (report_read_hook(c->details, c->state) != REPORT_HOOK_CURRENT) /* a move could lose data */
		return "its --on-change command has not succeeded";
	return NULL;
}

/* ---- the plan ---- */

static const char *find_order(const struct view_service *s)
{
	if (s->is_stopped)
		return "the service is stopped";
	return s->is_paused ? "the service is paused" : NULL;
}

const char *drill_find_obstacle(const struct view_service *s)
{
	if (find_order(s))
		return find_order(s);
	if (s->is_without_quorum)
		return "it is running without quorum";
	if (s->state != REGISTRY_STATE_RUNNING || s->level == REGISTRY_LEVEL_CRITICAL || !s->holder)
		return s->reason ? s->reason : "it is not running";
	if (s->holder->is_drained)
		return "its holder is drained, so it could not move back";
	if (s->holder->restart_error)
		return "its holder would not run it after a restart, so it might not move back";
	view_each_candidate (s, c)
		if (!c->is_holder && !c->is_never_promoted)
			return NULL;
	return "it has no standby";
}

static struct drill_step make_step(const struct view_candidate *c)
{
	return (struct drill_step){
		.peer_id = xstrdup(c->peer_id), .name = xstrdup(view_name_candidate(c)), .downtime_ms = -1};
}

/* A backoff and a running hook end by themselves, so the step waits for them. */
static void plan_step(struct drill_step *step, const struct view_candidate *c)
{
	*step = make_step(c);
	step->earlier_failure = xstrdup(c->failed_start_at ? c->failed_start_at : "");
	if (c->is_never_promoted)
		set_result(step, DRILL_SKIPPED, "it has --no-promote", NULL);
	else if (c->is_drained || (c->state != REPORT_STANDBY && c->state != REPORT_BACKOFF))
		set_result(step, DRILL_UNTESTED, "not ready", find_unreadiness(c));
	else if (report_read_hook(c->details, c->state) == REPORT_HOOK_FAILED)
		set_result(step, DRILL_UNTESTED, "not ready", find_unreadiness(c));
	else if (c->lacks)
		set_result(step, DRILL_UNTESTED, "its definition lacks resources", c->lacks);
}

static struct drill_step *find_next_step(const struct drill *d)
{
	struct drill_step *step = d->steps;

	while (step < d->home && step->result != DRILL_PLANNED)
		step++;
	return step;
}

void drill_init(struct drill *d, const struct view_service *s, int64_t limit_ms)
{
	*d = (struct drill){.limit_ms = limit_ms, .phase_since = MONO_NEVER, .token_before = s->token};
	d->home = d->steps = xcalloc(s->candidate_count, sizeof(*d->steps));
	view_each_candidate (s, c) {
		if (c != s->holder)
			plan_step(d->home++, c);
		d->suspends_failback |= c->priority > s->holder->priority;
	}
	*d->home = make_step(s->holder);
	d->step = find_next_step(d);
}

void drill_deinit(struct drill *d)
{
	for (struct drill_step *step = d->steps; step && step <= d->home; step++) {
		free(step->peer_id);
		free(step->name);
		free(step->reason);
		free(step->earlier_failure);
	}
	free(d->steps);
}

/* ---- transitions ---- */

static void enter_phase(struct drill *d, enum drill_phase phase, mono_t now)
{
	d->phase = phase;
	d->phase_since = now;
}

static void begin_step(struct drill *d, struct drill_step *step, mono_t now)
{
	d->step = step;
	enter_phase(d, DRILL_PREPARING, now);
}

static void cancel_standbys(struct drill *d, const char *reason)
{
	for (struct drill_step *step = d->steps; step < d->home; step++)
		if (step->result == DRILL_PLANNED)
			set_result(step, DRILL_UNTESTED, reason, NULL);
}

static void end_drill(struct drill *d, enum drill_result result, const char *problem, const char *detail)
{
	if (d->home->result != DRILL_FAILED)
		set_result(d->home, result, problem, detail);
	cancel_standbys(d, failed_return);
	d->phase = DRILL_ENDED;
}

void drill_interrupt(struct drill *d)
{
	d->end_reason = interrupted;
	cancel_standbys(d, interrupted);
}

void drill_abandon(struct drill *d, const char *reason)
{
	d->end_reason = reason;
	cancel_standbys(d, reason);
	end_drill(d, DRILL_UNTESTED, reason, NULL);
}

/* The service has not started on the server of the step, or does not work there. A failed return stays failed, even
 * if its second attempt succeeds. */
static void fail_step(struct drill *d, const char *problem, const char *detail, mono_t now)
{
	if (d->step->result != DRILL_FAILED)
		set_result(d->step, DRILL_FAILED, problem, detail);
	if (d->step == d->home)
		d->failed_returns++;
	else
		d->failed = d->step;
	begin_step(d, d->home, now);
}

void drill_fail_move(struct drill *d, const char *message, mono_t now)
{
	if (d->phase == DRILL_MOVING)
		fail_step(d, message, NULL, now);
}

/* ---- the phases ---- */

static bool is_overdue(const struct drill *d, mono_t now)
{
	return mono_since_ms(now, d->phase_since) >= d->limit_ms + (d->phase == DRILL_CHECKING ? d->check_ms : 0);
}

static bool runs_on(const struct view_service *s, const struct drill_step *step)
{
	return s->state == REGISTRY_STATE_RUNNING && view_is_same(s->holder_id, step->peer_id);
}

static void begin_check(struct drill *d, const struct view_service *s, mono_t now)
{
	d->token = s->token;
	enter_phase(d, DRILL_CHECKING, now);
}

/* A start on a standby that has failed or was cancelled may hang until its timeout, so it is not awaited. */
static bool is_start_abandoned(const struct drill *d, const struct view_service *s)
{
	if (!s->holder || s->holder->state != REPORT_STARTING)
		return false;
	return d->failed && view_is_same(s->holder_id, d->failed->peer_id);
}

/* A standby's hook may fail only because the holder does not work. If it sets no role, no data depends on it. */
static const char *find_step_obstacle(const struct drill *d, const struct view_service *s)
{
	const struct view_candidate *c = find_candidate(s, d->step);

	if (d->answer == WORKING_NO && c && c->state == REPORT_STANDBY && !view_find_detail(c, REPORT_ROLE_KEY))
		return NULL;
	return find_unreadiness(c);
}

/* The best standby that is ready: one that has passed, or else one that is still to be tested. May return NULL. */
static struct drill_step *find_refuge(const struct drill *d, const struct view_service *s)
{
	struct drill_step *best = NULL;

	for (struct drill_step *step = d->steps; step < d->home; step++) {
		if (find_unreadiness(find_candidate(s, step)))
			continue;
		if (step->result == DRILL_PASSED)
			return step;
		if (step->result == DRILL_PLANNED && !best)
			best = step;
	}
	return best;
}

/* Returns false if the return can go on. Each call that begins a step uses up a server, so the drill ends. */
static bool divert_return(struct drill *d, const struct view_service *s, mono_t now)
{
	const bool is_given_up = d->failed_returns >= RETURNS_MAX;
	struct drill_step *refuge = d->answer == WORKING_NO ? find_refuge(d, s) : NULL;

	if (refuge && (is_given_up || find_step_obstacle(d, s)) && (is_given_up || !runs_on(s, d->home))) {
		for (struct drill_step *step = d->steps; step < d->home; step++)
			if (runs_on(s, step) && step->result != DRILL_FAILED)
				set_result(step, DRILL_FAILED, "it stopped working there", NULL);
		begin_step(d, refuge, now);
		return true;
	}
	if (is_given_up && (d->answer != WORKING_NOT_YET || is_overdue(d, now)))
		end_drill(d, DRILL_FAILED, NULL, NULL);
	return is_given_up;
}

static bool prepare_step(struct drill *d, const struct view_service *s, bool is_settled, mono_t now)
{
	const char *problem = find_step_obstacle(d, s);

	if (d->step == d->home && divert_return(d, s, now))
		return false;
	/* Only a port that has answered on one holder is expected to answer on the next. */
	if (!problem && !d->target && s->probe == REGISTRY_REACH_PENDING)
		problem = "it has not probed the holder";
	if (d->step->result == DRILL_UNTESTED) {
		begin_step(d, find_next_step(d), now);
	} else if (is_settled && runs_on(s, d->step)) {
		begin_check(d, s, now);
	} else if (!problem && (is_settled || is_start_abandoned(d, s))) {
		d->target = d->step;
		d->token_before = s->token;
		d->moved_at = d->failed ? d->moved_at : now;
		enter_phase(d, DRILL_MOVING, now);
		return true;
	} else if (is_overdue(d, now) && d->step == d->home) {
		end_drill(d, DRILL_FAILED, "timed out waiting until it is ready", problem ? problem : s->reason);
	} else if (is_overdue(d, now)) {
		set_result(d->step, DRILL_UNTESTED, "not ready", problem ? problem : s->reason);
	}
	return false;
}

/* Normally the daemon's answer reports a failure first, but the connection may have been lost. */
static void await_move(struct drill *d, const struct view_service *s, mono_t now)
{
	bool has_left = s->token > d->token_before;

	if (has_left && runs_on(s, d->step)) {
		begin_check(d, s, now);
	} else if (has_left && d->step->result == DRILL_UNTESTED) {
		d->failed = d->step;
		begin_step(d, d->home, now);
	} else if (has_left && s->state == REGISTRY_STATE_RUNNING) {
		const struct view_candidate *c = find_candidate(s, d->step);

		fail_step(d, "it did not start there", c ? c->reason : NULL, now);
	} else if (is_overdue(d, now)) {
		fail_step(d, "timed out waiting for the start", s->reason, now);
	}
}

/* What a check still waits for; NULL if nothing. */
static const char *find_open_check(const struct drill *d, const struct view_service *s)
{
	if (d->answer != WORKING_YES)
		return d->working.problem;
	if (s->level == REGISTRY_LEVEL_CRITICAL) /* PostgreSQL blocks commits until a standby has attached */
		return s->reason ? s->reason : "its state is critical";
	return NULL;
}

/* A stop can leave something behind that prevents the next start. Returns false while a server may still recover. */
static bool check_standbys(struct drill *d, const struct view_service *s, mono_t now)
{
	for (struct drill_step *step = d->steps; step < d->home; step++) {
		const char *problem = find_unreadiness(find_candidate(s, step));

		if (step->result != DRILL_PASSED || !problem)
			continue;
		if (!is_overdue(d, now))
			return false;
		set_result(step, DRILL_FAILED, "it ran the service, but is not ready again", problem);
	}
	return true;
}

static void pass_step(struct drill *d, const struct view_service *s, mono_t now)
{
	if (d->home->result == DRILL_FAILED)
		cancel_standbys(d, failed_return);
	if (d->step != d->home)
		set_result(d->step, DRILL_PASSED, NULL, NULL);
	if (d->step != d->home || find_next_step(d) != d->home)
		begin_step(d, find_next_step(d), now);
	else if (d->end_reason || check_standbys(d, s, now))
		end_drill(d, DRILL_PASSED, NULL, NULL);
}

/* The service runs, but does not work. Another move to the first holder would not change that. */
static void fail_check(struct drill *d, const char *problem, const char *detail, mono_t now)
{
	if (d->step == d->home)
		d->failed_returns = RETURNS_MAX;
	fail_step(d, problem, detail, now);
}

/* A daemon that has just restarted sees the holder as offline. If it really is, its lease ends. */
static bool is_view_unsure(const struct drill *d, const struct view_service *s, const struct view_candidate *c)
{
	return s->is_catching_up || (c && !c->is_online && s->token == d->token);
}

static void check_step(struct drill *d, const struct view_service *s, mono_t now)
{
	const struct view_candidate *c = find_candidate(s, d->step);

	if (d->step->result == DRILL_UNTESTED) {
		begin_step(d, d->home, now);
		return;
	}
	if (is_view_unsure(d, s, c) && !is_overdue(d, now))
		return;
	if (!c || !runs_on(s, d->step) || s->token != d->token) {
		fail_step(d, "it did not keep running", c ? c->reason : NULL, now);
		return;
	}
	/* A command counts as running as soon as it has been executed, and may need a moment to listen. */
	if (mono_since_ms(now, d->phase_since) < POLICY_STABLE_MS)
		return;
	d->step->was_reached = s->probe == REGISTRY_REACH_REACHED;
	if (d->answer == WORKING_NO)
		fail_check(d, d->working.problem, NULL, now);
	else if (!find_open_check(d, s))
		pass_step(d, s, now);
	else if (is_overdue(d, now))
		fail_check(d, "timed out", find_open_check(d, s), now);
}

/* One move since the last request is the drill's own. */
static bool was_moved_by_others(const struct drill *d, const struct view_service *s, const struct view_failovers *h)
{
	size_t count = 0;

	if (!d->target)
		return s->token != d->token_before;
	for (const struct view_failover *f = h->at; f < h->at + h->count; f++)
		count += f->token > d->token_before && f->cause == REPORT_CAUSE_MOVED;
	return count > 1;
}

/* The answer to a move may only say that another server has taken the service. */
static void explain_failure(struct drill_step *step, const struct view_candidate *c)
{
	if (step->result != DRILL_FAILED)
		return;
	if (c && c->failed_start_at && !view_is_same(c->failed_start_at, step->earlier_failure))
		set_result(step, DRILL_FAILED, "the start failed", c->failed_start_reason);
}

static void note_downtime(struct drill *d, const struct view_service *s, const struct view_failovers *h, mono_t now)
{
	if (d->failed && !runs_on(s, d->failed)) {
		d->failed->downtime_ms = s->token > d->token_before ? mono_since_ms(now, d->moved_at) : -1;
		explain_failure(d->failed, find_candidate(s, d->failed));
		d->failed = NULL;
	}
	if (d->phase != DRILL_CHECKING || h->count == 0)
		return;
	if (h->at[0].token == d->token && d->step == d->target)
		d->step->downtime_ms = h->at[0].gap_ms;
}

static void judge_holder(struct drill *d, const struct view_service *s, mono_t now)
{
	const struct working_facts facts =
		working_make_facts(s->token, s->probe, s->holder ? s->holder->details : NULL);

	d->check_ms = POLICY_STABLE_MS + facts.listen_ms;
	d->answer = WORKING_NOT_YET;
	if (s->state == REGISTRY_STATE_RUNNING)
		d->answer = working_judge(&d->working, &facts, mono_since_ms(now, MONO_ZERO));
}

bool drill_next(struct drill *d, const struct view_service *s, const struct view_failovers *history, mono_t now)
{
	bool is_settled = s->state == REGISTRY_STATE_RUNNING && history->is_current;

	d->phase_since = mono_min(d->phase_since, now);
	judge_holder(d, s, now);
	if (find_order(s)) {
		drill_abandon(d, find_order(s));
	} else if (was_moved_by_others(d, s, history)) {
		static const char reason[] = "the service was moved by another command";

		if (d->failed) /* that move is why the service has left */
			set_result(d->failed, DRILL_UNTESTED, reason, NULL);
		drill_abandon(d, d->target ? reason : "the service has moved since the plan was made");
	} else if (is_settled) {
		note_downtime(d, s, history, now);
	}
	switch (d->phase) {
	case DRILL_PREPARING: return prepare_step(d, s, is_settled, now);
	case DRILL_MOVING: await_move(d, s, now); break;
	case DRILL_CHECKING: check_step(d, s, now); break;
	case DRILL_ENDED: break;
	}
	return false;
}
