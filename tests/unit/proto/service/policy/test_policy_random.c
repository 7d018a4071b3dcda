/* SPDX-License-Identifier: Apache-2.0 */
/* Gives the policy random facts in a random order, also facts that no working resource or daemon would report. No
 * assertion of the policy may fail, and these rules must hold:
 *
 * - A resource starts only under a valid lease, and the lease is given back only after every resource has stopped.
 * - The reported states follow each other as policy.h describes.
 * - Without a new fact, nothing happens before the deadline, and the deadline is in the future.
 *
 * SEEDS=100000 runs more seeds. */
#include "proto/service/policy/policy.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/rng.h"
#include "tests/lib/p2ptest.h"

#define SEEDS         300
#define FACTS         600 /* of each seed */
#define RESOURCES     4
#define CHECKS        3
#define PEERS         3
#define DECISIONS_MAX 100 /* at one time; more would be a busy loop */
#define WAKEUPS_MAX   40  /* between two facts */

static struct world {
	struct rng_seeded random;
	char seed[32];
	unsigned fault_rate; /* percent of the answers of resources, checks and the rank command */
	struct policy *p;
	struct policy_opts o;
	struct policy_view view;
	mono_t now;

	enum resource_state resources[RESOURCES];
	bool is_checking[CHECKS], is_ranking;
	struct policy_grant grant;
	bool has_lease;   /* from the grant until POLICY_RELEASE */
	bool is_revoked;  /* the lease was lost, asked for or has expired, so nothing may start before the next grant */
	bool has_started; /* under this lease */
} w;

static unsigned states_seen, decisions_seen; /* a bit for each */

#define REQUIRE(condition) assert_that(condition, w.seed)
#define PICK(...)          ((const int64_t[]){__VA_ARGS__}[draw(sizeof((int64_t[]){__VA_ARGS__}) / sizeof(int64_t))])

static size_t draw(size_t bound)
{
	return (size_t)rng_below(&w.random.rng, bound);
}

static bool chance(unsigned percent)
{
	return draw(100) < percent;
}

/* ---- facts ---- */

static void choose_reloadable_options(void)
{
	enum policy_check_kind check = POLICY_EVERYWHERE;

	for (size_t i = 0; i < w.o.resource_count; i++)
		if (w.o.resources[i].kind == POLICY_WORK)
			check = POLICY_SERVICE;
	w.o.check_count = draw(CHECKS + 1);
	for (size_t k = 0; k < w.o.check_count; k++) {
		w.o.checks[k].kind = PICK(POLICY_READY, POLICY_REQUIRED, check, check);
		w.o.checks[k].label = "check";
	}
	w.o.health.interval_ms = PICK(500, 4000, 60000);
	w.o.health.fall = PICK(1, 2);
	w.o.health.rise = PICK(1, 2);
	w.o.start_timeout_ms = PICK(100, 3000, 60000);
	w.o.failback_ms = PICK(0, 1000, 7000);
	w.o.priority = (int)draw(3);
	w.o.shuts_down_after_move = chance(2);
}

static void choose_options(void)
{
	w.o.resource_count = 1 + draw(RESOURCES);
	for (size_t i = 0; i < w.o.resource_count; i++) {
		w.o.resources[i].kind = PICK(POLICY_WORK, POLICY_ADDRESS, POLICY_ROUTE);
		w.o.resources[i].label = "resource";
	}
	if (w.o.resource_count > 1 && chance(30))
		w.o.resources[0].kind = POLICY_FENCE;
	w.o.term_ms = PICK(1000, 10000);
	w.o.rank_timeout_ms = PICK(0, 2000);
	w.o.needs_all_ranks = w.o.rank_timeout_ms && chance(50);
	w.o.can_preview_rank = w.o.rank_timeout_ms && chance(50);
	choose_reloadable_options();
}

static void reconfigure(void)
{
	size_t origins[CHECKS], old_count = w.o.check_count;

	choose_reloadable_options();
	for (size_t k = 0; k < CHECKS; k++) {
		origins[k] = old_count && chance(50) ? draw(old_count) : POLICY_NEW_CHECK;
		w.is_checking[k] = false;
	}
	policy_reconfigure(w.p, &w.o, origins);
}

static void set_resource(size_t i, enum resource_state state)
{
	if (chance(w.fault_rate))
		state = draw(RESOURCE_STUCK + 1);
	w.resources[i] = state;
	policy_set_resource(w.p, i, state, !chance(w.fault_rate), "fault");
}

