/* SPDX-License-Identifier: Apache-2.0 */
/* mixed.c: all faults combined (docs/internals/reliability.md 3.4).
 *
 * Hosts are partitioned in one or both directions, lose packets, suspend, lose power, change addresses and have their
 * clocks set. Processes are killed and restarted. Disks fail or tear a write, are lost, or are restored from an older
 * copy. Members are removed and added again, by two admins at the same instant. An admin key is stolen and revoked, and
 * a member lies (town_liar.c). After every event, the simulator checks that no node is wrongly `healthy`
 * (town_reach.c). This file checks the converse: after CALM_MS without a fault, every node that reaches a quorum is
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

#define SEEDS_IN_CI 24
#define CALM_MS     60000
#define RESOLVE_MS  60000 /* names are resolved again after that */
#define SETTLE_MS   20000 /* of them: from then on nobody misses anybody who lives; … */
#define SPREAD_MS   50000 /* … beyond a full mesh, when the next heartbeat of each has come round */
#define KNOCK_MS    2000  /* who has refused a list is shown it again when its minute as a guest is over, and it comes anew */
#define STRUCK_MAX  60
#define SPARSE_FROM 24 /* nodes; they have a third of all as neighbours, 24 at most */
#define ROUNDS      6
#define RUNS_A_LINE 1000 /* a long run says so often how far it is */
#define BLOWS_MAX   12 /* of a round */

struct run {
	struct town *t;
	struct rng *rng;
	unsigned nodes, struck;
	uint64_t members; /* of the list that was signed last */
	unsigned admin;   /* who signs; the one before him is revoked, and somebody has his key */
	bool frozen[NET_HOSTS_MAX];
	bool quic, tells;
	bool robs; /* half of the changes are about a stolen key */
	unsigned changes;
	uint64_t liars;
	uint64_t hurt;  /* whose disk forgot something since all was well */
	uint64_t moved; /* who has another address since then */
};

static struct {
	uint64_t runs, events, lies;
	double node_s, s;
} all;

static unsigned below(struct run *r, unsigned n)
{
	return (unsigned)rng_below(r->rng, n);
}

static void tell(const struct run *r, const char *what, unsigned a, unsigned b)
{
	if (r->tells)
		print_message("%10.3f %s %u %u\n", (double)town_now(r->t).ns / 1e9, what, a, b);
}

/* Nodes beyond the 64th are always members, and in no other set. */
static bool has(uint64_t set, unsigned node)
{
	return node < 64 && (set >> node & 1);
}

static bool runs(const struct run *r, unsigned node)
{
	return town_is_up(r->t, node) && !r->frozen[node];
}

/* ---- blows ---- */

static void end_process(struct run *r, unsigned node)
{
	tell(r, "kill", node, 0);
	if (r->quic)
		town_crash(r->t, node);
	else
		town_kill(r->t, node);
}

static void power_off(struct run *r, unsigned node)
{
	tell(r, "power off", node, 0);
	town_vanish(r->t, node);
}

static void restart(struct run *r, unsigned node)
{
	tell(r, "announce a restart of", node, 0);
	town_restart(r->t, node);
	town_run(r->t, (int64_t)below(r, 5000));
	town_start(r->t, node);
}

static void sleep_on(struct run *r, unsigned node)
{
	tell(r, "sleep", node, 0);
	town_freeze(r->t, node);
	r->frozen[node] = true;
}

static void set_clock(struct run *r, unsigned node)
{
	static const int64_t steps[] = {-86400000, -600000, -3000, 0, 3000, 600000, 86400000};
	unsigned i = below(r, sizeof(steps) / sizeof(steps[0]));

	tell(r, "set the clock of", node, i);
	town_skew(r->t, node, steps[i]);
}

/* Once; from then on the thief signs. What is in force at that node stands. */
static void steal(struct run *r, unsigned at)
{
	const struct snapshot *held = core_snapshot(town_core(r->t, at));
	struct snapshot s = {0};

	if (r->admin) {
		tell(r, "a thief signs a list at", at, 0);
		s = town_list(r->t, r->members & ~(UINT64_C(1) << at), 0, 0);
	} else if (held && snapshot_parse(buf_bytes(&held->raw), &s, NULL) == 0) {
		tell(r, "revoke an admin at", at, 0);
		town_revoke(r->t, &s, r->admin++, &held->reset);
	}
	if (s.member_count)
		(void)town_publish(r->t, at, &s);
	snapshot_deinit(&s);
}

