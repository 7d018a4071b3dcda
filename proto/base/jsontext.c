/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/base/jsontext.h"

#include <stdio.h>
#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/number.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"

json_t *jsontext_parse(struct bytes text)
{
	return json_loadb((const char *)text.at, text.len, JSON_REJECT_DUPLICATES, NULL);
}

static void replace_error(struct bytes text, size_t at, const char *what, json_error_t *error)
{
	size_t line_start = 0;

	error->line = 1;
	for (size_t i = 0; i < at; i++) {
		error->line += text.at[i] == '\n';
		line_start = text.at[i] == '\n' ? i + 1 : line_start;
	}
	error->column = 1 + (int)unicode_count(bytes_of(text.at + line_start, at - line_start));
	(void)snprintf(error->text, sizeof(error->text), "JSON does not allow %s; remove it", what);
}

/* Only the text that jansson has read is searched, so an earlier error stands. */
void jsontext_explain_error(struct bytes text, json_error_t *error)
{
	size_t comma = 0; /* the last token, if it is a comma */
	bool is_quoted = false;

	for (size_t i = 0; i < text.len && i < (size_t)error->position; i++) {
		uint8_t c = text.at[i], next = i + 1 < text.len ? text.at[i + 1] : 0;

		if (is_quoted) {
			i += c == '\\';
			is_quoted = c != '"';
		} else if (c == '#' || (c == '/' && (next == '/' || next == '*'))) {
			replace_error(text, i, "a comment", error);
			return;
		} else if (comma && (c == '}' || c == ']')) {
			replace_error(text, comma, "a trailing comma", error);
			return;
		} else if (c > ' ') {
			comma = c == ',' ? i : 0;
			is_quoted = c == '"';
		}
	}
}

bool jsontext_is_quoted_number(const json_t *v)
{
	json_t *inner = json_is_string(v) ? json_loads(json_string_value(v), JSON_DECODE_ANY, NULL) : NULL;
	bool is_number = json_is_number(inner);

	json_decref(inner);
	return is_number;
}

json_t *jsontext_from_word(const char *word)
{
	int64_t n;

	return number_parse_signed(text_trim(bytes_str(word)), &n) ? json_integer(n) : json_string(word);
}

struct sink {
	struct buf *out;
	bool is_full;
};

/* jansson ignores a failure while it writes a key, so the failure is remembered. */
static int append(const char *at, size_t len, void *arg)
{
	struct sink *sink = arg;

	sink->is_full = sink->is_full || buf_put(sink->out, bytes_of(at, len)) != 0;
	return sink->is_full ? -1 : 0;
}

int jsontext_put(struct buf *out, const json_t *v)
{
	const size_t flags = JSON_COMPACT | JSON_ENCODE_ANY | JSON_REAL_PRECISION(12);
	struct sink sink = {.out = out};

	return json_dump_callback(v, append, &sink, flags) ? P2P_ERR_TOO_LARGE : 0;
}

int jsontext_put_string(struct buf *out, struct bytes text)
{
	json_t *v = json_stringn_nocheck(text.len ? (const char *)text.at : "", text.len);
	int err = jsontext_put(out, v);

	json_decref(v);
	return err;
}

json_t *jsontext_get(const json_t *object, struct bytes key)
{
	char *name = xstrndup((const char *)key.at, key.len);
	json_t *value = json_object_get(object, name);

	free(name);
	return value;
}

void jsontext_set(json_t *object, struct bytes key, json_t *take_value)
{
	char *name = xstrndup((const char *)key.at, key.len);

	json_object_set_new(object, name, take_value);
	free(name);
}
