/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/log.h"

#include <stdarg.h>
#include <stdio.h>

#include "cli/ui/escape.h"
#include "cli/ui/journal.h"

void service_log(const struct cli *c, bool is_failure, const char *format, ...)
{
	struct buf line = BUF_INIT;
	char text[SERVICE_LOG_LINE_SIZE];
	va_list args;

	va_start(args, format);
	(void)vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	escape_text(&line, bytes_str(text), false);
	if (!c->quiet)
		fprintf(stderr, "%sservice %s: %s\n", is_failure ? journal_warning() : "", c->argv[0], buf_cstr(&line));
	buf_deinit(&line);
}
