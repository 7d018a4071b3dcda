/* SPDX-License-Identifier: Apache-2.0 */
/* long_lived_any_order.h: the scenario that runs any command on any node in any order. tests/lib/admin_sim.h has
 * the invariants. Each seed uses a random subset of the steps, and STEPS=change,revoke,cut selects them by name. */
#ifndef P2POS_TESTS_SIM_LONG_LIVED_ANY_ORDER_H
#define P2POS_TESTS_SIM_LONG_LIVED_ANY_ORDER_H

#include "tests/lib/admin_sim.h"
#include "tests/lib/seeds.h"

#define ANY_ORDER_SEEDS 60
#define ANY_ORDER_STEPS 40
#define RESTORE_SEEDS   10
#define RESTORE_ROUNDS  8
#define BACKUPS         3 /* of each server; the first is made at its first start */

static struct scenario {
	struct admin_sim *a;
	struct admin_backup backups[SIM_NODES][BACKUPS];
	unsigned admins[2], approver; /* in office */
	unsigned restored;            /* the servers that may not have recovered their votes yet */
} any;

static unsigned pick(unsigned below)
{
	return admin_sim_draw(any.a, below);
}

static struct roles get_roles(int change)
{
	return change < 0 ? (struct roles){0} : any.a->changes[change].roles;
}

/* ---- commands ---- */

/* Changes the role of one server, of several, or of all. */
static struct admin_order pick_order(unsigned node)
{
	const unsigned all = (1u << any.a->size) - 1;
	const struct roles before = get_roles(any.a->servers[node].held);
	const unsigned changed = pick(2) ? 1u << pick(any.a->size) : pick(2) ? pick(all + 1) : all;
	struct roles r = {.members = pick(all + 1)};

	r.voters = pick(all + 1);
	switch (pick(8)) {
	case 0: r.members = r.voters = 1u << node; break;
	case 1: r.voters &= ~before.voters; break;
	case 2: r.voters &= ~before.members; break;
	default:
		r.members = (before.members & ~changed) | (r.members & changed);
		r.voters = (before.voters & ~changed) | (r.voters & changed);
		break;
	}
	if (!r.voters)
		r.voters = 1u << pick(any.a->size);
	r.members |= r.voters;
	if (pick(4))
		r.members |= 1u << node;
	return (struct admin_order){.admin = any.admins[pick(2)], .roles = r};
}

static struct admin_order pick_approval(int base)
{
	struct roles r = get_roles(base);

	r.members = (r.members ^ 1u << pick(any.a->size)) | r.voters;
	return (struct admin_order){.admin = any.approver, .roles = r};
}

static void step_change(unsigned node)
{
	const struct admin_order order = pick_order(node);

	admin_sim_change(any.a, node, &order);
}

static void step_unlinked(unsigned node)
{
	struct admin_order order = pick_order(node);

	order.omits_link = true;
	admin_sim_change(any.a, node, &order);
}

/* The clock of the signer is ahead, or that of the node. */
static void step_future(unsigned node)
{
	struct admin_order order = pick_order(node);

	if (pick(2)) {
		order.ahead_sec = pick(400);
	} else {
		any.a->s->nodes[node].wall_offset = pick(1800) * NS_PER_SEC;
		ADMIN_TRACE(any.a, "the clock of %u is ahead", node);
		admin_sim_run(any.a, 1);
	}
	admin_sim_change(any.a, node, &order);
}

static void step_approve(unsigned node)
{
	const struct admin_order order = pick_approval(any.a->servers[node].held);

	admin_sim_change(any.a, node, &order);
}

/* The thief has every snapshot that was ever confirmed. */
static void step_steal(unsigned node)
{
	int base = (int)pick((unsigned)any.a->change_count);
	struct admin_order order;

	while (!any.a->changes[base].is_confirmed)
		base--;
	order = pick_approval(base);
	order.omits_link = pick(2);
	admin_sim_push(any.a, node, base, &order);
}

