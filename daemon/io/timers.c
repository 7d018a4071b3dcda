/* SPDX-License-Identifier: Apache-2.0 */
/* timers.c: timers with callbacks, on the heap of proto/base/deadline_heap.h. At the
 * thousand timers of a full node a heap costs about 50 ns a move (performance.md section 1). */
#include "daemon/io/timers.h"

#include <assert.h>

void timer_heap_init(struct timer_heap *h)
{
	*h = (struct timer_heap){0};
}

void timer_heap_deinit(struct timer_heap *h)
{
	deadline_heap_deinit(&h->deadlines);
	*h = (struct timer_heap){0};
}

void timer_heap_stop(struct timer_heap *h, struct timer *t)
{
	deadline_heap_remove(&h->deadlines, &t->handle);
}

void timer_heap_set(struct timer_heap *h, struct timer *t, mono_t when)
{
	assert(t->on_fire);
	if (mono_is_never(when)) {
		timer_heap_stop(h, t);
		return;
	}
	t->when = mono_max(when, h->not_before);
	deadline_heap_set(&h->deadlines, &t->handle, t->when, 0); /* equal deadlines fire in no particular order */
}

mono_t timer_heap_next(const struct timer_heap *h)
{
	return deadline_heap_next(&h->deadlines);
}

void timer_heap_fire(struct timer_heap *h, mono_t now)
{
	struct deadline_handle *due;

	/* A timer that re-arms itself in the past would never let the loop go. */
	h->not_before = mono_add_ns(now, 1);
	while ((due = deadline_heap_pop_due(&h->deadlines, now))) {
		struct timer *t = deadline_owner(due, struct timer, handle);

		t->on_fire(t->arg, now);
	}
	h->not_before = MONO_ZERO;
}
