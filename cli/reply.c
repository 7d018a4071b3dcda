/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/reply.h"

#include "cli/ui/out.h"

int reply_fail(struct cli *c, const char *method, const struct view_error *error)
{
	return out_fail(c, CLI_PROTOCOL, NULL, REPLY_INVALID_FORMAT, method, error->text);
}
