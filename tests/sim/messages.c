/* SPDX-License-Identifier: Apache-2.0 */
/* messages.c: five nodes exchange messages for an hour. 5 % of all frames are lost, each node is partitioned 10 % of
 * the time, and processes crash and restart. Every accepted message arrives exactly once, directly or by
 * store-and-forward, or fails with a reason. Seeded bugs are detected. */
#include <stdio.h>
#include <stdlib.h>

#include "proto/base/mem.h"
#include "proto/messages/mailbox_route.h"
#include "proto/messages/delivery.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"
#include "tests/lib/seeds.h"

#define NODES       5
#define MESSAGES    4000
#define SLOTS      (MESSAGES * (1 + NODES))
#define HOUR_MS     3600000
#define SETTLE_MS   600000 /* a final period without loss, in which every message must be settled */
#define LOSS        20     /* one frame in this many is lost */
#define COMMIT_MS   8      /* the longest time that a commit takes */
#define LAZY_MS     1000
#define CLUSTERS    20
#define BUG_SEEDS      200 /* the simulated hours within which each seeded bug must be detected */

enum bug {
	BUG_NONE,
	BUG_EARLY_ACK, /* a receiver acknowledges before it has written */
	BUG_NO_DEDUPLICATION,    /* a receiver does not recognize duplicates */
	BUG_EARLY_DONE,   /* a sender treats a sent message as delivered */
	BUG_COUNT,
};

enum status { ABSENT, PENDING, HELD, DELIVERED, DEAD };

/* The state of one message on both disks. The MESSAGES originals are followed by as many slots per node for the copies
 * that it holds as a mailbox node: the copy of `n` at node `k` is MESSAGES * (1 + k) + n. */
struct message_state {
	uint8_t from, to;
	unsigned tries;
	uint64_t written_seq; /* of the last state change that has reached the disk */
	enum status out;      /* on the sender's disk */
	bool accepted;       /* the sender has confirmed to its client that it is stored */
	bool in;             /* it is on the receiver's disk */
	unsigned deliveries;     /* how often the receiver accepted it as new */
	bool via_mailbox;           /* it first arrived through a mailbox node */
};

enum what { EV_WRITE, EV_STORED, EV_FETCHED, EV_MARKED, EV_FRAME, EV_ARRIVED, EV_ACK, EV_HOLD, EV_COPY_STORED, EV_HELD,
	EV_CUT, EV_HEAL, EV_CRASH };

struct event {
	int64_t ms;
	uint64_t seq;
	enum what what;
	uint8_t who, from;  /* the node that handles the event; the sender of a frame */
	unsigned incarnation;      /* the incarnation of `who`; events for an earlier one are dropped */
	unsigned n;         /* the message; for EV_FETCHED, the receiver */
	enum status status;   /* of EV_MARKED */
	enum delivery_selection which; /* of EV_FETCHED */
	size_t limit; /* of EV_FETCHED */
	unsigned tries;
};

struct node {
	struct delivery *delivery;
	struct mailbox_routes *routes;
	bool is_cut;
	unsigned incarnation;
};

struct sim {
	struct rng_seeded rng;
	enum bug bug;
	int64_t ms;
	uint64_t seq;
	struct node nodes[NODES];
	struct message_state *messages;
	struct event *heap;
	size_t count, cap;
	struct peer_id ids[NODES];
};

/* ---- events ---- */

static bool is_earlier(const struct event *a, const struct event *b)
{
	return a->ms != b->ms ? a->ms < b->ms : a->seq < b->seq;
}

static void schedule(struct sim *t, int64_t ms, struct event e)
{
	size_t i = t->count++;

	if (t->count > t->cap)
		t->heap = xrealloc(t->heap, (t->cap = t->cap ? 2 * t->cap : 1024) * sizeof(*t->heap));
	e.ms = t->ms + ms;
	e.seq = ++t->seq;
	e.incarnation = t->nodes[e.who].incarnation;
	for (; i > 0 && is_earlier(&e, &t->heap[(i - 1) / 2]); i = (i - 1) / 2)
		t->heap[i] = t->heap[(i - 1) / 2];
	t->heap[i] = e;
}

static struct event pop_event(struct sim *t)
{
	struct event first = t->heap[0], last = t->heap[--t->count];
	size_t i = 0, child;

