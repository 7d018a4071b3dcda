/* SPDX-License-Identifier: Apache-2.0 */
/* mixed.c: all faults combined (docs/internals/reliability.md 3.4).
 *
 * Hosts are partitioned in one or both directions, lose packets, suspend, lose power, change addresses and have their
 * clocks set. Processes are killed and restarted. Disks fail or tear a write, are lost, or are restored from an older
 * copy. Members are removed and added again, by two admins at the same instant. An admin key is stolen and revoked, and
 * a member lies (town_liar.c). After every event, the simulator checks that no node is wrongly `healthy`
 * (town_reach.c). This file checks the converse: after QUIET_MS without a fault, every node that reaches a quorum is
 * `healthy`, and after all repairs every node holds the same snapshot.
 *
 * SEEDS=1000 runs that many seeds, and SEEDS=5000-5999 a range. SEED=n replays one seed and prints its faults.
 * NODES=1000 enlarges the cluster: partitions and loss affect all nodes, other faults the first 60. From SPARSE_FROM
 * nodes on, the cluster runs without a full mesh. */
#include "proto/base/rfc3339.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"
#include "tests/lib/town.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define SEEDS_IN_CI     24
#define QUIET_MS        60000 /* the period without faults after each round */
#define RESOLVE_MS      60000 /* DNS names are resolved again after this time */
#define SETTLE_MS       20000 /* after this part of QUIET_MS, no live member may be declared dead */
#define SPREAD_MS       50000 /* the same without a full mesh, where every member's next heartbeat must spread first */
/* A node that rejected a snapshot is offered it again when it reconnects, after its minute as a guest has ended. */
#define REJOIN_MS       2000
#define TARGETS_MAX     60   /* only the first nodes get faults of their own */
#define SPARSE_FROM     24   /* from this size on, a third of the nodes are neighbours, but at most 24 */
#define ROUNDS          6
#define RUNS_PER_REPORT 1000 /* a long run prints its progress at this interval */
#define FAULTS_MAX      12   /* per round */

struct run {
	struct town *t;
	struct rng *rng;
	unsigned nodes, targets;
	uint64_t members; /* bitmap of the members in the snapshot that was signed last */
	unsigned admin;   /* the admin that signs; the previous one is revoked, and an attacker has its key */
	bool frozen[NET_HOSTS_MAX];
	bool quic, is_verbose;
	bool has_stolen_key; /* half of the membership changes revoke or use a stolen key */
	unsigned changes;
	uint64_t liars;
	uint64_t damaged;    /* the nodes whose disks lost data since the last check_recovery() */
	uint64_t renumbered; /* the nodes whose addresses changed since then */
};

static struct {
	uint64_t runs, events, lies;
	double node_s, s;
} totals;

static unsigned random_below(struct run *r, unsigned n)
{
	return (unsigned)rng_below(r->rng, n);
}

static void log_fault(const struct run *r, const char *what, unsigned a, unsigned b)
{
	if (r->is_verbose)
		print_message("%10.3f %s %u %u\n", (double)town_now(r->t).ns / 1e9, what, a, b);
}

/* Nodes beyond the 64th are always members, and in no other set. */
static bool is_in_set(uint64_t set, unsigned node)
{
	return node < 64 && (set >> node & 1);
}

static bool is_running(const struct run *r, unsigned node)
{
	return town_is_up(r->t, node) && !r->frozen[node];
}

/* ---- faults ---- */

static void kill_process(struct run *r, unsigned node)
{
	log_fault(r, "kill", node, 0);
	if (r->quic)
		town_crash(r->t, node);
	else
		town_kill(r->t, node);
}

static void power_off(struct run *r, unsigned node)
{
	log_fault(r, "power off", node, 0);
	town_vanish(r->t, node);
}

static void restart(struct run *r, unsigned node)
{
	log_fault(r, "announce a restart of", node, 0);
	town_restart(r->t, node);
	town_run(r->t, (int64_t)random_below(r, 5000));
	town_start(r->t, node);
}

static void suspend(struct run *r, unsigned node)
{
	log_fault(r, "suspend", node, 0);
	town_freeze(r->t, node);
	r->frozen[node] = true;
}

static void set_clock(struct run *r, unsigned node)
{
	static const int64_t steps[] = {-86400000, -600000, -3000, 0, 3000, 600000, 86400000};
	unsigned i = random_below(r, sizeof(steps) / sizeof(steps[0]));

	log_fault(r, "set the clock of", node, i);
	town_skew(r->t, node, steps[i]);
}

/* The first call revokes the admin key and confirms the current snapshot of node `at`. Later calls sign a snapshot with
 * the revoked key. */
