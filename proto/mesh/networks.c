/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/networks.h"

#include "proto/base/text.h"
#include "proto/multi/netif.h"

/* ---- the addresses of this node ---- */

static bool is_ignored(const struct network_policy *policy, const struct maddr_ip *ip)
{
	for (size_t i = 0; i < policy->ignored_count; i++)
		if (subnet_contains(&policy->ignored[i], ip))
			return true;
	return false;
}

static bool is_usable(const struct network_policy *policy, const struct maddr_ip *ip)
{
	struct maddr_ip with_port = *ip;
	enum maddr_reach reach;

	with_port.port = 1; /* port 0 counts as unreachable */
	reach = maddr_ip_reach(&with_port);
	return (reach == MADDR_REACH_PRIVATE || reach == MADDR_REACH_PUBLIC) && !is_ignored(policy, ip);
}

static const struct network_address *find_address(
	const struct network_address *list, size_t count, const struct maddr_ip *ip)
{
	for (size_t i = 0; i < count; i++)
		if (subnet_is_same_ip(&list[i].address.ip, ip))
			return &list[i];
	return NULL;
}

/* Returns 0 if the node does not listen on that address. */
static uint16_t find_port(const struct network_facts *facts, const struct maddr_ip *ip)
{
	const struct maddr_ip any = {.family = ip->family};

	for (size_t i = 0; i < facts->listener_count; i++)
		if (subnet_is_same_ip(&facts->listeners[i], ip) || subnet_is_same_ip(&facts->listeners[i], &any))
			return facts->listeners[i].port;
	return 0;
}

enum address_rank { RANK_ALIAS, RANK_UNTRIED, RANK_WORKING, RANK_PREFERRED };

/* Ranks `a` as if it were at `index`. An alias adds nothing to an earlier address of its interface. */
static enum address_rank rank_address(
	const struct networks *n, const struct network_policy *policy, const struct network_address *a, size_t index)
{
	bool is_first = true, is_first_preferred = subnet_contains(&policy->preferred, &a->address.ip);

	for (size_t i = 0; i < index; i++) {
		if (strcmp(n->at[i].interface, a->interface) != 0)
			continue;
		is_first = false;
		if (subnet_contains(&policy->preferred, &n->at[i].address.ip))
			is_first_preferred = false;
	}
	if (is_first_preferred)
		return RANK_PREFERRED;
	if (a->has_worked || a->is_in_use)
		return RANK_WORKING;
	return is_first ? RANK_UNTRIED : RANK_ALIAS;
}

/* Removes the last address of the lowest rank, if `a` ranks higher. */
static void make_room(struct networks *n, const struct network_policy *policy, const struct network_address *a)
{
	enum address_rank lowest = rank_address(n, policy, a, n->count);
	size_t victim = n->count;

	for (size_t i = n->count; i-- > 0;) {
		enum address_rank rank = rank_address(n, policy, &n->at[i], i);

		if (rank < lowest) {
			lowest = rank;
			victim = i;
		}
	}
	if (victim == n->count)
		return;
	n->count--;
	memmove(&n->at[victim], &n->at[victim + 1], (n->count - victim) * sizeof(n->at[0]));
}

static void add_address(struct networks *n, const struct network_facts *facts, const struct network_policy *policy,
	struct network_address a)
{
	a.address.ip.port = find_port(facts, &a.address.ip);
	if (!a.address.ip.port || !is_usable(policy, &a.address.ip) || find_address(n->at, n->count, &a.address.ip))
		return;
	if (netif_is_host_local(a.interface) && !subnet_contains(&policy->preferred, &a.address.ip))
		return;
	if (n->count == PATH_ADDRESSES_MAX)
		make_room(n, policy, &a);
	if (n->count < PATH_ADDRESSES_MAX)
		n->at[n->count++] = a;
}

/* The host lacks the address `old`. Has it been replaced on purpose? */
static bool is_replaced(
	const struct network_address *old, const struct network_facts *facts, const struct network_policy *policy)
{
	for (size_t i = 0; i < facts->host_count; i++) {
		const struct network_address *a = &facts->host[i];

		if (a->address.ip.family != old->address.ip.family || !is_usable(policy, &a->address.ip))
			continue;
		if (strcmp(a->interface, old->interface) == 0 || subnet_contains(&old->address, &a->address.ip))
			return true;
	}
	return false;
}

