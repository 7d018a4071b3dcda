/* SPDX-License-Identifier: Apache-2.0 */
/* msgdb.c: queues requests from the event loop for the database thread, and decides when they are written. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "daemon/io/clocks.h"
#include "daemon/store/job_queue.h"
#include "daemon/store/msgdb_private.h"
#include "proto/base/err.h"
#include "proto/base/text.h"

#define STACK_BYTES  (2 * 1024 * 1024) /* untouched stack pages use no memory */
#define DEFERRED_MAX 500               /* deferred marks; at this number they are all written */
#define LAZY_BATCH   1000              /* lazy messages; at this number they are written without further delay */
#define UNMARKED_MAX 10000 /* failed marks "delivered"; further ones are lost, and their messages stay pending */

struct msgdb {
	struct msgdb_opts o;
	char path[PATH_MAX];

	uint64_t submitted, dispatched; /* counts of jobs; event loop only */
	struct msgdb_usage *usage;      /* likewise */
	unsigned lazy_count;            /* likewise; accepted messages since the last urgent job */

	struct job_queue jobs; /* its lock also protects the next five fields */
	struct list deferred;  /* see can_defer() */
	unsigned deferred_count;
	mono_t deferred_since;
	bool is_urgent;      /* a queued job must not be delayed */
	bool needs_deferred; /* a queued job must see the effect of the deferred ones */

	struct msgdb_conn db;  /* database thread only */
	struct list unwritten; /* likewise; accepted messages whose transaction has failed */
	int retry_err;         /* likewise; the result of the last attempt to write them, and its time */
	mono_t retried_at;
	struct list
		unmarked; /* likewise; deferred marks whose transaction has failed, and the time of the last failure */
	unsigned unmarked_count;
	mono_t unmarked_at;
};

const char *msgdb_state_name(enum msgdb_state s)
{
	switch (s) {
	case MSGDB_PENDING: return "pending";
	case MSGDB_HELD: return "held";
	case MSGDB_DELIVERED: return "delivered";
	case MSGDB_READ: return "read";
	case MSGDB_DEAD: return "dead";
	}
	return "unknown";
}

bool msgdb_tracks_sending(const struct message *m)
{
	return command_is_topic(m->topic) || bytes_eq(m->topic, BYTES_LIT(SEALED_TOPIC));
}

static void job_free(struct msgdb_job *j)
{
	if ((j->of == MSGDB_RECORD_SECRET || j->of == MSGDB_RECORD_FALLBACK) && j->bytes.len)
		explicit_bzero(j->bytes.data, j->bytes.len);
	buf_deinit(&j->bytes);
	free(j->rows);
	free(j->backlogs);
	free(j->skip);
	free(j);
}

/* Under load, most messages are read a moment after their delivery. The mark "delivered" is therefore deferred by up
 * to MSGDB_LAZY_MS, and costs almost nothing if the message has been read by then. */
static bool can_defer(const struct msgdb_job *j)
{
	return j->kind == MSGDB_JOB_MARK && !j->fn && j->mark.is_out && j->mark.state == MSGDB_DELIVERED;
}

/* These jobs have the same result before and after a deferred mark, because states only move forward. */
static bool can_overtake_deferred(const struct msgdb_job *j)
{
	if (j->kind == MSGDB_JOB_PUT)
		return j->has_room || !j->mark.is_out; /* the deferred marks can make room */
	return j->kind == MSGDB_JOB_MARK && j->mark.state == MSGDB_READ;
}

/* ---- the database thread ---- */

static bool must_write_all(const struct msgdb *s)
{
	return !s->is_urgent || s->needs_deferred || s->jobs.is_closing || s->deferred_count >= DEFERRED_MAX ||
	       mono_since_ms(clock_mono(), s->deferred_since) >= MSGDB_LAZY_MS;
}

