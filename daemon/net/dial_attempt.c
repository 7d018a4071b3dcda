/* SPDX-License-Identifier: Apache-2.0 */
/* dial_attempt.c: one address on its way: name, TCP, UDP or relay, handshake. What its end means for the
 * dial is dialer.c's to say. */
#include <stdio.h>

#include "config/config.h"
#include "daemon/net/dialer_private.h"
#include "daemon/net/quic_ports.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/mesh/close_reason.h"
#include "proto/multi/ip.h"

struct dial_attempt *attempt_told(const struct attempt *a)
{
	return &a->dial->told[a - a->dial->attempts];
}

void attempt_enter(struct attempt *a, enum dial_stage stage)
{
	struct dial_attempt *t = attempt_told(a);
	mono_t now = loop_clock(a->dial->dialer->loop);

	if (t->stage == stage)
		return;
	if (t->stage != DIAL_WAITING)
		t->ns[t->stage] += mono_since_ns(now, a->stage_since);
	t->stage = stage;
	a->stage_since = now;
}

/* Lets go of whatever the attempt holds. */
void attempt_release(struct attempt *a)
{
	struct dialer *d = a->dial->dialer;

	if (a->query)
		dns_cancel(a->query);
	if (a->tcp)
		tcp_dial_cancel(a->tcp);
	if (a->tunnel)
		proxy_dial_cancel(a->tunnel);
	if (a->to_relay)
		dial_cancel(a->to_relay);
	if (a->circuit)
		circuit_dial_cancel(a->circuit);
	if (a->conn) {
		swarm_forget_birth(d->swarm, a->conn);
		if (a->state == ATTEMPT_UPGRADING)
			swarm_close(d->swarm, a->conn, "superseded");
	}
	if (a->state == ATTEMPT_CONNECTING || a->state == ATTEMPT_UPGRADING) {
		a->dial->running--;
		d->stats.attempting--;
		loop_at_turn_end(d->loop, &d->feed);
	}
	a->query = NULL;
	a->tcp = NULL;
	a->tunnel = NULL;
	a->to_relay = NULL;
	a->circuit = NULL;
	a->conn = 0;
	a->state = ATTEMPT_OVER;
}

/* The attempt is over without success; what follows from it is the caller's to see to. */
void attempt_end(struct attempt *a, int err, const char *why)
{
	struct dialer *d = a->dial->dialer;
	struct dial_attempt *t = attempt_told(a);
	enum dial_stage stage = t->stage;

	if (stage != DIAL_WAITING)
		t->ns[stage] += mono_since_ns(loop_clock(d->loop), a->stage_since);
	if (a->tunnel && err == P2P_ERR_TIMEOUT)
		err = P2P_ERR_CLOSED; /* a slow proxy is no evidence about the peer */
	t->err = err;
	t->why = why;
	d->stats.failed[stage]++;
	d->stats.mismatched += err == P2P_ERR_MISMATCH;
	attempt_release(a);
}

unsigned dial_rank(const struct maddr_ip *ip)
{
	switch (maddr_ip_reach(ip)) {
	case MADDR_REACH_LOOPBACK:
		return 0;
	case MADDR_REACH_LINK:
	case MADDR_REACH_PRIVATE:
		return 1;
	case MADDR_REACH_PUBLIC:
		return 2;
	case MADDR_REACH_NONE:
		break;
	}
	return 3;
}

static void fail(struct attempt *a, int err, const char *why)
{
	struct dial *dial = a->dial;

	attempt_end(a, err, why);
	dial_go_on(dial);
}

static struct proxy *get_proxy(const struct attempt *a)
{
	return dns_get_proxy(a->dial->dialer->dns);
}

/* The address with an IP in the place of a name that is not resolved here, so that its kind is known. */
static struct maddr get_masked_addr(const struct attempt *a)
{
	return proxy_mask_name(&attempt_told(a)->addr);
}

/* Returns false for a tunnel that stayed empty. Its peer may never have been reached. */
static bool note_tunnel(struct attempt *a, uint64_t conn)
{
	struct proxy_target target;
	struct swarm_conn c;

	if (!a->is_proxied || !swarm_get(a->dial->dialer->swarm, conn, &c))
		return true;
	if (proxy_target_from_maddr(&attempt_told(a)->addr, &target) == 0)
		proxy_note_tunnel(get_proxy(a), &target, c.bytes_in > 0);
	return c.bytes_in > 0;
}

