/* SPDX-License-Identifier: Apache-2.0 */
/* autonat_server.c: dials members at their request and reports the result. It serves AutoNAT v2, and v1 for older
 * peers. Non-members are not granted these protocols.
 *
 * The dial-back uses a separate libp2p host with a temporary identity and its own ports, and is closed at once. It
 * therefore displaces no connection on either side, and the client's NAT cannot mistake it for return traffic. */
#include <stdlib.h>

#include "daemon/io/proxy.h"
#include "daemon/nat/reachability_private.h"
#include "daemon/net/dialer.h"
#include "daemon/net/quic_ports.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/libp2p/autonat_server.h"
#include "proto/noise/noise.h"
#include "proto/tls/tls.h"

/* The separate host that dials back. */
struct dial_host {
	struct key_pair key;
	struct noise_static noise;
	struct tls_identity tls;
	struct swarm *swarm;
	struct quic_ports *ports;
	struct streams *streams;
	struct dialer *dialer;
};

struct reach_server {
	struct reach *r;
	struct dial_host *dial_host; /* NULL until the first dial */
	struct autonat_limiter limiter;
	struct list jobs;
	unsigned job_count;
	struct reach_stats stats;
};

struct job {
	struct list node;
	struct reach_server *server;
	struct stream *stream; /* carries the request */
	bool is_v1;
	bool is_counted, is_allowed; /* by the rate limiter */
	struct peer_id peer;
	struct autonat_server s; /* version 1 uses only its input, client address and target */
	struct buf out;
	struct dial *dial;     /* NULL: not dialing */
	struct timer timer;    /* the dial timeout */
	uint64_t conn;         /* in the dial host's swarm; 0: none */
	struct stream *nonce_stream;   /* NULL: none */
	struct framed nonce_response;
};

/* ---- the dial host ---- */

static const char *admit_conn(void *arg, const struct swarm_conn *c, struct swarm_grant *ret_grant)
{
	(void)arg;
	(void)c;
	/* The peer may open no streams, because the connection only delivers the nonce. */
	*ret_grant = (struct swarm_grant){.conn = {NULL, 0, 4, 4, 4, 64 * 1024, 256 * 1024, false, false}, .is_expendable = true};
	return NULL;
}

static void dial_host_free(struct dial_host *x)
{
	if (!x)
		return;
	dialer_free(x->dialer);
	streams_free(x->streams);
	swarm_free(x->swarm);
	quic_ports_free(x->ports);
	tls_identity_deinit(&x->tls);
	noise_static_deinit(&x->noise);
	key_pair_deinit(&x->key);
	free(x);
}

static struct dial_host *dial_host_new(const struct reach *r)
{
	struct rng *rng = swarm_rng(r->o.swarm);
	struct dial_host *x = xcalloc(1, sizeof(*x));
	struct swarm_opts swarm = {.loop = r->loop, .identity = &x->key, .noise = &x->noise, .tls = &x->tls,
		.securities = {CONN_NOISE, CONN_TLS}, .security_count = 2, .rng = rng, .conns_max = 2 * REACH_JOBS_MAX};
	struct quic_ports_opts ports = {.tls = &x->tls, .identity = &x->key, .rng = rng};
	struct dialer_opts dialer = {0};

	key_generate(rng, &x->key);
	noise_static_init(&x->noise, &x->key, rng);
	if (tls_identity_init(&x->tls, &x->key, rng, tls_order_of_cpu())) {
		noise_static_deinit(&x->noise);
		free(x);
		return NULL;
	}
	x->swarm = swarm_new(&swarm);
	swarm_set_judge(x->swarm, admit_conn, x);
	ports.swarm = x->swarm;
	x->ports = quic_ports_new(&ports);
	x->streams = streams_new(x->swarm);
	dialer.swarm = x->swarm;
	dialer.ports = x->ports;
	x->dialer = dialer_new(&dialer);
	return x;
}

/* ---- one request ---- */

static void job_free(struct job *j)
{
	struct reach_server *s = j->server;

	loop_timer_stop(s->r->loop, &j->timer);
	if (j->dial)
		dial_cancel(j->dial);
	if (j->nonce_stream)
		stream_reset(j->nonce_stream);
	if (j->conn)
		swarm_close(s->dial_host->swarm, j->conn, "closed");
	list_remove(&j->node);
	s->job_count--;
	autonat_server_deinit(&j->s);
	framed_deinit(&j->nonce_response);
	buf_deinit(&j->out);
	free(j);
}

static void send_output(struct job *j)
{
	if (reach_flush(j->stream, &j->out) && j->s.phase == AUTONAT_ENDED)
		stream_end(j->stream);
}

static int encode_v1_response(struct job *j, enum autonat_dial result)
{
	bool is_reached = result == AUTONAT_DIAL_OK || result == AUTONAT_BACK_ERROR;

	j->s.phase = AUTONAT_ENDED;
	return autonat_1_put(&j->out, is_reached ? AUTONAT_1_OK : AUTONAT_1_DIAL_ERROR, is_reached ? "" : "dial failed",
		is_reached ? &j->s.addr : NULL);
}

