/* SPDX-License-Identifier: Apache-2.0 */
/* changes.c: admins change the membership on random members at the same time, with and without faults. The final
 * snapshot must be derived from every snapshot that was reported as a success (rules L-16 to L-18). */
#include <stdlib.h>

#include "proto/base/mem.h"
#include "tests/lib/change_sim.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"
#include "tests/lib/town_parts.h"

#define SEEDS       6
#define FAULTS      12 /* in each cluster */
#define PERMANENT   4  /* the other nodes are added and removed */
#define ALL         ((1u << SIM_NODES) - 1)
#define CHANGES_MAX 4096

struct change {
	struct snapshot snapshot;
	unsigned members;
	int parent; /* -1 for the first snapshot */
	bool is_success;
};

struct admin {
	struct sim_publisher publisher;
	int change;
	unsigned wanted; /* further changes that must succeed */
};

static struct cluster {
	struct lease_sim *s;
	enum sequencer_mode mode;
	bool has_roles, keeps_members;
	struct admin admins[SIM_NODES];
	struct change changes[CHANGES_MAX];
	int change_count;
	unsigned successes, conflicts, unconfirmed;
} *c;

static int find_current(unsigned node)
{
	const struct snapshot *held = core_snapshot(town_core(c->s->town, node));

	for (int i = c->change_count - 1; i >= 0; i--)
		if (snapshot_cmp(held, &c->changes[i].snapshot) == 0)
			return i;
	return -1;
}

static void on_value(unsigned node, const struct leases_decision *d)
{
	sim_note_change_value(c->s, node, &c->admins[node].publisher, d);
}

/* Adds, removes, promotes or demotes one node. The admin's clock may be behind, but it dates the snapshot after its base. */
static int sign_change(unsigned node, const struct snapshot *base)
{
	struct change *next = &c->changes[c->change_count];
	int64_t base_age_ms = wall_diff_ms(town_wall(c->s->town, node), base->issued_at);
	int64_t behind_ms = (int64_t)sim_random(c->s, 500);

	assert_true(c->change_count < CHANGES_MAX);
	next->parent = find_current(node);
	next->members = next->parent < 0 ? ALL : c->changes[next->parent].members;
	if (c->has_roles && (c->keeps_members || sim_random(c->s, 3))) /* nodes 0 and 1 always vote */
		next->members ^= SIM_NON_VOTING(1u << (2 + sim_random(c->s, SIM_NODES - 2)));
	else
		next->members ^= 1u << (PERMANENT + sim_random(c->s, SIM_NODES - PERMANENT));
	next->snapshot = sim_sign(c->s, next->members,
		(behind_ms < base_age_ms - 1 ? behind_ms : 0) - c->s->nodes[node].wall_offset / NS_PER_MS);
	for (int i = 0; i < c->change_count; i++)
		if (snapshot_cmp(&next->snapshot, &c->changes[i].snapshot) == 0) { /* real clocks are finer */
			snapshot_deinit(&next->snapshot);
			return -1;
		}
	town_link(c->s->town, &next->snapshot, base, 0);
	return c->change_count++;
}

static void start_change(unsigned node)
{
	const struct snapshot *base = core_snapshot(town_core(c->s->town, node));
	struct admin *a = &c->admins[node];
	bool has_nothing_to_change = sim_random(c->s, 4) == 0;

	a->change = has_nothing_to_change ? find_current(node) : sign_change(node, base);
	if (a->change < 0)
		return;
	sim_start_change(c->s, node, &a->publisher, &c->changes[a->change].snapshot,
		has_nothing_to_change ? SEQUENCER_CURRENT : c->mode);
}

static void finish_change(struct admin *a)
{
	const struct sequencer *s = &a->publisher.sequencer;

	if (!s->is_applied) {
		c->conflicts += s->outcome == SEQUENCER_CONFLICT;
		return;
	}
	sim_note((unsigned)(a - c->admins), "has applied change %d on top of %d, with the members %s: %s", a->change,
		c->changes[a->change].parent, sim_name_nodes(c->changes[a->change].members),
		sequencer_is_success(&s->change, s->outcome) ? "success" : "not confirmed");
	if (!sequencer_is_success(&s->change, s->outcome)) {
		c->unconfirmed++;
		return;
	}
	c->changes[a->change].is_success = true;
	if (s->change.mode == SEQUENCER_CURRENT)
		return;
	c->successes++;
	a->wanted -= a->wanted > 0;
}

