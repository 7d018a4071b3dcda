/* SPDX-License-Identifier: Apache-2.0 */
/* download_sources.c: who gives the pieces of a file that comes. All questions go to its sender first, who answers with the piece,
 * or with another receiver that has it: so ten receivers cost the sender little more than one. What another one does not give
 * is the sender's to give. */
#include "daemon/messages/download.h"
#include "proto/base/err.h"
#include "proto/base/rng.h"
#include "proto/p2pos/protocols.h"

#define ANSWER_MS 30000
#define OTHER_MS  10000 /* of others: then the sender is asked */
#define IN_A_ROW  8     /* receivers begin anywhere, so that each has what others miss; a disk that turns likes rows */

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
	for (uint32_t i = 0; i < c->count && x->asked; i++)
		if (c->pieces[i].state == ASKED && &c->sources[c->pieces[i].by] == x) {
			c->pieces[i].state = MISSING;
			c->pieces[i].is_for_sender |= !is_sender(x);
			c->on_way--;
			x->asked--;
		}
	x->asked = 0;
	if (is_sender(x))
		c->is_list_asked = false;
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
			c->sources[i].is_out = true;
			source_close(&c->sources[i]);
		}
}

/* Another one is not asked again, its sender a little later. */
static void lose(struct source *x, int err)
{
	struct download *c = x->c;

	if (is_sender(x)) {
		download_retry_later(c, err);
		return;
	}
	x->is_out = true;
	source_close(x);
	download_continue(c);
}

/* ---- questions ---- */

static void ask(struct source *x, const struct file_request *w)
{
	struct buf frame = BUF_INIT;

	file_request_encode(&frame, w);
	frames_put(&x->out.data, buf_bytes(&frame));
	buf_deinit(&frame);
	if (x->asked++ == 0)
		stream_set_deadline(x->s, mono_add_ms(loop_now(x->c->f->o.loop), is_sender(x) ? ANSWER_MS : OTHER_MS));
	unsent_flush(&x->out, x->s);
}

static void ask_piece(struct source *x, uint32_t i)
{
	struct download *c = x->c;
	struct file_request w = {.root = c->offer.root, .number = i + 1};

	if (is_sender(x)) {
		w.allows_referral = !c->pieces[i].is_for_sender;
		w.has = c->news;
		w.there = c->there;
		c->news = 0;
	}
	c->pieces[i].state = ASKED;
	c->pieces[i].by = (uint8_t)(x - c->sources);
	c->on_way++;
	ask(x, &w);
}

static int source_open(struct source *x);

/* The one of `peer`; else one that nobody uses, or that has nothing to do. NULL: there is none, or it is not asked again. */
static struct source *source_of(struct download *c, const struct peer_id *peer)
{
	struct source *idle = NULL;

	for (size_t k = 1; k < DOWNLOAD_SOURCES_MAX; k++) {
		struct source *x = &c->sources[k];

		if (x->c && peer_id_eq(&x->peer, peer))
			return x->is_out ? NULL : x;
		if (!x->c || (!idle && !x->is_out && !x->asked))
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
static void pass_on(struct download *c, uint32_t i, const struct peer_id *peer)
{
	struct source *x = source_of(c, peer);

	if (!x || (!x->s && source_open(x)))
		c->pieces[i].is_for_sender = true;
	else
		ask_piece(x, i);
}

/* ---- answers ---- */

/* P2P_ERR_CLOSED: all of the file is refused, and nothing is left of it. Another error: `x` is of no use. */
static int take(struct source *x, const struct file_response *p)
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
		if (!is_sender(x) || c->has_list || !c->is_list_asked)
			return P2P_ERR_PROTOCOL;
		x->asked--;
		if (download_set_hashes(c, p->data))
			return 0;
		download_refuse(c, "the received data does not match the offer");
		return P2P_ERR_CLOSED;
	}
	if (i >= c->count || c->pieces[i].state != ASKED || &c->sources[c->pieces[i].by] != x)
		return P2P_ERR_PROTOCOL;
	if (p->ask.len ? !is_sender(x) || c->pieces[i].is_for_sender : p->data.len != file_piece_len(c->offer.size, i))
		return P2P_ERR_PROTOCOL;
	x->asked--;
	if (p->ask.len) {
		c->pieces[i].state = MISSING;
		c->on_way--;
		pass_on(c, i, &p->ask);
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
			err = take(x, &part);
		if (err == P2P_ERR_CLOSED)
			return;
		if (err)
			break;
	}
	if (err != P2P_ERR_AGAIN) {
		lose(x, err);
		return;
	}
	stream_set_deadline(s,
		x->asked ? mono_add_ms(loop_now(c->f->o.loop), is_sender(x) ? ANSWER_MS : OTHER_MS) : MONO_NEVER);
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
	if (x->asked)
		lose(x, err);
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

static bool pick(struct download *c, uint32_t *ret)
{
	if (c->there + c->on_way == c->count || c->on_way == DOWNLOAD_WINDOW)
		return false;
	if (c->in_a_row++ % IN_A_ROW == 0)
		c->next = (uint32_t)rng_below(swarm_rng(c->f->o.swarm), c->count);
	while (c->pieces[c->next].state != MISSING)
		c->next = (c->next + 1) % c->count;
	*ret = c->next;
	return true;
}

void sources_request_pieces(struct download *c)
{
	struct source *sender = c->sources;
	struct files *f = c->f;
	uint32_t i = 0;

	while (c->has_list ? pick(c, &i) : !c->is_list_asked) {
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
		if (c->has_list)
			ask_piece(sender, i);
		else
			ask(sender, &(struct file_request){.root = c->offer.root, .number = FILE_LIST});
		c->is_list_asked = true;
	}
}
