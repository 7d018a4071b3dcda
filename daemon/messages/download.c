/* SPDX-License-Identifier: Apache-2.0 */
/* download.c: verifies and writes the pieces of an incoming file, and publishes it in the inbox when it is complete.
 *
 * After a restart, the part file is verified and only the missing pieces are requested. Other recipients of the same
 * file can fetch the pieces that are already stored. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "daemon/messages/download.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"

#define RETRY_MS_MIN 500 /* the backoff after a stream fails; it quadruples with each failure */
#define RETRY_MS_MAX 60000
#define FAILURES_MAX 8      /* in a row while the sender is connected; then the download is postponed */
#define FINISHED_MAX 4      /* finished downloads that still serve pieces; the oldest is dropped */
#define FINISHED_MS  600000 /* how long a finished download serves pieces */

/* A piece that is being written to disk. */
struct piece_write {
	struct piece_write *next; /* in `spare` */
	struct download *c;
	uint32_t piece;
	struct peer_id from;
	struct buf owner; /* of `data` */
	struct bytes data;
	int err;
};

static bool is_directory(const struct download *c)
{
	return c->offer.attributes.kind == FILE_DIRECTORY;
}

/* ---- closing ---- */

static void free_writes(struct download *c)
{
	for (struct piece_write *w; (w = c->spare); free(w)) {
		c->spare = w->next;
		buf_deinit(&w->owner);
	}
}

static void download_free(struct download *c)
{
	if (c->fd >= 0)
		close(c->fd);
	free(c->pack);
	free(c->list);
	free(c->pieces);
	free(c->checked);
	free_writes(c);
	free(c);
}

void download_close(struct download *c)
{
	sources_close(c);
	loop_timer_stop(c->f->o.loop, &c->timer);
	list_remove(&c->node);
	c->f->download_count--;
	c->is_closed = true;
	leftovers_schedule_sweep(c->f);
	if (c->jobs == 0)
		download_free(c);
	else
		c->f->closing_count++;
}

/* Every job callback must call this first. Returns false if the download has been closed; `c` may then be invalid. */
static bool finish_job(struct download *c)
{
	bool is_open = files_finish_job(c->f);

	c->jobs--;
	if (is_open && !c->is_closed)
		return true;
	if (c->jobs > 0)
		return false;
	if (is_open) {
		c->f->closing_count--;
		leftovers_schedule_sweep(c->f);
	}
	download_free(c);
	return false;
}

void download_refuse(struct download *c, const char *why)
{
	struct files *f = c->f;

	files_refuse(f, &c->id, download_sender(c), &c->offer, why);
	if (c->fd >= 0)
		(void)unlink(c->part);
	download_close(c);
	files_process_offers(f);
}

/* The part file stays, so the next attempt resumes. */
static void postpone(struct download *c, const char *why)
{
	struct files *f = c->f;

	postponed_add(f, &c->id, download_sender(c), &c->offer, why);
	download_close(c);
	files_process_offers(f);
}

static void handle_disk_error(struct download *c, int err)
{
	char why[FILES_OBSTACLE_SIZE];

	if (c->inbox_errno) {
		(void)snprintf(why, sizeof(why), "p2posd cannot write to msg.inbox: %s", strerror(c->inbox_errno));
		postpone(c, why);
	} else if (err == P2P_ERR_INVALID && is_directory(c)) {
		download_refuse(c, "the archive contains an entry that is not allowed");
	} else if (err == P2P_ERR_MISMATCH) {
		download_refuse(c, "the received data does not match the offer");
	} else if (err == P2P_ERR_FULL) {
		postpone(c, "there is not enough disk space for the inbox; free some, or lower file.reserve");
	} else if (err == P2P_ERR_EXISTS) {
		postpone(c, "the inbox holds too many files with one name; remove some");
	} else {
		postpone(c, "a write to the inbox has failed; check the disk, and the open files of p2posd");
	}
}

/* ---- completion ---- */

static void free_finished(struct download *c)
{
	loop_timer_stop(c->f->o.loop, &c->timer);
	list_remove(&c->node);
	c->f->finished_count--;
	download_free(c);
}

