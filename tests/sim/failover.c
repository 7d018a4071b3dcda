/* SPDX-License-Identifier: Apache-2.0 */
/* failover.c: membership, failure detection, leases, the service registry and the failover policy together, on one
 * network with the daemon's stream limits. A service never runs on two nodes at once. When the faults are over, it runs
 * again and every member names its holder. Every member with quorum reports an outage within the time that
 * docs/guides/monitoring.md states, and none reports one of a service that works. A stopped service stays stopped.
 *
 * Every machine is a candidate for every service. */
#include <stdio.h>
#include <stdlib.h>

#include "daemon/cluster/drive.h"
#include "proto/base/mem.h"
#include "proto/service/registry/order.h"
#include "proto/yamux/churn.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"
#include "tests/lib/service_sim.h"
#include "tests/lib/town_parts.h"

#define SEEDS       8
#define FAULTS      30 /* in each cluster */
#define MACHINES    5
#define STEP_MS     SERVICE_SIM_STEP_MS
#define RECOVERY_MS (POLICY_BACKOFF_MS_MAX + 60000)
#define STATED_MS   20000 /* without service, until every member with quorum reports an outage */
#define NOTICE_MS   10000 /* of service, until none does; a holder that is cut off is healthy for up to 4.5 s */
#define NODE(i)     (1u << (i))

struct cluster {
	struct lease_sim *s;
	struct service_sim services;
	bool fails_check[MACHINES]; /* fault */

	/* For how long each has been so. */
	int64_t served_ms[SIM_NAMES_MAX], unserved_ms[SIM_NAMES_MAX], quorum_ms[MACHINES];
	unsigned outage_checks;
};

static struct cluster *c;

/* The first service has the default term of a command, and the others that of an address. */
static int64_t term_of(unsigned name)
{
	return name == 0 ? LEASE_TERM_MS : 1000;
}

static mono_t read_clock(unsigned i)
{
	return sim_mono(c->s, &c->s->nodes[i]);
}

static bool is_awake(unsigned i)
{
	return c->s->nodes[i].leases && !c->s->nodes[i].is_frozen;
}

/* Returns -1 if the service runs nowhere. */
static int find_holder(unsigned name)
{
	return service_sim_find_holder(&c->services, name);
}

/* ---- outages ---- */

static void print_views(unsigned members)
{
	struct registry_candidate candidate;
	struct registry_view view;

	for (unsigned name = 0; name < c->services.count; name++)
		for (unsigned i = 0; i < MACHINES; i++) {
			const struct registry *r = c->s->nodes[i].registry;

			if (!(members & NODE(i)) || !registry_get(r, sim_names[name], read_clock(i), &view))
				continue;
			print_message("%s runs on %d; node %u sees it %s on %d with token %llu\n", sim_names[name],
				find_holder(name), i, registry_state_name(view.state),
				town_index_of(c->s->town, &view.holder), (unsigned long long)view.token);
			for (size_t k = 0; registry_candidate_at(r, sim_names[name], k, read_clock(i), &candidate); k++)
				print_message("  node %d is %s with token %llu %s\n",
					town_index_of(c->s->town, &candidate.peer), report_state_name(candidate.state),
					(unsigned long long)candidate.report->token, candidate.reason);
		}
}

static void fail_view(unsigned i, const char *problem)
{
	print_message("node %u is %s\n", i, core_state_name(town_state(c->s->town, i)));
	print_views(NODE(i));
	sim_fail(c->s, "%s (n%u)", problem, i);
}

static void check_outage(unsigned i, unsigned name)
{
	struct registry_view view;

	if (!registry_get(c->s->nodes[i].registry, sim_names[name], read_clock(i), &view))
		return;
	if (c->unserved_ms[name] >= STATED_MS && c->quorum_ms[i] >= STATED_MS) {
		c->outage_checks++;
		if (!view.outage.is_down)
			fail_view(i, "a member with quorum does not report an outage");
	}
	if (c->served_ms[name] >= NOTICE_MS && view.outage.is_down)
		fail_view(i, "a member reports an outage of a service that works");
}

