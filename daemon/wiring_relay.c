/* SPDX-License-Identifier: Apache-2.0 */
/* wiring_relay.c: decides when this node serves as a relay and when it uses one (nat-protocol.md sections 1 and 3;
 * features.md P-034, P-035).
 *
 * A node is public if the operator says so, if it was dialed from outside, or, while that is untested, if the host has
 * a public address. A public node relays for the members. Any other node requests reservations at them. In a cluster
 * within one network there are no relays, and nothing happens. */
#include "daemon/io/interfaces.h"
#include "daemon/io/proxy.h"
#include "daemon/io/rng_sodium.h"
#include "daemon/node_private.h"
#include "proto/cluster/relays.h"
#include "proto/libp2p/dcutr.h"
#include "proto/libp2p/relay.h"
#include "proto/p2pos/protocols.h"

#define INTERFACES_CACHE_MS 1000 /* how long the result of listing the interfaces is reused */

static bool speaks_protocol(const struct node *n, uint64_t conn, const char *protocol)
{
	return identify_has_protocol(n->identify, conn, protocol);
}

static bool is_member_conn(const struct node *n, uint64_t conn)
{
	return core_conn_class(n->core, conn) == CORE_MEMBER;
}

/* A circuit between two p2pos nodes has no limit, because both would reopen it at once. Relay clients get the same
 * terms, because contacts behind symmetric NATs have no other path. */
static bool keeps_connections(void *arg, uint64_t conn)
{
	return speaks_protocol(arg, conn, PROTOCOL_HEARTBEAT) || !is_member_conn(arg, conn);
}

static bool admit_client(void *arg, uint64_t conn)
{
	struct node *n = arg;
	struct swarm_conn c;

	if (is_member_conn(n, conn))
		return n->config->relay.serve == RELAY_SERVE_MEMBERS;
	return swarm_get(n->swarm, conn, &c) && uplinks_admit_client(n, &c);
}

/* A relay client must not reach the members that hide behind this relay. A p2pos member consents by listing the stop
 * protocol in identify, which it does only if it has relay.via. */
static bool may_call(void *arg, const struct peer_id *caller, uint64_t called)
{
	const struct node *n = arg;
	struct swarm_conn c;

	if (!swarm_get(n->swarm, called, &c))
		return false;
	return core_is_member(n->core, caller) || !core_is_member(n->core, &c.peer) ||
	       (speaks_protocol(n, called, PROTOCOL_HEARTBEAT) && speaks_protocol(n, called, RELAY_STOP_PROTOCOL));
}

static bool is_member_peer(void *arg, const struct peer_id *peer)
{
	const struct node *n = arg;

	return core_is_member(n->core, peer);
}

static bool may_ask(void *arg, const struct swarm_conn *c)
{
	const struct node *n = arg;

	return core_is_member(n->core, &c->peer) && !uplinks_is_named_relay(n, &c->peer);
}

/* One connection per relay, because the backoff after a refusal applies to a connection. */
static bool may_ask_named(void *arg, const struct swarm_conn *c)
{
	const struct node *n = arg;

	if (peer_id_ed25519(&c->peer, &(struct bytes){0})) /* an RSA peer serves only as a DHT server */
		return false;
	return uplinks_is_named_relay(n, &c->peer) && swarm_find(n->swarm, &c->peer) == c->id;
}

static void report_reservations(struct node *n)
{
	struct peer_id relays[RELAY_SLOTS];
	size_t count = 0;

	while (count < RELAY_SLOTS && relay_client_reservation_at(n->relays.client, count, &relays[count], NULL))
		count++;
	/* A member that relay.via lists relays for the cluster, too. */
	for (size_t i = 0; count < RELAY_SLOTS && relay_client_reservation_at(n->relays.named, i, &relays[count], NULL);
		i++)
		count += core_is_member(n->core, &relays[count]);
	if (n->core)
		core_set_reservations(n->core, relays, count,
			relay_client_is_wanted(n->relays.client) ? RELAY_SLOTS : 0);
}

/* Advertises the current relay addresses. */
static void on_changed(void *arg)
{
	struct node *n = arg;
	struct maddr addrs[SELF_RELAYED_MAX];
	size_t count;

	if (n->face.is_stopping)
		return;
	report_reservations(n);
	count = relay_client_addrs(n->relays.client, addrs, SELF_RELAYED_MAX);
	count += relay_client_addrs(n->relays.named, addrs + count, SELF_RELAYED_MAX - count);
	self_set_relayed(n->self, addrs, count);
	if (self_refresh(n->self))
		identify_push_all(n->identify);
}

static void on_named_changed(void *arg)
{
	struct node *n = arg;
	struct peer_id relay;

	on_changed(n);
	if (n->face.is_stopping || !relay_client_reservation_at(n->relays.named, 0, &relay, NULL))
		return;
	uplinks_announce(n);
	node_retry_contacts(n);
}

