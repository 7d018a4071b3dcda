/* SPDX-License-Identifier: Apache-2.0 */
/* spool.c: the directory of files that this node offers. A client writes the file, one copy serves all recipients,
 * and the copy is deleted when no offer or code refers to it. */
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "daemon/messages/file_disk.h"
#include "daemon/messages/files_private.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

#define NEW_NAME   ".new-" /* the prefix of a file that a client is still writing */
#define CLEANUP_MS 5000    /* after an offer was read or became dead */

struct spool_job {
	struct files *f;
	char path[FILES_PATH_MAX], kept[FILES_PATH_MAX];
	uint64_t size, reserve_max;
	struct file_offer offer;
	int fd, err;
	files_created_fn *on_created;
	files_spooled_fn *on_spooled;
	void *arg;
};

static void create_file(void *arg)
{
	struct spool_job *m = arg;

	m->err = file_disk_new(m->path, m->size, m->reserve_max, &m->fd);
}

static void on_created(void *arg)
{
	struct spool_job *m = arg;

	if (!files_finish_job(m->f) && m->fd >= 0) {
		close(m->fd);
		m->fd = -1;
		m->err = P2P_ERR_CLOSED;
	}
	m->on_created(m->arg, m->err, m->fd, strrchr(m->path, '/') + 1);
	free(m);
}

void files_create(struct files *f, uint64_t size, files_created_fn *fn, void *arg)
{
	struct spool_job *m = xcalloc(1, sizeof(*m));

	char dir[FILES_PATH_MAX];

	(void)snprintf(dir, sizeof(dir), "%s/" FILES_SPOOL_DIR, f->o.dir);
	(void)files_make_dir(dir); /* if this fails, so does the next step */
	f->has_spool = true;
	m->f = f;
	m->size = size + file_pieces(size) * sizeof(struct file_hash);
	m->reserve_max = f->reserve_max;
	m->on_created = fn;
	m->arg = arg;
	(void)snprintf(m->path, sizeof(m->path), "%s/" FILES_SPOOL_DIR "/" NEW_NAME "XXXXXX", f->o.dir);
	files_start_job(f, create_file, on_created, m);
}

static void finish_file(void *arg)
{
	struct spool_job *m = arg;

	m->err = file_disk_finish_spooled(m->path, &m->offer);
	if (!m->err) {
		files_spool_path(m->f, &m->offer.root, m->kept);
		if (rename(m->path, m->kept) != 0)
			m->err = P2P_ERR_STORAGE;
	}
}

static void on_spooled(void *arg)
{
	struct spool_job *m = arg;

	if (!files_finish_job(m->f))
		m->err = P2P_ERR_CLOSED;
	else if (m->err)
		m->f->offering--;
	m->on_spooled(m->arg, m->err, &m->offer);
	free(m);
}

void files_spool(struct files *f, const char *name, files_spooled_fn *fn, void *arg)
{
	struct spool_job *m = xcalloc(1, sizeof(*m));

	f->offering++;
	m->f = f;
	m->on_spooled = fn;
	m->arg = arg;
	/* Only a name from files_create() is accepted. Any other leaves the path empty, and the job fails. */
	if (strncmp(name, NEW_NAME, strlen(NEW_NAME)) == 0 && !strchr(name, '/') && strlen(name) < 32)
		(void)snprintf(m->path, sizeof(m->path), "%s/" FILES_SPOOL_DIR "/%s", f->o.dir, name);
	files_start_job(f, finish_file, on_spooled, m);
}

void files_end_offering(struct files *f)
{
	f->offering--;
	loop_timer_in_ms(f->o.loop, &f->cleanup_timer, CLEANUP_MS);
}

/* ---- cleanup ---- */

struct sweep {
	struct files *f;
	bool is_first;         /* the first since the start, so no client is writing a file */
	struct file_hash *all; /* the files in the spool */
	size_t count, at;
	int64_t before;
};

static void list_spool(void *arg)
{
	struct sweep *w = arg;
	char path[FILES_PATH_MAX];
	struct file_hash root;
	const struct dirent *e;
	DIR *d;

	(void)snprintf(path, sizeof(path), "%s/" FILES_SPOOL_DIR, w->f->o.dir);
	d = opendir(path);
	while (d && (e = readdir(d)))
		if (file_hash_parse(bytes_str(e->d_name), &root) == 0) {
			w->all = xrealloc(w->all, (w->count + 1) * sizeof(*w->all));
			w->all[w->count++] = root;
		} else if (w->is_first && strncmp(e->d_name, NEW_NAME, strlen(NEW_NAME)) == 0) {
			(void)unlinkat(dirfd(d), e->d_name, 0);
		}
	if (d)
		closedir(d);
}

static void sweep_free(struct sweep *w)
{
	free(w->all);
	free(w);
}

static void sweep_next(struct sweep *w);

static bool is_open_offer(const struct sweep *w, const struct msgdb_row *row)
{
	struct message m;

	return row->is_out && row->state < MSGDB_READ && message_parse(row->raw, &m) == 0 && !m.is_reply &&
	       m.expires_ms > files_unix_ms(w->f);
}

static void on_offered(void *arg, const struct msgdb_result *a)
{
	struct sweep *w = arg;
	char path[FILES_PATH_MAX];
	bool is_wanted = a->err != 0;

	if (!files_finish_job(w->f)) {
		sweep_free(w);
		return;
	}
	for (size_t i = 0; i < a->count && !is_wanted; i++)
		is_wanted = is_open_offer(w, &a->rows[i]);
	if (a->more && !is_wanted) {
		w->before = a->last;
		sweep_next(w);
		return;
	}
	/* A file that is being offered again has no message in the database yet. */
	if (!is_wanted && !w->f->offering && !codes_refer_to(w->f, &w->all[w->at])) {
		files_spool_path(w->f, &w->all[w->at], path);
		(void)unlink(path);
	}
	w->before = 0;
	w->at++;
	sweep_next(w);
}

