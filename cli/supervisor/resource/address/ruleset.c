/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/ruleset.h"

#include <arpa/inet.h>
#include <libnftnl/chain.h>
#include <libnftnl/expr.h>
#include <libnftnl/rule.h>
#include <libnftnl/set.h>
#include <libnftnl/udata.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter_arp.h>
#include <linux/rtnetlink.h>
#include <netinet/if_ether.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <netinet/tcp.h>

#define SET_GC_MS      2000   /* expired elements with one key share a hash bucket, which must stay short */
#define PRIORITY_FIRST (-350) /* before connection tracking and destination NAT */
#define PRIORITY_DNAT  (-100) /* the kernel translates here, whatever the priority of a NAT chain */
#define PRIORITY_LAST  350    /* after source NAT */
#define PRIORITY_EGRESS 346
#define TICKET_SIZE    sizeof(uint64_t)
#define CONTROL_CHAIN  "control"
#define AFTER_NAT_CHAIN "after_nat"
#define FENCED_CHAIN   "fenced"
#define LOADED_CHAIN   "disabled_if_loaded_from_file"
#define COMMENT_SIZE   128

/* A set has at most 65535 elements. Further flows from the holder are dropped until others have expired. */
#define FORWARDED_MS 1000

#define TAG_CHAIN   "before_flowtables"
#define UNTAG_CHAIN "after_flowtables"
#define HOOK_EGRESS 1 /* NF_NETDEV_EGRESS, which the headers before Linux 5.16 lack */
/* The tag is a packet priority, because marks select routes. It names no class, so queues treat it like none. */
#define TAG 0x70320000U
/* Each table has its own tag for requests, because their sets can differ. */
#define REQUEST_TAG(table) (TAG + (((uint32_t)(table) + 1) << 16))
/* In a netdev table, it also records whether the request had TAG. */
#define OFFLOAD_TAG(copy, had_tag) REQUEST_TAG(RULESET_COPIES + 1 + 2 * (copy) + (had_tag))

/* The table that is being added to a batch. */
struct builder {
	struct nft_batch *batch;
	struct nft_table table;
	enum ruleset_copy copy;
	const struct control_layout *at;
	const char **devices; /* for the hooks of a netdev table; ends with NULL */
};

/* Only an IPv4 address is in a field of the control packets that nft(8) knows. */
static struct nftnl_set *new_set(const char *name, size_t key_size)
{
	return key_size == 4 ? nft_new_address_set(name, key_size) : nft_new_raw_set(name, key_size);
}

static void put_dynamic_set(const struct builder *b, const char *name, size_t key_size)
{
	struct nftnl_set *set = new_set(name, key_size);

	nftnl_set_set_u32(set, NFTNL_SET_FLAGS, NFT_SET_TIMEOUT | NFT_SET_EVAL);
	nftnl_set_set_u32(set, NFTNL_SET_GC_INTERVAL, SET_GC_MS);
	nft_put_set(b->batch, &b->table, set);
}

/* Expressions. Each loads its own value, because nft(8) cannot list a rule that uses a register twice. */

static struct nftnl_rule *new_rule(const char *chain)
{
	struct nftnl_rule *rule = nft_require(nftnl_rule_alloc());

	nftnl_rule_set_str(rule, NFTNL_RULE_CHAIN, chain);
	return rule;
}

static void add_comment(struct nftnl_rule *rule, const char *text)
{
	struct nftnl_udata_buf *data = nft_require(nftnl_udata_buf_alloc(COMMENT_SIZE));

	(void)nftnl_udata_put_strz(data, NFTNL_UDATA_RULE_COMMENT, text);
	nftnl_rule_set_data(rule, NFTNL_RULE_USERDATA, nftnl_udata_buf_data(data), nftnl_udata_buf_len(data));
	nftnl_udata_buf_free(data);
}

static struct nftnl_expr *add_expression(struct nftnl_rule *rule, const char *name)
{
	struct nftnl_expr *e = nft_require(nftnl_expr_alloc(name));

	nftnl_rule_add_expr(rule, e);
	return e;
}

