/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/nft.h"

#include <arpa/inet.h>
#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <libmnl/libmnl.h>
#include <libnftnl/chain.h>
#include <libnftnl/gen.h>
#include <libnftnl/rule.h>
#include <libnftnl/set.h>
#include <libnftnl/table.h>
#include <libnftnl/udata.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/supervisor/resource/address/link.h"
#include "proto/base/mem.h"

#define BATCH_SIZE     196608 /* more than the largest transaction, and below the default send buffer */
#define MESSAGE_SIZE   16384  /* the largest message has the elements of a set */
#define QUERY_SIZE     1024
#define USER_DATA_SIZE 128
#define REPLY_SIZE     32768 /* the largest message of a dump */
#define DUMP_TRIES     100   /* a dump that concurrent transactions interrupt this often fails with EINTR */
#define UNKNOWN_COUNT  SIZE_MAX

/* How nft(8) describes the keys of a set. The kernel only stores these numbers. */
enum { TYPE_INTEGER = 4, TYPE_IPV4 = 7, TYPE_IPV6 = 8 };
enum { PAYLOAD_PROTOCOL, PAYLOAD_FIELD, PAYLOAD_BASE, PAYLOAD_OFFSET, PAYLOAD_BITS };
#define BYTE_ORDER_BIG      2
#define EXPRESSION_PAYLOAD  7
#define BASE_NETWORK_HEADER 2

struct nft_batch {
	uint32_t generation;
	size_t size;
	_Alignas(struct nlmsghdr) char bytes[BATCH_SIZE];
};

struct query {
	_Alignas(struct nlmsghdr) char bytes[QUERY_SIZE];
};

struct mnl_socket *nft_open(void)
{
	struct mnl_socket *s = mnl_socket_open2(NETLINK_NETFILTER, SOCK_CLOEXEC | SOCK_NONBLOCK);

	/* Errors that quote their requests could overflow the receive buffer. */
	if (s)
		(void)mnl_socket_setsockopt(s, NETLINK_CAP_ACK, &(int){1}, sizeof(int));
	return s;
}

void *nft_require(void *object)
{
	if (!object)
		mem_is_out();
	return object;
}

static struct nftnl_set *new_set(const char *name, uint32_t type, size_t size)
{
	struct nftnl_set *set = nft_require(nftnl_set_alloc());

	nftnl_set_set_str(set, NFTNL_SET_NAME, name);
	nftnl_set_set_u32(set, NFTNL_SET_KEY_TYPE, type);
	nftnl_set_set_u32(set, NFTNL_SET_KEY_LEN, (uint32_t)size);
	return set;
}

struct nftnl_set *nft_new_address_set(const char *name, size_t size)
{
	return new_set(name, size == 4 ? TYPE_IPV4 : TYPE_IPV6, size);
}

/* This is `typeof @nh,0,BITS`. */
struct nftnl_set *nft_new_raw_set(const char *name, size_t size)
{
	struct nftnl_set *set = new_set(name, TYPE_INTEGER, size);
	struct nftnl_udata_buf *data = nft_require(nftnl_udata_buf_alloc(USER_DATA_SIZE));
	struct nftnl_udata *key, *payload;

	(void)nftnl_udata_put_u32(data, NFTNL_UDATA_SET_KEYBYTEORDER, BYTE_ORDER_BIG);
	key = nftnl_udata_nest_start(data, NFTNL_UDATA_SET_KEY_TYPEOF);
	(void)nftnl_udata_put_u32(data, NFTNL_UDATA_SET_TYPEOF_EXPR, EXPRESSION_PAYLOAD);
	payload = nftnl_udata_nest_start(data, NFTNL_UDATA_SET_TYPEOF_DATA);
	(void)nftnl_udata_put_u32(data, PAYLOAD_PROTOCOL, 0);
	(void)nftnl_udata_put_u32(data, PAYLOAD_FIELD, 0);
	(void)nftnl_udata_put_u32(data, PAYLOAD_BASE, BASE_NETWORK_HEADER);
	(void)nftnl_udata_put_u32(data, PAYLOAD_OFFSET, 0);
	(void)nftnl_udata_put_u32(data, PAYLOAD_BITS, 8 * (uint32_t)size);
	nftnl_udata_nest_end(data, payload);
	nftnl_udata_nest_end(data, key);
	nftnl_set_set_data(set, NFTNL_SET_USERDATA, nftnl_udata_buf_data(data), nftnl_udata_buf_len(data));
	nftnl_udata_buf_free(data);
	return set;
}

