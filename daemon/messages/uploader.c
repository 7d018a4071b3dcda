/* SPDX-License-Identifier: Apache-2.0 */
/* uploader.c: members fetch what was offered to them, or what came here and they want, too. The root of a file is all that it
 * takes: who knows it was told. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "daemon/messages/file_disk.h"
#include "daemon/messages/files_private.h"
#include "daemon/messages/messenger_private.h"
#include "proto/base/err.h"

#define IDLE_MS   60000 /* a fetcher that wants nothing for so long has gone on */
#define WANTS_MAX 8     /* asked for at once; beyond: reset */
#define HELD_MAX  32    /* pieces in memory, of all fetchers together; the next one waits for one to leave */

struct taker {
	struct list node;
	struct files *f;
	struct stream *s; /* NULL: it is gone, and an errand is still out */
	struct frames in;
	struct unsent out;
	struct file_request wants[WANTS_MAX];
	size_t want_count;
	bool is_reading;
	bool holds; /* a piece, until it has left */
	uint64_t given, there;
	mono_t told;
	/* The errand's: */
	struct file_request want;
	char path[FILES_PATH_MAX];
	struct piece_location place; /* without a path: it is kept for others here */
	int fd;                  /* of the one that is kept; -1: none */
	struct file_hash open;   /* which one that is */
	uint64_t size;
	struct buf data;
	int err;
};

static void taker_free(struct taker *t)
{
	frames_deinit(&t->in);
	buf_deinit(&t->out.data);
	buf_deinit(&t->data);
	if (t->fd >= 0)
		close(t->fd);
	free(t);
}

static void let_go(struct taker *t)
{
	t->f->held -= t->holds;
	t->holds = false;
}

static void leave(struct taker *t)
{
	if (!t->s)
		return;
	t->s = NULL;
	let_go(t);
	list_remove(&t->node);
	t->f->taker_count--;
	if (!t->is_reading)
		taker_free(t);
}

/* On another thread. */
static void read_piece(void *arg)
{
	struct taker *t = arg;

	if (t->place.path) {
		t->err = file_disk_read_part(t->path, t->place.size, t->want.number, &t->place.hash, &t->data);
		return;
	}
	t->err = t->fd < 0 ? file_disk_open_spooled(t->path, &t->fd, &t->size) : 0;
	if (!t->err && t->want.number > file_pieces(t->size))
		t->err = P2P_ERR_NOT_FOUND;
	if (!t->err)
		t->err = file_disk_read(t->fd, t->size, t->want.number, false, buf_grow(&t->data, file_disk_len(t->size, t->want.number)));
	if (t->err)
		buf_reset(&t->data);
}

static void tell(struct taker *t, bool is_last)
{
	const struct file_offer offer = {.root = t->want.root};
	const struct files_event news = {.kind = FILES_UPLOADING, .peer = stream_peer(t->s), .offer = &offer, .bytes = t->given,
		.there = t->there * FILE_PIECE_BYTES};
	mono_t now = loop_now(t->f->o.loop);

	if (!is_last && !mono_reached(mono_add_ms(t->told, FILES_PROGRESS_MS), now))
		return;
	t->told = now;
	t->f->o.on_news(t->f->o.arg, &news);
}

/* As unsent_flush(), but the next piece wants the same memory again. */
static void flush(struct taker *t)
{
	t->out.sent += stream_write(t->s, bytes_from(buf_bytes(&t->out.data), t->out.sent));
	if (t->out.sent < t->out.data.len)
		return; /* on_room goes on */
	buf_reset(&t->out.data);
	t->out.sent = 0;
	let_go(t);
	if (t->want_count == 0)
		buf_trim(&t->out.data, 4096);
}

static void answer(struct taker *t, const struct file_response *part)
{
	struct buf frame = BUF_INIT;

	file_response_encode(&frame, part);
	frames_put(&t->out.data, buf_bytes(&frame));
	buf_deinit(&frame);
	tell(t, false);
	flush(t);
}

static void serve(struct taker *t);
static void serve_all(struct files *f);

static void on_read(void *arg)
{
	struct taker *t = arg;

	t->is_reading = false;
	if (!files_finish_job(t->f) || !t->s) {
		taker_free(t);
		return;
	}
	if (t->want.number != FILE_LIST)
		t->given += t->data.len;
	answer(t, &(struct file_response){.number = t->want.number, .is_gone = t->err != 0, .data = buf_bytes(&t->data)});
	buf_reset(&t->data);
	serve(t);
	serve_all(t->f);
}

/* Mostly it was written a moment ago, and need not come from the disk. */
static bool read_hastily(struct taker *t)
{
	struct buf *out = &t->out.data;
	const int fd = t->place.path ? t->place.fd : t->fd;
	const uint64_t size = t->place.path ? t->place.size : t->size;
	const size_t had = out->len;
	size_t len;

	if (fd < 0 || t->want.number > file_pieces(size))
		return false;
	len = file_disk_len(size, t->want.number);
	file_response_encode_header(out, t->want.number, len);
	if (file_disk_read(fd, size, t->want.number, true, buf_grow(out, len))) { /* no maximum */
		buf_truncate(out, had);
		return false;
	}
	if (t->want.number != FILE_LIST)
		t->given += len;
	tell(t, false);
	flush(t);
	return true;
}

