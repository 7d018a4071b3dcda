/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/cluster/admins.h"

#include <stdlib.h>

#include "daemon/net/ask.h"
#include "daemon/sys/log.h"
#include "proto/base/mem.h"
#include "proto/p2pos/protocols.h"

#define NOTE_KEY   "admins"
#define REQUEST_MS 5000
#define BATCH_MS   200  /* changes within this time share one write and one exchange */
#define RETRY_MS   2000 /* after a failed write or request; both are repeated until they succeed */

struct admin_drive {
	struct drive_opts o;
	struct admin_record record;
	struct list links; /* struct admin_link */
	struct timer timer;
	uint64_t stored_digest;
	bool is_store_busy; /* a callback of the store is outstanding */
	bool is_freed;      /* that callback frees the memory */
};

/* A connection to a member that supports the protocol. */
struct admin_link {
	struct list node;
	struct admin_drive *d;
	uint64_t conn;
	struct admin_push push;
	struct ask *ask; /* NULL: no request is outstanding */
};

static const struct json_limits limits = ADMIN_RECORD_LIMITS;

static void schedule(struct admin_drive *d, int64_t delay_ms)
{
	if (!timer_is_armed(&d->timer))
		loop_timer_in_ms(d->o.loop, &d->timer, delay_ms);
}

static enum admin_proof_reason check_proof(void *arg, const struct admin_proof *proof, wall_t at)
{
	const struct admin_drive *d = arg;

	return core_describe_proof(d->o.core, proof, at);
}

/* The proof of the current snapshot is stored and distributed with it. */
static bool has_further_proofs(const struct admin_drive *d)
{
	return d->record.count > 1;
}

/* ---- storage ---- */

/* Returns false if the module has been freed meanwhile. */
static bool finish_store_call(struct admin_drive *d, int err)
{
	if (d->is_freed) {
		free(d);
		return false;
	}
	d->is_store_busy = false;
	schedule(d, err ? RETRY_MS : BATCH_MS);
	return true;
}

static void on_stored(void *arg, int err)
{
	struct admin_drive *d = arg;

	if (err) {
		log_warn("STORE", "write_failed", kv_text("what", NOTE_KEY), kv_err("reason", err));
		d->stored_digest = 0;
	}
	(void)finish_store_call(d, err);
}

/* Returns whether a write has started. */
static bool store_if_changed(struct admin_drive *d, store_done_fn *done)
{
	struct buf text = BUF_INIT;
	int err;

	if (d->stored_digest == d->record.digest || !has_further_proofs(d))
		return false;
	admin_record_encode(&d->record, &text);
	err = store_commit_note(d->o.store, NOTE_KEY, buf_bytes(&text), done, d);
	buf_deinit(&text);
	if (err)
		schedule(d, RETRY_MS);
	else
		d->stored_digest = d->record.digest;
	return !err;
}

void admin_drive_store_again(struct admin_drive *d)
{
	if (!d)
		return;
	d->stored_digest = 0;
	schedule(d, BATCH_MS);
}

/* snapshot_parse() would also decode every member ID, which takes too long in a large cluster. */
static void on_history(void *arg, int err, const struct store_row *rows, size_t count)
{
	struct admin_drive *d = arg;
	struct admin_proof proof;

	if (!finish_store_call(d, err))
		return;
	for (size_t i = 0; i < count; i++) {
		json_t *snapshot = json_loadb((const char *)rows[i].raw.at, rows[i].raw.len, 0, NULL);
		const json_t *field = json_object_get(snapshot, "admin_proof");

		if (field && admin_proof_from_json(field, &proof) == 0)
			admin_record_add(&d->record, &proof);
		json_decref(snapshot);
	}
}

/* The record lacks the issuers of snapshots that were stored by an earlier release, or just before a crash. */
static void read_history(struct admin_drive *d)
{
	const struct store_query q = {.snapshots = true, .with_raw = true, .newest_first = true, .since = WALL_ZERO,
		.until = WALL_ZERO, .limit = STORE_SNAPSHOTS_KEPT};

	d->is_store_busy = store_query(d->o.store, &q, on_history, d) == 0;
}

/* ---- the exchange ---- */

static void send_next(struct admin_link *l);

static void on_response(void *arg, int err, struct bytes json)
{
	struct admin_link *l = arg;

	l->ask = NULL;
	if (err || admin_push_receive(&l->push, &l->d->record, json))
		schedule(l->d, RETRY_MS);
	else
		send_next(l);
}