static void use_stolen_key(struct run *r, unsigned at)
{
	const struct snapshot *held = core_snapshot(town_core(r->t, at));
	struct snapshot s = {0};

	if (r->admin) {
		log_fault(r, "a stolen key signs a snapshot at", at, 0);
		s = town_list(r->t, r->members & ~(UINT64_C(1) << at), 0, 0);
	} else if (held && snapshot_parse(buf_bytes(&held->raw), &s, NULL) == 0) {
		log_fault(r, "revoke an admin at", at, 0);
		town_revoke(r->t, &s, r->admin++, &held->reset);
	}
	if (s.member_count)
		(void)town_publish(r->t, at, &s);
	snapshot_deinit(&s);
}

/* Two admins change the membership at the same instant on different nodes, unaware of each other. */
static void change_concurrently(struct run *r, unsigned at)
{
	unsigned other = random_below(r, r->targets);
	const struct snapshot *base = core_snapshot(town_core(r->t, at));
	bool is_chained = random_below(r, 2);

	if (r->admin || other == at || !is_running(r, other) || __builtin_popcountll(r->members) < 4)
		return;
	log_fault(r, "two admins sign at", at, other);
	for (unsigned admin = 0; admin < 2; admin++) {
		uint64_t next = r->members & ~(UINT64_C(1) << random_below(r, r->targets));
		struct snapshot s = town_list(r->t, next, admin, 0);

		if (is_chained)
			town_link(r->t, &s, base, admin);
		(void)town_publish(r->t, admin ? other : at, &s);
		snapshot_deinit(&s);
	}
}

static void fail_disk(struct run *r, unsigned node)
{
	unsigned how = random_below(r, 3);

	log_fault(r, "the next write fails at", node, how);
	town_fail_store(r->t, node, 0, how);
}

static void renumber(struct run *r, unsigned node)
{
	log_fault(r, "renumber", node, 0);
	r->renumbered |= UINT64_C(1) << node;
	town_renumber(r->t, node);
}

/* Damages the disk of a stopped node. The disks of a majority of the members stay intact. */
static void damage_disk(struct run *r, unsigned node)
{
	uint64_t damaged = r->damaged | UINT64_C(1) << node;
	unsigned how = random_below(r, 12);

	if (how > 4 ||
		2 * (unsigned)__builtin_popcountll(damaged & r->members) >= (unsigned)__builtin_popcountll(r->members))
		return;
	log_fault(r, "damage the disk (0 wiped, 1 snapshot lost, 2 torn, 3 old database, 4 old disk) of",
		node, how);
	r->damaged = damaged;
	if (how == 0)
		town_wipe(r->t, node);
	else if (how == 1)
		town_lose_list(r->t, node);
	else if (how == 2)
		town_tear_list(r->t, node);
	else
		town_roll_back(r->t, node, how == 4);
}

static void change_membership(struct run *r, unsigned at)
{
	uint64_t next = r->members ^ UINT64_C(1) << random_below(r, r->targets);
	struct snapshot s;

	if (r->has_stolen_key && ++r->changes % 2) {
		use_stolen_key(r, at);
		return;
	}
	if (__builtin_popcountll(next) < 3)
		return;
	log_fault(r, "sign a snapshot at", at, (unsigned)next);
	r->members = next;
	s = town_list(r->t, next, r->admin, 0);
	(void)town_publish(r->t, at, &s);
	snapshot_deinit(&s);
}

static void inject_node_fault(struct run *r, unsigned node)
{
	static void (*const faults[])(struct run *, unsigned) = {
		kill_process, power_off, restart, suspend, set_clock, change_membership, change_concurrently, fail_disk,
		renumber};

	if (is_running(r, node)) {
		faults[random_below(r, sizeof(faults) / sizeof(faults[0]))](r, node);
	} else if (r->frozen[node]) {
		log_fault(r, "resume", node, 0);
		r->frozen[node] = false;
		town_thaw(r->t, node);
	} else {
		damage_disk(r, node);
		log_fault(r, "start", node, 0);
		town_start(r->t, node);
	}
}

static void inject_network_fault(struct run *r)
{
	static const unsigned losses[] = {0, 0, 5, 30};
	unsigned a = random_below(r, r->targets), b = random_below(r, r->targets), how = random_below(r, 6);
	uint64_t side = rng_below(r->rng, UINT64_C(1) << r->targets);

	if (how == 0) {
		log_fault(r, "split off", (unsigned)side, 0);
		town_split(r->t, side);
		for (unsigned i = 0; i < r->nodes && a < b; i++) /* one node still reaches both sides */
			if (i != a)
				town_cut(r->t, a, i, false);
	} else if (how == 1) {
		log_fault(r, "heal", 0, 0);
		town_heal(r->t);
	} else if (how == 2) {
		log_fault(r, "lose packets", losses[a % 4], 0);
		net_loss(town_net(r->t), losses[a % 4]);
	} else if (a != b) {
		log_fault(r, how == 3 ? "cut" : "cut one way", a, b);
		town_cut_one_way(r->t, a, b, true);
		if (how == 3)
			town_cut_one_way(r->t, b, a, true);
	}
}

