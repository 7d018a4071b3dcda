/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/document.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "cli/ui/escape.h"
#include "proto/base/unicode.h"

/* jansson has escaped everything below U+0020 inside strings. The other controls can occur only there. */
static void print_escaped(struct bytes text)
{
	size_t len;

	for (; text.len; text = bytes_from(text, len)) {
		const unsigned c = unicode_decode(text, &len);

		if (c >= ' ' && escape_is_control(c))
			printf("\\u%04X", c);
		else
			(void)fwrite(text.at, 1, len, stdout); /* the caller checks ferror() */
	}
}

bool document_print(const json_t *doc, size_t flags)
{
	char *text = json_dumps(doc, flags);

	if (!text)
		return false;
	if (isatty(STDOUT_FILENO))
		print_escaped(bytes_str(text));
	else
		(void)fputs(text, stdout);
	free(text);
	return putchar('\n') != EOF && !ferror(stdout);
}
