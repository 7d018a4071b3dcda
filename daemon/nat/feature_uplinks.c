/* SPDX-License-Identifier: Apache-2.0 */
/* feature_uplinks.c: connections that exist only for relaying or for the public DHT (docs/guides/contacts.md).
 *
 * An uplink leads to a relay or a DHT server. A relay client is a non-member that uses this node as its relay. The
 * cluster core knows neither kind, and neither is granted a cluster protocol, so this file supervises them: it pings
 * them, which also keeps NAT mappings open, and closes those that are silent or unused. Uplinks to the servers in
 * relay.via and discover.dht are permanent. A node without such connections arms no timer here. */
#include "daemon/discover/feature.h"
#include "daemon/nat/feature_private.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/libp2p/identify.h"
#include "proto/libp2p/ping.h"
#include "proto/libp2p/relay.h"
#include "proto/libp2p/uplink.h"
#include "proto/p2pos/protocols.h"

#define COUNT(a)         (sizeof(a) / sizeof((a)[0]))
#define UPLINKS_MAX      128    /* beyond it, the oldest unused uplink is closed, or else the new one */
#define ANNOUNCE_MS      600000 /* go-libp2p remembers the addresses of a disconnected peer for 15 minutes */
#define ANNOUNCE_SOON_MS 1500   /* after a change; identify pushes the new addresses within a second */
#define CLIENT_STREAMS   16

/* The two lists also mark the kind of a connection, as swarm_conn.told. */
static const char *const uplink_protocols[] = {
	IDENTIFY_PROTOCOL, IDENTIFY_PUSH_PROTOCOL, PING_PROTOCOL, RELAY_STOP_PROTOCOL, NULL};
static const char *const client_protocols[] = {
	IDENTIFY_PROTOCOL, IDENTIFY_PUSH_PROTOCOL, PING_PROTOCOL, RELAY_HOP_PROTOCOL, NULL};
/* The operator of a relay may invite one of its clients. */
static const char *const client_granted[] = {
	IDENTIFY_PROTOCOL, IDENTIFY_PUSH_PROTOCOL, PING_PROTOCOL, RELAY_HOP_PROTOCOL, PROTOCOL_CONTACT, NULL};

static struct swarm_grant make_grant(const char *const *told, const char *const *protocols)
{
	struct swarm_grant grant = {.is_expendable = true,
		.told = told,
		.conn = {
			protocols, 0, CLIENT_STREAMS, CLIENT_STREAMS, 8, DRIVE_MEMBER_BYTES, 256 * 1024, false, false}};

	while (protocols[grant.conn.protocol_count])
		grant.conn.protocol_count++;
	return grant;
}

static bool is_supervised(const struct swarm_conn *c)
{
	return c->is_up && (c->told == uplink_protocols || c->told == client_protocols);
}

static size_t count_conns(const struct nat_feature *f, const char *const *kind)
{
	struct swarm_conn c;
	size_t count = 0;

	for (uint64_t id = 0; (id = swarm_next(f->node->swarm, id)) != 0;)
		count += swarm_get(f->node->swarm, id, &c) && c.is_up && c.told == kind;
	return count;
}

/* Members and contacts belong to the core, even if they also are relays. */
static bool is_unknown_peer(const struct nat_feature *f, const struct peer_id *peer)
{
	return !core_is_member(f->node->core, peer) &&
	       (!f->node->contacts || f->node->contacts->classify(f->node, peer) == DRIVE_STRANGER);
}

/* ---- the configured servers ---- */

/* Without a contact there is no reason to be found. */
static bool uses_dht(const struct nat_feature *f)
{
	return f->node->config->discover.dht_count && f->node->contacts && f->node->contacts->has_any(f->node);
}

/* The address and ID of server number `i`; false if that slot is not in use. */
static bool get_server(const struct nat_feature *f, size_t i, struct maddr *ret, struct peer_id *ret_peer)
{
	const struct config *c = f->node->config;

	if (i < c->relay.via_count)
		*ret = c->relay.via[i];
	else if (i >= CONFIG_VIA_MAX && i - CONFIG_VIA_MAX < c->discover.dht_count && uses_dht(f))
		*ret = c->discover.dht[i - CONFIG_VIA_MAX];
	else
		return false;
	return maddr_split_peer(ret, ret_peer) && !peer_id_eq(ret_peer, swarm_self(f->node->swarm));
}

/* The first slot with that peer, or the number of slots. */
static size_t find_server(const struct nat_feature *f, const struct peer_id *peer)
{
	size_t i = 0;

	while (i < COUNT(f->servers) && !peer_id_eq(&f->servers[i].peer, peer))
		i++;
	return i;
}

bool uplinks_is_named_relay(const struct nat_feature *f, const struct peer_id *peer)
{
	return find_server(f, peer) < CONFIG_VIA_MAX;
}

static bool is_connecting(const struct uplink *u)
{
	return u->resolution || u->dial;
}

static void cancel_attempt(struct uplink *u)
{
	if (u->resolution)
		resolve_cancel(u->resolution);
	if (u->dial)
		dial_cancel(u->dial);
}

