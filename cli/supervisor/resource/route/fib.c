/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/route/fib.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/filter.h>
#include <linux/if.h>
#include <linux/rtnetlink.h>
#include <stddef.h>
#include <string.h>

#include "cli/supervisor/netlink/netlink.h"

#define EVENTS_MAX   256   /* read per call; the socket then stays readable */

/* A route as the kernel reports it. */
struct entry {
	struct route_spec spec;
	unsigned index;
	bool is_own;
	bool is_indirect; /* it has a gateway or several next hops */
	bool is_special;  /* a cached route, or one for a certain source or type of service */
};

struct mnl_socket *fib_open(void)
{
	struct mnl_socket *s = netlink_open(0);

	/* This lets the kernel limit a dump to one table, which only saves time. */
	if (s)
		(void)mnl_socket_setsockopt(s, NETLINK_GET_STRICT_CHK, &(int){1}, sizeof(int));
	return s;
}

static void read_address(const struct nlattr *a, int family, struct route_prefix *ret)
{
	size_t size = mnl_attr_get_payload_len(a);

	ret->family = family;
	memcpy(ret->bytes, mnl_attr_get_payload(a), size < sizeof(ret->bytes) ? size : sizeof(ret->bytes));
}

static void put_address(struct nlmsghdr *h, uint16_t type, const struct route_prefix *address)
{
	if (address->family)
		mnl_attr_put(h, type, route_prefix_size(address), address->bytes);
}

static int parse_entry(const struct nlmsghdr *h, void *arg)
{
	const struct rtmsg *m = mnl_nlmsg_get_payload(h);
	struct entry *e = arg;
	const struct nlattr *a;

	*e = (struct entry){.spec = {.destination = {.family = m->rtm_family, .length = m->rtm_dst_len},
				    .table = m->rtm_table,
				    .type = m->rtm_type},
		.is_own = m->rtm_protocol == FIB_PROTOCOL,
		.is_special = m->rtm_tos || m->rtm_src_len || (m->rtm_flags & RTM_F_CLONED)};
	mnl_attr_for_each (a, h, sizeof(*m)) {
		uint16_t type = mnl_attr_get_type(a);

		e->is_indirect |= type == RTA_GATEWAY || type == RTA_VIA || type == RTA_MULTIPATH;
		if (type == RTA_DST || type == RTA_GATEWAY)
			read_address(a, m->rtm_family, type == RTA_DST ? &e->spec.destination : &e->spec.gateway);
		else if (type == RTA_OIF)
			e->index = mnl_attr_get_u32(a);
		else if (type == RTA_PRIORITY)
			e->spec.metric = mnl_attr_get_u32(a);
		else if (type == RTA_TABLE)
			e->spec.table = mnl_attr_get_u32(a);
		else if (type == RTA_MULTIPATH) /* IPv6 merges routes with the same key, and reports one protocol */
			e->is_own = false;
	}
	return MNL_CB_OK;
}

static bool read_entry_with_key(const struct nlmsghdr *h, const struct route_spec *spec, struct entry *ret)
{
	(void)parse_entry(h, ret);
	return !ret->is_special && route_spec_has_same_key(&ret->spec, spec);
}

/* ---- events ---- */

/* Drops new addresses, which include each renewal of a virtual IP, and nearly all routes to other destinations. A
 * routing daemon would otherwise overflow the socket, and each overflow costs a survey. */
static void filter_events(struct mnl_socket *s, const struct route_prefix *to)
{
	const size_t at = to->length ? (to->length - 1) / 32 * 4 : 0; /* of the word in which the prefix ends */
	const uint8_t *b = to->bytes + at;
	const uint32_t word = (uint32_t)b[0] << 24 | (uint32_t)b[1] << 16 | (uint32_t)b[2] << 8 | b[3];
	struct sock_filter code[] = {
		BPF_STMT(BPF_LD | BPF_H | BPF_ABS, offsetof(struct nlmsghdr, nlmsg_type)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, htons(RTM_NEWADDR), 11, 0),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, htons(RTM_NEWROUTE), 1, 0),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, htons(RTM_DELROUTE), 0, 10),
		BPF_STMT(BPF_LD | BPF_B | BPF_ABS, NLMSG_HDRLEN + offsetof(struct rtmsg, rtm_dst_len)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, to->length, 0, 7),
		BPF_STMT(BPF_LD | BPF_IMM, NLMSG_SPACE(sizeof(struct rtmsg))),
		BPF_STMT(BPF_LDX | BPF_IMM, RTA_DST),
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (uint32_t)(SKF_AD_OFF + SKF_AD_NLATTR)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 0, 4, 0), /* a default route has no such attribute */
		BPF_STMT(BPF_MISC | BPF_TAX, 0),
		BPF_STMT(BPF_LD | BPF_W | BPF_IND, (uint32_t)(sizeof(struct nlattr) + at)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, word, 1, 0),
		BPF_STMT(BPF_RET | BPF_K, 0),
		BPF_STMT(BPF_RET | BPF_K, UINT32_MAX),
	};
	const struct sock_fprog filter = {.len = MNL_ARRAY_SIZE(code), .filter = code};

	(void)setsockopt(mnl_socket_get_fd(s), SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter));
}

