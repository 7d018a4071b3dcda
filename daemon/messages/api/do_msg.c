/* SPDX-License-Identifier: Apache-2.0 */
/* do_msg.c: msg.send, msg.submit, msg.talks, msg.get, msg.queue, msg.retry and msg.drop. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/api/dispatch.h"
#include "daemon/messages/api/message_clients.h"
#include "daemon/control/client.h"
#include "daemon/control/peer_names.h"
#include "daemon/control/server.h"
#include "daemon/control/shape.h"
#include "proto/base/err.h"
#include "proto/base/jsontext.h"
#include "proto/base/mem.h"
#include "proto/base/number.h"
#include "proto/base/text.h"
#include "proto/p2pos/protocols.h"

struct answer *call_require_messaging(struct call *c)
{
	return messages_of(call_node(c))->messenger ? NULL
				  : call_fail_with(c, RPC_ERR_UNSUPPORTED, NULL,
					    "enable messaging: p2posctl config set msg.mode on, then restart the node",
					    "messaging is disabled on this node: msg.mode is off");
}

/* ---- sending ---- */

struct send_call {
	struct ticket *ticket;
	size_t open;
	int err; /* of the last failure */
	struct buf messages; /* comma-separated JSON text; unbounded */
	json_t *failed;
};

struct send_one {
	struct send_call *call;
	struct peer_id to;
};

static void answer_sent(struct send_call *s)
{
	struct buf result = BUF_INIT;

	peer_names_add(ticket_node(s->ticket), s->failed);
	(void)buf_put_str(&result, "{\"messages\":[");
	(void)buf_put(&result, buf_bytes(&s->messages));
	(void)buf_put_str(&result, "],\"failed\":");
	(void)jsontext_put(&result, s->failed);
	(void)buf_put_str(&result, "}");
	ticket_ok_text(s->ticket, buf_bytes(&result));
	buf_deinit(&result);
}

/* SQLite reports some writes to a full disk as I/O errors, so the result of the self-check counts too. */
static bool is_disk_full(const struct control_node *n)
{
	return messenger_is_disk_full(messages_of(n)->messenger) || (n->self_check && n->self_check->is_disk_full);
}

static void send_done(struct send_call *s)
{
	if (--s->open)
		return;
	if (s->messages.len)
		answer_sent(s);
	else if (s->err == P2P_ERR_REFUSED)
		ticket_fail_with(s->ticket, RPC_ERR_QUEUE_FULL, json_pack("{s:O}", "failed", s->failed),
			"delete conversations, or raise msg.limits.history", "the message history is full");
	else if (s->err == P2P_ERR_STORAGE && ticket_is_wanted(s->ticket) && is_disk_full(ticket_node(s->ticket)))
		ticket_fail_with(s->ticket, RPC_ERR_STORAGE, json_pack("{s:O}", "failed", s->failed), NULL,
			"cannot store the message: the disk of the data directory is full");
	else
		ticket_fail_with(s->ticket, s->err == P2P_ERR_FULL ? RPC_ERR_QUEUE_FULL : RPC_ERR_STORAGE,
			json_pack("{s:O}", "failed", s->failed), NULL, NULL);
	buf_deinit(&s->messages);
	json_decref(s->failed);
	free(s);
}

static void put_sent(struct send_call *s, const struct message_id *id, const struct peer_id *to)
{
	char text[MESSAGE_ID_TEXT_SIZE], peer[PEER_ID_TEXT_SIZE];
	const char *name = peer_names_get(ticket_node(s->ticket), to);

	(void)buf_printf(&s->messages, "%s{\"id\":\"%s\",\"peer_id\":\"%s\"", s->messages.len ? "," : "",
		message_id_text(id, text), peer_id_text(to, peer));
	if (name) {
		(void)buf_put_str(&s->messages, ",\"name\":");
		(void)jsontext_put_string(&s->messages, bytes_str(name));
	}
	(void)buf_put_str(&s->messages, "}");
}

