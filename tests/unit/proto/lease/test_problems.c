/* SPDX-License-Identifier: Apache-2.0 */
/* Which outages and vacancies each node reports, in the simulator. */
#include <string.h>

#include "proto/lease/problems.h"
#include "tests/lib/lease_sim.h"
#include "tests/lib/p2ptest.h"

#define DB      0
#define ANY_WALL ((wall_t){1800000000, 0}) /* looks like a clock step, which these tests can ignore */
#define TERM    LEASE_TERM_MS
#define STEP    100
#define SETTLE  (LEASE_OUTAGE_AFTER_MS + 2 * TERM)
#define NODE(i) (1u << (i))

static const struct leases_want plain = {.term_ms = TERM, .margin_ms = 3000};
static struct lease_sim *s;
static struct observer {
	struct lease_problems problems;
	unsigned events[LEASE_VACANCY_ENDED + 1];
} seen[SIM_NODES];

static int tear_down(void **state)
{
	(void)state;
	for (unsigned i = 0; i < SIM_NODES; i++)
		lease_problems_deinit(&seen[i].problems);
	memset(seen, 0, sizeof(seen));
	sim_free(s);
	return 0;
}

static void observe(unsigned node)
{
	const struct sim_node *n = &s->nodes[node];
	const mono_t now = {(int64_t)((double)s->now * n->rate) + n->mono_offset};
	bool is_online[SIM_NODES] = {false};
	struct lease_problem_event e;
	struct peer_id voter;
	size_t unusable = 0;

	for (size_t i = 0; leases_voter_at(n->leases, i, &voter); i++) {
		for (unsigned k = 0; k < SIM_NODES; k++) {
			if (!peer_id_eq(&s->nodes[k].id, &voter) || !s->nodes[k].leases || s->cut[node][k])
				continue;
			is_online[i] = true;
			unusable += k != node && leases_is_lost_voter(s->nodes[k].leases); /* as its metadata says */
		}
	}
	lease_problems_update(&seen[node].problems, n->leases, is_online, unusable, now);
	while (lease_problems_next(&seen[node].problems, &e))
		seen[node].events[e.kind]++;
}

static void run(int64_t ms)
{
	for (int64_t t = 0; t < ms; t += STEP) {
		sim_run(s, STEP);
		for (unsigned i = 0; i < SIM_NODES; i++)
			if (s->nodes[i].leases)
				observe(i);
	}
}

static void form(unsigned count)
{
	s = sim_new(1, NODE(0));
	run(100);
	sim_publish(s, 0, NODE(count) - 1, 0, false);
	run(2000);
}

static void form_with_holder(unsigned count)
{
	form(count);
	sim_take(s, 0, DB, plain, true);
	run(1000);
	assert_int_equal(sim_holder(s, DB), 0);
}

static void assert_nothing_was_reported(void)
{
	for (unsigned i = 0; i < SIM_NODES; i++) {
		assert_int_equal(seen[i].events[LEASE_OUTAGE_BEGAN] + seen[i].events[LEASE_OUTAGE_ENDED], 0);
		assert_int_equal(seen[i].events[LEASE_VACANCY_BEGAN] + seen[i].events[LEASE_VACANCY_ENDED], 0);
	}
}

static void assert_vacant(unsigned node, enum leases_why why)
{
	const struct lease_vacancy *v = lease_problems_vacancy_at(&seen[node].problems, 0);

	assert_int_equal(lease_problems_count_vacancies(&seen[node].problems), 1);
	assert_string_equal(v->name, sim_names[DB]);
	assert_int_equal(v->why, why);
}

static void assert_recovered(unsigned node)
{
	const struct observer *o = &seen[node];

	assert_int_equal(o->problems.outage, LEASE_OUTAGE_NONE);
	assert_int_equal(o->events[LEASE_OUTAGE_ENDED], o->events[LEASE_OUTAGE_BEGAN] > 0);
	assert_int_equal(o->events[LEASE_VACANCY_ENDED], o->events[LEASE_VACANCY_BEGAN]);
	assert_int_equal(lease_problems_deadline(&o->problems).ns, MONO_NEVER.ns);
}

