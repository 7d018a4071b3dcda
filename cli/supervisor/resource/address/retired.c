/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/retired.h"

#include <errno.h>
#include <linux/netfilter.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/supervisor/resource/address/ruleset.h"
#include "proto/base/number.h"

#define LINE_SIZE 256
/* As in /proc/net/tcp6. */
#define ADDRESS_SIZE    33
#define STATE_TIME_WAIT "06"
#define STATE_LISTEN    "0A"

/* ruleset.h explains the space, and the table that a saved ruleset creates. */
static const struct nft_table table = {.family = NFPROTO_INET, .name = RULESET_PREFIX "retired "};
static const struct nft_table loaded = {.family = NFPROTO_INET, .name = RULESET_PREFIX "retired"};

static bool is_sender(const char *line, const struct vip *ips, size_t count)
{
	char local[ADDRESS_SIZE] = "", state[sizeof(STATE_LISTEN)];
	uint32_t words[4];

	if (sscanf(line, "%*s %32[0-9A-F]:%*s %*s %2s", local, state) != 2)
		return false;
	if (strcmp(state, STATE_TIME_WAIT) == 0)
		return false;
	if (strcmp(state, STATE_LISTEN) == 0)
		return false;
	for (size_t i = 4; i-- > 0;) { /* the kernel prints four numbers in host byte order */
		words[i] = (uint32_t)number_first_unsigned(local + 8 * i, 16);
		local[8 * i] = '\0';
	}
	for (size_t i = 0; i < count; i++)
		if (ips[i].family == AF_INET6 && memcmp(ips[i].bytes, words, sizeof(words)) == 0)
			return true;
	return false;
}

static bool has_sender(const char *path, const struct vip *ips, size_t count)
{
	FILE *file = fopen(path, "re");
	char line[LINE_SIZE];
	bool is_found = false;

	if (!file)
		return errno != ENOENT;
	while (!is_found && fgets(line, sizeof(line), file))
		is_found = is_sender(line, ips, count);
	(void)fclose(file);
	return is_found;
}

bool retired_has_sockets(const struct vip *ips, size_t count)
{
	if (link_find_family(ips, count) == AF_INET) /* IPv4 finds no route from an address that is not local */
		return false;
	return has_sender("/proc/self/net/udp6", ips, count) || has_sender("/proc/self/net/tcp6", ips, count);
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
