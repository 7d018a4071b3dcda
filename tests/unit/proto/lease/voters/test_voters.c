/* SPDX-License-Identifier: Apache-2.0 */
/* What operators can expect of leases in a cluster with an agreed voter set: one scenario each, in the simulator. */
#include "tests/lib/lease_sim.h"
#include "tests/lib/lease_sim_private.h"
#include "tests/lib/p2ptest.h"

#define DB       0
#define VIP      1
#define TERM     LEASE_TERM_MS
#define FAILOVER (TERM + TERM / 100 + 400) /* one term plus 0.5 s */
#define MOMENT   500
#define NODE(i)  (1u << (i))

static const struct leases_want plain = {.term_ms = TERM, .margin_ms = 3000};
static const struct leases_want preferred = {.term_ms = TERM, .margin_ms = 3000, .prefer = true};
static struct lease_sim *s;

static int tear_down(void **state)
{
	bool is_clean = !s->violation[0];

	(void)state;
	if (!is_clean)
		print_error("%s\n", s->violation);
	sim_free(s);
	return !is_clean;
}

/* The first `count` nodes form a cluster as operators do it: one node first, then the others. */
static void form(unsigned count)
{
	s = sim_new(1, NODE(0));
	sim_run(s, 100);
	sim_publish(s, 0, NODE(count) - 1, 0, false);
	sim_run(s, 2000);
	for (unsigned i = 0; i < count; i++)
		assert_int_equal(sim_phase(s, i), LEASES_PHASE_AGREED);
}

static void hold(unsigned node, unsigned name, struct leases_want want)
{
	sim_take(s, node, name, want, true);
	assert_in_range(sim_await_holder(s, name, MOMENT), 0, MOMENT);
	assert_int_equal(sim_holder(s, name), node);
	sim_run(s, MOMENT);
}

static void assert_never_interrupted(unsigned node)
{
	sim_run(s, 3 * (int64_t)TERM);
	assert_int_equal(sim_holder(s, DB), node);
	assert_int_equal(s->nodes[node].clients[DB].starts, 1);
}

static void assert_granted_within(unsigned name, int64_t ms)
{
	assert_in_range(sim_await_holder(s, name, ms), 0, ms);
}

static void restart(unsigned node)
{
	sim_stop(s, node);
	sim_run(s, 200);
	sim_start(s, node);
	sim_run(s, MOMENT);
}

/* ---- membership changes ---- */

static void a_new_cluster_grants_its_first_lease_at_once_and_is_silent_without_leases(void **state)
{
	uint64_t messages;

	(void)state;
	form(3);
	messages = s->messages;
	sim_run(s, 600000);
	assert_int_equal(s->messages, messages);
	(void)tear_down(state);
	form(3);
	hold(2, DB, plain);
}

static void replacing_a_dead_member_does_not_interrupt_the_holder(void **state)
{
	(void)state;
	form(3);
	hold(1, DB, plain);
	sim_power_off(s, 2);
	sim_publish(s, 0, NODE(0) | NODE(1) | NODE(3), 0, false);
	sim_run(s, 1000);
	sim_power_off(s, 0); /* the new member is a voter already */
	assert_never_interrupted(1);
}

static void no_waiting_period_follows_a_change(void **state)
{
	(void)state;
	form(4);
	hold(0, DB, plain);
	hold(2, VIP, (struct leases_want){.term_ms = 60000});
	sim_take(s, 1, DB, plain, false);
	sim_publish(s, 0, NODE(3) - 1, 0, false);
	sim_run(s, 1000);
	sim_leave(s, 0, DB);
	assert_granted_within(DB, MOMENT);
}

static void a_revocation_does_not_interrupt_the_holder(void **state)
{
	(void)state;
	form(3);
	hold(0, DB, plain);
	sim_publish(s, 1, NODE(3) - 1, 1, false);
	assert_never_interrupted(0);
	sim_publish(s, 1, NODE(4) - 1, 2, false);
	assert_never_interrupted(0);
	hold(3, VIP, plain);
}

