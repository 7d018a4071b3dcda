/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/api/cluster/publish_queue.h"

#include <assert.h>
#include <stdlib.h>

#include "daemon/control/server.h"
#include "daemon/lease/feature.h"
#include "proto/base/mem.h"

/* A request to the core or to the voters. It cannot be cancelled, so it may outlive its job and the queue. */
struct request {
	struct list node;
	struct publish_queue *queue; /* NULL once the result is of no use */
};

struct publish_queue {
	struct control *control;
	struct sequencer sequencer; /* works on the first job */
	struct list jobs, requests;
	size_t job_count;
	struct timer timer;
};

static struct publish_job *first_job(struct publish_queue *q)
{
	return list_entry(list_first(&q->jobs), struct publish_job, node);
}

static struct request *begin_request(struct publish_queue *q)
{
	struct request *r = xcalloc(1, sizeof(*r));

	r->queue = q;
	list_append(&q->requests, &r->node);
	return r;
}

/* Returns the queue that waits for the result, or NULL. */
static struct publish_queue *end_request(struct request *r)
{
	struct publish_queue *q = r->queue;

	list_remove(&r->node);
	free(r);
	if (q)
		loop_timer_in_ms(q->control->loop, &q->timer, 0);
	return q;
}

static void abandon_requests(struct publish_queue *q)
{
	list_each (node, &q->requests) {
		list_entry(node, struct request, node)->queue = NULL;
		list_remove(node);
	}
}

static void on_value(void *arg, const struct leases_decision *done)
{
	struct publish_queue *q = end_request(arg);

	if (q)
		sequencer_note_value(&q->sequencer, done ? done->outcome : LEASES_VALUE_NO_QUORUM,
			done ? done->text : BYTES_NONE, loop_now(q->control->loop));
}

static void on_verdict(void *arg, const struct core_verdict *v)
{
	struct publish_queue *q = end_request(arg);

	if (!q)
		return;
	sequencer_note_verdict(&q->sequencer, v->applied, loop_now(q->control->loop));
	first_job(q)->on_verdict(first_job(q), v);
}

static void use_value(struct publish_queue *q)
{
	struct request *r = begin_request(q);

	if (lease_drive_use_value(leases_of(q->control->node), &q->sequencer.op, on_value, r) != 0)
		on_value(r, NULL);
}

static void finish_job(struct publish_queue *q)
{
	struct publish_job *job = first_job(q);

	abandon_requests(q);
	list_remove(&job->node);
	q->job_count--;
	loop_timer_in_ms(q->control->loop, &q->timer, 0);
	job->on_done(job, q->sequencer.outcome, q->sequencer.is_applied);
}

static void on_timer(void *arg, mono_t now)
{
	static struct voter_set no_voters; /* as a constant, it would take up room in the program */
	struct publish_queue *q = arg;
	const struct control_node *n = q->control->node;
	struct sequencer_facts facts = {.core = n->core,
		.leases = {.phase = LEASES_PHASE_UNAGREED, .voters = &no_voters},
		.wall = loop_wall(n->loop),
		.now = now};

	if (q->job_count == 0 || q->control->is_stopping)
		return;
	if (leases_of(n))
		lease_drive_status(leases_of(n), &facts.leases);
	if (q->sequencer.state == SEQUENCER_IDLE)
		sequencer_start(&q->sequencer, &first_job(q)->change, &facts);
	loop_timer_in_ms(n->loop, &q->timer, SEQUENCER_STEP_MS);
	switch (sequencer_step(&q->sequencer, &facts)) {
	case SEQUENCER_WAIT: break;
	case SEQUENCER_USE_VALUE: use_value(q); break;
	case SEQUENCER_SYNC: (void)n->sync(n->arg); break;
	case SEQUENCER_APPLY: n->publish(n->arg, buf_bytes(&first_job(q)->snapshot), on_verdict, begin_request(q)); break;
	case SEQUENCER_DONE: finish_job(q); break;
	}
}

bool publish_queue_is_full(const struct control *c)
{
	return c->publish_queue && c->publish_queue->job_count == PUBLISH_QUEUE_MAX;
}

const struct snapshot_stamp *publish_queue_find_dated_ahead(const struct control *c)
{
	const struct snapshot *current = core_snapshot(c->node->core);

	if (!c->publish_queue || !current)
		return NULL;
	return sequencer_find_recoverable(&c->publish_queue->sequencer, current, loop_wall(c->loop));
}

void publish_queue_add(struct control *c, struct publish_job *job)
{
	struct publish_queue *q = c->publish_queue;

	assert(!publish_queue_is_full(c));
	if (!q) {
		q = c->publish_queue = xcalloc(1, sizeof(*q));
		q->control = c;
		q->timer = TIMER(on_timer, q);
		list_init(&q->jobs);
		list_init(&q->requests);
	}
	list_append(&q->jobs, &job->node);
	q->job_count++;
	loop_timer_in_ms(c->loop, &q->timer, 0);
}

void publish_queue_close(struct control *c)
{
	struct publish_queue *q = c->publish_queue;

	if (!q)
		return;
	assert(list_is_empty(&q->jobs));
	abandon_requests(q);
	loop_timer_stop(c->loop, &q->timer);
	free(q);
	c->publish_queue = NULL;
}
