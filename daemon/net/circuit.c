/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/net/circuit.h"

#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/libp2p/framed.h"
#include "proto/libp2p/relay.h"

/* ---- a stream that carries a connection ---- */

struct circuit {
	struct swarm *swarm;
	struct stream *stream;
	uint64_t conn; /* owns this struct */
};

static void on_data(struct stream *s, struct bytes in)
{
	struct circuit *c = stream_user(s);
	size_t taken = swarm_pipe_recv(c->swarm, c->conn, in);

	if (taken < in.len)
		stream_took(s, taken);
}

static void on_room(struct stream *s)
{
	struct circuit *c = stream_user(s);

	swarm_pipe_room(c->swarm, c->conn);
}

static void on_end(struct stream *s)
{
	struct circuit *c = stream_user(s);

	swarm_pipe_end(c->swarm, c->conn, P2P_ERR_CLOSED);
}

static void on_gone(struct stream *s, int err)
{
	struct circuit *c = stream_user(s);

	c->stream = NULL;
	swarm_pipe_end(c->swarm, c->conn, err ? err : P2P_ERR_CLOSED);
}

static const struct stream_handler circuit_handler = {
	.on_data = on_data, .on_room = on_room, .on_end = on_end, .on_gone = on_gone};

/* After a graceful close, the stream only waits to be freed. */
static void on_closing_gone(struct stream *s, int err)
{
	(void)s;
	(void)err;
}
static const struct stream_handler closing_handler = {.on_gone = on_closing_gone};

static size_t pipe_write(void *arg, struct bytes data)
{
	struct circuit *c = arg;

	return c->stream ? stream_write(c->stream, data) : data.len; /* after the end, discard */
}

static void pipe_resume(void *arg)
{
	struct circuit *c = arg;
	struct bytes in = c->stream ? stream_unread(c->stream) : BYTES_NONE;

	if (in.len)
		stream_took(c->stream, swarm_pipe_recv(c->swarm, c->conn, in));
}

static void pipe_close(void *arg, bool is_graceful)
{
	struct circuit *c = arg;

	if (c->stream && is_graceful) {
		stream_attach(c->stream, &closing_handler, NULL,
			mono_add_ms(loop_now(stream_loop(c->stream)), CIRCUIT_CLOSE_MS));
		stream_end(c->stream);
	} else if (c->stream) {
		stream_reset(c->stream);
	}
	free(c);
}

uint64_t circuit_take(struct stream *take_stream, struct bytes early, enum conn_side side,
	const struct peer_id *expected, const struct maddr *remote, const struct swarm_birth *birth)
{
	struct circuit *c = xcalloc(1, sizeof(*c));
	struct swarm_pipe pipe = {.arg = c, .write = pipe_write, .resume = pipe_resume, .close = pipe_close};
	struct swarm *swarm = stream_swarm(take_stream);
	uint64_t conn;

	*c = (struct circuit){.swarm = swarm, .stream = take_stream};
	stream_attach(take_stream, &circuit_handler, c, MONO_NEVER);
	conn = swarm_take_pipe(swarm, &pipe, side, expected, remote, birth);
	if (!conn)
		return 0; /* the swarm has closed the pipe and freed `c` */
	c->conn = conn;
	if (early.len)
		(void)swarm_pipe_recv(swarm, conn, early); /* a new connection accepts all of it */
	return conn;
}

/* ---- dialing through a relay ---- */

struct circuit_dial {
	struct stream *stream;
	struct framed in;
	circuit_dialled_fn *on_done;
	void *arg;
};

static void dial_free(struct circuit_dial *d)
{
	framed_deinit(&d->in);
	free(d);
}

static int status_to_err(unsigned status)
{
	switch (status) {
	case RELAY_NO_RESERVATION: return P2P_ERR_NOT_FOUND;
	case RELAY_PERMISSION_DENIED: return P2P_ERR_DENIED;
	case RELAY_RESERVATION_REFUSED:
	case RELAY_RESOURCE_LIMIT_EXCEEDED: return P2P_ERR_FULL;
	case RELAY_CONNECTION_FAILED: return P2P_ERR_UNREACHABLE;
	default: return P2P_ERR_PROTOCOL;
	}
}

static void dial_failed(struct circuit_dial *d, int err, const char *why)
{
	circuit_dialled_fn *on_done = d->on_done;
	void *arg = d->arg;

	dial_free(d);
	on_done(arg, err, why, NULL, BYTES_NONE);
}

static void dial_on_data(struct stream *s, struct bytes in)
{
	struct circuit_dial *d = stream_user(s);
	circuit_dialled_fn *on_done = d->on_done;
	struct relay_message m;
	struct bytes text;
	void *arg = d->arg;
	int err = framed_take(&d->in, &in, &text);

	if (err == P2P_ERR_AGAIN)
		return;
	if (!err)
		err = relay_hop_parse(text, &m);
	if (err || m.type != RELAY_STATUS || m.status != RELAY_OK) {
		bool is_answer = !err && m.type == RELAY_STATUS;

		stream_reset(s);
		dial_failed(d, is_answer ? status_to_err(m.status) : P2P_ERR_PROTOCOL,
			is_answer ? relay_status_name(m.status) : "relay_malformed");
		return;
	}
	dial_free(d);
	on_done(arg, 0, "", s, in);
}

static void dial_on_end(struct stream *s)
{
	struct circuit_dial *d = stream_user(s);

	stream_reset(s);
	dial_failed(d, P2P_ERR_PROTOCOL, "relay_malformed");
}

static void dial_on_gone(struct stream *s, int err)
{
	dial_failed(stream_user(s), err ? err : P2P_ERR_CLOSED, err == P2P_ERR_UNSUPPORTED ? "no_relay" : "");
}

static const struct stream_handler dial_handler = {
	.on_data = dial_on_data, .on_end = dial_on_end, .on_gone = dial_on_gone};

int circuit_dial(struct streams *st, uint64_t conn, const struct peer_id *peer, circuit_dialled_fn *on_done, void *arg,
	struct circuit_dial **ret)
{
	struct relay_message m = {.type = RELAY_CONNECT, .peer = *peer};
	struct circuit_dial *d = xcalloc(1, sizeof(*d));
	struct buf text = BUF_INIT;
	mono_t deadline = mono_add_ms(loop_now(swarm_loop(streams_swarm(st))), CIRCUIT_DIAL_MS);
	int err = stream_open(st, conn, RELAY_HOP_PROTOCOL, &dial_handler, d, deadline, &d->stream);

	framed_init(&d->in, RELAY_BYTES_MAX);
	if (err) {
		dial_free(d);
		return err;
	}
	d->on_done = on_done;
	d->arg = arg;
	(void)relay_hop_put(&text, &m, NULL);                  /* unbounded buffer */
	(void)stream_write(d->stream, buf_bytes(&text)); /* the first message always fits */
	buf_deinit(&text);
	*ret = d;
	return 0;
}

void circuit_dial_cancel(struct circuit_dial *d)
{
	stream_reset(d->stream);
	dial_free(d);
}