/* Gives up the reservations if one of them is at a relay that relay.via no longer lists. */
static void review_named(struct node *n)
{
	bool is_wanted = n->config->relay.via_count > 0;
	struct peer_id relay;

	for (size_t i = 0; relay_client_reservation_at(n->relays.named, i, &relay, NULL); i++)
		if (!uplinks_is_named_relay(n, &relay))
			relay_client_set_wanted(n->relays.named, false);
	relay_client_set_wanted(n->relays.named, is_wanted);
	relay_client_update(n->relays.named);
	if (streams_tell(n->streams, RELAY_STOP_PROTOCOL, is_wanted))
		identify_push_all(n->identify);
}

/* Omits observed source addresses, since hole punching tries those anyway. */
static size_t list_peer_addrs(void *arg, const struct peer_id *peer, struct maddr *ret, size_t max)
{
	const struct node *n = arg;
	struct core_addr a;
	size_t count = 0;

	for (size_t i = 0; count < max && core_addr_at(n->core, peer, i, &a); i++)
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
static bool looks_public(struct node *n)
{
	mono_t now = loop_now(n->loop);
	struct maddr_ip ips[INTERFACE_IPS_MAX];

	if (n->relays.looked_at.ns && mono_since_ms(now, n->relays.looked_at) < INTERFACES_CACHE_MS)
		return n->relays.looks_public;
	n->relays.looked_at = now;
	n->relays.looks_public = config_network_mode(n->config->network_mode, ips,
					 interface_ips(ips, INTERFACE_IPS_MAX)) == NETWORK_PUBLIC;
	return n->relays.looks_public;
}

/* The configuration takes precedence over AutoNAT results, and those over the host's interfaces. */
static bool is_public(struct node *n)
{
	const struct config *c = n->config;

	if (c->proxy.settings.hides_addresses)
		return false;
	if (c->network_mode != NETWORK_AUTO)
		return c->network_mode == NETWORK_PUBLIC;
	switch (reach_get_state(n->reach)) {
	case REACH_PUBLIC: return true;
	case REACH_PRIVATE: return false;
	case REACH_UNKNOWN: break;
	}
	if (c->announce_count)
		return true;
	return !proxy_is_enabled(n->proxy) && looks_public(n); /* a network with a proxy is rarely open inbound */
}

static void update_roles(void *arg)
{
	struct node *n = arg;
	const struct config *c = n->config;
	bool is_member = n->core && core_is_member(n->core, &n->key.id), reached = is_public(n);

	if (n->face.is_stopping)
		return;
	relay_server_set_open(n->relays.server,
		(c->relay.serve == RELAY_SERVE_MEMBERS && reached && is_member) || c->relay.clients);
	review_named(n);
	relay_client_set_wanted(n->relays.client,
		is_member && (c->relay.use == RELAY_USE_ON || (c->relay.use == RELAY_USE_AUTO && !reached)));
	relay_client_update(n->relays.client);
	report_reservations(n);
}

static void on_reach(void *arg, enum reach_state state)
{
	struct node *n = arg;

	(void)state; /* read again at the end of the loop iteration */
	loop_at_turn_end(n->loop, &n->relays.look);
}

void node_update_relays(struct node *n)
{
	struct relay_terms terms = get_limits(n->config);

	relay_server_set_limits(n->relays.server, &terms);
	loop_at_turn_end(n->loop, &n->relays.look);
}

void node_relays_on_identify(struct node *n, const struct identify_news *news)
{
	if (hole_puncher_on_identify(n->relays.punches, news, is_member_conn(n, news->conn)))
		node_note_new_address(n);
	loop_at_turn_end(n->loop, &n->relays.look);
}

void node_build_relays(struct node *n)
{
	const struct relay_server_opts server = {.streams = n->streams,
		.identify = n->identify,
		.self = n->self,
		.terms = get_limits(n->config),
		.lasts = keeps_connections,
		.admits = admit_client,
		.may_call = may_call,
		.is_member = is_member_peer,
		.arg = n};
	const struct relay_client_opts named = {.streams = n->streams, .identify = n->identify, .self = n->self,
		.rng = rng_system(), .may_ask = may_ask_named, .on_changed = on_named_changed, .arg = n,
		.is_named = true};
	struct relay_client_opts client = {.streams = n->streams, .identify = n->identify, .self = n->self,
		.rng = rng_system(), .may_ask = may_ask, .on_changed = on_changed, .arg = n};
	const struct hole_puncher_opts punches = {.streams = n->streams, .dialer = n->dialer, .ports = n->ports,
		.identify = n->identify, .self = n->self, .rng = rng_system(), .proxy = n->proxy,
		.listens = list_peer_addrs, .arg = n};

	n->relays.look = (struct turn_end){.run = update_roles, .arg = n};
	n->relays.server = relay_server_new(&server);
	n->relays.named = relay_client_new(&named);
	client.named = n->relays.named;
	n->relays.client = relay_client_new(&client);
	n->relays.punches = hole_puncher_new(&punches);
	reach_subscribe(n->reach, on_reach, n);
}

void node_stop_relays(struct node *n)
{
	if (n->relays.look.run)
		loop_turn_end_cancel(&n->relays.look);
}
