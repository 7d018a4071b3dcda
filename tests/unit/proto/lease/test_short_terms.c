/* SPDX-License-Identifier: Apache-2.0 */
/* Terms below 5 s, and priorities, in the simulator. */
#include "tests/lib/lease_sim.h"
#include "tests/lib/p2ptest.h"

#define VIP     1
#define NODE(i) (1u << (i))

static const struct leases_want fastest = {.term_ms = LEASE_TERM_MS_MIN, .margin_ms = 5};
static const struct leases_want one_second = {.term_ms = 1000, .margin_ms = 5};
static struct lease_sim *s;

static int tear_down(void **state)
{
	bool is_clean = !s->violation[0];

	(void)state;
	sim_free(s);
	return !is_clean;
}

/* Node 0 holds the lease, and the other two wait for it. */
static void form(uint64_t seed, struct leases_want want)
{
	s = sim_new(seed, NODE(3) - 1);
	sim_run(s, 2000);
	for (unsigned i = 0; i < 3; i++) {
		sim_take(s, i, VIP, want, true);
		sim_run(s, 100);
	}
	assert_int_equal(sim_holder(s, VIP), 0);
}

static void failover_takes_one_term(void **state)
{
	for (uint64_t seed = 1; seed <= 40; seed++) {
		struct leases_want want = seed % 2 ? fastest : one_second;

		form(seed, want);
		sim_run(s, (int64_t)sim_random(s, 3000));
		sim_power_off(s, 0);
		assert_in_range(sim_await_holder(s, VIP, 2000), want.term_ms / 2, want.term_ms + 40);
		if (seed < 40)
			assert_int_equal(tear_down(state), 0);
	}
}

static void answers_that_take_longer_than_a_retry_still_count(void **state)
{
	(void)state;
	form(1, fastest);
	s->delay_ms = 75; /* each way; a request is repeated after 50 ms */
	sim_run(s, 20000);
	assert_int_equal(s->nodes[0].clients[VIP].losses, 0);
	sim_transfer(s, 0, VIP, 2);
	sim_run(s, 1000);
	assert_true(sim_holder(s, VIP) >= 0);
}

static void waiting_costs_less_than_holding(void **state)
{
	const uint64_t renewals = UINT64_C(30) * 4; /* in 10 s: a request to two voters, and their answers */

	(void)state;
	form(1, one_second);
	s->messages = 0;
	sim_run(s, 10000);
	assert_in_range(s->messages, renewals - 8, renewals * 3 / 2);
	assert_int_equal(sim_view(s, 0, VIP).waiting, 2);
}

static void a_dead_successor_delays_the_next_for_half_a_term(void **state)
{
	struct leases_view view;

	(void)state;
	form(1, one_second);
	sim_power_off(s, 1);
	sim_leave(s, 0, VIP);
	sim_run(s, 400);
	view = sim_view(s, 2, VIP);
	assert_true(peer_id_is_none(&view.holder)); /* reserved is not held */
	assert_in_range(sim_await_holder(s, VIP, 2000), 0, 300);
	assert_int_equal(sim_holder(s, VIP), 2);
}

static void a_successor_without_a_direct_link_hears_of_its_turn(void **state)
{
	(void)state;
	form(1, one_second);
	s->cut[0][2] = s->cut[2][0] = true;
	sim_run(s, 5000);
	sim_transfer(s, 0, VIP, 2);
	sim_run(s, 100);
	assert_int_equal(sim_holder(s, VIP), 2);
}

static void the_highest_priority_comes_next_and_does_not_preempt(void **state)
{
	struct leases_want important = one_second;

	(void)state;
	important.priority = 10;
	form(1, one_second);
	sim_leave(s, 2, VIP);
	sim_take(s, 2, VIP, important, true);
	sim_run(s, 5000);
	assert_int_equal(sim_holder(s, VIP), 0);
	sim_power_off(s, 0);
	assert_in_range(sim_await_holder(s, VIP, 2000), 0, 1040);
	assert_int_equal(sim_holder(s, VIP), 2);
}

static void a_short_term_waits_until_the_last_go_node_is_replaced(void **state)
{
	(void)state;
	s = sim_new(1, NODE(3) - 1);
	sim_stop(s, 2);
	s->nodes[2].is_foreign = true;
	sim_start(s, 2);
	sim_take(s, 0, VIP, one_second, true);
	assert_int_equal(sim_await_holder(s, VIP, 30000), -1);
	assert_int_equal(sim_view(s, 0, VIP).why, LEASES_WHY_UNAGREED);
	sim_stop(s, 2);
	s->nodes[2].is_foreign = false;
	sim_start(s, 2);
	assert_true(sim_await_holder(s, VIP, 15000) >= 0);
}

static void a_membership_change_does_not_interrupt_the_holder(void **state)
{
	(void)state;
	form(1, fastest);
	sim_publish(s, 1, NODE(0) | NODE(1) | NODE(3) | NODE(4), 0, false);
	sim_run(s, 5000);
	assert_int_equal(sim_phase(s, 4), LEASES_PHASE_AGREED);
	assert_int_equal(sim_holder(s, VIP), 0);
	assert_int_equal(s->nodes[0].clients[VIP].starts, 1);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, tear_down)
	const struct CMUnitTest tests[] = {
		TEST(failover_takes_one_term),
		TEST(answers_that_take_longer_than_a_retry_still_count),
		TEST(waiting_costs_less_than_holding),
		TEST(a_dead_successor_delays_the_next_for_half_a_term),
		TEST(a_successor_without_a_direct_link_hears_of_its_turn),
		TEST(the_highest_priority_comes_next_and_does_not_preempt),
		TEST(a_short_term_waits_until_the_last_go_node_is_replaced),
		TEST(a_membership_change_does_not_interrupt_the_holder),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
