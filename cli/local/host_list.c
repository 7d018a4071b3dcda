/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/local/host_list.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "cli/local/secret.h"
#include "cli/ui/out.h"
#include "proto/base/jsontext.h"
#include "proto/base/mem.h"
#include "proto/base/normalize.h"
#include "proto/base/number.h"
#include "proto/base/text.h"
#include "proto/multi/endpoint.h"
#include "proto/multi/ip.h"
#include "proto/p2pos/description.h"

#define BYTES_MAX  ((size_t)1 << 20) /* a larger file is refused */
#define FIELD_SIZE 200               /* a longer address leaves no room for a peer ID in a multiaddr */
#define FIELDS_MAX 64                /* a line with more is refused */
#define ABSENT     FIELDS_MAX        /* the position of a field that is always empty */
#define DELIMITERS "\t,;"
#define SEPARATORS " " DELIMITERS

/* These may precede the words of a heading, as in "Public IP". */
#define QUALIFIERS      " public private internal external primary instance machine vm host server node "
#define UNREAD_HEADINGS " port vote votes voter voting non-voting " /* ignoring these would give a wrong cluster */
#define OTHER_COLUMNS   "to have a column ignored, give it its own heading, as in Name,IP,Notes"

enum column { COLUMN_NAME, COLUMN_ADDRESS, COLUMN_ROLE, COLUMN_TAGS, COLUMNS };

static const char *const headings[COLUMNS] = {
	[COLUMN_NAME] = " name host hostname server node ",
	[COLUMN_ADDRESS] = " address addr ip ipaddress ipv4 ipv6 ",
	[COLUMN_ROLE] = " role ",
	[COLUMN_TAGS] = " tags ",
};

struct fields {
	char at[FIELDS_MAX + 1][FIELD_SIZE];
	size_t count;
};

struct header {
	size_t count; /* of its columns; 0 if the list has no header */
	size_t position[COLUMNS];
	bool is_ignored[FIELDS_MAX], has_ignored;
	char delimiter; /* NUL for spaces */
};

struct reader {
	struct cli *c;
	const char *file;
	size_t line;
	struct header header;
	bool may_be_title; /* the line is the first with text, and has no IP address */
	json_t *tags;      /* of the present line, until its server is added */
	struct host_list list;
};

__attribute__((format(printf, 2, 3))) static int refuse_line(const struct reader *r, const char *fmt, ...)
{
	struct buf escaped = BUF_INIT;
	char cause[2 * FIELD_SIZE];
	va_list args;
	int code;

	va_start(args, fmt);
	(void)vsnprintf(cause, sizeof(cause), fmt, args);
	va_end(args);
	(void)text_escape(&escaped, bytes_str(cause), sizeof(cause)); /* the cause may be an invisible character */
	code = out_fail_reason(r->c, CLI_DATAERR, 0, "data_invalid",
		"write one server per line, as NAME ADDRESS or NAME ADDRESS:PORT; # starts a comment",
		json_pack("{s:I}", "line", (json_int_t)r->line), "%s: line %zu: %s%s", r->file, r->line,
		buf_cstr(&escaped), r->may_be_title ? "; if this line is a title or a header, start it with #" : "");
	buf_deinit(&escaped);
	return code;
}

/* ---- addresses ---- */

static bool is_network(const struct maddr_ip *ip, unsigned long prefix_bits)
{
	const unsigned long bits = ip->family == 4 ? 32 : 128;

	for (unsigned long i = prefix_bits; i < bits; i++)
		if (ip->ip[i / 8] & (0x80 >> i % 8))
			return false;
	return prefix_bits + 1 < bits; /* the two longest prefixes have no network address */
}

/* Removes a prefix length, as `ip address` prints it. Anything else after a slash is left for the address parser. */
static int remove_prefix(const struct reader *r, char *address)
{
	char *slash = strchr(address, '/');
	struct maddr_ip ip;
	uint64_t bits;

	if (!slash || !ip_parse(bytes_of(address, (size_t)(slash - address)), &ip))
		return 0;
	if (!number_parse(bytes_str(slash + 1), ip.family == 4 ? 32 : 128, &bits))
		return 0;
	if (is_network(&ip, bits))
		return refuse_line(r, "'%s' is a network, not the address of a server", address);
	*slash = '\0';
	return 0;
}