struct mnl_socket *fib_open_events(const struct route_spec *spec)
{
	struct mnl_socket *s = netlink_open(
		RTMGRP_LINK | (spec->destination.family == AF_INET ? RTMGRP_IPV4_IFADDR | RTMGRP_IPV4_ROUTE
								   : RTMGRP_IPV6_IFADDR | RTMGRP_IPV6_ROUTE));

	if (s)
		filter_events(s, &spec->destination);
	return s;
}

static bool is_about_address(const struct nlmsghdr *h, const struct route_prefix *address)
{
	const struct ifaddrmsg *m = mnl_nlmsg_get_payload(h);
	struct route_prefix found = {0};
	const struct nlattr *a;

	mnl_attr_for_each (a, h, sizeof(*m))
		if (mnl_attr_get_type(a) == IFA_LOCAL || (mnl_attr_get_type(a) == IFA_ADDRESS && !found.family))
			read_address(a, m->ifa_family, &found);
	return route_prefix_has_same_address(&found, address);
}

struct fib_events fib_read_events(
	struct mnl_socket *events, const struct mnl_socket *requests, const struct route_spec *spec)
{
	_Alignas(struct nlmsghdr) char message[NETLINK_REPLY_SIZE];
	struct fib_events found = {0};
	struct entry e;

	for (int i = 0; i < EVENTS_MAX; i++) {
		int size = (int)mnl_socket_recvfrom(events, message, sizeof(message));

		if (size < 0 && errno == EAGAIN)
			break;
		if (size < 0) /* events were lost */
			found = (struct fib_events){true, true, spec->source.family != 0};
		for (const struct nlmsghdr *h = (void *)message; size > 0 && mnl_nlmsg_ok(h, size);
			h = mnl_nlmsg_next(h, &size)) {
			if (h->nlmsg_type != RTM_NEWROUTE && h->nlmsg_type != RTM_DELROUTE)
				found.has_link_changed = true;
			else if (h->nlmsg_pid != mnl_socket_get_portid(requests) && read_entry_with_key(h, spec, &e))
				found.has_route_changed = true;
			if (h->nlmsg_type == RTM_DELADDR && is_about_address(h, &spec->source))
				found.has_lost_source = true;
		}
	}
	return found;
}

/* ---- queries ---- */

static int parse_link(const struct nlmsghdr *h, void *arg)
{
	const struct ifinfomsg *m = mnl_nlmsg_get_payload(h);

	*(struct fib_link *)arg = (struct fib_link){.index = (unsigned)m->ifi_index,
		.is_up = m->ifi_flags & IFF_UP,
		.has_carrier = (m->ifi_flags & (IFF_UP | IFF_LOWER_UP | IFF_DORMANT)) == (IFF_UP | IFF_LOWER_UP)};
	return MNL_CB_OK;
}

int fib_read_link(struct mnl_socket *s, const char *name, struct fib_link *ret)
{
	struct netlink_request r;
	struct nlmsghdr *h = netlink_begin(&r, RTM_GETLINK, 0);
	struct fib_link link = {0};
	int error;

	mnl_nlmsg_put_extra_header(h, sizeof(struct ifinfomsg));
	mnl_attr_put_strz(h, IFLA_IFNAME, name);
	error = netlink_exchange(s, h, parse_link, &link);
	if (error && error != ENODEV)
		return error;
	*ret = link;
	return 0;
}

/* The type of the result is RTN_UNSPEC if no route matches. */
static struct entry look_up(struct mnl_socket *s, const struct route_prefix *address, unsigned index)
{
	struct netlink_request r;
	struct nlmsghdr *h = netlink_begin(&r, RTM_GETROUTE, 0);
	struct rtmsg *m = mnl_nlmsg_put_extra_header(h, sizeof(*m));
	struct entry e = {0};

