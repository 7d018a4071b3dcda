/* SPDX-License-Identifier: Apache-2.0 */
/* topology.c: the start of a full mesh, and clusters with non-voting members, as a star and with a backbone
 * (proto/mesh/topology.h). The first nodes are the voters. The limit on `healthy` is checked throughout.
 *
 * NODES=1000 runs only the failover and the traffic test, with that many members and the default mesh settings. */
#include "proto/cluster/inventory.h"
#include "proto/p2pos/member_list.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"
#include "tests/lib/town_leases.h"
#include "tests/lib/town_parts.h"

#define STEP_MS 50
#define TERM_MS 1000
#define VOTERS  3
/* A non-voting member of a star can fail just after it has sent a heartbeat to all voters. They probe it after a second
 * per voter and 500 ms, and suspect it 300 ms later. It has 1,100 ms to refute that, and the flood takes up to 100 ms. */
#define DETECT_MS (VOTERS * 1000 + 500 + 300 + 1100 + 100)
/* Until a voter has measured a round trip to the member, it allows 1 s instead of 300 ms for each of the two responses:
 * that to the probe, and the refutation (timeouts.h). */
#define DETECT_UNMEASURED_MS (DETECT_MS + 2 * (1000 - 300))

struct shape {
	unsigned nodes, voters, full_limit, degree;
	uint64_t no_rosters;
};

static struct shape star = {30, VOTERS, 0, 0, 0}, backbone = {40, VOTERS, 9, 8, 0};
static struct shape wide_star = {90, VOTERS, 0, 0, 0}, mixed_star = {16, VOTERS, 0, 0, 0x3332};

