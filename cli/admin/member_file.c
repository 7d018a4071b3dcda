/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/admin/member_file.h"

#include <strings.h>

#include "cli/local/json_input.h"
#include "cli/local/secret.h"
#include "cli/ui/out.h"
#include "proto/base/normalize.h"
#include "proto/base/text.h"
#include "proto/multi/peer_id.h"
#include "proto/p2pos/member_list.h"
#include "proto/p2pos/short_id.h"

#define BYTES_MAX (2 * 1024 * 1024)
#define FULL_ID_MIN 46 /* the length of Qm… ids; shorter text may be an abbreviation */

/* Checks only the syntax. The daemon resolves abbreviated ids. */
static bool may_be_id(struct bytes word)
{
	struct peer_id ignored;
	struct short_id s;

	if (bytes_starts(word, BYTES_LIT(MEMBER_NON_VOTING)))
		word = bytes_from(word, strlen(MEMBER_NON_VOTING));
	if (peer_id_parse(word, &ignored) == 0)
		return true;
	if (word.len >= FULL_ID_MIN || short_id_parse(word, &s))
		return false;
	for (size_t i = 0; i < s.head.len + s.tail.len; i++) {
		uint8_t b = i < s.head.len ? s.head.at[i] : s.tail.at[i - s.head.len];

		if (!((b >= '0' && b <= '9') || (b >= 'A' && b <= 'Z') || (b >= 'a' && b <= 'z')))
			return false;
	}
	return true;
}

static int refuse_line(struct cli *c, const char *where, size_t line, const char *cause, struct bytes text)
{
	return out_fail_reason(c, CLI_DATAERR, 0, "data_invalid", "write one peer ID per line; # starts a comment",
		json_pack("{s:I}", "line", (json_int_t)line), "%s: line %zu %s: %.*s", where, line, cause,
		(int)text.len, (const char *)text.at);
}

/* Removes the first line from `rest` and returns it without its LF, CRLF or CR. */
static struct bytes next_line(struct bytes *rest)
{
	struct bytes line = *rest;
	size_t n = 0;

	while (n < rest->len && rest->at[n] != '\n' && rest->at[n] != '\r')
		n++;
	line.len = n;
	if (n < rest->len)
		n += rest->at[n] == '\r' && n + 1 < rest->len && rest->at[n + 1] == '\n' ? 2 : 1;
	*rest = bytes_from(*rest, n);
	return line;
}

/* Removes the first field from `rest` and returns it, without the quotes that spreadsheets add. */
static struct bytes next_field(struct bytes *rest)
{
	struct bytes field = BYTES_NONE;

	while (rest->len && !field.len) {
		size_t n = 0;

		while (n < rest->len && !strchr(" \t,;\"", rest->at[n]))
			n++;
		field = text_trim(bytes_head(*rest, n));
		*rest = bytes_from(*rest, n < rest->len ? n + 1 : n);
	}
	return field;
}

static bool is_role(struct bytes field, const char *role)
{
	return field.len == strlen(role) && strncasecmp((const char *)field.at, role, field.len) == 0;
}

static int read_lines(struct cli *c, const char *where, struct bytes text, json_t *to)
{
	for (size_t line = 1; text.len; line++) {
		struct bytes one = next_line(&text);
		const uint8_t *comment = memchr(one.at, '#', one.len);
		struct bytes rest = BYTES_NONE, id, role;

		if (comment)
			one.len = (size_t)(comment - one.at);
		(void)plain_word(one, &rest); /* it stays empty for an empty line */
		id = next_field(&rest);
		role = next_field(&rest);
		if (!id.len)
			continue;
		if (!may_be_id(id))
			return refuse_line(c, where, line, "is not a peer ID", one);
		if ((role.len && !is_role(role, "non-voting")) || next_field(&rest).len)
			return refuse_line(
				c, where, line, "has something other than non-voting after the peer ID", one);
		json_array_append_new(to,
			json_sprintf("%s%.*s", role.len ? MEMBER_NON_VOTING : "", (int)id.len, (const char *)id.at));
	}
	return 0;
}

int member_file_read(struct cli *c, const char *where, json_t **ret)
{
	struct buf text = BUF_WITH_MAX(BYTES_MAX);
	json_t *doc = NULL, *members;
	json_error_t error;
	int code = secret_read(c, "the member list", where, SECRET_PLAIN, &text);

	if (!code)
		doc = json_input_parse(buf_bytes(&text), JSON_REJECT_DUPLICATES, &error);
	if (!code && !doc && strspn(buf_cstr(&text) + strspn(buf_cstr(&text), " \t\r\n"), "{[") > 0)
		code = out_fail(c, CLI_DATAERR, NULL, "%s: line %d: %s", where, error.line, error.text);
	members = json_is_object(doc) ? json_object_get(doc, "members") : doc;
	if (json_is_array(members)) {
		*ret = json_incref(members);
	} else if (!code) {
		*ret = json_array();
		code = read_lines(c, where, buf_bytes(&text), *ret);
		if (code)
			json_decref(*ret);
	}
	json_decref(doc);
	buf_deinit(&text);
	return code;
}
