/* SPDX-License-Identifier: Apache-2.0 */
/* When nodes without state found a voter set, and when they do not (L-22), in the simulator. */
#include "tests/lib/lease_sim_private.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/town_parts.h"

#define DB            0
#define LONG_MS       (3 * (int64_t)LEASE_TERM_MS)
#define NODE(i)       (1u << (i))
#define NON_VOTING(i) (NODE(i) | SIM_NON_VOTING(NODE(i)))
#define THREE         (NODE(0) | NODE(1) | NODE(2))

static const struct leases_want plain = {.term_ms = LEASE_TERM_MS, .margin_ms = 3000};
static struct lease_sim *s;
static enum leases_value_outcome outcome;

static int tear_down(void **state)
{
	(void)state;
	assert_string_equal(s->violation, "");
	sim_free(s);
	return 0;
}

static void wipe(unsigned node)
{
	sim_power_off(s, node);
	sim_wipe(s, node);
}

static void start_with(unsigned node, int list, enum leases_origin origin)
{
	wipe(node);
	s->nodes[node].list = list;
	s->nodes[node].origin = origin;
	sim_start(s, node);
}

static void note_outcome(unsigned node, const struct leases_decision *done)
{
	(void)node;
	outcome = done->outcome;
}

static bool may_change_unordered(unsigned node)
{
	s->on_membership_value = note_outcome;
	outcome = LEASES_VALUE_OK;
	sim_use_membership_value(
		s, node, &(struct leases_value_op){.what = LEASES_VALUE_READ, .name = LEASE_VALUE_MEMBERSHIP});
	sim_run(s, LONG_MS);
	s->on_membership_value = NULL;
	return outcome == LEASES_VALUE_UNAGREED;
}

static void assert_agrees(unsigned node)
{
	sim_take(s, node, DB, plain, true);
	sim_run(s, LONG_MS);
	assert_int_equal(sim_holder(s, DB), node);
	assert_int_equal(sim_phase(s, node), LEASES_PHASE_AGREED);
}

/* Nodes 1 and 2 receive the change, and are cut off before they learn the voter set. */
static void replace_the_voter(bool has_chain, enum leases_origin origin)
{
	s = sim_new(1, NODE(0));
	assert_agrees(0);
	sim_partition(s, NODE(0));
	sim_publish(s, 0, NON_VOTING(0) | NODE(1) | NODE(2), 0, false);
	s->lists[1].chain.is_given = has_chain;
	start_with(1, 1, origin);
	start_with(2, 1, origin);
	sim_take(s, 1, DB, plain, true);
	assert_false(may_change_unordered(1));
	assert_int_equal(sim_phase(s, 1), LEASES_PHASE_RECOVERING);
	sim_heal(s);
	sim_run(s, LONG_MS);
	assert_int_equal(sim_phase(s, 1), LEASES_PHASE_AGREED);
	assert_int_equal(sim_holder(s, DB), 0);
	assert_int_equal(s->nodes[0].clients[DB].losses, 0);
}

static void a_snapshot_without_its_chain_founds_no_second_set(void **state)
{
	(void)state;
	replace_the_voter(false, LEASES_ORIGIN_NEW_KEY);
}

static void new_voters_with_copied_keys_found_no_second_set(void **state)
{
	(void)state;
	replace_the_voter(true, LEASES_ORIGIN_LOST);
}

static void a_member_that_was_removed_before_the_first_set_does_not_deny_it(void **state)
{
	(void)state;
	s = sim_new(1, THREE);
	sim_power_off(s, 2);
	sim_run(s, LONG_MS);
	sim_publish(s, 0, NODE(0), 0, false);
	assert_agrees(0);
	sim_partition(s, NODE(0));
	sim_publish(s, 1, NODE(0) | NODE(1) | NODE(3), 0, false);
	sim_take(s, 3, DB, plain, true);
	sim_run(s, LONG_MS);
	assert_int_equal(s->nodes[3].clients[DB].starts, 0);
}

static void a_generated_cluster_can_replace_a_server_that_never_started(void **state)
{
	(void)state;
	s = sim_new(1, THREE | NON_VOTING(4));
	for (unsigned node = 0; node < SIM_NODES; node++)
		wipe(node);
	start_with(0, 0, LEASES_ORIGIN_LOST);
	start_with(1, 0, LEASES_ORIGIN_LOST);
	assert_true(may_change_unordered(0));
	sim_publish(s, 0, NODE(0) | NODE(1) | NODE(3) | NON_VOTING(4), 0, false);
	sim_run(s, 1000);
	for (unsigned node = 0; node < 2; node++) {
		sim_stop(s, node);
		sim_start(s, node);
	}
	start_with(3, 1, LEASES_ORIGIN_NEW_KEY);
	assert_agrees(3);
}

static void a_first_snapshot_without_a_chain_needs_only_its_voters(void **state)
{
	(void)state;
	s = sim_new(1, THREE | NON_VOTING(4));
	s->lists[0].chain.is_given = false;
	for (unsigned node = 0; node < SIM_NODES; node++)
		wipe(node);
	for (unsigned node = 0; node < 3; node++)
		start_with(node, -1, LEASES_ORIGIN_NEW_KEY);
	s->nodes[0].list = 0;
	leases_list_locally(s->nodes[0].leases, &s->lists[0], CLOCKS(s, &s->nodes[0]));
	sim_pump(s, 0);
	assert_agrees(1);
}

static void form_with_two_non_voting_members(void)
{
	s = sim_new(1, NODE(0));
	sim_run(s, 1000);
	sim_publish(s, 0, NODE(0) | NON_VOTING(1) | NON_VOTING(2), 0, false);
	sim_run(s, 2000);
}