static void end_attempt(struct uplink *u, int err, const char *why)
{
	if (err && u->failures == 1)
		log_warn("NETWORK", "uplink_failed", kv_peer("peer_id", &u->peer), kv_err("error", err),
			kv_text("reason", why));
	loop_timer_in_ms(u->owner->node->loop, &u->owner->dial, 0);
}

static void on_dialled(void *arg, const struct dial_result *r)
{
	struct uplink *u = arg;

	u->dial = NULL;
	end_attempt(u, r->err, r->why);
}

static void dial_addrs(struct uplink *u, const struct maddr *addrs, size_t count)
{
	const struct dial_request req = {.expected = u->peer,
		.addrs = addrs,
		.addr_count = count,
		.id = DIAL_ID_UPLINK,
		.may_reuse = true,
		.accepts_rsa = !uplinks_is_named_relay(u->owner, &u->peer),
		.on_done = on_dialled,
		.arg = u};
	int err = dialer_dial(u->owner->node->dialer, &req, &u->dial);

	if (err)
		end_attempt(u, err, "too_many_dials");
}

static void on_resolved(void *arg, const struct resolved *r)
{
	struct uplink *u = arg;

	u->resolution = NULL;
	if (r->err)
		end_attempt(u, r->err, r->err == P2P_ERR_UNSUPPORTED ? "proxy_needs_doh" : "name_not_resolved");
	else
		dial_addrs(u, r->addrs, r->addr_count);
}

/* One name can list many servers. The peer ID selects the records of this one at each level. */
static void resolve_server(struct uplink *u, struct maddr name)
{
	int err = maddr_append_peer(&name, &u->peer);

	if (!err)
		err = resolve_maddr(u->owner->node->loop, u->owner->node->dns, &name, on_resolved, u, &u->resolution);
	if (err)
		end_attempt(u, err, "name_not_resolved");
}

static void dial_server(struct nat_feature *f, struct uplink *u, const struct maddr *addr)
{
	struct maddr addrs[UPLINK_ADDRS_MAX];

	u->again = mono_add_ms(
		loop_now(f->node->loop), rng_jitter(swarm_rng(f->node->swarm), uplink_retry_ms(u->failures++), 20));
	if (maddr_kind(addr) == MADDR_DNSADDR)
		resolve_server(u, *addr);
	else
		dial_addrs(u, addrs, uplink_list_addrs(addr, addrs));
}

static void dial_servers(void *arg, mono_t now)
{
	struct nat_feature *f = arg;
	mono_t next = MONO_NEVER;

	for (size_t i = 0; i < COUNT(f->servers) && !f->node->is_stopping; i++) {
		struct uplink *u = &f->servers[i];
		struct peer_id peer;
		struct maddr addr;

		if (is_connecting(u) || !get_server(f, i, &addr, &peer) || find_server(f, &peer) != i ||
			swarm_find(f->node->swarm, &peer))
			continue;
		if (mono_reached(u->again, now))
			dial_server(f, u, &addr);
		if (!is_connecting(u))
			next = mono_min(next, u->again);
	}
	loop_timer_set(f->node->loop, &f->dial, next);
}

static void announce(void *arg, mono_t now)
{
	struct nat_feature *f = arg;

	(void)now;
	if (!f->node->is_stopping && uses_dht(f))
		loop_timer_in_ms(f->node->loop, &f->announce,
			dht_announce(discovery_of(f->node)->dht) ? ANNOUNCE_MS : ANNOUNCE_SOON_MS);
}

void uplinks_announce(struct nat_feature *f)
{
	mono_t soon = mono_add_ms(loop_now(f->node->loop), ANNOUNCE_SOON_MS);
	struct timer *timer = &f->announce;

	if (uses_dht(f) && (!timer_is_armed(timer) || mono_before(soon, timer_when(timer))))
		loop_timer_set(f->node->loop, timer, soon);
}

/* ---- supervision ---- */

static bool is_needed(const struct nat_feature *f, const struct swarm_conn *c)
{
	if (c->streams_in || c->streams_out)
		return true;
	if (c->told == client_protocols)
		return relay_server_has_reservation(f->server, &c->peer);
	return find_server(f, &c->peer) < COUNT(f->servers);
}

static void sweep(void *arg, mono_t now)
{
	struct nat_feature *f = arg;
	struct swarm_conn c;
	bool has_any = false;

	for (uint64_t id = 0; (id = swarm_next(f->node->swarm, id)) != 0;) {
		const char *why;

		if (!swarm_get(f->node->swarm, id, &c) || !is_supervised(&c))
			continue;
		why = uplink_check(is_needed(f, &c), c.up_at, c.last_heard, now);
		if (why && c.told != client_protocols && !is_needed(f, &c))
			swarm_close(f->node->swarm, id, "asked"); /* a DHT server that was dialed for a query */
		else if (why)
			swarm_close(f->node->swarm, id, why);
		else
			swarm_ping(f->node->swarm, id);
		has_any |= !why;
	}
	if (has_any)
		loop_timer_in_ms(f->node->loop, &f->sweep, UPLINK_PING_MS);
}

