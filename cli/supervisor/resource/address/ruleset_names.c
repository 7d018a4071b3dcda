/* SPDX-License-Identifier: Apache-2.0 */
/* The names of the tables and sets of ruleset.h. */
#include "cli/supervisor/resource/address/ruleset.h"

#include <linux/netfilter.h>
#include <stdio.h>

#define TABLE_NAME RULESET_PREFIX "fence%d"

struct nft_table ruleset_name_table(uint16_t family, enum ruleset_copy copy)
{
	static const char *const suffixes[RULESET_COPIES] = {"_c", "_a", "_b", ""};
	struct nft_table t = {.family = family, .is_owned = copy != RULESET_ORDINARY};

	(void)snprintf(t.name, sizeof(t.name), TABLE_NAME "%s ", CONTROL_FORMAT, suffixes[copy]);
	return t;
}

struct nft_table ruleset_name_loaded_table(uint16_t family)
{
	struct nft_table t = {.family = family};

	(void)snprintf(t.name, sizeof(t.name), TABLE_NAME, CONTROL_FORMAT);
	return t;
}

const char *ruleset_name_set(enum ruleset_set set, size_t size)
{
	if (set == RULESET_GUARDED)
		return size == 4 ? "guarded4" : "guarded6";
	return size == 4 ? "held4" : "held6";
}

bool ruleset_covers(uint16_t family, size_t size)
{
	return family != NFPROTO_ARP || size == 4;
}

int ruleset_list_guarded(struct mnl_socket *s, const struct nft_table *t,
	void (*visit)(const void *address, size_t size, void *arg), void *arg)
{
	int error = nft_list_elements(s, t, ruleset_name_set(RULESET_GUARDED, 4), visit, arg);

	return error ? error : nft_list_elements(s, t, ruleset_name_set(RULESET_GUARDED, 16), visit, arg);
}
