/* SPDX-License-Identifier: Apache-2.0 */
/* town_disk.c: what a node's disk keeps, what it remembers when it starts, and how it ends. */
#include "tests/lib/town_parts.h"

#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/cluster/restore.h"
#include <assert.h>
#include <stdlib.h>

#define FORMER_PREFIX "former:"

struct write {
	struct list node;
	struct row row;
	uint64_t id;
};

/* ---- the disk ---- */

/* Writes of snapshots and rows share one queue, and complete in order. As in the daemon, rows that wait for the disk
 * share one commit. Without cores they do so only on a slow disk, so that a crash can fall between any two rows. */
static void queue_write(struct town *t, struct node *n, uint64_t what)
{
	int64_t us = 1000 + (int64_t)rng_below(net_rng(t->net), 4000) + n->disk.delay_ms * 1000;
	mono_t begins_at = mono_max(n->disk.busy_until, town_now(t));
	bool is_row = what >> 56 == AT_WRITTEN;

	if (is_row && (n->disk.delay_ms || !t->o.coreless) && mono_before(town_now(t), n->disk.rows_begin_at))
		us = 1;
	else
		n->disk.rows_begin_at = is_row ? begins_at : MONO_ZERO;
	n->disk.busy_until = mono_add_ns(begins_at, us * 1000);
	net_after(t->net, n->index, mono_since_ns(n->disk.busy_until, town_now(t)) / 1000, what);
}

void town_set_disk(struct town *t, unsigned node, bool is_full, int64_t delay_ms)
{
	t->nodes[node].disk.is_full = is_full;
	t->nodes[node].disk.delay_ms = delay_ms;
}

void town_write_row(struct town *t, unsigned node, const char *key, struct bytes value, uint64_t id)
{
	struct write *w = xcalloc(1, sizeof(*w));

	assert(strlen(key) < sizeof(w->row.key));
	memcpy(w->row.key, key, strlen(key));
	(void)buf_put(&w->row.value, value);
	w->id = id;
	list_append(&t->nodes[node].disk.writes, &w->node);
	queue_write(t, &t->nodes[node], (uint64_t)AT_WRITTEN << 56);
}

static void free_write(struct write *w)
{
	list_remove(&w->node);
	buf_deinit(&w->row.value);
	free(w);
}

static struct row *find_row(const struct disk *d, const char *key)
{
	for (size_t i = 0; i < d->row_count; i++)
		if (strcmp(d->rows[i].key, key) == 0)
			return &d->rows[i];
	return NULL;
}

void town_finish_write(struct town *t, struct node *n)
{
	struct disk *d = &n->disk;
	struct write *w = list_entry(list_first(&d->writes), struct write, node);
	struct row *row = find_row(d, w->row.key);
	uint64_t id = w->id;

	if (!d->is_full) {
		if (row) {
			buf_deinit(&row->value);
		} else {
			d->rows = xrealloc(d->rows, ++d->row_count * sizeof(*d->rows));
			row = &d->rows[d->row_count - 1];
		}
		*row = w->row;
		w->row.value = (struct buf)BUF_INIT;
	}
	free_write(w);
	if (id)
		t->o.app->on_written(t->o.app->arg, n->index, id, !d->is_full);
}

struct bytes town_read_row(const struct town *t, unsigned node, const char *key)
{
	const struct row *row = find_row(&t->nodes[node].disk, key);

	return row ? buf_bytes(&row->value) : BYTES_NONE;
}

bool town_scan_rows(const struct town *t, unsigned node, const char *prefix, size_t *cursor, struct bytes *ret)
{
	const struct disk *d = &t->nodes[node].disk;

	while (*cursor < d->row_count) {
		const struct row *row = &d->rows[(*cursor)++];

		if (row->value.len && strncmp(row->key, prefix, strlen(prefix)) == 0) {
			*ret = buf_bytes(&row->value);
			return true;
		}
	}
	return false;
}

void town_clear_rows(struct disk *d)
{
	while (d->row_count)
		buf_deinit(&d->rows[--d->row_count].value);
	free(d->rows);
	d->rows = NULL;
}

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
	queue_write(t, n, (uint64_t)AT_STORED << 56 | s->token);
}

