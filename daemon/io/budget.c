/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/io/budget.h"

static bool has_time(struct budget *b, bool is_supervisor)
{
	if (b->turn != loop_count_turns(b->loop))
		b->spent_ns[false] = b->spent_ns[true] = 0;
	b->turn = loop_count_turns(b->loop);
	return b->spent_ns[is_supervisor] < BUDGET_MS * NS_PER_MS;
}

/* Returns the first task that waits for this budget, or NULL. */
static struct budget_task *find_next(const struct budget *b, bool is_supervisor)
{
	struct list *node = is_supervisor ? list_first(&b->queues[BUDGET_SUPERVISORS]) : NULL;

	for (unsigned i = 0; !is_supervisor && !node && i < BUDGET_SUPERVISORS; i++)
		node = list_first(&b->queues[(b->next_queue + i) % BUDGET_SUPERVISORS]);
	return node ? list_entry(node, struct budget_task, node) : NULL;
}

static bool run_step(struct budget *b, struct budget_task *t)
{
	const enum budget_queue queue = t->queue;
	const mono_t began = loop_clock(b->loop);
	const bool has_more = t->step(t->arg);

	b->spent_ns[queue == BUDGET_SUPERVISORS] += mono_since_ns(loop_clock(b->loop), began);
	if (queue != BUDGET_SUPERVISORS)
		b->next_queue = queue + 1;
	return has_more;
}

static void run_waiting(struct budget *b, bool is_supervisor)
{
	struct budget_task *t;

	while ((t = find_next(b, is_supervisor)) && has_time(b, is_supervisor)) {
		list_remove(&t->node);
		if (run_step(b, t))
			list_append(&b->queues[t->queue], &t->node);
	}
}

static void on_next_turn(void *arg, mono_t now)
{
	struct budget *b = arg;

	run_waiting(b, true);
	run_waiting(b, false);
	if (find_next(b, true) || find_next(b, false))
		loop_timer_set(b->loop, &b->timer, now);
}

void budget_init(struct budget *b, struct loop *l)
{
	*b = (struct budget){.loop = l, .timer = TIMER(on_next_turn, b)};
	for (size_t i = 0; i < BUDGET_QUEUES; i++)
		list_init(&b->queues[i]);
}

bool budget_run(struct loop *l, struct budget_task *t)
{
	struct budget *b = loop_budget(l);

	if (list_is_linked(&t->node))
		return false;
	while (has_time(b, t->queue == BUDGET_SUPERVISORS) && !find_next(b, t->queue == BUDGET_SUPERVISORS))
		if (!run_step(b, t))
			return true;
	list_append(&b->queues[t->queue], &t->node);
	loop_timer_in_ms(l, &b->timer, 0);
	return false;
}
