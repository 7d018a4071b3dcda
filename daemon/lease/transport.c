/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/lease/transport.h"

#include <stdlib.h>

#include "daemon/net/ask.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/p2pos/protocols.h"

/* The reference of a request on a channel: this bit, the id of the stream, and the request's kind and number. */
#define REF_ON_CHANNEL   (UINT64_C(1) << 62)
#define REF_KIND_SHIFT   32
#define REF_KIND_MASK    3u
#define REF_STREAM_SHIFT 34
#define REF_STREAM_MASK  ((UINT64_C(1) << 28) - 1)

static const struct json_limits lease_limits = LEASE_LIMITS, voters_limits = VOTERS_REQUEST_LIMITS,
				value_limits = LEASE_VALUE_LIMITS;

struct lease_stream {
	struct list node;
	struct lease_transport *t;
	struct stream *stream;
	uint64_t id; /* outbound: of the channel */
	struct buf unsent;
	bool has_overflowed;

	/* Inbound only. */
	struct channel_reader reader;
	unsigned call_count;
};

/* An inbound request with a stream of its own. */
struct lone_call {
	struct list node;
	uint64_t ref;
	struct ask_call *call;
};

struct lease_transport {
	struct lease_transport_opts o;
	struct loop *loop;
	struct channels *channels;
	struct list outbound, inbound; /* struct lease_stream */
	struct timer timer;
	struct list lone_calls;
	size_t lone_count;
	uint64_t last_id; /* of an inbound stream */
};

static struct lease_stream *add_stream(struct lease_transport *t, struct list *streams, uint64_t id)
{
	struct lease_stream *s = xcalloc(1, sizeof(*s));

	*s = (struct lease_stream){.t = t, .id = id, .unsent = BUF_WITH_MAX(LEASE_TRANSPORT_BYTES_MAX)};
	list_append(streams, &s->node);
	return s;
}

static struct lease_stream *find_stream(const struct list *streams, uint64_t id)
{
	list_each (node, streams)
		if (list_entry(node, struct lease_stream, node)->id == id)
			return list_entry(node, struct lease_stream, node);
	return NULL;
}

static void free_stream(struct lease_stream *s)
{
	if (s->stream)
		stream_reset(s->stream);
	list_remove(&s->node);
	buf_deinit(&s->unsent);
	channel_reader_deinit(&s->reader);
	free(s);
}

static void write_unsent(struct stream *stream)
{
	struct lease_stream *s = stream_user(stream);

	if (s->unsent.len == 0)
		return;
	buf_drop(&s->unsent, stream_write(stream, buf_bytes(&s->unsent)));
	buf_trim(&s->unsent, CHANNEL_FRAME_BYTES_MAX);
}

/* ---- the client ---- */

static void execute_decisions(struct lease_transport *t);

static void on_answers(struct stream *stream, struct bytes in)
{
	const struct lease_stream *s = stream_user(stream);

	channels_received(s->t->channels, s->id, in, loop_clock(s->t->loop));
	execute_decisions(s->t);
}

static void on_outbound_end(struct stream *stream)
{
	const struct lease_stream *s = stream_user(stream);

	channels_closed(s->t->channels, s->id, P2P_ERR_CLOSED);
	execute_decisions(s->t);
}

static void on_outbound_gone(struct stream *stream, int err)
{
	struct lease_stream *s = stream_user(stream);

	s->stream = NULL;
	channels_closed(s->t->channels, s->id, err);
	execute_decisions(s->t);
}

static const struct stream_handler outbound_handler = {
	.on_data = on_answers, .on_end = on_outbound_end, .on_room = write_unsent, .on_gone = on_outbound_gone};

/* Requests do not wait for the peer to accept the protocol, which would double the round trip of a renewal. */
static int open_channel(struct lease_transport *t, const struct channel_decision *d)
{
	struct lease_stream *s = add_stream(t, &t->outbound, d->channel);
	int err = stream_open(
		t->o.streams, d->conn, PROTOCOL_LEASE_CHANNEL, &outbound_handler, s, MONO_NEVER, &s->stream);

	if (!err)
		swarm_set_urgent(streams_swarm(t->o.streams), d->conn);
	return err;
}

