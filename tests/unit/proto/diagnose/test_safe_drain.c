/* SPDX-License-Identifier: Apache-2.0 */
/* A model of a cluster with one service, whose nodes drain, stop, return and give up at random times. */
#include "proto/diagnose/safe_drain.h"

#include <string.h>

#include "proto/base/rng.h"
#include "tests/lib/p2ptest.h"

#define NODES_MAX 5
#define NONE      (-1)
#define SEEDS     300
#define STEPS     1500

struct node {
	bool is_candidate, is_broken; /* a broken candidate looks ready, but cannot start the service */
	bool has_failed, is_drained, is_down, is_draining;
	bool held_service; /* when it announced its drain */
	struct safe_drain drain;
};

struct world {
	struct node nodes[NODES_MAX];
	int count, holder, restart_holder;
	bool is_running, syncs_slots, lacks_check;
	int64_t now_ms;
	size_t done_count, failed_count;
};

static enum report_state find_state(const struct world *w, int i)
{
	const struct node *n = &w->nodes[i];

	if (n->is_down)
		return REPORT_STOPPED;
	if (w->holder == i)
		return w->is_running ? REPORT_RUNNING : REPORT_STARTING;
	return n->is_drained || n->has_failed ? REPORT_NOT_READY : REPORT_STANDBY;
}

static struct node_facts collect_facts(const struct world *w, int self)
{
	struct node_facts f = {0};
	struct service_facts *s = node_facts_add_service(&f, "web");
	struct lease_facts *restart = node_facts_add_lease(&f, LEASE_RESTART);

	s->working.is_unproven = w->lacks_check && !w->is_running && w->holder != NONE;
	s->state = w->is_running || s->working.is_unproven ? REGISTRY_STATE_RUNNING : REGISTRY_STATE_STARTING;
	if (w->holder == NONE)
		s->state = REGISTRY_STATE_NO_HOLDER;
	restart->here = w->restart_holder == self ? LEASES_HELD : LEASES_WAITING;
	for (int i = 0; i < w->count; i++) {
		const struct node *n = &w->nodes[i];

		(void)node_facts_add_server(&f, &(struct server_facts){.is_self = i == self,
							.is_online = !n->is_down,
							.is_drained = n->is_drained,
							.votes = {true},
							.has_known_paths = true});
		if (n->is_candidate)
			node_facts_add_candidate(&f, s,
				&(struct candidate_facts){.server = (size_t)i,
					.is_holder = i == w->holder,
					.has_copy = w->syncs_slots,
					.copy = {.syncs_slots = i == w->holder, .mode.is_known = true},
					.state = find_state(w, i),
					.reported = find_state(w, i)});
	}
	return f;
}

static void step_service(struct world *w, int i)
{
	struct node *n = &w->nodes[i];

	if (w->holder == NONE && n->is_candidate && find_state(w, i) == REPORT_STANDBY) {
		w->holder = i;
	} else if (w->holder == i && (n->is_drained || (n->is_broken && !w->is_running))) {
		n->has_failed = n->is_broken;
		w->holder = NONE;
		w->is_running = false;
	} else if (w->holder == i) {
		w->is_running = true;
	}
}

static void end_drain(struct world *w, int i, bool is_done)
{
	struct node *n = &w->nodes[i];

	n->is_draining = false;
	n->is_down = n->is_drained = is_done;
	if (w->restart_holder == i)
		w->restart_holder = NONE;
	safe_drain_deinit(&n->drain);
}

static void check_safe_to_stop(const struct world *w, int self)
{
	int staying = 0;

	for (int i = 0; i < w->count; i++)
		staying += i != self && !w->nodes[i].is_down;
	assert_true(2 * staying > w->count);
	assert_true(w->nodes[self].is_drained);
	assert_int_not_equal(w->holder, self);
	if (w->nodes[self].held_service)
		assert_true(w->is_running);
}