void nft_add_element(struct nftnl_set *set, const void *key, size_t size)
{
	struct nftnl_set_elem *element = nft_require(nftnl_set_elem_alloc());

	nftnl_set_elem_set(element, NFTNL_SET_ELEM_KEY, key, (uint32_t)size);
	nftnl_set_elem_add(set, element);
}

void nft_add_addresses(struct nftnl_set *set, const struct vip *ips, size_t count, size_t size)
{
	/* Without a size the kernel would resize the set in the background, and a dump could then miss an element. */
	nftnl_set_set_u32(set, NFTNL_SET_DESC_SIZE, (uint32_t)count);
	for (size_t i = 0; i < count; i++)
		if (ips[i].size == size)
			nft_add_element(set, ips[i].bytes, size);
}

/* The kernel replies within the system calls. This reads until the socket is empty, or until `reply_count` replies have
 * come without an error; that may be UNKNOWN_COUNT. Returns the first error. */
static int exchange(struct mnl_socket *s, const void *request, size_t request_size, size_t reply_count,
	mnl_cb_t on_reply, void *arg)
{
	_Alignas(struct nlmsghdr) char reply[REPLY_SIZE];
	ssize_t size;
	int error = 0;

	if (mnl_socket_sendto(s, request, request_size) < 0)
		return errno;
	/* systemd clears O_NONBLOCK of a shared socket when it passes that to another supervisor. */
	while ((size = recv(mnl_socket_get_fd(s), reply, sizeof(reply), MSG_DONTWAIT | MSG_TRUNC)) > 0) {
		if ((size_t)size > sizeof(reply))
			return ENOSPC;
		if (!error && mnl_cb_run(reply, (size_t)size, 0, 0, on_reply, arg) == MNL_CB_ERROR)
			error = errno;
		if (!error && --reply_count == 0)
			return 0;
	}
	return error || size == 0 || errno == EAGAIN ? error : errno;
}

int nft_request(struct mnl_socket *s, const struct nlmsghdr *h, mnl_cb_t on_reply, void *arg)
{
	return exchange(s, h, h->nlmsg_len, UNKNOWN_COUNT, on_reply, arg);
}

const struct nlattr *nft_find_attribute(const struct nlmsghdr *h, uint16_t type)
{
	const struct nlattr *a;

	mnl_attr_for_each(a, h, sizeof(struct nfgenmsg))
		if (mnl_attr_get_type(a) == type)
			return a;
	return NULL;
}

const struct nlattr *nft_find_nested(const struct nlattr *nest, uint16_t type)
{
	const struct nlattr *a;

	if (!nest)
		return NULL;
	mnl_attr_for_each_nested(a, nest)
		if (mnl_attr_get_type(a) == type)
			return a;
	return NULL;
}

/* Transactions */

static struct nlmsghdr *begin_message(struct nft_batch *b, const struct nft_table *t, uint16_t type, uint16_t flags)
{
	assert(b->size + MESSAGE_SIZE <= sizeof(b->bytes));
	return nftnl_nlmsg_build_hdr(b->bytes + b->size, type, t->family, flags, 0);
}

static void end_message(struct nft_batch *b)
{
	b->size += NLMSG_ALIGN(((const struct nlmsghdr *)(b->bytes + b->size))->nlmsg_len);
}

struct nft_batch *nft_batch_new_at(uint32_t generation)
{
	struct nft_batch *b = xcalloc(1, sizeof(*b)); /* libmnl leaves padding as it is */

	b->generation = generation;
	nftnl_batch_begin(b->bytes, 0);
	mnl_attr_put_u32((struct nlmsghdr *)b->bytes, NFNL_BATCH_GENID, htonl(generation));
	end_message(b);
	return b;
}

