/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/http/connection.h"

#include <stdlib.h>

#include "daemon/io/budget.h"
#include "proto/base/mem.h"
#include "proto/tls/web.h"

struct http_conn {
	struct loop *loop;
	struct flow *flow;
	struct budget_task task;
	struct bytes input; /* for the task: in the loop's read buffer, or in `held` while the task waits */
	struct buf held;
	bool is_paused; /* by the owner */
	struct web tls;
	bool is_tls;
	const struct http_conn_handler *handler;
	void *arg;
	bool *ret_closed; /* set to true if the running callback closes the connection */
};

/* Sends the pending TLS records. */
static void flush_tls(struct http_conn *w)
{
	if (w->tls.wire.len)
		(void)flow_write(w->flow, buf_bytes(&w->tls.wire)); /* on_end reports errors */
	buf_reset(&w->tls.wire);
	buf_trim(&w->tls.wire, 0);
}

static bool process_input(void *arg)
{
	struct http_conn *w = arg;
	struct buf plain = BUF_INIT, held = BUF_INIT;
	struct bytes in = w->input;
	bool is_closed = false;
	int err = 0;

	buf_swap(&held, &w->held); /* it must outlive a close by the owner */
	if (!w->is_paused)
		flow_resume(w->flow);
	if (w->is_tls) {
		err = web_recv(&w->tls, in, &plain);
		in = buf_bytes(&plain);
		flush_tls(w);
	}
	w->ret_closed = &is_closed;
	if (in.len)
		w->handler->on_data(w->arg, in);
	buf_deinit(&plain);
	buf_deinit(&held);
	if (is_closed)
		return false;
	w->ret_closed = NULL;
	if (err)
		w->handler->on_end(w->arg);
	return false;
}

struct http_conn *http_conn_new(struct loop *loop, struct flow *take_flow, struct web_cert *cert)
{
	struct http_conn *w = xmalloc(sizeof(*w));

	*w = (struct http_conn){.loop = loop, .flow = take_flow, .is_tls = cert != NULL};
	w->task = (struct budget_task){.queue = BUDGET_NETWORK, .step = process_input, .arg = w};
	if (cert)
		web_init(&w->tls, cert, NULL);
	return w;
}

static void on_data(void *arg, struct bytes in)
{
	struct http_conn *w = arg;

	w->input = in;
	if (budget_run(w->loop, &w->task))
		return;
	flow_pause(w->flow);
	(void)buf_put(&w->held, in); /* no maximum */
	w->input = buf_bytes(&w->held);
}

static void on_room(void *arg)
{
	struct http_conn *w = arg;

	if (w->handler->on_room)
		w->handler->on_room(w->arg);
}

static void on_end(void *arg, int err)
{
	struct http_conn *w = arg;

	(void)err; /* the reason for a disconnect does not matter */
	w->handler->on_end(w->arg);
}

void http_conn_start(struct http_conn *w, const struct http_conn_handler *handler, void *arg)
{
	static const struct flow_handler flow = {.on_data = on_data, .on_room = on_room, .on_end = on_end};
	bool is_first = !w->handler;

	w->handler = handler;
	w->arg = arg;
	if (is_first)
		flow_start(w->flow, &flow, w);
}

void http_conn_write(struct http_conn *w, struct bytes data)
{
	if (!w->is_tls) {
		(void)flow_write(w->flow, data); /* on_end reports errors */
		return;
	}
	if (w->tls.is_ready)
		(void)web_seal(&w->tls, data); /* on_end reports errors */
	flush_tls(w);
}

void http_conn_limit_unread(struct http_conn *w, int bytes)
{
	flow_limit_unread(w->flow, bytes);
}

size_t http_conn_queued(const struct http_conn *w)
{
	return flow_queued(w->flow);
}

uint64_t http_conn_bytes_sent(const struct http_conn *w)
{
	return flow_bytes_out(w->flow);
}

void http_conn_pause(struct http_conn *w)
{
	w->is_paused = true;
	flow_pause(w->flow);
}

void http_conn_resume(struct http_conn *w)
{
	w->is_paused = false;
	if (!list_is_linked(&w->task.node))
		flow_resume(w->flow);
}

void http_conn_close(struct http_conn *w, int64_t linger_ms)
{
	if (w->is_tls) {
		web_shutdown(&w->tls);
		flush_tls(w);
		web_deinit(&w->tls);
	}
	if (linger_ms > 0)
		flow_close_after_write(w->flow, linger_ms);
	else
		flow_close(w->flow);
	if (w->ret_closed)
		*w->ret_closed = true;
	list_remove(&w->task.node);
	buf_deinit(&w->held);
	free(w);
}
