/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/api/cluster/member_ip.h"

#include "daemon/control/server.h"
#include "daemon/control/shape.h"
#include "daemon/net/self.h"
#include "proto/mesh/ip_choice.h"
#include "proto/multi/ip.h"

static bool is_observed(const struct control_node *n, const struct maddr *addr)
{
	const struct observed *seen = &n->control->observed;

	for (size_t i = 0; i < seen->count; i++)
		if (core_is_member(n->core, &seen->lines[i].by) &&
			maddr_is_same_host(&seen->lines[i].addr, addr))
			return true;
	return false;
}

/* Prefers an address at which other members see this node to, for example, that of a container bridge. */
static bool find_own_ip(const struct control_node *n, struct maddr_ip *ret)
{
	const struct self *self = n->self;
	struct maddr addrs[SELF_ADDRS_MAX];
	size_t count = self ? self_addrs(self, NULL, addrs, SELF_ADDRS_MAX) : 0;
	struct ip_facts facts = {0};

	for (size_t i = 0; i < count; i++) {
		ip_list_add(&facts.advertised, &addrs[i]);
		if (is_observed(n, &addrs[i]))
			ip_list_add(&facts.seen, &addrs[i]);
	}
	if (facts.advertised.count == 0)
		return false;
	if (facts.seen.count == 0)
		facts.seen = facts.advertised;
	if (!path_drive_choose_among(n->networks, 0, &facts, ret))
		*ret = facts.seen.at[0];
	return true;
}

static bool find_ip(const struct control_node *n, const struct core_member *m, struct maddr_ip *ret)
{
	if (m->self)
		return find_own_ip(n, ret);
	return !peer_id_is_none(&m->peer) &&
	       (path_drive_choose_ip(n->networks, m, ret) || core_find_ip(n->core, m, ret));
}

json_t *member_ip_shape(const struct control_node *n, const struct core_member *m)
{
	struct buf text = BUF_INIT;
	struct maddr_ip ip;
	json_t *value;

	if (find_ip(n, m, &ip))
		(void)(ip.family == 4 ? ip4_put(&text, ip.ip) : ip6_put(&text, ip.ip)); /* no maximum */
	value = shape_text(buf_cstr(&text));
	buf_deinit(&text);
	return value;
}

json_t *member_ip_serialize(const struct control_node *n, const struct core_member *m)
{
	json_t *member = shape_member(n, m);

	json_object_set_new(member, "ip", member_ip_shape(n, m));
	return member;
}
