/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/link.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/filter.h>
#include <linux/if.h>
#include <linux/ip.h>
#include <linux/rtnetlink.h>
#include <net/if_arp.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "cli/supervisor/netlink/netlink.h"
#include "proto/base/mem.h"
#include "proto/service/definition/probe_targets.h"
#include "proto/service/network/reach.h"

#define EVENTS_MAX   256   /* discarded per call; the socket then stays readable */
#define ROUTE_METRIC 4096  /* at least; any route of the server's own takes precedence */
#define MARK_MASK    (IFA_F_DEPRECATED | IFA_F_PERMANENT)
#define MARK         IFA_F_DEPRECATED

/* Of one address. A supervisor that is killed while it changes the prefix leaves two. More fail with E2BIG. */
#define LEFTOVERS_MAX 8

int link_find_family(const struct vip *ips, size_t count)
{
	for (size_t i = 1; i < count; i++)
		if (ips[i].family != ips[0].family)
			return AF_UNSPEC;
	return ips[0].family;
}

struct mnl_socket *link_open(void)
{
	return netlink_open(0);
}

struct mnl_socket *link_open_events(int family)
{
	struct sock_filter code[] = {
		BPF_STMT(BPF_LD | BPF_H | BPF_ABS, offsetof(struct nlmsghdr, nlmsg_type)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, htons(RTM_NEWADDR), 0, 4),
		BPF_STMT(BPF_LD | BPF_B | BPF_ABS, NLMSG_HDRLEN + offsetof(struct ifaddrmsg, ifa_flags)),
		BPF_STMT(BPF_ALU | BPF_AND | BPF_K, MARK_MASK),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, MARK, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, 0),
		BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
	};
	const struct sock_fprog filter = {.len = MNL_ARRAY_SIZE(code), .filter = code};
	struct mnl_socket *s = netlink_open(RTMGRP_LINK | (family != AF_INET6 ? RTMGRP_IPV4_IFADDR : 0) |
					   (family != AF_INET ? RTMGRP_IPV6_IFADDR : 0));

	/* The filter only saves wakeups. */
	if (s)
		(void)setsockopt(mnl_socket_get_fd(s), SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter));
	return s;
}

bool link_drain_events(struct mnl_socket *events)
{
	int count = 0;
	char byte;

	/* ENOBUFS means that events were lost. */
	while (count < EVENTS_MAX && (recv(mnl_socket_get_fd(events), &byte, 1, 0) >= 0 || errno == ENOBUFS))
		count++;
	return count > 0;
}

static const void *find_attribute(const struct nlmsghdr *h, unsigned header_size, uint16_t type, unsigned size)
{
	const struct nlattr *a;

	mnl_attr_for_each(a, h, header_size)
		if (mnl_attr_get_type(a) == type && mnl_attr_get_payload_len(a) == size)
			return mnl_attr_get_payload(a);
	return NULL;
}

static bool has_kind(const struct nlattr *link_info, const char *kind)
{
	const struct nlattr *a;

	mnl_attr_for_each_nested(a, link_info)
		if (mnl_attr_get_type(a) == IFLA_INFO_KIND)
			return strcmp(mnl_attr_get_str(a), kind) == 0;
	return false;
}

static bool is_dummy(const struct nlmsghdr *h)
{
	const struct ifinfomsg *info = mnl_nlmsg_get_payload(h);
	const struct nlattr *a;

	mnl_attr_for_each(a, h, sizeof(*info))
		if (mnl_attr_get_type(a) == IFLA_LINKINFO)
			return has_kind(a, "dummy");
	return info->ifi_flags & IFF_LOOPBACK;
}

static const struct nlattr *find_nested(const struct nlattr *nest, uint16_t type)
{
	const struct nlattr *a;

	if (!nest)
		return NULL;
	mnl_attr_for_each_nested(a, nest) if (mnl_attr_get_type(a) == type) return a;
	return NULL;
}

static bool promotes_secondaries(const struct nlmsghdr *h)
{
	const struct nlattr *a, *settings = NULL;

	mnl_attr_for_each (a, h, sizeof(struct ifinfomsg))
		if (mnl_attr_get_type(a) == IFLA_AF_SPEC)
			settings = find_nested(find_nested(a, AF_INET), IFLA_INET_CONF);
	if (!settings || mnl_attr_get_payload_len(settings) < IPV4_DEVCONF_PROMOTE_SECONDARIES * sizeof(uint32_t))
		return false;
	return ((const uint32_t *)mnl_attr_get_payload(settings))[IPV4_DEVCONF_PROMOTE_SECONDARIES - 1] != 0;
}

