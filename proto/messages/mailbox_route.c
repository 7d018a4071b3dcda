/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/mailbox_route.h"

#include <sodium.h>
#include <stdlib.h>

#include "proto/base/list.h"
#include "proto/base/mem.h"

#define uthash_malloc(size) xmalloc(size)
#include <uthash.h>

enum state { WAITING, CHOOSING, AWAITING_KEYS, OPEN };

/* The route to one offline recipient. */
struct route {
	struct peer_id to, mailbox;
	enum state state;
	unsigned candidate; /* the index of the current mailbox node */
	bool is_exhausted;  /* no candidate has accepted messages */
	mono_t due;
	UT_hash_handle hh;
};

struct queued_decision {
	struct list node;
	struct mailbox_route_decision x;
};

struct mailbox_routes {
	struct route *all;
	struct list decisions; /* struct queued_decision */
	mono_t due;
};

/* ---- ranking ---- */

struct score {
	uint8_t at[8];
};

static struct score compute_score(const struct peer_id *to, const struct peer_id *mailbox)
{
	struct bytes a = peer_id_bytes(to), b = peer_id_bytes(mailbox);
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

size_t mailbox_rank_nodes(
	const struct peer_id *to, const struct peer_id *members, size_t count, struct peer_id ret[MAILBOX_NODES_MAX])
{
	struct score best[MAILBOX_NODES_MAX];
	size_t found = 0;

	for (size_t i = 0; i < count; i++) {
		struct score s = compute_score(to, &members[i]);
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

size_t mailbox_prefer_node(const struct peer_id *first, struct peer_id nodes[MAILBOX_NODES_MAX], size_t count)
{
	size_t at = 0;

	while (at < count && !peer_id_eq(&nodes[at], first))
		at++;
	count += at == count && count < MAILBOX_NODES_MAX;
	for (at = at < count ? at : count - 1; at > 0; at--)
		nodes[at] = nodes[at - 1];
	nodes[0] = *first;
	return count;
}

/* ---- events ---- */

struct mailbox_routes *mailbox_routes_new(void)
{
	struct mailbox_routes *d = xcalloc(1, sizeof(*d));

	list_init(&d->decisions);
	d->due = MONO_NEVER;
	return d;
}

static struct route *find_route(const struct mailbox_routes *d, const struct peer_id *to)
{
	struct route *x;

	HASH_FIND(hh, d->all, to, sizeof(*to), x);
	return x;
}

static void delete_route(struct mailbox_routes *d, struct route *x)
{
	HASH_DEL(d->all, x);
	free(x);
}

void mailbox_routes_free(struct mailbox_routes *d)
{
	struct route *x, *next;

	if (!d)
		return;
	x = d->all;
	HASH_CLEAR(hh, d->all); /* frees only the table; the items stay linked */
	for (; x; x = next) {
		next = x->hh.next;
		free(x);
	}
	list_each(node, &d->decisions) {
		list_remove(node);
		free(list_entry(node, struct queued_decision, node));
	}
	free(d);
}

static void queue_decision(struct mailbox_routes *d, const struct route *x, enum mailbox_route_action what)
{
	struct queued_decision *t = xcalloc(1, sizeof(*t));

	t->x = (struct mailbox_route_decision){what, x->to, x->mailbox};
	list_append(&d->decisions, &t->node);
}

static void set_state_for(struct mailbox_routes *d, struct route *x, enum state state, int64_t ms, mono_t now)
{
	x->state = state;
	x->due = mono_add_ms(now, ms);
	d->due = mono_min(d->due, x->due);
}

void mailbox_routes_request(struct mailbox_routes *d, const struct peer_id *to, mono_t now)
{
	struct route *x = find_route(d, to);

	if (x || HASH_COUNT(d->all) >= MAILBOX_ROUTES_MAX)
		return;
	x = xcalloc(1, sizeof(*x));
	x->to = *to;
	HASH_ADD(hh, d->all, to, sizeof(x->to), x);
	set_state_for(d, x, WAITING, MAILBOX_ROUTE_DELAY_MS, now);
}

static void close_route(struct mailbox_routes *d, struct route *x)
{
	if (x->state == OPEN)
		queue_decision(d, x, MAILBOX_ROUTE_CLOSE);
	x->due = MONO_NEVER;
}

void mailbox_routes_on_recipient_up(struct mailbox_routes *d, const struct peer_id *to)
{
	struct route *x = find_route(d, to);

	if (!x)
		return;
	close_route(d, x);
	delete_route(d, x);
}

void mailbox_routes_set_candidates(
	struct mailbox_routes *d, const struct peer_id *to, const struct peer_id *mailboxes, size_t count, mono_t now)
{
	struct route *x = find_route(d, to);

	if (!x || x->state != CHOOSING)
		return;
	if (x->candidate >= count) {
		x->candidate = 0;
		x->is_exhausted = true;
		set_state_for(d, x, WAITING, MAILBOX_ROUTE_RETRY_MS, now);
		return;
	}
	x->mailbox = mailboxes[x->candidate];
	queue_decision(d, x, MAILBOX_ROUTE_REQUEST_KEYS);
	set_state_for(d, x, AWAITING_KEYS, MAILBOX_ROUTE_KEYS_MS, now);
}

static void open_route(struct mailbox_routes *d, struct route *x)
{
	x->state = OPEN;
	x->due = MONO_NEVER;
	queue_decision(d, x, MAILBOX_ROUTE_OPEN);
}

void mailbox_routes_on_keys(struct mailbox_routes *d, const struct peer_id *to)
{
	struct route *x = find_route(d, to);

	if (x && x->state == AWAITING_KEYS)
		open_route(d, x);
}

static void start_choosing(struct mailbox_routes *d, struct route *x)
{
	x->state = CHOOSING;
	x->due = MONO_NEVER;
	x->is_exhausted = false;
	queue_decision(d, x, MAILBOX_ROUTE_CHOOSE);
}

static void try_next_mailbox(struct mailbox_routes *d, struct route *x)
{
	close_route(d, x);
	x->candidate++;
	start_choosing(d, x);
}

void mailbox_routes_on_refused(struct mailbox_routes *d, const struct peer_id *to)
{
	struct route *x = find_route(d, to);

	if (x && x->state == OPEN)
		try_next_mailbox(d, x);
}

void mailbox_routes_on_node_up(struct mailbox_routes *d)
{
	struct route *x, *next;

	HASH_ITER(hh, d->all, x, next)
		if (x->state == WAITING && x->is_exhausted)
			start_choosing(d, x);
}

void mailbox_routes_on_node_down(struct mailbox_routes *d, const struct peer_id *mailbox)
{
	struct route *x, *next;

	HASH_ITER(hh, d->all, x, next)
		if ((x->state == OPEN || x->state == AWAITING_KEYS) && peer_id_eq(&x->mailbox, mailbox)) {
			close_route(d, x);
			start_choosing(d, x); /* the same index now selects the next of the remaining nodes */
		}
}

const struct peer_id *mailbox_routes_get_node(const struct mailbox_routes *d, const struct peer_id *to)
{
	const struct route *x = find_route(d, to);

	return x && x->state == OPEN ? &x->mailbox : NULL;
}

const struct peer_id *mailbox_routes_get_recipient(
	const struct mailbox_routes *d, const struct peer_id *mailbox, size_t i)
{
	for (const struct route *x = d->all; x; x = x->hh.next)
		if (x->state == OPEN && peer_id_eq(&x->mailbox, mailbox) && i-- == 0)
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
	struct route *x, *next;

	if (!mono_reached(d->due, now))
		return;
	d->due = MONO_NEVER;
	HASH_ITER(hh, d->all, x, next)
		if (!mono_reached(x->due, now))
			d->due = mono_min(d->due, x->due);
		else if (x->state == WAITING)
			start_choosing(d, x);
		else if (x->state == AWAITING_KEYS)
			open_route(d, x);
}

bool mailbox_routes_next(struct mailbox_routes *d, struct mailbox_route_decision *ret)
{
	struct list *first = list_first(&d->decisions);

	if (!first)
		return false;
	*ret = list_entry(first, struct queued_decision, node)->x;
	list_remove(first);
	free(list_entry(first, struct queued_decision, node));
	return true;
}