/* Returns the error that ends the channel, or 0. */
static int execute_decision(struct lease_transport *t, const struct channel_decision *d)
{
	struct lease_stream *s = d->channel ? find_stream(&t->outbound, d->channel) : NULL;

	switch (d->action) {
	case CHANNEL_OPEN: return open_channel(t, d);
	case CHANNEL_WRITE:
		if (!s || buf_put(&s->unsent, d->text))
			return P2P_ERR_FULL;
		write_unsent(s->stream);
		break;
	case CHANNEL_CLOSE:
		if (s)
			free_stream(s);
		break;
	case CHANNEL_DONE: t->o.on_done(t->o.arg, d); break;
	}
	return 0;
}

static void execute_decisions(struct lease_transport *t)
{
	struct channel_decision d;

	while (channels_next(t->channels, &d)) {
		int err = execute_decision(t, &d);

		if (err)
			channels_closed(t->channels, d.channel, err);
	}
	loop_timer_set(t->loop, &t->timer, channels_deadline(t->channels));
}

static void on_timer(void *arg, mono_t at)
{
	struct lease_transport *t = arg;

	(void)at;
	channels_tick(t->channels, loop_clock(t->loop));
	execute_decisions(t);
}

void lease_transport_send(struct lease_transport *t, const struct channel_request *r)
{
	channels_send(t->channels, r, loop_clock(t->loop));
}

bool lease_transport_is_idle(const struct lease_transport *t)
{
	return channels_are_idle(t->channels);
}

/* ---- the server ---- */

static void log_refusal(const struct peer_id *from, int err)
{
	log_info("LEASE", "message_refused", kv_peer("peer_id", from), kv_text("protocol", "lease"), kv_err("reason", err));
}

static void deliver_request(
	struct lease_transport *t, uint64_t ref, const struct peer_id *from, enum channel_kind kind, struct bytes text)
{
	int err = t->o.on_request(t->o.arg, ref, from, kind, text);

	if (!err)
		return;
	log_refusal(from, err);
	lease_transport_answer(t, ref, BYTES_NONE);
}

/* Returns the reference for the answer, or 0 if the request was refused. */
static uint64_t open_lone_call(struct lease_transport *t, struct ask_call *call, int err)
{
	struct lone_call *c;

	if (err || t->lone_count == LEASE_TRANSPORT_ALONE_MAX) {
		log_refusal(ask_call_peer(call), err ? err : P2P_ERR_FULL);
		ask_refuse(call);
		return 0;
	}
	c = xcalloc(1, sizeof(*c));
	*c = (struct lone_call){.ref = ++t->last_id, .call = call};
	list_append(&t->lone_calls, &c->node);
	t->lone_count++;
	return c->ref;
}

static void close_lone_call(struct lease_transport *t, struct lone_call *c, struct bytes text)
{
	if (text.len)
		ask_answer(c->call, text);
	else
		ask_refuse(c->call);
	list_remove(&c->node);
	free(c);
	t->lone_count--;
}

static void on_lone_lease_request(void *arg, struct ask_call *call, int err, struct bytes json)
{
	uint64_t ref = open_lone_call(arg, call, err);

	if (ref)
		deliver_request(arg, ref, ask_call_peer(call), CHANNEL_LEASE, json);
}

static void on_lone_value_request(void *arg, struct ask_call *call, int err, struct bytes json)
{
	uint64_t ref = open_lone_call(arg, call, err);

	if (ref)
		deliver_request(arg, ref, ask_call_peer(call), CHANNEL_VALUE, json);
}

static void on_voters_request(void *arg, struct ask_call *call, int err, struct bytes json)
{
	struct lease_transport *t = arg;
	uint64_t ref = open_lone_call(t, call, err);

	if (ref)
		t->o.on_voters_request(t->o.arg, ref, ask_call_peer(call), json);
}

static void refuse_stream(struct lease_stream *s, int err)
{
	log_refusal(stream_peer(s->stream), err);
	free_stream(s);
}

static void on_requests(struct stream *stream, struct bytes in)
{
	struct lease_stream *s = stream_user(stream);
	struct lease_transport *t = s->t;
	struct channel_frame f;
	int err;

	if (!t->o.is_allowed(t->o.arg, stream_peer(stream))) {
		free_stream(s);
		return;
	}
	swarm_set_urgent(streams_swarm(t->o.streams), stream_conn(stream));
	stream_set_deadline(stream, mono_add_ms(loop_now(t->loop), LEASE_TRANSPORT_IDLE_MS));
	while ((err = channel_reader_next(&s->reader, &in, &f)) == 0 && s->call_count < LEASE_TRANSPORT_CALLS_MAX) {
		uint64_t ref = REF_ON_CHANNEL | s->id << REF_STREAM_SHIFT | (uint64_t)f.kind << REF_KIND_SHIFT | f.number;

		s->call_count++;
		deliver_request(t, ref, stream_peer(stream), f.kind, f.text);
	}
	if (err != P2P_ERR_AGAIN)
		refuse_stream(s, err ? err : P2P_ERR_FULL);
}