static void on_stored(void *arg, int err, const struct message_id *id)
{
	struct send_one *one = arg;
	struct send_call *s = one->call;

	if (err) {
		s->err = err;
		json_array_append_new(s->failed, json_pack("{s:o, s:s}", "peer_id", shape_peer(&one->to), "reason",
							   err == P2P_ERR_FULL	    ? "queue_full"
							   : err == P2P_ERR_REFUSED ? "history_full"
							   : err == P2P_ERR_STORAGE ? "storage"
										    : err_name(err)));
	} else {
		put_sent(s, id, &one->to);
	}
	free(one);
	send_done(s);
}

/* The strings are borrowed from the call. A base64 body is decoded into `body`. */
static struct answer *read_message_params(struct call *c, struct message *ret, struct buf *body)
{
	const char *raw = call_text(c, "body_base64"), *topic = call_text(c, "topic"), *type = call_text(c, "type"),
		   *reply = call_text(c, "in_reply_to");
	const json_t *text = call_param(c, "body");

	if (raw && text)
		return call_refuse_param(c, "body_base64", "cannot be combined with body");
	if (raw && text_unbase64(body, bytes_str(raw)))
		return call_refuse_param(c, "body_base64", "is not valid base64");
	if (topic && !message_topic_is_valid(bytes_str(topic)))
		return call_refuse_param(c, "topic", "must be 1 to 64 characters from a-z 0-9 . _ -");
	if (type && !message_type_is_valid(bytes_str(type)))
		return call_refuse_param(c, "type", "must be a media type, such as application/json");
	if (reply && message_id_parse(bytes_str(reply), &ret->in_reply_to))
		return call_refuse_param(c, "in_reply_to", "is not a valid message ID");
	ret->body = raw ? buf_bytes(body)
		: text  ? bytes_of(json_string_value(text), json_string_length(text))
			: BYTES_NONE;
	ret->topic = topic ? bytes_str(topic) : BYTES_NONE;
	ret->type = type ? bytes_str(type) : BYTES_NONE;
	ret->is_reply = reply != NULL;
	ret->wants_receipt = call_flag(c, "receipt");
	if (ret->body.len > MESSAGE_BODY_MAX)
		return call_refuse_param(c, "body", "is %zu bytes long, but the limit is %d",
			ret->body.len, MESSAGE_BODY_MAX);
	return NULL;
}

static struct send_call *send_begin(struct ticket *take_ticket)
{
	struct send_call *s = xcalloc(1, sizeof(*s));

	s->ticket = take_ticket;
	s->failed = json_array();
	return s;
}

void ticket_send_message(struct ticket *take_ticket, struct message *m, const struct peer_id *to, size_t count,
	json_t *left_out, uint64_t life_s, bool is_lazy)
{
	struct messenger *messenger = messages_of(ticket_node(take_ticket))->messenger;
	struct send_call *s = send_begin(take_ticket);

	json_array_extend(s->failed, left_out);
	s->open = count + 1; /* keeps the call open until the loop has ended */
	m->created_ms = messenger_unix_ms(messenger); /* the same for all, which MSGDB_FIND_COPIES relies on */
	/* The copies of a group message have the same ID, except for its last byte. */
	if (m->has_group)
		messenger_new_id(messenger, &m->id);
	for (size_t i = 0; i < count; i++) {
		struct send_one *one = xcalloc(1, sizeof(*one));
		int err;

		one->call = s;
		one->to = to[i];
		m->to = to[i];
		if (m->has_group)
			m->id.at[sizeof(m->id.at) - 1] = (uint8_t)i;
		err = messenger_send(messenger, m, (int64_t)life_s * 1000, is_lazy, on_stored, one);
		if (err)
			on_stored(one, err, NULL);
	}
	send_done(s);
}

