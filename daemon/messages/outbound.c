/* SPDX-License-Identifier: Apache-2.0 */
/* outbound.c: tracks which peers accept messages, and owns the outgoing stream to each. */
#include <stdlib.h>

#include "daemon/messages/messenger_private.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/messages/sealed_message.h"
#include "proto/p2pos/protocols.h"

#define IDLE_MS      120000 /* an idle stream is closed; the next message opens another */
#define RETRY_MS_MIN 100    /* the backoff after a stream fails; it quadruples with each failure */
#define RETRY_MS_MAX 60000
#define INTRODUCTION_RETRIES 4 /* 8.5 s; a peer that still does not know this node then denies the messages */

/* A connected peer that supports the message protocol. */
struct outbound {
	struct peer_id peer;
	struct messenger *m;
	bool is_reachable;  /* as last reported to `delivery` */
	struct stream *s;   /* NULL: none is open */
	/* Nothing is written until the peer accepts the protocol. A contact may not know this node, and its refusal
	 * must be received. */
	bool awaits_agreement;
	mono_t opened;
	struct unsent out;
	struct frames in;
	size_t unanswered;        /* messages on this stream without an acknowledgement */
	unsigned failures;        /* in a row */
	struct timer retry_timer; /* armed during the backoff */
	UT_hash_handle hh;
};

void unsent_flush(struct unsent *u, struct stream *s)
{
	u->sent += stream_write(s, bytes_from(buf_bytes(&u->data), u->sent));
	if (u->sent < u->data.len) {             /* on_room() continues */
		if (u->sent > u->data.len / 2) { /* so that sent bytes do not accumulate */
			buf_drop(&u->data, u->sent);
			u->sent = 0;
		}
		return;
	}
	buf_reset(&u->data);
	buf_trim(&u->data, 4096);
	u->sent = 0;
}

static struct outbound *find_outbound(const struct messenger *m, const struct peer_id *peer)
{
	struct outbound *l;

	HASH_FIND(hh, m->outbounds, peer, sizeof(*peer), l);
	return l;
}

static void reset_stream(struct outbound *l)
{
	if (l->s)
		stream_reset(l->s);
	l->s = NULL;
	l->unanswered = 0;
	buf_deinit(&l->out.data);
	l->out.sent = 0;
	frames_deinit(&l->in);
}

static bool is_member_or_contact(const struct messenger *m, const struct peer_id *peer)
{
	return core_is_member(m->o.core, peer) ||
	       core_conn_class(m->o.core, swarm_find(m->o.swarm, peer)) == CORE_CONTACT;
}

/* Reports a change of reachability to `delivery` and the forwarder. */
static void update_reachability(struct outbound *l)
{
	struct messenger *m = l->m;
	bool is_reachable = is_member_or_contact(m, &l->peer) && swarm_find(m->o.swarm, &l->peer) &&
			    !timer_is_armed(&l->retry_timer);

	if (is_reachable == l->is_reachable)
		return;
	l->is_reachable = is_reachable;
	if (!is_reachable)
		reset_stream(l);
	delivery_set_reachable(m->delivery, &l->peer, is_reachable, loop_now(m->o.loop));
	forwarder_set_reachable(m->forwarder, &l->peer, is_reachable);
	if (is_reachable)
		summaries_compare_now(m->summaries, &l->peer);
	messenger_schedule_delivery(m);
}

/* Makes the peer unreachable for a backoff period. The messages in flight are fetched and sent again after it. */
static void handle_failure(struct outbound *l, int err)
{
	int64_t ms = RETRY_MS_MIN;

	log_debug("MESSAGE", "send_failed", kv_peer("peer_id", &l->peer), kv_err("reason", err));
	for (unsigned i = 0; i < l->failures && ms < RETRY_MS_MAX; i++)
		ms *= 4;
	l->failures++;
	loop_timer_in_ms(l->m->o.loop, &l->retry_timer, ms < RETRY_MS_MAX ? ms : RETRY_MS_MAX);
	update_reachability(l);
}

static void on_retry(void *arg, mono_t now)
{
	(void)now;
	update_reachability(arg);
}

/* ---- the stream ---- */

/* Returns false if the input is malformed. */
static bool read_acks(struct outbound *l)
{
	struct message_ack acks[MESSAGE_ACKS_MAX];
	struct bytes frame;
	size_t count;
	int err;

	while ((err = frames_next(&l->in, &frame)) == 0) {
		if (message_parse_acks(frame, acks, &count))
			return false;
		for (size_t i = 0; i < count; i++) {
			delivery_on_ack(l->m->delivery, &l->peer, &acks[i], loop_now(l->m->o.loop));
			if (sealed_is_wrapped_id(&acks[i].id))
				forwarder_on_ack(l->m->forwarder, &l->peer, &acks[i]);
		}
		l->unanswered -= count < l->unanswered ? count : l->unanswered;
		l->failures = 0;
	}
	return err == P2P_ERR_AGAIN;
}

static void on_data(struct stream *s, struct bytes in)
{
	struct outbound *l = stream_user(s);

	frames_feed(&l->in, in);
	if (!read_acks(l)) {
		handle_failure(l, P2P_ERR_PROTOCOL);
		return;
	}
	stream_set_deadline(s, mono_add_ms(loop_now(l->m->o.loop), IDLE_MS));
	messenger_schedule_delivery(l->m);
}

