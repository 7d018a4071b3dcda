/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/fence.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <libnftnl/chain.h>
#include <libnftnl/expr.h>
#include <libnftnl/rule.h>
#include <libnftnl/set.h>
#include <libnftnl/table.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter_arp.h>
#include <linux/rtnetlink.h>
#include <netinet/if_ether.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/supervisor/supervisor.h"
#include "proto/base/clock.h"
#include "proto/base/mem.h"

#define SET_NAME       "held"
#define SET_TYPE_IPV4  7 /* how nft(8) prints the elements */
#define SET_TYPE_IPV6  8
#define SET_GC_MS      60000  /* an expired element matches nothing, so collecting it is not urgent */
#define PRIORITY_FIRST (-350) /* before connection tracking and destination NAT */
#define PRIORITY_LAST  350    /* after source NAT */
#define TABLES_MAX     4
#define BATCH_SIZE     16384 /* about twice what installing all tables takes */
#define MESSAGE_SIZE   1024
#define LATENCY_MS     5 /* allowed between reading the clock and the start of a timeout */
#define LATE_TRIES     4 /* each try that took longer allows four times as much; then the fence blocks */

struct table {
	uint16_t family;
	bool is_owned;
	char name[INET6_ADDRSTRLEN + 32];
};

struct fence {
	struct mnl_socket *socket;
	struct vip ip;
	struct table tables[TABLES_MAX];
	size_t table_count;
	bool is_allowing;
};

/* One transaction. The kernel applies all of its messages or none. */
struct batch {
	_Alignas(struct nlmsghdr) char bytes[BATCH_SIZE];
	size_t size;
};

/* How a transaction replaces the set elements. */
enum update {
	UPDATE_RENEW,   /* fails if an element has expired, so a renewal that was held up cannot lift the block */
	UPDATE_RESET,   /* fails if a table is missing */
	UPDATE_REBUILD, /* creates the tables again that a flush can remove */
};

/* libnftnl returns NULL only without memory. */
static void *require(void *object)
{
	if (!object)
		mem_is_out();
	return object;
}

static struct nlmsghdr *begin_message(struct batch *b, const struct table *t, uint16_t type, uint16_t flags)
{
	assert(b->size + MESSAGE_SIZE <= sizeof(b->bytes));
	memset(b->bytes + b->size, 0, MESSAGE_SIZE); /* libmnl leaves padding as it is */
	return nftnl_nlmsg_build_hdr(b->bytes + b->size, type, t->family, flags, 0);
}

static void end_message(struct batch *b, const struct nlmsghdr *h)
{
	b->size += NLMSG_ALIGN(h->nlmsg_len);
}

static void begin_batch(struct batch *b)
{
	b->size = 0;
	memset(b->bytes, 0, MESSAGE_SIZE);
	nftnl_batch_begin(b->bytes, 0);
	end_message(b, (const struct nlmsghdr *)b->bytes);
}

/* The kernel handles the batch within the system call and replies only with errors. Returns the first of them. */
static int send_batch(struct fence *f, struct batch *b)
{
	ssize_t size;
	int error = 0;

	if (mnl_socket_sendto(f->socket, b->bytes, b->size) < 0)
		return errno;
	while ((size = mnl_socket_recvfrom(f->socket, b->bytes, sizeof(b->bytes))) > 0)
		if (!error && mnl_cb_run(b->bytes, (size_t)size, 0, 0, NULL, NULL) == MNL_CB_ERROR)
			error = errno;
	return error || size == 0 || errno == EAGAIN ? error : errno;
}

static int commit_batch(struct fence *f, struct batch *b)
{
	nftnl_batch_end(b->bytes + b->size, 0);
	end_message(b, (const struct nlmsghdr *)(b->bytes + b->size));
	return send_batch(f, b);
}

static void put_table(struct batch *b, const struct table *t, uint16_t type, uint16_t flags)
{
	struct nftnl_table *table = require(nftnl_table_alloc());
	struct nlmsghdr *h = begin_message(b, t, type, flags);

	nftnl_table_set_str(table, NFTNL_TABLE_NAME, t->name);
	if (t->is_owned)
		nftnl_table_set_u32(table, NFTNL_TABLE_FLAGS, NFT_TABLE_F_OWNER);
	nftnl_table_nlmsg_build_payload(h, table);
	nftnl_table_free(table);
	end_message(b, h);
}