/* Sleeps until there are jobs, and moves them to `work`. Returns false when the thread must exit. */
static bool wait_for_jobs(struct msgdb *s, struct list *work)
{
	bool is_over;

	job_queue_lock(&s->jobs);
	while (!s->is_urgent && !s->jobs.is_closing) {
		bool is_idle = list_is_empty(&s->jobs.pending) && list_is_empty(&s->deferred);
		bool is_woken;

		job_queue_unlock(&s->jobs);
		is_woken = job_queue_sleep(&s->jobs, MSGDB_LAZY_MS);
		if (!is_woken && is_idle && list_is_empty(&s->unwritten) && list_is_empty(&s->unmarked)) {
			msgdb_release_caches(&s->db);
			is_woken = job_queue_sleep(&s->jobs, -1);
		}
		job_queue_lock(&s->jobs);
		if (!is_woken)
			break; /* the delay for lazy jobs is over */
	}
	if (s->deferred_count > 0 && must_write_all(s)) {
		job_list_move(&s->deferred, work);
		s->deferred_count = 0;
	}
	job_queue_take_all(&s->jobs, work);
	s->is_urgent = false;
	s->needs_deferred = false;
	is_over = s->jobs.is_closing && list_is_empty(work);
	job_queue_unlock(&s->jobs);
	return !is_over;
}

/* No caller learns of the failure of these jobs, so they are repeated. */
static void keep_for_retry(struct msgdb *s, struct list *jobs)
{
	list_each (node, jobs) {
		const struct msgdb_job *j = list_entry(node, struct msgdb_job, node);

		if (j->is_accepted) {
			list_remove(node);
			list_append(&s->unwritten, node);
		} else if (can_defer(j) && s->unmarked_count < UNMARKED_MAX) {
			list_remove(node);
			list_append(&s->unmarked, node);
			s->unmarked_count++;
			s->unmarked_at = clock_mono();
		}
	}
}

/* Runs and completes the jobs. With `may_retry`, a failure leaves some of them for later. */
static int run_transaction(struct msgdb *s, struct list *jobs, bool may_retry)
{
	struct msgdb_job *usage;
	int err;

	if (list_is_empty(jobs))
		return 0;
	err = msgdb_run_jobs(&s->db, s->path, jobs);
	if (err && may_retry)
		keep_for_retry(s, jobs);
	/* It comes first, so that no stored message is ever missing from the event loop's count. */
	usage = msgdb_report_usage(&s->db, err);
	if (usage)
		list_prepend(jobs, &usage->node);
	job_queue_complete_all(&s->jobs, jobs);
	return err;
}

/* The unwritten messages get their own transaction, so that queries and deletions still work on a full disk. If it
 * fails, no outgoing message in `work` may overtake them. They can be many, so not every query may cause an attempt. */
static void retry_unwritten(struct msgdb *s, struct list *work)
{
	LIST_HEAD(again);

	if (list_is_empty(&s->unwritten))
		return;
	if (!s->retry_err || mono_since_ms(clock_mono(), s->retried_at) >= MSGDB_LAZY_MS) {
		job_list_move(&s->unwritten, &again);
		s->retry_err = run_transaction(s, &again, true);
		s->retried_at = clock_mono();
	}
	if (!s->retry_err)
		return;
	list_each (node, work) {
		struct msgdb_job *j = list_entry(node, struct msgdb_job, node);

		if (j->is_accepted) {
			list_remove(node);
			list_append(&s->unwritten, node);
		} else if (j->kind == MSGDB_JOB_PUT && j->mark.is_out) {
			j->blocked_by = s->retry_err;
		}
	}
}

/* Otherwise a delivered message would stay pending, and expire. Unlike unwritten messages, these hold nothing up. */
static void retry_marks(struct msgdb *s)
{
	LIST_HEAD(again);

	if (s->unmarked_count == 0 || mono_since_ms(clock_mono(), s->unmarked_at) < MSGDB_LAZY_MS)
		return;
	job_list_move(&s->unmarked, &again);
	s->unmarked_count = 0;
	(void)run_transaction(s, &again, true);
}

