/* SPDX-License-Identifier: Apache-2.0 */
/* message_json.c: serializes MESSAGE of rpc-methods.md. It writes text directly, because building a JSON tree is
 * too slow for thousands of messages. A caller that needs a tree parses that text. */

#include "daemon/messages/api/message_clients.h"
#include "daemon/cluster/admins.h"
#include "daemon/control/peer_names.h"
#include "proto/base/jsontext.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"

/* All buffers in this file are unbounded, so writing cannot fail. */
static void put_text(struct buf *out, const char *key, const char *text)
{
	(void)buf_put_str(out, key);
	(void)(text ? jsontext_put_string(out, bytes_str(text)) : buf_put_str(out, "null"));
}

static void put_int(struct buf *out, const char *key, int64_t n)
{
	(void)buf_put_str(out, key);
	(void)buf_printf(out, "%lld", (long long)n);
}

static void put_time(struct buf *out, const char *key, int64_t unix_ms)
{
	char text[RFC3339_SIZE];

	put_text(out, key, unix_ms ? rfc3339_text(wall_from_ms((uint64_t)unix_ms), text) : NULL);
}

static void put_id(struct buf *out, const char *key, const struct message_id *id)
{
	char text[MESSAGE_ID_TEXT_SIZE];

	put_text(out, key, id ? message_id_text(id, text) : NULL);
}

static void put_peer(struct buf *out, const char *key, const struct peer_id *peer)
{
	char text[PEER_ID_TEXT_SIZE];

	put_text(out, key, peer ? peer_id_text(peer, text) : NULL);
}

/* The type is printable ASCII. A backslash is escaped as in all other output. */
static void put_type(struct buf *out, struct bytes type)
{
	struct buf safe = BUF_INIT;

	(void)text_escape(&safe, type.len ? type : BYTES_LIT(MESSAGE_TYPE_DEFAULT), MESSAGE_TYPE_MAX);
	put_text(out, ",\"type\":", buf_cstr(&safe));
	buf_deinit(&safe);
}

/* Returns whether the body is valid both as a JSON string and as a C string. */
static bool is_text(struct bytes body)
{
	return body.len == 0 || (text_is_utf8(body) && !memchr(body.at, '\0', body.len));
}

static void put_body(struct buf *out, struct bytes body)
{
	if (is_text(body)) {
		(void)buf_put_str(out, ",\"body\":");
		(void)jsontext_put_string(out, body);
		return;
	}
	(void)buf_put_str(out, ",\"body_base64\":\"");
	(void)text_base64(out, body);
	(void)buf_put_str(out, "\"");
}

static void put_preview(struct buf *out, struct bytes body, size_t preview)
{
	const struct bytes head = unicode_head(body, preview);

	(void)buf_put_str(out, ",\"preview\":");
	(void)(is_text(head) ? jsontext_put_string(out, head) : buf_put_str(out, "null"));
}

static void put_file_name(struct buf *out, const struct message *m)
{
	struct file_offer offer;

	if (bytes_eq(m->type, BYTES_LIT(OUTCOME_FILE_TYPE)) && file_offer_parse(m->body, &offer) == 0)
		put_text(out, ",\"file_name\":", offer.name);
}

bool find_admin_signer(const struct control_node *n, const struct message *m, struct peer_id *ret)
{
	enum admin_proof_reason reason;
	struct admin_proof proof;

	if (!m->is_signed || message_verify(m, &proof) ||
		core_check_proof(n->core, &proof, loop_wall(n->loop), &reason))
		return false;
	admin_drive_add(n->admins, &proof);
	*ret = proof.peer;
	return true;
}

static void put_name(struct buf *out, const char *key, const char *name)
{
	if (name)
		put_text(out, key, name);
}

/* Writes the common fields, without the closing brace. */
static void put_message(struct buf *out, const struct message *m, const struct msgdb_row *row)
{
	(void)buf_reserve(out, m->body.len + 704); /* the approximate size of the other fields */
	put_id(out, "{\"id\":", &m->id);
	put_int(out, ",\"number\":", row->number);
	put_text(out, ",\"direction\":", row->is_out ? "out" : "in");
	put_peer(out, ",\"peer_id\":", row->is_out ? &m->to : &m->from);
	put_text(out, ",\"state\":", msgdb_state_name(row->state));
	(void)buf_put_str(out, ",\"topic\":");
	(void)(m->topic.len ? jsontext_put_string(out, m->topic) : buf_put_str(out, "null"));
	put_type(out, m->type);
	put_time(out, ",\"created_at\":", m->created_ms);
	put_time(out, ",\"expires_at\":", m->expires_ms);
	put_time(out, ",\"changed_at\":", row->changed_ms);
	put_int(out, ",\"size\":", (int64_t)m->body.len);
	put_int(out, ",\"tries\":", row->tries);
	put_id(out, ",\"in_reply_to\":", m->is_reply ? &m->in_reply_to : NULL);
	put_text(out, ",\"reason\":", row->state == MSGDB_DEAD ? message_refusal_name(row->why) : NULL);
	put_id(out, ",\"group\":", m->has_group ? &m->group : NULL);
	put_time(out, ",\"delivered_at\":", row->delivered_ms);
	put_time(out, ",\"read_at\":", row->read_ms);
	if (row->is_out && row->state == MSGDB_DEAD && row->why == MESSAGE_EXPIRED && row->changed_ms < m->expires_ms)
		(void)buf_put_str(out, ",\"clocks_differ\":true");
	if (row->has_result)
		put_id(out, ",\"result_id\":", &row->result);
	if (row->command.state == COMMAND_UNKNOWN || !command_is_topic(m->topic))
		return;
	put_text(out, ",\"command\":{\"state\":", command_state_name(row->command.state));
	put_int(out, ",\"attempts\":", row->command.attempts);
	(void)buf_put_str(out, "}");
}