void town_stored(struct town *t, struct node *n, uint64_t token)
{
	bool strike = n->fail_in && --n->fail_in == 0;

	if (token != n->storing)
		return;
	n->storing = 0;
	if (n->disk.is_full) {
		core_stored(n->core, token, false, NOW(t, n));
		return;
	}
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

/* The note becomes a row, and the write takes no time. */
static void store_former_member(struct disk *disk, const struct core_decision *d)
{
	struct row *row = find_row(disk, d->text);

	assert(strlen(d->text) < TOWN_KEY_SIZE);
	if (!row) {
		disk->rows = xrealloc(disk->rows, ++disk->row_count * sizeof(*disk->rows));
		row = &disk->rows[disk->row_count - 1];
		*row = (struct row){.value = BUF_INIT};
		memcpy(row->key, d->text, strlen(d->text) + 1);
	}
	buf_reset(&row->value);
	(void)buf_put(&row->value, d->json);
}

void town_remember(struct town *t, struct node *n, const struct core_decision *d)
{
	int i = town_index_of(t, &d->peer);

	if (d->kind == CORE_STORE_NOTE && t->o.app && strncmp(d->text, FORMER_PREFIX, strlen(FORMER_PREFIX)) == 0)
		store_former_member(&n->disk, d);
	if (d->kind == CORE_STORE_NOTE)
		premature_load(&n->disk.premature, d->text, d->json);
	if (i < 0)
		return;
	if (d->kind == CORE_STORE_MARK) {
		n->disk.marks[i] = d->u.mark;
	} else if (d->kind == CORE_STORE_NOTE) {
		if (strcmp(d->text, RESTORE_NOTE) == 0) /* the peers repeat the content of the other notes */
			(void)text_copy(n->disk.restore_note, sizeof(n->disk.restore_note), d->json);
	} else {
		buf_reset(&n->disk.records[i]);
		(void)buf_put(&n->disk.records[i], d->json);
	}
}

void town_wipe(struct town *t, unsigned node)
{
	struct disk *d = &t->nodes[node].disk;

	assert(!t->nodes[node].up);
	town_clear_rows(d);
	buf_reset(&d->revocations);
	buf_reset(&d->snapshot);
	d->floor = (struct snapshot_stamp){0};
	d->unclean = false;
	d->premature = (struct premature){0};
	d->restore_note[0] = '\0';
	for (unsigned i = 0; i < t->o.nodes; i++) {
		d->marks[i] = (struct core_stored_mark){
			.peer = t->nodes[i].id, .heartbeat_ts = WALL_ZERO, .last_seen = WALL_ZERO};
		buf_reset(&d->records[i]);
	}
	/* Without a disk there is nothing to hold it to. */
	t->nodes[node].floor_seen = d->floor;
}

void town_lose_list(struct town *t, unsigned node)
{
	assert(!t->nodes[node].up);
	buf_reset(&t->nodes[node].disk.snapshot);
	buf_reset(&t->nodes[node].disk.revocations);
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
	town_free_streams(n);
	list_each (node, &n->disk.writes)
		free_write(list_entry(node, struct write, node));
	n->disk.busy_until = n->disk.rows_begin_at = MONO_ZERO;
	memset(n->blocked_until, 0, t->o.nodes * sizeof(*n->blocked_until));
	memset(n->dials, 0, sizeof(n->dials));
	core_free(n->core);
	n->core = NULL;
	n->up = false;
	n->storing = 0;
	town_arm(t, n);
}

static struct core_opts make_opts(struct town *t, struct node *n)
{
	return (struct core_opts){.identity = &n->key,
		.cluster_id = "town",
		.system = n->system_keys,
		.heartbeat_interval_ms = 30000,
		.heartbeat_timeout_ms = 90000,
		.dead_after_ms = 4000,
		.mesh_full_limit = t->o.full_limit ? t->o.full_limit : 128,
		.mesh_degree = t->o.degree ? t->o.degree : 24,
		.guests_max = t->o.guests ? t->o.guests : 16,
		.connections_max = 1024,
		.instance = n->index < 64 && (t->o.plain >> n->index & 1) ? 0 : ++t->boots,
		.rng = &n->rng.rng};
}

void town_set_system_keys(struct town *t, unsigned node, const struct system_keys *keys)
{
	struct node *n = &t->nodes[node];
	struct core_opts o;

	n->system_keys = *keys;
	o = make_opts(t, n);
	core_configure(n->core, &o, NOW(t, n));
	town_drain(t, n);
}

void town_boot(struct town *t, struct node *n)
{
	const struct core_opts o = make_opts(t, n);
	struct core_memory m = {.snapshot = buf_bytes(&n->disk.snapshot),
		.floor = n->disk.floor,
		.marks = n->disk.marks,
		.mark_count = t->o.nodes,
		.notes = (struct core_note[]){{CORE_REVOCATIONS_NOTE, buf_bytes(&n->disk.revocations)},
			{PREMATURE_NOTE, bytes_of(&n->disk.premature, sizeof(n->disk.premature))},
			{RESTORE_NOTE, bytes_str(n->disk.restore_note)}},
		.note_count = 3,
		.unclean = n->disk.unclean};
	struct bytes *records = xcalloc(t->o.nodes, sizeof(*records));
	struct core_note *notes = xcalloc(m.note_count + n->disk.row_count, sizeof(*notes));

	m.notes = memcpy(notes, m.notes, m.note_count * sizeof(*notes));
	for (size_t i = 0; i < n->disk.row_count; i++) {
		const struct row *row = &n->disk.rows[i];

		if (strncmp(row->key, FORMER_PREFIX, strlen(FORMER_PREFIX)) == 0)
			notes[m.note_count++] = (struct core_note){row->key, buf_bytes(&row->value)};
	}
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
	if (n->disk.is_backup && m.snapshot.len > 0)
		(void)core_begin_restore(n->core, RESTORE_UNCONFIRMED, town_now(t));
	n->disk.is_backup = false;
	core_load(n->core, &m, NOW(t, n));
	if (n->disk.is_confirmed)
		(void)core_confirm_sole_voter(n->core, town_now(t));
	n->disk.is_confirmed = false;
	free(records);
	free(notes);
	n->disk.unclean = true; /* until it ends cleanly, as only town_restart() does */
	town_drain(t, n);
}
