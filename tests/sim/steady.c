/* SPDX-License-Identifier: Apache-2.0 */
/* steady.c: a healthy holder keeps its lease on a slow network, gets it back after a time without quorum, and is
 * replaced as fast as before when it dies. The lease has the default settings of a virtual IP. */
#include <string.h>

#include "proto/lease/warnings.h"
#include "tests/lib/lease_sim.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"

#define SEEDS       50
#define TERM_MS     1000
#define MARGIN_MS   135 /* with the time by which a supervisor and its fence stop early */
#define FAILOVER_MS (TERM_MS + 60)
#define CALM_MS     35000

enum { HOLDER, STANDBY, WITNESS };

static const struct leases_want adaptive = {.term_ms = TERM_MS, .margin_ms = MARGIN_MS, .is_adaptive = true};
static const struct leases_want fixed = {.term_ms = TERM_MS, .margin_ms = MARGIN_MS};
static struct lease_sim *s;

#define for_each_seed for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS); seed++)

static int end_cluster(void **state)
{
	(void)state;
	if (s)
		sim_free(s);
	s = NULL;
	return 0;
}

static int64_t draw_ms(int64_t least, int64_t most)
{
	return least + (int64_t)sim_random(s, (uint64_t)(most - least + 1));
}

/* The standby has the higher priority, so the holder has no advantage other than being the holder. */
static void start_clients(struct leases_want want)
{
	sim_run(s, 3000);
	sim_take(s, HOLDER, 0, want, true);
	assert_true(sim_await_holder(s, 0, 20000) >= 0);
	want.priority = LEASE_PRIORITY_MAX;
	sim_take(s, STANDBY, 0, want, true);
	sim_run(s, draw_ms(1000, 3000));
}

static void start_with_roles(uint64_t seed, struct leases_want want, unsigned non_voting)
{
	(void)end_cluster(NULL);
	s = sim_new_with_cores(seed, 7 | SIM_NON_VOTING(non_voting), true);
	net_repeat_quic(town_net(s->town));
	start_clients(want);
}

static void start_cluster(uint64_t seed, struct leases_want want)
{
	start_with_roles(seed, want, 0);
}

/* With either kind of term. The holder, the standby or both may have no vote. */
static void start_any_cluster(uint64_t seed)
{
	start_with_roles(seed, seed % 2 ? adaptive : fixed, seed / 2 % 4);
}

static unsigned count_losses(void)
{
	return s->nodes[HOLDER].clients[0].losses;
}

static void expect_no_move(void)
{
	assert_string_equal(s->violation, "");
	if (s->nodes[STANDBY].clients[0].starts > 0)
		sim_fail(s, "the lease must stay on its healthy holder");
	assert_int_equal(sim_holder(s, 0), HOLDER);
}

static void expect_no_loss(void)
{
	if (count_losses() > 0)
		sim_fail(s, "a healthy holder must keep its lease");
	expect_no_move();
}

static void expect_successor_within(int64_t ms)
{
	if (sim_await_holder(s, 0, ms) < 0)
		sim_fail(s, "the standby must take over within %d ms", (int)ms);
	assert_int_equal(sim_holder(s, 0), STANDBY);
}

static bool find_warning(enum lease_warning_kind kind, struct lease_warning *ret)
{
	return leases_find_warning(s->nodes[HOLDER].leases, kind, sim_mono(s, &s->nodes[HOLDER]), ret);
}

static void stall_others(int64_t ms)
{
	s->nodes[STANDBY].is_frozen = s->nodes[WITNESS].is_frozen = true;
	sim_run(s, ms);
	s->nodes[STANDBY].is_frozen = s->nodes[WITNESS].is_frozen = false;
}

static void stall_holder(int64_t ms)
{
	s->nodes[HOLDER].is_frozen = true;
	sim_run(s, ms);
	s->nodes[HOLDER].is_frozen = false;
}

static void cut_all_links(int64_t ms)
{
	sim_partition(s, 1u << HOLDER);
	s->cut[STANDBY][WITNESS] = s->cut[WITNESS][STANDBY] = true;
	sim_run(s, ms);
	sim_heal(s);
}

static void restart_others(int64_t ms)
{
	sim_stop(s, STANDBY);
	sim_stop(s, WITNESS);
	sim_run(s, ms);
	sim_start(s, STANDBY);
	sim_start(s, WITNESS);
}

/* ---- slow networks ---- */

static void no_round_trip_up_to_500_ms_costs_the_lease(void **state)
{
	(void)state;
	for_each_seed {
		start_any_cluster(seed);
		/* The longer term needs a write, and the renewals must not wait for that. */
		for (unsigned i = HOLDER; i <= WITNESS; i++) {
			s->nodes[i].disk_fails = sim_random(s, 3) == 0;
			s->nodes[i].disk_delay_ms = sim_random(s, 3) ? 0 : 2000;
		}
		for (int i = 0; i < 8; i++) {
			s->round_trip_ms = (int64_t[]){0, 500, draw_ms(0, 500)}[sim_random(s, 3)];
			sim_run(s, draw_ms(100, 4000));
		}
		expect_no_loss();
	}
}

