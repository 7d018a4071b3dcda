/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/member_list.h"

#include <assert.h>
#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/p2pos/snapshot.h"

void member_list_deinit(struct member_list *l)
{
	free(l->peers);
	free(l->was_base58);
	free(l->is_non_voting);
	*l = (struct member_list){0};
}

/* Where `peer` is, or belongs. Lists usually arrive in order, so the end is tried first. */
static size_t place_of(const struct member_list *l, const struct peer_id *peer, bool *ret_found)
{
	size_t low = 0, high = l->count;

	*ret_found = false;
	if (high && peer_id_cmp(&l->peers[high - 1], peer) < 0)
		return high;
	while (low < high) {
		size_t middle = low + (high - low) / 2;
		int c = peer_id_cmp(&l->peers[middle], peer);

		if (c == 0) {
			*ret_found = true;
			return middle;
		}
		if (c < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static void insert_at(struct member_list *l, size_t at, const struct peer_id *peer, bool base58, bool is_non_voting)
{
	assert(l->count < MEMBERS_MAX);
	/* In order, and each once. */
	assert(at == 0 || peer_id_cmp(&l->peers[at - 1], peer) < 0);
	assert(at == l->count || peer_id_cmp(peer, &l->peers[at]) < 0);
	if (l->count == l->cap) {
		l->cap = l->cap ? l->cap * 2 : 16;
		l->peers = xrealloc(l->peers, l->cap * sizeof(*l->peers));
		l->was_base58 = xrealloc(l->was_base58, l->cap * sizeof(*l->was_base58));
		l->is_non_voting = xrealloc(l->is_non_voting, l->cap * sizeof(*l->is_non_voting));
	}
	memmove(l->peers + at + 1, l->peers + at, (l->count - at) * sizeof(*l->peers));
	memmove(l->was_base58 + at + 1, l->was_base58 + at,
		(l->count - at) * sizeof(*l->was_base58));
	memmove(l->is_non_voting + at + 1, l->is_non_voting + at, (l->count - at) * sizeof(*l->is_non_voting));
	l->peers[at] = *peer;
	l->is_non_voting[at] = is_non_voting;
	l->was_base58[at] = base58;
	l->count++;
}

int member_list_add_text(struct member_list *l, struct bytes text)
{
	char base58[PEER_ID_TEXT_SIZE];
	struct peer_id peer;
	struct bytes key;
	bool is_base58, is_non_voting, found;
	size_t at;

	text = text_trim(text);
	is_non_voting = bytes_starts(text, BYTES_LIT(MEMBER_NON_VOTING));
	if (is_non_voting)
		text = bytes_from(text, strlen(MEMBER_NON_VOTING));
	if (peer_id_parse(text, &peer))
		return P2P_ERR_INVALID;
	if (peer_id_ed25519(&peer, &key))
		return P2P_ERR_UNSUPPORTED;
	is_base58 = bytes_eq(text, bytes_str(peer_id_text(&peer, base58)));
	at = place_of(l, &peer, &found);
	if (found && is_non_voting != l->is_non_voting[at])
		return P2P_ERR_EXISTS;
	if (found)
		return is_base58 && l->was_base58[at] ? 0 : P2P_ERR_EXISTS;
	if (l->count == MEMBERS_MAX)
		return P2P_ERR_FULL;
	insert_at(l, at, &peer, is_base58, is_non_voting);
	return 0;
}

int member_list_add(struct member_list *l, const struct peer_id *peer)
{
	struct bytes key;
	bool found;
	size_t at = place_of(l, peer, &found);

	if (peer_id_ed25519(peer, &key))
		return P2P_ERR_UNSUPPORTED;
	if (found)
		return P2P_ERR_EXISTS;
	if (l->count == MEMBERS_MAX)
		return P2P_ERR_FULL;
	insert_at(l, at, peer, true, false);
	return 0;
}

static int by_id(const void *a, const void *b)
{
	return peer_id_cmp(a, b);
}

static size_t sort_once_each(struct peer_id *peers, size_t count)
{
	size_t kept = 0;

	if (count)
		qsort(peers, count, sizeof(*peers), by_id);
	for (size_t i = 0; i < count; i++)
		if (!kept || !peer_id_eq(&peers[kept - 1], &peers[i]))
			peers[kept++] = peers[i];
	return kept;
}

int member_list_add_all(struct member_list *l, struct peer_id *peers, size_t count)
{
	struct member_list merged = {0};
	size_t a = 0, b = 0;
	int err = 0;

	count = sort_once_each(peers, count);
	while (!err && (a < l->count || b < count)) {
		int c = a == l->count ? 1 : b == count ? -1 : peer_id_cmp(&l->peers[a], &peers[b]);

		if (merged.count == MEMBERS_MAX)
			err = P2P_ERR_FULL;
		else if (c <= 0)
			insert_at(&merged, merged.count, &l->peers[a], l->was_base58[a], l->is_non_voting[a]);
		else
			insert_at(&merged, merged.count, &peers[b], true, false);
		a += c <= 0;
		b += c >= 0;
	}
	if (err) {
		member_list_deinit(&merged);
		return err;
	}
	member_list_deinit(l);
	*l = merged;
	return 0;
}

void member_list_remove_all(struct member_list *l, struct peer_id *peers, size_t count)
{
	size_t kept = 0;

	count = sort_once_each(peers, count);
	for (size_t i = 0; i < l->count; i++) {
		if (count && bsearch(&l->peers[i], peers, count, sizeof(*peers), by_id))
			continue;
		l->peers[kept] = l->peers[i];
		l->is_non_voting[kept] = l->is_non_voting[i];
		l->was_base58[kept++] = l->was_base58[i];
	}
	l->count = kept;
}

bool member_list_has(const struct member_list *l, const struct peer_id *peer)
{
	bool found;

	(void)place_of(l, peer, &found); /* only whether it is there */
	return found;
}

int member_list_set_voting(struct member_list *l, const struct peer_id *peer, bool is_voting)
{
	bool found;
	size_t at = place_of(l, peer, &found);

	if (!found)
		return P2P_ERR_NOT_FOUND;
	l->is_non_voting[at] = !is_voting;
	return 0;
}

bool member_list_is_voter(const struct member_list *l, const struct peer_id *peer)
{
	bool found;
	size_t at = place_of(l, peer, &found);

	return found && !l->is_non_voting[at];
}

size_t member_list_voter_count(const struct member_list *l)
{
	size_t count = 0;

	for (size_t i = 0; i < l->count; i++)
		count += !l->is_non_voting[i];
	return count;
}

int member_list_print_entry(struct buf *out, const struct member_list *l, size_t i)
{
	char text[PEER_ID_TEXT_SIZE];

	return buf_printf(out, "%s%s", l->is_non_voting[i] ? MEMBER_NON_VOTING : "", peer_id_text(&l->peers[i], text));
}

void member_list_from_snapshot(struct member_list *ret, const struct snapshot *s,
	size_t *ret_dropped)
{
	struct member_list l = {0};
	size_t dropped = 0;

	for (size_t i = 0; i < s->member_count; i++)
		if (member_list_add(&l, &s->members[i].peer))
			dropped++;
		else if (s->members[i].is_non_voting)
			(void)member_list_set_voting(&l, &s->members[i].peer, false); /* it was just added */
	*ret = l;
	if (ret_dropped)
		*ret_dropped = dropped;
}
