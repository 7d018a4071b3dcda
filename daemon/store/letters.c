/* SPDX-License-Identifier: Apache-2.0 */
/* letters.c: the queue between the loop and the thread that writes. */
#include <assert.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "daemon/io/clocks.h"
#include "daemon/store/letters_parts.h"
#include "proto/base/err.h"
#include "proto/base/text.h"

#define STACK_BYTES (2 * 1024 * 1024) /* what is not used takes no memory */
#define LATER_MAX   500               /* marks that wait for company; beyond, all are written */

struct letters {
	struct letters_opts o;
	char path[PATH_MAX];
	int bell;
	bool is_running;
	pthread_t thread;

	uint64_t asked, told; /* the loop's: how many questions, and answers */

	pthread_mutex_t mutex; /* for what is below */
	struct list queue, answers;
	struct list later;     /* see waits_for_company() */
	unsigned later_count;
	mono_t later_since;
	bool is_hurried;  /* something in the queue is waited for … */
	bool wants_later; /* … and must find written what is in `later` */
	bool is_closing;
	int settling; /* rung at each answer while somebody waits for it; else -1 */

	struct letters_db db; /* the thread's alone */
};

const char *letter_state_name(enum letter_state s)
{
	switch (s) {
	case LETTER_PENDING: return "pending";
	case LETTER_HELD: return "held";
	case LETTER_DELIVERED: return "delivered";
	case LETTER_READ: return "read";
	case LETTER_DEAD: return "dead";
	}
	return "unknown";
}

static void job_free(struct letters_job *j)
{
	if ((j->of == LETTERS_SECRET || j->of == LETTERS_FALLBACK) && j->bytes.len)
		explicit_bzero(j->bytes.data, j->bytes.len);
	buf_deinit(&j->bytes);
	free(j->rows);
	free(j->tallies);
	free(j->skip);
	free(j);
}

static void ring(int bell)
{
	uint64_t one = 1;

	(void)!write(bell, &one, sizeof(one)); /* full means that it rings already */
}

/* Under load most of what is delivered is read a moment later. That it was delivered is therefore written with others
 * of its kind, within LETTERS_LAZY_MS, and costs next to nothing where it has been read by then. */
static bool waits_for_company(const struct letters_job *j)
{
	return j->kind == LETTERS_MARK && !j->fn && j->mark.is_out && j->mark.state == LETTER_DELIVERED;
}

/* A new message, and one that was read, come to the same before and after these marks: states go forward only. */
static bool goes_ahead(const struct letters_job *j)
{
	return j->kind == LETTERS_PUT || (j->kind == LETTERS_MARK && j->mark.state == LETTER_READ);
}

/* ---- the thread ---- */

static bool must_write_all(const struct letters *s)
{
	return !s->is_hurried || s->wants_later || s->is_closing || s->later_count >= LATER_MAX ||
	       mono_since_ms(clock_mono(), s->later_since) >= LETTERS_LAZY_MS;
}

static void move_all(struct list *from, struct list *to)
{
	list_each(node, from) {
		list_remove(node);
		list_append(to, node);
	}
}

/* Sleeps until there is something to do; false at the end. */
static bool take(struct letters *s, struct list *work)
{
	bool is_over;

	pthread_mutex_lock(&s->mutex);
	while (!s->is_hurried && !s->is_closing) {
		struct pollfd p = {.fd = s->bell, .events = POLLIN};
		bool is_idle = list_is_empty(&s->queue) && list_is_empty(&s->later);
		uint64_t rings;
		int n;

		pthread_mutex_unlock(&s->mutex);
		n = poll(&p, 1, LETTERS_LAZY_MS);
		if (n == 0 && is_idle) {
			letters_db_rest(&s->db);
			n = poll(&p, 1, -1);
		}
		(void)!read(s->bell, &rings, sizeof(rings)); /* empty is fine */
		pthread_mutex_lock(&s->mutex);
		if (n == 0)
			break; /* long enough */
	}
	if (s->later_count > 0 && must_write_all(s)) {
		move_all(&s->later, work);
		s->later_count = 0;
	}
	move_all(&s->queue, work);
	s->is_hurried = false;
	s->wants_later = false;
	is_over = s->is_closing && list_is_empty(work);
	pthread_mutex_unlock(&s->mutex);
	return !is_over;
}

static void *run(void *arg)
{
	struct letters *s = arg;
	LIST_HEAD(work);

	while (take(s, &work)) {
		letters_db_run(&s->db, s->path, &work);
		pthread_mutex_lock(&s->mutex);
		list_each(node, &work) {
			list_remove(node);
			list_append(&s->answers, node);
		}
		if (s->settling >= 0)
			ring(s->settling);
		pthread_mutex_unlock(&s->mutex);
		s->o.wake(s->o.arg);
	}
	letters_erase(&s->db, true);
	letters_db_close(&s->db);
	return NULL;
}

