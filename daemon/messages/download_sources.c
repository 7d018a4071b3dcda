/* SPDX-License-Identifier: Apache-2.0 */
/* download_sources.c: who gives the pieces of a file that comes. All questions go to its sender first, who answers with the piece,
 * or with another receiver that has it: so ten receivers cost the sender little more than one. What another one does not give
 * is the sender's to give. */
#include "daemon/messages/download.h"
#include "proto/base/err.h"
#include "proto/base/rng.h"
#include "proto/p2pos/protocols.h"

#define SENDER_TIMEOUT_MS 30000
#define PEER_TIMEOUT_MS  10000 /* of others: then the sender is asked */
#define RUN_PIECES  8     /* receivers begin anywhere, so that each has what others miss; a disk that turns likes rows */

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

/* Another one is not asked again, its sender a little later. */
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

/* ---- questions ---- */

static void send_request(struct source *x, const struct file_request *w)
{
	struct buf frame = BUF_INIT;

	file_request_encode(&frame, w);
	frames_put(&x->out.data, buf_bytes(&frame));
	buf_deinit(&frame);
	if (x->pending++ == 0)
		stream_set_deadline(x->s, mono_add_ms(loop_now(x->c->f->o.loop), is_sender(x) ? SENDER_TIMEOUT_MS : PEER_TIMEOUT_MS));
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

/* The one of `peer`; else one that nobody uses, or that has nothing to do. NULL: there is none, or it is not asked again. */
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

/* Its sender says that `peer` has it. */
static void follow_referral(struct download *c, uint32_t i, const struct peer_id *peer)
{
	struct source *x = get_source(c, peer);

	if (!x || (!x->s && source_open(x)))
		c->pieces[i].needs_sender = true;
	else
		request_piece(x, i);
}

/* ---- answers ---- */

/* P2P_ERR_CLOSED: all of the file is refused, and nothing is left of it. Another error: `x` is of no use. */
static int handle_response(struct source *x, const struct file_response *p)
{
	struct download *c = x->c;
	uint32_t i = p->number - 1;

	if (p->is_gone && is_sender(x)) {
		download_refuse(c, "the sender no longer has it");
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
	if (p->referral.len ? !is_sender(x) || c->pieces[i].needs_sender : p->data.len != file_piece_len(c->offer.size, i))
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
	stream_set_deadline(s,
		x->pending ? mono_add_ms(loop_now(c->f->o.loop), is_sender(x) ? SENDER_TIMEOUT_MS : PEER_TIMEOUT_MS) : MONO_NEVER);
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
		source_close(x); /* it had nothing to do for long */
}

static int source_open(struct source *x)
{
	static const struct stream_handler handler = {
		.on_data = on_data, .on_end = on_end, .on_room = on_room, .on_gone = on_gone};
	struct files *f = x->c->f;
	/* Who may offer a file gives it, too; others are members. */
	uint64_t conn = is_sender(x) ? swarm_find(f->o.swarm, &x->peer) : files_find_member_conn(f, &x->peer);
	int err = conn ? stream_open(f->o.streams, conn, PROTOCOL_FILE, &handler, x, MONO_NEVER, &x->s) : P2P_ERR_CLOSED;
	struct swarm_conn info;

	if (swarm_get(f->o.swarm, conn, &info))
		x->is_relayed = strcmp(info.transport, "relay") == 0;
	frames_init(&x->in, FILE_RESPONSE_MAX);
	if (err)
		x->s = NULL;
	return err;
}

/* ---- what is next ---- */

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

		if (!swarm_find(f->o.swarm, &sender->peer)) { /* others take its place; it goes on where it was when its sender is back */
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
