/* SPDX-License-Identifier: Apache-2.0 */
/* msgdb_quota.c: the limits of the message queues, and the event loop's copy of their usage.
 *
 * The database thread has the exact backlogs, and reports those that a transaction has changed. The event loop adds
 * the messages that are on their way to the disk. So it can accept a lazy message, and list the full quotas, without
 * waiting for the thread. */
#include <assert.h>
#include <stdlib.h>

#include "daemon/store/msgdb_private.h"

#define UNWRITTEN_BYTES_MAX ((size_t)64 << 20) /* of memory; beyond this, a lazy sender waits for the disk */
#define DEAD_REPORT_MS      86400000
#define PEER_QUOTAS         MSGDB_QUOTA_TOTAL
#define RESERVE_DIVISOR     8  /* the last eighth of the total is reserved for small queues */
#define SMALL_QUEUE_DIVISOR 64 /* a small queue has at most this fraction of the free space */

/* ---- the limits ---- */

static bool fits(const struct msgdb_limits *limits, const struct msgdb_backlog *t, enum msgdb_quota quota, size_t size)
{
	assert(quota < PEER_QUOTAS);
	if (quota == MSGDB_QUOTA_OUTBOX)
		return t->out < limits->count && t->out_bytes + size <= limits->bytes;
	if (quota == MSGDB_QUOTA_UNREAD)
		return t->in < limits->count && t->in_bytes + size <= limits->bytes;
	return t->for_others < MSGDB_MAILBOX_MAX && t->mailbox_bytes + size <= limits->mailbox_bytes;
}

static bool is_mailbox_copy(const struct msgdb_job *j)
{
	return j->mark.is_out && strcmp(j->topic, SEALED_TOPIC) == 0;
}

static enum msgdb_quota get_quota(const struct msgdb_job *j)
{
	return j->mark.is_out ? MSGDB_QUOTA_OUTBOX : MSGDB_QUOTA_UNREAD;
}

static bool uses_reserve(const struct msgdb_limits *limits, size_t total_bytes)
{
	return total_bytes > limits->total_bytes - limits->total_bytes / RESERVE_DIVISOR;
}

/* The threshold falls with the free space, so even many absent members leave room for the queues that drain. */
static bool is_queue_small(const struct msgdb_backlog *t, size_t total_bytes, const struct msgdb_job *j)
{
	const size_t queued_bytes = j->mark.is_out ? t->out_bytes : t->in_bytes;

	assert(total_bytes <= j->limits->total_bytes);
	return queued_bytes <= (j->limits->total_bytes - total_bytes) / SMALL_QUEUE_DIVISOR;
}

bool msgdb_has_room(const struct msgdb_backlog *t, size_t total_bytes, const struct msgdb_job *j)
{
	struct msgdb_limits limits = *j->limits;

	if (j->is_result && !j->mark.is_out) {
		limits.count /= 2;
		limits.bytes /= 2;
		limits.total_bytes /= 2;
	}
	if (total_bytes + j->bytes.len > limits.total_bytes)
		return false;
	if (uses_reserve(j->limits, total_bytes + j->bytes.len) && !is_queue_small(t, total_bytes, j))
		return false;
	if (is_mailbox_copy(j) && !fits(&limits, t, MSGDB_QUOTA_MAILBOX, j->bytes.len))
		return false;
	return fits(&limits, t, get_quota(j), j->bytes.len);
}

/* Commands can need files, so those have more room. */
bool msgdb_fits_history(int64_t history_bytes, const struct msgdb_job *j)
{
	if (j->limits->history_bytes == 0 || j->is_result)
		return true;
	if (strcmp(j->topic, FILE_TOPIC) == 0)
		return history_bytes < 2 * j->limits->history_bytes;
	return j->topic[0] || history_bytes < j->limits->history_bytes;
}

bool msgdb_is_history_large(const struct msgdb_limits *limits, int64_t bytes)
{
	return limits->history_bytes > 0 && bytes * 100 >= limits->history_bytes * MSGDB_WARNING_PERCENT;
}

/* ---- the database thread ---- */

void msgdb_note_changed(struct msgdb_conn *db, struct msgdb_backlog *t)
{
	struct msgdb_peer *p = (struct msgdb_peer *)t; /* its first member */

	if (p->is_changed)
		return;
	p->is_changed = true;
	p->next_changed = db->changed;
	db->changed = p;
}

struct msgdb_job *msgdb_report_usage(struct msgdb_conn *db, int err)
{
	struct msgdb_job *j;
	size_t count = 0;

