/* SPDX-License-Identifier: Apache-2.0 */
/* One node that wants a name, and four voters whose answers are written by hand: whom it asks for what, when
 * it has the name, and when it must end what runs under it. Its own vote is as ever. */
#include "proto/lease/leases.h"

#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#include <string.h>

#define VOTERS 5 /* the first is the node itself */
#define TERM   LEASE_TERM_MS
#define MARGIN 3000
#define COUNTS (TERM - TERM / 100) /* so much of a term, for clocks that run unevenly */

static struct leases *node;
static struct rng_seeded rng;
static struct peer_id ids[VOTERS + 1];
static struct snapshot list, longer;
static int64_t ms;

/* What it said last. */
static struct lease_ask ask[VOTERS + 1]; /* to each */
static uint64_t id[VOTERS + 1];          /* 0: answered, or none */
static unsigned asks, syncs, losses;     /* in all */
static struct leases_decision news;      /* of those that are for people */

static mono_t now(void)
{
	return mono_add_ms(t0, ms);
}

static wall_t wall(void)
{
	return wall_add_ns(at("2026-06-01T13:00:00Z"), ms * NS_PER_MS);
}

static uint64_t wall_ms(void)
{
	return (uint64_t)wall().sec * 1000 + (uint64_t)wall().nsec / 1000000;
}

static void hear(void)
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
			news = d;
			losses += d.kind == LEASES_LOST;
		}
	}
}

static void pass(int64_t for_ms)
{
	for (int64_t end = ms + for_ms; ms < end;) {
		ms++;
		if (mono_reached(leases_deadline(node), now()))
			leases_tick(node, wall(), now());
		hear();
	}
}

static void say(unsigned who, struct lease_answer a)
{
	uint64_t to = id[who];

	assert_true(to);
	id[who] = 0;
	a.longest_ms = a.longest_ms ? a.longest_ms : TERM;
	leases_answered(node, to, 0, &a, wall(), now());
	hear();
}

#define SAY(who, ...) say(who, (struct lease_answer){__VA_ARGS__})

static bool holds(void)
{
	return leases_holds(node, "db", now());
}

static struct leases_view view(void)
{
	struct leases_view v;

	(void)leases_get(node, "db", now(), &v);
	return v;
}

static void want(int64_t term_ms, bool prefer)
{
	const struct leases_want w = {.term_ms = term_ms, .margin_ms = MARGIN < term_ms / 2 ? MARGIN : 0, .prefer = prefer};

	assert_ok(leases_take(node, "db", &w, wall(), now()));
	hear();
}

/* The node has it, by its own vote and those of two others. */
static void held(void)
{
	want(TERM, false);
	for (unsigned i = 1; i <= 2; i++)
		SAY(i, .vote = LEASE_YES);
	for (unsigned i = 1; i <= 2; i++)
		SAY(i, .vote = LEASE_YES);
	assert_int_equal(news.kind, LEASES_TAKEN);
	assert_true(holds());
}

static struct snapshot list_of(const char *issued_at, unsigned members)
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

static int set_up(void **state)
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
	news = (struct leases_decision){0};
	asks = syncs = 0;
	ms = 0;
	rng_seed(&rng, 1);
	node = leases_new(&o, wall(), now());
	leases_list(node, &list, wall(), now());
	pass(TERM); /* its own voter begins to vote */
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	leases_free(node);
	snapshot_deinit(&list);
	snapshot_deinit(&longer);
	return 0;
}

static void it_looks_and_takes_with_a_majority(void **state)
{
	(void)state;
	want(TERM, false);
	assert_int_equal(asks, 4);
	for (unsigned i = 1; i < VOTERS; i++) {
		assert_int_equal(ask[i].what, LEASE_LOOK);
		assert_true(ask[i].token == 0 && ask[i].term_ms == TERM && ask[i].longest_ms == 0);
		assert_true(ask[i].waited_ms == 0 && !ask[i].prefer);
	}
	pass(100);
	SAY(1, .vote = LEASE_YES);
	assert_int_equal(asks, 4); /* two of five */
	SAY(2, .vote = LEASE_YES);
	assert_int_equal(asks, 8);
	assert_int_equal(ask[3].what, LEASE_TAKE);
	assert_true(ask[3].token == wall_ms() && ask[3].waited_ms == 0);
	assert_int_equal(view().state, LEASES_WAITING);
	pass(100);
	SAY(1, .vote = LEASE_YES);
	assert_false(holds());
	SAY(2, .vote = LEASE_YES);
	assert_true(holds());
	assert_int_equal(news.kind, LEASES_TAKEN);
	assert_int_equal(news.token, ask[3].token);
	assert_int_equal(view().yes, 3);
	assert_int_equal(view().hard_ms, COUNTS - 100); /* since it asked */
	assert_int_equal(view().left_ms, COUNTS - 100 - MARGIN);
}

