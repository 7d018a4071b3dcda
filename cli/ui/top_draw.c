/* SPDX-License-Identifier: Apache-2.0 */
/* Renders the live view. The verdict and the problems come first and always fit. Services, leases and members follow,
 * and the events get the remaining rows. */
#include <stdio.h>
#include <string.h>

#include "cli/ui/hint.h"
#include "cli/ui/out.h"
#include "cli/ui/overview.h"
#include "cli/ui/risks.h"
#include "cli/ui/roles.h"
#include "cli/ui/top.h"
#include "proto/base/rfc3339.h"

#define STATE_WIDTH 7
#define SEEN_WIDTH  6
#define RTT_WIDTH   7
#define VIA_WIDTH   4
#define PLOT_WIDTH_MIN  10
#define ERROR_WIDTH_MIN 12 /* an error that is cut shorter is useless */
#define CELL_WIDTH_MAX 24 /* in the tables of services and leases */
#define ROWS_RESERVED   6  /* for the heading, a gap and the first members */
#define MEMBER_ROWS_MIN 4  /* including the heading; they have priority over events */
#define RISKS_SHOWN     2
#define LOW_HEIGHT      16 /* up to this height, services and leases are hidden and no rows are reserved for events */

/* The drawing position on a canvas. */
struct page {
	struct top *t;
	struct canvas *c;
	int row, end; /* the next row; the row after the last usable one */
};

static int rows_left(const struct page *p)
{
	return p->end - p->row;
}

static void add_gap(struct page *p)
{
	p->row += p->c->height > LOW_HEIGHT;
}

/* Draws and frees `text`. It is wrapped to at most `rows` rows, and to fewer on a low screen. */
static void put_line(struct page *p, int rows, unsigned style, struct buf *text)
{
	int most = p->c->height / 8;

	rows = rows < most ? rows : most > 1 ? most : 1;
	rows = rows < rows_left(p) ? rows : rows_left(p);
	p->row += canvas_put_wrapped(p->c, p->row, 0, rows, style, buf_cstr(text));
	buf_deinit(text);
}

static unsigned style_of(const char *state)
{
	if (strcmp(state, "OK") == 0 || strcmp(state, "online") == 0 || strcmp(state, "ok") == 0)
		return CANVAS_GREEN;
	if (strcmp(state, "critical") == 0 || strcmp(state, "offline") == 0)
		return CANVAS_RED | CANVAS_BOLD;
	return strcmp(state, "self") == 0 ? CANVAS_PLAIN : CANVAS_YELLOW;
}

/* ---- verdict and problems ---- */

static bool is_uncertain(const struct top *t)
{
	return t->daemon_error[0] || t->is_stale;
}

static void draw_header(struct page *p, const json_t *verdict)
{
	const json_t *node = json_object_get(p->t->status, "node"), *cluster = json_object_get(p->t->status, "cluster");
	const char *state = is_uncertain(p->t) ? "unknown" : overview_get_label(verdict);
	char text[128], right[128], at[RFC3339_SIZE], online[ROLES_TEXT_SIZE], age[32];
	int width = p->c->width, col = canvas_put(p->c, p->row, 0, 24, CANVAS_BOLD, out_text(cluster, "id")) + 2, len;

	rfc3339_text(p->t->now, at);
	len = snprintf(right, sizeof(right), "%s  %.8sZ", p->t->paused ? "PAUSED" : out_text(node, "name"), at + 11);

	col = canvas_put(p->c, p->row, col, 16, style_of(state) | CANVAS_BOLD, state) + 2;
	if (width < 72 && !roles_are_used(cluster))
		(void)snprintf(online, sizeof(online), "%lld/%lld online", out_number(cluster, "online"),
			out_number(cluster, "members"));
	else
		(void)roles_describe_online(cluster, "servers", online);
	(void)snprintf(text, sizeof(text), "%s, need %lld", online, out_number(cluster, "quorum"));
	if (p->t->is_stale)
		(void)snprintf(text, sizeof(text), "last update %s ago", out_span(p->t->age_ms / 1000, age));
	if (p->t->is_stale || (!p->t->daemon_error[0] && out_number(cluster, "members")))
		col = canvas_put(p->c, p->row, col, width, CANVAS_PLAIN, text) + 2;
	if (col + len <= width)
		canvas_put(p->c, p->row, width - len, len, p->t->paused ? CANVAS_REVERSE : CANVAS_PLAIN, right);
	p->row++;
}

