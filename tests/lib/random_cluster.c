/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/random_cluster.h"

#include <stdio.h>
#include <stdlib.h>

#include "proto/base/mem.h"
#include "proto/p2pos/versions.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/town_parts.h"

#define NODE(i)       (1u << (i))
#define START_MS      2000  /* for the connections, and again for the first holders */
#define SETTLE_MS     20000 /* after the last fault */
#define SETTLE_CUT_MS 60000 /* two heartbeat intervals, if only non-voting members may connect two voters */

static bool one_in(struct random_cluster *c, unsigned n)
{
	return sim_random(c->s, n) == 0;
}

static bool draw_trait(struct random_cluster *c, enum cluster_trait trait, unsigned n)
{
	bool is_drawn = one_in(c, n);

	c->has_trait[trait] |= is_drawn;
	return is_drawn;
}

unsigned random_cluster_choose(struct random_cluster *c, unsigned set, unsigned count)
{
	while ((unsigned)__builtin_popcount(set) > count)
		set &= ~NODE(sim_random(c->s, c->size));
	return set;
}

static unsigned choose_one(struct random_cluster *c, unsigned set)
{
	return (unsigned)__builtin_ctz(random_cluster_choose(c, set, 1));
}

void random_cluster_run(struct random_cluster *c, int64_t ms)
{
	for (; ms > 0; ms -= SERVICE_SIM_STEP_MS) {
		service_sim_step(&c->services);
		for (unsigned name = 0; name < c->services.count; name++)
			if (c->databases >> name & 1)
				copies_sim_step(&c->copies[name], &c->services, name);
	}
}

unsigned random_cluster_find_served(const struct random_cluster *c)
{
	unsigned served = 0;

	for (unsigned name = 0; name < c->services.count; name++) {
		int holder = service_sim_find_holder(&c->services, name);
		const struct sim_supervisor *v = holder < 0 ? NULL : &c->services.supervisors[holder][name];

		if (!v || c->incomplete[name] & NODE(holder))
			continue;
		if (c->databases >> name & 1 && !c->copies[name].commits)
			continue;
		/* --ready says nothing about a service that runs already. */
		if (!v->fails_check || v->opts.check == POLICY_READY || c->in_maintenance[name] & NODE(holder))
			served |= 1u << name;
	}
	return served;
}

static void publish_metadata(struct random_cluster *c, unsigned i)
{
	struct town *t = c->s->town;
	const char name[] = {'n', (char)('0' + i), '\0'};
	const struct metadata m = {.name = bytes_str(name),
		.protocol = CLUSTER_PROTOCOL_VERSION,
		.drained_sec = c->s->nodes[i].is_drained ? town_wall(t, i).sec : 0};

	core_set_metadata(town_core(t, i), &m, town_wall(t, i), town_now(t));
	town_drain(t, &t->nodes[i]);
}

void random_cluster_drain(struct random_cluster *c, unsigned node)
{
	sim_drain(c->s, node, true);
	publish_metadata(c, node);
}

/* ---- the network ---- */

static void cut_link(struct random_cluster *c, unsigned a, unsigned b)
{
	c->s->cut[a][b] = c->s->cut[b][a] = true;
}

/* The servers behind NAT reach each other directly only if they share a router. */
static void draw_relays(struct random_cluster *c)
{
	unsigned hidden = random_cluster_choose(c, c->running, 2 + (unsigned)sim_random(c->s, c->size - 2));
	unsigned relays = random_cluster_choose(c, c->running & ~hidden, 1 + (unsigned)sim_random(c->s, 3));
	uint64_t routers[SIM_NODES] = {0};

	for (unsigned a = 0; a < c->size; a++) {
		if (relays & NODE(a))
			town_set_relay_role(c->s->town, a, TOWN_RELAY_SERVER);
		if (!(hidden & NODE(a)))
			continue;
		town_set_relay_role(c->s->town, a, TOWN_RELAY_CLIENT);
		routers[a] = 1 + sim_random(c->s, 6);
		for (unsigned b = 0; b < a; b++)
			if (routers[b] && routers[b] != routers[a])
				cut_link(c, a, b);
	}
}

static void draw_cuts(struct random_cluster *c)
{
	unsigned rarity = 2 + (unsigned)sim_random(c->s, 4);

	for (unsigned a = 0; a < c->size; a++)
		for (unsigned b = 0; b < a; b++)
			if (draw_trait(c, TRAIT_CUT, rarity))
				cut_link(c, a, b);
}

static bool has_circuit(const struct random_cluster *c)
{
	for (unsigned i = 0; i < c->size; i++)
		for (const struct wire *w = c->s->town->nodes[i].wires; w; w = w->next)
			if (w->up && net_find_relay(w->pipe) != NET_NOWHERE)
				return true;
	return false;
}

/* ---- services ---- */