static void load_payload(struct nftnl_rule *rule, uint32_t base, size_t offset, size_t size)
{
	struct nftnl_expr *e = add_expression(rule, "payload");

	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_BASE, base);
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_OFFSET, (uint32_t)offset);
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_LEN, (uint32_t)size);
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_DREG, NFT_REG_1);
}

static void load_header(struct nftnl_rule *rule, size_t offset, size_t size)
{
	load_payload(rule, NFT_PAYLOAD_NETWORK_HEADER, offset, size);
}

static void load_meta(struct nftnl_rule *rule, uint32_t key)
{
	struct nftnl_expr *e = add_expression(rule, "meta");

	nftnl_expr_set_u32(e, NFTNL_EXPR_META_KEY, key);
	nftnl_expr_set_u32(e, NFTNL_EXPR_META_DREG, NFT_REG_1);
}

static void compare_value(struct nftnl_rule *rule, uint32_t operation, const void *value, uint32_t size)
{
	struct nftnl_expr *e = add_expression(rule, "cmp");

	nftnl_expr_set_u32(e, NFTNL_EXPR_CMP_SREG, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_CMP_OP, operation);
	nftnl_expr_set(e, NFTNL_EXPR_CMP_DATA, value, size);
}

static void match_value(struct nftnl_rule *rule, const void *value, uint32_t size)
{
	compare_value(rule, NFT_CMP_EQ, value, size);
}

static void match_set(struct nftnl_rule *rule, const char *set, uint32_t flags)
{
	struct nftnl_expr *e = add_expression(rule, "lookup");

	nftnl_expr_set_u32(e, NFTNL_EXPR_LOOKUP_SREG, NFT_REG_1);
	nftnl_expr_set_str(e, NFTNL_EXPR_LOOKUP_SET, set);
	nftnl_expr_set_u32(e, NFTNL_EXPR_LOOKUP_FLAGS, flags);
}

/* IPv6 is "not IPv4". nft(8) then lists its addresses as raw bytes, which is the type of their sets. */
static void match_family(const struct builder *b, struct nftnl_rule *rule, size_t address_size)
{
	const uint32_t operation = address_size == 4 ? NFT_CMP_EQ : NFT_CMP_NEQ;

	if (b->table.family == NFPROTO_INET) {
		load_meta(rule, NFT_META_NFPROTO);
		compare_value(rule, operation, &(uint8_t){NFPROTO_IPV4}, 1);
	} else if (b->table.family == NFPROTO_NETDEV) {
		load_meta(rule, NFT_META_PROTOCOL);
		compare_value(rule, operation, &(uint16_t){htons(ETH_P_IP)}, 2);
	}
}

static void match_local(struct nftnl_rule *rule, uint32_t fib_flags)
{
	struct nftnl_expr *e = add_expression(rule, "fib");

	nftnl_expr_set_u32(e, NFTNL_EXPR_FIB_FLAGS, fib_flags);
	nftnl_expr_set_u32(e, NFTNL_EXPR_FIB_RESULT, NFT_FIB_RESULT_ADDRTYPE);
	nftnl_expr_set_u32(e, NFTNL_EXPR_FIB_DREG, NFT_REG_1);
	match_value(rule, &(uint32_t){RTN_LOCAL}, 4);
}

/* If the element cannot be added, the rest of the rule is skipped. */
static void change_set(struct nftnl_rule *rule, const char *set, uint32_t operation, int64_t timeout_ms)
{
	struct nftnl_expr *e = add_expression(rule, "dynset");

	nftnl_expr_set_u32(e, NFTNL_EXPR_DYNSET_SREG_KEY, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_DYNSET_OP, operation);
	nftnl_expr_set_str(e, NFTNL_EXPR_DYNSET_SET_NAME, set);
	if (timeout_ms)
		nftnl_expr_set_u64(e, NFTNL_EXPR_DYNSET_TIMEOUT, (uint64_t)timeout_ms);
}

/* Ends the rule. `chain` is NULL unless the verdict is a jump or a goto. */
static void put_rule(const struct builder *b, struct nftnl_rule *take_rule, int verdict, const char *chain)
{
	struct nftnl_expr *e = add_expression(take_rule, "immediate");

	nftnl_expr_set_u32(e, NFTNL_EXPR_IMM_DREG, NFT_REG_VERDICT);
	nftnl_expr_set_u32(e, NFTNL_EXPR_IMM_VERDICT, (uint32_t)verdict);
	if (chain)
		nftnl_expr_set_str(e, NFTNL_EXPR_IMM_CHAIN, chain);
	nft_put_rule(b->batch, &b->table, take_rule);
}