static void check_outages(void)
{
	for (unsigned i = 0; i < MACHINES; i++) {
		bool has_quorum = is_awake(i) && town_state(c->s->town, i) == CORE_HEALTHY;

		c->quorum_ms[i] = has_quorum ? c->quorum_ms[i] + STEP_MS : 0;
	}
	for (unsigned name = 0; name < c->services.count; name++) {
		int holder = find_holder(name);
		bool is_served = holder >= 0 && !c->fails_check[holder];

		c->unserved_ms[name] = is_served ? 0 : c->unserved_ms[name] + STEP_MS;
		/* A holder that is cut off or has no daemon serves until its lease ends, but no member knows that. */
		c->served_ms[name] = is_served && c->quorum_ms[holder] > 0 ? c->served_ms[name] + STEP_MS : 0;
		for (unsigned i = 0; i < MACHINES; i++)
			if (is_awake(i))
				check_outage(i, name);
	}
}

/* ---- the cluster ---- */

static void run_for(int64_t ms)
{
	for (unsigned i = 0; i < MACHINES; i++) {
		sim_watch_fault(i, "failing check", c->fails_check[i]);
		for (unsigned name = 0; name < c->services.count; name++)
			c->services.supervisors[i][name].fails_check = c->fails_check[i];
	}
	for (; ms > 0; ms -= STEP_MS) {
		service_sim_step(&c->services);
		check_outages();
	}
}

static void power_on(unsigned i)
{
	service_sim_start_daemon(&c->services, i);
	for (unsigned name = 0; name < c->services.count; name++)
		service_sim_start_supervisor(&c->services, i, name,
			&(struct sim_supervisor_opts){.term_ms = term_of(name), .check = POLICY_EVERYWHERE});
}

static void power_off(unsigned i)
{
	service_sim_power_off(&c->services, i);
}

/* Returns what is not yet as it should be in a cluster of these members; NULL if everything is. */
static const char *find_problem(unsigned members)
{
	struct registry_view view;

	for (unsigned i = 0; i < MACHINES; i++) {
		if (!(members & NODE(i)))
			continue;
		if (town_state(c->s->town, i) != CORE_HEALTHY)
			return "a member is not healthy";
		if (sim_phase(c->s, i) != LEASES_PHASE_AGREED)
			return "the voters do not follow the membership";
		for (unsigned name = 0; name < c->services.count; name++) {
			int holder = find_holder(name);

			if (holder < 0 || !(members & NODE(holder)))
				return "a service does not run on a member";
			if (!registry_get(c->s->nodes[i].registry, sim_names[name], read_clock(i), &view) ||
				view.state != REGISTRY_STATE_RUNNING ||
				!peer_id_eq(&view.holder, &c->s->nodes[holder].id))
				return "a member does not know where a service runs";
		}
	}
	return NULL;
}

static void await_services(unsigned members, int64_t limit_ms)
{
	for (int64_t ms = 0; ms < limit_ms && find_problem(members); ms += STEP_MS)
		run_for(STEP_MS);
	if (!find_problem(members))
		return;
	print_views(members);
	sim_fail(c->s, "%s", find_problem(members));
}

/* Three members. Odd seeds use QUIC, and even ones TCP. */
static void start_cluster(uint64_t seed, unsigned service_count)
{
	c = xcalloc(1, sizeof(*c));
	c->s = c->services.s = sim_new_with_cores(seed, NODE(3) - 1, seed % 2);
	c->services.count = service_count;
	c->services.polls = true;
	sim_run(c->s, 3000);
	for (unsigned i = 0; i < 3; i++)
		power_on(i);
}

static int end_cluster(void **state)
{
	(void)state;
	if (c) {
		service_sim_deinit(&c->services);
		sim_free(c->s);
	}
	free(c);
	c = NULL;
	return 0;
}

/* ---- random faults ---- */

/* Adds or removes one machine, and keeps at least three members. */
static void change_members(unsigned i)
{
	struct lease_sim *s = c->s;
	unsigned mask;

	if (!is_awake(i) || s->nodes[i].list != s->list_count - 1)
		return;
	mask = s->masks[s->nodes[i].list];
	if (!(mask & NODE(i)))
		return;
	mask ^= NODE((i + 1 + sim_random(s, MACHINES - 1)) % MACHINES);
	if (__builtin_popcount(mask) >= 3)
		sim_publish(s, i, mask, 0, false);
}

