/* SPDX-License-Identifier: Apache-2.0 */
/* command_query.c: asks a recipient for the states of commands, or to withdraw one, and stores its response. */
#include <stdlib.h>

#include "daemon/messages/messenger_private.h"
#include "proto/base/err.h"

struct command_query {
	struct list node; /* in messenger.queries while `request` is in flight */
	struct messenger *m;
	struct peer_id peer;
	struct summary *summary; /* borrowed */
	struct ask *request;
	messenger_queried_fn *fn;
	void *arg;
};

static void finish(struct command_query *q, enum messenger_query_result result)
{
	q->fn(q->arg, result);
	free(q);
}

static void on_applied(void *arg, const struct msgdb_result *a)
{
	struct command_query *q = arg;

	if (a->err) {
		finish(q, MESSENGER_QUERY_FAILED);
		return;
	}
	for (size_t i = 0; i < q->summary->count; i++)
		summaries_execute(q->m, &q->peer, &q->summary->entries[i]);
	finish(q, q->summary->has_commands ? MESSENGER_QUERY_ANSWERED : MESSENGER_QUERY_UNSUPPORTED);
}

static void apply_response(struct command_query *q, int err)
{
	if (err)
		finish(q, MESSENGER_QUERY_FAILED);
	else
		msgdb_apply_summary(q->m->msgdb, &q->peer, q->summary, messenger_unix_ms(q->m), on_applied, q);
}

static void on_local_states(void *arg, const struct msgdb_result *a)
{
	apply_response(arg, a->err);
}

static void on_response(void *arg, int err, struct bytes response)
{
	struct command_query *q = arg;

	list_remove(&q->node);
	apply_response(q, err ? err : summary_parse_response(response, q->summary));
}

void messenger_query_commands(struct messenger *m, const struct peer_id *peer, struct summary *summary,
	messenger_queried_fn *fn, void *arg)
{
	const struct ask_opts opts = {.timeout_ms = summary->withdraws ? MESSENGER_RECALL_MS : MESSENGER_QUERY_MS,
		.on_done = on_response};
	struct command_query *q = xcalloc(1, sizeof(*q));

	*q = (struct command_query){.m = m, .peer = *peer, .summary = summary, .fn = fn, .arg = arg};
	summary->has_commands = true;
	if (peer_id_eq(peer, swarm_self(m->o.swarm)))
		msgdb_get_states(m->msgdb, peer, summary, messenger_unix_ms(m), on_local_states, q);
	else if (!messenger_can_reach(m, peer))
		finish(q, MESSENGER_QUERY_OFFLINE);
	else if (!messenger_can_compare(m, peer))
		finish(q, MESSENGER_QUERY_UNSUPPORTED);
	else if (summaries_send(m, peer, summary, opts, q, &q->request))
		finish(q, MESSENGER_QUERY_FAILED);
	else
		list_append(&m->queries, &q->node);
}

void command_queries_free(struct messenger *m)
{
	list_each (node, &m->queries) {
		struct command_query *q = list_entry(node, struct command_query, node);

		list_remove(node);
		ask_cancel(q->request);
		finish(q, MESSENGER_QUERY_FAILED);
	}
}
