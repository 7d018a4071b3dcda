/* SPDX-License-Identifier: Apache-2.0 */
/* feature_reach.c: reacts to changes in reachability with a log line, an event, a metric, new advertised addresses and
 * port mapping (nat-protocol.md; features.md P-036).
 *
 * A router's address is advertised only while it is confirmed reachable. The host's own addresses are always
 * advertised, because members in the same network may reach them when others cannot. */
#include <sodium.h>

#include "config/proxy.h"
#include "daemon/nat/api/reachability_status.h"
#include "daemon/io/interfaces.h"
#include "daemon/io/proxy.h"
#include "daemon/nat/feature_private.h"
#include "daemon/sys/log.h"

#define CHECK_DELAY_MS 1000  /* connections come and go in bursts, which share one check of the addresses */
#define CHECK_GAP_MS   10000 /* the least time between two checks */
#define CHECK_POLL_MS                                                                                                  \
	30000 /* their interval while a connection is relayed, as a new address may allow a direct one                 \
	       */

static bool is_member(void *arg, const struct peer_id *peer)
{
	const struct nat_feature *f = arg;

	return core_is_member(f->node->core, peer);
}

static void on_address(void *arg, const struct dialable_addr *a)
{
	const struct dialable_try *newest = dialable_newest(a);
	struct nat_feature *f = arg;
	char addr[MADDR_TEXT_MAX + 1];

	log_info("NETWORK", "reachability", kv_text("address", maddr_text(&a->addr, addr)),
		kv_text("state", reach_state_name(a->state)), kv_peer("checked_by", &newest->by));
	if (f->node->control)
		control_send_reach_event(f->node->control, a);
	loop_at_turn_end(f->node->loop, &f->advertise);
}

/* self_set_found() skips the addresses that are advertised anyway. */
static void advertise_addrs(void *arg)
{
	struct nat_feature *f = arg;
	struct maddr found[SELF_FOUND_MAX];
	const struct dialable_addr *a;
	size_t count = 0;

	if (f->node->is_stopping)
		return;
	for (size_t i = 0; count < SELF_FOUND_MAX && (a = reach_addr_at(f->reach, i)) != NULL; i++)
		if (a->state == REACH_PUBLIC)
			found[count++] = a->addr;
	self_set_found(f->node->self, found, count);
	if (self_refresh(f->node->self)) {
		identify_push_all(f->node->identify);
		hole_puncher_restart(f->punches);
	}
	nat_update_port_mapping(f);
}

/* ---- port mapping ---- */

static void on_mappings_changed(void *arg)
{
	struct nat_feature *f = arg;
	const struct portmap *map = port_mapper_view(f->router);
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
	reach_set_mapped(f->reach, addrs, count);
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
static bool needs_mapping(const struct nat_feature *f)
{
	if (f->node->config->port_mapping == PORT_MAPPING_ON)
		return true;
	if (proxy_is_enabled(f->node->proxy)) /* an open port would be a way around the proxy */
		return false;
	return f->node->config->port_mapping == PORT_MAPPING_AUTO && !f->node->config->announce_count &&
	       (reach_get_state(f->reach) == REACH_PRIVATE ||
		       (!f->was_mapping_on && has_mapping(port_mapper_view(f->router))));
}

void nat_update_port_mapping(struct nat_feature *f)
{
	struct listen_door sockets[LISTEN_DOORS_MAX];
	struct maddr_ip ips[INTERFACE_IPS_MAX];
	size_t count = f->node->listener ? listener_doors(f->node->listener, sockets, LISTEN_DOORS_MAX) : 0;
	bool is_wanted = !f->node->is_stopping && needs_mapping(f);

	f->was_mapping_on = f->node->config->port_mapping == PORT_MAPPING_ON;
	if (is_wanted)
		is_wanted = config_network_mode(f->node->config->network_mode, ips,
				    interface_ips(ips, INTERFACE_IPS_MAX)) == NETWORK_PRIVATE;
	if (!is_wanted && has_mapping(port_mapper_view(f->router)))
		reach_set_mapped(f->reach, NULL, 0);
	port_mapper_configure(f->router, is_wanted, sockets, count);
}

/* ---- address changes (nat-protocol.md section 5) ---- */

static void check_addresses(void *arg, mono_t now)
{
	struct nat_feature *f = arg;

	if (f->node->is_stopping)
		return;
	f->address_check_from = mono_add_ms(now, CHECK_GAP_MS);
	f->node->announce(f->node->arg);
	if (f->is_mapping_suspect)
		port_mapper_renew(f->router);
	f->is_mapping_suspect = false;
	if (hole_puncher_is_waiting(f->punches))
		loop_timer_in_ms(f->node->loop, &f->address_check, CHECK_POLL_MS);
}

static void schedule_check(struct nat_feature *f)
{
	mono_t at = mono_max(mono_add_ms(loop_now(f->node->loop), CHECK_DELAY_MS), f->address_check_from);

	f->is_mapping_suspect = true;
	if (mono_before(at, timer_when(&f->address_check)))
		loop_timer_set(f->node->loop, &f->address_check, at);
}

void nat_note_new_address(struct nat_feature *f)
{
	if (f->node->is_stopping)
		return;
	loop_at_turn_end(f->node->loop, &f->advertise); /* withdraws the former address */
	features_notify(f->node, ON_CONNECTIVITY_CHANGED);
	schedule_check(f);
}

/* Connections across the internet are replaced when the host or its router changes. */
void nat_note_conn(struct nat_feature *f, const struct swarm_conn *c)
{
	if (maddr_reach(&c->remote) == MADDR_REACH_PUBLIC)
		schedule_check(f);
}

/* ---- lifecycle ---- */

static void on_reach(void *arg, enum reach_state state)
{
	struct nat_feature *f = arg;

	(void)state; /* read again at the end of the loop iteration */
	loop_at_turn_end(f->node->loop, &f->advertise);
}

void nat_start_reach(struct nat_feature *f)
{
	const struct reach_opts opts = {.swarm = f->node->swarm,
		.streams = f->node->streams,
		.identify = f->node->identify,
		.self = f->node->self,
		.proxy = f->node->proxy,
		.speaks_tcp = config_has_transport(f->node->config, NET_TCP),
		.speaks_quic = config_has_transport(f->node->config, NET_QUIC),
		.is_member = is_member,
		.on_address = on_address,
		.arg = f};
	struct port_mapper_opts router = {.loop = f->node->loop, .on_changed = on_mappings_changed, .arg = f};

	/* Derived from the node key, so that it survives a crash without being stored. The sizes are valid. */
	(void)crypto_kdf_derive_from_key(
		router.secret, sizeof(router.secret), 1, "p2pospcp", f->node->identity->secret);
	f->advertise = (struct turn_end){.run = advertise_addrs, .arg = f};
	f->reach = reach_new(&opts);
	reach_subscribe(f->reach, on_reach, f);
	f->router = port_mapper_new(&router);
	f->address_check = TIMER(check_addresses, f);
}