static void *run_thread(void *arg)
{
	struct msgdb *s = arg;
	LIST_HEAD(work);

	while (wait_for_jobs(s, &work)) {
		retry_unwritten(s, &work);
		retry_marks(s);
		(void)run_transaction(s, &work, true);
	}
	(void)run_transaction(s, &s->unwritten, false);
	(void)run_transaction(s, &s->unmarked, false);
	msgdb_erase(&s->db, true);
	msgdb_close_conn(&s->db);
	return NULL;
}

/* ---- the event loop's side ---- */

static bool start_thread(struct msgdb *s)
{
	return !s->jobs.is_closing && job_queue_start(&s->jobs, STACK_BYTES, run_thread, s) == 0;
}

static void enqueue(struct msgdb *s, struct msgdb_job *take_j)
{
	const int64_t earliest_ms = s->o.get_earliest_ms ? s->o.get_earliest_ms(s->o.arg) : take_j->now_ms;
	bool must_wake;

	take_j->earliest_ms = earliest_ms < take_j->now_ms ? earliest_ms : take_j->now_ms;
	s->submitted++;
	/* Without the thread, and during shutdown, every job fails. */
	if (!start_thread(s)) {
		take_j->result.err = P2P_ERR_STORAGE;
		job_queue_complete(&s->jobs, &take_j->node);
		return;
	}
	s->lazy_count = take_j->is_lazy ? s->lazy_count + take_j->is_accepted : 0;
	job_queue_lock(&s->jobs);
	must_wake = take_j->is_lazy ? list_is_empty(&s->jobs.pending) && list_is_empty(&s->deferred) : !s->is_urgent;
	s->is_urgent |= !take_j->is_lazy;
	if (can_defer(take_j)) {
		if (s->deferred_count++ == 0)
			s->deferred_since = clock_mono();
		list_append(&s->deferred, &take_j->node);
	} else {
		s->needs_deferred |= !can_overtake_deferred(take_j);
		job_queue_push(&s->jobs, &take_j->node);
	}
	job_queue_unlock(&s->jobs);
	if (must_wake)
		job_queue_wake(&s->jobs);
}

static struct msgdb_job *job_new(enum msgdb_job_kind kind, msgdb_fn *fn, void *arg)
{
	struct msgdb_job *j = xcalloc(1, sizeof(*j));

	j->kind = kind;
	j->fn = fn;
	j->arg = arg;
	return j;
}

static bool enqueue_message(struct msgdb *s, struct msgdb_job *j, bool is_out, const struct message *m,
	struct buf *take_raw, int64_t now_ms)
{
	bool is_accepted;

	msgdb_describe_put(j, is_out, m, now_ms, &s->o.limits);
	j->bytes = *take_raw;
	*take_raw = (struct buf)BUF_INIT;
	j->has_room = msgdb_usage_reserve(s->usage, j);
	is_accepted = j->is_lazy && j->fn && j->has_room && start_thread(s);
	j->is_accepted = is_accepted;
	if (j->fn)
		j->is_lazy = is_accepted && s->lazy_count < LAZY_BATCH;
	enqueue(s, j);
	return is_accepted;
}

bool msgdb_put(struct msgdb *s, bool is_out, const struct message *m, struct buf *take_raw, int64_t now_ms,
	bool is_lazy, msgdb_fn *fn, void *arg)
{
	struct msgdb_job *j = job_new(MSGDB_JOB_PUT, fn, arg);

	j->is_lazy = is_lazy;
	return enqueue_message(s, j, is_out, m, take_raw, now_ms);
}

bool msgdb_put_sent(struct msgdb *s, const struct message *m, struct buf *take_raw, int64_t now_ms, bool is_lazy,
	msgdb_fn *fn, void *arg)
{
	struct msgdb_job *j = job_new(MSGDB_JOB_PUT, fn, arg);

	j->is_lazy = is_lazy;
	j->is_sent = true;
	return enqueue_message(s, j, true, m, take_raw, now_ms);
}

void msgdb_put_after(struct msgdb *s, const struct message_id *previous, const struct message *m, struct buf *take_raw,
	int64_t now_ms, msgdb_fn *fn, void *arg)
{
	struct msgdb_job *j = job_new(MSGDB_JOB_PUT, fn, arg);

	j->has_previous = true;
	j->previous = *previous;
	(void)enqueue_message(s, j, false, m, take_raw, now_ms);
}