static void new_voters_honour_a_promise_that_only_the_old_ones_gave(void **state)
{
	(void)state;
	form(3);
	hold(0, DB, plain);
	sim_partition(s, NODE(0));
	sim_publish(s, 1, 0x7F & ~NODE(0), 0, false);
	sim_take(s, 4, DB, plain, false);
	sim_run(s, 3000);
	assert_int_equal(sim_phase(s, 4), LEASES_PHASE_AGREED);
	assert_int_equal(sim_holder(s, DB), 0);
	sim_run(s, TERM);
	assert_int_equal(sim_holder(s, DB), 4);
}

static void competing_changes_in_two_halves_take_no_effect(void **state)
{
	(void)state;
	form(4);
	hold(0, DB, plain);
	sim_take(s, 2, DB, plain, true);
	sim_partition(s, NODE(0) | NODE(1) | NODE(4) | NODE(5) | NODE(6));
	sim_publish(s, 0, NODE(0) | NODE(1) | NODE(2), 0, false);
	sim_publish(s, 2, NODE(0) | NODE(2) | NODE(3), 0, false);
	sim_run(s, 6 * (int64_t)TERM);
	assert_int_equal(sim_holder(s, DB), -1);
	assert_int_equal(sim_phase(s, 0), LEASES_PHASE_BLOCKED);
	assert_int_equal(sim_phase(s, 2), LEASES_PHASE_BLOCKED);
	sim_heal(s);
	assert_granted_within(DB, 2000);
}

static void a_change_waits_for_a_quorum_of_the_new_members(void **state)
{
	(void)state;
	form(1);
	hold(0, DB, plain);
	sim_power_off(s, 1);
	sim_publish(s, 0, NODE(0) | NODE(1), 0, false);
	assert_never_interrupted(0);
	assert_int_equal(sim_phase(s, 0), LEASES_PHASE_CHANGING);
	sim_start(s, 1);
	assert_never_interrupted(0);
	assert_int_equal(sim_phase(s, 0), LEASES_PHASE_AGREED);
}

static void a_holder_that_is_removed_hands_over(void **state)
{
	(void)state;
	form(3);
	hold(2, DB, plain);
	sim_take(s, 0, DB, plain, false);
	sim_publish(s, 0, NODE(0) | NODE(1), 0, false);
	sim_run(s, 1000);
	assert_int_equal(sim_holder(s, DB), 0);
}

static void a_lost_quorum_needs_a_forced_change_and_the_longest_term(void **state)
{
	(void)state;
	form(3);
	hold(1, VIP, (struct leases_want){.term_ms = 30000});
	sim_partition(s, NODE(0));
	sim_publish(s, 0, NODE(0), 0, false);
	sim_take(s, 0, DB, plain, false);
	sim_run(s, 8000);
	assert_int_equal(sim_phase(s, 0), LEASES_PHASE_BLOCKED);
	sim_publish(s, 0, NODE(0), 0, true);
	sim_run(s, 100);
	restart(0); /* the permission is on disk */
	assert_in_range(sim_await_holder(s, DB, 60000), 30000, 45000);
}

static void new_members_wait_for_the_longest_term_after_a_reset(void **state)
{
	(void)state;
	form(3);
	hold(1, DB, (struct leases_want){.term_ms = 60000});
	sim_run(s, TERM); /* every voter has stored the term, so it counts in full */
	sim_power_off(s, 2);
	sim_partition(s, NODE(1));
	sim_publish(s, 0, NODE(0) | NODE(3) | NODE(4), 0, true);
	sim_take(s, 3, DB, plain, false);
	sim_run(s, 90000);
	assert_int_equal(sim_holder(s, DB), 3);
}

