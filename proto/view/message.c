/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/view/message.h"

#include "proto/view/operation.h"
#include "proto/view/peer.h"

int view_decode_sent(const json_t *reply, struct view_sent *ret, struct view_error *ret_error)
{
	const struct view_reader r = view_open(reply, ret_error);
	const struct view_sent s = {.messages = view_read_array(&r, "messages", VIEW_REQUIRED),
		.failed = view_read_array(&r, "failed", VIEW_REQUIRED)};

	return VIEW_FINISH(&r, ret, s);
}

const char *view_read_sent_id(const json_t *entry)
{
	const char *id = json_string_value(json_object_get(entry, "id"));

	return id ? id : "-";
}

int view_decode_message(const json_t *message, struct view_message *ret, struct view_error *ret_error)
{
	const struct view_reader r = view_open(message, ret_error);
	const struct view_reader command = view_open_field(&r, "command", VIEW_OPTIONAL);
	const char *direction = view_read_text(&r, "direction", VIEW_OPTIONAL);
	const char *command_state = view_read_text(&command, "state", VIEW_REQUIRED);
	const struct view_message m = {.json = message,
		.id = view_read_text(&r, "id", VIEW_REQUIRED),
		.peer_id = view_read_text(&r, "peer_id", VIEW_REQUIRED),
		.state = view_read_text(&r, "state", VIEW_REQUIRED),
		.type = view_read_text(&r, "type", VIEW_REQUIRED),
		.topic = view_read_text(&r, "topic", VIEW_NULLABLE),
		.in_reply_to = view_read_text(&r, "in_reply_to", VIEW_NULLABLE),
		.reason = view_read_text(&r, "reason", VIEW_NULLABLE),
		.signed_by = view_read_text(&r, "signed_by", VIEW_OPTIONAL),
		.peer_name = view_read_text(&r, "name", VIEW_OPTIONAL),
		.signed_base64 = view_read_text(&r, "signed_base64", VIEW_OPTIONAL),
		.file_name = view_read_text(&r, "file_name", VIEW_OPTIONAL),
		.preview = view_read_text(&r, "preview", VIEW_OPTIONAL),
		.is_sent = view_is_same(direction, "out"),
		.is_received = view_is_same(direction, "in"),
		.has_result = view_read_text(&r, "result_id", VIEW_OPTIONAL) != NULL,
		.is_unhandled = view_read_flag(&r, "unhandled", VIEW_OPTIONAL),
		.attempts = view_read_number(&command, "attempts", VIEW_OPTIONAL),
		.number = view_read_number(&r, "number", VIEW_REQUIRED),
		.tries = view_read_number(&r, "tries", VIEW_REQUIRED),
		.command = command_state ? command_parse_state(bytes_str(command_state)) : COMMAND_UNKNOWN};

	return VIEW_FINISH(&r, ret, m);
}

struct view_message view_read_message(const json_t *message)
{
	struct view_message m = {.id = "", .peer_id = "", .state = "", .type = "", .command = COMMAND_UNKNOWN};

	(void)view_decode_message(message, &m, &(struct view_error){0});
	return m;
}

const json_t *view_unwrap_message(const json_t *reply)
{
	return json_object_get(reply, "message");
}

enum command_state view_read_command_state(const json_t *entry)
{
	const char *state = json_string_value(json_object_get(json_object_get(entry, "command"), "state"));

	return state ? command_parse_state(bytes_str(state)) : COMMAND_UNKNOWN;
}

bool view_is_open_command(const json_t *entry)
{
	const struct view_reader r = view_open(entry, &(struct view_error){0});
	const char *topic = view_read_text(&r, "topic", VIEW_OPTIONAL);

	if (!view_is_same(view_read_text(&r, "direction", VIEW_REQUIRED), "out"))
		return false;
	if (!view_is_same(view_read_text(&r, "state", VIEW_REQUIRED), "delivered"))
		return false;
	return topic && command_is_topic(bytes_str(topic)) && !command_is_settled(view_read_command_state(entry));
}

int view_decode_delivery_event(const json_t *event, struct view_delivery_event *ret, struct view_error *ret_error)
{
	const struct view_reader r = view_open(event, ret_error);
	const struct view_delivery_event e = {.type = view_read_text(&r, "type", VIEW_REQUIRED),
		.id = view_read_text(&r, "id", VIEW_OPTIONAL),
		.peer_id = view_read_text(&r, "peer_id", VIEW_OPTIONAL),
		.topic = view_read_text(&r, "topic", VIEW_OPTIONAL),
		.in_reply_to = view_read_text(&r, "in_reply_to", VIEW_OPTIONAL),
		.reason = view_read_text(&r, "reason", VIEW_OPTIONAL),
		.removed = view_read_texts(&r, "removed", VIEW_OPTIONAL)};

	return VIEW_FINISH(&r, ret, e);
}

