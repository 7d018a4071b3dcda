/* SPDX-License-Identifier: Apache-2.0 */
/* msg_sign.c: signs messages as an admin, here so that the key never reaches the daemon. */
#include <stdio.h>
#include <string.h>

#include "cli/admin/signer.h"
#include "cli/cmd/messages/msg.h"
#include "cli/query.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/messages/outcome.h"
#include "proto/view/file.h"
#include "proto/view/peer.h"

/* Builds the message that the parameters of msg.send describe. */
static struct message build_message(const json_t *params, struct buf *body)
{
	const json_t *text = json_object_get(params, "body"), *encoded = json_object_get(params, "body_base64"),
		     *life = json_object_get(params, "life_s"), *reply = json_object_get(params, "in_reply_to");
	struct message m = {
		.created_ms = wall_to_ms(cli_now()), .wants_receipt = json_is_true(json_object_get(params, "receipt"))};

	if (encoded)
		/* encoded by msg_put_body(), so it is valid */
		(void)text_unbase64(body, bytes_str(json_string_value(encoded)));
	m.body = encoded ? buf_bytes(body) : bytes_of(json_string_value(text), json_string_length(text));
	if (json_object_get(params, "topic"))
		m.topic = bytes_str(json_string_value(json_object_get(params, "topic")));
	if (json_object_get(params, "type"))
		m.type = bytes_str(json_string_value(json_object_get(params, "type")));
	m.is_reply = reply && message_id_parse(bytes_str(json_string_value(reply)), &m.in_reply_to) == 0;
	m.expires_ms = m.created_ms + (life ? json_integer_value(life) * 1000 : MESSAGE_LIFE_MS_DEFAULT);
	return m;
}

/* Returns the recent file transfers if the message may be the name of a file, and otherwise NULL. */
static json_t *list_files_for(struct cli *c, const struct message *m)
{
	if (!m->topic.len || m->type.len || !file_name_is_safe(text_trim(m->body)))
		return NULL;
	return reply_try(c, "file.list", NULL);
}

/* If the message names a file that was sent to `peer`, its type gets the hash of the last such file. The recipient
 * then cannot mistake an older file for it, even if the last offer never arrives. */
static struct bytes pin_file(const json_t *files, const char *peer, struct bytes body, char to[MESSAGE_TYPE_MAX + 1])
{
	const json_t *offers = view_read_page(files).messages;

	for (size_t i = 0; i < json_array_size(offers); i++) {
		const struct view_message m = view_read_message(json_array_get(offers, i));
		const struct view_file file = view_read_file(m.json);
		char name[FILE_NAME_MAX + 1];
		struct file_offer offer = {0};

		(void)text_copy(offer.name, sizeof(offer.name), bytes_str(file.name));
		(void)file_kind_parse(bytes_str(file.kind), &offer.attributes.kind);
		if (!m.is_sent || strcmp(m.peer_id, peer) != 0 ||
			!file_name_fits_kind(offer.name, offer.attributes.kind) ||
			!bytes_eq(bytes_str(file_offer_inbox_name(&offer, name)), text_trim(body)))
			continue;
		(void)snprintf(to, MESSAGE_TYPE_MAX + 1, OUTCOME_PIN_TYPE "%.64s", m.preview ? m.preview : "-");
		return bytes_str(to);
	}
	return BYTES_NONE;
}

/* Appends one signed message per recipient to `list`, in base64. */
static int sign_all(
	struct cli *c, const struct view_receivers *who, struct message *m, const struct admin *a, json_t *list)
{
	json_t *files = list_files_for(c, m);
	char type[MESSAGE_TYPE_MAX + 1];
	const json_t *peer;
	struct buf raw = BUF_INIT, text = BUF_INIT;
	struct signature sig;
	size_t i;
	int code = 0, err = peer_id_parse(bytes_str(who->self_id), &m->from);

	m->has_group = who->group && message_id_parse(bytes_str(who->group), &m->group) == 0;
	json_array_foreach (who->peers, i, peer) {
		buf_reset(&raw);
		buf_reset(&text);
		message_id_make(&m->id, m->created_ms, c->rng);
		if (files)
			m->type = pin_file(files, view_read_peer(peer).id, m->body, type);
		if (!err)
			err = peer_id_parse(bytes_str(view_read_peer(peer).id), &m->to);
		if (!err)
			err = message_encode(&raw, m);
		if (err)
			break;
		message_signed_text(&text, buf_bytes(&raw));
		code = signer_sign(c, a, buf_bytes(&text), &sig);
		if (!code)
			err = message_attach_signature(&raw, &sig, &a->proof);
		if (code || err)
			break;
		buf_reset(&text);
		(void)text_base64(&text, buf_bytes(&raw)); /* the buffer is unlimited, so this cannot fail */
		json_array_append_new(list, json_string(buf_cstr(&text)));
	}
	if (files)
		m->type = BYTES_NONE; /* it pointed into `type` */
	json_decref(files);
	buf_deinit(&raw);
	buf_deinit(&text);
	return err ? out_fail(c, CLI_USAGE,
			     "a topic has 1 to 64 characters from a-z 0-9 . _ -; a media type looks like text/plain",
			     "cannot create the message: %s", err_text(err))
		   : code;
}

int msg_send_signed(struct cli *c, const json_t *params, const struct admin *a, json_t **ret)
{
	json_t *who = NULL, *list = json_array();
	struct buf body = BUF_INIT;
	struct message m = build_message(params, &body);
	struct view_receivers all;
	int code = query_receivers(c, json_pack("{s:O}", "to", json_object_get(params, "to")), &who, &all);

	if (!code)
		code = sign_all(c, &all, &m, a, list);
	if (!code)
		code = rpc_call(c, "msg.submit", json_pack("{s:O}", "messages", list), 0, ret);
	if (!code)
		json_array_extend(json_object_get(*ret, "failed"), all.left_out);
	buf_deinit(&body);
	json_decref(who);
	json_decref(list);
	return code;
}
