/* SPDX-License-Identifier: Apache-2.0 */
/* hole_punch_dial.c: the packets that both sides send at the same moment (nat-protocol.md 4; quic.md 9).
 *
 * With QUIC, the side that dialed the relayed connection dials, and the other side sends random packets to open its
 * NAT. With TCP, both connect from their listening ports, and simultaneous open yields one connection. */
#include "daemon/nat/hole_punch_private.h"

/* After this delay the listening side also dials. Its NAT may be symmetric while the peer's admits any source. */
#define REVERSE_DIAL_MS      1000
#define TCP_RETRY_MS 100  /* a NAT may refuse the connection until the peer has sent a packet */

void punch_set_targets(struct punch *h, const struct dcutr_message *m)
{
	struct maddr_ip to;

	if (h->drawn_port && dcutr_find_drawn_port(m, MADDR_QUIC, &to))
		h->reserved = quic_port_reserve(h->owner->opts.ports, h->drawn_port, &to);
	for (size_t i = 0; i < m->addr_count; i++)
		h->targets[i] = (struct target){.punch = h, .at = m->addrs[i]};
	h->target_count = m->addr_count;
}

static void on_connected(void *arg, int err, struct flow *take_flow)
{
	struct target *a = arg;
	struct punch *h = a->punch;
	struct hole_puncher *p = h->owner;
	struct maddr_ip local = {.family = 4}, remote = {.family = 4};

	a->tcp = NULL;
	if (err)
		return; /* the timer retries */
	a->is_taken = true;
	(void)tcp_addresses(take_flow, &local, &remote); /* for display only; a dead socket fails next */
	/* The handshake authenticates the peer, as on any connection. */
	p->made[p->made_count++ % HOLE_PUNCHES_MAX] = swarm_take(
		p->swarm, take_flow, h->side, h->side == CONN_DIALER ? &h->peer : NULL, &remote, &local, NULL);
}

static void connect_tcp(struct target *a)
{
	struct punch *h = a->punch;
	struct maddr_ip to;
	int64_t left_ms = mono_since_ms(h->until, loop_now(h->owner->loop));

	if (a->tcp || a->is_taken || maddr_kind(&a->at) != MADDR_TCP || !h->owner->listener || left_ms <= 0 ||
		maddr_to_ip(&a->at, &to))
		return;
	if (listener_dial(
		    h->owner->listener, to.family == 4 ? h->drawn_port : 0, &to, left_ms, on_connected, a, &a->tcp))
		a->is_taken = true; /* no listener in that address family */
}

static void on_dialled(void *arg, const struct dial_result *r)
{
	struct punch *h = arg;

	(void)r; /* the swarm reports a new connection */
	h->dial = NULL;
}

static void dial_quic(struct punch *h)
{
	struct maddr addrs[DCUTR_ADDRS_MAX];
	struct dial_request req = {.expected = h->peer, .addrs = addrs, .on_done = on_dialled, .arg = h};

	for (size_t i = 0; i < h->target_count; i++)
		if (maddr_kind(&h->targets[i].at) == MADDR_QUIC)
			addrs[req.addr_count++] = h->targets[i].at;
	if (h->dial) {
		dial_cancel(h->dial);
		h->dial = NULL;
	}
	if (req.addr_count && dialer_dial(h->owner->opts.dialer, &req, &h->dial))
		h->dial = NULL;
}

void punch_send_next(struct punch *h)
{
	struct hole_puncher *p = h->owner;
	int64_t wait = TCP_RETRY_MS;

	for (size_t i = 0; i < h->target_count; i++) {
		struct maddr_ip to;

		connect_tcp(&h->targets[i]);
		if (h->side == CONN_LISTENER && h->packets < DCUTR_PACKETS_MAX &&
			maddr_kind(&h->targets[i].at) == MADDR_QUIC && maddr_to_ip(&h->targets[i].at, &to) == 0)
			quic_ports_punch(p->opts.ports, &to);
	}
	if (h->side == CONN_LISTENER && !h->has_dialed &&
		mono_since_ms(h->until, loop_now(p->loop)) <= DCUTR_PUNCH_MS - REVERSE_DIAL_MS) {
		h->has_dialed = true;
		dial_quic(h);
	}
	if (h->side == CONN_LISTENER)
		wait = dcutr_packet_wait_ms(h->packets++, rng_below(p->opts.rng, UINT32_MAX));
	loop_timer_set(p->loop, &h->timer, mono_min(h->until, mono_add_ms(loop_now(p->loop), wait)));
}

void punch_start(struct punch *h)
{
	h->packets = 0;
	h->has_dialed = false;
	if (h->side == CONN_DIALER)
		dial_quic(h);
	punch_send_next(h);
}

void punch_stop(struct punch *h)
{
	for (size_t i = 0; i < h->target_count; i++)
		if (h->targets[i].tcp)
			tcp_dial_cancel(h->targets[i].tcp);
	h->target_count = 0;
	if (h->dial)
		dial_cancel(h->dial);
	h->dial = NULL;
	if (h->reserved)
		quic_port_shut(h->reserved);
	h->reserved = NULL;
	if (h->stream)
		stream_reset(h->stream);
	h->stream = NULL;
}
