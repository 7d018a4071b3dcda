/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/address/ruleset.h"

#include <errno.h>
#include <libnftnl/chain.h>
#include <libnftnl/expr.h>
#include <libnftnl/rule.h>
#include <libnftnl/set.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter_arp.h>
#include <linux/rtnetlink.h>
#include <netinet/if_ether.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <netpacket/packet.h>
#include <stdio.h>
#include <string.h>

#define TYPE_IPV4        7 /* how nft(8) prints the elements */
#define TYPE_IPV6        8
#define TYPE_MARK        19
#define SET_GC_MS        2000   /* expired elements with one key share a hash bucket, which must stay short */
#define PRIORITY_FIRST   (-350) /* before connection tracking and destination NAT */
#define PRIORITY_LAST    350    /* after source NAT */
#define LOOPBACK_INDEX   1      /* in every network namespace */
#define CONTROL_PROTOCOL 253    /* reserved for experiments (RFC 3692) */
#define CONTROL_CHAIN    "control"

/* Offsets in the network header of a control packet. */
struct control_layout {
	size_t id, ticket, command;
};

static const struct control_layout ip_layout = {
	offsetof(struct ip, ip_src), offsetof(struct ip, ip_dst), offsetof(struct ip, ip_id)};
static const struct control_layout arp_layout = {
	offsetof(struct ether_arp, arp_spa), offsetof(struct ether_arp, arp_tpa), offsetof(struct arphdr, ar_op)};

struct nft_table ruleset_name_table(const struct vip *ip, uint16_t family, bool is_owned)
{
	struct nft_table t = {.family = family, .is_owned = is_owned};

	snprintf(t.name, sizeof(t.name), RULESET_PREFIX "%s%s", ip->text, is_owned ? "_owned" : "");
	for (char *c = t.name; (c = strpbrk(c, ".:"));)
		*c = '_';
	return t;
}

/* Sets */

static struct nftnl_set *new_set(const char *name, uint32_t type, uint32_t key_size)
{
	struct nftnl_set *set = nft_require(nftnl_set_alloc());

	nftnl_set_set_str(set, NFTNL_SET_NAME, name);
	nftnl_set_set_u32(set, NFTNL_SET_KEY_TYPE, type);
	nftnl_set_set_u32(set, NFTNL_SET_KEY_LEN, key_size);
	return set;
}

static struct nftnl_set *new_dynamic_set(const char *name, uint32_t type)
{
	struct nftnl_set *set = new_set(name, type, 4);

	nftnl_set_set_u32(set, NFTNL_SET_FLAGS, NFT_SET_TIMEOUT | NFT_SET_EVAL);
	nftnl_set_set_u32(set, NFTNL_SET_GC_INTERVAL, SET_GC_MS);
	return set;
}

static struct nftnl_set_elem *add_element(struct nftnl_set *set, const void *key, uint32_t size)
{
	struct nftnl_set_elem *element = nft_require(nftnl_set_elem_alloc());

	nftnl_set_elem_set(element, NFTNL_SET_ELEM_KEY, key, size);
	nftnl_set_elem_add(set, element);
	return element;
}

static const char *name_address_set(int family)
{
	return family == AF_INET ? RULESET_IPV4 : RULESET_IPV6;
}

/* Returns false, and creates no set, if there is no address of this family. */
static bool put_addresses(struct nft_batch *b, const struct nft_table *t, const struct ruleset *r, int family)
{
	bool is_ipv4 = family == AF_INET;
	struct nftnl_set *set = new_set(name_address_set(family), is_ipv4 ? TYPE_IPV4 : TYPE_IPV6, is_ipv4 ? 4 : 16);
	uint32_t count = 0;

	for (const struct vip *ip = r->ips; ip < r->ips + r->count; ip++)
		if (ip->family == family) {
			(void)add_element(set, ip->bytes, ip->size);
			count++;
		}
	if (count == 0) {
		nftnl_set_free(set);
		return false;
	}
	nftnl_set_set_u32(set, NFTNL_SET_DESC_SIZE, count); /* selects the fastest kind of hash table */
	nft_put_set(b, t, set);
	return true;
}

/* Expressions. Each loads its own value, because nft(8) cannot list a rule that uses a register twice. */

static struct nftnl_rule *new_rule(const char *chain)
{
	struct nftnl_rule *rule = nft_require(nftnl_rule_alloc());