static void on_state(void *arg, uint64_t conn, enum conn_at at)
{
	struct attempt *a = arg;

	(void)conn;
	if (at == AT_MUXING)
		attempt_enter(a, DIAL_MUXER);
	else if (at == AT_PROVEN)
		attempt_enter(a, DIAL_ADMIT);
}

/* Over QUIC connecting and securing are one; where nothing came back at all, nobody was reached. */
static void tell_unreached(struct attempt *a, uint64_t conn)
{
	struct dial_attempt *t = attempt_told(a);
	struct swarm_conn c;

	if (a->lane == DIAL_QUIC && t->stage == DIAL_SECURITY &&
		swarm_get(a->dial->dialer->swarm, conn, &c) && !c.bytes_in)
		t->stage = DIAL_CONNECT;
}

/* A strict listener takes the handshake message that came behind a proposal it refused for words, and
 * closes. It is dialled anew with the next security. True when there is one. */
static bool propose_next(struct attempt *a, enum close_reason reason)
{
	struct dial *dial = a->dial;

	if (reason != CLOSE_SELECT_REFUSED || a->security_from + 1u >= swarm_security_count(dial->dialer->swarm))
		return false;
	a->security_from++;
	attempt_enter(a, DIAL_WAITING);
	attempt_release(a);
	a->state = ATTEMPT_READY;
	dial_go_on(dial);
	return true;
}

static void on_settled(void *arg, uint64_t conn, int err, const char *why,
	const struct peer_id *peer)
{
	struct attempt *a = arg;

	if (!note_tunnel(a, conn)) {
		a->conn = 0;
		fail(a, P2P_ERR_CLOSED, proxy_outcome_text(PROXY_NO_DATA));
		return;
	}
	if (!err) {
		a->conn = conn;
		dial_won(a, peer);
		return;
	}
	if (err == P2P_ERR_DENIED)
		a->dial->who = *peer;
	tell_unreached(a, conn);
	a->conn = 0; /* the swarm has let go of it */
	if (!propose_next(a, close_reason_parse(why)))
		fail(a, err, why);
}

static struct swarm_birth birth_of(struct attempt *a)
{
	return (struct swarm_birth){.dial = a->dial->id, .security_from = a->security_from, .arg = a,
		.accepts_rsa = a->dial->accepts_rsa, .on_state = on_state, .on_settled = on_settled};
}

#define HOST_SIZE (DNS_NAME_MAX + 8) /* with a port, and with the brackets of IPv6 */

/* The host as an HTTP client names it. */
static struct bytes host_of(const struct attempt *a, char to[HOST_SIZE])
{
	if (a->host)
		(void)snprintf(to, HOST_SIZE, "%s:%u", a->host, a->ip.port); /* always fits */
	else
		(void)config_endpoint_text(&a->ip, to);
	return bytes_str(to);
}

/* Who has to be proven by the certificate: the host without its port. */
static const char *proven_host(const struct attempt *a, char to[HOST_SIZE])
{
	struct buf text = {.data = (uint8_t *)to, .cap = HOST_SIZE - 1, .max = HOST_SIZE - 1};

	if (a->host)
		return a->host;
	(void)(a->ip.family == 4 ? ip4_put : ip6_put)(&text, a->ip.ip); /* always fits */
	to[text.len] = '\0';
	return to;
}

static int ask_for_websocket(const struct attempt *a, struct swarm_birth *birth, char host[HOST_SIZE],
	char proven[HOST_SIZE])
{
	const struct dialer_opts *o = &a->dial->dialer->opts;
	struct maddr masked = get_masked_addr(a);

	if (a->lane != DIAL_WS)
		return 0;
	birth->ws_host = host_of(a, host);
	if (maddr_kind(&masked) != MADDR_WSS)
		return 0;
	birth->web = o->authorities ? o->authorities(o->arg) : NULL;
	birth->web_host = proven_host(a, proven);
	return birth->web ? 0 : P2P_ERR_UNSUPPORTED;
}