/* Two admins change the list at one instant, each at another node and knowing nothing of the other. */
static void change_twice(struct run *r, unsigned at)
{
	unsigned other = below(r, r->struck);
	const struct snapshot *base = core_snapshot(town_core(r->t, at));
	bool is_chained = below(r, 2);

	if (r->admin || other == at || !runs(r, other) || __builtin_popcountll(r->members) < 4)
		return;
	tell(r, "two admins sign at", at, other);
	for (unsigned admin = 0; admin < 2; admin++) {
		uint64_t next = r->members & ~(UINT64_C(1) << below(r, r->struck));
		struct snapshot s = town_list(r->t, next, admin, 0);

		if (is_chained)
			town_link(r->t, &s, base, admin);
		(void)town_publish(r->t, admin ? other : at, &s);
		snapshot_deinit(&s);
	}
}

static void fail_disk(struct run *r, unsigned node)
{
	unsigned how = below(r, 3);

	tell(r, "the next write fails at", node, how);
	town_fail_store(r->t, node, 0, how);
}

static void renumber(struct run *r, unsigned node)
{
	tell(r, "renumber", node, 0);
	r->moved |= UINT64_C(1) << node;
	town_renumber(r->t, node);
}

/* While it is down; of most members it stays whole. */
static void hurt_disk(struct run *r, unsigned node)
{
	uint64_t hurt = r->hurt | UINT64_C(1) << node;
	unsigned how = below(r, 12);

	if (how > 4 || 2 * (unsigned)__builtin_popcountll(hurt & r->members) >= (unsigned)__builtin_popcountll(r->members))
		return;
	tell(r, "the disk is lost, without a list, torn, from a copy, all from a copy", node, how);
	r->hurt = hurt;
	if (how == 0)
		town_wipe(r->t, node);
	else if (how == 1)
		town_lose_list(r->t, node);
	else if (how == 2)
		town_tear_list(r->t, node);
	else
		town_roll_back(r->t, node, how == 4);
}

static void change_list(struct run *r, unsigned at)
{
	uint64_t next = r->members ^ UINT64_C(1) << below(r, r->struck);
	struct snapshot s;

	if (r->robs && ++r->changes % 2) {
		steal(r, at);
		return;
	}
	if (__builtin_popcountll(next) < 3)
		return;
	tell(r, "sign a list at", at, (unsigned)next);
	r->members = next;
	s = town_list(r->t, next, r->admin, 0);
	(void)town_publish(r->t, at, &s);
	snapshot_deinit(&s);
}

static void strike_node(struct run *r, unsigned node)
{
	static void (*const blows[])(struct run *, unsigned) = {
		end_process, power_off, restart, sleep_on, set_clock, change_list, change_twice, fail_disk, renumber};

	if (runs(r, node)) {
		blows[below(r, sizeof(blows) / sizeof(blows[0]))](r, node);
	} else if (r->frozen[node]) {
		tell(r, "wake", node, 0);
		r->frozen[node] = false;
		town_thaw(r->t, node);
	} else {
		hurt_disk(r, node);
		tell(r, "start", node, 0);
		town_start(r->t, node);
	}
}

static void strike_network(struct run *r)
{
	static const unsigned losses[] = {0, 0, 5, 30};
	unsigned a = below(r, r->struck), b = below(r, r->struck), how = below(r, 6);
	uint64_t side = rng_below(r->rng, UINT64_C(1) << r->struck);

	if (how == 0) {
		tell(r, "split off", (unsigned)side, 0);
		town_split(r->t, side);
		for (unsigned i = 0; i < r->nodes && a < b; i++) /* and leave one that reaches both sides */
			if (i != a)
				town_cut(r->t, a, i, false);
	} else if (how == 1) {
		tell(r, "heal", 0, 0);
		town_heal(r->t);
	} else if (how == 2) {
		tell(r, "lose packets", losses[a % 4], 0);
		net_loss(town_net(r->t), losses[a % 4]);
	} else if (a != b) {
		tell(r, how == 3 ? "cut" : "cut one way", a, b);
		town_cut_one_way(r->t, a, b, true);
		if (how == 3)
			town_cut_one_way(r->t, b, a, true);
	}
}

