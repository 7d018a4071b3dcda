/* SPDX-License-Identifier: Apache-2.0 */
/* lease_sim.c: the simulated machines, their faults, and the actions of operators. */
#include "tests/lib/lease_sim_private.h"

#include <stdlib.h>

#include "proto/base/mem.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

const char *const sim_names[SIM_NAMES] = {"db", "vip"};

uint64_t sim_random(struct lease_sim *s, uint64_t below)
{
	return below ? rng_below(&s->rng.rng, below) : 0;
}

mono_t sim_mono(const struct lease_sim *s, const struct sim_node *n)
{
	return (mono_t){n->mono_offset + (int64_t)((double)s->now * n->rate)};
}

wall_t sim_wall(const struct lease_sim *s, const struct sim_node *n)
{
	/* Follows the monotonic clock, so that only `wall_offset` makes a step. */
	return wall_add_ns((wall_t){1800000000, 0}, (int64_t)((double)s->now * n->rate) + n->wall_offset);
}

/* ---- machines and links ---- */

static void connect_nodes(struct lease_sim *s, unsigned a, unsigned b)
{
	for (unsigned k = 0; k < 2 && a != b && !s->cut[a][b] &&
		sim_is_awake(&s->nodes[a]) && sim_is_awake(&s->nodes[b]); k++) {
		unsigned node = k ? a : b;

		leases_met(s->nodes[node].leases, &s->nodes[k ? b : a].id, CLOCKS(s, &s->nodes[node]));
		sim_pump(s, node);
	}
}

void sim_start(struct lease_sim *s, unsigned node)
{
	struct sim_node *n = &s->nodes[node];
	struct leases_opts o = {.identity = &n->key,
		.rng = &n->rng.rng,
		.kept = n->disk.names,
		.kept_count = n->disk.count,
		.record = n->is_old ? BYTES_NONE : buf_bytes(&n->disk.record),
		.origin = n->is_old ? LEASES_ORIGIN_STORED : n->origin};
	int64_t early_ms = s->bug == SIM_BUG_FORGETFUL_DISK ? LEASE_TERM_MS_MAX : 0;
	struct buf values = BUF_INIT;

	if (n->leases)
		return;
	for (unsigned name = 0; name < SIM_NAMES; name++)
		assert_ok(buf_put(&values, buf_bytes(&n->disk.values[name])));
	o.values = buf_bytes(&values);
	if (early_ms)
		o.kept_count = 0;
	n->life = (n->life + 1) & 0xFFFF;
	n->leases = leases_new(
		&o, wall_add_ns(sim_wall(s, n), -early_ms * NS_PER_MS), mono_add_ms(sim_mono(s, n), -early_ms));
	buf_deinit(&values);
	/* Until the record is written, the database is as empty as it was. */
	n->origin = n->origin == LEASES_ORIGIN_NEW_KEY && !n->is_old ? LEASES_ORIGIN_LOST : o.origin;
	sim_set_list(s, node, n->list);
	for (unsigned name = 0; name < SIM_NAMES; name++) {
		struct sim_client *c = &n->clients[name];

		/* Work that has been asked to stop keeps its lease until that runs out. */
		if (c->state == CLIENT_STOPPING ||
			(c->state == CLIENT_RUNNING &&
				!mono_before(mono_add_ms(sim_mono(s, n), c->want.margin_ms), c->until))) {
			c->losses += c->state == CLIENT_RUNNING;
			c->state = c->restarts ? CLIENT_WAITING : CLIENT_IDLE;
		}
		if (c->state != CLIENT_IDLE)
			sim_request_lease(s, node, name);
	}
	for (unsigned i = 0; i < SIM_NODES; i++)
		connect_nodes(s, node, i);
}

void sim_stop(struct lease_sim *s, unsigned node)
{
	struct sim_node *n = &s->nodes[node];

	for (unsigned name = 0; n->leases && name < SIM_NAMES; name++) {
		struct leases_view v = sim_view(s, node, name);

		if (v.hard_ms > 0) {
			n->clients[name].until = mono_add_ms(sim_mono(s, n), v.hard_ms);
			n->clients[name].want.own = v.own;
		}
	}
	leases_free(n->leases);
	n->leases = NULL;
	n->is_frozen = false;
}

void sim_power_off(struct lease_sim *s, unsigned node)
{
	sim_stop(s, node);
	for (unsigned name = 0; name < SIM_NAMES; name++)
		s->nodes[node].clients[name].until = MONO_ZERO;
	s->nodes[node].mono_offset = (int64_t)(1000 + sim_random(s, 1000)) * NS_PER_SEC;
}

void sim_wipe(struct lease_sim *s, unsigned node)
{
	struct sim_node *n = &s->nodes[node];

	assert_null(n->leases);
	n->disk.count = 0;
	buf_truncate(&n->disk.record, 0);
	for (unsigned name = 0; name < SIM_NAMES; name++)
		buf_truncate(&n->disk.values[name], 0);
	n->origin = LEASES_ORIGIN_LOST;
	n->list = -1;
}