static void on_connected(void *arg, int err, struct flow *take_flow)
{
	struct attempt *a = arg;
	struct dial *dial = a->dial;
	struct maddr_ip local = {.family = 4}, remote = a->ip;
	struct swarm_birth birth = birth_of(a);
	char host[HOST_SIZE], proven[HOST_SIZE];

	a->tcp = NULL;
	if (err) {
		fail(a, err, "");
		return;
	}
	if (ask_for_websocket(a, &birth, host, proven)) {
		flow_close(take_flow);
		fail(a, P2P_ERR_UNSUPPORTED, "no_authorities");
		return;
	}
	(void)tcp_addresses(take_flow, &local, &remote); /* for display; a dead one fails right after */
	if (a->is_proxied) {
		remote = a->ip; /* the socket's other end is the proxy */
		birth.proxied = &attempt_told(a)->addr;
	}
	attempt_enter(a, DIAL_SECURITY);
	a->state = ATTEMPT_UPGRADING;
	a->conn = swarm_take(dial->dialer->swarm, take_flow, CONN_DIALER, &dial->expected, &remote,
		&local, &birth);
	if (!a->conn)
		fail(a, P2P_ERR_FULL, "connections_full");
}

static void on_tunnel(void *arg, const struct proxy_result *result, struct flow *take_flow)
{
	struct attempt *a = arg;

	a->tunnel = NULL;
	if (take_flow)
		on_connected(a, 0, take_flow);
	else
		fail(a, P2P_ERR_CLOSED, proxy_outcome_text(result->outcome));
}

static void start_tunnel(struct attempt *a)
{
	struct proxy_target target;

	if (!proxy_is_enabled(get_proxy(a))) /* a reload has removed it */
		attempt_end(a, P2P_ERR_CLOSED, "superseded");
	else if (proxy_target_from_maddr(&attempt_told(a)->addr, &target))
		attempt_end(a, P2P_ERR_UNREACHABLE, "address_unusable");
	else
		a->tunnel = proxy_dial(get_proxy(a), a->dial->dialer->dns, &target, on_tunnel, a);
}

static void start_quic(struct attempt *a)
{
	struct dial *dial = a->dial;
	struct dialer *d = dial->dialer;
	struct swarm_birth birth = birth_of(a);
	struct datagram_path path;
	struct quic_port *port;
	struct quic_conn *quic;
	int err = quic_ports_dial(d->opts.ports, &a->ip, &dial->expected, dial->accepts_rsa, &port, &quic, &path);

	if (err) {
		attempt_end(a, err, "");
		return;
	}
	attempt_enter(a, DIAL_SECURITY);
	a->state = ATTEMPT_UPGRADING;
	a->conn = swarm_take_quic(d->swarm, port, quic, CONN_DIALER, &dial->expected, &path, &birth);
	if (!a->conn)
		attempt_end(a, P2P_ERR_FULL, "connections_full");
}

/* ---- through a relay ---- */

static void on_circuit(void *arg, int err, const char *why, struct stream *take_stream, struct bytes early)
{
	struct attempt *a = arg;
	struct dial *dial = a->dial;
	struct swarm_birth birth = birth_of(a);
	struct maddr remote = get_masked_addr(a);
	uint64_t conn;

	a->circuit = NULL;
	if (err) {
		fail(a, err, why);
		return;
	}
	attempt_enter(a, DIAL_SECURITY);
	a->state = ATTEMPT_UPGRADING;
	conn = circuit_take(take_stream, early, CONN_DIALER, &dial->expected, &remote, &birth);
	if (!conn)
		fail(a, P2P_ERR_FULL, "connections_full");
	else
		a->conn = conn;
}

/* 0 when the answer is under way. */
static int ask_relay(struct attempt *a, uint64_t conn)
{
	struct dialer *d = a->dial->dialer;
	struct swarm_conn relay;

	/* A way through two relays would end with either. */
	if (!swarm_get(d->swarm, conn, &relay) || maddr_kind(&relay.remote) == MADDR_CIRCUIT)
		return P2P_ERR_UNREACHABLE;
	if (peer_id_ed25519(&relay.peer, &(struct bytes){0})) /* an RSA peer serves only as a DHT server */
		return P2P_ERR_UNSUPPORTED;
	return circuit_dial(d->opts.streams, conn, &a->dial->expected, on_circuit, a, &a->circuit);
}

static void on_relay_reached(void *arg, const struct dial_result *r)
{
	struct attempt *a = arg;
	int err = r->err;

	a->to_relay = NULL;
	if (!err)
		err = ask_relay(a, r->conn);
	if (err)
		fail(a, err, "relay_not_reached");
}