static void draw_database(struct random_cluster *c, unsigned name)
{
	static const struct copies_sim modes[] = {
		{.quorum = 0}, {.quorum = 1}, {.quorum = 1}, {.quorum = 1, .has_async_fallback = true}, {.quorum = 2}};

	c->databases |= 1u << name;
	c->copies[name] = modes[sim_random(c->s, sizeof(modes) / sizeof(modes[0]))];
	c->copies[name].is_old = one_in(c, 8);
}

static void follow_holder(struct random_cluster *c, unsigned name)
{
	int holder = service_sim_find_holder(&c->services, name);
	const struct sim_supervisor *v;

	if (holder < 0)
		return;
	v = &c->services.supervisors[holder][name];
	if (c->incomplete[name] & NODE(holder)) /* clients use only its addresses from now on */
		c->incomplete[name] = 0;
	/* A pause asks that the holder keep the address whatever --check would say, so that counts as service. */
	if (c->paused >> name & 1 && v->fails_check && v->opts.check == POLICY_EVERYWHERE &&
		candidate_status(v->candidate)->policy->state == REPORT_RUNNING) {
		c->in_maintenance[name] = NODE(holder);
		c->has_trait[TRAIT_MAINTENANCE] = true;
	}
}

static void draw_service(struct random_cluster *c, unsigned name)
{
	static const int64_t terms_ms[] = {1000, 2000, 3000, LEASE_TERM_MS};
	static const enum policy_check_kind checks[] = {POLICY_EVERYWHERE, POLICY_READY, POLICY_REQUIRED};
	static const char *const summaries[RANDOM_SERVICES_MAX][2] = {
		{"address 192.0.2.10/24", "address 192.0.2.10/24, address 192.0.2.11/24"},
		{"address 192.0.2.20/24", "address 192.0.2.20/24, address 192.0.2.21/24"},
		{"address 192.0.2.30/24", "address 192.0.2.30/24, address 192.0.2.31/24"}};
	unsigned candidates = random_cluster_choose(c, c->running, 1 + (unsigned)sim_random(c->s, c->size + 1));
	bool has_priorities = one_in(c, 3);
	struct sim_supervisor_opts o = {.term_ms = terms_ms[sim_random(c->s, 4)]};

	c->terms_ms[name] = o.term_ms;
	o.check = checks[sim_random(c->s, 3)];
	o.has_tiebreaker = draw_trait(c, TRAIT_TIEBREAKER, c->size == 2 ? 2 : 6);
	if (!o.has_tiebreaker && draw_trait(c, TRAIT_DATABASE, 4)) {
		draw_database(c, name);
		o.check = POLICY_REQUIRED;
	} else if (draw_trait(c, TRAIT_INCOMPLETE, 8)) {
		c->incomplete[name] =
			random_cluster_choose(c, candidates, (unsigned)__builtin_popcount(candidates) * 2 / 3);
	}
	for (unsigned i = 0; i < c->size; i++) {
		o.summary = c->incomplete[name] & NODE(i) ? summaries[name][0] : summaries[name][1];
		o.priority = has_priorities ? (int)sim_random(c->s, 3) : 0;
		if (candidates & NODE(i))
			service_sim_start_supervisor(&c->services, i, name, &o);
	}
}

static void draw_order(struct random_cluster *c, unsigned name)
{
	struct sim_node *n = &c->s->nodes[choose_one(c, c->running)];
	const wall_t wall = sim_wall(c->s, n);
	const mono_t now = sim_mono(c->s, n);

	/* Both fail on a node that has not heard of the service. */
	if (one_in(c, 8) && registry_pause(n->registry, sim_names[name], true, NULL, wall, now) == 0) {
		c->has_trait[TRAIT_PAUSED] = true;
		c->paused |= 1u << name;
	}
	if (one_in(c, 12) && registry_order(n->registry, sim_names[name], true, 0, NULL, wall, now) == 0) {
		c->has_trait[TRAIT_STOPPED] = true;
		c->stopped |= 1u << name;
	}
	n->is_registry_due = true;
}

static void draw_candidate_fault(struct random_cluster *c, unsigned i, unsigned name)
{
	struct sim_supervisor *v = &c->services.supervisors[i][name];

	if (!v->candidate)
		return;
	v->fails_check = draw_trait(c, TRAIT_BROKEN, 8);
	v->misses_tiebreaker = v->opts.has_tiebreaker && draw_trait(c, TRAIT_SILENT_TIEBREAKER, 6);
	if (draw_trait(c, TRAIT_EXITED, 16))
		service_sim_stop_supervisor(&c->services, i, name);
}

static void draw_server_faults(struct random_cluster *c, unsigned i)
{
	for (unsigned name = 0; name < c->services.count; name++)
		draw_candidate_fault(c, i, name);
	if (draw_trait(c, TRAIT_DRAINED, 12))
		random_cluster_drain(c, i);
	if (c->running != NODE(i) && draw_trait(c, TRAIT_OFFLINE, 10)) {
		service_sim_power_off(&c->services, i);
		c->running &= ~NODE(i);
	}
}