static void a_cluster_without_leases_reports_nothing_and_needs_no_timer(void **state)
{
	(void)state;
	form(3);
	sim_power_off(s, 1);
	sim_power_off(s, 2);
	run(SETTLE);
	assert_nothing_was_reported();
	assert_false(leases_were_used(s->nodes[0].leases));
	assert_int_equal(lease_problems_deadline(&seen[0].problems).ns, MONO_NEVER.ns);
}

static void routine_operations_report_nothing(void **state)
{
	(void)state;
	form_with_holder(3);
	sim_take(s, 1, DB, plain, true);
	run(1000);
	sim_transfer(s, 0, DB, 1);
	run(TERM);
	assert_int_equal(sim_holder(s, DB), 1);
	for (unsigned i = 0; i < 3; i++) {
		sim_stop(s, i);
		run(500);
		sim_start(s, i);
		run(3000);
	}
	sim_power_off(s, 2);
	sim_publish(s, 0, NODE(0) | NODE(1) | NODE(3), 0, false);
	run(SETTLE);
	sim_power_off(s, 1); /* a failover */
	run(SETTLE);
	assert_int_equal(sim_holder(s, DB), 0);
	assert_nothing_was_reported();
}

static void a_short_loss_of_quorum_is_not_reported(void **state)
{
	(void)state;
	form_with_holder(3);
	for (int i = 0; i < 3; i++) {
		sim_partition(s, NODE(2));
		run(LEASE_OUTAGE_AFTER_MS - 2 * STEP);
		sim_heal(s);
		run(STEP);
	}
	assert_nothing_was_reported();
}

static void a_lost_quorum_is_reported_on_the_candidate_and_on_a_witness(void **state)
{
	(void)state;
	form_with_holder(5);
	sim_partition(s, NODE(0) | NODE(1));
	run(SETTLE);
	for (unsigned i = 0; i < 2; i++) {
		assert_int_equal(seen[i].problems.outage, LEASE_OUTAGE_NO_QUORUM);
		assert_int_equal(seen[i].events[LEASE_OUTAGE_BEGAN], 1);
		assert_int_equal(seen[i].events[LEASE_VACANCY_BEGAN], 1);
		assert_vacant(i, LEASES_WHY_MAJORITY);
	}
	assert_int_equal(seen[2].events[LEASE_OUTAGE_BEGAN], 0);
	sim_heal(s);
	run(SETTLE);
	assert_recovered(0);
	assert_recovered(1);
}

/* Node 1 joins the queue of node 2 only, and says why it waits. */
static void report_waiting(enum leases_why why)
{
	struct sim_node *n = &s->nodes[2];
	struct lease_ask look = {.what = LEASE_LOOK, .term_ms = TERM, .why = why};
	struct leases_status status;
	struct leases_decision d;

	leases_status(n->leases, &status);
	look.epoch = status.epoch;
	memcpy(look.name, sim_names[DB], strlen(sim_names[DB]) + 1);
	leases_asked(n->leases, 1, &s->nodes[1].id, &look, ANY_WALL, seen[2].problems.updated_at);
	assert_true(leases_next(n->leases, &d));
	assert_int_equal(d.kind, LEASES_ANSWER);
}

static void a_voter_that_cannot_see_the_holder_believes_the_candidate(void **state)
{
	(void)state;
	form(3);
	report_waiting(LEASES_WHY_HELD);
	run(TERM / 2);
	assert_nothing_was_reported();
	report_waiting(LEASES_WHY_BUSY);
	run(TERM / 2);
	assert_vacant(2, LEASES_WHY_BUSY);
}

