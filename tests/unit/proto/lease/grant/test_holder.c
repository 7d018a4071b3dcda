/* SPDX-License-Identifier: Apache-2.0 */
/* A node that acquires a lease: its requests, its fencing token, its retries and its reasons for waiting. */
#include "tests/unit/proto/lease/grant/holder_fixture.h"

static void a_lease_is_polled_and_then_acquired_with_a_quorum(void **state)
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
	assert_int_equal(last_event.kind, LEASES_TAKEN);
	assert_int_equal(last_event.token, ask[3].token);
	assert_int_equal(view().yes, 3);
	assert_int_equal(view().hard_ms, USABLE_MS - 100); /* counted from the request */
	assert_int_equal(view().left_ms, USABLE_MS - 100 - MARGIN);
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

static void a_candidate_yields_to_earlier_waiters(void **state)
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
static int64_t await_poll(const struct lease_answer answers[4])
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

static void the_next_poll_is_when_a_quorum_may_be_free(void **state)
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
		assert_int_equal(await_poll(rows[i].a), rows[i].after_ms);
		(void)tear_down(state);
		(void)set_up(state);
	}
}

static void the_reason_for_waiting_is_reported_when_it_changes(void **state)
{
	(void)state;
	want(TERM, false);
	for (unsigned round = 0; round <= 20; round++) { /* one a second */
		struct lease_answer a = {.vote = LEASE_LIST};

		if (round >= 5)
			a = (struct lease_answer){
				.vote = LEASE_HELD, .left_ms = 1000, .holder = ids[round < 15 ? 3 : 4]};
		last_event = (struct leases_decision){0};
		for (unsigned i = 1; i < VOTERS; i++)
			say(i, a);
		assert_int_equal(last_event.kind == LEASES_REFUSED, round % 10 == 0); /* and not too often */
		if (round % 10 == 0) {
			assert_int_equal(last_event.why, round ? LEASES_WHY_HELD : LEASES_WHY_LIST);
			assert_true(peer_id_eq(&last_event.peer, round ? &a.holder : &PEER_ID_NONE));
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
	pass(USABLE_MS - MARGIN - 4000);
	assert_int_equal(last_event.kind, LEASES_LOST);
}

static void a_candidate_without_a_quorum_releases_its_promises(void **state)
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

static void an_unannounced_longer_term_aborts_the_round(void **state)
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

static void a_new_snapshot_triggers_a_poll(void **state)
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

static void a_new_snapshot_does_not_abort_a_round(void **state)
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

static void a_named_successor_retries_for_a_second(void **state)
{
	struct lease_ask give = {.what = LEASE_GIVE, .name = "db", .token = 5, .next = ids[0]};

	(void)state;
	want(TERM, false);
	for (unsigned i = 1; i < VOTERS; i++)
		SAY(i, .vote = LEASE_HELD, .left_ms = 5000);
	leases_asked(node, 1, &ids[1], &give, wall(), now());
	drain_output();
	assert_int_equal(ask[2].what, LEASE_TAKE);
	for (unsigned i = 0; i < 10; i++) { /* the voters have not seen the handover yet */
		SAY(2, .vote = LEASE_HELD, .left_ms = 5000);
		asks = 0;
		pass(19);
		assert_int_equal(asks, 0);
		pass(1);
		assert_int_equal(asks, 1);
	}
	SAY(1, .vote = LEASE_HELD, .left_ms = 5000);
	SAY(3, .vote = LEASE_HELD, .left_ms = 5000);
	pass(1000 - 200 - 1);
	assert_int_equal(ask[1].what, LEASE_TAKE);
	pass(1);
	assert_int_equal(ask[1].what, LEASE_GIVE);
}

static void a_refusal_names_the_holder_or_the_most_common_reason(void **state)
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
		assert_int_equal(last_event.kind, LEASES_REFUSED);
		assert_int_equal(last_event.why, rows[i / 4].why);
		assert_int_equal(peer_id_eq(&last_event.peer, &ids[3]), rows[i / 4].has_holder);
		(void)tear_down(state);
		(void)set_up(state);
	}
}