static void step_drain(struct world *w, int i)
{
	struct node_facts f = collect_facts(w, i);
	struct node *n = &w->nodes[i];

	safe_drain_advance(&n->drain, &f, w->now_ms);
	if (n->drain.wants_restart_lease && w->restart_holder == NONE)
		w->restart_holder = i;
	if (!n->drain.wants_restart_lease && w->restart_holder == i)
		w->restart_holder = NONE;
	if (n->drain.step == SAFE_DRAIN_ANNOUNCE) {
		assert_int_equal(node_facts_find_lease(&f, LEASE_RESTART)->here, LEASES_HELD);
		n->held_service = w->holder == i;
		assert_true(!n->held_service || f.services[0].standby_count > 0);
		assert_true(w->is_running || !f.services[0].is_standby || f.services[0].standby_count > 1);
		n->is_drained = true;
		safe_drain_note_announced(&n->drain);
	} else if (n->drain.step == SAFE_DRAIN_DONE) {
		check_safe_to_stop(w, i);
		w->done_count++;
		end_drain(w, i, true);
	} else if (n->drain.step == SAFE_DRAIN_FAILED) {
		assert_false(w->is_running);
		w->failed_count++;
		end_drain(w, i, false);
	} else if (n->drain.step == SAFE_DRAIN_CHECK && !n->drain.is_announced) {
		assert_int_not_equal(w->restart_holder, i); /* it does not hold up the others */
	}
	node_facts_deinit(&f);
}

static void step_operator(struct world *w, int i)
{
	struct node *n = &w->nodes[i];

	if (n->is_down) {
		n->is_down = n->is_drained = n->has_failed = false;
	} else if (n->is_draining) { /* a timeout */
		end_drain(w, i, false);
	} else {
		n->is_draining = true;
		safe_drain_init(&n->drain, OPERATION_DRAIN);
	}
}

static void run_world(struct world *w, struct rng *rng)
{
	w->count = 3 + (int)rng_below(rng, NODES_MAX - 2);
	for (int i = 0; i < w->count; i++) {
		w->nodes[i].is_candidate = i < 2 || rng_below(rng, 2) == 0;
		w->nodes[i].is_broken = i > 0 && rng_below(rng, 3) == 0;
	}
	for (int step = 0; step < STEPS; step++, w->now_ms += SAFE_DRAIN_POLL_MS) {
		int i = (int)rng_below(rng, (uint64_t)w->count);
		uint64_t action = rng_below(rng, 20);

		if (action == 0)
			step_operator(w, i);
		else if (action < 8)
			step_service(w, i);
		else if (w->nodes[i].is_draining)
			step_drain(w, i);
	}
	for (int i = 0; i < w->count; i++)
		if (w->nodes[i].is_draining)
			end_drain(w, i, false);
}

static void concurrent_drains_keep_quorum_and_end_only_when_the_service_runs(void **state)
{
	size_t done_count = 0, failed_count = 0;

	(void)state;
	for (uint64_t seed = 0; seed < SEEDS; seed++) {
		struct world w = {.holder = 0, .is_running = true, .restart_holder = NONE, .lacks_check = seed % 2};
		struct rng_seeded seeded;

		rng_seed(&seeded, seed);
		run_world(&w, &seeded.rng);
		done_count += w.done_count;
		failed_count += w.failed_count;
	}
	assert_true(done_count > SEEDS);
	assert_true(failed_count > SEEDS / 10);
}

static enum safe_drain_step advance(struct safe_drain *d, struct world *w, int64_t ms)
{
	struct node_facts f = collect_facts(w, 0);

	w->now_ms += ms;
	safe_drain_advance(d, &f, w->now_ms);
	node_facts_deinit(&f);
	return d->step;
}

static struct world begin_drain(struct safe_drain *d)
{
	struct world w = {.nodes = {{.is_candidate = true}, {.is_candidate = true}}, .count = 3, .is_running = true};

	safe_drain_init(d, OPERATION_DRAIN);
	assert_int_equal(advance(d, &w, 0), SAFE_DRAIN_ANNOUNCE);
	safe_drain_note_announced(d);
	w.nodes[0].is_drained = true;
	w.holder = NONE;
	w.is_running = false;
	return w;
}

static void a_standby_may_be_unready_for_a_moment(void **state)
{
	struct safe_drain d;
	struct world w = begin_drain(&d);

	(void)state;
	w.nodes[1].has_failed = true;
	assert_int_equal(advance(&d, &w, 0), SAFE_DRAIN_SERVICES);
	assert_int_equal(advance(&d, &w, SAFE_DRAIN_FAILURE_MS - 1), SAFE_DRAIN_SERVICES);
	w.nodes[1].has_failed = false;
	assert_int_equal(advance(&d, &w, 1), SAFE_DRAIN_SERVICES);
	w.nodes[1].has_failed = true;
	assert_int_equal(advance(&d, &w, SAFE_DRAIN_FAILURE_MS), SAFE_DRAIN_SERVICES);
	assert_int_equal(advance(&d, &w, SAFE_DRAIN_FAILURE_MS), SAFE_DRAIN_FAILED);
	safe_drain_deinit(&d);
}

