/* SPDX-License-Identifier: Apache-2.0 */
/* neighbours.c: clusters without a full mesh: the cost of heartbeats, the choice of connections, and partitions
 * (features.md N-04). The default is 60 members with 12 neighbours each; NODES=200 runs more, with 24. */
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"
#include "tests/lib/town_parts.h"

#define STEP_MS 50

static unsigned nodes = 60, degree = 12;

static struct core_view view(struct town *t, unsigned node)
{
	struct core_view v;

	core_view(town_core(t, node), town_wall(t, node), town_now(t), &v);
	return v;
}

static bool is_converged(struct town *t)
{
	for (unsigned i = 0; i < nodes; i++)
		if (view(t, i).online != nodes)
			return false;
	return true;
}

static void await_convergence(struct town *t, int64_t within_ms)
{
	for (int64_t ms = 0; !is_converged(t); ms += STEP_MS) {
		if (ms >= within_ms)
			town_fail(t, 0, "not all members are online on every node");
		town_run(t, STEP_MS);
	}
}

/* Returns a cluster of named nodes that have all joined through one member. */
static struct town *new_converged_cluster(uint64_t seed, uint64_t no_beat_sync)
{
	struct town *t = town_new(&(struct town_opts){.nodes = nodes, .members = nodes, .seed = seed, .quic = true,
		.full_limit = 20, .degree = degree, .bootstraps = 1, .no_beat_sync = no_beat_sync});
	char name[16];

	for (unsigned i = 0; i < nodes; i++) {
		(void)snprintf(name, sizeof(name), "n%u", i);
		town_call(t, i, name);
	}
	town_run(t, 70000);
	town_tidy(t);
	town_run(t, 5000);
	assert_true(is_converged(t));
	assert_int_equal(town_count(t).downs, 0);
	return t;
}

/* After the start, each node fetches the peer records that it lacks, with retries at random times. One response is as
 * large as all its other traffic in 30 s. In this cluster, all nodes have all records. */
static struct town *new_idle_cluster(uint64_t seed)
{
	struct town *t = new_converged_cluster(seed, 0);

	for (struct node *n = t->nodes; n < t->nodes + nodes; n++) {
		for (unsigned i = 0; i < nodes; i++)
			(void)core_record(n->core, buf_bytes(&t->nodes[i].own_record), NOW(t, n)); /* it may be known */
		town_drain(t, n);
	}
	return t;
}

static void each_member_costs_a_few_hundred_bytes_per_heartbeat_interval(void **state)
{
	struct town *t = new_idle_cluster(seeds_first());
	uint64_t bytes = net_bytes_sent(town_net(t)), digests = town_count(t).digests;

	(void)state;
	town_run(t, 120000);
	bytes = (net_bytes_sent(town_net(t)) - bytes) / 4 / nodes / nodes;
	print_message("%llu bytes for each member in 30 s\n", (unsigned long long)bytes);
	assert_in_range(bytes, 100, 130 + 500 * degree / nodes); /* neighbours send theirs in full */
	assert_int_equal(town_count(t).digests, digests);
	assert_int_equal(town_count(t).downs, 0);
	for (unsigned i = 0; i < nodes; i++) {
		struct peer_id id = town_id(t, i);

		assert_in_range(view(t, i).relayed_age_ms, 20000, 50000);
		assert_non_null(core_name(town_core(t, nodes - 1), &id));
	}
	town_free(t);
}

static void releases_without_anti_entropy_share_the_cluster(void **state)
{
	static const uint64_t older[] = {2, UINT64_C(0xaaaaaaaaaaaaaaaa), ~UINT64_C(6)};

	(void)state;
	for (size_t i = 0; i < sample_count(3); i++) {
		struct town *t = new_converged_cluster(seeds_first(), older[i]);

		town_run(t, 90000);
		assert_int_equal(town_count(t).downs, 0);
		town_free(t);
	}
}

