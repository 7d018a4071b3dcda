/* SPDX-License-Identifier: Apache-2.0 */
/* A change of the voters while a losing candidate's promise is live (L-21), in the simulator. */
#include "proto/lease/internal.h"
#include "tests/lib/lease_sim.h"
#include "tests/lib/p2ptest.h"

#define DB      0
#define VIP     1
#define TERM    LEASE_TERM_MS
#define SEEDS   4
#define CLIENT  7
#define NODE(i) (1u << (i))

static const struct leases_want plain = {.term_ms = TERM, .margin_ms = 3000};
static struct lease_sim *s;
static uint64_t losing_token;

static bool has_losing_promise(unsigned node)
{
	const struct lease_name *n = table_find(s->nodes[node].leases, "db");

	return n && n->promise.token == losing_token && promise_is_live(&n->promise, sim_mono(s, &s->nodes[node]));
}

/* Node 0 wins with a bare majority. The other voters have promised a larger token to node 1, which never gives
 * it back. */
static void hold_election(uint64_t seed, unsigned count)
{
	struct lease_ask take = {.what = LEASE_TAKE, .name = "db", .term_ms = TERM, .client = CLIENT};
	unsigned quorum = count / 2 + 1;
	struct leases_status status;
	struct buf text = BUF_INIT;

	s = sim_new(seed, NODE(count) - 1);
	sim_run(s, 2000);
	leases_status(s->nodes[0].leases, &status);
	take.list = lease_list_of(&s->lists[0]);
	take.epoch = status.epoch;
	sim_partition(s, NODE(quorum) - 1);
	sim_take(s, 0, DB, plain, true);
	assert_true(sim_await_holder(s, DB, 500) >= 0);
	take.token = losing_token = s->last_token[DB] + 1;
	assert_ok(lease_ask_print(&text, &take));
	for (unsigned i = quorum; i < count; i++) {
		s->cut[1][i] = s->cut[i][1] = false;
		sim_send(s, 1, i, false, buf_bytes(&text));
	}
	buf_deinit(&text);
	sim_run(s, 100);
	assert_true(has_losing_promise(count - 1));
	sim_heal(s);
}

static void change_voters(unsigned mask)
{
	sim_publish(s, 0, mask, 0, false);
	sim_run(s, 3000);
	assert_int_equal(sim_phase(s, 0), LEASES_PHASE_AGREED);
}

static void finish_without_interruption(unsigned name)
{
	sim_run(s, 2 * (int64_t)TERM);
	if (s->nodes[0].clients[name].losses > 0)
		sim_fail(s, "the holder was interrupted");
	assert_int_equal(sim_holder(s, name), 0);
	assert_string_equal(s->violation, "");
	sim_free(s);
}

static void no_change_after_a_contested_election_interrupts_the_holder(void **state)
{
	static const unsigned masks[] = {0x01, 0x05, 0x0D, 0x19, 0x3D, 0x61, 0x71, 0x7D, 0x7F};

	(void)state;
	for (unsigned count = 3; count <= SIM_NODES; count++)
		for (size_t i = 0; i < sizeof(masks) / sizeof(masks[0]); i++) {
			hold_election(i + 1, count);
			change_voters(masks[i]);
			finish_without_interruption(DB);
		}
}

static void the_import_waits_for_the_voter_that_decides_the_election(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		hold_election(seed, 3);
		s->nodes[1].disk_delay_ms = 100;
		change_voters(NODE(0) | NODE(2) | NODE(3));
		finish_without_interruption(DB);
	}
}

/* For all that the others know, node 1 has since promised the larger token too. */
static void without_that_voter_the_promise_stays_and_other_leases_go_on(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		hold_election(seed, 3);
		sim_take(s, 0, VIP, (struct leases_want){.term_ms = LEASE_TERM_MS_MIN, .margin_ms = 30}, true);
		assert_true(sim_await_holder(s, VIP, 500) >= 0);
		if (seed % 2)
			sim_power_off(s, 1);
		else
			sim_stop(s, 1);
		change_voters(NODE(0) | NODE(2) | NODE(3));
		assert_true(has_losing_promise(0) && has_losing_promise(2) && has_losing_promise(3));
		sim_run(s, TERM);
		assert_int_equal(s->nodes[0].clients[DB].starts, 2);
		finish_without_interruption(VIP);
	}
}

static void expect_only_its_voter_to_keep_the_promise(void)
{
	change_voters(NODE(5) - 1);
	for (unsigned i = 0; i < 5; i++)
		assert_int_equal(has_losing_promise(i), i == 2);
	finish_without_interruption(DB);
}

static void a_voter_keeps_a_promise_from_before_its_restart(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		hold_election(seed, 3);
		sim_stop(s, 2);
		sim_start(s, 2);
		expect_only_its_voter_to_keep_the_promise();
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_change_after_a_contested_election_interrupts_the_holder),
		cmocka_unit_test(the_import_waits_for_the_voter_that_decides_the_election),
		cmocka_unit_test(without_that_voter_the_promise_stays_and_other_leases_go_on),
		cmocka_unit_test(a_voter_keeps_a_promise_from_before_its_restart),
	};

	return sim_run_tests(tests, NULL);
}
