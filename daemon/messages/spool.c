/* SPDX-License-Identifier: Apache-2.0 */
/* spool.c: the directory of files that this node offers. A client writes the file, one copy serves all recipients,
 * and the copy is deleted when no open offer, dead letter or code refers to it.
 *
 * A picture gets a second copy for the web UI, which stays as long as its message. No peer can download that one. */
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "daemon/messages/file_disk.h"
#include "daemon/messages/files_private.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/http/attachment.h"

#define NEW_NAME   ".new-" /* the prefix of a file that a client is still writing */
#define CLEANUP_MS 5000    /* after an offer was read or became dead */

#define DELETIONS_MAX      32                  /* in one turn of the event loop; another sweep follows */
#define PICTURE_BYTES_MAX  20000000            /* a larger picture has no preview */
#define PICTURES_BYTES_MAX (UINT64_C(1) << 30) /* of all copies; those of the oldest messages are deleted */
#define PICTURE_PATH_MAX   (FILES_PATH_MAX + sizeof(ATTACHMENT_PICTURE_SUFFIX))

struct spooled {
	struct file_hash root;
	bool is_picture, is_wanted;
};

/* A mark-and-sweep collection, which reads each offer once. */
struct sweep {
	struct files *f;
	bool is_first;       /* the first since the start, so no client is writing a file */
	bool is_outdated;    /* it may have missed a new offer */
	struct spooled *all; /* sorted */
	size_t count;
	uint64_t picture_bytes;
	uint64_t renewed_offers; /* at its start */
};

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

	(void)files_make_dir(f->spool_dir); /* if this fails, so does the next step */
	f->has_spool = true;
	m->f = f;
	m->size = size + file_pieces(size) * sizeof(struct file_hash);
	m->reserve_max = f->reserve_max;
	m->on_created = fn;
	m->arg = arg;
	(void)snprintf(m->path, sizeof(m->path), "%s/" FILES_SPOOL_DIR "/" NEW_NAME "XXXXXX", f->o.dir);
	files_start_job(f, create_file, on_created, m);
}

/* A failure only costs the preview, because its reader verifies the hash. Copies leave room for transfers. */
static void copy_if_picture(const struct spool_job *m)
{
	uint8_t start[ATTACHMENT_START_BYTES];
	char path[PICTURE_PATH_MAX];
	int fd = open(m->kept, O_RDONLY | O_CLOEXEC);
	bool is_wanted;

	if (fd < 0)
		return;
	is_wanted = file_disk_read_at(fd, start, sizeof(start), 0) == 0 &&
		    attachment_image_type(bytes_of(start, sizeof(start))) &&
		    file_disk_check_room(fd, PICTURES_BYTES_MAX, m->reserve_max) == 0;
	close(fd);
	(void)snprintf(path, sizeof(path), "%s" ATTACHMENT_PICTURE_SUFFIX, m->kept);
	fd = is_wanted ? open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0640) : -1;
	if (fd < 0)
		return;
	(void)file_disk_copy(m->kept, fd, m->offer.size);
	close(fd);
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
	if (!m->err && m->offer.size <= PICTURE_BYTES_MAX)
		copy_if_picture(m);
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
	m->reserve_max = f->reserve_max;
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
	if (f->sweep)
		f->sweep->is_outdated = true;
	loop_timer_in_ms(f->o.loop, &f->cleanup_timer, CLEANUP_MS);
}

/* ---- cleanup ---- */

static int compare_spooled(const void *left, const void *right)
{
	const struct spooled *a = left, *b = right;

	if (a->is_picture != b->is_picture)
		return a->is_picture ? 1 : -1;
	return memcmp(a->root.at, b->root.at, sizeof(a->root.at));
}

static void list_spool(void *arg)
{
	struct sweep *w = arg;
	DIR *d = opendir(w->f->spool_dir);
	const struct dirent *e;

	while (d && (e = readdir(d))) {
		const size_t len = strcspn(e->d_name, ".");
		struct spooled file = {.is_picture = strcmp(e->d_name + len, ATTACHMENT_PICTURE_SUFFIX) == 0};

		if (file_hash_parse(file.is_picture ? bytes_of(e->d_name, len) : bytes_str(e->d_name), &file.root) ==
			0) {
			w->all = xrealloc(w->all, (w->count + 1) * sizeof(*w->all));
			w->all[w->count++] = file;
		} else if (w->is_first && strncmp(e->d_name, NEW_NAME, strlen(NEW_NAME)) == 0) {
			(void)unlinkat(dirfd(d), e->d_name, 0);
		}
	}
	if (d)
		closedir(d);
	if (w->count)
		qsort(w->all, w->count, sizeof(*w->all), compare_spooled);
}