	while ((child = 2 * i + 1) < t->count) {
		if (child + 1 < t->count && is_earlier(&t->heap[child + 1], &t->heap[child]))
			child++;
		if (!is_earlier(&t->heap[child], &last))
			break;
		t->heap[i] = t->heap[child];
		i = child;
	}
	t->heap[i] = last;
	return first;
}

static int64_t random_below(struct sim *t, int64_t n)
{
	return (int64_t)rng_below(&t->rng.rng, (uint64_t)n);
}

static mono_t now(const struct sim *t)
{
	return (mono_t){NS_PER_SEC + t->ms * NS_PER_MS};
}

static bool is_settling(const struct sim *t)
{
	return t->ms >= HOUR_MS;
}

static bool is_lost(struct sim *t)
{
	return !is_settling(t) && random_below(t, LOSS) == 0;
}

/* ---- a node ---- */

static struct delivery_message make_message(unsigned n, unsigned tries)
{
	struct delivery_message l = {.tries = tries, .raw = BYTES_LIT("body")};

	memcpy(l.id.at, &n, sizeof(n));
	return l;
}

static unsigned message_number(const struct message_id *id)
{
	unsigned n;

	memcpy(&n, id->at, sizeof(n));
	return n;
}

static unsigned find_node(const struct sim *t, const struct peer_id *id)
{
	unsigned i = 0;

	while (!peer_id_eq(&t->ids[i], id))
		i++;
	return i;
}

/* A state change is written within a second, and is lost if the process dies first. */
static void store_status(struct sim *t, uint8_t who, unsigned n, enum status status, unsigned tries)
{
	schedule(t, random_below(t, LAZY_MS),
		(struct event){.what = EV_MARKED, .who = who, .n = n, .status = status, .tries = tries});
}

/* The store writes in order, so a change that comes up late has been overwritten already. */
static void write_status(struct sim *t, const struct event *e)
{
	struct message_state *l = &t->messages[e->n];

	if (e->seq <= l->written_seq)
		return;
	l->written_seq = e->seq;
	l->out = l->out == PENDING || (l->out == HELD && e->status != PENDING) ? e->status : l->out;
	l->tries = e->tries;
}

static bool can_reach(const struct sim *t, unsigned a, unsigned b)
{
	return !t->nodes[a].is_cut && !t->nodes[b].is_cut;
}

static void send_frame(struct sim *t, uint8_t who, unsigned to, unsigned n)
{
	const struct peer_id *mailbox = mailbox_routes_get_node(t->nodes[who].routes, &t->ids[to]);
	struct event e = {.what = EV_FRAME, .who = (uint8_t)to, .from = who, .n = n};

	if (!can_reach(t, who, to) && mailbox) {
		e.what = EV_HOLD;
		e.who = (uint8_t)find_node(t, mailbox);
	}
	if (!is_lost(t) && can_reach(t, who, e.who))
		schedule(t, 1 + random_below(t, 40), e);
}

/* Carries out the decisions about mailbox nodes for unreachable recipients. */
static void run_route_decisions(struct sim *t, uint8_t who)
{
	struct node *n = &t->nodes[who];
	struct peer_id mailboxes[MAILBOX_NODES_MAX];
	struct mailbox_route_decision x;

	while (mailbox_routes_next(n->routes, &x)) {
		size_t found = 0;
		size_t count = x.what == MAILBOX_ROUTE_CHOOSE ? mailbox_rank_nodes(&x.to, t->ids, NODES, mailboxes) : 0;

		for (size_t i = 0; i < count; i++)
			if (find_node(t, &mailboxes[i]) != who && can_reach(t, who, find_node(t, &mailboxes[i])))
				mailboxes[found++] = mailboxes[i];
		if (x.what == MAILBOX_ROUTE_CHOOSE)
			mailbox_routes_set_candidates(n->routes, &x.to, mailboxes, found, now(t));
		else if (x.what != MAILBOX_ROUTE_REQUEST_KEYS)
			delivery_set_mailbox_route(n->delivery, &x.to, x.what == MAILBOX_ROUTE_OPEN, now(t));
	}
}