/* A revoked admin may go on signing for a while. */
static void step_revoke(unsigned node)
{
	const unsigned admin = pick(2) ? any.a->changes[any.a->confirmed].admin : pick(any.a->admin_count);

	admin_sim_revoke(any.a, node, admin);
	for (unsigned i = 0; i < 2; i++)
		if (any.admins[i] == admin && pick(4))
			any.admins[i] = admin_sim_add_admin(any.a, false);
	if (any.approver == admin && pick(4))
		any.approver = admin_sim_add_admin(any.a, true);
}

static void step_recover(unsigned node)
{
	admin_sim_recover(any.a, node, any.admins[pick(2)]);
}

static void step_rekey(unsigned node)
{
	struct admin_sim *a = any.a;

	if (admin_sim_find_key(a, node) + 1 == ADMIN_SIM_KEYS)
		return;
	if (admin_sim_find_key(a, node) + 1 == a->key_count)
		key_generate(&a->s->rng.rng, &a->keys[a->key_count++]);
	for (unsigned i = 0; i < a->size; i++) /* the command requires it */
		admin_sim_add_keys(a, i);
	admin_sim_rekey(a, node, any.admins[pick(2)]);
}

/* ---- faults and time ---- */

static void step_cut(unsigned node)
{
	const unsigned sides[] = {1u << node, pick(1u << any.a->size), get_roles(any.a->change_count - 1).voters};
	const unsigned side = sides[pick(3)];

	ADMIN_TRACE(any.a, "cut off %s", sim_name_nodes(side));
	sim_heal(any.a->s);
	sim_partition(any.a->s, side);
}

static void step_power(unsigned node)
{
	admin_sim_power_off(any.a, node);
	admin_sim_run(any.a, 1 + pick(500));
	if (pick(2))
		return;
	ADMIN_TRACE(any.a, "start %u", node);
	sim_start(any.a->s, node);
}

static void step_disk(unsigned node)
{
	ADMIN_TRACE(any.a, "the disk of %u is slow", node);
	any.a->s->nodes[node].disk_delay_ms = pick(500);
}

static void step_heal(unsigned node)
{
	(void)node;
	admin_sim_end_faults(any.a);
}

static void settle_cluster(void)
{
	admin_sim_settle(any.a);
	any.restored = 0;
}

static void expire_proofs(void)
{
	ADMIN_TRACE(any.a, "%s", "all proofs expire");
	any.a->t->calendar_sec += INT64_C(400) * 86400;
}

static void step_expire(unsigned node)
{
	(void)node;
	settle_cluster();
	expire_proofs();
}

/* ---- restores ---- */

static bool is_sole_voter_since(unsigned node, int change)
{
	for (; change < any.a->change_count; change++)
		if (get_roles(change).voters == 1u << node)
			return true;
	return false;
}

/* Might the server have the only copy of a decision, now or after a change that is under way? */
static bool may_be_sole_voter(unsigned node)
{
	const struct admin_sim *a = any.a;

	for (unsigned i = a->epoch_count > 2 ? a->epoch_count - 2 : 0; i < a->epoch_count; i++)
		if (a->voter_sets[i] == 1u << node)
			return true;
	return is_sole_voter_since(node, a->confirmed);
}

static bool has_quorum_without(unsigned node)
{
	const unsigned voters = get_roles(any.a->confirmed).voters;

	return 2 * __builtin_popcount(voters & ~(1u << node)) > __builtin_popcount(voters);
}

/* The preconditions leave out what no node can know:
 * 1. A decision is lost with the disks of all voters that took part. So one server is restored at a time, and a sole
 *    voter only after its decisions have reached the other members or, without any, its backup.
 * 2. A server that is the sole voter in its backup, or in the snapshot of an outdated peer, cannot know of later
 * changes unless it reaches a member. So there is no fault until it has caught up.
 * 3. A server cannot tell a snapshot with an expired proof from a backdated one, unless its own voters confirm it. So
 * the proofs expire only if the other voters can confirm a new snapshot without it. */