/* Reports the result of the dial to the client. */
static void send_result(struct job *j, enum autonat_dial result)
{
	struct reach_server *s = j->server;

	loop_timer_stop(s->r->loop, &j->timer);
	j->nonce_stream = NULL;
	if (j->conn)
		swarm_close(s->dial_host->swarm, j->conn, "closed");
	j->conn = 0;
	s->stats.served++;
	/* Unbounded buffer. */
	(void)(j->is_v1 ? encode_v1_response(j, result) : autonat_server_end(&j->s, result, &j->out));
	send_output(j);
}

/* ---- delivering the nonce ---- */

static void on_nonce_data(struct stream *st, struct bytes in)
{
	struct job *j = stream_user(st);
	struct bytes message;
	int err = framed_take(&j->nonce_response, &in, &message);

	if (err == P2P_ERR_AGAIN)
		return;
	stream_reset(st);
	send_result(j, !err && autonat_back_answer_read(message) == 0 ? AUTONAT_DIAL_OK : AUTONAT_BACK_ERROR);
}

/* go-libp2p resets the stream after its response, and over QUIC the reset arrives first. Treating that as success is
 * safe: the client knows whether the nonce arrived, and ignores a result that contradicts it. */
static void on_nonce_gone(struct stream *st, int err)
{
	send_result(stream_user(st), !err || err == P2P_ERR_RESET ? AUTONAT_DIAL_OK : AUTONAT_BACK_ERROR);
}

static const struct stream_handler nonce_handler = {.on_data = on_nonce_data, .on_gone = on_nonce_gone};

static void send_nonce(struct job *j)
{
	struct reach_server *s = j->server;
	struct buf nonce = BUF_INIT;

	framed_init(&j->nonce_response, AUTONAT_BACK_BYTES_MAX);
	if (stream_open(s->dial_host->streams, j->conn, AUTONAT_BACK_PROTOCOL, &nonce_handler, j,
		    mono_add_ms(loop_now(s->r->loop), REACH_NONCE_MS), &j->nonce_stream)) {
		send_result(j, AUTONAT_BACK_ERROR);
		return;
	}
	(void)autonat_back_put(&nonce, j->s.nonce);
	(void)reach_flush(j->nonce_stream, &nonce); /* ten bytes always fit */
	buf_deinit(&nonce);
}

static void on_dialled(void *arg, const struct dial_result *result)
{
	struct job *j = arg;

	j->dial = NULL;
	j->conn = result->conn;
	if (result->err || j->is_v1)
		send_result(j, result->err ? AUTONAT_DIAL_ERROR : AUTONAT_DIAL_OK);
	else
		send_nonce(j);
}

static void on_dial_timeout(void *arg, mono_t now)
{
	struct job *j = arg;

	(void)now;
	if (j->dial)
		dial_cancel(j->dial);
	j->dial = NULL;
	send_result(j, AUTONAT_DIAL_ERROR);
}

static void dial_back(struct job *j)
{
	struct reach_server *s = j->server;
	const struct dial_request req = {
		.expected = j->peer, .addrs = &j->s.addr, .addr_count = 1, .on_done = on_dialled, .arg = j};

	if (!s->dial_host)
		s->dial_host = dial_host_new(s->r);
	if (!s->dial_host || dialer_dial(s->dial_host->dialer, &req, &j->dial)) {
		send_result(j, AUTONAT_DIAL_UNUSED);
		return;
	}
	loop_timer_in_ms(s->r->loop, &j->timer, REACH_DIAL_MS);
}

/* ---- the request stream ---- */

/* The server never dials its own addresses or its router's. A client behind the same router would learn nothing from
 * that. */
static void get_capabilities(
	struct reach *r, struct maddr_ip own[INTERFACE_IPS_MAX + OBSERVED_ADDRS_MAX], struct autonat_capabilities *ret)
{
	*ret = (struct autonat_capabilities){.tcp = r->o.speaks_tcp, .quic = r->o.speaks_quic, .own = own};
	reach_refresh_networks(r);
	for (size_t i = 0; i < r->net_count; i++) {
		struct maddr_ip ip = r->nets[i].ip;
		enum maddr_reach reach;

		own[ret->own_count++] = ip;
		ip.port = 1; /* an address without a port counts as unreachable */
		reach = maddr_ip_reach(&ip);
		ret->ip4 |= ip.family == 4 && reach > MADDR_REACH_LINK;
		ret->ip6 |= ip.family == 6 && reach == MADDR_REACH_PUBLIC;
	}
	for (size_t i = 0; i < r->routers.count; i++)
		own[ret->own_count++] = r->routers.at[i].ip;
}

static int recv_v1_request(
	struct job *j, struct bytes in, const struct autonat_capabilities *capabilities, bool is_allowed)
{
	struct autonat_1_dial request;
	struct bytes message;
	size_t kept = 0, i;
	int err = framed_take(&j->s.in, &in, &message);

