/* SPDX-License-Identifier: Apache-2.0 */
/* What operators can expect of stored values: one scenario each, in the simulator, which checks every read. */
#include <stdio.h>

#include "proto/base/err.h"
#include "tests/lib/lease_sim.h"
#include "tests/lib/p2ptest.h"

#define DB      0
#define TERM    LEASE_TERM_MS
#define MOMENT  500
#define NODE(i) (1u << (i))

static const struct leases_want plain = {.term_ms = TERM, .margin_ms = 3000};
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

/* Node 0 holds the lease. */
static void form(unsigned count)
{
	s = sim_new(1, NODE(count) - 1);
	sim_run(s, 2000);
	sim_take(s, 0, DB, plain, false);
	sim_run(s, MOMENT);
	assert_int_equal(sim_holder(s, DB), 0);
}

static enum leases_value_outcome use(unsigned node, bool is_write)
{
	assert_ok(sim_use_value(s, node, DB, is_write));
	s->histories[DB].last_outcome = LEASES_VALUE_FULL;
	for (int ms = 0; ms <= 2 * LEASES_VALUE_MS && s->histories[DB].last_outcome == LEASES_VALUE_FULL; ms += 10)
		sim_run(s, 10);
	return s->histories[DB].last_outcome;
}

/* Returns the number that was written. */
static uint64_t write_value(unsigned node)
{
	assert_int_equal(use(node, true), LEASES_VALUE_OK);
	return s->histories[DB].count;
}

static uint64_t read_value(unsigned node)
{
	assert_int_equal(use(node, false), LEASES_VALUE_OK);
	return s->histories[DB].last_read;
}

/* Only nodes 0 and 1 get it. */
static uint64_t write_without_node_2(void)
{
	uint64_t number;

	sim_partition(s, NODE(2));
	number = write_value(0);
	sim_heal(s);
	return number;
}

static void every_member_reads_what_only_the_holder_writes(void **state)
{
	uint64_t number;

	(void)state;
	form(3);
	assert_int_equal(read_value(1), 0);
	assert_null(leases_value_at(s->nodes[1].leases, 0)); /* a read of nothing stores nothing */
	assert_int_equal(sim_use_value(s, 1, DB, true), P2P_ERR_REFUSED);
	number = write_value(0);
	for (unsigned i = 0; i < 3; i++)
		assert_int_equal(read_value(i), number);
}

static void a_value_survives_a_power_cut_of_all_nodes(void **state)
{
	uint64_t number;

	(void)state;
	form(3);
	number = write_without_node_2();
	for (unsigned i = 0; i < 3; i++)
		sim_power_off(s, i);
	sim_start(s, 1);
	sim_start(s, 2);
	assert_int_equal(read_value(2), number);
}

static void a_value_survives_the_replacement_of_every_member(void **state)
{
	uint64_t number;

	(void)state;
	form(3);
	number = write_without_node_2();
	sim_power_off(s, 0);
	sim_publish(s, 2, NODE(2) | NODE(3) | NODE(4), 0, false);
	sim_run(s, 5000);
	sim_publish(s, 3, NODE(3) | NODE(5) | NODE(6), 0, false);
	sim_run(s, 5000);
	sim_partition(s, NODE(5) | NODE(6));
	assert_int_equal(read_value(5), number);
}

static void a_voter_that_lost_its_disk_counts_only_after_it_has_copied(void **state)
{
	uint64_t number;

	(void)state;
	form(3);
	number = write_without_node_2();
	sim_power_off(s, 1);
	sim_wipe(s, 1);
	sim_start(s, 1);
	sim_run(s, 1000); /* it has learned the voter set, so it will vote on leases */
	sim_power_off(s, 0);
	sim_run(s, 2 * (int64_t)TERM);
	assert_int_equal(use(2, false), LEASES_VALUE_NO_QUORUM);
	sim_start(s, 0);
	sim_run(s, 5000);
	sim_power_off(s, 0);
	assert_int_equal(read_value(2), number);
}

static void new_members_with_deployed_keys_wait_for_the_old_voters(void **state)
{
	uint64_t number;

	(void)state;
	form(3);
	number = write_without_node_2();
	for (unsigned i = 3; i < 6; i++) { /* without proof that a key is new, a node counts as having lost its state */
		sim_stop(s, i);
		sim_wipe(s, i);
		sim_start(s, i);
	}
	s->delay_ms = 50;
	sim_run(s, 2 * (int64_t)TERM);
	sim_publish(s, 2, NODE(2) | NODE(3) | NODE(4) | NODE(5), 0, false);
	sim_run(s, 4 * (int64_t)TERM);
	sim_partition(s, NODE(3) | NODE(4) | NODE(5));
	assert_int_equal(read_value(3), number);
}

static void a_read_repairs_the_readers_own_copy(void **state)
{
	(void)state;
	form(5);
	(void)write_without_node_2();
	assert_null(leases_value_at(s->nodes[2].leases, 0));
	for (int i = 0; i < 3; i++)
		(void)read_value(2);
	assert_non_null(leases_value_at(s->nodes[2].leases, 0));
}