static void the_token_is_larger_than_all_that_were_seen(void **state)
{
	uint64_t large = wall_ms() + 100000;

	(void)state;
	want(TERM, false);
	SAY(1, .vote = LEASE_YES, .token = large);
	SAY(2, .vote = LEASE_YES, .token = 7);
	assert_int_equal(ask[1].what, LEASE_TAKE);
	assert_int_equal(ask[1].token, large + 1);
	assert_false(ask[1].prefer); /* that is for those who wait */
}

static void those_who_came_first_go_first(void **state)
{
	(void)state;
	want(TERM, false);
	SAY(1, .vote = LEASE_YES, .ahead = 1);
	SAY(2, .vote = LEASE_YES, .ahead = 2);
	assert_int_equal(asks, 4);
	pass(119); /* 60 ms each */
	assert_int_equal(asks, 4);
	pass(21);
	assert_int_equal(asks, 8);
	assert_int_equal(ask[3].what, LEASE_TAKE);
}

/* When it looks again, after these answers: votes and what is left, of voters 1 to 4; no vote = none comes. */
static int64_t next_look(const struct lease_answer answers[4])
{
	int64_t from;

	want(TERM, false);
	pass(10);
	for (unsigned i = 0; i < 4; i++)
		if (answers[i].vote != LEASE_VOTE_COUNT)
			say(i + 1, answers[i]);
	from = ms;
	while (asks == 4)
		pass(1);
	assert_int_equal(ask[1].what, LEASE_LOOK);
	assert_int_equal(ask[1].waited_ms, ms - TERM);
	return ms - from;
}

static void it_looks_again_when_a_majority_may_be_free(void **state)
{
	static const struct {
		struct lease_answer a[4];
		int64_t after_ms;
	} rows[] = {
		{{{.vote = LEASE_YES}, {.vote = LEASE_HELD, .left_ms = 1000}, {.vote = LEASE_HELD, .left_ms = 2000},
			 {.vote = LEASE_HELD, .left_ms = 3000}}, 1000},
		{{{.vote = LEASE_FRESH, .left_ms = 500}, {.vote = LEASE_FRESH, .left_ms = 700}, {.vote = LEASE_BUSY},
			 {.vote = LEASE_HELD, .left_ms = 3000}}, 700},
		{{{.vote = LEASE_HELD, .left_ms = 5}, {.vote = LEASE_HELD, .left_ms = 5},
			 {.vote = LEASE_HELD, .left_ms = 5}, {.vote = LEASE_HELD, .left_ms = 5}}, 20},
		{{{.vote = LEASE_HELD, .left_ms = 9000}, {.vote = LEASE_HELD, .left_ms = 9000},
			 {.vote = LEASE_HELD, .left_ms = 9000}, {.vote = LEASE_HELD, .left_ms = 9000}}, TERM / 3},
		/* Nothing that a majority says: it is asked soon. */
		{{{.vote = LEASE_LIST}, {.vote = LEASE_LIST}, {.vote = LEASE_LIST}, {.vote = LEASE_YES}}, 400},
		/* Those that say nothing are waited for, for two seconds in all. */
		{{{.vote = LEASE_YES}, {.vote = LEASE_BUSY}, {.vote = LEASE_BUSY}, {.vote = LEASE_VOTE_COUNT}},
			2000 - 10 + 400},
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		assert_int_equal(next_look(rows[i].a), rows[i].after_ms);
		(void)tear_down(state);
		(void)set_up(state);
	}
}