struct answer *do_MSG_SEND(struct call *c)
{
	struct answer *answer = call_require_messaging(c);
	struct message m = {0};
	struct buf body = BUF_INIT;
	struct peer_id *to = NULL;
	json_t *left_out = NULL;
	struct ticket *t;
	uint64_t life_s;
	size_t count;

	if (!answer)
		answer = call_uint(c, "life_s", MESSAGE_LIFE_MS_MIN / 1000, MESSAGE_LIFE_MS_MAX / 1000,
			MESSAGE_LIFE_MS_DEFAULT / 1000, &life_s);
	if (!answer)
		answer = read_message_params(c, &m, &body);
	if (!answer)
		answer = call_receivers(c, "to", &to, &count);
	if (!answer)
		left_out = call_address_to_group(c, &m, &to, &count);
	if (!answer && count == 0)
		answer = call_refuse_param(c, "to", "matches only this node%s",
			json_array_size(left_out) ? " and nodes that are blocked or are not contacts" : "");
	if (!answer) {
		answer = call_later(c, &t);
		ticket_send_message(t, &m, to, count, left_out, life_s, call_flag(c, "lazy"));
	}
	json_decref(left_out);
	buf_deinit(&body);
	free(to);
	return answer;
}

/* Decodes a signed message and checks that its recipient is allowed. */
static struct answer *read_signed_message(struct call *c, const json_t *text, struct buf *ret, struct peer_id *ret_to)
{
	struct message m;

	if (text_unbase64(ret, bytes_str(json_string_value(text))) || message_parse(buf_bytes(ret), &m))
		return call_refuse_param(c, "messages", "contains an invalid message");
	if (!message_has_recipient(call_node(c), &m))
		return call_refuse_param(c, "messages", "recipients must be members or contacts");
	*ret_to = m.to;
	return NULL;
}

struct answer *do_MSG_SUBMIT(struct call *c)
{
	const json_t *list = call_param(c, "messages"), *text;
	struct answer *answer = call_require_messaging(c);
	struct buf raw = BUF_INIT;
	struct peer_id to;
	struct send_call *s;
	struct ticket *t;
	size_t i;

	if (!answer && json_array_size(list) == 0)
		answer = call_refuse_param(c, "messages", "must not be empty");
	json_array_foreach(list, i, text) {
		buf_reset(&raw);
		if (!answer)
			answer = read_signed_message(c, text, &raw, &to);
	}
	if (!answer) {
		answer = call_later(c, &t);
		s = send_begin(t);
		s->open = json_array_size(list) + 1;
		json_array_foreach(list, i, text) {
			struct send_one *one = xcalloc(1, sizeof(*one));
			int err;

			one->call = s;
			buf_reset(&raw);
			(void)read_signed_message(c, text, &raw, &one->to); /* validated above */
			err = messenger_send_signed(
				messages_of(call_node(c))->messenger, buf_bytes(&raw), on_stored, one);
			if (err)
				on_stored(one, err, NULL);
		}
		send_done(s);
	}
	buf_deinit(&raw);
	return answer;
}

/* ---- queries ---- */

static void on_conversations(void *arg, const struct msgdb_result *a)
{
	struct ticket *t = arg;
	json_t *talks = json_array();

	for (size_t i = 0; i < a->count; i++) {
		json_t *last = message_json(ticket_node(t), &a->rows[i], MESSAGE_JSON_PREVIEW);
		json_t *group = json_object_get(last, "group");

		json_array_append_new(talks,
			json_pack("{s:O?, s:O?, s:I, s:o, s:s*}", "peer_id", json_object_get(last, "peer_id"), "group",
				group, "unread", (json_int_t)a->rows[i].unread, "last", last, "former_name",
				groups_get_former_name(messages_of(ticket_node(t))->groups, json_string_value(group))));
	}
	if (a->err) {
		json_decref(talks);
		ticket_fail(t, RPC_ERR_STORAGE, NULL);
		return;
	}
	ticket_ok(t,
		json_pack("{s:o, s:o}", "talks", talks, "next",
			a->more ? json_integer((json_int_t)a->last) : json_null()));
}