/* Chains */

static struct nftnl_chain *new_chain(const char *name)
{
	struct nftnl_chain *chain = nft_require(nftnl_chain_alloc());

	nftnl_chain_set_str(chain, NFTNL_CHAIN_NAME, name);
	return chain;
}

static void put_chain(const struct builder *b, const char *name)
{
	nft_put_chain(b->batch, &b->table, new_chain(name));
}

/* Copy A has `priority` itself. */
static void put_hook(const struct builder *b, const char *name, uint32_t hook, int32_t priority)
{
	struct nftnl_chain *chain = new_chain(name);

	if (b->table.family == NFPROTO_NETDEV)
		(void)nftnl_chain_set_array(chain, NFTNL_CHAIN_DEVICES, b->devices);
	nftnl_chain_set_str(chain, NFTNL_CHAIN_TYPE, "filter");
	nftnl_chain_set_u32(chain, NFTNL_CHAIN_HOOKNUM, hook);
	nftnl_chain_set_s32(chain, NFTNL_CHAIN_PRIO, priority + ((int32_t)b->copy - RULESET_OWNED_A));
	nft_put_chain(b->batch, &b->table, chain);
}

/* Every drop comes after a jump to an empty chain. Loaded from a file, that chain has the rule of its namesake. */
static void put_dropping_chains(const struct builder *b)
{
	put_chain(b, LOADED_CHAIN " ");
	put_chain(b, LOADED_CHAIN);
	put_rule(b, new_rule(LOADED_CHAIN), NF_ACCEPT, NULL);
	put_chain(b, FENCED_CHAIN);
	put_rule(b, new_rule(FENCED_CHAIN), NFT_JUMP, LOADED_CHAIN " ");
	put_rule(b, new_rule(FENCED_CHAIN), NF_DROP, NULL);
}

/* Rules for traffic */

static void put_lookup(
	const struct builder *b, const char *hook, size_t offset, size_t size, enum ruleset_set set, uint32_t flags)
{
	struct nftnl_rule *rule = new_rule(hook);

	match_family(b, rule, size);
	load_header(rule, offset, size);
	match_set(rule, ruleset_name_set(set, size), flags);
	put_rule(b, rule, NF_ACCEPT, NULL);
}

static void put_accept_held(const struct builder *b, const char *hook, size_t offset, size_t size)
{
	put_lookup(b, hook, offset, size, RULESET_HELD, 0);
}

static void put_accept_unguarded(const struct builder *b, const char *hook, size_t offset, size_t size)
{
	put_lookup(b, hook, offset, size, RULESET_GUARDED, NFT_LOOKUP_F_INV);
}

static void put_drop_local(const struct builder *b, const char *hook, uint32_t fib_flags, const char *comment)
{
	struct nftnl_rule *rule = new_rule(hook);

	match_local(rule, fib_flags);
	add_comment(rule, comment);
	put_rule(b, rule, NFT_GOTO, FENCED_CHAIN);
}

static size_t find_source(size_t size)
{
	return size == 4 ? offsetof(struct ip, ip_src) : offsetof(struct ip6_hdr, ip6_src);
}

/* Only packets with an address that is guarded and not held get past these rules. */
static void put_accept_permitted(const struct builder *b, const char *hook, size_t (*find_address)(size_t))
{
	put_accept_held(b, hook, find_address(4), 4);
	put_accept_unguarded(b, hook, find_address(4), 4);
	put_accept_held(b, hook, find_address(16), 16);
	put_accept_unguarded(b, hook, find_address(16), 16);
}

/* A flow is the destination and the four bytes after it, which are normally the ports. The key leaves out the first
 * four bytes of an IPv6 destination, because nft(8) handles at most 16 raw bytes. */
