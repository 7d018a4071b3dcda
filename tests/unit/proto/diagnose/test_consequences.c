/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/consequences.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/rng.h"
#include "tests/lib/made_facts.h"
#include "tests/lib/p2ptest.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define RUNS         20000

/* The types, of which the blocking ones are marked with "!". */
static void check_types(const struct operation *op, const struct node_facts *f, const char *expected)
{
	struct consequences list = consequences_predict(op, f);
	json_t *encoded = consequences_encode(&list), *c;
	struct buf types = BUF_INIT;
	size_t i;

	json_array_foreach(encoded, i, c)
		assert_ok(buf_printf(&types, "%s%s%s", i ? " " : "",
			strcmp(json_string_value(json_object_get(c, "severity")), "blocking") == 0 ? "!" : "",
			json_string_value(json_object_get(c, "type"))));
	assert_string_equal(buf_cstr(&types), expected);
	buf_deinit(&types);
	json_decref(encoded);
	consequences_deinit(&list);
}

static void each_operation_meets_each_hazard(void **state)
{
	static const struct {
		const char *others, *roles;
		bool is_paused;
		const char *drain, *upgrade, *leave, *move;
	} cases[] = {
		{"oo", "Hs", false, "service_moves", "", "service_moves", "service_moves"},
		{"oo", "Hn", false, "!no_standby", "", "!no_standby", "!no_standby"},
		{"oo", "Hx", false, "!no_standby", "", "!no_standby", "!no_standby"},
		{"oo", "H", false, "!service_stops", "", "!service_stops", "!no_standby"},
		{"oo", "Hs", true, "!paused", "", "!paused", "!paused"},
		{"oo", "Hn", true, "!no_standby", "", "!no_standby", "!paused !no_standby"},
		{"oo", "sH", false, "last_standby", "", "last_standby", "service_moves"},
		{"oo", "sn", false, "!no_standby", "", "!no_standby", "!no_holder"},
		{"oo", "sHs", false, "", "", "", "service_moves"},
		{"oo", "-Hn", false, "", "", "", "!no_standby"},
		{"oo", "nn", false, "", "", "", "!no_holder"},
		{"ox", "Hs", false, "!loses_quorum service_moves", "!loses_quorum", "loses_quorum service_moves",
			"service_moves"},
		{"od", "-H", false, "!loses_quorum", "!loses_quorum", "loses_quorum", "!no_standby"},
		{"or", "Hn", false, "!loses_quorum !no_standby", "!loses_quorum", "!no_standby loses_quorum",
			"!no_standby"},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++) {
		struct node_facts f = {0};

		made_add_members(&f, cases[i].others);
		made_add_service(&f, "web", cases[i].roles, false)->is_paused = cases[i].is_paused;
		check_types(&(struct operation){.kind = OPERATION_DRAIN}, &f, cases[i].drain);
		check_types(&(struct operation){.kind = OPERATION_STOP}, &f, cases[i].drain);
		check_types(&(struct operation){.kind = OPERATION_UPGRADE}, &f, cases[i].upgrade);
		check_types(&(struct operation){.kind = OPERATION_LEAVE}, &f, cases[i].leave);
		check_types(&(struct operation){.kind = OPERATION_MOVE, .name = "web"}, &f, cases[i].move);
		check_types(&(struct operation){.kind = OPERATION_RELEASE, .name = "web"}, &f, cases[i].move);
		node_facts_deinit(&f);
	}
}

static void a_drain_is_refused_for_an_outage_unless_forced(void **state)
{
	static const struct {
		const char *others, *roles;
		bool refuses_plain, refuses_waiting, waits_if_forced;
	} cases[] = {
		{"oo", "H", true, true, false},
		{"ox", "H", true, true, true},
		{"oo", "Hn", true, false, true},
		{"oo", "Hx", true, false, true},
		{"oo", "sn", true, false, true},
		{"oo", "Hs", false, false, false},
		{"oo", "sH", false, false, false},
		{"oo", "-H", false, false, false},
		{"ox", "Hs", true, false, true},
	};

	(void)state;
	for (size_t i = 0; i < 2 * COUNT(cases); i++) {
		const struct operation op = {.kind = OPERATION_DRAIN, .is_forced = i % 2};
		struct node_facts f = {0};
		struct consequences list;

		made_add_members(&f, cases[i / 2].others);
		(void)made_add_service(&f, "web", cases[i / 2].roles, false);
		list = consequences_predict(&op, &f);
		assert_int_equal(consequences_find_drain_refusal(&list, &op, &f, false) != NULL,
			cases[i / 2].refuses_plain && !op.is_forced);
		assert_int_equal(consequences_find_drain_refusal(&list, &op, &f, true) != NULL,
			cases[i / 2].refuses_waiting && !op.is_forced);
		if (op.is_forced)
			assert_int_equal(consequences_find_blocker(&list) != NULL, cases[i / 2].waits_if_forced);
		consequences_deinit(&list);
		node_facts_deinit(&f);
	}
}