static void step_restore(unsigned node)
{
	struct admin_sim *a = any.a;
	struct admin_backup *b = &any.backups[node][pick(BACKUPS)];
	bool needs_peers = is_sole_voter_since(node, b->held);

	if (needs_peers || any.restored & ~(1u << node) || may_be_sole_voter(node))
		settle_cluster();
	if (has_quorum_without(node)) {
		if (needs_peers && pick(2))
			expire_proofs();
	} else if (snapshot_proof_now(&a->changes[a->confirmed].snapshot, town_true_wall(a->t)) ==
		   ADMIN_PROOF_EXPIRED) {
		settle_cluster();
	}
	if (get_roles(a->confirmed).members == 1u << node)
		admin_sim_back_up(a, node, b);
	if (get_roles(a->confirmed).voters == 1u << node) {
		needs_peers = a->may_start_chain = true;
		a->t->calendar_sec += 3600; /* only its clock tells it which fencing tokens were used */
	}
	admin_sim_power_off(a, node);
	admin_sim_run(a, 1 + pick(3000));
	admin_sim_restore(a, node, b);
	if (pick(2)) {
		ADMIN_TRACE(a, "  %u has a new address", node);
		town_renumber(a->t, node);
	}
	sim_start(a->s, node);
	any.restored |= 1u << node;
	if (needs_peers)
		settle_cluster();
}

/* ---- the scenario ---- */

static const struct step {
	const char *name;
	void (*run)(unsigned node);
	unsigned weight;
	bool is_command, is_in_every_seed;
} steps[] = {
	{"change", step_change, 8, true, true},
	{"unlinked", step_unlinked, 4, true, false},
	{"future", step_future, 2, true, false},
	{"approve", step_approve, 3, true, false},
	{"steal", step_steal, 2, true, false},
	{"revoke", step_revoke, 3, true, false},
	{"recover", step_recover, 2, true, false},
	{"rekey", step_rekey, 1, true, false},
	{"restore", step_restore, 2, false, false},
	{"expire", step_expire, 1, false, false},
	{"cut", step_cut, 3, false, false},
	{"power", step_power, 2, false, false},
	{"disk", step_disk, 1, false, false},
	{"heal", step_heal, 2, false, true},
};
#define STEP_KINDS      (sizeof(steps) / sizeof(steps[0]))
#define STEP_WEIGHT_MAX 8

static unsigned select_steps(const char *names)
{
	unsigned selected = 0;

	for (unsigned i = 0; i < STEP_KINDS; i++) {
		const bool is_drawn = pick(2);

		if (steps[i].is_in_every_seed || (names ? strstr(names, steps[i].name) != NULL : is_drawn))
			selected |= 1u << i;
	}
	return selected;
}

static void run_step(unsigned selected)
{
	static const unsigned pauses_ms[8] = {30, 60, 100, 300, 1000, 2000, 4000, 20000};
	struct admin_sim *a = any.a;
	const unsigned node = pick(2) ? pick(a->size) : admin_sim_draw_node(a, get_roles(a->confirmed).members);
	const bool takes_commands = town_is_up(a->t, node) && a->servers[node].held >= 0 && admin_sim_is_idle(a, node);
	unsigned kind;

	do
		kind = pick(STEP_KINDS);
	while (!(selected >> kind & 1) || pick(STEP_WEIGHT_MAX) >= steps[kind].weight);
	if (takes_commands || !steps[kind].is_command)
		steps[kind].run(node);
	admin_sim_run(a, 1 + pick(pauses_ms[pick(8)]));
	if (pick(4) == 0)
		admin_sim_back_up(a, node, &any.backups[node][1 + pick(BACKUPS - 1)]);
}

static void start_any_order(uint64_t seed)
{
	const unsigned size = 3 + seed / 2 % 4, founders = seed / 8 % 2 ? 1 : 1 + (unsigned)(seed / 16 % size);
	struct admin_sim *a = any.a = admin_sim_new(seed, size, founders);

	ADMIN_TRACE(a, "%u servers, %u founders", size, founders);
	any.admins[1] = admin_sim_add_admin(a, false);
	any.approver = admin_sim_add_admin(a, true);
	for (unsigned node = 0; node < size; node++) {
		for (unsigned i = 0; i < BACKUPS; i++)
			admin_sim_back_up(a, node, &any.backups[node][i]);
		sim_take(a->s, node, 0, (struct leases_want){.term_ms = 10000, .margin_ms = 1000}, true);
	}
	admin_sim_run(a, 3000);
}