static void repair_machine(unsigned i)
{
	struct sim_node *n = &c->s->nodes[i];

	n->is_frozen = n->disk_fails = c->fails_check[i] = false;
	n->disk_delay_ms = 0;
	power_on(i);
}

static void inject_fault(void)
{
	struct lease_sim *s = c->s;
	int holder = find_holder((unsigned)sim_random(s, c->services.count));
	unsigned i = holder >= 0 && sim_random(s, 2) ? (unsigned)holder : (unsigned)sim_random(s, MACHINES);
	unsigned kind = (unsigned)sim_random(s, 20);

	switch (kind) {
	case 0: power_off(i); break;
	case 1: sim_stop(s, i); break;
	case 2:
		sim_stop(s, i);
		run_for((int64_t)sim_random(s, 500));
		power_on(i);
		break;
	case 3: s->nodes[i].is_frozen = s->nodes[i].leases != NULL; break;
	case 4: sim_partition(s, NODE(i)); break;
	case 5: s->cut[i][(i + 1 + sim_random(s, MACHINES - 1)) % MACHINES] = true; break;
	case 6:
		s->loss_percent = (unsigned)sim_random(s, 2) * 5;
		s->delay_ms = 1 + (int64_t)sim_random(s, 40);
		break;
	case 7: s->nodes[i].disk_fails = true; break;
	case 8: s->nodes[i].disk_delay_ms = (int64_t)sim_random(s, 300); break;
	case 9: c->fails_check[i] = true; break;
	case 10:
	case 11:
	case 12:
	case 13: change_members(i); break;
	default:
		sim_heal(s);
		for (unsigned k = 0; k < MACHINES; k++)
			if (sim_random(s, 3))
				repair_machine(k);
		break;
	}
}

/* Returns the number of membership changes. */
static unsigned run_short_faults(uint64_t seed)
{
	int newest = 0;

	start_cluster(seed, 2);
	for (int k = 0; k < FAULTS; k++) {
		run_for((int64_t)sim_random(c->s, sim_random(c->s, 2) ? 6000 : 300));
		inject_fault();
	}
	sim_heal(c->s);
	c->s->loss_percent = 0;
	c->s->delay_ms = 2;
	for (unsigned i = 0; i < MACHINES; i++)
		repair_machine(i);
	run_for(15000);
	for (unsigned i = 0; i < MACHINES; i++) /* a full disk may have refused the last snapshot */
		newest = c->s->nodes[i].list > newest ? c->s->nodes[i].list : newest;
	await_services(c->s->masks[newest], RECOVERY_MS);
	return (unsigned)newest;
}

static void never_two_running_and_all_agree_after_the_faults(void **state)
{
	unsigned clusters = 0, starts = 0, changes = 0;
	uint64_t downs = 0;

	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS); seed++, clusters++) {
		changes += run_short_faults(seed);
		starts += c->services.starts;
		downs += town_count(c->s->town).downs;
		(void)end_cluster(state);
	}
	printf("%u clusters, %u starts, %u membership changes, %llu members seen offline\n", clusters, starts, changes,
		(unsigned long long)downs);
	assert_true(clusters == 1 || (starts > 2 * clusters && changes > 0 && downs > 0));
}

/* Here the faults last long enough to become outages. run_for() checks the invariant. */
static void run_long_faults(uint64_t seed)
{
	start_cluster(seed, 2);
	for (int k = 0; k < FAULTS / 2; k++) {
		bool is_bad_release = sim_random(c->s, 5) == 0;

		for (unsigned i = 0; is_bad_release && i < MACHINES; i++)
			c->fails_check[i] = true;
		inject_fault();
		run_for((int64_t)sim_random(c->s, sim_random(c->s, 2) ? 2 * STATED_MS : 3000));
	}
}

static void every_member_with_quorum_reports_an_outage_and_only_that(void **state)
{
	unsigned clusters = 0, checks = 0;

	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS); seed++, clusters++) {
		run_long_faults(seed);
		checks += c->outage_checks;
		(void)end_cluster(state);
	}
	printf("%u clusters, %u checks during an outage\n", clusters, checks);
	assert_true(clusters == 1 || checks > 0);
}