static void step_admin(unsigned node)
{
	struct admin *a = &c->admins[node];

	if (a->publisher.sequencer.state == SEQUENCER_IDLE && a->wanted && sim_random(c->s, 5) == 0 &&
		town_state(c->s->town, node) == CORE_HEALTHY)
		start_change(node);
	if (sim_step_change(c->s, node, &a->publisher))
		finish_change(a);
}

static void run(int64_t ms)
{
	for (; ms > 0; ms -= SEQUENCER_STEP_MS) {
		sim_run(c->s, SEQUENCER_STEP_MS);
		for (unsigned node = 0; node < SIM_NODES; node++)
			if (c->s->nodes[node].leases && !c->s->nodes[node].is_frozen)
				step_admin(node);
	}
}

static void request_changes(unsigned node_count, unsigned each)
{
	for (unsigned node = 0; node < SIM_NODES; node++)
		c->admins[node].wanted = node < node_count ? each : 0;
}

/* Each permanent member must get `each` changes confirmed within `limit_ms`. */
static void complete_changes(unsigned each, int64_t limit_ms)
{
	request_changes(PERMANENT, each);
	for (unsigned node = 0; node < PERMANENT; node++)
		for (; c->admins[node].wanted > 0; limit_ms -= 100) {
			if (limit_ms <= 0)
				sim_fail(c->s, "the change of n%u is not confirmed in time", node);
			run(100);
		}
	run(2000);
}

static unsigned count_lost_changes(void)
{
	unsigned lost = 0;
	int ancestor = find_current(0);

	for (unsigned node = 1; node < PERMANENT; node++)
		assert_int_equal(find_current(node), ancestor);
	for (int i = c->change_count - 1; i >= 0; i--) {
		if (i == ancestor) {
			ancestor = c->changes[i].parent;
		} else if (c->changes[i].is_success) {
			sim_note(0, "has a snapshot that lacks change %d", i);
			lost++;
		}
	}
	return lost;
}

static void start_cluster(uint64_t seed, enum sequencer_mode mode)
{
	c = xcalloc(1, sizeof(*c));
	c->s = sim_new_with_cores(seed, ALL, seed % 2);
	c->s->on_membership_value = on_value;
	c->mode = mode;
	sim_run(c->s, 15000);
	for (unsigned node = 0; node < SIM_NODES; node++)
		assert_int_equal(sim_phase(c->s, node), LEASES_PHASE_AGREED);
}

static int end_cluster(void **state)
{
	(void)state;
	if (!c)
		return 0;
	sim_free(c->s);
	for (int i = 0; i < c->change_count; i++)
		snapshot_deinit(&c->changes[i].snapshot);
	free(c);
	c = NULL;
	return 0;
}

/* A fault matters most on the node whose change is half done. */
static unsigned choose_victim(void)
{
	for (unsigned node = 0; node < SIM_NODES; node++)
		if (c->admins[node].publisher.sequencer.state >= SEQUENCER_APPLYING)
			return node;
	return (unsigned)sim_random(c->s, SIM_NODES);
}

static void inject_fault(void)
{
	unsigned node = choose_victim();
	struct sim_node *n = &c->s->nodes[node];

	switch (sim_random(c->s, 6)) {
	case 0: sim_partition(c->s, 1u << node); break;
	case 1: sim_partition(c->s, (unsigned)sim_random(c->s, ALL)); break;
	case 2: n->is_frozen = true; break;
	case 3: n->disk_delay_ms = (int64_t)sim_random(c->s, 7000); break;
	case 4: c->s->loss_percent = 20; break;
	default:
		sim_power_off(c->s, node);
		c->admins[node] = (struct admin){0};
		break;
	}
	run((int64_t)sim_random(c->s, (uint64_t)2 * SEQUENCER_TAKEOVER_MS));
	n->is_frozen = false;
	n->disk_delay_ms = 0;
	c->s->loss_percent = 0;
	sim_heal(c->s);
	sim_start(c->s, node);
}

