/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/change_check.h"

#include <stdlib.h>
#include <string.h>

#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

/* Nodes are letters. This node is 'a', and snapshot_of() lists the nodes from 'a' on. */
static struct peer_id id_of(char node)
{
	return person_id((uint8_t)(0x11 + node - 'a'));
}

static int compare_ids(const void *a, const void *b)
{
	return peer_id_cmp(a, b);
}

/* Returns an array of exactly that size, so that the sanitizer notices a read beyond it. */
static struct peer_id *make_ids(const char *nodes)
{
	struct peer_id *ids = *nodes ? calloc(strlen(nodes), sizeof(*ids)) : NULL;

	for (size_t i = 0; nodes[i]; i++)
		ids[i] = id_of(nodes[i]);
	return ids;
}

/* Completes `facts` with the next membership and the known nodes. */
static struct change_effect predict(struct change_facts facts, const char *next, const char *known)
{
	struct peer_id *peers = make_ids(next), *known_ids = make_ids(known);
	struct change_effect effect;

	if (peers)
		qsort(peers, strlen(next), sizeof(*peers), compare_ids);
	facts.self = id_of('a');
	facts.peers = peers;
	facts.peer_count = strlen(next);
	facts.entry_count = facts.entry_count ? facts.entry_count : facts.peer_count;
	facts.known = known_ids;
	facts.known_count = strlen(known);
	effect = change_predict_effect(&facts);
	free(peers);
	free(known_ids);
	return effect;
}

static void a_member_is_present_if_online_and_a_new_node_if_it_is_in_contact(void **state)
{
	static const struct {
		const char *name;
		struct change_node node;
		bool expected;
	} cases[] = {
		{"online member", {.is_member = true, .is_online = true}, true},
		{"offline member with a connection", {.is_member = true, .is_connected = true}, false},
		{"unknown node", {.is_member = false}, false},
		{"connected node", {.is_connected = true}, true},
		{"recent join request", {.has_join_request = true, .join_request_age_sec = CHANGE_JOIN_GAP_SEC}, true},
		{"old join request", {.has_join_request = true, .join_request_age_sec = CHANGE_JOIN_GAP_SEC + 1},
			false},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		assert_that(change_is_present(&cases[i].node) == cases[i].expected, cases[i].name);
}

static void the_outcome_follows_the_forecast(void **state)
{
	static const struct change_quorum cases[] = {{0}, {.is_kept = true}, {.is_kept = true, .has_spare = true}};
	struct snapshot current = snapshot_of("2026-03-01T00:00:00Z", 3);

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct change_effect e =
			predict((struct change_facts){.current = &current, .quorum = cases[i]}, "abc", "");

		assert_int_equal(e.members, 3);
		assert_int_equal(e.outcome, i > 0 ? CHANGE_QUORUM : CHANGE_NO_QUORUM);
		assert_int_equal(e.loses_quorum, i == 0);
		assert_int_equal(e.tolerates_no_failure, i == 1);
	}
	snapshot_deinit(&current);
}

static void a_change_is_refused_for_this_node_then_the_issuer_then_quorum(void **state)
{
	static const struct {
		const char *name, *next;
		size_t present;
		char issuer;
		enum change_lockout expected;
	} cases[] = {
		{"adds a node", "abcd", 4, 'b', CHANGE_LOCKOUT_NONE},
		{"removes another member", "ab", 2, 'b', CHANGE_LOCKOUT_NONE},
		{"the issuer is not a member", "ab", 2, 'e', CHANGE_LOCKOUT_NONE},
		{"removes this node", "bc", 2, 'b', CHANGE_LOCKOUT_SELF},
		{"removes everyone", "", 0, 'b', CHANGE_LOCKOUT_SELF},
		{"removes the issuer", "ac", 2, 'b', CHANGE_LOCKOUT_ISSUER},
		{"removes the issuer and loses quorum", "ac", 1, 'b', CHANGE_LOCKOUT_ISSUER},
		{"loses quorum", "ab", 1, 'b', CHANGE_LOCKOUT_QUORUM},
	};
	struct snapshot current = snapshot_of("2026-03-01T00:00:00Z", 3);

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		const struct change_facts facts = {
			.current = &current, .quorum.is_kept = 2 * cases[i].present > strlen(cases[i].next)};
		struct change_effect e;

		current.issuer = id_of(cases[i].issuer);
		e = predict(facts, cases[i].next, "e");
		assert_that(change_find_lockout(&e) == cases[i].expected, cases[i].name);
	}
	snapshot_deinit(&current);
}

static void a_node_that_was_removed_earlier_is_not_locked_out_again(void **state)
{
	const struct snapshot without_self = {.member_count = 0};
	struct change_effect e =
		predict((struct change_facts){.current = &without_self, .quorum.is_kept = true}, "bc", "");

	(void)state;
	assert_int_equal(e.outcome, CHANGE_NOT_MEMBER);
	assert_false(e.tolerates_no_failure);
	assert_int_equal(change_find_lockout(&e), CHANGE_LOCKOUT_NONE);
}

static void a_first_snapshot_must_not_replace_the_membership_of_other_nodes(void **state)
{
	static const struct {
		const char *name, *next, *known;
		size_t present;
		bool has_seeds;
		const char *omitted;
		bool is_isolated;
	} cases[] = {
		{"a node without seeds", "a", "", 1, false, "", false},
		{"the seeds have not answered", "a", "", 1, true, "", true},
		{"the snapshot gives no quorum", "abc", "", 1, true, "", false},
		{"all known nodes are listed", "abc", "bc", 3, true, "", false},
		{"one is omitted", "ab", "bc", 2, true, "c", false},
		{"two are omitted", "ab", "dbc", 2, false, "dc", false},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		const struct change_facts facts = {.quorum.is_kept = 2 * cases[i].present > strlen(cases[i].next),
			.has_seeds = cases[i].has_seeds};
		struct change_effect e = predict(facts, cases[i].next, cases[i].known);
		struct peer_id first = *cases[i].omitted ? id_of(*cases[i].omitted) : PEER_ID_NONE;
		bool is_refused = *cases[i].omitted || cases[i].is_isolated;

		assert_that(e.omitted_count == strlen(cases[i].omitted), cases[i].name);
		assert_that(peer_id_eq(&e.first_omitted, &first), cases[i].name);
		assert_that(e.is_isolated == cases[i].is_isolated, cases[i].name);
		assert_that(change_find_lockout(&e) == (is_refused ? CHANGE_LOCKOUT_OTHERS : CHANGE_LOCKOUT_NONE),
			cases[i].name);
	}
}

static void clock_skew_is_reported_only_beyond_the_limit(void **state)
{
	static const struct {
		int64_t skew_ms, reported_ms;
	} cases[] = {{0, 0}, {5000, 0}, {-5000, 0}, {5001, 5001}, {-5001, -5001}};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		assert_int_equal(
			predict((struct change_facts){.quorum.is_kept = true, .skew_ms = cases[i].skew_ms}, "a", "")
				.skew_ms,
			cases[i].reported_ms);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_member_is_present_if_online_and_a_new_node_if_it_is_in_contact),
		cmocka_unit_test(the_outcome_follows_the_forecast),
		cmocka_unit_test(a_change_is_refused_for_this_node_then_the_issuer_then_quorum),
		cmocka_unit_test(a_node_that_was_removed_earlier_is_not_locked_out_again),
		cmocka_unit_test(a_first_snapshot_must_not_replace_the_membership_of_other_nodes),
		cmocka_unit_test(clock_skew_is_reported_only_beyond_the_limit),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
