/* SPDX-License-Identifier: Apache-2.0 */
/* reachability.c: collects the addresses at which this node may be reachable, and the evidence for each. */
#include "daemon/nat/reachability.h"

#include <assert.h>
#include <stdlib.h>

#include "daemon/nat/reachability_private.h"
#include "proto/base/mem.h"
#include "proto/multi/subnet.h"

#define NETWORKS_CACHE_MS   5000 /* how long the list of local networks is reused */
#define SETTLE_MS 1000 /* connections arrive in bursts, so new servers are considered together */

static void on_timer(void *arg, mono_t now)
{
	(void)now;
	reach_client_send_due(arg);
}

struct reach *reach_new(const struct reach_opts *opts)
{
	struct reach *r = xcalloc(1, sizeof(*r));

	r->o = *opts;
	r->loop = swarm_loop(opts->swarm);
	r->timer = TIMER(on_timer, r);
	reach_client_init(r);
	r->server = reach_server_new(r);
	return r;
}

void reach_free(struct reach *r)
{
	if (!r)
		return;
	loop_timer_stop(r->loop, &r->timer);
	reach_client_deinit(r);
	reach_server_free(r->server);
	free(r);
}

enum reach_state reach_get_state(const struct reach *r)
{
	return r->state;
}

void reach_subscribe(struct reach *r, void (*on_changed)(void *arg, enum reach_state state), void *arg)
{
	assert(r->listener_count < REACH_LISTENERS_MAX);
	r->listeners[r->listener_count++] = (struct reach_listener){on_changed, arg};
}

static void update_state(struct reach *r)
{
	enum reach_state state = dialable_get_state(&r->d);

	if (r->state == state)
		return;
	r->state = state;
	for (unsigned i = 0; i < r->listener_count; i++)
		r->listeners[i].on_changed(r->listeners[i].arg, state);
}

const struct dialable_addr *reach_addr_at(const struct reach *r, size_t i)
{
	return i < r->d.count ? &r->d.at[i] : NULL;
}

const struct maddr *reach_last_inbound_addr(const struct reach *r)
{
	return &r->last_inbound;
}

bool reach_flush(struct stream *s, struct buf *out)
{
	buf_drop(out, stream_write(s, buf_bytes(out)));
	return out->len == 0;
}

/* ---- candidate addresses ---- */

struct candidates {
	struct maddr at[DIALABLE_ADDRS_MAX];
	size_t count;
};

static void add_candidate(struct candidates *to, const struct maddr *addr)
{
	enum maddr_kind kind = maddr_kind(addr);

	if (to->count < DIALABLE_ADDRS_MAX && (kind == MADDR_TCP || kind == MADDR_QUIC) &&
		maddr_reach(addr) == MADDR_REACH_PUBLIC)
		to->at[to->count++] = *addr;
}

/* The operator may have set up port forwarding, so the router's address with our port is a candidate. */
static void add_forwarded_candidate(
	struct candidates *to, const struct maddr_ip *router, const struct listen_door *sock)
{
	struct maddr_ip ip = *router;
	struct maddr addr;

	if (sock->ip.family != ip.family)
		return;
	ip.port = sock->ip.port;
	maddr_from_ip_quic(&ip, &addr);
	if (sock->has_quic)
		add_candidate(to, &addr);
	maddr_from_ip_tcp(&ip, &addr);
	if (sock->has_tcp)
		add_candidate(to, &addr);
}

/* The advertised addresses and the mappings may still contain it. */
static bool is_former(const struct reach *r, const struct maddr *addr)
{
	struct maddr_ip ip;

	return !r->is_announced && maddr_to_ip(addr, &ip) == 0 && subnet_is_same_ip(&ip, &r->routers.former);
}

static void update_candidates(struct reach *r)
{
	struct maddr all[SELF_ADDRS_MAX];
	size_t count = self_addrs(r->o.self, NULL, all, SELF_ADDRS_MAX);
	struct candidates now = {.count = 0};

	for (size_t i = 0; i < count; i++)
		if (!is_former(r, &all[i]))
			add_candidate(&now, &all[i]);
	for (size_t i = 0; i < r->mapped_count && !r->is_announced; i++)
		if (!is_former(r, &r->mapped[i]))
			add_candidate(&now, &r->mapped[i]);
	for (size_t i = 0, taken = 0; i < r->routers.count && taken < REACH_OBSERVED_MAX && !r->is_announced; i++) {
		if (observed_addrs_is_repeated(&r->routers, i))
			continue;
		taken++;
		for (size_t k = 0; k < r->socket_count; k++)
			add_forwarded_candidate(&now, &r->routers.at[i].ip, &r->sockets[k]);
	}
	dialable_set(&r->d, now.at, now.count, loop_now(r->loop));
	update_state(r);
}