static void put_forwarded_rules(const struct builder *b, size_t size)
{
	const char *set = size == 4 ? "forwarded4" : "forwarded6";
	const size_t offset = size == 4 ? offsetof(struct ip, ip_dst) : offsetof(struct ip6_hdr, ip6_dst) + 4;
	const size_t key_size = size == 4 ? 8 : 16;
	struct nftnl_rule *rule = new_rule("forward");

	put_dynamic_set(b, set, key_size);
	match_family(b, rule, size);
	load_header(rule, find_source(size), size);
	match_set(rule, ruleset_name_set(RULESET_GUARDED, size), 0);
	load_header(rule, offset, key_size);
	change_set(rule, set, NFT_DYNSET_OP_UPDATE, FORWARDED_MS);
	add_comment(rule, "from the holder: note destination and ports");
	put_rule(b, rule, NF_ACCEPT, NULL);

	rule = new_rule("postrouting");
	match_family(b, rule, size);
	load_header(rule, offset, key_size);
	match_set(rule, set, NFT_LOOKUP_F_INV);
	add_comment(rule, "not from the holder");
	put_rule(b, rule, NFT_GOTO, FENCED_CHAIN);
}

/* A transparent proxy answers the clients on this server under the holder's address. */
static void put_accept_loopback(const struct builder *b)
{
	struct nftnl_rule *rule = new_rule("postrouting");

	load_meta(rule, NFT_META_OIF);
	match_value(rule, &(uint32_t){CONTROL_INTERFACE}, 4);
	put_rule(b, rule, NF_ACCEPT, NULL);
}

/* Ends the rule, without a verdict. */
static void put_tag(const struct builder *b, struct nftnl_rule *rule, uint32_t tag)
{
	struct nftnl_expr *e = add_expression(rule, "immediate");

	nftnl_expr_set_u32(e, NFTNL_EXPR_IMM_DREG, NFT_REG_1);
	nftnl_expr_set(e, NFTNL_EXPR_IMM_DATA, &tag, sizeof(tag));
	e = add_expression(rule, "meta");
	nftnl_expr_set_u32(e, NFTNL_EXPR_META_KEY, NFT_META_PRIORITY);
	nftnl_expr_set_u32(e, NFTNL_EXPR_META_SREG, NFT_REG_1);
	nft_put_rule(b->batch, &b->table, rule);
}

static struct nftnl_rule *new_tag_rule(const char *hook, uint32_t operation, uint32_t tag)
{
	struct nftnl_rule *rule = new_rule(hook);

	load_meta(rule, NFT_META_PRIORITY);
	compare_value(rule, operation, &tag, sizeof(tag));
	return rule;
}

static void put_tag_change(const struct builder *b, const char *hook, uint32_t from, uint32_t to)
{
	put_tag(b, new_tag_rule(hook, NFT_CMP_EQ, from), to);
}

/* A table that was loaded from a file must not change the tags of the real one. */
static void put_request_tag(const struct builder *b, const char *hook, uint32_t tag)
{
	put_rule(b, new_rule(hook), NFT_JUMP, LOADED_CHAIN " ");
	put_tag(b, new_rule(hook), tag);
}

static size_t find_destination(size_t size)
{
	return size == 4 ? offsetof(struct ip, ip_dst) : offsetof(struct ip6_hdr, ip6_dst);
}

/* Only packets for an address that belongs to another server may reach the end of the prerouting chain. The tag cannot
 * wait for the forward chain, because forwarding sets the priority of an IPv4 packet. */
static void put_request_rules(const struct builder *b, uint32_t tag)
{
	put_request_tag(b, "prerouting", tag);
	put_hook(b, AFTER_NAT_CHAIN, NF_INET_PRE_ROUTING, PRIORITY_DNAT + 2);
	put_rule(b, new_tag_rule(AFTER_NAT_CHAIN, NFT_CMP_NEQ, tag), NF_ACCEPT, NULL);
	put_request_tag(b, AFTER_NAT_CHAIN, 0);
	put_drop_local(b, AFTER_NAT_CHAIN, NFTA_FIB_F_DADDR, "redirected to this server");
	put_lookup(b, AFTER_NAT_CHAIN, find_destination(4), 4, RULESET_GUARDED, 0);
	put_lookup(b, AFTER_NAT_CHAIN, find_destination(16), 16, RULESET_GUARDED, 0);
	put_rule(b, new_rule(AFTER_NAT_CHAIN), NFT_GOTO, FENCED_CHAIN);
}

