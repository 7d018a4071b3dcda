/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/address_link.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/filter.h>
#include <linux/if.h>
#include <linux/rtnetlink.h>
#include <net/if_arp.h>
#include <stddef.h>
#include <string.h>

#define REQUEST_SIZE 256
#define REPLY_SIZE   32768 /* the largest message of a dump */
#define DUMP_TRIES   8     /* a dump that concurrent changes interrupt this often fails with EINTR */
#define EVENTS_MAX   256   /* discarded per call; the socket then stays readable */
#define ROUTE_METRIC 4096  /* at least; any route of the server's own takes precedence */
#define MARK_MASK    (IFA_F_DEPRECATED | IFA_F_PERMANENT)
#define MARK         IFA_F_DEPRECATED

struct request {
	_Alignas(struct nlmsghdr) char bytes[REQUEST_SIZE];
};

static struct mnl_socket *open_socket(unsigned groups)
{
	struct mnl_socket *s = mnl_socket_open2(NETLINK_ROUTE, SOCK_CLOEXEC | SOCK_NONBLOCK);

	if (s && mnl_socket_bind(s, groups, MNL_SOCKET_AUTOPID) != 0) {
		int error = errno;

		mnl_socket_close(s);
		errno = error;
		return NULL;
	}
	return s;
}

struct mnl_socket *link_open(void)
{
	return open_socket(0);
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
	struct mnl_socket *s = open_socket(RTMGRP_LINK | (family == AF_INET ? RTMGRP_IPV4_IFADDR : RTMGRP_IPV6_IFADDR));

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

static struct nlmsghdr *begin_request(struct request *r, uint16_t type, uint16_t flags)
{
	struct nlmsghdr *h;

