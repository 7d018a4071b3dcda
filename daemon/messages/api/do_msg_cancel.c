/* SPDX-License-Identifier: Apache-2.0 */
/* do_msg_cancel.c: msg.cancel and msg.withdraw. */
#include <stdlib.h>

#include "daemon/api/dispatch.h"
#include "daemon/messages/api/message_clients.h"
#include "daemon/control/shape.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

#define CALL_MS (MESSENGER_WITHDRAW_MS + MESSENGER_STOP_MS + 3 * MESSENGER_RECALL_MS)

static json_t *serialize_command(struct command_status s)
{
	if (s.state == COMMAND_UNKNOWN)
		return NULL;
	return json_pack("{s:s, s:I}", "state", command_state_name(s.state), "attempts", (json_int_t)s.attempts);
}

static json_t *list_unconfirmed(const struct messenger_withdrawal *w)
{
	json_t *unconfirmed = json_array();

	for (size_t i = 0; i < w->unconfirmed_count; i++)
		json_array_append_new(unconfirmed, json_pack("{s:o}", "peer_id", shape_peer(&w->unconfirmed[i])));
	return unconfirmed;
}

static json_t *serialize_withdrawal(const struct messenger_withdrawal *w)
{
	char id[MESSAGE_ID_TEXT_SIZE];

	return json_pack("{s:b, s:s, s:o, s:b, s:o, s:o*}", "changed", !w->was_withdrawn, "id",
		message_id_text(&w->id, id), "peer_id", shape_peer(&w->to), "may_have_arrived", w->may_have_arrived,
		"unconfirmed", list_unconfirmed(w), "command", serialize_command(w->command));
}

static const char *explain_refusal(const struct messenger_withdrawal *w)
{
	if (w->command.state == COMMAND_REJECTED)
		return "the command was not withdrawn: its recipient has already rejected it";
	if (w->command.state == COMMAND_STOPPED)
		return "the command was not withdrawn: it was already stopped";
	if (w->command.state == COMMAND_DONE || w->command.state == COMMAND_FAILED)
		return "the command was not withdrawn: it has already run";
	if (w->command.state != COMMAND_UNKNOWN && w->command.state != COMMAND_WAITING)
		return "the command was not withdrawn: it has already started";
	switch (w->query) {
	case MESSENGER_QUERY_OFFLINE: return "the command was not withdrawn: its recipient has it and is not connected";
	case MESSENGER_QUERY_FAILED: return "the command may still run: its recipient has not confirmed the withdrawal";
	case MESSENGER_QUERY_NONE:
	case MESSENGER_QUERY_ANSWERED: break;
	}
	return "the message is no longer queued: it is delivered or dead";
}

/* No handler would use or remove the file. */
static void cancel_file(const struct ticket *t, const struct messenger_withdrawal *w)
{
	if (w->err || w->may_have_arrived || !w->number_with_file)
		return;
	if (ticket_is_wanted(t) && !ticket_node(t)->is_stopping)
		files_cancel_attachment(messages_of(ticket_node(t))->files, &w->to, &w->root, w->number_with_file);
}

static void on_withdrawn(void *arg, const struct messenger_withdrawal *w)
{
	struct ticket *t = arg;
	const char *why = w->err == P2P_ERR_NOT_FOUND ? "message not found on this node"
			  : w->err == P2P_ERR_STALE   ? explain_refusal(w)
			  : w->err == P2P_ERR_INVALID ? "a received message or a file offer cannot be withdrawn"
						      : NULL;

	cancel_file(t, w);
	if (why)
		ticket_fail_with(t, RPC_ERR_NOT_FOUND, NULL, "list the messages: p2posctl msg list", "%s", why);
	else if (w->err)
		ticket_fail(t, RPC_ERR_STORAGE, NULL);
	else
		ticket_ok(t, serialize_withdrawal(w));
}

static struct answer *read_id(struct call *c, struct msgdb_query *ret)
{
	struct answer *answer = call_require_messaging(c);

	if (!answer && !parse_message_ref(call_text(c, "id"), ret))
		answer = call_refuse_param(c, "id", "must be a message ID or a number from the message list");
	return answer;
}

struct answer *do_MSG_CANCEL(struct call *c)
{
	struct msgdb_query q;
	struct answer *answer = read_id(c, &q);
	struct ticket *t;

	if (answer)
		return answer;
	answer = call_later(c, &t);
	ticket_limit(t, CALL_MS);
	messenger_withdraw(messages_of(call_node(c))->messenger, &q, false, on_withdrawn, t);
	return answer;
}

/* ---- msg.withdraw ---- */

struct withdraw_call {
	struct ticket *ticket;
	struct messenger *messenger;
	bool stops;
	size_t open;
	int err; /* of a message that could not be read or is not eligible */
	json_t *recipients;
};

struct verdict {
	bool is_ok;
	const char *code, *text;
};