/* Is there somebody else to ask? */
static bool pass_on(struct taker *t, const struct file_request *w)
{
	const struct peer_id *other = w->allows_referral ? referral_find(t->f, w, stream_peer(t->s)) : NULL;

	if (other)
		answer(t, &(struct file_response){.number = w->number, .ask = *other});
	return other != NULL;
}

static void on_shown(void *arg, const struct file_response *part)
{
	struct taker *t = arg;

	t->is_reading = false;
	if (!t->s) {
		taker_free(t);
		return;
	}
	answer(t, part);
	serve(t);
}

/* One is read when the one before has left, so that a slow fetcher costs little. */
static void serve(struct taker *t)
{
	while (!t->is_reading && t->want_count && t->out.data.len == t->out.sent && t->f->held < HELD_MAX) {
		t->want = t->wants[0];
		memmove(t->wants, t->wants + 1, --t->want_count * sizeof(t->wants[0]));
		if (t->want.has_code) {
			t->is_reading = true;
			codes_redeem(t->f, &t->want.root, stream_peer(t->s), on_shown, t);
			continue;
		}
		if (pass_on(t, &t->want))
			continue;
		t->holds = true;
		t->f->held++;
		t->place.path = NULL;
		if (download_find_piece(t->f, &t->want, &t->place))
			(void)snprintf(t->path, sizeof(t->path), "%s", t->place.path);
		else
			files_spool_path(t->f, &t->want.root, t->path);
		if (t->fd >= 0 && !file_hash_eq(&t->open, &t->want.root)) {
			close(t->fd);
			t->fd = -1;
		}
		t->open = t->want.root;
		if (read_hastily(t))
			continue;
		t->is_reading = true;
		files_start_job(t->f, read_piece, on_read, t);
	}
}

/* Those that had to wait for others. */
static void serve_all(struct files *f)
{
	list_each(node, &f->takers) {
		struct taker *t = list_entry(node, struct taker, node);

		if (f->held == HELD_MAX)
			return;
		if (t->want_count == 0 || t->is_reading || t->out.data.len != t->out.sent)
			continue;
		list_remove(node); /* next time, others go first */
		list_append(&f->takers, node);
		serve(t);
	}
}

/* That somebody else has a piece is said at once, also while others are on their way. */
static void take_want(struct taker *t)
{
	const struct file_request *w = &t->wants[t->want_count];

	referral_record(t->f, w, stream_peer(t->s));
	t->there = w->there ? w->there : t->there;
	if (t->out.data.len - t->out.sent > 2 * FILE_PIECE_BYTES || !pass_on(t, w))
		t->want_count++;
}

static void on_data(struct stream *s, struct bytes in)
{
	struct taker *t = stream_user(s);
	struct files *f = t->f;
	struct bytes frame;
	int err;

	frames_feed(&t->in, in);
	while ((err = frames_next(&t->in, &frame)) == 0) {
		err = t->want_count == WANTS_MAX ? P2P_ERR_FULL : file_request_parse(frame, &t->wants[t->want_count]);
		if (err)
			break;
		take_want(t);
	}
	if (err != P2P_ERR_AGAIN) {
		stream_reset(s);
		leave(t);
		serve_all(f);
		return;
	}
	stream_set_deadline(s, mono_add_ms(loop_now(t->f->o.loop), IDLE_MS));
	serve(t);
}

static void on_room(struct stream *s)
{
	struct taker *t = stream_user(s);

	stream_set_deadline(s, mono_add_ms(loop_now(t->f->o.loop), IDLE_MS));
	flush(t);
	serve(t);
	serve_all(t->f);
}

static void on_end(struct stream *s)
{
	stream_end(s); /* it has all it wanted; on_gone follows */
}

static void on_gone(struct stream *s, int err)
{
	struct taker *t = stream_user(s);
	struct files *f = t->f;

	(void)err;
	if (t->given || t->there)
		tell(t, true);
	leave(t);
	serve_all(f);
}

bool uploader_accept_stream(void *arg, struct stream *s)
{
	static const struct stream_handler handler = {
		.on_data = on_data, .on_end = on_end, .on_room = on_room, .on_gone = on_gone};
	struct files *f = arg;
	struct taker *t;

	if (f->taker_count >= FILES_STREAMS_MAX)
		return false;
	t = xcalloc(1, sizeof(*t));
	t->f = f;
	t->s = s;
	t->fd = -1;
	t->told = MONO_ZERO;
	frames_init(&t->in, FILE_REQUEST_MAX);
	list_append(&f->takers, &t->node);
	f->taker_count++;
	stream_attach(s, &handler, t, mono_add_ms(loop_now(f->o.loop), IDLE_MS));
	return true;
}

void uploaders_free(struct files *f)
{
	list_each(node, &f->takers) {
		struct taker *t = list_entry(node, struct taker, node);

		stream_reset(t->s);
		leave(t);
	}
}
