/* SPDX-License-Identifier: Apache-2.0 */
/* inbound.c: receives messages, stores the accepted ones, and acknowledges each only when it is on disk. */
#include <assert.h>
#include <stdlib.h>

#include "daemon/messages/messenger_private.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/messages/acceptance.h"
#include "proto/messages/sealed_message.h"

#define IDLE_MS          300000      /* an idle stream is closed after this */
#define CONN_STREAMS_MAX 4           /* per connection; further streams are refused */
#define OUT_BYTES_MAX    (64 * 1024) /* of acknowledgements that the peer has not read; then it is reset */

/* A stream on which a peer sends messages. */
struct inbound {
	struct list node;
	struct messenger *m;
	struct peer_id peer;
	struct stream *s; /* NULL for messages from this node to itself */
	struct frames in;
	struct unsent out;
	struct turn_end flush;
	struct message_ack *acks; /* sent at the end of the loop iteration; MESSAGE_ACKS_MAX entries, or NULL */
	size_t ack_count;
	struct list arrivals; /* struct arrival */
	size_t arrival_count;
};

/* A message that is being written to disk. */
struct arrival {
	struct list node;
	struct messenger *m;
	struct inbound *i; /* NULL if no stream waits for the acknowledgement */
	struct message_id id;
	struct peer_id from;
	char topic[MESSAGE_TOPIC_MAX + 1];
	bool is_reply;
	struct message_id in_reply_to;
	size_t len;
	bool is_quiet;  /* a control message, which causes no event */
	msgdb_fn *then; /* the callback for a message from a mailbox node, or NULL */
	void *then_arg;
};

static void inbound_free(struct inbound *i)
{
	list_each(node, &i->arrivals) {
		list_entry(node, struct arrival, node)->i = NULL;
		list_remove(node);
	}
	list_remove(&i->node);
	loop_turn_end_cancel(&i->flush);
	frames_deinit(&i->in);
	buf_deinit(&i->out.data);
	free(i->acks);
	free(i);
}

static void reject_stream(struct inbound *i, int err)
{
	log_info("MESSAGE", "message_refused", kv_peer("peer_id", stream_peer(i->s)), kv_text("protocol", "message"),
		kv_err("reason", err));
	stream_reset(i->s);
	inbound_free(i);
}

/* ---- acknowledgements ---- */

static void queue_ack(struct inbound *i, const struct message_id *id, enum message_refusal refusal)
{
	if (!i->s) {
		delivery_on_ack(i->m->delivery, &i->peer, &(struct message_ack){*id, refusal}, loop_now(i->m->o.loop));
		messenger_schedule_delivery(i->m);
		return;
	}
	if (!i->acks)
		i->acks = xcalloc(MESSAGE_ACKS_MAX, sizeof(*i->acks));
	/* The array has room for a sender's whole window. */
	if (i->ack_count < MESSAGE_ACKS_MAX)
		i->acks[i->ack_count++] = (struct message_ack){*id, refusal};
	loop_at_turn_end(i->m->o.loop, &i->flush);
}

static void flush(void *arg)
{
	struct inbound *i = arg;
	struct buf answer = BUF_INIT;

	(void)message_encode_acks(&answer, i->acks, i->ack_count); /* the count is within the limit */
	free(i->acks);
	i->acks = NULL;
	i->ack_count = 0;
	frames_put(&i->out.data, buf_bytes(&answer));
	buf_deinit(&answer);
	if (i->out.data.len - i->out.sent > OUT_BYTES_MAX)
		reject_stream(i, P2P_ERR_FULL);
	else
		unsent_flush(&i->out, i->s);
}

static void on_stored(void *arg, const struct msgdb_result *a)
{
	struct arrival *r = arg;
	const struct messenger_event event = {.kind = MESSENGER_RECEIVED,
		.id = r->id,
		.peer = r->from,
		.topic = r->topic,
		.in_reply_to = r->is_reply ? &r->in_reply_to : NULL};

	r->m->arriving_bytes -= r->len;
	if (r->i) {
		list_remove(&r->node);
		r->i->arrival_count--;
		queue_ack(r->i, &r->id,
			a->err == P2P_ERR_STALE     ? MESSAGE_EXPIRED
			: a->err == P2P_ERR_REFUSED ? MESSAGE_HISTORY_FULL
			: a->err                    ? MESSAGE_FULL
						    : MESSAGE_NONE);
	}
	if (!a->err && a->is_new && !r->is_quiet)
		r->m->o.on_news(r->m->o.arg, &event);
	if (r->then)
		r->then(r->then_arg, a);
	free(r);
}