static void force_waives_nothing_while_the_old_quorum_answers(void **state)
{
	(void)state;
	form(3);
	hold(0, DB, plain);
	sim_publish(s, 1, NODE(0) | NODE(1), 0, true);
	assert_never_interrupted(0);
	/* The permission ended with that change. */
	sim_partition(s, NODE(1));
	sim_publish(s, 1, NODE(1), 0, false);
	sim_run(s, 6 * (int64_t)TERM);
	assert_int_equal(sim_phase(s, 1), LEASES_PHASE_BLOCKED);
}

static void a_forced_change_that_stays_pending_resets_nothing_in_a_later_outage(void **state)
{
	(void)state;
	form(3);
	for (unsigned i = 3; i < SIM_NODES; i++)
		sim_power_off(s, i);
	sim_publish(s, 0, NODE(SIM_NODES) - 1, 0, true);
	sim_run(s, TERM);
	assert_int_equal(sim_phase(s, 0), LEASES_PHASE_CHANGING);
	sim_partition(s, NODE(0));
	sim_run(s, 6 * (int64_t)TERM);
	sim_heal(s);
	hold(0, DB, plain); /* the three are still the voters */
}

static void a_removed_member_can_neither_end_a_lease_nor_change_the_voters(void **state)
{
	struct lease_ask give = {.what = LEASE_GIVE, .name = "db", .holding = true};
	struct voters_message *m = voters_message_new(VOTERS_FETCH);
	struct buf text = BUF_INIT;

	(void)state;
	form(3);
	hold(0, DB, plain);
	sim_publish(s, 0, NODE(0) | NODE(1), 0, false);
	sim_run(s, 2000);
	give.token = sim_view(s, 0, DB).token + 1;
	assert_ok(lease_ask_print(&text, &give));
	sim_send(s, 2, 1, false, buf_bytes(&text));
	m->epoch = m->config.epoch = (uint64_t)LEASE_NUMBER_MAX;
	m->config.voters = (struct voter_set){.count = 1, .ids = {s->nodes[2].id}};
	buf_truncate(&text, 0);
	assert_ok(voters_message_print(&text, m));
	sim_send(s, 2, 1, true, buf_bytes(&text));
	voters_message_free(m);
	buf_deinit(&text);
	assert_never_interrupted(0);
}

/* ---- restarts, disks and clocks ---- */

static void a_dead_holder_is_replaced_within_one_term(void **state)
{
	for (int64_t phase = 0; phase < 3400; phase += 170) {
		if (phase)
			assert_int_equal(tear_down(state), 0);
		form(3);
		hold(0, DB, plain);
		sim_take(s, 1, DB, plain, false);
		sim_take(s, 2, DB, plain, false);
		sim_run(s, phase);
		sim_power_off(s, 0);
		assert_granted_within(DB, FAILOVER);
	}
}

static void a_rolling_restart_neither_interrupts_nor_delays_the_handover(void **state)
{
	(void)state;
	form(3);
	hold(0, DB, plain);
	sim_take(s, 1, DB, plain, false);
	for (unsigned i = 0; i < 3; i++)
		restart(i);
	assert_int_equal(s->nodes[0].clients[DB].starts, 1);
	assert_int_equal(sim_holder(s, DB), 0);
	sim_leave(s, 0, DB);
	assert_granted_within(DB, MOMENT);
}

static void after_a_restart_each_lease_waits_for_its_own_term(void **state)
{
	(void)state;
	form(3);
	hold(0, DB, plain);
	hold(0, VIP, (struct leases_want){.term_ms = 60000});
	for (unsigned i = 0; i < 3; i++)
		sim_power_off(s, i);
	sim_start(s, 1);
	sim_start(s, 2);
	sim_take(s, 1, DB, plain, false);
	sim_take(s, 1, VIP, plain, false);
	assert_in_range(sim_await_holder(s, DB, FAILOVER), TERM - TERM / 100, FAILOVER);
	assert_in_range(sim_await_holder(s, VIP, 60000), 48000, 52000);
}

