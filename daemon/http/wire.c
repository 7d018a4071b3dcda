/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/http/wire.h"

#include <stdlib.h>

#include "proto/base/mem.h"
#include "proto/tls/web.h"

struct wire {
	struct flow *flow;
	struct web tls;
	bool is_tls;
	const struct wire_handler *handler;
	void *arg;
	bool *ret_gone; /* of the callback that is running: it was closed meanwhile */
};

struct wire *wire_new(struct flow *take_flow, struct web_cert *cert)
{
	struct wire *w = xcalloc(1, sizeof(*w));

	w->flow = take_flow;
	w->is_tls = cert != NULL;
	if (cert)
		web_init(&w->tls, cert, NULL);
	return w;
}

/* What TLS has to say. */
static void flush(struct wire *w)
{
	if (w->tls.wire.len)
		(void)flow_write(w->flow, buf_bytes(&w->tls.wire)); /* on_end tells of errors */
	buf_reset(&w->tls.wire);
	buf_trim(&w->tls.wire, 0);
}

static void on_data(void *arg, struct bytes in)
{
	struct wire *w = arg;
	struct buf plain = BUF_INIT;
	bool gone = false;
	int err;

	if (!w->is_tls) {
		w->handler->on_data(w->arg, in);
		return;
	}
	err = web_recv(&w->tls, in, &plain);
	flush(w);
	w->ret_gone = &gone;
	if (plain.len)
		w->handler->on_data(w->arg, buf_bytes(&plain));
	buf_deinit(&plain);
	if (gone)
		return;
	w->ret_gone = NULL;
	if (err)
		w->handler->on_end(w->arg);
}

static void on_room(void *arg)
{
	struct wire *w = arg;

	if (w->handler->on_room)
		w->handler->on_room(w->arg);
}

static void on_end(void *arg, int err)
{
	struct wire *w = arg;

	(void)err; /* a client that leaves in whatever way is no news */
	w->handler->on_end(w->arg);
}

void wire_start(struct wire *w, const struct wire_handler *handler, void *arg)
{
	static const struct flow_handler flow = {.on_data = on_data, .on_room = on_room, .on_end = on_end};
	bool is_first = !w->handler;

	w->handler = handler;
	w->arg = arg;
	if (is_first)
		flow_start(w->flow, &flow, w);
}

void wire_write(struct wire *w, struct bytes data)
{
	if (!w->is_tls) {
		(void)flow_write(w->flow, data); /* on_end tells of errors */
		return;
	}
	if (w->tls.is_ready)
		(void)web_seal(&w->tls, data); /* likewise */
	flush(w);
}

void wire_limit_unread(struct wire *w, int bytes)
{
	flow_limit_unread(w->flow, bytes);
}

size_t wire_queued(const struct wire *w)
{
	return flow_queued(w->flow);
}

uint64_t wire_taken(const struct wire *w)
{
	return flow_bytes_out(w->flow);
}

void wire_pause(struct wire *w)
{
	flow_pause(w->flow);
}

void wire_resume(struct wire *w)
{
	flow_resume(w->flow);
}

void wire_close(struct wire *w, int64_t linger_ms)
{
	if (w->is_tls) {
		web_shutdown(&w->tls);
		flush(w);
		web_deinit(&w->tls);
	}
	if (linger_ms > 0)
		flow_close_after_write(w->flow, linger_ms);
	else
		flow_close(w->flow);
	if (w->ret_gone)
		*w->ret_gone = true;
	free(w);
}