/* Waits for a condition, and sets `waited_ms`. */
#define AWAIT(t, within_ms, condition)                                                                                 \
	for (waited_ms = 0; !(condition); waited_ms += STEP_MS)                                                        \
	(waited_ms < (within_ms) ? town_run(t, STEP_MS) : town_fail(t, 0, "not within " #within_ms " ms: " #condition))
static int waited_ms;

static struct core_view view(struct town *t, unsigned node)
{
	struct core_view v;

	core_view(town_core(t, node), town_wall(t, node), town_now(t), &v);
	return v;
}

static bool all_count(struct town *t, size_t online)
{
	for (unsigned i = 0; i < t->o.nodes; i++)
		if (town_is_up(t, i) && view(t, i).online != online)
			return false;
	return true;
}

static bool all_know_names(struct town *t)
{
	for (unsigned i = 0; i < t->o.nodes; i++)
		for (unsigned k = 0; k < t->o.nodes; k++)
			if (!core_name(town_core(t, i), &t->nodes[k].id))
				return false;
	return true;
}

/* Lists all nodes, of which `count` from `first` on vote. */
static struct snapshot sign_roles(struct town *t, unsigned first, unsigned count)
{
	struct member_list l = {0};
	enum snapshot_reason reason;
	struct snapshot s;

	for (unsigned i = 0; i < t->o.nodes; i++) {
		assert_ok(member_list_add(&l, &t->nodes[i].id));
		(void)member_list_set_voting(&l, &t->nodes[i].id, i >= first && i < first + count);
	}
	assert_ok(snapshot_build(&s, "town", town_true_wall(t), &l, &t->proofs[0], &t->admins[0], &reason));
	member_list_deinit(&l);
	return s;
}

static void publish_roles(struct town *t, unsigned node, unsigned first, unsigned count)
{
	struct snapshot s = sign_roles(t, first, count);

	(void)town_publish(t, node, &s);
	snapshot_deinit(&s);
}

/* `leases` may be NULL. */
static struct town *start_cluster(const struct shape *shape, uint64_t seed, struct town_leases *leases)
{
	struct town *t = town_new(&(struct town_opts){.nodes = shape->nodes, .seed = seed, .quic = seed % 4 != 0,
		.full_limit = shape->full_limit, .degree = shape->degree, .bootstraps = shape->voters, .dont_start = true,
		.no_rosters = shape->no_rosters, .unchecked = shape->nodes > 128, .app = leases ? &leases->app : NULL});
	struct snapshot s = sign_roles(t, 0, shape->voters);

	if (leases)
		town_leases_init(leases, t);
	for (unsigned i = 0; i < shape->nodes; i++) {
		town_give(t, i, &s);
		town_start(t, i);
	}
	snapshot_deinit(&s);
	return t;
}

/* The connections through which the nodes have joined are closed by then. */
static struct town *form_cluster(const struct shape *shape, uint64_t seed, struct town_leases *leases)
{
	struct town *t = start_cluster(shape, seed, leases);

	town_run(t, 70000);
	town_tidy(t);
	town_run(t, 5000);
	assert_true(all_count(t, shape->nodes));
	assert_int_equal(town_count(t).downs, 0);
	return t;
}

/* ---- a full mesh ---- */

/* The nodes come up slowly, and some stall, as on a host that runs them all. */
static void a_slow_start_causes_no_suspicions_or_indirect_probes(void **state)
{
	const unsigned nodes = 24;
	struct town *t = town_new(&(struct town_opts){
		.nodes = nodes, .members = nodes, .seed = seeds_first(), .quic = true, .dont_start = true});

	(void)state;
	town_cut(t, 2, 3, true);
	for (unsigned i = 0; i < nodes; i++) {
		town_start(t, i);
		if (i > 5)
			town_freeze(t, i - 2);
		town_run(t, 600);
		if (i > 5)
			town_thaw(t, i - 2);
	}
	assert_int_equal(town_count(t).downs + town_count(t).suspects + town_count(t).asks, 0);
	AWAIT(t, 4000, all_count(t, nodes)); /* including the two that need indirect probes */
	town_free(t);
}

/* ---- a star ---- */

static void a_star_forms_at_once_with_connections_to_the_voters_only(void **state)
{
	struct town *t = start_cluster(*state, seeds_first(), NULL);
	struct town_count before;
	char name[16];

	for (unsigned i = 0; i < t->o.nodes; i++) {
		(void)snprintf(name, sizeof(name), "n%u", i);
		town_call(t, i, name);
	}
	AWAIT(t, 100, town_all(t, CORE_HEALTHY));
	AWAIT(t, 500, all_count(t, t->o.nodes) && all_know_names(t));
	town_run(t, 10000);
	before = town_count(t);
	town_run(t, 100000);
	for (unsigned i = 0; i < t->o.nodes; i++)
		assert_int_equal(view(t, i).conns_member, i < VOTERS ? t->o.nodes - 1 : VOTERS);
	/* One probe per second, and three from a voter. */
	assert_in_range(town_count(t).pings - before.pings, 0, 101 * (t->o.nodes + 2 * VOTERS));
	assert_int_equal(town_count(t).downs + town_count(t).suspects + town_count(t).asks + town_count(t).digests, 0);
	town_need(t, VOTERS, VOTERS + 1);
	AWAIT(t, 50, town_is_linked(t, VOTERS, VOTERS + 1));
	town_free(t);
}

static bool knows_address(struct town *t, unsigned node, unsigned other)
{
	struct core_member m;
	struct maddr_ip ip;

	assert_true(core_member_get(town_core(t, node), &t->nodes[other].id, town_wall(t, node), town_now(t), &m));
	return core_find_ip(town_core(t, node), &m, &ip) && ip.ip[1] == t->nodes[other].street;
}

static void a_new_address_and_name_reach_all_members(void **state)
{
	struct town *t = form_cluster(*state, seeds_first(), NULL);
	const unsigned moved = VOTERS, present = VOTERS + 1;

	town_call(t, moved, "moved");
	AWAIT(t, 500, core_name(town_core(t, present), &t->nodes[moved].id));
	for (unsigned i = present + 1; i < t->o.nodes; i++)
		town_crash(t, i);
	town_renumber(t, moved);
	AWAIT(t, 8000, knows_address(t, present, moved));
	town_run(t, 10000);
	for (unsigned i = present + 1; i < t->o.nodes; i++)
		town_start(t, i);
	town_run(t, 3200);
	for (unsigned i = present + 1; i < t->o.nodes; i++)
		assert_true(knows_address(t, i, moved));
	town_free(t);
}

static void a_member_that_reaches_one_voter_stays_online_and_healthy(void **state)
{
	struct town *t = form_cluster(*state, seeds_first(), NULL);
	uint64_t states = town_count(t).states;

	town_cut(t, VOTERS, 0, true);
	town_cut_one_way(t, 1, VOTERS, true);
	town_run(t, 150000);
	assert_int_equal(town_count(t).states, states);
	assert_int_equal(town_count(t).downs, 0);
	town_free(t);
}

static void members_without_a_common_voter_see_each_other_until_one_fails(void **state)
{
	struct town *t = form_cluster(*state, seeds_first(), NULL);

	for (unsigned i = 0; i < VOTERS; i++)
		town_cut(t, i == 0 ? VOTERS : VOTERS + 1, i, true);
	town_run(t, 150000);
	assert_int_equal(town_count(t).downs, 0);
	town_vanish(t, VOTERS);
	AWAIT(t, DETECT_MS, all_count(t, t->o.nodes - 1));
	town_free(t);
}

static void without_voters_the_others_find_each_other_and_can_be_promoted(void **state)
{
	struct town *t = form_cluster(*state, seeds_first(), NULL);

	for (unsigned i = 0; i < VOTERS; i++)
		town_crash(t, i);
	AWAIT(t, 1100, town_all(t, CORE_DEGRADED));
	town_run(t, 90000);
	assert_true(all_count(t, t->o.nodes - VOTERS));
	assert_int_equal(town_false_downs(t), 0);
	publish_roles(t, t->o.nodes - 1, VOTERS, VOTERS);
	AWAIT(t, 5000, town_all(t, CORE_HEALTHY));
	town_free(t);
}

static void promoting_unreachable_members_makes_no_node_healthy(void **state)
{
	struct town *t = form_cluster(*state, seeds_first(), NULL);

	town_split(t, 1u << VOTERS);
	town_run(t, 10000);
	publish_roles(t, VOTERS, VOTERS, VOTERS);
	AWAIT(t, 500, !view(t, VOTERS).is_non_voting);
	assert_int_equal(town_state(t, VOTERS), CORE_DEGRADED);
	town_free(t);
}

/* Returns the bytes per member in one minute. */
static uint64_t measure_idle_traffic(const struct shape *shape)
{
	struct town *t = form_cluster(shape, seeds_first(), NULL);
	struct town_count before = town_count(t), after;

	town_run(t, 60000);
	after = town_count(t);
	town_free(t);
	print_message("%u members: %.1f bytes per member and second, %.1f of them for anti-entropy\n", shape->nodes,
		(double)(after.bytes - before.bytes) / 60 / shape->nodes,
		(double)(after.sync_bytes - before.sync_bytes) / 60 / shape->nodes);
	assert_int_equal(after.downs, 0);
	if (!shape->no_rosters)
		assert_int_equal(after.synced_beats, 0); /* since the start */
	return (after.bytes - before.bytes) / shape->nodes;
}

static void idle_traffic_per_member_does_not_grow_with_the_star(void **state)
{
	const struct shape *shape = *state;
	uint64_t small = measure_idle_traffic(&(struct shape){15, VOTERS, 0, 0, 0});

	if (shape->nodes > 512) /* that is no star */
		skip();
	assert_in_range(measure_idle_traffic(shape), 1, small * 12 / 10);
}

static void older_voters_send_heartbeats_instead(void **state)
{
	struct shape older = *(const struct shape *)*state;

	older.no_rosters = (1u << VOTERS) - 1;
	assert_true(measure_idle_traffic(&older) > measure_idle_traffic(*state) * 3 / 2);
}

static void an_overloaded_member_soon_learns_of_one_that_starts_later(void **state)
{
	struct town *t = start_cluster(*state, seeds_first(), NULL);

	town_crash(t, VOTERS + 1);
	for (unsigned i = 0; i < 4; i++)
		core_stalled(town_core(t, VOTERS), 500, town_wall(t, VOTERS), town_now(t));
	town_run(t, 500);
	town_start(t, VOTERS + 1);
	AWAIT(t, 1000, all_count(t, t->o.nodes));
	town_free(t);
}

/* The others reject the heartbeat with which the voters report it. */
static void the_failure_of_a_member_whose_clock_is_ahead_is_detected(void **state)
{
	struct town *t = form_cluster(*state, seeds_first(), NULL);

	town_skew(t, VOTERS, 120000);
	town_run(t, 90000);
	assert_int_equal(town_count(t).downs, 0);
	town_vanish(t, VOTERS);
	AWAIT(t, DETECT_MS, all_count(t, t->o.nodes - 1));
	town_free(t);
}

/* The others keep the heartbeat of its return for 10 minutes, after which its stamp looks newer than a current one. */
static void an_old_heartbeat_is_replaced_when_the_rosters_end(void **state)
{
	struct town *t = form_cluster(&(struct shape){14, VOTERS, 0, 0, 0}, seeds_first(), NULL);

	(void)state;
	town_crash(t, VOTERS);
	town_run(t, 10000);
	town_start(t, VOTERS);
	town_run(t, 600000);
	t->o.no_rosters = (1u << VOTERS) - 1;
	for (unsigned i = 0; i < VOTERS; i++) {
		town_restart(t, i);
		town_run(t, 500);
		town_start(t, i);
		town_run(t, 3000);
	}
	town_run(t, 90000);
	assert_int_equal(town_false_downs(t), 0);
	town_free(t);
}

/* The observer is cut off, frozen or restarted at about the time at which the victim fails. */
static void a_member_that_missed_a_failure_learns_of_it_when_it_returns(void **state)
{
	const unsigned observer = VOTERS, victim = VOTERS + 1;

	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(24); seed++) {
		struct town *t = form_cluster(&(struct shape){7, VOTERS, 0, 0, 0}, seed, NULL);
		struct rng_seeded rng;
		uint64_t outage;

		rng_seed(&rng, ~seed);
		outage = rng_below(&rng.rng, 3);
		town_run(t, (int64_t)rng_below(&rng.rng, 30000));
		town_vanish(t, victim);
		town_run(t, (int64_t)rng_below(&rng.rng, 2000));
		if (outage == 0)
			town_split(t, 1u << observer);
		else
			(outage == 1 ? town_freeze : town_crash)(t, observer);
		town_run(t, 2000 + (int64_t)rng_below(&rng.rng, 15000));
		town_heal(t);
		if (outage > 0)
			(outage == 1 ? town_thaw : town_start)(t, observer);
		AWAIT(t, 30000,
			!town_sees(t, 0, victim) && town_sees(t, 0, observer) && town_is_linked(t, 0, observer));
		town_run(t, 3500); /* old connections are replaced, and a suspicion lasts longer after a stall */
		for (int ms = 0; ms < 10000; ms += STEP_MS) {
			if (town_sees(t, observer, victim) || !town_sees(t, observer, victim + 1))
				town_fail(t, observer, "its view is wrong");
			town_run(t, STEP_MS);
		}
		town_free(t);
	}
}

/* Meanwhile, it has declared all members dead. */
static void a_voter_that_was_cut_off_reports_no_member_as_failed(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(8); seed++) {
		struct town *t = form_cluster(&(struct shape){9, VOTERS, 0, 0, 0}, seed, NULL);
		uint64_t downs;

		town_split(t, 1);
		town_run(t, 10000);
		downs = town_count(t).downs;
		for (unsigned i = 1; i <= VOTERS; i++)
			town_cut(t, 0, i, false);
		town_run(t, 20000);
		assert_int_equal(town_count(t).downs, downs);
		town_free(t);
	}
}

