/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/lease/channel.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/list.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

struct request {
	struct list node;
	uint64_t id;
	uint32_t number;
	enum channel_kind kind;
	char name[LEASE_NAME_SIZE];
	mono_t sent_at;
};

struct channel {
	struct list node;
	uint64_t id, conn;
	struct list requests; /* oldest first */
	size_t request_count;
	uint32_t last_number;
	struct buf out;
	struct channel_reader reader;
	mono_t used_at, heard_at;
	bool is_retired; /* a newer channel has replaced it */
};

struct queued_decision {
	struct list node;
	struct channel_decision decision;
	struct buf text;
};

struct channels {
	struct list all; /* oldest first */
	struct list decisions;
	struct buf pulled_text;
	uint64_t last_id;
};

/* ---- decisions ---- */

static void queue_decision(struct channels *cs, struct channel_decision d)
{
	struct queued_decision *q = xcalloc(1, sizeof(*q));

	q->decision = d;
	(void)buf_put(&q->text, d.text); /* it has no maximum */
	list_append(&cs->decisions, &q->node);
}

static struct channel *find_channel(const struct channels *cs, uint64_t id)
{
	list_each (node, &cs->all)
		if (list_entry(node, struct channel, node)->id == id)
			return list_entry(node, struct channel, node);
	return NULL;
}

bool channels_next(struct channels *cs, struct channel_decision *ret)
{
	list_each (node, &cs->decisions) {
		struct queued_decision *q = list_entry(node, struct queued_decision, node);
		struct channel *c = q->decision.action == CHANNEL_WRITE ? find_channel(cs, q->decision.channel) : NULL;
		bool is_obsolete = q->decision.action == CHANNEL_WRITE && !c;

		buf_deinit(&cs->pulled_text);
		buf_swap(&cs->pulled_text, c ? &c->out : &q->text);
		if (!is_obsolete) {
			*ret = q->decision;
			ret->text = buf_bytes(&cs->pulled_text);
		}
		list_remove(node);
		free(q);
		if (!is_obsolete)
			return true;
	}
	return false;
}

/* ---- requests and channels ---- */

static void finish_request(struct channels *cs, struct channel *c, struct request *r, int err, struct bytes text)
{
	queue_decision(cs,
		(struct channel_decision){.action = CHANNEL_DONE, .id = r->id, .kind = r->kind, .err = err, .text = text});
	list_remove(&r->node);
	c->request_count--;
	free(r);
}

static struct channel *open_channel(struct channels *cs, uint64_t conn, mono_t now)
{
	struct channel *c = xcalloc(1, sizeof(*c));

	*c = (struct channel){.id = ++cs->last_id, .conn = conn, .used_at = now};
	list_init(&c->requests);
	list_append(&cs->all, &c->node);
	queue_decision(cs, (struct channel_decision){.action = CHANNEL_OPEN, .conn = conn, .channel = c->id});
	return c;
}

/* Its requests fail with `err`. */
static void close_channel(struct channels *cs, struct channel *c, int err)
{
	queue_decision(cs, (struct channel_decision){.action = CHANNEL_CLOSE, .conn = c->conn, .channel = c->id});
	list_each (node, &c->requests)
		finish_request(cs, c, list_entry(node, struct request, node), err, BYTES_NONE);
	list_remove(&c->node);
	buf_deinit(&c->out);
	channel_reader_deinit(&c->reader);
	free(c);
}

/* Returns the channel that takes the connection's requests, if there is one, and counts all of its channels. */
static struct channel *find_current(const struct channels *cs, uint64_t conn, size_t *ret_count)
{
	struct channel *current = NULL;

	*ret_count = 0;
	list_each (node, &cs->all) {
		struct channel *c = list_entry(node, struct channel, node);

		*ret_count += c->conn == conn;
		if (c->conn == conn && !c->is_retired)
			current = c;
	}
	return current;
}

/* A request is being repeated, and nothing at all has arrived since the earlier one was sent. */
static bool is_stalled(const struct channel *c, const struct channel_request *repeated, mono_t now)
{
	list_each (node, &c->requests) {
		const struct request *r = list_entry(node, struct request, node);

		if (mono_since_ms(now, r->sent_at) < CHANNEL_STALL_MS)
			break;
		if (mono_before(c->heard_at, r->sent_at) && r->kind == repeated->kind && strcmp(r->name, repeated->name) == 0)
			return true;
	}
	return false;
}

static int add_request(struct channels *cs, struct channel *c, const struct channel_request *given, mono_t now)
{
	bool is_first_output = c->out.len == 0;
	struct request *r;

	if (c->request_count == CHANNEL_REQUESTS_MAX)
		return P2P_ERR_FULL;
	if (channel_frame_print(&c->out, &(struct channel_frame){++c->last_number, given->kind, given->text}))
		return P2P_ERR_TOO_LARGE;
	if (is_first_output)
		queue_decision(cs, (struct channel_decision){.action = CHANNEL_WRITE, .conn = c->conn, .channel = c->id});
	r = xcalloc(1, sizeof(*r));
	*r = (struct request){.id = given->id, .number = c->last_number, .kind = given->kind, .sent_at = now};
	(void)text_copy(r->name, sizeof(r->name), bytes_str(given->name));
	list_append(&c->requests, &r->node);
	c->request_count++;
	c->used_at = now;
	return 0;
}