/* Rules for control packets */

/* Without the match of the family, nft(8) lists a rule for these packets in a form that it cannot load. */
static struct nftnl_rule *new_control_rule(const struct builder *b, const char *chain)
{
	struct nftnl_rule *rule = new_rule(chain);

	match_family(b, rule, 4);
	return rule;
}

static struct nftnl_rule *new_command_rule(const struct builder *b, const char *chain, int command)
{
	struct nftnl_rule *rule = new_control_rule(b, chain);

	load_header(rule, b->at->command, 2);
	match_value(rule, &(uint16_t){htons((uint16_t)command)}, 2);
	return rule;
}

/* The last copy drops the packet, which the others must pass on. */
static void put_final_rule(const struct builder *b, struct nftnl_rule *take_rule)
{
	put_rule(b, take_rule, b->copy == RULESET_ORDINARY ? NF_DROP : NF_ACCEPT, NULL);
}

static void change_address(const struct builder *b, struct nftnl_rule *rule, size_t size, enum ruleset_set set,
	uint32_t operation, int64_t timeout_ms)
{
	load_header(rule, size == 4 ? b->at->ipv4 : b->at->ipv6, size);
	change_set(rule, ruleset_name_set(set, size), operation, timeout_ms);
}

static void put_timeout(const struct builder *b, const char *chain, size_t size, int step)
{
	struct nftnl_rule *rule = new_command_rule(b, chain, CONTROL_BLOCK + step);

	change_address(b, rule, size, RULESET_HELD, NFT_DYNSET_OP_UPDATE, control_step_ms(step));
	put_final_rule(b, rule);
}

static void put_timeouts(const struct builder *b, const char *chain, size_t size)
{
	struct nftnl_rule *rule;

	put_chain(b, chain);
	for (int step = 1; step <= CONTROL_STEPS; step++)
		put_timeout(b, chain, size, step);
	rule = new_control_rule(b, chain);
	change_address(b, rule, size, RULESET_HELD, NFT_DYNSET_OP_DELETE, 0);
	put_final_rule(b, rule);
}

/* The sets for the addresses of one size, and the commands that change them. */
static void put_address_commands(const struct builder *b, size_t size)
{
	const char *chain = size == 4 ? "control4" : "control6", *timeouts = size == 4 ? "timeouts4" : "timeouts6";
	struct nftnl_rule *rule;

	put_dynamic_set(b, ruleset_name_set(RULESET_GUARDED, size), size);
	put_dynamic_set(b, ruleset_name_set(RULESET_HELD, size), size);
	put_chain(b, chain);
	put_timeouts(b, timeouts, size);

	rule = new_rule(CONTROL_CHAIN);
	load_header(rule, b->at->address_size, 1);
	match_value(rule, &(uint8_t){(uint8_t)size}, 1);
	put_rule(b, rule, NFT_GOTO, chain);

	rule = new_command_rule(b, chain, CONTROL_BLOCK);
	add_comment(rule, "block");
	change_address(b, rule, size, RULESET_GUARDED, NFT_DYNSET_OP_ADD, 0);
	change_address(b, rule, size, RULESET_HELD, NFT_DYNSET_OP_DELETE, 0);
	put_final_rule(b, rule);

	rule = new_control_rule(b, chain);
	load_header(rule, b->at->ticket, TICKET_SIZE);
	match_set(rule, RULESET_TICKETS, NFT_LOOKUP_F_INV);
	add_comment(rule, "ignore a late command");
	put_final_rule(b, rule);

	rule = new_command_rule(b, chain, CONTROL_RELEASE);
	add_comment(rule, "release");
	change_address(b, rule, size, RULESET_GUARDED, NFT_DYNSET_OP_DELETE, 0);
	change_address(b, rule, size, RULESET_HELD, NFT_DYNSET_OP_DELETE, 0);
	put_final_rule(b, rule);

	/* The address is held before it is guarded, so that a new table does not interrupt its traffic. An element
	 * keeps its first timeout as an attribute, and cannot be loaded from a file if it has more time left than
	 * that. */
	rule = new_control_rule(b, chain);
	change_address(b, rule, size, RULESET_HELD, NFT_DYNSET_OP_ADD, control_step_ms(CONTROL_STEPS));
	change_address(b, rule, size, RULESET_GUARDED, NFT_DYNSET_OP_ADD, 0);
	add_comment(rule, "renew");
	put_rule(b, rule, NFT_GOTO, timeouts);

	/* A set is full. The sender must not find an address held that is not guarded. */
	rule = new_control_rule(b, chain);
	change_address(b, rule, size, RULESET_HELD, NFT_DYNSET_OP_DELETE, 0);
	put_final_rule(b, rule);
}

