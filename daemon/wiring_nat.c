/* SPDX-License-Identifier: Apache-2.0 */
/* wiring_nat.c: reacts to changes in reachability with a log line, an event, a metric, new advertised addresses and
 * port mapping (nat-protocol.md; features.md P-036).
 *
 * A router's address is advertised only while it is confirmed reachable. The host's own addresses are always
 * advertised, because members in the same network may reach them when others cannot. */
#include <sodium.h>

#include "daemon/api/cluster/reachability_status.h"
#include "daemon/io/interfaces.h"
#include "daemon/io/proxy.h"
#include "daemon/node_private.h"
#include "daemon/sys/log.h"
#include "daemon/sys/metrics.h"
#include "proto/cluster/addresses.h"

#define CHECK_DELAY_MS 1000  /* connections come and go in bursts, which share one check of the addresses */
#define CHECK_GAP_MS   10000 /* the least time between two checks */
#define CHECK_POLL_MS  30000 /* their interval while a connection is relayed, as a new address may allow a direct one  \
			      */

static bool is_member(void *arg, const struct peer_id *peer)
{
	const struct node *n = arg;

	return core_is_member(n->core, peer);
}

static void on_address(void *arg, const struct dialable_addr *a)
{
	const struct dialable_try *newest = dialable_newest(a);
	struct node *n = arg;
	char addr[MADDR_TEXT_MAX + 1];

	log_info("NETWORK", "reachability", kv_text("address", maddr_text(&a->addr, addr)),
		kv_text("state", reach_state_name(a->state)), kv_peer("checked_by", &newest->by));
	if (n->face.control)
		control_send_reach_event(n->face.control, a);
	loop_at_turn_end(n->loop, &n->outside);
}

/* self_set_found() skips the addresses that are advertised anyway. */
static void advertise_addrs(void *arg)
{
	struct node *n = arg;
	struct maddr found[SELF_FOUND_MAX];
	const struct dialable_addr *a;
	size_t count = 0;

	if (n->face.is_stopping)
		return;
	for (size_t i = 0; count < SELF_FOUND_MAX && (a = reach_addr_at(n->reach, i)) != NULL; i++)
		if (a->state == REACH_PUBLIC)
			found[count++] = a->addr;
	self_set_found(n->self, found, count);
	if (self_refresh(n->self)) {
		identify_push_all(n->identify);
		hole_puncher_restart(n->relays.punches);
	}
	node_update_port_mapping(n);
}

/* ---- port mapping ---- */

static void on_mappings_changed(void *arg)
{
	struct node *n = arg;
	const struct portmap *map = port_mapper_view(n->router);
	struct maddr addrs[PORTMAP_PORTS_MAX];
	size_t count = 0;

	for (size_t i = 0; map && i < map->count; i++) {
		const struct portmap_port *port = &map->ports[i];
		const char *why_not = portmap_get_problem(port);
		char text[MADDR_TEXT_MAX + 1];

		if (why_not)
			log_info("NETWORK", "port_not_mapped",
				kv_text("protocol", portmap_protocol_name(map->protocol)),
				kv_uint("port", port->inside), kv_text("reason", why_not));
		if (why_not || !port->outside.family)
			continue;
		addrs[count] = portmap_addr(port);
		log_info("NETWORK", "port_mapped", kv_text("protocol", portmap_protocol_name(map->protocol)),
			kv_uint("port", port->inside), kv_text("address", maddr_text(&addrs[count], text)));
		count++;
	}
	reach_set_mapped(n->reach, addrs, count);
}

static bool has_mapping(const struct portmap *map)
{
	for (size_t i = 0; map && i < map->count; i++)
		if (map->ports[i].outside.family)
			return true;
	return false;
}

/* Under `auto`, the router is asked only after members in other networks have failed to dial this node. A cluster
 * within one network, or with a single member, therefore never opens a port to the internet. */
static bool needs_mapping(const struct node *n)
{
	if (n->config->port_mapping == PORT_MAPPING_ON)
		return true;
	if (proxy_is_enabled(n->proxy)) /* an open port would be a way around the proxy */
		return false;
	return n->config->port_mapping == PORT_MAPPING_AUTO && !n->config->announce_count &&
		(reach_get_state(n->reach) == REACH_PRIVATE ||
			(!n->was_mapping_on && has_mapping(port_mapper_view(n->router))));
}

