/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/mailbox_route.h"

#include <sodium.h>
#include <stdlib.h>

#include "proto/base/list.h"
#include "proto/base/mem.h"

#define uthash_malloc(size) xmalloc(size)
#include <uthash.h>

enum state { RESTING, CHOOSING, ASKING, OPEN };

/* A receiver that is away. */
struct detour {
	struct peer_id to, keeper;
	enum state state;
	unsigned turn; /* of the keeper, from 0 */
	bool is_vain;  /* none took anything */
	mono_t due;
	UT_hash_handle hh;
};

struct told {
	struct list node;
	struct mailbox_route_decision x;
};

struct mailbox_routes {
	struct detour *all;
	struct list told; /* struct told */
	mono_t due;
};

/* ---- who keeps ---- */

struct score {
	uint8_t at[8];
};

static struct score score(const struct peer_id *to, const struct peer_id *keeper)
{
	struct bytes a = peer_id_bytes(to), b = peer_id_bytes(keeper);
	crypto_generichash_state h;
	uint8_t hash[16];
	struct score ret;

	(void)crypto_generichash_init(&h, NULL, 0, sizeof(hash));
	(void)crypto_generichash_update(&h, a.at, a.len);
	(void)crypto_generichash_update(&h, b.at, b.len);
	(void)crypto_generichash_final(&h, hash, sizeof(hash));
	memcpy(ret.at, hash, sizeof(ret.at));
	return ret;
}

size_t mailbox_rank_nodes(const struct peer_id *to, const struct peer_id *members, size_t count, struct peer_id ret[MAILBOX_NODES_MAX])
{
	struct score best[MAILBOX_NODES_MAX];
	size_t found = 0;

	for (size_t i = 0; i < count; i++) {
		struct score s = score(to, &members[i]);
		size_t at = found;

		if (peer_id_eq(&members[i], to))
			continue;
		while (at > 0 && memcmp(s.at, best[at - 1].at, sizeof(s.at)) > 0)
			at--;
		if (at == MAILBOX_NODES_MAX)
			continue;
		found += found < MAILBOX_NODES_MAX;
		for (size_t k = found - 1; k > at; k--) {
			best[k] = best[k - 1];
			ret[k] = ret[k - 1];
		}
		best[at] = s;
		ret[at] = members[i];
	}
	return found;
}

/* ---- facts ---- */

struct mailbox_routes *mailbox_routes_new(void)
{
	struct mailbox_routes *d = xcalloc(1, sizeof(*d));

	list_init(&d->told);
	d->due = MONO_NEVER;
	return d;
}

static struct detour *find(const struct mailbox_routes *d, const struct peer_id *to)
{
	struct detour *x;

	HASH_FIND(hh, d->all, to, sizeof(*to), x);
	return x;
}

static void drop(struct mailbox_routes *d, struct detour *x)
{
	HASH_DEL(d->all, x);
	free(x);
}

void mailbox_routes_free(struct mailbox_routes *d)
{
	struct detour *x, *next;

	if (!d)
		return;
	x = d->all;
	HASH_CLEAR(hh, d->all); /* frees what is its own; they are still linked */
	for (; x; x = next) {
		next = x->hh.next;
		free(x);
	}
	list_each(node, &d->told) {
		list_remove(node);
		free(list_entry(node, struct told, node));
	}
	free(d);
}

static void tell(struct mailbox_routes *d, const struct detour *x, enum mailbox_route_action what)
{
	struct told *t = xcalloc(1, sizeof(*t));

	t->x = (struct mailbox_route_decision){what, x->to, x->keeper};
	list_append(&d->told, &t->node);
}

static void wait(struct mailbox_routes *d, struct detour *x, enum state state, int64_t ms, mono_t now)
{
	x->state = state;
	x->due = mono_add_ms(now, ms);
	d->due = mono_min(d->due, x->due);
}

void mailbox_routes_request(struct mailbox_routes *d, const struct peer_id *to, mono_t now)
{
	struct detour *x = find(d, to);

	if (x || HASH_COUNT(d->all) >= MAILBOX_ROUTES_MAX)
		return;
	x = xcalloc(1, sizeof(*x));
	x->to = *to;
	HASH_ADD(hh, d->all, to, sizeof(x->to), x);
	wait(d, x, RESTING, MAILBOX_ROUTE_DELAY_MS, now);
}