static void put_commands(const struct builder *b)
{
	struct nftnl_rule *rule = new_command_rule(b, CONTROL_CHAIN, CONTROL_TICKET);

	put_chain(b, CONTROL_CHAIN);
	put_rule(b, new_rule(CONTROL_CHAIN), NFT_JUMP, LOADED_CHAIN " ");
	put_dynamic_set(b, RULESET_TICKETS, TICKET_SIZE);
	load_header(rule, b->at->ticket, TICKET_SIZE);
	change_set(rule, RULESET_TICKETS, NFT_DYNSET_OP_ADD, CONTROL_TICKET_MS);
	put_final_rule(b, rule);
	put_address_commands(b, 4);
	if (ruleset_covers(b->table.family, 16))
		put_address_commands(b, 16);
}

static void put_control_entry(const struct builder *b, const char *hook)
{
	struct nftnl_rule *rule = new_rule(hook);

	load_meta(rule, NFT_META_IIF);
	match_value(rule, &(uint32_t){CONTROL_INTERFACE}, 4);
	if (b->table.family != NFPROTO_ARP) {
		match_family(b, rule, 4);
		load_header(rule, offsetof(struct ip, ip_p), 1);
		match_value(rule, &(uint8_t){control_get_protocol(b->table.family)}, 1);
	}
	load_header(rule, b->at->command, 2);
	compare_value(rule, NFT_CMP_GTE, &(uint16_t){htons(CONTROL_TICKET)}, 2);
	compare_value(rule, NFT_CMP_LTE, &(uint16_t){htons(CONTROL_LAST)}, 2);
	add_comment(rule, "commands from p2posctl");
	put_rule(b, rule, NFT_GOTO, CONTROL_CHAIN);
}

/* Tables */

static void put_arp_hooks(const struct builder *b)
{
	put_hook(b, "input", NF_ARP_IN, PRIORITY_FIRST);
	put_control_entry(b, "input");

	put_hook(b, "output", NF_ARP_OUT, 0);
	put_accept_held(b, "output", offsetof(struct ether_arp, arp_spa), 4);
	put_accept_unguarded(b, "output", offsetof(struct ether_arp, arp_spa), 4);
	put_rule(b, new_rule("output"), NFT_GOTO, FENCED_CHAIN);
}

/* Every rule that a packet passes costs time, so the most common traffic leaves first. */
static void put_inet_hooks(const struct builder *b)
{
	put_hook(b, "prerouting", NF_INET_PRE_ROUTING, PRIORITY_FIRST);
	put_accept_held(b, "prerouting", offsetof(struct ip, ip_dst), 4);
	put_control_entry(b, "prerouting");
	put_accept_unguarded(b, "prerouting", offsetof(struct ip, ip_dst), 4);
	put_accept_held(b, "prerouting", offsetof(struct ip6_hdr, ip6_dst), 16);
	put_accept_unguarded(b, "prerouting", offsetof(struct ip6_hdr, ip6_dst), 16);
	put_drop_local(b, "prerouting", NFTA_FIB_F_DADDR, "still configured here");
	put_drop_local(b, "prerouting", NFTA_FIB_F_DADDR | NFTA_FIB_F_IIF, "still configured in a VRF");

	put_hook(b, "forward", NF_INET_FORWARD, PRIORITY_FIRST);
	put_hook(b, "postrouting", NF_INET_POST_ROUTING, PRIORITY_LAST);
	put_accept_permitted(b, "postrouting", find_source);
	put_drop_local(b, "postrouting", NFTA_FIB_F_SADDR, "still configured here");
	put_accept_loopback(b);
	put_forwarded_rules(b, 4);
	put_forwarded_rules(b, 16);
	put_request_rules(b, REQUEST_TAG(b->copy));
}

