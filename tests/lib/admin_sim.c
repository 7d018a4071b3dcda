/* SPDX-License-Identifier: Apache-2.0 */
/* admin_sim.c: the servers, and the invariants that hold at all times. */
#include "tests/lib/admin_sim.h"

#include <stdlib.h>

#include "proto/base/mem.h"
#include "proto/cluster/trust.h"

#define IDLE_STEP_MS 100

static struct admin_sim *current; /* for the callbacks, which have no argument */

unsigned admin_sim_draw(struct admin_sim *a, unsigned below)
{
	return (unsigned)sim_random(a->s, below);
}

unsigned admin_sim_draw_node(struct admin_sim *a, unsigned nodes)
{
	unsigned node;

	assert_true(nodes != 0);
	do
		node = admin_sim_draw(a, a->size);
	while (!(nodes >> node & 1));
	return node;
}

/* ---- what the nodes have ---- */

static int find_change(const struct admin_sim *a, const struct snapshot *s)
{
	int i = a->change_count - 1;

	while (i > 0 && memcmp(a->changes[i].snapshot.hash, s->hash, sizeof(s->hash)) != 0)
		i--;
	return i;
}

bool admin_sim_is_idle(const struct admin_sim *a, unsigned node)
{
	return a->servers[node].publisher.sequencer.state == SEQUENCER_IDLE;
}

/* An approver key may choose the non-voting members, also in the hands of a thief. */
bool admin_sim_keeps(const struct admin_sim *a, int change, int confirmed)
{
	for (; change >= 0; change = a->changes[change].parent) {
		if (change == confirmed)
			return true;
		if (a->changes[change].is_stolen &&
			a->changes[change].roles.voters == a->changes[confirmed].roles.voters)
			return true;
	}
	return false;
}

uint64_t admin_sim_read_revoked(const struct admin_sim *a, unsigned node)
{
	uint64_t admins = 0;
	struct peer_id id;

	for (unsigned i = 0; i < a->admin_count; i++) {
		key_pair_peer_id(&a->admins[i], &id);
		admins |= (uint64_t)revoked_keys_has(core_revoked_keys(town_core(a->t, node)), &id) << i;
	}
	return admins;
}

unsigned admin_sim_find_key(const struct admin_sim *a, unsigned node)
{
	struct key_public key;

	for (unsigned i = 0; i < a->key_count; i++) {
		key_public_of(&a->keys[i], &key);
		if (key_public_eq(core_system_key(town_core(a->t, node)), &key))
			return i;
	}
	town_fail(a->t, node, "it has an unknown system key");
}

/* ---- invariants ---- */

static void on_core_decision(unsigned node, const struct core_decision *d)
{
	struct admin_sim *a = current;
	struct admin_server *server = &a->servers[node];
	int confirmed = server->held;

	if (d->kind != CORE_MEMBERSHIP)
		return;
	sim_history_put(&server->history, d->u.membership.snapshot);
	server->held = find_change(a, d->u.membership.snapshot);
	ADMIN_TRACE(a, "  %u holds %d with reset %lld", node, server->held,
		(long long)d->u.membership.snapshot->reset.number);
	while (confirmed >= 0 && !a->changes[confirmed].is_confirmed)
		confirmed = a->changes[confirmed].parent;
	if (confirmed < 0 || admin_sim_keeps(a, server->held, a->confirmed))
		return;
	if (!admin_sim_keeps(a, server->held, confirmed))
		town_fail(a->t, node, "it undoes a confirmed change");
}

