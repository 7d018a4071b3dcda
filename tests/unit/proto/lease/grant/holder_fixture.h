/* SPDX-License-Identifier: Apache-2.0 */
/* holder_fixture.h: one node that requests the lease "db", and four voters whose answers the test supplies. The node's
 * own voter runs normally. */
#ifndef P2POS_TESTS_UNIT_PROTO_LEASE_HOLDER_FIXTURE_H
#define P2POS_TESTS_UNIT_PROTO_LEASE_HOLDER_FIXTURE_H

#include "proto/lease/leases.h"

#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#include <string.h>

#define VOTERS 5 /* the first is the node itself */
#define TERM   LEASE_TERM_MS
#define MARGIN 3000
#define USABLE_MS (TERM - TERM / 100) /* the usable part of a term, after the allowance for clock drift */

static struct leases *node;
static struct rng_seeded rng;
static struct peer_id ids[VOTERS + 1];
static struct snapshot list, longer;
static int64_t ms;

/* The node's most recent output. */
static struct lease_ask ask[VOTERS + 1]; /* the last request to each voter */
static uint64_t id[VOTERS + 1];          /* 0: answered, or none */
static unsigned asks, syncs, losses;     /* totals */
static struct leases_decision last_event;      /* the last event for clients */

static inline mono_t now(void)
{
	return mono_add_ms(t0, ms);
}

static inline wall_t wall(void)
{
	return wall_add_ns(at("2026-06-01T13:00:00Z"), ms * NS_PER_MS);
}

static inline uint64_t wall_ms(void)
{
	return (uint64_t)wall().sec * 1000 + (uint64_t)wall().nsec / 1000000;
}

static inline void drain_output(void)
{
	struct leases_decision d;

	while (leases_next(node, &d)) {
		unsigned to = 0;

		while (to <= VOTERS && !peer_id_eq(&ids[to], &d.peer))
			to++;
		if (d.kind == LEASES_ASK && !peer_id_is_none(&d.ask.to)) { /* test_voters.c covers forwarding */
			leases_answered(node, d.id, P2P_ERR_CLOSED, NULL, wall(), now());
		} else if (d.kind == LEASES_ASK) {
			assert_in_range(to, 1, VOTERS);
			ask[to] = d.ask;
			id[to] = d.id;
			asks++;
		} else if (d.kind == LEASES_STORE) {
			leases_stored(node, d.id, true, wall(), now());
		} else if (d.kind == LEASES_VOTERS_ASK) { /* so the cluster never has an agreed voter set */
			leases_voters_answered(node, d.id, P2P_ERR_CLOSED, BYTES_NONE, wall(), now());
		} else if (d.kind == LEASES_SYNC) {
			syncs++;
		} else if (d.kind >= LEASES_TAKEN) {
			last_event = d;
			losses += d.kind == LEASES_LOST;
		}
	}
}

static inline void pass(int64_t for_ms)
{
	for (int64_t end = ms + for_ms; ms < end;) {
		ms++;
		if (mono_reached(leases_deadline(node), now()))
			leases_tick(node, wall(), now());
		drain_output();
	}
}

static inline void say(unsigned who, struct lease_answer a)
{
	uint64_t to = id[who];

	assert_true(to);
	id[who] = 0;
	a.longest_ms = a.longest_ms ? a.longest_ms : TERM;
	leases_answered(node, to, 0, &a, wall(), now());
	drain_output();
}

#define SAY(who, ...) say(who, (struct lease_answer){__VA_ARGS__})

static inline bool holds(void)
{
	return leases_holds(node, "db", now());
}

static inline struct leases_view view(void)
{
	struct leases_view v;

	(void)leases_get(node, "db", now(), &v);
	return v;
}

static inline void want(int64_t term_ms, bool prefer)
{
	const struct leases_want w = {.term_ms = term_ms, .margin_ms = MARGIN < term_ms / 2 ? MARGIN : 0, .prefer = prefer};

	assert_ok(leases_take(node, "db", &w, wall(), now()));
	drain_output();
}

/* Acquires the lease with the node's own vote and two others. */
static inline void held(void)
{
	want(TERM, false);
	for (unsigned i = 1; i <= 2; i++)
		SAY(i, .vote = LEASE_YES);
	for (unsigned i = 1; i <= 2; i++)
		SAY(i, .vote = LEASE_YES);
	assert_int_equal(last_event.kind, LEASES_TAKEN);
	assert_true(holds());
	for (unsigned i = 1; i <= 2; i++) /* the holder tells the voters that it has won */
		SAY(i, .vote = LEASE_YES);
}

static inline struct snapshot list_of(const char *issued_at, unsigned members)
{
	struct key_pair admin = person(9);
	struct admin_proof proof = proof_for("prod", 9, 8, "2026-01-01T00:00:00Z", "2027-01-01T00:00:00Z");
	struct member_list m = {0};
	struct snapshot s;

	for (unsigned i = 0; i < members; i++)
		assert_ok(member_list_add(&m, &ids[i]));
	assert_ok(snapshot_build(&s, "prod", at(issued_at), &m, &proof, &admin, NULL));
	member_list_deinit(&m);
	return s;
}

static inline int set_up(void **state)
{
	struct key_pair key = person(0x40);
	struct leases_opts o = {.identity = &key, .rng = &rng.rng};

	(void)state;
	for (unsigned i = 0; i <= VOTERS; i++)
		ids[i] = person_id((uint8_t)(0x40 + i));
	list = list_of("2026-06-01T12:00:00Z", VOTERS);
	longer = list_of("2026-06-01T12:30:00Z", VOTERS + 1);
	memset(ask, 0, sizeof(ask));
	memset(id, 0, sizeof(id));
	last_event = (struct leases_decision){0};
	asks = syncs = 0;
	ms = 0;
	rng_seed(&rng, 1);
	node = leases_new(&o, wall(), now());
	leases_list(node, &list, wall(), now());
	pass(TERM); /* its own voter begins to vote */
	return 0;
}

static inline int tear_down(void **state)
{
	(void)state;
	leases_free(node);
	snapshot_deinit(&list);
	snapshot_deinit(&longer);
	return 0;
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

#endif
