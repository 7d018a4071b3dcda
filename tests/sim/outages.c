/* SPDX-License-Identifier: Apache-2.0 */
/* outages.c: no node of a random cluster reports an outage of a service whose holder has served all the time. */
#include "tests/lib/random_cluster.h"
#include "tests/lib/seeds.h"
#include "tests/lib/town_parts.h"

#define SEEDS     40
#define STEP_MS   500
#define STEADY_MS 20000 /* twice the time after which a node reports an outage */

static struct random_cluster *c;

/* A server that runs a service by its tiebreaker may be cut off from all others, so they cannot know of it. */
static unsigned find_served_with_lease(void)
{
	unsigned served = random_cluster_find_served(c);

	for (unsigned name = 0; name < c->services.count; name++) {
		int holder = service_sim_find_holder(&c->services, name);

		if (holder < 0 || town_state(c->s->town, (unsigned)holder) != CORE_HEALTHY)
			served &= ~(1u << name);
	}
	return served;
}

static void check_node(unsigned node, unsigned name)
{
	struct registry_view v;

	if (!registry_get(sim_read_registry(c->s, node), sim_names[name], town_now(c->s->town), &v))
		return;
	if (!v.outage.is_down)
		return;
	random_cluster_print(c);
	fail_msg("n%u reports an outage of %s (%s): " SEEDS_AGAIN, node, sim_names[name], v.outage.reason,
		SEEDS_AGAIN_OF(c->seed));
}

/* Returns the number of services that were checked. */
static unsigned try_cluster(uint64_t seed)
{
	unsigned served = ~0u;

	c = random_cluster_new(seed);
	for (int64_t ms = 0; ms < STEADY_MS; ms += STEP_MS) {
		random_cluster_run(c, STEP_MS);
		served &= find_served_with_lease();
	}
	for (unsigned node = 0; node < c->size; node++)
		for (unsigned name = 0; name < c->services.count; name++)
			if (c->running & 1u << node && served & 1u << name)
				check_node(node, name);
	return (unsigned)__builtin_popcount(served);
}

static int end_cluster(void **state)
{
	(void)state;
	random_cluster_free(c);
	c = NULL;
	return 0;
}

static void no_node_reports_an_outage_of_a_service_that_works(void **state)
{
	unsigned checked = 0;

	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS); seed++) {
		checked += try_cluster(seed);
		(void)end_cluster(state);
	}
	assert_true(checked > 0 || getenv("SEED"));
}

/* In these clusters, a voter has accepted a request that lost the first election, and has no connection to the winner.
 */
static void the_token_of_a_lost_election_causes_no_outage(void **state)
{
	static const uint64_t seeds[] = {21, 445, 885};

	for (size_t i = 0; i < sizeof(seeds) / sizeof(seeds[0]); i++) {
		assert_true(try_cluster(seeds[i]) > 0);
		(void)end_cluster(state);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(no_node_reports_an_outage_of_a_service_that_works, end_cluster),
		cmocka_unit_test_teardown(the_token_of_a_lost_election_causes_no_outage, end_cluster),
	};

	return sim_run_tests(tests, NULL);
}