static void a_vacancy_ends_when_the_candidate_disappears(void **state)
{
	(void)state;
	form_with_holder(5);
	sim_partition(s, NODE(0) | NODE(1));
	run(SETTLE);
	assert_vacant(1, LEASES_WHY_MAJORITY);
	sim_power_off(s, 0);
	run(TERM + 1500);
	assert_int_equal(lease_problems_count_vacancies(&seen[1].problems), 0);
	assert_int_equal(seen[1].events[LEASE_VACANCY_ENDED], 1);
}

static bool advises(unsigned node, const char *text)
{
	const char *fix = lease_problems_fix(&seen[node].problems, s->nodes[node].leases);

	return fix && strstr(fix, text);
}

static void no_node_advises_a_reset_while_one_is_under_way(void **state)
{
	(void)state;
	form_with_holder(4);
	sim_power_off(s, 2);
	sim_power_off(s, 3);
	run(SETTLE);
	assert_true(advises(0, "member remove"));
	sim_publish(s, 0, NODE(0) | NODE(1), 0, true);
	run(STEP);
	assert_true(advises(0, "wait"));
	for (int64_t t = 0; t < SETTLE; t += STEP) {
		assert_false(advises(0, "--force") || advises(1, "re-sign"));
		run(STEP);
	}
	assert_recovered(0);
}

static void a_blocked_change_is_reported_until_it_is_forced(void **state)
{
	(void)state;
	form_with_holder(3);
	sim_power_off(s, 1);
	sim_power_off(s, 2);
	sim_publish(s, 0, NODE(0) | NODE(3), 0, false);
	run(SETTLE);
	assert_int_equal(seen[0].problems.outage, LEASE_OUTAGE_BLOCKED);
	assert_int_equal(seen[3].problems.outage, LEASE_OUTAGE_BLOCKED);
	assert_true(advises(0, "re-sign"));
	sim_publish(s, 0, NODE(0) | NODE(3), 0, true);
	run(SETTLE);
	assert_int_equal(sim_holder(s, DB), 0);
	assert_recovered(0);
	assert_recovered(3);
}

static void wipe(unsigned node)
{
	sim_power_off(s, node);
	sim_wipe(s, node);
	sim_start(s, node);
}

static void a_recovery_that_cannot_finish_is_reported_on_both_nodes(void **state)
{
	(void)state;
	form_with_holder(3);
	sim_power_off(s, 2);
	wipe(1);
	run(SETTLE);
	assert_int_equal(seen[1].problems.outage, LEASE_OUTAGE_RECOVERING);
	assert_int_equal(seen[0].problems.outage, LEASE_OUTAGE_VOTERS_RECOVERING);
	assert_vacant(0, LEASES_WHY_RECOVERING);
	sim_publish(s, 1, NODE(3) - 1, 0, true);
	run(SETTLE);
	assert_int_equal(sim_holder(s, DB), 0);
	assert_recovered(0);
	assert_recovered(1);
}

/* Node 1 loses its state while the only other voter is being replaced by node 2. */
static void members_that_know_no_voters_ask_for_a_reset_without_any_lease(void **state)
{
	(void)state;
	form(2);
	sim_power_off(s, 1);
	sim_power_off(s, 2);
	sim_publish(s, 0, NODE(1) | NODE(2), 0, false);
	sim_power_off(s, 0);
	sim_wipe(s, 1);
	s->nodes[1].list = s->nodes[2].list = s->list_count - 1;
	sim_start(s, 1);
	sim_start(s, 2);
	run(SETTLE);
	for (unsigned node = 1; node <= 2; node++) {
		assert_int_equal(seen[node].problems.outage, LEASE_OUTAGE_RECOVERING);
		assert_true(advises(node, "shut down the removed servers"));
	}
	sim_publish(s, 1, NODE(1) | NODE(2), 0, true);
	run(SETTLE);
	for (unsigned node = 1; node <= 2; node++) {
		assert_int_equal(seen[node].problems.outage, LEASE_OUTAGE_NONE);
		assert_int_equal(sim_phase(s, node), LEASES_PHASE_AGREED);
	}
}

