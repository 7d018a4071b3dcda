/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/copies.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <stdlib.h>

#define TRIES_MAX 1000 /* if other transactions always come first, the creation fails with EAGAIN */

struct copies copies_make(uint16_t family, struct mnl_socket *owner)
{
	struct copies c = {.family = family, .own = RULESET_COPIES, .owner = owner};

	for (enum ruleset_copy copy = 0; copy < RULESET_COPIES; copy++)
		c.tables[copy] = ruleset_name_table(family, copy);
	return c;
}

struct nft_table copies_name_table(const struct copies *c, enum ruleset_copy copy)
{
	return c->tables[copy];
}

int copies_survey(struct mnl_socket *s, struct copies *c)
{
	c->own = RULESET_COPIES;
	for (enum ruleset_copy copy = 0; copy < RULESET_COPIES; copy++) {
		const struct nft_table t = copies_name_table(c, copy);
		uint32_t port = 0;
		int error = nft_read_owner(s, &t, &port);

		if (error && error != ENOENT)
			return error;
		c->exists[copy] = !error;
		if (c->owner && port == mnl_socket_get_portid(c->owner))
			c->own = copy;
	}
	return 0;
}

bool copies_find_last(const struct copies *c, struct nft_table *ret)
{
	for (int copy = RULESET_COPIES - 1; copy >= 0; copy--)
		if (c->exists[copy]) {
			*ret = copies_name_table(c, (enum ruleset_copy)copy);
			return true;
		}
	return false;
}

/* RULESET_COPIES if all copies exist. */
static enum ruleset_copy choose_missing(const struct copies *c)
{
	if (!c->exists[RULESET_ORDINARY])
		return RULESET_ORDINARY;
	if (!c->exists[RULESET_OWNED_A])
		return RULESET_OWNED_A;
	if (!c->exists[RULESET_OWNED_B])
		return RULESET_OWNED_B;
	if (!c->exists[RULESET_OWNED_C])
		return RULESET_OWNED_C;
	return RULESET_COPIES;
}

bool copies_are_incomplete(const struct copies *c)
{
	return !c->exists[RULESET_ORDINARY] || c->own == RULESET_COPIES;
}

/* After a flush all holders try this. The generation rejects all but one before the kernel has read their rules. */
static int create_copy(struct mnl_socket *s, struct copies *c, enum ruleset_copy copy, uint32_t generation)
{
	const struct nft_table t = copies_name_table(c, copy), loaded = ruleset_name_loaded_table(c->family);
	struct nft_batch *b = nft_batch_new_at(generation);
	int error;

	nft_put_table_removal(b, &loaded);
	ruleset_put(b, &t, copy);
	error = nft_commit_shared(c->owner, s, b);
	free(b);
	return error;
}

int copies_create(struct mnl_socket *s, struct copies *c)
{
	for (int i = 0; i < TRIES_MAX; i++) {
		uint32_t generation = 0;
		int error = nft_read_generation(s, &generation);

		if (!error)
			error = copies_survey(s, c);
		if (error || !copies_are_incomplete(c))
			return error;
		if (choose_missing(c) == RULESET_COPIES)
			return EUSERS;
		error = create_copy(s, c, choose_missing(c), generation);
		if (error != ERESTART)
			return error;
	}
	return EAGAIN;
}

int copies_check_support(struct mnl_socket *s, uint16_t family)
{
	const struct nft_table in_use = ruleset_name_table(family, RULESET_OWNED_A);
	const struct nft_table trial = {.family = family, .is_owned = true, .name = RULESET_PREFIX "check"};
	struct nft_batch *b;
	int error;

	if (nft_find_table(s, &in_use) == 0) /* a trial would hold the lock for several milliseconds */
		return 0;
	b = nft_batch_new();
	ruleset_put(b, &trial, RULESET_OWNED_A);
	error = nft_try_batch(s, b);
	free(b);
	return error;
}
