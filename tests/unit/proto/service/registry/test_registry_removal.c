/* SPDX-License-Identifier: Apache-2.0 */
/* A service whose last candidates leave the cluster. Nodes 0 and 1 are its candidates, and node 4 is the one that lags. */
#include "proto/base/err.h"
#include "proto/service/registry/outage.h"
#include "tests/unit/proto/service/registry/registry_fixture.h"

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

static struct node sleeper;

static void disconnect(size_t i)
{
	for (size_t k = 0; k < NODES; k++)
		conns[i][k] = conns[k][i] = 0;
	announce_members();
}

static void remove_member(size_t i)
{
	nodes[i].is_member = false;
	disconnect(i);
	set_lease(NODES, 10, 0);
	run_for(1000);
}

static void remove_candidates(void)
{
	remove_member(0);
	remove_member(1);
}

static void remove_service(size_t i)
{
	registry_detach(nodes[i].r, "web", now);
	assert_ok(registry_forget(nodes[i].r, "web", NULL, wall_of(i), now));
}

static void start_and_stop_node_4(void)
{
	start_service();
	sleeper = nodes[4];
	disconnect(4);
}

static void return_node_4(void)
{
	run_for(60000);
	memcpy(nodes[4].disk, sleeper.disk, sizeof(sleeper.disk));
	restart(4, true);
	link_nodes(4, 2);
	link_nodes(4, 3);
}

static void expect_orphan(void)
{
	run_for(1000);
	for (size_t i = 2; i < NODES; i++) {
		assert_string_equal(registry_after(nodes[i].r, ""), "web");
		assert_int_equal(view_at(i).candidate_count, 0);
		assert_int_equal(view_at(i).level, REGISTRY_LEVEL_CRITICAL);
	}
}

static void expect_ended(void)
{
	run_for(1000);
	for (size_t i = 2; i < NODES; i++)
		assert_null(registry_after(nodes[i].r, ""));
}

static void it_stays_critical_across_restarts_until_an_operator_ends_it(void **state)
{
	(void)state;
	start_service();
	remove_candidates();
	expect_orphan();
	run_for(OUTAGE_AFTER_MS);
	assert_true(view_at(3).outage.is_down);
	assert_int_equal(nodes[3].events[REGISTRY_DOWN], 1);
	run_for(YEAR_MS);
	restart(2, true);
	restart(3, true);
	restart(4, false);
	expect_orphan();
	nodes[3].skew_ms = -2 * YEAR_MS;
	remove_service(3);
	expect_ended();
}

static void a_service_that_never_ran_stays_too(void **state)
{
	(void)state;
	link_all();
	REPORT(0, .state = REPORT_NOT_READY);
	run_for(1000);
	remove_candidates();
	expect_orphan();
}

static void a_new_candidate_must_run_it(void **state)
{
	(void)state;
	start_service();
	remove_candidates();
	REPORT(2, .state = REPORT_NOT_READY);
	registry_detach(nodes[2].r, "web", now);
	assert_ok(registry_forget(nodes[2].r, "web", &nodes[2].id, wall_of(2), now)); /* a failed `service add` */
	expect_orphan();

	REPORT(3, .state = REPORT_STANDBY);
	set_lease(2, 11, 0);
	REPORT(2, .state = REPORT_RUNNING, .token = 11);
	run_for(2000);
	assert_int_equal(view_at(4).level, REGISTRY_LEVEL_OK);
	remove_service(2);
	remove_service(3);
	expect_ended();
}

static void a_returning_member_does_not_revive_an_ended_service(void **state)
{
	(void)state;
	start_and_stop_node_4();
	remove_candidates();
	remove_service(2);
	return_node_4();
	expect_ended();
}

static void nor_one_that_its_candidates_removed_at_the_same_time(void **state)
{
	(void)state;
	start_and_stop_node_4();
	remove_service(0);
	remove_service(1);
	run_for(1000);
	remove_candidates();
	return_node_4();
	expect_ended();
}

static void a_returning_member_does_not_end_an_orphan(void **state)
{
	(void)state;
	start_and_stop_node_4();
	remove_service(1);
	run_for(1000);
	remove_candidates();
	return_node_4();
	expect_orphan();
}

static void an_earlier_removal_by_a_fast_clock_does_not_end_it(void **state)
{
	(void)state;
	link_all();
	nodes[2].skew_ms = 3600000;
	REPORT(2, .state = REPORT_STANDBY);
	remove_service(2);
	run_for(1000);
	start_service();
	remove_candidates();
	expect_orphan();
}

/* Node 0 is backed up while it runs the service, which then ends everywhere. */
static void end_service_after_backup(struct node *ret_backup)
{
	start_service();
	*ret_backup = nodes[0];
	set_lease(NODES, 10, 0);
	remove_service(1);
	run_for(1000);
	remove_service(0);
	run_for(1000);
}

static void restore_node_0(const struct node *backup)
{
	memcpy(nodes[0].disk, backup->disk, sizeof(backup->disk));
	restart(0, true);
	registry_note_restore(nodes[0].r);
}

static void a_restored_candidate_stops_a_service_that_has_ended(void **state)
{
	static struct node backup;

	(void)state;
	end_service_after_backup(&backup);
	restore_node_0(&backup);
	REPORT(0, .state = REPORT_STANDBY); /* before it has the tombstones */
	run_for(1000);
	for (size_t i = 0; i < NODES; i++)
		assert_true(view_at(i).is_stopped);
	assert_ok(registry_order(nodes[2].r, "web", false, 0, NULL, wall_of(2), now));
	run_for(1000);
	restart(0, true);
	run_for(10000);
	assert_false(view_at(0).is_stopped);
}

static void but_not_one_that_was_added_again(void **state)
{
	static struct node backup;

	(void)state;
	end_service_after_backup(&backup);
	REPORT(2, .state = REPORT_STANDBY);
	run_for(1000);
	restore_node_0(&backup);
	run_for(10000);
	assert_false(view_at(2).is_stopped);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(it_stays_critical_across_restarts_until_an_operator_ends_it),
		TEST(a_service_that_never_ran_stays_too),
		TEST(a_new_candidate_must_run_it),
		TEST(a_returning_member_does_not_revive_an_ended_service),
		TEST(nor_one_that_its_candidates_removed_at_the_same_time),
		TEST(a_returning_member_does_not_end_an_orphan),
		TEST(an_earlier_removal_by_a_fast_clock_does_not_end_it),
		TEST(a_restored_candidate_stops_a_service_that_has_ended),
		TEST(but_not_one_that_was_added_again),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