/* Deleting a missing table is an error, so it is created first. */
static void put_table_removal(struct batch *b, const struct table *t)
{
	put_table(b, t, NFT_MSG_NEWTABLE, NLM_F_CREATE);
	put_table(b, t, NFT_MSG_DELTABLE, 0);
}

static struct nftnl_set *new_set(const struct table *t)
{
	struct nftnl_set *set = require(nftnl_set_alloc());

	nftnl_set_set_str(set, NFTNL_SET_TABLE, t->name);
	nftnl_set_set_str(set, NFTNL_SET_NAME, SET_NAME);
	return set;
}

static void put_set(struct batch *b, const struct table *t, const struct vip *ip)
{
	struct nftnl_set *set = new_set(t);
	struct nlmsghdr *h = begin_message(b, t, NFT_MSG_NEWSET, NLM_F_CREATE);

	nftnl_set_set_u32(set, NFTNL_SET_ID, (uint32_t)b->size); /* required, and unique within the batch */
	nftnl_set_set_u32(set, NFTNL_SET_FLAGS, NFT_SET_TIMEOUT);
	nftnl_set_set_u32(set, NFTNL_SET_KEY_TYPE, ip->family == AF_INET ? SET_TYPE_IPV4 : SET_TYPE_IPV6);
	nftnl_set_set_u32(set, NFTNL_SET_KEY_LEN, ip->size);
	nftnl_set_set_u32(set, NFTNL_SET_GC_INTERVAL, SET_GC_MS);
	nftnl_set_nlmsg_build_payload(h, set);
	nftnl_set_free(set);
	end_message(b, h);
}

/* Adds or deletes the element. Deleting without `ip` empties the set. */
static void put_element(struct batch *b, const struct table *t, uint16_t type, const struct vip *ip, int64_t timeout_ms)
{
	struct nftnl_set *set = new_set(t);
	struct nlmsghdr *h = begin_message(b, t, type, type == NFT_MSG_NEWSETELEM ? NLM_F_CREATE | NLM_F_EXCL : 0);

	if (ip) {
		struct nftnl_set_elem *element = require(nftnl_set_elem_alloc());

		nftnl_set_elem_set(element, NFTNL_SET_ELEM_KEY, ip->bytes, ip->size);
		if (timeout_ms)
			nftnl_set_elem_set_u64(element, NFTNL_SET_ELEM_TIMEOUT, (uint64_t)timeout_ms);
		nftnl_set_elem_add(set, element);
	}
	nftnl_set_elems_nlmsg_build_payload(h, set);
	nftnl_set_free(set);
	end_message(b, h);
}

static struct nftnl_expr *add_expression(struct nftnl_rule *rule, const char *name)
{
	struct nftnl_expr *e = require(nftnl_expr_alloc(name));

	nftnl_rule_add_expr(rule, e);
	return e;
}

static void add_comparison(struct nftnl_rule *rule, const void *value, uint32_t size)
{
	struct nftnl_expr *e = add_expression(rule, "cmp");

	nftnl_expr_set_u32(e, NFTNL_EXPR_CMP_SREG, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_CMP_OP, NFT_CMP_EQ);
	nftnl_expr_set(e, NFTNL_EXPR_CMP_DATA, value, size);
}

static void add_load(struct nftnl_rule *rule, size_t offset, uint32_t size)
{
	struct nftnl_expr *e = add_expression(rule, "payload");

	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_BASE, NFT_PAYLOAD_NETWORK_HEADER);
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_OFFSET, (uint32_t)offset);
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_LEN, size);
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_DREG, NFT_REG_1);
}

struct chain {
	const char *name;
	uint32_t hook;
	int32_t priority;
	size_t offset;      /* of the address in the network header */
	uint32_t fib_flags; /* which address must be local; 0 if the hook sees no forwarded packets */
};