static void step_resource(size_t i)
{
	if (w.resources[i] == RESOURCE_STARTING)
		set_resource(i, RESOURCE_RUNNING);
	else if (w.resources[i] == RESOURCE_STOPPING || w.resources[i] == RESOURCE_STUCK)
		set_resource(i, RESOURCE_STOPPED);
	else
		set_resource(i, w.resources[i]);
}

static void finish_check(size_t k)
{
	if (w.is_checking[k])
		policy_finish_check(w.p, k, !chance(2 * w.fault_rate), "fault");
	w.is_checking[k] = false;
}

static void finish_rank(void)
{
	if (w.is_ranking || chance(w.fault_rate))
		policy_finish_rank(w.p, (int64_t)draw(3), chance(2 * w.fault_rate) ? "fault" : NULL, w.now);
	w.is_ranking = false;
}

static void change_peer(void)
{
	size_t i = draw(PEERS);
	struct policy_peer *c = &w.view.peers[i];

	c->id[0] = (char)('b' + i);
	c->state = PICK(REPORT_STANDBY, REPORT_STANDBY, REPORT_STANDBY, REPORT_STANDBY, REPORT_NOT_READY,
		REPORT_BACKOFF, REPORT_ELECTING, REPORT_STARTING, REPORT_RUNNING, REPORT_FAILING, REPORT_STOPPED);
	c->priority = (int)draw(3);
	c->ready_since = mono_add_ms(w.now, -PICK(0, 5000));
	c->is_holder = chance(15);
	c->lacks_order = chance(20);
	c->token = w.grant.token + draw(3);
	c->rank_token = chance(70) ? w.grant.token : 0;
	c->rank = (int64_t)draw(4);
	if (chance(30))
		w.view.count = draw(PEERS + 1);
	policy_set_view(w.p, &w.view, w.now);
}

static void act_as_operator(void)
{
	struct policy_order *o = &w.view.order;

	w.view.is_paused = chance(40);
	w.view.is_catching_up = chance(20);
	if (o->is_stopped || chance(40)) {
		o->number++;
		o->is_stopped = chance(25);
		o->restart_token = chance(70) ? w.grant.token : draw(3);
	}
	policy_set_view(w.p, &w.view, w.now);
}

static void hold_lease(void)
{
	bool changes_token = w.has_lease && chance(3);

	if (!w.has_lease && !policy_status(w.p)->competes && chance(90))
		return;
	if (!w.has_lease) {
		w.is_revoked = false;
		w.has_started = false;
	}
	w.grant.is_seamless = chance(50);
	if (changes_token && !w.grant.is_seamless)
		w.is_revoked = true;
	if (changes_token || !w.has_lease)
		w.grant.token = w.grant.token && chance(5) ? 0 : w.grant.token + 1;
	w.grant.is_pinned = chance(w.has_lease ? 1 : 15);
	w.grant.stop_at = mono_add_ms(w.now, chance(3) ? 0 : PICK(700, 7000, 100000, 900000));
	w.grant.kill_at = mono_add_ms(w.grant.stop_at, PICK(0, 3000));
	w.has_lease = true;
	policy_hold_lease(w.p, &w.grant, w.now);
}

static void end_lease(void)
{
	w.is_revoked = true;
	if (chance(50)) {
		policy_lose_lease(w.p, mono_add_ms(w.now, PICK(0, 3000)), w.now);
	} else {
		enum report_cause cause = PICK(REPORT_CAUSE_MOVED, REPORT_CAUSE_DRAINED);

		policy_yield_lease(w.p, cause, chance(30));
	}
}

static void report_fact(void)
{
	size_t n = draw(1000);

	if (n < 300)
		step_resource(draw(w.o.resource_count));
	else if (n < 450)
		finish_check(draw(CHECKS));
	else if (n < 550)
		finish_rank();
	else if (n < 700)
		change_peer();
	else if (n < 900)
		hold_lease();
	else if (n < 950)
		act_as_operator();
	else if (n < 970)
		end_lease();
	else if (n < 980)
		policy_set_obstacle(w.p, chance(50) ? "drained" : NULL);
	else if (n < 990)
		policy_set_notice(w.p, chance(50) ? "notice" : NULL);
	else if (n < 999)
		reconfigure();
	else if (chance(30))
		policy_shut_down(w.p);
}

/* ---- decisions ---- */

static size_t count_resources(enum resource_state state)
{
	size_t count = 0;

	for (size_t i = 0; i < w.o.resource_count; i++)
		count += w.resources[i] == state;
	return count;
}

