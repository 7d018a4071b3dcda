/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/conntrack.h"

#include <arpa/inet.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_conntrack.h>
#include <stdio.h>
#include <string.h>

#include "cli/cli.h"
#include "cli/supervisor/resource/address/flowtables.h"
#include "cli/supervisor/resource/address/nft.h"
#include "proto/base/number.h"

#define REQUEST_SIZE    512
#define FLOWTABLE_GC_MS 1500 /* a flowtable looks for deleted connections once a second */
#define LINE_SIZE       256
/* The list of netlink sockets can skip one when another is closed meanwhile, as one is at the end of each stop. */
#define SEARCHES_MAX 4
/* Replication needs all three. Flow accounting, as by ulogd, normally leaves out the updates. */
#define REPLICATED_EVENTS (NF_NETLINK_CONNTRACK_NEW | NF_NETLINK_CONNTRACK_UPDATE | NF_NETLINK_CONNTRACK_DESTROY)

struct deletion {
	const struct vip *ips;
	size_t count;
	enum conntrack_scope scope;
	const atomic_bool *is_wanted;
	struct mnl_socket *requests;
	bool has_offloaded, has_failed;
};

bool conntrack_has_connections(void)
{
	FILE *file = fopen("/proc/sys/net/netfilter/nf_conntrack_count", "re");
	bool has_any;

	if (!file)
		return errno != ENOENT;
	has_any = fgetc(file) != '0';
	(void)fclose(file);
	return has_any;
}

/* The columns are the socket, its protocol, its port and its groups. Joining these groups needs CAP_NET_ADMIN. */
static bool is_replicator(const char *line)
{
	char protocol[4], groups[9];

	if (sscanf(line, "%*s %3s %*s %8s", protocol, groups) != 2)
		return false;
	if (number_first(protocol) != NETLINK_NETFILTER)
		return false;
	return (number_first_unsigned(groups, 16) & REPLICATED_EVENTS) == REPLICATED_EVENTS;
}

/* Unlike a process name or a lock file, this is also right for a conntrackd in a container or another namespace. */
static bool has_replicator(void)
{
	FILE *file = fopen("/proc/self/net/netlink", "re");
	char line[LINE_SIZE];
	bool is_found = false;

	if (!file)
		return false;
	while (!is_found && fgets(line, sizeof(line), file))
		is_found = is_replicator(line);
	(void)fclose(file);
	return is_found;
}

bool conntrack_should_keep(struct mnl_socket *nft)
{
	for (int i = 0; i < SEARCHES_MAX; i++)
		if (has_replicator())
			return flowtables_are_absent(nft);
	return false;
}

static struct nlmsghdr *begin_request(char bytes[REQUEST_SIZE], uint16_t type, uint16_t flags, uint8_t family)
{
	struct nlmsghdr *h = mnl_nlmsg_put_header(bytes);
	struct nfgenmsg *header = mnl_nlmsg_put_extra_header(h, sizeof(*header));

	h->nlmsg_type = (uint16_t)(NFNL_SUBSYS_CTNETLINK << 8 | type);
	h->nlmsg_flags = NLM_F_REQUEST | flags;
	header->nfgen_family = family;
	return h;
}

static bool is_address(const struct nlattr *a, const struct vip *ip)
{
	if (!a || mnl_attr_get_payload_len(a) != ip->size)
		return false;
	return memcmp(mnl_attr_get_payload(a), ip->bytes, ip->size) == 0;
}

/* Whether the packets of one direction are sent to a virtual IP, and those of the other come from elsewhere. */
static bool is_translated(const struct deletion *d, uint8_t family, const struct nlattr *to, const struct nlattr *back)
{
	const struct nlattr *destination =
		nft_find_nested(nft_find_nested(to, CTA_TUPLE_IP), family == AF_INET ? CTA_IP_V4_DST : CTA_IP_V6_DST);
	const struct nlattr *source =
		nft_find_nested(nft_find_nested(back, CTA_TUPLE_IP), family == AF_INET ? CTA_IP_V4_SRC : CTA_IP_V6_SRC);

	for (size_t i = 0; i < d->count; i++)
		if (is_address(destination, &d->ips[i]))
			return !is_address(source, &d->ips[i]);
	return false;
}

static bool is_in_scope(
	const struct deletion *d, uint8_t family, const struct nlattr *original, const struct nlattr *reply)
{
	if (is_translated(d, family, original, reply))
		return true;
	if (d->scope == CONNTRACK_INCOMING)
		return false;
	return is_translated(d, family, reply, original);
}

static bool copy_attribute(struct nlmsghdr *h, const struct nlattr *a)
{
	if (!a)
		return false;
	return mnl_attr_put_check(h, REQUEST_SIZE, a->nla_type, mnl_attr_get_payload_len(a), mnl_attr_get_payload(a));
}

