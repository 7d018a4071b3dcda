/* SPDX-License-Identifier: Apache-2.0 */
/* renumber.c: several running hosts change their addresses at once and find each other again. So do members whose only
 * common neighbour runs the Go implementation (docs/internals/p2pos.md). */
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"
#include "tests/lib/town.h"

#define RECOVER_MS 30000

static bool is_full_mesh(struct town *t, void *of)
{
	unsigned n = *(unsigned *)of;

	for (unsigned i = 0; i < n; i++)
		for (unsigned k = 0; k < n; k++)
			if (i != k && town_is_up(t, i) && town_is_up(t, k) && !town_is_linked(t, i, k))
				return false;
	return true;
}

static int64_t await_full_mesh(struct town *t, unsigned nodes)
{
	mono_t from = town_now(t);

	town_run(t, 10); /* until the failure is detected */
	assert_true(town_run_until(t, is_full_mesh, &nodes, 20 * RECOVER_MS));
	return mono_since_ms(town_now(t), from);
}

/* `moved` of `nodes` get new addresses within one second. They reconnect to the other nodes after the timeout, and
 * learn each other's addresses from those. */
static void check_renumbering(unsigned nodes, unsigned moved, bool quic)
{
	int64_t worst = 0;

	for (uint64_t seed = seeds_first(); seed < seeds_end(20); seed++) {
		struct town *t = town_new(&(struct town_opts){
			.nodes = nodes, .members = nodes, .seed = seed, .quic = quic, .bootstraps = 1});
		int64_t ms;

		town_run(t, 60000);
		assert_true(is_full_mesh(t, &nodes));
		for (unsigned i = nodes - moved; i < nodes; i++) {
			town_run(t, (int64_t)rng_below(net_rng(town_net(t)), 300));
			town_renumber(t, i);
		}
		town_run(t, 6000); /* all have noticed */
		ms = 6000 + await_full_mesh(t, nodes);
		worst = ms > worst ? ms : worst;
		/* After any further failure, the remaining nodes must still have quorum. */
		town_vanish(t, 0);
		town_run(t, 6000);
		assert_int_equal(town_all(t, CORE_HEALTHY), true);
		town_free(t);
	}
	print_message("%u of %u renumbered: full mesh after %lld ms at worst\n", moved, nodes, (long long)worst);
	assert_in_range(worst, 0, RECOVER_MS);
}

static void two_of_three_machines_are_renumbered(void **state)
{
	(void)state;
	check_renumbering(3, 2, false);
	check_renumbering(3, 2, true);
}

static void three_of_five_machines_are_renumbered(void **state)
{
	(void)state;
	check_renumbering(5, 3, false);
	check_renumbering(5, 3, true);
}

/* All nodes bootstrap from one that does not exchange peer records, and connected to it before they were members. */
static void members_find_each_other_through_a_hub_without_peer_records(void **state)
{
	int64_t worst = 0;

	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(20); seed++) {
		struct town *t = town_new(&(struct town_opts){
			.nodes = 5, .members = 1, .seed = seed, .bootstraps = 1, .plain = 1});
		struct snapshot s;
		int64_t ms;

		town_run(t, 5000);
		s = town_list_of(t, 5, 0, 0);
		(void)town_publish(t, 0, &s);
		ms = await_full_mesh(t, 5);
		worst = ms > worst ? ms : worst;
		snapshot_deinit(&s);
		town_free(t);
	}
	print_message("four around one hub: full mesh after %lld ms at worst\n", (long long)worst);
	assert_in_range(worst, 0, RECOVER_MS);
}

#define DUAL_HOMED 5 /* nodes with a second address each */

struct network_loss {
	unsigned who;
	struct core_member before[DUAL_HOMED]; /* as each node saw that host */
};

static struct core_member find_member(struct town *t, unsigned node, unsigned other)
{
	struct peer_id id = town_id(t, other);
	struct core_member m;

	assert_true(core_member_get(town_core(t, node), &id, town_wall(t, node), town_now(t), &m));
	return m;
}

