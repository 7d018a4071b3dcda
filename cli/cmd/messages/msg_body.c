/* SPDX-License-Identifier: Apache-2.0 */
/* msg_body.c: reads the text of `msg send`, and encodes a body for the daemon. */
#include <string.h>
#include <unistd.h>

#include "cli/cmd/messages/msg.h"
#include "cli/local/secret.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "proto/base/text.h"
#include "proto/p2pos/description.h"
#include "proto/p2pos/metadata.h"
#include "proto/view/operation.h"
#include "proto/view/peer.h"

/* a longer text is sent in base64, because JSON escapes could exceed the line limit of the socket */
#define PLAIN_MAX (200 * 1024)

int msg_put_body(struct cli *c, json_t *params, struct bytes body)
{
	struct buf encoded = BUF_INIT;

	if (body.len > MESSAGE_BODY_MAX)
		return out_fail(c, CLI_DATAERR, NULL, "the message is too large: %zu bytes, and the limit is %d",
			body.len, MESSAGE_BODY_MAX);
	if (body.len <= PLAIN_MAX && text_is_utf8(body) && !(body.len && memchr(body.at, '\0', body.len))) {
		json_object_set_new(params, "body", json_stringn((const char *)body.at, body.len));
		return 0;
	}
	(void)text_base64(&encoded, body); /* the buffer is unlimited, so this cannot fail */
	json_object_set_new(params, "body_base64", json_stringn((const char *)encoded.data, encoded.len));
	buf_deinit(&encoded);
	return 0;
}

/* A shortened ID does not count, because any short text could be one. */
static bool names_recipient(struct cli *c, const char *text)
{
	struct view_receivers all;
	struct view_error error;
	bool is_named = false;
	char reason[32];
	json_t *r;

	if (!metadata_name_is_valid(bytes_str(text)) && peer_id_parse(bytes_str(text), &(struct peer_id){0}))
		return false;
	if (rpc_try(c, "msg.receivers", json_pack("{s:[s]}", "to", text), 0, &r, reason))
		return false;
	if (view_decode_receivers(r, &all, &error) == 0) {
		const struct view_peer peer = view_read_peer(json_array_get(all.peers, 0));

		is_named = view_is_same(peer.id, text) || view_is_same(peer.name, text);
	}
	json_decref(r);
	return is_named;
}

/* A text such as load=3 is no selector unless a member has that tag. msg.receivers would wait for a quorum. */
static bool selects_member(struct cli *c, const char *text)
{
	const bool has_prefix = bytes_starts(bytes_str(text), BYTES_LIT(DESCRIPTION_GRANTED));
	struct metadata_tag tag;
	bool is_found;
	json_t *r;

	if (!description_parse_tag(has_prefix ? text + strlen(DESCRIPTION_GRANTED) : text, &tag))
		return false;
	r = reply_try(c, "member.list", NULL);
	is_found = view_lists_tag(r, tag);
	json_decref(r);
	return is_found;
}

int msg_read_body(struct cli *c, struct buf *out, int *ret_receivers)
{
	const char *last = c->argv[c->argc - 1];

	*ret_receivers = c->argc > 1 ? c->argc - 1 : 1;
	if (c->argc == 1 && isatty(STDIN_FILENO))
		return out_fail(c, CLI_USAGE, "p2posctl msg send ID \"the disk is full\"", "no message text was given");
	if (c->argc == 1 || strcmp(last, "-") == 0)
		return secret_read_bytes(c, "the message", "-", SECRET_MARKED, out);
	if (last[0] == '@')
		return secret_read_bytes(c, "the message", last, SECRET_MARKED, out);
	if (selects_member(c, last))
		return out_fail(c, CLI_USAGE,
			"add the text, or '' for none; a tag as the text can go on standard input",
			"'%s' selects recipients, but the last argument is the text", last);
	if (cli_given(c, "topic") && names_recipient(c, last))
		return out_fail(c, CLI_USAGE,
			"add the text, or '' for none; a name as the text can go on standard input",
			"'%s' is a recipient, but the last argument is the text", last);
	return buf_put_str(out, last) ? out_fail(c, CLI_DATAERR, NULL, "the message is too long") : 0;
}