static void on_room(struct stream *s)
{
	struct outbound *l = stream_user(s);

	if (!l->awaits_agreement)
		unsent_flush(&l->out, s);
}

static void on_agreed(struct stream *s)
{
	struct outbound *l = stream_user(s);

	l->awaits_agreement = false;
	unsent_flush(&l->out, s);
}

static void on_gone(struct stream *s, int err)
{
	struct outbound *l = stream_user(s);
	bool was_idle = l->unanswered == 0;
	const bool may_retry = l->failures < INTRODUCTION_RETRIES && l->m->o.is_being_introduced(l->m->o.arg, &l->peer);

	l->s = NULL;
	reset_stream(l);
	if (was_idle)
		return;
	if (err == P2P_ERR_UNSUPPORTED && !may_retry && !core_is_member(l->m->o.core, &l->peer)) {
		/* This node is not its contact. */
		delivery_on_denied(l->m->delivery, &l->peer, loop_now(l->m->o.loop));
		messenger_schedule_delivery(l->m);
		return;
	}
	handle_failure(l, err);
}

static void on_end(struct stream *s)
{
	stream_end(s); /* the peer accepts no more; on_gone() follows */
}

static const struct stream_handler handler = {
	.on_agreed = on_agreed, .on_data = on_data, .on_end = on_end, .on_room = on_room, .on_gone = on_gone};

static int open_stream(struct outbound *l)
{
	struct messenger *m = l->m;
	mono_t now = loop_now(m->o.loop);
	int err = stream_open(m->o.streams, swarm_find(m->o.swarm, &l->peer), PROTOCOL_MESSAGE, &handler, l,
		mono_add_ms(now, IDLE_MS), &l->s);

	if (err)
		l->s = NULL;
	l->opened = now;
	l->awaits_agreement = !core_is_member(m->o.core, &l->peer);
	frames_init(&l->in, MESSAGE_ACKS_BYTES_MAX);
	return err;
}

void messenger_transmit(struct messenger *m, const struct peer_id *peer, struct bytes raw, bool is_retry)
{
	struct outbound *l = find_outbound(m, peer);
	int err = 0;

	if (peer_id_eq(peer, swarm_self(m->o.swarm))) {
		messenger_receive_local(m, raw);
		return;
	}
	if (!l || !l->is_reachable) {
		forwarder_send(m->forwarder, peer, raw);
		return;
	}
	if (is_retry && l->s && mono_before(l->opened, loop_now(m->o.loop)))
		reset_stream(l);
	if (!l->s)
		err = open_stream(l);
	if (err) {
		handle_failure(l, err);
		return;
	}
	frames_put(&l->out.data, raw);
	l->unanswered++;
	if (!l->awaits_agreement)
		unsent_flush(&l->out, l->s);
}

/* ---- peer events ---- */

void messenger_on_identify(struct messenger *m, const struct identify_news *news)
{
	bool speaks = false;
	struct outbound *l;

	for (size_t i = 0; i < news->protocol_count; i++)
		speaks |= bytes_eq(news->protocols[i], BYTES_LIT(PROTOCOL_MESSAGE));
	if (news->err || !speaks)
		return;
	l = find_outbound(m, news->peer);
	if (!l) {
		l = xcalloc(1, sizeof(*l));
		l->m = m;
		l->peer = *news->peer;
		l->retry_timer = TIMER(on_retry, l);
		HASH_ADD(hh, m->outbounds, peer, sizeof(l->peer), l);
	}
	if (l->is_reachable) /* a new connection can replace the old one without a gap, for example after a reboot */
		summaries_compare_now(m->summaries, &l->peer);
	update_reachability(l);
}

static void free_outbound(struct outbound *l)
{
	reset_stream(l);
	loop_timer_stop(l->m->o.loop, &l->retry_timer);
	HASH_DEL(l->m->outbounds, l);
	free(l);
}

void messenger_on_disconnect(struct messenger *m, const struct peer_id *peer)
{
	struct outbound *l = find_outbound(m, peer);

	if (!l)
		return;
	update_reachability(l); /* a duplicate connection that was being closed may have hidden the one that stays */
	if (!swarm_find(m->o.swarm, peer))
		free_outbound(l);
}

void messenger_on_decision(struct messenger *m, const struct core_decision *x)
{
	struct outbound *l, *next;

	if (x->kind == CORE_MEMBERSHIP || x->kind == CORE_GRANT)
		HASH_ITER(hh, m->outbounds, l, next)
			update_reachability(l);
}

bool messenger_can_reach(const struct messenger *m, const struct peer_id *peer)
{
	const struct outbound *l = find_outbound(m, peer);

	return (l && l->is_reachable) || peer_id_eq(peer, swarm_self(m->o.swarm));
}

bool messenger_can_reach_soon(const struct messenger *m, const struct peer_id *peer)
{
	return messenger_can_reach(m, peer) || core_is_dialable(m->o.core, peer);
}

bool messenger_is_peer_full(const struct messenger *m, const struct peer_id *peer)
{
	return delivery_is_peer_full(m->delivery, peer);
}

void messenger_free_outbounds(struct messenger *m)
{
	struct outbound *l, *next;

	HASH_ITER(hh, m->outbounds, l, next)
		free_outbound(l);
}