static void on_inbound_end(struct stream *stream)
{
	free_stream(stream_user(stream));
}

static void on_inbound_gone(struct stream *stream, int err)
{
	struct lease_stream *s = stream_user(stream);

	(void)err; /* the client repeats its requests on a new stream */
	s->stream = NULL;
	free_stream(s);
}

static const struct stream_handler inbound_handler = {
	.on_data = on_requests, .on_end = on_inbound_end, .on_room = write_unsent, .on_gone = on_inbound_gone};

static bool on_open(void *arg, struct stream *stream)
{
	struct lease_transport *t = arg;
	struct lease_stream *s = add_stream(t, &t->inbound, ++t->last_id & REF_STREAM_MASK);

	s->stream = stream;
	stream_attach(stream, &inbound_handler, s, mono_add_ms(loop_now(t->loop), LEASE_TRANSPORT_IDLE_MS));
	return true;
}

static void answer_on_channel(struct lease_transport *t, uint64_t ref, struct bytes text)
{
	struct lease_stream *s = find_stream(&t->inbound, ref >> REF_STREAM_SHIFT & REF_STREAM_MASK);
	const struct channel_frame f = {(uint32_t)ref, (enum channel_kind)(ref >> REF_KIND_SHIFT & REF_KIND_MASK), text};

	if (!s)
		return;
	s->call_count--;
	/* The caller may be inside on_requests(), so the stream is reset later. */
	s->has_overflowed |= channel_frame_print(&s->unsent, &f) != 0;
}

void lease_transport_answer(struct lease_transport *t, uint64_t ref, struct bytes text)
{
	if (ref & REF_ON_CHANNEL) {
		answer_on_channel(t, ref, text);
		return;
	}
	list_each (node, &t->lone_calls)
		if (list_entry(node, struct lone_call, node)->ref == ref) {
			close_lone_call(t, list_entry(node, struct lone_call, node), text);
			return;
		}
}

void lease_transport_flush(struct lease_transport *t)
{
	list_each (node, &t->inbound) {
		struct lease_stream *s = list_entry(node, struct lease_stream, node);

		if (s->has_overflowed)
			refuse_stream(s, P2P_ERR_FULL);
		else
			write_unsent(s->stream);
	}
	execute_decisions(t);
}

/* ---- life cycle ---- */

struct lease_transport *lease_transport_new(const struct lease_transport_opts *o)
{
	struct lease_transport *t = xcalloc(1, sizeof(*t));
	const struct ask_service services[] = {
		{.protocol = PROTOCOL_LEASE, .limits = &lease_limits, .on_question = on_lone_lease_request, .arg = t},
		{.protocol = PROTOCOL_LEASE_FORWARD, .limits = &lease_limits, .on_question = on_lone_lease_request, .arg = t},
		{.protocol = PROTOCOL_LEASE_VOTERS, .limits = &voters_limits, .on_question = on_voters_request, .arg = t},
		{.protocol = PROTOCOL_LEASE_VALUE, .limits = &value_limits, .on_question = on_lone_value_request, .arg = t},
	};

	*t = (struct lease_transport){.o = *o, .loop = swarm_loop(streams_swarm(o->streams)), .channels = channels_new()};
	t->timer = TIMER(on_timer, t);
	list_init(&t->outbound);
	list_init(&t->inbound);
	list_init(&t->lone_calls);
	for (size_t i = 0; i < sizeof(services) / sizeof(services[0]); i++) {
		(void)ask_serve(o->streams, &services[i]);
		streams_prioritize(o->streams, services[i].protocol);
	}
	(void)streams_serve(o->streams, PROTOCOL_LEASE_CHANNEL, on_open, t);
	streams_prioritize(o->streams, PROTOCOL_LEASE_CHANNEL);
	return t;
}

void lease_transport_free(struct lease_transport *t)
{
	loop_timer_stop(t->loop, &t->timer);
	list_each (node, &t->outbound)
		free_stream(list_entry(node, struct lease_stream, node));
	list_each (node, &t->inbound)
		free_stream(list_entry(node, struct lease_stream, node));
	list_each (node, &t->lone_calls)
		close_lone_call(t, list_entry(node, struct lone_call, node), BYTES_NONE);
	channels_free(t->channels);
	free(t);
}