static void a_move_needs_a_ready_target(void **state)
{
	static const char *const expected[] = {[TARGET_ANY] = "service_moves",
		[TARGET_NO_CANDIDATE] = "!target_not_ready",
		[TARGET_HOLDER] = "",
		[TARGET_NOT_READY] = "!target_not_ready",
		[TARGET_STANDBY] = "service_moves"};
	struct operation op = {.kind = OPERATION_MOVE, .name = "web", .target = {.name = "b", .reason = ""}};
	struct node_facts f = made_cluster("oo");
	struct service_facts *s = made_add_service(&f, "web", "Hsn", false);

	(void)state;
	for (op.target.role = TARGET_ANY; op.target.role <= TARGET_STANDBY; op.target.role++)
		check_types(&op, &f, expected[op.target.role]);
	op.target.role = TARGET_HOLDER;
	s->state = REGISTRY_STATE_FAILING;
	check_types(&op, &f, "!target_not_ready");
	s->is_without_quorum = true;
	check_types(&op, &f, "!without_quorum");
	s->is_stopped = true;
	check_types(&op, &f, "!stopped");
	node_facts_deinit(&f);
}

static void a_pair_may_lose_quorum_only_if_nothing_needs_it(void **state)
{
	static const struct {
		const char *others, *roles, *plain_service, *lease, *expected;
	} cases[] = {
		{"o", "Hs", NULL, NULL, "tiebreaker_decides service_moves"},
		{"o", "sH", NULL, NULL, "tiebreaker_decides last_standby"},
		{"o", "Hs", NULL, LEASE_RESTART, "tiebreaker_decides service_moves"},
		{"o", "Hs", NULL, "web", "tiebreaker_decides service_moves"},
		{"o", "Hn", NULL, NULL, "!no_standby tiebreaker_decides"},
		{"o", "nn", NULL, NULL, "!loses_quorum"},
		{"o", "Hs", "-H", NULL, "!loses_quorum service_moves"},
		{"o", "Hs", NULL, "cron", "!loses_quorum service_moves"},
		{"d", "-H", NULL, NULL, "!loses_quorum"},
		{"x", "-H", NULL, NULL, "!loses_quorum"},
		{"ox", "-H", NULL, NULL, "!loses_quorum"},
		{"o", NULL, NULL, NULL, "!loses_quorum"},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++) {
		struct node_facts f = {0};

		made_add_members(&f, cases[i].others);
		if (cases[i].roles)
			(void)made_add_service(&f, "web", cases[i].roles, true);
		if (cases[i].plain_service)
			(void)made_add_service(&f, "db", cases[i].plain_service, false);
		if (cases[i].lease)
			node_facts_add_lease(&f, cases[i].lease)->holder_token = 7;
		check_types(&(struct operation){.kind = OPERATION_STOP}, &f, cases[i].expected);
		node_facts_deinit(&f);
	}
}

static void the_stop_of_a_service_warns_of_offline_candidates(void **state)
{
	static const struct {
		struct operation_candidate candidate;
		const char *expected;
	} cases[] = {
		{{"b", .is_online = true}, "service_stops"},
		{{"b", .is_online = false}, "candidate_offline service_stops"},
	};
	struct operation op = {.kind = OPERATION_STOP_SERVICE, .name = "web", .candidate_count = 1};
	struct node_facts f = made_cluster("oo");
	struct service_facts *s = made_add_service(&f, "web", "-H", false);

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++) {
		op.candidates = &cases[i].candidate;
		check_types(&op, &f, cases[i].expected);
	}
	s->is_paused = true;
	check_types(&op, &f, "candidate_offline paused service_stops");
	node_facts_deinit(&f);
}

