/* SPDX-License-Identifier: Apache-2.0 */
/* services.c: the failover policy on the real lease module, under random faults. Resources never run on two nodes at
 * once, they start in order, and when the faults are over the service runs again.
 *
 * Three of four members are candidates. Each sees the others' reports late, and keeps stale ones during a partition. */
#include <stdio.h>
#include <stdlib.h>

#include "proto/service/policy.h"
#include "tests/lib/lease_sim.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"

#define SEEDS       24
#define FAULTS      40 /* in each cluster */
#define MEMBERS     4
#define CANDIDATES  3
#define RESOURCES   2
#define STEP_MS     20
#define OFFLINE_MS  3000 /* until a silent member is declared dead */
#define RECOVERY_MS (POLICY_BACKOFF_MS_MAX + 60000)

enum { CHECK_HEALTH, CHECK_READY, CHECKS };

struct candidate {
	struct policy *policy; /* NULL while the machine is off */
	enum resource_state states[RESOURCES];
	int64_t done_at[RESOURCES]; /* of a start or stop, in true time */
	mono_t kill_at;             /* the fence ends the resources then */
	bool has_lease;
	struct policy_peer seen[CANDIDATES];
	int64_t seen_at[CANDIDATES];

	bool fails_check[CHECKS], cannot_start, cannot_stop, fails_rank; /* faults */
	int64_t rank;
};

struct cluster {
	struct lease_sim *s;
	struct policy_opts opts;
	struct candidate nodes[CANDIDATES];
	bool is_paused;
	bool releases_early; /* a seeded bug: a resource reports that it has stopped before it has */
	unsigned starts;
	const char *violation;
};

static mono_t read_clock(const struct cluster *c, unsigned i)
{
	return (mono_t){c->s->nodes[i].mono_offset + (int64_t)((double)c->s->now * c->s->nodes[i].rate)};
}

static bool is_active(const struct cluster *c, unsigned i)
{
	const struct candidate *n = &c->nodes[i];

	return n->policy && mono_before(read_clock(c, i), n->kill_at) &&
	       (n->states[0] != RESOURCE_STOPPED || n->states[1] != RESOURCE_STOPPED);
}

static void set_state(struct cluster *c, unsigned i, size_t k, enum resource_state state)
{
	struct candidate *n = &c->nodes[i];

	n->states[k] = state;
	n->done_at[k] = c->s->now + (int64_t)sim_random(c->s, 300) * NS_PER_MS;
	policy_set_resource(
		n->policy, k, c->releases_early && state == RESOURCE_STOPPING ? RESOURCE_STOPPED : state, true, "");
}

static void power_on(struct cluster *c, unsigned i)
{
	sim_start(c->s, i);
	if (i >= CANDIDATES || c->nodes[i].policy)
		return;
	c->opts.priority = (int)i;
	c->nodes[i] = (struct candidate){.policy = policy_new(&c->opts), .rank = c->nodes[i].rank};
	for (size_t k = 0; k < RESOURCES; k++)
		set_state(c, i, k, RESOURCE_STOPPED);
}

static void power_off(struct cluster *c, unsigned i)
{
	sim_power_off(c->s, i);
	sim_leave(c->s, i, 0);
	if (i < CANDIDATES) {
		policy_free(c->nodes[i].policy);
		c->nodes[i].policy = NULL;
	}
}

/* ---- one supervisor ---- */

static void update_view(struct cluster *c, unsigned i)
{
	struct candidate *n = &c->nodes[i];
	struct policy_view view = {.is_paused = c->is_paused};

	for (unsigned k = 0; k < CANDIDATES; k++) {
		if (k != i && c->nodes[k].policy && !c->s->cut[k][i]) {
			const struct policy_status *s = policy_status(c->nodes[k].policy);

			n->seen[k] = (struct policy_peer){.id = {(char)('0' + k)},
				.state = s->state,
				.priority = (int)k,
				.ready_since = s->state == n->seen[k].state ? n->seen[k].ready_since : read_clock(c, i),
				.is_holder = s->token != 0,
				.token = s->token,
				.rank = s->rank,
				.rank_token = s->rank_token};
			n->seen_at[k] = c->s->now;
		}
		if (n->seen[k].id[0] && c->s->now - n->seen_at[k] < OFFLINE_MS * NS_PER_MS)
			view.peers[view.count++] = n->seen[k];
	}
	policy_set_view(n->policy, &view, read_clock(c, i));
}

