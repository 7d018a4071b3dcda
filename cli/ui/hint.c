/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/hint.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"

#define PROGRAM "p2posctl"
#define LONGER_LIMIT "--timeout 1m"

static char *added_options, *longer_limit;
static bool (*needs_options)(const char *arguments);

void hint_set_options(const char *options, bool (*applies)(const char *arguments))
{
	free(added_options);
	added_options = xstrdup(options);
	needs_options = applies;
}

void hint_set_longer_limit(const char *option)
{
	free(longer_limit);
	longer_limit = xstrdup(option);
}

static bool begins_command(const char *text, const char *at)
{
	if (at[strlen(PROGRAM)] != ' ')
		return false;
	if (at - text < 2)
		return at == text;
	return strncmp(at - 2, ": ", 2) == 0 || strncmp(at - 2, "  ", 2) == 0;
}

/* Whether "on NAME, " begins at `at`, and does not continue a sentence. */
static bool begins_with_server(const char *text, const char *at)
{
	const char *before = at;

	while (before > text && before[-1] == ' ')
		before--;
	if (before > text && isalnum((unsigned char)before[-1]))
		return false;
	if (strncasecmp(at, "on ", 3) != 0)
		return false;
	return at[3 + strcspn(at + 3, " ,")] == ',';
}

static bool ends_with_label(const char *text, const char *end)
{
	/* A label may be removed only when the daemon of the previous release no longer sends it. */
	static const char *const labels[] = {"on that server", "on that node", "on the holder", "on a member",
		"on an existing member"};

	for (size_t i = 0; i < sizeof(labels) / sizeof(labels[0]); i++) {
		const size_t len = strlen(labels[i]);

		if ((size_t)(end - text) >= len && strncasecmp(end - len, labels[i], len) == 0)
			return true;
	}
	return false;
}

static bool is_for_another_node(const char *text, const char *at)
{
	while (at > text && strchr(": \n", at[-1]))
		at--;
	if (ends_with_label(text, at))
		return true;
	while (at > text) {
		at--;
		if (*at == ';' || *at == '\n' || strncmp(at, ". ", 2) == 0)
			return false;
		if (begins_with_server(text, at))
			return true;
	}
	return false;
}

const char *hint_put(struct buf *out, const char *text)
{
	const char *rest = text, *at;

	while (added_options && (at = strstr(rest, PROGRAM))) {
		const char *arguments = at + strlen(PROGRAM);

		(void)buf_put(out, bytes_of(rest, (size_t)(arguments - rest)));
		if (begins_command(text, at) && needs_options(arguments))
			(void)buf_put_str(out, is_for_another_node(text, at) ? " --host SERVER" : added_options);
		rest = arguments;
	}
	at = longer_limit ? strstr(rest, LONGER_LIMIT) : NULL;
	if (at && strcmp(at, LONGER_LIMIT) == 0)
		(void)buf_printf(out, "%.*s%s", (int)(at - rest), rest, longer_limit);
	else
		(void)buf_put_str(out, rest);
	return buf_cstr(out);
}

const char *hint_adapt_sudo(struct buf *out, const char *text)
{
	static const char advice[] = "use sudo";

	for (const char *at; (at = strstr(text, advice)); text = at + strlen(advice))
		(void)buf_printf(out, "%.*suse --sudo", (int)(at - text), text);
	(void)buf_put_str(out, text);
	return buf_cstr(out);
}

void hint_printf(const char *fmt, ...)
{
	struct buf out = BUF_INIT;
	va_list ap;
	char *text;

	va_start(ap, fmt);
	if (vasprintf(&text, fmt, ap) < 0)
		text = xstrdup(fmt);
	va_end(ap);
	(void)fputs(hint_put(&out, text), stdout);
	buf_deinit(&out);
	free(text);
}
