/* SPDX-License-Identifier: Apache-2.0 */
/* withdrawal.c: takes a message out of the sender's queue, and its copies out of the mailbox nodes. A command that
 * may have arrived is withdrawn by its recipient, whose database orders the withdrawal against the start.
 *
 * The sender does not record which mailbox node has a copy, so it asks all of them. The request has the topic of a
 * copy (docs/internals/messages.proto). */
#include <stdlib.h>

#include "daemon/messages/messenger_private.h"
#include "proto/base/err.h"
#include "proto/messages/file.h"
#include "proto/messages/outcome.h"
#include "proto/messages/prekeys.h"

#define REQUESTS_MAX (MAILBOX_NODES_MAX + 1) /* the ranked nodes, and a member that forwards to the recipient */

struct withdrawal {
	struct list node; /* in messenger.withdrawals */
	struct messenger *m;
	bool is_copy;   /* this node is the mailbox node */
	bool stops;
	bool is_unqueued;        /* this call has taken it out of the queue */
	struct summary *summary; /* of the request to the recipient; NULL before it */
	bool was_held;  /* and no mailbox node has reported yet that it deleted the copy */
	struct request {
		struct message_id id;
		struct peer_id to;
	} awaited[REQUESTS_MAX];
	size_t awaited_count;
	struct timer timer;
	struct messenger_withdrawal result;
	messenger_withdrawn_fn *fn;
	void *arg;
};

static void add_unconfirmed(struct withdrawal *w, const struct peer_id *mailbox)
{
	w->result.unconfirmed[w->result.unconfirmed_count++] = *mailbox;
}

static void finish(struct withdrawal *w, int err)
{
	w->result.err = err;
	w->fn(w->arg, &w->result);
	free(w->summary);
	free(w);
}

/* ---- the request to the recipient ---- */

static void on_recipient_answered(void *arg, enum messenger_query_result query)
{
	struct withdrawal *w = arg;

	w->result.query = query;
	if (query == MESSENGER_QUERY_ANSWERED)
		w->result.command = w->summary->entries[0].command;
	if (w->result.command.state != COMMAND_WITHDRAWN) {
		w->result.may_have_arrived |= w->summary->entries[0].state != SUMMARY_MISSING;
		finish(w, w->is_unqueued ? 0 : P2P_ERR_STALE);
		return;
	}
	/* The recipient now discards every copy as a duplicate. */
	w->result.may_have_arrived = false;
	w->result.unconfirmed_count = 0;
	finish(w, 0);
}

/* Without this record, a repeated call could not confirm the withdrawal while the recipient is offline. */
static void record_unsent(struct withdrawal *w)
{
	w->result.command.state = COMMAND_WITHDRAWN;
	msgdb_note_command(
		w->m->msgdb, &w->result.to, &w->result.id, w->result.command, MESSAGE_NONE, messenger_unix_ms(w->m));
	finish(w, 0);
}

static void ask_recipient(struct withdrawal *w)
{
	w->summary = xcalloc(1, sizeof(*w->summary));
	w->summary->withdraws = true;
	w->summary->stops = w->stops;
	w->summary->entries[w->summary->count++].id = w->result.id;
	messenger_query_commands(w->m, &w->result.to, w->summary, on_recipient_answered, w);
}

/* ---- requests to the mailbox nodes ---- */

static void stop_waiting(struct withdrawal *w)
{
	for (size_t i = 0; i < w->awaited_count; i++)
		add_unconfirmed(w, &w->awaited[i].to);
	w->result.may_have_arrived |= w->was_held;
	loop_timer_stop(w->m->o.loop, &w->timer);
	list_remove(&w->node);
}

static bool is_unsent_and_offline(const struct withdrawal *w)
{
	if (w->result.may_have_arrived || w->result.unconfirmed_count > 0)
		return false;
	return !messenger_can_reach_soon(w->m, &w->result.to);
}

static void finish_mailboxes(struct withdrawal *w)
{
	stop_waiting(w);
	if (!w->result.is_command)
		finish(w, 0);
	else if (w->stops && is_unsent_and_offline(w))
		record_unsent(w);
	else
		ask_recipient(w);
}

static void on_timeout(void *arg, mono_t now)
{
	(void)now;
	finish_mailboxes(arg);
}

static void on_request_stored(void *arg, int err, const struct message_id *id)
{
	if (err)
		(void)withdrawal_on_answer(arg, id, MESSAGE_NOT_KEPT);
}

