/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/delivery.h"

#include <assert.h>
#include <stdlib.h>

#include "proto/base/list.h"
#include "proto/base/mem.h"

#define uthash_malloc(size) xmalloc(size)
#include <uthash.h>

/* The time to wait for an acknowledgement after each try, with 20% jitter (M-13). */
static const int64_t ack_timeout_ms[DELIVERY_TRIES] = {2000, 4000, 8000, 16000, 30000};

/* A message in flight. */
struct entry {
	struct list node;      /* in peer_queue.window, in the order of sending */
	struct list send_node; /* in delivery.to_send */
	struct peer_queue *queue;
	struct message_id id;
	unsigned tries;
	mono_t due; /* when the acknowledgement is overdue; MONO_NEVER until it is sent */
	size_t len;
	uint8_t raw[];
};

/* The state of one recipient. */
struct peer_queue {
	struct peer_id peer;
	bool is_reachable;
	bool via_mailbox;              /* it is reachable only through a mailbox node */
	bool is_new_mailbox;           /* nothing was fetched for this mailbox node yet */
	bool is_full;                  /* the recipient itself refused a message for lack of room */
	bool was_batch_refused;        /* for lack of room, since the last fetch */
	bool has_backlog;              /* the database has messages that are not in the window */
	bool has_held;                 /* the database has messages that a mailbox node holds */
	bool may_have_copies;          /* a fetch for a mailbox node has left out those of other senders */
	bool is_fetching;              /* a fetch is outstanding */
	enum delivery_selection which; /* the selection of the last fetch */
	size_t batch;                  /* the size of the last fetch; 0: start at DELIVERY_BATCH */
	mono_t full_until;             /* the end of the backoff */
	int64_t full_ms;               /* the length of the backoff; 0: none */
	size_t count;
	struct list window;   /* struct entry */
	struct list to_fetch; /* in delivery.to_fetch */
	UT_hash_handle hh;
};

/* A change of state that the caller has not collected yet. */
struct result {
	struct list node;
	struct delivery_decision d;
};

struct delivery {
	struct rng *rng;
	struct peer_queue *queues;
	struct list to_send;  /* struct entry */
	struct list results;  /* struct result */
	struct list to_fetch; /* struct peer_queue that needs its next batch */
	size_t messages, bytes, fetching;
	mono_t due; /* no entry or queue is due before this */
};

struct delivery *delivery_new(struct rng *rng)
{
	struct delivery *p = xcalloc(1, sizeof(*p));

	p->rng = rng;
	p->due = MONO_NEVER;
	list_init(&p->to_send);
	list_init(&p->results);
	list_init(&p->to_fetch);
	return p;
}

static mono_t find_oldest_due(struct peer_queue *queue)
{
	const struct list *oldest = list_first(&queue->window);

	return oldest ? list_entry(oldest, struct entry, node)->due : MONO_NEVER;
}

static void free_entry(struct delivery *p, struct entry *l)
{
	list_remove(&l->node);
	p->due = mono_min(p->due, find_oldest_due(l->queue));
	list_remove(&l->send_node);
	l->queue->count--;
	p->messages--;
	p->bytes -= l->len;
	free(l);
}

static void clear_window(struct delivery *p, struct peer_queue *queue)
{
	list_each(node, &queue->window)
		free_entry(p, list_entry(node, struct entry, node));
}

/* The window must be empty. */
static void free_queue(struct delivery *p, struct peer_queue *queue)
{
	list_remove(&queue->to_fetch);
	HASH_DEL(p->queues, queue);
	free(queue);
}

void delivery_free(struct delivery *p)
{
	struct peer_queue *queue, *next;

	if (!p)
		return;
	HASH_ITER(hh, p->queues, queue, next) {
		clear_window(p, queue);
		free_queue(p, queue);
	}
	list_each(node, &p->results) {
		list_remove(node);
		free(list_entry(node, struct result, node));
	}
	free(p);
}

static struct peer_queue *get_queue(struct delivery *p, const struct peer_id *peer)
{
	struct peer_queue *queue;

	HASH_FIND(hh, p->queues, peer, sizeof(*peer), queue);
	if (queue)
		return queue;
	queue = xcalloc(1, sizeof(*queue));
	queue->peer = *peer;
	queue->full_until = MONO_ZERO;
	list_init(&queue->window);
	HASH_ADD(hh, p->queues, peer, sizeof(queue->peer), queue);
	return queue;
}

/* Frees a queue without state. The next event for its recipient creates it again. */
static void free_queue_if_unused(struct delivery *p, struct peer_queue *queue)
{
	if (queue->has_backlog || queue->has_held || queue->may_have_copies)
		return;
	if (!queue->is_reachable && !queue->is_fetching && queue->count == 0)
		free_queue(p, queue);
}

