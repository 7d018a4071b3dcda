/* SPDX-License-Identifier: Apache-2.0 */
/* The timing of leases among a few members, where each message and each disk write takes a millisecond.
 * tests/sim/leases.c checks safety under faults. */
#include "proto/lease/leases.h"

#include "proto/lease/problems.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NODES   5
#define IN_FLIGHT_MAX    512
#define STEP_MS 1

struct packet {
	int64_t at; /* 0: none */
	unsigned from, to;
	struct leases_decision d;
};

struct node_state {
	struct leases *l;
	struct rng_seeded rng;
	bool is_cut;
	struct leases_kept disk[8];
	size_t kept;
	enum leases_decision_kind told; /* the last event for clients; 0 (LEASES_ASK) = none */
	struct peer_id about;
	int64_t told_at;
	uint64_t token;
};

static struct node_state nodes[NODES];
static struct packet in_flight[IN_FLIGHT_MAX];
static struct key_pair keys[NODES];
static struct peer_id ids[NODES];
static struct snapshot list;
static int64_t ms;

static mono_t now(void)
{
	return mono_add_ms(t0, ms);
}

static wall_t wall(void)
{
	return wall_add_ns(at("2026-06-01T13:00:00Z"), ms * NS_PER_MS);
}

static unsigned find_node(const struct peer_id *id)
{
	for (unsigned i = 0; i < NODES; i++)
		if (peer_id_eq(&ids[i], id))
			return i;
	fail_msg("a packet to an unknown node");
	return 0;
}

/* The receiver gets only what survives the codec. */
static struct leases_decision through_codec(const struct leases_decision *d)
{
	struct leases_decision got = *d;
	struct buf text = BUF_INIT;

	if (d->kind == LEASES_ASK) {
		assert_ok(lease_ask_print(&text, &d->ask));
		assert_ok(lease_ask_parse(buf_bytes(&text), &got.ask));
	} else if (d->kind == LEASES_ANSWER) {
		assert_ok(lease_answer_print(&text, &d->answer));
		assert_ok(lease_answer_parse(buf_bytes(&text), &got.answer));
	}
	buf_deinit(&text);
	return got;
}

static void send(unsigned from, unsigned to, const struct leases_decision *d)
{
	for (size_t i = 0; i < IN_FLIGHT_MAX; i++)
		if (in_flight[i].at == 0) {
			in_flight[i] = (struct packet){ms + 1, from, to, through_codec(d)};
			return;
		}
	fail_msg("the post is full");
}

static void keep(struct node_state *s, const struct leases_kept *k)
{
	size_t i = 0;

	while (i < s->kept && strcmp(s->disk[i].name, k->name) != 0)
		i++;
	assert_true(i < 8);
	s->kept += i == s->kept;
	s->disk[i] = *k;
}

static void pump(unsigned i)
{
	struct leases_decision d;

	while (leases_next(nodes[i].l, &d))
		if (d.kind == LEASES_ASK) {
			send(i, find_node(&d.peer), &d);
		} else if (d.kind == LEASES_ANSWER) {
			send(i, (unsigned)(d.id >> 32), &d);
		} else if (d.kind == LEASES_STORE) {
			keep(&nodes[i], &d.kept);
			send(i, i, &d);
		} else if (d.kind >= LEASES_TAKEN) {
			nodes[i].told = d.kind;
			nodes[i].about = d.peer;
			nodes[i].told_at = ms;
			if (d.token)
				nodes[i].token = d.token;
		}
}

static void deliver(const struct packet *m)
{
	struct node_state *to = &nodes[m->to];

	if (m->d.kind == LEASES_STORE) {
		if (to->l)
			leases_stored(to->l, m->d.id, true, wall(), now());
	} else if (!to->l || to->is_cut || nodes[m->from].is_cut) {
		return;
	} else if (m->d.kind == LEASES_ASK) {
		leases_asked(to->l, (uint64_t)m->from << 32 | m->d.id, &ids[m->from], &m->d.ask, wall(), now());
	} else {
		leases_answered(to->l, m->d.id & UINT32_MAX, 0, &m->d.answer, wall(), now());
	}
	if (to->l)
		pump(m->to);
}