static void run_decisions(struct sim *t, uint8_t who)
{
	struct delivery_decision d;

	run_route_decisions(t, who);

	while (delivery_next(t->nodes[who].delivery, now(t), &d)) {
		unsigned n = message_number(&d.id), to = find_node(t, &d.peer);

		switch (d.what) {
		case DELIVERY_FETCH:
			schedule(t, random_below(t, COMMIT_MS),
				(struct event){.what = EV_FETCHED, .who = who, .n = to, .which = d.which,
				.limit = d.limit});
			break;
		case DELIVERY_SEND:
			send_frame(t, who, to, n);
			if (t->bug == BUG_EARLY_DONE)
				store_status(t, who, n, DELIVERED, 0);
			break;
		case DELIVERY_HELD: store_status(t, who, n, HELD, 0); break;
		case DELIVERY_TRIED: store_status(t, who, n, PENDING, d.tries); break;
		case DELIVERY_DONE: store_status(t, who, n, DELIVERED, 0); break;
		case DELIVERY_DEAD: store_status(t, who, n, DEAD, d.tries); break;
		}
	}
}

static void update_reachability(struct sim *t)
{
	for (uint8_t a = 0; a < NODES; a++) {
		struct node *n = &t->nodes[a];

		for (uint8_t b = 0; b < NODES; b++) {
			if (a == b)
				continue;
			delivery_set_reachable(n->delivery, &t->ids[b], can_reach(t, a, b), now(t));
			if (can_reach(t, a, b))
				mailbox_routes_on_recipient_up(n->routes, &t->ids[b]);
			else
				mailbox_routes_on_node_down(n->routes, &t->ids[b]);
			if (!can_reach(t, a, b) && delivery_is_pending(n->delivery, &t->ids[b], NULL))
				mailbox_routes_request(n->routes, &t->ids[b], now(t));
		}
		mailbox_routes_on_node_up(n->routes);
		run_decisions(t, a);
	}
}

static void start_node(struct sim *t, uint8_t who)
{
	struct node *n = &t->nodes[who];
	bool pending[NODES] = {false}, held[NODES] = {false};

	delivery_free(n->delivery);
	n->delivery = delivery_new(&t->rng.rng);
	mailbox_routes_free(n->routes);
	n->routes = mailbox_routes_new();
	n->incarnation++;
	for (unsigned i = 0; i < SLOTS; i++) {
		pending[t->messages[i].to] |= t->messages[i].from == who && t->messages[i].out == PENDING;
		held[t->messages[i].to] |= t->messages[i].from == who && t->messages[i].out == HELD;
	}
	for (uint8_t i = 0; i < NODES; i++) {
		if (held[i])
			delivery_on_held_backlog(n->delivery, &t->ids[i], now(t));
		if (pending[i])
			delivery_on_backlog(n->delivery, &t->ids[i], now(t));
	}
}

/* Returns the oldest pending messages as the store would, after all earlier state changes. */
static void handle_fetch(struct sim *t, uint8_t who, unsigned to, enum delivery_selection which, size_t limit)
{
	struct delivery_message found[DELIVERY_BATCH_MAX];
	size_t count = 0;
	bool more = false;

	for (size_t i = 0; i < t->count; i++) { /* earlier state changes are written first */
		const struct event *e = &t->heap[i];

		if (e->what == EV_MARKED && e->who == who && e->incarnation == t->nodes[who].incarnation)
			write_status(t, e);
	}
	for (unsigned i = 0; i < (which == DELIVERY_SELECT_OWN ? MESSAGES : SLOTS) && !more; i++) {
		const struct message_state *l = &t->messages[i];

		if (l->from != who || l->to != to || l->out != (which == DELIVERY_SELECT_HELD ? HELD : PENDING))
			continue;
		more = count == limit;
		if (!more)
			found[count++] = make_message(i, l->tries);
	}
	delivery_on_fetched(t->nodes[who].delivery, &t->ids[to], found, count, more, now(t));
}

static void handle_arrival(struct sim *t, const struct event *e)
{
	struct message_state *l = &t->messages[e->n % MESSAGES];

	l->via_mailbox |= !l->in && e->n >= MESSAGES;
	l->deliveries += !l->in || t->bug == BUG_NO_DEDUPLICATION;
	l->in = true;
	if (t->bug != BUG_EARLY_ACK && !is_lost(t) && !t->nodes[e->who].is_cut && !t->nodes[e->from].is_cut)
		schedule(t, 1 + random_below(t, 40),
			(struct event){.what = EV_ACK, .who = e->from, .from = e->who, .n = e->n});
}

