/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/api/cluster/entry_facts.h"

#include <stdlib.h>

#include "config/lan_address.h"
#include "daemon/control/server.h"
#include "daemon/control/shape.h"
#include "daemon/discover/feature.h"
#include "daemon/io/interfaces.h"
#include "daemon/nat/feature.h"
#include "daemon/net/self.h"
#include "proto/base/mem.h"
#include "proto/cluster/addresses.h"

/* Returns what AutoNAT has found at this address. */
static enum reach_state get_tested_state(const struct control_node *n, const struct maddr *addr)
{
	const struct dialable_addr *a;

	for (size_t i = 0; nat_of(n) && (a = reach_addr_at(nat_of(n)->reach, i)) != NULL; i++)
		if (maddr_eq(&a->addr, addr))
			return a->state;
	return REACH_UNKNOWN;
}

void entry_facts_collect_own(const struct control *c, struct entry_list *to)
{
	const struct control_node *n = c->node;
	const struct observed *seen = &c->observed;
	const struct portmap *map = nat_of(n) ? port_mapper_view(nat_of(n)->router) : NULL;
	struct maddr_ip ips[INTERFACE_IPS_MAX];
	struct endpoint_addrs lan = config_find_lan_address(n->config, ips, interface_ips(ips, INTERFACE_IPS_MAX));
	struct maddr own[SELF_ADDRS_MAX];
	size_t count = n->self ? self_addrs(n->self, NULL, own, SELF_ADDRS_MAX) : 0;

	for (size_t i = 0; i < count; i++)
		entry_list_add(to, &own[i], ENTRY_ADVERTISED);
	/* A mapped address is advertised only after it was confirmed. In a cluster of one, the joining node is the
	 * first that can test it, and a wrong address costs it only one dial. */
	for (size_t i = 0; map && i < map->count; i++) {
		struct maddr addr = portmap_addr(&map->ports[i]);

		if (addr.len && !portmap_get_problem(&map->ports[i]) && get_tested_state(n, &addr) != REACH_PRIVATE)
			entry_list_add(to, &addr, ENTRY_MAPPED);
	}
	for (size_t i = 0; i < lan.count; i++)
		entry_list_add(to, &lan.at[i], ENTRY_LAN);
	for (size_t i = 0; i < seen->count; i++)
		if (core_is_member(n->core, &seen->lines[i].by) && swarm_find(n->swarm, &seen->lines[i].by))
			entry_list_add(to, &seen->lines[i].addr, ENTRY_SEEN);
}

static void collect_other(const struct control_node *n, const struct core_member *m, struct entry_list *to)
{
	struct peer_record record;
	struct core_addr a;

	core_get_record(n->core, &m->peer, &record);
	for (size_t i = 0; i < record.addr_count; i++)
		entry_list_add(to, &record.addrs[i], ENTRY_ADVERTISED);
	for (size_t i = 0; core_addr_at(n->core, &m->peer, i, &a); i++)
		if (a.from < CORE_ADDR_HINT) /* a hint may be a guess */
			entry_list_add(to, &a.addr, ENTRY_KNOWN);
	if (m->addr.len)
		entry_list_add(to, &m->addr, ENTRY_SEEN);
}

/* From init_connections and `bootstrap add`. An entry /dnsaddr/NAME is looked up like NAME. */
static void collect_names(const struct control_node *n, struct entry_points *e)
{
	struct control_seed *seed = xcalloc(1, sizeof(*seed));
	struct maddr addr;

	for (size_t i = 0; n->seeds->at(n, i, seed); i++) {
		if (seed->is_dns)
			entry_points_add_name(e, bytes_str(seed->address));
		else if (maddr_parse(bytes_str(seed->address), &addr) == 0 && maddr_kind(&addr) == MADDR_DNSADDR &&
			 !maddr_split_peer(&addr, NULL))
			entry_points_add_name(e, maddr_dns_name(&addr));
	}
	free(seed);
}

void entry_facts_collect(const struct control *c, struct entry_points *ret)
{
	const struct control_node *n = c->node;
	struct core_member m;
	struct peer_id self;

	*ret = (struct entry_points){0};
	key_pair_peer_id(n->identity, &self);
	if (!n->config->system_keys.count || !core_is_member(n->core, &self))
		return;
	collect_names(n, ret);
	for (size_t i = 0; core_member_at(n->core, i, loop_wall(n->loop), loop_now(n->loop), &m); i++) {
		struct entry_member member = {.peer = m.peer,
			.is_self = m.self,
			.is_voting = !m.is_non_voting,
			.is_online = m.online,
			.invited_at = WALL_ZERO,
			.since = m.since};
		struct metadata meta;

		if (!m.self && !m.online && m.addr_count == 0 && m.addr.len == 0) { /* there may be thousands */
			(void)entry_points_add_member(ret, &member);
			continue;
		}
		member.is_leaving = core_metadata(n->core, &m.peer, &meta) && meta.leaves;
		(void)invites_find_admission(invite_drive_table(n->invites), &m.peer, &member.invited_at);
		if (m.self)
			entry_facts_collect_own(c, entry_points_add_member(ret, &member));
		else
			collect_other(n, &m, entry_points_add_member(ret, &member));
	}
}