static int parse_link(const struct nlmsghdr *h, void *arg)
{
	const struct ifinfomsg *info = mnl_nlmsg_get_payload(h);
	const void *mac = find_attribute(h, sizeof(*info), IFLA_ADDRESS, ETH_ALEN);
	const uint32_t *changes = find_attribute(h, sizeof(*info), IFLA_CARRIER_CHANGES, sizeof(*changes));
	struct link_state *state = arg;

	state->carrier_changes = changes ? *changes : 0;
	state->index = (unsigned)info->ifi_index;
	state->is_up = info->ifi_flags & IFF_UP;
	state->has_carrier = (info->ifi_flags & (IFF_UP | IFF_LOWER_UP | IFF_DORMANT)) == (IFF_UP | IFF_LOWER_UP);
	state->has_neighbors = mac && info->ifi_type == ARPHRD_ETHER && !(info->ifi_flags & IFF_NOARP);
	state->is_dummy = is_dummy(h);
	state->promotes_secondaries = promotes_secondaries(h);
	if (mac)
		memcpy(state->mac, mac, ETH_ALEN);
	return MNL_CB_OK;
}

int link_read_state(struct mnl_socket *s, const char *name, struct link_state *ret)
{
	struct netlink_request r;
	struct nlmsghdr *h = netlink_begin(&r, RTM_GETLINK, 0);
	struct link_state state = {0};
	int error;

	mnl_nlmsg_put_extra_header(h, sizeof(struct ifinfomsg));
	mnl_attr_put_strz(h, IFLA_IFNAME, name);
	error = netlink_exchange(s, h, parse_link, &state);
	if (error && error != ENODEV)
		return error;
	*ret = state;
	return 0;
}

static int read_state_by_index(struct mnl_socket *s, unsigned index, struct link_state *ret)
{
	struct netlink_request r;
	struct nlmsghdr *h = netlink_begin(&r, RTM_GETLINK, 0);
	struct ifinfomsg *info = mnl_nlmsg_put_extra_header(h, sizeof(*info));

	info->ifi_index = (int)index;
	return netlink_exchange(s, h, parse_link, ret);
}

static int parse_mac(const struct nlmsghdr *h, void *arg)
{
	struct link_macs *macs = arg;
	struct link_state state = {0};

	(void)parse_link(h, &state);
	if (state.is_up && state.has_neighbors && macs->count < LINK_MACS_MAX) {
		macs->at = xrealloc(macs->at, (macs->count + 1) * ETH_ALEN);
		memcpy(macs->at[macs->count++], state.mac, ETH_ALEN);
	}
	return MNL_CB_OK;
}

int link_list_macs(struct mnl_socket *s, struct link_macs *macs)
{
	struct netlink_request r;
	struct nlmsghdr *h = netlink_begin(&r, RTM_GETLINK, NLM_F_DUMP);

	mnl_nlmsg_put_extra_header(h, sizeof(struct ifinfomsg));
	macs->count = 0;
	return netlink_exchange(s, h, parse_mac, macs);
}

static void clear_host_bits(const uint8_t *address, unsigned size, unsigned prefix, uint8_t *ret)
{
	for (unsigned i = 0; i < size; i++) {
		unsigned bits = prefix > 8 * i ? prefix - 8 * i : 0;

		ret[i] = bits >= 8 ? address[i] : address[i] & (uint8_t)(0xff00 >> bits);
	}
}

struct survey_run {
	const struct vip *ips;
	const struct link_state *links;
	struct address_survey *found;
	size_t count;
	struct link_state other; /* the last interface that had one of the addresses without the mark */
};

/* The socket of the survey is busy with its dump, so this opens another. */
static bool is_on_dummy(struct survey_run *run, unsigned index)
{
	struct mnl_socket *s = run->other.index == index ? NULL : link_open();

	if (s) {
		(void)read_state_by_index(s, index, &run->other);
		mnl_socket_close(s);
	}
	return run->other.index == index && run->other.is_dummy;
}

