/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/lease/problems.h"

#include "proto/base/enum.h"
#include "proto/lease/internal.h"

#define RECHECK_MS 500 /* while there is a problem; a candidate's place in the queue expires without an event */
#define LINGER_MS  1000 /* a candidate leaves the queue for a moment after each failed attempt */
#define REASON_MS  4000 /* a new candidate gets this long to learn why it waits, and to tell the voters */

/* ---- texts ---- */

static const struct enum_label outages[] = {LEASE_OUTAGES(ENUM_LABEL)};

const char *lease_outage_name(enum lease_outage outage)
{
	return ENUM_GET(outages, outage).name;
}

const char *lease_outage_text(enum lease_outage outage)
{
	return ENUM_GET(outages, outage).text;
}

const char *lease_problems_fix(const struct lease_problems *p, const struct leases *l)
{
	bool needs_reset = p->outage == LEASE_OUTAGE_NO_QUORUM || p->outage == LEASE_OUTAGE_BLOCKED ||
			   p->outage == LEASE_OUTAGE_RECOVERING;

	if (needs_reset && voters_may_be_reset(l))
		return "wait: the forced change is resetting the voters";
	if (p->outage == LEASE_OUTAGE_RECOVERING && voters_are_suspended(l)) /* a reset could cause a split brain */
		return "let this restored node confirm its membership; for details: p2posctl explain";
	if (p->outage == LEASE_OUTAGE_RECOVERING && voters_are_unknown_to_all(l))
		return "shut down the removed servers, which may still be the voters; then reset the voters from this "
		       "node: p2posctl member re-sign --force --admin-key @admin.key";
	/* The change may have been forced on another node, whose reset takes a few seconds. */
	if (p->outage == LEASE_OUTAGE_BLOCKED && mono_since_ms(p->updated_at, p->found_at) < LEASE_OUTAGE_AFTER_MS)
		return NULL;
	switch (p->outage) {
	case LEASE_OUTAGE_DUPLICATE: return "stop the other machine that uses this node's key";
	case LEASE_OUTAGE_NO_QUORUM:
		return "bring the offline voters back; only if they are shut down for good, remove them all at once: "
		       "p2posctl member remove ID --force --admin-key @admin.key";
	case LEASE_OUTAGE_BLOCKED:
	case LEASE_OUTAGE_RECOVERING: /* a reset starts only on a node that is in one of these two phases */
		return "bring the offline voters back; only if they are shut down for good, reset the voters from this "
		       "node: p2posctl member re-sign --force --admin-key @admin.key";
	case LEASE_OUTAGE_VOTERS_RECOVERING:
		return "bring the offline voters back, or follow the fix shown on the node that lost its database";
	case LEASE_OUTAGE_VOTERS_UNUSABLE:
		return "bring the offline voters back, or follow the fix shown on a voter that cannot grant leases";
	case LEASE_OUTAGE_DISK: return "free disk space on the voters, or repair their disks";
	case LEASE_OUTAGE_NONE:
	case LEASE_OUTAGE_NOT_MEMBER:
	case LEASE_OUTAGE_TOO_LARGE: break;
	}
	return NULL;
}

/* ---- the lease state ---- */

bool leases_were_used(const struct leases *l)
{
	return table_count(l) > 0 || voter_get_floor(l) > 0 || wants_count(l) > 0 ||
	       voters_have_heard_of_leases(l);
}

bool leases_is_lost_voter(const struct leases *l)
{
	if (voters_are_unknown_to_all(l))
		return true;
	if (voters_get_standing(l) != VOTER_LOST || voters_are_known(l))
		return false;
	return voter_set_has(&voters_get_config(l)->voters, &l->self);
}

bool leases_voter_at(const struct leases *l, size_t i, struct peer_id *ret)
{
	struct electorate e = lease_electorate(l);

	if (i >= e.count)
		return false;
	*ret = e.ids[i];
	return true;
}

size_t leases_quorum(const struct leases *l)
{
	return members_quorum(lease_electorate(l).size);
}

/* ---- vacancies ---- */

static bool is_vacant(const struct leases *l, const char *name, mono_t now, enum leases_why *ret_why)
{
	const struct waiter *first = voter_first_waiter(lease_find_known(l, name), NULL, now);
	struct leases_view v;

	(void)leases_get(l, name, now, &v);
	if (!peer_id_is_none(&v.holder))
		return false;
	/* The holder may be out of this voter's reach, or may not have renewed since this voter started. */
	if (v.state != LEASES_WAITING && (!first || first->why == LEASES_WHY_HELD))
		return false;
	if (job_name_of(name) && v.why == LEASES_WHY_FRESH) /* the job only starts up to one term later */
		return false;
	if (strcmp(name, LEASE_RESTART) == 0 && v.why == LEASES_WHY_FRESH) /* likewise, and no work depends on it */
		return false;
	*ret_why = v.why;
	return true;
}