/* It may have a port or a prefix length. */
static bool is_ip_address(const char *field)
{
	struct endpoint e;

	return !endpoint_parse(bytes_of(field, strcspn(field, "/")), &e) && !e.name.len;
}

static int read_address(const struct reader *r, char *address, struct listed_host *h)
{
	struct endpoint_addrs addrs;
	struct endpoint e;
	const char *problem;
	int code = remove_prefix(r, address);

	if (code)
		return code;
	for (char *p = address; *p; p++) /* so that a duplicate compares equal */
		*p = (char)tolower((unsigned char)*p);
	problem = endpoint_parse(bytes_str(address), &e);
	if (!problem)
		problem = endpoint_expand(&e, ENDPOINT_PORT_DEFAULT, &addrs);
	if (!problem)
		problem = maddr_fault(&addrs.at[1]);
	if (problem)
		return refuse_line(r, "'%s' %s", address, problem);
	/* Any other single word is probably the heading of a column. */
	if (e.name.len && !strchr(address, '.') && !metadata_name_eq(e.name, bytes_str(h->name)))
		return refuse_line(r, "'%s' is neither an IP address nor a full DNS name", address);
	h->port = e.has_port ? e.ip.port : ENDPOINT_PORT_DEFAULT;
	h->quic = addrs.at[0];
	h->tcp = addrs.at[1];
	return 0;
}

/* ---- lines ---- */

static int read_name(const struct reader *r, const char *name, struct listed_host *h)
{
	if (ip_parse(bytes_str(name), &(struct maddr_ip){0}))
		return refuse_line(r, "'%s' is an address, but a name is expected", name);
	if (!metadata_name_is_valid(bytes_str(name)))
		return refuse_line(r,
			"'%s' is not a valid name: use 1 to 63 characters from A-Z a-z 0-9 . _ -, "
			"starting with a letter or digit",
			name);
	(void)text_copy(h->name, sizeof(h->name), bytes_str(name)); /* a valid name fits */
	return 0;
}

static bool is_loopback(const struct listed_host *h)
{
	return maddr_reach(&h->tcp) == MADDR_REACH_LOOPBACK;
}

static int add_host(struct reader *r, const struct listed_host *h)
{
	if (r->list.count == HOST_LIST_MAX)
		return refuse_line(r, "the list has more than %d servers", HOST_LIST_MAX);
	for (size_t i = 0; i < r->list.count; i++) {
		const struct listed_host *other = &r->list.hosts[i];

		if (metadata_name_eq(bytes_str(h->name), bytes_str(other->name)))
			return refuse_line(r, "the name %s is already used in line %zu", h->name, other->line);
		if (maddr_eq(&h->tcp, &other->tcp))
			return refuse_line(r, "the address of %s is already used in line %zu", h->name, other->line);
		if (i == 0 && is_loopback(h) != is_loopback(other)) /* the others agree with the first */
			return refuse_line(r, "%s has a loopback address, which other machines cannot reach",
				is_loopback(h) ? h->name : other->name);
	}
	r->list.hosts[r->list.count] = *h;
	r->list.hosts[r->list.count++].tags = r->tags;
	r->tags = NULL;
	r->list.voter_count += !h->is_non_voting;
	return 0;
}

static int add_field(const struct reader *r, struct fields *f, struct bytes text)
{
	if (f->count == FIELDS_MAX)
		return refuse_line(r, "the line has more than %d fields", FIELDS_MAX);
	if (!text_copy(f->at[f->count++], FIELD_SIZE, text))
		return refuse_line(r, "a field is longer than %d characters", FIELD_SIZE - 1);
	return 0;
}

/* Splits at every separator, and skips empty fields. */
static int split_words(const struct reader *r, const char *line, struct fields *f)
{
	int code = 0;

	*f = (struct fields){0};
	while (!code && *line && *line != '#') {
		const size_t len = strcspn(line, SEPARATORS "\"#"); /* spreadsheets add quotes */
		struct bytes word;

		if (plain_word(bytes_of(line, len), &word) == 0)
			code = add_field(r, f, word);
		line += len ? len : 1;
	}
	return code;
}

