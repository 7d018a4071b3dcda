/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/view/message.h"

int view_decode_sent(const json_t *reply, struct view_sent *ret, struct view_error *ret_error)
{
	const struct view_reader r = view_open(reply, ret_error);
	const struct view_sent s = {.messages = view_read_array(&r, "messages", VIEW_REQUIRED),
		.failed = view_read_array(&r, "failed", VIEW_REQUIRED)};

	return VIEW_FINISH(&r, ret, s);
}

int view_decode_message(const json_t *message, struct view_message *ret, struct view_error *ret_error)
{
	const struct view_reader r = view_open(message, ret_error);
	const struct view_reader command = view_open_field(&r, "command", VIEW_OPTIONAL);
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
		.number = view_read_number(&r, "number", VIEW_REQUIRED),
		.tries = view_read_number(&r, "tries", VIEW_REQUIRED),
		.command = command_state ? command_parse_state(bytes_str(command_state)) : COMMAND_UNKNOWN};

	return VIEW_FINISH(&r, ret, m);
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
