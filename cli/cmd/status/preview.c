/* SPDX-License-Identifier: Apache-2.0 */
/* Shows what an operation would interrupt, before it is carried out. */
#include <stdio.h>
#include <string.h>

#include "cli/cmd.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "cli/ui/wrap.h"
#include "proto/view/operation.h"

/* The caller releases `*reply`, also after an error. */
static int fetch_check(struct cli *c, const char *operation, json_t **reply, struct view_safety *ret)
{
	const char *service = c->argc > 0 ? c->argv[0] : NULL, *peer = c->argc > 1 ? c->argv[1] : NULL;
	struct view_error error;
	int code = rpc_call(c, "node.check",
		json_pack("{s:s, s:s*, s:s*, s:o*}", "operation", operation, "service", service, "peer", peer, "force",
			drain_encode_force(c)),
		0, reply);

	if (!code && view_decode_safety(*reply, ret, &error))
		code = reply_fail(c, "node.check", &error);
	return code;
}

static void print_consequences(struct cli *c, json_t *check)
{
	const json_t *x;
	size_t i;

	(void)c;
	json_array_foreach (json_object_get(check, "consequences"), i, x)
		wrap_print(strcmp(out_text(x, "severity"), "info") == 0 ? "  " : "! ", out_text(x, "text"));
	puts("dry run: nothing was changed");
}

int preview_show(struct cli *c, const char *operation)
{
	struct view_safety safety = {0};
	json_t *reply = NULL;
	int code = fetch_check(c, operation, &reply, &safety);

	if (code) {
		json_decref(reply);
		return code;
	}
	if (safety.has_job && !cli_given(c, "wait") && !cli_given(c, "force")) /* only such a drain is refused */
		safety.is_safe = false;
	return out_result(c, reply, safety.is_safe ? CLI_OK : CLI_FAILED, print_consequences);
}