	if (!err && !db->changed && db->has_reported_usage)
		return NULL;
	j = xcalloc(1, sizeof(*j));
	j->kind = MSGDB_JOB_USAGE;
	j->result.err = err;
	if (err)
		return j;
	j->has_all_backlogs = !db->has_reported_usage;
	db->has_reported_usage = true;
	for (const struct msgdb_peer *p = db->changed; p; p = p->next_changed)
		count++;
	j->backlogs = xcalloc(count + 1, sizeof(*j->backlogs));
	for (; db->changed; db->changed = db->changed->next_changed) {
		j->backlogs[j->result.backlog_count++] = db->changed->t;
		db->changed->is_changed = false;
	}
	return j;
}

/* ---- the event loop ---- */

/* There is one for each struct msgdb_peer. */
struct peer_usage {
	struct msgdb_backlog stored;
	size_t unwritten, unwritten_bytes; /* outgoing messages whose jobs have not completed */
	size_t refused_bytes[PEER_QUOTAS]; /* of the largest refused message, until it fits */
	bool is_full[PEER_QUOTAS];
	UT_hash_handle hh;
};

struct msgdb_usage {
	struct msgdb_limits limits;
	struct peer_usage *peers;
	bool is_known;   /* the backlogs from before the start are counted */
	bool is_failing; /* nothing was written since a transaction failed */
	size_t stored_bytes, refused_bytes;
	size_t unwritten, unwritten_bytes; /* in both directions */
	size_t full_count;                 /* of the quotas of peers */
	int64_t dropped_dead_ms;           /* 0: not within DEAD_REPORT_MS */
	int64_t skipped_ms;                /* likewise */
	int64_t history_bytes;
};

struct msgdb_usage *msgdb_usage_new(const struct msgdb_limits *limits, bool is_empty)
{
	struct msgdb_usage *u = xcalloc(1, sizeof(*u));

	u->limits = *limits;
	u->is_known = is_empty;
	return u;
}

void msgdb_usage_free(struct msgdb_usage *u)
{
	struct peer_usage *p = u->peers, *next;

	HASH_CLEAR(hh, u->peers);
	for (; p; p = next) {
		next = p->hh.next;
		free(p);
	}
	free(u);
}

static struct peer_usage *get_peer(struct msgdb_usage *u, const struct peer_id *peer)
{
	struct peer_usage *p;

	HASH_FIND(hh, u->peers, peer, sizeof(*peer), p);
	if (p)
		return p;
	p = xcalloc(1, sizeof(*p));
	p->stored.peer = *peer;
	HASH_ADD(hh, u->peers, stored.peer, sizeof(p->stored.peer), p);
	return p;
}

static bool can_accept(const struct msgdb_usage *u, const struct peer_usage *p, const struct msgdb_job *j)
{
	struct msgdb_backlog expected = p->stored;

	if (!u->is_known || u->is_failing)
		return false;
	if (is_mailbox_copy(j) || !msgdb_fits_history(u->history_bytes, j))
		return false;
	if (u->unwritten * sizeof(*j) + u->unwritten_bytes >= UNWRITTEN_BYTES_MAX)
		return false;
	expected.out += p->unwritten;
	expected.out_bytes += p->unwritten_bytes;
	return msgdb_has_room(&expected, u->stored_bytes + u->unwritten_bytes, j);
}

bool msgdb_usage_reserve(struct msgdb_usage *u, const struct msgdb_job *j)
{
	bool has_room = false;

	if (j->mark.is_out) {
		struct peer_usage *p = get_peer(u, &j->peer);

		has_room = can_accept(u, p, j);
		p->unwritten++;
		p->unwritten_bytes += j->bytes.len;
	}
	u->unwritten++;
	u->unwritten_bytes += j->bytes.len;
	return has_room;
}

static void release_reservation(struct msgdb_usage *u, const struct msgdb_job *j)
{
	assert(u->unwritten > 0 && u->unwritten_bytes >= j->bytes.len);
	u->unwritten--;
	u->unwritten_bytes -= j->bytes.len;
	if (j->mark.is_out) {
		struct peer_usage *p = get_peer(u, &j->peer);

		p->unwritten--;
		p->unwritten_bytes -= j->bytes.len;
	}
}

