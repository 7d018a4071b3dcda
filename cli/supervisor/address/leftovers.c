/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/address/leftovers.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <linux/netfilter.h>
#include <stdlib.h>
#include <string.h>

/* Each address can have left two tables of an earlier version. With more, the claim fails with E2BIG. */
#define TABLES_MAX 600

struct scan {
	const struct ruleset *ruleset;
	size_t shared;               /* the index of an address that the table covers too; the count if there is none */
	struct mnl_socket *requests; /* unless NULL, the other addresses of the table are removed */
	int error;
};

static int remove_address(struct mnl_socket *requests, const struct vip *ip)
{
	struct address_survey survey;
	int error = link_survey_addresses(requests, ip, 0, &survey);

	if (error || !survey.virtual_index)
		return error;
	if (ip->family == AF_INET6)
		link_remove_route(requests, ip, survey.virtual_index);
	return link_remove_address(requests, ip, survey.virtual_index);
}

static void visit_address(const void *key, size_t size, void *arg)
{
	struct scan *scan = arg;
	const struct ruleset *r = scan->ruleset;
	struct vip ip = {
		.family = size == 4 ? AF_INET : AF_INET6, .size = (unsigned)size, .prefix = 8 * (unsigned)size};

	if (size != 4 && size != 16)
		return;
	for (size_t i = 0; i < r->count; i++)
		if (r->ips[i].size == size && memcmp(r->ips[i].bytes, key, size) == 0) {
			scan->shared = i;
			return;
		}
	memcpy(ip.bytes, key, size);
	if (scan->requests && !scan->error)
		scan->error = remove_address(scan->requests, &ip);
}

static int scan_table(struct mnl_socket *nft, const struct nft_table *t, struct scan *scan)
{
	const struct ruleset *r = scan->ruleset;
	int error;

	scan->shared = 0;
	while (scan->shared < r->count &&
		strcmp(ruleset_name_table(&r->ips[scan->shared], t->family, t->is_owned).name, t->name) != 0)
		scan->shared++;
	if (t->family != NFPROTO_INET)
		return 0;
	error = nft_list_elements(nft, t, RULESET_IPV4, visit_address, scan);
	if (!error)
		error = nft_list_elements(nft, t, RULESET_IPV6, visit_address, scan);
	return error ? error : scan->error;
}

int leftovers_check_owners(struct mnl_socket *nft, const struct ruleset *r, const char *own, size_t *ret_busy)
{
	struct nft_table *tables = NULL;
	struct scan scan = {.ruleset = r};
	size_t count = 0;
	int error = nft_list_tables(nft, RULESET_PREFIX, &tables, &count);

	for (size_t i = 0; i < count && !error; i++) {
		if (!tables[i].is_owned || (own && strcmp(tables[i].name, own) == 0))
			continue;
		error = scan_table(nft, &tables[i], &scan);
		if (!error && scan.shared < r->count) {
			*ret_busy = scan.shared;
			error = EBUSY;
		}
	}
	free(tables);
	return error;
}

int leftovers_put_removal(struct mnl_socket *nft, struct mnl_socket *requests, const struct ruleset *r,
	struct nft_batch *b, size_t *ret_count)
{
	struct nft_table *tables = NULL;
	size_t count = 0, removed = 0;
	int error = nft_list_tables(nft, RULESET_PREFIX, &tables, &count);

	for (size_t i = 0; i < count && !error; i++) {
		struct scan scan = {.ruleset = r, .shared = r->count};

		if (!tables[i].is_owned && tables[i].family != NFPROTO_ARP)
			error = scan_table(nft, &tables[i], &scan);
		if (error || scan.shared == r->count)
			continue;
		scan.requests = requests;
		error = scan_table(nft, &tables[i], &scan);
		/* The arp table of a fence has the same name. */
		for (size_t k = 0; k < count && !error; k++) {
			if (k != i && (tables[k].family != NFPROTO_ARP || strcmp(tables[k].name, tables[i].name) != 0))
				continue;
			if (++removed > TABLES_MAX)
				error = E2BIG;
			else
				nft_put_table_removal(b, &tables[k]);
		}
	}
	free(tables);
	if (!error)
		*ret_count = removed;
	return error;
}

int leftovers_remove(const struct vip *ip)
{
	const struct ruleset r = {.ips = ip, .count = 1};
	struct nft_batch *b = nft_batch_new();
	struct mnl_socket *nft = nft_open(), *requests = nft ? link_open() : NULL;
	size_t count = 0;
	int error = requests ? leftovers_check_owners(nft, &r, NULL, &(size_t){0}) : errno;

	if (!error)
		error = remove_address(requests, ip);
	if (!error)
		error = leftovers_put_removal(nft, requests, &r, b, &count);
	if (!error && count > 0)
		error = nft_commit_batch(nft, b);
	if (requests)
		mnl_socket_close(requests);
	if (nft)
		mnl_socket_close(nft);
	free(b);
	return error;
}
