/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/api/cluster/submission.h"

#include <stdlib.h>

#include "daemon/api/cluster/publication.h"
#include "daemon/api/cluster/publish_queue.h"
#include "daemon/control/server.h"
#include "daemon/control/wait.h"
#include "proto/base/mem.h"
#include "proto/membership/publish_check.h"

struct submission {
	struct wait wait;
	struct publish_job job;
	uint64_t token;
	void (*on_verdict)(void *arg, const struct core_verdict *v); /* NULL once it has been called */
	void *arg;
};

static void report(struct publish_job *job, const struct core_verdict *v)
{
	struct submission *s = list_entry(job, struct submission, job);
	struct core_verdict verdict = *v;

	verdict.token = s->token;
	if (s->on_verdict)
		s->on_verdict(s->arg, &verdict);
	s->on_verdict = NULL;
}

static void end_submission(struct submission *s, const char *error)
{
	report(&s->job, &(struct core_verdict){.reason = SNAPSHOT_UNCONFIRMED, .error = error});
	list_remove(&s->wait.node);
	list_remove(&s->job.node);
	buf_deinit(&s->job.snapshot);
	free(s);
}

static void on_done(struct publish_job *job, enum sequencer_outcome outcome, bool is_applied)
{
	(void)is_applied; /* then the sender has its answer already */
	end_submission(list_entry(job, struct submission, job), sequencer_outcome_text(outcome));
}

static void on_close(struct wait *w)
{
	end_submission(list_entry(w, struct submission, wait), "node is stopping");
}

/* Returns NULL, or the reason for a refusal. */
static const char *prepare_job(const struct control *c, struct snapshot *next, struct publish_job *job)
{
	struct publish_facts facts = {.next = next, .current = core_snapshot(c->node->core), .state = CHANGE_QUORUM};

	if (publish_queue_is_full(c))
		return sequencer_outcome_text(SEQUENCER_BUSY);
	(void)snapshot_check_chain(next); /* an invalid one is dropped */
	if (publish_check(&facts) >= PUBLISH_STALE)
		return "base changed: another change came first";
	if (node_read_view(c->node).state != CORE_HEALTHY)
		return "the node has no quorum with which to order the change";
	job->change = sequencer_describe_change(next, facts.current, OVERRIDE_NOTHING, loop_now(c->loop));
	(void)snapshot_print(&job->snapshot, next); /* the buffer has no maximum */
	return NULL;
}

void submission_start(struct control *c, struct bytes json, uint64_t token,
	void (*on_verdict)(void *arg, const struct core_verdict *v), void *arg)
{
	struct submission *s = xmalloc(sizeof(*s));
	const char *error = snapshot_reason_text(SNAPSHOT_MALFORMED);
	struct snapshot next = {0};
	json_t *obstacle = NULL;

	*s = (struct submission){.wait = {.on_close = on_close},
		.job = {.snapshot = BUF_INIT, .on_verdict = report, .on_done = on_done},
		.token = token,
		.on_verdict = on_verdict,
		.arg = arg};
	list_append(&c->waits, &s->wait.node);
	if (snapshot_parse(json, &next, NULL) == 0)
		error = prepare_job(c, &next, &s->job);
	if (!error) {
		obstacle = publication_find_obstacle(c->node, &next);
		error = json_string_value(obstacle);
	}
	snapshot_deinit(&next);
	if (error)
		end_submission(s, error);
	else
		publish_queue_add(c, &s->job);
	json_decref(obstacle);
}