static void why_it_waits_is_told_when_that_changes(void **state)
{
	(void)state;
	want(TERM, false);
	for (unsigned round = 0; round <= 20; round++) { /* one a second */
		struct lease_answer a = {.vote = LEASE_LIST};

		if (round >= 5)
			a = (struct lease_answer){
				.vote = LEASE_HELD, .left_ms = 1000, .holder = ids[round < 15 ? 3 : 4]};
		news = (struct leases_decision){0};
		for (unsigned i = 1; i < VOTERS; i++)
			say(i, a);
		assert_int_equal(news.kind == LEASES_REFUSED, round % 10 == 0); /* and not too often */
		if (round % 10 == 0) {
			assert_int_equal(news.why, round ? LEASES_WHY_HELD : LEASES_WHY_LIST);
			assert_true(peer_id_eq(&news.peer, round ? &a.holder : &PEER_ID_NONE));
		}
		pass(1000);
	}
}

static void answers_of_a_duplicate_identity_do_not_count(void **state)
{
	(void)state;
	leases_set_duplicate(node, &ids[2], true, wall(), now());
	want(TERM, false);
	SAY(1, .vote = LEASE_YES);
	SAY(2, .vote = LEASE_YES);
	assert_int_equal(ask[1].what, LEASE_LOOK);
	SAY(3, .vote = LEASE_YES);
	assert_int_equal(ask[1].what, LEASE_TAKE);
	SAY(1, .vote = LEASE_YES);
	SAY(2, .vote = LEASE_YES);
	assert_false(holds());
	assert_int_equal(view().yes, 2);
	SAY(3, .vote = LEASE_YES);
	assert_true(holds());
	/* One is found out later: what it says extends nothing any more. */
	leases_set_duplicate(node, &ids[3], true, wall(), now());
	pass(4000);
	for (unsigned i = 1; i <= 3; i++)
		SAY(i, .vote = LEASE_YES);
	pass(COUNTS - MARGIN - 4000);
	assert_int_equal(news.kind, LEASES_LOST);
}

static void who_can_get_no_majority_gives_back_what_it_got(void **state)
{
	(void)state;
	want(TERM, false);
	SAY(1, .vote = LEASE_YES);
	SAY(2, .vote = LEASE_YES);
	SAY(1, .vote = LEASE_YES);
	SAY(2, .vote = LEASE_TOKEN);
	SAY(3, .vote = LEASE_HELD, .left_ms = 5000);
	assert_int_equal(ask[1].what, LEASE_TAKE); /* the fourth may say yes */
	SAY(4, .vote = LEASE_HELD, .left_ms = 5000);
	for (unsigned i = 1; i < VOTERS; i++)
		assert_int_equal(ask[i].what, LEASE_GIVE);
	assert_int_equal(view().yes, 0);
	pass(19);
	assert_int_equal(ask[1].what, LEASE_GIVE);
	pass(20 + 250 - 19);
	assert_int_equal(ask[1].what, LEASE_LOOK); /* from the beginning */
}

static void promises_are_collected_for_ten_seconds(void **state)
{
	(void)state;
	want(TERM, false);
	SAY(1, .vote = LEASE_YES);
	SAY(2, .vote = LEASE_YES);
	SAY(1, .vote = LEASE_YES);
	pass(9999);
	assert_int_equal(ask[2].what, LEASE_TAKE);
	pass(1);
	assert_int_equal(ask[2].what, LEASE_GIVE);
}

static void a_long_term_that_it_did_not_tell_of_spoils_the_round(void **state)
{
	(void)state;
	want(TERM, false);
	SAY(1, .vote = LEASE_YES);
	SAY(2, .vote = LEASE_YES);
	SAY(1, .vote = LEASE_YES, .longest_ms = TERM);
	SAY(2, .vote = LEASE_YES, .longest_ms = 60000);
	assert_false(holds());
	assert_int_equal(ask[1].what, LEASE_GIVE);
	pass(270);
	assert_int_equal(ask[1].what, LEASE_LOOK);
	assert_int_equal(ask[1].longest_ms, 60000); /* now everybody hears of it */
}

/* Until it asks again for what it holds: everybody at once. */
static int64_t next_beat(void)
{
	int64_t from = ms;

	while (!id[1])
		pass(1);
	assert_true(id[2]);
	return ms - from;
}