int view_decode_start(const json_t *reply, struct view_start *ret, struct view_error *ret_error)
{
	const struct view_reader r = view_open(reply, ret_error);
	const struct view_reader file = view_open_field(&r, "file", VIEW_NULLABLE);
	const struct view_start s = {.attempt = view_read_number(&r, "attempt", VIEW_REQUIRED),
		.waits_for = view_read_text(&r, "waits_for", VIEW_OPTIONAL),
		.is_late = view_read_flag(&r, "late", VIEW_OPTIONAL),
		.file.state = view_read_text(&file, "state", VIEW_REQUIRED),
		.file.name = view_read_text(&file, "name", VIEW_REQUIRED),
		.file.root = view_read_text(&file, "root", VIEW_REQUIRED),
		.file.kind = view_read_text(&file, "kind", VIEW_REQUIRED),
		.file.inbox = view_read_text(&file, "inbox", VIEW_NULLABLE),
		.file.size = view_read_number(&file, "size", VIEW_REQUIRED)};

	return VIEW_FINISH(&r, ret, s);
}

struct view_page view_read_page(const json_t *reply)
{
	const struct view_reader r = view_open(reply, &(struct view_error){0});

	return (struct view_page){.messages = view_read_array(&r, "messages", VIEW_REQUIRED),
		.next = view_read_number(&r, "next", VIEW_OPTIONAL),
		.inbox = view_read_text(&r, "inbox", VIEW_OPTIONAL),
		.spool = view_read_text(&r, "spool", VIEW_OPTIONAL)};
}

static json_t *read_peers(const struct view_reader *r, const char *key, enum view_presence presence)
{
	json_t *peers = view_read_array(r, key, presence);

	for (size_t i = 0; i < json_array_size(peers); i++) {
		const struct view_reader peer = view_open_item(r, key, i);

		(void)view_read_text(&peer, "peer_id", VIEW_REQUIRED);
	}
	return peers;
}

int view_decode_receivers(const json_t *reply, struct view_receivers *ret, struct view_error *ret_error)
{
	const struct view_reader r = view_open(reply, ret_error);
	const struct view_receivers v = {.self_id = view_read_text(&r, "from", VIEW_REQUIRED),
		.group = view_read_text(&r, "group", VIEW_NULLABLE),
		.peers = read_peers(&r, "peers", VIEW_REQUIRED),
		.left_out = read_peers(&r, "left_out", VIEW_OPTIONAL)};

	return VIEW_FINISH(&r, ret, v);
}

struct view_recipient view_read_recipient(const json_t *entry)
{
	const struct view_reader r = view_open(entry, &(struct view_error){0});

	return (struct view_recipient){.id = view_read_peer(entry).id,
		.is_online = view_read_flag(&r, "online", VIEW_OPTIONAL),
		.is_participant = view_read_flag(&r, "participant", VIEW_OPTIONAL),
		.has_messaging_off = view_read_flag(&r, "messaging_off", VIEW_OPTIONAL),
		.is_unreached = json_is_false(json_object_get(entry, "reached")),
		.is_identifying = view_read_flag(&r, "identifying", VIEW_OPTIONAL)};
}

const json_t *view_read_queues(const json_t *reply)
{
	return json_object_get(reply, "peers");
}

bool view_is_deleted(const json_t *reply)
{
	const struct view_reader r = view_open(reply, &(struct view_error){0});

	return view_read_number(&r, "kept", VIEW_REQUIRED) == 0 && !view_check(&r);
}

bool view_is_cancelled(const json_t *reply)
{
	const struct view_reader r = view_open(reply, &(struct view_error){0});

	if (view_read_flag(&r, "may_have_arrived", VIEW_REQUIRED))
		return false;
	return view_read_count(&r, "unconfirmed", VIEW_OPTIONAL) == 0 && !view_check(&r);
}

json_t *view_read_withdrawn_recipients(const json_t *reply)
{
	return json_object_get(reply, "recipients");
}

bool view_is_withdrawn(const json_t *reply)
{
	const json_t *recipients = view_read_withdrawn_recipients(reply);

	for (size_t i = 0; i < json_array_size(recipients); i++)
		if (view_read_outcome(json_array_get(recipients, i)) != VIEW_SUCCEEDED)
			return false;
	return json_is_array(recipients);
}

const char *view_find_withdrawal_text(const json_t *reply, const char *id)
{
	const json_t *one;
	size_t i;

	json_array_foreach (view_read_withdrawn_recipients(reply), i, one)
		if (view_is_same(view_read_sent_id(one), id))
			return json_string_value(json_object_get(one, "text"));
	return NULL;
}