/* An offline mailbox node gets the request when it returns, which may be too late. */
static void send_request(struct withdrawal *w, const struct peer_id *mailbox)
{
	struct message request = {.to = *mailbox,
		.topic = BYTES_LIT(SEALED_HOLD_TOPIC),
		.is_reply = true,
		.in_reply_to = sealed_wrap_id(w->result.id),
		.wants_receipt = messenger_can_reach_soon(w->m, mailbox)};

	messenger_new_id(w->m, &request.id);
	if (messenger_send(w->m, &request, PREKEY_MAILBOX_MS, false, on_request_stored, w->m) == 0 &&
		request.wants_receipt)
		w->awaited[w->awaited_count++] = (struct request){request.id, *mailbox};
	else
		add_unconfirmed(w, mailbox);
}

static void send_requests(struct withdrawal *w)
{
	struct peer_id ranked[MAILBOX_NODES_MAX], connected[MAILBOX_NODES_MAX];
	const size_t count = forwarder_rank_mailboxes(w->m->forwarder, &w->result.to, ranked);
	/* Only the first connected node can be one that is not ranked. */
	bool has_extra = forwarder_find_mailboxes(w->m->forwarder, &w->result.to, connected) > 0;

	for (size_t i = 0; i < count; i++) {
		has_extra = has_extra && !peer_id_eq(&ranked[i], &connected[0]);
		if (!peer_id_eq(&ranked[i], swarm_self(w->m->o.swarm)))
			send_request(w, &ranked[i]);
	}
	if (has_extra)
		send_request(w, &connected[0]);
}

bool withdrawal_on_answer(struct messenger *m, const struct message_id *id, enum message_refusal why)
{
	list_each(node, &m->withdrawals) {
		struct withdrawal *w = list_entry(node, struct withdrawal, node);

		for (size_t i = 0; i < w->awaited_count; i++) {
			if (!message_id_eq(&w->awaited[i].id, id))
				continue;
			if (why == MESSAGE_NONE)
				w->was_held = false;
			else
				msgdb_delete_dead(m->msgdb, id, NULL, NULL);
			if (why != MESSAGE_NONE && why != MESSAGE_EXPIRED)
				add_unconfirmed(w, &w->awaited[i].to);
			w->awaited[i] = w->awaited[--w->awaited_count];
			if (w->awaited_count == 0)
				finish_mailboxes(w);
			return true;
		}
	}
	return false;
}

/* ---- the local queue ---- */

static void stop_delivery(struct withdrawal *w)
{
	struct messenger *m = w->m;
	const bool was_in_flight = delivery_withdraw(m->delivery, &w->result.to, &w->result.id, loop_now(m->o.loop));

	forwarder_on_withdrawal(m->forwarder, &w->result.to, &w->result.id);
	if (messenger_can_reach(m, &w->result.to) && (was_in_flight || !messenger_is_peer_full(m, &w->result.to)))
		w->result.may_have_arrived = true;
	messenger_schedule_delivery(m);
}

static void on_marked(void *arg, const struct msgdb_result *a)
{
	struct withdrawal *w = arg;
	struct messenger *m = w->m;
	const struct messenger_event event = {
		.kind = MESSENGER_DEAD, .id = w->result.id, .peer = w->result.to, .why = MESSAGE_CANCELLED};

	if (a->err || !a->is_new) {
		delivery_on_backlog(m->delivery, &w->result.to, loop_now(m->o.loop)); /* it may still be pending */
		messenger_schedule_delivery(m);
		if (!a->err && w->result.is_command)
			ask_recipient(w);
		else
			finish(w, a->err ? P2P_ERR_STORAGE : P2P_ERR_STALE);
		return;
	}
	stop_delivery(w); /* a fetch that preceded the mark may have returned it */
	w->result.may_have_arrived |= a->rows[0].tries > 0;
	if (!messenger_is_peer_full(m, &w->result.to))
		w->result.may_have_arrived |= (a->rows[0].sent & MSGDB_SENT_DIRECTLY) != 0;
	/* One mailbox node that deletes its copy does not prove that another has not forwarded its own. */
	w->result.may_have_arrived |= (a->rows[0].sent & MSGDB_SENT_TO_MAILBOX_AGAIN) != 0;
	w->was_held = a->rows[0].state == MSGDB_HELD || (a->rows[0].sent & MSGDB_SENT_TO_MAILBOX);
	w->is_unqueued = true;
	if (!w->is_copy) {
		m->o.on_news(m->o.arg, &event);
		send_requests(w);
	}
	if (w->awaited_count == 0) {
		finish_mailboxes(w);
		return;
	}
	list_append(&m->withdrawals, &w->node);
	loop_timer_in_ms(m->o.loop, &w->timer, MESSENGER_WITHDRAW_MS);
}

