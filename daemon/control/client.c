/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/control/client.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "daemon/control/events.h"
#include "daemon/control/server.h"
#include "daemon/control/web_rpc.h"
#include "daemon/net/ask.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

static bool is_doomed(const struct client *c)
{
	return !c->flow && !c->page;
}

size_t client_backlog(const struct client *c)
{
	return c->flow ? flow_queued(c->flow) : 0;
}

/* ---- deadlines ---- */

/* A subscriber may be silent for ever, as long as it reads what it is told. */
static bool has_business(const struct client *c)
{
	return c->calls > 0 || list_is_linked(&c->task.node) || (events_is_subscribed(c) && client_backlog(c) == 0);
}

/* It can send no further request, and has all its responses. */
static bool is_finished(const struct client *c)
{
	return c->has_input_ended && c->calls == 0 && client_backlog(c) == 0;
}

static bool takes_lines(const struct client *c)
{
	return !c->awaited && client_backlog(c) < CLIENT_BACKLOG_BYTES_HIGH;
}

static bool has_input(const struct client *c)
{
	return c->requests.doc || rpc_lines_is_partial(&c->lines);
}

static void work(struct client *c);

void client_touch(struct client *c)
{
	mono_t when = mono_add_ms(c->line_since, CLIENT_LINE_MS);

	if (!c->flow)
		return;
	if (!has_business(c))
		when = mono_min(when, mono_add_ms(c->idle_since, CLIENT_IDLE_MS));
	if (is_finished(c) || (c->is_paused && takes_lines(c)))
		when = loop_now(c->control->loop);
	loop_timer_set(c->control->loop, &c->timer, when);
}

static void on_deadline(void *arg, mono_t now)
{
	struct client *c = arg;

	(void)flow_write(c->flow, BYTES_LIT("")); /* what was gathered in this turn leaves, or becomes backlog */
	if (c->is_paused && takes_lines(c)) {
		work(c);
		return;
	}
	if (is_finished(c)) {
		client_doom(c, NULL, 0);
		return;
	}
	if (mono_reached(mono_add_ms(c->line_since, CLIENT_LINE_MS), now)) {
		client_doom(c, "slow_line", 0);
		return;
	}
	if (!has_business(c) && mono_reached(mono_add_ms(c->idle_since, CLIENT_IDLE_MS), now))
		client_doom(c, client_backlog(c) > 0 ? "slow_reader" : NULL, 0);
	else
		client_touch(c);
}

/* ---- sending ---- */

static json_t *refuse_long_response(const json_t *id, size_t max)
{
	char sentence[64];

	(void)snprintf(sentence, sizeof(sentence), "the response is larger than %zu MiB", max >> 20);
	return rpc_answer_error(id, RPC_ERR_UNSUPPORTED, sentence, "request less data at a time", NULL);
}

static void send_line(struct client *c, struct bytes line)
{
	if (is_doomed(c) || line.len == 0)
		return;
	if (c->page) { /* it gets only one: it has no subscription, and none of its methods reports progress */
		ask_answer(c->page, line);
		c->page = NULL;
		server_bury(c->control, c);
		return;
	}
	if (client_backlog(c) + line.len > CLIENT_BACKLOG_BYTES_MAX || flow_write_soon(c->flow, line) == P2P_ERR_FULL)
		client_doom(c, "slow_reader", 0);
	client_touch(c);
	if (client_backlog(c) > 0)
		server_mind_backlog(c->control);
}

static void batch_free(struct batch *b)
{
	list_remove(&b->node);
	buf_deinit(&b->text);
	free(b);
}

/* A batch of nothing but notifications is not answered, not even with an empty array. */
static void batch_done_one(struct client *c, struct batch *b)
{
	if (--b->open > 0)
		return;
	if (b->err || (b->text.len > 0 && buf_put_str(&b->text, "]\n")))
		client_send(c, refuse_long_response(NULL, b->text.max));
	else
		send_line(c, buf_bytes(&b->text));
	batch_free(b);
}

void client_answer_line(struct client *c, struct batch *b, struct bytes line)
{
	if (!b) {
		send_line(c, line);
		return;
	}
	if (line.len > 0 && !b->err)
		b->err = buf_put_u8(&b->text, b->text.len ? ',' : '[') ||
			 buf_put(&b->text, bytes_head(line, line.len - 1));
	batch_done_one(c, b);
}