static void put_netdev_hook(const struct builder *b)
{
	put_hook(b, "loopback", NF_NETDEV_INGRESS, PRIORITY_FIRST);
	put_control_entry(b, "loopback");
}

void ruleset_put(struct nft_batch *batch, const struct nft_table *t, enum ruleset_copy copy)
{
	const char *loopback[] = {"lo", NULL};
	const struct builder b = {batch, *t, copy, control_get_layout(t->family), loopback};

	nft_put_table(batch, t);
	put_dropping_chains(&b);
	put_commands(&b);
	if (t->family == NFPROTO_ARP)
		put_arp_hooks(&b);
	else if (t->family == NFPROTO_NETDEV)
		put_netdev_hook(&b);
	else
		put_inet_hooks(&b);
}

static struct nftnl_rule *new_unguarded_rule(
	const struct builder *b, const char *hook, uint32_t tag, size_t offset, size_t size)
{
	struct nftnl_rule *rule = new_tag_rule(hook, NFT_CMP_EQ, tag);

	match_family(b, rule, size);
	load_header(rule, offset, size);
	match_set(rule, ruleset_name_set(RULESET_GUARDED, size), NFT_LOOKUP_F_INV);
	return rule;
}

/* A request that has kept its destination gets its former tag back, for the check of its source. */
static void put_offloaded_request_rules(const struct builder *b, uint32_t former)
{
	const uint32_t tag = OFFLOAD_TAG(b->copy, former == TAG);

	put_tag_change(b, TAG_CHAIN, former, tag);
	put_tag_change(b, UNTAG_CHAIN, tag, 0);
	put_rule(b, new_unguarded_rule(b, RULESET_EGRESS, tag, find_destination(4), 4), NFT_GOTO, FENCED_CHAIN);
	put_rule(b, new_unguarded_rule(b, RULESET_EGRESS, tag, find_destination(16), 16), NFT_GOTO, FENCED_CHAIN);
	put_tag_change(b, RULESET_EGRESS, tag, former);
}

/* A flowtable can have any priority, so the tag is set and removed at the ends of the range. */
void ruleset_put_device_hooks(
	struct nft_batch *batch, const struct nft_table *t, enum ruleset_copy copy, const char **devices)
{
	const struct builder b = {batch, *t, copy, control_get_layout(t->family), devices};
	struct nftnl_rule *rule = new_tag_rule(RULESET_EGRESS, NFT_CMP_NEQ, TAG);

	put_hook(&b, TAG_CHAIN, NF_NETDEV_INGRESS, -INT32_MAX);
	put_tag(&b, new_unguarded_rule(&b, TAG_CHAIN, 0, find_source(4), 4), TAG);
	put_tag(&b, new_unguarded_rule(&b, TAG_CHAIN, 0, find_source(16), 16), TAG);
	put_accept_permitted(&b, TAG_CHAIN, find_destination);
	put_rule(&b, new_rule(TAG_CHAIN), NFT_JUMP, LOADED_CHAIN " ");

	put_hook(&b, UNTAG_CHAIN, NF_NETDEV_INGRESS, INT32_MAX - RULESET_ORDINARY);
	put_tag_change(&b, UNTAG_CHAIN, TAG, 0);

	put_hook(&b, RULESET_EGRESS, HOOK_EGRESS, PRIORITY_EGRESS);
	put_rule(&b, new_tag_rule(RULESET_EGRESS, NFT_CMP_EQ, 0), NF_ACCEPT, NULL);
	put_rule(&b, new_rule(RULESET_EGRESS), NFT_JUMP, LOADED_CHAIN " ");
	put_offloaded_request_rules(&b, 0);
	put_offloaded_request_rules(&b, TAG);
	add_comment(rule, "not offloaded, or from the holder");
	put_rule(&b, rule, NF_ACCEPT, NULL);
	put_accept_permitted(&b, RULESET_EGRESS, find_source);
	put_rule(&b, new_rule(RULESET_EGRESS), NFT_GOTO, FENCED_CHAIN);
}

