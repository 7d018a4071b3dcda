/* SPDX-License-Identifier: Apache-2.0 */
/* scale.c: 5 to 150 nodes: convergence after partitions under loss in three sync periods
 * (features.md P-183), and work that does not grow with the cluster (reliability.md G-23). */
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"
#include "tests/lib/town.h"

struct lists {
	unsigned nodes;
	const struct snapshot *s;
};

static bool all_hold(struct town *t, void *of)
{
	const struct lists *l = of;

	return town_count_holding(t, l->s) == l->nodes;
}

static bool all_healthy(struct town *t, void *of)
{
	(void)of;
	return town_all(t, CORE_HEALTHY);
}

static void any_size_becomes_healthy_and_takes_a_list(void **state)
{
	const unsigned sizes[] = {5, 20, 50, 100};

	(void)state;
	for (size_t i = 0; i < sample_count(sizeof(sizes) / sizeof(sizes[0])); i++) {
		unsigned n = sizes[i];
		struct town *t = town_new(
			&(struct town_opts){.nodes = n, .members = n, .seed = n, .bootstraps = 3});
		struct snapshot s;
		struct lists all = {n, &s};
		struct town_count a, b;
		mono_t from;

		assert_true(town_run_until(t, all_healthy, NULL, 60000));
		town_run(t, 20000);
		from = town_now(t);
		s = town_list_of(t, n, 0, 0);
		(void)town_publish(t, n / 2, &s);
		assert_true(town_run_until(t, all_hold, &all, 10000));
		print_message("%u nodes: a list is everywhere after %lld ms\n", n,
			(long long)mono_since_ms(town_now(t), from));
		a = town_count(t);
		town_run(t, 30000);
		b = town_count(t);
		/* A probe a second and node, whatever the size. */
		assert_in_range((b.pings - a.pings) / n, 20, 36);
		assert_int_equal(town_false_downs(t), 0);
		snapshot_deinit(&s);
		town_free(t);
	}
}

/* The simulator charges no CPU time, so this is the sum of the protocol's own waits. */
static void fifty_nodes_that_start_together_soon_have_a_quorum(void **state)
{
	const unsigned bootstraps[] = {1, 24};

	(void)state;
	for (size_t i = 0; i < sizeof(bootstraps) / sizeof(bootstraps[0]); i++) {
		struct town *t = town_new(&(struct town_opts){.nodes = 50,
			.members = 50,
			.seed = 5,
			.bootstraps = bootstraps[i],
			.quic = true,
			.unchecked = true,
			.dont_start = true});
		mono_t from = town_now(t);

		for (unsigned node = 0; node < 50; node++) {
			town_start(t, node);
			town_run(t, 5);
		}
		assert_true(town_run_until(t, all_healthy, NULL, 750));
		print_message("%u bootstrap peers: all have a quorum after %lld ms and %llu dials\n", bootstraps[i],
			(long long)mono_since_ms(town_now(t), from), (unsigned long long)town_count(t).dials);
		town_free(t);
	}
}

static void fifty_nodes_converge_after_partitions_and_loss(void **state)
{
	struct town *t = town_new(&(struct town_opts){
		.nodes = 50, .members = 50, .seed = 11, .loss_percent = 30, .bootstraps = 3});
	struct snapshot s;
	struct lists all = {50, &s};

	(void)state;
	town_run(t, 20000);
	town_split(t, 0xfffff);
	town_run(t, 10000);
	s = town_list_of(t, 50, 0, 0);
	(void)town_publish(t, 30, &s);
	town_run(t, 5000);
	town_heal(t);
	assert_true(town_run_until(t, all_hold, &all, 90000));
	assert_true(town_run_until(t, all_healthy, NULL, 90000));
	snapshot_deinit(&s);
	town_free(t);
}

static void beyond_a_full_mesh_evidence_still_reaches_everyone(void **state)
{
	struct town *t = town_new(&(struct town_opts){.nodes = 40,
		.members = 40,
		.seed = 8,
		.full_limit = 20,
		.degree = 7,
		.bootstraps = 3});
	struct core_view v;
	struct snapshot s;
	struct lists all = {40, &s};

	(void)state;
	town_run(t, 130000);
	for (unsigned i = 0; i < 40; i++) {
		core_view(town_core(t, i), town_wall(t, i), town_now(t), &v);
		assert_true(v.online >= 39);
		/* The bootstrap nodes are everybody's acquaintances. */
		assert_true(i < 3 || v.conns_member <= 24);
	}
	s = town_list_of(t, 40, 0, 0);
	(void)town_publish(t, 7, &s);
	assert_true(town_run_until(t, all_hold, &all, 10000));
	snapshot_deinit(&s);
	town_free(t);
}

static unsigned missed(struct town *t, unsigned gone)
{
	unsigned n = 0;

	for (unsigned i = 0; i < 40; i++)
		n += i != gone && !town_sees(t, i, gone);
	return n;
}

