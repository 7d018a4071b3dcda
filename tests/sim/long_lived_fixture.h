/* SPDX-License-Identifier: Apache-2.0 */
/* long_lived_fixture.h: the servers of long_lived_cluster.c, with their backups and faults. */
#ifndef P2POS_TESTS_SIM_LONG_LIVED_FIXTURE_H
#define P2POS_TESTS_SIM_LONG_LIVED_FIXTURE_H

#include <stdlib.h>

#include "proto/base/mem.h"
#include "proto/cluster/trust.h"
#include "tests/lib/change_sim.h"
#include "tests/lib/history_sim.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/town_parts.h"

#define QUARTERS    40
#define DAY_SEC     INT64_C(86400)
#define ADMINS_MAX  (QUARTERS + 2)
#define CHANGES_MAX 2048
#define SETTLE_MS   180000
#define NO_NODE     SIM_NODES

struct change {
	struct snapshot snapshot;
	unsigned members;
	int parent; /* -1 for the first snapshot */
	bool is_confirmed;
};

struct backup {
	struct buf snapshot, revocations;
	struct snapshot_stamp floor;
	struct system_keys keys;
	struct sim_history history;
};

struct server {
	struct sim_publisher publisher;
	struct snapshot submitted;
	struct sim_history history;
	struct backfill backfill;
	struct backup backup;
};

static struct cluster {
	struct lease_sim *s;
	struct town *t;
	struct key_pair system; /* signs the proofs */
	struct key_pair admins[ADMINS_MAX];
	struct admin_proof proofs[ADMINS_MAX];
	unsigned admin_count; /* the last two are in office */
	uint64_t revoked;
	struct server servers[SIM_NODES];
	struct change changes[CHANGES_MAX];
	int change_count, confirmed; /* the latest confirmed change */
	unsigned away;
	bool was_clock_ahead; /* since the faults last ended */
} *c;

#define TRACE(format, ...) \
	(c->t->watched ? print_message("%10.3f " format "\n", (double)town_now(c->t).ns / 1e9, __VA_ARGS__) : (void)0)

/* ---- what the nodes have ---- */

static unsigned draw(unsigned below)
{
	return (unsigned)sim_random(c->s, below);
}

static const struct snapshot *get_held(unsigned node)
{
	return town_is_up(c->t, node) ? core_snapshot(town_core(c->t, node)) : NULL;
}

static int find_change(const struct snapshot *s)
{
	int i = c->change_count - 1;

	while (i > 0 && memcmp(c->changes[i].snapshot.hash, s->hash, sizeof(s->hash)) != 0)
		i--;
	return i;
}

static bool descends_from(int change, int ancestor)
{
	while (change > ancestor)
		change = c->changes[change].parent;
	return change == ancestor;
}

static bool is_member(unsigned node)
{
	return c->changes[c->confirmed].members >> node & 1;
}

static bool is_present(unsigned node)
{
	return is_member(node) && town_is_up(c->t, node);
}

static unsigned draw_member(void)
{
	unsigned node;

	while (!is_present(node = draw(SIM_NODES)))
		continue;
	return node;
}

static uint64_t read_revoked(unsigned node)
{
	uint64_t admins = 0;

	for (unsigned i = 0; i < c->admin_count; i++)
		admins |= (uint64_t)revoked_keys_has(core_revoked_keys(town_core(c->t, node)), &c->proofs[i].peer) << i;
	return admins;
}

static struct key_public get_public(const struct key_pair *pair)
{
	struct key_public key;

	key_public_of(pair, &key);
	return key;
}

static bool has_current_key(unsigned node)
{
	const struct key_public key = get_public(&c->system);

	return get_held(node) && key_public_eq(core_system_key(town_core(c->t, node)), &key);
}

/* ---- the daemons ---- */

static void on_value(unsigned node, const struct leases_decision *d)
{
	sim_note_change_value(c->s, node, &c->servers[node].publisher, d);
}

static void on_core_decision(unsigned node, const struct core_decision *d)
{
	if (d->kind == CORE_MEMBER_UP)
		backfill_note_member(&c->servers[node].backfill, town_now(c->t));
	if (d->kind != CORE_MEMBERSHIP)
		return;
	sim_history_put(&c->servers[node].history, d->u.membership.snapshot);
	TRACE("  %u holds %d with reset %lld", node, find_change(d->u.membership.snapshot),
		(long long)d->u.membership.snapshot->reset.number);
}

static void finish_change(unsigned node)
{
	const struct server *server = &c->servers[node];
	const int change = find_change(&server->submitted);

	TRACE("change %d on %u: %s", change, node, sequencer_outcome_name(server->publisher.sequencer.outcome));
	if (server->publisher.sequencer.outcome != SEQUENCER_CONFIRMED)
		return;
	c->changes[change].is_confirmed = true;
	if (descends_from(change, c->confirmed))
		c->confirmed = change;
	else if (!descends_from(c->confirmed, change))
		town_fail(c->t, node, "a confirmed change was lost");
}