static bool is_dummy_copy(struct survey_run *run, const struct ifaddrmsg *info, const uint8_t *local, size_t i)
{
	const struct vip *ip = &run->ips[i];

	if (memcmp(local, ip->bytes, ip->size) != 0 || info->ifa_prefixlen != 8 * ip->size)
		return false;
	if ((info->ifa_flags & MARK_MASK) == MARK)
		return false;
	if (info->ifa_index == run->links[i].index) /* setting the virtual IP would replace it */
		return false;
	return is_on_dummy(run, info->ifa_index);
}

static bool is_in_subnet(const struct vip *ip, const uint8_t *subnet, unsigned prefix)
{
	uint8_t theirs[16], ours[16];

	clear_host_bits(subnet, ip->size, prefix, theirs);
	clear_host_bits(ip->bytes, ip->size, prefix, ours);
	return memcmp(theirs, ours, ip->size) == 0;
}

/* An address from SLAAC or DHCP can be deprecated too, shortly before it expires. */
static bool is_virtual_ip(const struct nlmsghdr *h)
{
	const struct ifaddrmsg *info = mnl_nlmsg_get_payload(h);
	const uint32_t *flags;

	if ((info->ifa_flags & MARK_MASK) != MARK)
		return false;
	if (info->ifa_family == AF_INET6)
		return info->ifa_prefixlen == 128;
	if (info->ifa_prefixlen == 32)
		return true;
	flags = find_attribute(h, sizeof(*info), IFA_FLAGS, sizeof(*flags));
	return flags && (*flags & IFA_F_NOPREFIXROUTE);
}

/* Notes what one address of this server says about `ip`. */
static void compare_address(const struct nlmsghdr *h, const uint8_t *local, const uint8_t *subnet,
	const struct vip *ip, unsigned index, struct address_survey *found)
{
	const struct ifaddrmsg *info = mnl_nlmsg_get_payload(h);
	const bool is_same = memcmp(local, ip->bytes, ip->size) == 0;

	if (is_virtual_ip(h)) {
		if (is_same) {
			found->virtual_index = info->ifa_index;
			found->virtual_prefix = info->ifa_prefixlen;
		}
		return;
	}
	if (is_same) {
		found->own_index = info->ifa_index;
		found->shares_prefix = true;
		return;
	}
	if (index && index != info->ifa_index)
		return;
	found->shares_prefix |= is_in_subnet(ip, local, ip->prefix);
	if (!is_in_subnet(ip, subnet, info->ifa_prefixlen))
		return;
	if (!found->subnet_index || info->ifa_prefixlen > found->subnet_prefix) {
		found->subnet_index = info->ifa_index;
		found->subnet_prefix = info->ifa_prefixlen;
		found->tied_index = 0;
	} else if (info->ifa_prefixlen == found->subnet_prefix && info->ifa_index != found->subnet_index) {
		found->tied_index = info->ifa_index;
	}
}

static int parse_address(const struct nlmsghdr *h, void *arg)
{
	const struct ifaddrmsg *info = mnl_nlmsg_get_payload(h);
	struct survey_run *run = arg;
	unsigned size = info->ifa_family == AF_INET ? 4 : 16;
	/* On a point-to-point link IFA_ADDRESS is the other end, and IFA_LOCAL is ours. */
	const uint8_t *subnet = find_attribute(h, sizeof(*info), IFA_ADDRESS, size);
	const uint8_t *local = find_attribute(h, sizeof(*info), IFA_LOCAL, size);

	local = local ? local : subnet;
	for (size_t i = 0; i < run->count && subnet; i++) {
		if (run->ips[i].family != info->ifa_family)
			continue;
		if (is_dummy_copy(run, info, local, i))
			run->found[i].dummy_index = info->ifa_index;
		else
			compare_address(h, local, subnet, &run->ips[i], run->links[i].index, &run->found[i]);
	}
	return MNL_CB_OK;
}

int link_survey_all(struct mnl_socket *s, const struct vip *ips, const struct link_state *links, size_t count,
	struct address_survey *ret)
{
	struct survey_run run = {ips, links, xcalloc(count, sizeof(*ret)), count, {0}};
	struct netlink_request r;
	struct nlmsghdr *h = netlink_begin(&r, RTM_GETADDR, NLM_F_DUMP);
	struct ifaddrmsg *info = mnl_nlmsg_put_extra_header(h, sizeof(*info));
	int error = EINTR;