static void sweep_free(struct sweep *w)
{
	free(w->all);
	free(w);
}

static struct spooled *find_spooled(const struct sweep *w, const struct file_hash *root, bool is_picture)
{
	const struct spooled key = {.root = *root, .is_picture = is_picture};

	return bsearch(&key, w->all, w->count, sizeof(*w->all), compare_spooled);
}

/* Returns true if the file exists and was not marked before. */
static bool mark_file(struct sweep *w, const struct file_hash *root, bool is_picture)
{
	struct spooled *file = find_spooled(w, root, is_picture);

	if (!file || file->is_wanted)
		return false;
	file->is_wanted = true;
	return true;
}

static void mark_offer(struct sweep *w, const struct msgdb_row *row)
{
	struct file_offer offer;
	struct message m;

	if (!row->is_out || message_parse(row->raw, &m) || m.is_reply || file_offer_read(&m, &offer))
		return;
	if (row->state != MSGDB_READ && row->why != MESSAGE_CANCELLED)
		(void)mark_file(w, &offer.root, false);
	/* The recipient reports this too, but only if it is online. */
	if (row->state == MSGDB_DELIVERED && m.expires_ms <= messenger_earliest_ms(w->f->o.messenger) &&
		find_spooled(w, &offer.root, false))
		files_fail_offer(w->f, &m.id, &m.to);
	if (w->picture_bytes + offer.size <= PICTURES_BYTES_MAX && mark_file(w, &offer.root, true))
		w->picture_bytes += offer.size;
}

static void delete_unmarked(const struct sweep *w)
{
	char base[FILES_PATH_MAX], path[PICTURE_PATH_MAX];
	size_t deleted = 0;

	for (size_t i = 0; i < w->count && deleted < DELETIONS_MAX; i++) {
		if (w->all[i].is_wanted || codes_refer_to(w->f, &w->all[i].root))
			continue;
		files_spool_path(w->f, &w->all[i].root, base);
		(void)snprintf(path, sizeof(path), "%s%s", base, w->all[i].is_picture ? ATTACHMENT_PICTURE_SUFFIX : "");
		deleted += unlink(path) == 0;
	}
	if (deleted == DELETIONS_MAX)
		loop_timer_in_ms(w->f->o.loop, &w->f->cleanup_timer, 0);
}

static void on_offered(void *arg, const struct msgdb_result *a)
{
	const struct msgdb_query next = {
		.what = MSGDB_FIND_HISTORY, .topic = FILE_TOPIC, .before = a->last, .limit = MSGDB_ROWS_MAX};
	struct sweep *w = arg;
	struct files *f = w->f;

	if (!files_finish_job(f)) {
		sweep_free(w);
		return;
	}
	for (size_t i = 0; i < a->count; i++)
		mark_offer(w, &a->rows[i]);
	if (a->more) {
		f->jobs++;
		msgdb_find(messenger_db(f->o.messenger), &next, on_offered, w);
		return;
	}
	/* A file that is being offered again has no message in the database yet. */
	w->is_outdated |= w->renewed_offers != messenger_count_renewed_offers(f->o.messenger);
	if (!a->err && !f->offering && !w->is_outdated)
		delete_unmarked(w);
	/* Expiry causes no event, so the remaining files are checked periodically. */
	if (w->count && !timer_is_armed(&f->cleanup_timer))
		loop_timer_in_ms(f->o.loop, &f->cleanup_timer, 100 * (int64_t)CLEANUP_MS);
	f->sweep = NULL;
	sweep_free(w);
}

