/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/rendezvous.h"

#include <assert.h>
#include <sodium.h>
#include <stdlib.h>

#include "proto/base/mem.h"

static uint64_t pair_score(const struct peer_id *self, const struct peer_id *other)
{
	static const uint8_t key[crypto_shorthash_KEYBYTES] = "p2pos mesh rdv.";
	bool first = peer_id_cmp(self, other) < 0;
	struct peer_id pair[2] = {first ? *self : *other, first ? *other : *self};
	uint8_t hash[crypto_shorthash_BYTES];
	uint64_t v;

	crypto_shorthash(hash, (const uint8_t *)pair, sizeof(pair), key);
	memcpy(&v, hash, sizeof(v));
	return v;
}

void rendezvous_init(struct rendezvous *r, const struct peer_id *self, size_t degree)
{
	assert(degree > 0);
	*r = (struct rendezvous){.self = *self, .best = xcalloc(degree, sizeof(*r->best)), .degree = degree};
}

void rendezvous_deinit(struct rendezvous *r)
{
	free(r->best);
	*r = (struct rendezvous){0};
}

void rendezvous_add(struct rendezvous *r, const struct peer_id *member)
{
	uint64_t score = pair_score(&r->self, member);
	size_t i;

	if (r->count == r->degree && score <= r->best[r->count - 1])
		return;
	if (r->count < r->degree)
		r->count++;
	for (i = r->count - 1; i > 0 && r->best[i - 1] < score; i--)
		r->best[i] = r->best[i - 1];
	r->best[i] = score;
}

bool rendezvous_is_chosen(const struct rendezvous *r, const struct peer_id *member)
{
	return r->count < r->degree || pair_score(&r->self, member) >= r->best[r->count - 1];
}
