/* SPDX-License-Identifier: Apache-2.0 */
/* fetch.c: driver of proto/membership/backfill.h; client and server of /p2pos/snapshot/1.0.0. */
#include <stdlib.h>
#include <string.h>

#include "daemon/cluster/drive_private.h"
#include "proto/base/mem.h"
#include "proto/cluster/trust.h"
#include "proto/membership/backfill.h"
#include "proto/p2pos/protocols.h"

#define NOTE_KEY    "history_complete"
#define LOOKUPS_MAX 16 /* requests that wait for the database; a further one is refused */

/* A call that waits for the store, which can outlive the driver. */
struct lookup {
	struct list node;
	struct history_fetch *h; /* NULL once the driver is gone */
	struct ask_call *call;   /* NULL for this node's own walk */
};

struct history_fetch {
	struct drive *d;
	struct backfill backfill;
	struct timer timer;
	struct list lookups;
	size_t lookup_count;
	wall_t child_at; /* the history is listed by the time of receipt, so an ancestor gets a time just before this */
};

static struct lookup *start_lookup(struct history_fetch *h, struct ask_call *call)
{
	struct lookup *l = xmalloc(sizeof(*l));

	*l = (struct lookup){.h = h, .call = call};
	list_append(&h->lookups, &l->node);
	h->lookup_count++;
	return l;
}

static struct history_fetch *end_lookup(struct lookup *l)
{
	struct history_fetch *h = l->h;

	if (h) {
		list_remove(&l->node);
		h->lookup_count--;
	}
	free(l);
	return h;
}

static void read_snapshot(struct history_fetch *h, const uint8_t *hash, store_rows_fn *fn, struct ask_call *call)
{
	struct store_query q = {
		.snapshots = true, .with_raw = true, .has_hash = true, .limit = 1, .since = WALL_ZERO, .until = WALL_ZERO};
	struct lookup *l = start_lookup(h, call);
	int err;

	memcpy(q.hash, hash, sizeof(q.hash));
	err = store_query(h->d->o.store, &q, fn, l);
	if (err)
		fn(l, err, NULL, 0);
}

/* ---- the server ---- */

static void on_served_rows(void *arg, int err, const struct store_row *rows, size_t count)
{
	struct ask_call *call = ((struct lookup *)arg)->call;

	if (!end_lookup(arg))
		return;
	if (err)
		ask_refuse(call);
	else
		ask_answer(call, count > 0 ? rows[0].raw : BYTES_LIT("{}"));
}

static void on_request(void *arg, struct ask_call *call, int err, struct bytes json)
{
	struct drive *d = arg;
	uint8_t hash[SNAPSHOT_HASH_BYTES];

	if (err || d->fetch->lookup_count >= LOOKUPS_MAX || !backfill_parse_request(json, hash))
		ask_refuse(call);
	else
		read_snapshot(d->fetch, hash, on_served_rows, call);
}

/* ---- the walk ---- */

static void schedule_step(struct history_fetch *h)
{
	loop_timer_in_ms(h->d->o.loop, &h->timer, 0);
}

static void on_read(void *arg, int err, const struct store_row *rows, size_t count)
{
	struct history_fetch *h = end_lookup(arg);
	bool is_found = !err && count > 0;

	if (!h)
		return;
	if (is_found)
		h->child_at = rows[0].at;
	backfill_note_read(&h->backfill, is_found ? rows[0].raw : BYTES_NONE);
	schedule_step(h);
}

static void on_response(struct question *q, int err, struct bytes json)
{
	backfill_note_response(&q->d->fetch->backfill, err ? BYTES_NONE : json);
	schedule_step(q->d->fetch);
}

static void on_stored(void *arg, int err)
{
	struct history_fetch *h = end_lookup(arg);

	if (!h)
		return;
	backfill_note_stored(&h->backfill, err == 0, drive_now(h->d));
	schedule_step(h);
}

static void store_ancestor(struct history_fetch *h)
{
	const struct snapshot *s = &h->backfill.fetched;
	const struct store_snapshot row = {.raw = buf_bytes(&s->raw), .stamp = snapshot_stamp(s), .issuer = s->issuer,
		.received_at = wall_add_ns(h->child_at, -1000), .member_count = s->member_count};
	struct lookup *l = start_lookup(h, NULL);
	int err = store_put_ancestor(h->d->o.store, &row, on_stored, l);

	h->child_at = row.received_at;
	if (err)
		on_stored(l, err);
}

