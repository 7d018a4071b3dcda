/* SPDX-License-Identifier: Apache-2.0 */
/* lease_sim.c: the simulated machines, their faults, and the actions of operators. */
#include "tests/lib/lease_sim_private.h"

#include <stdlib.h>

#include "proto/base/mem.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/town_parts.h"

#define SPREAD_MS 50 /* without cores, a snapshot spreads over one link in so long */
#define TEN(x)    x "0", x "1", x "2", x "3", x "4", x "5", x "6", x "7", x "8", x "9"

const char *const sim_names[SIM_NAMES_MAX] = {
	"db", "vip", TEN("a"), TEN("b"), TEN("c"), TEN("d"), TEN("e"), TEN("f"), "g0", "g1"};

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
	return wall_add_ns(town_true_wall(s->town), (int64_t)((double)s->now * n->rate) - s->now + n->wall_offset);
}

void sim_read_clock(struct lease_sim *s)
{
	s->now = mono_since_ns(town_now(s->town), s->began);
}

unsigned sim_find_node(const struct lease_sim *s, const struct peer_id *id)
{
	int i = town_index_of(s->town, id);

	assert_true(i >= 0);
	return (unsigned)i;
}

static bool is_awake(const struct sim_node *n)
{
	return n->leases && !n->is_frozen;
}

/* ---- time and faults ---- */

static void apply_freeze(struct lease_sim *s, unsigned node)
{
	struct sim_node *n = &s->nodes[node];
	mono_t now = sim_mono(s, n);

	if (n->is_frozen) {
		n->frozen_at = now;
		town_freeze(s->town, node);
		return;
	}
	if (n->registry)
		registry_note_own_stall(n->registry, mono_since_ms(now, n->frozen_at), now);
	town_thaw(s->town, node);
}

void sim_apply_faults(struct lease_sim *s)
{
	struct net *net = town_net(s->town);

	if (s->is_running)
		return;
	net_loss(net, s->loss_percent);
	net_latency(net, 100 + s->round_trip_ms * 500, 100 + s->round_trip_ms * 500 + s->delay_ms * 1000);
	for (unsigned a = 0; a < SIM_NODES; a++) {
		const struct sim_node *n = &s->nodes[a];

		town_set_disk(s->town, a, n->disk_fails, n->disk_delay_ms);
		town_skew(s->town, a, n->wall_offset / NS_PER_MS);
		for (unsigned b = 0; b < SIM_NODES; b++) {
			bool is_cut = s->cut[a][b] || n->is_powered_off || s->nodes[b].is_powered_off;

			if (is_cut != net_is_cut(net, a, b))
				town_cut_one_way(s->town, a, b, is_cut);
		}
	}
	s->is_running = true; /* a node that resumes handles what has piled up */
	for (unsigned i = 0; i < SIM_NODES; i++)
		if (s->nodes[i].leases && s->nodes[i].is_frozen != net_is_frozen(net, i))
			apply_freeze(s, i);
	s->is_running = false;
}

static void set_list(struct lease_sim *s, unsigned node, int list)
{
	struct sim_node *n = &s->nodes[node];

	n->list = list;
	leases_list(n->leases, list < 0 ? NULL : &s->lists[list], CLOCKS(s, n));
	sim_pump(s, node);
}

static void spread_lists(struct lease_sim *s)
{
	for (unsigned from = 0; from < SIM_NODES; from++)
		for (unsigned to = 0; to < SIM_NODES; to++) {
			int ours = s->nodes[from].list, theirs = s->nodes[to].list;

			if (ours >= 0 && ours != theirs && is_awake(&s->nodes[from]) && is_awake(&s->nodes[to]) &&
				!s->cut[from][to] && sim_random(s, 2) &&
				(theirs < 0 || snapshot_cmp(&s->lists[ours], &s->lists[theirs]) > 0))
				set_list(s, to, ours);
		}
}

void sim_run(struct lease_sim *s, int64_t ms)
{
	int64_t end = s->now + ms * NS_PER_MS;

	sim_trace_faults(s);
	sim_apply_faults(s);
	s->is_running = true;
	while (s->now < end) {
		if (!s->has_cores && s->now == s->spread_at) {
			spread_lists(s);
			s->spread_at += SPREAD_MS * NS_PER_MS;
		}
		town_run(s->town, ((s->has_cores || end < s->spread_at ? end : s->spread_at) - s->now) / NS_PER_MS);
		sim_read_clock(s);
	}
	s->is_running = false;
}

/* ---- machines and links ---- */

/* Cores connect by themselves. */
static void connect_nodes(struct lease_sim *s, unsigned a, unsigned b)
{
	for (unsigned k = 0;
		k < 2 && a != b && !s->has_cores && !s->cut[a][b] && is_awake(&s->nodes[a]) && is_awake(&s->nodes[b]);
		k++) {
		unsigned node = k ? a : b;

		leases_met(s->nodes[node].leases, &s->nodes[k ? b : a].id, CLOCKS(s, &s->nodes[node]));
		sim_pump(s, node);
	}
}