static void draw_verdict(struct page *p, const json_t *verdict)
{
	const char *level = out_text(verdict, "level"), *code = out_text(verdict, "code");
	struct buf text = BUF_INIT;

	(void)buf_put_str(&text, out_text(verdict, "text"));
	/* The text of no_tolerance says it already. */
	if (json_is_string(json_object_get(verdict, "tolerance_text")) && strcmp(code, "no_tolerance") != 0)
		(void)buf_printf(&text, "; %s", out_text(verdict, "tolerance_text"));
	put_line(p, 2, strcmp(level, "ok") == 0 ? CANVAS_PLAIN : style_of(level), &text);
}

static void draw_forecast(struct page *p)
{
	json_t *lines = risks_describe_forecast(p->t->status);
	struct buf text = BUF_INIT;

	for (size_t i = 0; i < json_array_size(lines); i++)
		(void)buf_printf(&text, "%s%s", i ? "; " : "", json_string_value(json_array_get(lines, i)));
	if (text.len)
		put_line(p, 3, CANVAS_YELLOW, &text);
	json_decref(lines);
}

static void draw_remedy(struct page *p, const struct risks *list)
{
	const char *remedy = overview_find_advice(p->t);
	struct buf text = BUF_INIT;

	if (!remedy && list->count && !list->at[0].is_note)
		remedy = list->at[0].remedy;
	if (!remedy || (p->c->height <= LOW_HEIGHT && p->t->members))
		return;
	(void)hint_put(&text, remedy);
	put_line(p, 2, CANVAS_PLAIN, &text);
}

static void draw_risks(struct page *p, const struct risks *list)
{
	struct buf text = BUF_INIT;
	size_t count = 0;

	for (const struct risk *r = list->at; r < list->at + list->count; r++) {
		if (r->is_in_verdict || r->is_cause || ++count > RISKS_SHOWN)
			continue;
		(void)buf_put_str(&text, r->is_note ? "note: " : "! ");
		top_put_sentence(p->t, r->text, &text);
		put_line(p, 1, r->is_note ? CANVAS_PLAIN : CANVAS_YELLOW, &text);
	}
	if (count > RISKS_SHOWN) {
		(void)buf_printf(&text, "! and %zu more", count - RISKS_SHOWN);
		put_line(p, 1, CANVAS_YELLOW, &text);
	}
}

static void draw_problems(struct page *p)
{
	struct buf cause = BUF_INIT, offline = BUF_INIT;
	struct risks list = risks_list(p->t);

	if (overview_put_cause(p->t, &cause))
		put_line(p, 3, CANVAS_YELLOW, &cause);
	if (overview_put_offline(p->t, (size_t)p->c->width * (p->c->height <= LOW_HEIGHT ? 1 : 2), &offline))
		put_line(p, 2, CANVAS_RED, &offline);
	draw_remedy(p, &list);
	draw_risks(p, &list);
	risks_deinit(&list);
}

static void draw_pending(struct page *p)
{
	struct buf text = BUF_INIT;

	if (out_number(p->t->status, "pending") == 0)
		return;
	(void)buf_printf(&text, "pending join requests: %lld", out_number(p->t->status, "pending"));
	put_line(p, 1, CANVAS_YELLOW, &text);
}

/* ---- members ---- */

/* Returns the height of a bar. Each step is 1.5 times the previous one, starting from the best time. An offset hides
 * the small jitter of a LAN. */
static int bar_height(uint32_t us, uint32_t best)
{
	uint64_t noise_us = 300, limit = (best + noise_us) * 3 / 2;
	int height = 0;

	for (; height < CANVAS_BARS - 1 && us + noise_us >= limit; height++)
		limit = limit * 3 / 2;
	return height;
}

/* Draws the last minutes in `width` columns, newest on the right. `width` must divide RECENT_SLOTS. */
static void draw_plot(struct page *p, int row, int col, int width, const struct recent *plot)
{
	int64_t each = RECENT_SLOTS / width, newest = p->t->slot / each;
	uint32_t best = TOP_RTT_OFFLINE;

	for (int64_t s = p->t->slot - RECENT_SLOTS + 1; s <= p->t->slot; s++)
		best = recent_at(plot, s) && recent_at(plot, s) < best ? recent_at(plot, s) : best;
	for (int i = 0; i < width; i++) {
		int64_t from = (newest - width + 1 + i) * each;
		uint32_t us = 0;

		for (int64_t s = from; s < from + each; s++)
			if (s > p->t->slot - RECENT_SLOTS && recent_at(plot, s) > us)
				us = recent_at(plot, s);
		if (us == TOP_RTT_OFFLINE)
			canvas_put(p->c, row, col + i, 1, CANVAS_RED, "x");
		else if (us)
			canvas_put_bar(p->c, row, col + i, CANVAS_PLAIN, bar_height(us, best));
	}
}

