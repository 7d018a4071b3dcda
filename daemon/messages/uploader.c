/* SPDX-License-Identifier: Apache-2.0 */
/* uploader.c: serves the pieces of spooled files, and of files that this node has downloaded.
 *
 * The root hash is the only credential for a file, because a peer can learn it only from an offer. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "daemon/messages/file_disk.h"
#include "daemon/messages/files_private.h"
#include "daemon/messages/messenger_private.h"
#include "proto/base/err.h"

#define IDLE_MS      60000 /* an idle stream is closed after this */
#define REQUESTS_MAX 8     /* outstanding on one stream; beyond this it is reset */
#define HELD_MAX     32    /* pieces in memory for all streams; further requests wait */

struct uploader {
	struct list node;
	struct files *f;
	struct stream *s; /* NULL if it is closed while a job is outstanding */
	struct frames in;
	struct unsent out;
	struct file_request requests[REQUESTS_MAX];
	size_t request_count;
	bool is_reading;
	bool holds; /* it counts towards HELD_MAX until the piece is sent */
	uint64_t sent_bytes, pieces_stored;
	mono_t reported_at;
	/* The read job uses the fields below. */
	struct file_request request;
	char download_path[FILES_PATH_MAX], spool_path[FILES_PATH_MAX];
	struct piece_location location; /* no path: the file is in the spool */
	int fd;                         /* of the spooled file; -1: none */
	struct file_hash open;          /* the root hash of that file */
	uint64_t size;
	struct buf data;
	int err;
};

static void free_uploader(struct uploader *t)
{
	frames_deinit(&t->in);
	buf_deinit(&t->out.data);
	buf_deinit(&t->data);
	if (t->fd >= 0)
		close(t->fd);
	free(t);
}

static void release_piece(struct uploader *t)
{
	t->f->held -= t->holds;
	t->holds = false;
}

static void close_uploader(struct uploader *t)
{
	if (!t->s)
		return;
	t->s = NULL;
	release_piece(t);
	list_remove(&t->node);
	t->f->uploader_count--;
	if (!t->is_reading)
		free_uploader(t);
}

/* Runs on the thread pool. */
static void read_piece(void *arg)
{
	struct uploader *t = arg;

	if (t->location.path) {
		t->err = file_disk_read_part(
			t->download_path, t->location.size, t->request.number, &t->location.hash, &t->data);
		if (!t->err)
			return;
		/* A user may have moved or changed the file in the inbox, after sending it on. */
		t->location.path = NULL;
		buf_reset(&t->data);
	}
	t->err = t->fd < 0 ? file_disk_open_spooled(t->spool_path, &t->fd, &t->size) : 0;
	if (!t->err && t->request.number > file_pieces(t->size))
		t->err = P2P_ERR_NOT_FOUND;
	if (!t->err)
		t->err = file_disk_read(t->fd, t->size, t->request.number, false,
			buf_grow(&t->data, file_disk_len(t->size, t->request.number)));
	if (t->err)
		buf_reset(&t->data);
}

static void report_progress(struct uploader *t, bool is_last)
{
	const struct file_offer offer = {.root = t->request.root};
	const struct files_event event = {.kind = FILES_UPLOADING,
		.peer = stream_peer(t->s),
		.offer = &offer,
		.bytes = t->sent_bytes,
		.total_bytes = t->pieces_stored * FILE_PIECE_BYTES};
	mono_t now = loop_now(t->f->o.loop);

	if (!is_last && !mono_reached(mono_add_ms(t->reported_at, FILES_PROGRESS_MS), now))
		return;
	t->reported_at = now;
	t->f->o.on_news(t->f->o.arg, &event);
}

/* Like unsent_flush(), but keeps the buffer for the next piece. */
static void flush(struct uploader *t)
{
	t->out.sent += stream_write(t->s, bytes_from(buf_bytes(&t->out.data), t->out.sent));
	if (t->out.sent < t->out.data.len)
		return; /* on_room() continues */
	buf_reset(&t->out.data);
	t->out.sent = 0;
	release_piece(t);
	if (t->request_count == 0)
		buf_trim(&t->out.data, 4096);
}