/* Signals are the loop's. */
static bool start(struct letters *s)
{
	sigset_t all, old;
	pthread_attr_t attr;

	sigfillset(&all);
	pthread_attr_init(&attr);
	pthread_attr_setstacksize(&attr, STACK_BYTES);
	pthread_sigmask(SIG_SETMASK, &all, &old);
	s->is_running = pthread_create(&s->thread, &attr, run, s) == 0;
	pthread_sigmask(SIG_SETMASK, &old, NULL);
	pthread_attr_destroy(&attr);
	return s->is_running;
}

/* ---- the loop's side ---- */

static void enqueue(struct letters *s, struct letters_job *take_j)
{
	bool must_ring;

	s->asked++;
	/* Without its thread, at the end too, nothing is written any more. */
	if (s->is_closing || (!s->is_running && !start(s))) {
		take_j->answer.err = P2P_ERR_STORAGE;
		pthread_mutex_lock(&s->mutex);
		list_append(&s->answers, &take_j->node);
		pthread_mutex_unlock(&s->mutex);
		s->o.wake(s->o.arg);
		return;
	}
	pthread_mutex_lock(&s->mutex);
	must_ring = take_j->is_lazy ? list_is_empty(&s->queue) && list_is_empty(&s->later) : !s->is_hurried;
	s->is_hurried |= !take_j->is_lazy;
	if (waits_for_company(take_j)) {
		if (s->later_count++ == 0)
			s->later_since = clock_mono();
		list_append(&s->later, &take_j->node);
	} else {
		s->wants_later |= !goes_ahead(take_j);
		list_append(&s->queue, &take_j->node);
	}
	pthread_mutex_unlock(&s->mutex);
	if (must_ring)
		ring(s->bell);
}

static struct letters_job *job_new(enum letters_job_kind kind, letters_fn *fn, void *arg)
{
	struct letters_job *j = xcalloc(1, sizeof(*j));

	j->kind = kind;
	j->fn = fn;
	j->arg = arg;
	return j;
}

static void enqueue_message(struct letters *s, struct letters_job *j, bool is_out, const struct message *m,
	struct buf *take_raw, int64_t now_ms)
{
	j->now_ms = now_ms;
	j->mark = (struct letters_mark){.id = m->id, .is_out = is_out};
	j->peer = is_out ? m->to : m->from;
	(void)text_copy(j->topic, sizeof(j->topic), m->read.len ? BYTES_LIT(LETTERS_RECEIPT) : m->topic);
	j->created_ms = m->created_ms;
	j->expires_ms = m->expires_ms;
	j->limits = &s->o.limits;
	j->has_group = m->has_group;
	j->wants_receipt = m->wants_receipt;
	j->group = m->group;
	j->bytes = *take_raw;
	*take_raw = (struct buf)BUF_INIT;
	enqueue(s, j);
}

void letters_put(struct letters *s, bool is_out, const struct message *m, struct buf *take_raw, int64_t now_ms,
	bool is_lazy, letters_fn *fn, void *arg)
{
	struct letters_job *j = job_new(LETTERS_PUT, fn, arg);

	j->is_lazy = is_lazy;
	enqueue_message(s, j, is_out, m, take_raw, now_ms);
}

void letters_put_after(struct letters *s, const struct message_id *previous, const struct message *m,
	struct buf *take_raw, int64_t now_ms, letters_fn *fn, void *arg)
{
	struct letters_job *j = job_new(LETTERS_PUT, fn, arg);

	j->has_previous = true;
	j->previous = *previous;
	enqueue_message(s, j, false, m, take_raw, now_ms);
}

static struct letters_job *new_peer_job(enum letters_job_kind kind, const struct peer_id *peer, struct summary *summary,
	letters_fn *fn, void *arg)
{
	struct letters_job *j = job_new(kind, fn, arg);

	j->peer = *peer;
	j->summary = summary;
	return j;
}

void letters_unhold(struct letters *s, const struct peer_id *peer)
{
	enqueue(s, new_peer_job(LETTERS_UNHOLD, peer, NULL, NULL, NULL));
}

void letters_list_unsettled(struct letters *s, const struct peer_id *to, int64_t after, struct summary *summary,
	letters_fn *fn, void *arg)
{
	struct letters_job *j = new_peer_job(LETTERS_UNSETTLED, to, summary, fn, arg);

	j->query.before = after;
	enqueue(s, j);
}

