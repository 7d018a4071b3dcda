/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/hint.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"

#define PROGRAM "p2posctl"

static char *added_options;
static bool (*needs_options)(const char *arguments);

void hint_set_options(const char *options, bool (*applies)(const char *arguments))
{
	free(added_options);
	added_options = xstrdup(options);
	needs_options = applies;
}

static bool begins_command(const char *text, const char *at)
{
	if (at[strlen(PROGRAM)] != ' ')
		return false;
	if (at - text < 2)
		return at == text;
	return strncmp(at - 2, ": ", 2) == 0 || strncmp(at - 2, "  ", 2) == 0;
}

/* Looks for the word "on" in the clause before the command. The daemon's hints have no other mark. */
static bool is_for_another_node(const char *text, const char *at)
{
	while (at > text && strchr(": \n", at[-1]))
		at--;
	while (at > text) {
		at--;
		if (*at == ';' || *at == '\n' || strncmp(at, ". ", 2) == 0)
			return false;
		if (at > text && !strchr(" \n", at[-1]))
			continue;
		if (strncasecmp(at, "on any ", 7) == 0 || strncasecmp(at, "on this ", 8) == 0)
			return false;
		if (strncasecmp(at, "on ", 3) == 0)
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