/* Formats "/ip4/192.0.2.7/udp/4100/quic-v1" as "192.0.2.7:4100", optionally without the port. A relayed address becomes
 * "via NAME". */
static const char *format_address(const json_t *m, bool port, char to[64])
{
	const char *text = out_text(m, "address"), *relay = out_name(m, "relay_peer_id");
	char family[2], host[46], number[6];

	if (strstr(text, "/p2p-circuit"))
		(void)snprintf(to, 64, "via %.59s", relay ? relay : "a relay");
	else if (sscanf(text, "/ip%1[46]/%45[^/]/%*3[a-z]/%5[0-9]", family, host, number) != 3)
		(void)snprintf(to, 64, "%.63s", text);
	else if (!port)
		(void)snprintf(to, 64, "%s", host);
	else
		(void)snprintf(to, 64, family[0] == '6' ? "[%s]:%s" : "%s:%s", host, number);
	return to;
}

/* Column widths. A column that does not fit has width 0. */
struct columns {
	int name, role, seen, rtt, plot, via, address;
	bool port;
};

static int widest(const struct top *t, const char *(*of)(const json_t *m, bool port, char *to), bool port)
{
	const json_t *m;
	size_t i;
	int most = 7; /* at least as wide as the headings */

	json_array_foreach(json_object_get(t->status, "members"), i, m) {
		char text[64];
		int len = (int)strlen(of(m, port, text));

		most = len > most ? len : most;
	}
	return most;
}

static const char *name_of(const json_t *m, bool port, char *to)
{
	(void)port;
	return top_name(m, to);
}

/* The widest plot that divides the slots evenly. */
static int plot_width(int left)
{
	static const int widths[] = {60, 30, 20, 15, 12, 10, 6, 5};

	for (size_t i = 0; i < sizeof(widths) / sizeof(widths[0]); i++)
		if (widths[i] <= left)
			return widths[i];
	return 0;
}

/* Subtracts `width` and a separator from `left` and returns `width`, or returns 0 if less than `keep` would remain. */
static int reserve_column(int *left, int width, int keep)
{
	if (*left < width + 1 + keep)
		return 0;
	*left -= width + 1;
	return width;
}

static struct columns lay_out_columns(const struct top *t, int width, int least)
{
	struct columns c = {.name = widest(t, name_of, false), .port = true};
	int most = width < 100 ? 22 : 40, left;

	c.name = c.name > most ? most : c.name < least ? least : c.name;
	left = width - c.name - 1 - STATE_WIDTH;
	if (roles_are_used(json_object_get(t->status, "cluster")))
		c.role = reserve_column(&left, (int)strlen("non-voting"), 0);
	c.rtt = reserve_column(&left, RTT_WIDTH, 0);
	c.seen = reserve_column(&left, SEEN_WIDTH, 0);
	c.address = reserve_column(&left, widest(t, format_address, true), PLOT_WIDTH_MIN + 1 + VIA_WIDTH + 1);
	if (!c.address) {
		c.port = false;
		c.address = reserve_column(&left, widest(t, format_address, false), PLOT_WIDTH_MIN + 1);
	}
	c.via = reserve_column(&left, VIA_WIDTH, PLOT_WIDTH_MIN + 1);
	c.plot = plot_width(left - 1);
	return c;
}

static int put_right(struct page *p, int col, int width, unsigned style, const char *text)
{
	int len = (int)strlen(text);

	if (!width)
		return col;
	canvas_put(p->c, p->row, col + 1 + (len < width ? width - len : 0), width, style, text);
	return col + 1 + width;
}

static int put_left(struct page *p, int col, int width, unsigned style, const char *text)
{
	if (!width)
		return col;
	canvas_put(p->c, p->row, col + 1, width, style, text);
	return col + 1 + width;
}

static const char *via(const char *transport)
{
	return strcmp(transport, "quic-v1") == 0 ? "quic" : transport;
}

