/* SPDX-License-Identifier: Apache-2.0 */
/* A member cannot be the tiebreaker: it falls silent exactly when the other server needs its answer. */
#include <ifaddrs.h>
#include <netinet/in.h>
#include <string.h>

#include "cli/rpc.h"
#include "cli/supervisor/resource/address/argument.h"
#include "cli/supervisor/plan_private.h"
#include "cli/ui/out.h"
#include "proto/multi/ip.h"
#include "proto/multi/maddr.h"
#include "proto/multi/subnet.h"
#include "proto/view/node.h"

#define DAEMON_MS    2000
#define COMPARED_MAX 256 /* each costs a request; the addresses of further ones are not compared */

static bool is_link_local(const struct maddr_ip *ip)
{
	struct maddr_ip with_port = *ip;

	with_port.port = 1;
	return maddr_ip_reach(&with_port) == MADDR_REACH_LINK;
}

static bool is_same_address(const struct sockaddr *a, const struct maddr_ip *ip)
{
	if (!a)
		return false;
	if (a->sa_family == AF_INET && ip->family == 4)
		return memcmp(&((const struct sockaddr_in *)(const void *)a)->sin_addr, ip->ip, 4) == 0;
	if (a->sa_family == AF_INET6 && ip->family == 6)
		return memcmp(&((const struct sockaddr_in6 *)(const void *)a)->sin6_addr, ip->ip, 16) == 0;
	return false;
}

static bool is_own_address(const struct maddr_ip *ip)
{
	struct ifaddrs *all;
	bool is_own = false;

	if (getifaddrs(&all) != 0)
		return false;
	for (const struct ifaddrs *a = all; a; a = a->ifa_next)
		is_own |= is_same_address(a->ifa_addr, ip);
	freeifaddrs(all);
	return is_own;
}

static bool is_same_host(const char *multiaddress, const struct maddr_ip *ip)
{
	struct maddr_ip host;
	struct maddr a;

	if (maddr_parse(bytes_str(multiaddress), &a) != 0)
		return false;
	if (maddr_to_ip(&a, &host) != 0)
		return false;
	return subnet_is_same_ip(&host, ip);
}

/* The address of the connection does not count, because it may be that of a gateway with NAT. */
static bool has_address(struct cli *c, const struct view_member *m, const struct maddr_ip *ip)
{
	struct view_member_details details = {0};
	struct view_error error;
	json_t *reply = NULL;
	const char *address;
	char reason[32];
	bool is_listed = false;

	if (rpc_try(c, "member.get", json_pack("{s:s}", "peer", m->peer_id), DAEMON_MS, &reply, reason))
		return false;
	(void)view_decode_member_details(reply, &details, &error);
	for (size_t i = 0; (address = view_find_member_address(&details, i)); i++)
		is_listed |= is_same_host(address, ip);
	view_member_details_deinit(&details);
	json_decref(reply);
	return is_listed;
}

static bool find_other_member(struct cli *c, const struct maddr_ip *ip, char ret[RESOURCE_TEXT_SIZE])
{
	struct view_members members = {0};
	struct view_error error;
	json_t *reply = NULL;
	char reason[32];
	bool is_found = false;

	if (rpc_try(c, "member.list", NULL, DAEMON_MS, &reply, reason))
		return false;
	(void)view_decode_members(reply, &members, &error);
	for (size_t i = 0; i < members.count && i < COMPARED_MAX && !is_found; i++) {
		const struct view_member *m = &members.at[i];

		is_found = !m->is_self && has_address(c, m, ip);
		if (is_found)
			resource_format(ret, "the member %s", m->name ? m->name : m->peer_id);
	}
	view_members_deinit(&members);
	json_decref(reply);
	return is_found;
}

/* Without the daemon, only this server's addresses are known. Each other candidate finds its own. */
static bool find_owner(struct cli *c, const char *tiebreaker, char ret[RESOURCE_TEXT_SIZE])
{
	int64_t wait_ms = c->wait_ms;
	struct maddr_ip ip;
	bool is_found;

	if (!ip_parse(bytes_str(tiebreaker), &ip))
		return false;
	if (is_link_local(&ip)) /* the same address may belong to another host on each link */
		return false;
	if (is_own_address(&ip)) {
		resource_format(ret, "this server");
		return true;
	}
	c->wait_ms = 0; /* --wait is for the requests that need the daemon */
	is_found = find_other_member(c, &ip, ret);
	c->wait_ms = wait_ms;
	return is_found;
}

bool plan_check_tiebreaker(const struct plan *p, struct cli *c, bool is_new, struct resource_error *ret)
{
	const char *tiebreaker = p->definition.tiebreaker;
	char owner[RESOURCE_TEXT_SIZE];

	if (!find_owner(c, tiebreaker, owner))
		return true;
	if (!is_new) {
		out_note(c, "warning: the tiebreaker %s is an address of %s, so the service ends if that server fails",
			tiebreaker, owner);
		return true;
	}
	return address_refuse(ret, CLI_CONFIG,
		"name another host on the network of the virtual IP, such as its gateway",
		"--tiebreaker %s is an address of %s, so the service would end if that server failed", tiebreaker,
		owner);
}
