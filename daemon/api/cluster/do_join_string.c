/* SPDX-License-Identifier: Apache-2.0 */
/* do_join_string.c: node.join_string. A join string identifies the cluster and lists the current addresses of this
 * node and of a few other members. */
#include "daemon/api/cluster/join_string.h"

#include <stdlib.h>

#include "config/lan_address.h"
#include "daemon/api/dispatch.h"
#include "daemon/control/client.h"
#include "daemon/control/server.h"
#include "daemon/control/shape.h"
#include "daemon/io/interfaces.h"
#include "daemon/net/self.h"
#include "proto/cluster/addresses.h"
#include "proto/cluster/trust.h"

#define OTHER_MEMBERS_MAX 4 /* members besides this node; further ones are omitted */
#define ADDRS_PER_MEMBER  2 /* one for QUIC and one for TCP */
#define ADDRS_PER_OTHER   3 /* also a public one, if those are private */
#define HTTPS_PORT        443 /* the only port that many proxies allow */
#define HTTPS_ADDRS_MAX   8   /* members whose port 443 is listed; further ones are omitted */
#define RESERVED_MAX      (HTTPS_ADDRS_MAX + OTHER_MEMBERS_MAX * ADDRS_PER_OTHER)

/* Another member that a joining node can contact. */
struct entry_point {
	bool is_voting, is_online;
	wall_t invited_at; /* WALL_ZERO if it has joined without an invitation */
	wall_t since;
	size_t addr_count;
	struct maddr addrs[ADDRS_PER_OTHER]; /* with the peer ID */
};

/* Counts the members that observe this node at that IP address, which suggests that others can reach it there. */
static unsigned count_observers(const struct control_node *n, const struct observed *seen, const struct maddr *addr)
{
	struct maddr_ip own, ip;
	unsigned count = 0;

	if (maddr_to_ip(addr, &own))
		return 0;
	for (size_t i = 0; i < seen->count; i++)
		count += core_is_member(n->core, &seen->lines[i].by) && maddr_to_ip(&seen->lines[i].addr, &ip) == 0 &&
			 ip.family == own.family && memcmp(ip.ip, own.ip, sizeof(ip.ip)) == 0;
	return count;
}

/* Returns whether AutoNAT failed at this address, even though the router has mapped it. */
static bool is_known_unreachable(const struct control_node *n, const struct maddr *addr)
{
	const struct dialable_addr *a;

	for (size_t i = 0; n->reach && (a = reach_addr_at(n->reach, i)) != NULL; i++)
		if (maddr_eq(&a->addr, addr))
			return a->state == REACH_PRIVATE;
	return false;
}

/* A mapped address is normally advertised only after it was confirmed. In a cluster of one, the joining node is the
 * first that can test it, and a wrong address costs it only one dial. */
static size_t add_mapped_addrs(const struct control_node *n, struct maddr *all, size_t count)
{
	const struct portmap *map = n->router ? port_mapper_view(n->router) : NULL;

	for (size_t i = 0; map && i < map->count && count < SELF_ADDRS_MAX; i++) {
		struct maddr addr = portmap_addr(&map->ports[i]);
		size_t at = 0;

		while (at < count && !maddr_eq(&all[at], &addr))
			at++;
		if (at == count && addr.len && !portmap_get_problem(&map->ports[i]) && !is_known_unreachable(n, &addr))
			all[count++] = addr;
	}
	return count;
}

/* Sorts observed addresses first and public ones next, and otherwise keeps the advertised order. WSS addresses are
 * omitted, because they are long and add no path. */
static size_t rank_addrs(const struct control_node *n, const struct observed *seen, struct maddr *ret)
{
	struct maddr all[SELF_ADDRS_MAX];
	unsigned rank[SELF_ADDRS_MAX];
	size_t count = add_mapped_addrs(n, all, n->self ? self_addrs(n->self, NULL, all, SELF_ADDRS_MAX) : 0), kept = 0;

	for (size_t i = 0; i < count; i++) {
		unsigned r = 2 * count_observers(n, seen, &all[i]) + (maddr_reach(&all[i]) == MADDR_REACH_PUBLIC);
		size_t at = kept;

		if (maddr_kind(&all[i]) == MADDR_WSS)
			continue;
		kept++;
		for (; at > 0 && rank[at - 1] < r; at--) {
			rank[at] = rank[at - 1];
			ret[at] = ret[at - 1];
		}
		rank[at] = r;
		ret[at] = all[i];
	}
	return kept;
}