/* Often the next blow falls before the last one was noticed. */
static void pause_a_little(struct run *r)
{
	static const unsigned most_ms[] = {100, 1500, 6000, 20000};

	town_run(r->t, (int64_t)below(r, most_ms[below(r, 4)]));
}

/* ---- what must hold then ---- */

static void no_majority_is_denied(struct run *r)
{
	for (unsigned i = 0; i < r->nodes; i++)
		if (runs(r, i) && !has(r->liars, i) && town_has_majority(r->t, i) &&
			town_state(r->t, i) != CORE_HEALTHY)
			town_fail(r->t, i, "not healthy, though it has reached a majority for so long");
}

static void print_list(struct run *r, unsigned node, const struct snapshot *s)
{
	char at[RFC3339_SIZE];

	print_message("node %u%s holds %02x%02x of %s:", node, has(r->liars, node) ? ", who lies," : "", s->hash[0], s->hash[1],
		rfc3339_text(s->issued_at, at));
	for (unsigned i = 0; i < r->nodes; i++)
		if (town_lists(r->t, node, i))
			print_message(" %u", i);
	print_message("\n");
}

/* Whoever is a member by its own list. One that was removed is told of that, and of nothing later. */
static void all_agree(struct run *r)
{
	const struct snapshot *first = NULL;

	for (unsigned i = 0; i < r->nodes; i++) {
		const struct snapshot *s = has(r->liars, i) || !town_lists(r->t, i, i)
			? NULL : core_snapshot(town_core(r->t, i));

		if (s && first && memcmp(s->hash, first->hash, sizeof(s->hash)) != 0) {
			for (unsigned k = 0; k < r->nodes; k++)
				if (core_snapshot(town_core(r->t, k)))
					print_list(r, k, core_snapshot(town_core(r->t, k)));
			town_fail(r->t, i, "holds another list than the others, though all reach each other for so long");
		}
		if (s)
			first = s;
	}
}

static void mend(struct run *r)
{
	tell(r, "mend all", 0, 0);
	town_heal(r->t);
	net_loss(town_net(r->t), 0);
	for (unsigned i = 0; i < r->nodes; i++) {
		town_skew(r->t, i, 0);
		town_fail_store(r->t, i, UINT_MAX, 0);
		if (!runs(r, i))
			strike_node(r, i);
	}
}

/* One that has lost its list has lost the revocations in it, too, and asks the others before it signs. */
static unsigned who_signs(const struct run *r)
{
	uint64_t honest = r->members & ~r->liars;
	unsigned i = (unsigned)__builtin_ctzll(honest);

	while (i < r->nodes && (!has(honest, i) || !core_snapshot(town_core(r->t, i))))
		i++;
	return i < r->nodes ? i : (unsigned)__builtin_ctzll(honest);
}

/* A disk may have lost the only copy of a revocation, and kept the floor: no later list reaches that. */
static void wipe_the_stranded(struct run *r, const struct snapshot *s)
{
	for (unsigned i = 0; i < r->struck; i++) {
		struct core_view v;

		core_view(town_core(r->t, i), town_wall(r->t, i), town_now(r->t), &v);
		if (v.snapshot || v.floor.reset <= s->reset.number)
			continue;
		end_process(r, i);
		town_wipe(r->t, i);
		town_start(r->t, i);
		town_run(r->t, SETTLE_MS);
	}
}

static void all_is_well(struct run *r)
{
	struct snapshot s = town_list(r->t, r->members, r->admin, 0);
	unsigned at = who_signs(r);
	const struct snapshot *held = core_snapshot(town_core(r->t, at));

	if (held && held->reset.number)
		(void)snapshot_put_reset(&s, &held->reset); /* as who signs does; there is room */
	wipe_the_stranded(r, &s);
	(void)town_publish(r->t, at, &s);
	town_run(r->t, 10000);
	/* One that moved while it was no member is nowhere until the others ask DNS. */
	for (unsigned i = 0; i < r->nodes; i++)
		if (has(r->members & r->moved, i) && town_state(r->t, i) != CORE_HEALTHY) {
			town_run(r->t, RESOLVE_MS);
			break;
		}
	for (unsigned i = 0; i < r->nodes; i++) {
		bool is_member = i >= 64 || has(r->members, i);

		if (has(r->liars, i))
			continue;
		if (is_member && !town_holds(r->t, i, &s))
			town_fail(r->t, i, "does not hold the newest list");
		if (town_state(r->t, i) != (is_member ? CORE_HEALTHY : CORE_UNCONFIGURED))
			town_fail(r->t, i, "not in the state that all others are in");
	}
	snapshot_deinit(&s);
	r->hurt = r->moved = 0;
}

