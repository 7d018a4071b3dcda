/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/problem_watch.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"

#define MINUTE_MS INT64_C(60000)

struct watched_problem {
	struct history_problem problem;
	enum { WATCH_PENDING, WATCH_REPORTED, WATCH_ENDING } state;
	mono_t due; /* of the change; MONO_NEVER while it is reported */
	/* According to the last update. */
	bool notifies, may_persist;
};

static void add_watched(struct problem_watch *w, const struct watched_problem *x)
{
	if (w->count == PROBLEM_WATCH_MAX)
		return;
	w->at = xrealloc(w->at, (w->count + 1) * sizeof(*w->at));
	w->at[w->count++] = *x;
}

static void remove_watched(struct problem_watch *w, size_t i)
{
	w->count--;
	memmove(&w->at[i], &w->at[i + 1], (w->count - i) * sizeof(*w->at));
}

void problem_watch_restore(struct problem_watch *w, const struct history_problem *problem)
{
	add_watched(w, &(struct watched_problem){.problem = *problem, .state = WATCH_REPORTED, .due = MONO_NEVER});
}

/* Without quorum, or while a service does not run, the absence of a problem is no evidence of its end. */
static bool may_hide(enum problem_id id, const char *subject, const struct history_problem *other)
{
	if (id == PROBLEM_UNCONFIGURED || id == PROBLEM_NO_QUORUM)
		return !problem_get(problem_parse(other->code))->is_local;
	if (id == PROBLEM_SERVICE_DOWN || id == PROBLEM_SERVICE_STOPPED || id == PROBLEM_HOLDER_UNKNOWN)
		return strcmp(subject, other->subject) == 0;
	return false;
}

static void read_entry(struct problem_watch *w, const struct problem_entry *e, mono_t now)
{
	const struct history_problem p = history_make_problem(
		problem_get(e->id)->code, e->subject ? e->subject : "", json_string_value(e->text));
	const bool notifies = e->notifies;
	const enum problem_id id = e->id;
	const mono_t due = mono_add_ms(now, problem_get_wait_min(id) * MINUTE_MS);
	bool is_watched = false;

	for (size_t i = 0; i < w->count; i++) {
		struct watched_problem *x = &w->at[i];
		const bool is_same = strcmp(x->problem.code, p.code) == 0 && strcmp(x->problem.subject, p.subject) == 0;

		if (is_same && x->state == WATCH_PENDING && !x->notifies)
			x->problem = p; /* its text may have changed */
		x->may_persist |= is_same || may_hide(id, p.subject, &x->problem);
		x->notifies |= is_same && notifies;
		is_watched |= is_same;
	}
	if (notifies && !is_watched)
		add_watched(w,
			&(struct watched_problem){.problem = p, .state = WATCH_PENDING, .due = due, .notifies = true});
}

static void advance_watched(struct problem_watch *w, size_t i, mono_t now)
{
	struct watched_problem *x = &w->at[i];

	switch (x->state) {
	case WATCH_PENDING:
		if (!x->notifies)
			remove_watched(w, i);
		break;
	case WATCH_REPORTED:
		if (!x->may_persist) {
			x->state = WATCH_ENDING;
			x->due = mono_add_ms(now, PROBLEM_WATCH_END_MS);
		}
		break;
	case WATCH_ENDING:
		if (x->may_persist) {
			x->state = WATCH_REPORTED;
			x->due = MONO_NEVER;
		}
		break;
	}
}

void problem_watch_update(struct problem_watch *w, const struct problem_scan *scan, mono_t now)
{
	w->updated_at = now;
	for (size_t i = 0; i < w->count; i++)
		w->at[i].notifies = w->at[i].may_persist = false;
	for (size_t i = 0; i < scan->count; i++)
		if (scan->at[i].level != PROBLEM_LEVEL_NOTE)
			read_entry(w, &scan->at[i], now);
	for (size_t i = w->count; i-- > 0;)
		advance_watched(w, i, now);
}

bool problem_watch_next(struct problem_watch *w, struct problem_change *ret)
{
	for (size_t i = 0; i < w->count; i++) {
		struct watched_problem *x = &w->at[i];

		if (!mono_reached(x->due, w->updated_at))
			continue;
		*ret = (struct problem_change){.has_ended = x->state == WATCH_ENDING, .problem = x->problem};
		x->state = WATCH_REPORTED;
		x->due = MONO_NEVER;
		if (ret->has_ended)
			remove_watched(w, i);
		return true;
	}
	return false;
}

mono_t problem_watch_deadline(const struct problem_watch *w)
{
	for (size_t i = 0; i < w->count; i++)
		if (mono_reached(w->at[i].due, mono_add_ms(w->updated_at, MINUTE_MS)))
			return mono_add_ms(w->updated_at, PROBLEM_WATCH_RECHECK_MS);
	return MONO_NEVER;
}

void problem_watch_deinit(struct problem_watch *w)
{
	free(w->at);
	*w = (struct problem_watch){0};
}
