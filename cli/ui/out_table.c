/* SPDX-License-Identifier: Apache-2.0 */
/* Tables that fit the terminal, printed by libsmartcols. */
#include <assert.h>
#include <libsmartcols/libsmartcols.h>
#include <locale.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/ui/out.h"
#include "cli/ui/wrap.h"
#include "proto/base/mem.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/p2pos/short_id.h"

#define COLUMNS_MAX      16
#define HEADING_SIZE     32
#define COLUMN_WIDTH_MIN 8 /* below that a terminal is too narrow for tables */

struct out_table {
	struct libscols_table *table;
	const char *headings[COLUMNS_MAX]; /* in the order shown */
	size_t source[COLUMNS_MAX];        /* the place of each among the cells of a row */
	size_t columns;
	bool color, fits; /* to the terminal; in a pipe nothing is cut */
};

static bool is_optional(const char *heading)
{
	return heading[0] == '?';
}

static bool is_last(const char *heading)
{
	return strncmp(heading, OUT_LAST, strlen(OUT_LAST)) == 0;
}

static const char *heading_of(const struct out_table *t, size_t column, char to[HEADING_SIZE])
{
	const char *h = t->headings[column], *other = strchr(h, '|');

	if (is_last(h) && t->fits)
		return "PEER ID";
	if (is_last(h))
		return h[strlen(OUT_LAST)] ? h + strlen(OUT_LAST) : "NAME";
	if (other && t->fits)
		return other + 1;
	h += strspn(h, "?^");
	(void)snprintf(to, HEADING_SIZE, "%.*s", (int)strcspn(h, "|"), h);
	return to;
}

static void order_columns(struct out_table *t, const char *const *headings)
{
	for (; headings[t->columns]; t->columns++) {
		size_t at = t->columns;

		assert(at < COLUMNS_MAX);
		for (; at > 0 && t->fits && headings[t->columns][0] == '^'; at--)
			t->source[at] = t->source[at - 1];
		t->source[at] = t->columns;
	}
	for (size_t i = 0; i < t->columns; i++)
		t->headings[i] = headings[t->source[i]];
}

struct out_table *out_table_new(const struct cli *c, const char *const *headings)
{
	struct out_table *t = xcalloc(1, sizeof(*t));
	char heading[HEADING_SIZE];

	/* The library measures cells in the current locale, and in "C" it never finishes wrapping UTF-8 text. The
	 * user's own locale may not be installed. */
	(void)setlocale(LC_CTYPE, "C.UTF-8");
	t->table = scols_new_table();
	t->color = out_has_color(c);
	t->fits = c->tty;
	order_columns(t, headings);
	for (size_t i = 0; i < t->columns; i++)
		scols_table_new_column(t->table, heading_of(t, i, heading), 0, 0);
	scols_table_enable_colors(t->table, t->color);
	scols_table_set_column_separator(t->table, "  ");
	/* The cells are escaped here, because the library lets bidirectional controls pass. */
	scols_table_enable_noencoding(t->table, 1);
	/* In a pipe every cell is printed in full: a cut peer id would be worth nothing there. */
	if (!c->tty)
		scols_table_set_termforce(t->table, SCOLS_TERMFORCE_NEVER);
	return t;
}

void out_table_row(struct out_table *t, const char *const *cells)
{
	struct libscols_line *line = scols_table_new_line(t->table, NULL);
	struct buf safe = BUF_INIT;

	for (size_t i = 0; line && i < t->columns; i++) {
		const char *cell = cells[t->source[i]], *text = cell && *cell ? cell : "-";
		const char *color = t->color ? out_color(text) : NULL;

		buf_reset(&safe);
		wrap_escape(&safe, text);
		scols_line_set_data(line, i, buf_cstr(&safe));
		if (color)
			scols_cell_set_color(scols_line_get_cell(line, i), color);
	}
	buf_deinit(&safe);
}

/* What a cell may be cut to without becoming useless: "/ip4/192.0.2.7/tcp/4100" to "192.0.2.7:4100", a hash to
 * a beginning that every command takes, a time to its second. NULL: it stays. */
static const char *shorter(const char *text, char to[64])
{
	char family, host[46], port[6];
	int end = 0;
	wall_t at;

	if (sscanf(text, "/ip%c/%45[^/]/%*3[a-z]/%5[0-9]%n", &family, host, port, &end) == 3 && end)
		(void)snprintf(to, 64, family == '6' ? "[%s]:%s" : "%s:%s", host, port);
	else if (strlen(text) == 64 && strspn(text, "0123456789abcdef") == 64)
		(void)snprintf(to, 64, "%.12s", text);
	else if (strlen(text) > 20 && rfc3339_parse(bytes_str(text), &at) == 0)
		(void)snprintf(to, 64, "%.19sZ", text);
	else
		return NULL;
	return to;
}