static void pass(int64_t for_ms)
{
	for (int64_t end = ms + for_ms; ms < end; ms += STEP_MS) {
		for (size_t i = 0; i < IN_FLIGHT_MAX; i++)
			if (in_flight[i].at && in_flight[i].at <= ms) {
				struct packet m = in_flight[i];

				in_flight[i].at = 0;
				deliver(&m);
			}
		for (unsigned i = 0; i < NODES; i++)
			if (nodes[i].l && mono_reached(leases_deadline(nodes[i].l), now())) {
				leases_tick(nodes[i].l, wall(), now());
				pump(i);
			}
	}
}

static void start_node(unsigned i)
{
	struct leases_opts o = {.identity = &keys[i], .rng = &nodes[i].rng.rng, .kept = nodes[i].disk,
		.kept_count = nodes[i].kept};

	rng_seed(&nodes[i].rng, i + 1);
	nodes[i].l = leases_new(&o, wall(), now());
	leases_list(nodes[i].l, &list, wall(), now());
	pump(i);
}

static void stop_node(unsigned i)
{
	leases_free(nodes[i].l);
	nodes[i].l = NULL;
}

static int set_up(void **state)
{
	struct member_list m = {0};
	struct key_pair admin = person(9);
	struct admin_proof proof = proof_for("prod", 9, 8, "2026-01-01T00:00:00Z", "2027-01-01T00:00:00Z");

	(void)state;
	memset(nodes, 0, sizeof(nodes));
	memset(in_flight, 0, sizeof(in_flight));
	ms = 0;
	for (unsigned i = 0; i < NODES; i++) {
		keys[i] = person((uint8_t)(0x40 + i));
		ids[i] = person_id((uint8_t)(0x40 + i));
		assert_ok(member_list_add(&m, &ids[i]));
	}
	assert_ok(snapshot_build(&list, "prod", at("2026-06-01T12:00:00Z"), &m, &proof, &admin, NULL));
	member_list_deinit(&m);
	list.reset.number = 1; /* as after `admin revoke` or `member recover` */
	for (unsigned i = 0; i < NODES; i++)
		start_node(i);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	for (unsigned i = 0; i < NODES; i++)
		stop_node(i);
	snapshot_deinit(&list);
	return 0;
}

static void want(unsigned i, bool prefer)
{
	const struct leases_want w = {.term_ms = LEASE_TERM_MS, .margin_ms = 3000, .prefer = prefer};

	assert_ok(leases_take(nodes[i].l, "db", &w, wall(), now()));
	pump(i);
}

static void give(unsigned i, const struct peer_id *next)
{
	assert_ok(leases_leave(nodes[i].l, "db", next, wall(), now()));
	pump(i);
}

static bool holds(unsigned i)
{
	return nodes[i].l && leases_holds(nodes[i].l, "db", now());
}

/* Runs until node `i` holds the lease, and returns the elapsed time. */
static int64_t until_held(unsigned i, int64_t most_ms)
{
	int64_t from = ms;

	while (!holds(i) && ms - from < most_ms)
		pass(1);
	assert_true(holds(i));
	return ms - from;
}

static void the_first_acquisition_waits_one_term_after_startup(void **state)
{
	(void)state;
	want(0, false);
	pass(LEASE_TERM_MS - 100);
	assert_false(holds(0));
	assert_in_range(until_held(0, 300), 0, 200);
}

static void a_clean_handover_takes_milliseconds(void **state)
{
	uint64_t token;

	(void)state;
	want(0, false);
	(void)until_held(0, 11000);
	token = nodes[0].token;
	want(1, false);
	pass(10);
	want(2, false);
	pass(30000);
	assert_true(holds(0) && !holds(1) && !holds(2));
	give(0, NULL);
	assert_in_range(until_held(1, 100), 0, 20); /* it waited longest */
	assert_true(nodes[1].token > token);
	give(1, &ids[2]);
	assert_in_range(until_held(2, 100), 0, 20);
}

static void a_dead_holder_is_replaced_within_its_term(void **state)
{
	(void)state;
	want(0, false);
	(void)until_held(0, 11000);
	want(1, false);
	pass(10);
	want(2, false);
	pass(5000);
	stop_node(0);
	assert_in_range(until_held(1, 11000), LEASE_TERM_MS / 2, LEASE_TERM_MS + 500);
	assert_false(holds(2));
}