/* Counts the sources, and gets the connection of number `index`. */
static size_t find_source(const struct drive *d, size_t index, uint64_t *ret_conn)
{
	struct core_member m;
	size_t count = 0;

	for (size_t i = 0; core_next_member(d->o.core, &i, CORE_PICK_CONNECTED, drive_wall(d), drive_now(d), &m);)
		if (m.conn && identify_has_protocol(d->o.identify, m.conn, PROTOCOL_SNAPSHOT) && count++ == index)
			*ret_conn = m.conn;
	return count;
}

static void ask_source(struct history_fetch *h)
{
	struct buf request = BUF_INIT;
	uint64_t conn = 0;

	(void)find_source(h->d, h->backfill.source, &conn);
	backfill_print_request(&h->backfill, &request);
	question_send(h->d, conn, PROTOCOL_SNAPSHOT, buf_bytes(&request), &SNAPSHOT_LIMITS, PULL_MS, on_response);
	buf_deinit(&request);
}

static void on_timer(void *arg, mono_t now)
{
	struct history_fetch *h = arg;
	struct backfill *b = &h->backfill;
	struct backfill_facts f = {core_snapshot(h->d->o.core), core_system_key(h->d->o.core), 0, now};
	uint64_t conn;

	if (mono_reached(backfill_deadline(b), now))
		f.source_count = find_source(h->d, 0, &conn);
	switch (backfill_step(b, &f)) {
	case BACKFILL_WAIT: loop_timer_set(h->d->o.loop, &h->timer, backfill_deadline(b)); break;
	case BACKFILL_READ: read_snapshot(h, b->wanted, on_read, NULL); break;
	case BACKFILL_ASK: ask_source(h); break;
	case BACKFILL_STORE: store_ancestor(h); break;
	case BACKFILL_MARK:
		store_put_note(h->d->o.store,
			&(struct store_note){.key = NOTE_KEY, .value = bytes_of(b->complete, sizeof(b->complete))});
		schedule_step(h);
		break;
	}
}

/* ---- life cycle ---- */

void fetch_note_decision(struct drive *d, const struct core_decision *x)
{
	if (x->kind == CORE_MEMBER_UP)
		backfill_note_member(&d->fetch->backfill, drive_now(d));
	/* The last one also reports that the current snapshot has got its link. */
	if (x->kind == CORE_MEMBER_UP || x->kind == CORE_MEMBERSHIP || x->kind == CORE_STORE_SNAPSHOT)
		schedule_step(d->fetch);
}

void fetch_note_loss(struct drive *d)
{
	backfill_note_loss(&d->fetch->backfill);
	schedule_step(d->fetch);
}

void fetch_serve(struct drive *d, const struct store_start *start)
{
	static const struct json_limits limits = BACKFILL_REQUEST_LIMITS;
	const struct ask_service service = {
		.protocol = PROTOCOL_SNAPSHOT, .limits = &limits, .on_question = on_request, .arg = d};
	const struct peer_id *self = swarm_self(d->o.swarm);
	struct history_fetch *h = d->fetch = xmalloc(sizeof(*h));

	*h = (struct history_fetch){.d = d, .timer = TIMER(on_timer, h), .child_at = drive_wall(d),
		.backfill = {.count_max = STORE_SNAPSHOTS_MAX, .bytes_max = STORE_SNAPSHOTS_BYTES,
			.source = self->at[self->len - 1]}};
	list_init(&h->lookups);
	for (size_t i = 0; i < start->note_count; i++)
		if (strcmp(start->notes[i].key, NOTE_KEY) == 0 && start->notes[i].value.len == SNAPSHOT_HASH_BYTES)
			memcpy(h->backfill.complete, start->notes[i].value.at, SNAPSHOT_HASH_BYTES);
	(void)ask_serve(d->o.streams, &service); /* fails only for a name that is served twice */
	schedule_step(h);
}

void fetch_deinit(struct drive *d)
{
	list_each (node, &d->fetch->lookups) {
		struct lookup *l = list_entry(node, struct lookup, node);

		if (l->call)
			ask_refuse(l->call);
		l->h = NULL;
	}
	loop_timer_stop(d->o.loop, &d->fetch->timer);
	backfill_deinit(&d->fetch->backfill);
	free(d->fetch);
	d->fetch = NULL;
}