static void on_finished_expired(void *arg, mono_t now)
{
	(void)now;
	free_finished(arg);
}

/* Keeps a finished download for a while, so that other recipients can fetch its pieces. */
static void keep_as_source(struct download *c)
{
	struct files *f = c->f;

	close(c->fd);
	free_writes(c);
	c->fd = -1;
	c->is_published = true;
	list_remove(&c->node);
	f->download_count--;
	list_append(&f->finished, &c->node);
	if (++f->finished_count > FINISHED_MAX)
		free_finished(list_entry(list_first(&f->finished), struct download, node));
	c->timer = TIMER(on_finished_expired, c);
	loop_timer_in_ms(f->o.loop, &c->timer, FINISHED_MS);
}

static void on_confirmed(void *arg, const struct msgdb_result *a)
{
	struct download *c = arg;
	struct files *f = c->f;

	/* After a database error, the offer stays unread. The published file is found again and confirmed then. */
	(void)a;
	if (!finish_job(c))
		return;
	if (!c->pack) /* this is quick; the sweep of leftovers removes the staged files of a pack */
		file_disk_remove_part(c->part);
	files_forget_offer(f, &c->id);
	if (c->has_hashes && !is_directory(c) && !c->pack)
		keep_as_source(c);
	else /* it was published before a restart, or its pieces are gone with the archive or pack */
		download_close(c);
	files_process_offers(f);
}

/* Marks the offer as read. The receipt goes to the sender once that is on disk. */
static void confirm_offer(struct download *c)
{
	c->is_busy = true;
	c->jobs++;
	c->f->jobs++;
	messenger_mark_read(c->f->o.messenger, &c->id, on_confirmed, c);
}

static void on_name_queued(void *arg, int err, const struct message_id *id)
{
	(void)err; /* the sender then learns only that the file has arrived */
	(void)id;
	if (finish_job(arg))
		confirm_offer(arg);
}

static void on_name_recorded(void *arg, const struct msgdb_result *a)
{
	on_name_queued(arg, a->err, NULL);
}

/* The name is queued before the receipt, so a sender that waits for the receipt has the name by then. A sender of an
 * earlier release would never read the report, so it is then only recorded, for file.list on this node. It is
 * lazy, so that it shares the transaction of confirm_offer(). */
static void report_name(struct download *c)
{
	struct message m = {.to = *download_sender(c), .topic = BYTES_LIT(FILE_STORED_TOPIC)};
	struct buf body = BUF_INIT;
	int err;

	if (!c->pack)
		file_stored_print(&body, &c->id, strrchr(c->final_path, '/') + 1);
	for (size_t i = 0; c->pack && i < c->pack->files.count; i++)
		file_stored_print(&body, &c->id, c->pack->stored_as[i]);
	m.body = buf_bytes(&body);
	c->is_busy = true;
	c->jobs++;
	c->f->jobs++;
	if (c->offer.attributes.is_known)
		err = messenger_send(c->f->o.messenger, &m, MESSAGE_LIFE_MS_DEFAULT, true, on_name_queued, c);
	else
		err = messenger_record_unsent(c->f->o.messenger, &m, on_name_recorded, c);
	if (err)
		on_name_queued(c, err, NULL);
	buf_deinit(&body);
}

static void publish_file(void *arg)
{
	struct download *c = arg;
	const size_t room = sizeof(c->final_path);

	if (c->pack)
		c->err = file_disk_split(c->fd, c->part, c->reserve_max, c->pack);
	else if (is_directory(c))
		c->err = file_disk_unpack(c->fd, c->part, &c->offer, c->reserve_max, c->final_path, room);
	else
		c->err = file_disk_publish(c->fd, c->part, &c->offer, c->final_path, room);
}

static void announce_file(const struct download *c, const struct file_offer *file)
{
	const struct files_event event = {.kind = FILES_RECEIVED,
		.id = &c->id,
		.peer = download_sender(c),
		.offer = file,
		.bytes = file->size,
		.path = c->final_path};

	log_info("MESSAGE", "file_landed", kv_peer("peer_id", download_sender(c)), kv_text("path", c->final_path),
		kv_int("bytes", (int64_t)file->size));
	c->f->o.on_news(c->f->o.arg, &event);
}