static bool refresh_inventory(struct town *t, unsigned node, mono_t since)
{
	bool is_current = core_refresh_inventory(town_core(t, node), since, town_wall(t, node), town_now(t));

	town_drain(t, &t->nodes[node]);
	return is_current;
}

/* Starts the node if it is down. */
static void name_node(struct town *t, unsigned node, unsigned step)
{
	char name[32];

	(void)snprintf(name, sizeof(name), "n%u-%u", node, step);
	if (!town_is_up(t, node))
		town_start(t, node);
	town_call(t, node, name);
}

/* While the observer is down, other members fail, or start with a new name and address. */
static void a_current_inventory_has_everything_that_the_voters_knew(void **state)
{
	const unsigned observer = VOTERS, nodes = 9;

	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(8); seed++) {
		struct town *t = form_cluster(&(struct shape){nodes, VOTERS, 0, 0, 0}, seed, NULL);
		struct rng_seeded rng;

		rng_seed(&rng, ~seed);
		for (unsigned i = 0; i < nodes; i++)
			name_node(t, i, 0);
		for (unsigned step = 1; step < 12; step++) {
			const unsigned other = observer + 1 + (unsigned)rng_below(&rng.rng, nodes - observer - 1);
			mono_t since;

			if (rng_below(&rng.rng, 2))
				town_crash(t, observer);
			else
				town_split(t, 1u << observer);
			town_run(t, 6000);
			if (town_is_up(t, other)) {
				town_vanish(t, other);
			} else {
				name_node(t, other, step);
				town_renumber(t, other);
			}
			town_run(t, 8000);
			assert_false(town_is_up(t, observer) && refresh_inventory(t, observer, town_now(t)));
			town_heal(t);
			name_node(t, observer, step);
			since = town_now(t);
			AWAIT(t, 30000, refresh_inventory(t, observer, since));
			for (unsigned i = observer + 1; i < nodes; i++) {
				assert_int_equal(town_sees(t, observer, i), town_is_up(t, i));
				assert_string_equal(core_name(town_core(t, observer), &t->nodes[i].id),
					core_name(town_core(t, 0), &t->nodes[i].id));
				assert_true(knows_address(t, observer, i));
			}
		}
		town_free(t);
	}
}