static bool all_miss(struct town *t, void *of)
{
	return missed(t, *(const unsigned *)of) == 39;
}

static bool all_see(struct town *t, void *of)
{
	return missed(t, *(const unsigned *)of) == 0;
}

/* Of forty with seven neighbours each, most have no connection to the one that is gone. */
static void beyond_a_full_mesh_all_know_soon_who_is_gone(void **state)
{
	/* Each observer of a false positive counts, and a run lasts over four minutes. */
	const uint64_t false_downs_per_run_max = 1;
	uint64_t false_downs = 0;
	unsigned lossy_runs = 0;

	for (uint64_t seed = seeds_first(); seed < seeds_end(3); seed++)
		for (unsigned loss = 0; loss <= 30; loss += 30) {
			struct town *t = town_new(&(struct town_opts){.nodes = 40, .members = 40, .seed = seed,
				.full_limit = 20, .degree = 7, .bootstraps = 3, .loss_percent = loss});
			unsigned gone = 20 + (unsigned)(seed % 20);
			mono_t from;

			town_run(t, 250000);
			assert_true(town_run_until(t, all_see, &gone, loss ? 60000 : 0));
			from = town_now(t);
			if (seed % 2)
				town_kill(t, gone);
			else
				town_vanish(t, gone);
			/* With loss: a turn, 6 s of silence, 4 s to contradict, and what is lost on the way round. */
			assert_true(town_run_until(t, all_miss, &gone, loss ? 13000 : 5000));
			print_message("%u %% lost: all miss it after %lld ms\n", loss, (long long)mono_since_ms(town_now(t), from));
			if (loss) {
				false_downs += town_false_downs(t);
				lossy_runs++;
			} else {
				assert_int_equal(town_false_downs(t), 0);
			}
			town_free(t);
		}
	print_message("30 %% lost: %llu false positives in %u runs\n", (unsigned long long)false_downs, lossy_runs);
	assert_in_range(false_downs, 0, lossy_runs * false_downs_per_run_max);
	(void)state;
}

static bool sees_all(struct town *t, void *arg)
{
	struct core_view v;

	core_view(town_core(t, *(unsigned *)arg), town_wall(t, *(unsigned *)arg), town_now(t), &v);
	return v.online == v.members;
}

/* Not only as they sign, each in half a minute. */
static void beyond_a_full_mesh_who_restarts_soon_knows_all(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= sample_count(5); seed++) {
		struct town *t = town_new(&(struct town_opts){.nodes = 40, .members = 40, .seed = seed, .full_limit = 20,
			.degree = 7, .bootstraps = 3});
		unsigned who = 20 + (unsigned)seed;

		town_run(t, 100000);
		town_kill(t, who);
		town_run(t, 10000);
		town_start(t, who);
		assert_true(town_run_until(t, sees_all, &who, 1000));
		town_free(t);
	}
}

static size_t online_at(struct town *t, unsigned node)
{
	struct core_view v;

	core_view(town_core(t, node), town_wall(t, node), town_now(t), &v);
	return v.online;
}

/* Signatures go from neighbour to neighbour, as far as there are any, and nobody's outlives its time. */
static void a_ring_of_ten_with_two_links_each_is_all_healthy(void **state)
{
	struct town *t = town_new(&(struct town_opts){.nodes = 10, .members = 10, .seed = 3, .full_limit = 4,
		.degree = 2, .bootstraps = 10, .dont_start = true});

	(void)state;
	for (unsigned a = 0; a < 10; a++)
		for (unsigned b = 0; b < a; b++)
			if (a - b != 1 && a - b != 9)
				town_cut(t, a, b, true);
	for (unsigned i = 0; i < 10; i++)
		town_start(t, i);
	town_run(t, 60000);
	for (unsigned minute = 0; minute < 5; minute++) {
		town_run(t, 60000);
		assert_true(town_all(t, CORE_HEALTHY));
		for (unsigned i = 0; i < 10; i++)
			assert_int_equal(online_at(t, i), 10);
	}
	town_vanish(t, 5);
	town_run(t, 70000);
	for (unsigned i = 0; i < 10; i++)
		assert_true(i == 5 || online_at(t, i) == 9);
	town_free(t);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(fifty_nodes_that_start_together_soon_have_a_quorum),
		cmocka_unit_test(any_size_becomes_healthy_and_takes_a_list),
		cmocka_unit_test(fifty_nodes_converge_after_partitions_and_loss),
		cmocka_unit_test(a_ring_of_ten_with_two_links_each_is_all_healthy),
		cmocka_unit_test(beyond_a_full_mesh_evidence_still_reaches_everyone),
		cmocka_unit_test(beyond_a_full_mesh_all_know_soon_who_is_gone),
		cmocka_unit_test(beyond_a_full_mesh_who_restarts_soon_knows_all),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
