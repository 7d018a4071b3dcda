/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/delivery.h"

#include <assert.h>
#include <stdlib.h>

#include "proto/base/list.h"
#include "proto/base/mem.h"

#define uthash_malloc(size) xmalloc(size)
#include <uthash.h>

/* After each try, changed by a fifth (M-13). */
static const int64_t patience_ms[DELIVERY_TRIES] = {2000, 4000, 8000, 16000, 30000};

/* A message on its way. */
struct letter {
	struct list node; /* in lane.window, in the order of sending */
	struct list turn; /* in post.to_send */
	struct lane *lane;
	struct message_id id;
	unsigned tries;
	mono_t due; /* then it has no answer; NEVER until it was sent */
	size_t len;
	uint8_t raw[];
};

/* A receiver. */
struct lane {
	struct peer_id peer;
	bool is_there;
	bool by_detour;   /* … over another one */
	bool is_new_detour; /* nothing was fetched for this mailbox node yet */
	bool is_full;     /* the recipient itself refused a message for lack of room */
	bool was_batch_refused; /* for lack of room, since the last fetch */
	bool waits;       /* the store has more than the window */
	bool has_held;    /* and such that somebody else has already */
	bool is_fetching; /* it was asked for more … */
	enum delivery_selection which; /* … of these … */
	size_t batch;          /* … so many; 0: DELIVERY_BATCH */
	mono_t full_until; /* it had no room: not before this … */
	int64_t full_ms;   /* … because it had none for so long; 0: it has */
	size_t count;
	struct list window; /* struct letter */
	struct list hungry; /* in post.hungry */
	UT_hash_handle hh;
};

/* What became of one. */
struct end {
	struct list node;
	struct delivery_decision d;
};

struct delivery {
	struct rng *rng;
	struct lane *lanes;
	struct list to_send; /* struct letter */
	struct list ended;   /* struct end */
	struct list hungry;  /* struct lane: a batch is to be fetched */
	size_t letters, bytes, fetching;
	mono_t due; /* no letter and no lane is due before */
};

struct delivery *delivery_new(struct rng *rng)
{
	struct delivery *p = xcalloc(1, sizeof(*p));

	p->rng = rng;
	p->due = MONO_NEVER;
	list_init(&p->to_send);
	list_init(&p->ended);
	list_init(&p->hungry);
	return p;
}

static void letter_free(struct delivery *p, struct letter *l)
{
	list_remove(&l->node);
	list_remove(&l->turn);
	l->lane->count--;
	p->letters--;
	p->bytes -= l->len;
	free(l);
}

static void empty(struct delivery *p, struct lane *lane)
{
	list_each(node, &lane->window)
		letter_free(p, list_entry(node, struct letter, node));
}

/* Its window is empty. */
static void lane_free(struct delivery *p, struct lane *lane)
{
	list_remove(&lane->hungry);
	HASH_DEL(p->lanes, lane);
	free(lane);
}

void delivery_free(struct delivery *p)
{
	struct lane *lane, *next;

	if (!p)
		return;
	HASH_ITER(hh, p->lanes, lane, next) {
		empty(p, lane);
		lane_free(p, lane);
	}
	list_each(node, &p->ended) {
		list_remove(node);
		free(list_entry(node, struct end, node));
	}
	free(p);
}

static struct lane *lane_of(struct delivery *p, const struct peer_id *peer)
{
	struct lane *lane;

	HASH_FIND(hh, p->lanes, peer, sizeof(*peer), lane);
	if (lane)
		return lane;
	lane = xcalloc(1, sizeof(*lane));
	lane->peer = *peer;
	lane->full_until = MONO_ZERO;
	list_init(&lane->window);
	HASH_ADD(hh, p->lanes, peer, sizeof(lane->peer), lane);
	return lane;
}

/* Nothing is known of it that delivery_set_reachable() or delivery_on_stored() would not say again. */
static void forget(struct delivery *p, struct lane *lane)
{
	if (!lane->is_there && !lane->waits && !lane->has_held && !lane->is_fetching && lane->count == 0)
		lane_free(p, lane);
}