/* Schedules the next fetch once the window is empty and the backoff has ended. */
static void schedule_fetch(struct delivery *p, struct peer_queue *queue, mono_t now)
{
	if (!queue->is_reachable || !queue->has_backlog || queue->is_fetching || queue->count > 0 ||
		list_is_linked(&queue->to_fetch))
		return;
	if (mono_reached(queue->full_until, now))
		list_append(&p->to_fetch, &queue->to_fetch);
	else
		p->due = mono_min(p->due, queue->full_until);
}

static void add_to_window(struct delivery *p, struct peer_queue *queue, const struct delivery_message *from)
{
	struct entry *l = xcalloc(1, sizeof(*l) + from->raw.len);

	l->queue = queue;
	l->id = from->id;
	l->tries = from->tries < DELIVERY_TRIES ? from->tries : DELIVERY_TRIES - 1;
	l->due = MONO_NEVER;
	l->len = from->raw.len;
	memcpy(l->raw, from->raw.at, from->raw.len);
	list_append(&queue->window, &l->node);
	list_append(&p->to_send, &l->send_node);
	queue->count++;
	p->messages++;
	p->bytes += l->len;
}

/* ---- events ---- */

void delivery_on_stored(struct delivery *p, const struct peer_id *to, const struct delivery_message *l, mono_t now)
{
	struct peer_queue *queue = get_queue(p, to);
	bool has_window =
		queue->via_mailbox ? !queue->is_new_mailbox && queue->count == 0 : queue->count < DELIVERY_WINDOW_MAX;

	if (queue->is_reachable && !queue->has_backlog && has_window && p->bytes + l->raw.len <= DELIVERY_BYTES_MAX) {
		add_to_window(p, queue, l);
		return;
	}
	queue->has_backlog = true;
	schedule_fetch(p, queue, now);
}

void delivery_on_backlog(struct delivery *p, const struct peer_id *to, mono_t now)
{
	struct peer_queue *queue = get_queue(p, to);

	queue->has_backlog = true;
	schedule_fetch(p, queue, now);
}

static void set_route(struct delivery *p, struct peer_queue *queue, bool is_reachable, bool via_mailbox, mono_t now)
{
	if (!is_reachable || queue->via_mailbox != via_mailbox) { /* messages in flight are fetched again later */
		queue->has_backlog = queue->has_backlog || queue->count > 0;
		queue->full_until = MONO_ZERO;
		queue->batch = 0;
		queue->is_full = false;
		queue->is_new_mailbox = via_mailbox;
		queue->has_held |= queue->which == DELIVERY_SELECT_HELD; /* the last batch may be unconfirmed */
		list_remove(&queue->to_fetch);
		clear_window(p, queue);
	}
	queue->is_reachable = is_reachable;
	queue->via_mailbox = via_mailbox;
	queue->has_backlog |= queue->has_held && !via_mailbox;
	if (is_reachable && !via_mailbox) {
		queue->has_backlog |= queue->may_have_copies;
		queue->may_have_copies = false;
	}
	schedule_fetch(p, queue, now);
	free_queue_if_unused(p, queue);
}

void delivery_set_reachable(struct delivery *p, const struct peer_id *to, bool is_reachable, mono_t now)
{
	struct peer_queue *queue = get_queue(p, to);

	if (is_reachable || !queue->via_mailbox)
		set_route(p, queue, is_reachable, false, now);
}

void delivery_set_mailbox_route(struct delivery *p, const struct peer_id *to, bool is_open, mono_t now)
{
	struct peer_queue *queue = get_queue(p, to);

	if (!queue->is_reachable || queue->via_mailbox)
		set_route(p, queue, is_open, is_open, now);
}

void delivery_on_held_backlog(struct delivery *p, const struct peer_id *to, mono_t now)
{
	struct peer_queue *queue = get_queue(p, to);

	queue->has_held = true;
	queue->has_backlog |= queue->is_reachable && !queue->via_mailbox;
	schedule_fetch(p, queue, now);
}

void delivery_on_fetched(struct delivery *p, const struct peer_id *to, const struct delivery_message *l, size_t count,
	bool more, mono_t now)
{
	struct peer_queue *queue = get_queue(p, to);

	assert(queue->is_fetching && queue->count == 0);
	queue->is_fetching = false;
	p->fetching--;
	queue->was_batch_refused = false;
	if ((queue->which == DELIVERY_SELECT_OWN) != queue->via_mailbox || queue->is_new_mailbox) {
		count = 0; /* the route changed during the fetch, and other messages may come first now */
		more = true;
	} else if (queue->which == DELIVERY_SELECT_HELD) {
		queue->has_held = more || !queue->is_reachable;
		more = true; /* the pending messages follow the held ones */
	}
	if (queue->is_reachable) {
		queue->has_backlog = more;
		for (size_t i = 0; i < count; i++)
			add_to_window(p, queue, &l[i]);
		schedule_fetch(p, queue, now);
	}
	free_queue_if_unused(p, queue);
}