	info->ifa_family = (uint8_t)link_find_family(ips, count);
	for (int i = 0; i < NETLINK_DUMP_TRIES && error == EINTR; i++) {
		memset(run.found, 0, count * sizeof(*ret));
		error = netlink_exchange(s, h, parse_address, &run);
	}
	if (!error)
		memcpy(ret, run.found, count * sizeof(*ret));
	free(run.found);
	return error;
}

int link_survey_addresses(struct mnl_socket *s, const struct vip *ip, unsigned index, struct address_survey *ret)
{
	return link_survey_all(s, ip, &(struct link_state){.index = index}, 1, ret);
}

struct source_search {
	const struct vip *target;
	unsigned index;
	struct vip found;
	bool is_preferred;
};

static int parse_source(const struct nlmsghdr *h, void *arg)
{
	const struct ifaddrmsg *info = mnl_nlmsg_get_payload(h);
	struct source_search *s = arg;
	const uint8_t *subnet = find_attribute(h, sizeof(*info), IFA_ADDRESS, s->target->size);
	const uint8_t *local = find_attribute(h, sizeof(*info), IFA_LOCAL, s->target->size);
	bool is_virtual = (info->ifa_flags & MARK_MASK) == MARK;
	struct address_survey survey = {0};
	bool is_preferred;

	if (!subnet || info->ifa_index != s->index || is_virtual || (info->ifa_flags & IFA_F_TENTATIVE))
		return MNL_CB_OK;
	local = local ? local : subnet;
	compare_address(h, local, subnet, s->target, s->index, &survey);
	is_preferred = s->target->family == AF_INET ? survey.subnet_index != 0 : info->ifa_scope == RT_SCOPE_LINK;
	if (s->found.size == 0 || (is_preferred && !s->is_preferred)) {
		s->found = (struct vip){.family = s->target->family, .size = s->target->size};
		memcpy(s->found.bytes, local, s->found.size);
		s->is_preferred = is_preferred;
	}
	return MNL_CB_OK;
}

int link_find_source(struct mnl_socket *s, const struct vip *target, unsigned index, struct vip *ret)
{
	struct source_search search = {.target = target, .index = index};
	struct netlink_request r;
	struct nlmsghdr *h = netlink_begin(&r, RTM_GETADDR, NLM_F_DUMP);
	struct ifaddrmsg *info = mnl_nlmsg_put_extra_header(h, sizeof(*info));
	int error;

	info->ifa_family = (uint8_t)target->family;
	error = netlink_exchange(s, h, parse_source, &search);
	*ret = search.found;
	return error;
}

static int parse_own_address(const struct nlmsghdr *h, void *arg)
{
	const struct ifaddrmsg *info = mnl_nlmsg_get_payload(h);
	const bool is_ipv4 = info->ifa_family == AF_INET;
	const unsigned size = is_ipv4 ? 4 : 16, unusable = IFA_F_TENTATIVE | (is_ipv4 ? 0 : IFA_F_TEMPORARY);
	const uint8_t *local = find_attribute(h, sizeof(*info), IFA_LOCAL, size);
	struct probe_addresses *list = arg;

	local = local ? local : find_attribute(h, sizeof(*info), IFA_ADDRESS, size);
	if (!local || list->count == DEFINITION_ADDRESSES_MAX)
		return MNL_CB_OK;
	if ((info->ifa_flags & MARK_MASK) == MARK || (info->ifa_flags & unusable))
		return MNL_CB_OK;
	if (info->ifa_scope >= RT_SCOPE_LINK || (is_ipv4 && local[0] == 169 && local[1] == 254))
		return MNL_CB_OK;
	list->at[list->count] =
		(struct probe_address){{{.family = is_ipv4 ? 4 : 6}, info->ifa_prefixlen}, info->ifa_index};
	memcpy(list->at[list->count++].net.ip.ip, local, size);
	return MNL_CB_OK;
}

int link_list_own_addresses(struct mnl_socket *s, struct probe_addresses *ret)
{
	struct netlink_request r;
	struct nlmsghdr *h = netlink_begin(&r, RTM_GETADDR, NLM_F_DUMP);
	int error = EINTR;

	(void)mnl_nlmsg_put_extra_header(h, sizeof(struct ifaddrmsg));
	for (int i = 0; i < NETLINK_DUMP_TRIES && error == EINTR; i++) {
		ret->count = 0;
		error = netlink_exchange(s, h, parse_own_address, ret);
	}
	return error;
}

