/* SPDX-License-Identifier: Apache-2.0 */
/* gaps.c: after cuts, restarts and changes of roles, every node knows which members cannot reach which voters. A
 * cluster without cuts signs no record for that. */
#include "proto/cluster/gaps.h"
#include "proto/p2pos/member_list.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"
#include "tests/lib/town_parts.h"

#define NODES_MAX 200
#define STEP_MS   50

struct cluster {
	struct town *t;
	unsigned nodes, first_voter, voters;
	bool is_cut[NODES_MAX][NODES_MAX], has_gap[NODES_MAX][NODES_MAX];
	char error[96];
};

static struct cluster cluster;

static bool is_voter(unsigned node)
{
	return node >= cluster.first_voter && node < cluster.first_voter + cluster.voters;
}

static struct snapshot sign_roles(unsigned members)
{
	struct town *t = cluster.t;
	struct member_list list = {0};
	struct snapshot s;

	for (unsigned i = 0; i < members; i++) {
		assert_ok(member_list_add(&list, &t->nodes[i].id));
		(void)member_list_set_voting(&list, &t->nodes[i].id, is_voter(i));
	}
	assert_ok(snapshot_build(&s, "town", town_true_wall(t), &list, &t->proofs[0], &t->admins[0], NULL));
	member_list_deinit(&list);
	return s;
}

static void publish_roles(void)
{
	struct snapshot s = sign_roles(cluster.nodes);

	for (unsigned i = 0; i < cluster.nodes; i++)
		if (town_is_up(cluster.t, i))
			(void)town_publish(cluster.t, i, &s);
	snapshot_deinit(&s);
}

static void start_node(unsigned node)
{
	town_start(cluster.t, node);
	town_call(cluster.t, node, "");
}

/* Starts the first `members` nodes. The last `voters` of all nodes vote. */
static struct town *start_cluster(struct town_opts opts, unsigned members, unsigned voters)
{
	struct snapshot s;

	opts.dont_start = opts.unchecked = true;
	opts.quic = opts.seed % 2;
	opts.bootstraps = opts.nodes < 10 ? opts.nodes : 2;
	memset(&cluster, 0, sizeof(cluster));
	cluster.t = town_new(&opts);
	cluster.nodes = opts.nodes;
	cluster.first_voter = opts.nodes - voters;
	cluster.voters = voters;
	s = sign_roles(members);
	for (unsigned i = 0; i < members; i++) {
		town_give(cluster.t, i, &s);
		start_node(i);
	}
	snapshot_deinit(&s);
	return cluster.t;
}

static void set_cut(unsigned a, unsigned b, bool is_cut, bool is_one_way)
{
	town_cut_one_way(cluster.t, a, b, is_cut);
	town_cut_one_way(cluster.t, b, a, is_cut && !is_one_way);
	cluster.is_cut[a][b] = cluster.is_cut[b][a] = is_cut;
}

static void note_gap(void *arg, const struct core_gap *gap)
{
	unsigned ends[2] = {0};

	(void)arg;
	for (size_t i = 0; i < 2; i++)
		while (!peer_id_eq(&cluster.t->nodes[ends[i]].id, &gap->ends[i]))
			ends[i]++;
	cluster.has_gap[ends[0]][ends[1]] = cluster.has_gap[ends[1]][ends[0]] = true;
}

static bool are_voters_connected(void)
{
	for (unsigned a = 0; a < cluster.nodes; a++)
		for (unsigned b = 0; b < cluster.nodes; b++)
			if (is_voter(a) && is_voter(b) && town_is_up(cluster.t, a) && !town_sees(cluster.t, a, b))
				return false;
	return true;
}

static const char *find_error(unsigned node, unsigned member, unsigned voter)
{
	struct town *t = cluster.t;

	if (!is_voter(voter) || !town_sees(t, node, member) || !town_sees(t, node, voter))
		return NULL;
	if (cluster.has_gap[member][voter])
		return cluster.is_cut[member][voter] ? NULL : "an invented gap";
	if (!core_knows_paths(town_core(t, node), &t->nodes[member].id, town_now(t)))
		return is_voter(node) || is_voter(member) || are_voters_connected() ? "an unknown path" : NULL;
	return cluster.is_cut[member][voter] ? "a missed gap" : NULL;
}