/* The reports come without any lease, and agree with what a request then gets. */
static void with_dead_and_wiped_voters_all_report_an_outage_exactly_if_no_lease_is_granted(void **state)
{
	for (unsigned count = 3; count <= 5; count++) {
		for (unsigned dead = 0; 2 * dead < count; dead++) {
			for (unsigned wiped = 1; dead + wiped < count && wiped <= 2; wiped++) {
				const unsigned online = count - dead;
				bool is_reported[SIM_NODES];

				form(count);
				for (unsigned i = online; i < count; i++)
					sim_power_off(s, i);
				for (unsigned i = 1; i <= wiped; i++)
					wipe(i);
				run(SETTLE);
				for (unsigned i = 0; i < online; i++)
					is_reported[i] = seen[i].problems.outage != LEASE_OUTAGE_NONE;
				sim_take(s, 0, DB, plain, true);
				run(SETTLE);
				for (unsigned i = 0; i < online; i++)
					if (is_reported[i] == (sim_holder(s, DB) == 0))
						fail_msg(
							"%u voters, %u dead, %u wiped: node %u", count, dead, wiped, i);
				(void)tear_down(state);
			}
		}
	}
	form(1); /* for the last teardown */
}

static void a_recovery_beside_a_working_quorum_is_not_reported(void **state)
{
	(void)state;
	form_with_holder(5);
	sim_power_off(s, 4);
	wipe(3);
	run(SETTLE);
	assert_nothing_was_reported();
}

static void failing_disks_are_reported_on_every_node(void **state)
{
	(void)state;
	form(3);
	s->nodes[1].disk_fails = s->nodes[2].disk_fails = true;
	sim_take(s, 0, DB, plain, true);
	run(SETTLE);
	for (unsigned i = 0; i < 3; i++) {
		assert_int_equal(seen[i].problems.outage, LEASE_OUTAGE_DISK);
		assert_int_equal(seen[i].events[LEASE_OUTAGE_BEGAN], 1);
		assert_vacant(i, LEASES_WHY_DISK);
	}
	s->nodes[1].disk_fails = false;
	run(TERM);
	for (unsigned i = 0; i < 3; i++)
		assert_recovered(i);
}

static void a_duplicate_key_is_an_outage_and_its_vote_does_not_count(void **state)
{
	(void)state;
	form_with_holder(3);
	sim_power_off(s, 2);
	for (unsigned i = 0; i < 2; i++) {
		const struct sim_node *n = &s->nodes[i];

		leases_set_duplicate(n->leases, &s->nodes[1].id, true, ANY_WALL, seen[i].problems.updated_at);
	}
	run(SETTLE);
	assert_int_equal(seen[0].problems.outage, LEASE_OUTAGE_NO_QUORUM);
	assert_int_equal(seen[1].problems.outage, LEASE_OUTAGE_DUPLICATE);
}

#define TEST(f) cmocka_unit_test_teardown(f, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_cluster_without_leases_reports_nothing_and_needs_no_timer),
		TEST(routine_operations_report_nothing),
		TEST(a_short_loss_of_quorum_is_not_reported),
		TEST(a_lost_quorum_is_reported_on_the_candidate_and_on_a_witness),
		TEST(a_voter_that_cannot_see_the_holder_believes_the_candidate),
		TEST(a_vacancy_ends_when_the_candidate_disappears),
		TEST(no_node_advises_a_reset_while_one_is_under_way),
		TEST(a_blocked_change_is_reported_until_it_is_forced),
		TEST(a_recovery_that_cannot_finish_is_reported_on_both_nodes),
		TEST(members_that_know_no_voters_ask_for_a_reset_without_any_lease),
		TEST(a_recovery_beside_a_working_quorum_is_not_reported),
		TEST(with_dead_and_wiped_voters_all_report_an_outage_exactly_if_no_lease_is_granted),
		TEST(failing_disks_are_reported_on_every_node),
		TEST(a_duplicate_key_is_an_outage_and_its_vote_does_not_count),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