void sim_pause(struct lease_sim *s, unsigned node, int64_t ms)
{
	struct sim_node *n = &s->nodes[node];

	n->is_frozen = true;
	sim_run(s, ms);
	n->is_frozen = false;
	n->mono_offset -= ms * NS_PER_MS;
	n->wall_offset -= ms * NS_PER_MS;
	sim_pump(s, node);
	for (unsigned i = 0; i < SIM_NODES; i++)
		connect_nodes(s, node, i);
}

void sim_partition(struct lease_sim *s, unsigned mask)
{
	for (unsigned a = 0; a < SIM_NODES; a++)
		for (unsigned b = 0; b < SIM_NODES; b++)
			s->cut[a][b] |= (mask >> a & 1) != (mask >> b & 1);
}

void sim_heal(struct lease_sim *s)
{
	for (unsigned a = 0; a < SIM_NODES; a++)
		for (unsigned b = 0; b < a; b++)
			if (s->cut[a][b] || s->cut[b][a]) {
				s->cut[a][b] = s->cut[b][a] = false;
				connect_nodes(s, a, b);
			}
}

/* ---- operators ---- */

static int build_list(struct lease_sim *s, unsigned mask, int64_t reset)
{
	struct admin_proof proof = proof_for("sim", 9, 8, "2020-01-01T00:00:00Z", "2120-01-01T00:00:00Z");
	struct key_pair admin = person(9);
	struct member_list members = {0};
	struct snapshot *list = &s->lists[s->list_count];

	assert_true(s->list_count < SIM_LISTS);
	for (unsigned i = 0; i < SIM_NODES; i++)
		if (mask >> i & 1)
			assert_ok(member_list_add(&members, &s->nodes[i].id));
	assert_ok(snapshot_build(list, "sim", (wall_t){1700000000 + s->list_count, 0}, &members, &proof, &admin, NULL));
	member_list_deinit(&members);
	list->reset.number = reset;
	list->chain = (struct chain){.is_given = true, .is_first = s->list_count == 0};
	s->masks[s->list_count] = mask;
	return s->list_count++;
}

void sim_publish(struct lease_sim *s, unsigned node, unsigned mask, int64_t reset, bool force)
{
	sim_set_list(s, node, build_list(s, mask, reset));
	if (force)
		leases_force(s->nodes[node].leases, CLOCKS(s, &s->nodes[node]));
	sim_pump(s, node);
}

void sim_drain(struct lease_sim *s, unsigned node, bool on)
{
	leases_drain(s->nodes[node].leases, on, CLOCKS(s, &s->nodes[node]));
	sim_pump(s, node);
}

void sim_transfer(struct lease_sim *s, unsigned node, unsigned name, unsigned to)
{
	assert_ok(leases_move(s->nodes[node].leases, sim_names[name], &s->nodes[to].id));
	sim_pump(s, node);
}

struct leases_view sim_view(const struct lease_sim *s, unsigned node, unsigned name)
{
	struct leases_view v;

	(void)leases_get(s->nodes[node].leases, sim_names[name], sim_mono(s, &s->nodes[node]), &v);
	return v;
}

enum leases_phase sim_phase(const struct lease_sim *s, unsigned node)
{
	struct leases_status status;

	leases_status(s->nodes[node].leases, &status);
	return status.phase;
}

struct lease_sim *sim_new(uint64_t seed, unsigned mask)
{
	struct lease_sim *s = xcalloc(1, sizeof(*s));

	rng_seed(&s->rng, seed);
	s->delay_ms = 2;
	s->traces = getenv("LEASE_TRACE") != NULL;
	for (unsigned i = 0; i < SIM_NODES; i++) {
		struct sim_node *n = &s->nodes[i];

		n->key = person((uint8_t)(0x40 + i));
		n->id = person_id((uint8_t)(0x40 + i));
		rng_seed(&n->rng, seed * SIM_NODES + i);
		n->rate = 0.995 + (double)sim_random(s, 1000) / 100000;
		n->mono_offset = (int64_t)(1000 + sim_random(s, 1000)) * NS_PER_SEC;
		n->origin = LEASES_ORIGIN_NEW_KEY;
	}
	(void)build_list(s, mask, 0);
	sim_schedule(s, 0, (struct sim_event){.kind = EVENT_GOSSIP});
	for (unsigned i = 0; i < SIM_NODES; i++)
		sim_start(s, i);
	return s;
}

void sim_free(struct lease_sim *s)
{
	for (unsigned i = 0; i < SIM_NODES; i++) {
		leases_free(s->nodes[i].leases);
		buf_deinit(&s->nodes[i].disk.record);
		for (unsigned name = 0; name < SIM_NAMES; name++)
			buf_deinit(&s->nodes[i].disk.values[name]);
	}
	for (unsigned name = 0; name < SIM_NAMES; name++)
		free(s->histories[name].events);
	for (int i = 0; i < s->list_count; i++)
		snapshot_deinit(&s->lists[i]);
	for (size_t i = 0; i < s->event_count; i++) {
		buf_deinit(&s->events[i]->text);
		free(s->events[i]);
	}
	free(s->events);
	free(s);
}