static void it_ends_before_its_promises_do(void **state)
{
	(void)state;
	held();
	pass(COUNTS - MARGIN - next_beat() - 1);
	assert_int_equal(news.kind, LEASES_TAKEN);
	assert_int_equal(view().state, LEASES_HELD);
	pass(1);
	assert_int_equal(news.kind, LEASES_LOST);
	assert_int_equal(view().state, LEASES_ENDING);
	assert_true(holds()); /* within the margin */
	pass(MARGIN - 1);
	assert_true(holds());
	pass(1);
	assert_false(holds());
}

static void after_a_clock_step_it_asks_whether_it_is_superseded(void **state)
{
	(void)state;
	held();
	leases_tick(node, wall_add_ns(wall(), 10000 * NS_PER_MS), now());
	hear();
	assert_true(holds());
	assert_true(id[1] && id[2] && ask[1].what == LEASE_TAKE && ask[1].holding);
	SAY(1, .vote = LEASE_TOKEN, .version = LEASE_WIRE_VERSION, .granted = view().token + 1);
	assert_int_equal(news.kind, LEASES_LOST);
	assert_int_equal(view().hard_ms, 0);
}

static void renewed_it_goes_on(void **state)
{
	(void)state;
	held();
	assert_in_range(next_beat(), 1, TERM / 3);
	for (unsigned i = 0; i < 10; i++) {
		if (i > 0)
			assert_int_equal(next_beat(), TERM / 3);
		SAY(1, .vote = LEASE_YES);
		SAY(2, .vote = LEASE_YES);
		assert_int_equal(view().hard_ms, COUNTS);
	}
	assert_int_equal(news.kind, LEASES_TAKEN);
}

static void promises_hold_when_the_list_changes(void **state)
{
	struct leases_view v;

	(void)state;
	held();
	SAY(3, .vote = LEASE_YES);
	leases_list(node, &longer, wall(), now());
	v = view();
	assert_true(peer_id_eq(&v.holder, &ids[0])); /* its own */
	hear();
	assert_int_equal(view().yes, 4); /* of six */
	assert_true(holds());
	assert_int_equal(ask[VOTERS].what, LEASE_TAKE); /* the new one is asked, too */
	assert_int_equal(ask[VOTERS].token, ask[1].token);
}

static void with_a_new_list_it_looks_again_at_once(void **state)
{
	(void)state;
	want(TERM, false);
	for (unsigned i = 1; i < VOTERS; i++)
		SAY(i, .vote = LEASE_HELD, .left_ms = 9000);
	pass(100);
	leases_list(node, &longer, wall(), now());
	pass(1);
	assert_int_equal(asks, 4 + 5);
	assert_int_equal(ask[VOTERS].what, LEASE_LOOK);
}

static void a_new_list_spoils_no_round(void **state)
{
	(void)state;
	want(TERM, false);
	SAY(1, .vote = LEASE_YES);
	SAY(2, .vote = LEASE_YES);
	SAY(1, .vote = LEASE_YES);
	leases_list(node, &longer, wall(), now());
	pass(100);
	assert_int_equal(ask[1].what, LEASE_TAKE);
	SAY(2, .vote = LEASE_YES);
	SAY(3, .vote = LEASE_YES);
	assert_true(holds());
}

static void who_is_named_next_insists_for_a_second(void **state)
{
	struct lease_ask give = {.what = LEASE_GIVE, .name = "db", .token = 5, .next = ids[0]};

	(void)state;
	want(TERM, false);
	for (unsigned i = 1; i < VOTERS; i++)
		SAY(i, .vote = LEASE_HELD, .left_ms = 5000);
	leases_asked(node, 1, &ids[1], &give, wall(), now());
	hear();
	assert_int_equal(ask[2].what, LEASE_TAKE);
	for (unsigned i = 0; i < 10; i++) { /* they have not heard of it yet */
		SAY(2, .vote = LEASE_HELD, .left_ms = 5000);
		asks = 0;
		pass(19);
		assert_int_equal(asks, 0);
		pass(1);
		assert_int_equal(asks, 1);
	}
	pass(1000 - 200 - 1);
	assert_int_equal(ask[1].what, LEASE_TAKE);
	pass(1);
	assert_int_equal(ask[1].what, LEASE_GIVE);
}

/* ---- what it tells, and how it ends ---- */