static int check_row(const struct withdrawal *w, const struct msgdb_row *row, struct message *ret)
{
	if (!row->is_out || message_parse(row->raw, ret))
		return P2P_ERR_INVALID;
	if (w->is_copy ? !bytes_eq(ret->topic, BYTES_LIT(SEALED_TOPIC))
		       : !summary_covers_topic(ret->topic) || bytes_eq(ret->topic, BYTES_LIT(FILE_TOPIC)))
		return P2P_ERR_INVALID;
	return 0;
}

static void withdraw_unqueued(struct withdrawal *w, const struct msgdb_row *row)
{
	if (!w->result.is_command) {
		finish(w, P2P_ERR_STALE);
		return;
	}
	w->result.command = row->command;
	w->result.was_withdrawn = row->command.state == COMMAND_WITHDRAWN;
	if (w->result.was_withdrawn)
		finish(w, 0);
	else if (row->state == MSGDB_DEAD && !messenger_can_reach_soon(w->m, &w->result.to))
		finish(w, P2P_ERR_STALE);
	else
		ask_recipient(w);
}

static void on_found(void *arg, const struct msgdb_result *a)
{
	struct withdrawal *w = arg;
	struct msgdb_mark mark = {
		.is_out = true, .state = MSGDB_DEAD, .why = MESSAGE_CANCELLED, .now_ms = messenger_unix_ms(w->m)};
	struct command_file file;
	struct message msg = {0};
	int err = a->err ? a->err : check_row(w, &a->rows[0], &msg);

	if (err) {
		finish(w, err);
		return;
	}
	w->result.id = mark.id = msg.id;
	w->result.to = msg.to;
	w->result.is_command = command_is_topic(msg.topic);
	if (command_file_init(&file, &msg) && file.by_hash) {
		w->result.number_with_file = a->rows[0].number;
		w->result.root = file.offer.root;
	}
	if (a->rows[0].state >= MSGDB_DELIVERED) {
		withdraw_unqueued(w, &a->rows[0]);
		return;
	}
	stop_delivery(w);
	msgdb_mark(w->m->msgdb, &mark, on_marked, w);
}

static struct withdrawal *new_withdrawal(struct messenger *m, messenger_withdrawn_fn *fn, void *arg)
{
	struct withdrawal *w = xcalloc(1, sizeof(*w));

	w->m = m;
	w->timer = TIMER(on_timeout, w);
	w->fn = fn;
	w->arg = arg;
	return w;
}

void messenger_withdraw(
	struct messenger *m, const struct msgdb_query *q, bool stops, messenger_withdrawn_fn *fn, void *arg)
{
	struct withdrawal *w = new_withdrawal(m, fn, arg);

	w->stops = stops;
	msgdb_find(m->msgdb, q, on_found, w);
}

void withdrawals_free(struct messenger *m)
{
	list_each(node, &m->withdrawals) {
		struct withdrawal *w = list_entry(node, struct withdrawal, node);

		stop_waiting(w);
		finish(w, 0);
	}
}

/* ---- the mailbox node ---- */

struct deletion {
	bool is_awaited;
	msgdb_fn *on_stored;
	void *arg;
};

/* P2P_ERR_STALE is sent as MESSAGE_EXPIRED. A sender that is not waiting would only get a dead letter from that. */
static void on_copy_deleted(void *arg, const struct messenger_withdrawal *result)
{
	struct deletion *d = arg;
	struct msgdb_result a = {0};

	if (result->err == P2P_ERR_STORAGE || result->err == P2P_ERR_FULL)
		a.err = result->err;
	else if (d->is_awaited && (result->err || result->may_have_arrived))
		a.err = P2P_ERR_STALE;
	d->on_stored(d->arg, &a);
	free(d);
}

enum message_refusal withdrawal_handle_request(
	struct messenger *m, const struct message *request, msgdb_fn *on_stored, void *stored_arg)
{
	const struct msgdb_query q = {.what = MSGDB_FIND_ONE, .id = request->in_reply_to, .has_id = true, .limit = 1};
	struct deletion *d = xcalloc(1, sizeof(*d));
	struct withdrawal *w = new_withdrawal(m, on_copy_deleted, d);

	*d = (struct deletion){request->wants_receipt, on_stored, stored_arg};
	w->is_copy = true;
	msgdb_find(m->msgdb, &q, on_found, w);
	return MESSAGE_NONE;
}
