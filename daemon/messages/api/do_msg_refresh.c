/* SPDX-License-Identifier: Apache-2.0 */
/* do_msg_refresh.c: msg.refresh, with one request for each recipient. */
#include <stdlib.h>

#include "daemon/api/dispatch.h"
#include "daemon/messages/api/message_clients.h"
#include "daemon/control/shape.h"
#include "proto/base/mem.h"

struct refresh {
	struct ticket *ticket;
	struct messenger *messenger;
	struct list recipients; /* struct recipient */
	size_t open;            /* first the database queries, then the requests */
	json_t *unconfirmed, *unhandled;
};

struct recipient {
	struct list node;
	struct refresh *call;
	struct peer_id peer;
	struct summary summary;
};

static void finish_request(struct refresh *r)
{
	if (--r->open)
		return;
	ticket_ok(r->ticket, json_pack("{s:o, s:o}", "unconfirmed", r->unconfirmed, "unhandled", r->unhandled));
	free(r);
}

static void on_queried(void *arg, enum messenger_query_result result)
{
	struct recipient *to = arg;
	struct refresh *r = to->call;
	char id[MESSAGE_ID_TEXT_SIZE];

	for (size_t i = 0; i < to->summary.count; i++)
		if (to->summary.entries[i].is_unhandled)
			json_array_append_new(
				r->unhandled, json_string(message_id_text(&to->summary.entries[i].id, id)));
	if (result != MESSENGER_QUERY_ANSWERED)
		json_array_append_new(r->unconfirmed, json_pack("{s:o}", "peer_id", shape_peer(&to->peer)));
	free(to);
	finish_request(r);
}

static void send_requests(struct refresh *r)
{
	r->open = 1; /* keeps the call open until the loop has ended */
	list_each (node, &r->recipients) {
		struct recipient *to = list_entry(node, struct recipient, node);

		list_remove(node);
		r->open++;
		messenger_query_commands(r->messenger, &to->peer, &to->summary, on_queried, to);
	}
	finish_request(r);
}

static struct recipient *get_recipient(struct refresh *r, const struct peer_id *peer)
{
	struct recipient *to;

	list_each (node, &r->recipients)
		if (peer_id_eq(&list_entry(node, struct recipient, node)->peer, peer))
			return list_entry(node, struct recipient, node);
	to = xcalloc(1, sizeof(*to));
	to->call = r;
	to->peer = *peer;
	to->summary.has_handlers = true;
	list_append(&r->recipients, &to->node);
	return to;
}

static bool is_delivered_command(const struct msgdb_result *a, struct message *ret)
{
	if (a->err || !a->rows[0].is_out || a->rows[0].state != MSGDB_DELIVERED)
		return false;
	return message_parse(a->rows[0].raw, ret) == 0 && command_is_topic(ret->topic);
}

static void on_found(void *arg, const struct msgdb_result *a)
{
	struct refresh *r = arg;
	struct message m;

	if (is_delivered_command(a, &m)) {
		struct summary *s = &get_recipient(r, &m.to)->summary;

		s->entries[s->count++].id = m.id;
	}
	if (--r->open == 0)
		send_requests(r);
}

struct answer *do_MSG_REFRESH(struct call *c)
{
	const json_t *ids = call_param(c, "ids"), *id;
	struct answer *answer = call_require_messaging(c);
	struct msgdb_query q;
	struct refresh *r;
	size_t i;

	if (!answer && (json_array_size(ids) == 0 || json_array_size(ids) > SUMMARY_IDS_MAX))
		answer = call_refuse_param(c, "ids", "must have 1 to %d entries", SUMMARY_IDS_MAX);
	json_array_foreach (ids, i, id)
		if (!answer && !parse_message_ref(json_string_value(id), &q))
			answer = call_refuse_param(c, "ids", "must be message IDs or numbers from the message list");
	if (answer)
		return answer;
	r = xcalloc(1, sizeof(*r));
	r->messenger = messages_of(call_node(c))->messenger;
	r->open = json_array_size(ids);
	r->unconfirmed = json_array();
	r->unhandled = json_array();
	list_init(&r->recipients);
	answer = call_later(c, &r->ticket);
	json_array_foreach (ids, i, id) {
		(void)parse_message_ref(json_string_value(id), &q); /* validated above */
		msgdb_find(messenger_db(r->messenger), &q, on_found, r);
	}
	return answer;
}