static void queue_result(struct delivery *p, const struct entry *l, enum delivery_action what, enum message_refusal why)
{
	struct result *e = xcalloc(1, sizeof(*e));

	e->d = (struct delivery_decision){
		.what = what, .peer = l->queue->peer, .id = l->id, .tries = l->tries, .why = why};
	list_append(&p->results, &e->node);
}

/* A full recipient refuses every message in flight, and all those refusals count as one for the backoff. */
static void back_off(struct delivery *p, struct peer_queue *queue, mono_t now)
{
	queue->has_backlog = true;
	queue->has_held |= queue->which == DELIVERY_SELECT_HELD;
	queue->batch = 0;
	if (!mono_reached(queue->full_until, now))
		return;
	queue->full_ms = queue->full_ms ? 2 * queue->full_ms : DELIVERY_FULL_MS_MIN;
	if (queue->full_ms > DELIVERY_FULL_MS_MAX)
		queue->full_ms = DELIVERY_FULL_MS_MAX;
	queue->full_until = mono_add_ms(now, rng_jitter(p->rng, queue->full_ms, 20));
}

void delivery_on_fetch_failed(struct delivery *p, const struct peer_id *to, mono_t now)
{
	struct peer_queue *queue = get_queue(p, to);

	assert(queue->is_fetching && queue->count == 0);
	queue->is_fetching = false;
	p->fetching--;
	back_off(p, queue, now);
	schedule_fetch(p, queue, now);
}

void delivery_on_held(struct delivery *p, const struct peer_id *to, const struct message_id *id, mono_t now)
{
	struct peer_queue *queue = get_queue(p, to);

	list_each(node, &queue->window) {
		struct entry *l = list_entry(node, struct entry, node);

		if (!message_id_eq(&l->id, id))
			continue;
		queue->full_ms = 0;
		queue->has_held = true;
		queue_result(p, l, DELIVERY_HELD, MESSAGE_NONE);
		free_entry(p, l);
		break;
	}
	schedule_fetch(p, queue, now);
	free_queue_if_unused(p, queue);
}

void delivery_on_ack(struct delivery *p, const struct peer_id *from, const struct message_ack *v, mono_t now)
{
	struct peer_queue *queue = get_queue(p, from);

	/* Acknowledgements arrive in the order of sending, so the search ends early. */
	list_each(node, &queue->window) {
		struct entry *l = list_entry(node, struct entry, node);

		if (!message_id_eq(&l->id, &v->id))
			continue;
		/* A control message needs no room, so it can be accepted behind one that was refused. */
		queue->was_batch_refused |= v->refusal == MESSAGE_FULL;
		queue->is_full = queue->was_batch_refused && !queue->via_mailbox;
		if (v->refusal == MESSAGE_FULL) {
			back_off(p, queue, now);
		} else {
			queue->full_ms = 0;
			queue_result(p, l, v->refusal ? DELIVERY_DEAD : DELIVERY_DONE, v->refusal);
		}
		free_entry(p, l);
		break;
	}
	schedule_fetch(p, queue, now);
	free_queue_if_unused(p, queue);
}

bool delivery_withdraw(struct delivery *p, const struct peer_id *to, const struct message_id *id, mono_t now)
{
	struct peer_queue *queue = get_queue(p, to);
	bool was_in_flight = false;

	list_each (node, &queue->window)
		if (message_id_eq(&list_entry(node, struct entry, node)->id, id)) {
			free_entry(p, list_entry(node, struct entry, node));
			was_in_flight = true;
		}
	/* Recording another try would make the dead message pending again. */
	list_each (node, &p->results) {
		struct result *e = list_entry(node, struct result, node);

		if (e->d.what == DELIVERY_TRIED && message_id_eq(&e->d.id, id)) {
			list_remove(node);
			free(e);
		}
	}
	schedule_fetch(p, queue, now);
	free_queue_if_unused(p, queue);
	return was_in_flight;
}

void delivery_on_denied(struct delivery *p, const struct peer_id *to, mono_t now)
{
	struct peer_queue *queue = get_queue(p, to);

	list_each(node, &queue->window) {
		struct entry *l = list_entry(node, struct entry, node);

		queue_result(p, l, DELIVERY_DEAD, MESSAGE_DENIED);
		free_entry(p, l);
	}
	schedule_fetch(p, queue, now);
	free_queue_if_unused(p, queue);
}

/* ---- time ---- */

mono_t delivery_deadline(const struct delivery *p)
{
	return p->due;
}

