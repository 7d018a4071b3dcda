/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/job/job_schedule.h"

#include <stdlib.h>

#define WEEK_MS (7 * 24 * INT64_C(3600000))
#define DST_MS  (90 * INT64_C(60000)) /* the end of daylight saving time adds an hour to any gap that is longer */

static int64_t max_ms(int64_t a, int64_t b)
{
	return a > b ? a : b;
}

void job_schedule_note_start(struct job_schedule *s, const struct job_invocation *i, int64_t now_ms)
{
	if (s->started_ms > now_ms + i->within_ms) /* a clock was ahead, so the gaps are wrong */
		*s = (struct job_schedule){0};
	s->within_ms = i->within_ms;
	s->is_dismissed = false;
	if (i->is_rerun) /* it would split the gap of a weekend */
		return;
	if (s->started_ms / WEEK_MS != now_ms / WEEK_MS) {
		s->previous_gap_ms = s->gap_ms;
		s->gap_ms = 0;
	}
	if (s->started_ms > 0)
		s->gap_ms = max_ms(s->gap_ms, now_ms - s->started_ms);
	s->started_ms = now_ms;
}

/* Between the invocations of run `k` and of the run before it, however late they started. */
static int64_t measure_gap_ms(const struct job_runs *runs, size_t k)
{
	const struct job_run *r = &runs->at[k];

	return (r[0].started_ms - r[0].late_ms) - (r[1].started_ms - r[1].late_ms);
}

static bool is_regular(const struct job_runs *runs)
{
	for (size_t a = 1; a + 1 < runs->count; a++)
		for (size_t b = 0; b < a; b++)
			if (llabs(measure_gap_ms(runs, a) - measure_gap_ms(runs, b)) <=
				measure_gap_ms(runs, a) / 50 + 1000)
				return true;
	return false;
}

int64_t job_schedule_find_deadline_ms(const struct job_runs *runs, bool is_queued)
{
	const struct job_schedule *s = &runs->schedule;
	const struct job_run *newest = &runs->at[0];
	const int64_t listed_ms = job_summarize(runs, NULL).longest_gap_ms;
	const int64_t gap_ms = max_ms(listed_ms, max_ms(s->gap_ms, s->previous_gap_ms));

	if (s->is_dismissed)
		return INT64_MAX;
	if (is_queued && s->within_ms > 0 && newest->state == JOB_STARTED)
		return newest->started_ms + s->within_ms + JOB_GRACE_MS;
	if (listed_ms == 0 || !is_regular(runs))
		return INT64_MAX;
	return newest->started_ms + gap_ms + max_ms(gap_ms / 2, gap_ms > DST_MS ? DST_MS : JOB_GRACE_MS);
}