/* ---- facts ---- */

enum channel_kind channel_kind_of(const struct lease_ask *a)
{
	return peer_id_is_none(&a->to) && peer_id_is_none(&a->origin) ? CHANNEL_LEASE : CHANNEL_FORWARD;
}

struct channel_request channel_request_of(const struct leases_decision *d, uint64_t conn, struct buf *storage)
{
	if (d->kind == LEASES_VALUE_ASK)
		return (struct channel_request){conn, d->id, CHANNEL_VALUE, d->name, d->text};
	(void)lease_ask_print(storage, &d->ask); /* the peer refuses the empty text that a failure leaves */
	return (struct channel_request){conn, d->id, channel_kind_of(&d->ask), d->ask.name, buf_bytes(storage)};
}

void channels_send(struct channels *cs, const struct channel_request *r, mono_t now)
{
	size_t count;
	struct channel *c = find_current(cs, r->conn, &count);
	int err;

	if (c && count < CHANNEL_STREAMS_MAX && is_stalled(c, r, now)) {
		c->is_retired = true;
		c = NULL;
	}
	err = add_request(cs, c ? c : open_channel(cs, r->conn, now), r, now);
	if (err)
		queue_decision(cs, (struct channel_decision){.action = CHANNEL_DONE, .id = r->id, .kind = r->kind, .err = err});
}

/* An answer to a request that has timed out is dropped. */
static void handle_answer(struct channels *cs, struct channel *c, const struct channel_frame *f)
{
	list_each (node, &c->requests) {
		struct request *r = list_entry(node, struct request, node);

		if (r->number == f->number && r->kind == f->kind) {
			finish_request(cs, c, r, f->text.len > 0 ? 0 : P2P_ERR_RESET, f->text);
			return;
		}
	}
}

void channels_received(struct channels *cs, uint64_t channel, struct bytes in, mono_t now)
{
	struct channel *c = find_channel(cs, channel);
	struct channel_frame f;
	int err;

	if (!c)
		return;
	c->heard_at = now;
	while ((err = channel_reader_next(&c->reader, &in, &f)) == 0)
		handle_answer(cs, c, &f);
	if (err != P2P_ERR_AGAIN || (c->is_retired && c->request_count == 0))
		close_channel(cs, c, err);
}

void channels_closed(struct channels *cs, uint64_t channel, int err)
{
	struct channel *c = find_channel(cs, channel);

	if (c)
		close_channel(cs, c, err ? err : P2P_ERR_CLOSED);
}

/* ---- time ---- */

static mono_t channel_deadline(const struct channel *c)
{
	if (c->request_count > 0)
		return mono_add_ms(list_entry(c->requests.next, struct request, node)->sent_at, CHANNEL_ANSWER_MS);
	return mono_add_ms(c->used_at, CHANNEL_IDLE_MS);
}

static void expire_requests(struct channels *cs, struct channel *c, mono_t now)
{
	bool is_silent = false;

	list_each (node, &c->requests) {
		struct request *r = list_entry(node, struct request, node);

		if (mono_since_ms(now, r->sent_at) < CHANNEL_ANSWER_MS)
			break;
		is_silent = mono_before(c->heard_at, r->sent_at);
		finish_request(cs, c, r, P2P_ERR_TIMEOUT, BYTES_NONE);
	}
	if (c->request_count == 0 && (is_silent || c->is_retired || mono_reached(channel_deadline(c), now)))
		close_channel(cs, c, P2P_ERR_TIMEOUT);
}

void channels_tick(struct channels *cs, mono_t now)
{
	list_each (node, &cs->all)
		expire_requests(cs, list_entry(node, struct channel, node), now);
}

mono_t channels_deadline(const struct channels *cs)
{
	mono_t at = MONO_NEVER;

	list_each (node, &cs->all)
		at = mono_min(at, channel_deadline(list_entry(node, struct channel, node)));
	return at;
}

bool channels_are_idle(const struct channels *cs)
{
	list_each (node, &cs->all)
		if (list_entry(node, struct channel, node)->request_count > 0)
			return false;
	return list_is_empty(&cs->decisions);
}

/* ---- life cycle ---- */

struct channels *channels_new(void)
{
	struct channels *cs = xcalloc(1, sizeof(*cs));

	list_init(&cs->all);
	list_init(&cs->decisions);
	return cs;
}

void channels_free(struct channels *cs)
{
	struct channel_decision unused;

	if (!cs)
		return;
	list_each (node, &cs->all)
		close_channel(cs, list_entry(node, struct channel, node), P2P_ERR_CLOSED);
	while (channels_next(cs, &unused))
		continue;
	buf_deinit(&cs->pulled_text);
	free(cs);
}
