/* SPDX-License-Identifier: Apache-2.0 */
/* Ranks, elections and failback. */
#include "tests/unit/proto/service/policy/policy_fixture.h"

static void it_fails_back_after_the_delay_but_not_after_a_move(void **state)
{
	struct policy_opts o = application;

	(void)state;
	o.failback_ms = 30000;
	begin_running(&o);
	set_peer(0, (struct policy_peer){.state = REPORT_STANDBY, .priority = 5});
	EXPECT(100000, "", "running");
	set_peer(1, (struct policy_peer){.state = REPORT_STANDBY, .priority = 6});
	EXPECT(29999, "", "running");
	EXPECT(1, "-1 -0 >c", "standby");
	grant();
	rig.grant.is_pinned = true;
	EXPECT(1000000, "+0 +1", "running");
}

static void begin_election(int64_t own_rank)
{
	grant();
	EXPECT(0, "rank", "electing");
	policy_finish_rank(rig.p, own_rank, NULL, rig.now);
	EXPECT(0, "", "electing");
}

static void answer_election(size_t peer, int64_t rank)
{
	set_peer(peer, (struct policy_peer){.state = REPORT_STANDBY, .rank = rank, .rank_token = rig.grant.token});
}

static void begin_ranked(void)
{
	struct policy_opts o = application;

	o.rank_timeout_ms = 2000;
	begin(&o);
}

static void an_election_waits_for_every_standby_but_not_for_ever(void **state)
{
	(void)state;
	begin_ranked();
	set_peer(1, (struct policy_peer){.state = REPORT_STANDBY, .rank = 99});
	begin_election(10);
	answer_election(0, 11);
	EXPECT(100, "", "electing");
	answer_election(1, 12);
	EXPECT(0, ">c", "standby");
	begin_election(10);
	answer_election(0, 10);
	EXPECT(2000 + POLICY_ELECTION_MS - 1, "", "electing");
	EXPECT(1, "+0 +1", "running");
}

static void begin_after_predecessor(void)
{
	begin_ranked();
	set_peer(0, (struct policy_peer){.state = REPORT_RUNNING});
	set_peer(0, (struct policy_peer){.state = REPORT_NOT_READY});
	set_peer(1, (struct policy_peer){.state = REPORT_STANDBY});
}

static void a_top_rank_shortens_only_its_own_election(void **state)
{
	(void)state;
	begin_after_predecessor();
	begin_election(10);
	policy_note_top_rank(rig.p);
	answer_election(0, 11);
	EXPECT(POLICY_ELECTION_MS - 1, "", "electing");
	EXPECT(1, ">b", "standby");
	begin_election(10);
	EXPECT(2000 + POLICY_ELECTION_MS - 1, "", "electing");
	EXPECT(1, "+0 +1", "running");
}

static void a_top_rank_does_not_shorten_the_election_after_a_stop_and_a_start(void **state)
{
	(void)state;
	begin_after_predecessor();
	rig.view.order = (struct policy_order){.number = 1, .is_stopped = true};
	policy_set_view(rig.p, &rig.view, rig.now);
	rig.view.order = (struct policy_order){.number = 2};
	policy_set_view(rig.p, &rig.view, rig.now);
	begin_election(10);
	policy_note_top_rank(rig.p);
	EXPECT(2000 + POLICY_ELECTION_MS - 1, "", "electing");
	EXPECT(1, "+0 +1", "running");
}

static void ranks_that_keep_overtaking_each_other_do_not_prevent_a_start(void **state)
{
	(void)state;
	begin_ranked();
	for (int i = 0; i <= POLICY_ELECTIONS_MAX; i++) {
		begin_election(i);
		answer_election(0, i + 1);
		EXPECT(0, i < POLICY_ELECTIONS_MAX ? ">b" : "+0 +1", i < POLICY_ELECTIONS_MAX ? "standby" : "running");
	}
}

static void the_target_of_a_move_wins_its_election(void **state)
{
	(void)state;
	begin_ranked();
	rig.grant.is_pinned = true;
	begin_election(1);
	answer_election(0, 2);
	EXPECT(0, "+0 +1", "running");
}

static void a_standby_answers_each_election_once_or_is_not_ready(void **state)
{
	(void)state;
	begin_ranked();
	set_peer(0, (struct policy_peer){.state = REPORT_ELECTING, .token = 7});
	EXPECT(0, "rank", "standby");
	policy_finish_rank(rig.p, -3, NULL, rig.now);
	EXPECT(1000, "", "standby");
	assert_int_equal(policy_status(rig.p)->rank, -3);
	assert_int_equal(policy_status(rig.p)->rank_token, 7);
	set_peer(0, (struct policy_peer){.state = REPORT_ELECTING, .token = 8});
	EXPECT(0, "rank", "standby");
	policy_finish_rank(rig.p, 0, "no number", rig.now);
	set_peer(0, (struct policy_peer){.state = REPORT_RUNNING, .token = 8});
	EXPECT(POLICY_BACKOFF_MS - 1, "", "not_ready");
	EXPECT(1, "", "standby");
}

