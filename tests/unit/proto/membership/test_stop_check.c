/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/stop_check.h"

#include "tests/lib/p2ptest.h"

static void only_another_online_member_in_service_stays(void **state)
{
	static const struct {
		const char *name;
		struct stop_member member;
		enum stop_availability expected;
	} cases[] = {
		{"online", {.is_online = true}, STOP_MEMBER_STAYS},
		{"this node", {.is_self = true, .is_online = true}, STOP_MEMBER_DOWN},
		{"offline", {.is_online = false}, STOP_MEMBER_DOWN},
		{"restarting", {.is_online = true, .is_restarting = true}, STOP_MEMBER_DOWN},
		{"drained", {.is_online = true, .is_drained = true}, STOP_MEMBER_DRAINED},
		{"drained and offline", {.is_drained = true}, STOP_MEMBER_DOWN},
		{"drained and restarting", {.is_online = true, .is_restarting = true, .is_drained = true},
			STOP_MEMBER_DOWN},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		assert_that(stop_classify_member(&cases[i].member) == cases[i].expected, cases[i].name);
}

static void a_node_may_stop_if_a_connected_quorum_stays(void **state)
{
	static const struct {
		const char *name;
		struct stop_facts facts;
		enum stop_verdict expected;
	} cases[] = {
		{"no membership", {.quorum = 0}, STOP_NO_CLUSTER},
		{"the only member", {.quorum = 1}, STOP_LOSES_QUORUM},
		{"one short of quorum", {.quorum = 2, .staying = 1}, STOP_LOSES_QUORUM},
		{"exactly a quorum", {.quorum = 2, .staying = 2}, STOP_KEEPS_QUORUM},
		{"a quorum without those cut off", {.quorum = 3, .staying = 4, .cut_off = 1}, STOP_KEEPS_QUORUM},
		{"too many cut off", {.quorum = 3, .staying = 4, .cut_off = 2}, STOP_LOSES_QUORUM},
		{"more cut off than stay", {.quorum = 3, .staying = 1, .cut_off = 2}, STOP_LOSES_QUORUM},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		assert_that(stop_check_quorum(&cases[i].facts) == cases[i].expected, cases[i].name);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_another_online_member_in_service_stays),
		cmocka_unit_test(a_node_may_stop_if_a_connected_quorum_stays),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