static int start_relay(struct attempt *a)
{
	struct dialer *d = a->dial->dialer;
	struct dial_request req = {.addr_count = 1, .id = a->dial->relay_id, .on_done = on_relay_reached, .arg = a};
	struct maddr masked = get_masked_addr(a), relay = attempt_told(a)->addr, at;
	uint64_t conn;

	if (!maddr_split_circuit(&masked, &at, &req.expected) ||
		peer_id_eq(&req.expected, swarm_self(d->swarm)) || peer_id_is_none(&a->dial->expected))
		return P2P_ERR_UNREACHABLE;
	conn = swarm_find(d->swarm, &req.expected);
	if (conn)
		return ask_relay(a, conn);
	relay.len -= masked.len - at.len; /* the same part of the address, but with its name */
	req.addrs = &relay;
	return dialer_dial(d, &req, &a->to_relay);
}

void attempt_start(struct attempt *a)
{
	struct dialer *d = a->dial->dialer;

	a->state = ATTEMPT_CONNECTING;
	a->dial->running++;
	d->stats.attempts++;
	d->stats.attempting++;
	attempt_enter(a, DIAL_CONNECT);
	if (a->lane == DIAL_QUIC) {
		start_quic(a);
	} else if (a->lane == DIAL_RELAY) {
		int err = start_relay(a);

		if (err)
			attempt_end(a, err, "relay_not_reached");
	} else if (a->is_proxied) {
		start_tunnel(a);
	} else if (a->dial->small_segments) {
		(void)tcp_dial_small(d->loop, &a->ip, DIAL_CONNECT_MS, on_connected, a, &a->tcp); /* reports later */
	} else
		(void)tcp_dial(d->loop, &a->ip, DIAL_CONNECT_MS, on_connected, a, &a->tcp); /* tells later */
}

/* It counts as a failure. While an address is untried, the cluster does not ask for others, such as a relay's. */
static void refuse_quic(struct attempt *a)
{
	attempt_enter(a, DIAL_RESOLVE);
	attempt_end(a, P2P_ERR_UNSUPPORTED, "the proxy cannot carry QUIC");
}

/* What an address is good for: ready, or over with the reason. */
static void judge_address(struct attempt *a)
{
	struct maddr at = get_masked_addr(a); /* where the first packet goes */
	bool is_named = maddr_kind(&attempt_told(a)->addr) == MADDR_DNS;
	enum maddr_kind kind = maddr_kind(&at);
	bool is_ws = kind == MADDR_WS || kind == MADDR_WSS;

	a->lane = kind == MADDR_QUIC ? DIAL_QUIC : is_ws ? DIAL_WS : kind == MADDR_CIRCUIT ? DIAL_RELAY : DIAL_TCP;
	if (kind == MADDR_CIRCUIT)
		(void)maddr_split_circuit(&at, &at, NULL); /* its kind says so */
	if ((kind != MADDR_TCP && kind != MADDR_QUIC && kind != MADDR_CIRCUIT && !is_ws) ||
		!a->dial->dialer->speaks[a->lane] || maddr_to_ip(&at, &a->ip) != 0)
		attempt_end(a, P2P_ERR_UNSUPPORTED, "transport_unsupported");
	else if (a->is_proxied && a->lane == DIAL_QUIC)
		refuse_quic(a);
	else if ((!is_named && dial_rank(&a->ip) > 2) || a->ip.port == 0)
		attempt_end(a, P2P_ERR_UNREACHABLE, "address_unusable");
	else
		a->state = ATTEMPT_READY;
}

static struct attempt *add(struct dial *dial, const struct maddr *addr)
{
	struct attempt *a = &dial->attempts[dial->count];
	struct dial_attempt *t = &dial->told[dial->count];

	dial->count++;
	*a = (struct attempt){.dial = dial, .state = ATTEMPT_RESOLVING};
	*t = (struct dial_attempt){.addr = *addr, .stage = DIAL_WAITING, .why = ""};
	return a;
}

/* An HTTP server may be several, and wants to know which of them is meant; so does one behind TLS, where the
 * address itself has a place for the name. */