static void a_program_without_a_check_must_have_proven_itself(void **state)
{
	struct safe_drain d;
	struct world w = begin_drain(&d);

	(void)state;
	w.holder = 1;
	w.lacks_check = true;
	w.is_running = false;
	assert_int_equal(advance(&d, &w, 60000), SAFE_DRAIN_SERVICES);
	w.is_running = true;
	assert_int_equal(advance(&d, &w, 1), SAFE_DRAIN_DONE);
	safe_drain_deinit(&d);
}

static void the_end_needs_quorum_the_restart_lease_and_the_flag_once_more(void **state)
{
	struct safe_drain d;
	struct world w = begin_drain(&d);

	(void)state;
	w.holder = 1;
	w.is_running = true;
	w.nodes[2].is_down = true;
	assert_int_equal(advance(&d, &w, 0), SAFE_DRAIN_CHECK);
	w.nodes[2].is_down = false;
	w.restart_holder = 1;
	assert_int_equal(advance(&d, &w, 0), SAFE_DRAIN_RESTART_LEASE);
	w.restart_holder = 0;
	w.nodes[0].is_drained = false;
	assert_int_equal(advance(&d, &w, 0), SAFE_DRAIN_FAILED);
	safe_drain_deinit(&d);
}

static void a_database_is_handed_over_only_once_new_failover_slots_are_reported(void **state)
{
	struct world w = {.nodes = {{.is_candidate = true}, {.is_candidate = true}}, .count = 3, .is_running = true};
	struct safe_drain d;

	(void)state;
	w.syncs_slots = true;
	safe_drain_init(&d, OPERATION_DRAIN);
	assert_int_equal(advance(&d, &w, 0), SAFE_DRAIN_CHECK);
	assert_int_equal(advance(&d, &w, PG_STATUS_SLOTS_MS - 1), SAFE_DRAIN_CHECK);
	w.nodes[1].has_failed = true;
	assert_int_equal(advance(&d, &w, 1), SAFE_DRAIN_CHECK);
	w.nodes[1].has_failed = false;
	assert_int_equal(advance(&d, &w, 0), SAFE_DRAIN_ANNOUNCE);
	safe_drain_deinit(&d);
}

/* Drains node 0, which knows the lease `l` unless that is NULL. */
static enum safe_drain_step advance_with_lease(struct safe_drain *d, const struct lease_facts *l, int64_t now_ms)
{
	const struct world w = {.count = 3, .holder = 1, .is_running = true, .nodes[1].is_candidate = true};
	struct node_facts f = collect_facts(&w, 0);

	f.is_drained = d->is_announced;
	if (l)
		*node_facts_add_lease(&f, l->name) = *l;
	if (d->handovers.count > 0)
		d->handovers.entries[0].is_taken = true;
	safe_drain_advance(d, &f, now_ms);
	node_facts_deinit(&f);
	return d->step;
}

static void the_successor_of_a_command_must_keep_its_lease(void **state)
{
	const struct lease_facts here = {.name = "poll", .here = LEASES_HELD, .waiter_count = 1, .holder_token = 1};
	const struct lease_facts moved = {.name = "poll", .holder_token = 2};

	(void)state;
	for (int variant = 0; variant < 4; variant++) {
		const struct lease_facts *later = variant & 1 ? &moved : NULL;
		struct safe_drain d;

		safe_drain_init(&d, OPERATION_DRAIN);
		d.is_immediate = variant & 2;
		assert_int_equal(advance_with_lease(&d, &here, 0), SAFE_DRAIN_ANNOUNCE);
		safe_drain_note_announced(&d);
		assert_int_equal(advance_with_lease(&d, &moved, 1), SAFE_DRAIN_LEASES);
		assert_int_equal(advance_with_lease(&d, later, SAFE_DRAIN_PROOF_MS), SAFE_DRAIN_LEASES);
		assert_int_equal(advance_with_lease(&d, later, SAFE_DRAIN_PROOF_MS + SAFE_DRAIN_FAILURE_MS),
			later ? SAFE_DRAIN_DONE : SAFE_DRAIN_FAILED);
		safe_drain_deinit(&d);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(concurrent_drains_keep_quorum_and_end_only_when_the_service_runs),
		cmocka_unit_test(a_database_is_handed_over_only_once_new_failover_slots_are_reported),
		cmocka_unit_test(the_successor_of_a_command_must_keep_its_lease),
		cmocka_unit_test(a_standby_may_be_unready_for_a_moment),
		cmocka_unit_test(a_program_without_a_check_must_have_proven_itself),
		cmocka_unit_test(the_end_needs_quorum_the_restart_lease_and_the_flag_once_more),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
