/* SPDX-License-Identifier: Apache-2.0 */
/* A simulated network of fifty nodes that each know a few others. The target has moved, and only the nodes closest to
 * it know its new address. */
#include "proto/libp2p/kad_lookup.h"

#include <sodium.h>

#include "proto/base/rng.h"
#include "proto/multi/varint.h"
#include "tests/lib/p2ptest.h"

#define NODES      50
#define NEAREST    3     /* nodes that know the new address */
#define KNOWN      6     /* other nodes in each response */
#define FOUND_MS   10000 /* time limit, also with malicious nodes */
#define EVENTS_MAX 64

struct node {
	struct kad_peer self; /* its real address */
	struct kad_id at;
	bool lies;
};

struct event {
	mono_t when;
	size_t who; /* NODES if no node is at the address */
	struct peer_id asked;
	bool is_found; /* a successful dial to the target */
};

struct network {
	struct rng_seeded rng;
	struct node nodes[NODES]; /* the last one is the target */
	struct kad_lookup lookup;
	mono_t now;
	size_t event_count;
	struct event events[EVENTS_MAX];
	size_t asked, tried;
};

static struct maddr addr_of(unsigned number)
{
	struct maddr_ip ip = {.family = 4, .ip = {10, (uint8_t)(number >> 16), (uint8_t)(number >> 8), (uint8_t)number}, .port = 4100};
	struct maddr a;

	maddr_from_ip_tcp(&ip, &a);
	return a;
}

static struct peer_id new_id(struct network *t)
{
	uint8_t raw[38] = {0x00, 0x24, 0x08, 0x01, 0x12, 0x20};
	struct peer_id id;

	rng_fill(&t->rng.rng, raw + 6, 32);
	assert_ok(peer_id_from_bytes(bytes_of(raw, sizeof(raw)), &id));
	return id;
}

static size_t rank(const struct network *t, size_t who)
{
	size_t nearer = 0;

	for (size_t i = 0; i < NODES - 1; i++)
		nearer += kad_cmp(&t->nodes[NODES - 1].at, &t->nodes[i].at, &t->nodes[who].at) < 0;
	return nearer;
}

static void begin(struct network *t, uint64_t seed, size_t liars)
{
	*t = (struct network){.now = t0};
	rng_seed(&t->rng, seed);
	for (size_t i = 0; i < NODES; i++) {
		struct node *n = &t->nodes[i];

		n->self = (struct kad_peer){.id = new_id(t), .addr_count = 1, .addrs = {addr_of((unsigned)i + 1)}};
		kad_id_of(&n->self.id, &n->at);
		n->lies = i >= 3 && i < 3 + liars;
	}
	for (size_t i = 0; i < NODES - 1; i++) /* the closest node is always honest */
		t->nodes[i].lies = t->nodes[i].lies && rank(t, i) > 0;
	kad_lookup_init(&t->lookup, &t->nodes[NODES - 1].self.id, t->now);
	/* Start with two distant nodes, and with three of the malicious ones if there are any. */
	for (size_t i = 0, far = 0; i < NODES - 1 && far < 2; i++)
		if (!t->nodes[i].lies && rank(t, i) >= NODES / 2) {
			kad_lookup_add(&t->lookup, &t->nodes[i].self);
			far++;
		}
	for (size_t i = 3; i < 6 && liars; i++)
		kad_lookup_add(&t->lookup, &t->nodes[i].self);
}

/* Responds with a wrong address for the target, real nodes at wrong addresses, and nonexistent close nodes. */
static void lie(struct network *t, struct kad_answer *a)
{
	struct kad_peer p = t->nodes[NODES - 1].self;

	p.addrs[0] = addr_of(0x20000u + (unsigned)rng_below(&t->rng.rng, 1000));
	(void)kad_answer_add(a, &p);
	for (size_t i = 0; i < KAD_PEERS_MAX; i++) {
		if (i % 2) {
			p.id = t->nodes[rng_below(&t->rng.rng, NODES - 1)].self.id;
		} else {
			struct kad_id at;

			do {
				p.id = new_id(t);
				kad_id_of(&p.id, &at);
			} while ((at.at[0] ^ t->nodes[NODES - 1].at.at[0]) >> 2); /* closer than most nodes */
		}
		(void)kad_answer_add(a, &p);
	}
}

static void answer(struct network *t, size_t who, struct kad_answer *a)
{
	struct kad_peer moved = t->nodes[NODES - 1].self;

	if (t->nodes[who].lies) {
		lie(t, a);
		return;
	}
	if (rank(t, who) >= NEAREST)
		moved.addrs[0] = addr_of(0x10000u); /* its old address */
	(void)kad_answer_add(a, &moved);
	for (size_t i = 0; i < KNOWN; i++) {
		size_t best = rng_below(&t->rng.rng, NODES - 1);

		/* Return the closest of a few random nodes. */
		for (unsigned k = 0; k < 3; k++) {
			size_t other = rng_below(&t->rng.rng, NODES - 1);

			if (rank(t, other) < rank(t, best))
				best = other;
		}
		(void)kad_answer_add(a, &t->nodes[best].self);
	}
}