/* A connection that began in the second network needs no replacement. */
static bool has_replaced_cut_conns(struct town *t, void *of)
{
	const struct network_loss *loss = of;

	for (unsigned i = 0; i < DUAL_HOMED; i++) {
		uint64_t conn = find_member(t, i, loss->who).conn;

		if (i == loss->who || town_is_spare(&loss->before[i].addr))
			continue;
		if (!conn || conn == loss->before[i].conn)
			return false;
	}
	return true;
}

/* A host in two networks loses the first one. Returns the time until the second has taken over. */
static int64_t lose_network(uint64_t seed, bool quic)
{
	struct town *t = town_new(&(struct town_opts){
		.nodes = DUAL_HOMED, .members = DUAL_HOMED, .seed = seed, .quic = quic, .spare = true});
	struct network_loss loss = {.who = (unsigned)(seed % DUAL_HOMED)};
	struct town_count before;
	mono_t from;
	int64_t ms;

	town_run(t, 30000 + (int64_t)rng_below(net_rng(town_net(t)), 5000));
	before = town_count(t);
	from = town_now(t);
	for (unsigned i = 0; i < DUAL_HOMED; i++)
		loss.before[i] = find_member(t, i, loss.who);
	town_renumber(t, loss.who);
	assert_true(town_run_until(t, has_replaced_cut_conns, &loss, 20000));
	ms = mono_since_ms(town_now(t), from);
	town_run(t, 10000);
	assert_int_equal(town_count(t).downs, before.downs);
	assert_false(town_alerted(t, !loss.who, "identity_conflict"));
	town_free(t);
	return ms;
}

static void check_network_loss(bool quic, int64_t mean_max, int64_t worst_max)
{
	int64_t sum = 0, worst = 0, runs = 0, mean;

	for (uint64_t seed = seeds_first(); seed < seeds_end(50); seed++, runs++) {
		const int64_t ms = lose_network(seed, quic);

		sum += ms;
		worst = ms > worst ? ms : worst;
	}
	/* One of the connections is in the second network from the start. */
	assert_in_range(lose_network(94340616, quic), 1, worst_max);
	mean = runs ? sum / runs : 0;
	print_message("%s: the second network takes over after %lld ms on average, %lld ms at worst\n",
		quic ? "QUIC" : "TCP", (long long)mean, (long long)worst);
	assert_in_range(mean, 1, mean_max);
	assert_in_range(worst, 1, worst_max);
}

static void a_second_network_takes_over_at_once(void **state)
{
	(void)state;
	check_network_loss(true, 1500, 2000);
	check_network_loss(false, 2000, 2500);
}

static bool all_over_quic(struct town *t, void *of)
{
	unsigned n = *(unsigned *)of;
	struct core_member m;

	for (unsigned i = 0; i < n; i++)
		for (size_t k = 0; core_member_at(town_core(t, i), k, town_wall(t, i), town_now(t), &m); k++)
			if (!m.self && (!m.conn || maddr_kind(&m.addr) != MADDR_QUIC))
				return false;
	return true;
}

/* A configuration written for the Go implementation lists only TCP addresses. */
static void a_tcp_connection_is_upgraded_to_quic(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(20); seed++) {
		unsigned n = 5;
		struct town *t = town_new(&(struct town_opts){
			.nodes = n, .members = n, .seed = seed, .bootstraps = n, .both = true});
		struct town_count before;

		town_run(t, 5000);
		assert_true(is_full_mesh(t, &n));
		assert_false(all_over_quic(t, &n));
		before = town_count(t);
		assert_true(town_run_until(t, all_over_quic, &n, 30000));
		town_run(t, 600000);
		assert_true(all_over_quic(t, &n));
		/* No member went offline, and each pair needed one dial. */
		assert_int_equal(town_count(t).downs, before.downs);
		assert_int_equal(town_count(t).states, before.states);
		assert_in_range(town_count(t).dials - before.dials, 1, n * (n - 1) / 2);
		town_free(t);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(two_of_three_machines_are_renumbered),
		cmocka_unit_test(three_of_five_machines_are_renumbered),
		cmocka_unit_test(members_find_each_other_through_a_hub_without_peer_records),
		cmocka_unit_test(a_second_network_takes_over_at_once),
		cmocka_unit_test(a_tcp_connection_is_upgraded_to_quic),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
