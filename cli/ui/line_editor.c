/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/line_editor.h"

#include "cli/ui/escape.h"
#include "proto/base/unicode.h"

enum { CTRL_D = 4, BACKSPACE = 8, CTRL_U = 21, CTRL_W = 23, ESCAPE = 27, DELETE = 127 };

static void drop_char(struct buf *b)
{
	if (b->len > 0)
		buf_truncate(b, unicode_head(buf_bytes(b), b->len - 1).len);
}

static void drop_word(struct buf *b)
{
	while (b->len && b->data[b->len - 1] == ' ')
		buf_truncate(b, b->len - 1);
	while (b->len && b->data[b->len - 1] != ' ')
		buf_truncate(b, b->len - 1);
}

/* Returns true if `key` is part of an escape sequence: ESC, '[' or 'O', parameters, and a final character. */
static bool skip_escape_sequence(struct line_editor *t, uint8_t key)
{
	if (key == ESCAPE) {
		t->sequence = 1;
		return true;
	}
	if (t->sequence == 0)
		return false;
	t->sequence = (t->sequence == 1 && (key == '[' || key == 'O')) || (t->sequence > 1 && key < 0x40) ? 2 : 0;
	return true;
}

enum line_editor_event line_editor_feed(struct line_editor *t, struct bytes *in)
{
	while (in->len) {
		uint8_t key = in->at[0];

		*in = bytes_from(*in, 1);
		if (skip_escape_sequence(t, key))
			continue;
		if (key == '\r' || key == '\n')
			return LINE_EDITOR_LINE;
		if (key == CTRL_D && t->text.len == 0)
			return LINE_EDITOR_EOF;
		if (key == BACKSPACE || key == DELETE)
			drop_char(&t->text);
		else if (key == CTRL_U)
			buf_reset(&t->text);
		else if (key == CTRL_W)
			drop_word(&t->text);
		else if (key >= 0x20 || key == '\t')
			(void)buf_put_u8(&t->text, key == '\t' ? ' ' : key); /* dropped if the line is full */
	}
	return LINE_EDITOR_MORE;
}

int line_editor_measure(struct bytes text)
{
	int n = 0;
	size_t len;

	for (; text.len; text = bytes_from(text, len))
		n += unicode_width(unicode_decode(text, &len));
	return n;
}

void line_editor_draw(const struct line_editor *t, const char *label, int width, struct buf *out)
{
	struct buf text = BUF_INIT;
	struct bytes rest;
	int columns, room = width - 1 - line_editor_measure(bytes_str(label));
	size_t len;

	escape_text(&text, buf_bytes(&t->text), false);
	rest = buf_bytes(&text);
	for (columns = line_editor_measure(rest); columns > room && rest.len; rest = bytes_from(rest, len))
		columns -= unicode_width(unicode_decode(rest, &len));
	(void)buf_put_str(out, label); /* the buffer is unlimited, so this cannot fail */
	(void)buf_put(out, rest);
	buf_deinit(&text);
}

/* Chinese and Japanese have no spaces: a line may end before any wide character, except for closing punctuation. */
static bool may_start_line(unsigned c)
{
	static const unsigned closing[] = {0x3001, 0x3002, 0x300d, 0xff01, 0xff09, 0xff0c, 0xff1a, 0xff1b, 0xff1f};

	for (size_t i = 0; i < sizeof(closing) / sizeof(closing[0]); i++)
		if (c == closing[i])
			return false;
	return unicode_width(c) == 2;
}

/* Returns the leading word, run of spaces or line feed. */
static struct bytes next_token(struct bytes text)
{
	size_t n, len;

	(void)unicode_decode(text, &n);
	if (text.at[0] != '\n')
		while (n < text.len && text.at[n] != '\n' && (text.at[n] == ' ') == (text.at[0] == ' ') &&
			!may_start_line(unicode_decode(bytes_from(text, n), &len)))
			n += len;
	return bytes_head(text, n);
}

static void new_line(int indent, int *at, struct buf *out)
{
	(void)buf_printf(out, "\n%*s", indent, "");
	*at = indent;
}

void line_editor_wrap(struct bytes text, int indent, int width, struct buf *out)
{
	struct bytes blanks = BYTES_NONE;
	int at = indent;

	while (text.len) {
		struct bytes piece = next_token(text);
		int columns = line_editor_measure(piece);
		size_t len;

		text = bytes_from(text, piece.len);
		if (piece.at[0] == ' ') {
			blanks = piece;
			continue;
		}
		if (piece.at[0] == '\n' || at + (int)blanks.len + columns > width) {
			blanks = BYTES_NONE;
			if (piece.at[0] == '\n' || at > indent)
				new_line(indent, &at, out);
		}
		if (piece.at[0] == '\n')
			continue;
		(void)buf_put(out, blanks); /* the buffer is unlimited, so this cannot fail */
		at += (int)blanks.len;
		blanks = BYTES_NONE;
		/* A word that is longer than a line is split. */
		for (; piece.len; piece = bytes_from(piece, len)) {
			columns = unicode_width(unicode_decode(piece, &len));
			if (at + columns > width && at > indent)
				new_line(indent, &at, out);
			(void)buf_put(out, bytes_head(piece, len));
			at += columns;
		}
	}
}
