/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/job/job_tracker.h"

#include "proto/service/job/job_schedule.h"

static bool is_open(const struct job_run *r)
{
	return r->state == JOB_STARTED || r->will_retry;
}

static bool awaits_result(const struct job_tracker *t)
{
	return t->runs.count > 0 && is_open(&t->runs.at[0]) && !t->is_abandoned;
}

void job_tracker_init(struct job_tracker *t, const struct job_runs *stored, const struct peer_id *self, mono_t now)
{
	*t = (struct job_tracker){.runs = *stored, .is_inherited = true};
	job_tracker_distrust(t, self, now);
}

void job_tracker_distrust(struct job_tracker *t, const struct peer_id *self, mono_t now)
{
	t->is_confirmed = t->runs.count == 0;
	if (!peer_id_eq(&t->runs.at[0].node, self))
		t->abandoned_at = mono_add_ms(now, LEASE_TERM_MS_MAX);
	else
		t->abandoned_at = mono_add_ms(now, t->is_inherited ? JOB_RESUME_MS : JOB_ABANDONED_MS);
}

static bool was_reported(const struct job_tracker *t, const struct job_run *r)
{
	for (size_t i = 0; i < t->runs.count; i++) {
		const struct job_run *old = &t->runs.at[i];

		if (job_is_same_attempt(old, r))
			return old->state == r->state || (i == 0 && t->is_abandoned && r->state == JOB_UNKNOWN);
	}
	return false;
}

void job_tracker_update(struct job_tracker *t, const struct job_runs *runs, mono_t now, struct job_runs *ret_results)
{
	ret_results->count = 0;
	for (size_t i = runs->count; i-- > 0;)
		if (!is_open(&runs->at[i]) && !was_reported(t, &runs->at[i]))
			ret_results->at[ret_results->count++] = runs->at[i];
	if (!job_is_same_attempt(&t->runs.at[0], &runs->at[0])) {
		t->is_abandoned = t->is_inherited = false;
		t->abandoned_at = mono_add_ms(now, LEASE_TERM_MS_MAX);
	}
	t->runs = *runs;
}

bool job_tracker_is_unsettled(const struct job_tracker *t)
{
	return !t->is_confirmed || t->needs_read || awaits_result(t);
}

bool job_tracker_poll(struct job_tracker *t, bool has_holder, mono_t now)
{
	if (has_holder)
		t->abandoned_at = MONO_NEVER;
	else if (mono_is_never(t->abandoned_at))
		t->abandoned_at = mono_add_ms(now, JOB_ABANDONED_MS);
	return !t->is_confirmed || t->needs_read || (awaits_result(t) && mono_reached(t->abandoned_at, now));
}

bool job_tracker_confirm(struct job_tracker *t, wall_t wall, mono_t now)
{
	t->is_confirmed = true;
	t->needs_read = false;
	t->confirmed_ms = wall_to_ms(wall);
	if (!awaits_result(t) || !mono_reached(t->abandoned_at, now))
		return false;
	t->is_abandoned = true;
	return !t->is_inherited;
}

bool job_tracker_check_overdue(struct job_tracker *t, bool is_queued, wall_t wall)
{
	const int64_t deadline_ms = job_schedule_find_deadline_ms(&t->runs, is_queued), now_ms = wall_to_ms(wall);

	if (now_ms < deadline_ms)
		return false;
	t->needs_read = t->confirmed_ms < deadline_ms || t->confirmed_ms > now_ms;
	return t->is_confirmed && !t->needs_read;
}

const struct job_run *job_tracker_find_failure(const struct job_tracker *t)
{
	size_t last = awaits_result(t) ? 1 : 0;
	const struct job_run *r = &t->runs.at[last];

	if (last < t->runs.count && !r->is_dismissed && (r->state != JOB_ENDED || r->exit_code != 0))
		return r;
	for (r = t->runs.at; r < t->runs.at + t->runs.count; r++)
		if (job_is_open_key(r))
			return r;
	return NULL;
}