/* The next fault often occurs before the previous one has been detected. */
static void wait_random_time(struct run *r)
{
	static const unsigned max_ms[] = {100, 1500, 6000, 20000};

	town_run(r->t, (int64_t)random_below(r, max_ms[random_below(r, 4)]));
}

/* ---- checks after a quiet period ---- */

static void check_healthy_with_quorum(struct run *r)
{
	for (unsigned i = 0; i < r->nodes; i++)
		if (is_running(r, i) && !is_in_set(r->liars, i) && town_has_majority(r->t, i) &&
			town_state(r->t, i) != CORE_HEALTHY)
			town_fail(r->t, i, "not healthy, although it has reached a quorum throughout the quiet period");
}

static void print_snapshot(struct run *r, unsigned node, const struct snapshot *s)
{
	char at[RFC3339_SIZE];

	print_message("node %u%s holds %02x%02x of %s:", node, is_in_set(r->liars, node) ? " (lying)" : "",
		s->hash[0], s->hash[1], rfc3339_text(s->issued_at, at));
	for (unsigned i = 0; i < r->nodes; i++)
		if (town_lists(r->t, node, i))
			print_message(" %u", i);
	print_message("\n");
}

/* Checks the nodes that are members according to their own snapshots. A removed node receives the snapshot that
 * removes it, but no later one. */
static void check_snapshots_agree(struct run *r)
{
	const struct snapshot *first = NULL;

	for (unsigned i = 0; i < r->nodes; i++) {
		const struct snapshot *s = is_in_set(r->liars, i) || !town_lists(r->t, i, i)
			? NULL : core_snapshot(town_core(r->t, i));

		if (s && first && memcmp(s->hash, first->hash, sizeof(s->hash)) != 0) {
			for (unsigned k = 0; k < r->nodes; k++)
				if (core_snapshot(town_core(r->t, k)))
					print_snapshot(r, k, core_snapshot(town_core(r->t, k)));
			town_fail(r->t, i, "holds a different snapshot, although all nodes have been reachable");
		}
		if (s)
			first = s;
	}
}

static void repair_all(struct run *r)
{
	log_fault(r, "repair all faults", 0, 0);
	town_heal(r->t);
	net_loss(town_net(r->t), 0);
	for (unsigned i = 0; i < r->nodes; i++) {
		town_skew(r->t, i, 0);
		town_fail_store(r->t, i, UINT_MAX, 0);
		if (!is_running(r, i))
			inject_node_fault(r, i);
	}
}

/* Prefers an honest member that has a snapshot. A node that lost its snapshot also lost the revocations in it, and
 * would have to fetch them before signing. */
static unsigned choose_signing_node(const struct run *r)
{
	uint64_t honest = r->members & ~r->liars;
	unsigned i = (unsigned)__builtin_ctzll(honest);

	while (i < r->nodes && (!is_in_set(honest, i) || !core_snapshot(town_core(r->t, i))))
		i++;
	return i < r->nodes ? i : (unsigned)__builtin_ctzll(honest);
}

/* A disk may have lost the only copy of a revocation but kept its floor. Such a node rejects every later snapshot until
 * it is wiped. */
static void wipe_stranded_nodes(struct run *r, const struct snapshot *s)
{
	for (unsigned i = 0; i < r->targets; i++) {
		struct core_view v;

		core_view(town_core(r->t, i), town_wall(r->t, i), town_now(r->t), &v);
		if (v.snapshot || v.floor.reset <= s->reset.number)
			continue;
		kill_process(r, i);
		town_wipe(r->t, i);
		town_start(r->t, i);
		town_run(r->t, SETTLE_MS);
	}
}

static void check_recovery(struct run *r)
{
	struct snapshot s = town_list(r->t, r->members, r->admin, 0);
	unsigned at = choose_signing_node(r);
	const struct snapshot *held = core_snapshot(town_core(r->t, at));

	if (held && held->reset.number)
		(void)snapshot_put_reset(&s, &held->reset); /* as a real signer does; it always fits */
	wipe_stranded_nodes(r, &s);
	(void)town_publish(r->t, at, &s);
	town_run(r->t, 10000);
	/* A node whose address changed while it was not a member is unreachable until the others query DNS. */
	for (unsigned i = 0; i < r->nodes; i++)
		if (is_in_set(r->members & r->renumbered, i) && town_state(r->t, i) != CORE_HEALTHY) {
			town_run(r->t, RESOLVE_MS);
			break;
		}
	for (unsigned i = 0; i < r->nodes; i++) {
		bool is_member = i >= 64 || is_in_set(r->members, i);

		if (is_in_set(r->liars, i))
			continue;
		if (is_member && !town_holds(r->t, i, &s))
			town_fail(r->t, i, "does not hold the newest snapshot");
		if (town_state(r->t, i) != (is_member ? CORE_HEALTHY : CORE_UNCONFIGURED))
			town_fail(r->t, i, "not in the expected state after all repairs");
	}
	snapshot_deinit(&s);
	r->damaged = r->renumbered = 0;
}

