/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/canvas.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "cli/ui/escape.h"
#include "cli/ui/wrap.h"
#include "proto/base/mem.h"
#include "proto/base/unicode.h"

#define BAR      0x2581 /* the lowest block; the next seven are higher */
#define COLOR_MASK 3      /* the colour bits of a style */

static int clamp(int n, int max)
{
	return n < 1 ? 1 : n > max ? max : n;
}

void canvas_init(struct canvas *c, int width, int height)
{
	c->width = clamp(width, CANVAS_WIDTH_MAX);
	c->height = clamp(height, CANVAS_HEIGHT_MAX);
	c->cells = xcalloc((size_t)c->width * (size_t)c->height, sizeof(*c->cells));
	for (int i = 0; i < c->width * c->height; i++)
		c->cells[i].glyph = ' ';
}

void canvas_deinit(struct canvas *c)
{
	free(c->cells);
	*c = (struct canvas){0};
}

static const struct canvas_cell *row_at(const struct canvas *c, int row)
{
	return c->cells + (size_t)row * (size_t)c->width;
}

/* Overwriting one half of a wide character blanks the other. */
static void put_cell(struct canvas *c, int row, int col, unsigned style, uint32_t glyph)
{
	struct canvas_cell *cell;

	if (row < 0 || row >= c->height || col < 0 || col >= c->width)
		return;
	cell = &c->cells[(size_t)row * (size_t)c->width + (size_t)col];
	if (glyph && !cell->glyph && col > 0)
		cell[-1].glyph = ' ';
	if (col + 1 < c->width && !cell[1].glyph)
		cell[1].glyph = ' ';
	*cell = (struct canvas_cell){glyph, style};
}

static uint32_t next_glyph(struct bytes *text)
{
	size_t len;
	unsigned c = unicode_decode(*text, &len);

	*text = bytes_from(*text, len);
	return escape_is_control(c) || (len == 1 && c >= 0x80) ? '?' : c;
}

static int measure(struct bytes text)
{
	int n = 0;

	while (text.len)
		n += unicode_width(next_glyph(&text));
	return n;
}

/* Combining marks have no cell of their own and are dropped. */
static int put_bytes(struct canvas *c, int row, int col, int room, unsigned style, struct bytes text)
{
	int len = measure(text), end, last;

	room = room < c->width - col ? room : c->width - col;
	end = col + room;
	last = len > room && room > 4 ? end - 2 : end;
	while (text.len) {
		uint32_t glyph = next_glyph(&text);
		int width = unicode_width(glyph);

		if (col + width > last)
			break;
		for (int i = 0; i < width; i++)
			put_cell(c, row, col++, style, i ? 0 : glyph);
	}
	while (len > room && col < end)
		put_cell(c, row, col++, style, '.');
	return col;
}

int canvas_put(struct canvas *c, int row, int col, int room, unsigned style, const char *text)
{
	return put_bytes(c, row, col, room, style, bytes_str(text));
}

int canvas_put_wrapped(struct canvas *c, int row, int col, int rows, unsigned style, const char *text)
{
	int width = c->width > col ? c->width - col : 1, used = 0;

	while (*text && used < rows) {
		/* The last row gets all remaining text, so that truncation is marked with dots. */
		size_t n = used == rows - 1 ? strlen(text) : wrap_find_break(text, width, true);

		put_bytes(c, row + used++, col, width, style, bytes_of(text, n));
		text += n;
		text += strspn(text, " ");
	}
	return used;
}

void canvas_put_bar(struct canvas *c, int row, int col, unsigned style, int height)
{
	assert(height >= 0 && height < CANVAS_BARS);
	put_cell(c, row, col, style, (uint32_t)(BAR + height));
}

void canvas_mark_row(struct canvas *c, int row, unsigned style)
{
	for (int i = 0; row >= 0 && row < c->height && i < c->width; i++)
		c->cells[(size_t)row * (size_t)c->width + (size_t)i].style |= style;
}

/* ---- output ---- */

static void put_glyph(struct buf *out, uint32_t glyph, bool utf8)
{
	static const char ascii[CANVAS_BARS + 1] = "_.:-=+*#";

	if (glyph && glyph < 0x80)
		(void)buf_put_u8(out, (uint8_t)glyph);
	else if (!utf8)
		(void)buf_put_u8(out, glyph >= BAR && glyph < BAR + CANVAS_BARS ? (uint8_t)ascii[glyph - BAR] : '?');
	else if (glyph)
		(void)unicode_put(out, glyph);
}

/* Returns the length of a row without its invisible trailing spaces. */
static int visible_length(const struct canvas_cell *row, int width)
{
	while (width > 0 && row[width - 1].glyph == ' ' && !(row[width - 1].style & CANVAS_REVERSE))
		width--;
	return width;
}

void canvas_text(const struct canvas *c, struct canvas_caps caps, struct buf *out)
{
	for (int row = 0; row < c->height; row++) {
		const struct canvas_cell *cells = row_at(c, row);
		int len = c->width;

		while (len > 0 && cells[len - 1].glyph == ' ')
			len--;
		for (int i = 0; i < len; i++)
			put_glyph(out, cells[i].glyph, caps.utf8);
		(void)buf_put_u8(out, '\n');
	}
}

static void put_style(struct buf *out, unsigned style, bool color)
{
	static const char *const colors[] = {"", ";31", ";32", ";33"};

	(void)buf_printf(out, "\033[0%s%s%s%sm", style & CANVAS_BOLD ? ";1" : "", style & CANVAS_FAINT ? ";2" : "",
		style & CANVAS_REVERSE ? ";7" : "", color ? colors[style & COLOR_MASK] : "");
}

static void paint_row(const struct canvas *c, int row, struct canvas_caps caps, struct buf *out)
{
	const struct canvas_cell *cells = row_at(c, row);
	int len = visible_length(cells, c->width);
	unsigned style = CANVAS_PLAIN;

	(void)buf_printf(out, "\033[%d;1H", row + 1);
	for (int i = 0; i < len; i++) {
		if (cells[i].style != style)
			put_style(out, cells[i].style, caps.color);
		style = cells[i].style;
		put_glyph(out, cells[i].glyph, caps.utf8);
	}
	if (style != CANVAS_PLAIN)
		put_style(out, CANVAS_PLAIN, caps.color);
	/* After a full row the cursor stays on the last cell, which this sequence would erase. */
	if (len < c->width)
		(void)buf_put_str(out, "\033[K");
}

void canvas_paint(const struct canvas *c, const struct canvas *before, struct canvas_caps caps, struct buf *out)
{
	size_t row_bytes = (size_t)c->width * sizeof(*c->cells);

	if (before && (before->width != c->width || before->height != c->height))
		before = NULL;
	if (!before)
		(void)buf_put_str(out, "\033[0m\033[2J");
	for (int row = 0; row < c->height; row++)
		if (!before || memcmp(row_at(c, row), row_at(before, row), row_bytes) != 0)
			paint_row(c, row, caps, out);
}
