/* SPDX-License-Identifier: Apache-2.0 */
/* do_msg_cancel.c: msg.cancel. */
#include "daemon/api/dispatch.h"
#include "daemon/api/messages/message_clients.h"
#include "daemon/control/shape.h"
#include "proto/base/err.h"

static json_t *serialize_command(struct command_status s)
{
	if (s.state == COMMAND_UNKNOWN)
		return NULL;
	return json_pack("{s:s, s:I}", "state", command_state_name(s.state), "attempts", (json_int_t)s.attempts);
}

static json_t *serialize_withdrawal(const struct messenger_withdrawal *w)
{
	char id[MESSAGE_ID_TEXT_SIZE];
	json_t *unconfirmed = json_array();

	for (size_t i = 0; i < w->unconfirmed_count; i++)
		json_array_append_new(unconfirmed, json_pack("{s:o}", "peer_id", shape_peer(&w->unconfirmed[i])));
	return json_pack("{s:b, s:s, s:o, s:b, s:o, s:o*}", "changed", !w->was_withdrawn, "id",
		message_id_text(&w->id, id), "peer_id", shape_peer(&w->to), "may_have_arrived", w->may_have_arrived,
		"unconfirmed", unconfirmed, "command", serialize_command(w->command));
}

static const char *explain_refusal(const struct messenger_withdrawal *w)
{
	if (w->command.state == COMMAND_REJECTED)
		return "the command was not withdrawn: its recipient has already rejected it";
	if (w->command.state == COMMAND_DONE || w->command.state == COMMAND_FAILED)
		return "the command was not withdrawn: it has already run";
	if (w->command.state != COMMAND_UNKNOWN && w->command.state != COMMAND_WAITING)
		return "the command was not withdrawn: it has already started";
	switch (w->query) {
	case MESSENGER_QUERY_OFFLINE: return "the command was not withdrawn: its recipient has it and is not connected";
	case MESSENGER_QUERY_UNSUPPORTED:
		return "the command was not withdrawn: it is delivered, and its recipient runs an earlier version";
	case MESSENGER_QUERY_FAILED: return "the command may still run: its recipient has not confirmed the withdrawal";
	case MESSENGER_QUERY_NONE:
	case MESSENGER_QUERY_ANSWERED: break;
	}
	return "the message is no longer queued: it is delivered or dead";
}

static void on_withdrawn(void *arg, const struct messenger_withdrawal *w)
{
	struct ticket *t = arg;
	const char *why = w->err == P2P_ERR_NOT_FOUND ? "message not found on this node"
			  : w->err == P2P_ERR_STALE   ? explain_refusal(w)
			  : w->err == P2P_ERR_INVALID ? "a received message or a file offer cannot be withdrawn"
						      : NULL;

	if (why)
		ticket_fail_with(t, RPC_ERR_NOT_FOUND, NULL, "list the messages: p2posctl msg list", "%s", why);
	else if (w->err)
		ticket_fail(t, RPC_ERR_STORAGE, NULL);
	else
		ticket_ok(t, serialize_withdrawal(w));
}

struct answer *do_MSG_CANCEL(struct call *c)
{
	struct answer *answer = call_require_messaging(c);
	struct msgdb_query q;
	struct ticket *t;

	if (!answer && !parse_message_ref(call_text(c, "id"), &q))
		answer = call_refuse_param(c, "id", "must be a message ID or a number from the message list");
	if (answer)
		return answer;
	answer = call_later(c, &t);
	ticket_limit(t, 2 * (int64_t)MESSENGER_WITHDRAW_MS);
	messenger_withdraw(call_node(c)->messenger, &q, on_withdrawn, t);
	return answer;
}