static void on_listed(void *arg)
{
	struct sweep *w = arg;

	on_offered(w, &(struct msgdb_result){.more = w->count > 0});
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
	f->sweep->renewed_offers = messenger_count_renewed_offers(f->o.messenger);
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

const char *files_spool_dir(const struct files *f)
{
	return f->spool_dir;
}

void spool_open(struct files *f)
{
	f->cleanup_timer = TIMER(on_cleanup, f);
	(void)snprintf(f->spool_dir, sizeof(f->spool_dir), "%s/" FILES_SPOOL_DIR, f->o.dir);
	f->has_spool = access(f->spool_dir, F_OK) == 0;
	if (f->has_spool)
		start_sweep(f, true);
}

/* ---- cancellation ---- */

#define CANCELLED "the sender cancelled it"

struct cancellation {
	struct files *f;
	struct buf body;    /* of the offers */
	int64_t created_ms; /* tells them from other sends of the same file */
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
		files_send_reason(t->f, &m->id, &m->to, CANCELLED);
	t->offers = xrealloc(t->offers, (t->count + 1) * sizeof(*t->offers));
	t->offers[t->count++] = (struct files_offer){m->id, m->to};
}

/* A held offer reaches the recipient before the cancellation does, so the file must be gone by then. */
static void release_file(const struct cancellation *t)
{
	if (t->has_held_offer)
		start_sweep(t->f, false);
	else
		spool_schedule_cleanup(t->f);
}

static void on_rows(void *arg, const struct msgdb_result *a)
{
	struct cancellation *t = arg;
	bool is_open = files_finish_job(t->f);
	struct message m;

	for (size_t i = 0; i < a->count && is_open; i++)
		if (a->rows[i].is_out && a->rows[i].state < MSGDB_READ && message_parse(a->rows[i].raw, &m) == 0 &&
			!m.is_reply && m.created_ms == t->created_ms && bytes_eq(m.body, buf_bytes(&t->body)))
			cancel_offer(t, &a->rows[i], &m);
	if (a->more && is_open) {
		t->before = a->last;
		find_offers_to_cancel(t);
		return;
	}
	if (is_open)
		release_file(t);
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

void files_cancel(struct files *f, const struct message *offer, files_cancelled_fn *fn, void *arg)
{
	struct cancellation *t = xcalloc(1, sizeof(*t));

	t->f = f;
	t->created_ms = offer->created_ms;
	(void)buf_put(&t->body, offer->body); /* no maximum; it is the body of a message */
	t->fn = fn;
	t->arg = arg;
	find_offers_to_cancel(t);
}

static void on_attachment(void *arg, const struct msgdb_result *a)
{
	struct cancellation *t = arg;
	const bool is_open = files_finish_job(t->f);
	struct message m;

	for (size_t i = 0; i < a->count && is_open; i++) {
		if (!a->rows[i].is_out || message_parse(a->rows[i].raw, &m) || m.is_reply)
			continue;
		if (a->rows[i].state < MSGDB_READ)
			cancel_offer(t, &a->rows[i], &m);
		release_file(t);
		break;
	}
	free(t->offers);
	free(t);
}

void files_cancel_attachment(struct files *f, const struct peer_id *to, const struct file_hash *root, int64_t number)
{
	char text[FILE_HASH_TEXT_SIZE];
	const struct msgdb_query q = {.what = MSGDB_FIND_HISTORY,
		.peer = *to,
		.topic = FILE_TOPIC,
		.text = file_hash_text(root, text),
		.before = number,
		.limit = MSGDB_ROWS_MAX};
	struct cancellation *t = xcalloc(1, sizeof(*t));

	t->f = f;
	f->jobs++;
	msgdb_find(messenger_db(f->o.messenger), &q, on_attachment, t);
}

struct removal {
	struct files *f;
	struct msgdb_query query;
};

static void cancel_silently(struct files *f, const struct message *m)
{
	const struct msgdb_mark mark = {
		.id = m->id, .is_out = true, .state = MSGDB_READ, .why = MESSAGE_CANCELLED, .now_ms = files_unix_ms(f)};
	const struct message reason = {.to = m->to,
		.topic = BYTES_LIT(FILE_TOPIC),
		.body = BYTES_LIT(CANCELLED),
		.is_reply = true,
		.in_reply_to = m->id};

	if (m->is_reply || (m->has_group && f->o.is_participant(f->o.arg, &m->to, &m->group)))
		return;
	msgdb_mark(messenger_db(f->o.messenger), &mark, NULL, NULL);
	(void)messenger_record_unsent(f->o.messenger, &reason, NULL, NULL); /* it is valid */
	if (f->has_spool) /* at once, because the recipient can download the file for as long as it is spooled */
		loop_timer_in_ms(f->o.loop, &f->cleanup_timer, 0);
}

static void cancel_delivered(void *arg, const struct msgdb_result *a)
{
	struct removal *r = arg;
	const bool is_open = files_finish_job(r->f);
	struct message m;

	for (size_t i = 0; i < a->count && is_open; i++)
		if (a->rows[i].is_out && a->rows[i].state == MSGDB_DELIVERED && message_parse(a->rows[i].raw, &m) == 0)
			cancel_silently(r->f, &m);
	if (!is_open || !a->more || a->err) {
		free(r);
		return;
	}
	r->query.before = a->last;
	r->f->jobs++;
	msgdb_find(messenger_db(r->f->o.messenger), &r->query, cancel_delivered, r);
}

void files_cancel_offers_to(struct files *f, const struct peer_id *to)
{
	struct removal *r = xcalloc(1, sizeof(*r));

	*r = (struct removal){
		f, {.what = MSGDB_FIND_HISTORY, .peer = *to, .topic = FILE_TOPIC, .limit = MSGDB_ROWS_MAX}};
	f->jobs++;
	cancel_delivered(r, &(struct msgdb_result){.more = true});
}