/* Splits a line of CSV. The cell of an ignored column may have any text, including #. */
static int split_cells(const struct reader *r, const char *line, char delimiter, struct fields *f)
{
	*f = (struct fields){0};
	for (;; line++) {
		const bool is_ignored = f->count < r->header.count && r->header.is_ignored[f->count];
		const char *start = line + strspn(line, " ");
		bool is_quoted = false;
		struct bytes cell;
		int code;

		for (line = start; *line && (is_quoted || (*line != delimiter && (is_ignored || *line != '#'))); line++)
			is_quoted ^= *start == '"' && *line == '"';
		if (is_quoted)
			return refuse_line(r, "a quoted field does not end in this line");
		cell = text_trim(bytes_of(start, (size_t)(line - start)));
		if (*start == '"' && cell.at[cell.len - 1] == '"')
			cell = bytes_of(start + 1, cell.len - 2);
		if (plain_word(cell, &cell) || (is_ignored && cell.len >= FIELD_SIZE))
			cell = BYTES_LIT("");
		code = add_field(r, f, cell);
		if (code || *line != delimiter)
			return code;
	}
}

/* ---- the header ---- */

static bool is_listed(const char *list, const char *word)
{
	char padded[FIELD_SIZE + 2];

	(void)snprintf(padded, sizeof(padded), " %s ", word);
	return strcasestr(list, padded) != NULL;
}

/* Returns the column of which every word of the heading is a name, or COLUMNS. */
static enum column find_column(const char *heading)
{
	for (enum column column = COLUMN_NAME; column < COLUMNS; column++) {
		char copy[FIELD_SIZE], *rest = copy, *word;
		bool fits = true;

		(void)text_copy(copy, sizeof(copy), bytes_str(heading)); /* it is a field */
		while ((word = strsep(&rest, " _-")))
			fits &= is_listed(headings[column], word) || (rest && is_listed(QUALIFIERS, word));
		if (fits)
			return column;
	}
	return COLUMNS;
}

static bool is_one_heading(const char *first, const char *both)
{
	return find_column(both) < COLUMNS && (find_column(first) == COLUMNS || find_column(first) == find_column(both));
}

/* Without a delimiter, adjacent words for one column, as in "IP address", are one heading. */
static void join_headings(struct fields *f)
{
	size_t count = 0;

	for (size_t i = 0; i < f->count; i++) {
		char both[2 * FIELD_SIZE];

		(void)snprintf(both, sizeof(both), "%s %s", count ? f->at[count - 1] : "", f->at[i]);
		if (count > 0 && strlen(both) < FIELD_SIZE && is_one_heading(f->at[count - 1], both))
			memcpy(f->at[count - 1], both, FIELD_SIZE);
		else
			memmove(f->at[count++], f->at[i], FIELD_SIZE);
	}
	f->count = count;
}

static bool is_header(const struct fields *f)
{
	bool is_present[COLUMNS + 1] = {0};

	for (size_t i = 0; i < f->count; i++) {
		if (is_ip_address(f->at[i]))
			return false;
		is_present[find_column(f->at[i])] = true;
	}
	return is_present[COLUMN_NAME] && is_present[COLUMN_ADDRESS];
}

static int read_header(struct reader *r, const struct fields *f, char delimiter)
{
	struct header h = {.count = f->count, .delimiter = delimiter, .position = {ABSENT, ABSENT, ABSENT, ABSENT}};

	for (size_t i = 0; i < f->count; i++) {
		const enum column column = find_column(f->at[i]);

		if (is_listed(UNREAD_HEADINGS, f->at[i]))
			return refuse_line(r, "the column '%s' is not read: use ADDRESS:PORT and a column Role, or rename it",
				f->at[i]);
		if (column < COLUMNS && h.position[column] != ABSENT)
			return refuse_line(r, "either column '%s' or '%s' could be meant: delete or rename the other",
				f->at[h.position[column]], f->at[i]);
		if (column < COLUMNS)
			h.position[column] = i;
		h.is_ignored[i] = column == COLUMNS;
		h.has_ignored |= h.is_ignored[i];
	}
	if (h.position[COLUMN_ROLE] == ABSENT && !h.has_ignored) /* a role may follow all the same */
		h.position[COLUMN_ROLE] = h.count++;
	r->header = h;
	return 0;
}