static void a_partitioned_holder_stops_before_another_starts(void **state)
{
	(void)state;
	want(0, false);
	(void)until_held(0, 11000);
	want(1, false);
	pass(5000);
	nodes[0].is_cut = true;
	while (holds(0)) {
		assert_false(holds(1));
		if (nodes[0].told == LEASES_LOST) /* it was notified in time */
			assert_in_range(ms - nodes[0].told_at, 0, 3000);
		pass(1);
	}
	assert_int_equal(nodes[0].told, LEASES_LOST);
	(void)until_held(1, 3000);
}

static void a_rolling_restart_loses_no_lease(void **state)
{
	(void)state;
	want(0, false);
	(void)until_held(0, 11000);
	for (unsigned i = 1; i < NODES; i++) {
		pass(1000);
		stop_node(i);
		pass(1500);
		start_node(i);
		assert_true(holds(0));
	}
	pass(20000);
	assert_true(holds(0));
	assert_int_equal(nodes[0].told, LEASES_TAKEN);
}

static void a_holder_keeps_its_lease_across_a_restart(void **state)
{
	struct leases_want again = {.term_ms = LEASE_TERM_MS, .margin_ms = 3000};
	struct leases_view v;
	uint64_t token;

	(void)state;
	want(0, false);
	(void)until_held(0, 11000);
	pass(4000);
	token = nodes[0].token;
	assert_true(leases_get(nodes[0].l, "db", now(), &v));
	stop_node(0);
	pass(1000);
	start_node(0);
	again.token = token;
	again.own = v.own;
	assert_ok(leases_take(nodes[0].l, "db", &again, wall(), now()));
	pump(0);
	assert_in_range(until_held(0, 500), 0, 300);
	assert_int_equal(nodes[0].token, token);
}

static void a_holder_yields_to_a_preferred_node(void **state)
{
	(void)state;
	want(0, false);
	(void)until_held(0, 11000);
	want(1, true);
	pass(5000);
	assert_int_equal(nodes[0].told, LEASES_WANTED);
	assert_true(peer_id_eq(&nodes[0].about, &ids[1]));
	give(0, &ids[1]);
	(void)until_held(1, 50);
}

static void a_withdrawn_waiter_delays_no_other(void **state)
{
	(void)state;
	want(0, false);
	(void)until_held(0, 11000);
	want(1, false);
	pass(10);
	want(2, false);
	pass(10);
	give(1, NULL);
	pass(10);
	give(0, NULL);
	assert_in_range(until_held(2, 100), 0, 20);
}

static void a_drained_node_releases_its_leases_and_acquires_none(void **state)
{
	(void)state;
	want(0, false);
	(void)until_held(0, 11000);
	want(1, false);
	pass(10);
	want(2, false);
	pass(10);
	leases_drain(nodes[1].l, true, wall(), now());
	pump(1);
	pass(10);
	leases_drain(nodes[0].l, true, wall(), now());
	pump(0);
	pass(10);
	assert_int_equal(nodes[0].told, LEASES_WANTED);
	assert_true(peer_id_eq(&nodes[0].about, &ids[2]));
	assert_int_equal(leases_held(nodes[0].l), 1);
	give(0, NULL);
	assert_int_equal(leases_held(nodes[0].l), 0);
	assert_in_range(until_held(2, 100), 0, 20);
	/* A client on that node has to wait longer, even if no other candidate is left. */
	want(0, false);
	give(2, &ids[0]);
	pass(15000);
	assert_false(holds(0) || holds(1));
	leases_drain(nodes[1].l, false, wall(), now());
	pump(1);
	assert_in_range(until_held(1, 100), 0, 60);
}

static void a_drained_node_can_acquire_the_restart_lease(void **state)
{
	const struct leases_want w = {.term_ms = LEASE_TERM_MS, .margin_ms = 3000};

	(void)state;
	leases_drain(nodes[0].l, true, wall(), now());
	assert_ok(leases_take(nodes[0].l, LEASE_RESTART, &w, wall(), now()));
	pump(0);
	pass(LEASE_TERM_MS + 300);
	assert_true(leases_holds(nodes[0].l, LEASE_RESTART, now()));
	assert_int_equal(nodes[0].told, LEASES_TAKEN);
	assert_int_equal(leases_held(nodes[0].l), 0);
}

