/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/nat/hole_punch.h"

#include <stdlib.h>

#include "daemon/io/proxy.h"
#include "daemon/nat/hole_punch_private.h"
#include "daemon/sys/log.h"
#include "daemon/sys/metrics.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/libp2p/framed.h"

/* ---- observed addresses ---- */

static void add_addr(struct dcutr_message *m, const struct maddr *a)
{
	for (size_t i = 0; i < m->addr_count; i++)
		if (maddr_eq(&m->addrs[i], a))
			return;
	if (m->addr_count < DCUTR_ADDRS_MAX && dcutr_may_punch(a))
		m->addrs[m->addr_count++] = *a;
}

/* QUIC sends from its listening port, so an observed QUIC address can be dialed as it is. A TCP candidate combines
 * the observed IP with the source port of this attempt, which most routers preserve. */
static void add_tcp_addr(const struct punch *h, struct dcutr_message *m, struct maddr_ip ip)
{
	const struct hole_puncher *p = h->owner;
	struct listen_door sockets[LISTEN_DOORS_MAX];
	size_t count = p->listener ? listener_doors(p->listener, sockets, LISTEN_DOORS_MAX) : 0;
	struct maddr a;

	for (size_t i = 0; i < count; i++)
		if (sockets[i].has_tcp && sockets[i].ip.family == ip.family) {
			ip.port = ip.family == 4 && h->drawn_port ? h->drawn_port : sockets[i].ip.port;
			maddr_from_ip_tcp(&ip, &a);
			add_addr(m, &a);
			return;
		}
}

static void add_own_addrs(const struct punch *h, struct dcutr_message *m)
{
	const struct hole_puncher *p = h->owner;
	struct maddr own[SELF_ADDRS_MAX], a;
	size_t count = self_addrs(p->opts.self, NULL, own, SELF_ADDRS_MAX);

	for (size_t i = 0; i < count; i++)
		add_addr(m, &own[i]);
	for (size_t i = 0; i < p->observed.count; i++) {
		maddr_from_ip_quic(&p->observed.at[i].ip, &a);
		if (p->observed.at[i].ip.port)
			add_addr(m, &a);
		add_tcp_addr(h, m, p->observed.at[i].ip);
	}
	for (size_t i = 0; h->drawn_port && i < p->observed.count; i++) {
		struct maddr_ip ip = p->observed.at[i].ip;

		if (ip.family == 4 && ip.port) {
			ip.port = h->drawn_port;
			maddr_from_ip_quic(&ip, &a);
			add_addr(m, &a);
			return;
		}
	}
}

/* A broken TCP connection between the two listening ports blocks that pair: for minutes in the kernel, and for up to
 * days in a NAT, which then stops preserving the port. Likewise, the UDP mappings of a host's former address can make
 * a NAT use another port than the relay observes. So each attempt of a round but the first draws a port. */
static uint16_t draw_port(const struct hole_puncher *p)
{
	return (uint16_t)(DCUTR_DRAWN_PORT_MIN + rng_below(p->opts.rng, UINT16_MAX - DCUTR_DRAWN_PORT_MIN));
}

/* ---- one upgrade ---- */

static void punch_free(struct punch *h)
{
	punch_stop(h);
	framed_deinit(&h->in);
	loop_timer_stop(h->owner->loop, &h->timer);
	list_remove(&h->node);
	h->owner->count--;
	free(h);
}

static struct punch *find_punch(const struct hole_puncher *p, uint64_t conn)
{
	list_each(node, &p->all) {
		struct punch *h = list_entry(node, struct punch, node);

		if (h->conn == conn)
			return h;
	}
	return NULL;
}

static bool is_direct(struct hole_puncher *p, const struct peer_id *peer)
{
	struct swarm_conn c;
	uint64_t conn = swarm_find(p->swarm, peer);

	return conn && swarm_get(p->swarm, conn, &c) && maddr_kind(&c.remote) != MADDR_CIRCUIT;
}

/* One side has no address to offer yet, or the peer declined. This does not count as a failure, and is retried soon. */
static void postpone_attempt(struct punch *h)
{
	struct hole_puncher *p = h->owner;

	h->step = PUNCH_IDLE;
	if (h->side == CONN_LISTENER)
		loop_timer_in_ms(p->loop, &h->timer, dcutr_start_retry_ms(h->postponements++));
	else
		punch_stop(h); /* the peer's CONNECT may have reserved a port */
}