static void on_published(void *arg)
{
	struct download *c = arg;

	if (!finish_job(c))
		return;
	c->is_busy = false;
	if (c->err) {
		handle_disk_error(c, c->err);
		return;
	}
	if (!c->pack)
		announce_file(c, &c->offer);
	for (size_t i = 0; c->pack && i < c->pack->files.count; i++) {
		(void)snprintf(c->final_path, sizeof(c->final_path), "%.*s/%s", (int)(strrchr(c->part, '/') - c->part),
			c->part, c->pack->stored_as[i]);
		announce_file(c, &c->pack->files.at[i]);
	}
	report_name(c);
}

static void start_job(struct download *c, void (*work)(void *arg), void (*done)(void *arg))
{
	c->is_busy = true;
	c->jobs++;
	files_start_job(c->f, work, done, c);
}

/* ---- pieces ---- */

void download_retry_later(struct download *c, int err)
{
	int64_t ms = RETRY_MS_MIN;

	log_debug("MESSAGE", "file_interrupted", kv_peer("peer_id", download_sender(c)), kv_err("reason", err));
	if (c->failures == FAILURES_MAX) {
		/* A download resumes only at a piece boundary. A relay that allows less than one piece per
		 * connection (go-libp2p allows 128 KiB by default) therefore interrupts every attempt. */
		postpone(c, c->sources[0].is_relayed
				    ? "the download fails on a relayed connection; the relay may limit the data per connection"
				    : "the download fails; check the connection and the sender's disk");
		return;
	}
	source_close(&c->sources[0]);
	for (unsigned i = 0; i < c->failures && ms < RETRY_MS_MAX; i++)
		ms *= 4;
	c->failures++;
	loop_timer_in_ms(c->f->o.loop, &c->timer, ms < RETRY_MS_MAX ? ms : RETRY_MS_MAX);
}

/* Each piece has its own job, so that several cores hash, and each finished piece makes room for a request. */
static void write_piece(void *arg)
{
	struct piece_write *w = arg;

	w->err = file_disk_put(w->c->fd, w->piece, w->data, &w->c->list[w->piece]);
}

static uint64_t count_stored_bytes(const struct download *c)
{
	return c->pieces_stored == c->count ? c->offer.size : (uint64_t)c->pieces_stored * FILE_PIECE_BYTES;
}

static void report_progress(struct download *c)
{
	const struct files_event event = {.kind = FILES_DOWNLOADING,
		.id = &c->id,
		.peer = download_sender(c),
		.offer = &c->offer,
		.bytes = count_stored_bytes(c)};
	mono_t now = loop_now(c->f->o.loop);

	if (!mono_reached(mono_add_ms(c->reported_at, FILES_PROGRESS_MS), now))
		return;
	c->reported_at = now;
	c->f->o.on_news(c->f->o.arg, &event);
}

/* Returns 0, or the error that ends the download. A wrong piece from another recipient is requested again from the
 * sender. A wrong piece from the sender is final, because the transport does not corrupt data. */
static int handle_write_result(struct download *c, const struct piece_write *w)
{
	if (w->err != P2P_ERR_MISMATCH || peer_id_eq(&w->from, download_sender(c)))
		return w->err;
	/* `name` is a released key. It has the file's name only if the peer has none. */
	log_info("MESSAGE", "file_piece_wrong", kv_peer("peer_id", &w->from), kv_text("name", c->offer.name),
		kv_text("file_name", c->offer.name));
	c->pieces[w->piece].needs_sender = true;
	source_exclude(c, &w->from);
	return 0;
}

static void on_written(void *arg)
{
	struct piece_write *w = arg;
	struct download *c = w->c;
	int err;

	w->next = c->spare;
	c->spare = w;
	if (!finish_job(c))
		return;
	c->in_flight--;
	c->pieces[w->piece].state = w->err ? PIECE_MISSING : PIECE_STORED;
	c->pieces_stored += !w->err;
	c->new_piece = w->err ? c->new_piece : w->piece + 1;
	err = handle_write_result(c, w);
	if (err) {
		handle_disk_error(c, err);
		return;
	}
	c->failures = 0;
	report_progress(c);
	download_continue(c);
}