static void start_sweeping(struct nat_feature *f)
{
	if (!timer_is_armed(&f->sweep))
		loop_timer_in_ms(f->node->loop, &f->sweep, UPLINK_PING_MS);
}

bool uplinks_expects(const struct nat_feature *f, const struct swarm_conn *c, struct swarm_grant *ret_grant)
{
	if (c->dial != DIAL_ID_UPLINK || !is_unknown_peer(f, &c->peer))
		return false;
	*ret_grant = make_grant(uplink_protocols, uplink_protocols);
	return true;
}

bool uplinks_admit_client(struct nat_feature *f, const struct swarm_conn *c)
{
	const struct swarm_grant grant = make_grant(client_protocols, client_granted);
	enum core_class klass = core_conn_class(f->node->core, c->id);

	if (!f->node->config->relay.clients)
		return false;
	if (klass == CORE_CONTACT && f->node->contacts && f->node->contacts->is_participant(f->node, &c->peer))
		return count_conns(f, client_protocols) < f->node->config->relay.clients;
	if (c->told == client_protocols || klass == CORE_CONTACT)
		return true;
	if ((klass != CORE_GUEST && klass != CORE_OPEN) ||
		count_conns(f, client_protocols) >= f->node->config->relay.clients)
		return false;
	drive_release(f->node->drive, c->id);
	swarm_regrant(f->node->swarm, c->id, &grant);
	start_sweeping(f);
	return true;
}

static void make_room(struct nat_feature *f, uint64_t newest)
{
	struct swarm_conn c;
	uint64_t id = 0;

	while ((id = swarm_next(f->node->swarm, id)) != 0)
		if (swarm_get(f->node->swarm, id, &c) && c.is_up && c.told == uplink_protocols && !is_needed(f, &c))
			break;
	swarm_close(f->node->swarm, id ? id : newest, "made_room");
}

void uplinks_note_up(struct nat_feature *f, const struct swarm_conn *c)
{
	size_t slot = find_server(f, &c->peer);

	if (c->told == uplink_protocols) {
		start_sweeping(f);
		if (count_conns(f, uplink_protocols) > UPLINKS_MAX)
			make_room(f, c->id);
	}
	if (slot == COUNT(f->servers))
		return;
	uplinks_announce(f);
	nat_update_relays(f);
}

void uplinks_note_gone(struct nat_feature *f, const struct swarm_conn *c)
{
	size_t slot = find_server(f, &c->peer);

	if (slot == COUNT(f->servers))
		return;
	/* A server that accepts connections and closes them at once still gets the backoff. */
	if (mono_since_ms(loop_now(f->node->loop), c->up_at) >= UPLINK_PING_MS)
		f->servers[slot].failures = 0;
	loop_timer_in_ms(f->node->loop, &f->dial, 0);
}

/* Closes relay clients beyond the limit, and connections of peers that have become members or contacts. */
static void review_conns(struct nat_feature *f)
{
	struct swarm_conn c;
	size_t clients = 0;

	for (uint64_t id = 0; (id = swarm_next(f->node->swarm, id)) != 0;) {
		if (!swarm_get(f->node->swarm, id, &c) || !is_supervised(&c))
			continue;
		if (!is_unknown_peer(f, &c.peer))
			swarm_close(f->node->swarm, id, "replaced");
		else if (c.told == client_protocols && ++clients > f->node->config->relay.clients)
			swarm_close(f->node->swarm, id, "limit");
	}
}

void uplinks_review(struct nat_feature *f)
{
	bool has_any = false;

	if (f->node->is_stopping)
		return;
	for (size_t i = 0; i < COUNT(f->servers); i++) {
		struct uplink *u = &f->servers[i];
		struct peer_id peer;
		struct maddr addr;

		if (!get_server(f, i, &addr, &peer))
			peer = PEER_ID_NONE;
		has_any |= !peer_id_is_none(&peer);
		if (peer_id_eq(&peer, &u->peer))
			continue;
		cancel_attempt(u);
		*u = (struct uplink){.owner = f, .peer = peer, .again = MONO_ZERO};
		uplinks_announce(f);
	}
	if (timer_is_armed(&f->sweep))
		review_conns(f);
	if (has_any)
		loop_timer_in_ms(f->node->loop, &f->dial, 0);
}

void uplinks_start(struct nat_feature *f)
{
	f->dial = TIMER(dial_servers, f);
	f->sweep = TIMER(sweep, f);
	f->announce = TIMER(announce, f);
}

void uplinks_stop(struct nat_feature *f)
{
	for (size_t i = 0; i < COUNT(f->servers); i++) {
		cancel_attempt(&f->servers[i]);
		f->servers[i] = (struct uplink){0};
	}
	loop_timer_stop(f->node->loop, &f->dial);
	loop_timer_stop(f->node->loop, &f->sweep);
	loop_timer_stop(f->node->loop, &f->announce);
}