static void a_plain_lease_needs_a_waiter(void **state)
{
	struct node_facts f = {0};
	struct lease_facts *l = node_facts_add_lease(&f, "cron");

	(void)state;
	check_types(&(struct operation){.kind = OPERATION_DRAIN}, &f, "!not_member");
	made_add_members(&f, "oo");
	check_types(&(struct operation){.kind = OPERATION_DRAIN}, &f, "");
	check_types(&(struct operation){.kind = OPERATION_RELEASE, .name = "cron"}, &f, "lease_vacant");
	l->here = LEASES_HELD;
	check_types(&(struct operation){.kind = OPERATION_DRAIN}, &f, "!lease_vacant");
	check_types(&(struct operation){.kind = OPERATION_DRAIN, .is_forced = true}, &f, "lease_vacant");
	l->waiter_count = 1;
	check_types(&(struct operation){.kind = OPERATION_DRAIN}, &f, "lease_moves");
	l->here = LEASES_NOT_WANTED;
	node_facts_add_lease(&f, "job.backup")->here = LEASES_HELD;
	check_types(&(struct operation){.kind = OPERATION_DRAIN}, &f, "job_running");
	check_types(&(struct operation){.kind = OPERATION_UPGRADE}, &f, "");
	made_add_members(&f, "o");
	check_types(&(struct operation){.kind = OPERATION_STOP}, &f, "!job_running");
	node_facts_deinit(&f);
}

static bool draw(struct rng *rng, uint64_t one_in)
{
	return rng_below(rng, one_in) == 0;
}

static void draw_letters(struct rng *rng, const char *letters, size_t count, char *to)
{
	for (size_t i = 0; i < count; i++)
		to[i] = letters[rng_below(rng, strlen(letters))];
	to[count] = '\0';
}

static bool is_named(const struct consequences *list, const char *name)
{
	for (size_t i = 0; i < list->count; i++)
		if (list->all[i].severity != SEVERITY_INFO && strstr(list->all[i].text, name))
			return true;
	return false;
}

/* The model is the letters themselves: who is left once this node has gone. */
static bool check_random_stop(struct rng *rng)
{
	char others[5], roles[3][6], names[3][8];
	size_t service_count = rng_below(rng, 4), staying = 0;
	const bool is_forced = rng_below(rng, 2);
	bool has_tiebreaker[3], loses_standby = false, survives_without_quorum = service_count > 0, is_safe;
	struct node_facts f = {0};
	struct consequences list;

	draw_letters(rng, "oooodrx", rng_below(rng, 5), others);
	made_add_members(&f, others);
	for (size_t i = 0; i < service_count; i++) {
		size_t count = 1 + rng_below(rng, strlen(others) + 1);

		draw_letters(rng, "ssn", count, roles[i]);
		roles[i][rng_below(rng, count)] = 'H';
		for (size_t k = 1; k < count; k++) {
			if (others[k - 1] == 'o')
				continue;
			if (roles[i][k] == 'H')
				roles[i][0] = 'H';
			roles[i][k] = 'n';
		}
		(void)snprintf(names[i], sizeof(names[i]), "'s%zu'", i % 10);
		has_tiebreaker[i] = !draw(rng, 3);
		made_add_service(&f, (char[]){'s', names[i][2], '\0'}, roles[i], has_tiebreaker[i])->is_paused =
			draw(rng, 4);
	}
	list = consequences_predict(&(struct operation){.kind = OPERATION_STOP, .is_forced = is_forced}, &f);
	for (size_t i = 0; i < service_count; i++) {
		bool runs_here = roles[i][0] == 'H', goes_down = runs_here && !strchr(roles[i], 's');

		if (goes_down || (runs_here && f.services[i].is_paused))
			assert_true(is_named(&list, names[i]));
		loses_standby |= runs_here && f.services[i].is_paused && !is_forced; /* which blocks likewise */
		loses_standby |= goes_down && (!is_forced || strlen(roles[i]) > 1);
		survives_without_quorum &= has_tiebreaker[i] && strcmp(others, "o") == 0;
	}
	for (const char *m = others; *m; m++)
		staying += *m == 'o';
	is_safe = !loses_standby && (2 * staying > strlen(others) + 1 || survives_without_quorum);
	assert_int_equal(consequences_find_blocker(&list) == NULL, is_safe);
	consequences_deinit(&list);
	node_facts_deinit(&f);
	return is_safe;
}

