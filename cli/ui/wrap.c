/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/wrap.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/ui/escape.h"
#include "cli/ui/hint.h"
#include "cli/ui/screen.h"
#include "proto/base/mem.h"
#include "proto/base/unicode.h"
#include "proto/diagnose/remedy.h"

#define WIDTH_MIN      20 /* a narrower terminal wraps the lines by itself */
#define COMMAND_INDENT 2

void wrap_escape(struct buf *out, const char *text)
{
	struct buf safe = BUF_INIT;
	bool is_utf8 = screen_is_utf8();

	escape_text(&safe, bytes_str(text), false);
	for (size_t i = 0; i < safe.len; i++)
		if (is_utf8 || safe.data[i] < 0x80)
			(void)buf_put_u8(out, safe.data[i]);
		else
			(void)buf_printf(out, "\\x%02x", safe.data[i]);
	buf_deinit(&safe);
}

int wrap_measure(const char *text)
{
	int columns = 0;
	size_t len;

	for (struct bytes rest = bytes_str(text); rest.len; rest = bytes_from(rest, len))
		columns += unicode_width(unicode_decode(rest, &len));
	return columns;
}

size_t wrap_find_break(const char *text, int width, bool may_split)
{
	struct bytes all = bytes_str(text);
	size_t best = 0, len;
	int used = 0, previous = 0;

	for (size_t at = 0; at < all.len; at += len) {
		int columns = unicode_width(unicode_decode(bytes_from(all, at), &len));

		if (at > 0 && columns > 0 && (text[at] == ' ' ? text[at - 1] != ' ' : columns == 2 || previous == 2))
			best = at;
		used += columns;
		previous = columns;
		if (used > width && best)
			return best;
		if (used > width && may_split && at > 0)
			return at;
	}
	return all.len;
}

/* `mark` ends each line that is continued. */
static void put_lines(struct buf *out, const char *lead, const char *text, int width, const char *mark)
{
	struct buf safe = BUF_INIT;
	int indent = wrap_measure(lead), room = width - indent < WIDTH_MIN ? WIDTH_MIN : width - indent;
	const char *rest;

	wrap_escape(&safe, text);
	rest = buf_cstr(&safe);
	(void)buf_put_str(out, lead);
	while (wrap_measure(rest) > room) {
		size_t len = wrap_find_break(rest, room - (int)strlen(mark), false);
		const char *next = rest + len + strspn(rest + len, " ");

		if (!*next)
			break;
		(void)buf_printf(out, "%.*s%s\n%*s", (int)len, rest, mark, indent, "");
		rest = next;
	}
	(void)buf_printf(out, "%s\n", rest);
	buf_deinit(&safe);
}

void wrap_put(struct buf *out, const char *lead, const char *text, int width)
{
	put_lines(out, lead, text, width, "");
}

void wrap_put_advice(struct buf *out, const char *lead, const char *text, int width)
{
	struct buf blanks = BUF_INIT, extended = BUF_INIT;
	char *copy = xstrdup(hint_put(&extended, text)), *rest = copy;

	buf_deinit(&extended);
	(void)buf_printf(&blanks, "%*s", wrap_measure(lead) + COMMAND_INDENT, "");
	while (rest) {
		char *colon = remedy_find_command(rest), *end = colon ? strstr(colon, "; ") : NULL;

		if (colon)
			colon[1] = '\0';
		if (end)
			*end = '\0';
		wrap_put(out, rest == copy ? lead : buf_cstr(&blanks) + COMMAND_INDENT, rest, width);
		if (colon)
			put_lines(out, buf_cstr(&blanks), colon + 2, width, " \\");
		rest = end ? end + 2 : NULL;
	}
	buf_deinit(&blanks);
	free(copy);
}

static void print_wrapped(void (*put)(struct buf *, const char *, const char *, int), const char *lead, const char *text)
{
	struct buf out = BUF_INIT;
	int width, height;

	screen_size(&width, &height);
	put(&out, lead, text, width);
	(void)fputs(buf_cstr(&out), stdout);
	buf_deinit(&out);
}

void wrap_print(const char *lead, const char *text)
{
	print_wrapped(wrap_put, lead, text);
}

void wrap_print_advice(const char *lead, const char *text)
{
	print_wrapped(wrap_put_advice, lead, text);
}