/* The sandbox cannot write to /proc/sys. The setting is read first, because each write causes a link event. */
static int enable_promotion(struct mnl_socket *s, unsigned index)
{
	struct netlink_request r;
	struct nlmsghdr *h = netlink_begin(&r, RTM_SETLINK, 0);
	struct ifinfomsg *info = mnl_nlmsg_put_extra_header(h, sizeof(*info));
	struct nlattr *families, *ipv4, *settings;
	struct link_state state = {0};
	int error = read_state_by_index(s, index, &state);

	if (error || state.promotes_secondaries)
		return error;
	info->ifi_index = (int)index;
	families = mnl_attr_nest_start(h, IFLA_AF_SPEC);
	ipv4 = mnl_attr_nest_start(h, AF_INET);
	settings = mnl_attr_nest_start(h, IFLA_INET_CONF);
	mnl_attr_put_u32(h, IPV4_DEVCONF_PROMOTE_SECONDARIES, 1);
	mnl_attr_nest_end(h, settings);
	mnl_attr_nest_end(h, ipv4);
	mnl_attr_nest_end(h, families);
	return netlink_exchange(s, h, NULL, NULL);
}

static void put_address(struct nlmsghdr *h, const struct vip *ip, unsigned prefix, unsigned index)
{
	struct ifaddrmsg *info = mnl_nlmsg_put_extra_header(h, sizeof(*info));

	assert(ip->family == AF_INET ? prefix <= 32 : prefix == 128);
	*info = (struct ifaddrmsg){
		.ifa_family = (uint8_t)ip->family, .ifa_prefixlen = (uint8_t)prefix, .ifa_index = index};
	mnl_attr_put(h, IFA_LOCAL, ip->size, ip->bytes);
	/* Without this attribute, a removal would match an IPv4 address of any prefix length. */
	mnl_attr_put(h, IFA_ADDRESS, ip->size, ip->bytes);
}

int link_set_address(struct mnl_socket *s, const struct vip *ip, unsigned prefix, unsigned index, uint32_t lifetime_s)
{
	const struct ifa_cacheinfo lifetimes = {.ifa_prefered = 0, .ifa_valid = lifetime_s};
	struct netlink_request r;
	struct nlmsghdr *h = netlink_begin(&r, RTM_NEWADDR, NLM_F_CREATE | NLM_F_REPLACE);
	const bool has_subnet = prefix < 8 * ip->size;
	int error = has_subnet ? enable_promotion(s, index) : 0;

	if (error)
		return error;
	put_address(h, ip, prefix, index);
	mnl_attr_put(h, IFA_CACHEINFO, sizeof(lifetimes), &lifetimes);
	/* Duplicate address detection would keep the address unusable for a second after each failover. */
	if (ip->family == AF_INET6)
		mnl_attr_put_u32(h, IFA_FLAGS, IFA_F_NODAD | IFA_F_NOPREFIXROUTE);
	else if (has_subnet)
		mnl_attr_put_u32(h, IFA_FLAGS, IFA_F_NOPREFIXROUTE);
	return netlink_exchange(s, h, NULL, NULL);
}

int link_remove_address(struct mnl_socket *s, const struct vip *ip, unsigned prefix, unsigned index)
{
	struct netlink_request r;
	struct nlmsghdr *h = netlink_begin(&r, RTM_DELADDR, 0);
	int error;

	/* Another program may have reset the setting. The address must go even if this fails. */
	if (prefix < 8 * ip->size)
		(void)enable_promotion(s, index);
	put_address(h, ip, prefix, index);
	error = netlink_exchange(s, h, NULL, NULL);
	return error == EADDRNOTAVAIL || error == ENODEV || error == ENXIO ? 0 : error;
}

int link_remove_leftover(struct mnl_socket *s, const struct vip *ip)
{
	for (int i = 0; i <= LEFTOVERS_MAX; i++) {
		struct address_survey survey;
		int error = link_survey_addresses(s, ip, 0, &survey);

		if (error || !survey.virtual_index)
			return error;
		if (ip->family == AF_INET6)
			link_remove_route(s, ip, survey.virtual_index);
		error = link_remove_address(s, ip, survey.virtual_prefix, survey.virtual_index);
		if (error)
			return error;
	}
	return E2BIG;
}