static void a_job_does_not_start_beside_the_restart_lease(void **state)
{
	const struct leases_want w = {.term_ms = LEASE_TERM_MS, .margin_ms = 3000};

	(void)state;
	pass(LEASE_TERM_MS + 300);
	assert_ok(leases_take(nodes[0].l, LEASE_RESTART, &w, wall(), now()));
	assert_ok(leases_take(nodes[0].l, "job.a", &w, wall(), now()));
	pump(0);
	pass(3000);
	assert_true(leases_holds(nodes[0].l, LEASE_RESTART, now()));
	assert_false(leases_holds(nodes[0].l, "job.a", now()));
	assert_ok(leases_leave(nodes[0].l, LEASE_RESTART, NULL, wall(), now()));
	pump(0);
	pass(3000);
	assert_true(leases_holds(nodes[0].l, "job.a", now()));
	/* A running job is not affected. */
	assert_ok(leases_take(nodes[0].l, LEASE_RESTART, &w, wall(), now()));
	pump(0);
	pass(LEASE_TERM_MS);
	assert_true(leases_holds(nodes[0].l, LEASE_RESTART, now()) && leases_holds(nodes[0].l, "job.a", now()));
	assert_int_equal(nodes[0].told, LEASES_TAKEN);
}

static void a_job_or_restart_that_waits_out_the_first_term_is_no_vacancy(void **state)
{
	const struct leases_want w = {.term_ms = LEASE_TERM_MS, .margin_ms = 3000};
	const bool is_online[NODES] = {true, true, true};
	struct lease_problems p[2] = {0};

	(void)state;
	assert_ok(leases_take(nodes[0].l, "job.a", &w, wall(), now()));
	assert_ok(leases_take(nodes[0].l, LEASE_RESTART, &w, wall(), now()));
	assert_ok(leases_take(nodes[0].l, "plain", &w, wall(), now()));
	pump(0);
	for (size_t step = 0; step < 50; step++) {
		pass(100);
		lease_problems_update(&p[step % 2], nodes[step % 2].l, is_online, 0, now());
		while (lease_problems_next(&p[step % 2], &(struct lease_problem_event){0}))
			;
	}
	for (size_t i = 0; i < 2; i++) {
		assert_int_equal(lease_problems_count_vacancies(&p[i]), 1);
		assert_string_equal(lease_problems_vacancy_at(&p[i], 0)->name, "plain");
		lease_problems_deinit(&p[i]);
	}
}

static void a_job_that_waits_only_on_a_drained_node_is_a_vacancy(void **state)
{
	const struct leases_want w = {.term_ms = LEASE_TERM_MS, .margin_ms = 3000};
	const bool is_online[NODES] = {true, true, true};
	struct lease_problems p = {0};

	(void)state;
	pass(LEASE_TERM_MS + 300);
	leases_drain(nodes[0].l, true, wall(), now());
	assert_ok(leases_take(nodes[0].l, "job.a", &w, wall(), now()));
	pump(0);
	for (size_t step = 0; step < 50; step++) {
		pass(100);
		lease_problems_update(&p, nodes[0].l, is_online, 0, now());
		while (lease_problems_next(&p, &(struct lease_problem_event){0}))
			;
	}
	assert_int_equal(lease_problems_count_vacancies(&p), 1);
	assert_string_equal(lease_problems_vacancy_at(&p, 0)->name, "job.a");
	lease_problems_deinit(&p);
}

static void an_abandoned_lease_is_free_after_its_term(void **state)
{
	const struct leases_want w = {.term_ms = LEASE_TERM_MS};

	(void)state;
	want(0, false);
	(void)until_held(0, 11000);
	leases_abandon(nodes[0].l, "db", wall(), now());
	assert_err(leases_take(nodes[0].l, "db", &w, wall(), now()), P2P_ERR_EXISTS);
	pass(LEASE_TERM_MS);
	want(0, false);
	(void)until_held(0, 1000);
}

static void votes_of_a_duplicate_identity_do_not_count(void **state)
{
	(void)state;
	for (unsigned i = 0; i < NODES; i++)
		for (unsigned duplicate = 2; duplicate < NODES; duplicate++)
			leases_set_duplicate(nodes[i].l, &ids[duplicate], true, wall(), now());
	want(0, false);
	pass(30000);
	assert_false(holds(0)); /* two votes of five */
}