void reach_set_listeners(struct reach *r, const struct listen_door *sockets, size_t count, bool is_announced)
{
	for (size_t i = 0; i < count; i++)
		r->sockets[i] = sockets[i];
	r->socket_count = count;
	r->is_announced = is_announced;
	update_candidates(r);
	reach_client_send_due(r);
}

void reach_set_mapped(struct reach *r, const struct maddr *addrs, size_t count)
{
	r->mapped_count = count < REACH_MAPPED_MAX ? count : REACH_MAPPED_MAX;
	for (size_t i = 0; i < r->mapped_count; i++)
		r->mapped[i] = addrs[i];
	update_candidates(r);
	for (size_t i = 0; i < r->mapped_count; i++)
		dialable_recheck(&r->d, &r->mapped[i], loop_now(r->loop));
	reach_client_send_due(r);
}

/* ---- evidence ---- */

void reach_refresh_networks(struct reach *r)
{
	struct maddr_ip ips[INTERFACE_IPS_MAX];
	uint8_t bits[INTERFACE_IPS_MAX];
	mono_t now = loop_now(r->loop);

	if (r->nets_read_at.ns && mono_since_ms(now, r->nets_read_at) < NETWORKS_CACHE_MS)
		return;
	r->nets_read_at = now;
	r->net_count = interface_networks(ips, bits, INTERFACE_IPS_MAX);
	for (size_t i = 0; i < r->net_count; i++)
		r->nets[i] = (struct reach_net){ips[i], bits[i]};
}

bool reach_is_direct_public(const struct swarm_conn *c)
{
	return maddr_reach(&c->remote) == MADDR_REACH_PUBLIC && maddr_kind(&c->remote) != MADDR_CIRCUIT;
}

void reach_record_result(struct reach *r, const struct maddr *addr, const struct peer_id *by, enum autonat_result found)
{
	for (size_t i = 0; i < r->d.count; i++) {
		enum reach_state before = r->d.at[i].state;

		if (!maddr_eq(&r->d.at[i].addr, addr))
			continue;
		(void)dialable_record_result(&r->d, addr, by, found, loop_wall(r->loop), loop_now(r->loop));
		if (r->d.at[i].state != before)
			r->o.on_address(r->o.arg, &r->d.at[i]);
		break;
	}
	update_state(r);
}

/* If a remote member observes an address that no local interface has, it belongs to a NAT router. */
static void note_router(struct reach *r, const struct peer_id *by, const struct maddr *observed)
{
	struct maddr_ip ip;

	if (maddr_reach(observed) != MADDR_REACH_PUBLIC || maddr_to_ip(observed, &ip))
		return;
	reach_refresh_networks(r);
	for (size_t i = 0; i < r->net_count; i++)
		if (subnet_is_same_ip(&r->nets[i].ip, &ip))
			return;
	if (observed_addrs_note(&r->routers, by, observed))
		update_candidates(r);
}

/* QUIC and hole punching connect from the peer's listening port. We may just have sent a packet there, in which case
 * any NAT or firewall admits the connection as return traffic. It then proves nothing. */
static bool may_be_return_traffic(const struct swarm_conn *c, const struct identify_news *news)
{
	struct maddr_ip from, listens;

	if (maddr_kind(&c->remote) == MADDR_QUIC || maddr_to_ip(&c->remote, &from))
		return true;
	for (size_t i = 0; i < news->addr_count; i++)
		if (maddr_to_ip(&news->addrs[i], &listens) == 0 && listens.port == from.port)
			return true;
	return false;
}

bool reach_on_identify(struct reach *r, const struct identify_news *news)
{
	const struct maddr *at;
	struct swarm_conn c;
	bool is_member, is_new, is_proof;

	if (news->err || !swarm_get(r->o.swarm, news->conn, &c))
		return false;
	is_member = r->o.is_member(r->o.arg, &c.peer);
	if (!reach_is_direct_public(&c))
		return false;
	if (is_member) { /* a non-member's observation is not trusted */
		note_router(r, &c.peer, &news->observed);
		if (mono_before(mono_add_ms(loop_now(r->loop), SETTLE_MS), timer_when(&r->timer)))
			loop_timer_in_ms(r->loop, &r->timer, SETTLE_MS); /* it may be a new AutoNAT server */
	}
	/* Behind port forwarding, only the peer knows which address it dialed. */
	at = maddr_reach(&c.local) == MADDR_REACH_PUBLIC ? &c.local : &news->observed;
	is_proof = !may_be_return_traffic(&c, news);
	if (c.side != CONN_LISTENER || news->is_push || (at != &c.local && (!is_member || !is_proof)))
		return false;
	reach_refresh_networks(r);
	if (!reach_is_from_outside(&c.remote, at, r->nets, r->net_count))
		return false;
	is_new = !maddr_eq(&r->last_inbound, at);
	r->last_inbound = *at;
	if (is_proof)
		reach_record_result(r, at, &c.peer, AUTONAT_REACHED);
	return is_new;
}
