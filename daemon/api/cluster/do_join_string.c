/* SPDX-License-Identifier: Apache-2.0 */
/* do_join_string.c: node.join_string. A join string identifies the cluster and lists the current addresses of this
 * node and of a few other members. */
#include "daemon/api/cluster/join_string.h"

#include "daemon/api/cluster/entry_facts.h"
#include "daemon/api/dispatch.h"
#include "daemon/control/shape.h"
#include "daemon/nat/feature.h"
#include "daemon/net/self.h"
#include "proto/cluster/trust.h"

static bool pick_direct_address(struct call *c, struct maddr *ret)
{
	struct entry_list own = {0}, ranked = {0};
	bool has_one = false;

	entry_facts_collect_own(call_client(c)->control, &own);
	entry_points_rank_own(&own, &ranked);
	for (size_t i = 0; i < ranked.count && ranked.at[i].source != ENTRY_LAN; i++) {
		if (!has_one || (maddr_kind(ret) != MADDR_TCP && maddr_kind(&ranked.at[i].addr) == MADDR_TCP))
			*ret = ranked.at[i].addr;
		has_one = true;
	}
	entry_list_deinit(&own);
	entry_list_deinit(&ranked);
	return has_one;
}

/* TCP is preferred, because it also works for a contact whose network blocks UDP. */
static bool pick_relayed_address(const struct control_node *n, struct maddr *ret)
{
	struct maddr addrs[SELF_RELAYED_MAX], relay;
	size_t count = nat_of(n) ? relay_client_addrs(nat_of(n)->named, addrs, SELF_RELAYED_MAX) : 0, at = 0;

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
	enum reach_state tested = nat_of(n) ? reach_get_state(nat_of(n)->reach) : REACH_UNKNOWN;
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
	const struct portmap *map = nat_of(n) ? port_mapper_view(nat_of(n)->router) : NULL;
	bool is_over = !map || map->is_silent;

	if (!join_token_is_local(t))
		return NULL;
	for (size_t i = 0; map && i < map->count; i++)
		is_over |= portmap_get_problem(&map->ports[i]) != NULL;
	return is_over ? "no_public_address" : "router_asked";
}

struct answer *join_string_fill(struct call *c, struct join_token *ret, json_t **ret_left_out)
{
	const struct control_node *n = call_node(c);
	struct entry_points points;

	entry_facts_collect(call_client(c)->control, &points);
	if (points.member_count == 0)
		return entry_facts_refuse(c);
	*ret = (struct join_token){.system = *core_system_key(n->core)};
	(void)snprintf(ret->cluster_id, sizeof(ret->cluster_id), "%s", n->config->cluster_id);
	*ret_left_out = json_array();
	entry_points_fill_token(&points, ret, *ret_left_out);
	entry_points_deinit(&points);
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
