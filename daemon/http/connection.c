/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/http/connection.h"

#include <stdlib.h>

#include "proto/base/mem.h"
#include "proto/tls/web.h"

struct http_conn {
	struct flow *flow;
	struct web tls;
	bool is_tls;
	const struct http_conn_handler *handler;
	void *arg;
	bool *ret_closed; /* set to true if the running callback closes the connection */
};

struct http_conn *http_conn_new(struct flow *take_flow, struct web_cert *cert)
{
	struct http_conn *w = xcalloc(1, sizeof(*w));

	w->flow = take_flow;
	w->is_tls = cert != NULL;
	if (cert)
		web_init(&w->tls, cert, NULL);
	return w;
}

/* Sends the pending TLS records. */
static void flush_tls(struct http_conn *w)
{
	if (w->tls.wire.len)
		(void)flow_write(w->flow, buf_bytes(&w->tls.wire)); /* on_end reports errors */
	buf_reset(&w->tls.wire);
	buf_trim(&w->tls.wire, 0);
}

static void on_data(void *arg, struct bytes in)
{
	struct http_conn *w = arg;
	struct buf plain = BUF_INIT;
	bool is_closed = false;
	int err;

	if (!w->is_tls) {
		w->handler->on_data(w->arg, in);
		return;
	}
	err = web_recv(&w->tls, in, &plain);
	flush_tls(w);
	w->ret_closed = &is_closed;
	if (plain.len)
		w->handler->on_data(w->arg, buf_bytes(&plain));
	buf_deinit(&plain);
	if (is_closed)
		return;
	w->ret_closed = NULL;
	if (err)
		w->handler->on_end(w->arg);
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
	flow_pause(w->flow);
}

void http_conn_resume(struct http_conn *w)
{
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
	free(w);
}