/* Ends a failed attempt. The initiator schedules the next one. */
static void fail_attempt(struct punch *h)
{
	struct hole_puncher *p = h->owner;
	mono_t now = loop_now(p->loop);

	punch_stop(h);
	if (is_direct(p, &h->peer)) { /* through another attempt, which on_up() has counted */
		punch_free(h);
		return;
	}
	p->stats.failed++;
	metric_inc(M_HOLEPUNCH, "failed");
	h->step = PUNCH_IDLE;
	if (h->side == CONN_DIALER) {
		loop_timer_stop(p->loop, &h->timer);
		return;
	}
	if (++h->tries % DCUTR_TRIES)
		loop_timer_set(p->loop, &h->timer, now);
	else
		loop_timer_in_ms(p->loop, &h->timer, dcutr_backoff_ms(h->tries / DCUTR_TRIES));
}

static void send_message(struct stream *s, enum dcutr_type type, const struct punch *with_ours)
{
	struct dcutr_message m = {.type = type};
	struct buf out = BUF_INIT;

	if (with_ours)
		add_own_addrs(with_ours, &m);
	(void)dcutr_put(&out, &m); /* unbounded buffer */
	(void)stream_write(s, buf_bytes(&out)); /* these few bytes always fit */
	buf_deinit(&out);
}

static void start_dialing(struct punch *h)
{
	h->step = PUNCH_DIALING;
	h->postponements = 0;
	h->until = mono_add_ms(loop_now(h->owner->loop), DCUTR_PUNCH_MS);
	punch_start(h);
}

/* Parses the next message. Returns 0, or an error such as P2P_ERR_AGAIN. */
static int read_message(struct punch *h, struct bytes *in, struct dcutr_message *ret)
{
	struct bytes text;
	int err = framed_take(&h->in, in, &text);

	return err ? err : dcutr_parse(text, ret);
}

static void forget_stream(struct punch *h)
{
	h->stream = NULL;
	framed_deinit(&h->in);
	framed_init(&h->in, DCUTR_BYTES_MAX);
}

static void on_gone(struct stream *s, int err)
{
	struct punch *h = stream_user(s);

	(void)err;
	if (!h) /* the negotiation was complete */
		return;
	forget_stream(h);
	if (h->step == PUNCH_NEGOTIATING)
		postpone_attempt(h);
}

static const struct stream_handler closing_handler = {.on_gone = on_gone};

/* Closes the stream after the negotiation. */
static void close_stream(struct punch *h)
{
	struct stream *s = h->stream;

	forget_stream(h);
	stream_attach(s, &closing_handler, NULL, mono_add_ms(loop_now(h->owner->loop), DCUTR_STREAM_MS));
	stream_end(s);
}

/* ---- the initiator: the side that accepted the relayed connection ---- */

static void on_initiator_data(struct stream *s, struct bytes in)
{
	struct punch *h = stream_user(s);
	struct hole_puncher *p = h->owner;
	struct dcutr_message m;
	int err = read_message(h, &in, &m);

	if (err == P2P_ERR_AGAIN)
		return;
	if (err || m.type != DCUTR_CONNECT || !m.addr_count) {
		stream_reset(s);
		forget_stream(h);
		postpone_attempt(h);
		return;
	}
	punch_set_targets(h, &m);
	send_message(s, DCUTR_SYNC, NULL);
	close_stream(h);
	h->step = PUNCH_WAITING;
	loop_timer_in_ms(p->loop, &h->timer, mono_since_ms(loop_clock(p->loop), h->connect_sent_at) / 2);
}

static const struct stream_handler initiator_handler = {.on_data = on_initiator_data, .on_gone = on_gone};

static void on_direct_dial(void *arg, const struct dial_result *r)
{
	struct punch *h = arg;

	(void)r; /* on_up() handles the success */
	h->dial = NULL;
}

/* Tries the peer's advertised addresses first, in case its router admits the connection. */
static void dial_directly(struct punch *h)
{
	struct hole_puncher *p = h->owner;
	struct maddr addrs[DCUTR_ADDRS_MAX];
	struct dial_request req = {.expected = h->peer, .addrs = addrs, .on_done = on_direct_dial, .arg = h,
		.addr_count = p->opts.listens(p->opts.arg, &h->peer, addrs, DCUTR_ADDRS_MAX)};

	if (req.addr_count && !h->dial && dialer_dial(p->opts.dialer, &req, &h->dial))
		h->dial = NULL;
}