static void count(const struct run *r)
{
	struct town_count c = town_count(r->t);
	double s = (double)town_now(r->t).ns / 1e9;

	all.runs++;
	all.events += c.events;
	all.lies += c.lies;
	all.s += s;
	all.node_s += s * r->nodes;
}

static void print_all(void)
{
	double worked = (double)clock() / CLOCKS_PER_SEC;

	printf("%llu clusters, %.4f years of them, %.1f nodes on average: %llu events, %llu lies, %.0f times as fast as time\n",
		(unsigned long long)all.runs, all.s / 31557600, all.node_s / all.s, (unsigned long long)all.events,
		(unsigned long long)all.lies, all.s / worked);
	fflush(stdout);
}

static void run(uint64_t seed)
{
	const char *many = getenv("NODES");
	uint64_t missed;
	unsigned nodes = many ? (unsigned)strtoul(many, NULL, 10) : 4 + (unsigned)(seed % 6);
	unsigned members = nodes - (nodes <= STRUCK_MAX && seed / 2 % 2);
	bool is_sparse = nodes >= SPARSE_FROM;
	struct run r = {.nodes = nodes,
		.struck = nodes < STRUCK_MAX ? nodes : STRUCK_MAX,
		.members = members < 64 ? (UINT64_C(1) << members) - 1 : UINT64_MAX,
		.quic = seed % 3 == 0,
		.robs = seed % 4 == 3,
		.liars = seed % 5 == 2 ? UINT64_C(1) << seed / 5 % members % STRUCK_MAX : 0,
		.tells = getenv("SEED") != NULL};

	assert_in_range(nodes, 4, NET_HOSTS_MAX);
	r.t = town_new(&(struct town_opts){
		.nodes = nodes, .members = members, .seed = seed, .quic = r.quic, .bootstraps = is_sparse ? 8 : nodes, .liars = r.liars,
		.full_limit = is_sparse ? SPARSE_FROM / 2 : 0, .degree = is_sparse && nodes < 72 ? nodes / 3 : 0});
	r.rng = net_rng(town_net(r.t));
	town_run(r.t, 20000);
	for (unsigned round = 0; round < ROUNDS; round++) {
		for (unsigned blows = 1 + below(&r, BLOWS_MAX); blows > 0; blows--) {
			if (below(&r, 2))
				strike_node(&r, below(&r, r.struck));
			else
				strike_network(&r);
			pause_a_little(&r);
		}
		if (is_sparse)
			town_tidy(r.t);
		if (round % 2)
			mend(&r);
		net_loss(town_net(r.t), 0);
		town_run(r.t, is_sparse ? SPREAD_MS : SETTLE_MS);
		missed = town_false_downs(r.t);
		town_run(r.t, CALM_MS - SETTLE_MS);
		if (round % 2 && town_false_downs(r.t) != missed)
			town_fail(r.t, 0, "somebody misses a member that lives, though nothing happened for so long");
		if (round % 2 || !is_sparse) /* there nobody counts whose clock is far from ours */
			no_majority_is_denied(&r);
		if (round % 2) {
			town_run(r.t, KNOCK_MS);
			all_agree(&r);
			all_is_well(&r);
		}
	}
	count(&r);
	town_free(r.t);
}

static void healthy_is_reported_exactly_with_quorum(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS_IN_CI); seed++) {
		run(seed);
		if (all.runs % RUNS_A_LINE == 0)
			print_all();
	}
	print_all();
}

static void healthy_is_accurate_beyond_a_full_mesh(void **state)
{
	if (getenv("NODES") || getenv("SEED") || getenv("SEEDS"))
		return;
	(void)state;
	assert_int_equal(setenv("NODES", "30", 1), 0); /* as the command that runs one again will say */
	for (uint64_t seed = 1; seed <= sample_count(3); seed++)
		run(seed);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(healthy_is_reported_exactly_with_quorum),
		cmocka_unit_test(healthy_is_accurate_beyond_a_full_mesh),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