static int delete_connection(struct mnl_socket *s, const struct nlmsghdr *entry, uint8_t family)
{
	_Alignas(struct nlmsghdr) char bytes[REQUEST_SIZE] = {0};
	struct nlmsghdr *h = begin_request(bytes, IPCTNL_MSG_CT_DELETE, 0, family);
	int error;

	/* A request without a tuple would delete every connection of the server. */
	if (!copy_attribute(h, nft_find_attribute(entry, CTA_TUPLE_ORIG)))
		return EINVAL;
	(void)copy_attribute(h, nft_find_attribute(entry, CTA_ZONE));
	(void)copy_attribute(h, nft_find_attribute(entry, CTA_ID));
	error = nft_request(s, h, NULL, NULL);
	return error == ENOENT ? 0 : error;
}

static int visit_connection(const struct nlmsghdr *h, void *arg)
{
	const uint8_t family = ((const struct nfgenmsg *)mnl_nlmsg_get_payload(h))->nfgen_family;
	const struct nlattr *original = nft_find_attribute(h, CTA_TUPLE_ORIG);
	const struct nlattr *reply = nft_find_attribute(h, CTA_TUPLE_REPLY);
	const struct nlattr *status = nft_find_attribute(h, CTA_STATUS);
	struct deletion *d = arg;

	if (!atomic_load(d->is_wanted))
		return MNL_CB_OK;
	if (!is_in_scope(d, family, original, reply))
		return MNL_CB_OK;
	if (delete_connection(d->requests, h, family) != 0)
		d->has_failed = true;
	else if (status && (ntohl(mnl_attr_get_u32(status)) & IPS_OFFLOAD))
		d->has_offloaded = true;
	return MNL_CB_OK;
}

bool conntrack_delete_translated(
	const struct vip *ips, size_t count, enum conntrack_scope scope, const atomic_bool *is_wanted)
{
	_Alignas(struct nlmsghdr) char bytes[REQUEST_SIZE] = {0};
	struct deletion d = {.ips = ips, .count = count, .scope = scope, .is_wanted = is_wanted};
	const struct nlmsghdr *h;
	struct mnl_socket *dump;

	if (count == 0 || !conntrack_has_connections())
		return true;
	dump = nft_open();
	if (!dump)
		return false;
	d.requests = nft_open();
	if (!d.requests) {
		mnl_socket_close(dump);
		return false;
	}
	h = begin_request(bytes, IPCTNL_MSG_CT_GET, NLM_F_DUMP, (uint8_t)link_find_family(ips, count));
	/* On a kernel without ctnetlink, a failure would keep the addresses in the fence forever. */
	(void)nft_request(dump, h, visit_connection, &d);
	mnl_socket_close(d.requests);
	mnl_socket_close(dump);
	if (d.has_offloaded)
		cli_pause_ms(FLOWTABLE_GC_MS);
	return !d.has_failed;
}

struct lookup {
	const struct conntrack_flow *flow;
	struct vip *destination;
};

/* The kernel finds a connection by either direction, so this checks that the flow is its reply. */
static int read_destination(const struct nlmsghdr *h, void *arg)
{
	const struct lookup *l = arg;
	const bool is_ipv4 = l->flow->source.family == AF_INET;
	const struct nlattr *original = nft_find_nested(nft_find_attribute(h, CTA_TUPLE_ORIG), CTA_TUPLE_IP);
	const struct nlattr *reply = nft_find_nested(nft_find_attribute(h, CTA_TUPLE_REPLY), CTA_TUPLE_IP);
	const struct nlattr *destination = nft_find_nested(original, is_ipv4 ? CTA_IP_V4_DST : CTA_IP_V6_DST);

	if (destination &&
		is_address(nft_find_nested(reply, is_ipv4 ? CTA_IP_V4_SRC : CTA_IP_V6_SRC), &l->flow->source))
		memcpy(l->destination->bytes, mnl_attr_get_payload(destination), l->destination->size);
	return MNL_CB_OK;
}

struct vip conntrack_find_destination(struct mnl_socket *s, const struct conntrack_flow *f)
{
	_Alignas(struct nlmsghdr) char bytes[REQUEST_SIZE] = {0};
	struct nlmsghdr *h = begin_request(bytes, IPCTNL_MSG_CT_GET, 0, (uint8_t)f->source.family);
	struct nlattr *tuple = mnl_attr_nest_start(h, CTA_TUPLE_REPLY), *nest = mnl_attr_nest_start(h, CTA_TUPLE_IP);
	const bool is_ipv4 = f->source.family == AF_INET;
	struct vip destination = {.family = f->source.family, .size = f->source.size};

	mnl_attr_put(h, is_ipv4 ? CTA_IP_V4_SRC : CTA_IP_V6_SRC, f->source.size, f->source.bytes);
	mnl_attr_put(h, is_ipv4 ? CTA_IP_V4_DST : CTA_IP_V6_DST, f->destination.size, f->destination.bytes);
	mnl_attr_nest_end(h, nest);
	nest = mnl_attr_nest_start(h, CTA_TUPLE_PROTO);
	mnl_attr_put_u8(h, CTA_PROTO_NUM, IPPROTO_TCP);
	mnl_attr_put_u16(h, CTA_PROTO_SRC_PORT, f->source_port);
	mnl_attr_put_u16(h, CTA_PROTO_DST_PORT, f->destination_port);
	mnl_attr_nest_end(h, nest);
	mnl_attr_nest_end(h, tuple);
	(void)nft_request(s, h, read_destination, &(struct lookup){f, &destination});
	return destination;
}