static void send_response(struct uploader *t, const struct file_response *part)
{
	struct buf frame = BUF_INIT;

	file_response_encode(&frame, part);
	frames_put(&t->out.data, buf_bytes(&frame));
	buf_deinit(&frame);
	report_progress(t, false);
	flush(t);
}

static void serve_requests(struct uploader *t);
static void serve_all(struct files *f);

static void on_read(void *arg)
{
	struct uploader *t = arg;

	t->is_reading = false;
	if (!files_finish_job(t->f) || !t->s) {
		free_uploader(t);
		return;
	}
	if (t->err == P2P_ERR_IO && !t->location.path) { /* it may pass, so the client must try again */
		struct files *f = t->f;

		stream_reset(t->s);
		close_uploader(t);
		serve_all(f);
		return;
	}
	if (t->request.number != FILE_LIST)
		t->sent_bytes += t->data.len;
	send_response(t, &(struct file_response){
				 .number = t->request.number, .is_gone = t->err != 0, .data = buf_bytes(&t->data)});
	buf_reset(&t->data);
	serve_requests(t);
	serve_all(t->f);
}

/* A piece was usually written a moment ago and is in the page cache. Returns false if a blocking read is needed. */
static bool send_from_cache(struct uploader *t)
{
	struct buf *out = &t->out.data;
	const int fd = t->location.path ? t->location.fd : t->fd;
	const uint64_t size = t->location.path ? t->location.size : t->size;
	const size_t had = out->len;
	size_t len;

	if (fd < 0 || t->request.number > file_pieces(size))
		return false;
	len = file_disk_len(size, t->request.number);
	file_response_encode_header(out, t->request.number, len);
	if (file_disk_read(fd, size, t->request.number, true, buf_grow(out, len))) { /* no maximum */
		buf_truncate(out, had);
		return false;
	}
	if (t->request.number != FILE_LIST)
		t->sent_bytes += len;
	report_progress(t, false);
	flush(t);
	return true;
}

/* Sends a referral if another recipient has the piece. Returns true if it did. */
static bool send_referral(struct uploader *t, const struct file_request *w)
{
	const struct peer_id *other = w->allows_referral ? referral_find(t->f, w, stream_peer(t->s)) : NULL;

	if (other)
		send_response(t, &(struct file_response){.number = w->number, .referral = *other});
	return other != NULL;
}

static void on_redeemed(void *arg, const struct file_response *part)
{
	struct uploader *t = arg;

	t->is_reading = false;
	if (!t->s) {
		free_uploader(t);
		return;
	}
	send_response(t, part);
	serve_requests(t);
}

/* The next piece is read only when the previous one is sent, so a slow client holds little memory. */
static void serve_requests(struct uploader *t)
{
	while (!t->is_reading && t->request_count && t->out.data.len == t->out.sent && t->f->held < HELD_MAX) {
		t->request = t->requests[0];
		memmove(t->requests, t->requests + 1, --t->request_count * sizeof(t->requests[0]));
		if (t->request.has_code) {
			t->is_reading = true;
			codes_redeem(t->f, &t->request.root, stream_peer(t->s), on_redeemed, t);
			continue;
		}
		if (send_referral(t, &t->request))
			continue;
		t->holds = true;
		t->f->held++;
		t->location.path = NULL;
		if (download_find_piece(t->f, &t->request, &t->location))
			(void)snprintf(t->download_path, sizeof(t->download_path), "%s", t->location.path);
		files_spool_path(t->f, &t->request.root, t->spool_path);
		if (t->fd >= 0 && !file_hash_eq(&t->open, &t->request.root)) {
			close(t->fd);
			t->fd = -1;
		}
		t->open = t->request.root;
		if (send_from_cache(t))
			continue;
		t->is_reading = true;
		files_start_job(t->f, read_piece, on_read, t);
	}
}