static struct msgdb_job *new_peer_job(
	enum msgdb_job_kind kind, const struct peer_id *peer, struct summary *summary, msgdb_fn *fn, void *arg)
{
	struct msgdb_job *j = job_new(kind, fn, arg);

	j->peer = *peer;
	j->summary = summary;
	return j;
}

void msgdb_unhold(struct msgdb *s, const struct peer_id *peer)
{
	enqueue(s, new_peer_job(MSGDB_JOB_UNHOLD, peer, NULL, NULL, NULL));
}

void msgdb_list_unsettled(
	struct msgdb *s, const struct peer_id *to, int64_t after, struct summary *summary, msgdb_fn *fn, void *arg)
{
	struct msgdb_job *j = new_peer_job(MSGDB_JOB_UNSETTLED, to, summary, fn, arg);

	j->query.before = after;
	enqueue(s, j);
}

void msgdb_get_states(
	struct msgdb *s, const struct peer_id *from, struct summary *summary, int64_t now_ms, msgdb_fn *fn, void *arg)
{
	struct msgdb_job *j = new_peer_job(MSGDB_JOB_STATES, from, summary, fn, arg);

	j->now_ms = now_ms;
	enqueue(s, j);
}

void msgdb_apply_summary(
	struct msgdb *s, const struct peer_id *to, struct summary *summary, int64_t now_ms, msgdb_fn *fn, void *arg)
{
	struct msgdb_job *j = new_peer_job(MSGDB_JOB_APPLY_SUMMARY, to, summary, fn, arg);

	j->now_ms = now_ms;
	enqueue(s, j);
}

void msgdb_mark(struct msgdb *s, const struct msgdb_mark *m, msgdb_fn *fn, void *arg)
{
	struct msgdb_job *j = job_new(MSGDB_JOB_MARK, fn, arg);

	j->is_lazy = fn == NULL;
	j->mark = *m;
	enqueue(s, j);
}

void msgdb_apply_event(struct msgdb *s, const struct msgdb_event *e, msgdb_fn *fn, void *arg)
{
	struct msgdb_job *j = job_new(MSGDB_JOB_EVENT, fn, arg);

	j->is_lazy = !fn;
	j->command = *e;
	j->limits = &s->o.limits;
	enqueue(s, j);
}

void msgdb_interrupt_commands(struct msgdb *s)
{
	enqueue(s, job_new(MSGDB_JOB_INTERRUPT, NULL, NULL));
}

void msgdb_note_command(struct msgdb *s, const struct peer_id *peer, const struct message_id *id,
	struct command_status status, enum message_refusal why, int64_t now_ms)
{
	struct msgdb_job *j = new_peer_job(MSGDB_JOB_NOTE_COMMAND, peer, NULL, NULL, NULL);

	j->is_lazy = true;
	j->mark.id = *id;
	j->mark.why = why;
	j->reported = status;
	j->now_ms = now_ms;
	enqueue(s, j);
}

void msgdb_delete_dead(struct msgdb *s, const struct message_id *id, msgdb_fn *fn, void *arg)
{
	struct msgdb_job *j = job_new(MSGDB_JOB_DELETE_DEAD, fn, arg);

	j->mark.id = *id;
	enqueue(s, j);
}

void msgdb_find(struct msgdb *s, const struct msgdb_query *q, msgdb_fn *fn, void *arg)
{
	struct msgdb_job *j = job_new(MSGDB_JOB_FIND, fn, arg);

	j->query = *q;
	j->now_ms = q->now_ms;
	if (q->topic)
		(void)text_copy(j->topic, sizeof(j->topic), bytes_str(q->topic));
	if (q->text)
		(void)text_copy(j->text, sizeof(j->text), bytes_str(q->text));
	j->query.topic = q->topic ? j->topic : NULL;
	j->query.text = q->text ? j->text : NULL;
	if (q->skip_count) {
		j->skip = xmalloc(q->skip_count * sizeof(*j->skip));
		memcpy(j->skip, q->skip, q->skip_count * sizeof(*j->skip));
	}
	j->query.skip = j->skip;
	enqueue(s, j);
}