struct answer *do_MSG_TALKS(struct call *c)
{
	struct msgdb_query q = {.what = MSGDB_FIND_CONVERSATIONS, .limit = MSGDB_ROWS_MAX};
	struct answer *answer = call_require_messaging(c);
	uint64_t before;
	struct ticket *t;

	if (!answer)
		answer = call_uint(c, "before", 0, INT64_MAX, 0, &before);
	if (answer)
		return answer;
	if (!msgdb_exists(messenger_db(messages_of(call_node(c))->messenger)))
		return call_ok(c, json_pack("{s:[], s:n}", "talks", "next"));
	q.before = (int64_t)before;
	answer = call_later(c, &t);
	msgdb_find(messenger_db(messages_of(call_node(c))->messenger), &q, on_conversations, t);
	return answer;
}

bool parse_message_ref(const char *word, struct msgdb_query *ret)
{
	*ret = (struct msgdb_query){.what = MSGDB_FIND_ONE, .limit = 1};
	ret->has_id = message_id_parse(bytes_str(word), &ret->id) == 0;
	if (ret->has_id)
		return true;
	return number_parse_signed(bytes_str(word), &ret->before) && ret->before > 0;
}

static void on_get(void *arg, const struct msgdb_result *a)
{
	struct ticket *t = arg;

	if (a->err == P2P_ERR_NOT_FOUND)
		ticket_fail_with(t, RPC_ERR_NOT_FOUND, NULL, "list the messages: p2posctl msg list",
			"message not found on this node");
	else if (a->err)
		ticket_fail(t, RPC_ERR_STORAGE, NULL);
	else
		ticket_ok(t,
			json_pack("{s:o}", "message", message_json(ticket_node(t), &a->rows[0], MESSAGE_JSON_WHOLE)));
}

struct answer *do_MSG_GET(struct call *c)
{
	struct answer *answer = call_require_messaging(c);
	struct msgdb_query q;
	struct ticket *t;

	if (!answer && !parse_message_ref(call_text(c, "id"), &q))
		answer = call_refuse_param(c, "id", "must be a message ID or a number from the message list");
	if (answer)
		return answer;
	answer = call_later(c, &t);
	msgdb_find(messenger_db(messages_of(call_node(c))->messenger), &q, on_get, t);
	return answer;
}

bool has_messaging_off(const struct control_node *n, const struct peer_id *peer)
{
	const uint64_t conn = swarm_find(n->swarm, peer);
	const char *protocol = conn ? identify_next(n->identify, conn, NULL) : NULL;
	const bool is_identified = protocol != NULL;

	while (protocol && strcmp(protocol, PROTOCOL_MESSAGE) != 0)
		protocol = identify_next(n->identify, conn, protocol);
	return is_identified && !protocol;
}

static bool is_online(const struct control_node *n, const struct peer_id *peer)
{
	struct core_member m;

	if (core_member_get(n->core, peer, loop_wall(n->loop), loop_now(n->loop), &m))
		return m.online;
	return swarm_find(n->swarm, peer) != 0;
}

static void on_counted(void *arg, const struct msgdb_result *a)
{
	struct ticket *t = arg;
	const struct control_node *n = ticket_node(t);
	json_t *peers = json_array();

	for (size_t i = 0; i < a->backlog_count; i++) {
		const struct msgdb_backlog *x = &a->backlogs[i];

		json_array_append_new(peers,
			json_pack("{s:o, s:b, s:b, s:b, s:b, s:b, s:I, s:I, s:I, s:I}", "peer_id", shape_peer(&x->peer),
				"reached",
				messenger_can_reach(messages_of(n)->messenger, &x->peer) ||
					core_is_dialable(n->core, &x->peer),
				"identifying", identify_is_pending(n->identify, swarm_find(n->swarm, &x->peer)),
				"online", is_online(n, &x->peer), "messaging_off", has_messaging_off(n, &x->peer),
				"receiver_full", messenger_is_peer_full(messages_of(n)->messenger, &x->peer),
				"waiting", (json_int_t)x->out, "waiting_bytes", (json_int_t)x->out_bytes,
				"unread", (json_int_t)x->in, "unread_bytes", (json_int_t)x->in_bytes));
	}
	if (a->err) {
		json_decref(peers);
		ticket_fail(t, RPC_ERR_STORAGE, NULL);
		return;
	}
	ticket_ok(t, json_pack("{s:o}", "peers", peers));
}