/* In 70168, a member stalls during a failover. In the others, a holder with a full disk misses a membership change. */
static void rare_faults_cause_no_false_outage(void **state)
{
	static const uint64_t seeds[] = {70082, 70168, 70217, 70218, 70385, 70476, 70497, 70945, 70959, 109191368};

	for (size_t i = 0; i < sizeof(seeds) / sizeof(seeds[0]); i++) {
		(void)run_short_faults(seeds[i]);
		(void)end_cluster(state);
	}
	run_long_faults(70202);
}

static void a_holder_that_wakes_does_not_end_the_outage_that_it_caused(void **state)
{
	(void)state;
	run_long_faults(134672847);
}

static void a_member_that_is_added_again_while_its_disk_is_full_catches_up(void **state)
{
	(void)state;
	(void)run_short_faults(70279);
}

/* ---- scenarios ---- */

static void expect_starts(unsigned count)
{
	if (c->services.starts != count)
		sim_fail(c->s, "the services have started %u times instead of %u", c->services.starts, count);
}

/* Returns once the order has succeeded, as the command does. */
static void give_order(unsigned node, unsigned name, enum order_kind kind)
{
	struct registry *r = c->s->nodes[node].registry;
	struct registry_view view;
	struct order o;

	assert_ok(registry_order(
		r, sim_names[name], kind == ORDER_STOP, 0, NULL, sim_wall(c->s, &c->s->nodes[node]), read_clock(node)));
	assert_true(registry_get(sim_read_registry(c->s, node), sim_names[name], read_clock(node), &view));
	o = order_begin(&view, kind);
	o.number = view.order;
	for (int64_t ms = 0; order_check(&o, r, true, read_clock(node)).is_pending; ms += STEP_MS) {
		if (ms > RECOVERY_MS)
			sim_fail(c->s, "the %s does not end", order_kind_name(kind));
		service_sim_step(&c->services);
	}
	assert_null(order_check(&o, r, true, read_clock(node)).problem);
}

/* The returning node has crashed, was cut off, or has lost its database. The other two then fail in turn. */
static void a_candidate_that_never_hears_of_a_stop_does_not_start_the_service(void **state)
{
	const uint64_t first = seeds_first();

	for (uint64_t seed = first; seed < first + 6; seed++) {
		unsigned absent, operator, starts;

		start_cluster(seed, 2);
		await_services(NODE(3) - 1, 15000);
		absent = (unsigned)sim_random(c->s, 3);
		operator = (absent + 1 + (unsigned)sim_random(c->s, 2)) % 3;
		if (seed % 3 == 0)
			sim_partition(c->s, NODE(absent));
		else
			power_off(absent);
		if (seed % 3 == 1)
			sim_wipe(c->s, absent);
		c->s->nodes[absent].misses_records = true;
		run_for((int64_t)sim_random(c->s, 12000));
		for (unsigned name = 0; name < 2; name++)
			give_order(operator, name, ORDER_STOP);
		starts = c->services.starts;
		sim_heal(c->s);
		power_on(absent);
		for (int64_t ms = 0; ms < 60000; ms += STEP_MS) {
			const unsigned other = (absent + 1 + (unsigned)(ms / 15000 % 2)) % 3;

			if (ms % 15000 == 10000)
				power_off(other);
			if (ms % 15000 == 14000)
				power_on(other);
			service_sim_step(&c->services);
			expect_starts(starts);
		}
		c->s->nodes[absent].misses_records = false;
		for (unsigned name = 0; name < 2; name++)
			give_order(operator, name, ORDER_START);
		expect_starts(starts + 2);
		(void)end_cluster(state);
	}
}

