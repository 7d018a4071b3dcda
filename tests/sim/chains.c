/* SPDX-License-Identifier: Apache-2.0 */
/* chains.c: two admins change the same snapshot during a partition (features.md N-02). Every node ends with the later
 * snapshot and reports whose change was lost. */
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"
#include "tests/lib/town.h"

#define MEMBERS 5
#define ALL     ((1u << MEMBERS) - 1)

/* Node `legacy_node` does not support chains, and forwards snapshots without them. MEMBERS means that all support
 * them. */
static void split_and_heal(uint64_t seed, unsigned legacy_node)
{
	uint64_t plain = legacy_node < MEMBERS ? 1u << legacy_node : 0;
	unsigned other_side = 1;
	struct town *t = town_new(&(struct town_opts){
		.nodes = MEMBERS + 2, .members = MEMBERS, .seed = seed, .plain = plain});
	struct snapshot base, ann, bob;

	town_kill(t, MEMBERS); /* the added nodes start much later */
	town_kill(t, MEMBERS + 1);
	town_run(t, 20000);
	base = town_list(t, ALL, 0, 0);
	town_link(t, &base, NULL, 0);
	(void)town_publish(t, (unsigned)(seed % MEMBERS), &base);
	town_run(t, 5000);
	assert_int_equal(town_count_holding(t, &base), MEMBERS);

	town_split(t, 1 + (seed * 7) % (ALL - 1)); /* into two halves, or nearly */
	ann = town_list(t, ALL | 1u << MEMBERS, 0, 0);
	town_link(t, &ann, &base, 0);
	(void)town_publish(t, 0, &ann);
	town_run(t, 1000 + (int64_t)(seed % 7) * 1000);
	bob = town_list(t, ALL | 2u << MEMBERS, 1, 0);
	town_link(t, &bob, &base, 1);
	while (other_side < MEMBERS && (town_holds(t, other_side, &ann) || plain >> other_side & 1))
		other_side++;
	/* If that side has no other node, the one without chain support gets the snapshot, and Bob's chain is never
	 * seen. */
	(void)town_publish(t, other_side < MEMBERS ? other_side : legacy_node, &bob);
	town_run(t, 20000);
	assert_int_equal(town_count(t).lost_changes, 0); /* no node has seen both */
	town_heal(t);
	town_run(t, 120000);
	for (unsigned i = 0; i < MEMBERS; i++) {
		assert_true(town_holds(t, i, &bob));
		if (other_side < MEMBERS && !(plain >> i & 1) && !town_alerted(t, i, "change_lost"))
			fail_msg("seed %llu: node %u does not report the lost change", (unsigned long long)seed, i);
	}
	snapshot_deinit(&base);
	snapshot_deinit(&ann);
	snapshot_deinit(&bob);
	town_free(t);
}

static void every_node_reports_the_lost_change(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(20); seed++)
		split_and_heal(seed, MEMBERS);
}

static void a_lost_change_is_reported_beside_a_node_without_chains(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(20); seed++)
		split_and_heal(seed, 1 + (unsigned)(seed % (MEMBERS - 1)));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_node_reports_the_lost_change),
		cmocka_unit_test(a_lost_change_is_reported_beside_a_node_without_chains),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