/* The epochs of one chain are consecutive. A new chain takes its first epoch from the clock. */
static void check_voter_set(struct admin_sim *a, unsigned node)
{
	struct leases_status status;
	unsigned voters = 0;
	uint64_t link;

	leases_status(a->s->nodes[node].leases, &status);
	if (status.voters->count == 0 || status.epoch < a->first_epoch)
		return;
	for (unsigned i = 0; i < a->size; i++)
		voters |= (unsigned)voter_set_has(status.voters, &a->s->nodes[i].id) << i;
	if (status.epoch - a->first_epoch >= ADMIN_SIM_EPOCHS) {
		if (!a->may_start_chain)
			town_fail(a->t, node, "it founds a second voter set");
		a->may_start_chain = false;
		a->first_epoch = status.epoch;
		a->epoch_count = 0;
		memset(a->voter_sets, 0, sizeof(a->voter_sets));
	}
	link = status.epoch - a->first_epoch;
	if (a->voter_sets[link] == voters)
		return;
	ADMIN_TRACE(a, "  %u has voter set %u: %s", node, (unsigned)link, sim_name_nodes(voters));
	if (a->voter_sets[link])
		town_fail(a->t, node, "it has a second voter set for one epoch");
	a->voter_sets[link] = voters;
	if (link >= a->epoch_count)
		a->epoch_count = (unsigned)link + 1;
}

static void note_confirmed(struct admin_sim *a, unsigned node, int change)
{
	const bool is_latest = admin_sim_keeps(a, change, a->confirmed);

	a->changes[change].is_confirmed = true;
	if (is_latest)
		a->confirmed = change;
	else if (!admin_sim_keeps(a, a->confirmed, change))
		town_fail(a->t, node, "it confirms a change that undoes a confirmed one");
}

static void finish_command(struct admin_sim *a, unsigned node)
{
	struct admin_server *server = &a->servers[node];
	const struct sequencer *q = &server->publisher.sequencer;
	const int change = find_change(a, &server->submitted);

	ADMIN_TRACE(a, "  change %d on %u: %s", change, node, sequencer_outcome_name(q->outcome));
	if (q->outcome == SEQUENCER_CONFIRMED)
		note_confirmed(a, node, change);
	if (!q->is_applied || !sequencer_is_success(&q->change, q->outcome))
		return;
	if (server->reset_count > 0) {
		/* It fails if yet another key has become current. */
		(void)core_add_revocations(
			town_core(a->t, node), server->resets, server->reset_count, NOW(a->t, &a->t->nodes[node]));
		town_drain(a->t, &a->t->nodes[node]);
	}
}

static void on_value(unsigned node, const struct leases_decision *d)
{
	sim_note_change_value(current->s, node, &current->servers[node].publisher, d);
}

void admin_sim_run(struct admin_sim *a, int64_t ms)
{
	while (ms > 0) {
		int64_t step_ms = ms < IDLE_STEP_MS ? ms : IDLE_STEP_MS;

		for (unsigned node = 0; node < a->size; node++) {
			if (admin_sim_is_idle(a, node))
				continue;
			step_ms = SEQUENCER_STEP_MS;
			if (sim_step_change(a->s, node, &a->servers[node].publisher))
				finish_command(a, node);
		}
		sim_run(a->s, step_ms);
		ms -= step_ms;
		for (unsigned node = 0; node < a->size; node++)
			if (town_is_up(a->t, node))
				check_voter_set(a, node);
		if (a->s->violation[0])
			town_broken(a->t, NULL, "%s", a->s->violation);
	}
}

/* ---- servers ---- */

void admin_sim_power_off(struct admin_sim *a, unsigned node)
{
	if (!town_is_up(a->t, node))
		return;
	ADMIN_TRACE(a, "power off %u", node);
	sim_power_off(a->s, node);
	a->servers[node].publisher = (struct sim_publisher){0};
}

static void copy_text(struct buf *to, struct bytes from)
{
	buf_reset(to);
	assert_ok(buf_put(to, from));
}

static void copy_rows(struct disk *to, const struct disk *from)
{
	town_clear_rows(to);
	to->rows = xcalloc(from->row_count + 1, sizeof(*to->rows));
	to->row_count = from->row_count;
	for (size_t i = 0; i < from->row_count; i++) {
		memcpy(to->rows[i].key, from->rows[i].key, TOWN_KEY_SIZE);
		copy_text(&to->rows[i].value, buf_bytes(&from->rows[i].value));
	}
}