static void check_name(struct lease_problems *p, const struct leases *l, const char *name, mono_t now)
{
	const struct lease_name *n = lease_find_known(l, name);
	struct lease_vacancy found = {.since = now, .seen_at = now, .granted = n ? n->granted : 0, .is_current = true};

	if (!is_vacant(l, name, now, &found.why))
		return;
	for (size_t i = 0; i < p->vacancy_count; i++) {
		struct lease_vacancy *known = &p->vacancies[i];

		if (known->granted == found.granted && strcmp(known->name, name) == 0) {
			known->why = found.why;
			known->seen_at = now;
			known->is_current = true;
			return;
		}
	}
	memcpy(found.name, name, strlen(name) + 1);
	p->vacancies = xrealloc(p->vacancies, (p->vacancy_count + 1) * sizeof(*p->vacancies));
	p->vacancies[p->vacancy_count++] = found;
}

/* A candidate that is collecting promises is not in the queue. That does not end the vacancy. */
static bool may_be_between_attempts(const struct leases *l, const struct lease_vacancy *v, mono_t now)
{
	const struct lease_name *n = lease_find_known(l, v->name);
	struct leases_view view;

	if (!n || n->granted != v->granted || leases_get(l, v->name, now, &view))
		return false;
	return mono_since_ms(now, v->seen_at) < LINGER_MS || promise_is_live(&n->promise, now);
}

static void find_vacancies(struct lease_problems *p, const struct leases *l, mono_t now)
{
	for (size_t i = 0; i < p->vacancy_count; i++)
		p->vacancies[i].is_current = may_be_between_attempts(l, &p->vacancies[i], now);
	for (const struct lease_name *n = lease_find_known_after(l, ""); n; n = lease_find_known_after(l, n->name))
		if (n->waiter_count > 0)
			check_name(p, l, n->name, now);
	for (const struct want *w = want_next(l, NULL); w; w = want_next(l, w))
		check_name(p, l, want_get_name(w), now);
}

/* ---- the outage ---- */

/* Only a candidate hears the other voters' answers. It passes its reason on to each voter. */
static enum lease_outage find_outage_in_refusals(const struct lease_problems *p)
{
	for (size_t i = 0; i < p->vacancy_count; i++) {
		const struct lease_vacancy *v = &p->vacancies[i];

		if (v->is_current && v->why == LEASES_WHY_RECOVERING)
			return LEASE_OUTAGE_VOTERS_RECOVERING;
		if (v->is_current && v->why == LEASES_WHY_DISK)
			return LEASE_OUTAGE_DISK;
		if (v->is_current && v->why == LEASES_WHY_LARGE)
			return LEASE_OUTAGE_TOO_LARGE;
	}
	return LEASE_OUTAGE_NONE;
}

/* A recovery normally ends with the first poll after the wait. */
static bool is_recovery_overdue(const struct leases *l, mono_t now)
{
	return mono_reached(mono_add_ms(voter_waits_until(l), VOTERS_ROUND_MS), now);
}

static bool is_worth_reporting(const struct leases *l, size_t unusable, mono_t now)
{
	if (leases_were_used(l))
		return true;
	if (unusable > 0 && lease_is_member(l, &l->self))
		return true;
	return leases_is_lost_voter(l) && !voters_are_suspended(l) && is_recovery_overdue(l, now);
}

static enum lease_outage find_outage(
	const struct lease_problems *p, const struct leases *l, const bool *is_online, size_t unusable, mono_t now)
{
	const enum lease_outage refused = find_outage_in_refusals(p);
	struct electorate e = lease_electorate(l);
	struct leases_status status;
	size_t online = 0, others = 0;

	if (!is_worth_reporting(l, unusable, now))
		return LEASE_OUTAGE_NONE;
	if (!lease_is_member(l, &l->self))
		return LEASE_OUTAGE_NOT_MEMBER;
	if (lease_is_duplicate(l, &l->self))
		return LEASE_OUTAGE_DUPLICATE;
	leases_status(l, &status);
	if (status.phase == LEASES_PHASE_BLOCKED)
		return LEASE_OUTAGE_BLOCKED;
	for (size_t i = 0; i < e.count; i++) {
		bool counts = is_online[i] && !lease_is_duplicate(l, &e.ids[i]);

		online += counts;
		others += counts && !peer_id_eq(&e.ids[i], &l->self);
	}
	if (!lease_is_quorum(l, online))
		return LEASE_OUTAGE_NO_QUORUM;
	if (status.phase == LEASES_PHASE_RECOVERING && mirror_is_needed(l))
		return LEASE_OUTAGE_VOTERS_RECOVERING;
	/* A quorum of other voters grants leases during the wait. */
	if (status.phase == LEASES_PHASE_RECOVERING && (!lease_is_quorum(l, others) || is_recovery_overdue(l, now)))
		return LEASE_OUTAGE_RECOVERING;
	if (refused != LEASE_OUTAGE_NONE) /* it names the exact cause */
		return refused;
	return unusable < online && lease_is_quorum(l, online - unusable) ? LEASE_OUTAGE_NONE
									  : LEASE_OUTAGE_VOTERS_UNUSABLE;
}