/* A voter that has crashed takes the next heartbeats for replays. */
static void all_see_each_other_soon_after_all_have_crashed(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(32); seed++) {
		struct town *t = form_cluster(&(struct shape){9, VOTERS, 0, 0, 0}, seed, NULL);

		for (unsigned i = 0; i < t->o.nodes; i++)
			town_crash(t, i);
		for (unsigned i = 0; i < t->o.nodes; i++)
			town_start(t, i);
		AWAIT(t, 2000, all_count(t, t->o.nodes));
		town_vanish(t, VOTERS);
		AWAIT(t, DETECT_UNMEASURED_MS, all_count(t, t->o.nodes - 1));
		town_free(t);
	}
}

/* ---- both ---- */

static void all_learn_of_a_failure_and_of_the_return(void **state)
{
	struct town *t = form_cluster(*state, seeds_first(), NULL);

	for (unsigned victim = 1; victim < 9; victim++) {
		(victim % 2 ? town_vanish : town_crash)(t, victim);
		AWAIT(t, victim < VOTERS ? 4000 : DETECT_MS, all_count(t, t->o.nodes - 1));
		assert_true(town_all(t, CORE_HEALTHY));
		town_run(t, 5000);
		town_start(t, victim);
		AWAIT(t, 3000, all_count(t, t->o.nodes));
		town_run(t, 15137);
	}
	assert_int_equal(town_false_downs(t), 0);
	town_free(t);
}

