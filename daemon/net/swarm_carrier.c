/* SPDX-License-Identifier: Apache-2.0 */
/* swarm_carrier.c: what lies below a conn: a TCP flow of its own, a UDP port that it shares, or a stream through a
 * relay. */
#include <stdlib.h>

#include "daemon/net/quic_ports.h"
#include "daemon/net/swarm_private.h"
#include "proto/base/err.h"

#define SENDS_PER_TURN  16   /* of SWARM_SEND_BYTES for one connection; the others wait meanwhile */
#define LAST_BYTES_MS   1000 /* a goodbye that the kernel does not take at once may take so long */

void swarm_set_dscp(struct swarm *s, uint8_t dscp)
{
	s->dscp = dscp;
}

uint8_t swarm_get_dscp(const struct swarm *s)
{
	return s->dscp;
}

static uint8_t choose_dscp(const struct swarm_entry *e, mono_t now)
{
	return e->is_marked && !conn_is_bulk(e->conn, now) ? e->swarm->dscp : 0;
}

static void mark_flow(struct swarm_entry *e, mono_t now)
{
	uint8_t dscp = choose_dscp(e, now);

	if (dscp == e->flow_dscp)
		return;
	/* The mark would also apply to the end of a transfer that the kernel still holds. */
	if (dscp != 0 && flow_count_unacked(e->flow) > CONN_BULK_BYTES)
		return;
	flow_set_dscp(e->flow, dscp);
	e->flow_dscp = dscp;
}

/* Room for what did not fit before. */
static void sent(struct swarm_entry *e)
{
	if (!e->is_over)
		swarm_drain(e);
}

static bool flow_send(struct swarm_entry *e)
{
	struct swarm *s = e->swarm;
	mono_t now = loop_now(s->opts.loop);

	for (int i = 0; i < SENDS_PER_TURN; i++) {
		if (flow_queued(e->flow) || (!e->is_over && !conn_wants_send(e->conn)))
			return false;
		buf_reset(&s->out);
		conn_send(e->conn, &s->out, SWARM_SEND_BYTES, now);
		if (!s->out.len)
			return false;
		s->stats.bytes_out += s->out.len;
		mark_flow(e, now);
		if (flow_write(e->flow, buf_bytes(&s->out)))
			return false; /* its on_end follows */
		sent(e);
	}
	return true;
}

static bool port_send(struct swarm_entry *e)
{
	struct swarm *s = e->swarm;
	mono_t now = loop_now(s->opts.loop);

	for (int i = 0; i < SENDS_PER_TURN; i++) {
		const struct datagram_path *path;
		struct quic_port *port = route_find_port(e, &path);
		struct datagram_train train;

		/* A blocked port says when it takes more. */
		if (quic_port_is_blocked(port) || (!e->is_over && !conn_wants_send(e->conn)))
			return false;
		buf_reset(&s->out);
		if (!conn_send_train(e->conn, &s->out, SWARM_SEND_BYTES, now, &train))
			return false;
		s->stats.quic_bytes_out += s->out.len;
		e->bytes_out += s->out.len;
		if (path)
			train.path = *path;
		train.dscp = choose_dscp(e, now);
		quic_port_send(port, &train, buf_bytes(&s->out));
		sent(e);
	}
	return true;
}

/* What it did not take before. False while some of it still waits. */
static bool pipe_drain(struct swarm_entry *e)
{
	struct relayed *r = e->relayed;
	size_t n = r->waits.len ? r->pipe.write(r->pipe.arg, buf_bytes(&r->waits)) : 0;

	e->bytes_out += n;
	buf_drop(&r->waits, n);
	if (!r->waits.len)
		buf_deinit(&r->waits);
	return !r->waits.len;
}

/* These bytes are counted where they leave the machine: in the connection to the relay. */
static bool pipe_send(struct swarm_entry *e)
{
	struct swarm *s = e->swarm;
	mono_t now = loop_now(s->opts.loop);

	for (int i = 0; i < SENDS_PER_TURN; i++) {
		if (!pipe_drain(e) || (!e->is_over && !conn_wants_send(e->conn)))
			return false;
		buf_reset(&s->out);
		conn_send(e->conn, &s->out, SWARM_SEND_BYTES, now);
		if (!s->out.len)
			return false;
		(void)buf_put(&e->relayed->waits, buf_bytes(&s->out)); /* no maximum: it was empty */
		(void)pipe_drain(e);
		sent(e);
	}
	return true;
}

bool carrier_send(struct swarm_entry *e)
{
	if (e->relayed)
		return pipe_send(e);
	return e->port ? port_send(e) : flow_send(e);
}

void carrier_poke(struct swarm_entry *e)
{
	const struct datagram_path *path;
	struct quic_port *port;
	struct conn_info info;
	size_t sent;

	if (!e->port)
		return;
	conn_info(e->conn, &info);
	port = route_find_port(e, &path);
	sent = quic_port_poke(port, path ? path : &info.path);
	e->swarm->stats.quic_bytes_out += sent;
	e->bytes_out += sent;
}

size_t carrier_queued(const struct swarm_entry *e)
{
	return e->flow ? flow_queued(e->flow) : e->relayed ? e->relayed->waits.len : 0;
}

/* something waits and nothing has left for SWARM_STALL_MS. */
static mono_t stall_deadline(struct swarm_entry *e, mono_t now)
{
	uint64_t out = carrier_bytes_out(e);

	if (!carrier_queued(e)) {
		e->stuck_at = MONO_NEVER;
		return MONO_NEVER;
	}
	if (out != e->out_seen || mono_is_never(e->stuck_at)) {
		e->out_seen = out;
		e->stuck_at = now;
	}
	return mono_add_ms(e->stuck_at, SWARM_STALL_MS);
}

mono_t carrier_deadline(struct swarm_entry *e, mono_t now, int *ret_err, const char **ret_why)
{
	if (e->port) {
		*ret_err = P2P_ERR_REFUSED;
		*ret_why = "remote_unreachable";
		return e->nobody_by;
	}
	*ret_err = P2P_ERR_TIMEOUT;
	*ret_why = "stalled";
	return stall_deadline(e, now);
}

static void pipe_read(struct relayed *r, bool reads)
{
	bool was_held = r->is_held;

	r->is_held = !reads;
	if (was_held && reads)
		r->pipe.resume(r->pipe.arg);
}

void carrier_read(struct swarm_entry *e, bool reads)
{
	if (e->relayed)
		pipe_read(e->relayed, reads);
	if (!e->flow)
		return;
	if (reads)
		flow_resume(e->flow);
	else
		flow_pause(e->flow);
}

uint64_t carrier_bytes_in(const struct swarm_entry *e)
{
	return e->flow ? flow_bytes_in(e->flow) : e->bytes_in;
}

uint64_t carrier_bytes_out(const struct swarm_entry *e)
{
	return e->flow ? flow_bytes_out(e->flow) : e->bytes_out;
}

void carrier_end(struct swarm_entry *e, bool gently)
{
	if (e->flow && gently)
		flow_close_after_write(e->flow, LAST_BYTES_MS);
	else
		flow_close(e->flow);
	e->flow = NULL;
	if (e->port)
		quic_port_release(e->port);
	e->port = NULL;
	if (!e->relayed)
		return;
	e->relayed->pipe.close(e->relayed->pipe.arg, gently && !e->relayed->waits.len);
	buf_deinit(&e->relayed->waits);
	free(e->relayed);
	e->relayed = NULL;
}