/* Each answer of a batch is serialized at once, so that no step has to serialize all of them. */
/* NOLINTNEXTLINE(misc-no-recursion): the error always fits */
void client_answer(struct client *c, struct batch *b, json_t *take_doc)
{
	const size_t max = c->page ? WEB_RPC_RESPONSE_BYTES_MAX : RPC_ANSWER_BYTES_MAX;
	struct buf line = BUF_WITH_MAX(max);

	if (take_doc && rpc_put(&line, take_doc) != 0)
		client_answer(c, b, refuse_long_response(json_object_get(take_doc, "id"), max));
	else
		client_answer_line(c, b, buf_bytes(&line));
	buf_deinit(&line);
	json_decref(take_doc);
}

void client_send(struct client *c, json_t *take_doc)
{
	client_answer(c, NULL, take_doc);
}

/* ---- reading ---- */

static void parse_line(struct client *c, struct bytes line)
{
	c->idle_since = loop_now(c->control->loop);
	c->next_request = 0;
	if (rpc_requests_parse(line, &c->requests) != 0) {
		client_send(c, rpc_answer_error(NULL, RPC_ERR_PARSE, NULL, NULL, NULL));
	} else if (c->requests.is_batch) {
		struct batch *b = xmalloc(sizeof(*b));

		*b = (struct batch){.text = BUF_WITH_MAX(RPC_ANSWER_BYTES_MAX), .open = (unsigned)c->requests.count};
		list_prepend(&c->batches, &b->node);
	}
}

static void run_request(struct client *c)
{
	struct batch *b = c->requests.is_batch ? list_entry(list_first(&c->batches), struct batch, node) : NULL;

	c->is_working = true;
	call_run(c, b, &c->requests.at[c->next_request++]);
	c->is_working = false;
	if (c->next_request == c->requests.count)
		rpc_requests_deinit(&c->requests);
}

static void refuse_line(struct client *c)
{
	client_send(c, rpc_answer_error(NULL, RPC_ERR_REQUEST, "the request line is too long",
		"a request line must not exceed 1600 KiB", NULL));
	client_doom(c, "long_line", CLIENT_LINGER_MS);
}

/* Subscriptions end, because clients that close gracefully wait for the end of the stream. */
static void end_input(struct client *c)
{
	c->is_input_ending = false;
	c->has_input_ended = true;
	memset(c->subs, 0, sizeof(c->subs));
	c->control->api->on_input_end(c);
}

/* No request can run now: the client has to send one, or to read its answers. In the second case nothing more is read,
 * so what we hold of it stays bounded. */
static void wait_for_client(struct client *c)
{
	c->is_paused = !takes_lines(c);
	if (c->is_paused)
		flow_pause(c->flow);
	else
		flow_resume(c->flow);
	/* Only a line that really is unfinished has a deadline, and from its first byte on. */
	if (c->is_paused || !rpc_lines_is_partial(&c->lines))
		c->line_since = MONO_NEVER;
	else if (mono_is_never(c->line_since))
		c->line_since = loop_now(c->control->loop);
	if (c->is_input_ending && !has_input(c))
		end_input(c);
	client_touch(c);
}

static bool run_step(void *arg)
{
	struct client *c = arg;
	struct bytes line = BYTES_NONE;
	int got = takes_lines(c);

	if (got && !c->requests.doc && (got = rpc_lines_next(&c->lines, &line)) > 0)
		parse_line(c, line);
	if (got > 0 && c->requests.doc && line.len <= CLIENT_READ_BYTES) /* parsing a long line is a step of its own */
		run_request(c);
	if (is_doomed(c))
		return false;
	if (got > 0 && has_input(c))
		return true;
	rpc_lines_feed(&c->lines, BYTES_NONE); /* frees the buffer of a long line */
	if (got < 0)
		refuse_line(c);
	else if (c->has_hung_up)
		client_doom(c, NULL, 0);
	else
		wait_for_client(c);
	return false;
}

