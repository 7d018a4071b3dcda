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
#include "proto/base/plain.h"
#include "proto/base/text.h"
#include "proto/multi/endpoint.h"
#include "proto/multi/ip.h"

#define BYTES_MAX  ((size_t)1 << 20) /* a larger file is refused */
#define FIELD_SIZE 200               /* a longer address leaves no room for a peer ID in a multiaddr */
#define SEPARATORS " \t,;"

struct reader {
	struct cli *c;
	const char *file;
	size_t line;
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

static int read_address(const struct reader *r, char *address, struct listed_host *h)
{
	struct endpoint_addrs addrs;
	struct endpoint e;
	const char *problem;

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
		return refuse_line(r, "'%s' is an address, but the name must come first", name);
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

/* `line` has no comment, and is modified. */
static int read_line(struct reader *r, char *line)
{
	struct listed_host h = {.line = r->line};
	char fields[3][FIELD_SIZE] = {[2] = "voting"};
	size_t count = 0;
	int code;

	while (line) {
		struct bytes field;

		if (plain_word(bytes_str(strsep(&line, SEPARATORS)), &field)) /* it is empty */
			continue;
		if (field.len >= 2 && field.at[0] == '"' && field.at[field.len - 1] == '"') /* from a spreadsheet */
			field = bytes_of(field.at + 1, field.len - 2);
		if (count == 3)
			return refuse_line(r, "unexpected fourth field '%.*s'", (int)field.len, (const char *)field.at);
		if (!text_copy(fields[count], FIELD_SIZE, field))
			return refuse_line(r, "a field is longer than %d characters", FIELD_SIZE - 1);
		count++;
	}
	if (count == 0)
		return 0;
	code = read_name(r, fields[0], &h);
	if (code)
		return code;
	if (count == 1)
		return refuse_line(r, "%s has no address", h.name);
	h.is_non_voting = strcasecmp(fields[2], "non-voting") == 0;
	if (!h.is_non_voting && strcasecmp(fields[2], "voting") != 0)
		return refuse_line(r, "unexpected third field '%s': the role must be voting or non-voting", fields[2]);
	code = read_address(r, fields[1], &h);
	return code ? code : add_host(r, &h);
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