static void most_members_are_degraded_without_a_quorum_of_voters(void **state)
{
	for (uint64_t seed = seeds_first(); seed < seeds_end(2); seed++) {
		struct town *t = form_cluster(*state, seed, NULL);

		town_split(t, 3);
		town_run(t, 4500);
		for (unsigned i = 0; i < t->o.nodes; i++)
			assert_int_equal(town_state(t, i), i < 2 ? CORE_HEALTHY : CORE_DEGRADED);
		town_run(t, 20000);
		town_heal(t);
		AWAIT(t, 20000, town_all(t, CORE_HEALTHY));
		town_free(t);
	}
}

/* One survivor holds the lease, and one has no reason of its own to be connected to the voters. */
static void nearly_all_members_vanish_without_disturbing_voters_or_holder(void **state)
{
	for (uint64_t seed = seeds_first(); seed < seeds_end(4); seed++) {
		struct town_leases leases;
		struct town *t = form_cluster(*state, seed, &leases);
		unsigned holder = seed % 2 ? VOTERS : 0;

		town_leases_take(&leases, holder, TERM_MS);
		AWAIT(t, 3000, leases.grants == 1);
		for (unsigned i = VOTERS + 2; i < t->o.nodes; i++)
			town_vanish(t, i);
		for (int ms = 0; ms < 70000; ms += STEP_MS) {
			town_run(t, STEP_MS);
			for (unsigned i = 0; i < VOTERS; i++)
				assert_true(view(t, i).voters_online == VOTERS && !view(t, i).self_doubt);
			assert_int_equal(town_state(t, holder), CORE_HEALTHY);
			assert_int_equal(town_leases_find_holder(&leases), holder);
		}
		assert_int_equal(leases.losses, 0);
		assert_true(town_all(t, CORE_HEALTHY));
		assert_true(all_count(t, VOTERS + 2));
		town_leases_deinit(&leases);
		town_free(t);
	}
}