	nftnl_rule_set_str(rule, NFTNL_RULE_CHAIN, chain);
	return rule;
}

static struct nftnl_expr *add_expression(struct nftnl_rule *rule, const char *name)
{
	struct nftnl_expr *e = nft_require(nftnl_expr_alloc(name));

	nftnl_rule_add_expr(rule, e);
	return e;
}

static void load_header(struct nftnl_rule *rule, size_t offset, uint32_t size)
{
	struct nftnl_expr *e = add_expression(rule, "payload");

	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_BASE, NFT_PAYLOAD_NETWORK_HEADER);
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_OFFSET, (uint32_t)offset);
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_LEN, size);
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_DREG, NFT_REG_1);
}

static void load_meta(struct nftnl_rule *rule, uint32_t key)
{
	struct nftnl_expr *e = add_expression(rule, "meta");

	nftnl_expr_set_u32(e, NFTNL_EXPR_META_KEY, key);
	nftnl_expr_set_u32(e, NFTNL_EXPR_META_DREG, NFT_REG_1);
}

/* The syntax of nft(8) cannot look up a constant, so this is `meta mark & 0`. */
static void load_zero(struct nftnl_rule *rule)
{
	const uint32_t zero = 0;
	struct nftnl_expr *e;

	load_meta(rule, NFT_META_MARK);
	e = add_expression(rule, "bitwise");
	nftnl_expr_set_u32(e, NFTNL_EXPR_BITWISE_SREG, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_BITWISE_DREG, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_BITWISE_LEN, sizeof(zero));
	nftnl_expr_set(e, NFTNL_EXPR_BITWISE_MASK, &zero, sizeof(zero));
	nftnl_expr_set(e, NFTNL_EXPR_BITWISE_XOR, &zero, sizeof(zero));
}

static void match_value(struct nftnl_rule *rule, const void *value, uint32_t size)
{
	struct nftnl_expr *e = add_expression(rule, "cmp");

	nftnl_expr_set_u32(e, NFTNL_EXPR_CMP_SREG, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_CMP_OP, NFT_CMP_EQ);
	nftnl_expr_set(e, NFTNL_EXPR_CMP_DATA, value, size);
}

static void match_set(struct nftnl_rule *rule, const char *set, uint32_t flags)
{
	struct nftnl_expr *e = add_expression(rule, "lookup");

	nftnl_expr_set_u32(e, NFTNL_EXPR_LOOKUP_SREG, NFT_REG_1);
	nftnl_expr_set_str(e, NFTNL_EXPR_LOOKUP_SET, set);
	nftnl_expr_set_u32(e, NFTNL_EXPR_LOOKUP_FLAGS, flags);
}

static void match_family(struct nftnl_rule *rule, int family)
{
	load_meta(rule, NFT_META_NFPROTO);
	match_value(rule, &(uint8_t){family == AF_INET ? NFPROTO_IPV4 : NFPROTO_IPV6}, 1);
}

static void change_set(struct nftnl_rule *rule, const char *set, uint32_t operation, int64_t timeout_ms)
{
	struct nftnl_expr *e = add_expression(rule, "dynset");

	nftnl_expr_set_u32(e, NFTNL_EXPR_DYNSET_SREG_KEY, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_DYNSET_OP, operation);
	nftnl_expr_set_str(e, NFTNL_EXPR_DYNSET_SET_NAME, set);
	if (timeout_ms)
		nftnl_expr_set_u64(e, NFTNL_EXPR_DYNSET_TIMEOUT, (uint64_t)timeout_ms);
}

static struct nftnl_expr *add_verdict(struct nftnl_rule *rule, int verdict)
{
	struct nftnl_expr *e = add_expression(rule, "immediate");

	nftnl_expr_set_u32(e, NFTNL_EXPR_IMM_DREG, NFT_REG_VERDICT);
	nftnl_expr_set_u32(e, NFTNL_EXPR_IMM_VERDICT, (uint32_t)verdict);
	return e;
}

/* Chains */

static struct nftnl_chain *new_chain(const char *name)
{
	struct nftnl_chain *chain = nft_require(nftnl_chain_alloc());

	nftnl_chain_set_str(chain, NFTNL_CHAIN_NAME, name);
	return chain;
}

