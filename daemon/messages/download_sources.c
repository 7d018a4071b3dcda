/* SPDX-License-Identifier: Apache-2.0 */
/* download_sources.c: requests the pieces of an incoming file.
 *
 * Every request goes to the sender first, which responds with the piece or with a referral to another recipient that
 * has it. Ten recipients therefore cost the sender little more than one. If a referral fails, the sender serves the
 * piece. */
#include "daemon/messages/download.h"
#include "proto/base/err.h"
#include "proto/base/rng.h"
#include "proto/p2pos/protocols.h"

#define SENDER_TIMEOUT_MS 30000
#define PEER_TIMEOUT_MS   10000 /* for other recipients; then the sender is asked */
/* Pieces are requested in runs of this length, which suits rotating disks. Each run starts at a random piece, so
 * that recipients have different pieces to share. */
#define RUN_PIECES 8

static bool is_sender(const struct source *x)
{
	return x == x->c->sources;
}

void source_close(struct source *x)
{
	struct download *c = x->c;

	if (x->s)
		stream_reset(x->s);
	x->s = NULL;
	frames_deinit(&x->in);
	buf_deinit(&x->out.data);
	x->out.sent = 0;
	for (uint32_t i = 0; i < c->count && x->pending; i++)
		if (c->pieces[i].state == PIECE_REQUESTED && &c->sources[c->pieces[i].by] == x) {
			c->pieces[i].state = PIECE_MISSING;
			c->pieces[i].needs_sender |= !is_sender(x);
			c->in_flight--;
			x->pending--;
		}
	x->pending = 0;
	if (is_sender(x))
		c->has_requested_hashes = false;
}

void sources_close(struct download *c)
{
	for (size_t i = 0; i < DOWNLOAD_SOURCES_MAX; i++)
		if (c->sources[i].c)
			source_close(&c->sources[i]);
}

void source_exclude(struct download *c, const struct peer_id *peer)
{
	for (size_t i = 1; i < DOWNLOAD_SOURCES_MAX; i++)
		if (c->sources[i].c && peer_id_eq(&c->sources[i].peer, peer)) {
			c->sources[i].is_excluded = true;
			source_close(&c->sources[i]);
		}
}

/* The sender is retried after a backoff. Any other source is excluded. */
static void handle_source_failure(struct source *x, int err)
{
	struct download *c = x->c;

	if (is_sender(x)) {
		download_retry_later(c, err);
		return;
	}
	x->is_excluded = true;
	source_close(x);
	download_continue(c);
}

/* ---- requests ---- */

static void send_request(struct source *x, const struct file_request *w)
{
	struct buf frame = BUF_INIT;

	file_request_encode(&frame, w);
	frames_put(&x->out.data, buf_bytes(&frame));
	buf_deinit(&frame);
	if (x->pending++ == 0)
		stream_set_deadline(x->s,
			mono_add_ms(loop_now(x->c->f->o.loop), is_sender(x) ? SENDER_TIMEOUT_MS : PEER_TIMEOUT_MS));
	unsent_flush(&x->out, x->s);
}

static void request_piece(struct source *x, uint32_t i)
{
	struct download *c = x->c;
	struct file_request w = {.root = c->offer.root, .number = i + 1};

	if (is_sender(x)) {
		w.allows_referral = !c->pieces[i].needs_sender;
		w.new_piece = c->new_piece;
		w.pieces_stored = c->pieces_stored;
		c->new_piece = 0;
	}
	c->pieces[i].state = PIECE_REQUESTED;
	c->pieces[i].by = (uint8_t)(x - c->sources);
	c->in_flight++;
	send_request(x, &w);
}

static int source_open(struct source *x);

/* Returns the source for `peer`, reusing a free or idle slot. Returns NULL if there is no slot or `peer` is
 * excluded. */
static struct source *get_source(struct download *c, const struct peer_id *peer)
{
	struct source *idle = NULL;

	for (size_t k = 1; k < DOWNLOAD_SOURCES_MAX; k++) {
		struct source *x = &c->sources[k];

		if (x->c && peer_id_eq(&x->peer, peer))
			return x->is_excluded ? NULL : x;
		if (!x->c || (!idle && !x->is_excluded && !x->pending))
			idle = x;
	}
	if (!idle || peer_id_eq(peer, download_sender(c)))
		return NULL;
	if (idle->c)
		source_close(idle);
	idle->c = c;
	idle->peer = *peer;
	return idle;
}

/* Requests piece `i` from `peer`, to which the sender has referred us. */
static void follow_referral(struct download *c, uint32_t i, const struct peer_id *peer)
{
	struct source *x = get_source(c, peer);

	if (!x || (!x->s && source_open(x)))
		c->pieces[i].needs_sender = true;
	else
		request_piece(x, i);
}

/* ---- responses ---- */

/* Returns P2P_ERR_CLOSED if the file was refused and the download is freed. Any other error means that `x` has
 * failed. */