/* The voters pause their floods, so the survivors learn of most failures only when the last roster expires. */
static void a_mass_failure_in_a_large_star_is_not_flooded(void **state)
{
	const struct shape shape = {160, VOTERS, 0, 0, 0};
	const unsigned survivors = VOTERS + 2;
	struct town *t = form_cluster(&shape, seeds_first(), NULL);

	(void)state;
	for (unsigned i = survivors; i < shape.nodes; i++)
		town_vanish(t, i);
	town_run(t, 15000);
	assert_int_equal(view(t, 0).online, survivors);
	assert_true(view(t, VOTERS).online > survivors);
	AWAIT(t, 45000 + STEP_MS, all_count(t, survivors));
	assert_true(town_all(t, CORE_HEALTHY));
	town_free(t);
}

static void a_short_lease_holds_and_fails_over(void **state)
{
	struct town_leases leases;
	struct town *t = form_cluster(*state, seeds_first(), &leases);
	unsigned last = t->o.nodes - 1;

	for (unsigned i = 0; i < 3; i++) {
		town_leases_take(&leases, last - i, TERM_MS);
		AWAIT(t, 3000, leases.grants == 1);
	}
	town_run(t, 30000);
	print_message("%u members: a voter has %zu connections\n", t->o.nodes, view(t, 0).conns_member);
	town_vanish(t, 1);
	for (unsigned grants = 1; grants < 3; grants++) {
		town_run(t, 5000);
		assert_int_equal(leases.grants, grants);
		town_vanish(t, (unsigned)town_leases_find_holder(&leases));
		AWAIT(t, TERM_MS + 200, leases.grants > grants);
		print_message("failover after %d ms\n", waited_ms);
	}
	AWAIT(t, DETECT_MS, all_count(t, t->o.nodes - 3));
	assert_int_equal(leases.losses + town_false_downs(t), 0);
	town_vanish(t, 2);
	AWAIT(t, 4500, town_all(t, CORE_DEGRADED));
	print_message("all are degraded %d ms after the loss of quorum\n", waited_ms);
	town_leases_deinit(&leases);
	town_free(t);
}

static void changes_of_roles_make_no_member_offline(void **state)
{
	struct town *t = form_cluster(*state, seeds_first(), NULL);
	const unsigned voters[] = {5, 1, 12, 4};
	uint64_t states = town_count(t).states;

	for (unsigned i = 0; i < 4; i++) {
		publish_roles(t, 7 * i, i, voters[i]);
		town_run(t, 35000);
		town_tidy(t);
		town_run(t, 35000);
		assert_int_equal(view(t, t->o.nodes - 1).voters_online, voters[i]);
	}
	assert_int_equal(town_count(t).downs, 0);
	assert_int_equal(town_count(t).states, states);
	town_free(t);
}

