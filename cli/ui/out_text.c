/* SPDX-License-Identifier: Apache-2.0 */
/* Text for people: tables by libsmartcols, ages, short peer ids, colour, questions. */
#include <assert.h>
#include <libsmartcols/libsmartcols.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/ui/out.h"
#include "cli/ui/wrap.h"
#include "proto/base/mem.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/p2pos/short_id.h"
#include "proto/rpc/events.h"

#define ANSWER_MAX       128
#define COLUMNS_MAX      16
#define HEADING_SIZE     32
#define COLUMN_WIDTH_MIN 8 /* below that a terminal is too narrow for tables */

const char *out_peer(const struct cli *c, const char *peer_id, char *to)
{
	if (!peer_id || !*peer_id)
		return "-";
	return c->tty && short_id_text(peer_id, to) ? to : peer_id;
}

const char *out_name(const json_t *o, const char *key)
{
	return event_name(o, key);
}

static const char *both(const struct cli *c, const char *name, const char *id, char *to)
{
	char shorter[64];

	if (!name)
		return out_peer(c, id, to);
	snprintf(to, OUT_WHO_SIZE, "%.64s (%.80s)", name, out_peer(c, id, shorter));
	return to;
}

const char *out_who(const struct cli *c, const json_t *o, const char *key, char *to)
{
	return both(c, out_name(o, key), out_text(o, key), to);
}

const char *out_place(const struct cli *c, const json_t *o, char *to)
{
	const char *relay = json_string_value(json_object_get(o, "relay_peer_id")), *name = out_name(o, "relay_peer_id");
	char id[64];

	if (!relay)
		return out_text(o, "address");
	snprintf(to, OUT_WHO_SIZE, "through %.80s", name ? name : out_peer(c, relay, id));
	return to;
}

const char *out_who_at(const struct cli *c, const json_t *o, const char *key, size_t i, char *to)
{
	char names[64];

	snprintf(names, sizeof(names), "%s_names", key);
	return both(c, json_string_value(json_array_get(json_object_get(o, names), i)),
		json_string_value(json_array_get(json_object_get(o, key), i)), to);
}

const char *out_first(const struct cli *c, const json_t *o, const char *key, char *to)
{
	const char *name = c->tty ? out_name(o, key) : NULL;

	return name ? name : out_peer(c, out_text(o, key), to);
}

const char *out_last(const struct cli *c, const json_t *o, const char *key, char *to)
{
	const char *name = out_name(o, key);

	if (!name)
		return "-";
	return c->tty ? out_peer(c, out_text(o, key), to) : name;
}

void out_whole(const struct cli *c, const char *label, const json_t *o)
{
	const char *id = out_text(o, "peer_id"), *name = out_name(o, "peer_id");
	int width = (int)strlen(label);

	if (name && c->tty && strlen(label) + strlen(id) + 1 + strlen(name) > 80)
		printf("%s%s\n%*s%s\n", label, id, width, "", name);
	else
		printf("%s%s %s\n", label, id, name ? name : "");
}

void out_contested(const json_t *members)
{
	const json_t *m;
	size_t i;

	json_array_foreach(members, i, m) {
		const char *name = out_name(m, "peer_id");
		int len = name ? (int)strcspn(name, "?") : 0;

		if (name && name[len])
			printf("\n%s: this name belonged to another member; if the change is intended: p2posctl member "
				"accept-name %.*s %s\n",
				name, len, name, out_text(m, "peer_id"));
	}
}

const char *out_span(int64_t s, char *to)
{
	long long t = (long long)s;

	if (t < 60)
		snprintf(to, 32, "%lld s", t);
	else if (t < 3600)
		snprintf(to, 32, "%lld min", t / 60);
	else if (t < 86400)
		snprintf(to, 32, "%lld h", t / 3600);
	else if (t < 30 * 86400)
		snprintf(to, 32, "%lld d %lld h", t / 86400, t % 86400 / 3600);
	else
		snprintf(to, 32, "%lld d", t / 86400);
	return to;
}

const char *out_time(const struct cli *c, const char *time, char *to)
{
	wall_t at;

	if (!time)
		return "-";
	if (!c->tty || strlen(time) <= 20 || rfc3339_parse(bytes_str(time), &at))
		return time;
	snprintf(to, 32, "%.19sZ", time);
	return to;
}