/* The owned copy comes second, so that it can drop a control packet that both copies have seen. */
static void put_hook(struct nft_batch *b, const struct nft_table *t, const char *name, uint32_t hook, int32_t priority)
{
	struct nftnl_chain *chain = new_chain(name);

	nftnl_chain_set_str(chain, NFTNL_CHAIN_TYPE, "filter");
	nftnl_chain_set_u32(chain, NFTNL_CHAIN_HOOKNUM, hook);
	nftnl_chain_set_s32(chain, NFTNL_CHAIN_PRIO, priority + t->is_owned);
	nft_put_chain(b, t, chain);
}

static struct nftnl_rule *new_command_rule(const struct control_layout *at, int command)
{
	struct nftnl_rule *rule = new_rule(CONTROL_CHAIN);

	if (at == &ip_layout) /* otherwise nft(8) lists the rule in a form that it cannot load */
		match_family(rule, AF_INET);
	load_header(rule, at->command, 2);
	match_value(rule, &(uint16_t){htons((uint16_t)command)}, 2);
	return rule;
}

static void put_control(struct nft_batch *b, const struct nft_table *t, const struct ruleset *r, const char *hook)
{
	const struct control_layout *at = t->family == NFPROTO_ARP ? &arp_layout : &ip_layout;
	struct nftnl_rule *rule = new_rule(hook);

	nft_put_chain(b, t, new_chain(CONTROL_CHAIN));
	load_meta(rule, NFT_META_IIF);
	match_value(rule, &(uint32_t){LOOPBACK_INDEX}, 4);
	if (t->family != NFPROTO_ARP) {
		match_family(rule, AF_INET);
		load_header(rule, offsetof(struct ip, ip_p), 1);
		match_value(rule, &(uint8_t){CONTROL_PROTOCOL}, 1);
	}
	load_header(rule, at->id, 4);
	match_value(rule, &r->id, 4);
	nftnl_expr_set_str(add_verdict(rule, NFT_JUMP), NFTNL_EXPR_IMM_CHAIN, CONTROL_CHAIN);
	nft_put_rule(b, t, rule);

	rule = new_command_rule(at, RULESET_TICKET);
	load_header(rule, at->ticket, 4);
	change_set(rule, RULESET_TICKETS, NFT_DYNSET_OP_ADD, RULESET_TICKET_MS);
	nft_put_rule(b, t, rule);

	rule = new_command_rule(at, RULESET_BLOCK);
	load_zero(rule);
	change_set(rule, RULESET_HELD, NFT_DYNSET_OP_DELETE, 0);
	nft_put_rule(b, t, rule);

	for (int steps = 1; steps <= RULESET_STEPS; steps++) {
		rule = new_command_rule(at, RULESET_BLOCK + steps);
		load_header(rule, at->ticket, 4);
		match_set(rule, RULESET_TICKETS, 0);
		load_zero(rule);
		change_set(rule, RULESET_HELD, NFT_DYNSET_OP_UPDATE, steps * r->step_ms);
		nft_put_rule(b, t, rule);
	}
	if (t->is_owned) {
		rule = new_rule(CONTROL_CHAIN);
		(void)add_verdict(rule, NF_DROP);
		nft_put_rule(b, t, rule);
	}
}

/* `fib_flags` says which address must be local. It is 0 for a hook that sees no forwarded packets. */
static void put_drop(
	struct nft_batch *b, const struct nft_table *t, const char *hook, int family, size_t offset, uint32_t fib_flags)
{
	struct nftnl_rule *rule = new_rule(hook);

	if (t->family != NFPROTO_ARP)
		match_family(rule, family);
	load_header(rule, offset, family == AF_INET ? 4 : 16);
	match_set(rule, name_address_set(family), 0);
	load_zero(rule);
	match_set(rule, RULESET_HELD, NFT_LOOKUP_F_INV);
	if (fib_flags) {
		struct nftnl_expr *e = add_expression(rule, "fib");

		nftnl_expr_set_u32(e, NFTNL_EXPR_FIB_FLAGS, fib_flags);
		nftnl_expr_set_u32(e, NFTNL_EXPR_FIB_RESULT, NFT_FIB_RESULT_ADDRTYPE);
		nftnl_expr_set_u32(e, NFTNL_EXPR_FIB_DREG, NFT_REG_1);
		match_value(rule, &(uint32_t){RTN_LOCAL}, 4);
	}
	(void)add_verdict(rule, NF_DROP);
	nft_put_rule(b, t, rule);
}