struct nft_batch *nft_batch_new(void)
{
	return nft_batch_new_at(0); /* no ruleset has this generation, and the kernel does not check it */
}

static void put_table_message(struct nft_batch *b, const struct nft_table *t, uint16_t type, uint16_t flags)
{
	struct nftnl_table *table = nft_require(nftnl_table_alloc());

	nftnl_table_set_str(table, NFTNL_TABLE_NAME, t->name);
	if (t->is_owned)
		nftnl_table_set_u32(table, NFTNL_TABLE_FLAGS, NFT_TABLE_F_OWNER);
	nftnl_table_nlmsg_build_payload(begin_message(b, t, type, flags), table);
	nftnl_table_free(table);
	end_message(b);
}

void nft_put_table(struct nft_batch *b, const struct nft_table *t)
{
	put_table_message(b, t, NFT_MSG_NEWTABLE, NLM_F_CREATE | NLM_F_EXCL);
}

void nft_put_table_removal(struct nft_batch *b, const struct nft_table *t)
{
	if (!t->is_owned) /* deleting a missing table is an error */
		put_table_message(b, t, NFT_MSG_NEWTABLE, NLM_F_CREATE);
	put_table_message(b, t, NFT_MSG_DELTABLE, 0);
}

void nft_put_chain(struct nft_batch *b, const struct nft_table *t, struct nftnl_chain *take_chain)
{
	nftnl_chain_set_str(take_chain, NFTNL_CHAIN_TABLE, t->name);
	nftnl_chain_nlmsg_build_payload(begin_message(b, t, NFT_MSG_NEWCHAIN, NLM_F_CREATE), take_chain);
	nftnl_chain_free(take_chain);
	end_message(b);
}

void nft_put_chain_removal(struct nft_batch *b, const struct nft_table *t, const char *chain)
{
	struct nlmsghdr *h = begin_message(b, t, NFT_MSG_DELCHAIN, 0);

	mnl_attr_put_strz(h, NFTA_CHAIN_TABLE, t->name);
	mnl_attr_put_strz(h, NFTA_CHAIN_NAME, chain);
	end_message(b);
}

void nft_put_rule(struct nft_batch *b, const struct nft_table *t, struct nftnl_rule *take_rule)
{
	nftnl_rule_set_str(take_rule, NFTNL_RULE_TABLE, t->name);
	nftnl_rule_nlmsg_build_payload(begin_message(b, t, NFT_MSG_NEWRULE, NLM_F_CREATE | NLM_F_APPEND), take_rule);
	nftnl_rule_free(take_rule);
	end_message(b);
}

static int count_element(struct nftnl_set_elem *element, void *count)
{
	(void)element;
	++*(size_t *)count;
	return 0;
}

void nft_put_set(struct nft_batch *b, const struct nft_table *t, struct nftnl_set *take_set)
{
	size_t count = 0;

	nftnl_set_set_str(take_set, NFTNL_SET_TABLE, t->name);
	nftnl_set_set_u32(take_set, NFTNL_SET_ID, (uint32_t)b->size); /* required, and unique within the batch */
	nftnl_set_nlmsg_build_payload(begin_message(b, t, NFT_MSG_NEWSET, NLM_F_CREATE), take_set);
	end_message(b);
	(void)nftnl_set_elem_foreach(take_set, count_element, &count);
	if (count > 0) {
		nftnl_set_elems_nlmsg_build_payload(begin_message(b, t, NFT_MSG_NEWSETELEM, NLM_F_CREATE), take_set);
		end_message(b);
	}
	nftnl_set_free(take_set);
}

/* The kernel rolls back a batch that has no end. */
int nft_try_batch(struct mnl_socket *s, struct nft_batch *b)
{
	return exchange(s, b->bytes, b->size, UNKNOWN_COUNT, NULL, NULL);
}

int nft_commit_batch(struct mnl_socket *s, struct nft_batch *b)
{
	nftnl_batch_end(b->bytes + b->size, 0);
	end_message(b);
	return exchange(s, b->bytes, b->size, UNKNOWN_COUNT, NULL, NULL);
}