static void shorten_cells(struct out_table *t)
{
	struct libscols_iter *i = scols_new_iter(SCOLS_ITER_FORWARD);
	struct libscols_line *line;
	char to[64];

	while (i && scols_table_next_line(t->table, i, &line) == 0)
		for (size_t k = 0; k < t->columns; k++) {
			const char *text = shorter(scols_cell_get_data(scols_line_get_cell(line, k)), to);

			if (text)
				scols_line_set_data(line, k, text);
		}
	scols_free_iter(i);
}

/* Of a column that is shown. */
static size_t width_of(const struct out_table *t, size_t column)
{
	struct libscols_iter *i = scols_new_iter(SCOLS_ITER_FORWARD);
	char heading[HEADING_SIZE];
	size_t width = strlen(heading_of(t, column, heading));
	struct libscols_line *line;

	while (i && scols_table_next_line(t->table, i, &line) == 0) {
		size_t len = (size_t)wrap_measure(scols_cell_get_data(scols_line_get_cell(line, column)));

		width = len > width ? len : width;
	}
	scols_free_iter(i);
	return width;
}

/* By how much the table is wider than the terminal; `ret_widest` is the widest column but the first in a
 * pipe, which identifies the row. */
static size_t excess(const struct out_table *t, size_t *ret_widest)
{
	size_t room = scols_table_get_termwidth(t->table), need = 0, widest = 0;

	for (size_t k = 0; k < t->columns; k++) {
		size_t width = width_of(t, k);

		if (scols_column_is_hidden(scols_table_get_column(t->table, k)))
			continue;
		need += width + (need ? 2 : 0);
		if (t->source[k] > 0 && width >= widest) {
			widest = width;
			*ret_widest = k;
		}
	}
	return need > room ? need - room : 0;
}

/* Lines of at most `width`, broken between words where there are some. */
static void fold(char *text, size_t width, struct buf *out)
{
	while ((size_t)wrap_measure(text) > width) {
		size_t n = wrap_find_break(text, (int)width, true);

		(void)buf_printf(out, "%.*s\n", (int)n, text);
		text += n + strspn(text + n, " ");
	}
	(void)buf_put_str(out, text);
}

static void fold_column(struct out_table *t, size_t column, size_t width)
{
	struct libscols_column *c = scols_table_get_column(t->table, column);
	struct libscols_iter *i = scols_new_iter(SCOLS_ITER_FORWARD);
	struct libscols_line *line;

	scols_column_set_flags(c, SCOLS_FL_WRAP);
	scols_column_set_safechars(c, "\n");
	scols_column_set_wrapfunc(c, scols_wrapnl_chunksize, scols_wrapnl_nextchunk, NULL);
	while (i && scols_table_next_line(t->table, i, &line) == 0) {
		char *text = xstrdup(scols_cell_get_data(scols_line_get_cell(line, column)));
		struct buf folded = BUF_INIT;

		fold(text, width, &folded);
		scols_line_set_data(line, column, buf_cstr(&folded));
		buf_deinit(&folded);
		free(text);
	}
	scols_free_iter(i);
}

/* Where no peer has a name, ids stand in front already. */
static void hide_last(struct out_table *t)
{
	struct libscols_iter *i = scols_new_iter(SCOLS_ITER_FORWARD);
	struct libscols_line *line;
	bool is_empty = is_last(t->headings[t->columns - 1]);

	while (i && scols_table_next_line(t->table, i, &line) == 0)
		is_empty &= strcmp(scols_cell_get_data(scols_line_get_cell(line, t->columns - 1)), "-") == 0;
	scols_free_iter(i);
	if (is_empty)
		scols_column_set_flags(scols_table_get_column(t->table, t->columns - 1), SCOLS_FL_HIDDEN);
}

static void fit(struct out_table *t)
{
	size_t widest = 0, width, over;

	hide_last(t);
	if (excess(t, &widest))
		shorten_cells(t);
	for (size_t k = t->columns; k-- > 0 && excess(t, &widest);)
		if (is_optional(t->headings[k]))
			scols_column_set_flags(scols_table_get_column(t->table, k), SCOLS_FL_HIDDEN);
	over = excess(t, &widest);
	width = over ? width_of(t, widest) : 0;
	if (over && width > over + COLUMN_WIDTH_MIN)
		fold_column(t, widest, width - over);
}

void out_table_print(struct out_table *t)
{
	if (t->fits)
		fit(t);
	scols_print_table(t->table);
	scols_unref_table(t->table);
	free(t);
}

const char *out_table_library_version(void)
{
	const char *version;

	(void)scols_get_library_version(&version);
	return version;
}