/* Asks the store for the next ones once all before them are answered. */
static void feed(struct delivery *p, struct lane *lane, mono_t now)
{
	if (!lane->is_there || !lane->waits || lane->is_fetching || lane->count > 0 || list_is_linked(&lane->hungry))
		return;
	if (mono_reached(lane->full_until, now))
		list_append(&p->hungry, &lane->hungry);
	else
		p->due = mono_min(p->due, lane->full_until);
}

static void on_its_way(struct delivery *p, struct lane *lane, const struct delivery_message *from)
{
	struct letter *l = xcalloc(1, sizeof(*l) + from->raw.len);

	l->lane = lane;
	l->id = from->id;
	l->tries = from->tries < DELIVERY_TRIES ? from->tries : DELIVERY_TRIES - 1;
	l->due = MONO_NEVER;
	l->len = from->raw.len;
	memcpy(l->raw, from->raw.at, from->raw.len);
	list_append(&lane->window, &l->node);
	list_append(&p->to_send, &l->turn);
	lane->count++;
	p->letters++;
	p->bytes += l->len;
}

/* ---- facts ---- */

void delivery_on_stored(struct delivery *p, const struct peer_id *to, const struct delivery_message *l, mono_t now)
{
	struct lane *lane = lane_of(p, to);
	bool has_window = lane->by_detour ? !lane->is_new_detour && lane->count == 0 : lane->count < DELIVERY_WINDOW_MAX;

	if (lane->is_there && !lane->waits && has_window && p->bytes + l->raw.len <= DELIVERY_BYTES_MAX) {
		on_its_way(p, lane, l);
		return;
	}
	lane->waits = true;
	feed(p, lane, now);
}

void delivery_on_backlog(struct delivery *p, const struct peer_id *to, mono_t now)
{
	struct lane *lane = lane_of(p, to);

	lane->waits = true;
	feed(p, lane, now);
}

static void reach(struct delivery *p, struct lane *lane, bool is_there, bool by_detour, mono_t now)
{
	if (!is_there || lane->by_detour != by_detour) { /* what was on its way goes another way, or later */
		lane->waits = lane->waits || lane->count > 0;
		lane->full_until = MONO_ZERO;
		lane->batch = 0;
		lane->is_full = false;
		lane->is_new_detour = by_detour;
		lane->has_held |= lane->which == DELIVERY_SELECT_HELD; /* the last batch may be unconfirmed */
		list_remove(&lane->hungry);
		empty(p, lane);
	}
	lane->is_there = is_there;
	lane->by_detour = by_detour;
	lane->waits |= lane->has_held && !by_detour;
	feed(p, lane, now);
	forget(p, lane);
}

void delivery_set_reachable(struct delivery *p, const struct peer_id *to, bool is_there, mono_t now)
{
	struct lane *lane = lane_of(p, to);

	if (is_there || !lane->by_detour)
		reach(p, lane, is_there, false, now);
}

void delivery_set_mailbox_route(struct delivery *p, const struct peer_id *to, bool is_open, mono_t now)
{
	struct lane *lane = lane_of(p, to);

	if (!lane->is_there || lane->by_detour)
		reach(p, lane, is_open, is_open, now);
}

void delivery_on_held_backlog(struct delivery *p, const struct peer_id *to, mono_t now)
{
	struct lane *lane = lane_of(p, to);

	lane->has_held = true;
	lane->waits |= lane->is_there && !lane->by_detour;
	feed(p, lane, now);
}

void delivery_on_fetched(struct delivery *p, const struct peer_id *to, const struct delivery_message *l, size_t count, bool more, mono_t now)
{
	struct lane *lane = lane_of(p, to);

	assert(lane->is_fetching && lane->count == 0);
	lane->is_fetching = false;
	p->fetching--;
	lane->was_batch_refused = false;
	if ((lane->which == DELIVERY_SELECT_OWN) != lane->by_detour || lane->is_new_detour) {
		count = 0; /* the route changed during the fetch, and other messages may come first now */
		more = true;
	} else if (lane->which == DELIVERY_SELECT_HELD) {
		lane->has_held = more || !lane->is_there;
		more = true; /* behind them come those that nobody has */
	}
	if (lane->is_there) {
		lane->waits = more;
		for (size_t i = 0; i < count; i++)
			on_its_way(p, lane, &l[i]);
		feed(p, lane, now);
	}
	forget(p, lane);
}