static void handle_timeout(struct delivery *p, struct entry *l, mono_t now)
{
	l->tries++;
	l->due = MONO_NEVER;
	l->queue->batch = 0;
	if (l->tries == DELIVERY_TRIES && l->queue->via_mailbox) { /* a silent mailbox node must not fail it */
		struct peer_queue *queue = l->queue;

		l->tries = 0;
		queue_result(p, l, DELIVERY_TRIED, MESSAGE_NONE);
		free_entry(p, l);
		back_off(p, queue, now);
		return;
	}
	if (l->tries == DELIVERY_TRIES) {
		queue_result(p, l, DELIVERY_DEAD, MESSAGE_NO_ANSWER);
		free_entry(p, l);
		return;
	}
	queue_result(p, l, DELIVERY_TRIED, MESSAGE_NONE);
	list_append(&p->to_send, &l->send_node);
}

/* Go-back-N: a retry replaces the stream, so it must repeat the whole window, or later messages would overtake. */
static void retry_window(struct delivery *p, struct peer_queue *queue, mono_t now)
{
	if (queue->was_batch_refused) { /* the refused message has left the window, and the next fetch begins with it */
		clear_window(p, queue);
		return;
	}
	list_each (node, &queue->window) {
		struct entry *l = list_entry(node, struct entry, node);

		list_remove(&l->send_node);
		handle_timeout(p, l, now);
	}
}

void delivery_tick(struct delivery *p, mono_t now)
{
	struct peer_queue *queue, *next;

	if (!mono_reached(p->due, now))
		return;
	p->due = MONO_NEVER;
	HASH_ITER(hh, p->queues, queue, next) {
		if (mono_reached(find_oldest_due(queue), now))
			retry_window(p, queue, now);
		p->due = mono_min(p->due, find_oldest_due(queue));
		schedule_fetch(p, queue, now);
	}
}

/* ---- decisions ---- */

static void mark_sent(struct delivery *p, struct entry *l, mono_t now)
{
	list_remove(&l->send_node);
	l->due = mono_add_ms(now, rng_jitter(p->rng, ack_timeout_ms[l->tries], 20));
	p->due = mono_min(p->due, l->due);
}

bool delivery_next(struct delivery *p, mono_t now, struct delivery_decision *ret)
{
	struct peer_queue *queue;
	struct list *first;

	/* Results come first, so that the database is updated before the next fetch could return the same messages. */
	if ((first = list_first(&p->results))) {
		struct result *e = list_entry(first, struct result, node);

		*ret = e->d;
		list_remove(first);
		free(e);
		return true;
	}
	if ((first = list_first(&p->to_send))) {
		struct entry *l = list_entry(first, struct entry, send_node);

		*ret = (struct delivery_decision){.what = DELIVERY_SEND,
			.peer = l->queue->peer,
			.id = l->id,
			.tries = l->tries,
			.raw = bytes_of(l->raw, l->len)};
		mark_sent(p, l, now);
		return true;
	}
	first = list_first(&p->to_fetch);
	if (!first || p->bytes + (p->fetching + 1) * MESSAGE_BYTES_MAX > DELIVERY_BYTES_MAX)
		return false;
	list_remove(first);
	queue = list_entry(first, struct peer_queue, to_fetch);
	queue->is_fetching = true;
	queue->may_have_copies |= queue->via_mailbox;
	queue->which = queue->via_mailbox ? DELIVERY_SELECT_OWN
		       : queue->has_held  ? DELIVERY_SELECT_HELD
					  : DELIVERY_SELECT_PENDING;
	queue->batch = !queue->batch                           ? DELIVERY_BATCH
		       : 2 * queue->batch < DELIVERY_BATCH_MAX ? 2 * queue->batch
							       : DELIVERY_BATCH_MAX;
	*ret = (struct delivery_decision){.what = DELIVERY_FETCH,
		.which = queue->which,
		.peer = queue->peer,
		.limit = queue->via_mailbox ? 1 : queue->batch,
		.must_unhold = queue->is_new_mailbox};
	queue->is_new_mailbox = false;
	p->fetching++;
	return true;
}

void delivery_get_stats(const struct delivery *p, struct delivery_stats *ret)
{
	*ret = (struct delivery_stats){p->messages, p->bytes};
}

bool delivery_is_peer_full(const struct delivery *p, const struct peer_id *to)
{
	const struct peer_queue *queue;

	HASH_FIND(hh, p->queues, to, sizeof(*to), queue);
	return queue && queue->is_full && (queue->has_backlog || queue->count > 0);
}

bool delivery_is_pending(const struct delivery *p, const struct peer_id *to, const struct message_id *id)
{
	const struct peer_queue *queue;

	HASH_FIND(hh, p->queues, to, sizeof(*to), queue);
	if (!queue || !id)
		return queue && (queue->has_backlog || queue->count > 0);
	for (const struct list *n = queue->window.next; n != &queue->window; n = n->next)
		if (message_id_eq(&list_entry(n, struct entry, node)->id, id))
			return true;
	return false;
}
