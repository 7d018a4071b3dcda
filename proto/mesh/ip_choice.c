/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/ip_choice.h"

#include "proto/mesh/paths.h"
#include "proto/multi/netif.h"

/* ---- lists ---- */

static const struct maddr_ip *find_ip(const struct ip_list *list, const struct maddr_ip *ip)
{
	for (size_t i = 0; i < list->count; i++)
		if (subnet_is_same_ip(&list->at[i], ip))
			return &list->at[i];
	return NULL;
}

static void add_ip(struct ip_list *list, const struct maddr_ip *ip)
{
	if (list->count < IP_LIST_MAX && !find_ip(list, ip))
		list->at[list->count++] = *ip;
}

void ip_list_add(struct ip_list *list, const struct maddr *addr)
{
	struct maddr_ip ip;

	if (maddr_to_ip(addr, &ip) == 0)
		add_ip(list, &ip);
}

/* ---- the networks of this node ---- */

static bool has_reach(struct maddr_ip ip, enum maddr_reach least)
{
	ip.port = 1; /* port 0 counts as unreachable */
	return maddr_ip_reach(&ip) >= least;
}

static bool has_ipv4(const struct ip_facts *f, enum maddr_reach least)
{
	for (size_t i = 0; i < f->host_count; i++) {
		const struct network_address *a = &f->host[i];

		if (a->address.ip.family == 4 && has_reach(a->address.ip, least) && !netif_is_host_local(a->interface))
			return true;
	}
	return false;
}

static bool is_own(const struct ip_facts *f, const struct maddr_ip *ip)
{
	for (size_t i = 0; i < f->host_count; i++)
		if (subnet_is_same_ip(&f->host[i].address.ip, ip))
			return true;
	return false;
}

/* The interface with the longest prefix that contains `ip`, or "" for a routed address. */
static const char *find_interface(const struct ip_facts *f, const struct maddr_ip *ip)
{
	const struct network_address *best = NULL;

	for (size_t i = 0; i < f->host_count; i++)
		if (subnet_contains(&f->host[i].address, ip) && (!best || f->host[i].address.bits > best->address.bits))
			best = &f->host[i];
	return best ? best->interface : "";
}

/* ---- the addresses that are skipped ---- */

static bool is_down(const struct ip_facts *f, const struct maddr_ip *ip)
{
	for (size_t i = 0; f->paths && i < f->paths->count; i++) {
		const struct path *p = &f->paths->at[i];

		if (p->state != PATH_DOWN)
			continue;
		if (subnet_is_same_ip(&p->plan.ends.remote, ip))
			return true;
		if (strcmp(p->plan.local.interface, find_interface(f, ip)) == 0)
			return true;
	}
	return false;
}

static bool is_skipped(const struct ip_facts *f, const struct maddr_ip *ip)
{
	for (size_t i = 0; i < f->policy->ignored_count; i++)
		if (subnet_contains(&f->policy->ignored[i], ip))
			return true;
	return is_down(f, ip);
}

static bool is_on_this_host(const struct ip_facts *f)
{
	for (size_t i = 0; i < f->seen.count; i++)
		if (!is_own(f, &f->seen.at[i]))
			return false;
	return f->seen.count > 0;
}

static struct ip_list list_usable(const struct ip_facts *f)
{
	bool is_local = is_on_this_host(f);
	struct ip_list usable = {0};

	for (size_t i = 0; i < f->advertised.count; i++) {
		const struct maddr_ip *ip = &f->advertised.at[i];

		if (!is_local && is_own(f, ip)) /* a container bridge often has the same address on every host */
			continue;
		if (!is_skipped(f, ip))
			add_ip(&usable, ip);
	}
	return usable;
}

/* ---- the steps ---- */

static const struct maddr_ip *find_preferred(const struct ip_facts *f, const struct ip_list *usable)
{
	for (size_t i = 0; i < usable->count; i++)
		if (subnet_contains(&f->policy->preferred, &usable->at[i]))
			return &usable->at[i];
	return NULL;
}