static size_t who_is_at(const struct network *t, const struct kad_peer *p)
{
	for (size_t i = 0; i < NODES; i++)
		for (size_t k = 0; k < p->addr_count; k++)
			if (maddr_eq(&p->addrs[k], &t->nodes[i].self.addrs[0]) && peer_id_eq(&p->id, &t->nodes[i].self.id))
				return i;
	return NODES;
}

static void plan(struct network *t, const struct kad_peer *p, bool is_found)
{
	struct event e = {.who = who_is_at(t, p), .asked = p->id, .is_found = is_found};

	/* A request to a wrong address times out, as behind a firewall that drops packets. */
	e.when = mono_add_ms(t->now, e.who < NODES ? 20 + (int64_t)rng_below(&t->rng.rng, 100) : KAD_ANSWER_MS);
	assert_true(t->event_count < EVENTS_MAX);
	t->events[t->event_count++] = e;
}

static void happen(struct network *t, const struct event *e)
{
	struct peer_id target = t->nodes[NODES - 1].self.id;
	struct buf out = BUF_INIT;
	struct kad_answer a;
	uint64_t len;
	size_t head;

	if (e->who == NODES) {
		kad_lookup_failed(&t->lookup, &e->asked);
		return;
	}
	kad_answer_begin(&a, &target);
	answer(t, e->who, &a);
	assert_ok(kad_answer_end(&a, &out));
	assert_ok(varint_read(buf_bytes(&out), VARINT_BYTES_MAX, &len, &head));
	kad_lookup_answer(&t->lookup, &e->asked, bytes_from(buf_bytes(&out), head), NULL, NULL);
	buf_deinit(&out);
}

/* Returns the duration of the lookup in ms, or -1 if it failed. */
static int64_t search(struct network *t)
{
	while (!kad_lookup_is_over(&t->lookup, t->now)) {
		mono_t next = kad_lookup_deadline(&t->lookup, t->now);
		const struct kad_peer *p;
		size_t first = 0;
		struct event e;

		while ((p = kad_lookup_next(&t->lookup, t->now))) {
			plan(t, p, false);
			t->asked++;
		}
		while ((p = kad_lookup_found(&t->lookup))) {
			t->tried++;
			if (who_is_at(t, p) < NODES)
				plan(t, p, true);
		}
		for (size_t i = 1; i < t->event_count; i++)
			if (mono_before(t->events[i].when, t->events[first].when))
				first = i;
		if (!t->event_count || mono_before(next, t->events[first].when)) {
			t->now = next;
			continue;
		}
		e = t->events[first];
		t->events[first] = t->events[--t->event_count];
		t->now = mono_max(t->now, e.when);
		if (e.is_found)
			return mono_since_ms(t->now, t0);
		happen(t, &e);
	}
	return -1;
}

static void runs(size_t liars)
{
	for (uint64_t seed = 1; seed <= 200; seed++) {
		static struct network t;
		char what[64];
		int64_t ms;

		begin(&t, seed, liars);
		ms = search(&t);
		(void)snprintf(what, sizeof(what), "seed %d: %d ms, %zu asked", (int)seed, (int)ms, t.asked);
		assert_that(ms >= 0 && ms < FOUND_MS, what);
		assert_that(t.asked <= KAD_ASKED_MAX && t.tried <= KAD_FOUND_MAX, what);
		kad_lookup_deinit(&t.lookup);
	}
}

static void a_moved_peer_is_found_among_fifty(void **state)
{
	(void)state;
	runs(0);
}

static void it_is_found_despite_ten_malicious_peers(void **state)
{
	(void)state;
	runs(10);
}

static void a_lookup_for_an_unreachable_peer_ends(void **state)
{
	static struct network t;

	(void)state;
	begin(&t, 1, 0);
	t.nodes[NODES - 1].self.addrs[0] = addr_of(0x30000u);
	for (size_t i = 0; i < NODES - 1; i++)
		t.nodes[i].lies = i % 2;
	t.nodes[NODES - 1].self.addr_count = 0; /* the target has no address */
	assert_int_equal(search(&t), -1);
	assert_true(mono_since_ms(t.now, t0) <= KAD_LOOKUP_MS);
	assert_true(t.asked <= KAD_ASKED_MAX);
	kad_lookup_deinit(&t.lookup);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_moved_peer_is_found_among_fifty),
		cmocka_unit_test(it_is_found_despite_ten_malicious_peers),
		cmocka_unit_test(a_lookup_for_an_unreachable_peer_ends),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
