/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/author.h"

#include <assert.h>
#include <stdio.h>

#include "proto/base/text.h"

#define PREFIX    "by "
#define SEPARATOR ": "

static bool is_name_char(uint8_t c)
{
	return c >= ' ' && c <= '~' && c != ':';
}

/* `s` points into valid UTF-8. */
static bool is_control(const uint8_t *s)
{
	if (s[0] == 0xc2) /* C1 */
		return s[1] < 0xa0;
	if (s[0] == 0xe2 && s[1] == 0x80) /* U+2028 to U+202E: line separators and bidirectional overrides */
		return s[2] >= 0xa8 && s[2] <= 0xae;
	if (s[0] == 0xe2 && s[1] == 0x81) /* U+2066 to U+2069: bidirectional isolates */
		return s[2] >= 0xa6 && s[2] <= 0xa9;
	return s[0] < ' ' || s[0] == 0x7f;
}

bool author_reason_is_valid(struct bytes reason)
{
	if (reason.len > AUTHOR_REASON_MAX || !text_is_utf8(reason))
		return false;
	for (size_t i = 0; i < reason.len; i++)
		if (is_control(reason.at + i))
			return false;
	return true;
}

const char *author_write(struct author a, char to[AUTHOR_TEXT_SIZE])
{
	if (a.reason.len)
		(void)snprintf(to, AUTHOR_TEXT_SIZE, PREFIX "%.*s" SEPARATOR "%.*s", (int)a.name.len, a.name.at,
			(int)a.reason.len, a.reason.at);
	else
		(void)snprintf(to, AUTHOR_TEXT_SIZE, PREFIX "%.*s", (int)a.name.len, a.name.at);
	return to;
}

const char *author_format(const char *name, const char *reason, char to[AUTHOR_TEXT_SIZE])
{
	const bool has_reason = reason && reason[0];
	char safe[AUTHOR_NAME_MAX + 1];

	assert(!has_reason || author_reason_is_valid(bytes_str(reason)));
	(void)text_copy(safe, sizeof(safe), bytes_str(name));
	for (char *at = safe; *at; at++)
		if (!is_name_char((uint8_t)*at))
			*at = '?';
	return author_write((struct author){bytes_str(safe), has_reason ? bytes_str(reason) : BYTES_NONE}, to);
}

static size_t measure_name(struct bytes text)
{
	size_t len = 0;

	while (len < text.len && is_name_char(text.at[len]))
		len++;
	return len;
}

static struct author validate(struct bytes name, struct bytes reason)
{
	if (name.len == 0 || name.len > AUTHOR_NAME_MAX || measure_name(name) != name.len)
		return (struct author){0};
	return (struct author){name, author_reason_is_valid(reason) ? reason : BYTES_NONE};
}

struct author author_parse(struct bytes text)
{
	struct bytes rest;
	size_t len;

	if (!bytes_starts(text, BYTES_LIT(PREFIX)))
		return (struct author){0};
	text = bytes_from(text, strlen(PREFIX));
	len = measure_name(text);
	rest = bytes_from(text, len);
	if (!bytes_starts(rest, BYTES_LIT(SEPARATOR)))
		return validate(text, BYTES_NONE);
	return validate(bytes_head(text, len), bytes_from(rest, strlen(SEPARATOR)));
}

static struct bytes read_text(const json_t *object, const char *key)
{
	const json_t *value = json_object_get(object, key);

	return bytes_of(json_string_value(value), json_string_length(value));
}

struct author author_read_fields(const json_t *object)
{
	return validate(read_text(object, "author"), read_text(object, "author_reason"));
}

json_t *author_add_fields(json_t *object, struct author a)
{
	if (a.name.len)
		json_object_set_new(object, "author", json_stringn((const char *)a.name.at, a.name.len));
	if (a.reason.len)
		json_object_set_new(object, "author_reason", json_stringn((const char *)a.reason.at, a.reason.len));
	return object;
}
