/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/cluster/timer.h"

void timers_deinit(struct timers *ts)
{
	deadline_heap_deinit(&ts->deadlines);
	*ts = (struct timers){0};
}

void timer_stop(struct timers *ts, struct timer *t)
{
	deadline_heap_remove(&ts->deadlines, &t->handle);
}

void timer_arm(struct timers *ts, struct timer *t, mono_t at)
{
	if (mono_is_never(at)) {
		timer_stop(ts, t);
		return;
	}
	t->at = at;
	deadline_heap_set(&ts->deadlines, &t->handle, at, ++ts->turns);
}

mono_t timers_next(const struct timers *ts)
{
	return deadline_heap_next(&ts->deadlines);
}

struct timer *timers_due(struct timers *ts, mono_t now)
{
	struct deadline_handle *due = deadline_heap_pop_due(&ts->deadlines, now);

	return due ? deadline_owner(due, struct timer, handle) : NULL;
}
