/* SPDX-License-Identifier: Apache-2.0 */
/* nft.h: nftables transactions and queries over netlink.
 *
 * A transaction waits for the lock of the ruleset, which a large reload holds for seconds, and it makes every running
 * nft or iptables command read the ruleset again. Closing a socket waits for that lock too. A query does neither.
 *
 * Functions return 0 or an errno value. */
#ifndef P2POS_SUPERVISOR_ADDRESS_NFT_H
#define P2POS_SUPERVISOR_ADDRESS_NFT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define NFT_NAME_SIZE 64
#define NFT_KEYS_MAX  16 /* each has its own reply, and all must fit into the receive buffer */

struct mnl_socket;
struct nftnl_chain;
struct nftnl_rule;
struct nftnl_set;
struct nlattr;
struct nlmsghdr;
struct vip;

struct nft_table {
	uint16_t family;
	bool is_owned; /* only the socket that created it can change it, and it ends with that socket */
	char name[NFT_NAME_SIZE];
};

/* `count` keys of `size` bytes, one after the other. */
struct nft_keys {
	const void *bytes;
	size_t size, count;
};

/* The time that `count` elements have left. An element without a timeout counts as 0. */
struct nft_timeouts {
	size_t count;
	int64_t shortest_ms, longest_ms;
};

/* NULL with errno on failure. */
struct mnl_socket *nft_open(void);

/* Sends any netfilter request, and passes each reply to `on_reply`, which may be NULL and must not use the socket. */
int nft_request(
	struct mnl_socket *s, const struct nlmsghdr *h, int (*on_reply)(const struct nlmsghdr *, void *), void *arg);
/* An attribute of a reply, or one within `nest`, which may be NULL. They return NULL if there is none. */
const struct nlattr *nft_find_attribute(const struct nlmsghdr *h, uint16_t type);
const struct nlattr *nft_find_nested(const struct nlattr *nest, uint16_t type);

/* Returns the object that libnftnl has allocated, and ends the process if there was no memory. */
void *nft_require(void *object);

/* `size` is that of an address: 4 or 16. */
struct nftnl_set *nft_new_address_set(const char *name, size_t size);
/* A set whose keys nft(8) takes for `size` raw bytes of a packet. It loads a rule only if key and set have one type. */
struct nftnl_set *nft_new_raw_set(const char *name, size_t size);
void nft_add_element(struct nftnl_set *set, const void *key, size_t size);
/* Fills a set that will not change with those of the addresses that have this size. */
void nft_add_addresses(struct nftnl_set *set, const struct vip *ips, size_t count, size_t size);

/* One transaction. The kernel applies all of its messages or none. Release it with free(). */
struct nft_batch;
struct nft_batch *nft_batch_new(void);
/* The same, but it fails with ERESTART unless the ruleset still has this generation. */
struct nft_batch *nft_batch_new_at(uint32_t generation);

void nft_put_table(struct nft_batch *b, const struct nft_table *t);
/* A table that is not owned may be missing. */
void nft_put_table_removal(struct nft_batch *b, const struct nft_table *t);
void nft_put_chain(struct nft_batch *b, const struct nft_table *t, struct nftnl_chain *take_chain);
/* Removes its rules too. */
void nft_put_chain_removal(struct nft_batch *b, const struct nft_table *t, const char *chain);
void nft_put_rule(struct nft_batch *b, const struct nft_table *t, struct nftnl_rule *take_rule);
/* Creates the set with its elements. */
void nft_put_set(struct nft_batch *b, const struct nft_table *t, struct nftnl_set *take_set);

/* Each may be called once for a batch. The first validates it and changes nothing. */
int nft_try_batch(struct mnl_socket *s, struct nft_batch *b);
int nft_commit_batch(struct mnl_socket *s, struct nft_batch *b);
/* Commits a batch of nft_batch_new_at() on a socket whose replies other processes may read. It never returns 0.
 * ERESTART means that this transaction or another has changed the ruleset, which the caller must then read again. */
int nft_commit_shared(struct mnl_socket *shared, struct mnl_socket *queries, struct nft_batch *b);

/* Each transaction changes the generation. The end of an owned table with its socket does not. */
int nft_read_generation(struct mnl_socket *s, uint32_t *ret);

/* Fails with ENOENT if the table is missing. */
int nft_find_table(struct mnl_socket *s, const struct nft_table *t);
/* The same, and reads the netlink port of its owner, or 0. */
int nft_read_owner(struct mnl_socket *s, const struct nft_table *t, uint32_t *ret_port);

/* Adds up to NFT_KEYS_MAX elements to `timeouts`. Fails with ENOENT if one has expired, or if the table is missing. */
int nft_read_elements(struct mnl_socket *s, const struct nft_table *t, const char *set, struct nft_keys keys,
	struct nft_timeouts *timeouts);

/* Lists the tables whose names begin with `prefix`, the oldest first. The caller frees `ret`. */
int nft_list_tables(struct mnl_socket *s, const char *prefix, struct nft_table **ret, size_t *ret_count);

/* Calls `visit`, which must not use the socket, for each element. A missing set is empty. */
int nft_list_elements(struct mnl_socket *s, const struct nft_table *t, const char *set,
	void (*visit)(const void *key, size_t size, void *arg), void *arg);

#endif