static void a_connection_to_a_non_neighbour_lasts_while_it_is_needed(void **state)
{
	struct town *t = new_converged_cluster(seeds_first(), 0);
	unsigned far = 2;

	(void)state;
	assert_in_range(view(t, 0).conns_member, degree, 2 * degree); /* the node through which all joined */
	while (town_is_linked(t, 1, far))
		far++;
	for (unsigned i = 0; i < 3; i++) {
		town_need(t, 1, far);
		town_run(t, STEP_MS);
		assert_true(town_is_linked(t, 1, far));
		town_run(t, CORE_IDLE_MS - 2 * STEP_MS);
		town_tidy(t);
		assert_true(town_is_linked(t, 1, far));
	}
	town_run(t, STEP_MS);
	town_tidy(t);
	town_run(t, 5000);
	assert_false(town_is_linked(t, 1, far));
	assert_int_equal(town_count(t).downs, 0);
	town_crash(t, far); /* data from that connection must not keep it online */
	town_run(t, 3000);
	assert_false(town_sees(t, 1, far));
	town_free(t);
}

static void a_dead_member_is_looked_up_only_on_request(void **state)
{
	struct town *t = new_idle_cluster(seeds_first());
	unsigned near = 3;
	uint64_t lookups;

	(void)state;
	while (!town_is_linked(t, near, 2))
		near++;
	lookups = town_count(t).lookups;
	town_vanish(t, 2);
	town_run(t, 120000);
	assert_int_equal(town_count(t).lookups, lookups);
	town_need(t, near, 2);
	town_run(t, 5000);
	assert_true(town_count(t).lookups >= lookups + 2);
	town_free(t);
}

/* Neither knows the new address of the other, but their other neighbours learn both. */
static void two_neighbours_that_are_renumbered_at_once_find_each_other(void **state)
{
	struct town *t = new_converged_cluster(seeds_first(), 0);
	unsigned near = 2;

	(void)state;
	while (!town_is_linked(t, 1, near))
		near++;
	town_renumber(t, 1);
	town_renumber(t, near);
	town_run(t, 90000);
	assert_true(is_converged(t) && town_is_linked(t, 1, near));
	town_free(t);
}

static void a_partitioned_minority_of_any_size_becomes_degraded(void **state)
{
	const unsigned parts[] = {1, 2, nodes / 10, nodes / 4, nodes * 2 / 5};

	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(1); seed++) {
		struct town *t = new_converged_cluster(seed, 0);

		for (size_t k = 0; k < sample_count(sizeof(parts) / sizeof(parts[0])); k++) {
			mono_t from = town_now(t);

			for (unsigned a = 0; a < parts[k]; a++)
				for (unsigned b = parts[k]; b < nodes; b++)
					town_cut(t, a, b, true);
			for (unsigned i = 0; i < parts[k]; i++)
				while (town_state(t, i) == CORE_HEALTHY)
					town_run(t, STEP_MS);
			print_message("%u of %u: degraded after %lld ms\n", parts[k], nodes,
				(long long)mono_since_ms(town_now(t), from));
			assert_in_range(mono_since_ms(town_now(t), from), 0, 4500);
			for (unsigned s = 0; s < 40; s++) { /* a node that was isolated by chance must not recover */
				town_run(t, 1000);
				for (unsigned i = 0; i < parts[k]; i++)
					assert_int_equal(town_state(t, i), CORE_DEGRADED);
			}
			for (unsigned i = parts[k]; i < nodes; i++)
				assert_int_equal(town_state(t, i), CORE_HEALTHY);
			town_heal(t);
			await_convergence(t, 20000);
			town_run(t, 40000);
		}
		town_free(t);
	}
}

static void no_false_deaths_at_30_percent_loss(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(1); seed++) {
		struct town *t = new_converged_cluster(seed, 0);

		net_loss(town_net(t), 30);
		town_run(t, 120000);
		assert_int_equal(town_count(t).downs, 0);
		town_free(t);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_member_costs_a_few_hundred_bytes_per_heartbeat_interval),
		cmocka_unit_test(releases_without_anti_entropy_share_the_cluster),
		cmocka_unit_test(a_connection_to_a_non_neighbour_lasts_while_it_is_needed),
		cmocka_unit_test(a_dead_member_is_looked_up_only_on_request),
		cmocka_unit_test(two_neighbours_that_are_renumbered_at_once_find_each_other),
		cmocka_unit_test(a_partitioned_minority_of_any_size_becomes_degraded),
		cmocka_unit_test(no_false_deaths_at_30_percent_loss),
	};
	const char *nodes_env = getenv("NODES");

	if (nodes_env) {
		nodes = (unsigned)strtoul(nodes_env, NULL, 10);
		degree = 24;
	}
	return cmocka_run_group_tests(tests, NULL, NULL);
}