static void a_full_mesh_becomes_a_star_and_back_without_a_loss(void **state)
{
	struct town *t = form_cluster(&(struct shape){12, 12, 0, 0, 0}, seeds_first(), NULL);

	(void)state;
	publish_roles(t, 0, 0, VOTERS);
	town_run(t, 1000);
	town_tidy(t);
	town_run(t, 70000);
	assert_int_equal(view(t, VOTERS).conns_member, VOTERS);
	assert_int_equal(town_count(t).downs, 0);
	publish_roles(t, 0, 0, 12);
	town_run(t, 10000);
	assert_int_equal(view(t, VOTERS).conns_member, 11);
	assert_int_equal(town_count(t).downs, 0);
	town_free(t);
}

static void packet_loss_makes_no_member_offline(void **state)
{
	struct town *t = form_cluster(*state, seeds_first(), NULL);

	net_loss(town_net(t), 20);
	town_run(t, 120000);
	assert_int_equal(town_count(t).downs, 0);
	town_free(t);
}

static void inject_fault(struct town *t, struct rng *rng)
{
	unsigned node = (unsigned)rng_below(rng, rng_below(rng, 2) ? 5 : t->o.nodes);
	unsigned other = (node + 1 + (unsigned)rng_below(rng, t->o.nodes - 1)) % t->o.nodes;

	if (!town_is_up(t, node)) {
		town_start(t, node);
		return;
	}
	switch (rng_below(rng, 8)) {
	case 0: town_vanish(t, node); break;
	case 1: (t->o.quic ? town_crash : town_kill)(t, node); break;
	case 2: town_split(t, rng_below(rng, UINT64_C(1) << t->o.nodes)); break;
	case 3: town_cut_one_way(t, node, other, true); break;
	case 4: town_need(t, node, other); break;
	case 5: publish_roles(t, node, (unsigned)rng_below(rng, 3), 1 + (unsigned)rng_below(rng, 7)); break;
	default: town_heal(t); break;
	}
}

static void run_random_faults(uint64_t seed)
{
	const struct shape shape = seed % 3 ? (struct shape){12, VOTERS, 0, 0, 0} : (struct shape){25, VOTERS, 6, 5, 0};
	struct town *t = form_cluster(&shape, seed, NULL);
	struct rng_seeded rng;

	rng_seed(&rng, ~seed);
	for (unsigned i = 0; i < 25; i++) {
		inject_fault(t, &rng.rng);
		town_run(t, 1 + (int64_t)rng_below(&rng.rng, 8000));
		town_tidy(t);
	}
	town_heal(t);
	for (unsigned i = 0; i < shape.nodes; i++)
		if (!town_is_up(t, i))
			town_start(t, i);
	AWAIT(t, 70000, town_all(t, CORE_HEALTHY) && all_count(t, shape.nodes));
	town_free(t);
}

static void the_cluster_recovers_from_random_faults_and_changes_of_roles(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(12); seed++)
		run_random_faults(seed);
	if (!getenv("SEED"))
		run_random_faults(94310577); /* a member that is cut off from the voters promotes itself */
}

static bool all_views_are_true(struct town *t)
{
	for (unsigned i = 0; i < t->o.nodes; i++)
		for (unsigned k = 0; k < t->o.nodes; k++)
			if (town_is_up(t, i) && town_sees(t, i, k) != town_is_up(t, k))
				return false;
	return true;
}