static void draw_member(struct page *p, const struct columns *w, size_t at)
{
	const json_t *m = json_array_get(json_object_get(p->t->status, "members"), at);
	const char *state = out_text(m, "state"), *error = json_string_value(json_object_get(m, "error"));
	bool self = strcmp(state, "self") == 0, is_offline = strcmp(out_member_state(m), "OFFLINE") == 0;
	bool selected = strcmp(out_text(m, "peer_id"), p->t->selected) == 0;
	char text[64];
	int col;

	col = put_left(p, -1, w->name, is_offline ? CANVAS_BOLD : CANVAS_PLAIN, top_name(m, text));
	if (selected)
		canvas_put(p->c, p->row, col, 1, CANVAS_PLAIN, ">");
	col = put_left(
		p, col, STATE_WIDTH, style_of(is_offline || self ? state : out_member_state(m)), out_member_state(m));
	col = put_left(p, col, w->role, CANVAS_PLAIN, roles_name(m));
	col = put_right(p, col, w->seen, CANVAS_PLAIN,
		self ? "-" : top_age(p->t, json_string_value(json_object_get(m, "last_seen_at")), text));
	col = put_right(p, col, w->rtt, CANVAS_PLAIN, out_ms(json_object_get(m, "rtt_ms"), text));
	if (w->plot) {
		draw_plot(p, p->row, col + 1, w->plot, &p->t->plots[at]);
		col += 1 + w->plot;
	}
	if (is_offline && error) { /* show the error in place of the connection */
		if (p->c->width - col > ERROR_WIDTH_MIN)
			(void)put_left(p, col, p->c->width - col - 1, CANVAS_RED, error);
	} else if (strcmp(state, "online") == 0 && !json_is_string(json_object_get(m, "transport")) &&
		   p->c->width - col > ERROR_WIDTH_MIN) {
		(void)put_left(p, col, p->c->width - col - 1, CANVAS_PLAIN, "seen indirectly");
	} else {
		col = put_left(p, col, w->via, CANVAS_PLAIN, via(out_text(m, "transport")));
		(void)put_left(p, col, w->address, CANVAS_PLAIN, format_address(m, w->port, text));
	}
	if (selected)
		canvas_mark_row(p->c, p->row, CANVAS_REVERSE);
	p->row++;
}

static void draw_headings(struct page *p, const struct columns *w, const char *title)
{
	int col = put_left(p, -1, w->name, CANVAS_BOLD, title);

	col = put_left(p, col, STATE_WIDTH, CANVAS_BOLD, "STATE");
	col = put_left(p, col, w->role, CANVAS_BOLD, "ROLE");
	col = put_right(p, col, w->seen, CANVAS_BOLD, "SEEN");
	col = put_right(p, col, w->rtt, CANVAS_BOLD, "RTT");
	col = put_left(p, col, w->plot, CANVAS_BOLD, w->plot < PLOT_WIDTH_MIN ? "5 MIN" : "LAST 5 MIN");
	col = put_left(p, col, w->via, CANVAS_BOLD, "VIA");
	(void)put_left(p, col, w->address, CANVAS_BOLD, "ADDRESS");
	p->row++;
}

/* Scrolls so that the selected member is visible. */
static void scroll_to(struct top *t, size_t shown)
{
	const json_t *members = json_object_get(t->status, "members");
	size_t last = t->members - shown;

	for (size_t i = 0; t->selected[0] && i < t->members; i++) {
		if (strcmp(out_text(json_array_get(members, t->order[i]), "peer_id"), t->selected) != 0)
			continue;
		if (i < t->first)
			t->first = i;
		else if (i >= t->first + shown)
			t->first = i - shown + 1;
		break;
	}
	t->first = t->first < last ? t->first : last;
}

static void draw_members(struct page *p, int rows)
{
	size_t shown = rows < 2 ? 0 : (size_t)rows - 1;
	char title[64] = "NODE";
	struct columns w;
	int least = 6;

	shown = shown < p->t->members ? shown : p->t->members;
	if (!shown)
		return;
	p->t->rows = shown;
	scroll_to(p->t, shown);
	if (shown < p->t->members) { /* the title has the same width at every scroll position */
		least = snprintf(title, sizeof(title), "NODE %zu-%zu/%zu", p->t->members, p->t->members, p->t->members);
		(void)snprintf(title, sizeof(title), "NODE %zu-%zu/%zu", p->t->first + 1, p->t->first + shown,
			p->t->members);
	}
	w = lay_out_columns(p->t, p->c->width, least);
	draw_headings(p, &w, title);
	for (size_t i = 0; i < shown; i++)
		draw_member(p, &w, p->t->order[p->t->first + i]);
}