static void the_term_is_longer_only_while_the_network_is_slow(void **state)
{
	(void)state;
	for_each_seed {
		start_cluster(seed, adaptive);
		s->round_trip_ms = draw_ms(170, 500);
		sim_run(s, 2000);
		assert_int_equal(sim_view(s, HOLDER, 0).term_ms, LEASE_SLOW_TERM_MS);
		stall_others(1500);
		sim_run(s, 2000);
		s->round_trip_ms = 0;
		sim_run(s, 29000);
		assert_int_equal(sim_view(s, HOLDER, 0).term_ms, LEASE_SLOW_TERM_MS);
		sim_run(s, CALM_MS - 29000);
		expect_no_loss();
		sim_power_off(s, HOLDER);
		expect_successor_within(FAILOVER_MS);
	}
}

static void a_chosen_term_never_changes(void **state)
{
	(void)state;
	start_cluster(seeds_first(), fixed);
	s->round_trip_ms = 400;
	sim_run(s, 5000);
	assert_in_range(sim_view(s, WITNESS, 0).left_ms, 1, TERM_MS);
}

static void a_silent_minority_does_not_lengthen_the_term(void **state)
{
	(void)state;
	start_cluster(seeds_first(), adaptive);
	sim_power_off(s, WITNESS);
	sim_run(s, 5000);
	assert_in_range(sim_view(s, STANDBY, 0).left_ms, 1, TERM_MS);
}

static void a_standby_takes_over_on_a_slow_network(void **state)
{
	(void)state;
	for_each_seed {
		start_cluster(seed, adaptive);
		s->round_trip_ms = 500;
		sim_run(s, 5000);
		sim_power_off(s, HOLDER);
		expect_successor_within(LEASE_SLOW_TERM_MS + 4 * s->round_trip_ms);
		sim_run(s, 5000);
		assert_int_equal(s->nodes[STANDBY].clients[0].losses, 0);
	}
}

/* L-03: their disks may have been rolled back, while a holder counts on the longer term. */
static void restarted_voters_wait_for_the_longer_term(void **state)
{
	(void)state;
	start_cluster(seeds_first(), adaptive);
	sim_power_off(s, HOLDER);
	restart_others(10);
	assert_in_range(sim_await_holder(s, 0, 5000), LEASE_SLOW_TERM_MS * 99 / 100, LEASE_SLOW_TERM_MS + 100);
}

/* L-02 and L-15, where messages overtake each other. */
static void expect_promises_to_cover_the_holder(void)
{
	int64_t counted_ms = sim_view(s, HOLDER, 0).hard_ms;
	unsigned covering = 0;

	for (unsigned i = STANDBY; i <= WITNESS; i++)
		covering += sim_view(s, i, 0).left_ms + 1 >= counted_ms * 99 / 100;
	if (covering == 0)
		sim_fail(s, "the holder counts on %d ms, which no quorum has promised", (int)counted_ms);
}

static void a_late_request_to_shorten_does_not_undo_the_longer_term(void **state)
{
	(void)state;
	for_each_seed {
		(void)end_cluster(NULL);
		s = sim_new(seed, 7);
		start_clients(adaptive);
		sim_extend(s, HOLDER);
		sim_run(s, 100);
		sim_stop(s, HOLDER);
		s->delay_ms = 0;
		s->round_trip_ms = 100;
		sim_start(s, HOLDER);
		/* The answers that resume the lease are then on their way, and only the requests after them are held up. */
		sim_run(s, 90);
		s->round_trip_ms = draw_ms(600, 1500);
		sim_run(s, 100);
		s->round_trip_ms = 40;
		for (int i = 0; i < 300; i++) {
			sim_run(s, 10);
			expect_promises_to_cover_the_holder();
		}
		expect_no_loss();
	}
}

/* ---- times without quorum ---- */

static void run_times_without_quorum(uint64_t seed)
{
	static void (*const faults[])(int64_t) = {stall_others, cut_all_links, restart_others};
	/* A longer cut ends the connections, and then the node that reconnects first may win. */
	const int64_t longest_ms[] = {8000, seed / 2 % 4 ? 1500 : 3000, 8000};

	for (size_t i = 0; i < 3; i++) {
		start_any_cluster(seed);
		faults[i](draw_ms(i == 0 ? 1000 : 1200, sim_random(s, 2) ? 1500 : longest_ms[i]));
		assert_int_equal(count_losses(), 1);
		(void)sim_await_holder(s, 0, 20000);
		expect_no_move();
	}
}

static void the_holder_comes_first_after_a_time_without_quorum(void **state)
{
	(void)state;
	for_each_seed {
		run_times_without_quorum(seed);
	}
	run_times_without_quorum(109241370); /* the release reaches one voter long before the other */
}

static void a_dead_former_holder_does_not_block_its_successor(void **state)
{
	(void)state;
	for_each_seed {
		start_cluster(seed, adaptive);
		stall_others(draw_ms(1200, 2500));
		sim_power_off(s, HOLDER);
		expect_successor_within(600);
	}
}

