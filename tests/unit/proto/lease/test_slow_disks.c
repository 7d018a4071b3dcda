/* SPDX-License-Identifier: Apache-2.0 */
/* Slow disks in the simulator. They delay a grant by their latency, and do not affect renewals. */
#include "tests/lib/lease_sim.h"
#include "tests/lib/p2ptest.h"

#define VIP      1
#define NODE(i)  (1u << (i))
#define SLACK_MS 150 /* for messages, and for the head start of other candidates */

static const int64_t terms_ms[] = {LEASE_TERM_MS_MIN, 1000, 5000, 30000};
static struct lease_sim *s;

static int tear_down(void **state)
{
	bool is_clean = !s || !s->violation[0];

	(void)state;
	if (s)
		sim_free(s);
	s = NULL;
	return !is_clean;
}

/* Node 0 holds the lease, the other candidates wait for it, and the remaining nodes only vote. */
static void form(uint64_t seed, unsigned size, unsigned candidates, int64_t term_ms)
{
	assert_int_equal(tear_down(NULL), 0);
	s = sim_new(seed, NODE(size) - 1);
	sim_run(s, 2000);
	for (unsigned i = 0; i < candidates; i++) {
		sim_take(s, i, VIP, (struct leases_want){.term_ms = term_ms, .margin_ms = 5}, true);
		assert_true(sim_await_holder(s, VIP, 1000) >= 0);
		sim_run(s, 100);
	}
	sim_run(s, (int64_t)sim_random(s, 2000));
	assert_int_equal(sim_holder(s, VIP), 0);
}

static void expect_to_keep(unsigned node, int64_t ms)
{
	sim_run(s, ms);
	assert_int_equal(sim_holder(s, VIP), node);
	assert_int_equal(s->nodes[node].clients[VIP].starts, 1);
}

static void a_slow_witness_delays_a_failover_by_one_write(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < 24; seed++) {
		int64_t term_ms = terms_ms[seed % 4], disk_ms;

		form(seed, 3, 2, term_ms);
		disk_ms = s->nodes[2].disk_delay_ms = seed < 4 ? 1500 : (int64_t)sim_random(s, 12000);
		sim_power_off(s, 0);
		assert_in_range(sim_await_holder(s, VIP, 60000), disk_ms, term_ms * 101 / 100 + disk_ms + SLACK_MS);
		expect_to_keep(1, 3 * term_ms);
	}
}

/* A candidate that loses may have started a write, for which the winner's has to wait. */
static void competing_candidates_get_through_random_latencies(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < 40; seed++) {
		unsigned size = seed % 8 < 4 ? 3 : 5;
		int64_t term_ms = terms_ms[seed % 4], slowest_ms = 0;

		form(seed, size, size, term_ms);
		for (unsigned i = 0; i < size; i++) {
			s->nodes[i].disk_delay_ms = (int64_t)sim_random(s, 5000);
			if (s->nodes[i].disk_delay_ms > slowest_ms)
				slowest_ms = s->nodes[i].disk_delay_ms;
		}
		sim_power_off(s, 0);
		assert_in_range(sim_await_holder(s, VIP, 60000), 0, term_ms * 101 / 100 + 2 * slowest_ms + SLACK_MS);
		expect_to_keep((unsigned)sim_holder(s, VIP), 2 * slowest_ms + term_ms);
	}
}

static void a_handover_takes_one_write(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < 4; seed++) {
		form(seed, 3, 3, terms_ms[seed]);
		for (unsigned i = 0; i < 3; i++)
			s->nodes[i].disk_delay_ms = 4000;
		sim_transfer(s, 0, VIP, 2);
		sim_run(s, 4000 + SLACK_MS);
		assert_int_equal(sim_holder(s, VIP), 2);
	}
}

static void a_full_disk_does_not_end_the_wait_for_a_slow_one(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < 4; seed++) {
		form(seed, 3, 2, terms_ms[seed]);
		s->nodes[0].disk_fails = true;
		s->nodes[2].disk_delay_ms = 4000;
		sim_leave(s, 0, VIP);
		assert_in_range(sim_await_holder(s, VIP, 60000), 4000, 4000 + SLACK_MS);
	}
}

static void a_disk_that_hangs_does_not_block_a_voter_that_returns(void **state)
{
	(void)state;
	form(1, 3, 2, 1000);
	s->nodes[2].disk_delay_ms = 600000;
	sim_leave(s, 0, VIP);
	sim_power_off(s, 0);
	assert_int_equal(sim_await_holder(s, VIP, 40000), -1);
	sim_start(s, 0);
	assert_in_range(sim_await_holder(s, VIP, 60000), 0, 1000 + 2 * SLACK_MS);
}

static void renewals_do_not_wait_for_any_disk(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < 4; seed++) {
		form(seed, 3, 3, 1000);
		s->loss_percent = 5;
		for (int second = 0; second < 60; second++) {
			for (unsigned i = 0; i < 3; i++)
				s->nodes[i].disk_delay_ms = seed % 2 ? 200 : (int64_t)sim_random(s, 5000);
			if (second % 10 == 0) { /* a voter misses renewals until its promise has expired */
				sim_partition(s, NODE(2));
				s->loss_percent = 0;
			} else if (second % 10 == 3) {
				sim_heal(s);
			} else if (second % 10 == 9) {
				s->loss_percent = 5;
			}
			expect_to_keep(0, 1000);
		}
	}
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, tear_down)
	const struct CMUnitTest tests[] = {
		TEST(a_slow_witness_delays_a_failover_by_one_write),
		TEST(competing_candidates_get_through_random_latencies),
		TEST(a_handover_takes_one_write),
		TEST(a_full_disk_does_not_end_the_wait_for_a_slow_one),
		TEST(a_disk_that_hangs_does_not_block_a_voter_that_returns),
		TEST(renewals_do_not_wait_for_any_disk),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