static void put_route(struct nlmsghdr *h, const struct vip *ip, unsigned index)
{
	struct rtmsg *route = mnl_nlmsg_put_extra_header(h, sizeof(*route));
	uint8_t subnet[16];

	*route = (struct rtmsg){.rtm_family = (uint8_t)ip->family, .rtm_dst_len = (uint8_t)ip->prefix,
		.rtm_table = RT_TABLE_MAIN, .rtm_protocol = RTPROT_STATIC, .rtm_scope = RT_SCOPE_LINK,
		.rtm_type = RTN_UNICAST};
	clear_host_bits(ip->bytes, ip->size, ip->prefix, subnet);
	mnl_attr_put(h, RTA_DST, ip->size, subnet);
	mnl_attr_put_u32(h, RTA_OIF, index);
	/* Virtual IPs of one subnet get different metrics, so that each has its own route to remove. */
	mnl_attr_put_u32(h, RTA_PRIORITY, ROUTE_METRIC + (ip->bytes[ip->size - 2] << 8 | ip->bytes[ip->size - 1]));
}

int link_set_route(struct mnl_socket *s, const struct vip *ip, unsigned index, uint32_t lifetime_s)
{
	struct netlink_request r;
	struct nlmsghdr *h = netlink_begin(&r, RTM_NEWROUTE, NLM_F_CREATE | NLM_F_REPLACE);

	put_route(h, ip, index);
	/* An IPv4 route is removed with its source address. An IPv6 route is not, but it can expire. */
	if (ip->family == AF_INET)
		mnl_attr_put(h, RTA_PREFSRC, ip->size, ip->bytes);
	else
		mnl_attr_put_u32(h, RTA_EXPIRES, lifetime_s);
	return netlink_exchange(s, h, NULL, NULL);
}

void link_remove_route(struct mnl_socket *s, const struct vip *ip, unsigned index)
{
	struct netlink_request r;
	struct nlmsghdr *h = netlink_begin(&r, RTM_DELROUTE, 0);

	put_route(h, ip, index);
	(void)netlink_exchange(s, h, NULL, NULL);
}

/* Other hosts on an interface */

struct host_search {
	const struct vip *ip;
	unsigned index;
	struct reach_host *hosts;
	uint64_t ages[REACH_HOSTS_MAX]; /* ascending; 0 for the gateway */
	size_t count;
};

static void insert_host(struct host_search *s, const void *bytes, uint64_t age)
{
	struct reach_host host = {.is_gateway = age == 0};
	size_t at = s->count;

	if (memcmp(bytes, s->ip->bytes, s->ip->size) == 0 ||
		!inet_ntop(s->ip->family, bytes, host.address, sizeof(host.address)) ||
		(s->count > 0 && strcmp(host.address, s->hosts[0].address) == 0))
		return;
	for (; at > 0 && s->ages[at - 1] > age; at--)
		if (at < REACH_HOSTS_MAX) {
			s->hosts[at] = s->hosts[at - 1];
			s->ages[at] = s->ages[at - 1];
		}
	if (at == REACH_HOSTS_MAX)
		return;
	s->hosts[at] = host;
	s->ages[at] = age;
	s->count += s->count < REACH_HOSTS_MAX;
}

static int parse_neighbor(const struct nlmsghdr *h, void *arg)
{
	struct host_search *s = arg;
	const struct ndmsg *n = mnl_nlmsg_get_payload(h);
	const void *bytes = find_attribute(h, sizeof(*n), NDA_DST, s->ip->size);
	const struct nda_cacheinfo *cache = find_attribute(h, sizeof(*n), NDA_CACHEINFO, sizeof(*cache));
	/* Such a host may never have existed, or may have been lost with the network. */
	uint64_t penalty = (n->ndm_state & (NUD_FAILED | NUD_INCOMPLETE)) ? UINT32_MAX : 1;

	if (bytes && cache && (unsigned)n->ndm_ifindex == s->index && !(n->ndm_state & NUD_NOARP))
		insert_host(s, bytes, cache->ndm_confirmed + penalty);
	return MNL_CB_OK;
}

struct gateway {
	struct vip ip;
	unsigned index; /* of its interface; 0: there is no gateway */
};

static int parse_gateway(const struct nlmsghdr *h, void *arg)
{
	struct gateway *g = arg;
	const void *bytes = find_attribute(h, sizeof(struct rtmsg), RTA_GATEWAY, g->ip.size);
	const uint32_t *index = find_attribute(h, sizeof(struct rtmsg), RTA_OIF, sizeof(*index));

	if (bytes && index) {
		memcpy(g->ip.bytes, bytes, g->ip.size);
		g->index = *index;
	}
	return MNL_CB_OK;
}