/* A node without quorum predicts nothing. */
static bool do_all_know_the_network(void)
{
	for (unsigned node = 0; node < cluster.nodes; node++) {
		if (!town_is_up(cluster.t, node) || town_state(cluster.t, node) != CORE_HEALTHY)
			continue;
		memset(cluster.has_gap, 0, sizeof(cluster.has_gap));
		core_visit_gaps(town_core(cluster.t, node), town_now(cluster.t), note_gap, NULL);
		for (unsigned i = 0; i < cluster.nodes * cluster.nodes; i++) {
			const char *error = find_error(node, i / cluster.nodes, i % cluster.nodes);

			if (!error)
				continue;
			(void)snprintf(cluster.error, sizeof(cluster.error), "node %u has %s from %u to %u", node,
				error, i / cluster.nodes, i % cluster.nodes);
			return false;
		}
	}
	return true;
}

static void check_after(int64_t ms)
{
	town_run(cluster.t, ms);
	if (!do_all_know_the_network())
		town_fail(cluster.t, 0, cluster.error);
}

static bool are_all_connected(struct town *t, void *arg)
{
	(void)arg;
	for (unsigned a = 0; a < cluster.nodes; a++)
		for (unsigned b = 0; b < cluster.nodes; b++)
			if (a != b && is_voter(b) && town_is_up(t, a) && town_is_up(t, b) && !cluster.is_cut[a][b] &&
				!(town_is_linked(t, a, b) && town_is_linked(t, b, a)))
				return false;
	return true;
}

static void await_connections(void)
{
	for (int ms = 0; !are_all_connected(cluster.t, NULL); ms += STEP_MS) {
		if (ms > 600000)
			town_fail(cluster.t, 0, "a working path is not used");
		town_run(cluster.t, STEP_MS);
	}
}

static bool has_degraded_non_voter(void)
{
	for (unsigned i = 0; i < cluster.nodes; i++)
		if (!is_voter(i) && town_is_up(cluster.t, i) && town_state(cluster.t, i) != CORE_HEALTHY)
			return true;
	return false;
}

static void inject_fault(struct rng *rng)
{
	unsigned a = (unsigned)rng_below(rng, cluster.nodes), b = (unsigned)rng_below(rng, cluster.nodes);
	uint64_t kind = rng_below(rng, 10);

	if (!town_is_up(cluster.t, a)) {
		start_node(a);
		publish_roles();
	} else if (kind == 0) {
		town_kill(cluster.t, a);
	} else if (kind == 1) {
		cluster.voters = 3 + b % (cluster.nodes - 2);
		cluster.first_voter = a % (cluster.nodes - cluster.voters + 1);
		publish_roles();
	} else if (a != b) {
		set_cut(a, b, !cluster.is_cut[a][b], kind < 4);
	}
	town_run(cluster.t, 1 + (int64_t)rng_below(rng, 3000));
}

static void the_gaps_of_every_node_equal_those_of_the_network(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(20); seed++) {
		unsigned nodes = 3 + (unsigned)(seed % 5);
		struct town *t = start_cluster((struct town_opts){.nodes = nodes, .seed = seed}, nodes, nodes);
		struct rng_seeded random;

		rng_seed(&random, seed);
		check_after(5000);
		for (int round = 0; round < 4; round++) {
			for (unsigned i = 0; i < nodes; i++)
				inject_fault(&random.rng);
			town_run(t, 10000);
			await_connections();
			town_run(t, 15000);
			/* A non-voting member without quorum may need the next heartbeat of a voter. */
			for (int s = 0; s < 35 && has_degraded_non_voter() && !do_all_know_the_network(); s++)
				town_run(t, 1000);
			check_after(0);
		}
		town_free(t);
	}
}