static void put_base64(struct buf *out, const char *key, struct bytes data)
{
	if (data.len == 0)
		return;
	(void)buf_printf(out, ",\"%s\":\"", key);
	(void)text_base64(out, data);
	(void)buf_put_str(out, "\"");
}

static void put_whole(
	struct buf *out, const struct message *m, const struct msgdb_row *row, const struct peer_id *signer)
{
	put_message(out, m, row);
	put_body(out, m->body);
	put_base64(out, "stdout_base64", m->output);
	put_base64(out, "stderr_base64", m->errors);
	put_peer(out, ",\"signed_by\":", signer);
	if (row->is_late)
		(void)buf_put_str(out, ",\"late\":true");
}

/* The history outlasts members and contacts. peer_names.h adds the names of the present ones. */
static void put_former_name(struct buf *out, const struct control_node *n, const struct peer_id *peer)
{
	const struct contact *removed = contacts_get(messages_of(n)->contacts, peer);
	char name[NODE_NAME_SIZE];

	if (peer_names_get(n, peer))
		return;
	if (removed && removed->name.len)
		(void)text_copy(name, sizeof(name), removed->name);
	else if (!core_get_former_name(n->core, peer, name))
		return;
	put_text(out, ",\"name\":", name);
}

json_t *message_json(const struct control_node *n, const struct msgdb_row *row, size_t preview)
{
	struct buf text = BUF_INIT;
	struct msgdb_row shown = *row;
	struct peer_id signer;
	struct message m;
	json_t *o, *file;

	if (message_parse(row->raw, &m))
		return json_object(); /* unreachable: only valid messages are stored */
	/* The watcher then ends the handler, which may be what fills the disk. */
	if ((row->command.state == COMMAND_RUNNING || row->command.state == COMMAND_INTERRUPTED) &&
		messages_of(n)->messenger && messenger_has_unstored_stop(messages_of(n)->messenger, &m))
		shown.command.state = COMMAND_STOPPING;
	if (preview == MESSAGE_JSON_WHOLE) {
		put_whole(&text, &m, &shown, find_admin_signer(n, &m, &signer) ? &signer : NULL);
	} else {
		put_message(&text, &m, &shown);
		put_preview(&text, m.body, preview);
		put_file_name(&text, &m);
		(void)buf_printf(&text, ",\"signed\":%s", m.is_signed ? "true" : "false");
		put_former_name(&text, n, row->is_out ? &m.to : &m.from);
	}
	if (row->is_out && row->state < MSGDB_DELIVERED && messages_of(n)->messenger &&
		messenger_is_peer_full(messages_of(n)->messenger, &m.to))
		put_text(&text, ",\"delayed\":", message_refusal_name(MESSAGE_FULL));
	(void)buf_put_str(&text, "}");
	o = jsontext_parse(buf_bytes(&text));
	buf_deinit(&text);
	file = preview == MESSAGE_JSON_WHOLE ? NULL : transfer_json(n, row, &m);
	if (file)
		json_object_set_new(o, "file", file);
	return o;
}

void message_json_write(struct buf *out, const struct control_node *n, const struct msgdb_row *row, bool with_signed)
{
	struct peer_id signer;
	struct message m;
	const char *name;
	bool is_signed;

	if (message_parse(row->raw, &m)) {
		(void)buf_put_str(out, "{}");
		return;
	}
	is_signed = find_admin_signer(n, &m, &signer);
	put_whole(out, &m, row, is_signed ? &signer : NULL);
	if (is_signed && with_signed)
		put_base64(out, "signed_base64", row->raw);
	put_name(out, ",\"name\":", peer_names_get(n, row->is_out ? &m.to : &m.from));
	name = peer_names_find(n, m.body);
	put_name(out, ",\"body_name\":", name && is_text(m.body) ? name : NULL);
	put_name(out, ",\"signed_by_name\":", is_signed ? peer_names_get(n, &signer) : NULL);
	(void)buf_put_str(out, "}");
}
