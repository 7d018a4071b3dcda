/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/names.h"

#include <assert.h>
#include <ctype.h>
#include <stdlib.h>

#include "proto/base/mem.h"
#include "proto/base/text.h"

#define uthash_malloc(size) xmalloc(size)
#include <uthash.h>

struct name_row {
	struct name_owner o; /* its name is the key of names.rows */
	UT_hash_handle hh;
};

static void fold_case(struct bytes name, char to[NODE_NAME_SIZE])
{
	assert(name.len < NODE_NAME_SIZE);
	(void)text_copy(to, NODE_NAME_SIZE, name); /* it fits */
	for (char *c = to; *c; c++)
		*c = (char)tolower((unsigned char)*c);
}

static struct name_row *find_row(const struct names *n, const char *folded)
{
	struct name_row *row;

	HASH_FIND_STR(n->rows, folded, row);
	return row;
}

static void remove_row(struct names *n, struct name_row *row)
{
	HASH_DEL(n->rows, row);
	free(row);
}

void names_deinit(struct names *n)
{
	struct name_row *row = n->rows;

	HASH_CLEAR(hh, n->rows);
	while (row) {
		struct name_row *next = row->hh.next;

		free(row);
		row = next;
	}
}

static void put_row(struct names *n, const struct name_owner *o)
{
	struct name_row *row = find_row(n, o->name);

	if (!row) {
		row = xcalloc(1, sizeof(*row));
		memcpy(row->o.name, o->name, sizeof(row->o.name));
		HASH_ADD_STR(n->rows, o.name, row);
	}
	row->o.peer = o->peer;
	row->o.left = o->left;
}

static bool is_expired(const struct name_owner *o, wall_t wall)
{
	return !wall_is_zero(o->left) && wall_diff_ms(wall, o->left) >= NAMES_KEPT_SEC * 1000;
}

bool names_load(struct names *n, const struct name_owner *o, wall_t wall)
{
	if (is_expired(o, wall))
		return false;
	put_row(n, o);
	return true;
}

bool names_owner(const struct names *n, struct bytes name, wall_t wall, struct name_owner *ret)
{
	char folded[NODE_NAME_SIZE];
	const struct name_row *row;

	fold_case(name, folded);
	row = find_row(n, folded);
	if (!row || is_expired(&row->o, wall))
		return false;
	*ret = row->o;
	return true;
}

void names_accept(struct names *n, struct bytes name, const struct peer_id *peer,
	struct name_owner *ret_changed)
{
	*ret_changed = (struct name_owner){.peer = *peer, .left = WALL_ZERO};
	fold_case(name, ret_changed->name);
	put_row(n, ret_changed);
}

bool names_claim(struct names *n, struct bytes name, const struct peer_id *peer, wall_t wall,
	struct name_owner *ret_changed)
{
	struct name_owner o;

	*ret_changed = (struct name_owner){.left = WALL_ZERO};
	if (names_owner(n, name, wall, &o)) {
		if (!peer_id_eq(&o.peer, peer))
			return false;
		if (wall_is_zero(o.left))
			return true;
	}
	names_accept(n, name, peer, ret_changed);
	return true;
}

/* Evicts the name that the peer released first, if it has too many former names. */
static void evict_oldest(struct names *n, const struct peer_id *peer, struct name_owner *ret)
{
	struct name_row *first = NULL;
	size_t past = 0;

	for (struct name_row *row = n->rows; row; row = row->hh.next) {
		if (!peer_id_eq(&row->o.peer, peer) || wall_is_zero(row->o.left))
			continue;
		past++;
		if (!first || wall_cmp(row->o.left, first->o.left) < 0)
			first = row;
	}
	if (past <= NAMES_PAST_MAX)
		return;
	*ret = first->o;
	ret->peer = PEER_ID_NONE;
	remove_row(n, first);
}

bool names_release(struct names *n, struct bytes name, const struct peer_id *peer, wall_t wall,
	struct name_owner *ret_changed, struct name_owner *ret_forgotten)
{
	struct name_owner o;

	*ret_forgotten = (struct name_owner){.left = WALL_ZERO};
	if (!names_owner(n, name, wall, &o) || !peer_id_eq(&o.peer, peer) || !wall_is_zero(o.left))
		return false;
	o.left = wall;
	put_row(n, &o);
	*ret_changed = o;
	evict_oldest(n, peer, ret_forgotten);
	return true;
}

static int compare_latest_first(const void *a, const void *b)
{
	const struct name_owner *x = a, *y = b;

	return wall_cmp(y->left, x->left);
}

struct name_owner *names_list_released(const struct names *n, size_t *ret_count)
{
	struct name_owner *list = xcalloc(HASH_COUNT(n->rows) + 1, sizeof(*list));
	size_t count = 0;

	for (const struct name_row *row = n->rows; row; row = row->hh.next)
		if (!wall_is_zero(row->o.left))
			list[count++] = row->o;
	qsort(list, count, sizeof(*list), compare_latest_first);
	*ret_count = count;
	return list;
}

void names_forget(struct names *n, const struct name_owner *o)
{
	struct name_row *row = find_row(n, o->name);

	assert(row);
	remove_row(n, row);
}