static void a_wiped_voter_starts_anew_once_a_member_shows_that_it_was_the_only_one(void **state)
{
	(void)state;
	form_with_two_non_voting_members();
	sim_power_off(s, 2);
	start_with(0, 1, LEASES_ORIGIN_LOST);
	assert_agrees(1);
}

static void a_cluster_without_any_database_starts_anew_once_all_members_run(void **state)
{
	(void)state;
	form_with_two_non_voting_members();
	wipe(2);
	start_with(1, 1, LEASES_ORIGIN_LOST);
	start_with(0, 1, LEASES_ORIGIN_LOST);
	sim_run(s, LONG_MS);
	assert_int_equal(sim_phase(s, 0), LEASES_PHASE_RECOVERING);
	sim_start(s, 2);
	assert_agrees(1);
}

static uint64_t read_epoch(unsigned node)
{
	struct leases_status status;

	leases_status(s->nodes[node].leases, &status);
	return status.epoch;
}

static void restore_node(unsigned node, struct buf *take_backup)
{
	struct sim_node *n = &s->nodes[node];

	leases_free(n->leases);
	n->leases = leases_new(&(struct leases_opts){.identity = &s->town->nodes[node].key,
				       .rng = &n->rng.rng,
				       .record = buf_bytes(take_backup),
				       .origin = LEASES_ORIGIN_LOST},
		CLOCKS(s, n));
	buf_deinit(take_backup);
	leases_list(n->leases, &s->lists[n->list], CLOCKS(s, n));
	sim_pump(s, node);
}

static void a_restored_voter_continues_the_chain_that_the_non_voting_members_know(void **state)
{
	struct buf backup = BUF_INIT;
	uint64_t epoch;

	(void)state;
	form_with_two_non_voting_members();
	assert_ok(buf_put(&backup, sim_read_record(s, 0)));
	sim_publish(s, 0, NODE(0) | NON_VOTING(1) | NODE(2), 0, false);
	sim_run(s, 2000);
	sim_publish(s, 0, NODE(0) | NON_VOTING(1), 0, false);
	sim_run(s, 2000);
	epoch = read_epoch(0);
	sim_power_off(s, 2);
	restore_node(0, &backup);
	assert_agrees(1);
	assert_int_equal(read_epoch(0), epoch);
	sim_publish(s, 0, NODE(0) | NODE(1), 0, false);
	sim_run(s, 5000);
	assert_int_equal(read_epoch(1), epoch + 1);
}

static void a_restored_voter_that_was_removed_does_not_return_with_its_old_link(void **state)
{
	struct buf backup = BUF_INIT;

	(void)state;
	form_with_two_non_voting_members();
	assert_ok(buf_put(&backup, sim_read_record(s, 0)));
	sim_leave(s, 0, DB);
	sim_publish(s, 0, NODE(1), 0, false);
	assert_agrees(1);
	sim_partition(s, NODE(0));
	restore_node(0, &backup);
	sim_publish(s, 0, NODE(0) | NON_VOTING(1), 0, false);
	sim_take(s, 0, DB, plain, true);
	sim_run(s, LONG_MS);
	assert_int_equal(sim_holder(s, DB), 1);
	sim_heal(s);
	sim_run(s, LONG_MS);
	assert_int_equal(sim_phase(s, 0), LEASES_PHASE_AGREED);
}

static void restored_voters_help_to_finish_their_own_removal(void **state)
{
	(void)state;
	s = sim_new(1, THREE);
	sim_run(s, LONG_MS);
	for (unsigned node = 1; node <= 2; node++) {
		struct buf backup = BUF_INIT;

		assert_ok(buf_put(&backup, sim_read_record(s, node)));
		restore_node(node, &backup);
		sim_publish(s, node, NODE(0), 0, false);
	}
	assert_agrees(0);
}

static void half_of_the_voters_suffice_once_a_wiped_one_has_stored_the_epoch(void **state)
{
	uint64_t epoch;

	(void)state;
	s = sim_new(1, THREE | NODE(3));
	sim_run(s, LONG_MS);
	epoch = read_epoch(0);
	sim_power_off(s, 3);
	s->nodes[2].disk_delay_ms = 100;
	sim_publish(s, 0, NODE(0) | NODE(1), 0, false);
	for (int ms = 0; read_epoch(0) == epoch; ms++) {
		assert_true(ms < LONG_MS);
		sim_run(s, 1);
	}
	s->nodes[2].disk_fails = true;
	start_with(2, s->nodes[0].list, LEASES_ORIGIN_LOST);
	sim_run(s, LONG_MS);
	assert_int_equal(sim_phase(s, 0), LEASES_PHASE_BLOCKED);
	s->nodes[2].disk_fails = false;
	assert_agrees(0);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_teardown(f, tear_down)
	const struct CMUnitTest tests[] = {
		TEST(a_snapshot_without_its_chain_founds_no_second_set),
		TEST(new_voters_with_copied_keys_found_no_second_set),
		TEST(a_member_that_was_removed_before_the_first_set_does_not_deny_it),
		TEST(a_generated_cluster_can_replace_a_server_that_never_started),
		TEST(a_first_snapshot_without_a_chain_needs_only_its_voters),
		TEST(a_wiped_voter_starts_anew_once_a_member_shows_that_it_was_the_only_one),
		TEST(a_cluster_without_any_database_starts_anew_once_all_members_run),
		TEST(a_restored_voter_that_was_removed_does_not_return_with_its_old_link),
		TEST(a_restored_voter_continues_the_chain_that_the_non_voting_members_know),
		TEST(restored_voters_help_to_finish_their_own_removal),
		TEST(half_of_the_voters_suffice_once_a_wiped_one_has_stored_the_epoch),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
