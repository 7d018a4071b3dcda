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

const char *hint_put(struct buf *out, const char *text)
{
	const char *rest = text, *at;

	while (added_options && (at = strstr(rest, PROGRAM))) {
		const char *arguments = at + strlen(PROGRAM);

		(void)buf_put(out, bytes_of(rest, (size_t)(arguments - rest)));
		if (begins_command(text, at) && needs_options(arguments))
			(void)buf_put_str(out, added_options);
		rest = arguments;
	}
	(void)buf_put_str(out, rest);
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
