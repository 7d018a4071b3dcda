/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/view/message.h"

#include "proto/view/operation.h"
#include "proto/view/peer.h"
#include "proto/view/message.inc"

const char *view_read_sent_id(const json_t *entry)
{
	const char *id = json_string_value(json_object_get(entry, "id"));

	return id ? id : "-";
}

enum command_state view_parse_command_state(const char *name)
{
	return name ? command_parse_state(bytes_str(name)) : COMMAND_UNKNOWN;
}

static void derive_message(const struct view_reader *r, struct view_message *m)
{
	m->peer_name = view_read_text(r, "name", VIEW_OPTIONAL);
	m->is_unhandled = view_read_flag(r, "unhandled", VIEW_OPTIONAL);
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
	return view_parse_command_state(json_string_value(json_object_get(json_object_get(entry, "command"), "state")));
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

static void derive_receivers(const struct view_reader *r, struct view_receivers *v)
{
	(void)v;
	view_check_items(r, "peers", "peer_id");
	view_check_items(r, "left_out", "peer_id");
}

struct view_recipient view_read_recipient(const json_t *entry)
{
	const struct view_reader r = view_open(entry, &(struct view_error){0});

	return (struct view_recipient){.id = view_read_peer(entry).id,
		.is_online = view_read_flag(&r, "online", VIEW_OPTIONAL),
		.is_participant = view_read_flag(&r, "participant", VIEW_OPTIONAL),
		.has_messaging_off = view_read_flag(&r, "messaging_off", VIEW_OPTIONAL),
		.takes_packs = view_read_flag(&r, "takes_packs", VIEW_OPTIONAL),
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
	return view_read_count(&r, "unconfirmed", VIEW_REQUIRED) == 0 && !view_check(&r);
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
