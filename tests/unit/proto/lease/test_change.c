/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/lease/change.h"

#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

static void without_agreed_voters_only_small_settled_changes_are_safe(void **state)
{
	/* The membership grows from three members. */
	static const struct {
		const char *name;
		unsigned members_after;
		size_t members_up_to_date, voters, voters_online;
		struct lease_risks expected;
	} cases[] = {
		{"one more member", 4, 2, 0, 0, {0}},
		{"the previous change is spreading", 4, 1, 0, 0, {.is_spreading = true}},
		{"two more members", 5, 3, 0, 0, {.splits_majority = true}},
		{"agreed voters make any change safe", 5, 1, 3, 2, {0}},
		{"the voters have no quorum", 5, 1, 3, 1, {.needs_reset = true}},
		{"as many members as can vote", LEASES_VOTERS_MAX, 3, 3, 3, {0}},
		{"more members than can vote", LEASES_VOTERS_MAX + 1, 3, 3, 3, {.splits_majority = true}},
	};
	struct snapshot before = snapshot_of("2026-03-01T00:00:00Z", 3);

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		const struct voter_set voters = {.count = cases[i].voters};
		struct member_list after = {0};
		struct lease_risks risks;

		for (unsigned k = 0; k < cases[i].members_after; k++) {
			struct peer_id id = person_id((uint8_t)(0x11 + k));

			assert_ok(member_list_add(&after, &id));
		}
		risks = lease_change_risks(&(struct lease_change){.before = &before, .after = &after, .voters = &voters,
			.voters_online = cases[i].voters_online, .members_up_to_date = cases[i].members_up_to_date});
		assert_that(risks.is_spreading == cases[i].expected.is_spreading, cases[i].name);
		assert_that(risks.splits_majority == cases[i].expected.splits_majority, cases[i].name);
		assert_that(risks.needs_reset == cases[i].expected.needs_reset, cases[i].name);
		member_list_deinit(&after);
	}
	snapshot_deinit(&before);
}

/* Of four members, the first three are the voters. Later nodes are new. */
static void new_voters_need_a_present_member_or_a_quorum_of_the_old_ones(void **state)
{
	static const struct {
		const char *roles; /* voting, non-voting or not a member */
		bool lacks_handover;
	} cases[] = {{"----v", true}, {"---nv", true}, {"n--nvv", true}, {"nn--v", false}, {"---vvv", false},
		{"v---vv", false}};
	struct snapshot before = snapshot_of("2026-03-01T00:00:00Z", 4);
	const struct voter_set voters = {3, {person_id(0x11), person_id(0x12), person_id(0x13)}};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct member_list after = {0};
		const struct lease_change change = {.before = &before, .after = &after, .voters = &voters};

		for (unsigned k = 0; cases[i].roles[k]; k++) {
			struct peer_id id = person_id((uint8_t)(0x11 + k));

			if (cases[i].roles[k] == '-')
				continue;
			assert_ok(member_list_add(&after, &id));
			assert_ok(member_list_set_voting(&after, &id, cases[i].roles[k] == 'v'));
		}
		assert_that(lease_change_risks(&change).lacks_handover == cases[i].lacks_handover, cases[i].roles);
		member_list_deinit(&after);
	}
	snapshot_deinit(&before);
}

static void a_risky_change_is_refused_only_if_leases_are_in_use(void **state)
{
	static const struct {
		struct lease_risks risks;
		enum lease_refusal expected;
	} cases[] = {
		{{.needs_reset = true}, LEASE_REFUSAL_NONE},
		{{.splits_majority = true}, LEASE_REFUSAL_MAJORITIES},
		{{.is_spreading = true, .splits_majority = true}, LEASE_REFUSAL_SPREADING},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		assert_int_equal(lease_change_find_refusal(&cases[i].risks, true), cases[i].expected);
		assert_int_equal(lease_change_find_refusal(&cases[i].risks, false), LEASE_REFUSAL_NONE);
	}
}

static void a_batch_of_several_members_leaves_the_others_a_quorum(void **state)
{
	(void)state;
	for (size_t members = 1; members <= LEASES_VOTERS_MAX; members++)
		for (size_t online = 1; online <= members; online++) {
			size_t added = lease_change_count_addable(members, online);
			size_t removed = lease_change_count_removable(members, online);

			assert_in_range(added, 1, LEASE_CHANGE_JOINERS_MAX);
			assert_true(added == 1 || 2 * online > members + added);
			assert_true(removed == 1 || 2 * (online - removed) > members);
		}
	assert_int_equal(lease_change_count_addable(3, 3), 2);
	assert_int_equal(lease_change_count_addable(30, 30), 4);
	assert_int_equal(lease_change_count_removable(30, 30), 7);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(without_agreed_voters_only_small_settled_changes_are_safe),
		cmocka_unit_test(new_voters_need_a_present_member_or_a_quorum_of_the_old_ones),
		cmocka_unit_test(a_risky_change_is_refused_only_if_leases_are_in_use),
		cmocka_unit_test(a_batch_of_several_members_leaves_the_others_a_quorum),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