/* Serves the streams that had to wait because of HELD_MAX. */
static void serve_all(struct files *f)
{
	list_each(node, &f->uploaders) {
		struct uploader *t = list_entry(node, struct uploader, node);

		if (f->held == HELD_MAX)
			return;
		if (t->request_count == 0 || t->is_reading || t->out.data.len != t->out.sent)
			continue;
		list_remove(node); /* round-robin */
		list_append(&f->uploaders, node);
		serve_requests(t);
	}
}

/* A referral is sent at once, even if earlier requests are still waiting. */
static void queue_request(struct uploader *t)
{
	const struct file_request *w = &t->requests[t->request_count];

	referral_record(t->f, w, stream_peer(t->s));
	t->pieces_stored = w->pieces_stored ? w->pieces_stored : t->pieces_stored;
	if (t->out.data.len - t->out.sent > 2 * FILE_PIECE_BYTES || !send_referral(t, w))
		t->request_count++;
}

static void on_data(struct stream *s, struct bytes in)
{
	struct uploader *t = stream_user(s);
	struct files *f = t->f;
	struct bytes frame;
	int err;

	frames_feed(&t->in, in);
	while ((err = frames_next(&t->in, &frame)) == 0) {
		err = t->request_count == REQUESTS_MAX ? P2P_ERR_FULL
						       : file_request_parse(frame, &t->requests[t->request_count]);
		if (err)
			break;
		queue_request(t);
	}
	if (err != P2P_ERR_AGAIN) {
		stream_reset(s);
		close_uploader(t);
		serve_all(f);
		return;
	}
	stream_set_deadline(s, mono_add_ms(loop_now(t->f->o.loop), IDLE_MS));
	serve_requests(t);
}

static void on_room(struct stream *s)
{
	struct uploader *t = stream_user(s);

	stream_set_deadline(s, mono_add_ms(loop_now(t->f->o.loop), IDLE_MS));
	flush(t);
	serve_requests(t);
	serve_all(t->f);
}

static void on_end(struct stream *s)
{
	stream_end(s); /* the client is finished; on_gone() follows */
}

static void on_gone(struct stream *s, int err)
{
	struct uploader *t = stream_user(s);
	struct files *f = t->f;

	(void)err;
	if (t->sent_bytes || t->pieces_stored)
		report_progress(t, true);
	close_uploader(t);
	serve_all(f);
}

bool uploader_accept_stream(void *arg, struct stream *s)
{
	static const struct stream_handler handler = {
		.on_data = on_data, .on_end = on_end, .on_room = on_room, .on_gone = on_gone};
	struct files *f = arg;
	struct uploader *t;

	if (f->uploader_count >= FILES_STREAMS_MAX)
		return false;
	t = xcalloc(1, sizeof(*t));
	t->f = f;
	t->s = s;
	t->fd = -1;
	t->reported_at = MONO_ZERO;
	frames_init(&t->in, FILE_REQUEST_MAX);
	list_append(&f->uploaders, &t->node);
	f->uploader_count++;
	stream_attach(s, &handler, t, mono_add_ms(loop_now(f->o.loop), IDLE_MS));
	return true;
}

bool files_is_uploading(const struct files *f, const struct peer_id *peer, const struct file_hash *root)
{
	list_each (node, &f->uploaders) {
		const struct uploader *t = list_entry(node, struct uploader, node);

		if (t->s && t->sent_bytes && peer_id_eq(stream_peer(t->s), peer) &&
			file_hash_eq(&t->request.root, root))
			return true;
	}
	return false;
}

void uploaders_free(struct files *f)
{
	list_each(node, &f->uploaders) {
		struct uploader *t = list_entry(node, struct uploader, node);

		stream_reset(t->s);
		close_uploader(t);
	}
}