static void a_second_client_does_not_inherit_its_nodes_promise(void **state)
{
	(void)state;
	form(3);
	hold(0, DB, plain);
	sim_stop(s, 0);
	s->nodes[0].clients[DB].state = CLIENT_WAITING; /* another client reaches the restarted daemon first */
	sim_start(s, 0);
	sim_run(s, TERM / 2);
	assert_int_equal(sim_view(s, 0, DB).state, LEASES_WAITING);
}

static void a_wiped_voter_counts_again_after_it_has_heard_the_others_and_waited(void **state)
{
	(void)state;
	form(3);
	hold(0, DB, plain);
	sim_take(s, 1, DB, plain, false);
	sim_power_off(s, 2);
	sim_wipe(s, 2);
	sim_start(s, 2);
	sim_run(s, 1000);
	sim_power_off(s, 0);
	assert_in_range(sim_await_holder(s, DB, FAILOVER), TERM - 1200, FAILOVER);
}

static void a_wiped_voter_does_not_poll_again_for_every_new_connection(void **state)
{
	const unsigned connections = 40;
	uint64_t before;

	(void)state;
	s = sim_new_with_cores(1, NODE(SIM_NODES) - 1, false);
	sim_run(s, 5000);
	sim_power_off(s, 6); /* so that node 2 cannot recover before the end of its wait */
	sim_power_off(s, 2);
	sim_wipe(s, 2);
	sim_start(s, 2);
	sim_run(s, 2000);
	before = s->voters_messages;
	for (unsigned i = 0; i < connections; i++) {
		leases_met(s->nodes[2].leases, &s->nodes[0].id, sim_wall(s, &s->nodes[2]), sim_mono(s, &s->nodes[2]));
		sim_pump(s, 2);
		sim_run(s, 25);
	}
	assert_in_range(s->voters_messages - before, 1, connections);
	sim_run(s, TERM - 3000 + MOMENT);
	assert_int_equal(sim_phase(s, 2), LEASES_PHASE_AGREED);
}

/* The wiped voter may have helped the missing one to decide a voter set that the third has never heard of. */
static void a_wiped_voter_does_not_form_a_quorum_with_one_that_may_be_behind(void **state)
{
	(void)state;
	form(3);
	sim_power_off(s, 0);
	sim_power_off(s, 2);
	sim_wipe(s, 2);
	sim_start(s, 2);
	sim_take(s, 1, DB, plain, false);
	assert_int_equal(sim_await_holder(s, DB, 6 * (int64_t)TERM), -1);
	assert_int_equal(sim_phase(s, 2), LEASES_PHASE_RECOVERING);
	assert_int_equal(sim_view(s, 1, DB).why, LEASES_WHY_RECOVERING);
	sim_publish(s, 1, NODE(1) | NODE(2), 0, true);
	assert_granted_within(DB, 3 * (int64_t)TERM);
}

static void a_cluster_that_loses_every_database_grants_leases_once_it_has_its_snapshot(void **state)
{
	(void)state;
	form(3);
	for (unsigned i = 0; i < 3; i++) {
		sim_power_off(s, i);
		sim_wipe(s, i);
	}
	for (unsigned i = 0; i < 3; i++)
		sim_start(s, i);
	sim_take(s, 1, DB, plain, false);
	assert_in_range(sim_await_holder(s, DB, 2 * (int64_t)TERM), TERM - TERM / 100, 2 * (int64_t)TERM);
}

static void a_cluster_that_is_restored_from_backups_grants_leases_again(void **state)
{
	(void)state;
	form(3);
	for (unsigned i = 0; i < 3; i++) {
		sim_power_off(s, i);
		s->nodes[i].origin = LEASES_ORIGIN_LOST;
	}
	for (unsigned i = 0; i < 3; i++)
		sim_start(s, i);
	sim_take(s, 1, DB, plain, false);
	assert_in_range(sim_await_holder(s, DB, FAILOVER), TERM - TERM / 100, FAILOVER);
}