/* ---- services and leases ---- */

enum { ROW_NAME, ROW_STATE, ROW_HOLDER, ROW_STANDBYS, ROW_SINCE, ROW_COLUMNS };

static const char *const row_keys[ROW_COLUMNS] = {"name", "state", "holder", "standbys", "since"};

static int measure_column(const json_t *rows, size_t shown, const char *key, const char *heading)
{
	size_t width = strlen(heading);

	for (size_t i = 0; i < shown; i++) {
		size_t len = strlen(out_text(json_array_get(rows, i), key));

		width = len > width ? len : width;
	}
	return width < CELL_WIDTH_MAX ? (int)width : CELL_WIDTH_MAX;
}

/* Problems come first in `take_rows`, so they are the ones that get the room. */
static void draw_rows(struct page *p, const char *noun, json_t *take_rows)
{
	size_t count = json_array_size(take_rows), most = (size_t)p->c->height / 8, shown = count < most ? count : most;
	char title[64];
	const char *const headings[ROW_COLUMNS] = {title, "STATE", "HOLDER", "STANDBYS", "SINCE"};
	int widths[ROW_COLUMNS], col = -1;

	if (!shown || p->c->height <= LOW_HEIGHT || rows_left(p) < (int)shown + ROWS_RESERVED) {
		json_decref(take_rows);
		return;
	}
	(void)snprintf(title, sizeof(title), shown < count ? "%s %zu/%zu" : "%s", noun, shown, count);
	for (int k = 0; k < ROW_COLUMNS; k++) {
		widths[k] = measure_column(take_rows, shown, row_keys[k], headings[k]);
		col = put_left(p, col, widths[k], CANVAS_BOLD, headings[k]) + 1;
	}
	p->row++;
	for (size_t i = 0; i < shown; i++, p->row++) {
		const json_t *row = json_array_get(take_rows, i);

		col = -1;
		for (int k = 0; k < ROW_COLUMNS; k++)
			col = put_left(p, col, widths[k], k == ROW_STATE ? style_of(out_text(row, "level")) : CANVAS_PLAIN,
				      out_text(row, row_keys[k])) + 1;
		if (json_is_string(json_object_get(row, "reason")))
			(void)put_left(p, col, p->c->width, CANVAS_PLAIN, out_text(row, "reason"));
	}
	add_gap(p);
	json_decref(take_rows);
}

/* ---- events ---- */

/* Draws the events, newest first. If `peer` is not NULL, only those about that peer are drawn. */
static void draw_events(struct page *p, const char *peer)
{
	const int indent = 10;
	json_t *events;

	if (rows_left(p) < 2)
		return;
	put_left(p, -1, p->c->width, CANVAS_BOLD, "RECENT EVENTS");
	p->row++;
	events = top_select_events(
		p->t, peer, (size_t)rows_left(p), p->c->width > indent ? (size_t)(p->c->width - indent) : 0);
	for (size_t i = 0; i < json_array_size(events) && rows_left(p) > 0; i++) {
		const json_t *e = json_array_get(events, i);
		struct buf text = BUF_INIT;
		char at[TOP_EVENT_TIME_SIZE];

		(void)top_put_event(p->t, e, &text);
		(void)put_left(p, -1, 8, CANVAS_FAINT, top_format_event_time(p->t, e, at));
		p->row += canvas_put_wrapped(
			p->c, p->row, indent, rows_left(p) < 2 ? 1 : 2, CANVAS_PLAIN, buf_cstr(&text));
		buf_deinit(&text);
	}
	json_decref(events);
}

/* ---- pages ---- */

/* On a low screen no rows are reserved for events. They get the rows that the members leave. */
static void draw_cluster(struct page *p)
{
	int kept = p->c->height > LOW_HEIGHT ? p->c->height / 8 + 2 : 0;

	add_gap(p);
	draw_rows(p, "SERVICE", overview_list_services(p->t));
	draw_rows(p, "LEASE", overview_list_leases(p->t));
	draw_members(p, rows_left(p) - kept >= MEMBER_ROWS_MIN ? rows_left(p) - kept
			: rows_left(p) < MEMBER_ROWS_MIN       ? rows_left(p)
							       : MEMBER_ROWS_MIN);
	p->row++;
	draw_events(p, NULL);
}