static int handle_response(struct source *x, const struct file_response *p)
{
	struct download *c = x->c;
	uint32_t i = p->number - 1;

	if (p->is_gone && is_sender(x)) {
		download_refuse(c, FILES_GONE);
		return P2P_ERR_CLOSED;
	}
	if (p->is_gone)
		return P2P_ERR_NOT_FOUND;
	if (p->number == FILE_LIST) {
		if (!is_sender(x) || c->has_hashes || !c->has_requested_hashes)
			return P2P_ERR_PROTOCOL;
		x->pending--;
		if (download_set_hashes(c, p->data))
			return 0;
		download_refuse(c, "the received data does not match the offer");
		return P2P_ERR_CLOSED;
	}
	if (i >= c->count || c->pieces[i].state != PIECE_REQUESTED || &c->sources[c->pieces[i].by] != x)
		return P2P_ERR_PROTOCOL;
	if (p->referral.len ? !is_sender(x) || c->pieces[i].needs_sender
			    : p->data.len != file_piece_len(c->offer.size, i))
		return P2P_ERR_PROTOCOL;
	x->pending--;
	if (p->referral.len) {
		c->pieces[i].state = PIECE_MISSING;
		c->in_flight--;
		follow_referral(c, i, &p->referral);
	} else {
		download_write_piece(x, i, p->data);
	}
	return 0;
}

static void on_data(struct stream *s, struct bytes in)
{
	struct source *x = stream_user(s);
	struct download *c = x->c;
	struct file_response part;
	struct bytes frame;
	int err;

	frames_feed(&x->in, in);
	while ((err = frames_next(&x->in, &frame)) == 0) {
		err = file_response_parse(frame, &part);
		if (!err)
			err = handle_response(x, &part);
		if (err == P2P_ERR_CLOSED)
			return;
		if (err)
			break;
	}
	if (err != P2P_ERR_AGAIN) {
		handle_source_failure(x, err);
		return;
	}
	stream_set_deadline(
		s, x->pending ? mono_add_ms(loop_now(c->f->o.loop), is_sender(x) ? SENDER_TIMEOUT_MS : PEER_TIMEOUT_MS)
			      : MONO_NEVER);
	download_continue(c);
}

static void on_room(struct stream *s)
{
	struct source *x = stream_user(s);

	unsent_flush(&x->out, s);
}

static void on_end(struct stream *s)
{
	stream_end(s); /* on_gone follows */
}

static void on_gone(struct stream *s, int err)
{
	struct source *x = stream_user(s);

	x->s = NULL;
	if (x->pending)
		handle_source_failure(x, err);
	else
		source_close(x); /* an idle stream was closed */
}

static int source_open(struct source *x)
{
	static const struct stream_handler handler = {
		.on_data = on_data, .on_end = on_end, .on_room = on_room, .on_gone = on_gone};
	struct files *f = x->c->f;
	/* The sender may be a contact. Other sources must be members. */
	uint64_t conn = is_sender(x) ? swarm_find(f->o.swarm, &x->peer) : files_find_member_conn(f, &x->peer);
	int err =
		conn ? stream_open(f->o.streams, conn, PROTOCOL_FILE, &handler, x, MONO_NEVER, &x->s) : P2P_ERR_CLOSED;
	struct swarm_conn info;

	if (swarm_get(f->o.swarm, conn, &info))
		x->is_relayed = strcmp(info.transport, "relay") == 0;
	frames_init(&x->in, FILE_RESPONSE_MAX);
	if (err)
		x->s = NULL;
	return err;
}

/* ---- scheduling ---- */

static bool pick_piece(struct download *c, uint32_t *ret)
{
	if (c->pieces_stored + c->in_flight == c->count || c->in_flight == DOWNLOAD_WINDOW)
		return false;
	if (c->run_length++ % RUN_PIECES == 0)
		c->next = (uint32_t)rng_below(swarm_rng(c->f->o.swarm), c->count);
	while (c->pieces[c->next].state != PIECE_MISSING)
		c->next = (c->next + 1) % c->count;
	*ret = c->next;
	return true;
}

void sources_request_pieces(struct download *c)
{
	struct source *sender = c->sources;
	struct files *f = c->f;
	uint32_t i = 0;

	while (c->has_hashes ? pick_piece(c, &i) : !c->has_requested_hashes) {
		int err = 0;

		/* Free the slot for another offer. The download resumes when its sender returns. */
		if (!swarm_find(f->o.swarm, &sender->peer)) {
			download_close(c);
			files_process_offers(f);
			return;
		}
		if (!sender->s)
			err = source_open(sender);
		if (err) {
			download_retry_later(c, err);
			return;
		}
		if (c->has_hashes)
			request_piece(sender, i);
		else
			send_request(sender, &(struct file_request){.root = c->offer.root, .number = FILE_LIST});
		c->has_requested_hashes = true;
	}
}