static void put_rule(struct batch *b, const struct table *t, const struct vip *ip, const struct chain *c)
{
	const uint32_t local = RTN_LOCAL;
	struct nftnl_rule *rule = require(nftnl_rule_alloc());
	struct nlmsghdr *h = begin_message(b, t, NFT_MSG_NEWRULE, NLM_F_CREATE | NLM_F_APPEND);
	struct nftnl_expr *e;

	nftnl_rule_set_str(rule, NFTNL_RULE_TABLE, t->name);
	nftnl_rule_set_str(rule, NFTNL_RULE_CHAIN, c->name);
	add_load(rule, c->offset, ip->size);
	add_comparison(rule, ip->bytes, ip->size);
	add_load(rule, c->offset, ip->size); /* nft(8) cannot list a rule that uses a register twice */
	e = add_expression(rule, "lookup");
	nftnl_expr_set_u32(e, NFTNL_EXPR_LOOKUP_SREG, NFT_REG_1);
	nftnl_expr_set_str(e, NFTNL_EXPR_LOOKUP_SET, SET_NAME);
	nftnl_expr_set_u32(e, NFTNL_EXPR_LOOKUP_FLAGS, NFT_LOOKUP_F_INV);
	if (c->fib_flags) {
		e = add_expression(rule, "fib");
		nftnl_expr_set_u32(e, NFTNL_EXPR_FIB_FLAGS, c->fib_flags);
		nftnl_expr_set_u32(e, NFTNL_EXPR_FIB_RESULT, NFT_FIB_RESULT_ADDRTYPE);
		nftnl_expr_set_u32(e, NFTNL_EXPR_FIB_DREG, NFT_REG_1);
		add_comparison(rule, &local, sizeof(local));
	}
	e = add_expression(rule, "immediate");
	nftnl_expr_set_u32(e, NFTNL_EXPR_IMM_DREG, NFT_REG_VERDICT);
	nftnl_expr_set_u32(e, NFTNL_EXPR_IMM_VERDICT, NF_DROP);
	nftnl_rule_nlmsg_build_payload(h, rule);
	nftnl_rule_free(rule);
	end_message(b, h);
}

static void put_chain(struct batch *b, const struct table *t, const struct vip *ip, struct chain c)
{
	struct nftnl_chain *chain = require(nftnl_chain_alloc());
	struct nlmsghdr *h = begin_message(b, t, NFT_MSG_NEWCHAIN, NLM_F_CREATE);

	nftnl_chain_set_str(chain, NFTNL_CHAIN_TABLE, t->name);
	nftnl_chain_set_str(chain, NFTNL_CHAIN_NAME, c.name);
	nftnl_chain_set_str(chain, NFTNL_CHAIN_TYPE, "filter");
	nftnl_chain_set_u32(chain, NFTNL_CHAIN_HOOKNUM, c.hook);
	nftnl_chain_set_s32(chain, NFTNL_CHAIN_PRIO, c.priority);
	nftnl_chain_nlmsg_build_payload(h, chain);
	nftnl_chain_free(chain);
	end_message(b, h);
	put_rule(b, t, ip, &c);
}

/* A table with its rules and an empty set. */
static void put_ruleset(struct batch *b, const struct table *t, const struct vip *ip)
{
	bool is_ipv4 = ip->family == AF_INET;
	size_t source = is_ipv4 ? offsetof(struct ip, ip_src) : offsetof(struct ip6_hdr, ip6_src);
	size_t destination = is_ipv4 ? offsetof(struct ip, ip_dst) : offsetof(struct ip6_hdr, ip6_dst);

	if (!t->is_owned)
		put_table_removal(b, t);
	put_table(b, t, NFT_MSG_NEWTABLE, NLM_F_CREATE | NLM_F_EXCL);
	put_set(b, t, ip);
	if (t->family == NFPROTO_ARP) {
		put_chain(b, t, ip, (struct chain){"output", NF_ARP_OUT, 0, offsetof(struct ether_arp, arp_spa), 0});
		return;
	}
	put_chain(b, t, ip,
		(struct chain){"prerouting", NF_INET_PRE_ROUTING, PRIORITY_FIRST, destination, NFTA_FIB_F_DADDR});
	put_chain(b, t, ip, (struct chain){"output", NF_INET_LOCAL_OUT, PRIORITY_FIRST, source, 0});
	put_chain(
		b, t, ip, (struct chain){"postrouting", NF_INET_POST_ROUTING, PRIORITY_LAST, source, NFTA_FIB_F_SADDR});
}

static void add_tables(struct fence *f, uint16_t family, const char *prefix)
{
	for (int owned = 1; owned >= 0; owned--) {
		struct table *t = &f->tables[f->table_count++];

		*t = (struct table){.family = family, .is_owned = owned};
		snprintf(t->name, sizeof(t->name), "%s_%s%s", prefix, f->ip.text, owned ? "_owned" : "");
		for (char *c = t->name; (c = strpbrk(c, ".:"));)
			*c = '_';
	}
}

