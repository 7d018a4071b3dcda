/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/plugin.h"

#include <stdio.h>

#include "cli/ui/escape.h"

enum plugin_state plugin_classify_error(int code)
{
	return code == CLI_UNAVAILABLE || code == CLI_TEMPFAIL ? PLUGIN_CRITICAL : PLUGIN_UNKNOWN;
}

void plugin_print(enum plugin_state state, const char *text)
{
	static const char *const names[] = {"OK", "WARNING", "CRITICAL", "UNKNOWN"};
	struct buf line = BUF_INIT;

	escape_text(&line, bytes_str(text), false);
	printf("P2POS %s: ", names[state]);
	for (const char *at = buf_cstr(&line); *at; at++)
		putchar(*at == '|' ? '/' : *at); /* a bar would begin the performance data */
	putchar('\n');
	buf_deinit(&line);
}