static void end(struct delivery *p, const struct letter *l, enum delivery_action what, enum message_refusal why)
{
	struct end *e = xcalloc(1, sizeof(*e));

	e->d = (struct delivery_decision){.what = what, .peer = l->lane->peer, .id = l->id, .tries = l->tries, .why = why};
	list_append(&p->ended, &e->node);
}

/* All that is on its way gets the same answer: that is one time. */
static void no_room(struct delivery *p, struct lane *lane, mono_t now)
{
	lane->waits = true;
	lane->has_held |= lane->which == DELIVERY_SELECT_HELD;
	lane->batch = 0;
	if (!mono_reached(lane->full_until, now))
		return;
	lane->full_ms = lane->full_ms ? 2 * lane->full_ms : DELIVERY_FULL_MS_MIN;
	if (lane->full_ms > DELIVERY_FULL_MS_MAX)
		lane->full_ms = DELIVERY_FULL_MS_MAX;
	lane->full_until = mono_add_ms(now, rng_jitter(p->rng, lane->full_ms, 20));
}

void delivery_on_fetch_failed(struct delivery *p, const struct peer_id *to, mono_t now)
{
	struct lane *lane = lane_of(p, to);

	assert(lane->is_fetching && lane->count == 0);
	lane->is_fetching = false;
	p->fetching--;
	no_room(p, lane, now);
	feed(p, lane, now);
}

void delivery_on_held(struct delivery *p, const struct peer_id *to, const struct message_id *id, mono_t now)
{
	struct lane *lane = lane_of(p, to);

	list_each(node, &lane->window) {
		struct letter *l = list_entry(node, struct letter, node);

		if (!message_id_eq(&l->id, id))
			continue;
		lane->full_ms = 0;
		lane->has_held = true;
		end(p, l, DELIVERY_HELD, MESSAGE_NONE);
		letter_free(p, l);
		break;
	}
	feed(p, lane, now);
	forget(p, lane);
}

void delivery_on_ack(struct delivery *p, const struct peer_id *from, const struct message_ack *v, mono_t now)
{
	struct lane *lane = lane_of(p, from);

	/* Answers come in the order of sending, so it is one of the first. */
	list_each(node, &lane->window) {
		struct letter *l = list_entry(node, struct letter, node);

		if (!message_id_eq(&l->id, &v->id))
			continue;
		/* A control message needs no room, so it can be accepted behind one that was refused. */
		lane->was_batch_refused |= v->refusal == MESSAGE_FULL;
		lane->is_full = lane->was_batch_refused && !lane->by_detour;
		if (v->refusal == MESSAGE_FULL) {
			no_room(p, lane, now);
		} else {
			lane->full_ms = 0;
			end(p, l, v->refusal ? DELIVERY_DEAD : DELIVERY_DONE, v->refusal);
		}
		letter_free(p, l);
		break;
	}
	feed(p, lane, now);
	forget(p, lane);
}

void delivery_on_denied(struct delivery *p, const struct peer_id *to, mono_t now)
{
	struct lane *lane = lane_of(p, to);

	list_each(node, &lane->window) {
		struct letter *l = list_entry(node, struct letter, node);

		end(p, l, DELIVERY_DEAD, MESSAGE_DENIED);
		letter_free(p, l);
	}
	feed(p, lane, now);
	forget(p, lane);
}

/* ---- time ---- */

mono_t delivery_deadline(const struct delivery *p)
{
	return p->due;
}