static bool is_same_address(const struct network_address *a, const struct network_address *b)
{
	return subnet_is_same_ip(&a->address.ip, &b->address.ip) && a->address.ip.port == b->address.ip.port &&
	       a->address.bits == b->address.bits && strcmp(a->interface, b->interface) == 0;
}

bool networks_update(struct networks *n, const struct network_facts *facts, const struct network_policy *policy)
{
	struct networks fresh = {0};
	bool has_changed;

	/* Known addresses keep their order, so that the same paths are chosen again. */
	for (size_t i = 0; i < n->count; i++) {
		const struct network_address *old = &n->at[i];
		const struct network_address *current = find_address(facts->host, facts->host_count, &old->address.ip);
		struct network_address a = current ? *current : *old;

		a.has_worked = old->has_worked;
		if (current || (old->has_worked && !is_replaced(old, facts, policy)))
			add_address(&fresh, facts, policy, a);
	}
	for (size_t i = 0; i < facts->host_count; i++)
		add_address(&fresh, facts, policy, facts->host[i]);
	has_changed = fresh.count != n->count;
	for (size_t i = 0; !has_changed && i < n->count; i++)
		has_changed = !is_same_address(&fresh.at[i], &n->at[i]);
	*n = fresh;
	return has_changed;
}

/* The index of the first address on the same interface. */
static uint8_t number_interface(const struct networks *n, const struct network_address *a)
{
	uint8_t i = 0;

	while (strcmp(n->at[i].interface, a->interface) != 0)
		i++;
	return i;
}

bool networks_are_redundant(const struct networks *n)
{
	for (size_t i = 1; i < n->count; i++)
		if (number_interface(n, &n->at[i]) != 0)
			return true;
	return false;
}

bool networks_note_working(struct networks *n, const struct maddr_ip *local)
{
	const struct network_address *a = find_address(n->at, n->count, local);

	if (!a || a->has_worked)
		return false;
	n->at[a - n->at].has_worked = true;
	return true;
}

void networks_save(const struct networks *n, struct buf *out)
{
	char text[SUBNET_TEXT_SIZE];

	for (size_t i = 0; i < n->count; i++)
		if (n->at[i].has_worked)
			(void)buf_printf(out, "%s %s\n", n->at[i].interface, subnet_text(&n->at[i].address, text));
}

/* Removes the text up to `separator` from `rest`, and returns it. */
static struct bytes take_until(struct bytes *rest, char separator)
{
	struct bytes head = bytes_head(*rest, 0);

	while (head.len < rest->len && rest->at[head.len] != (uint8_t)separator)
		head.len++;
	*rest = bytes_from(*rest, head.len + 1);
	return head;
}

void networks_load(struct networks *n, struct bytes saved)
{
	*n = (struct networks){0};
	while (saved.len > 0 && n->count < PATH_ADDRESSES_MAX) {
		struct bytes line = take_until(&saved, '\n'), name = take_until(&line, ' ');
		struct network_address a = {.has_worked = true};

		if (text_copy(a.interface, sizeof(a.interface), name) && subnet_parse(line, &a.address))
			n->at[n->count++] = a;
	}
}

void networks_describe(const struct networks *n, const struct network_policy *policy, struct path_offer *offer)
{
	offer->count = n->count;
	for (size_t i = 0; i < n->count; i++)
		offer->addresses[i] = (struct path_address){.ip = n->at[i].address.ip,
			.interface = number_interface(n, &n->at[i]),
			.has_worked = n->at[i].has_worked,
			.is_preferred = subnet_contains(&policy->preferred, &n->at[i].address.ip)};
}

/* ---- the paths to a member ---- */

struct planner {
	const struct networks *networks;
	const struct network_policy *policy;
	const struct network_peer *peer;
	uint32_t used_local, used_remote; /* one bit for each interface */
	struct path_plan *plans;
	size_t count;
};