static void run_with_faults(void **state, bool has_roles)
{
	unsigned unconfirmed = 0;

	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS); seed++) {
		start_cluster(seed, SEQUENCER_ORDERED);
		c->has_roles = has_roles;
		for (unsigned i = 0; i < FAULTS; i++) {
			request_changes(SIM_NODES, 1);
			run((int64_t)sim_random(c->s, 400));
			inject_fault();
			run((int64_t)sim_random(c->s, 3000));
		}
		complete_changes(1, 120000);
		request_changes(0, 0);
		run(40000);
		if (count_lost_changes() > 0)
			sim_fail(c->s, "a successful change was lost");
		unconfirmed += c->unconfirmed;
		(void)end_cluster(state);
	}
	assert_true(unconfirmed > 0);
}

static void no_successful_change_is_lost_under_faults(void **state)
{
	run_with_faults(state, false);
}

static void no_promotion_or_demotion_is_lost_under_faults(void **state)
{
	run_with_faults(state, true);
}

static void concurrent_promotions_and_demotions_interrupt_no_holder(void **state)
{
	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS); seed++) {
		unsigned holder = (unsigned)(seed % PERMANENT);

		start_cluster(seed, SEQUENCER_ORDERED);
		c->has_roles = c->keeps_members = true;
		sim_take(c->s, holder, 0, (struct leases_want){.term_ms = 1000, .margin_ms = 100}, false);
		assert_true(sim_await_holder(c->s, 0, 2000) >= 0);
		complete_changes(5, 30000);
		assert_int_equal(count_lost_changes(), 0);
		if (sim_holder(c->s, 0) != (int)holder)
			sim_fail(c->s, "the holder was interrupted");
		(void)end_cluster(state);
	}
}

/* The other members reject the snapshot of node 0 at first, and accept it within a minute. */
static void no_successful_change_is_lost_to_a_snapshot_that_is_dated_ahead(void **state)
{
	for (uint64_t seed = seeds_first(); seed < seeds_end(3); seed++) {
		start_cluster(seed, SEQUENCER_ORDERED);
		c->s->nodes[0].wall_offset =
			(SNAPSHOT_FUTURE_SEC + 20 + (int64_t)sim_random(c->s, 40)) * 1000 * NS_PER_MS;
		request_changes(1, 1);
		while (find_current(0) < 0)
			run(100);
		request_changes(PERMANENT, 1);
		c->admins[0].wanted = 0;
		run(SEQUENCER_TAKEOVER_MS + (int64_t)sim_random(c->s, 8000));
		request_changes(0, 0);
		run(150000);
		if (count_lost_changes() > 0)
			sim_fail(c->s, "a successful change was lost");
		(void)end_cluster(state);
	}
}

static void twenty_concurrent_changes_are_confirmed_within_ten_seconds(void **state)
{
	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS); seed++) {
		start_cluster(seed, seed % 3 ? SEQUENCER_ORDERED : SEQUENCER_FORCED);
		complete_changes(5, 10000);
		assert_int_equal(c->successes, 20);
		assert_true(c->conflicts > 0);
		assert_int_equal(count_lost_changes(), 0);
		(void)end_cluster(state);
	}
}

static void concurrent_changes_make_progress_on_slow_disks(void **state)
{
	for (uint64_t seed = seeds_first(); seed < seeds_end(4); seed++) {
		start_cluster(seed, SEQUENCER_ORDERED);
		for (unsigned node = 0; node < SIM_NODES; node++)
			c->s->nodes[node].disk_delay_ms = 100;
		complete_changes(2, 60000);
		assert_int_equal(count_lost_changes(), 0);
		(void)end_cluster(state);
	}
}

static void changes_without_a_reservation_are_seen_to_be_lost(void **state)
{
	(void)state;
	start_cluster(1, SEQUENCER_OVERRIDING);
	complete_changes(20, 120000);
	assert_true(count_lost_changes() > 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(no_successful_change_is_lost_under_faults, end_cluster),
		cmocka_unit_test_teardown(no_successful_change_is_lost_to_a_snapshot_that_is_dated_ahead, end_cluster),
		cmocka_unit_test_teardown(no_promotion_or_demotion_is_lost_under_faults, end_cluster),
		cmocka_unit_test_teardown(concurrent_promotions_and_demotions_interrupt_no_holder, end_cluster),
		cmocka_unit_test_teardown(twenty_concurrent_changes_are_confirmed_within_ten_seconds, end_cluster),
		cmocka_unit_test_teardown(concurrent_changes_make_progress_on_slow_disks, end_cluster),
		cmocka_unit_test_teardown(changes_without_a_reservation_are_seen_to_be_lost, end_cluster),
	};

	return sim_run_tests(tests, NULL);
}