/* The members from the tenth on never vote, and some of them stay down. With even seeds, some nodes are older. */
static void every_view_of_a_star_converges_and_then_stays_true(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(8); seed++) {
		struct shape shape = {16, VOTERS, 0, 0, 0};
		struct rng_seeded rng;
		struct town_count before;
		struct town *t;

		rng_seed(&rng, ~seed);
		shape.no_rosters = seed % 2 ? 0 : rng_below(&rng.rng, 1u << shape.nodes);
		t = form_cluster(&shape, seed, NULL);
		for (unsigned i = 0; i < 25; i++) {
			unsigned node = 9 + (unsigned)rng_below(&rng.rng, shape.nodes - 9);

			inject_fault(t, &rng.rng);
			if (i % 3 == 0)
				(town_is_up(t, node) ? town_restart : town_start)(t, node);
			town_run(t, 500 + (int64_t)rng_below(&rng.rng, 8000));
			town_tidy(t);
		}
		town_heal(t);
		for (unsigned i = 0; i < 9; i++)
			if (!town_is_up(t, i))
				town_start(t, i);
		town_run(t, 70000);
		before = town_count(t);
		town_run(t, 70000);
		if (!town_all(t, CORE_HEALTHY) || !all_views_are_true(t))
			town_fail(t, 0, "the views have not converged");
		if (town_count(t).ups != before.ups || town_count(t).downs != before.downs)
			town_fail(t, 0, "a view has changed without a fault");
		if (!shape.no_rosters && town_count(t).synced_beats != before.synced_beats)
			town_fail(t, 0, "heartbeats are still forwarded");
		town_free(t);
	}
}

#define IN(shape, test) {#test " (" #shape ")", test, NULL, NULL, &(shape)}
#define IN_BOTH(test)   IN(star, test), IN(backbone, test)

int main(void)
{
	const char *nodes = getenv("NODES");
	struct shape large = {nodes ? (unsigned)strtoul(nodes, NULL, 10) : 0, VOTERS, 0, 0, 0};
	const struct CMUnitTest large_tests[] = {
		IN(large, a_short_lease_holds_and_fails_over),
		IN(large, idle_traffic_per_member_does_not_grow_with_the_star),
	};
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_slow_start_causes_no_suspicions_or_indirect_probes),
		IN(star, a_star_forms_at_once_with_connections_to_the_voters_only),
		IN(star, a_new_address_and_name_reach_all_members),
		IN(star, a_member_that_reaches_one_voter_stays_online_and_healthy),
		IN(star, members_without_a_common_voter_see_each_other_until_one_fails),
		IN(star, without_voters_the_others_find_each_other_and_can_be_promoted),
		IN(star, promoting_unreachable_members_makes_no_node_healthy),
		IN(wide_star, idle_traffic_per_member_does_not_grow_with_the_star),
		IN(star, older_voters_send_heartbeats_instead),
		IN(star, an_overloaded_member_soon_learns_of_one_that_starts_later),
		IN(star, the_failure_of_a_member_whose_clock_is_ahead_is_detected),
		cmocka_unit_test(an_old_heartbeat_is_replaced_when_the_rosters_end),
		cmocka_unit_test(a_member_that_missed_a_failure_learns_of_it_when_it_returns),
		cmocka_unit_test(a_voter_that_was_cut_off_reports_no_member_as_failed),
		cmocka_unit_test(a_current_inventory_has_everything_that_the_voters_knew),
		cmocka_unit_test(all_see_each_other_soon_after_all_have_crashed),
		IN(mixed_star, a_member_that_reaches_one_voter_stays_online_and_healthy),
		IN(mixed_star, without_voters_the_others_find_each_other_and_can_be_promoted),
		IN(mixed_star, all_learn_of_a_failure_and_of_the_return),
		IN_BOTH(all_learn_of_a_failure_and_of_the_return),
		IN_BOTH(most_members_are_degraded_without_a_quorum_of_voters),
		IN_BOTH(nearly_all_members_vanish_without_disturbing_voters_or_holder),
		IN_BOTH(a_short_lease_holds_and_fails_over),
		IN_BOTH(changes_of_roles_make_no_member_offline),
		IN_BOTH(packet_loss_makes_no_member_offline),
		cmocka_unit_test(a_mass_failure_in_a_large_star_is_not_flooded),
		cmocka_unit_test(a_full_mesh_becomes_a_star_and_back_without_a_loss),
		cmocka_unit_test(the_cluster_recovers_from_random_faults_and_changes_of_roles),
		cmocka_unit_test(every_view_of_a_star_converges_and_then_stays_true),
	};

	return nodes ? cmocka_run_group_tests(large_tests, NULL, NULL) : cmocka_run_group_tests(tests, NULL, NULL);
}