static int end_any_order(void **state)
{
	(void)state;
	admin_sim_free(any.a);
	for (unsigned node = 0; node < SIM_NODES; node++)
		for (unsigned i = 0; i < BACKUPS; i++)
			admin_backup_deinit(&any.backups[node][i]);
	any = (struct scenario){0};
	return 0;
}

/* Returns how often the operator had to reset the voters. */
static unsigned run_named_steps(uint64_t seed, const char *names)
{
	unsigned selected, resets;

	start_any_order(seed);
	selected = select_steps(names);
	for (unsigned i = 0; i < ANY_ORDER_STEPS; i++)
		run_step(selected);
	settle_cluster();
	resets = any.a->resets;
	(void)end_any_order(NULL);
	return resets;
}

static void run_any_order(uint64_t seed)
{
	run_named_steps(seed, getenv("STEPS"));
}

static void any_order_of_commands_is_safe(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(ANY_ORDER_SEEDS); seed++)
		run_any_order(seed);
	if (getenv("SEED"))
		return;
	run_any_order(500303); /* a wiped node is told of an old link in which it was the only voter */
	run_any_order(500559); /* a node removes all others with a key that they then revoke */
	run_any_order(600218); /* a node with a future-dated snapshot misses a new system key */
	run_any_order(800664); /* the only voter, which is being removed, removes the others instead */
	run_any_order(800702); /* two sides of a partition remove each other */
	run_any_order(800777); /* a dial completes after its target was removed */
	run_any_order(801457); /* two nodes remove each other, and both restart */
	run_any_order(802193); /* both former voters are restored, and are added again later */
	run_any_order(803220); /* a member is removed and added again without its knowledge */
	run_any_order(803524); /* one of two voters is wiped before the other has imported its promises */
	run_any_order(940304); /* one future-dated snapshot removes a node, and the others continue from another */
	run_any_order(7700601); /* of two future-dated snapshots, one removes all the other nodes */
	run_any_order(
		8100895); /* a node builds on a new system key that only it has, with a key that the others revoke */
	/* A voter is restored right after the removal of the other, so that no member knows the voters. */
	assert_int_equal(run_named_steps(94320592, NULL), 1);
	/* Two successive sole voters are restored, the second to a time when it was no member. */
	run_named_steps(930026, "restore,change,rekey,cut,expire");
	/* A node has one future-dated snapshot, and has rejected the later one that the voters take. */
	run_named_steps(48, "future");  /* its own has two voters */
	run_named_steps(178, "future"); /* its own removes it */
	run_named_steps(968, "future"); /* its own removes all the others */
	/* A removed node has rejected the later snapshot of a peer that counts it. */
	run_named_steps(727, "future");
	/* A node cannot pull the future-dated snapshot that removes it. */
	run_named_steps(1432, "future"); /* its own removes the sender */
	run_named_steps(653, "change,future,revoke,rekey,cut,recover"); /* its admin is revoked afterwards */
}

/* The scenario above rarely meets the few milliseconds in which a change is applied, but the voters have not moved. */
static void a_restore_during_a_change_is_safe(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(RESTORE_SEEDS); seed++) {
		start_any_order(seed);
		for (unsigned round = 0; round < RESTORE_ROUNDS; round++) {
			const unsigned node = admin_sim_draw_node(any.a, get_roles(any.a->confirmed).voters);

			if (pick(2))
				admin_sim_back_up(any.a, node, &any.backups[node][1 + pick(BACKUPS - 1)]);
			step_change(node);
			admin_sim_run(any.a, 20 + pick(40));
			if (pick(2))
				step_restore(node);
			settle_cluster();
		}
		(void)end_any_order(NULL);
	}
}

#endif