static void sweep_next(struct sweep *w)
{
	struct files *f = w->f;
	char text[FILE_HASH_TEXT_SIZE];
	struct msgdb_query q = {
		.what = MSGDB_FIND_HISTORY, .topic = FILE_TOPIC, .before = w->before, .limit = MSGDB_ROWS_MAX};

	if (w->at == w->count) {
		f->sweep = NULL;
		/* Expiry causes no event, so the remaining files are checked periodically. */
		if (w->count && !timer_is_armed(&f->cleanup_timer))
			loop_timer_in_ms(f->o.loop, &f->cleanup_timer, 100 * (int64_t)CLEANUP_MS);
		sweep_free(w);
		return;
	}
	q.text = file_hash_text(&w->all[w->at], text);
	f->jobs++;
	msgdb_find(messenger_db(f->o.messenger), &q, on_offered, w);
}

static void on_listed(void *arg)
{
	struct sweep *w = arg;

	if (files_finish_job(w->f))
		sweep_next(w);
	else
		sweep_free(w);
}

static void start_sweep(struct files *f, bool is_first)
{
	if (f->sweep) { /* it may already have passed the file that is now unused */
		loop_timer_in_ms(f->o.loop, &f->cleanup_timer, CLEANUP_MS);
		return;
	}
	f->sweep = xcalloc(1, sizeof(*f->sweep));
	f->sweep->f = f;
	f->sweep->is_first = is_first;
	files_start_job(f, list_spool, on_listed, f->sweep);
}

static void on_cleanup(void *arg, mono_t now)
{
	(void)now;
	start_sweep(arg, false);
}

void spool_schedule_cleanup(struct files *f)
{
	if (f->has_spool)
		loop_timer_in_ms(f->o.loop, &f->cleanup_timer, CLEANUP_MS);
}

void spool_open(struct files *f)
{
	char dir[FILES_PATH_MAX];

	f->cleanup_timer = TIMER(on_cleanup, f);
	(void)snprintf(dir, sizeof(dir), "%s/" FILES_SPOOL_DIR, f->o.dir);
	f->has_spool = access(dir, F_OK) == 0;
	if (f->has_spool)
		start_sweep(f, true);
}

/* ---- cancellation ---- */

struct cancellation {
	struct files *f;
	struct buf body; /* of the offers */
	int64_t before;
	struct files_offer *offers;
	size_t count;
	bool has_held_offer; /* a mailbox node will still deliver it */
	files_cancelled_fn *fn;
	void *arg;
};

static void find_offers_to_cancel(struct cancellation *t);

/* Cancels an offer whose file the recipient does not have yet. */
static void cancel_offer(struct cancellation *t, const struct msgdb_row *row, const struct message *m)
{
	const bool is_delivered = row->state == MSGDB_DELIVERED; /* the offer, not the file */
	const struct msgdb_mark mark = {.id = m->id,
		.is_out = true,
		.state = is_delivered ? MSGDB_READ : MSGDB_DEAD,
		.why = MESSAGE_CANCELLED,
		.now_ms = files_unix_ms(t->f)};

	msgdb_mark(messenger_db(t->f->o.messenger), &mark, NULL, NULL);
	t->has_held_offer |= row->state == MSGDB_HELD;
	if (is_delivered || row->state == MSGDB_HELD)
		files_send_reason(t->f, &m->id, &m->to, "the sender cancelled it");
	t->offers = xrealloc(t->offers, (t->count + 1) * sizeof(*t->offers));
	t->offers[t->count++] = (struct files_offer){m->id, m->to};
}

static void on_rows(void *arg, const struct msgdb_result *a)
{
	struct cancellation *t = arg;
	bool is_open = files_finish_job(t->f);
	struct message m;

	for (size_t i = 0; i < a->count && is_open; i++)
		if (a->rows[i].is_out && a->rows[i].state < MSGDB_READ && message_parse(a->rows[i].raw, &m) == 0 &&
			!m.is_reply && bytes_eq(m.body, buf_bytes(&t->body)))
			cancel_offer(t, &a->rows[i], &m);
	if (a->more && is_open) {
		t->before = a->last;
		find_offers_to_cancel(t);
		return;
	}
	/* A held offer reaches the recipient before the cancellation does, so the file must be gone by then. */
	if (is_open && t->has_held_offer)
		start_sweep(t->f, false);
	else if (is_open)
		spool_schedule_cleanup(t->f);
	t->fn(t->arg, is_open ? a->err : P2P_ERR_CLOSED, t->offers, t->count);
	buf_deinit(&t->body);
	free(t->offers);
	free(t);
}

static void find_offers_to_cancel(struct cancellation *t)
{
	const struct msgdb_query q = {.what = MSGDB_FIND_HISTORY,
		.topic = FILE_TOPIC,
		.text = buf_cstr(&t->body),
		.before = t->before,
		.limit = MSGDB_ROWS_MAX};

	t->f->jobs++;
	msgdb_find(messenger_db(t->f->o.messenger), &q, on_rows, t);
}

void files_cancel(struct files *f, struct bytes offer, files_cancelled_fn *fn, void *arg)
{
	struct cancellation *t = xcalloc(1, sizeof(*t));

	t->f = f;
	(void)buf_put(&t->body, offer); /* no maximum; it is the body of a message */
	t->fn = fn;
	t->arg = arg;
	find_offers_to_cancel(t);
}