static void handle_event(struct sim *t, const struct event *e)
{
	struct node *n = &t->nodes[e->who];
	struct message_state *l = &t->messages[e->n], *copy;
	const struct delivery_message p = make_message(e->n, 0);
	const struct message_ack v = {.id = p.id};

	if (e->incarnation != n->incarnation && e->what != EV_HEAL && e->what != EV_CUT && e->what != EV_CRASH &&
		e->what != EV_WRITE && e->what != EV_FRAME && e->what != EV_HOLD)
		return; /* its process died meanwhile */
	switch (e->what) {
	case EV_WRITE: /* a client submits it; it is confirmed once it is stored */
		schedule(t, random_below(t, COMMIT_MS), (struct event){.what = EV_STORED, .who = e->who, .n = e->n});
		return;
	case EV_STORED:
		l->out = PENDING;
		l->accepted = true;
		delivery_on_stored(n->delivery, &t->ids[l->to], &p, now(t));
		if (!can_reach(t, e->who, l->to))
			mailbox_routes_request(n->routes, &t->ids[l->to], now(t));
		break;
	case EV_HOLD: /* a recipient that the sender cannot reach may be reachable for others */
		schedule(t, random_below(t, COMMIT_MS),
			(struct event){.what = EV_COPY_STORED, .who = e->who, .from = e->from, .n = e->n});
		return;
	case EV_COPY_STORED:
		copy = &t->messages[MESSAGES * (1u + e->who) + e->n];
		if (copy->out == ABSENT) {
			*copy = (struct message_state){.from = e->who, .to = l->to, .out = PENDING};
			delivery_on_backlog(n->delivery, &t->ids[l->to], now(t));
		}
		if (!is_lost(t) && can_reach(t, e->who, e->from))
			schedule(t, 1 + random_below(t, 40),
				(struct event){.what = EV_HELD, .who = e->from, .from = e->who, .n = e->n});
		break;
	case EV_HELD: delivery_on_held(n->delivery, &t->ids[l->to], &p.id, now(t)); break;
	case EV_FETCHED: handle_fetch(t, e->who, e->n, e->which, e->limit); break;
	case EV_MARKED: write_status(t, e); return;
	case EV_FRAME:
		if (t->bug == BUG_EARLY_ACK)
			schedule(t, 1, (struct event){.what = EV_ACK, .who = e->from, .from = e->who, .n = e->n});
		schedule(t, random_below(t, COMMIT_MS),
			(struct event){.what = EV_ARRIVED, .who = e->who, .from = e->from, .n = e->n});
		return;
	case EV_ARRIVED: handle_arrival(t, e); return;
	case EV_ACK: delivery_on_ack(n->delivery, &t->ids[e->from], &v, now(t)); break;
	case EV_CUT:
	case EV_HEAL:
		n->is_cut = e->what == EV_CUT && !is_settling(t);
		update_reachability(t);
		return;
	case EV_CRASH:
		if (!is_settling(t))
			start_node(t, e->who);
		update_reachability(t);
		return;
	}
	run_decisions(t, e->who);
}

/* ---- one simulated hour ---- */

static void schedule_workload(struct sim *t)
{
	t->messages = xcalloc(SLOTS, sizeof(*t->messages));
	for (unsigned i = 0; i < MESSAGES; i++) {
		struct message_state *l = &t->messages[i];

		l->from = (uint8_t)random_below(t, NODES);
		l->to = (uint8_t)((l->from + 1 + random_below(t, NODES - 1)) % NODES);
		schedule(t, random_below(t, HOUR_MS), (struct event){.what = EV_WRITE, .who = l->from, .n = i});
	}
	for (uint8_t i = 0; i < NODES; i++) {
		for (int64_t at = random_below(t, 600000); at < HOUR_MS; at += 300000 + random_below(t, 600000)) {
			schedule(t, at, (struct event){.what = EV_CUT, .who = i});
			schedule(t, at + 30000 + random_below(t, 60000), (struct event){.what = EV_HEAL, .who = i});
		}
		for (int64_t at = random_below(t, 300000); at < HOUR_MS; at += random_below(t, 300000))
			schedule(t, at, (struct event){.what = EV_CRASH, .who = i});
		schedule(t, HOUR_MS, (struct event){.what = EV_HEAL, .who = i});
	}
}