static bool pick_direct_address(struct call *c, struct maddr *ret)
{
	struct maddr addrs[SELF_ADDRS_MAX];
	size_t count = rank_addrs(call_node(c), &call_client(c)->control->observed, addrs), at = 0;

	while (at < count && maddr_kind(&addrs[at]) != MADDR_TCP)
		at++;
	if (count > 0)
		*ret = addrs[at < count ? at : 0];
	return count > 0;
}

/* TCP is preferred, because it also works for a contact whose network blocks UDP. */
static bool pick_relayed_address(const struct control_node *n, struct maddr *ret)
{
	struct maddr addrs[SELF_RELAYED_MAX], relay;
	size_t count = n->named_relays ? relay_client_addrs(n->named_relays, addrs, SELF_RELAYED_MAX) : 0, at = 0;

	while (at < count && !(maddr_split_circuit(&addrs[at], &relay, NULL) && maddr_kind(&relay) == MADDR_TCP))
		at++;
	if (count > 0)
		*ret = addrs[at < count ? at : 0];
	return count > 0;
}

static const char *find_relay_problem(const struct control_node *n)
{
	for (size_t i = 0; i < n->config->relay.via_count; i++) {
		struct maddr addr = n->config->relay.via[i];
		struct peer_id relay;

		if (maddr_split_peer(&addr, &relay) && swarm_find(n->swarm, &relay))
			return "relay_refused";
	}
	return "relay_unreachable";
}

bool join_string_contact_address(struct call *c, struct maddr *ret, const char **ret_only_here)
{
	const struct control_node *n = call_node(c);
	enum reach_state tested = n->reach ? reach_get_state(n->reach) : REACH_UNKNOWN;
	bool has_one = pick_direct_address(c, ret), is_public = has_one && maddr_reach(ret) == MADDR_REACH_PUBLIC;

	*ret_only_here = NULL;
	if (is_public && tested == REACH_PUBLIC)
		return true;
	if (pick_relayed_address(n, ret)) {
		*ret_only_here = maddr_reach(ret) == MADDR_REACH_PUBLIC ? NULL : "relay_private";
		return true;
	}
	if (is_public && tested == REACH_UNKNOWN)
		return true;
	if (n->config->relay.via_count)
		*ret_only_here = find_relay_problem(n);
	else if (n->config->proxy.settings.hides_addresses)
		*ret_only_here = "hidden";
	else
		*ret_only_here = is_public ? "port_blocked" : "no_public_address";
	return has_one;
}

/* Returns the reason why only hosts in this network can join with the token. Returns NULL if other hosts can, or if all
 * addresses are on loopback. */
static const char *find_local_only_reason(const struct control_node *n, const struct join_token *t)
{
	const struct portmap *map = n->router ? port_mapper_view(n->router) : NULL;
	bool is_over = !map || map->is_silent;

	if (!join_token_is_local(t))
		return NULL;
	for (size_t i = 0; map && i < map->count; i++)
		is_over |= portmap_get_problem(&map->ports[i]) != NULL;
	return is_over ? "no_public_address" : "router_asked";
}

static void add_best_addr(
	const struct control_node *n, const struct peer_id *peer, enum maddr_kind kind, struct entry_point *e)
{
	struct core_addr a;

	for (size_t i = 0; core_addr_at(n->core, peer, i, &a); i++) {
		if (maddr_kind(&a.addr) != kind || a.from >= CORE_ADDR_HINT) /* a hint may be a guess */
			continue;
		if (maddr_append_peer(&a.addr, peer) == 0)
			e->addrs[e->addr_count++] = a.addr;
		return;
	}
}

/* This node may reach a member through a LAN, which the joining node is not in. */
static void add_public_addr(const struct control_node *n, const struct peer_id *peer, struct entry_point *e)
{
	struct peer_record record;

	for (size_t i = 0; i < e->addr_count; i++)
		if (maddr_reach(&e->addrs[i]) == MADDR_REACH_PUBLIC)
			return;
	core_get_record(n->core, peer, &record);
	for (struct maddr *a = record.addrs; a < record.addrs + record.addr_count; a++) {
		const struct maddr masked = proxy_mask_name(a);

		if (maddr_kind(&masked) != MADDR_TCP || maddr_reach(a) != MADDR_REACH_PUBLIC)
			continue;
		if (maddr_append_peer(a, peer) == 0)
			e->addrs[e->addr_count++] = *a;
		return;
	}
}