struct answer *do_MSG_QUEUE(struct call *c)
{
	struct answer *answer = call_require_messaging(c);
	struct ticket *t;

	if (answer)
		return answer;
	if (!msgdb_exists(messenger_db(messages_of(call_node(c))->messenger)))
		return call_ok(c, json_pack("{s:[]}", "peers"));
	answer = call_later(c, &t);
	msgdb_get_backlogs(messenger_db(messages_of(call_node(c))->messenger), on_counted, t);
	return answer;
}

/* ---- actions on several messages ---- */

struct each_call {
	struct ticket *ticket;
	struct messenger *messenger;
	struct message_clients *box;
	message_action_fn *action;
	size_t open;
	bool changed;
	bool is_for_dead_letters; /* the action reports any other message as P2P_ERR_NOT_FOUND, or does nothing */
	bool has_unknown;         /* a message was looked up and does not exist */
	int err;
	struct {
		struct message_id id;
		struct peer_id to;
		enum message_refusal why;
	} stale; /* the last message that cannot be retried here */
};

static void note_stale(struct each_call *e, const struct msgdb_row *row)
{
	struct message m;

	if (message_parse(row->raw, &m))
		return; /* unreachable: only valid messages are stored */
	e->stale.id = m.id;
	e->stale.to = m.to;
	e->stale.why = m.expires_ms <= messenger_unix_ms(e->messenger) ? MESSAGE_EXPIRED : row->why;
}

static void refuse_retry(const struct each_call *e)
{
	char id[MESSAGE_ID_TEXT_SIZE], peer[PEER_ID_TEXT_SIZE], hint[256];
	const char *name = peer_names_get(ticket_node(e->ticket), &e->stale.to);
	json_t *data = json_pack("{s:b}", "changed", e->changed);

	if (e->stale.why == MESSAGE_EXPIRED || e->stale.why == MESSAGE_CANCELLED) {
		ticket_fail_with(e->ticket, RPC_ERR_UNSUPPORTED, data, "send its contents as a new message",
			"cannot retry message %s, which %s%s", message_id_text(&e->stale.id, id),
			e->stale.why == MESSAGE_EXPIRED ? "has expired" : "was cancelled",
			e->changed ? "; others were queued again, so send only those that are still dead letters" : "");
		return;
	}
	(void)snprintf(hint, sizeof(hint), "fix the cause, then retry it there: p2posctl msg dead retry %s",
		message_id_text(&e->stale.id, id));
	ticket_fail_with(e->ticket, RPC_ERR_UNSUPPORTED, data, hint,
		"cannot retry the command here: %s; it can be retried only on its recipient, %s",
		message_refusal_text(e->stale.why), name ? name : peer_id_text(&e->stale.to, peer));
}

static void retry_any(struct messenger *m, const struct message_id *id, msgdb_fn *fn, void *arg)
{
	revive_dead_letter(m, id, MSGDB_DELIVERED, messenger_retry, fn, arg);
}

static void drop_one(struct messenger *m, const struct message_id *id, msgdb_fn *fn, void *arg)
{
	msgdb_delete_dead(messenger_db(m), id, fn, arg);
}