/* ---- messages ---- */

struct receipt {
	struct messenger *m;
	struct message_id id;
	struct peer_id by;
};

static void on_receipt(void *arg, const struct msgdb_result *a)
{
	struct receipt *r = arg;
	const struct messenger_event event = {.kind = MESSENGER_READ, .id = r->id, .peer = r->by};

	if (!a->err && a->is_new)
		r->m->o.on_news(r->m->o.arg, &event);
	free(r);
}

static void apply_receipt(struct messenger *m, const struct message *msg)
{
	for (size_t at = 0; at < msg->read.len; at += sizeof(msg->id.at)) {
		struct msgdb_mark mark = {.peer = msg->from,
			.is_out = true,
			.state = MSGDB_READ,
			.was_read = true,
			.now_ms = messenger_unix_ms(m)};
		struct receipt *r = xcalloc(1, sizeof(*r));

		memcpy(mark.id.at, msg->read.at + at, sizeof(mark.id.at));
		*r = (struct receipt){m, mark.id, msg->from};
		msgdb_mark(m->msgdb, &mark, on_receipt, r);
	}
}

static struct arrival *arrival_new(struct messenger *m, const struct message *msg, size_t len)
{
	struct arrival *r = xcalloc(1, sizeof(*r));

	r->m = m;
	r->id = msg->id;
	r->from = msg->from;
	r->is_reply = msg->is_reply;
	r->in_reply_to = msg->in_reply_to;
	r->len = len;
	(void)text_copy(r->topic, sizeof(r->topic), msg->topic);
	m->arriving_bytes += len;
	return r;
}

static const struct messenger_topic *find_topic(const struct messenger *m, struct bytes name)
{
	const struct messenger_topic *t = m->topics;

	while (t->name && !bytes_eq(bytes_str(t->name), name))
		t++;
	return t->name ? t : NULL;
}

static struct acceptance_context describe_arrival(const struct messenger *m, const struct message *msg)
{
	return (struct acceptance_context){.self = swarm_self(m->o.swarm),
		.now_ms = messenger_earliest_ms(m),
		.is_expiry_unknown = messenger_is_expiry_unknown(m, msg),
		.is_from_member = core_is_member(m->o.core, &msg->from),
		.is_from_participant = m->o.is_participant(m->o.arg, &msg->from, NULL),
		.is_in_shared_group = msg->has_group && m->o.is_participant(m->o.arg, &msg->from, &msg->group),
		.is_control = find_topic(m, msg->topic) != NULL};
}

void messenger_register_topic(struct messenger *m, const char *topic, messenger_topic_fn *take, void *arg)
{
	size_t i = 0;

	while (m->topics[i].name)
		i++;
	assert(i < TOPICS_MAX);
	m->topics[i] = (struct messenger_topic){topic, take, arg};
}

static void store_message(struct messenger *m, const struct message *msg, struct bytes raw,
	const struct message_id *previous, struct arrival *r)
{
	struct buf copy = BUF_INIT;
	struct command_status status;
	struct message_id command;

	/* This comes first, so that a client that sees the result also finds the state of its command. */
	if (outcome_read_status(msg, &command, &status)) {
		msgdb_note_command(m->msgdb, &msg->from, &command, status, (enum message_refusal)msg->rejection,
			messenger_unix_ms(m));
		if (command_is_failure(status.state) || m->failures.rejected || m->failures.other)
			messenger_recount_failures(m);
	}
	(void)buf_put(&copy, raw); /* no maximum; the parser has checked the length */
	if (previous)
		msgdb_put_after(m->msgdb, previous, msg, &copy, messenger_unix_ms(m), on_stored, r);
	else
		msgdb_put(m->msgdb, false, msg, &copy, messenger_unix_ms(m), false, on_stored, r);
}

static void accept_message(struct inbound *i, const struct message *msg, struct bytes raw)
{
	const struct messenger_topic *t = find_topic(i->m, msg->topic);
	struct arrival *r = arrival_new(i->m, msg, raw.len);
	enum message_refusal refusal;

	r->i = i;
	list_append(&i->arrivals, &r->node);
	i->arrival_count++;
	messenger_schedule_maintenance(i->m);
	if (!t) {
		store_message(i->m, msg, raw, NULL, r);
		return;
	}
	r->is_quiet = true;
	refusal = t->take(t->arg, msg, on_stored, r);
	if (refusal == MESSAGE_NONE)
		return;
	list_remove(&r->node);
	i->arrival_count--;
	i->m->arriving_bytes -= raw.len;
	free(r);
	queue_ack(i, &msg->id, refusal);
}