void letters_get_states(struct letters *s, const struct peer_id *from, struct summary *summary, letters_fn *fn,
	void *arg)
{
	enqueue(s, new_peer_job(LETTERS_STATES, from, summary, fn, arg));
}

void letters_apply_summary(struct letters *s, const struct peer_id *to, struct summary *summary, int64_t now_ms,
	letters_fn *fn, void *arg)
{
	struct letters_job *j = new_peer_job(LETTERS_APPLY, to, summary, fn, arg);

	j->now_ms = now_ms;
	enqueue(s, j);
}

void letters_mark(struct letters *s, const struct letters_mark *m, letters_fn *fn, void *arg)
{
	struct letters_job *j = job_new(LETTERS_MARK, fn, arg);

	j->is_lazy = fn == NULL;
	j->mark = *m;
	enqueue(s, j);
}

void letters_drop(struct letters *s, const struct message_id *id, letters_fn *fn, void *arg)
{
	struct letters_job *j = job_new(LETTERS_DROP, fn, arg);

	j->mark.id = *id;
	enqueue(s, j);
}

void letters_ask(struct letters *s, const struct letters_query *q, letters_fn *fn, void *arg)
{
	struct letters_job *j = job_new(LETTERS_ASK, fn, arg);

	j->query = *q;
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

void letters_keep(struct letters *s, enum letters_kind kind, struct bytes key, struct bytes value, letters_fn *fn, void *arg)
{
	struct letters_job *j = job_new(LETTERS_KEEP, fn, arg);

	assert(key.len <= sizeof(j->key));
	j->of = kind;
	memcpy(j->key, key.at, key.len);
	j->key_len = key.len;
	(void)buf_put(&j->bytes, value); /* no maximum */
	enqueue(s, j);
}

void letters_kept(struct letters *s, enum letters_kind kind, letters_fn *fn, void *arg)
{
	struct letters_job *j = job_new(LETTERS_KEPT, fn, arg);

	j->of = kind;
	enqueue(s, j);
}

void letters_count(struct letters *s, letters_fn *fn, void *arg)
{
	enqueue(s, job_new(LETTERS_COUNT, fn, arg));
}

void letters_age(struct letters *s, int64_t now_ms, letters_fn *fn, void *arg)
{
	struct letters_job *j = job_new(LETTERS_AGE, fn, arg);

	j->now_ms = now_ms;
	j->limits = &s->o.limits;
	enqueue(s, j);
}

void letters_dispatch(struct letters *s)
{
	for (;;) {
		struct letters_job *j;
		struct list *first;

		/* One at a time: a callback may ask more, and must not hold the thread up. */
		pthread_mutex_lock(&s->mutex);
		first = list_first(&s->answers);
		if (first)
			list_remove(first);
		pthread_mutex_unlock(&s->mutex);
		if (!first)
			return;
		j = list_entry(first, struct letters_job, node);
		s->told++;
		if (j->kind == LETTERS_PUT)
			j->answer.raw = buf_bytes(&j->bytes);
		if (j->fn)
			j->fn(j->arg, &j->answer);
		job_free(j);
	}
}

void letters_settle(struct letters *s)
{
	struct pollfd p = {.fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK), .events = POLLIN};
	uint64_t until = s->asked, rings; /* answers may ask more */

	pthread_mutex_lock(&s->mutex);
	s->settling = p.fd;
	pthread_mutex_unlock(&s->mutex);
	for (letters_dispatch(s); s->told < until && poll(&p, 1, LETTERS_SETTLE_MS) > 0; letters_dispatch(s))
		(void)!read(p.fd, &rings, sizeof(rings));
	pthread_mutex_lock(&s->mutex);
	s->settling = -1;
	pthread_mutex_unlock(&s->mutex);
	close(p.fd);
}

bool letters_exist(const struct letters *s)
{
	return access(s->path, F_OK) == 0;
}

struct letters *letters_new(const struct letters_opts *o)
{
	struct letters *s = xcalloc(1, sizeof(*s));

	s->o = *o;
	(void)snprintf(s->path, sizeof(s->path), "%s/" LETTERS_DB_NAME, o->dir);
	s->bell = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	pthread_mutex_init(&s->mutex, NULL);
	s->settling = -1;
	list_init(&s->queue);
	list_init(&s->later);
	list_init(&s->answers);
	return s;
}

void letters_free(struct letters *s)
{
	if (!s)
		return;
	pthread_mutex_lock(&s->mutex);
	s->is_closing = true;
	pthread_mutex_unlock(&s->mutex);
	ring(s->bell);
	if (s->is_running)
		pthread_join(s->thread, NULL);
	letters_dispatch(s);
	close(s->bell);
	pthread_mutex_destroy(&s->mutex);
	free(s);
}