static void a_former_holder_has_no_claim_after_a_failover(void **state)
{
	struct leases_want better = adaptive;

	(void)state;
	start_cluster(seeds_first(), adaptive);
	better.priority = 1;
	sim_take(s, WITNESS, 0, better, true);
	sim_partition(s, 1u << HOLDER);
	sim_run(s, FAILOVER_MS);
	assert_int_equal(sim_holder(s, 0), STANDBY);
	sim_heal(s);
	sim_run(s, 10000);
	sim_leave(s, STANDBY, 0);
	sim_run(s, 500);
	assert_int_equal(sim_holder(s, 0), WITNESS);
}

/* ---- warnings ---- */

static void use_term(int64_t term_ms)
{
	sim_leave(s, HOLDER, 0);
	sim_take(s, HOLDER, 0, (struct leases_want){.term_ms = term_ms, .margin_ms = MARGIN_MS}, true);
	assert_true(sim_await_holder(s, 0, 20000) >= 0);
}

static void repeated_losses_name_their_cause_and_a_term_that_holds(void **state)
{
	(void)state;
	for_each_seed {
		void (*stall)(int64_t) = seed % 2 ? stall_others : stall_holder;
		struct lease_warning w;
		int64_t stall_ms;

		start_cluster(seed, fixed);
		sim_leave(s, STANDBY, 0);
		stall_ms = draw_ms(1000, 4000);
		for (int i = 0; i < LEASE_LOSSES_REPORTED; i++) {
			assert_false(find_warning(LEASE_WARNING_LOSSES, &w));
			stall(stall_ms);
			sim_run(s, 2000);
		}
		assert_true(find_warning(LEASE_WARNING_LOSSES, &w));
		assert_non_null(strstr(w.text, seed % 2 ? "3 times, because no quorum" : "on this node stalled"));
		assert_in_range(w.term_ms, stall_ms, 3 * stall_ms + 2000);
		assert_false(leases_find_warning(s->nodes[HOLDER].leases, LEASE_WARNING_LOSSES,
			mono_add_ms(sim_mono(s, &s->nodes[HOLDER]), LEASE_LOSSES_APART_MS), &w));
		use_term(w.term_ms);
		assert_false(find_warning(LEASE_WARNING_LOSSES, &w));
		for (int i = 0; i < 4; i++) {
			stall(stall_ms);
			sim_run(s, draw_ms(2000, 5000));
		}
		assert_int_equal(count_losses(), LEASE_LOSSES_REPORTED);
	}
}

static void a_warning_comes_before_the_limit_of_the_round_trip(void **state)
{
	const struct leases_want wants[] = {fixed, adaptive};
	const int64_t quiet_ms[] = {200, 700}, limit_ms[] = {500, 1700};
	struct lease_warning w;

	(void)state;
	for (size_t i = 0; i < 2; i++) {
		struct leases_want want = wants[i];

		want.margin_ms = 10; /* as the daemon sees it */
		start_cluster(seeds_first(), want);
		sim_leave(s, STANDBY, 0);
		for (s->round_trip_ms = 100; s->round_trip_ms <= limit_ms[i]; s->round_trip_ms += 100) {
			sim_run(s, LEASE_SLOW_AFTER_MS + 2000);
			if (s->round_trip_ms <= quiet_ms[i])
				assert_false(find_warning(LEASE_WARNING_SLOW, &w));
			if (s->round_trip_ms > limit_ms[i] / 2)
				assert_true(find_warning(LEASE_WARNING_SLOW, &w));
		}
		expect_no_loss();
		s->round_trip_ms = 0;
		sim_run(s, CALM_MS);
		assert_false(find_warning(LEASE_WARNING_SLOW, &w));
		s->round_trip_ms = limit_ms[i];
		use_term(w.term_ms);
		sim_run(s, 20000);
		assert_false(find_warning(LEASE_WARNING_SLOW, &w));
		expect_no_loss();
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(no_round_trip_up_to_500_ms_costs_the_lease, end_cluster),
		cmocka_unit_test_teardown(the_term_is_longer_only_while_the_network_is_slow, end_cluster),
		cmocka_unit_test_teardown(a_chosen_term_never_changes, end_cluster),
		cmocka_unit_test_teardown(a_silent_minority_does_not_lengthen_the_term, end_cluster),
		cmocka_unit_test_teardown(a_standby_takes_over_on_a_slow_network, end_cluster),
		cmocka_unit_test_teardown(restarted_voters_wait_for_the_longer_term, end_cluster),
		cmocka_unit_test_teardown(a_late_request_to_shorten_does_not_undo_the_longer_term, end_cluster),
		cmocka_unit_test_teardown(the_holder_comes_first_after_a_time_without_quorum, end_cluster),
		cmocka_unit_test_teardown(a_dead_former_holder_does_not_block_its_successor, end_cluster),
		cmocka_unit_test_teardown(a_former_holder_has_no_claim_after_a_failover, end_cluster),
		cmocka_unit_test_teardown(repeated_losses_name_their_cause_and_a_term_that_holds, end_cluster),
		cmocka_unit_test_teardown(a_warning_comes_before_the_limit_of_the_round_trip, end_cluster),
	};

	return sim_run_tests(tests, NULL);
}