static void keep_name(struct attempt *a, struct bytes name)
{
	struct dial_attempt *t = attempt_told(a);
	struct bytes sni = maddr_sni(&t->addr);

	if (a->lane != DIAL_WS)
		return;
	if (sni.len)
		name = sni;
	else if (name.len && maddr_kind(&t->addr) == MADDR_WSS)
		(void)maddr_from_ip_wss(&a->ip, name, &t->addr); /* or it stays as it is */
	if (name.len)
		a->host = xstrndup((const char *)name.at, name.len < DNS_NAME_MAX ? name.len : DNS_NAME_MAX);
}

static void on_resolved(void *arg, int err, const struct dns_answer *answer)
{
	struct attempt *a = arg;
	struct dial *dial = a->dial;
	struct maddr name = attempt_told(a)->addr;
	int64_t ns;

	a->query = NULL;
	if (err) {
		fail(a, err, "name_not_resolved");
		return;
	}
	attempt_enter(a, DIAL_WAITING);
	ns = attempt_told(a)->ns[DIAL_RESOLVE];
	for (size_t i = 0; i < answer->ip_count; i++) {
		struct maddr addr = name;

		if (maddr_replace_dns(&addr, &answer->ips[i]) != 0)
			continue; /* the wrong family */
		if (a)
			attempt_told(a)->addr = addr; /* the first takes the name's own place */
		else if (dial->count < dial->cap)
			a = add(dial, &addr);
		else
			break;
		attempt_told(a)->ns[DIAL_RESOLVE] = ns;
		judge_address(a);
		keep_name(a, maddr_dns_name(&name));
		if (proxy_is_enabled(get_proxy(a)))
			attempt_told(a)->addr = name; /* the caller keeps its backoff under the name */
		a = NULL;
	}
	if (a) { /* none fitted */
		fail(a, P2P_ERR_NOT_FOUND, "name_not_resolved");
		return;
	}
	dial_go_on(dial);
}

/* Returns true if the address needs no lookup here. A relay is dialled separately, and that dial decides. */
static bool choose_route(struct attempt *a)
{
	const struct maddr *addr = &attempt_told(a)->addr;
	struct maddr masked = get_masked_addr(a);
	struct proxy_target target;

	if (!proxy_is_enabled(get_proxy(a)))
		return false;
	if (maddr_kind(&masked) == MADDR_CIRCUIT)
		return true;
	a->is_proxied = proxy_target_from_maddr(addr, &target) != 0 || proxy_is_required(get_proxy(a), &target);
	return a->is_proxied;
}

/* Looks the name up, if it is one. */
static void resolve(struct attempt *a)
{
	struct dialer *d = a->dial->dialer;
	struct dial_attempt *t = attempt_told(a);
	struct maddr_walk walk = maddr_begin(&t->addr);
	struct maddr_part first = {0};
	struct bytes host = maddr_dns_name(&t->addr);
	char name[DNS_NAME_MAX + 1];
	enum dns_kind kind;
	int err;

	if (choose_route(a)) {
		judge_address(a);
		keep_name(a, host);
		return;
	}
	if (!maddr_next(&walk, &first) || !host.len || strncmp(first.name, "dns", 3) != 0 ||
		strcmp(first.name, "dnsaddr") == 0) {
		judge_address(a);
		keep_name(a, BYTES_NONE);
		return;
	}
	attempt_enter(a, DIAL_RESOLVE);
	kind = first.name[3] == '4' ? DNS_A : first.name[3] == '6' ? DNS_AAAA : DNS_ADDR;
	if (!d->dns || host.len > DNS_NAME_MAX) {
		attempt_end(a, P2P_ERR_UNSUPPORTED, "name_not_resolved");
		return;
	}
	memcpy(name, host.at, host.len);
	name[host.len] = '\0';
	err = dns_ask(d->dns, kind, name, on_resolved, a, &a->query);
	if (err)
		attempt_end(a, err, "name_not_resolved");
}

void attempt_add(struct dial *dial, const struct maddr *given)
{
	struct maddr addr = *given;
	struct peer_id named;
	bool has_peer = maddr_split_peer(&addr, &named);
	struct attempt *a = add(dial, &addr);

	if (has_peer && !peer_id_eq(&named, &dial->expected))
		attempt_end(a, P2P_ERR_MISMATCH, "address_of_another_peer");
	else
		resolve(a);
}