const char *out_age(const char *time, char *to)
{
	wall_t at;
	char span[32];
	int64_t ms;

	if (!time || rfc3339_parse(bytes_str(time), &at))
		return "-";
	ms = wall_diff_ms(cli_now(), at);
	if (ms < 0)
		ms = 0;
	snprintf(to, 32, "%.24s ago", out_span(ms / 1000, span));
	return to;
}

const char *out_text(const json_t *o, const char *key)
{
	const char *s = json_string_value(json_object_get(o, key));

	return s && *s ? s : "-";
}

long long out_number(const json_t *o, const char *key)
{
	return (long long)json_integer_value(json_object_get(o, key));
}

const char *out_ms(const json_t *v, char *to)
{
	double ms = json_number_value(v);

	if (!json_is_number(v))
		return "-";
	snprintf(to, 32, ms < 10 ? "%.2f ms" : ms < 100 ? "%.1f ms" : "%.0f ms", ms);
	return to;
}

struct out_table {
	struct libscols_table *table;
	const char *headings[COLUMNS_MAX]; /* in the order shown */
	size_t source[COLUMNS_MAX];        /* the place of each among the cells of a row */
	size_t columns;
	bool color, fits; /* to the terminal; in a pipe nothing is cut */
};

bool out_has_color(const struct cli *c)
{
	const char *no = getenv("NO_COLOR"), *term = getenv("TERM");

	if (c->color != CLI_COLOR_AUTO)
		return c->color == CLI_COLOR_ALWAYS;
	return c->tty && !(no && *no) && !(term && strcmp(term, "dumb") == 0);
}

const char *out_color(const char *state)
{
	static const struct {
		const char *state, *color;
	} colors[] = {
		{"healthy", "\033[32m"}, {"online", "\033[32m"}, {"degraded", "\033[31m"},
		{"OFFLINE", "\033[31m"}, {"unconfigured", "\033[33m"}, {"at risk", "\033[33m"},
		{"critical", "\033[31m"}, {"running", "\033[32m"}, {"held", "\033[32m"}, {"starting", "\033[33m"},
		{"paused", "\033[33m"}, {"NO HOLDER", "\033[31m"}, {"FAILING", "\033[31m"},
	};

	for (size_t i = 0; i < sizeof(colors) / sizeof(colors[0]); i++)
		if (strcmp(state, colors[i].state) == 0)
			return colors[i].color;
	return NULL;
}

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
		(void)wrap_measure(buf_cstr(&safe)); /* sets the locale in which the library measures it, too */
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
	char host[46], port[6];
	int family, end = 0;
	wall_t at;

	if (sscanf(text, "/ip%1d/%45[^/]/%*3[a-z]/%5[0-9]%n", &family, host, port, &end) == 3 && end)
		(void)snprintf(to, 64, family == 6 ? "[%s]:%s" : "%s:%s", host, port);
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

const char *out_member_state(const json_t *m)
{
	const char *state = out_text(m, "state");
	bool drained = json_is_string(json_object_get(m, "drained_at"));

	if (strcmp(state, "offline") == 0)
		return drained ? "away" : "OFFLINE";
	return drained && strcmp(state, "online") == 0 ? "drained" : state;
}

const char *out_state(const struct cli *c, const char *state)
{
	static char colored[64]; /* one at a time is printed */
	const char *word = strcmp(state, "offline") == 0 ? "OFFLINE" : state;
	const char *color = out_has_color(c) ? out_color(word) : NULL;

	if (!color)
		return word;
	snprintf(colored, sizeof(colored), "%s%.40s\033[0m", color, word);
	return colored;
}

static bool ask(const struct cli *c, const char *question, char *answer)
{
	if (c->no_input || !isatty(STDIN_FILENO))
		return false;
	fprintf(stderr, "%s ", question);
	fflush(stderr);
	if (!fgets(answer, ANSWER_MAX, stdin))
		answer[0] = '\0';
	answer[strcspn(answer, "\r\n")] = '\0';
	return true;
}

bool out_confirm(const struct cli *c, const char *question, bool *ret_asked)
{
	char answer[ANSWER_MAX];

	*ret_asked = ask(c, question, answer);
	return *ret_asked && (strcmp(answer, "y") == 0 || strcmp(answer, "yes") == 0);
}

bool out_confirm_word(const struct cli *c, const char *question, const char *word, bool *ret_asked)
{
	char answer[ANSWER_MAX];

	*ret_asked = ask(c, question, answer);
	return *ret_asked && strcmp(answer, word) == 0;
}