static void add_to_totals(const struct run *r)
{
	struct town_count c = town_count(r->t);
	double s = (double)town_now(r->t).ns / 1e9;

	totals.runs++;
	totals.events += c.events;
	totals.lies += c.lies;
	totals.s += s;
	totals.node_s += s * r->nodes;
}

static void print_totals(void)
{
	double cpu_s = (double)clock() / CLOCKS_PER_SEC;

	printf("%llu clusters, %.4f simulated years, %.1f nodes on average: %llu events, %llu lies, "
	       "%.0f times real time\n",
		(unsigned long long)totals.runs, totals.s / 31557600, totals.node_s / totals.s,
			(unsigned long long)totals.events,
		(unsigned long long)totals.lies, totals.s / cpu_s);
	fflush(stdout);
}

static void run_cluster(uint64_t seed)
{
	const char *nodes_env = getenv("NODES");
	uint64_t false_downs;
	unsigned nodes = nodes_env ? (unsigned)strtoul(nodes_env, NULL, 10) : 4 + (unsigned)(seed % 6);
	unsigned members = nodes - (nodes <= TARGETS_MAX && seed / 2 % 2);
	bool is_sparse = nodes >= SPARSE_FROM;
	struct run r = {.nodes = nodes,
		.targets = nodes < TARGETS_MAX ? nodes : TARGETS_MAX,
		.members = members < 64 ? (UINT64_C(1) << members) - 1 : UINT64_MAX,
		.quic = seed % 3 == 0,
		.has_stolen_key = seed % 4 == 3,
		.liars = seed % 5 == 2 ? UINT64_C(1) << seed / 5 % members % TARGETS_MAX : 0,
		.is_verbose = getenv("SEED") != NULL};

	assert_in_range(nodes, 4, NET_HOSTS_MAX);
	r.t = town_new(&(struct town_opts){
		.nodes = nodes, .members = members, .seed = seed, .quic = r.quic,
		.bootstraps = is_sparse ? 8 : nodes, .liars = r.liars,
		.full_limit = is_sparse ? SPARSE_FROM / 2 : 0, .degree = is_sparse && nodes < 72 ? nodes / 3 : 0});
	r.rng = net_rng(town_net(r.t));
	town_run(r.t, 20000);
	for (unsigned round = 0; round < ROUNDS; round++) {
		for (unsigned faults = 1 + random_below(&r, FAULTS_MAX); faults > 0; faults--) {
			if (random_below(&r, 2))
				inject_node_fault(&r, random_below(&r, r.targets));
			else
				inject_network_fault(&r);
			wait_random_time(&r);
		}
		if (is_sparse)
			town_tidy(r.t);
		if (round % 2)
			repair_all(&r);
		net_loss(town_net(r.t), 0);
		town_run(r.t, is_sparse ? SPREAD_MS : SETTLE_MS);
		false_downs = town_false_downs(r.t);
		town_run(r.t, QUIET_MS - SETTLE_MS);
		if (round % 2 && town_false_downs(r.t) != false_downs)
			town_fail(r.t, 0, "a live member was declared dead during the quiet period");
		/* Without a full mesh, a member with a large clock offset is not counted until it is repaired. */
		if (round % 2 || !is_sparse)
			check_healthy_with_quorum(&r);
		if (round % 2) {
			town_run(r.t, REJOIN_MS);
			check_snapshots_agree(&r);
			check_recovery(&r);
		}
	}
	add_to_totals(&r);
	town_free(r.t);
}

static void healthy_is_reported_exactly_with_quorum(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS_IN_CI); seed++) {
		run_cluster(seed);
		if (totals.runs % RUNS_PER_REPORT == 0)
			print_totals();
	}
	print_totals();
}

static void healthy_is_accurate_beyond_a_full_mesh(void **state)
{
	if (getenv("NODES") || seeds_end(0) > seeds_first()) /* only some seeds are wanted */
		return;
	(void)state;
	assert_int_equal(setenv("NODES", "30", 1), 0); /* so that the printed replay command includes it */
	for (uint64_t seed = seeds_first(); seed < seeds_end(3); seed++)
		run_cluster(seed);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(healthy_is_reported_exactly_with_quorum),
		cmocka_unit_test(healthy_is_accurate_beyond_a_full_mesh),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