static void work(struct client *c)
{
	c->is_paused = false;
	if (budget_run(c->control->loop, &c->task))
		return;
	flow_pause(c->flow);
	c->line_since = MONO_NEVER; /* the delay is not the client's */
	client_touch(c);
}

static void on_data(void *arg, struct bytes in)
{
	struct client *c = arg;

	if (is_doomed(c))
		return;
	/* A line that ended in this piece takes its deadline with it. */
	if (in.len > 0 && memchr(in.at, '\n', in.len))
		c->line_since = MONO_NEVER;
	rpc_lines_feed(&c->lines, in);
	work(c);
}

static void on_room(void *arg)
{
	struct client *c = arg;

	if (is_doomed(c))
		return;
	c->idle_since = loop_now(c->control->loop);
	if (c->is_paused)
		work(c);
	else
		client_touch(c);
}

/* A client whose requests wait is not read, so only an unterminated line can be left here. */
static void on_input_end(void *arg)
{
	struct client *c = arg;

	c->is_input_ending = true;
	if (rpc_lines_is_partial(&c->lines))
		on_data(c, BYTES_LIT("\n"));
	else
		wait_for_client(c);
}

/* A client may send requests and leave at once. Whether they run must not depend on the load. */
static void on_end(void *arg, int err)
{
	struct client *c = arg;

	(void)err; /* a client that leaves in whatever way is no news */
	c->has_hung_up = true;
	if (!list_is_linked(&c->task.node))
		client_doom(c, NULL, 0);
}

static const struct flow_handler handler = {
	.on_data = on_data,
	.on_room = on_room,
	.on_end = on_end,
	.on_input_end = on_input_end,
};

/* ---- life ---- */

static struct client *client_new(struct control *control, enum rpc_role role)
{
	struct client *c = xcalloc(1, sizeof(*c));

	c->control = control;
	c->role = role;
	c->task = (struct budget_task){
		.queue = role == RPC_ROLE_ADMIN ? BUDGET_ADMINS : BUDGET_READERS, .step = run_step, .arg = c};
	c->timer = TIMER(on_deadline, c);
	c->line_since = MONO_NEVER;
	c->idle_since = loop_now(control->loop);
	list_init(&c->tickets);
	list_init(&c->batches);
	rpc_lines_init(&c->lines, RPC_LINE_BYTES_MAX);
	list_append(&control->clients, &c->node);
	control->client_count++;
	return c;
}

void client_ask(struct control *control, struct ask_call *take_page, const struct rpc_request *q)
{
	struct client *c = client_new(control, RPC_ROLE_ADMIN); /* web_rpc.c has checked the method */

	c->page = take_page;
	call_run(c, NULL, q);
}

void client_open(struct control *control, struct flow *take_flow, const struct pipe_caller *who,
	enum rpc_role role)
{
	struct client *c = client_new(control, role);

	c->flow = take_flow;
	c->who = *who;
	flow_limit_reads(c->flow, CLIENT_READ_BYTES);
	flow_start(c->flow, &handler, c);
	client_touch(c);
}

void client_doom(struct client *c, const char *why, int64_t linger_ms)
{
	size_t backlog = client_backlog(c);

	if (is_doomed(c))
		return;
	if (c->page)
		ask_refuse(c->page);
	else if (linger_ms > 0)
		flow_close_after_write(c->flow, linger_ms);
	else
		flow_close(c->flow);
	c->flow = NULL;
	c->page = NULL;
	list_remove(&c->task.node);
	loop_timer_stop(c->control->loop, &c->timer);
	server_bury(c->control, c);
	c->control->api->on_disconnect(c);
	/* Last: the line may go out as an event to other clients. */
	if (why)
		log_warn("CONTROL", "client_dropped", kv_text("reason", why),
			kv_int("pid", c->who.pid), kv_uint("uid", c->who.uid),
			kv_uint("backlog", backlog));
}

void client_free(struct client *c)
{
	assert(is_doomed(c) && !c->is_working);
	list_each (node, &c->tickets)
		ticket_orphan(node);
	list_each (node, &c->batches)
		batch_free(list_entry(node, struct batch, node));
	rpc_requests_deinit(&c->requests);
	rpc_lines_deinit(&c->lines);
	list_remove(&c->node);
	free(c);
}