static void execute(const struct policy_decision *d)
{
	decisions_seen |= 1U << d->kind;
	switch (d->kind) {
	case POLICY_START:
		REQUIRE(w.has_lease && !w.is_revoked);
		w.has_started = true;
		set_resource(d->index, chance(60) ? RESOURCE_RUNNING : RESOURCE_STARTING);
		break;
	case POLICY_STOP: set_resource(d->index, chance(60) ? RESOURCE_STOPPED : RESOURCE_STOPPING); break;
	case POLICY_RUN_CHECK:
		w.is_checking[d->index] = true;
		if (chance(70))
			finish_check(d->index);
		break;
	case POLICY_CANCEL_CHECK: w.is_checking[d->index] = false; break;
	case POLICY_RUN_RANK: w.is_ranking = true; break;
	case POLICY_ALERT: REQUIRE(w.has_lease); break;
	case POLICY_RELEASE:
		REQUIRE(w.has_lease && count_resources(RESOURCE_STOPPED) == w.o.resource_count);
		w.has_lease = false;
		break;
	}
}

/* `has_lease` is false from the decision to release it. */
static void check_state(enum report_state state, bool has_lease)
{
	bool works = state == REPORT_ELECTING || state == REPORT_STARTING || state == REPORT_RUNNING ||
		     state == REPORT_FAILING;
	bool stops = state == REPORT_STOPPING || state == REPORT_STUCK;

	states_seen |= 1U << state;
	REQUIRE(has_lease == (works || stops));
	REQUIRE(!works || !w.is_revoked);
	REQUIRE(state != REPORT_ELECTING || !w.has_started);
	if (state == REPORT_RUNNING)
		REQUIRE(count_resources(RESOURCE_RUNNING) + count_resources(RESOURCE_STARTING) == w.o.resource_count);
}

static void run_policy(void)
{
	struct policy_decision d;

	if (mono_reached(w.grant.stop_at, w.now))
		w.is_revoked = true;
	for (unsigned count = 0; policy_next(w.p, w.now, &d); count++) {
		REQUIRE(count < DECISIONS_MAX);
		check_state(policy_status(w.p)->state, w.has_lease && d.kind != POLICY_RELEASE);
		execute(&d);
	}
	check_state(policy_status(w.p)->state, w.has_lease);
	REQUIRE(mono_before(w.now, policy_deadline(w.p)));
}

static void check_nothing_happens(mono_t at)
{
	struct policy_status before = *policy_status(w.p);
	const struct policy_status *after = policy_status(w.p);
	struct policy_decision d;

	w.now = at;
	REQUIRE(!policy_next(w.p, at, &d));
	REQUIRE(after->state == before.state && after->competes == before.competes);
	REQUIRE(after->abandons_stop == before.abandons_stop);
	REQUIRE(strcmp(after->reason, before.reason) == 0);
	REQUIRE(mono_cmp(after->backoff_until, before.backoff_until) == 0);
}

static void pass_time(int64_t ms)
{
	mono_t end = mono_add_ms(w.now, ms);

	for (unsigned count = 0; count < WAKEUPS_MAX; count++) {
		mono_t deadline = policy_deadline(w.p);

		if (mono_before(end, deadline)) {
			check_nothing_happens(end);
			return;
		}
		check_nothing_happens(mono_add_ns(deadline, -1));
		w.now = deadline;
		run_policy();
	}
}

static void run_seed(unsigned seed)
{
	w = (struct world){.now = {1000 * NS_PER_SEC}};
	rng_seed(&w.random, seed);
	(void)snprintf(w.seed, sizeof(w.seed), "seed %u", seed);
	w.fault_rate = PICK(1, 5, 20);
	choose_options();
	w.p = policy_new(&w.o);
	for (size_t i = 0; i < w.o.resource_count; i++)
		set_resource(i, RESOURCE_STOPPED);
	for (unsigned i = 0; i < FACTS; i++) {
		report_fact();
		if (chance(20)) /* several facts in one turn of the loop */
			continue;
		run_policy();
		if (chance(3)) /* the supervisor stalls, and misses its deadline */
			w.now = mono_add_ms(w.now, PICK(1000, 20000));
		else
			pass_time(PICK(0, 0, 10, 300, 1000, 2500, 13000));
	}
	policy_free(w.p);
}

static void random_facts_break_no_rule(void **state)
{
	const char *text = getenv("SEEDS");
	unsigned seeds = text ? (unsigned)strtoul(text, NULL, 10) : SEEDS;

	(void)state;
	for (unsigned seed = 0; seed < seeds; seed++)
		run_seed(seed);
	assert_int_equal(decisions_seen, (1U << (POLICY_RELEASE + 1)) - 1);
#define X(id, name) assert_that((states_seen & (1U << REPORT_##id)) != 0, name);
	REPORT_STATES(X)
#undef X
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(random_facts_break_no_rule)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