static void it_names_who_has_it_or_what_most_say(void **state)
{
	static const struct {
		struct lease_answer a[4]; /* in any order; no vote = none comes */
		enum leases_why why;
		bool has_holder;
	} rows[] = {
		{{{.vote = LEASE_VOTE_COUNT}, {.vote = LEASE_VOTE_COUNT}, {.vote = LEASE_VOTE_COUNT},
			 {.vote = LEASE_FULL}},
			LEASES_WHY_MAJORITY, false},
		{{{.vote = LEASE_VOTE_COUNT}, {.vote = LEASE_VOTE_COUNT}, {.vote = LEASE_FULL}, {.vote = LEASE_FULL}},
			LEASES_WHY_FULL, false},
		{{{.vote = LEASE_LIST}, {.vote = LEASE_LIST}, {.vote = LEASE_LIST}, {.vote = LEASE_FULL}},
			LEASES_WHY_LIST, false},
		{{{.vote = LEASE_HELD, .left_ms = 1000}, {.vote = LEASE_FRESH, .left_ms = 5000},
			 {.vote = LEASE_FRESH, .left_ms = 5000}, {.vote = LEASE_FRESH, .left_ms = 5000}},
			LEASES_WHY_HELD, true},
	};

	for (size_t i = 0; i < 4 * sizeof(rows) / sizeof(rows[0]); i++) {
		want(TERM, false);
		for (unsigned k = 0; k < 4; k++) {
			struct lease_answer a = rows[i / 4].a[(i + k) % 4];

			if (a.vote == LEASE_HELD)
				a.holder = ids[3];
			if (a.vote != LEASE_VOTE_COUNT)
				say(k + 1, a);
		}
		pass(2000);
		assert_int_equal(news.kind, LEASES_REFUSED);
		assert_int_equal(news.why, rows[i / 4].why);
		assert_int_equal(peer_id_eq(&news.peer, &ids[3]), rows[i / 4].has_holder);
		(void)tear_down(state);
		(void)set_up(state);
	}
}

/* The list has its two entries over and over, which count for the majority all the same. */
static void of_too_many_members_that_is_the_reason(void **state)
{
	struct snapshot many = list_of("2026-06-01T12:30:00Z", 2), two = many;
	struct snapshot_member members[LEASES_MEMBERS_MAX + 1];

	(void)state;
	for (size_t i = 0; i <= LEASES_MEMBERS_MAX; i++)
		members[i] = two.members[i % 2];
	many.members = members;
	many.member_count = LEASES_MEMBERS_MAX + 1;
	leases_list(node, &many, wall(), now());
	want(TERM, false);
	pass(2000);
	assert_int_equal(news.kind, LEASES_REFUSED);
	assert_int_equal(news.why, LEASES_WHY_LARGE);
	snapshot_deinit(&two);
}

static void the_token_is_larger_than_what_its_own_voter_promised(void **state)
{
	struct lease_ask take = {.what = LEASE_TAKE, .name = "db", .term_ms = TERM, .list = lease_list_of(&list)};

	(void)state;
	take.token = wall_ms() + 100000;
	want(TERM, false);
	leases_asked(node, 1, &ids[1], &take, wall(), now()); /* after its own answer */
	hear();
	SAY(1, .vote = LEASE_YES, .token = take.token - 1);
	SAY(2, .vote = LEASE_YES);
	assert_int_equal(ask[3].what, LEASE_TAKE);
	assert_int_equal(ask[3].token, take.token + 1);
}

/* What it gave back may still be on its way to a voter, and would take the new promise with it. */
static void a_token_that_was_given_back_is_not_used_again(void **state)
{
	const struct lease_ask other = {.what = LEASE_TAKE, .name = "db", .token = 5, .term_ms = TERM, .list = lease_list_of(&list)};
	uint64_t large = wall_ms() + 100000, first = 0;

	(void)state;
	leases_asked(node, 1, &ids[1], &other, wall(), now()); /* our own voter promises nothing to us */
	hear();
	want(TERM, false);
	for (unsigned round = 0; round < 2; round++) {
		for (unsigned i = 1; i <= 3; i++)
			SAY(i, .vote = LEASE_YES, .token = large);
		assert_int_equal(ask[1].what, LEASE_TAKE);
		assert_true(ask[1].token > large && ask[1].token > first);
		first = ask[1].token;
		for (unsigned i = 1; i < VOTERS && ask[1].what == LEASE_TAKE; i++)
			SAY(i, .vote = LEASE_HELD, .left_ms = 5000);
		assert_int_equal(ask[1].what, LEASE_GIVE);
		pass(20 + 250);
	}
}