void download_write_piece(struct source *x, uint32_t piece, struct bytes data)
{
	struct download *c = x->c;
	struct piece_write *w = c->spare ? c->spare : xcalloc(1, sizeof(*w));

	c->spare = w->next;
	w->c = c;
	w->piece = piece;
	w->from = x->peer;
	w->data = data;
	if (!frames_take(&x->in, &w->owner)) {
		buf_reset(&w->owner);
		(void)buf_put(&w->owner, data); /* no maximum; the length has been checked */
		w->data = buf_bytes(&w->owner);
	}
	c->pieces[piece].state = PIECE_WRITING;
	c->jobs++;
	files_start_job(c->f, write_piece, on_written, w);
}

static void check_stored_pieces(void *arg)
{
	struct download *c = arg;

	c->err = file_disk_check(c->fd, c->offer.size, c->list, c->checked);
}

static void on_checked(void *arg)
{
	struct download *c = arg;

	if (!finish_job(c))
		return;
	c->is_busy = false;
	for (uint32_t i = 0; i < c->count; i++)
		if (c->checked[i]) {
			c->pieces[i].state = PIECE_STORED;
			c->pieces_stored++;
		}
	if (c->err)
		handle_disk_error(c, c->err);
	else
		download_continue(c);
}

bool download_set_hashes(struct download *c, struct bytes data)
{
	struct file_hash root;

	if (data.len != c->count * sizeof(*c->list))
		return false;
	if (data.len)
		memcpy(c->list, data.at, data.len);
	file_hash_list(c->offer.size, c->list, c->count, &root);
	c->has_hashes = file_hash_eq(&root, &c->offer.root);
	if (c->has_hashes && c->found == FILE_PARTIAL)
		start_job(c, check_stored_pieces, on_checked);
	return c->has_hashes;
}

/* ---- files from this node to itself, as with @all ---- */

static void copy_from_spool(void *arg)
{
	struct download *c = arg;
	char path[FILES_PATH_MAX];

	files_spool_path(c->f, &c->offer.root, path);
	c->err = file_disk_copy(path, c->fd, c->offer.size);
}

static void on_copied(void *arg)
{
	struct download *c = arg;

	if (!finish_job(c))
		return;
	c->is_busy = false;
	if (c->err == P2P_ERR_NOT_FOUND || c->err == P2P_ERR_MISMATCH || c->err == P2P_ERR_INVALID)
		download_refuse(c, FILES_GONE);
	else if (c->err)
		handle_disk_error(c, c->err);
	else
		start_job(c, publish_file, on_published);
}

/* ---- scheduling ---- */

void download_continue(struct download *c)
{
	if (c->is_busy)
		return;
	if (c->has_hashes && c->pieces_stored == c->count) {
		loop_timer_stop(c->f->o.loop, &c->timer);
		sources_close(c);
		start_job(c, publish_file, on_published);
	} else if (peer_id_eq(download_sender(c), swarm_self(c->f->o.swarm))) {
		start_job(c, copy_from_spool, on_copied);
	} else if (!timer_is_armed(&c->timer)) {
		sources_request_pieces(c);
	}
}

static void on_retry(void *arg, mono_t now)
{
	(void)now;
	download_continue(arg);
}

/* ---- starting and finding downloads ---- */

static void open_part_file(void *arg)
{
	struct download *c = arg;
	char inbox[FILES_PATH_MAX];

	/* With the final slash, a file in its place is an error. */
	(void)snprintf(inbox, sizeof(inbox), "%.*s", (int)(strrchr(c->part, '/') + 1 - c->part), c->part);
	if (files_make_dir(inbox) || access(inbox, R_OK | W_OK | X_OK) != 0)
		c->inbox_errno = errno;
	else
		c->err = file_disk_open(c->part, c->offer.size, c->reserve_max, &c->fd, &c->found);
}