static void update_lease(struct cluster *c, unsigned i)
{
	const struct sim_client *client = &c->s->nodes[i].clients[0];
	struct leases_view v = sim_view(c->s, i, 0);
	struct candidate *n = &c->nodes[i];
	mono_t now = read_clock(c, i);

	if (client->state == CLIENT_WAITING)
		policy_set_obstacle(n->policy, v.why == LEASES_WHY_DRAINED ? "drained" : NULL);
	if (client->state != CLIENT_RUNNING && client->state != CLIENT_STOPPING)
		return;
	n->kill_at = mono_add_ms(now, v.hard_ms);
	if (v.state == LEASES_HELD) {
		n->has_lease = true;
		policy_hold_lease(n->policy,
			&(struct policy_grant){
				client->want.token, v.is_pinned, mono_add_ms(now, v.left_ms), n->kill_at},
			now);
		if (client->state == CLIENT_STOPPING)
			policy_yield_lease(n->policy, REPORT_CAUSE_MOVED);
	} else if (n->has_lease) {
		policy_lose_lease(n->policy, n->kill_at, now);
	} else {
		sim_leave(c->s, i, 0);
	}
}

static void update_resources(struct cluster *c, unsigned i)
{
	struct candidate *n = &c->nodes[i];

	for (size_t k = 0; k < RESOURCES; k++) {
		if (c->s->now < n->done_at[k])
			continue;
		if (n->states[k] == RESOURCE_STARTING)
			set_state(c, i, k, n->cannot_start && k == 1 ? RESOURCE_FAILED : RESOURCE_RUNNING);
		else if (n->states[k] == RESOURCE_STOPPING || n->states[k] == RESOURCE_STUCK)
			set_state(c, i, k, n->cannot_stop && k == 1 ? RESOURCE_STUCK : RESOURCE_STOPPED);
	}
}

static void start_resource(struct cluster *c, unsigned i, size_t k)
{
	if (k > 0 && c->nodes[i].states[k - 1] != RESOURCE_RUNNING)
		c->violation = "a resource starts before the one in front of it";
	for (unsigned other = 0; other < CANDIDATES; other++)
		if (other != i && is_active(c, other))
			c->violation = "the service starts while it runs elsewhere";
	c->starts += k == 0;
	set_state(c, i, k, RESOURCE_STARTING);
}

static void execute_decision(struct cluster *c, unsigned i, const struct policy_decision *d)
{
	struct candidate *n = &c->nodes[i];

	switch (d->kind) {
	case POLICY_START: start_resource(c, i, d->index); break;
	case POLICY_STOP: set_state(c, i, d->index, RESOURCE_STOPPING); break;
	case POLICY_RUN_CHECK: policy_finish_check(n->policy, d->index, !n->fails_check[d->index], "fault"); break;
	case POLICY_RUN_RANK:
		policy_finish_rank(n->policy, n->rank, n->fails_rank ? "fault" : NULL, read_clock(c, i));
		break;
	case POLICY_RELEASE:
		if (d->successor)
			c->s->nodes[i].clients[0].successor = c->s->nodes[d->successor[0] - '0'].id;
		n->has_lease = false;
		sim_leave(c->s, i, 0);
		break;
	case POLICY_CANCEL_CHECK:
	case POLICY_ALERT: break;
	}
}

static void step_candidate(struct cluster *c, unsigned i)
{
	struct leases_want want = {.term_ms = c->opts.term_ms, .margin_ms = c->opts.term_ms * 3 / 10, .priority = i};
	const struct sim_client *client = &c->s->nodes[i].clients[0];
	struct candidate *n = &c->nodes[i];
	struct policy_decision d;
	unsigned decisions = 0;

	if (sim_random(c->s, 3) == 0)
		update_view(c, i);
	update_lease(c, i);
	update_resources(c, i);
	while (policy_next(n->policy, read_clock(c, i), &d)) {
		assert_true(++decisions < 50);
		execute_decision(c, i, &d);
	}
	assert_true(mono_before(read_clock(c, i), policy_deadline(n->policy))); /* or the supervisor would spin */
	if (policy_status(n->policy)->competes && client->state == CLIENT_IDLE)
		sim_take(c->s, i, 0, want, false);
	else if (!policy_status(n->policy)->competes && client->state == CLIENT_WAITING)
		sim_leave(c->s, i, 0);
}

