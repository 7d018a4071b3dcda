/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/address/nat.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <libnftnl/common.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define REQUEST_SIZE 256
#define LINE_SIZE    256
#define DUMPS_MAX    100  /* if transactions interrupt them all, the result is NAT_UNKNOWN */
#define TRIES_MAX    1000 /* if other transactions always come first, nat_cover() fails with ERESTART */

static int note_nat_chain(const struct nlmsghdr *h, void *has_nat)
{
	const struct nlattr *type = nft_find_attribute(h, NFTA_CHAIN_TYPE);

	if (type && strcmp(mnl_attr_get_str(type), "nat") == 0)
		*(bool *)has_nat = true;
	return MNL_CB_OK;
}

static enum nat_use find_nat_chain(struct mnl_socket *s)
{
	_Alignas(struct nlmsghdr) char bytes[REQUEST_SIZE] = {0};
	const struct nlmsghdr *h = nftnl_nlmsg_build_hdr(bytes, NFT_MSG_GETCHAIN, NFPROTO_UNSPEC, NLM_F_DUMP, 0);
	bool has_nat = false;
	int error = EINTR;

	for (int i = 0; i < DUMPS_MAX && error == EINTR && !has_nat; i++)
		error = nft_request(s, h, note_nat_chain, &has_nat);
	if (has_nat)
		return NAT_PRESENT;
	return error ? NAT_UNKNOWN : NAT_ABSENT;
}

static enum nat_use find_line(const char *path, const char *start)
{
	FILE *file = fopen(path, "re");
	char line[LINE_SIZE];
	bool is_found = false;

	if (!file)
		return errno == ENOENT ? NAT_ABSENT : NAT_UNKNOWN;
	while (!is_found && fgets(line, sizeof(line), file))
		is_found = strncmp(line, start, strlen(start)) == 0;
	(void)fclose(file);
	return is_found ? NAT_PRESENT : NAT_ABSENT;
}

enum nat_use nat_detect(struct mnl_socket *s)
{
	/* The first two are the tables of iptables-legacy. */
	static const char *const signs[][2] = {{"/proc/self/net/ip_tables_names", "nat"},
		{"/proc/self/net/ip6_tables_names", "nat"}, {"/proc/self/net/ip_vs", "TCP"},
		{"/proc/self/net/ip_vs", "UDP"}, {"/proc/self/net/ip_vs", "FWM"}};
	enum nat_use use = s ? find_nat_chain(s) : NAT_ABSENT;

	for (size_t i = 0; i < sizeof(signs) / sizeof(signs[0]) && use != NAT_PRESENT; i++) {
		const enum nat_use found = find_line(signs[i][0], signs[i][1]);

		if (found > use)
			use = found;
	}
	return use;
}

/* A table that a flush has just removed gets the chain when it is restored. */
static int add_missing_chain(struct mnl_socket *s, const struct nft_table *t)
{
	_Alignas(struct nlmsghdr) char bytes[REQUEST_SIZE] = {0};
	struct nlmsghdr *h = nftnl_nlmsg_build_hdr(bytes, NFT_MSG_GETCHAIN, t->family, 0, 0);
	struct nft_batch *b;
	uint32_t generation = 0;
	int error = nft_read_generation(s, &generation);

	if (error)
		return error;
	if (nft_find_table(s, t) != 0)
		return 0;
	mnl_attr_put_strz(h, NFTA_CHAIN_TABLE, t->name);
	mnl_attr_put_strz(h, NFTA_CHAIN_NAME, RULESET_AFTER_NAT);
	if (nft_request(s, h, NULL, NULL) != ENOENT)
		return 0;
	b = nft_batch_new_at(generation);
	ruleset_put_nat_hook(b, t, RULESET_ORDINARY);
	error = nft_commit_batch(s, b);
	free(b);
	return error;
}

int nat_cover(struct mnl_socket *s, const struct copies *c)
{
	int error = ERESTART;

	for (int i = 0; i < TRIES_MAX && error == ERESTART; i++)
		error = add_missing_chain(s, &c->tables[RULESET_ORDINARY]);
	return error;
}