/* Leaves the reader as it is unless the line is a header. */
static int try_header(struct reader *r, const char *line)
{
	const char delimiter = line[strcspn(line, DELIMITERS)];
	struct fields f;
	int code = delimiter ? split_cells(r, line, delimiter, &f) : split_words(r, line, &f);

	if (!code && !delimiter)
		join_headings(&f);
	return code || !is_header(&f) ? code : read_header(r, &f, delimiter);
}

/* ---- tags ---- */

static int add_tag(struct reader *r, const char *word)
{
	const size_t count = json_object_size(r->tags);
	struct metadata_tag tag;

	if (!description_parse_tag(word, &tag))
		return refuse_line(r, "'%s' is not a tag such as role=web%s", word,
			r->header.count > 0 ? "; to have a column Tags ignored, rename it" : "");
	if (!r->tags)
		r->tags = json_object();
	jsontext_set(r->tags, tag.key, json_string(word + tag.key.len + 1));
	if (json_object_size(r->tags) == count)
		return refuse_line(r, "the tag %.*s is given twice", (int)tag.key.len, word);
	if (!description_tags_are_valid(r->tags))
		return refuse_line(r, "a server can have at most %d tags, and %d bytes of them", METADATA_TAGS_MAX,
			METADATA_TAGS_BYTES_MAX);
	return 0;
}

/* A cell of CSV may have several. */
static int add_tags(struct reader *r, const char *field)
{
	struct fields words;
	int code = split_words(r, field, &words);

	for (size_t i = 0; !code && i < words.count; i++)
		code = add_tag(r, words.at[i]);
	return code;
}

/* Removes the tags at the end of a line from its fields. */
static int take_last_tags(struct reader *r, struct fields *f)
{
	int code = 0;

	while (!code && f->count > 0 && strchr(f->at[f->count - 1], '=') && !r->header.is_ignored[f->count - 1]) {
		code = add_tags(r, f->at[--f->count]);
		f->at[f->count][0] = '\0';
	}
	return code;
}

/* ---- servers ---- */

/* /etc/hosts lists the short name after the full one. The short one is what `hostname` prints. */
static void remove_full_name(struct fields *f)
{
	const size_t len = strlen(f->at[2]);

	if (len == 0 || strncasecmp(f->at[1], f->at[2], len) != 0 || f->at[1][len] != '.')
		return;
	memmove(f->at[1], f->at[2], (FIELDS_MAX - 2) * sizeof(f->at[0]));
	f->count--;
}

static int read_host(struct reader *r, const struct fields *f, const size_t position[COLUMNS])
{
	const char *name = f->at[position[COLUMN_NAME]], *role = f->at[position[COLUMN_ROLE]];
	struct listed_host h = {.line = r->line};
	char address[FIELD_SIZE];
	int code;

	memcpy(address, f->at[position[COLUMN_ADDRESS]], FIELD_SIZE);
	if (!*name)
		return refuse_line(r, "'%s' has no name", *address ? address : "the server");
	code = read_name(r, name, &h);
	if (code)
		return code;
	if (!*address)
		return refuse_line(r, "%s has no address", h.name);
	h.is_non_voting = strcasecmp(role, "non-voting") == 0;
	if (*role && !h.is_non_voting && strcasecmp(role, "voting") != 0)
		return refuse_line(r, "unexpected field '%s': the role must be voting or non-voting; " OTHER_COLUMNS, role);
	code = read_address(r, address, &h);
	if (!code)
		code = add_tags(r, f->at[position[COLUMN_TAGS]]);
	return code ? code : add_host(r, &h);
}

