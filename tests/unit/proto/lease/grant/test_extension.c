/* SPDX-License-Identifier: Apache-2.0 */
/* The extension of a lease for a planned restart of its daemon, in the simulator. */
#include "tests/lib/lease_sim.h"
#include "tests/lib/p2ptest.h"

#define VIP     1
#define NODE(i) (1u << (i))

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

/* Node 0 holds the lease, and the other two wait for it. */
static void form(uint64_t seed, int64_t term_ms)
{
	assert_int_equal(tear_down(NULL), 0);
	s = sim_new(seed, NODE(3) - 1);
	sim_run(s, 2000);
	for (unsigned i = 0; i < 3; i++) {
		sim_take(s, i, VIP, (struct leases_want){.term_ms = term_ms, .margin_ms = 5}, true);
		assert_true(sim_await_holder(s, VIP, 1000) >= 0);
		sim_run(s, 100);
	}
	sim_run(s, (int64_t)sim_random(s, 2000));
}

static bool extend(int64_t within_ms)
{
	sim_extend(s, 0);
	for (int64_t ms = 0; ms < within_ms && !sim_view(s, 0, VIP).is_extended; ms += 10)
		sim_run(s, 10);
	return sim_view(s, 0, VIP).is_extended;
}

static void restart(int64_t down_ms)
{
	sim_stop(s, 0);
	sim_run(s, down_ms);
	sim_start(s, 0);
}

static void expect_no_interruption(void)
{
	assert_int_equal(sim_holder(s, VIP), 0);
	assert_int_equal(s->grants, 1);
	assert_int_equal(s->nodes[0].clients[VIP].losses, 0);
}

static void a_slow_restart_keeps_the_lease_and_the_next_failover_takes_one_term(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < 8; seed++) {
		int64_t term_ms = (int64_t[]){LEASE_TERM_MS_MIN, 1000, 5000, LEASE_TERM_MS}[seed % 4];

		form(seed, term_ms);
		for (int i = 0; i < 2; i++) {
			assert_true(extend(100));
			restart(seed < 4 ? 9000 : 100);
			sim_run(s, 100);
		}
		expect_no_interruption();
		sim_power_off(s, 0);
		assert_in_range(sim_await_holder(s, VIP, 20000), 0, term_ms + 150);
	}
}

static void the_new_daemon_may_take_seconds_to_reach_the_voters(void **state)
{
	(void)state;
	form(1, 1000);
	assert_true(extend(100));
	sim_partition(s, NODE(0));
	restart(1000);
	sim_run(s, 6000);
	sim_heal(s);
	sim_run(s, 5000);
	expect_no_interruption();
}

static void work_runs_until_the_extension_ends_if_the_daemon_never_returns(void **state)
{
	(void)state;
	form(1, 1000);
	assert_true(extend(100));
	sim_stop(s, 0);
	sim_run(s, LEASE_EXTENSION_MS - 300);
	expect_no_interruption();
	sim_run(s, 450);
	assert_true(sim_holder(s, VIP) > 0);
}

static void restarted_voters_remember_the_extension(void **state)
{
	(void)state;
	form(1, 1000);
	assert_true(extend(100));
	sim_stop(s, 0);
	for (unsigned i = 1; i < 3; i++) {
		sim_stop(s, i);
		sim_start(s, i);
	}
	sim_run(s, 9000);
	expect_no_interruption();
}

static void renewals_go_on_while_slow_disks_store_the_extension(void **state)
{
	(void)state;
	form(1, 1000);
	for (unsigned i = 0; i < 3; i++)
		s->nodes[i].disk_delay_ms = 1500;
	assert_true(extend(1600));
	restart(3000);
	sim_run(s, 12000);
	expect_no_interruption();
}

static void a_lease_that_cannot_be_extended_is_handed_over_by_a_drain(void **state)
{
	(void)state;
	form(1, 1000);
	s->nodes[1].disk_fails = s->nodes[2].disk_fails = true;
	assert_false(extend(4000));
	expect_no_interruption();
	sim_drain(s, 0, true);
	s->nodes[1].disk_fails = s->nodes[2].disk_fails = false;
	sim_run(s, 100);
	assert_true(sim_holder(s, VIP) > 0);

	form(1, 1000);
	assert_true(extend(100));
	sim_drain(s, 0, true);
	sim_run(s, 100);
	expect_no_interruption();
	assert_int_equal(leases_held(s->nodes[0].leases), 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, tear_down)
	const struct CMUnitTest tests[] = {
		TEST(a_slow_restart_keeps_the_lease_and_the_next_failover_takes_one_term),
		TEST(the_new_daemon_may_take_seconds_to_reach_the_voters),
		TEST(work_runs_until_the_extension_ends_if_the_daemon_never_returns),
		TEST(restarted_voters_remember_the_extension),
		TEST(renewals_go_on_while_slow_disks_store_the_extension),
		TEST(a_lease_that_cannot_be_extended_is_handed_over_by_a_drain),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