static void full_disks_are_named_on_every_node(void **state)
{
	(void)state;
	form(3);
	hold(0, DB, plain);
	sim_take(s, 1, DB, plain, false);
	s->nodes[0].disk_fails = s->nodes[2].disk_fails = true;
	assert_never_interrupted(0); /* a renewal writes nothing */
	sim_leave(s, 0, DB);
	sim_run(s, 5000);
	for (unsigned i = 0; i < 3; i++) {
		struct leases_view v = sim_view(s, i, DB);

		assert_true(peer_id_is_none(&v.holder));
		assert_int_equal(v.why, LEASES_WHY_DISK);
	}
	s->nodes[2].disk_fails = false;
	assert_granted_within(DB, 2000);
}

static void a_clock_step_does_not_interrupt_the_holder(void **state)
{
	(void)state;
	form(3);
	hold(0, DB, plain);
	sim_take(s, 1, DB, plain, false);
	for (unsigned i = 0; i < 3; i++)
		s->nodes[i].wall_offset += (i ? 2 : -3600) * NS_PER_SEC;
	assert_never_interrupted(0);
}

static void a_paused_holder_stops_at_its_first_contact(void **state)
{
	(void)state;
	form(3);
	hold(0, DB, plain);
	sim_take(s, 1, DB, plain, false);
	sim_pause(s, 0, 2 * (int64_t)TERM);
	sim_run(s, 10);
	assert_int_equal(sim_view(s, 0, DB).hard_ms, 0);
	assert_int_equal(sim_holder(s, DB), 1);
}

/* ---- the network ---- */

static void a_holder_that_reaches_one_member_votes_through_it(void **state)
{
	(void)state;
	form(5);
	hold(0, DB, plain);
	for (unsigned i = 2; i < 5; i++)
		s->cut[0][i] = s->cut[i][0] = true;
	assert_never_interrupted(0);
	sim_take(s, 0, VIP, plain, false);
	assert_granted_within(VIP, TERM);
}

/* ---- preferences ---- */

static void a_preferred_node_without_a_quorum_evicts_no_holder(void **state)
{
	(void)state;
	form(5);
	hold(0, DB, plain);
	for (unsigned i = 0; i < 5; i++)
		s->cut[i][1] = true; /* its requests arrive, and the answers do not */
	sim_take(s, 1, DB, preferred, true);
	assert_never_interrupted(0);
}

static void a_preferred_node_that_keeps_failing_evicts_less_and_less(void **state)
{
	(void)state;
	form(3);
	hold(0, DB, plain);
	sim_take(s, 1, DB, preferred, false);
	for (int64_t ms = 0; ms < 600000; ms += 100) {
		sim_run(s, 100);
		if (sim_holder(s, DB) == 1) {
			sim_leave(s, 1, DB);
			sim_run(s, 1000);
			sim_take(s, 1, DB, preferred, false);
		}
	}
	assert_in_range(s->nodes[1].clients[DB].starts, 5, 7); /* after 0, 10, 30, 70, 150 and 310 s */
}

static void a_transfer_away_from_the_preferred_node_lasts(void **state)
{
	(void)state;
	form(3);
	hold(0, DB, preferred);
	sim_take(s, 1, DB, plain, true);
	sim_take(s, 2, DB, plain, true);
	sim_run(s, MOMENT);
	sim_transfer(s, 0, DB, 2);
	assert_never_interrupted(2);
	restart(2);
	assert_never_interrupted(2);
}

/* ---- members without the voter set protocol ---- */

