/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/registry/move.h"

#include <string.h>

static const struct move_outcome pending = {.is_pending = true, .detail = ""}, done = {.detail = ""};

static struct move_outcome fail(const struct peer_id *peer, const char *problem, const char *detail)
{
	return (struct move_outcome){.peer = peer ? *peer : PEER_ID_NONE, .problem = problem, .detail = detail};
}

struct move move_begin(const struct registry_view *v, const struct peer_id *target)
{
	struct move m = {.from = v->holder, .target = *target, .token = v->token};

	memcpy(m.name, v->name, sizeof(m.name));
	return m;
}

static bool has_given_up(const struct registry_candidate *c)
{
	/* The reported state, because the corrected one lags while the news of the lease is on its way. */
	enum report_state state = c->report->state;

	return !c->is_online || state == REPORT_NOT_READY || state == REPORT_BACKOFF || state == REPORT_STOPPED ||
	       state == REPORT_FAILING || state == REPORT_STUCK;
}

/* The holder has waited for its successor, and still runs the service (candidate/handover.c). */
static bool is_refused(struct move *m, const struct registry_candidate *from)
{
	if (from->report->token != m->token || from->report->state != REPORT_RUNNING)
		return false;
	if (!json_object_get(from->report->details, REPORT_LEAVING_KEY))
		return m->was_leaving;
	m->was_leaving = true;
	return false;
}

/* A ready copy can fall back to this at any moment, for example when a new primary has begun to commit alone. */
static bool is_catching_up(const struct registry_view *v, const struct registry_candidate *c)
{
	struct pg_status copy;

	return c->is_online && c->report->state == REPORT_NOT_READY && registry_read_copy(v, c, &copy) &&
	       copy.is_joining;
}

static bool stays_for_now(const struct move *m, const struct registry *r, mono_t now)
{
	struct registry_candidate from;

	if (!registry_find_candidate(r, m->name, &m->from, now, &from))
		return false;
	if (from.report->token != m->token || from.report->state != REPORT_RUNNING)
		return false;
	return !json_object_get(from.report->details, REPORT_LEAVING_KEY);
}

struct move_outcome move_check_holder(
	struct working *w, const struct registry *r, const struct registry_view *v, mono_t now)
{
	const struct working_facts facts = working_read_facts(r, v, now);
	const enum working_answer answer = working_judge(w, &facts, mono_since_ms(now, MONO_ZERO));

	if (answer == WORKING_NO)
		return fail(&v->holder, w->problem, "");
	return answer == WORKING_NOT_YET ? pending : done;
}

struct move_outcome move_check(struct move *m, const struct registry *r, mono_t now)
{
	struct registry_candidate c;
	struct registry_view v;
	const struct peer_id *next = &m->target;

	if (!registry_get(r, m->name, now, &v))
		return fail(NULL, "it has been removed", "");
	if (v.is_stopped)
		return fail(NULL, "it is stopped", "");
	if (v.token > m->token && v.is_unproven && !peer_id_eq(&v.holder, &m->from))
		return pending;
	if (v.token > m->token && peer_id_is_none(next) && !peer_id_eq(&v.holder, &m->from))
		next = &v.holder;
	if (v.token > m->token && v.state == REGISTRY_STATE_RUNNING && peer_id_eq(next, &v.holder))
		return move_check_holder(&m->working, r, &v, now);
	if (registry_find_candidate(r, m->name, next, now, &c) && has_given_up(&c)) {
		if (!is_catching_up(&v, &c))
			return fail(next, "could not start it", c.reason);
		if (stays_for_now(m, r, now))
			return (struct move_outcome){
				.peer = *next, .problem = "is not ready yet", .detail = c.reason, .is_early = true};
	}
	if (v.token > m->token && v.state == REGISTRY_STATE_RUNNING)
		return fail(&v.holder, peer_id_eq(&v.holder, &m->from) ? "has taken it again" : "has taken it instead",
			"");
	if (registry_find_candidate(r, m->name, &m->from, now, &c) && c.state == REPORT_STUCK)
		return fail(&m->from, "cannot stop it", c.reason);
	if (registry_find_candidate(r, m->name, &m->from, now, &c) && is_refused(m, &c))
		return fail(&m->from, "keeps it", "the standby has not confirmed that it is ready");
	if (v.is_paused && v.token == m->token && v.state == REGISTRY_STATE_RUNNING)
		return fail(NULL, "it is paused", "");
	return pending;
}

static bool awaits_standby(const struct registry *r, const char *name, mono_t now)
{
	struct registry_candidate c;
	bool has_standby = false;

	for (size_t i = 0; registry_candidate_at(r, name, i, now, &c); i++) {
		if (c.is_self)
			continue;
		if (!c.is_online)
			continue;
		if (c.report->token) /* as reported, because only the candidate knows that it has every vote */
			return false;
		if (json_object_get(c.report->details, REPORT_TIEBREAKER_KEY))
			has_standby |= c.state == REPORT_STANDBY;
	}
	return has_standby;
}

bool move_awaits_vote(const struct registry *r, mono_t now)
{
	for (const char *name = registry_after(r, ""); name; name = registry_after(r, name))
		if (awaits_standby(r, name, now))
			return true;
	return false;
}
