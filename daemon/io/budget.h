/* SPDX-License-Identifier: Apache-2.0 */
/* budget.h: limits the time that a turn of the event loop spends on clients, so that no load delays a lease renewal.
 *
 * Work for a client is a task, which runs in steps. While the turn has time left and no task waits, steps run at once.
 * Otherwise the task is queued. Queues and their tasks take turns, one step each. A step is never interrupted, so a
 * turn can exceed its budget by one step. */
#ifndef P2POS_IO_BUDGET_H
#define P2POS_IO_BUDGET_H

#include "daemon/io/uv_loop.h"

#define BUDGET_MS 2 /* per turn; further steps wait for the next one */

/* Supervisors go first, and have a budget of their own. The other queues share one. */
enum budget_queue { BUDGET_NETWORK, BUDGET_READERS, BUDGET_ADMINS, BUDGET_STORE, BUDGET_SUPERVISORS, BUDGET_QUEUES };

struct budget_task {
	struct list node; /* linked while it waits; the owner cancels the task with list_remove() */
	enum budget_queue queue;
	bool (*step)(void *arg); /* returns whether there is more to do; if not, it may have freed the task */
	void *arg;
};

/* Private to the loop. */
struct budget {
	struct loop *loop;
	struct list queues[BUDGET_QUEUES];
	unsigned next_queue;
	uint64_t turn;       /* in which the time was spent */
	int64_t spent_ns[2]; /* of the shared budget, and of that of the supervisors */
	struct timer timer;
};

void budget_init(struct budget *b, struct loop *l);
struct budget *loop_budget(struct loop *l);

/* Returns true if the task has finished, and false if it waits. The owner must then stop reading from the client. */
bool budget_run(struct loop *l, struct budget_task *t);

#endif