/* The snapshot repeats two entries, which all count towards its size. */
static void a_refusal_says_that_the_cluster_is_too_large(void **state)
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
	assert_int_equal(last_event.kind, LEASES_REFUSED);
	assert_int_equal(last_event.why, LEASES_WHY_LARGE);
	snapshot_deinit(&two);
}

static void the_token_is_larger_than_what_its_own_voter_promised(void **state)
{
	struct lease_ask take = {.what = LEASE_TAKE, .name = "db", .term_ms = TERM, .list = lease_list_of(&list)};

	(void)state;
	take.token = wall_ms() + 100000;
	want(TERM, false);
	leases_asked(node, 1, &ids[1], &take, wall(), now()); /* after its own answer */
	drain_output();
	SAY(1, .vote = LEASE_YES, .token = take.token - 1);
	SAY(2, .vote = LEASE_YES);
	assert_int_equal(ask[3].what, LEASE_TAKE);
	assert_int_equal(ask[3].token, take.token + 1);
}

/* The release may still be in transit to a voter, where it would cancel a new promise with the same token. */
static void a_released_token_is_not_reused(void **state)
{
	const struct lease_ask other = {.what = LEASE_TAKE, .name = "db", .token = 5, .term_ms = TERM, .list = lease_list_of(&list)};
	uint64_t large = wall_ms() + 100000, first = 0;

	(void)state;
	leases_asked(node, 1, &ids[1], &other, wall(), now()); /* the node's own voter is now promised to another */
	drain_output();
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

static void nearly_expired_promises_are_renewed_first(void **state)
{
	(void)state;
	want(TERM, false);
	SAY(1, .vote = LEASE_YES);
	SAY(2, .vote = LEASE_YES);
	SAY(1, .vote = LEASE_YES);
	for (unsigned i = 0; i < 3700; i++) { /* voter 2 has a slow disk, and voter 1 answers no renewal */
		uint64_t earlier = id[2];

		pass(1);
		if (id[2] != earlier)
			leases_answered(node, earlier, 0,
				&(struct lease_answer){.vote = LEASE_BUSY, .is_writing = true}, wall(), now());
	}
	for (id[1] = 0; !id[1]; pass(1))
		if (id[2])
			SAY(2, .vote = LEASE_YES);
	assert_int_not_equal(last_event.kind, LEASES_TAKEN);
	SAY(1, .vote = LEASE_YES);
	assert_int_equal(last_event.kind, LEASES_TAKEN);
}

static void a_candidate_accepts_a_handover_at_once(void **state)
{
	struct lease_ask give = {.what = LEASE_GIVE, .name = "db", .token = 5, .next = ids[0]};

	(void)state;
	want(TERM, false);
	leases_asked(node, 1, &ids[1], &give, wall(), now());
	drain_output();
	assert_int_equal(ask[1].what, LEASE_TAKE);
	(void)tear_down(state);
	(void)set_up(state);
	held();
	leases_asked(node, 1, &ids[1], &give, wall(), now());
	drain_output();
	assert_int_equal(view().state, LEASES_HELD);
}

static void a_different_snapshot_is_pulled_from_the_voter(void **state)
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
		TEST(a_lease_is_polled_and_then_acquired_with_a_quorum),
		TEST(the_token_is_larger_than_all_that_were_seen),
		TEST(a_candidate_yields_to_earlier_waiters),
		TEST(the_next_poll_is_when_a_quorum_may_be_free),
		TEST(the_reason_for_waiting_is_reported_when_it_changes),
		TEST(answers_of_a_duplicate_identity_do_not_count),
		TEST(a_candidate_without_a_quorum_releases_its_promises),
		TEST(promises_are_collected_for_ten_seconds),
		TEST(an_unannounced_longer_term_aborts_the_round),
		TEST(a_new_snapshot_triggers_a_poll),
		TEST(a_new_snapshot_does_not_abort_a_round),
		TEST(a_named_successor_retries_for_a_second),
		TEST(a_refusal_names_the_holder_or_the_most_common_reason),
		TEST(a_refusal_says_that_the_cluster_is_too_large),
		TEST(the_token_is_larger_than_what_its_own_voter_promised),
		TEST(a_released_token_is_not_reused),
		TEST(nearly_expired_promises_are_renewed_first),
		TEST(a_candidate_accepts_a_handover_at_once),
		TEST(a_different_snapshot_is_pulled_from_the_voter),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