static void promises_that_are_nearly_over_are_renewed_first(void **state)
{
	(void)state;
	want(TERM, false);
	SAY(1, .vote = LEASE_YES);
	SAY(2, .vote = LEASE_YES);
	SAY(1, .vote = LEASE_YES);
	pass(7000);
	SAY(2, .vote = LEASE_YES);
	assert_int_not_equal(news.kind, LEASES_TAKEN);
	pass(1);
	SAY(1, .vote = LEASE_YES);
	SAY(2, .vote = LEASE_YES);
	assert_int_equal(news.kind, LEASES_TAKEN);
}

static void who_refuses_a_holder_is_asked_again_when_it_may_agree(void **state)
{
	(void)state;
	held();
	SAY(3, .vote = LEASE_HELD, .left_ms = 3000);
	pass(2999);
	assert_int_equal(id[3], 0);
	pass(1);
	assert_true(id[3]);
}

static void offered_it_takes_at_once_what_it_waits_for(void **state)
{
	struct lease_ask give = {.what = LEASE_GIVE, .name = "db", .token = 5, .next = ids[0]};

	(void)state;
	want(TERM, false);
	leases_asked(node, 1, &ids[1], &give, wall(), now());
	hear();
	assert_int_equal(ask[1].what, LEASE_TAKE);
	(void)tear_down(state);
	(void)set_up(state);
	held();
	leases_asked(node, 1, &ids[1], &give, wall(), now());
	hear();
	assert_int_equal(view().state, LEASES_HELD);
}

static void who_leaves_gives_back_what_it_has(void **state)
{
	uint64_t token;

	(void)state;
	held();
	token = news.token;
	assert_ok(leases_leave(node, "db", &ids[2], wall(), now()));
	hear();
	assert_true(news.kind == LEASES_GIVEN && news.token == token && peer_id_eq(&news.peer, &ids[2]));
	assert_true(ask[1].what == LEASE_GIVE && ask[1].token == token && peer_id_eq(&ask[1].next, &ids[2]));

	(void)tear_down(state);
	(void)set_up(state);
	held();
	token = news.token;
	pass(TERM); /* lost, and over */
	assert_int_equal(news.kind, LEASES_LOST);
	assert_int_equal(
		leases_take(node, "db", &(struct leases_want){.term_ms = TERM}, wall(), now()), P2P_ERR_EXISTS);
	assert_ok(leases_leave(node, "db", NULL, wall(), now()));
	hear();
	assert_int_equal(news.kind, LEASES_GIVEN);
	assert_true(ask[1].what == LEASE_GIVE && ask[1].token == token);

	(void)tear_down(state);
	(void)set_up(state);
	want(TERM, false);
	assert_ok(leases_leave(node, "db", NULL, wall(), now()));
	hear();
	assert_int_not_equal(news.kind, LEASES_GIVEN); /* it had nothing */
	assert_true(ask[1].what == LEASE_GIVE && ask[1].token == 1);
}

/* No renewal is answered. A client stops its work a little before the daemon would tell it to. */
static void a_release_just_before_the_margin_is_also_a_loss(void **state)
{
	static const struct {
		int64_t early_ms;
		unsigned losses;
	} rows[] = {{1000, 0}, {50, 1}, {-50, 1}};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		held();
		losses = 0;
		pass(COUNTS - MARGIN - rows[i].early_ms);
		assert_ok(leases_leave(node, "db", NULL, wall(), now()));
		hear();
		assert_int_equal(losses, rows[i].losses);
		assert_int_equal(news.kind, LEASES_GIVEN);
		(void)tear_down(state);
		(void)set_up(state);
	}
}

