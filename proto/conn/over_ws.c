/* SPDX-License-Identifier: Apache-2.0 */
/* The WebSocket layer below a connection's byte pipe, and the outer TLS layer if the address has one. All payload of
 * one read is passed up together, and the output of one send call leaves as one message (performance.md D11). */
#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/conn/ladder.h"

#define WEB_SESSION_BYTES 10240 /* approximate heap use of one GnuTLS session */

void over_ws_begin(struct conn *c)
{
	bool dials = c->opts.side == CONN_DIALER;

	if (c->opts.web) {
		c->web = xcalloc(1, sizeof(*c->web));
		web_init(c->web, c->opts.web, dials ? c->opts.web_host : NULL);
	}
	c->ws = xcalloc(1, sizeof(*c->ws));
	ws_init(c->ws, dials, c->opts.ws_host, c->opts.rng);
	c->opts.ws_host = BYTES_NONE; /* this field and the next two were borrowed only for this call */
	c->opts.web_host = NULL;
	c->opts.web = NULL;
}

void over_ws_end(struct conn *c)
{
	if (c->web)
		web_deinit(c->web);
	if (c->ws)
		ws_deinit(c->ws);
	free(c->web);
	free(c->ws);
	c->web = NULL;
	c->ws = NULL;
}

void over_ws_mute(struct conn *c)
{
	if (c->web)
		web_deinit(c->web);
	if (c->ws)
		ws_deinit(c->ws);
}

size_t over_ws_memory(const struct conn *c)
{
	size_t sum = 0;

	if (c->ws)
		sum += sizeof(*c->ws) + c->ws->head.cap + c->ws->wire.cap;
	if (c->web)
		sum += sizeof(*c->web) + c->web->wire.cap + (c->web->session ? WEB_SESSION_BYTES : 0);
	return sum;
}

/* Ends the connection because the WebSocket or TLS layer has ended. */
static void end_connection(struct conn *c, int err, const char *why, const char *detail)
{
	if (err == P2P_ERR_CLOSED)
		conn_eof(c, err);
	else if (conn_at(c) != AT_CLOSED)
		conn_over_after_input(c, err, why, detail);
}

/* Decodes WebSocket frames and passes their payload to the pipe. */
static int recv_frames(struct conn *c, struct bytes in, struct buf *carried, mono_t now)
{
	int err, pipe_err = 0;

	(void)buf_reserve(carried, in.len); /* the buffer has no size limit */
	err = ws_recv(c->ws, in, carried);
	if (carried->len)
		pipe_err = pipe_recv(c, buf_bytes(carried), now);
	buf_reset(carried);
	if (err)
		end_connection(c, err, c->ws->why, NULL);
	return pipe_err ? pipe_err : err;
}

static int recv_tls(struct conn *c, struct bytes in, struct conn_scratch *scratch, mono_t now)
{
	int err = web_recv(c->web, in, &scratch->opened), ws_err = 0;

	if (scratch->opened.len)
		ws_err = recv_frames(c, buf_bytes(&scratch->opened), &scratch->carried, now);
	buf_reset(&scratch->opened);
	if (err)
		end_connection(c, err, c->web->why, c->web->detail);
	return ws_err ? ws_err : err;
}

int over_ws_recv(struct conn *c, struct bytes in, mono_t now)
{
	struct conn_scratch own = {0}, *scratch = c->opts.scratch ? c->opts.scratch : &own;
	int err;

	if (conn_at(c) == AT_CLOSED)
		return P2P_ERR_CLOSED;
	if (conn_at(c) == AT_CLOSING || in.len == 0)
		return 0;
	c->now = now;
	ladder_heard(c);
	err = c->web ? recv_tls(c, in, scratch, now) : recv_frames(c, in, &scratch->carried, now);
	buf_deinit(&own.carried);
	buf_deinit(&own.opened);
	return err;
}

static void send_frames(struct conn *c, struct buf *out, size_t budget, mono_t now)
{
	size_t begin;

	ws_send(c->ws, out); /* a listener's upgrade response must precede all frames */
	if (c->ws->state == WS_OPEN) {
		begin = ws_begin_message(c->ws, out);
		if (begin == SIZE_MAX)
			return;
		pipe_send(c, out, budget, now);
		ws_end_message(c->ws, out, begin);
	}
	if (conn_at(c) == AT_CLOSED && !pipe_wants_send(c)) {
		ws_shutdown(c->ws);
		ws_send(c->ws, out);
	}
}

void over_ws_send(struct conn *c, struct buf *out, size_t budget, mono_t now)
{
	struct buf own = BUF_INIT, *frames = c->opts.scratch ? &c->opts.scratch->opened : &own;

	if (!c->web) {
		send_frames(c, out, budget, now);
		return;
	}
	if (c->web->is_ready) {
		send_frames(c, frames, budget, now);
		if (frames->len && web_seal(c->web, buf_bytes(frames)))
			end_connection(c, P2P_ERR_CRYPTO, c->web->why, c->web->detail);
		buf_reset(frames);
	}
	if (conn_at(c) == AT_CLOSED)
		web_shutdown(c->web);
	if (c->web->wire.len && buf_put(out, buf_bytes(&c->web->wire)) == 0)
		buf_deinit(&c->web->wire);
	buf_deinit(&own);
}

bool over_ws_wants_send(const struct conn *c)
{
	bool has_frames = ws_wants_send(c->ws) || (c->ws->state == WS_OPEN && pipe_wants_send(c));

	return c->web ? c->web->wire.len || (c->web->is_ready && has_frames) : has_frames;
}