struct bytes sim_read_record(const struct lease_sim *s, unsigned node)
{
	return town_read_row(s->town, node, ROW_VOTERS);
}

static void load_leases(struct lease_sim *s, unsigned node)
{
	struct sim_node *n = &s->nodes[node];
	struct leases_kept kept[SIM_NAMES_MAX + 1]; /* one more for the record that applies to all names */
	struct leases_opts o = {.identity = &s->town->nodes[node].key,
		.rng = &n->rng.rng,
		.kept = kept,
		.record = sim_read_record(s, node),
		.origin = n->origin};
	int64_t early_ms = s->bug == SIM_BUG_FORGETFUL_DISK ? LEASE_TERM_MS_MAX : 0;
	struct buf values = BUF_INIT;
	struct bytes row;

	for (size_t i = 0; !early_ms && town_scan_rows(s->town, node, ROW_LEASE, &i, &row);) {
		assert_true(o.kept_count <= SIM_NAMES_MAX);
		memcpy(&kept[o.kept_count++], row.at, sizeof(*kept));
	}
	for (size_t i = 0; town_scan_rows(s->town, node, ROW_VALUE, &i, &row);)
		assert_ok(buf_put(&values, row));
	o.values = buf_bytes(&values);
	n->leases = leases_new(
		&o, wall_add_ns(sim_wall(s, n), -early_ms * NS_PER_MS), mono_add_ms(sim_mono(s, n), -early_ms));
	buf_deinit(&values);
	n->channels = channels_new();
	/* Until the record is written, the database is as empty as it was. */
	n->origin = n->origin == LEASES_ORIGIN_NEW_KEY ? LEASES_ORIGIN_LOST : o.origin;
}