/* An empty queue is never full, although a message can be larger than its limit. */
static void update_full_quotas(struct msgdb_usage *u, struct peer_usage *p)
{
	const size_t counts[PEER_QUOTAS] = {[MSGDB_QUOTA_OUTBOX] = p->stored.out,
		[MSGDB_QUOTA_UNREAD] = p->stored.in,
		[MSGDB_QUOTA_MAILBOX] = p->stored.for_others};

	for (enum msgdb_quota q = 0; q < PEER_QUOTAS; q++) {
		u->full_count -= p->is_full[q];
		p->is_full[q] = counts[q] > 0 && !fits(&u->limits, &p->stored, q, p->refused_bytes[q]);
		u->full_count += p->is_full[q];
		if (!p->is_full[q])
			p->refused_bytes[q] = 0;
	}
	if (u->stored_bytes == 0 || !uses_reserve(&u->limits, u->stored_bytes + u->refused_bytes))
		u->refused_bytes = 0;
}

static void set_backlog(struct msgdb_usage *u, const struct msgdb_backlog *t)
{
	struct peer_usage *p = get_peer(u, &t->peer);

	u->stored_bytes -= p->stored.out_bytes + p->stored.in_bytes;
	u->stored_bytes += t->out_bytes + t->in_bytes;
	p->stored = *t;
	update_full_quotas(u, p);
}

static void apply_report(struct msgdb_usage *u, const struct msgdb_job *j)
{
	if (j->result.err) {
		u->is_failing = true;
		return;
	}
	u->is_known = true;
	if (j->has_all_backlogs)
		for (const struct peer_usage *p = u->peers; p; p = p->hh.next)
			set_backlog(u, &(struct msgdb_backlog){.peer = p->stored.peer});
	for (size_t i = 0; i < j->result.backlog_count; i++)
		set_backlog(u, &j->backlogs[i]);
}

/* A smaller message may have been refused at another limit, so it does not show that this one has room. */
static void keep_largest(size_t *refused_bytes, const struct msgdb_job *j)
{
	if (j->refused_bytes > *refused_bytes)
		*refused_bytes = j->refused_bytes;
}

static void note_refusal(struct msgdb_usage *u, const struct msgdb_job *j)
{
	struct peer_usage *p = get_peer(u, &j->peer);

	keep_largest(&p->refused_bytes[get_quota(j)], j);
	if (is_mailbox_copy(j))
		keep_largest(&p->refused_bytes[MSGDB_QUOTA_MAILBOX], j);
	keep_largest(&u->refused_bytes, j);
	update_full_quotas(u, p);
}

void msgdb_usage_on_completed(struct msgdb_usage *u, const struct msgdb_job *j)
{
	if (j->kind == MSGDB_JOB_USAGE)
		apply_report(u, j);
	if (j->kind == MSGDB_JOB_PUT)
		release_reservation(u, j);
	if (j->result.is_new)
		u->is_failing = false;
	if (j->refused_bytes)
		note_refusal(u, j);
	if (j->has_measured && !j->result.err)
		u->history_bytes = j->history_bytes;
	if (j->has_dropped_dead && !j->result.err)
		u->dropped_dead_ms = j->now_ms;
	if (j->kind == MSGDB_JOB_RETENTION && j->now_ms - u->dropped_dead_ms >= DEAD_REPORT_MS)
		u->dropped_dead_ms = 0;
	if (j->has_skipped_unread)
		u->skipped_ms = j->now_ms;
	if (j->kind == MSGDB_JOB_RETENTION && j->now_ms - u->skipped_ms >= DEAD_REPORT_MS)
		u->skipped_ms = 0;
}

size_t msgdb_usage_list_full(const struct msgdb_usage *u, struct msgdb_full_quota *ret, size_t max)
{
	const bool is_full[] = {[MSGDB_QUOTA_TOTAL] = uses_reserve(&u->limits, u->stored_bytes + u->refused_bytes),
		[MSGDB_QUOTA_DISK] = u->is_failing,
		[MSGDB_QUOTA_SKIPPED] = u->skipped_ms != 0,
		[MSGDB_QUOTA_DEAD] = u->dropped_dead_ms != 0};
	size_t count = u->full_count, listed = 0;

	for (enum msgdb_quota q = PEER_QUOTAS; q <= MSGDB_QUOTA_DEAD; q++) {
		count += is_full[q];
		if (is_full[q] && listed < max)
			ret[listed++] = (struct msgdb_full_quota){.quota = q};
	}
	for (const struct peer_usage *p = u->peers; p && listed < max && listed < count; p = p->hh.next)
		for (enum msgdb_quota q = 0; q < PEER_QUOTAS; q++)
			if (p->is_full[q] && listed < max)
				ret[listed++] = (struct msgdb_full_quota){q, p->stored.peer};
	return count;
}

unsigned msgdb_usage_get_history_warning(const struct msgdb_usage *u)
{
	if (!msgdb_is_history_large(&u->limits, u->history_bytes))
		return 0;
	return (unsigned)(u->history_bytes * 100 / u->limits.history_bytes);
}