static void a_stop_is_safe_exactly_if_the_rest_carries_on_and_every_loss_is_named(void **state)
{
	struct rng_seeded seeded;
	size_t safe = 0;

	(void)state;
	rng_seed(&seeded, 1);
	for (size_t run = 0; run < RUNS; run++)
		safe += check_random_stop(&seeded.rng);
	assert_in_range(safe, RUNS / 10, RUNS - RUNS / 10);
}

static void a_change_is_blocked_exactly_by_a_lockout_a_lease_risk_or_a_missing_quorum(void **state)
{
	struct rng_seeded seeded;
	struct rng *rng = &seeded.rng;
	const struct node_facts f = {0};

	(void)state;
	rng_seed(&seeded, 2);
	for (size_t run = 0; run < RUNS; run++) {
		struct operation op = {.kind = OPERATION_PUBLISH};
		struct change_effect *e = &op.change.effect;
		struct lease_risks *risks = &op.change.lease_risks;
		bool *const blockers[] = {&e->removes_self, &e->removes_issuer, &e->loses_quorum, &e->is_isolated,
			&op.change.lacks_quorum};
		bool *const others[] = {&e->tolerates_no_failure, &risks->needs_reset, &risks->is_spreading,
			&risks->splits_majority, &op.change.uses_leases};
		struct consequences list;
		bool is_blocked = false;

		for (size_t i = 0; i < COUNT(blockers); i++) {
			*blockers[i] = draw(rng, 8);
			is_blocked |= *blockers[i];
		}
		for (size_t i = 0; i < COUNT(others); i++)
			*others[i] = draw(rng, 2);
		e->skew_ms = draw(rng, 2) ? 0 : -6000;
		is_blocked |= op.change.uses_leases && (risks->is_spreading || risks->splits_majority);
		list = consequences_predict(&op, &f);
		assert_int_equal(consequences_find_blocker(&list) != NULL, is_blocked);
		consequences_deinit(&list);
	}
}

static void a_loss_of_resources_blocks_a_drain_but_not_a_move(void **state)
{
	const struct operation drain = {.kind = OPERATION_DRAIN};
	struct operation move = {.kind = OPERATION_MOVE, .name = "web"};
	struct node_facts f = made_cluster("oo");
	struct service_facts *s = made_add_service(&f, "web", "H", false);

	(void)state;
	node_facts_add_candidate(
		&f, s, &(struct candidate_facts){.server = 1, .state = REPORT_STANDBY, .loss = "unit x"});
	check_types(&drain, &f, "!loses_resources service_moves");
	check_types(&move, &f, "loses_resources service_moves");
	node_facts_add_candidate(&f, s, &(struct candidate_facts){.server = 2, .state = REPORT_STANDBY});
	check_types(&drain, &f, "service_moves");
	check_types(&move, &f, "service_moves");
	move.target = (struct operation_target){.role = TARGET_STANDBY, .name = "b", .loss = "unit x"};
	check_types(&move, &f, "loses_resources service_moves");
	s->has_ranks = true;
	check_types(&drain, &f, "!loses_resources service_moves");
	node_facts_deinit(&f);
}

static void a_standby_whose_hook_is_behind_is_a_warning(void **state)
{
	const struct operation drain = {.kind = OPERATION_DRAIN};
	struct operation move = {.kind = OPERATION_MOVE, .name = "web"};
	struct node_facts f = made_cluster("oo");
	struct service_facts *s = made_add_service(&f, "web", "H", false);

	(void)state;
	node_facts_add_candidate(
		&f, s, &(struct candidate_facts){.server = 1, .state = REPORT_STANDBY, .is_hook_behind = true});
	check_types(&drain, &f, "hook_behind service_moves");
	node_facts_add_candidate(&f, s, &(struct candidate_facts){.server = 2, .state = REPORT_STANDBY});
	check_types(&move, &f, "service_moves");
	move.target = (struct operation_target){.role = TARGET_STANDBY, .name = "b", .is_hook_behind = true};
	check_types(&move, &f, "hook_behind service_moves");
	node_facts_deinit(&f);
}

