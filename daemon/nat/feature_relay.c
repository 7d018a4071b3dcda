/* SPDX-License-Identifier: Apache-2.0 */
/* feature_relay.c: decides when this node serves as a relay and when it uses one (nat-protocol.md sections 1 and 3;
 * features.md P-034, P-035).
 *
 * A node is public if the operator says so, if it was dialed from outside, or, while that is untested, if the host has
 * a public address. A public node relays for the members. Any other node requests reservations at them. In a cluster
 * within one network there are no relays, and nothing happens. */
#include "daemon/io/interfaces.h"
#include "daemon/io/proxy.h"
#include "daemon/io/rng_sodium.h"
#include "daemon/nat/feature_private.h"
#include "proto/cluster/relays.h"
#include "proto/libp2p/dcutr.h"
#include "proto/libp2p/relay.h"
#include "proto/p2pos/protocols.h"

#define INTERFACES_CACHE_MS 1000 /* how long the result of listing the interfaces is reused */

static bool speaks_protocol(const struct nat_feature *f, uint64_t conn, const char *protocol)
{
	return identify_has_protocol(f->node->identify, conn, protocol);
}

static bool is_member_conn(const struct nat_feature *f, uint64_t conn)
{
	return core_conn_class(f->node->core, conn) == CORE_MEMBER;
}

/* A circuit between two p2pos nodes has no limit, because both would reopen it at once. Relay clients get the same
 * terms, because contacts behind symmetric NATs have no other path. */
static bool keeps_connections(void *arg, uint64_t conn)
{
	return speaks_protocol(arg, conn, PROTOCOL_HEARTBEAT) || !is_member_conn(arg, conn);
}

static bool admit_client(void *arg, uint64_t conn)
{
	struct nat_feature *f = arg;
	struct swarm_conn c;

	if (is_member_conn(f, conn))
		return f->node->config->relay.serve == RELAY_SERVE_MEMBERS;
	return swarm_get(f->node->swarm, conn, &c) && uplinks_admit_client(f, &c);
}

/* A relay client must not reach the members that hide behind this relay. A p2pos member consents by listing the stop
 * protocol in identify, which it does only if it has relay.via. */
static bool may_call(void *arg, const struct peer_id *caller, uint64_t called)
{
	const struct nat_feature *f = arg;
	struct swarm_conn c;

	if (!swarm_get(f->node->swarm, called, &c))
		return false;
	return core_is_member(f->node->core, caller) || !core_is_member(f->node->core, &c.peer) ||
	       (speaks_protocol(f, called, PROTOCOL_HEARTBEAT) && speaks_protocol(f, called, RELAY_STOP_PROTOCOL));
}

static bool is_member_peer(void *arg, const struct peer_id *peer)
{
	const struct nat_feature *f = arg;

	return core_is_member(f->node->core, peer);
}

static bool may_ask(void *arg, const struct swarm_conn *c)
{
	const struct nat_feature *f = arg;

	return core_is_member(f->node->core, &c->peer) && !uplinks_is_named_relay(f, &c->peer);
}

/* One connection per relay, because the backoff after a refusal applies to a connection. */
static bool may_ask_named(void *arg, const struct swarm_conn *c)
{
	const struct nat_feature *f = arg;

	if (peer_id_ed25519(&c->peer, &(struct bytes){0})) /* an RSA peer serves only as a DHT server */
		return false;
	return uplinks_is_named_relay(f, &c->peer) && swarm_find(f->node->swarm, &c->peer) == c->id;
}

static void report_reservations(struct nat_feature *f)
{
	struct peer_id relays[RELAY_SLOTS];
	size_t count = 0;

	while (count < RELAY_SLOTS && relay_client_reservation_at(f->client, count, &relays[count], NULL))
		count++;
	/* A member that relay.via lists relays for the cluster, too. */
	for (size_t i = 0; count < RELAY_SLOTS && relay_client_reservation_at(f->named, i, &relays[count], NULL); i++)
		count += core_is_member(f->node->core, &relays[count]);
	core_set_reservations(f->node->core, relays, count, relay_client_is_wanted(f->client) ? RELAY_SLOTS : 0);
}

/* Advertises the current relay addresses. */
static void on_changed(void *arg)
{
	struct nat_feature *f = arg;
	struct maddr addrs[SELF_RELAYED_MAX];
	size_t count;

	if (f->node->is_stopping)
		return;
	report_reservations(f);
	count = relay_client_addrs(f->client, addrs, SELF_RELAYED_MAX);
	count += relay_client_addrs(f->named, addrs + count, SELF_RELAYED_MAX - count);
	self_set_relayed(f->node->self, addrs, count);
	if (self_refresh(f->node->self))
		identify_push_all(f->node->identify);
}

static void on_named_changed(void *arg)
{
	struct nat_feature *f = arg;
	struct peer_id relay;

	on_changed(f);
	if (f->node->is_stopping || !relay_client_reservation_at(f->named, 0, &relay, NULL))
		return;
	uplinks_announce(f);
	features_notify(f->node, ON_CONNECTIVITY_CHANGED);
}

