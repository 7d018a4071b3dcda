/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/nat.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <libnftnl/common.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <stdio.h>
#include <string.h>

#define REQUEST_SIZE 256
#define LINE_SIZE    256
#define DUMPS_MAX    100 /* if transactions interrupt them all, the result is NAT_UNKNOWN */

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