static void a_node_that_would_not_come_back_may_be_drained_but_not_stopped(void **state)
{
	static const struct {
		enum start_obstacle obstacle;
		const char *roles; /* of a service whose supervisor would not start again */
		const char *stop, *upgrade, *drain;
	} cases[] = {
		{START_POSSIBLE, NULL, "", "", ""},
		{START_KEY, NULL, "!restart_would_fail", "!restart_would_fail", "restart_would_fail"},
		{START_NOT_ENABLED, NULL, "!restart_would_fail", "", "restart_would_fail"},
		{START_POSSIBLE, "sHs", "!restart_would_fail", "!restart_would_fail", "restart_would_fail"},
		{START_POSSIBLE, "Hs", "!restart_would_fail service_moves", "restart_would_fail",
			"restart_would_fail service_moves"},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++) {
		const struct self_check check = {.obstacle = cases[i].obstacle};
		struct node_facts f = made_cluster("oo");

		f.self_check = &check;
		if (cases[i].roles)
			made_add_service(&f, "web", cases[i].roles, false)->restart_error = "its file is missing";
		check_types(&(struct operation){.kind = OPERATION_STOP}, &f, cases[i].stop);
		check_types(&(struct operation){.kind = OPERATION_UPGRADE}, &f, cases[i].upgrade);
		check_types(&(struct operation){.kind = OPERATION_DRAIN}, &f, cases[i].drain);
		node_facts_deinit(&f);
	}
}

static void a_stop_needs_the_others_to_reach_each_other(void **state)
{
	struct node_facts f = made_cluster("oo");
	char text[CONSEQUENCES_QUORUM_SIZE];

	(void)state;
	(void)made_add_service(&f, "web", "-Hs", false);
	f.servers[1].has_known_paths = f.servers[2].has_known_paths = false;
	check_types(&(struct operation){.kind = OPERATION_STOP}, &f, "outcome_unknown");
	made_add_gaps(&f, "bc");
	check_types(&(struct operation){.kind = OPERATION_STOP}, &f, "!loses_quorum");
	check_types(&(struct operation){.kind = OPERATION_UPGRADE}, &f, "!loses_quorum");
	check_types(&(struct operation){.kind = OPERATION_LEAVE}, &f, "loses_quorum");
	assert_string_equal(consequences_describe_quorum(&f, text),
		"some of the others cannot reach each other, so only 1 of 3 members would stay connected; quorum is 2");
	node_facts_deinit(&f);
}

static void a_holder_elsewhere_may_depend_on_this_node(void **state)
{
	static const char *const cases[][2] = {{"---H", "!service_cut_off"}, {"--sH", "service_moves"}, {"--Hs", ""}};

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++) {
		struct node_facts f = made_cluster("oon");

		made_add_gaps(&f, "db dc");
		(void)made_add_service(&f, "web", cases[i][0], false);
		check_types(&(struct operation){.kind = OPERATION_STOP}, &f, cases[i][1]);
		check_types(&(struct operation){.kind = OPERATION_UPGRADE}, &f, cases[i][1]);
		node_facts_deinit(&f);
	}
}

static bool is_server_d(const void *arg, const struct peer_id *peer)
{
	const struct peer_id d = made_id('d');

	(void)arg;
	return peer_id_eq(peer, &d);
}

static struct next_members list_members(const char *servers, size_t odd_count)
{
	struct next_members next = {.odd_count = odd_count, .is_present = is_server_d};

	for (const char *s = servers; *s; s++) {
		const struct peer_id peer = made_id(*s);

		assert_ok(member_list_add(&next.list, &peer));
	}
	return next;
}

static void the_next_membership_needs_more_than_half_of_its_entries_connected(void **state)
{
	static const struct {
		const char *others, *gaps, *next;
		size_t odd_count, online, cut_off;
		bool is_kept, has_spare;
	} cases[] = {
		{"oo", "", "a", 0, 1, 0, true, false},
		{"oo", "", "abc", 0, 3, 0, true, true},
		{"ox", "", "abc", 0, 2, 0, true, false},
		{"ox", "", "abcd", 0, 3, 0, true, false},
		{"ox", "", "abce", 0, 2, 0, false, false},
		{"oo", "", "ab", 2, 2, 0, false, false},
		{"oo", "ac", "abc", 0, 3, 0, true, false},
		{"oo", "ac", "ac", 0, 1, 1, false, false},
		{"oo", "acb", "ac", 0, 1, 1, false, false},
		{"on", "", "abc", 0, 3, 0, true, true},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++) {
		struct next_members next = list_members(cases[i].next, cases[i].odd_count);
		struct node_facts f = made_cluster(cases[i].others);
		struct change_quorum q;

		made_add_gaps(&f, cases[i].gaps);
		q = consequences_predict_quorum(&next, &f);
		assert_int_equal(q.online, cases[i].online);
		assert_int_equal(q.cut_off, cases[i].cut_off);
		assert_int_equal(q.is_kept, cases[i].is_kept);
		assert_int_equal(q.has_spare, cases[i].has_spare);
		member_list_deinit(&next.list);
		node_facts_deinit(&f);
	}
}