enum message_refusal messenger_receive_unsealed(struct messenger *m, const struct message *msg, struct bytes raw,
	const struct sealed_order *order, msgdb_fn *then, void *then_arg)
{
	static const struct msgdb_result fine;
	const struct messenger_topic *t = find_topic(m, msg->topic);
	const struct acceptance_context context = describe_arrival(m, msg);
	enum message_refusal refusal = acceptance_check_unsealed(&context, msg);
	struct arrival *r;

	if (refusal)
		return refusal;
	if (t)
		return t->take(t->arg, msg, then, then_arg);
	if (msg->read.len) {
		apply_receipt(m, msg);
		then(then_arg, &fine);
		return MESSAGE_NONE;
	}
	r = arrival_new(m, msg, raw.len);
	r->then = then;
	r->then_arg = then_arg;
	store_message(m, msg, raw, order->expires_ms > context.now_ms ? &order->previous : NULL, r);
	return MESSAGE_NONE;
}

static enum message_refusal check_message(const struct inbound *i, const struct message *msg)
{
	const struct acceptance_context context = describe_arrival(i->m, msg);

	return acceptance_check_direct(&context, msg, &i->peer);
}

/* Returns 0, or an error that ends the stream. */
static int handle_frame(struct inbound *i, struct bytes raw)
{
	static const struct message_id none;
	enum message_refusal refusal;
	struct message msg;
	int err = message_parse(raw, &msg);

	if (err && message_id_eq(&msg.id, &none))
		return err;
	refusal = err ? MESSAGE_INVALID : check_message(i, &msg);
	if (refusal)
		queue_ack(i, &msg.id, refusal);
	else if (msg.read.len) {
		apply_receipt(i->m, &msg);
		queue_ack(i, &msg.id, MESSAGE_NONE);
	} else if (i->arrival_count + i->ack_count >= MESSENGER_ARRIVALS_MAX)
		return P2P_ERR_FULL;
	else if (i->m->arriving_bytes + raw.len > MESSENGER_BYTES_MAX)
		queue_ack(i, &msg.id, MESSAGE_FULL);
	else
		accept_message(i, &msg, raw);
	return 0;
}

/* ---- the stream ---- */

static void on_data(struct stream *s, struct bytes in)
{
	struct inbound *i = stream_user(s);
	struct bytes frame;
	int err;

	frames_feed(&i->in, in);
	while ((err = frames_next(&i->in, &frame)) == 0 && (err = handle_frame(i, frame)) == 0)
		;
	if (err != P2P_ERR_AGAIN)
		reject_stream(i, err);
	else
		stream_set_deadline(s, mono_add_ms(loop_now(i->m->o.loop), IDLE_MS));
}

static void on_room(struct stream *s)
{
	struct inbound *i = stream_user(s);

	unsent_flush(&i->out, s);
}

static void on_end(struct stream *s)
{
	stream_end(s);
}

static void on_gone(struct stream *s, int err)
{
	(void)err;
	inbound_free(stream_user(s));
}

static struct inbound *inbound_new(struct messenger *m, const struct peer_id *peer, struct stream *s)
{
	struct inbound *i = xcalloc(1, sizeof(*i));

	i->m = m;
	i->peer = *peer;
	i->s = s;
	i->flush = (struct turn_end){.run = flush, .arg = i};
	frames_init(&i->in, MESSAGE_BYTES_MAX);
	list_init(&i->arrivals);
	return i;
}

bool messenger_accept_stream(void *arg, struct stream *s)
{
	static const struct stream_handler handler = {
		.on_data = on_data, .on_end = on_end, .on_room = on_room, .on_gone = on_gone};
	struct messenger *m = arg;
	struct inbound *i;
	size_t others = 0;

	list_each(node, &m->inbounds)
		others += stream_conn(list_entry(node, struct inbound, node)->s) == stream_conn(s);
	if (others >= CONN_STREAMS_MAX)
		return false;
	i = inbound_new(m, stream_peer(s), s);
	list_append(&m->inbounds, &i->node);
	stream_attach(s, &handler, i, mono_add_ms(loop_now(m->o.loop), IDLE_MS));
	return true;
}

void messenger_receive_local(struct messenger *m, struct bytes raw)
{
	if (!m->own)
		m->own = inbound_new(m, swarm_self(m->o.swarm), NULL);
	(void)handle_frame(m->own, raw); /* it is valid; if too many wait, it is sent again */
}

void messenger_free_inbounds(struct messenger *m)
{
	if (m->own)
		inbound_free(m->own);
	list_each(node, &m->inbounds)
		inbound_free(list_entry(node, struct inbound, node));
}