static int read_plain_row(struct reader *r, struct fields *words)
{
	const bool is_address_first = is_ip_address(words->at[0]);
	const int code = take_last_tags(r, words);

	if (code)
		return code;
	if (is_address_first)
		remove_full_name(words);
	if (words->count > COLUMN_TAGS)
		return refuse_line(r, "unexpected fourth field '%s'; " OTHER_COLUMNS, words->at[3]);
	return read_host(r, words, (const size_t[COLUMNS]){is_address_first, !is_address_first, 2, ABSENT});
}

/* A list that was typed may align its columns with any separators. That is unambiguous only without ignored columns. */
static int read_row(struct reader *r, const char *line)
{
	const struct header *h = &r->header;
	struct fields f = {0};
	int code = h->delimiter ? split_cells(r, line, h->delimiter, &f) : 0;
	const bool is_complete = *f.at[h->position[COLUMN_NAME]] && *f.at[h->position[COLUMN_ADDRESS]];
	const bool has_cells = h->delimiter && (is_complete || h->has_ignored);

	if (!code && !has_cells)
		code = split_words(r, line, &f);
	if (code)
		return code;
	while (f.count > h->count && !*f.at[f.count - 1])
		f.count--;
	if (!has_cells && h->has_ignored && f.count < h->count)
		return refuse_line(r, "the line has fewer fields than the header: separate the columns with commas");
	code = take_last_tags(r, &f);
	if (code)
		return code;
	if (f.count > h->count)
		return refuse_line(r, "the field '%s' has no heading", f.at[f.count - 1]);
	for (size_t i = 0; i < f.count; i++)
		if (h->is_ignored[i] && strncasecmp(f.at[i], "non", 3) == 0 && strcasestr(f.at[i], "vot"))
			return refuse_line(r, "'%s' is in a column that is not read: give it the heading Role", f.at[i]);
	return read_host(r, &f, h->position);
}

static int read_line(struct reader *r, const char *line)
{
	const char *start = line + strspn(line, SEPARATORS "\"");
	struct fields words;
	int code;

	if (plain_word(bytes_of(start, strcspn(start, "#")), &(struct bytes){0})) /* it is empty, or a comment */
		return 0;
	if (r->header.count > 0)
		return read_row(r, line);
	code = r->list.count == 0 ? try_header(r, line) : 0;
	if (code || r->header.count > 0)
		return code;
	code = split_words(r, line, &words);
	r->may_be_title = r->list.count == 0 && !is_ip_address(words.at[0]) && !is_ip_address(words.at[1]);
	return code ? code : read_plain_row(r, &words);
}

static int read_lines(struct reader *r, const char *text)
{
	int code = 0;

	for (r->line = 1; !code && *text; r->line++) {
		char *line = xstrndup(text, strcspn(text, "\r\n"));

		code = read_line(r, line);
		free(line);
		text += strcspn(text, "\r\n");
		if (*text == '\r')
			text++;
		if (*text == '\n')
			text++;
	}
	return code;
}

int host_list_read(struct cli *c, const char *where, struct host_list *ret)
{
	struct reader r = {.c = c, .file = where[0] == '@' ? where + 1 : where};
	struct buf text = BUF_WITH_MAX(BYTES_MAX);
	int code = secret_read(c, "the host list", where, SECRET_PLAIN, &text);

	if (strcmp(where, "-") == 0)
		r.file = "standard input";
	r.list.hosts = xcalloc(HOST_LIST_MAX, sizeof(*r.list.hosts));
	if (!code)
		code = read_lines(&r, buf_cstr(&text));
	if (!code && r.list.count == 0)
		code = out_fail(c, CLI_DATAERR, NULL, "%s lists no server", r.file);
	if (!code && r.list.voter_count == 0)
		code = out_fail(c, CLI_DATAERR, NULL, "%s lists no voting server", r.file);
	buf_deinit(&text);
	json_decref(r.tags);
	if (code)
		host_list_deinit(&r.list);
	else
		*ret = r.list;
	return code;
}

void host_list_deinit(struct host_list *l)
{
	for (size_t i = 0; i < l->count; i++)
		json_decref(l->hosts[i].tags);
	free(l->hosts);
	*l = (struct host_list){0};
}