/* Opens the socket and prepares the batch that installs all tables. */
static int prepare_fence(struct fence *f, const struct vip *ip, const char *prefix, struct batch *b)
{
	*f = (struct fence){.ip = *ip, .socket = mnl_socket_open2(NETLINK_NETFILTER, SOCK_CLOEXEC | SOCK_NONBLOCK)};
	if (!f->socket)
		return errno;
	add_tables(f, ip->family == AF_INET ? NFPROTO_IPV4 : NFPROTO_IPV6, prefix);
	if (ip->family == AF_INET)
		add_tables(f, NFPROTO_ARP, prefix);
	begin_batch(b);
	for (size_t i = 0; i < f->table_count; i++)
		put_ruleset(b, &f->tables[i], ip);
	return 0;
}

int fence_check_support(const struct vip *ip)
{
	struct fence f;
	struct batch b;
	int error = prepare_fence(&f, ip, "p2pos_check", &b);

	if (!f.socket)
		return error;
	error = send_batch(&f, &b); /* a batch without an end is validated and then rolled back */
	mnl_socket_close(f.socket);
	return error;
}

int fence_new(const struct vip *ip, struct fence **ret)
{
	struct fence f;
	struct batch b;
	int error = prepare_fence(&f, ip, "p2pos", &b);

	if (!f.socket)
		return error;
	error = commit_batch(&f, &b);
	if (error) {
		mnl_socket_close(f.socket);
		return error == EPERM || error == EEXIST ? EBUSY : error; /* EPERM: the table has another owner */
	}
	*ret = xmalloc(sizeof(f));
	**ret = f;
	return 0;
}

void fence_free(struct fence *f, bool keep_rules)
{
	struct batch b;

	if (!f)
		return;
	/* Closing the socket is not enough for an owned table: a child process may have inherited it. */
	begin_batch(&b);
	for (size_t i = 0; i < f->table_count; i++)
		if (f->tables[i].is_owned)
			put_table(&b, &f->tables[i], NFT_MSG_DELTABLE, 0);
		else if (!keep_rules)
			put_table_removal(&b, &f->tables[i]);
	(void)commit_batch(f, &b);
	mnl_socket_close(f->socket);
	free(f);
}

/* A timeout of 0 leaves the sets empty. Before Linux 6.12 a timeout cannot be changed, only its element replaced. */
static int update_elements(struct fence *f, enum update update, int64_t timeout_ms)
{
	struct batch b;
	int error;

	begin_batch(&b);
	for (size_t i = 0; i < f->table_count; i++) {
		const struct table *t = &f->tables[i];

		if (update == UPDATE_REBUILD && !t->is_owned)
			put_ruleset(&b, t, &f->ip);
		else
			put_element(&b, t, NFT_MSG_DELSETELEM, update == UPDATE_RENEW ? &f->ip : NULL, 0);
		if (timeout_ms)
			put_element(&b, t, NFT_MSG_NEWSETELEM, &f->ip, timeout_ms);
	}
	error = commit_batch(f, &b);
	if (!error)
		f->is_allowing = timeout_ms != 0;
	return error;
}

int fence_block(struct fence *f)
{
	return update_elements(f, UPDATE_RESET, 0) ? update_elements(f, UPDATE_REBUILD, 0) : 0;
}

int fence_allow_until(struct fence *f, int64_t deadline)
{
	/* The kernel rounds a timeout down to ticks of up to 10 ms, and one of zero ticks would never expire. */
	const int64_t shortest_ms = 10;
	enum update update = f->is_allowing ? UPDATE_RENEW : UPDATE_RESET;
	int64_t latency_ms = LATENCY_MS;

	for (int late = 0; late < LATE_TRIES;) {
		int64_t now = supervisor_now(), timeout_ms = (deadline - now) / NS_PER_MS - latency_ms;
		int error;

		if (timeout_ms < shortest_ms)
			break;
		error = update_elements(f, update, timeout_ms);
		if (error && update == UPDATE_REBUILD)
			return error;
		if (error) {
			update = update == UPDATE_RENEW ? UPDATE_RESET : UPDATE_REBUILD;
			continue;
		}
		/* The timeout is relative. If this process was held up, it may end after the deadline. */
		if (supervisor_now() - now <= latency_ms * NS_PER_MS)
			return 0;
		update = UPDATE_RENEW;
		latency_ms *= 4;
		late++;
	}
	return fence_block(f);
}