/* ---- reporting ---- */

void lease_problems_update(
	struct lease_problems *p, const struct leases *l, const bool *is_online, size_t unusable, mono_t now)
{
	enum lease_outage before = p->found;

	find_vacancies(p, l, now);
	p->found = find_outage(p, l, is_online, unusable, now);
	p->is_lost_voter = leases_is_lost_voter(l);
	if (p->found != before)
		p->found_at = now;
	if (before == LEASE_OUTAGE_NONE)
		p->outage_since = now;
	p->updated_at = now;
	for (enum lease_warning_kind kind = 0; kind < LEASE_WARNING_COUNT; kind++) {
		if (!leases_find_warning(l, kind, now, &p->warnings[kind].last))
			p->warnings[kind].state = WARNING_ABSENT;
		else if (p->warnings[kind].state == WARNING_ABSENT)
			p->warnings[kind].state = WARNING_NEW;
	}
}

mono_t lease_problems_deadline(const struct lease_problems *p)
{
	if (p->found == LEASE_OUTAGE_NONE && p->vacancy_count == 0 && !p->is_lost_voter)
		return MONO_NEVER;
	return mono_add_ms(p->updated_at, RECHECK_MS);
}

static bool next_outage_event(struct lease_problems *p, struct lease_problem_event *ret)
{
	int64_t duration_ms = mono_since_ms(p->updated_at, p->outage_since);

	if (p->found == p->outage || (p->outage == LEASE_OUTAGE_NONE && duration_ms < LEASE_OUTAGE_AFTER_MS))
		return false;
	p->outage = p->found;
	*ret = (struct lease_problem_event){.kind = LEASE_OUTAGE_ENDED, .duration_ms = duration_ms};
	if (p->outage != LEASE_OUTAGE_NONE) {
		ret->kind = LEASE_OUTAGE_BEGAN;
		ret->code = lease_outage_name(p->outage);
		ret->text = lease_outage_text(p->outage);
	}
	return true;
}

static bool is_due(const struct lease_vacancy *v)
{
	return mono_since_ms(v->seen_at, v->since) >= (v->why == LEASES_WHY_NONE ? REASON_MS : LEASE_VACANCY_AFTER_MS);
}

static bool next_vacancy_event(struct lease_problems *p, struct lease_problem_event *ret)
{
	for (size_t i = 0; i < p->vacancy_count;) {
		struct lease_vacancy *v = &p->vacancies[i];
		struct lease_problem_event e = {.duration_ms = mono_since_ms(p->updated_at, v->since)};
		bool was_reported = v->is_reported;

		memcpy(e.name, v->name, sizeof(e.name));
		if (!v->is_current) {
			memmove(v, v + 1, (--p->vacancy_count - i) * sizeof(*v));
			if (!was_reported)
				continue;
			e.kind = LEASE_VACANCY_ENDED;
		} else if (!was_reported && is_due(v)) {
			v->is_reported = true;
			e.kind = LEASE_VACANCY_BEGAN;
			e.code = leases_why_name(v->why);
			e.text = leases_why_text(v->why);
		} else {
			i++;
			continue;
		}
		*ret = e;
		return true;
	}
	return false;
}

static bool next_warning_event(struct lease_problems *p, struct lease_problem_event *ret)
{
	for (size_t i = 0; i < LEASE_WARNING_COUNT; i++) {
		const struct lease_warning *w = &p->warnings[i].last;

		if (p->warnings[i].state != WARNING_NEW)
			continue;
		p->warnings[i].state = WARNING_REPORTED;
		*ret = (struct lease_problem_event){.kind = LEASE_WARNING_BEGAN, .code = w->type, .text = w->text};
		memcpy(ret->name, w->name, sizeof(ret->name));
		return true;
	}
	return false;
}

bool lease_problems_next(struct lease_problems *p, struct lease_problem_event *ret)
{
	return next_outage_event(p, ret) || next_vacancy_event(p, ret) || next_warning_event(p, ret);
}

const struct lease_vacancy *lease_problems_vacancy_at(const struct lease_problems *p, size_t i)
{
	for (size_t k = 0; k < p->vacancy_count; k++)
		if (p->vacancies[k].is_reported && i-- == 0)
			return &p->vacancies[k];
	return NULL;
}

size_t lease_problems_count_vacancies(const struct lease_problems *p)
{
	size_t count = 0;

	for (size_t i = 0; i < p->vacancy_count; i++)
		count += p->vacancies[i].is_reported;
	return count;
}

void lease_problems_deinit(struct lease_problems *p)
{
	free(p->vacancies);
	*p = (struct lease_problems){0};
}