/* Both ends of the preferred network need not be in one subnet, and an interface may have several addresses. */
static bool is_preferred(
	const struct planner *p, const struct network_address *local, const struct path_address *remote)
{
	const struct path_offer *offer = p->peer->offer;

	if (p->policy->preferred.ip.family) {
		for (size_t i = 0; i < p->networks->count; i++)
			if (strcmp(p->networks->at[i].interface, local->interface) == 0 &&
				subnet_contains(&p->policy->preferred, &p->networks->at[i].address.ip))
				return true;
		return false;
	}
	for (size_t i = 0; remote && i < offer->count; i++)
		if (offer->addresses[i].interface == remote->interface && offer->addresses[i].is_preferred)
			return true;
	return false;
}

/* An address in another subnet may be private to the peer, however well the local interface works. */
static bool is_expected(const struct network_address *local, const struct path_address *remote)
{
	if (!remote)
		return local->has_worked;
	if (subnet_contains(&local->address, &remote->ip))
		return local->has_worked || remote->has_worked;
	return local->has_worked && remote->has_worked;
}

/* `remote` is NULL for an address that the peer has not offered, such as that of a NAT router. */
static void add_path(struct planner *p, const struct datagram_path *ends, const struct path_address *remote)
{
	const struct networks *n = p->networks;
	const struct network_address *local = find_address(n->at, n->count, &ends->local);
	uint32_t local_bit = local ? 1U << number_interface(n, local) : 0;
	uint32_t remote_bit = remote ? 1U << remote->interface : 0;

	if (!local || p->count == PATHS_MAX || (p->used_local & local_bit) || (p->used_remote & remote_bit))
		return;
	/* Bridges that lead nowhere often have the same address on every host. */
	if (!is_usable(p->policy, &ends->remote) || find_address(n->at, n->count, &ends->remote))
		return;
	p->used_local |= local_bit;
	p->used_remote |= remote_bit;
	p->plans[p->count++] = (struct path_plan){.ends = *ends,
		.local = *local,
		.is_expected = is_expected(local, remote),
		.is_preferred = is_preferred(p, local, remote)};
}

static void add_offered_path(struct planner *p, const struct network_address *local, const struct path_address *remote)
{
	if (local)
		add_path(p, &(struct datagram_path){.local = local->address.ip, .remote = remote->ip}, remote);
}

/* The routing table has no route for a remembered address that the host has lost. */
static const struct network_address *find_on_link(const struct networks *n, const struct maddr_ip *remote)
{
	for (size_t i = 0; i < n->count; i++)
		if (subnet_contains(&n->at[i].address, remote))
			return &n->at[i];
	return NULL;
}

static void add_on_link_path(struct planner *p, size_t offered)
{
	const struct networks *n = p->networks;
	const struct path_address *remote = &p->peer->offer->addresses[offered];
	const struct network_address *local = find_on_link(n, &remote->ip);
	const struct network_address *routed = find_address(n->at, n->count, &p->peer->sources[offered]);

	/* With two ports in one subnet, packets leave by the port that the routing table chooses. */
	if (local && routed && subnet_contains(&routed->address, &remote->ip))
		local = routed;
	add_offered_path(p, local, remote);
}

size_t networks_plan_paths(const struct networks *n, const struct network_policy *policy,
	const struct network_peer *peer, struct path_plan ret[PATHS_MAX])
{
	struct planner p = {.networks = n, .policy = policy, .peer = peer, .plans = ret};
	const struct path_offer *offer = peer->offer;

	for (size_t i = 0; i < offer->count; i++)
		if (subnet_is_same_ip(&offer->addresses[i].ip, &peer->origin.remote))
			add_path(&p, &peer->origin, &offer->addresses[i]);
	/* An interface has one path, which another subnet on it must not take from the preferred one. */
	for (size_t i = 0; i < offer->count; i++)
		if (offer->addresses[i].is_preferred || subnet_contains(&policy->preferred, &offer->addresses[i].ip))
			add_on_link_path(&p, i);
	for (size_t i = 0; i < offer->count; i++)
		add_on_link_path(&p, i);
	/* An origin in one of our subnets that the peer does not offer is a network that it has given up. */
	if (!find_on_link(n, &peer->origin.remote))
		add_path(&p, &peer->origin, NULL);
	for (size_t i = 0; i < offer->count; i++)
		add_offered_path(&p, find_address(n->at, n->count, &peer->sources[i]), &offer->addresses[i]);
	return p.count;
}
