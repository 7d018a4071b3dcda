/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/local/host_list.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "cli/local/secret.h"
#include "cli/ui/out.h"
#include "proto/base/mem.h"
#include "proto/base/normalize.h"
#include "proto/base/text.h"
#include "proto/multi/endpoint.h"
#include "proto/multi/ip.h"

#define BYTES_MAX  ((size_t)1 << 20) /* a larger file is refused */
#define FIELD_SIZE 200               /* a longer address leaves no room for a peer ID in a multiaddr */
#define FIELDS_MAX 6                 /* three headings of two words; a line with more is refused */
#define SEPARATORS " \t,;"

enum column { COLUMN_NAME, COLUMN_ADDRESS, COLUMN_ROLE, COLUMNS };

static const char *const headings[COLUMNS] = {
	[COLUMN_NAME] = " name host hostname host_name server node ",
	[COLUMN_ADDRESS] = " address addr ip ip_address ipv4 ipv6 ",
	[COLUMN_ROLE] = " role ",
};

struct fields {
	char at[FIELDS_MAX][FIELD_SIZE];
	size_t count;
};

struct reader {
	struct cli *c;
	const char *file;
	size_t line;
	bool has_header;
	size_t position[COLUMNS]; /* of each column, according to the header */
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
		json_pack("{s:I}", "line", (json_int_t)r->line), "%s: line %zu: %s", r->file, r->line,
		buf_cstr(&escaped));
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
	char *slash = strchr(address, '/'), *end;
	struct maddr_ip ip;
	unsigned long bits;

	if (!slash || !isdigit((unsigned char)slash[1]) || !ip_parse(bytes_of(address, (size_t)(slash - address)), &ip))
		return 0;
	bits = strtoul(slash + 1, &end, 10);
	if (*end || bits > (ip.family == 4 ? 32 : 128))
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
		if (is_loopback(h) != is_loopback(other))
			return refuse_line(r, "%s has a loopback address, which other machines cannot reach",
				is_loopback(h) ? h->name : other->name);
	}
	r->list.hosts[r->list.count++] = *h;
	r->list.voter_count += !h->is_non_voting;
	return 0;
}

/* `line` is modified. */
static int split_line(const struct reader *r, char *line, struct fields *f)
{
	while (line) {
		struct bytes field;

		if (plain_word(bytes_str(strsep(&line, SEPARATORS "\"")), &field)) /* it is empty; spreadsheets add quotes */
			continue;
		if (f->count == FIELDS_MAX)
			return refuse_line(r, "unexpected fourth field '%s'", f->at[3]);
		if (!text_copy(f->at[f->count++], FIELD_SIZE, field))
			return refuse_line(r, "a field is longer than %d characters", FIELD_SIZE - 1);
	}
	return 0;
}

/* Returns COLUMNS if the word is not a heading. */
static enum column find_heading(const char *word)
{
	char padded[FIELD_SIZE + 2];
	enum column column = COLUMN_NAME;

	(void)snprintf(padded, sizeof(padded), " %s ", word);
	while (column < COLUMNS && !strcasestr(headings[column], padded))
		column++;
	return column;
}

/* Returns false unless the line is a header. Adjacent words for one column, as in "IP address", are one heading. */
static bool read_header(struct reader *r, const struct fields *f)
{
	bool is_present[COLUMNS] = {0};
	size_t count = 0;

	r->position[COLUMN_ROLE] = 2;
	for (size_t i = 0; i < f->count; i++) {
		const enum column column = find_heading(f->at[i]);

		if (column == COLUMNS)
			return false;
		if (is_present[column] && r->position[column] + 1 != count)
			return false;
		if (!is_present[column])
			r->position[column] = count++;
		is_present[column] = true;
	}
	r->has_header = is_present[COLUMN_NAME] && is_present[COLUMN_ADDRESS];
	return r->has_header;
}

/* /etc/hosts lists the short name after the full one. The short one is what `hostname` prints. */
static void remove_full_name(struct fields *f)
{
	const size_t len = strlen(f->at[2]);

	if (len == 0 || strncasecmp(f->at[1], f->at[2], len) != 0 || f->at[1][len] != '.')
		return;
	memmove(f->at[1], f->at[2], (FIELDS_MAX - 2) * sizeof(f->at[0]));
	f->count--;
}

static int read_host(struct reader *r, struct fields *f)
{
	const bool is_address_first = !r->has_header && is_ip_address(f->at[0]);
	const size_t by_content[COLUMNS] = {is_address_first, !is_address_first, 2};
	const size_t *position = r->has_header ? r->position : by_content;
	const char *role = f->at[position[COLUMN_ROLE]];
	struct listed_host h = {.line = r->line};
	int code;

	if (is_address_first)
		remove_full_name(f);
	if (f->count > COLUMNS)
		return refuse_line(r, "unexpected fourth field '%s'", f->at[3]);
	if (position[COLUMN_NAME] >= f->count)
		return refuse_line(r, "'%s' has no name", f->at[0]);
	code = read_name(r, f->at[position[COLUMN_NAME]], &h);
	if (code)
		return code;
	if (position[COLUMN_ADDRESS] >= f->count)
		return refuse_line(r, "%s has no address", h.name);
	h.is_non_voting = strcasecmp(role, "non-voting") == 0;
	if (*role && !h.is_non_voting && strcasecmp(role, "voting") != 0)
		return refuse_line(r, "unexpected field '%s': the role must be voting or non-voting", role);
	code = read_address(r, f->at[position[COLUMN_ADDRESS]], &h);
	return code ? code : add_host(r, &h);
}

/* `line` has no comment, and is modified. */
static int read_line(struct reader *r, char *line)
{
	struct fields f = {0};
	int code = split_line(r, line, &f);

	if (code || f.count == 0)
		return code;
	if (r->list.count == 0 && !r->has_header && read_header(r, &f))
		return 0;
	return read_host(r, &f);
}

static int read_lines(struct reader *r, const char *text)
{
	int code = 0;

	for (r->line = 1; !code && *text; r->line++) {
		char *line = xstrndup(text, strcspn(text, "#\r\n"));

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
	if (code)
		host_list_deinit(&r.list);
	else
		*ret = r.list;
	return code;
}

void host_list_deinit(struct host_list *l)
{
	free(l->hosts);
	*l = (struct host_list){0};
}