void admin_sim_back_up(const struct admin_sim *a, unsigned node, struct admin_backup *b)
{
	const struct node *n = &a->t->nodes[node];

	copy_text(&b->snapshot, buf_bytes(&n->disk.snapshot));
	copy_text(&b->revocations, buf_bytes(&n->disk.revocations));
	for (unsigned i = 0; i < SIM_NODES; i++)
		copy_text(&b->records[i], buf_bytes(&n->disk.records[i]));
	copy_rows(&b->rows, &n->disk);
	b->floor = n->disk.floor;
	b->keys = n->system_keys;
	b->held = a->servers[node].held;
	sim_history_copy(&b->history, &a->servers[node].history);
}

void admin_sim_restore(struct admin_sim *a, unsigned node, const struct admin_backup *b)
{
	struct node *n = &a->t->nodes[node];

	ADMIN_TRACE(a, "restore %u to change %d", node, b->held);
	sim_wipe(a->s, node);
	copy_text(&n->disk.snapshot, buf_bytes(&b->snapshot));
	copy_text(&n->disk.revocations, buf_bytes(&b->revocations));
	for (unsigned i = 0; i < SIM_NODES; i++)
		copy_text(&n->disk.records[i], buf_bytes(&b->records[i]));
	copy_rows(&n->disk, &b->rows);
	n->disk.floor = b->floor;
	n->disk.is_backup = true;
	n->disk.is_confirmed = a->changes[a->confirmed].snapshot.member_count == 1; /* no member can confirm it */
	n->system_keys = b->keys;
	a->servers[node].held = b->held;
	memset(a->servers[node].revoked, 0, sizeof(a->servers[node].revoked)); /* they may not have left the server */
	sim_history_copy(&a->servers[node].history, &b->history);
}

void admin_backup_deinit(struct admin_backup *b)
{
	buf_deinit(&b->snapshot);
	buf_deinit(&b->revocations);
	for (unsigned i = 0; i < SIM_NODES; i++)
		buf_deinit(&b->records[i]);
	town_clear_rows(&b->rows);
	sim_history_deinit(&b->history);
}

struct admin_sim *admin_sim_new(uint64_t seed, unsigned size, unsigned founders)
{
	const unsigned first = (1u << founders) - 1;
	struct admin_sim *a = current = xcalloc(1, sizeof(*a));

	a->s = sim_new_with_cores(seed, first, seed & 1);
	a->s->on_membership_value = on_value;
	a->s->on_core_decision = on_core_decision;
	a->t = a->s->town;
	a->t->o.bootstraps = a->size = size;
	a->keys[a->key_count++] = a->t->system;
	a->admins[a->admin_count++] = a->t->admins[0];
	a->may_start_chain = true;
	a->changes[a->change_count++] =
		(struct signed_change){.roles = {first, first}, .parent = -1, .is_confirmed = true};
	assert_ok(snapshot_parse(buf_bytes(&a->s->lists[0].raw), &a->changes[0].snapshot, NULL));
	for (unsigned node = 0; node < founders; node++)
		sim_history_put(&a->servers[node].history, &a->changes[0].snapshot);
	for (unsigned node = founders; node < size; node++) {
		a->servers[node].held = -1;
		sim_start(a->s, node);
	}
	return a;
}

void admin_sim_free(struct admin_sim *a)
{
	if (!a)
		return;
	sim_free(a->s);
	for (int i = 0; i < a->change_count; i++)
		snapshot_deinit(&a->changes[i].snapshot);
	for (unsigned node = 0; node < a->size; node++) {
		snapshot_deinit(&a->servers[node].submitted);
		sim_history_deinit(&a->servers[node].history);
	}
	free(a);
}