/* Gives up the reservations if one of them is at a relay that relay.via no longer lists. */
static void review_named(struct nat_feature *f)
{
	bool is_wanted = f->node->config->relay.via_count > 0;
	struct peer_id relay;

	for (size_t i = 0; relay_client_reservation_at(f->named, i, &relay, NULL); i++)
		if (!uplinks_is_named_relay(f, &relay))
			relay_client_set_wanted(f->named, false);
	relay_client_set_wanted(f->named, is_wanted);
	relay_client_update(f->named);
	if (streams_tell(f->node->streams, RELAY_STOP_PROTOCOL, is_wanted))
		identify_push_all(f->node->identify);
}

/* Omits observed source addresses, since hole punching tries those anyway. */
static size_t list_peer_addrs(void *arg, const struct peer_id *peer, struct maddr *ret, size_t max)
{
	const struct nat_feature *f = arg;
	struct core_addr a;
	size_t count = 0;

	for (size_t i = 0; count < max && core_addr_at(f->node->core, peer, i, &a); i++)
		if (a.from != CORE_ADDR_SEEN && a.from != CORE_ADDR_HINT && dcutr_may_punch(&a.addr))
			ret[count++] = a.addr;
	return count;
}

static struct relay_terms get_limits(const struct config *c)
{
	return (struct relay_terms){.reservations = c->relay.reservations + c->relay.clients,
		.circuits = c->relay.circuits,
		.circuit = {.duration_sec = c->relay.duration_ms / 1000, .bytes = (uint64_t)c->relay.data_kib * 1024},
		.bytes_per_sec = (uint64_t)c->relay.rate_kib * 1024};
}

/* Checks the interfaces for a public address. The result is cached, because this runs for every connection and listing
 * interfaces can block while one is being changed. */
static bool looks_public(struct nat_feature *f)
{
	mono_t now = loop_now(f->node->loop);
	struct maddr_ip ips[INTERFACE_IPS_MAX];

	if (f->interfaces_listed_at.ns && mono_since_ms(now, f->interfaces_listed_at) < INTERFACES_CACHE_MS)
		return f->looks_public;
	f->interfaces_listed_at = now;
	f->looks_public = config_network_mode(f->node->config->network_mode, ips,
				  interface_ips(ips, INTERFACE_IPS_MAX)) == NETWORK_PUBLIC;
	return f->looks_public;
}

/* The configuration takes precedence over AutoNAT results, and those over the host's interfaces. */
static bool is_public(struct nat_feature *f)
{
	const struct config *c = f->node->config;

	if (c->proxy.settings.hides_addresses)
		return false;
	if (c->network_mode != NETWORK_AUTO)
		return c->network_mode == NETWORK_PUBLIC;
	switch (reach_get_state(f->reach)) {
	case REACH_PUBLIC: return true;
	case REACH_PRIVATE: return false;
	case REACH_UNKNOWN: break;
	}
	if (c->announce_count)
		return true;
	return !proxy_is_enabled(f->node->proxy) && looks_public(f); /* a network with a proxy is rarely open inbound */
}

static void update_roles(void *arg)
{
	struct nat_feature *f = arg;
	const struct config *c = f->node->config;
	bool is_member = core_is_member(f->node->core, swarm_self(f->node->swarm)), reached = is_public(f);

	if (f->node->is_stopping)
		return;
	relay_server_set_open(
		f->server, (c->relay.serve == RELAY_SERVE_MEMBERS && reached && is_member) || c->relay.clients);
	review_named(f);
	relay_client_set_wanted(
		f->client, is_member && (c->relay.use == RELAY_USE_ON || (c->relay.use == RELAY_USE_AUTO && !reached)));
	relay_client_update(f->client);
	report_reservations(f);
}

static void on_reach(void *arg, enum reach_state state)
{
	struct nat_feature *f = arg;

	(void)state; /* read again at the end of the loop iteration */
	loop_at_turn_end(f->node->loop, &f->update_roles);
}

void nat_update_relays(struct nat_feature *f)
{
	struct relay_terms terms = get_limits(f->node->config);

	relay_server_set_limits(f->server, &terms);
	loop_at_turn_end(f->node->loop, &f->update_roles);
}

void nat_start_relays(struct nat_feature *f)
{
	const struct relay_server_opts server = {.streams = f->node->streams,
		.identify = f->node->identify,
		.self = f->node->self,
		.terms = get_limits(f->node->config),
		.lasts = keeps_connections,
		.admits = admit_client,
		.may_call = may_call,
		.is_member = is_member_peer,
		.arg = f};
	const struct relay_client_opts named = {.streams = f->node->streams,
		.identify = f->node->identify,
		.self = f->node->self,
		.rng = rng_system(),
		.may_ask = may_ask_named,
		.on_changed = on_named_changed,
		.arg = f,
		.is_named = true};
	struct relay_client_opts client = {.streams = f->node->streams,
		.identify = f->node->identify,
		.self = f->node->self,
		.rng = rng_system(),
		.may_ask = may_ask,
		.on_changed = on_changed,
		.arg = f};
	const struct hole_puncher_opts punches = {.streams = f->node->streams,
		.dialer = f->node->dialer,
		.ports = f->node->ports,
		.identify = f->node->identify,
		.self = f->node->self,
		.rng = rng_system(),
		.proxy = f->node->proxy,
		.listens = list_peer_addrs,
		.arg = f};

	f->update_roles = (struct turn_end){.run = update_roles, .arg = f};
	f->server = relay_server_new(&server);
	f->named = relay_client_new(&named);
	client.named = f->named;
	f->client = relay_client_new(&client);
	f->punches = hole_puncher_new(&punches);
	reach_subscribe(f->reach, on_reach, f);
}