/* ---- the cluster ---- */

static void run_for(struct cluster *c, int64_t ms)
{
	for (; ms > 0; ms -= STEP_MS) {
		sim_run(c->s, STEP_MS);
		for (unsigned i = 0; i < CANDIDATES; i++)
			if (c->nodes[i].policy)
				step_candidate(c, i);
	}
}

/* Returns the node on which all resources run and which is in this state; -1 if there is none. */
static int find_holder(const struct cluster *c, enum report_state state)
{
	for (int i = 0; i < CANDIDATES; i++)
		if (c->nodes[i].policy && policy_status(c->nodes[i].policy)->state == state &&
			c->nodes[i].states[0] == RESOURCE_RUNNING && c->nodes[i].states[1] == RESOURCE_RUNNING)
			return i;
	return -1;
}

static int await_holder(struct cluster *c, enum report_state state)
{
	for (int64_t ms = 0; ms < RECOVERY_MS && find_holder(c, state) < 0; ms += STEP_MS)
		run_for(c, STEP_MS);
	return find_holder(c, state);
}

static void repair_node(struct cluster *c, unsigned i)
{
	power_on(c, i);
	sim_drain(c->s, i, false);
	if (i < CANDIDATES) {
		struct candidate *n = &c->nodes[i];

		n->fails_check[CHECK_HEALTH] = n->fails_check[CHECK_READY] = false;
		n->cannot_start = n->cannot_stop = n->fails_rank = false;
	}
}

static void inject_fault(struct cluster *c)
{
	struct lease_sim *s = c->s;
	int holder = sim_holder(s, 0);
	unsigned i = holder >= 0 && sim_random(s, 2) ? (unsigned)holder : (unsigned)sim_random(s, CANDIDATES);
	struct candidate *n = &c->nodes[i];

	switch (sim_random(s, 22)) {
	case 0: power_off(c, i); break;
	case 1: power_off(c, CANDIDATES); break;
	case 2: sim_partition(s, 1u << i); break;
	case 3: s->cut[i][(i + 1 + sim_random(s, MEMBERS - 1)) % MEMBERS] = true; break;
	case 4: s->loss_percent = (unsigned)sim_random(s, 2) * 15; break;
	case 5: n->fails_check[CHECK_HEALTH] = true; break;
	case 6: n->fails_check[CHECK_READY] = true; break;
	case 7: n->cannot_start = true; break;
	case 8: n->cannot_stop = true; break;
	case 9: n->fails_rank = true; break;
	case 10: n->rank = (int64_t)sim_random(s, 3); break;
	case 11: c->is_paused = !c->is_paused && sim_random(s, 2); break;
	case 12:
		if (n->policy && n->states[1] == RESOURCE_RUNNING)
			set_state(c, i, 1, RESOURCE_FAILED);
		break;
	case 13:
		if (n->policy)
			sim_drain(s, i, true);
		break;
	case 14:
		if (n->policy && sim_view(s, i, 0).state == LEASES_HELD)
			sim_transfer(s, i, 0, (i + 1) % CANDIDATES);
		break;
	case 15:
	case 16: sim_heal(s); break;
	default: repair_node(c, (unsigned)sim_random(s, MEMBERS)); break;
	}
}

/* Odd seeds have only addresses. Every third has a rank, and every fourth fails back. */
static void start_cluster(struct cluster *c, uint64_t seed)
{
	c->s = sim_new(seed, (1u << MEMBERS) - 1);
	c->opts = (struct policy_opts){
		.resources = {{POLICY_ADDRESS, "address"}, {seed % 2 ? POLICY_ADDRESS : POLICY_WORK, "work"}},
		.checks = {{seed % 2 ? POLICY_EVERYWHERE : POLICY_SERVICE, 0, "check"}, {POLICY_READY, 0, "ready"}},
		.resource_count = RESOURCES,
		.check_count = CHECKS,
		.health = {500, 2, 2},
		.term_ms = seed % 5 ? 5000 : 1000,
		.start_timeout_ms = 3000,
		.rank_timeout_ms = seed % 3 ? 0 : 500,
		.failback_ms = seed % 4 ? 0 : 2000};
	for (unsigned i = 0; i < MEMBERS; i++) {
		c->s->nodes[i].clients[0].is_external = true;
		power_on(c, i);
	}
}