static void start_attempt(struct punch *h)
{
	struct hole_puncher *p = h->owner;
	struct dcutr_message ours = {.type = DCUTR_CONNECT};

	if (proxy_is_enabled(p->opts.proxy)) {
		postpone_attempt(h);
		return;
	}
	if (!h->tries && !h->postponements)
		dial_directly(h);
	h->drawn_port = h->tries % DCUTR_TRIES ? draw_port(p) : 0;
	add_own_addrs(h, &ours);
	h->step = PUNCH_NEGOTIATING;
	if (!ours.addr_count || stream_open(p->opts.streams, h->conn, DCUTR_PROTOCOL, &initiator_handler, h,
					mono_add_ms(loop_now(p->loop), DCUTR_STREAM_MS), &h->stream)) {
		h->stream = NULL;
		postpone_attempt(h);
		return;
	}
	h->connect_sent_at = loop_clock(p->loop);
	send_message(h->stream, DCUTR_CONNECT, h);
}

/* ---- the responder: the side that dialed through the relay ---- */

static void on_responder_data(struct stream *s, struct bytes in)
{
	struct punch *h = stream_user(s);

	while (h->stream == s) {
		struct dcutr_message m;
		int err = read_message(h, &in, &m);

		if (err == P2P_ERR_AGAIN)
			return;
		if (!err && m.type == DCUTR_CONNECT && !h->target_count && m.addr_count) {
			struct maddr_ip ip;
			bool has_drawn =
				dcutr_find_drawn_port(&m, MADDR_TCP, &ip) || dcutr_find_drawn_port(&m, MADDR_QUIC, &ip);

			h->drawn_port = has_drawn ? draw_port(h->owner) : 0;
			punch_set_targets(h, &m);
			send_message(s, DCUTR_CONNECT, h);
		} else if (!err && m.type == DCUTR_SYNC && h->target_count) {
			close_stream(h);
			start_dialing(h);
		} else {
			stream_reset(s);
			forget_stream(h);
			postpone_attempt(h);
		}
	}
}

static const struct stream_handler responder_handler = {.on_data = on_responder_data, .on_gone = on_gone};

static void on_timer(void *arg, mono_t now)
{
	struct punch *h = arg;

	switch (h->step) {
	case PUNCH_IDLE: start_attempt(h); break;
	case PUNCH_WAITING: start_dialing(h); break;
	case PUNCH_NEGOTIATING: break; /* the stream has its own deadline */
	case PUNCH_DIALING:
		if (mono_reached(h->until, now))
			fail_attempt(h);
		else
			punch_send_next(h);
		break;
	}
}

static struct punch *punch_new(struct hole_puncher *p, const struct swarm_conn *c)
{
	struct punch *h = xcalloc(1, sizeof(*h));

	framed_init(&h->in, DCUTR_BYTES_MAX);
	h->owner = p;
	h->conn = c->id;
	h->peer = c->peer;
	h->side = c->side;
	h->timer = TIMER(on_timer, h);
	list_append(&p->all, &h->node);
	p->count++;
	return h;
}

/* Accepts the protocol only on a relayed connection that we dialed. Otherwise any peer could make this node send
 * packets to addresses of its choice. */
static bool on_open(void *arg, struct stream *s)
{
	struct hole_puncher *p = arg;
	struct swarm_conn c;
	struct punch *h = find_punch(p, stream_conn(s));

	if (proxy_is_enabled(p->opts.proxy))
		return false;
	if (!swarm_get(p->swarm, stream_conn(s), &c) || maddr_kind(&c.remote) != MADDR_CIRCUIT ||
		c.side != CONN_DIALER || is_direct(p, &c.peer) || (h && h->step != PUNCH_IDLE) ||
		(!h && p->count >= HOLE_PUNCHES_MAX))
		return false;
	if (!h)
		h = punch_new(p, &c);
	h->target_count = 0;
	h->step = PUNCH_NEGOTIATING;
	h->stream = s;
	stream_attach(s, &responder_handler, h, mono_add_ms(loop_now(p->loop), DCUTR_STREAM_MS));
	return true;
}

/* ---- events ---- */

/* Starts the upgrade of a relayed connection that we accepted, or ends its backoff. */
static void start_round(struct hole_puncher *p, uint64_t conn, int64_t delay_ms)
{
	struct punch *h = find_punch(p, conn);
	struct swarm_conn c;

	if (!swarm_get(p->swarm, conn, &c) || maddr_kind(&c.remote) != MADDR_CIRCUIT || c.side != CONN_LISTENER)
		return;
	if (!identify_has_protocol(p->opts.identify, conn, DCUTR_PROTOCOL) || is_direct(p, &c.peer))
		return;
	if (!h && p->count >= HOLE_PUNCHES_MAX)
		return;
	if (!h)
		h = punch_new(p, &c);
	h->tries = 0;
	h->postponements = 0;
	if (h->step == PUNCH_IDLE)
		loop_timer_in_ms(p->loop, &h->timer, delay_ms);
}