static const struct maddr_ip *find_ipv4_on_link(
	const struct ip_facts *f, const struct ip_list *usable, const struct maddr_ip *seen)
{
	const char *interface = find_interface(f, seen);

	for (size_t i = 0; interface[0] && i < usable->count; i++)
		if (usable->at[i].family == 4 && strcmp(find_interface(f, &usable->at[i]), interface) == 0)
			return &usable->at[i];
	return NULL;
}

/* A public address that follows a private one may be that of a NAT router, which forwards only the port of p2posd. */
static const struct maddr_ip *find_public_ipv4(const struct ip_facts *f, const struct ip_list *usable)
{
	for (const struct maddr_ip *ip = f->advertised.at; ip < f->advertised.at + f->advertised.count; ip++)
		if (ip->family == 4)
			return has_reach(*ip, MADDR_REACH_PUBLIC) ? find_ip(usable, ip) : NULL;
	return NULL;
}

static const struct maddr_ip *find_ipv4(
	const struct ip_facts *f, const struct ip_list *usable, const struct maddr_ip *seen)
{
	const struct maddr_ip *ip = NULL;

	if (seen->family == 4)
		return find_ip(usable, seen);
	if (has_reach(*seen, MADDR_REACH_PUBLIC) && has_ipv4(f, MADDR_REACH_PUBLIC))
		ip = find_public_ipv4(f, usable);
	return ip ? ip : find_ipv4_on_link(f, usable, seen);
}

/* Two non-voting members may never connect. The link to the cluster is probably the same for both. Unlike any other
 * private IPv4 subnet, an IPv6 prefix belongs to one link. */
static struct ip_list guess_connections(const struct ip_facts *f, const struct ip_list *usable)
{
	const char *main_interface = find_interface(f, &f->main);
	struct ip_list guessed = {0};

	for (const struct maddr_ip *ip = usable->at; main_interface[0] && ip < usable->at + usable->count; ip++)
		if (strcmp(find_interface(f, ip), main_interface) == 0)
			add_ip(&guessed, ip);
	for (const struct maddr_ip *ip = usable->at; ip < usable->at + usable->count; ip++) {
		const char *interface = find_interface(f, ip);

		if (ip->family != 6 || !has_reach(*ip, MADDR_REACH_PRIVATE) || netif_is_host_local(interface))
			continue;
		if (interface[0] || !has_ipv4(f, MADDR_REACH_PRIVATE))
			add_ip(&guessed, ip);
	}
	return guessed;
}

bool ip_choose_main(const struct ip_facts *f, const struct maddr_ip *source, struct maddr_ip *ret)
{
	if (!is_own(f, source) || !has_reach(*source, MADDR_REACH_PRIVATE))
		return false;
	*ret = *source;
	for (const struct network_address *a = f->host; ret->family == 6 && a < f->host + f->host_count; a++)
		if (a->address.ip.family == 4 && has_reach(a->address.ip, MADDR_REACH_PRIVATE) &&
			strcmp(a->interface, find_interface(f, source)) == 0)
			*ret = a->address.ip;
	return true;
}

bool ip_choose(const struct ip_facts *f, struct maddr_ip *ret)
{
	const struct path *active = f->paths ? paths_get_active(f->paths) : NULL;
	struct ip_list usable = list_usable(f), seen = f->seen.count ? f->seen : guess_connections(f, &usable);
	const struct maddr_ip *ip = find_preferred(f, &usable);

	/* Not always, because each new connection chooses its path anew. */
	if (active && paths_count(f->paths, PATH_DOWN) > 0)
		add_ip(&seen, &active->plan.ends.remote);
	for (size_t i = 0; !ip && i < seen.count; i++)
		ip = find_ipv4(f, &usable, &seen.at[i]);
	for (size_t i = 0; !ip && i < seen.count; i++)
		ip = find_ip(&usable, &seen.at[i]);
	for (size_t i = 0; !ip && i < seen.count; i++)
		ip = find_ipv4_on_link(f, &usable, &seen.at[i]);
	if (ip)
		*ret = *ip;
	return ip != NULL;
}
