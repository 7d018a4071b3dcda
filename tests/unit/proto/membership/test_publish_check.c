/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/publish_check.h"

#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#define EARLIER "2026-03-01T00:00:00Z"
#define CURRENT "2026-03-02T00:00:00Z"
#define LATER   "2026-03-03T00:00:00Z"

static void a_skewed_clock_signs_only_if_forced(void **state)
{
	(void)state;
	assert_true(signing_allows_clock(&(struct signing_facts){.locks_out = true}));
	assert_false(signing_allows_clock(&(struct signing_facts){.has_clock_skew = true}));
	assert_false(signing_allows_clock(&(struct signing_facts){.has_clock_skew = true, .is_confirmed = true}));
	assert_true(signing_allows_clock(&(struct signing_facts){.has_clock_skew = true, .is_forced = true}));
}

static void a_lockout_needs_the_cluster_name_unless_it_is_forced(void **state)
{
	static const struct {
		struct signing_facts facts;
		enum signing_prompt expected;
	} cases[] = {
		{{.is_confirmed = false}, SIGNING_PROMPT_YES_NO},
		{{.is_confirmed = true}, SIGNING_PROMPT_NONE},
		{{.locks_out = true}, SIGNING_PROMPT_CLUSTER_NAME},
		{{.locks_out = true, .is_confirmed = true}, SIGNING_PROMPT_REFUSE},
		{{.locks_out = true, .is_forced = true}, SIGNING_PROMPT_YES_NO},
		{{.locks_out = true, .is_forced = true, .is_confirmed = true}, SIGNING_PROMPT_NONE},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		assert_int_equal(signing_choose_prompt(&cases[i].facts), cases[i].expected);
}

static void the_first_refusal_that_applies_is_returned(void **state)
{
	enum { FORCED = 1, RESET = 2, OTHER_BASE = 4, NO_CURRENT = 8 };
	/* The current snapshot has 3 members. This node is the second one. */
	static const struct {
		const char *name, *issued_at;
		unsigned members, flags;
		enum change_outcome state;
		enum publish_verdict expected;
	} cases[] = {
		{"newer", LATER, 4, 0, CHANGE_QUORUM, PUBLISH_CHECK_EFFECT},
		{"same timestamp", CURRENT, 4, 0, CHANGE_QUORUM, PUBLISH_CHECK_EFFECT},
		{"older", EARLIER, 4, OTHER_BASE, CHANGE_NO_QUORUM, PUBLISH_STALE},
		{"older and forced", EARLIER, 4, FORCED, CHANGE_QUORUM, PUBLISH_STALE},
		{"older, with a higher reset number", EARLIER, 4, RESET, CHANGE_QUORUM, PUBLISH_CHECK_EFFECT},
		{"the current one again", CURRENT, 3, 0, CHANGE_NO_QUORUM, PUBLISH_ALLOWED},
		{"another base", LATER, 4, OTHER_BASE, CHANGE_NO_QUORUM, PUBLISH_BASE_CHANGED},
		{"another base, forced", LATER, 4, OTHER_BASE | FORCED, CHANGE_NO_QUORUM, PUBLISH_ALLOWED},
		{"no quorum", LATER, 4, 0, CHANGE_NO_QUORUM, PUBLISH_NO_QUORUM},
		{"removes this node", LATER, 1, 0, CHANGE_QUORUM, PUBLISH_CHECK_EFFECT},
		{"first, with this node", LATER, 2, NO_CURRENT | OTHER_BASE, CHANGE_NOT_MEMBER, PUBLISH_CHECK_EFFECT},
		{"first, without this node", LATER, 1, NO_CURRENT, CHANGE_NOT_MEMBER, PUBLISH_UNCONFIGURED},
		{"the same, forced", LATER, 1, NO_CURRENT | FORCED, CHANGE_NOT_MEMBER, PUBLISH_ALLOWED},
	};
	struct snapshot current = snapshot_of(CURRENT, 3);

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct snapshot next = snapshot_of(cases[i].issued_at, cases[i].members);
		const struct publish_facts facts = {.self = person_id(0x12),
			.next = &next,
			.current = cases[i].flags & NO_CURRENT ? NULL : &current,
			.state = cases[i].state,
			.is_forced = cases[i].flags & FORCED};

		next.reset.number = cases[i].flags & RESET ? 1 : 0;
		next.chain.is_given = cases[i].flags & OTHER_BASE;
		assert_that(publish_check(&facts) == cases[i].expected, cases[i].name);
		snapshot_deinit(&next);
	}
	snapshot_deinit(&current);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_skewed_clock_signs_only_if_forced),
		cmocka_unit_test(a_lockout_needs_the_cluster_name_unless_it_is_forced),
		cmocka_unit_test(the_first_refusal_that_applies_is_returned),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