void hole_puncher_restart(struct hole_puncher *p)
{
	list_each(node, &p->all) {
		const struct punch *h = list_entry(node, struct punch, node);

		if (h->side == CONN_LISTENER)
			start_round(p, h->conn, 0);
		else
			identify_push(p->opts.identify, h->conn); /* only the peer can start */
	}
}

bool hole_puncher_on_identify(struct hole_puncher *p, const struct identify_news *news, bool is_member)
{
	struct swarm_conn c;

	if (news->err || !swarm_get(p->swarm, news->conn, &c))
		return false;
	if (maddr_kind(&c.remote) == MADDR_CIRCUIT) {
		start_round(p, c.id, 0);
		return false;
	}
	if (c.side == CONN_LISTENER && !is_member) /* any peer could connect and report a false address */
		return false;
	if (!dcutr_may_punch(&news->observed) || !observed_addrs_note(&p->observed, &c.peer, &news->observed))
		return false;
	hole_puncher_restart(p);
	return true;
}

static void on_up(void *arg, const struct swarm_conn *c)
{
	struct hole_puncher *p = arg;

	if (maddr_kind(&c->remote) == MADDR_CIRCUIT)
		return;
	list_each(node, &p->all) {
		struct punch *h = list_entry(node, struct punch, node);

		if (!peer_id_eq(&h->peer, &c->peer))
			continue;
		/* The listening socket may have accepted it, which must not count as proof of reachability. */
		if (h->step != PUNCH_IDLE && maddr_kind(&c->remote) == MADDR_TCP && !hole_puncher_made_conn(p, c->id))
			p->made[p->made_count++ % HOLE_PUNCHES_MAX] = c->id;
		p->stats.ok++;
		metric_inc(M_HOLEPUNCH, "ok");
		log_info("NETWORK", "direct_connection", kv_peer("peer_id", &c->peer),
			kv_text("transport", c->transport));
		punch_free(h);
		return; /* each peer has at most one upgrade */
	}
}

static void on_conn_gone(void *arg, const struct swarm_conn *c, enum swarm_end how, int err, const char *why)
{
	struct hole_puncher *p = arg;
	struct punch *h = find_punch(p, c->id);
	uint64_t remaining = swarm_find(p->swarm, &c->peer);
	bool is_upgrading = find_punch(p, remaining) != NULL;

	(void)how;
	(void)err;
	(void)why;
	if (h)
		punch_free(h);
	/* A direct connection ends the upgrade, but can then be closed as a duplicate. The delay limits the rate if
	 * that happens each time. */
	if (!is_upgrading)
		start_round(p, remaining, DCUTR_PUNCH_MS);
}

/* ---- lifecycle ---- */

struct hole_puncher *hole_puncher_new(const struct hole_puncher_opts *opts)
{
	struct hole_puncher *p = xcalloc(1, sizeof(*p));

	p->opts = *opts;
	p->swarm = streams_swarm(opts->streams);
	p->loop = swarm_loop(p->swarm);
	list_init(&p->all);
	/* This cannot fail: the protocol is registered once, and the table has room. */
	(void)streams_serve(opts->streams, DCUTR_PROTOCOL, on_open, p);
	swarm_watch(p->swarm, &(struct swarm_watch){.arg = p, .on_up = on_up, .on_gone = on_conn_gone});
	return p;
}

void hole_puncher_free(struct hole_puncher *p)
{
	if (!p)
		return;
	hole_puncher_set_listener(p, NULL);
	free(p);
}

void hole_puncher_set_listener(struct hole_puncher *p, struct listener *l)
{
	p->listener = l;
	list_each (node, &p->all) /* reserved ports refer to the former listener */
		punch_free(list_entry(node, struct punch, node));
}

bool hole_puncher_is_waiting(const struct hole_puncher *p)
{
	return p->count > 0;
}

bool hole_puncher_made_conn(const struct hole_puncher *p, uint64_t conn)
{
	for (unsigned i = 0; i < HOLE_PUNCHES_MAX; i++)
		if (p->made[i] == conn)
			return true;
	return false;
}

void hole_puncher_stats(const struct hole_puncher *p, struct hole_puncher_stats *ret)
{
	*ret = p->stats;
}