void msgdb_delete_conversation(struct msgdb *s, const struct msgdb_query *q, msgdb_fn *fn, void *arg)
{
	struct msgdb_job *j = job_new(MSGDB_JOB_DELETE_CONVERSATION, fn, arg);

	j->query = *q;
	j->now_ms = q->now_ms;
	j->limits = &s->o.limits;
	enqueue(s, j);
}

void msgdb_put_record(
	struct msgdb *s, enum msgdb_record_kind kind, struct bytes key, struct bytes value, msgdb_fn *fn, void *arg)
{
	struct msgdb_job *j = job_new(MSGDB_JOB_PUT_RECORD, fn, arg);

	assert(key.len <= sizeof(j->key));
	j->of = kind;
	memcpy(j->key, key.at, key.len);
	j->key_len = key.len;
	(void)buf_put(&j->bytes, value); /* no maximum */
	enqueue(s, j);
}

void msgdb_list_records(struct msgdb *s, enum msgdb_record_kind kind, msgdb_fn *fn, void *arg)
{
	struct msgdb_job *j = job_new(MSGDB_JOB_LIST_RECORDS, fn, arg);

	j->of = kind;
	enqueue(s, j);
}

void msgdb_get_backlogs(struct msgdb *s, msgdb_fn *fn, void *arg)
{
	enqueue(s, job_new(MSGDB_JOB_BACKLOGS, fn, arg));
}

void msgdb_run_retention(struct msgdb *s, int64_t now_ms, msgdb_fn *fn, void *arg)
{
	struct msgdb_job *j = job_new(MSGDB_JOB_RETENTION, fn, arg);

	j->now_ms = now_ms;
	j->limits = &s->o.limits;
	enqueue(s, j);
}

void msgdb_dispatch(struct msgdb *s)
{
	struct list *node;

	while ((node = job_queue_pop_completed(&s->jobs))) {
		struct msgdb_job *j = list_entry(node, struct msgdb_job, node);

		s->dispatched += j->kind != MSGDB_JOB_USAGE;
		msgdb_usage_on_completed(s->usage, j);
		if (j->kind == MSGDB_JOB_PUT)
			j->result.raw = buf_bytes(&j->bytes);
		if (j->fn)
			j->fn(j->arg, &j->result);
		job_free(j);
	}
}

void msgdb_wait_idle(struct msgdb *s)
{
	uint64_t until = s->submitted; /* callbacks may submit further jobs */

	msgdb_dispatch(s);
	while (s->dispatched < until && job_queue_await_completed(&s->jobs, MSGDB_WAIT_MS))
		msgdb_dispatch(s);
}

size_t msgdb_list_full_quotas(const struct msgdb *s, struct msgdb_full_quota *ret, size_t max)
{
	return msgdb_usage_list_full(s->usage, ret, max);
}

unsigned msgdb_get_history_warning(const struct msgdb *s)
{
	return msgdb_usage_get_history_warning(s->usage);
}

bool msgdb_exists(const struct msgdb *s)
{
	return access(s->path, F_OK) == 0;
}

struct msgdb *msgdb_new(const struct msgdb_opts *o)
{
	struct msgdb *s = xcalloc(1, sizeof(*s));

	s->o = *o;
	(void)snprintf(s->path, sizeof(s->path), "%s/" MSGDB_FILE_NAME, o->dir);
	(void)job_queue_init(&s->jobs, o->wake, o->arg); /* after a failure, enqueue() fails every job */
	list_init(&s->deferred);
	list_init(&s->unwritten);
	list_init(&s->unmarked);
	s->usage = msgdb_usage_new(&o->limits, !msgdb_exists(s));
	return s;
}

void msgdb_free(struct msgdb *s)
{
	if (!s)
		return;
	job_queue_stop(&s->jobs);
	msgdb_dispatch(s);
	job_queue_deinit(&s->jobs);
	msgdb_usage_free(s->usage);
	free(s);
}