static void overdue(struct delivery *p, struct letter *l, mono_t now)
{
	l->tries++;
	l->due = MONO_NEVER;
	l->lane->batch = 0;
	if (l->tries == DELIVERY_TRIES && l->lane->by_detour) { /* that says nothing of its receiver */
		struct lane *lane = l->lane;

		l->tries = 0;
		end(p, l, DELIVERY_TRIED, MESSAGE_NONE);
		letter_free(p, l);
		no_room(p, lane, now);
		return;
	}
	if (l->tries == DELIVERY_TRIES) {
		end(p, l, DELIVERY_DEAD, MESSAGE_NO_ANSWER);
		letter_free(p, l);
		return;
	}
	end(p, l, DELIVERY_TRIED, MESSAGE_NONE);
	list_append(&p->to_send, &l->turn);
}

void delivery_tick(struct delivery *p, mono_t now)
{
	struct lane *lane, *next;

	if (!mono_reached(p->due, now))
		return;
	p->due = MONO_NEVER;
	HASH_ITER(hh, p->lanes, lane, next) {
		list_each(node, &lane->window) {
			struct letter *l = list_entry(node, struct letter, node);

			if (mono_reached(l->due, now))
				overdue(p, l, now);
			else
				p->due = mono_min(p->due, l->due);
		}
		feed(p, lane, now);
	}
}

/* ---- decisions ---- */

static void sent(struct delivery *p, struct letter *l, mono_t now)
{
	list_remove(&l->turn);
	l->due = mono_add_ms(now, rng_jitter(p->rng, patience_ms[l->tries], 20));
	p->due = mono_min(p->due, l->due);
}

bool delivery_next(struct delivery *p, mono_t now, struct delivery_decision *ret)
{
	struct lane *lane;
	struct list *first;

	/* What ended comes first, so that the store does not give it again when it is asked for more. */
	if ((first = list_first(&p->ended))) {
		struct end *e = list_entry(first, struct end, node);

		*ret = e->d;
		list_remove(first);
		free(e);
		return true;
	}
	if ((first = list_first(&p->to_send))) {
		struct letter *l = list_entry(first, struct letter, turn);

		*ret = (struct delivery_decision){.what = DELIVERY_SEND, .peer = l->lane->peer, .id = l->id, .tries = l->tries,
			.raw = bytes_of(l->raw, l->len)};
		sent(p, l, now);
		return true;
	}
	first = list_first(&p->hungry);
	if (!first || p->bytes + (p->fetching + 1) * MESSAGE_BYTES_MAX > DELIVERY_BYTES_MAX)
		return false;
	list_remove(first);
	lane = list_entry(first, struct lane, hungry);
	lane->is_fetching = true;
	lane->which = lane->by_detour ? DELIVERY_SELECT_OWN : lane->has_held ? DELIVERY_SELECT_HELD : DELIVERY_SELECT_PENDING;
	lane->batch = !lane->batch ? DELIVERY_BATCH : 2 * lane->batch < DELIVERY_BATCH_MAX ? 2 * lane->batch : DELIVERY_BATCH_MAX;
	*ret = (struct delivery_decision){.what = DELIVERY_FETCH, .which = lane->which, .peer = lane->peer,
		.limit = lane->by_detour ? 1 : lane->batch, .must_unhold = lane->is_new_detour};
	lane->is_new_detour = false;
	p->fetching++;
	return true;
}

void delivery_get_stats(const struct delivery *p, struct delivery_stats *ret)
{
	*ret = (struct delivery_stats){p->letters, p->bytes};
}

bool delivery_is_peer_full(const struct delivery *p, const struct peer_id *to)
{
	const struct lane *lane;

	HASH_FIND(hh, p->lanes, to, sizeof(*to), lane);
	return lane && lane->is_full && (lane->waits || lane->count > 0);
}

bool delivery_is_pending(const struct delivery *p, const struct peer_id *to, const struct message_id *id)
{
	const struct lane *lane;

	HASH_FIND(hh, p->lanes, to, sizeof(*to), lane);
	if (!lane || !id)
		return lane && (lane->waits || lane->count > 0);
	for (const struct list *n = lane->window.next; n != &lane->window; n = n->next)
		if (message_id_eq(&list_entry(n, struct letter, node)->id, id))
			return true;
	return false;
}