/* The string may be used for years, and the voters that have stayed longest are the likeliest to remain. */
static bool is_preferred(const struct entry_point *a, const struct entry_point *b)
{
	if (a->is_voting != b->is_voting)
		return a->is_voting;
	if (a->is_online != b->is_online)
		return a->is_online;
	if (wall_cmp(a->invited_at, b->invited_at) != 0)
		return wall_cmp(a->invited_at, b->invited_at) < 0;
	return wall_cmp(a->since, b->since) < 0;
}

/* Writes the addresses of the preferred other members, and returns their number. */
static size_t list_other_addrs(const struct control_node *n, struct maddr ret[OTHER_MEMBERS_MAX * ADDRS_PER_OTHER])
{
	struct entry_point best[OTHER_MEMBERS_MAX + 1];
	size_t count = 0, addr_count = 0;
	struct core_member m;

	for (size_t i = 0; core_member_at(n->core, i, loop_wall(n->loop), loop_now(n->loop), &m); i++) {
		struct entry_point e = {
			.is_voting = !m.is_non_voting, .is_online = m.online, .invited_at = WALL_ZERO, .since = m.since};
		struct metadata meta;
		size_t at = count;

		if (m.self || (core_metadata(n->core, &m.peer, &meta) && meta.leaves))
			continue;
		add_best_addr(n, &m.peer, MADDR_QUIC, &e);
		add_best_addr(n, &m.peer, MADDR_TCP, &e);
		add_public_addr(n, &m.peer, &e);
		if (e.addr_count == 0)
			continue;
		(void)invites_find_admission(invite_drive_table(n->invites), &m.peer, &e.invited_at);
		for (; at > 0 && is_preferred(&e, &best[at - 1]); at--)
			best[at] = best[at - 1];
		best[at] = e;
		if (count < OTHER_MEMBERS_MAX)
			count++;
	}
	for (size_t i = 0; i < count; i++)
		for (size_t k = 0; k < best[i].addr_count; k++)
			ret[addr_count++] = best[i].addrs[k];
	return addr_count;
}

/* Replaces `best` if `addr` has TCP port 443 and a wider reach. That includes secure WebSocket. */
static void consider_https_addr(const struct maddr *addr, struct maddr *best)
{
	const struct maddr masked = proxy_mask_name(addr);
	const enum maddr_kind kind = maddr_kind(&masked);
	struct proxy_target target;

	if (kind != MADDR_TCP && kind != MADDR_WS && kind != MADDR_WSS)
		return;
	if (proxy_target_from_maddr(addr, &target) || target.ip.port != HTTPS_PORT)
		return;
	if (!best->len || maddr_reach(addr) > maddr_reach(best))
		*best = *addr;
}

/* Finds the member's best address with port 443, and appends its peer ID. */
static bool find_https_addr(const struct control_node *n, const struct core_member *m, struct maddr *ret)
{
	struct maddr own[SELF_ADDRS_MAX];
	size_t count = m->self && n->self ? self_addrs(n->self, NULL, own, SELF_ADDRS_MAX) : 0;
	struct peer_record record;
	struct core_addr a;

	*ret = MADDR_NONE;
	for (size_t i = 0; i < count; i++)
		consider_https_addr(&own[i], ret);
	core_get_record(n->core, &m->peer, &record);
	for (size_t i = 0; i < record.addr_count; i++)
		consider_https_addr(&record.addrs[i], ret);
	for (size_t i = 0; core_addr_at(n->core, &m->peer, i, &a); i++)
		if (a.from < CORE_ADDR_HINT)
			consider_https_addr(&a.addr, ret);
	return ret->len && maddr_append_peer(ret, &m->peer) == 0;
}

