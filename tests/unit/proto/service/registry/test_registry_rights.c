/* SPDX-License-Identifier: Apache-2.0 */
/* Whose records count. Nodes 3 and 4 do not vote, and skip the checks that their daemons would make. */
#include "proto/p2pos/description.h"
#include "tests/unit/proto/service/registry/registry_fixture.h"

/* `node` NODES grants the service to none. */
static void grant(size_t node, size_t at)
{
	char id[PEER_ID_TEXT_SIZE];
	json_t *d = json_pack("{s:{s:{s:s}}, s:{s:{s:[s]}}}", "members", peer_id_text(&nodes[node % NODES].id, id),
		"name", node < NODES ? "worker" : "other", "services", "web", "non_voting", "worker");

	for (size_t i = 0; i < NODES; i++)
		if (at == NODES || at == i)
			registry_set_description(nodes[i].r, d);
	json_decref(d);
	announce_members();
}

static void demote_workers(void)
{
	nodes[3].is_non_voting = nodes[4].is_non_voting = true;
	announce_members();
}

static void a_worker_can_neither_stop_nor_join_a_service(void **state)
{
	(void)state;
	demote_workers();
	start_service();
	assert_ok(registry_order(nodes[4].r, "web", true, 0, NULL, wall_of(4), now));
	assert_ok(registry_pause(nodes[4].r, "web", true, NULL, wall_of(4), now));
	REPORT(4, .state = REPORT_STANDBY);
	run_for(10000);
	for (size_t i = 0; i < 4; i++) {
		assert_false(view_at(i).is_stopped || view_at(i).is_paused);
		assert_int_equal(view_at(i).candidate_count, 2);
	}
}

static void a_grant_counts_also_if_it_arrives_after_the_report(void **state)
{
	(void)state;
	demote_workers();
	start_service();
	grant(3, 3);
	REPORT(3, .state = REPORT_STANDBY);
	run_for(10000);
	assert_int_equal(view_at(0).candidate_count, 2);
	grant(3, NODES);
	assert_ok(registry_pause(nodes[3].r, "web", true, NULL, wall_of(3), now));
	run_for(10000);
	assert_true(view_at(0).candidate_count == 3 && view_at(0).is_paused);
	grant(NODES, NODES);
	assert_ok(registry_pause(nodes[3].r, "web", false, NULL, wall_of(3), now));
	run_for(10000);
	assert_true(view_at(0).candidate_count == 2 && view_at(0).is_paused);
}

static void an_existing_candidate_stays_until_an_admin_decides(void **state)
{
	(void)state;
	start_service();
	REPORT(3, .state = REPORT_STANDBY);
	run_for(1000);
	demote_workers();
	restart(2, false);
	run_for(10000);
	assert_true(registry_may_operate(nodes[2].r, "web", &nodes[3].id));
	assert_false(registry_may_operate(nodes[2].r, "web", &nodes[4].id));
	grant(NODES, NODES);
	assert_false(registry_may_operate(nodes[2].r, "web", &nodes[3].id));
}

static void a_worker_without_a_voter_learns_from_its_neighbour(void **state)
{
	(void)state;
	demote_workers();
	link_nodes(0, 3);
	link_nodes(3, 4);
	REPORT(0, .state = REPORT_STANDBY);
	run_for(10000);
	assert_int_equal(view_at(4).candidate_count, 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_worker_can_neither_stop_nor_join_a_service),
		TEST(a_grant_counts_also_if_it_arrives_after_the_report),
		TEST(an_existing_candidate_stays_until_an_admin_decides),
		TEST(a_worker_without_a_voter_learns_from_its_neighbour),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