int nft_commit_shared(struct mnl_socket *shared, struct mnl_socket *queries, struct nft_batch *b)
{
	const int refusal = nft_commit_batch(shared, b);
	uint32_t generation = 0;
	int error = nft_read_generation(queries, &generation);

	if (error)
		return error;
	if (generation != b->generation)
		return ERESTART;
	return refusal ? refusal : EIO;
}

/* Queries */

static int parse_generation(const struct nlmsghdr *h, void *generation)
{
	return nftnl_gen_nlmsg_parse(h, generation) < 0 ? MNL_CB_ERROR : MNL_CB_OK;
}

int nft_read_generation(struct mnl_socket *s, uint32_t *ret)
{
	struct nftnl_gen *generation = nft_require(nftnl_gen_alloc());
	struct query q = {0};
	struct nlmsghdr *h = nftnl_nlmsg_build_hdr(q.bytes, NFT_MSG_GETGEN, NFPROTO_UNSPEC, 0, 0);
	int error = exchange(s, h, h->nlmsg_len, 1, parse_generation, generation);

	if (!error)
		*ret = nftnl_gen_get_u32(generation, NFTNL_GEN_ID);
	nftnl_gen_free(generation);
	return error;
}

static int parse_owner(const struct nlmsghdr *h, void *port)
{
	const struct nlattr *owner = nft_find_attribute(h, NFTA_TABLE_OWNER);

	*(uint32_t *)port = owner ? ntohl(mnl_attr_get_u32(owner)) : 0;
	return MNL_CB_OK;
}

int nft_read_owner(struct mnl_socket *s, const struct nft_table *t, uint32_t *ret_port)
{
	struct query q = {0};
	struct nlmsghdr *h = nftnl_nlmsg_build_hdr(q.bytes, NFT_MSG_GETTABLE, t->family, 0, 0);

	mnl_attr_put_strz(h, NFTA_TABLE_NAME, t->name);
	return exchange(s, h, h->nlmsg_len, 1, parse_owner, ret_port);
}

int nft_find_table(struct mnl_socket *s, const struct nft_table *t)
{
	return nft_read_owner(s, t, &(uint32_t){0});
}

/* Each renewal of the fence reads four elements, so these queries allocate nothing. */
static struct nlmsghdr *begin_element_query(struct query *q, const struct nft_table *t, const char *set, uint16_t flags)
{
	struct nlmsghdr *h = nftnl_nlmsg_build_hdr(q->bytes, NFT_MSG_GETSETELEM, t->family, flags, 0);

	mnl_attr_put_strz(h, NFTA_SET_ELEM_LIST_TABLE, t->name);
	mnl_attr_put_strz(h, NFTA_SET_ELEM_LIST_SET, set);
	return h;
}

static void put_key(struct nlmsghdr *h, const void *key, size_t size)
{
	struct nlattr *element = mnl_attr_nest_start(h, NFTA_LIST_ELEM);
	struct nlattr *data = mnl_attr_nest_start(h, NFTA_SET_ELEM_KEY);

	mnl_attr_put(h, NFTA_DATA_VALUE, size, key);
	mnl_attr_nest_end(h, data);
	mnl_attr_nest_end(h, element);
}

/* Each key has its own reply. */
static int parse_timeout(const struct nlmsghdr *h, void *arg)
{
	const struct nlattr *list = nft_find_attribute(h, NFTA_SET_ELEM_LIST_ELEMENTS);
	const struct nlattr *left = nft_find_nested(nft_find_nested(list, NFTA_LIST_ELEM), NFTA_SET_ELEM_EXPIRATION);
	const int64_t ms = left ? (int64_t)be64toh(mnl_attr_get_u64(left)) : 0;
	struct nft_timeouts *timeouts = arg;

	if (timeouts->count == 0 || ms < timeouts->shortest_ms)
		timeouts->shortest_ms = ms;
	if (ms > timeouts->longest_ms)
		timeouts->longest_ms = ms;
	timeouts->count++;
	return MNL_CB_OK;
}

