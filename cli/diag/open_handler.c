/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/diag/open_handler.h"

#include <string.h>

#include "cli/ui/out.h"

bool open_handler_matches_all(const char *from)
{
	return strcmp(from, "@all") == 0 || strcmp(from, "@online") == 0;
}

void open_handler_warn(const struct cli *c)
{
	bool is_open = !cli_given(c, "from");
	const char *from;

	for (int n = 0; (from = cli_value_at(c, "from", n)); n++)
		is_open |= open_handler_matches_all(from);
	if (is_open)
		out_note(c, "warning: this handler " OPEN_HANDLER_TEXT "; to require a signature, use --from admins");
}