static void close_it(struct mailbox_routes *d, struct detour *x)
{
	if (x->state == OPEN)
		tell(d, x, MAILBOX_ROUTE_CLOSE);
	x->due = MONO_NEVER;
}

void mailbox_routes_on_recipient_up(struct mailbox_routes *d, const struct peer_id *to)
{
	struct detour *x = find(d, to);

	if (!x)
		return;
	close_it(d, x);
	drop(d, x);
}

void mailbox_routes_set_candidates(struct mailbox_routes *d, const struct peer_id *to, const struct peer_id *keepers, size_t count, mono_t now)
{
	struct detour *x = find(d, to);

	if (!x || x->state != CHOOSING)
		return;
	if (x->turn >= count) {
		x->turn = 0;
		x->is_vain = true;
		wait(d, x, RESTING, MAILBOX_ROUTE_RETRY_MS, now);
		return;
	}
	x->keeper = keepers[x->turn];
	tell(d, x, MAILBOX_ROUTE_REQUEST_KEYS);
	wait(d, x, ASKING, MAILBOX_ROUTE_KEYS_MS, now);
}

static void open_it(struct mailbox_routes *d, struct detour *x)
{
	x->state = OPEN;
	x->due = MONO_NEVER;
	tell(d, x, MAILBOX_ROUTE_OPEN);
}

void mailbox_routes_on_keys(struct mailbox_routes *d, const struct peer_id *to)
{
	struct detour *x = find(d, to);

	if (x && x->state == ASKING)
		open_it(d, x);
}

static void choose(struct mailbox_routes *d, struct detour *x)
{
	x->state = CHOOSING;
	x->due = MONO_NEVER;
	x->is_vain = false;
	tell(d, x, MAILBOX_ROUTE_CHOOSE);
}

static void next_keeper(struct mailbox_routes *d, struct detour *x)
{
	close_it(d, x);
	x->turn++;
	choose(d, x);
}

void mailbox_routes_on_refused(struct mailbox_routes *d, const struct peer_id *to)
{
	struct detour *x = find(d, to);

	if (x && x->state == OPEN)
		next_keeper(d, x);
}

void mailbox_routes_on_node_up(struct mailbox_routes *d)
{
	struct detour *x, *next;

	HASH_ITER(hh, d->all, x, next)
		if (x->state == RESTING && x->is_vain)
			choose(d, x);
}

void mailbox_routes_on_node_down(struct mailbox_routes *d, const struct peer_id *keeper)
{
	struct detour *x, *next;

	HASH_ITER(hh, d->all, x, next)
		if ((x->state == OPEN || x->state == ASKING) && peer_id_eq(&x->keeper, keeper)) {
			close_it(d, x);
			choose(d, x); /* whoever is the `turn`th of those who are left */
		}
}

const struct peer_id *mailbox_routes_get_node(const struct mailbox_routes *d, const struct peer_id *to)
{
	const struct detour *x = find(d, to);

	return x && x->state == OPEN ? &x->keeper : NULL;
}

const struct peer_id *mailbox_routes_get_recipient(const struct mailbox_routes *d, const struct peer_id *keeper, size_t i)
{
	for (const struct detour *x = d->all; x; x = x->hh.next)
		if (x->state == OPEN && peer_id_eq(&x->keeper, keeper) && i-- == 0)
			return &x->to;
	return NULL;
}

/* ---- time ---- */

mono_t mailbox_routes_deadline(const struct mailbox_routes *d)
{
	return d->due;
}

void mailbox_routes_tick(struct mailbox_routes *d, mono_t now)
{
	struct detour *x, *next;

	if (!mono_reached(d->due, now))
		return;
	d->due = MONO_NEVER;
	HASH_ITER(hh, d->all, x, next)
		if (!mono_reached(x->due, now))
			d->due = mono_min(d->due, x->due);
		else if (x->state == RESTING)
			choose(d, x);
		else if (x->state == ASKING)
			open_it(d, x);
}

bool mailbox_routes_next(struct mailbox_routes *d, struct mailbox_route_decision *ret)
{
	struct list *first = list_first(&d->told);

	if (!first)
		return false;
	*ret = list_entry(first, struct told, node)->x;
	list_remove(first);
	free(list_entry(first, struct told, node));
	return true;
}