/* ---- the cluster ---- */

static void draw_members(struct random_cluster *c)
{
	struct rng_seeded rng;
	unsigned old;

	rng_seed(&rng, c->seed << 8); /* the simulation draws from the seed itself */
	c->size = 2 + (unsigned)rng_below(&rng.rng, SIM_NODES - 1);
	c->has_trait[TRAIT_NON_VOTING] = rng_below(&rng.rng, 3) == 0;
	c->voters = c->running = NODE(c->size) - 1;
	if (c->has_trait[TRAIT_NON_VOTING])
		c->voters = 1 + (unsigned)rng_below(&rng.rng, c->running - 1);
	c->s = sim_new_with_exact_clocks(c->seed, c->running | SIM_NON_VOTING(c->running & ~c->voters), c->seed % 2);
	c->s->town->o.unchecked = c->s->town->o.untimed = true;
	old = draw_trait(c, TRAIT_OLD, 10) ? random_cluster_choose(c, c->running, 2) : 0;
	for (unsigned i = 0; i < c->size; i++) {
		if (!(old & NODE(i)))
			publish_metadata(c, i);
	}
}

struct random_cluster *random_cluster_new(uint64_t seed)
{
	struct random_cluster *c = xcalloc(1, sizeof(*c));

	c->seed = seed;
	draw_members(c);
	if (c->size > 2 && one_in(c, 3))
		draw_relays(c);
	if (one_in(c, 6)) /* links that have never worked */
		draw_cuts(c);
	sim_run(c->s, START_MS);

	c->services.s = c->s;
	c->services.count = one_in(c, 10) ? 0 : 1 + (unsigned)sim_random(c->s, RANDOM_SERVICES_MAX);
	for (unsigned name = 0; name < c->services.count; name++)
		draw_service(c, name);
	random_cluster_run(c, START_MS);
	for (unsigned name = 0; name < c->services.count; name++)
		draw_order(c, name);
	random_cluster_run(c, 500);

	if (one_in(c, 4))
		draw_cuts(c);
	for (unsigned i = 0; i < c->size; i++)
		draw_server_faults(c, i);
	random_cluster_run(c, c->has_trait[TRAIT_NON_VOTING] && c->has_trait[TRAIT_CUT] ? SETTLE_CUT_MS : SETTLE_MS);
	for (unsigned name = 0; name < c->services.count; name++)
		follow_holder(c, name);
	c->has_trait[TRAIT_CIRCUIT] = has_circuit(c);
	return c;
}

void random_cluster_free(struct random_cluster *c)
{
	if (!c)
		return;
	service_sim_deinit(&c->services);
	sim_free(c->s);
	free(c);
}

/* ---- its description ---- */

static void print_server(const struct random_cluster *c, unsigned i)
{
	const struct node *n = &c->s->town->nodes[i];

	printf("  n%u: %s, %s%s%s", i, c->voters & NODE(i) ? "voter" : "non-voting",
		n->up ? core_state_name(town_state(c->s->town, i)) : "off",
		c->s->nodes[i].is_drained ? ", drained" : "", n->relay_role == TOWN_RELAY_SERVER ? ", relay" : "");
	for (size_t k = 0; k < n->reservation_count; k++)
		printf(", client of n%u", n->reservations[k]);
	printf("%s", n->wires ? "; connected to" : "");
	for (const struct wire *w = n->wires; w; w = w->next) {
		printf(" n%u", w->other);
		if (net_find_relay(w->pipe) != NET_NOWHERE)
			printf("(via n%u)", net_find_relay(w->pipe));
	}
	printf("\n");
}

static void print_candidate(const struct random_cluster *c, unsigned i, unsigned name)
{
	const struct sim_supervisor *v = &c->services.supervisors[i][name];
	const struct policy_status *s = candidate_status(v->candidate)->policy;

	printf("      %s %s, token %llu, term %lld ms%s%s%s%s%s%s %s\n", sim_names[name], report_state_name(s->state),
		(unsigned long long)s->token, (long long)v->opts.term_ms, v->fails_check ? ", broken" : "",
		v->opts.has_tiebreaker ? ", tiebreaker" : "", v->misses_tiebreaker ? " silent" : "",
		s->reason[0] ? ": " : "", s->reason, c->incomplete[name] & NODE(i) ? "; incomplete" : "", v->copy);
}

void random_cluster_print(const struct random_cluster *c)
{
	for (unsigned i = 0; i < c->size; i++) {
		print_server(c, i);
		for (unsigned name = 0; name < c->services.count; name++)
			if (c->services.supervisors[i][name].candidate)
				print_candidate(c, i, name);
	}
}