/* For a command that the recipient has not confirmed as ended. */
static struct verdict describe_unconfirmed(const struct messenger_withdrawal *w)
{
	if (w->err == P2P_ERR_STORAGE)
		return (struct verdict){false, "storage", "NOT cancelled: this node cannot write to its disk"};
	if (w->query == MESSENGER_QUERY_NONE || w->query == MESSENGER_QUERY_OFFLINE)
		return (struct verdict){
			false, "offline", "NOT confirmed: it is not connected; the command may still run"};
	if (w->query == MESSENGER_QUERY_FAILED)
		return (struct verdict){
			false, "no_answer", "NOT confirmed: it did not respond; the command may still run"};
	if (w->command.state == COMMAND_UNKNOWN)
		return (struct verdict){false, "may_arrive", "NOT confirmed: a copy may still arrive"};
	return (struct verdict){false, "started", "NOT withdrawn: the command has already started"};
}

/* Without `stops`, success also means that the command has never run. */
static struct verdict describe_withdrawal(const struct messenger_withdrawal *w, bool stops)
{
	switch (w->command.state) {
	case COMMAND_WITHDRAWN:
		return (struct verdict){true, "withdrawn", "withdrawn; the command has not run and will not run"};
	case COMMAND_STOPPED:
		return (struct verdict){stops, "stopped", "stopped; the command is not running and will not run"};
	case COMMAND_DONE: return (struct verdict){stops, "finished", "the command has already finished"};
	case COMMAND_REJECTED:
	case COMMAND_FAILED:
		if (w->query != MESSENGER_QUERY_ANSWERED)
			return describe_unconfirmed(w); /* an operator may have retried it */
		if (w->command.state == COMMAND_REJECTED)
			return (struct verdict){stops, "finished", "the command has already been rejected"};
		return (struct verdict){stops, "finished", "the command has already failed"};
	case COMMAND_STOPPING:
		return (struct verdict){false, "stopping",
			"NOT confirmed: the command will not start again, but its handler has not reported an end"};
	case COMMAND_WAITING:
	case COMMAND_RUNNING:
	case COMMAND_INTERRUPTED:
	case COMMAND_RETRYING: return describe_unconfirmed(w);
	case COMMAND_UNKNOWN: break;
	}
	if (!w->err && !w->may_have_arrived && w->unconfirmed_count == 0)
		return (struct verdict){true, "withdrawn", "removed from the queue"};
	if (w->is_command || w->err == P2P_ERR_STORAGE)
		return describe_unconfirmed(w);
	return (struct verdict){false, "may_arrive", "NOT confirmed: the message may still arrive or have arrived"};
}

static void finish_recipient(struct withdraw_call *call)
{
	if (--call->open)
		return;
	if (call->err)
		on_withdrawn(call->ticket, &(struct messenger_withdrawal){.err = call->err});
	else
		ticket_ok(call->ticket, json_pack("{s:O}", "recipients", call->recipients));
	json_decref(call->recipients);
	free(call);
}

static void on_recipient_done(void *arg, const struct messenger_withdrawal *w)
{
	struct withdraw_call *call = arg;
	const struct verdict v = describe_withdrawal(w, call->stops);
	char id[MESSAGE_ID_TEXT_SIZE];

	cancel_file(call->ticket, w);
	if (peer_id_is_none(&w->to))
		call->err = w->err;
	else
		json_array_append_new(call->recipients,
			json_pack("{s:s, s:o, s:b, s:s, s:s, s:o, s:o*}", "id", message_id_text(&w->id, id), "peer_id",
				shape_peer(&w->to), "ok", v.is_ok, "outcome", v.code, "text", v.text, "unconfirmed",
				v.is_ok ? json_array() : list_unconfirmed(w), "command",
				serialize_command(w->command)));
	finish_recipient(call);
}

static void on_messages_found(void *arg, const struct msgdb_result *a)
{
	struct withdraw_call *call = arg;

	call->err = a->err;
	call->open = a->count + 1; /* keeps the call open until the loop has ended */
	for (size_t i = 0; i < a->count; i++) {
		const struct msgdb_query q = {.what = MSGDB_FIND_ONE, .before = a->rows[i].number, .limit = 1};

		messenger_withdraw(call->messenger, &q, call->stops, on_recipient_done, call);
	}
	finish_recipient(call);
}

struct answer *do_MSG_WITHDRAW(struct call *c)
{
	struct msgdb_query q;
	struct answer *answer = read_id(c, &q);
	struct withdraw_call *call;

	if (answer)
		return answer;
	if (call_flag(c, "all"))
		q.what = MSGDB_FIND_COPIES;
	call = xcalloc(1, sizeof(*call));
	call->messenger = messages_of(call_node(c))->messenger;
	call->stops = call_flag(c, "stop");
	call->recipients = json_array();
	answer = call_later(c, &call->ticket);
	ticket_limit(call->ticket, CALL_MS);
	msgdb_find(messenger_db(call->messenger), &q, on_messages_found, call);
	return answer;
}