static void a_dead_holder_is_replaced_and_its_replacement_takes_over(void **state)
{
	unsigned first, second, third, starts;
	struct registry_view view;

	(void)state;
	start_cluster(seeds_first(), 2);
	await_services(NODE(3) - 1, 5000);
	first = (unsigned)find_holder(1);

	power_off(first);
	run_for(term_of(1) + 200);
	assert_true(find_holder(1) >= 0); /* the lease does not wait for the failure detector */
	second = (unsigned)find_holder(1);
	third = 3 - first - second;
	run_for(4500); /* the limit of failure detection */
	await_services(NODE(second) | NODE(third), term_of(0));
	assert_false(town_sees(c->s->town, third, first));
	assert_true(registry_get(sim_read_registry(c->s, third), sim_names[1], read_clock(third), &view));
	assert_int_equal(view.failover_count, 1);
	assert_true(peer_id_eq(&view.failovers[0].from, &c->s->nodes[first].id));

	starts = c->services.starts;
	power_on(3);
	run_for(1000);
	sim_publish(c->s, third, NODE(second) | NODE(third) | NODE(3), 0, false);
	run_for(2000);
	await_services(NODE(second) | NODE(third) | NODE(3), 10000);
	expect_starts(starts);

	c->fails_check[third] = true;
	run_for(2000);
	power_off(second);
	run_for(term_of(1) + 200);
	assert_int_equal(find_holder(1), 3);
}

/* Machine 0 gets every service, because the checks of the others pass later. */
static void start_all_on_one_machine(uint64_t seed, unsigned count)
{
	start_cluster(seed, count);
	c->fails_check[1] = c->fails_check[2] = true;
	await_services(NODE(3) - 1, 15000);
	c->fails_check[1] = c->fails_check[2] = false;
	run_for(3000);
	for (unsigned name = 0; name < count; name++)
		assert_int_equal(find_holder(name), 0);
	expect_starts(count);
}

static void the_holder_continues_while_the_cluster_shrinks_to_one_member(void **state)
{
	for (uint64_t seed = seeds_first(); seed < seeds_end(100); seed++) {
		start_all_on_one_machine(seed, 2);
		for (unsigned last = 2; last > 0; last--) {
			sim_publish(c->s, 0, NODE(last) - 1, 0, false);
			run_for(2000);
			power_off(last);
			run_for(2 * term_of(0));
			await_services(NODE(last) - 1, 0);
			expect_starts(2);
		}
		(void)end_cluster(state);
	}
}

/* A removed member often reconnects fast enough to hide this fault. */
static void check_disconnection(unsigned i, const struct core_decision *d)
{
	if (d->kind == CORE_CLOSE && d->u.close == CLOSE_REMOVED && sim_phase(c->s, i) != LEASES_PHASE_AGREED)
		sim_note_violation(c->s, "n%u disconnects a removed member before the voters have changed", i);
}

/* Any member publishes, at any point between two renewals. */
static void the_holder_continues_when_any_other_members_are_removed(void **state)
{
	for (uint64_t seed = seeds_first(); seed < seeds_end(100); seed++) {
		start_all_on_one_machine(seed, 2);
		c->s->on_core_decision = check_disconnection;
		c->s->delay_ms = 1 + (int64_t)sim_random(c->s, 40);
		for (unsigned i = 0; i < 3; i++)
			c->s->nodes[i].disk_delay_ms = (int64_t)sim_random(c->s, 20);
		for (unsigned count = 3; count > 1;) {
			unsigned publisher = (unsigned)sim_random(c->s, count);

			count = 1 + (unsigned)sim_random(c->s, count - 1);
			run_for((int64_t)sim_random(c->s, 1000));
			sim_publish(c->s, publisher, NODE(count) - 1, 0, false);
			run_for(3000);
			expect_starts(2);
			await_services(NODE(count) - 1, 0);
		}
		(void)end_cluster(state);
	}
}

static void the_most_services_fail_over_within_one_and_a_half_seconds(void **state)
{
	for (uint64_t seed = seeds_first(); seed < seeds_end(2); seed++) {
		start_all_on_one_machine(seed, REGISTRY_SERVICES_MAX);
		power_off(0);
		run_for(1500);
		for (unsigned name = 1; name < REGISTRY_SERVICES_MAX; name++) /* the first has a long term */
			assert_true(find_holder(name) > 0);
		await_services(NODE(1) | NODE(2), term_of(0));
		expect_starts(2 * REGISTRY_SERVICES_MAX);
		assert_int_equal(town_count(c->s->town).refused_streams, 0);
		assert_int_equal(town_count(c->s->town).churn_excesses, 0);
		(void)end_cluster(state);
	}
}