static void a_removal_names_the_services_that_it_ends(void **state)
{
	static const struct {
		const char *others, *roles, *expected;
		bool is_awaited;
	} cases[] = {
		{"ooo", "--sH", "", false},
		{"ooo", "--nH", "no_standby", false},
		{"ooo", "---H", "service_stops", false},
		{"oox", "---x", "service_stops", true},
		{"oox", "--nx", "", true},
		{"oox", "--Hx", "", false},
		{"oox", "--n-", "", false},
	};
	struct operation op = {.kind = OPERATION_PUBLISH, .change.members = list_members("abc", 0)};

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++) {
		struct node_facts f = made_cluster(cases[i].others);

		(void)made_add_service(&f, "web", cases[i].roles, false);
		op.change.effect.quorum = consequences_predict_quorum(&op.change.members, &f);
		check_types(&op, &f, cases[i].expected);
		assert_int_equal(consequences_is_awaited(&f, &f.servers[3].peer), cases[i].is_awaited);
		f.services[0].is_down = true;
		assert_int_equal(consequences_is_awaited(&f, &f.servers[3].peer), cases[i].roles[3] != '-');
		f.services[0].is_stopped = true;
		assert_int_equal(consequences_is_awaited(&f, &f.servers[3].peer), strcmp(cases[i].roles, "---x") == 0);
		node_facts_deinit(&f);
	}
	member_list_deinit(&op.change.members.list);
}

static void no_copy_of_a_database_may_stop_during_a_promotion(void **state)
{
	const struct operation stop = {.kind = OPERATION_STOP};
	struct node_facts f = made_cluster("oo");
	struct service_facts *s = made_add_service(&f, "db", "nn", false);

	(void)state;
	s->has_copies = true;
	check_types(&stop, &f, "");
	node_facts_add_candidate(&f, s,
		&(struct candidate_facts){
			.server = 2, .is_holder = true, .state = REPORT_STARTING, .reported = REPORT_STARTING});
	check_types(&stop, &f, "!no_standby");
	node_facts_deinit(&f);
}

static void the_last_standby_of_an_unreachable_holder_must_stay(void **state)
{
	struct node_facts f = made_cluster("oo");

	(void)state;
	made_add_service(&f, "web", "sH", false)->working.reach = REGISTRY_REACH_UNREACHABLE;
	check_types(&(struct operation){.kind = OPERATION_STOP}, &f, "!no_standby");
	check_types(&(struct operation){.kind = OPERATION_UPGRADE}, &f, "");
	node_facts_deinit(&f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_copy_of_a_database_may_stop_during_a_promotion),
		cmocka_unit_test(a_standby_whose_hook_is_behind_is_a_warning),
		cmocka_unit_test(each_operation_meets_each_hazard),
		cmocka_unit_test(a_drain_is_refused_for_an_outage_unless_forced),
		cmocka_unit_test(a_move_needs_a_ready_target),
		cmocka_unit_test(a_pair_may_lose_quorum_only_if_nothing_needs_it),
		cmocka_unit_test(the_stop_of_a_service_warns_of_offline_candidates),
		cmocka_unit_test(a_plain_lease_needs_a_waiter),
		cmocka_unit_test(a_stop_is_safe_exactly_if_the_rest_carries_on_and_every_loss_is_named),
		cmocka_unit_test(a_change_is_blocked_exactly_by_a_lockout_a_lease_risk_or_a_missing_quorum),
		cmocka_unit_test(a_loss_of_resources_blocks_a_drain_but_not_a_move),
		cmocka_unit_test(a_node_that_would_not_come_back_may_be_drained_but_not_stopped),
		cmocka_unit_test(a_stop_needs_the_others_to_reach_each_other),
		cmocka_unit_test(a_holder_elsewhere_may_depend_on_this_node),
		cmocka_unit_test(the_next_membership_needs_more_than_half_of_its_entries_connected),
		cmocka_unit_test(a_removal_names_the_services_that_it_ends),
		cmocka_unit_test(the_last_standby_of_an_unreachable_holder_must_stay),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
