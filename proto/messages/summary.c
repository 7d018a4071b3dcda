/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/summary.h"

#include "proto/base/err.h"
#include "proto/base/jsontext.h"
#include "proto/messages/file.h"

#define CONTROL_PREFIX "p2pos."

const struct json_limits summary_limits = {
	.bytes_max = 32768, .values_max = 5 * (size_t)SUMMARY_IDS_MAX, .string_max = 256};

static const char *const state_names[] = {[SUMMARY_MISSING] = "missing",
	[SUMMARY_STORED] = "stored",
	[SUMMARY_READ] = "read",
	[SUMMARY_CLOSED] = "closed"};

enum summary_action summary_decide(const struct summary_record *sent, enum summary_state remote, int64_t now_ms)
{
	bool is_recent = now_ms - sent->created_ms < SUMMARY_WINDOW_MS;

	if (sent->is_dead)
		return remote == SUMMARY_MISSING ? SUMMARY_SETTLE : SUMMARY_MARK_DELIVERED;
	if (sent->is_finished && remote == SUMMARY_MISSING)
		return SUMMARY_SETTLE;
	switch (remote) {
	case SUMMARY_MISSING: return is_recent && sent->expires_ms > now_ms ? SUMMARY_RESEND : SUMMARY_SETTLE;
	case SUMMARY_STORED: return is_recent ? SUMMARY_WAIT : SUMMARY_SETTLE;
	case SUMMARY_READ: return sent->wants_receipt ? SUMMARY_MARK_READ : SUMMARY_SETTLE;
	case SUMMARY_CLOSED: break;
	}
	return SUMMARY_SETTLE;
}

bool summary_covers_topic(struct bytes topic)
{
	size_t len = sizeof(CONTROL_PREFIX) - 1;

	return topic.len < len || memcmp(topic.at, CONTROL_PREFIX, len) != 0 || bytes_eq(topic, BYTES_LIT(FILE_TOPIC));
}

void summary_encode_request(struct buf *out, const struct summary *s)
{
	char id[MESSAGE_ID_TEXT_SIZE];

	(void)buf_put_str(out, "{\"ids\":["); /* the buffer has no maximum */
	for (size_t i = 0; i < s->count; i++)
		(void)buf_printf(out, "%s\"%s\"", i ? "," : "", message_id_text(&s->entries[i].id, id));
	(void)buf_printf(out, "]%s%s%s%s}", s->has_commands ? ",\"commands\":true" : "",
		s->withdraws ? ",\"withdraw\":true" : "", s->stops ? ",\"stop\":true" : "",
		s->has_handlers ? ",\"handlers\":true" : "");
}

/* Sent only on request, because these lists could exceed the limits of an earlier release. */
static void encode_commands(struct buf *out, const struct summary *s)
{
	(void)buf_put_str(out, "],\"commands\":[");
	for (size_t i = 0; i < s->count; i++)
		(void)buf_printf(out, "%s\"%s\"", i ? "," : "", command_state_name(s->entries[i].command.state));
	(void)buf_put_str(out, "],\"attempts\":[");
	for (size_t i = 0; i < s->count; i++)
		(void)buf_printf(out, "%s%u", i ? "," : "", s->entries[i].command.attempts);
	if (!s->has_handlers)
		return;
	(void)buf_put_str(out, "],\"unhandled\":[");
	for (size_t i = 0; i < s->count; i++)
		(void)buf_printf(out, "%s%s", i ? "," : "", s->entries[i].is_unhandled ? "true" : "false");
}

void summary_encode_response(struct buf *out, const struct summary *s)
{
	(void)buf_put_str(out, "{\"states\":["); /* the buffer has no maximum */
	for (size_t i = 0; i < s->count; i++)
		(void)buf_printf(out, "%s\"%s\"", i ? "," : "", state_names[s->entries[i].state]);
	if (s->has_commands)
		encode_commands(out, s);
	(void)buf_put_str(out, "]}");
}

static struct bytes get_string(const json_t *list, size_t i)
{
	const json_t *item = json_array_get(list, i);

	return json_is_string(item) ? bytes_of(json_string_value(item), json_string_length(item)) : BYTES_NONE;
}

int summary_parse_request(struct bytes text, struct summary *ret)
{
	json_t *doc = jsontext_parse(text);
	const json_t *ids = json_object_get(doc, "ids");
	int err = json_is_array(ids) && json_array_size(ids) <= SUMMARY_IDS_MAX ? 0 : P2P_ERR_INVALID;

	ret->has_commands = json_is_true(json_object_get(doc, "commands"));
	ret->withdraws = ret->has_commands && json_is_true(json_object_get(doc, "withdraw"));
	ret->count = err ? 0 : json_array_size(ids);
	ret->stops = ret->withdraws && ret->count == 1 && json_is_true(json_object_get(doc, "stop"));
	ret->has_handlers = ret->has_commands && json_is_true(json_object_get(doc, "handlers"));
	for (size_t i = 0; i < ret->count && !err; i++) {
		ret->entries[i] = (struct summary_entry){0};
		err = message_id_parse(get_string(ids, i), &ret->entries[i].id);
	}
	json_decref(doc);
	return err;
}

static struct command_status parse_command(const json_t *doc, size_t i)
{
	const json_int_t attempts = json_integer_value(json_array_get(json_object_get(doc, "attempts"), i));

	return (struct command_status){.state = command_parse_state(get_string(json_object_get(doc, "commands"), i)),
		.attempts = attempts > 0 && attempts <= INT32_MAX ? (unsigned)attempts : 0};
}

int summary_parse_response(struct bytes text, struct summary *s)
{
	json_t *doc = jsontext_parse(text);
	const json_t *states = json_object_get(doc, "states");
	int err = json_is_array(states) && json_array_size(states) == s->count ? 0 : P2P_ERR_INVALID;

	s->has_commands = json_is_array(json_object_get(doc, "commands"));
	for (size_t i = 0; i < s->count && !err; i++) {
		struct bytes name = get_string(states, i);

		s->entries[i].command = parse_command(doc, i);
		s->entries[i].is_unhandled = json_is_true(json_array_get(json_object_get(doc, "unhandled"), i));
		if (name.len == 0)
			err = P2P_ERR_INVALID;
		s->entries[i].state = SUMMARY_STORED; /* a state of a later version must not cause a resend */
		for (size_t k = 0; k < sizeof(state_names) / sizeof(state_names[0]); k++)
			if (bytes_eq(name, bytes_str(state_names[k])))
				s->entries[i].state = (enum summary_state)k;
	}
	json_decref(doc);
	return err;
}