static void step_backfill(unsigned node)
{
	struct backfill_facts f = {get_held(node), core_system_key(town_core(c->t, node)), 0, town_now(c->t)};
	const struct sim_history *sources[SIM_NODES];
	struct server *server = &c->servers[node];

	for (unsigned i = 0; i < SIM_NODES && server->backfill.state == BACKFILL_ASK_DUE; i++)
		if (town_is_linked(c->t, node, i) && town_is_linked(c->t, i, node) && !c->s->cut[node][i])
			sources[f.source_count++] = &c->servers[i].history;
	(void)sim_history_step(&server->history, &server->backfill, &f, sources);
}

static bool is_idle(unsigned node)
{
	return c->servers[node].publisher.sequencer.state == SEQUENCER_IDLE;
}

static void run(int64_t ms)
{
	for (; ms > 0; ms -= SEQUENCER_STEP_MS) {
		sim_run(c->s, SEQUENCER_STEP_MS);
		for (unsigned node = 0; node < SIM_NODES; node++) {
			if (!is_idle(node) && sim_step_change(c->s, node, &c->servers[node].publisher))
				finish_change(node);
			if (town_is_up(c->t, node))
				step_backfill(node);
		}
	}
}

static void await_all(bool (*holds)(unsigned node), const char *problem)
{
	int64_t left_ms = SETTLE_MS;

	for (unsigned node = 0; node < SIM_NODES; node++)
		for (; is_present(node) && !holds(node); left_ms -= 100) {
			if (left_ms <= 0)
				town_fail(c->t, node, problem);
			run(100);
		}
}

static void start_server(unsigned node)
{
	struct server *server = &c->servers[node];

	backfill_deinit(&server->backfill);
	server->backfill = (struct backfill){.count_max = CHANGES_MAX, .bytes_max = SIZE_MAX, .source = draw(SIM_NODES)};
	memcpy(server->backfill.complete, server->history.complete, SNAPSHOT_HASH_BYTES);
	sim_start(c->s, node);
}

static void stop_server(unsigned node)
{
	TRACE("power off %u", node);
	sim_power_off(c->s, node);
	c->servers[node].publisher = (struct sim_publisher){0};
	run(1 + draw(1000));
}

static void copy_text(struct buf *to, const struct buf *from)
{
	buf_reset(to);
	assert_ok(buf_put(to, buf_bytes(from)));
}

static void back_up(unsigned node)
{
	const struct node *n = &c->t->nodes[node];
	struct backup *b = &c->servers[node].backup;

	for (int64_t ms = 0; !core_may_back_up(town_core(c->t, node)); ms += 100) {
		if (ms >= SETTLE_MS)
			town_fail(c->t, node, "it refuses a backup");
		run(100);
	}
	run(c->s->nodes[node].disk_delay_ms + 100); /* the copy follows the pending writes */
	copy_text(&b->snapshot, &n->disk.snapshot);
	copy_text(&b->revocations, &n->disk.revocations);
	b->floor = n->disk.floor;
	b->keys = n->system_keys;
	sim_history_copy(&b->history, &c->servers[node].history);
}

static void restore(unsigned node)
{
	const struct backup *b = &c->servers[node].backup;
	struct node *n = &c->t->nodes[node];

	stop_server(node);
	TRACE("restore %u", node);
	sim_wipe(c->s, node);
	copy_text(&n->disk.snapshot, &b->snapshot);
	copy_text(&n->disk.revocations, &b->revocations);
	n->disk.floor = b->floor;
	n->system_keys = b->keys;
	sim_history_copy(&c->servers[node].history, &b->history);
	start_server(node);
}

/* ---- faults ---- */

static void inject_fault(void)
{
	unsigned node = draw_member(), kind = draw(5), side = kind ? 1u << node : draw(1u << SIM_NODES);

	TRACE("fault %u on %#x", kind, side);
	switch (kind) {
	case 0:
	case 1: sim_partition(c->s, side); break;
	case 2:
		c->s->nodes[node].wall_offset = ((int64_t)draw(1800) - 900) * NS_PER_SEC;
		c->was_clock_ahead |= c->s->nodes[node].wall_offset > 0;
		break;
	case 3: c->s->nodes[node].disk_delay_ms = draw(500); break;
	default:
		stop_server(node);
		start_server(node);
		break;
	}
}

/* An hour later, no snapshot is dated in the future any more. */
static void end_faults(void)
{
	TRACE("%s", "the faults end");
	sim_heal(c->s);
	if (c->was_clock_ahead)
		c->t->calendar_sec += 3600;
	c->was_clock_ahead = false;
	for (unsigned node = 0; node < SIM_NODES; node++)
		c->s->nodes[node].wall_offset = c->s->nodes[node].disk_delay_ms = 0;
	run(SEQUENCER_STEP_MS);
}

#endif