	memset(r, 0, sizeof(*r));
	h = mnl_nlmsg_put_header(r->bytes);
	h->nlmsg_type = type;
	h->nlmsg_flags = NLM_F_REQUEST | flags;
	return h;
}

/* Reads until the socket is empty, also after an error, so that no reply is left for the next request. */
static int exchange(struct mnl_socket *s, const struct nlmsghdr *request, mnl_cb_t on_reply, void *arg)
{
	_Alignas(struct nlmsghdr) char reply[REPLY_SIZE];
	ssize_t size;
	int error = 0;

	if (mnl_socket_sendto(s, request, request->nlmsg_len) < 0)
		return errno;
	while ((size = mnl_socket_recvfrom(s, reply, sizeof(reply))) > 0)
		if (!error && mnl_cb_run(reply, (size_t)size, 0, 0, on_reply, arg) == MNL_CB_ERROR)
			error = errno;
	return error || size == 0 || errno == EAGAIN ? error : errno;
}

static const void *find_attribute(const struct nlmsghdr *h, unsigned header_size, uint16_t type, unsigned size)
{
	const struct nlattr *a;

	mnl_attr_for_each(a, h, header_size)
		if (mnl_attr_get_type(a) == type && mnl_attr_get_payload_len(a) == size)
			return mnl_attr_get_payload(a);
	return NULL;
}

static int parse_link(const struct nlmsghdr *h, void *arg)
{
	const struct ifinfomsg *info = mnl_nlmsg_get_payload(h);
	const void *mac = find_attribute(h, sizeof(*info), IFLA_ADDRESS, ETH_ALEN);
	struct link_state *state = arg;

	state->index = (unsigned)info->ifi_index;
	state->is_up = info->ifi_flags & IFF_UP;
	state->has_carrier = (info->ifi_flags & (IFF_UP | IFF_LOWER_UP | IFF_DORMANT)) == (IFF_UP | IFF_LOWER_UP);
	state->has_neighbors = mac && info->ifi_type == ARPHRD_ETHER && !(info->ifi_flags & IFF_NOARP);
	if (mac)
		memcpy(state->mac, mac, ETH_ALEN);
	return MNL_CB_OK;
}

int link_read_state(struct mnl_socket *s, const char *name, struct link_state *ret)
{
	struct request r;
	struct nlmsghdr *h = begin_request(&r, RTM_GETLINK, 0);
	struct link_state state = {0};
	int error;

	mnl_nlmsg_put_extra_header(h, sizeof(struct ifinfomsg));
	mnl_attr_put_strz(h, IFLA_IFNAME, name);
	error = exchange(s, h, parse_link, &state);
	if (error && error != ENODEV)
		return error;
	*ret = state;
	return 0;
}

static void clear_host_bits(const uint8_t *address, unsigned size, unsigned prefix, uint8_t *ret)
{
	for (unsigned i = 0; i < size; i++) {
		unsigned bits = prefix > 8 * i ? prefix - 8 * i : 0;

		ret[i] = bits >= 8 ? address[i] : address[i] & (uint8_t)(0xff00 >> bits);
	}
}

struct survey_run {
	const struct vip *ip;
	unsigned index;
	struct address_survey found;
};

static int parse_address(const struct nlmsghdr *h, void *arg)
{
	const struct ifaddrmsg *info = mnl_nlmsg_get_payload(h);
	struct survey_run *run = arg;
	struct address_survey *found = &run->found;
	const struct vip *ip = run->ip;
	/* On a point-to-point link IFA_ADDRESS is the other end, and IFA_LOCAL is ours. */
	const uint8_t *subnet = find_attribute(h, sizeof(*info), IFA_ADDRESS, ip->size);
	const uint8_t *local = find_attribute(h, sizeof(*info), IFA_LOCAL, ip->size);
	bool is_virtual = (info->ifa_flags & MARK_MASK) == MARK && info->ifa_prefixlen == 8 * ip->size;
	uint8_t theirs[16], ours[16];

	if (info->ifa_family != ip->family || !subnet)
		return MNL_CB_OK;
	if (memcmp(local ? local : subnet, ip->bytes, ip->size) == 0) {
		*(is_virtual ? &found->virtual_index : &found->own_index) = info->ifa_index;
		return MNL_CB_OK;
	}
	clear_host_bits(subnet, ip->size, info->ifa_prefixlen, theirs);
	clear_host_bits(ip->bytes, ip->size, info->ifa_prefixlen, ours);
	if (memcmp(theirs, ours, ip->size) != 0 || (run->index && run->index != info->ifa_index))
		return MNL_CB_OK;
	if (!found->subnet_index || info->ifa_prefixlen > found->subnet_prefix) {
		found->subnet_index = info->ifa_index;
		found->subnet_prefix = info->ifa_prefixlen;
		found->tied_index = 0;
	} else if (info->ifa_prefixlen == found->subnet_prefix && info->ifa_index != found->subnet_index) {
		found->tied_index = info->ifa_index;
	}
	return MNL_CB_OK;
}

int link_survey_addresses(struct mnl_socket *s, const struct vip *ip, unsigned index, struct address_survey *ret)
{
	struct request r;
	struct nlmsghdr *h = begin_request(&r, RTM_GETADDR, NLM_F_DUMP);
	struct ifaddrmsg *info = mnl_nlmsg_put_extra_header(h, sizeof(*info));
	int error = EINTR;

	info->ifa_family = (uint8_t)ip->family;
	for (int i = 0; i < DUMP_TRIES && error == EINTR; i++) {
		struct survey_run run = {.ip = ip, .index = index};

		error = exchange(s, h, parse_address, &run);
		if (!error)
			*ret = run.found;
	}
	return error;
}

static void put_address(struct nlmsghdr *h, const struct vip *ip, unsigned index)
{
	struct ifaddrmsg *info = mnl_nlmsg_put_extra_header(h, sizeof(*info));

	*info = (struct ifaddrmsg){
		.ifa_family = (uint8_t)ip->family, .ifa_prefixlen = (uint8_t)(8 * ip->size), .ifa_index = index};
	mnl_attr_put(h, IFA_LOCAL, ip->size, ip->bytes);
	/* Without this attribute, a removal would match an IPv4 address of any prefix length. */
	mnl_attr_put(h, IFA_ADDRESS, ip->size, ip->bytes);
}

int link_set_address(struct mnl_socket *s, const struct vip *ip, unsigned index, uint32_t lifetime_s)
{
	const struct ifa_cacheinfo lifetimes = {.ifa_prefered = 0, .ifa_valid = lifetime_s};
	struct request r;
	struct nlmsghdr *h = begin_request(&r, RTM_NEWADDR, NLM_F_CREATE | NLM_F_REPLACE);

	put_address(h, ip, index);
	mnl_attr_put(h, IFA_CACHEINFO, sizeof(lifetimes), &lifetimes);
	/* Duplicate address detection would keep the address unusable for a second after each failover. */
	if (ip->family == AF_INET6)
		mnl_attr_put_u32(h, IFA_FLAGS, IFA_F_NODAD | IFA_F_NOPREFIXROUTE);
	return exchange(s, h, NULL, NULL);
}

int link_remove_address(struct mnl_socket *s, const struct vip *ip, unsigned index)
{
	struct request r;
	struct nlmsghdr *h = begin_request(&r, RTM_DELADDR, 0);
	int error;

	put_address(h, ip, index);
	error = exchange(s, h, NULL, NULL);
	return error == EADDRNOTAVAIL || error == ENODEV || error == ENXIO ? 0 : error;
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
	struct request r;
	struct nlmsghdr *h = begin_request(&r, RTM_NEWROUTE, NLM_F_CREATE | NLM_F_REPLACE);

	put_route(h, ip, index);
	/* An IPv4 route is removed with its source address. An IPv6 route is not, but it can expire. */
	if (ip->family == AF_INET)
		mnl_attr_put(h, RTA_PREFSRC, ip->size, ip->bytes);
	else
		mnl_attr_put_u32(h, RTA_EXPIRES, lifetime_s);
	return exchange(s, h, NULL, NULL);
}

void link_remove_route(struct mnl_socket *s, const struct vip *ip, unsigned index)
{
	struct request r;
	struct nlmsghdr *h = begin_request(&r, RTM_DELROUTE, 0);

	put_route(h, ip, index);
	(void)exchange(s, h, NULL, NULL);
}