static void it_goes_to_who_still_waits(void **state)
{
	static const struct {
		int64_t pass_ms;
		bool withdraws, gets_it;
	} rows[] = {{4999, false, true}, {5000, false, false}, {0, true, false}};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct lease_ask a = {.what = LEASE_LOOK, .name = "db", .term_ms = 5000, .list = lease_list_of(&list)};

		held();
		leases_asked(node, 1, &ids[3], &a, wall(), now());
		a.what = LEASE_GIVE;
		a.token = 1;
		if (rows[i].withdraws)
			leases_asked(node, 2, &ids[3], &a, wall(), now());
		pass(rows[i].pass_ms);
		assert_ok(leases_leave(node, "db", NULL, wall(), now()));
		hear();
		assert_int_equal(news.kind, LEASES_GIVEN);
		assert_int_equal(peer_id_eq(&news.peer, &ids[3]), rows[i].gets_it);
		(void)tear_down(state);
		(void)set_up(state);
	}
}

static void a_drained_node_takes_nothing_and_ends_what_it_holds(void **state)
{
	uint64_t token;

	(void)state;
	want(TERM, false);
	SAY(1, .vote = LEASE_YES);
	SAY(2, .vote = LEASE_YES);
	token = ask[1].token;
	leases_drain(node, true, wall(), now());
	hear();
	assert_true(ask[1].what == LEASE_GIVE && ask[1].token == token);

	(void)tear_down(state);
	(void)set_up(state);
	held();
	pass(COUNTS - MARGIN);
	assert_int_equal(view().state, LEASES_ENDING);
	leases_drain(node, true, wall(), now());
	hear();
	assert_int_equal(view().state, LEASES_ENDING); /* until it is left */
	assert_int_equal(ask[1].what, LEASE_TAKE);

	(void)tear_down(state);
	(void)set_up(state);
	assert_ok(leases_take(node, "db", &(struct leases_want){.term_ms = TERM, .token = token}, wall(), now()));
	leases_drain(node, true, wall(), now());
	hear();
	assert_true(ask[1].what == LEASE_TAKE && ask[1].token == token); /* an earlier run had it */
}

static void another_list_is_fetched_from_who_has_it(void **state)
{
	(void)state;
	want(TERM, false);
	SAY(1, .vote = LEASE_BUSY);
	assert_int_equal(syncs, 0);
	SAY(2, .vote = LEASE_LIST);
	assert_int_equal(syncs, 1);
}

static void a_voter_that_connects_again_is_asked_at_once(void **state)
{
	(void)state;
	held();
	leases_met(node, &ids[2], wall(), now());
	hear();
	assert_true(id[2] && ask[2].what == LEASE_TAKE);
	assert_false(id[1]);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(it_looks_and_takes_with_a_majority),
		TEST(the_token_is_larger_than_all_that_were_seen),
		TEST(those_who_came_first_go_first),
		TEST(it_looks_again_when_a_majority_may_be_free),
		TEST(why_it_waits_is_told_when_that_changes),
		TEST(answers_of_a_duplicate_identity_do_not_count),
		TEST(who_can_get_no_majority_gives_back_what_it_got),
		TEST(promises_are_collected_for_ten_seconds),
		TEST(a_long_term_that_it_did_not_tell_of_spoils_the_round),
		TEST(it_ends_before_its_promises_do),
		TEST(after_a_clock_step_it_asks_whether_it_is_superseded),
		TEST(renewed_it_goes_on),
		TEST(a_voter_that_connects_again_is_asked_at_once),
		TEST(promises_hold_when_the_list_changes),
		TEST(with_a_new_list_it_looks_again_at_once),
		TEST(a_new_list_spoils_no_round),
		TEST(who_is_named_next_insists_for_a_second),
		TEST(it_names_who_has_it_or_what_most_say),
		TEST(of_too_many_members_that_is_the_reason),
		TEST(the_token_is_larger_than_what_its_own_voter_promised),
		TEST(a_token_that_was_given_back_is_not_used_again),
		TEST(promises_that_are_nearly_over_are_renewed_first),
		TEST(who_refuses_a_holder_is_asked_again_when_it_may_agree),
		TEST(offered_it_takes_at_once_what_it_waits_for),
		TEST(who_leaves_gives_back_what_it_has),
		TEST(a_release_just_before_the_margin_is_also_a_loss),
		TEST(it_goes_to_who_still_waits),
		TEST(a_drained_node_takes_nothing_and_ends_what_it_holds),
		TEST(another_list_is_fetched_from_who_has_it),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
