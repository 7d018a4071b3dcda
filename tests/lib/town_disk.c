/* SPDX-License-Identifier: Apache-2.0 */
/* town_disk.c: what a node's disk keeps, what it remembers when it starts, and how it ends. */
#include "tests/lib/town_parts.h"

#include "proto/base/mem.h"
#include <assert.h>
#include <stdlib.h>

/* ---- the disk ---- */

void town_store(struct town *t, struct node *n, const struct core_store *s)
{
	if (!s->token) { /* it is there already, with other words around it */
		buf_reset(&n->disk.snapshot);
		(void)buf_put(&n->disk.snapshot, buf_bytes(&s->snapshot->raw));
		return;
	}
	if (n->storing)
		town_broken(t, n, "two snapshots are stored at once");
	n->storing = s->token;
	buf_reset(&n->store_json);
	(void)buf_put(&n->store_json, buf_bytes(&s->snapshot->raw));
	n->store_stamp = snapshot_stamp(s->snapshot);
	net_after(t->net, n->index, 1000 + (int64_t)rng_below(net_rng(t->net), 4000),
		(uint64_t)AT_STORED << 56 | s->token);
}

void town_stored(struct town *t, struct node *n, uint64_t token)
{
	bool strike = n->fail_in && --n->fail_in == 0;

	if (token != n->storing)
		return;
	n->storing = 0;
	if (strike && n->fail_how == 0) {
		(t->o.quic ? town_crash : town_kill)(t, n->index);
		return;
	}
	if (!strike || n->fail_how == 1) {
		buf_reset(&n->disk.snapshot);
		(void)buf_put(&n->disk.snapshot, buf_bytes(&n->store_json));
		n->disk.floor = n->store_stamp;
	}
	if (strike && n->fail_how == 1) {
		(t->o.quic ? town_crash : town_kill)(t, n->index);
		return;
	}
	core_stored(n->core, token, !strike, NOW(t, n));
}

void town_remember(struct town *t, struct node *n, const struct core_decision *d)
{
	int i = town_index_of(t, &d->peer);

	if (i < 0)
		return;
	if (d->kind == CORE_STORE_MARK) {
		n->disk.marks[i] = d->u.mark;
	} else {
		buf_reset(&n->disk.records[i]);
		(void)buf_put(&n->disk.records[i], d->json);
	}
}

void town_lose_list(struct town *t, unsigned node)
{
	assert(!t->nodes[node].up);
	buf_reset(&t->nodes[node].disk.snapshot);
}

void town_tear_list(struct town *t, unsigned node)
{
	struct buf *b = &t->nodes[node].disk.snapshot;

	assert(!t->nodes[node].up);
	b->len = b->len ? rng_below(net_rng(t->net), b->len) : 0;
}

void town_roll_back(struct town *t, unsigned node, bool whole)
{
	struct disk *d = &t->nodes[node].disk;

	assert(!t->nodes[node].up);
	buf_reset(&d->snapshot);
	(void)buf_put(&d->snapshot, buf_bytes(&d->older));
	if (!whole)
		return;
	d->floor = d->older_floor;
	/* There is nothing newer to hold it to. */
	t->nodes[node].floor_seen = d->floor;
	for (unsigned i = 0; i < t->o.nodes; i++)
		d->marks[i].heartbeat_ts = d->marks[i].last_seen = WALL_ZERO;
}

/* ---- life ---- */

void town_halt(struct town *t, struct node *n)
{
	while (n->wires) {
		struct wire *w = n->wires;

		n->wires = w->next;
		free(w);
	}
	memset(n->dials, 0, sizeof(n->dials));
	core_free(n->core);
	n->core = NULL;
	n->up = false;
	n->storing = 0;
	town_arm(t, n);
}

void town_boot(struct town *t, struct node *n)
{
	struct core_opts o = {.identity = &n->key,
		.cluster_id = "town",
		.system = &t->system_public,
		.heartbeat_interval_ms = 30000,
		.heartbeat_timeout_ms = 90000,
		.dead_after_ms = 4000,
		.mesh_full_limit = t->o.full_limit ? t->o.full_limit : 128,
		.mesh_degree = t->o.degree ? t->o.degree : 24,
		.guests_max = t->o.guests ? t->o.guests : 16,
		.connections_max = 1024,
		.instance = n->index < 64 && (t->o.plain >> n->index & 1) ? 0 : ++t->boots,
		.rng = &n->rng.rng};
	struct core_memory m = {.snapshot = buf_bytes(&n->disk.snapshot),
		.floor = n->disk.floor,
		.marks = n->disk.marks,
		.mark_count = t->o.nodes,
		.unclean = n->disk.unclean};
	struct bytes *records = xcalloc(t->o.nodes, sizeof(*records));

	buf_reset(&n->disk.older);
	(void)buf_put(&n->disk.older, buf_bytes(&n->disk.snapshot));
	n->disk.older_floor = n->disk.floor;
	for (unsigned i = 0; i < t->o.nodes; i++)
		if (n->disk.records[i].len)
			records[m.record_count++] = buf_bytes(&n->disk.records[i]);
	m.records = records;
	n->core = core_new(&o, NOW(t, n));
	n->up = true;
	n->state_known = false;
	core_load(n->core, &m, NOW(t, n));
	free(records);
	n->disk.unclean = true; /* until it ends cleanly, as only town_restart() does */
	town_drain(t, n);
}