struct answer *entry_facts_refuse(struct call *c)
{
	return call_fail(c, RPC_ERR_UNCONFIGURED, "this node is not a member; run the command on a member");
}

/* ---- outdated addresses ---- */

/* Outgoing connections may use another address, so one that the host has or that AutoNAT has reached is not stale. */
static bool is_stale(const struct control *c, const struct entry_list *own, const struct maddr *addr)
{
	struct maddr_ip ip;

	return entry_points_is_seen_elsewhere(own, addr) && maddr_to_ip(addr, &ip) == 0 && !interface_has(&ip) &&
	       get_tested_state(c->node, addr) != REACH_PUBLIC;
}

json_t *entry_facts_list_stale_announce(const struct control *c)
{
	const struct config *config = c->node->config;
	struct entry_list own = {0};
	json_t *stale = json_array();

	if (c->is_ready)
		entry_facts_collect_own(c, &own);
	for (size_t i = 0; i < config->announce_count; i++)
		if (is_stale(c, &own, &config->announce[i]))
			json_array_append_new(stale, shape_addr(&config->announce[i]));
	entry_list_deinit(&own);
	return stale;
}

/* A load balancer or a container's host has an address that outgoing connections never show. It is not in the
 * server's own private subnet, and it passes the test of AutoNAT. */
static bool may_be_forwarded(const struct control_node *n, const struct maddr *addr)
{
	struct interface_address local[INTERFACE_IPS_MAX];
	struct maddr_ip ip;

	if (maddr_reach(addr) != MADDR_REACH_PRIVATE || maddr_to_ip(addr, &ip) != 0)
		return get_tested_state(n, addr) != REACH_PRIVATE;
	for (size_t i = interface_list_addresses(local, INTERFACE_IPS_MAX); i-- > 0;)
		if (subnet_contains(&local[i].address, &ip))
			return false;
	return true;
}

static void check_announce(const struct control *c, struct view_alerts *alerts)
{
	const struct config *config = c->node->config;
	char text[MADDR_TEXT_MAX + 1];
	struct entry_list own = {0};

	if (config->announce_count > 0)
		entry_facts_collect_own(c, &own);
	for (const struct maddr *a = config->announce; a < config->announce + config->announce_count; a++) {
		if (!is_stale(c, &own, a) || may_be_forwarded(c->node, a))
			continue;
		view_add_alert(alerts, "announce_outdated", NULL,
			json_sprintf("this server announces %s, but has another address", maddr_text(a, text)));
		break;
	}
	entry_list_deinit(&own);
}

/* The record of an offline member may be newer than what is known about it. */
static bool may_lead_to_member(const struct control *c, const struct maddr *record)
{
	const struct control_node *n = c->node;
	struct entry_points points = {0};
	struct maddr addr = *record;
	struct entry_list *known;
	struct core_member m;
	struct peer_id peer;
	bool may_lead;

	if (!maddr_split_peer(&addr, &peer))
		return true;
	if (!core_member_get(n->core, &peer, loop_wall(n->loop), loop_now(n->loop), &m))
		return false;
	if (!m.self && !m.online)
		return true;
	known = entry_points_add_member(&points, &(struct entry_member){.peer = peer});
	if (m.self)
		entry_facts_collect_own(c, known);
	else
		collect_other(n, &m, known);
	may_lead = !entry_points_check_record(&points, *record);
	for (size_t i = 0; i < known->count; i++) /* the record may have that host name, which is resolved by now */
		may_lead |= maddr_kind(&known->at[i].addr) == MADDR_DNS;
	entry_points_deinit(&points);
	return may_lead;
}

/* One correct record is enough for a new server. */
static void check_records(const struct control *c, struct view_alerts *alerts)
{
	struct control_seed *seed = xcalloc(1, sizeof(*seed));

	for (size_t i = 0; c->node->seeds->at(c->node, i, seed); i++) {
		bool is_lost = seed->is_dns && !seed->err && seed->count > 0 && seed->count < CONTROL_SEED_ADDRS_MAX;

		for (size_t k = 0; k < seed->count && is_lost; k++)
			is_lost = !may_lead_to_member(c, &seed->addrs[k]);
		if (is_lost)
			view_add_alert(alerts, "records_outdated", seed->address,
				json_sprintf("no DNS record of %s leads to a member", seed->address));
	}
	free(seed);
}

void entry_facts_add_alerts(const struct control *c, struct view_alerts *alerts)
{
	if (!c->is_ready || !core_is_member(c->node->core, swarm_self(c->node->swarm)))
		return;
	check_announce(c, alerts);
	if (discovery_watches_records(c->node))
		check_records(c, alerts);
}