	if (err)
		return err == P2P_ERR_AGAIN ? 0 : err;
	err = autonat_1_read(message, &request);
	if (err)
		return err;
	for (i = 0; i < request.addr_count; i++) /* v1 has no dial data, so only the client's own IP is dialed */
		if (autonat_is_client_ip(&request.addrs[i], &j->s.client))
			request.addrs[kept++] = request.addrs[i];
	i = autonat_choose(request.addrs, kept, capabilities);
	if (!peer_id_eq(&request.peer, &j->peer) || !is_allowed || i == kept) {
		j->s.phase = AUTONAT_ENDED;
		return autonat_1_put(&j->out,
			peer_id_eq(&request.peer, &j->peer) ? AUTONAT_1_REFUSED : AUTONAT_1_BAD_REQUEST, "refused",
			NULL);
	}
	j->s.addr = request.addrs[i];
	(void)maddr_split_peer(&j->s.addr, NULL);
	j->s.phase = AUTONAT_DIALING;
	return 0;
}

static void on_data(struct stream *st, struct bytes in)
{
	struct maddr_ip own[INTERFACE_IPS_MAX + OBSERVED_ADDRS_MAX];
	struct job *j = stream_user(st);
	struct reach_server *s = j->server;
	struct autonat_capabilities capabilities;
	int err;

	if (j->s.phase == AUTONAT_DIALING || j->s.phase == AUTONAT_ENDED)
		return; /* the request is already complete */
	if (!j->is_counted) {
		j->is_counted = true;
		j->is_allowed = autonat_limiter_admit(&s->limiter, &j->peer, loop_now(s->r->loop));
	}
	get_capabilities(s->r, own, &capabilities);
	err = j->is_v1
		? recv_v1_request(j, in, &capabilities, j->is_allowed)
		: autonat_server_recv(&j->s, in, &capabilities, j->is_allowed, swarm_rng(s->r->o.swarm), &j->out);
	if (err) {
		s->stats.refused++;
		stream_reset(st);
		job_free(j);
		return;
	}
	s->stats.refused += j->s.phase == AUTONAT_ENDED;
	send_output(j);
	if (j->s.phase == AUTONAT_DIALING)
		dial_back(j);
}

static void on_room(struct stream *st)
{
	send_output(stream_user(st));
}

static void on_gone(struct stream *st, int err)
{
	(void)err;
	job_free(stream_user(st));
}

static const struct stream_handler handler = {.on_data = on_data, .on_room = on_room, .on_gone = on_gone};

static bool accept_request(struct reach_server *s, struct stream *st, bool is_v1)
{
	struct maddr_ip from;
	struct swarm_conn c;
	unsigned same = 0;
	struct job *j;

	if (proxy_is_enabled(s->r->o.proxy)) { /* dialling back would bypass the proxy */
		s->stats.refused++;
		return false;
	}
	list_each(node, &s->jobs)
		same += peer_id_eq(&list_entry(node, struct job, node)->peer, stream_peer(st));
	if (s->job_count == REACH_JOBS_MAX || same >= REACH_JOBS_PER_PEER ||
		!swarm_get(s->r->o.swarm, stream_conn(st), &c) || maddr_kind(&c.remote) == MADDR_CIRCUIT ||
		maddr_to_ip(&c.remote, &from)) {
		s->stats.refused++; /* a relayed request is refused because its source address is unknown */
		return false;
	}
	j = xcalloc(1, sizeof(*j));
	j->server = s;
	j->stream = st;
	j->is_v1 = is_v1;
	j->peer = *stream_peer(st);
	j->timer = TIMER(on_dial_timeout, j);
	autonat_server_init(&j->s, &from);
	list_append(&s->jobs, &j->node);
	s->job_count++;
	stream_attach(st, &handler, j, mono_add_ms(loop_now(s->r->loop), 2 * AUTONAT_REQUEST_MS));
	return true;
}

static bool on_open(void *arg, struct stream *st)
{
	return accept_request(arg, st, false);
}

static bool on_open_v1(void *arg, struct stream *st)
{
	return accept_request(arg, st, true);
}

/* ---- lifecycle ---- */

struct reach_server *reach_server_new(struct reach *r)
{
	struct reach_server *s = xcalloc(1, sizeof(*s));

	s->r = r;
	list_init(&s->jobs);
	(void)streams_serve(r->o.streams, AUTONAT_PROTOCOL, on_open, s); /* each is registered once */
	(void)streams_serve(r->o.streams, AUTONAT_1_PROTOCOL, on_open_v1, s);
	return s;
}

void reach_server_free(struct reach_server *s)
{
	list_each(node, &s->jobs)
		job_free(list_entry(node, struct job, node));
	dial_host_free(s->dial_host);
	free(s);
}

void reach_stats(const struct reach *r, struct reach_stats *ret)
{
	*ret = r->server->stats;
}
