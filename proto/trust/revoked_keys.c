/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/trust/revoked_keys.h"

#include <assert.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"

struct reset_rank {
	int64_t number;
	struct revoked_digest hash;
};

struct revoking_reset {
	struct reset_rank rank;
	size_t key_count;    /* the keys for which it is the newest reset */
	struct reset *reset; /* owned; separate, so that an insertion moves little memory */
};

struct revoked_key {
	struct peer_id admin;
	struct reset_rank rank; /* of its reset */
	size_t later_keys;      /* in that reset, which lists the most recently revoked one last */
	bool is_new;
};

void revoked_keys_deinit(struct revoked_keys *set)
{
	for (size_t i = 0; i < set->reset_count; i++)
		free(set->resets[i].reset);
	free(set->keys);
	free(set->resets);
	*set = (struct revoked_keys){0};
}

bool revoked_digest_eq(const struct revoked_digest *a, const struct revoked_digest *b)
{
	return memcmp(a->at, b->at, sizeof(a->at)) == 0;
}

/* ---- order and search ---- */

static struct reset_rank rank_reset(const struct reset *r)
{
	struct reset_rank rank = {.number = r->number};
	uint8_t hash[crypto_hash_sha256_BYTES];
	struct buf text = BUF_INIT; /* unbounded */

	(void)buf_printf(&text, "%lld|", (long long)r->number);
	(void)buf_put(&text, bytes_of(r->voided, r->void_count * RESET_VOID_BYTES));
	(void)crypto_hash_sha256(hash, text.data, text.len);
	buf_deinit(&text);
	memcpy(rank.hash.at, hash, sizeof(rank.hash.at));
	return rank;
}

static int compare_ranks(const struct reset_rank *a, const struct reset_rank *b)
{
	if (a->number != b->number)
		return a->number < b->number ? -1 : 1;
	return memcmp(a->hash.at, b->hash.at, sizeof(a->hash.at));
}

