/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/address/retired.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <libnftnl/common.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/supervisor/address/ruleset.h"

#define REQUEST_SIZE 64
#define LINE_SIZE    256
#define TRIES_MAX    100 /* of a dump that transactions interrupt */

/* ruleset.h explains the space, and the table that a saved ruleset creates. */
static const struct nft_table table = {.family = NFPROTO_INET, .name = RULESET_PREFIX "retired "};
static const struct nft_table loaded = {.family = NFPROTO_INET, .name = RULESET_PREFIX "retired"};

static int note_nat_chain(const struct nlmsghdr *h, void *has_nat)
{
	const struct nlattr *type = nft_find_attribute(h, NFTA_CHAIN_TYPE);

	if (type && strcmp(mnl_attr_get_str(type), "nat") == 0)
		*(bool *)has_nat = true;
	return MNL_CB_OK;
}

static bool has_nat_chain(struct mnl_socket *s)
{
	_Alignas(struct nlmsghdr) char bytes[REQUEST_SIZE] = {0};
	const struct nlmsghdr *h = nftnl_nlmsg_build_hdr(bytes, NFT_MSG_GETCHAIN, NFPROTO_UNSPEC, NLM_F_DUMP, 0);
	bool has_nat = false;
	int error = EINTR;

	for (int i = 0; i < TRIES_MAX && error == EINTR && !has_nat; i++)
		error = nft_request(s, h, note_nat_chain, &has_nat);
	return has_nat || error;
}

static bool has_line(const char *path, const char *start)
{
	FILE *file = fopen(path, "re");
	char line[LINE_SIZE];
	bool is_found = false;

	if (!file)
		return errno != ENOENT;
	while (!is_found && fgets(line, sizeof(line), file))
		is_found = strncmp(line, start, strlen(start)) == 0;
	(void)fclose(file);
	return is_found;
}

bool retired_is_needed(struct mnl_socket *s)
{
	/* The first two are the tables of iptables-legacy. */
	static const char *const signs[][2] = {{"/proc/self/net/ip_tables_names", "nat"},
		{"/proc/self/net/ip6_tables_names", "nat"}, {"/proc/self/net/ip_vs", "TCP"},
		{"/proc/self/net/ip_vs", "UDP"}, {"/proc/self/net/ip_vs", "FWM"}};

	for (size_t i = 0; i < sizeof(signs) / sizeof(signs[0]); i++)
		if (has_line(signs[i][0], signs[i][1]))
			return true;
	return has_nat_chain(s);
}

int retired_list(struct mnl_socket *s, void (*visit)(const void *address, size_t size, void *arg), void *arg)
{
	return ruleset_list_guarded(s, &table, visit, arg);
}

int retired_replace(struct mnl_socket *s, uint32_t generation, const struct vip *ips, size_t count)
{
	struct nft_batch *b;
	int error;

	if (count > RETIRED_MAX)
		return E2BIG;
	b = nft_batch_new_at(generation);
	nft_put_table_removal(b, &table);
	nft_put_table_removal(b, &loaded);
	if (count > 0)
		ruleset_put_retired(b, &table, ips, count);
	error = nft_commit_batch(s, b);
	free(b);
	return error;
}