static void a_stalled_channel_costs_no_lease(void **state)
{
	struct sim_node *holder;
	uint64_t stalled;

	(void)state;
	start_all_on_one_machine(seeds_first(), 4);
	power_off(2); /* every renewal now needs machine 1 */
	run_for(8000);
	holder = &c->s->nodes[0];
	holder->written_channel = 0;
	run_for(400);
	stalled = holder->stalled_channel = holder->written_channel;
	run_for(5000);
	assert_true(stalled > 0 && holder->written_channel > stalled);
	expect_starts(4);
	await_services(NODE(0) | NODE(1), 0);
}

static void send_requests(unsigned count)
{
	struct lease_ask ask = {
		.what = LEASE_LOOK, .name = "db", .term_ms = LEASE_TERM_MS};
	struct buf text = BUF_INIT;

	assert_ok(lease_ask_print(&text, &ask));
	while (count--)
		sim_send(c->s, 0, 1, false, buf_bytes(&text));
	buf_deinit(&text);
	sim_run(c->s, 10);
}

static void the_simulated_connections_have_the_limits_of_the_daemon(void **state)
{
	struct leases_status status;

	(void)state;
	start_cluster(1, 0);
	sim_run(c->s, 3000);
	send_requests(CONN_STREAMS_OUT_MAX);
	assert_int_equal(town_count(c->s->town).churn_excesses, 0);
	send_requests(YAMUX_OPENS_BURST - CONN_STREAMS_OUT_MAX + 2);
	assert_true(town_count(c->s->town).churn_excesses > 0);
	assert_int_equal(town_count(c->s->town).refused_streams, 0);
	(void)end_cluster(state);

	/* Each new lease waits for the slow disk, and its stream stays open meanwhile. */
	start_cluster(1, 0);
	leases_status(c->s->nodes[1].leases, &status);
	c->s->nodes[1].disk_delay_ms = 1000;
	for (unsigned name = 0; name <= DRIVE_PROTOCOL_STREAMS; name++) {
		struct lease_ask take = {
			.what = LEASE_TAKE, .token = 1, .term_ms = LEASE_TERM_MS, .epoch = status.epoch, .client = 1};
		struct buf text = BUF_INIT;

		assert_int_equal(town_count(c->s->town).refused_streams, 0);
		(void)snprintf(take.name, sizeof(take.name), "db%u", name);
		assert_ok(lease_ask_print(&text, &take));
		sim_send(c->s, 0, 1, false, buf_bytes(&text));
		buf_deinit(&text);
		sim_run(c->s, 30);
	}
	assert_true(town_count(c->s->town).refused_streams > 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(never_two_running_and_all_agree_after_the_faults, end_cluster),
		cmocka_unit_test_teardown(every_member_with_quorum_reports_an_outage_and_only_that, end_cluster),
		cmocka_unit_test_teardown(rare_faults_cause_no_false_outage, end_cluster),
		cmocka_unit_test_teardown(a_holder_that_wakes_does_not_end_the_outage_that_it_caused, end_cluster),
		cmocka_unit_test_teardown(a_member_that_is_added_again_while_its_disk_is_full_catches_up, end_cluster),
		cmocka_unit_test_teardown(
			a_candidate_that_never_hears_of_a_stop_does_not_start_the_service, end_cluster),
		cmocka_unit_test_teardown(a_dead_holder_is_replaced_and_its_replacement_takes_over, end_cluster),
		cmocka_unit_test_teardown(the_holder_continues_while_the_cluster_shrinks_to_one_member, end_cluster),
		cmocka_unit_test_teardown(the_holder_continues_when_any_other_members_are_removed, end_cluster),
		cmocka_unit_test_teardown(the_most_services_fail_over_within_one_and_a_half_seconds, end_cluster),
		cmocka_unit_test_teardown(a_stalled_channel_costs_no_lease, end_cluster),
		cmocka_unit_test_teardown(the_simulated_connections_have_the_limits_of_the_daemon, end_cluster),
	};

	return sim_run_tests(tests, NULL);
}