static void a_failing_disk_does_not_cut_the_wait_for_slow_voters_short(void **state)
{
	(void)state;
	form(3);
	s->nodes[1].disk_fails = true;
	s->nodes[2].disk_delay_ms = 400;
	assert_ok(sim_use_value(s, 0, DB, true));
	sim_run(s, 3200);
	assert_int_equal(s->histories[DB].writes, 1);
}

static void a_copy_that_cannot_complete_can_be_forced(void **state)
{
	(void)state;
	form(3);
	(void)write_value(0);
	sim_power_off(s, 1);
	sim_wipe(s, 1);
	sim_start(s, 1);
	sim_run(s, 1000);
	sim_power_off(s, 0);
	sim_publish(s, 2, NODE(1) | NODE(2) | NODE(3), 0, false);
	sim_run(s, 3 * (int64_t)TERM);
	assert_int_equal(sim_phase(s, 2), LEASES_PHASE_BLOCKED);
	sim_publish(s, 2, NODE(1) | NODE(2) | NODE(3), 0, true);
	sim_run(s, 4 * (int64_t)TERM);
	assert_int_equal(sim_phase(s, 2), LEASES_PHASE_AGREED);
	assert_int_equal(read_value(3), 1);
}

static void a_holder_that_was_paused_cannot_write(void **state)
{
	(void)state;
	form(3);
	sim_take(s, 1, DB, plain, false);
	sim_partition(s, NODE(0));
	sim_pause(s, 0, 2 * (int64_t)TERM);
	s->violation[0] = '\0'; /* the stated exception: its work runs until it hears from a voter */
	assert_ok(sim_use_value(s, 0, DB, true));
	for (unsigned i = 1; i < 3; i++) /* no new connection, so that only the write reaches the voters */
		s->cut[0][i] = s->cut[i][0] = false;
	sim_run(s, 2 * (int64_t)LEASES_VALUE_MS);
	assert_int_equal(s->histories[DB].writes, 0);
	assert_int_equal(read_value(2), 0);
}

static void a_write_needs_a_quorum_of_disks(void **state)
{
	(void)state;
	form(3);
	s->nodes[1].disk_fails = true;
	(void)write_value(0);
	s->nodes[2].disk_fails = true;
	assert_int_equal(use(0, true), LEASES_VALUE_NO_QUORUM);
	s->nodes[1].disk_fails = false;
	(void)write_value(0);
}

static void a_member_reaches_the_voters_through_a_third(void **state)
{
	uint64_t number;

	(void)state;
	form(5);
	for (unsigned i = 2; i < 5; i++)
		s->cut[0][i] = s->cut[i][0] = true;
	number = write_value(0);
	assert_int_equal(read_value(4), number);
}

static void values_wait_for_the_last_go_node_to_be_replaced(void **state)
{
	(void)state;
	s = sim_new(1, NODE(3) - 1);
	sim_stop(s, 2);
	s->nodes[2].is_foreign = true;
	sim_start(s, 2);
	assert_int_equal(use(0, false), LEASES_VALUE_UNAGREED);
}

static void the_queue_and_the_text_have_limits(void **state)
{
	static const uint8_t text[LEASE_VALUE_BYTES_MAX + 1];
	const struct leases_value_op large = {.what = LEASES_VALUE_WRITE, .name = "db", .text = {text, sizeof(text)}};
	struct sim_node *n;

	(void)state;
	form(3);
	n = &s->nodes[0];
	assert_int_equal(leases_use_value(n->leases, &large, sim_wall(s, n), sim_mono(s, n)), P2P_ERR_INVALID);
	for (int i = 0; i < LEASES_VALUE_OPS_MAX; i++)
		assert_ok(sim_use_value(s, 0, DB, true));
	assert_int_equal(sim_use_value(s, 0, DB, true), P2P_ERR_FULL);
	sim_run(s, LEASES_VALUE_MS);
	assert_int_equal(read_value(1), LEASES_VALUE_OPS_MAX);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, tear_down)
	const struct CMUnitTest tests[] = {
		TEST(every_member_reads_what_only_the_holder_writes),
		TEST(a_value_survives_a_power_cut_of_all_nodes),
		TEST(a_value_survives_the_replacement_of_every_member),
		TEST(a_voter_that_lost_its_disk_counts_only_after_it_has_copied),
		TEST(new_members_with_deployed_keys_wait_for_the_old_voters),
		TEST(a_read_repairs_the_readers_own_copy),
		TEST(a_failing_disk_does_not_cut_the_wait_for_slow_voters_short),
		TEST(a_copy_that_cannot_complete_can_be_forced),
		TEST(a_holder_that_was_paused_cannot_write),
		TEST(a_write_needs_a_quorum_of_disks),
		TEST(a_member_reaches_the_voters_through_a_third),
		TEST(values_wait_for_the_last_go_node_to_be_replaced),
		TEST(the_queue_and_the_text_have_limits),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