	*m = (struct rtmsg){.rtm_family = (uint8_t)address->family,
		.rtm_dst_len = (uint8_t)address->length,
		.rtm_flags = RTM_F_FIB_MATCH};
	put_address(h, RTA_DST, address);
	if (index)
		mnl_attr_put_u32(h, RTA_OIF, index);
	(void)netlink_exchange(s, h, parse_entry, &e);
	return e;
}

unsigned fib_find_link(struct mnl_socket *s, const struct route_prefix *address, unsigned index)
{
	struct entry e = look_up(s, address, index);

	return e.spec.type == RTN_UNICAST && !e.is_indirect && (!index || e.index == index) ? e.index : 0;
}

bool fib_is_local(struct mnl_socket *s, const struct route_prefix *address, unsigned index)
{
	/* An address in a VRF is found only through its interface. */
	return look_up(s, address, 0).spec.type == RTN_LOCAL || look_up(s, address, index).spec.type == RTN_LOCAL;
}

struct survey_run {
	const struct route_spec *spec;
	struct fib_survey found;
};

static int survey_entry(const struct nlmsghdr *h, void *arg)
{
	struct survey_run *run = arg;
	struct entry e;

	if (!read_entry_with_key(h, run->spec, &e))
		return MNL_CB_OK;
	run->found.has_own |= e.is_own;
	run->found.has_foreign |= !e.is_own;
	if (e.is_own)
		run->found.own = (struct fib_hop){e.spec.gateway, e.index};
	return MNL_CB_OK;
}

int fib_survey(struct mnl_socket *s, const struct route_spec *spec, struct fib_survey *ret)
{
	struct netlink_request r;
	struct nlmsghdr *h = netlink_begin(&r, RTM_GETROUTE, NLM_F_DUMP);
	struct rtmsg *m = mnl_nlmsg_put_extra_header(h, sizeof(*m));
	int error = EINTR;

	m->rtm_family = (uint8_t)spec->destination.family;
	mnl_attr_put_u32(h, RTA_TABLE, spec->table);
	for (int i = 0; i < NETLINK_DUMP_TRIES && error == EINTR; i++) {
		struct survey_run run = {.spec = spec};

		error = netlink_exchange(s, h, survey_entry, &run);
		if (error == ENOENT) /* a table exists only from its first route on */
			error = 0;
		if (!error)
			*ret = run.found;
	}
	return error;
}

/* ---- changes ---- */

/* Without the gateway, an IPv6 removal would include the next hops that other programs have appended. */
static struct rtmsg *put_route(struct nlmsghdr *h, const struct route_spec *spec, const struct fib_hop *hop)
{
	struct rtmsg *m = mnl_nlmsg_put_extra_header(h, sizeof(*m));

	*m = (struct rtmsg){.rtm_family = (uint8_t)spec->destination.family,
		.rtm_dst_len = (uint8_t)spec->destination.length,
		.rtm_protocol = FIB_PROTOCOL,
		.rtm_scope = RT_SCOPE_NOWHERE};
	put_address(h, RTA_DST, &spec->destination);
	put_address(h, RTA_GATEWAY, &hop->gateway);
	mnl_attr_put_u32(h, RTA_TABLE, spec->table);
	mnl_attr_put_u32(h, RTA_PRIORITY, spec->metric);
	if (hop->index)
		mnl_attr_put_u32(h, RTA_OIF, hop->index);
	return m;
}

int fib_add(struct mnl_socket *s, const struct route_spec *spec, const struct fib_hop *hop)
{
	struct netlink_request r;
	struct nlmsghdr *h = netlink_begin(&r, RTM_NEWROUTE, NLM_F_CREATE | NLM_F_EXCL);
	struct rtmsg *m = put_route(h, spec, hop);

	m->rtm_type = spec->type;
	m->rtm_scope = spec->scope;
	m->rtm_flags = spec->is_onlink ? RTNH_F_ONLINK : 0;
	put_address(h, RTA_PREFSRC, &spec->source);
	return netlink_exchange(s, h, NULL, NULL);
}

int fib_remove(struct mnl_socket *s, const struct route_spec *spec, const struct fib_hop *hop)
{
	struct netlink_request r;
	struct nlmsghdr *h = netlink_begin(&r, RTM_DELROUTE, 0);
	int error;

	(void)put_route(h, spec, hop);
	error = netlink_exchange(s, h, NULL, NULL);
	return error == ESRCH || error == ENOENT || error == ENODEV ? 0 : error;
}
