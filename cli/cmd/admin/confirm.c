/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cmd/admin/confirm.h"

#include "cli/cmd/admin/change.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "proto/rpc/jsonrpc.h"
#include "proto/view/membership.h"
#include "proto/view/operation.h"

#define SETTLE_MS 5000 /* members that the change has brought back get this long to connect; then the command fails */
#define PAUSE_MS  200

int confirm_fail(struct cli *c, const char *what, const char *detail, const char *why)
{
	return out_fail_error(c, RPC_ERR_UNCONFIRMED, rpc_error_find(RPC_ERR_UNCONFIRMED)->hint,
		json_pack("{s:s?, s:b}", "detail", detail, "applied", 1),
		"%s is in force on this node and the members that connect to it, but needs a quorum to be confirmed: "
		"%s",
		what, why);
}

static bool is_unconfirmed(const struct rpc_reply *reply)
{
	if (reply->kind == RPC_REPLY_RESULT)
		return false;
	return reply->code == RPC_ERR_UNCONFIRMED || reply->code == RPC_ERR_SNAPSHOT_STALE;
}

/* In a cluster that cannot order changes, member.confirm succeeds without a confirmation. */
int confirm_require(struct cli *c, const char *what, json_t *published)
{
	const int64_t until = cli_clock_ms() + SETTLE_MS;
	struct rpc_reply reply;
	int code;

	if (view_read_confirmation(published).is_confirmed)
		return 0;
	while ((code = rpc_call_for_reply(c, "member.confirm", NULL, CHANGE_PUBLISH_MS, &reply)) == 0) {
		if (!is_unconfirmed(&reply) || cli_clock_ms() >= until)
			break;
		rpc_reply_deinit(&reply);
		cli_pause_ms(PAUSE_MS);
	}
	if (code)
		return code;
	if (reply.kind == RPC_REPLY_RESULT) {
		const struct view_confirmation now = view_read_confirmation(reply.result);

		json_object_update_new(published,
			json_pack("{s:b, s:s?}", "confirmed", now.is_confirmed, "unconfirmed_because", now.why_not));
	} else if (is_unconfirmed(&reply)) {
		code = confirm_fail(c, what, view_read_publish_error(reply.data).detail, reply.message);
	} else {
		code = rpc_fail(c, &reply);
	}
	rpc_reply_deinit(&reply);
	return code;
}
