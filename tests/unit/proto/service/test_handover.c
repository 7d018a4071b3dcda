/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/handover.h"

#include "tests/lib/p2ptest.h"

static void a_holder_needs_a_ready_standby_if_there_is_another_candidate(void **state)
{
	static const struct {
		const char *name;
		bool is_holder;
		size_t candidate_count, standby_count;
		bool expected;
	} cases[] = {
		{"the other candidate is not ready", true, 2, 0, true},
		{"a standby is ready", true, 2, 1, false},
		{"there is no other candidate", true, 1, 0, false},
		{"it runs on another node", false, 2, 0, false},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		const struct handover_facts facts = {.state = REGISTRY_STATE_RUNNING, .is_candidate = true,
			.is_holder = cases[i].is_holder, .candidate_count = cases[i].candidate_count,
			.standby_count = cases[i].standby_count};

		assert_that(handover_lacks_standby(&facts) == cases[i].expected, cases[i].name);
	}
}

static void a_candidate_waits_while_the_service_starts_or_is_about_to(void **state)
{
	static const struct {
		const char *name;
		enum registry_state state;
		bool is_candidate;
		size_t standby_count;
		bool expected;
	} cases[] = {
		{"it is starting", REGISTRY_STATE_STARTING, true, 0, true},
		{"a standby will take it", REGISTRY_STATE_NO_HOLDER, true, 1, true},
		{"no standby can take it", REGISTRY_STATE_NO_HOLDER, true, 0, false},
		{"it is running", REGISTRY_STATE_RUNNING, true, 1, false},
		{"it is failing", REGISTRY_STATE_FAILING, true, 1, false},
		{"it belongs to other nodes", REGISTRY_STATE_STARTING, false, 1, false},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		const struct handover_facts facts = {.state = cases[i].state, .is_candidate = cases[i].is_candidate,
			.candidate_count = 2, .standby_count = cases[i].standby_count};

		assert_that(handover_is_pending(&facts) == cases[i].expected, cases[i].name);
	}
}

static void a_node_goes_away_only_if_its_service_runs_elsewhere_or_need_not_run(void **state)
{
	static const struct {
		struct handover_facts facts;
		enum handover_outcome expected;
	} cases[] = {
		{{.state = REGISTRY_STATE_RUNNING, .candidate_count = 2, .is_holder = true}, HANDOVER_OPEN},
		{{.state = REGISTRY_STATE_RUNNING, .candidate_count = 2}, HANDOVER_COMPLETE},
		{{.state = REGISTRY_STATE_STOPPED, .candidate_count = 2}, HANDOVER_COMPLETE},
		{{.state = REGISTRY_STATE_NO_HOLDER, .candidate_count = 1}, HANDOVER_COMPLETE},
		{{.state = REGISTRY_STATE_STARTING, .candidate_count = 2}, HANDOVER_OPEN},
		{{.state = REGISTRY_STATE_FAILING, .candidate_count = 3, .standby_count = 1}, HANDOVER_OPEN},
		{{.state = REGISTRY_STATE_FAILING, .candidate_count = 2}, HANDOVER_FAILED},
		{{.state = REGISTRY_STATE_NO_HOLDER, .candidate_count = 2}, HANDOVER_FAILED},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		assert_int_equal(handover_find_outcome(&cases[i].facts), cases[i].expected);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_node_goes_away_only_if_its_service_runs_elsewhere_or_need_not_run),
		cmocka_unit_test(a_holder_needs_a_ready_standby_if_there_is_another_candidate),
		cmocka_unit_test(a_candidate_waits_while_the_service_starts_or_is_about_to),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