static void put_ip_rules(struct nft_batch *b, const struct nft_table *t, const struct ruleset *r, int family)
{
	size_t source = family == AF_INET ? offsetof(struct ip, ip_src) : offsetof(struct ip6_hdr, ip6_src);
	size_t destination = family == AF_INET ? offsetof(struct ip, ip_dst) : offsetof(struct ip6_hdr, ip6_dst);

	if (!put_addresses(b, t, r, family))
		return;
	put_drop(b, t, "prerouting", family, destination, NFTA_FIB_F_DADDR);
	put_drop(b, t, "output", family, source, 0);
	put_drop(b, t, "postrouting", family, source, NFTA_FIB_F_SADDR);
}

void ruleset_put(struct nft_batch *b, const struct nft_table *t, const struct ruleset *r, bool is_open)
{
	struct nftnl_set *held = new_dynamic_set(RULESET_HELD, TYPE_MARK);

	if (is_open)
		nftnl_set_elem_set_u64(add_element(held, &(uint32_t){0}, 4), NFTNL_SET_ELEM_TIMEOUT,
			(uint64_t)(RULESET_STEPS * r->step_ms));
	nft_put_table(b, t);
	nft_put_set(b, t, held);
	nft_put_set(b, t, new_dynamic_set(RULESET_TICKETS, TYPE_IPV4));
	if (t->family == NFPROTO_ARP) {
		put_hook(b, t, "input", NF_ARP_IN, PRIORITY_FIRST);
		put_hook(b, t, "output", NF_ARP_OUT, 0);
		put_control(b, t, r, "input");
		if (put_addresses(b, t, r, AF_INET))
			put_drop(b, t, "output", AF_INET, offsetof(struct ether_arp, arp_spa), 0);
		return;
	}
	put_hook(b, t, "prerouting", NF_INET_PRE_ROUTING, PRIORITY_FIRST);
	put_hook(b, t, "output", NF_INET_LOCAL_OUT, PRIORITY_FIRST);
	put_hook(b, t, "postrouting", NF_INET_POST_ROUTING, PRIORITY_LAST);
	put_control(b, t, r, "prerouting");
	put_ip_rules(b, t, r, AF_INET);
	put_ip_rules(b, t, r, AF_INET6);
}

/* Control packets */

/* It is the destination of the packet. As a loopback address, it cannot be routed to another host. */
uint32_t ruleset_make_ticket(uint32_t serial)
{
	return htonl((uint32_t)IN_LOOPBACKNET << 24 | (serial & 0xffffff));
}

static uint16_t sum_header(const struct ip *header)
{
	uint16_t words[sizeof(*header) / 2];
	uint32_t sum = 0;

	memcpy(words, header, sizeof(words));
	for (size_t i = 0; i < sizeof(*header) / 2; i++)
		sum += words[i];
	while (sum >> 16)
		sum = (sum & 0xffff) + (sum >> 16);
	return (uint16_t)~sum;
}

int ruleset_send(int fd, const struct ruleset *r, uint16_t family, uint16_t command, uint32_t ticket)
{
	bool is_arp = family == NFPROTO_ARP;
	const struct sockaddr_ll to = {.sll_family = AF_PACKET,
		.sll_protocol = htons(is_arp ? ETH_P_ARP : ETH_P_IP),
		.sll_ifindex = LOOPBACK_INDEX,
		.sll_halen = ETH_ALEN};
	struct ether_arp arp = {.ea_hdr = {.ar_hrd = htons(ARPHRD_ETHER),
					.ar_pro = htons(ETH_P_IP),
					.ar_hln = ETH_ALEN,
					.ar_pln = 4,
					.ar_op = htons(command)}};
	struct ip ip = {.ip_v = 4,
		.ip_hl = sizeof(ip) / 4,
		.ip_len = htons(sizeof(ip)),
		.ip_id = htons(command),
		.ip_ttl = 1,
		.ip_p = CONTROL_PROTOCOL,
		.ip_src = {r->id},
		.ip_dst = {ticket}};
	const void *packet = is_arp ? (const void *)&arp : &ip;

	memcpy(arp.arp_spa, &r->id, 4);
	memcpy(arp.arp_tpa, &ticket, 4);
	ip.ip_sum = sum_header(&ip);
	if (sendto(fd, packet, is_arp ? sizeof(arp) : sizeof(ip), 0, (const struct sockaddr *)&to, sizeof(to)) < 0)
		return errno;
	return 0;
}