static void send_next(struct admin_link *l)
{
	struct ask_opts o = {.conn = l->conn, .protocol = PROTOCOL_ADMINS, .answer_limits = &limits,
		.timeout_ms = REQUEST_MS, .on_done = on_response, .arg = l};
	struct buf request = BUF_INIT;

	if (l->ask || !admin_push_request(&l->push, &l->d->record, &request))
		return;
	o.question = buf_bytes(&request);
	if (ask_send(l->d->o.streams, &o, &l->ask))
		schedule(l->d, RETRY_MS);
	buf_deinit(&request);
}

static void on_request(void *arg, struct ask_call *call, int err, struct bytes json)
{
	struct admin_drive *d = arg;
	struct buf response = BUF_INIT;
	bool is_member = core_conn_class(d->o.core, ask_call_conn(call)) == CORE_MEMBER;

	if (err || !is_member || admin_record_respond(&d->record, json, &response))
		ask_refuse(call);
	else
		ask_answer(call, buf_bytes(&response));
	buf_deinit(&response);
	schedule(d, BATCH_MS);
}

static bool is_recipient(const struct admin_drive *d, uint64_t conn)
{
	if (core_conn_class(d->o.core, conn) != CORE_MEMBER)
		return false;
	return identify_has_protocol(d->o.identify, conn, PROTOCOL_ADMINS);
}

static void free_link(struct admin_link *l)
{
	if (l->ask)
		ask_cancel(l->ask);
	list_remove(&l->node);
	free(l);
}

static void on_timer(void *arg, mono_t now)
{
	struct admin_drive *d = arg;

	(void)now;
	if (!d->is_store_busy)
		d->is_store_busy = store_if_changed(d, on_stored);
	list_each (node, &d->links) {
		struct admin_link *l = list_entry(node, struct admin_link, node);

		if (!is_recipient(d, l->conn))
			free_link(l);
		else if (has_further_proofs(d))
			send_next(l);
	}
}

void admin_drive_note_conn(struct admin_drive *d, uint64_t conn)
{
	struct admin_link *l;

	if (!d || !is_recipient(d, conn))
		return;
	list_each (node, &d->links)
		if (list_entry(node, struct admin_link, node)->conn == conn)
			return;
	l = xmalloc(sizeof(*l));
	*l = (struct admin_link){.d = d, .conn = conn};
	list_append(&d->links, &l->node);
	schedule(d, BATCH_MS); /* that also frees the links of closed connections */
}

/* ---- the record ---- */

void admin_drive_add(struct admin_drive *d, const struct admin_proof *proof)
{
	uint64_t before;

	if (!d)
		return;
	before = d->record.digest;
	admin_record_add(&d->record, proof);
	if (d->record.digest != before)
		schedule(d, BATCH_MS);
}

bool admin_drive_next(const struct admin_drive *d, size_t *position, struct admin_summary *ret)
{
	return d && admin_record_next(&d->record, position, loop_wall(d->o.loop), ret);
}

bool admin_drive_next_expiring(const struct admin_drive *d, size_t *position, struct admin_summary *ret)
{
	while (d && admin_record_next_expiring(&d->record, position, loop_wall(d->o.loop), ret)) {
		const struct snapshot *s = core_snapshot(d->o.core);

		if (!s || !peer_id_eq(&s->issuer, &ret->admin) || wall_cmp(s->proof.valid_to, ret->valid_to) != 0)
			return true;
	}
	return false;
}

struct admin_drive *admin_drive_new(const struct drive_opts *o, const struct store_start *start)
{
	struct admin_drive *d = xmalloc(sizeof(*d));
	const struct ask_service service = {
		.protocol = PROTOCOL_ADMINS, .limits = &limits, .on_question = on_request, .arg = d};

	*d = (struct admin_drive){.o = *o, .record = {.check = check_proof, .arg = d}, .timer = TIMER(on_timer, d)};
	list_init(&d->links);
	for (size_t i = 0; i < start->note_count; i++)
		if (strcmp(start->notes[i].key, NOTE_KEY) == 0)
			admin_record_load(&d->record, start->notes[i].value);
	d->stored_digest = d->record.digest;
	if (core_snapshot(o->core))
		admin_drive_add(d, &core_snapshot(o->core)->proof);
	read_history(d);
	(void)ask_serve(o->streams, &service); /* fails only for a name that is served twice */
	return d;
}

void admin_drive_free(struct admin_drive *d)
{
	if (!d)
		return;
	(void)store_if_changed(d, NULL);
	loop_timer_stop(d->o.loop, &d->timer);
	list_each (node, &d->links)
		free_link(list_entry(node, struct admin_link, node));
	admin_record_deinit(&d->record);
	d->is_freed = true;
	if (!d->is_store_busy)
		free(d);
}
