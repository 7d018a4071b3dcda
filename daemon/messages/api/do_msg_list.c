/* SPDX-License-Identifier: Apache-2.0 */
/* msg.list and msg.delete: list, search and delete the message history. */
#include <stdlib.h>
#include <string.h>

#include "daemon/api/dispatch.h"
#include "daemon/messages/api/message_clients.h"
#include "daemon/control/known.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

#define DELETE_TIMEOUT_MS 600000 /* the deletion then stops, and can be repeated */

/* The database scans MSGDB_SCAN_MAX messages at a time, so that a long search does not hold up deliveries. */
struct listing {
	struct ticket *ticket;
	size_t preview;
	struct msgdb_query query; /* of the next slice */
	char topic[MESSAGE_TOPIC_MAX + 1], text[MSGDB_TEXT_MAX + 1];
	json_t *messages;
};

static void on_list(void *arg, const struct msgdb_result *a)
{
	struct listing *l = arg;
	struct ticket *t = l->ticket;

	for (size_t i = 0; i < a->count; i++)
		json_array_append_new(l->messages, message_json(ticket_node(t), &a->rows[i], l->preview));
	l->query.limit -= a->count;
	l->query.before = a->last;
	if (a->more && l->query.limit > 0 && ticket_is_wanted(t)) {
		msgdb_find(messenger_db(messages_of(ticket_node(t))->messenger), &l->query, on_list, l);
		return;
	}
	if (a->err)
		ticket_fail(t, RPC_ERR_STORAGE, NULL);
	else
		ticket_ok(t, json_pack("{s:O, s:o}", "messages", l->messages, "next",
				     a->more ? json_integer((json_int_t)a->last) : json_null()));
	json_decref(l->messages);
	free(l);
}

/* The messages of a removed member or contact remain, so its name counts unless it now means another node. */
static struct answer *read_peer_param(struct call *c, struct peer_id *ret)
{
	const struct control_node *n = call_node(c);
	const char *word = call_text(c, "peer");
	const struct contact *removed = contacts_find_by_name(messages_of(n)->contacts, bytes_str(word));
	struct known_choice choice;
	struct known known;
	bool is_unused;

	known_init(&known, n);
	known_choose(&known, word, &choice);
	is_unused = choice.count == 0;
	known_choice_deinit(&choice);
	known_deinit(&known);
	if (is_unused && core_name_owner(n->core, bytes_str(word), loop_wall(n->loop), ret))
		return NULL;
	if (!is_unused || !removed)
		return call_peer(c, "peer", ret);
	*ret = removed->peer;
	return NULL;
}

/* Likewise for a group that this node has left. */
static struct answer *read_group_param(struct call *c, struct msgdb_query *q)
{
	const struct groups *groups = messages_of(call_node(c))->groups;
	const char *typed = call_text(c, "group");
	const struct bytes word = bytes_str(typed + (typed[0] == '%'));
	const struct group_list *g;
	struct answer *refused;

	q->in_group = true;
	if (message_id_parse(word, &q->id) == 0)
		return NULL;
	if (groups_find(groups, word, &g) == P2P_ERR_NOT_FOUND && groups_find_former(groups, word, &q->id))
		return NULL;
	refused = call_group(c, "group", &g);
	if (!refused)
		q->id = g->id;
	return refused;
}

struct answer *do_MSG_LIST(struct call *c)
{
	struct msgdb_query q = {.what = call_flag(c, "dead") ? MSGDB_FIND_DEAD : MSGDB_FIND_HISTORY,
		.topic = call_text(c, "topic"),
		.is_conversation = call_flag(c, "talk"),
		.is_unread = call_flag(c, "unread"),
		.text = call_text(c, "text")};
	struct answer *answer = call_require_messaging(c);
	uint64_t limit, before, preview;
	struct listing *l;
	wall_t since;

	if (!answer)
		answer = call_uint(c, "limit", 1, MSGDB_ROWS_MAX, 50, &limit);
	if (!answer)
		answer = call_uint(c, "before", 0, INT64_MAX, 0, &before);
	if (!answer)
		answer = call_uint(c, "preview", 1, MESSAGE_JSON_PREVIEW_MAX, MESSAGE_JSON_PREVIEW, &preview);
	if (!answer)
		answer = call_time(c, "since", &since);
	if (!answer && call_text(c, "peer"))
		answer = read_peer_param(c, &q.peer);
	if (!answer && call_text(c, "group"))
		answer = read_group_param(c, &q);
	if (!answer && q.text && strlen(q.text) > MSGDB_TEXT_MAX)
		answer = call_refuse_param(c, "text", "must be at most %d bytes long", MSGDB_TEXT_MAX);
	if (answer)
		return answer;
	q.limit = (size_t)limit;
	q.before = (int64_t)before;
	q.since_ms = wall_is_zero(since) ? 0 : since.sec * 1000;
	l = xcalloc(1, sizeof(*l));
	l->preview = (size_t)preview;
	l->messages = json_array();
	l->query = q;
	if (q.topic) {
		(void)text_copy(l->topic, sizeof(l->topic), bytes_str(q.topic));
		l->query.topic = l->topic;
	}
	if (q.text) {
		(void)text_copy(l->text, sizeof(l->text), bytes_str(q.text));
		l->query.text = l->text;
	}
	answer = call_later(c, &l->ticket);
	msgdb_find(messenger_db(messages_of(call_node(c))->messenger), &q, on_list, l);
	return answer;
}

struct deletion {
	struct ticket *ticket;
	struct msgdb_query query; /* of the next batch */
	json_int_t deleted, kept;
};

static void on_deleted(void *arg, const struct msgdb_result *a)
{
	struct deletion *d = arg;
	struct ticket *t = d->ticket;

	d->deleted += (json_int_t)a->deleted;
	d->kept += (json_int_t)a->kept;
	d->query.after = a->last;
	if (a->more && ticket_is_wanted(t)) {
		msgdb_delete_conversation(
			messenger_db(messages_of(ticket_node(t))->messenger), &d->query, on_deleted, d);
		return;
	}
	if (ticket_is_wanted(t))
		spool_schedule_cleanup(messages_of(ticket_node(t))->files);
	if (a->err)
		ticket_fail(t, RPC_ERR_STORAGE, NULL);
	else
		ticket_ok(t, json_pack("{s:I, s:I}", "deleted", d->deleted, "kept", d->kept));
	free(d);
}

struct answer *do_MSG_DELETE(struct call *c)
{
	struct answer *answer = call_require_messaging(c);
	struct msgdb_query q = {.deletes_unread = call_flag(c, "unread")};
	struct deletion *d;
	wall_t until = WALL_ZERO;

	if (!answer && !call_text(c, "peer") == !call_text(c, "group"))
		answer = call_refuse_param(c, "peer", "give either peer or group");
	if (!answer)
		answer = call_text(c, "peer") ? read_peer_param(c, &q.peer) : read_group_param(c, &q);
	if (!answer)
		answer = call_time(c, "until", &until);
	if (answer)
		return answer;
	q.until_ms = call_text(c, "until") ? wall_to_ms(until) : INT64_MAX;
	q.now_ms = messenger_unix_ms(messages_of(call_node(c))->messenger);
	d = xcalloc(1, sizeof(*d));
	d->query = q;
	answer = call_later(c, &d->ticket);
	ticket_limit(d->ticket, DELETE_TIMEOUT_MS);
	msgdb_delete_conversation(messenger_db(messages_of(call_node(c))->messenger), &q, on_deleted, d);
	return answer;
}