static void a_cut_is_known_within_ten_seconds_and_a_new_connection_at_once(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(24); seed++) {
		unsigned nodes = 3 + (unsigned)(seed % 3), voters = seed % 4 < 2 ? nodes : 3;
		struct town *t = start_cluster((struct town_opts){.nodes = nodes, .seed = seed}, nodes, voters);

		await_connections();
		check_after(voters == nodes ? 20 : 500);
		town_run(t, 10000 + (int64_t)(seed * 337 % 5000));
		set_cut(0, nodes - 1, true, seed % 5 == 0);
		check_after(10000);
		set_cut(0, nodes - 1, false, false);
		await_connections();
		check_after(500);
		town_free(t);
	}
}

/* Its refutations can pass through other non-voting members, but its own report does not. */
static void the_voters_report_a_non_voting_member_that_reaches_none_of_them(void **state)
{
	struct town *t = start_cluster((struct town_opts){.nodes = 5, .seed = seeds_first()}, 5, 3);

	(void)state;
	town_run(t, 5000);
	town_need(t, 0, 1);
	town_run(t, 5000);
	for (unsigned voter = 2; voter < 5; voter++)
		set_cut(0, voter, true, false);
	check_after(45000);
	assert_true(town_sees(t, 2, 0));
	town_free(t);
}

/* Node 1 cannot store the snapshot, so it never learns that there is a voter to report. */
static void a_new_voter_reports_a_member_that_does_not_know_it(void **state)
{
	(void)state;
	for (int is_cut = 0; is_cut <= 1; is_cut++) {
		struct town *t = start_cluster((struct town_opts){.nodes = 4, .seed = seeds_first()}, 3, 4);

		town_run(t, 5000);
		town_set_disk(t, 1, true, 0);
		set_cut(1, 3, is_cut, false);
		cluster.is_cut[1][3] = cluster.is_cut[3][1] = true;
		start_node(3);
		publish_roles();
		check_after(10000);
		assert_true(town_sees(t, 0, 1) && town_sees(t, 0, 3));
		town_free(t);
	}
}

static uint64_t sum_sequence_numbers(unsigned nodes)
{
	struct metadata record;
	uint64_t sum = 0;

	for (unsigned i = 0; i < nodes; i++) {
		assert_true(core_metadata(town_core(cluster.t, i), &cluster.t->nodes[i].id, &record));
		sum += record.seq;
	}
	return sum;
}

static void a_cluster_without_cuts_signs_no_reports(void **state)
{
	const unsigned star = sample_only() ? 12 : NODES_MAX;
	const struct {
		unsigned nodes, voters, full_limit;
	} shapes[] = {{4, 4, 0}, {star, 4, 0}, {18, 18, 0}, {40, 4, 9}, {30, 30, 9}};

	(void)state;
	for (size_t i = 0; i < (sample_only() ? 2 : sizeof(shapes) / sizeof(shapes[0])); i++) {
		const struct town_opts opts = {.nodes = shapes[i].nodes,
			.seed = seeds_first(),
			.full_limit = shapes[i].full_limit,
			.degree = 8};
		void (*const stops[])(struct town *, unsigned) = {town_restart, town_kill, town_vanish};
		unsigned last = opts.nodes - 1;
		struct town *t = start_cluster(opts, last, shapes[i].voters);
		uint64_t before = sum_sequence_numbers(last);

		town_run(t, 30000);
		start_node(last);
		publish_roles();
		check_after(30000);
		for (size_t k = 0; k < sizeof(stops) / sizeof(stops[0]); k++) {
			stops[k](t, last);
			town_run(t, k == 0 ? 2000 : 20000);
			start_node(last);
			check_after(15000);
		}
		assert_true(town_all(t, CORE_HEALTHY));
		if (sum_sequence_numbers(last) != before)
			fail_msg("a record was signed among %u members with %u voters", opts.nodes, shapes[i].voters);
		town_free(t);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_cut_is_known_within_ten_seconds_and_a_new_connection_at_once),
		cmocka_unit_test(the_voters_report_a_non_voting_member_that_reaches_none_of_them),
		cmocka_unit_test(a_new_voter_reports_a_member_that_does_not_know_it),
		cmocka_unit_test(a_cluster_without_cuts_signs_no_reports),
		cmocka_unit_test(the_gaps_of_every_node_equal_those_of_the_network),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