static void a_holder_keeps_its_lease_when_the_last_go_node_is_replaced(void **state)
{
	(void)state;
	s = sim_new(1, NODE(3) - 1);
	sim_stop(s, 2);
	s->nodes[2].is_foreign = true;
	sim_start(s, 2);
	sim_run(s, TERM + MOMENT);
	hold(1, DB, plain);
	assert_int_equal(sim_phase(s, 0), LEASES_PHASE_UNAGREED);
	sim_stop(s, 2);
	s->nodes[2].is_foreign = false;
	sim_start(s, 2);
	sim_run(s, 2 * (int64_t)TERM);
	assert_int_equal(sim_phase(s, 0), LEASES_PHASE_AGREED);
	assert_never_interrupted(1);
}

/* Members without voter sets would grant the lease among themselves, one term after the change. */
static void a_holder_stops_if_a_change_gives_too_old_members_a_quorum(void **state)
{
	(void)state;
	form(3);
	hold(0, DB, plain);
	sim_power_off(s, 3);
	sim_power_off(s, 4);
	leases_set_too_old(s->nodes[0].leases, 2);
	sim_run(s, TERM);
	assert_int_equal(sim_holder(s, DB), 0); /* the voters are the members */

	leases_set_too_old(s->nodes[0].leases, 1);
	sim_publish(s, 0, NODE(0) | NODE(3) | NODE(4), 0, false);
	sim_run(s, 2 * (int64_t)TERM);
	assert_int_equal(sim_holder(s, DB), 0);

	leases_set_too_old(s->nodes[0].leases, 2);
	sim_run(s, TERM);
	assert_int_equal(sim_holder(s, DB), -1);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_teardown(f, tear_down)
	const struct CMUnitTest tests[] = {
		TEST(a_new_cluster_grants_its_first_lease_at_once_and_is_silent_without_leases),
		TEST(replacing_a_dead_member_does_not_interrupt_the_holder),
		TEST(no_waiting_period_follows_a_change),
		TEST(a_revocation_does_not_interrupt_the_holder),
		TEST(new_voters_honour_a_promise_that_only_the_old_ones_gave),
		TEST(competing_changes_in_two_halves_take_no_effect),
		TEST(a_change_waits_for_a_quorum_of_the_new_members),
		TEST(a_holder_that_is_removed_hands_over),
		TEST(a_lost_quorum_needs_a_forced_change_and_the_longest_term),
		TEST(new_members_wait_for_the_longest_term_after_a_reset),
		TEST(force_waives_nothing_while_the_old_quorum_answers),
		TEST(a_forced_change_that_stays_pending_resets_nothing_in_a_later_outage),
		TEST(a_removed_member_can_neither_end_a_lease_nor_change_the_voters),
		TEST(a_dead_holder_is_replaced_within_one_term),
		TEST(a_rolling_restart_neither_interrupts_nor_delays_the_handover),
		TEST(after_a_restart_each_lease_waits_for_its_own_term),
		TEST(a_second_client_does_not_inherit_its_nodes_promise),
		TEST(a_wiped_voter_counts_again_after_it_has_heard_the_others_and_waited),
		TEST(a_wiped_voter_does_not_poll_again_for_every_new_connection),
		TEST(a_wiped_voter_does_not_form_a_quorum_with_one_that_may_be_behind),
		TEST(a_cluster_that_loses_every_database_grants_leases_once_it_has_its_snapshot),
		TEST(a_cluster_that_is_restored_from_backups_grants_leases_again),
		TEST(full_disks_are_named_on_every_node),
		TEST(a_clock_step_does_not_interrupt_the_holder),
		TEST(a_paused_holder_stops_at_its_first_contact),
		TEST(a_holder_that_reaches_one_member_votes_through_it),
		TEST(a_preferred_node_without_a_quorum_evicts_no_holder),
		TEST(a_preferred_node_that_keeps_failing_evicts_less_and_less),
		TEST(a_transfer_away_from_the_preferred_node_lasts),
		TEST(a_holder_keeps_its_lease_when_the_last_go_node_is_replaced),
		TEST(a_holder_stops_if_a_change_gives_too_old_members_a_quorum),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
