/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/address_lock.h"

#include <errno.h>
#include <linux/netfilter.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/supervisor/resource/address/ruleset.h"

#define SET_IPV4 "ipv4"
#define SET_IPV6 "ipv6"
#define SET_CONTACT "contact"

struct search {
	const struct vip *ips;
	size_t count, found;
};

struct nft_table claim_name_table(const struct vip *ip, const char *suffix)
{
	struct nft_table t = {.family = NFPROTO_INET, .is_owned = true};

	(void)snprintf(t.name, sizeof(t.name), RULESET_PREFIX "%s%s", ip->text, suffix);
	for (char *c = t.name; (c = strpbrk(c, ".:"));)
		*c = '_';
	return t;
}

int claim_list_addresses(struct mnl_socket *s, const struct nft_table *t,
	void (*visit)(const void *address, size_t size, void *arg), void *arg)
{
	int error;

	if (t->family != NFPROTO_INET)
		return 0;
	error = nft_list_elements(s, t, SET_IPV4, visit, arg);
	return error ? error : nft_list_elements(s, t, SET_IPV6, visit, arg);
}

static void add_contact(const void *key, size_t size, void *arg)
{
	struct claim_contacts *list = arg;

	if (size == sizeof(list->contacts[0]) && list->count < CLAIM_CONTACTS_MAX)
		memcpy(&list->contacts[list->count++], key, size);
}

int claim_list_contacts(struct mnl_socket *s, struct claim_contacts *ret)
{
	struct nft_table *tables = NULL;
	size_t count = 0;
	int error = nft_list_tables(s, RULESET_PREFIX, &tables, &count);

	ret->count = 0;
	for (size_t i = 0; i < count && !error; i++)
		error = nft_list_elements(s, &tables[i], SET_CONTACT, add_contact, ret);
	free(tables);
	return error;
}

static void search_address(const void *address, size_t size, void *arg)
{
	struct search *search = arg;

	for (size_t i = 0; i < search->count; i++)
		if (search->ips[i].size == size && memcmp(search->ips[i].bytes, address, size) == 0)
			search->found = i;
}

static int check_others(struct mnl_socket *s, const struct vip *ips, size_t count, const char *own, size_t *ret_busy)
{
	struct nft_table *tables = NULL;
	struct search search = {ips, count, count};
	size_t table_count = 0;
	int error = nft_list_tables(s, RULESET_PREFIX, &tables, &table_count);

	for (size_t i = 0; i < table_count && !error && search.found == count; i++)
		if (tables[i].is_owned && strcmp(tables[i].name, own) != 0)
			error = claim_list_addresses(s, &tables[i], search_address, &search);
	free(tables);
	if (search.found == count)
		return error;
	*ret_busy = search.found;
	return EBUSY;
}

int claim_check(struct mnl_socket *s, const struct vip *ips, size_t count, size_t *ret_busy)
{
	return check_others(s, ips, count, "", ret_busy);
}

static void put_addresses(
	struct nft_batch *b, const struct nft_table *t, const struct vip *ips, size_t count, size_t size)
{
	struct nftnl_set *set = nft_new_address_set(size == 4 ? SET_IPV4 : SET_IPV6, size);

	nft_add_addresses(set, ips, count, size);
	nft_put_set(b, t, set);
}

static int create_table(
	struct mnl_socket *s, const struct nft_table *t, const struct vip *ips, size_t count, uint64_t contact)
{
	struct nftnl_set *set = nft_new_raw_set(SET_CONTACT, sizeof(contact));
	struct nft_batch *b = nft_batch_new();
	int error;

	nft_put_table(b, t);
	put_addresses(b, t, ips, count, 4);
	put_addresses(b, t, ips, count, 16);
	nft_add_element(set, &contact, sizeof(contact));
	nft_put_set(b, t, set);
	error = nft_commit_batch(s, b);
	free(b);
	return error == EPERM || error == EEXIST ? EBUSY : error; /* the table has another owner */
}

int claim_acquire(struct mnl_socket *s, const struct vip *ips, size_t count, uint64_t contact, size_t *ret_busy)
{
	const struct nft_table t = claim_name_table(ips, CLAIM_SUFFIX);
	struct nft_batch *b;
	int error = claim_check(s, ips, count, ret_busy);

	if (!error)
		error = create_table(s, &t, ips, count, contact);
	if (error)
		return error;
	/* Of two supervisors that have passed the first check together, at least one fails this one. */
	error = check_others(s, ips, count, t.name, ret_busy);
	if (!error)
		return 0;
	b = nft_batch_new();
	claim_put_removal(b, ips);
	(void)nft_commit_batch(s, b);
	free(b);
	return error;
}

void claim_put_removal(struct nft_batch *b, const struct vip *ips)
{
	const struct nft_table t = claim_name_table(ips, CLAIM_SUFFIX);

	nft_put_table_removal(b, &t);
}