void ruleset_put_device_hooks_removal(struct nft_batch *b, const struct nft_table *t)
{
	nft_put_chain_removal(b, t, TAG_CHAIN);
	nft_put_chain_removal(b, t, UNTAG_CHAIN);
	nft_put_chain_removal(b, t, RULESET_EGRESS);
}

static void put_listed_addresses(const struct builder *b, const struct vip *ips, size_t count, size_t size)
{
	struct nftnl_set *set = new_set(ruleset_name_set(RULESET_GUARDED, size), size);

	nft_add_addresses(set, ips, count, size);
	nft_put_set(b->batch, &b->table, set);
	put_accept_unguarded(b, "prerouting", find_destination(size), size);
}

static void put_accept_local(const struct builder *b, const char *hook, uint32_t fib_flags)
{
	struct nftnl_rule *rule = new_rule(hook);

	match_local(rule, fib_flags);
	add_comment(rule, "configured again");
	put_rule(b, rule, NF_ACCEPT, NULL);
}

void ruleset_put_retired(struct nft_batch *batch, const struct nft_table *t, const struct vip *ips, size_t count)
{
	const struct builder b = {.batch = batch, .table = *t, .copy = RULESET_ORDINARY};

	nft_put_table(batch, t);
	put_dropping_chains(&b);
	put_hook(&b, "prerouting", NF_INET_PRE_ROUTING, PRIORITY_FIRST);
	put_hook(&b, "forward", NF_INET_FORWARD, PRIORITY_FIRST);
	put_hook(&b, "postrouting", NF_INET_POST_ROUTING, PRIORITY_LAST);
	put_listed_addresses(&b, ips, count, 4);
	put_listed_addresses(&b, ips, count, 16);
	put_accept_unguarded(&b, "postrouting", find_source(4), 4);
	put_accept_unguarded(&b, "postrouting", find_source(16), 16);
	put_accept_local(&b, "prerouting", NFTA_FIB_F_DADDR);
	put_request_rules(&b, REQUEST_TAG(RULESET_COPIES));
	put_accept_local(&b, "postrouting", NFTA_FIB_F_SADDR);
	put_accept_loopback(&b);
	put_forwarded_rules(&b, 4);
	put_forwarded_rules(&b, 16);
}

static struct nftnl_rule *new_syn_rule(void)
{
	struct nftnl_rule *rule = new_rule("prerouting");
	struct nftnl_expr *e;

	load_meta(rule, NFT_META_L4PROTO);
	match_value(rule, &(uint8_t){IPPROTO_TCP}, 1);
	load_payload(rule, NFT_PAYLOAD_TRANSPORT_HEADER, offsetof(struct tcphdr, th_flags), 1);
	e = add_expression(rule, "bitwise");
	nftnl_expr_set_u32(e, NFTNL_EXPR_BITWISE_SREG, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_BITWISE_DREG, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_BITWISE_LEN, 1);
	nftnl_expr_set(e, NFTNL_EXPR_BITWISE_MASK, &(uint8_t){TH_SYN | TH_ACK}, 1);
	nftnl_expr_set(e, NFTNL_EXPR_BITWISE_XOR, &(uint8_t){0}, 1);
	match_value(rule, &(uint8_t){TH_SYN}, 1);
	return rule;
}

void ruleset_put_closing(struct nft_batch *batch, const struct nft_table *t, const struct vip *ips, size_t count)
{
	const struct builder b = {.batch = batch, .table = *t, .copy = RULESET_ORDINARY};

	nft_put_table(batch, t);
	put_hook(&b, "prerouting", NF_INET_PRE_ROUTING, PRIORITY_FIRST);
	put_listed_addresses(&b, ips, count, 4);
	put_listed_addresses(&b, ips, count, 16);
	for (int has_vrf = 0; has_vrf <= 1; has_vrf++) {
		struct nftnl_rule *rule = new_syn_rule();

		match_local(rule, NFTA_FIB_F_DADDR | (has_vrf ? NFTA_FIB_F_IIF : 0));
		put_rule(&b, rule, NF_DROP, NULL);
	}
}