static void tick(struct sim *t)
{
	for (uint8_t i = 0; i < NODES; i++) {
		if (mono_reached(mailbox_routes_deadline(t->nodes[i].routes), now(t))) {
			mailbox_routes_tick(t->nodes[i].routes, now(t));
			run_decisions(t, i);
		}
		if (mono_reached(delivery_deadline(t->nodes[i].delivery), now(t))) {
			delivery_tick(t->nodes[i].delivery, now(t));
			run_decisions(t, i);
		}
	}
}

static int64_t next_ms(const struct sim *t)
{
	int64_t ms = t->count ? t->heap[0].ms : INT64_MAX;

	for (unsigned i = 0; i < NODES; i++) {
		mono_t due = mono_min(delivery_deadline(t->nodes[i].delivery),
			mailbox_routes_deadline(t->nodes[i].routes));
		int64_t at = mono_is_never(due) ? INT64_MAX : (due.ns - NS_PER_SEC + NS_PER_MS - 1) / NS_PER_MS;

		ms = at < ms ? at : ms;
	}
	return ms > t->ms ? ms : t->ms;
}

struct tally {
	unsigned accepted, delivered, dead, lost, duplicates, via_mailbox, stranded;
};

static struct tally run_cluster(uint64_t seed, enum bug bug)
{
	struct sim *t = xcalloc(1, sizeof(*t));
	struct tally total = {0};

	t->bug = bug;
	rng_seed(&t->rng, seed);
	for (uint8_t i = 0; i < NODES; i++) {
		t->ids[i] = person_id((uint8_t)(0x11 + i));
		t->nodes[i].delivery = delivery_new(&t->rng.rng);
		t->nodes[i].routes = mailbox_routes_new();
	}
	schedule_workload(t);
	update_reachability(t);
	while ((t->ms = next_ms(t)) < HOUR_MS + SETTLE_MS) {
		if (t->count && t->heap[0].ms <= t->ms) {
			struct event e = pop_event(t);

			handle_event(t, &e);
		}
		tick(t);
	}
	for (unsigned i = 0; i < MESSAGES; i++) {
		const struct message_state *l = &t->messages[i];

		total.accepted += l->accepted;
		total.delivered += l->in;
		total.dead += l->out == DEAD;
		total.lost += l->accepted && !l->in && l->out != DEAD;
		total.duplicates += l->deliveries > 1;
		total.via_mailbox += l->via_mailbox;
	}
	for (unsigned i = 0; i < SLOTS; i++)
		total.stranded += t->messages[i].out == PENDING || t->messages[i].out == HELD;
	for (unsigned i = 0; i < NODES; i++) {
		delivery_free(t->nodes[i].delivery);
		mailbox_routes_free(t->nodes[i].routes);
	}
	free(t->messages);
	free(t->heap);
	free(t);
	return total;
}

static void every_accepted_message_arrives_once(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(CLUSTERS); seed++) {
		struct tally total = run_cluster(seed, BUG_NONE);

		printf("SEED=%llu: %u accepted, %u delivered, %u of them through a mailbox node, %u dead\n",
			(unsigned long long)seed, total.accepted, total.delivered, total.via_mailbox, total.dead);
		assert_int_equal(total.lost, 0);
		assert_int_equal(total.duplicates, 0);
		assert_int_equal(total.stranded, 0);
		assert_true(total.accepted > MESSAGES * 9 / 10);
		assert_true(total.dead < total.accepted / 100);
		assert_true(total.via_mailbox > 0);
	}
}

static void a_mailbox_node_with_a_route_of_its_own_delivers_its_copies(void **state)
{
	(void)state;
	assert_int_equal(run_cluster(109181383, BUG_NONE).stranded, 0);
}

static void seeded_bugs_are_detected(void **state)
{
	(void)state;
	for (enum bug bug = BUG_NONE + 1; bug < BUG_COUNT; bug++) {
		unsigned detected = 0;

		for (uint64_t seed = 1; seed <= BUG_SEEDS && !detected; seed++) {
			struct tally total = run_cluster(seed, bug);

			detected += total.lost + total.duplicates;
		}
		printf("seeded bug %d: %s\n", bug, detected ? "detected" : "NOT detected");
		assert_true(detected > 0);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_accepted_message_arrives_once),
		cmocka_unit_test(a_mailbox_node_with_a_route_of_its_own_delivers_its_copies),
		cmocka_unit_test(seeded_bugs_are_detected),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