int nft_read_elements(struct mnl_socket *s, const struct nft_table *t, const char *set, struct nft_keys keys,
	struct nft_timeouts *timeouts)
{
	struct query q = {0};
	struct nlmsghdr *h = begin_element_query(&q, t, set, 0);
	struct nlattr *list = mnl_attr_nest_start(h, NFTA_SET_ELEM_LIST_ELEMENTS);

	assert(keys.count > 0 && keys.count <= NFT_KEYS_MAX && keys.size <= 16);
	for (size_t i = 0; i < keys.count; i++)
		put_key(h, (const char *)keys.bytes + i * keys.size, keys.size);
	mnl_attr_nest_end(h, list);
	return exchange(s, h, h->nlmsg_len, keys.count, parse_timeout, timeouts);
}

static int parse_elements(const struct nlmsghdr *h, void *set)
{
	return nftnl_set_elems_nlmsg_parse(h, set) < 0 ? MNL_CB_ERROR : MNL_CB_OK;
}

struct key_visitor {
	void (*visit)(const void *key, size_t size, void *arg);
	void *arg;
};

static int visit_key(struct nftnl_set_elem *element, void *arg)
{
	const struct key_visitor *v = arg;
	uint32_t size = 0;
	const void *key = nftnl_set_elem_get(element, NFTNL_SET_ELEM_KEY, &size);

	if (key)
		v->visit(key, size, v->arg);
	return 0;
}

int nft_list_elements(struct mnl_socket *s, const struct nft_table *t, const char *set,
	void (*visit)(const void *key, size_t size, void *arg), void *arg)
{
	struct query q = {0};
	const struct nlmsghdr *h = begin_element_query(&q, t, set, NLM_F_DUMP);
	int error = EINTR;

	for (int i = 0; i < DUMP_TRIES && error == EINTR; i++) {
		struct nftnl_set *found = nft_require(nftnl_set_alloc());

		error = nft_request(s, h, parse_elements, found);
		if (!error)
			(void)nftnl_set_elem_foreach(found, visit_key, &(struct key_visitor){visit, arg});
		nftnl_set_free(found);
	}
	return error == ENOENT ? 0 : error;
}

struct table_list {
	const char *prefix;
	struct nft_table *tables;
	size_t count;
};

static int parse_table(const struct nlmsghdr *h, void *arg)
{
	struct nftnl_table *table = nft_require(nftnl_table_alloc());
	const char *name = nftnl_table_nlmsg_parse(h, table) < 0 ? NULL : nftnl_table_get_str(table, NFTNL_TABLE_NAME);
	struct table_list *list = arg;

	if (name && strncmp(name, list->prefix, strlen(list->prefix)) == 0 && strlen(name) < NFT_NAME_SIZE) {
		struct nft_table t = {.family = (uint16_t)nftnl_table_get_u32(table, NFTNL_TABLE_FAMILY),
			.is_owned = nftnl_table_get_u32(table, NFTNL_TABLE_FLAGS) & NFT_TABLE_F_OWNER};

		snprintf(t.name, sizeof(t.name), "%s", name);
		list->tables = xrealloc(list->tables, (list->count + 1) * sizeof(t));
		list->tables[list->count++] = t;
	}
	nftnl_table_free(table);
	return MNL_CB_OK;
}

int nft_list_tables(struct mnl_socket *s, const char *prefix, struct nft_table **ret, size_t *ret_count)
{
	struct query q = {0};
	struct nlmsghdr *h = nftnl_nlmsg_build_hdr(q.bytes, NFT_MSG_GETTABLE, NFPROTO_UNSPEC, NLM_F_DUMP, 0);
	struct table_list list = {.prefix = prefix};
	int error = EINTR;

	for (int i = 0; i < DUMP_TRIES && error == EINTR; i++) {
		list.count = 0;
		error = exchange(s, h, h->nlmsg_len, UNKNOWN_COUNT, parse_table, &list);
	}
	if (error) {
		free(list.tables);
		return error;
	}
	*ret = list.tables;
	*ret_count = list.count;
	return 0;
}