/* This and the next function return the index at which the entry is or would be inserted. */
static size_t locate_key(const struct revoked_keys *set, const struct peer_id *admin)
{
	size_t low = 0, high = set->count;

	while (low < high) {
		size_t middle = low + (high - low) / 2;

		if (peer_id_cmp(&set->keys[middle].admin, admin) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static size_t locate_reset(const struct revoked_keys *set, const struct reset_rank *rank)
{
	size_t i = 0;

	while (i < set->reset_count && compare_ranks(&set->resets[i].rank, rank) > 0)
		i++;
	return i;
}

static struct revoked_key *find_key(const struct revoked_keys *set, const struct peer_id *admin)
{
	size_t i = locate_key(set, admin);

	return i < set->count && peer_id_eq(&set->keys[i].admin, admin) ? &set->keys[i] : NULL;
}

/* ---- merging ---- */

static void toggle_digest(struct revoked_keys *set, const struct reset_rank *rank)
{
	for (size_t i = 0; i < sizeof(set->digest.at); i++)
		set->digest.at[i] ^= rank->hash.at[i];
}

static void insert_reset(struct revoked_keys *set, const struct revoking_reset *entry, const struct reset *r)
{
	size_t i = locate_reset(set, &entry->rank);

	set->resets = xrealloc(set->resets, (set->reset_count + 1) * sizeof(*set->resets));
	memmove(&set->resets[i + 1], &set->resets[i], (set->reset_count++ - i) * sizeof(*set->resets));
	set->resets[i] = *entry;
	set->resets[i].reset = xmalloc(sizeof(*r));
	*set->resets[i].reset = *r;
	toggle_digest(set, &entry->rank);
}

static void release_reset(struct revoked_keys *set, const struct reset_rank *rank)
{
	size_t i = locate_reset(set, rank);

	assert(i < set->reset_count && compare_ranks(&set->resets[i].rank, rank) == 0);
	if (--set->resets[i].key_count > 0)
		return;
	free(set->resets[i].reset);
	memmove(&set->resets[i], &set->resets[i + 1], (--set->reset_count - i) * sizeof(*set->resets));
	toggle_digest(set, rank);
}

static struct revoked_key *insert_key(struct revoked_keys *set, const struct peer_id *admin)
{
	size_t i = locate_key(set, admin);

	set->keys = xrealloc(set->keys, (set->count + 1) * sizeof(*set->keys));
	memmove(&set->keys[i + 1], &set->keys[i], (set->count++ - i) * sizeof(*set->keys));
	set->keys[i] = (struct revoked_key){.admin = *admin, .is_new = true};
	return &set->keys[i];
}

static bool needs_update(const struct revoked_keys *set, const struct peer_id *admin, const struct reset_rank *rank)
{
	const struct revoked_key *key = find_key(set, admin);

	if (!key)
		return set->count < REVOKED_KEYS_CAPACITY;
	return compare_ranks(rank, &key->rank) > 0;
}

static void add_reset(struct revoked_keys *set, const struct reset *r)
{
	struct revoking_reset entry = {.rank = rank_reset(r)};
	struct peer_id admin;
	size_t count = 0;

	while (reset_revoked_at(r, count, &admin))
		count++;
	for (size_t i = 0; reset_revoked_at(r, i, &admin); i++) {
		struct revoked_key *key = find_key(set, &admin);

		if (!needs_update(set, &admin, &entry.rank))
			continue;
		if (key)
			release_reset(set, &key->rank);
		else
			key = insert_key(set, &admin);
		key->rank = entry.rank;
		key->later_keys = count - 1 - i;
		entry.key_count++;
	}
	if (entry.key_count > 0)
		insert_reset(set, &entry, r);
	assert(set->reset_count <= set->count && set->count <= REVOKED_KEYS_CAPACITY);
}

bool revoked_keys_lacks(const struct revoked_keys *set, const struct reset *r)
{
	const struct reset_rank rank = rank_reset(r);
	struct peer_id admin;

	for (size_t i = 0; reset_revoked_at(r, i, &admin); i++)
		if (needs_update(set, &admin, &rank))
			return true;
	return false;
}

int revoked_keys_merge(struct revoked_keys *set, const struct reset *r, const struct trust_anchor *anchor)
{
	if (!anchor->system)
		return 0;
	if (!revoked_keys_lacks(set, r))
		return 0;
	if (reset_verify(r, anchor->cluster_id, anchor->system))
		return P2P_ERR_SIGNATURE;
	add_reset(set, r);
	return 0;
}

bool revoked_keys_take_new(struct revoked_keys *set, struct peer_id *ret)
{
	for (size_t i = 0; i < set->count; i++) {
		if (!set->keys[i].is_new)
			continue;
		set->keys[i].is_new = false;
		*ret = set->keys[i].admin;
		return true;
	}
	return false;
}

/* ---- queries ---- */

bool revoked_keys_has(const struct revoked_keys *set, const struct peer_id *admin)
{
	return find_key(set, admin) != NULL;
}

bool revoked_keys_refuses(const struct revoked_keys *set, const struct peer_id *issuer, const uint8_t hash[32],
	const struct reset *attached)
{
	const struct revoked_key *key = find_key(set, issuer);

	if (attached && reset_is_revoked(attached, issuer))
		return !reset_is_exempt(attached, hash);
	if (!key)
		return false;
	return !reset_is_exempt(revoked_keys_get_reset(set, locate_reset(set, &key->rank)), hash);
}

static int compare_by_age(const void *one, const void *other)
{
	const struct revoked_key *a = one, *b = other;

	if (a->rank.number == b->rank.number && a->later_keys != b->later_keys)
		return a->later_keys > b->later_keys ? -1 : 1;
	return compare_ranks(&a->rank, &b->rank);
}

struct peer_id *revoked_keys_list(const struct revoked_keys *set)
{
	struct revoked_key *keys = xcalloc(set->count + 1, sizeof(*keys));
	struct peer_id *admins = xcalloc(set->count + 1, sizeof(*admins));

	for (size_t i = 0; i < set->count; i++)
		keys[i] = set->keys[i];
	qsort(keys, set->count, sizeof(*keys), compare_by_age);
	for (size_t i = 0; i < set->count; i++)
		admins[i] = keys[i].admin;
	free(keys);
	return admins;
}

const struct reset *revoked_keys_get_reset(const struct revoked_keys *set, size_t i)
{
	assert(i < set->reset_count);
	return set->resets[i].reset;
}

/* ---- the stored form ---- */

void revoked_keys_encode(const struct revoked_keys *set, struct buf *out)
{
	for (size_t i = 0; i < set->reset_count; i++) {
		(void)reset_print(out, set->resets[i].reset);
		(void)buf_put_u8(out, '\n');
	}
}

void revoked_keys_load(struct revoked_keys *set, struct bytes stored)
{
	while (stored.len > 0) {
		const uint8_t *end = memchr(stored.at, '\n', stored.len);
		size_t len = end ? (size_t)(end - stored.at) + 1 : stored.len;
		struct reset r;

		if (reset_parse(bytes_head(stored, len), &r) == 0)
			add_reset(set, &r);
		stored = bytes_from(stored, len);
	}
}