/* A received message stays in the history, so that a second copy is still recognized as a duplicate. */
static void drop_any(struct messenger *m, const struct message_id *id, msgdb_fn *fn, void *arg)
{
	revive_dead_letter(m, id, MSGDB_READ, drop_one, fn, arg);
}

static void each_done(struct each_call *e)
{
	if (--e->open)
		return;
	if (e->is_for_dead_letters && e->changed)
		messenger_recount_failures(e->messenger);
	if (e->action == retry_any && ticket_is_wanted(e->ticket))
		message_clients_wake(e->box);
	if (e->err == P2P_ERR_NOT_FOUND)
		ticket_fail_with(e->ticket, RPC_ERR_NOT_FOUND, json_pack("{s:b}", "changed", e->changed),
			"list the messages: p2posctl msg list", "%s",
			e->is_for_dead_letters && !e->has_unknown ? "the message is not a dead letter"
								  : "message not found on this node");
	else if (e->err == P2P_ERR_STALE)
		refuse_retry(e);
	else if (e->err)
		ticket_fail(e->ticket, RPC_ERR_STORAGE, NULL);
	else
		ticket_ok(e->ticket, json_pack("{s:b}", "changed", e->changed));
	free(e);
}

/* The action on one message. */
struct each_one {
	struct each_call *call;
	struct message_id id;
};

static void on_action_done(void *arg, const struct msgdb_result *a)
{
	struct each_one *one = arg;
	struct each_call *e = one->call;

	e->err = a->err ? a->err : e->err;
	e->changed |= a->is_new;
	if (a->err == P2P_ERR_STALE && a->count)
		note_stale(e, &a->rows[0]);
	if (ticket_is_wanted(e->ticket)) /* otherwise the client is gone, and its claims were released */
		message_clients_release(e->box, &one->id);
	free(one);
	each_done(e);
}

static void on_found(void *arg, const struct msgdb_result *a)
{
	struct each_one *one = arg;
	struct message m;

	one->call->has_unknown |= a->err == P2P_ERR_NOT_FOUND;
	if (a->err || message_parse(a->rows[0].raw, &m)) {
		on_action_done(one, a);
		return;
	}
	one->id = m.id;
	one->call->action(one->call->messenger, &one->id, on_action_done, one);
}

struct answer *call_for_each_message(struct call *c, message_action_fn *action)
{
	const json_t *ids = call_param(c, "ids"), *id;
	struct answer *answer = call_require_messaging(c);
	struct msgdb_query q;
	struct each_call *e;
	size_t i;

	json_array_foreach(ids, i, id)
		if (!answer && !parse_message_ref(json_string_value(id), &q))
			answer = call_refuse_param(c, "ids",
				"%.64s is not a message ID or a number from the message list",
				json_string_value(id));
	if (answer)
		return answer;
	e = xcalloc(1, sizeof(*e));
	e->messenger = messages_of(call_node(c))->messenger;
	e->box = messages_of(call_node(c))->clients;
	e->action = action;
	e->is_for_dead_letters = action == retry_any || action == drop_any;
	e->open = json_array_size(ids) + 1;
	answer = call_later(c, &e->ticket);
	json_array_foreach(ids, i, id) {
		struct each_one *one = xcalloc(1, sizeof(*one));

		(void)parse_message_ref(json_string_value(id), &q); /* validated above */
		one->call = e;
		one->id = q.id;
		if (q.has_id && !e->is_for_dead_letters)
			action(e->messenger, &one->id, on_action_done, one);
		else
			msgdb_find(messenger_db(e->messenger), &q, on_found, one);
	}
	each_done(e);
	return answer;
}

struct answer *do_MSG_RETRY(struct call *c)
{
	return call_for_each_message(c, retry_any);
}

struct answer *do_MSG_DROP(struct call *c)
{
	if (messages_of(call_node(c))->files)
		spool_schedule_cleanup(messages_of(call_node(c))->files);
	return call_for_each_message(c, drop_any);
}