static void on_open(void *arg)
{
	struct download *c = arg;

	if (!finish_job(c))
		return;
	c->is_busy = false;
	if (c->inbox_errno || c->err)
		handle_disk_error(c, c->err);
	else if (c->found == FILE_PUBLISHED)
		start_job(c, publish_file, on_published);
	else
		download_continue(c);
}

void download_start(
	struct files *f, const struct message *m, const struct file_offer *offer, const struct file_list *files)
{
	struct download *c = xcalloc(1, sizeof(*c));

	c->f = f;
	c->id = m->id;
	c->sources[0].c = c;
	c->sources[0].peer = m->from;
	c->offer = *offer;
	if (offer->is_pack) {
		c->pack = xmalloc(sizeof(*c->pack));
		c->pack->files = *files;
	}
	c->reserve_max = f->reserve_max;
	c->fd = -1;
	c->timer = TIMER(on_retry, c);
	c->reported_at = MONO_ZERO;
	c->count = file_pieces(offer->size);
	c->list = xcalloc(c->count + 1, sizeof(*c->list));
	c->pieces = xcalloc(c->count + 1, sizeof(*c->pieces));
	c->checked = xcalloc(c->count + 1, sizeof(*c->checked));
	files_part_path(f, &m->id, c->part);
	list_append(&f->downloads, &c->node);
	f->download_count++;
	start_job(c, open_part_file, on_open);
}

static struct download *find_by_id(const struct files *f, const struct message_id *id)
{
	for (struct list *n = f->downloads.next; n != &f->downloads; n = n->next)
		if (message_id_eq(&list_entry(n, struct download, node)->id, id))
			return list_entry(n, struct download, node);
	return NULL;
}

bool download_exists(const struct files *f, const struct message_id *id)
{
	return find_by_id(f, id) != NULL;
}

uint64_t download_get_progress(const struct files *f, const struct message_id *id)
{
	const struct download *c = find_by_id(f, id);

	return c ? count_stored_bytes(c) : 0;
}

bool files_download_at(const struct files *f, size_t i, struct message_id *ret_id, uint64_t *ret_stored)
{
	list_each (node, &f->downloads) {
		const struct download *c = list_entry(node, struct download, node);

		if (i-- > 0)
			continue;
		*ret_id = c->id;
		*ret_stored = count_stored_bytes(c);
		return true;
	}
	return false;
}

bool download_cancel(struct files *f, const struct message_id *id)
{
	struct download *c = find_by_id(f, id);

	if (!c)
		return false;
	if (c->fd >= 0)
		(void)unlink(c->part);
	download_close(c);
	files_process_offers(f);
	return true;
}

void download_resume_from(struct files *f, const struct peer_id *peer)
{
	list_each(node, &f->downloads) {
		struct download *c = list_entry(node, struct download, node);

		if (!peer_id_eq(download_sender(c), peer) || c->sources[0].s)
			continue;
		loop_timer_stop(f->o.loop, &c->timer);
		download_continue(c);
	}
}

static const struct download *find_with_piece(const struct list *in, const struct file_hash *root, uint32_t piece)
{
	for (const struct list *n = in->next; n != in; n = n->next) {
		const struct download *c = list_entry(n, struct download, node);

		if (file_hash_eq(&c->offer.root, root) && piece < c->count && c->pieces[piece].state == PIECE_STORED)
			return c;
	}
	return NULL;
}

bool download_find_piece(const struct files *f, const struct file_request *w, struct piece_location *ret)
{
	uint32_t piece = w->number - 1; /* FILE_LIST matches nothing: only the sender serves it */
	const struct download *c = find_with_piece(&f->downloads, &w->root, piece);

	if (!c)
		c = find_with_piece(&f->finished, &w->root, piece);
	if (!c)
		return false;
	ret->path = c->is_published ? c->final_path : c->part;
	ret->fd = c->fd;
	ret->size = c->offer.size;
	ret->hash = c->list[piece];
	return true;
}

void downloads_free(struct files *f)
{
	list_each(node, &f->downloads)
		download_close(list_entry(node, struct download, node));
	list_each(node, &f->finished)
		free_finished(list_entry(node, struct download, node));
}