/* One lookup follows the policy rules, and costs the same with a full routing table. Its destination is reserved for
 * documentation, so it normally matches the default route. An `index` of 0 allows any interface. */
static int find_gateway(struct mnl_socket *s, const struct vip *source, unsigned index, struct gateway *ret)
{
	static const uint8_t far4[4] = {203, 0, 113, 1}, far6[16] = {0x20, 0x01, 0x0d, 0xb8, 0xff, 0xff, [15] = 1};
	struct netlink_request request;
	struct nlmsghdr *h = netlink_begin(&request, RTM_GETROUTE, 0);
	struct rtmsg *route = mnl_nlmsg_put_extra_header(h, sizeof(*route));

	*ret = (struct gateway){.ip = {.family = source->family, .size = source->size}};
	route->rtm_family = (uint8_t)source->family;
	route->rtm_dst_len = route->rtm_src_len = (uint8_t)(8 * source->size);
	mnl_attr_put(h, RTA_DST, source->size, source->family == AF_INET ? far4 : far6);
	mnl_attr_put(h, RTA_SRC, source->size, source->bytes);
	mnl_attr_put_u32(h, RTA_OIF, index);
	return netlink_exchange(s, h, parse_gateway, ret);
}

static int parse_neighbor_state(const struct nlmsghdr *h, void *ret_state)
{
	*(uint16_t *)ret_state = ((const struct ndmsg *)mnl_nlmsg_get_payload(h))->ndm_state;
	return MNL_CB_OK;
}

/* NTF_USE has the effect of a packet to the gateway. */
static int exchange_neighbor(struct mnl_socket *s, const struct gateway *g, bool is_use, uint16_t *ret_state)
{
	struct netlink_request request;
	struct nlmsghdr *h = netlink_begin(&request, is_use ? RTM_NEWNEIGH : RTM_GETNEIGH, is_use ? NLM_F_CREATE : 0);

	*(struct ndmsg *)mnl_nlmsg_put_extra_header(h, sizeof(struct ndmsg)) = (struct ndmsg){
		.ndm_family = (uint8_t)g->ip.family, .ndm_ifindex = (int)g->index, .ndm_flags = is_use ? NTF_USE : 0};
	mnl_attr_put(h, NDA_DST, g->ip.size, g->ip.bytes);
	return netlink_exchange(s, h, parse_neighbor_state, ret_state);
}

bool link_misses_gateway(struct mnl_socket *s, const struct vip *ip)
{
	uint16_t state = NUD_NONE;
	struct gateway g;
	struct vip source;
	int error;

	if (find_gateway(s, ip, 0, &g)) /* IPv4 accepts only a source that this server has */
		(void)find_gateway(s, &(struct vip){.family = ip->family, .size = ip->size}, 0, &g);
	if (!g.index)
		return false;
	error = exchange_neighbor(s, &g, false, &state);
	if (error && error != ENOENT)
		return false;
	if (state & ~(NUD_STALE | NUD_INCOMPLETE | NUD_FAILED)) /* NTF_USE would also end a permanent entry */
		return false;
	if (link_find_source(s, &g.ip, g.index, &source) || source.size == 0) /* it may answer only the virtual IP */
		return false;
	return exchange_neighbor(s, &g, true, &state) == 0 && state != NUD_STALE;
}

size_t link_list_hosts(struct mnl_socket *s, const struct vip *ip, unsigned index, struct reach_host *ret)
{
	struct host_search search = {.ip = ip, .index = index, .hosts = ret};
	struct netlink_request request;
	struct nlmsghdr *h = netlink_begin(&request, RTM_GETNEIGH, NLM_F_DUMP);
	struct ndmsg *n = mnl_nlmsg_put_extra_header(h, sizeof(*n));
	struct gateway gateway;

	(void)find_gateway(s, ip, index, &gateway);
	if (gateway.index && gateway.index == index)
		insert_host(&search, gateway.ip.bytes, 0);
	n->ndm_family = (uint8_t)ip->family;
	mnl_attr_put_u32(h, NDA_IFINDEX, index);
	(void)netlink_exchange(s, h, parse_neighbor, &search);
	return search.count;
}