void sim_start(struct lease_sim *s, unsigned node)
{
	struct sim_node *n = &s->nodes[node];

	if (n->leases)
		return;
	sim_apply_faults(s);
	sim_note(node, "starts its daemon");
	n->is_powered_off = false;
	load_leases(s, node);
	if (s->has_cores)
		sim_start_registry(s, node);
	town_start(s->town, node);
	if (s->on_membership_value) { /* the test signs its own snapshots, which are not in `lists` */
		leases_list(n->leases, core_snapshot(town_core(s->town, node)), CLOCKS(s, n));
		sim_pump(s, node);
	} else {
		set_list(s, node, n->list);
	}
	for (unsigned name = 0; name < SIM_NAMES_MAX; name++) {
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

static void end_modules(struct lease_sim *s, unsigned node)
{
	struct sim_node *n = &s->nodes[node];

	for (unsigned name = 0; n->leases && name < SIM_NAMES_MAX; name++) {
		struct leases_view v = sim_view(s, node, name);

		if (v.hard_ms > 0) {
			n->clients[name].until = mono_add_ms(sim_mono(s, n), v.hard_ms);
			n->clients[name].want.own = v.own;
		}
	}
	leases_free(n->leases);
	registry_free(n->registry);
	channels_free(n->channels);
	n->channels = NULL;
	n->leases = NULL;
	n->registry = NULL;
	n->is_frozen = n->is_drained = false;
	memset(n->timer_at, 0, sizeof(n->timer_at));
}

void sim_stop(struct lease_sim *s, unsigned node)
{
	if (!s->nodes[node].leases)
		return;
	sim_apply_faults(s);
	sim_note(node, "stops its daemon");
	(s->is_quic ? town_crash : town_kill)(s->town, node);
	end_modules(s, node);
}

void sim_power_off(struct lease_sim *s, unsigned node)
{
	sim_note(node, "loses power");
	town_vanish(s->town, node);
	end_modules(s, node);
	s->nodes[node].is_powered_off = true;
	for (unsigned name = 0; name < SIM_NAMES_MAX; name++)
		s->nodes[node].clients[name].until = MONO_ZERO;
	s->nodes[node].mono_offset = (int64_t)(1000 + sim_random(s, 1000)) * NS_PER_SEC;
}

void sim_wipe(struct lease_sim *s, unsigned node)
{
	struct sim_node *n = &s->nodes[node];

	assert_null(n->leases);
	sim_note(node, "loses its disk");
	town_wipe(s->town, node);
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

struct snapshot sim_sign(struct lease_sim *s, unsigned mask, int64_t back_ms)
{
	struct member_list members = {0};
	struct snapshot list;

	for (unsigned i = 0; i < s->absent_members; i++) {
		const struct key_public key = {{(uint8_t)(i >> 8), (uint8_t)i}};
		struct peer_id id;

		key_peer_id(&key, &id);
		assert_ok(member_list_add(&members, &id));
		assert_ok(member_list_set_voting(&members, &id, false));
	}
	for (unsigned i = 0; i < SIM_NODES; i++)
		if (mask >> i & 1) {
			assert_ok(member_list_add(&members, &s->nodes[i].id));
			assert_ok(member_list_set_voting(&members, &s->nodes[i].id, SIM_VOTERS_OF(mask) >> i & 1));
		}
	assert_ok(snapshot_build(&list, "town", wall_add_ns(town_true_wall(s->town), -back_ms * NS_PER_MS), &members,
		&s->town->proofs[0], &s->town->admins[0], NULL));
	member_list_deinit(&members);
	return list;
}

/* `base` is the snapshot from which it is made; NULL for the first. */
static int build_list(struct lease_sim *s, unsigned mask, int64_t reset, const struct snapshot *base)
{
	struct snapshot *list = &s->lists[s->list_count];

	assert_true(s->list_count < SIM_LISTS);
	*list = sim_sign(s, mask, -s->list_count); /* each is newer than the last, even at one instant */
	town_link(s->town, list, base, 0);
	list->reset.number = reset;
	s->masks[s->list_count] = mask;
	return s->list_count++;
}

void sim_publish(struct lease_sim *s, unsigned node, unsigned mask, int64_t reset, bool force)
{
	int list = build_list(s, mask, reset, &s->lists[s->nodes[node].list < 0 ? 0 : s->nodes[node].list]);

	sim_note(node, "%s the members %s", force ? "forces" : "publishes", sim_name_nodes(mask));
	if (mask != SIM_VOTERS_OF(mask))
		sim_note(node, "with the voters %s", sim_name_nodes(SIM_VOTERS_OF(mask)));
	sim_apply_faults(s);
	if (s->has_cores) {
		assert_true(reset == 0 && !force);
		(void)town_publish(s->town, node, &s->lists[list]);
		return;
	}
	set_list(s, node, list);
	if (force)
		leases_force(s->nodes[node].leases, CLOCKS(s, &s->nodes[node]));
	sim_pump(s, node);
}

void sim_drain(struct lease_sim *s, unsigned node, bool on)
{
	sim_watch_fault(node, "drained", on);
	s->nodes[node].is_drained = on;
	leases_drain(s->nodes[node].leases, on, CLOCKS(s, &s->nodes[node]));
	sim_pump(s, node);
}

void sim_extend(struct lease_sim *s, unsigned node)
{
	sim_note(node, "extends its leases for a restart");
	leases_extend(s->nodes[node].leases, CLOCKS(s, &s->nodes[node]));
	sim_pump(s, node);
}

void sim_transfer(struct lease_sim *s, unsigned node, unsigned name, unsigned to)
{
	sim_note(node, "is asked to move %s to n%u", sim_names[name], to);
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

static struct lease_sim *create_cluster(uint64_t seed, unsigned mask, bool has_cores, bool is_quic, bool drifts)
{
	struct lease_sim *s = xcalloc(1, sizeof(*s));
	const char *trace = getenv("LEASE_TRACE");

	sim_init_app(s);
	s->town = town_new(&(struct town_opts){.nodes = SIM_NODES,
		.seed = seed,
		.bootstraps = SIM_NODES,
		.dont_start = true,
		.quic = is_quic,
		.app = &s->app,
		.coreless = !has_cores});
	s->has_cores = has_cores;
	s->is_quic = is_quic;
	s->began = town_now(s->town);
	rng_seed(&s->rng, ~seed); /* the network draws from `seed` */
	s->delay_ms = 2;
	s->traces = trace && strcmp(trace, "json") == 0;
	sim_start_trace(s, seed);
	for (unsigned i = 0; i < SIM_NODES; i++) {
		struct sim_node *n = &s->nodes[i];

		n->id = town_id(s->town, i);
		rng_seed(&n->rng, seed * SIM_NODES + i);
		n->rate = drifts ? 0.995 + (double)sim_random(s, 1000) / 100000 : 1;
		n->mono_offset = drifts ? (int64_t)(1000 + sim_random(s, 1000)) * NS_PER_SEC : s->began.ns;
		n->origin = LEASES_ORIGIN_NEW_KEY;
	}
	(void)build_list(s, mask, 0, NULL);
	for (unsigned i = 0; i < SIM_NODES; i++) {
		if (has_cores && !(mask >> i & 1)) {
			s->nodes[i].list = -1;
			continue;
		}
		if (has_cores)
			town_give(s->town, i, &s->lists[0]);
		sim_start(s, i);
	}
	return s;
}

struct lease_sim *sim_new(uint64_t seed, unsigned mask)
{
	return create_cluster(seed, mask, false, false, true);
}

struct lease_sim *sim_new_with_cores(uint64_t seed, unsigned mask, bool is_quic)
{
	return create_cluster(seed, mask, true, is_quic, true);
}

struct lease_sim *sim_new_with_exact_clocks(uint64_t seed, unsigned mask, bool is_quic)
{
	return create_cluster(seed, mask, true, is_quic, false);
}

void sim_free(struct lease_sim *s)
{
	sim_end_trace(s);
	town_free(s->town);
	for (unsigned i = 0; i < SIM_NODES; i++) {
		leases_free(s->nodes[i].leases);
		registry_free(s->nodes[i].registry);
		channels_free(s->nodes[i].channels);
	}
	for (unsigned name = 0; name < SIM_NAMES; name++)
		free(s->histories[name].events);
	for (int i = 0; i < s->list_count; i++)
		snapshot_deinit(&s->lists[i]);
	free(s);
}