static void end_cluster(struct cluster *c)
{
	for (unsigned i = 0; i < CANDIDATES; i++)
		policy_free(c->nodes[i].policy);
	sim_free(c->s);
}

/* Returns what went wrong; NULL if nothing did. */
static const char *run_cluster(uint64_t seed, bool releases_early, unsigned *starts)
{
	struct cluster c = {.releases_early = releases_early};
	unsigned settled;

	start_cluster(&c, seed);
	for (int k = 0; k < FAULTS && !c.violation; k++) {
		run_for(&c, (int64_t)sim_random(c.s, 4000));
		inject_fault(&c);
	}
	sim_heal(c.s);
	c.s->loss_percent = 0;
	c.is_paused = false;
	for (unsigned i = 0; i < MEMBERS; i++)
		repair_node(&c, i);
	run_for(&c, 15000);
	if (!c.violation && await_holder(&c, REPORT_RUNNING) < 0)
		c.violation = "the service does not run after the faults have ended";
	settled = c.starts;
	run_for(&c, 10000);
	if (!c.violation && !c.opts.failback_ms && c.starts != settled)
		c.violation = "the service moves without a fault";
	if (!c.violation && c.s->violation[0])
		c.violation = "the lease has two holders";
	*starts += c.starts;
	end_cluster(&c);
	return c.violation;
}

static void never_two_running_and_running_again_after_the_faults(void **state)
{
	unsigned starts = 0, clusters = 0;

	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS); seed++, clusters++) {
		const char *violation = run_cluster(seed, false, &starts);

		if (violation)
			fail_msg("%s; repeat with " SEEDS_AGAIN, violation, SEEDS_AGAIN_OF(seed));
	}
	printf("%u clusters, %u starts\n", clusters, starts);
	assert_true(starts >= clusters);
}

static void a_release_before_the_stop_is_found(void **state)
{
	unsigned starts = 0;
	uint64_t seed = 1;

	(void)state;
	while (seed <= 50 && !run_cluster(seed, true, &starts))
		seed++;
	assert_true(seed <= 50);
}

static void an_address_stays_up_although_every_check_fails(void **state)
{
	struct cluster c = {0};
	int first, second;

	(void)state;
	start_cluster(&c, 1);
	for (unsigned i = 0; i < CANDIDATES; i++)
		c.nodes[i].fails_check[CHECK_HEALTH] = true;
	first = await_holder(&c, REPORT_FAILING);
	assert_true(first >= 0);
	run_for(&c, 30000);
	assert_int_equal(c.starts, 1);

	power_off(&c, (unsigned)first);
	second = await_holder(&c, REPORT_FAILING);
	assert_true(second >= 0);

	power_on(&c, (unsigned)first);
	assert_int_equal(await_holder(&c, REPORT_RUNNING), first);
	assert_null(c.violation);
	end_cluster(&c);
}

static void the_highest_rank_takes_over_whatever_its_priority(void **state)
{
	struct cluster c = {.nodes = {{.rank = 20}, {.rank = 10}, {.rank = 30}}};

	(void)state;
	start_cluster(&c, 6);
	for (unsigned i = 0; i < 2; i++)
		c.nodes[i].fails_check[CHECK_READY] = true;
	assert_int_equal(await_holder(&c, REPORT_RUNNING), 2);
	for (unsigned i = 0; i < 2; i++)
		repair_node(&c, i);
	run_for(&c, 3000);
	power_off(&c, 2);
	assert_int_equal(await_holder(&c, REPORT_RUNNING), 0);
	assert_int_equal(c.starts, 2);
	end_cluster(&c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(never_two_running_and_running_again_after_the_faults),
		cmocka_unit_test(a_release_before_the_stop_is_found),
		cmocka_unit_test(an_address_stays_up_although_every_check_fails),
		cmocka_unit_test(the_highest_rank_takes_over_whatever_its_priority),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