static void a_minority_acquires_no_lease(void **state)
{
	(void)state;
	for (unsigned i = 2; i < NODES; i++)
		nodes[i].is_cut = true;
	want(0, false);
	pass(30000);
	assert_false(holds(0));
	nodes[2].is_cut = false;
	(void)until_held(0, 5000);
}

static void numbers_out_of_range_are_refused(void **state)
{
	static const struct leases_want bad[] = {{.term_ms = LEASE_TERM_MS_MIN - 1},
		{.term_ms = LEASE_TERM_MS_MAX + 1}, {.term_ms = LEASE_TERM_MS, .margin_ms = -1},
		{.term_ms = LEASE_TERM_MS_MIN, .margin_ms = LEASE_TERM_MS_MIN / 2 + 1}};
	const struct leases_want w = {.term_ms = LEASE_TERM_MS};
	char name[16];

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		assert_err(leases_take(nodes[0].l, "db", &bad[i], wall(), now()), P2P_ERR_INVALID);
	assert_err(leases_take(nodes[0].l, "d b", &w, wall(), now()), P2P_ERR_INVALID);
	for (int i = 0; i < LEASES_WANTS_MAX; i++) {
		(void)snprintf(name, sizeof(name), "n%d", i);
		assert_ok(leases_take(nodes[0].l, name, &w, wall(), now()));
	}
	assert_err(leases_take(nodes[0].l, "one-more", &w, wall(), now()), P2P_ERR_FULL);
}

static void a_long_term_applies_once_all_voters_know_it(void **state)
{
	const struct leases_want w = {.term_ms = 60000};
	struct leases_view v;

	(void)state;
	nodes[4].is_cut = true;
	assert_ok(leases_take(nodes[0].l, "db", &w, wall(), now()));
	pump(0);
	(void)until_held(0, 61000);
	pass(20000);
	(void)leases_get(nodes[0].l, "db", now(), &v);
	assert_in_range(v.hard_ms, 1, LEASE_TERM_MS); /* a voter might forget the longer term */
	nodes[4].is_cut = false;
	pass(61000); /* its voter has abstained for long enough */
	(void)leases_get(nodes[0].l, "db", now(), &v);
	assert_in_range(v.hard_ms, LEASE_TERM_MS + 1, 60000);
}

static bool used(unsigned i)
{
	return leases_are_used(nodes[i].l, now());
}

static void every_voter_knows_whether_leases_are_used(void **state)
{
	(void)state;
	pass(100);
	assert_false(used(0) || used(3));
	want(0, false);
	(void)until_held(0, 11000);
	assert_true(used(0) && used(3));
	stop_node(3); /* after a restart it remembers only that it made a promise */
	start_node(3);
	assert_true(used(3));
	give(0, NULL);
	pass(LEASE_TERM_MS + 1000);
	assert_false(used(0) || used(3));
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_first_acquisition_waits_one_term_after_startup),
		TEST(a_clean_handover_takes_milliseconds),
		TEST(a_dead_holder_is_replaced_within_its_term),
		TEST(a_partitioned_holder_stops_before_another_starts),
		TEST(a_rolling_restart_loses_no_lease),
		TEST(a_holder_keeps_its_lease_across_a_restart),
		TEST(a_holder_yields_to_a_preferred_node),
		TEST(a_withdrawn_waiter_delays_no_other),
		TEST(a_drained_node_releases_its_leases_and_acquires_none),
		TEST(a_drained_node_can_acquire_the_restart_lease),
		TEST(a_job_or_restart_that_waits_out_the_first_term_is_no_vacancy),
		TEST(a_job_that_waits_only_on_a_drained_node_is_a_vacancy),
		TEST(a_job_does_not_start_beside_the_restart_lease),
		TEST(an_abandoned_lease_is_free_after_its_term),
		TEST(votes_of_a_duplicate_identity_do_not_count),
		TEST(a_minority_acquires_no_lease),
		TEST(numbers_out_of_range_are_refused),
		TEST(a_long_term_applies_once_all_voters_know_it),
		TEST(every_voter_knows_whether_leases_are_used),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
