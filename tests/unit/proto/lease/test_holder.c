/* SPDX-License-Identifier: Apache-2.0 */
/* A node that acquires a lease: its requests, its fencing token, its retries and its reasons for waiting. */
#include "tests/unit/proto/lease/holder_fixture.h"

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
	assert_int_equal(view().hard_ms, COUNTS - 100); /* counted from the request */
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
	assert_false(ask[1].prefer); /* only polls carry the preference */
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

/* Returns the delay until the next poll after these responses of voters 1 to 4. LEASE_VOTE_COUNT means no response. */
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
		/* No quorum gives a usable response, so it retries soon. */
		{{{.vote = LEASE_LIST}, {.vote = LEASE_LIST}, {.vote = LEASE_LIST}, {.vote = LEASE_YES}}, 400},
		/* It waits for silent voters for two seconds in total. */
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
	/* A voter is found to be a duplicate later. Its votes no longer extend the lease. */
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
	assert_int_equal(ask[1].what, LEASE_TAKE); /* the fourth voter may still grant it */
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
	assert_int_equal(ask[1].longest_ms, 60000); /* it now announces the longer term */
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
	for (unsigned i = 0; i < 10; i++) { /* the voters have not seen the handover yet */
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

static void it_names_who_has_it_or_what_most_say(void **state)
{
	static const struct {
		struct lease_answer a[4]; /* in any order; LEASE_VOTE_COUNT means no response */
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

/* The snapshot repeats two entries, which all count towards its size. */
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

/* The release may still be in transit to a voter, where it would cancel a new promise with the same token. */
static void a_token_that_was_given_back_is_not_used_again(void **state)
{
	const struct lease_ask other = {.what = LEASE_TAKE, .name = "db", .token = 5, .term_ms = TERM, .list = lease_list_of(&list)};
	uint64_t large = wall_ms() + 100000, first = 0;

	(void)state;
	leases_asked(node, 1, &ids[1], &other, wall(), now()); /* the node's own voter is now promised to another */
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

static void another_list_is_fetched_from_who_has_it(void **state)
{
	(void)state;
	want(TERM, false);
	SAY(1, .vote = LEASE_BUSY);
	assert_int_equal(syncs, 0);
	SAY(2, .vote = LEASE_LIST);
	assert_int_equal(syncs, 1);
}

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
		TEST(with_a_new_list_it_looks_again_at_once),
		TEST(a_new_list_spoils_no_round),
		TEST(who_is_named_next_insists_for_a_second),
		TEST(it_names_who_has_it_or_what_most_say),
		TEST(of_too_many_members_that_is_the_reason),
		TEST(the_token_is_larger_than_what_its_own_voter_promised),
		TEST(a_token_that_was_given_back_is_not_used_again),
		TEST(promises_that_are_nearly_over_are_renewed_first),
		TEST(offered_it_takes_at_once_what_it_waits_for),
		TEST(another_list_is_fetched_from_who_has_it),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
