/* SPDX-License-Identifier: Apache-2.0 */
/* command_query.c: asks a recipient for the states of commands, or to withdraw or stop one, and stores its response. */
#include <stdlib.h>

#include "daemon/messages/messenger_private.h"

#define CONNECT_POLL_MS 20
#define STOP_POLL_MS    250

struct command_query {
	struct list node; /* in messenger.queries while `request` is in flight or `timer` is armed */
	struct messenger *m;
	struct peer_id peer;
	struct summary *summary; /* borrowed */
	struct ask *request;
	struct timer timer;
	mono_t connect_until, stop_until;
	messenger_queried_fn *fn;
	void *arg;
};

void command_queries_find_unhandled(const struct messenger *m, struct summary *s, const struct msgdb_result *a)
{
	const char *topic = (const char *)a->raw.at;

	if (a->err || !s->has_handlers)
		return;
	for (size_t i = 0; i < s->count; i++, topic += strlen(topic) + 1)
		if (s->entries[i].command.state == COMMAND_WAITING || s->entries[i].command.state == COMMAND_RETRYING)
			s->entries[i].is_unhandled = !m->o.has_reader(m->o.arg, topic);
}

void command_queries_note_failure(struct messenger *m, const struct peer_id *from, const struct summary *s)
{
	for (size_t i = 0; s->stops && i < s->count; i++)
		m->unstored_stops[m->unstored_stop_count++ % UNSTORED_STOPS_MAX] =
			(struct unstored_stop){*from, s->entries[i].id};
}

bool messenger_has_unstored_stop(const struct messenger *m, const struct message *command)
{
	for (size_t i = 0; i < m->unstored_stop_count && i < UNSTORED_STOPS_MAX; i++)
		if (message_id_eq(&m->unstored_stops[i].id, &command->id) &&
			peer_id_eq(&m->unstored_stops[i].from, &command->from))
			return true;
	return false;
}

static int64_t get_timeout_ms(const struct summary *s)
{
	return s->withdraws ? MESSENGER_RECALL_MS : MESSENGER_QUERY_MS;
}

static void finish(struct command_query *q, enum messenger_query_result result)
{
	q->fn(q->arg, result);
	free(q);
}

static void repeat_until(struct command_query *q, int64_t ms, mono_t until, enum messenger_query_result last_result)
{
	if (mono_reached(until, loop_now(q->m->o.loop))) {
		finish(q, last_result);
		return;
	}
	list_append(&q->m->queries, &q->node);
	loop_timer_in_ms(q->m->o.loop, &q->timer, ms);
}

static void on_applied(void *arg, const struct msgdb_result *a)
{
	struct command_query *q = arg;

	if (a->err) {
		finish(q, MESSENGER_QUERY_FAILED);
		return;
	}
	messenger_recount_failures(q->m); /* a new state can make or end a dead letter */
	for (size_t i = 0; i < q->summary->count; i++)
		summaries_execute(q->m, &q->peer, &q->summary->entries[i]);
	if (q->summary->stops && q->summary->entries[0].command.state == COMMAND_STOPPING)
		repeat_until(q, STOP_POLL_MS, q->stop_until, MESSENGER_QUERY_ANSWERED);
	else
		finish(q, q->summary->has_commands ? MESSENGER_QUERY_ANSWERED : MESSENGER_QUERY_FAILED);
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
	struct command_query *q = arg;

	if (a->err)
		command_queries_note_failure(q->m, &q->peer, q->summary);
	command_queries_find_unhandled(q->m, q->summary, a);
	apply_response(q, a->err);
}

static void on_response(void *arg, int err, struct bytes response)
{
	struct command_query *q = arg;

	q->request = NULL;
	list_remove(&q->node);
	apply_response(q, err ? err : summary_parse_response(response, q->summary));
}

static void send_request(struct command_query *q)
{
	const struct ask_opts opts = {.timeout_ms = get_timeout_ms(q->summary), .on_done = on_response};
	struct messenger *m = q->m;

	if (peer_id_eq(&q->peer, swarm_self(m->o.swarm)))
		msgdb_get_states(m->msgdb, &q->peer, q->summary, messenger_unix_ms(m), on_local_states, q);
	else if (!messenger_can_reach(m, &q->peer))
		repeat_until(q, CONNECT_POLL_MS, q->connect_until, MESSENGER_QUERY_OFFLINE);
	else if (summaries_send(m, &q->peer, q->summary, opts, q, &q->request))
		finish(q, MESSENGER_QUERY_FAILED);
	else
		list_append(&m->queries, &q->node);
}

static void on_timer(void *arg, mono_t now)
{
	struct command_query *q = arg;

	(void)now;
	list_remove(&q->node);
	send_request(q);
}

void messenger_query_commands(struct messenger *m, const struct peer_id *peer, struct summary *summary,
	messenger_queried_fn *fn, void *arg)
{
	const mono_t now = loop_now(m->o.loop);
	struct command_query *q = xcalloc(1, sizeof(*q));

	*q = (struct command_query){.m = m, .peer = *peer, .summary = summary, .fn = fn, .arg = arg};
	q->timer = TIMER(on_timer, q);
	q->connect_until = now;
	q->stop_until = mono_add_ms(now, MESSENGER_STOP_MS);
	summary->has_commands = true;
	if (core_is_dialable(m->o.core, peer)) {
		q->connect_until = mono_add_ms(now, get_timeout_ms(summary));
		m->o.on_waiting(m->o.arg, peer);
	}
	send_request(q);
}

void command_queries_free(struct messenger *m)
{
	list_each (node, &m->queries) {
		struct command_query *q = list_entry(node, struct command_query, node);

		list_remove(node);
		loop_timer_stop(m->o.loop, &q->timer);
		if (q->request)
			ask_cancel(q->request);
		finish(q, MESSENGER_QUERY_FAILED);
	}
}