static void a_failback_that_did_not_work_is_repeated_less_and_less_often(void **state)
{
	const struct policy_peer preferred = {.state = REPORT_STANDBY, .priority = 6};
	struct policy_opts o = application;

	(void)state;
	o.failback_ms = 1000;
	begin_running(&o);
	set_peer(0, preferred);
	EXPECT(1000, "-1 -0 >b", "standby");
	for (int64_t ms = 30000; ms <= 120000; ms *= 2) {
		grant();
		EXPECT(ms - 1, "+0 +1", "running");
		EXPECT(1, "-1 -0 >b", "standby");
	}
	set_peer(0, running);
	advance(POLICY_STABLE_MS);
	set_peer(0, preferred);
	grant();
	EXPECT(1000, "+0 +1 -1 -0 >b", "standby");
}

static void begin_previewing(void)
{
	struct policy_opts o = application;

	o.rank_timeout_ms = 2000;
	o.can_preview_rank = true;
	o.failback_ms = 1000;
	begin(&o);
}

static void run_with_rank(int64_t rank)
{
	begin_election(rank);
	policy_set_view(rig.p, &rig.view, rig.now);
	EXPECT(0, "+0 +1", "running");
}

static void it_fails_back_only_to_a_rank_that_would_win(void **state)
{
	struct policy_peer preferred = {.state = REPORT_STANDBY, .priority = 6, .rank = 300};

	(void)state;
	begin_previewing();
	run_with_rank(100);
	set_peer(0, preferred);
	EXPECT(100000, "", "running"); /* the rank is from an earlier election */
	preferred.rank_token = rig.grant.token;
	set_peer(0, preferred);
	EXPECT(1000, "rank", "running");
	policy_finish_rank(rig.p, 301, NULL, rig.now);
	EXPECT(POLICY_PREVIEW_MS - 1, "", "running");
	EXPECT(10000, "rank", "running");
	policy_finish_rank(rig.p, 300, NULL, rig.now);
	EXPECT(0, "-1 -0 >b", "standby");
}

static void only_a_preferred_standby_previews_its_rank(void **state)
{
	(void)state;
	begin_previewing();
	set_peer(0, (struct policy_peer){.state = REPORT_RUNNING, .token = 7, .priority = 5});
	EXPECT(100000, "", "standby");
	set_peer(0, (struct policy_peer){.state = REPORT_RUNNING, .token = 7, .priority = 4});
	EXPECT(10000, "rank", "standby");
	policy_finish_rank(rig.p, 1, NULL, rig.now);
	assert_int_equal(policy_status(rig.p)->rank_token, 7);
	EXPECT(POLICY_PREVIEW_MS, "rank", "standby");
	policy_finish_rank(rig.p, 0, "no number", rig.now);
	assert_int_equal(policy_status(rig.p)->rank_token, 0);
}

static void after_a_move_without_a_target_it_stays_out_of_the_election(void **state)
{
	(void)state;
	begin_ranked();
	run_with_rank(100);
	set_peer(0, standby);
	policy_yield_lease(rig.p, REPORT_CAUSE_MOVED, false);
	EXPECT(0, "-1 -0 >b", "not_ready");
	assert_false(policy_status(rig.p)->competes);
	advance(POLICY_OVERDUE_MS);
	assert_true(policy_status(rig.p)->competes);
	set_peer(0, (struct policy_peer){.state = REPORT_ELECTING, .token = 9, .is_holder = true});
	EXPECT(10000, "", "not_ready");
	set_peer(0, running);
	EXPECT(0, "", "standby");
}

static void a_database_that_is_not_ready_answers_elections(void **state)
{
	struct policy_opts o = application;

	(void)state;
	o.rank_timeout_ms = 2000;
	o.needs_all_ranks = true;
	begin(&o);
	rig.fails[1] = true;
	EXPECT(2000, "", "not_ready");
	set_peer(0, (struct policy_peer){.state = REPORT_STARTING, .token = 7, .is_holder = true});
	EXPECT(0, "rank", "not_ready");
	policy_finish_rank(rig.p, 0, "it is down", rig.now);
	EXPECT(POLICY_ANSWER_MS - 1, "", "not_ready");
	EXPECT(1, "rank", "not_ready");
	rig.fails[1] = false;
	EXPECT(1000, "", "standby");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_database_that_is_not_ready_answers_elections),
		TEST(it_fails_back_after_the_delay_but_not_after_a_move),
		TEST(an_election_waits_for_every_standby_but_not_for_ever),
		TEST(a_top_rank_shortens_only_its_own_election),
		TEST(a_top_rank_does_not_shorten_the_election_after_a_stop_and_a_start),
		TEST(ranks_that_keep_overtaking_each_other_do_not_prevent_a_start),
		TEST(the_target_of_a_move_wins_its_election),
		TEST(a_standby_answers_each_election_once_or_is_not_ready),
		TEST(a_failback_that_did_not_work_is_repeated_less_and_less_often),
		TEST(it_fails_back_only_to_a_rank_that_would_win),
		TEST(only_a_preferred_standby_previews_its_rank),
		TEST(after_a_move_without_a_target_it_stays_out_of_the_election),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