/* Lists the voters first. */
static size_t list_https_addrs(const struct control_node *n, struct maddr ret[HTTPS_ADDRS_MAX])
{
	struct core_member m;
	size_t count = 0;

	for (int pass = 0; pass < 2; pass++)
		for (size_t i = 0; core_member_at(n->core, i, loop_wall(n->loop), loop_now(n->loop), &m); i++)
			if (count < HTTPS_ADDRS_MAX && m.is_non_voting == (pass == 1))
				count += find_https_addr(n, &m, &ret[count]);
	return count;
}

static bool has_addr(const struct maddr *list, size_t count, const struct maddr *addr)
{
	for (size_t i = 0; i < count; i++)
		if (maddr_eq(&list[i], addr))
			return true;
	return false;
}

/* Lists the addresses for which room is reserved in the string, the most important first. */
static size_t list_reserved_addrs(const struct control_node *n, struct maddr ret[RESERVED_MAX])
{
	struct maddr others[OTHER_MEMBERS_MAX * ADDRS_PER_OTHER];
	size_t count = list_https_addrs(n, ret), other_count = list_other_addrs(n, others);

	for (size_t i = 0; i < other_count; i++)
		if (!has_addr(ret, count, &others[i]))
			ret[count++] = others[i];
	return count;
}

static size_t add_lan_address(const struct config *config, struct maddr *addrs, size_t count)
{
	struct maddr_ip ips[INTERFACE_IPS_MAX];
	struct endpoint_addrs lan = config_find_lan_address(config, ips, interface_ips(ips, INTERFACE_IPS_MAX));

	for (size_t i = 0; i < lan.count && count < SELF_ADDRS_MAX; i++)
		addrs[count++] = lan.at[i];
	return count;
}

struct answer *join_string_fill(struct call *c, struct join_token *ret, json_t **ret_left_out)
{
	const struct control_node *n = call_node(c);
	const struct config *config = n->config;
	struct join_token t = {0};
	struct maddr addrs[SELF_ADDRS_MAX], others[RESERVED_MAX];
	char full[MADDR_TEXT_MAX + 1];
	json_t *left_out;
	struct peer_id self;
	size_t count, other_count;

	key_pair_peer_id(n->identity, &self);
	if (!config->system_keys.count || !core_is_member(n->core, &self))
		return call_fail(c, RPC_ERR_UNCONFIGURED, "this node is not a member; run the command on a member");
	t.system = *core_system_key(n->core);
	(void)snprintf(t.cluster_id, sizeof(t.cluster_id), "%s", config->cluster_id);
	for (size_t i = 0; i < config->bootstrap_count; i++)
		if (config->bootstrap[i].type == BOOTSTRAP_DNS)
			(void)join_token_add_bootstrap(&t, bytes_str(config->bootstrap[i].name)); /* 16 are enough */
	left_out = json_array();
	count = rank_addrs(n, &call_client(c)->control->observed, addrs);
	count = add_lan_address(config, addrs, count);
	other_count = list_reserved_addrs(n, others);
	for (size_t i = 0; i < count; i++) {
		bool is_reserved = i >= ADDRS_PER_MEMBER && t.bootstrap_count + other_count >= JOIN_BOOTSTRAP_MAX;

		if (maddr_append_peer(&addrs[i], &self) || has_addr(others, other_count, &addrs[i]))
			continue;
		maddr_text(&addrs[i], full);
		if (is_reserved || join_token_add_bootstrap(&t, bytes_str(full)))
			json_array_append_new(left_out, json_string(full));
	}
	for (size_t i = 0; i < other_count; i++)
		(void)join_token_add_bootstrap(&t, bytes_str(maddr_text(&others[i], full))); /* names may have filled it */
	*ret = t;
	*ret_left_out = left_out;
	return NULL;
}

struct answer *do_NODE_JOIN_STRING(struct call *c)
{
	struct buf text = BUF_INIT;
	json_t *left_out = NULL, *result;
	struct join_token t = {0};
	struct answer *refused = join_string_fill(c, &t, &left_out);

	if (refused)
		return refused;
	(void)join_token_print(&text, &t); /* a valid ID and an unbounded buffer */
	result = json_pack("{s:s, s:o, s:o}", "join", buf_cstr(&text), "left_out", left_out, "only_here",
		shape_text(find_local_only_reason(call_node(c), &t)));
	buf_deinit(&text);
	join_token_deinit(&t);
	return call_ok(c, result);
}