void node_update_port_mapping(struct node *n)
{
	struct listen_door sockets[LISTEN_DOORS_MAX];
	struct maddr_ip ips[INTERFACE_IPS_MAX];
	size_t count = n->listener ? listener_doors(n->listener, sockets, LISTEN_DOORS_MAX) : 0;
	bool is_wanted = !n->face.is_stopping && needs_mapping(n);

	n->was_mapping_on = n->config->port_mapping == PORT_MAPPING_ON;
	if (is_wanted)
		is_wanted = config_network_mode(n->config->network_mode, ips, interface_ips(ips, INTERFACE_IPS_MAX)) ==
			NETWORK_PRIVATE;
	if (!is_wanted && has_mapping(port_mapper_view(n->router)))
		reach_set_mapped(n->reach, NULL, 0);
	port_mapper_configure(n->router, is_wanted, sockets, count);
}

/* ---- address changes (nat-protocol.md section 5) ---- */

static void check_addresses(void *arg, mono_t now)
{
	struct node *n = arg;

	if (n->face.is_stopping)
		return;
	n->address_check_from = mono_add_ms(now, CHECK_GAP_MS);
	node_announce(n);
	if (n->is_mapping_suspect)
		port_mapper_renew(n->router);
	n->is_mapping_suspect = false;
	if (hole_puncher_is_waiting(n->relays.punches))
		loop_timer_in_ms(n->loop, &n->address_check, CHECK_POLL_MS);
}

static void schedule_check(struct node *n)
{
	mono_t at = mono_max(mono_add_ms(loop_now(n->loop), CHECK_DELAY_MS), n->address_check_from);

	n->is_mapping_suspect = true;
	if (mono_before(at, timer_when(&n->address_check)))
		loop_timer_set(n->loop, &n->address_check, at);
}

void node_note_new_address(struct node *n)
{
	if (n->face.is_stopping)
		return;
	loop_at_turn_end(n->loop, &n->outside); /* withdraws the former address */
	node_retry_contacts(n);
	schedule_check(n);
}

/* Connections across the internet are replaced when the host or its router changes. */
static void on_conn_changed(void *arg, const struct swarm_conn *c)
{
	if (maddr_reach(&c->remote) == MADDR_REACH_PUBLIC)
		schedule_check(arg);
}

static void on_conn_gone(void *arg, const struct swarm_conn *c, enum swarm_end how, int err, const char *why)
{
	(void)how;
	(void)err;
	(void)why;
	on_conn_changed(arg, c);
}

static void on_conn_moved(void *arg, const struct swarm_conn *c)
{
	const struct node *n = arg;

	core_conn_moved(n->core, c->id, &c->remote);
}

/* ---- lifecycle ---- */

static void on_reach(void *arg, enum reach_state state)
{
	struct node *n = arg;

	(void)state; /* read again at the end of the loop iteration */
	loop_at_turn_end(n->loop, &n->outside);
}

void node_measure_nat(const struct node *n)
{
	enum reach_state now = reach_get_state(n->reach);

	for (enum reach_state s = REACH_UNKNOWN; s <= REACH_PRIVATE; s++)
		metric_set(M_NAT_REACHABILITY, s == now, reach_state_name(s));
}

void node_build_nat(struct node *n)
{
	const struct reach_opts opts = {.swarm = n->swarm,
		.streams = n->streams,
		.identify = n->identify,
		.self = n->self,
		.proxy = n->proxy,
		.speaks_tcp = node_speaks(n, NET_TCP),
		.speaks_quic = node_speaks(n, NET_QUIC),
		.is_member = is_member,
		.on_address = on_address,
		.arg = n};
	struct port_mapper_opts router = {.loop = n->loop, .on_changed = on_mappings_changed, .arg = n};
	const struct swarm_watch watch = {
		.arg = n, .on_up = on_conn_changed, .on_gone = on_conn_gone, .on_moved = on_conn_moved};

	/* Derived from the node key, so that it survives a crash without being stored. The sizes are valid. */
	(void)crypto_kdf_derive_from_key(router.secret, sizeof(router.secret), 1, "p2pospcp", n->key.pair->secret);
	n->outside = (struct turn_end){.run = advertise_addrs, .arg = n};
	n->reach = reach_new(&opts);
	reach_subscribe(n->reach, on_reach, n);
	n->router = port_mapper_new(&router);
	n->address_check = TIMER(check_addresses, n);
	swarm_watch(n->swarm, &watch);
}

void node_free_nat(struct node *n)
{
	if (n->outside.run)
		loop_turn_end_cancel(&n->outside);
	loop_timer_stop(n->loop, &n->address_check);
	port_mapper_free(n->router);
	reach_free(n->reach);
}
