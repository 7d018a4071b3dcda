/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/reply.h"

#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "cli/ui/risks.h"

int reply_fail(struct cli *c, const char *method, const struct view_error *error)
{
	return out_fail(c, CLI_PROTOCOL, NULL, REPLY_INVALID_FORMAT, method, error->text);
}

json_t *reply_try(struct cli *c, const char *method, json_t *take_params)
{
	json_t *result = NULL;
	char reason[32];

	return rpc_try(c, method, take_params, 0, &result, reason) ? NULL : result;
}

int reply_print(struct cli *c, const char *method, json_t *take_params, out_printer *print)
{
	json_t *result;
	int code = rpc_call(c, method, take_params, 0, &result);

	return code ? code : out_result(c, result, CLI_OK, print);
}

int reply_require(struct cli *c, const char *method, json_t *take_params)
{
	json_t *result = NULL;
	int code = rpc_call(c, method, take_params, 0, &result);

	json_decref(result);
	return code;
}

int reply_fetch_verdict(struct cli *c, json_t **ret_status)
{
	int code = rpc_call(c, "node.status", NULL, 0, ret_status);

	if (code || risks_are_reported(*ret_status))
		return code;
	json_decref(*ret_status);
	return out_fail_error(
		c, RPC_ERR_UNSUPPORTED, RPC_HINT_OLDER_DAEMON, NULL, "p2posd is too old to list its problems");
}

int reply_fetch_status(struct cli *c, struct view_status *ret)
{
	struct view_error error;
	json_t *reply = NULL;
	int code = rpc_call(c, "node.status", NULL, 0, &reply);

	if (!code && view_decode_status(reply, ret, &error))
		code = reply_fail(c, "node.status", &error);
	json_decref(reply);
	return code;
}

int reply_fetch_members(struct cli *c, struct view_members *ret)
{
	struct view_error error;
	json_t *reply = NULL;
	int code = rpc_call(c, "member.list", NULL, 0, &reply);

	if (!code && view_decode_members(reply, ret, &error))
		code = reply_fail(c, "member.list", &error);
	json_decref(reply);
	return code;
}

int reply_fetch_member(struct cli *c, const char *peer, struct view_member_details *ret)
{
	struct view_error error;
	json_t *reply = NULL;
	int code = rpc_call(c, "member.get", json_pack("{s:s}", "peer", peer), 0, &reply);

	if (!code && view_decode_member_details(reply, ret, &error))
		code = reply_fail(c, "member.get", &error);
	json_decref(reply);
	return code;
}