/* Draws the result of `explain` for the selected member. */
static void draw_member_page(struct page *p)
{
	const json_t *members = json_object_get(p->t->status, "members"), *line;
	const json_t *peer = json_object_get(p->t->member, "peer");
	struct buf text = BUF_INIT;
	bool is_member = false;
	size_t i;

	add_gap(p);
	for (i = 0; i < p->t->members; i++) {
		const json_t *m = json_array_get(members, i);
		char name[TOP_ID_SIZE];
		int width = plot_width(p->c->width);

		if (strcmp(out_text(m, "peer_id"), p->t->selected) != 0)
			continue;
		is_member = true;
		canvas_put(p->c, p->row++, 0, p->c->width, CANVAS_BOLD, top_name(m, name));
		canvas_put(p->c, p->row++, 0, p->c->width, CANVAS_PLAIN, p->t->selected);
		draw_plot(p, p->row, 0, width, &p->t->plots[i]);
		canvas_put(p->c, p->row++, width + 1, p->c->width, CANVAS_FAINT, "last 5 min");
	}
	if (!is_member) {
		canvas_put(p->c, p->row++, 0, p->c->width, CANVAS_PLAIN, p->t->selected);
		canvas_put(p->c, p->row++, 0, p->c->width, CANVAS_PLAIN, "is no longer a member");
	}
	add_gap(p);
	if (strcmp(out_text(peer, "peer_id"), p->t->selected) == 0)
		json_array_foreach(json_object_get(peer, "lines"), i, line) {
			top_put_sentence(p->t, json_string_value(line), &text);
			put_line(p, 3, CANVAS_PLAIN, &text);
		}
	add_gap(p);
	draw_events(p, p->t->selected);
}

static void draw_help(struct page *p)
{
	static const char *const lines[] = {
		"q            quit",
		"up, down     select a member (also page up, page down, home, end)",
		"enter        show the member's details; escape goes back",
		"s            sort by: problems first, name, highest RTT, last seen",
		"space        pause or resume",
		"h            show this help",
		"",
		"RTT is the latest round-trip time. The plot shows peak RTT over 5 min:",
		"each step up is about 1.5 times higher; x means offline.",
		"Times are UTC.",
	};

	add_gap(p);
	for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]) && rows_left(p) > 0; i++)
		p->row += lines[i][0] ? canvas_put_wrapped(
						p->c, p->row, 0, rows_left(p) < 2 ? 1 : 2, CANVAS_PLAIN, lines[i])
				      : 1;
}

static void draw_footer(struct page *p)
{
	static const char *const sorts[] = {"trouble", "name", "rtt", "seen"};
	char text[128];

	(void)snprintf(text, sizeof(text), "%s  h help  s sort: %s  space %s  %s", "q quit", sorts[p->t->sort],
		p->t->paused ? "resume" : "pause", p->t->page == TOP_CLUSTER ? "enter details" : "escape back");
	canvas_put(p->c, p->c->height - 1, 0, p->c->width, CANVAS_REVERSE, text);
	canvas_mark_row(p->c, p->c->height - 1, CANVAS_REVERSE);
}

void top_draw(struct top *t, struct canvas *c)
{
	struct page p = {.t = t, .c = c, .end = c->height - 1};
	const json_t *verdict = json_object_get(t->status, "verdict");
	bool is_hidden = t->is_stale && !t->paused; /* the user pauses the view in order to read it */

	draw_header(&p, verdict);
	if (t->daemon_error[0]) {
		struct buf text = BUF_INIT;

		(void)buf_put_str(&text, t->daemon_error);
		put_line(&p, 3, CANVAS_RED | CANVAS_BOLD, &text);
	} else if (t->page != TOP_HELP && !is_hidden) {
		draw_verdict(&p, verdict);
		draw_forecast(&p);
		draw_problems(&p);
		draw_pending(&p);
	}
	if (t->page == TOP_HELP)
		draw_help(&p);
	else if (t->page == TOP_CLUSTER && !is_hidden)
		draw_cluster(&p);
	else if (!is_hidden)
		draw_member_page(&p);
	for (int row = t->daemon_error[0] ? 2 : 1; is_uncertain(t) && row < c->height - 1; row++)
		canvas_mark_row(c, row, CANVAS_FAINT);
	draw_footer(&p);
}
