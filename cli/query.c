/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/query.h"

#include "cli/reply.h"
#include "cli/rpc.h"

static int reject_reply(struct cli *c, const char *method, json_t **reply, const struct view_error *error)
{
	json_decref(*reply);
	*reply = NULL;
	return reply_fail(c, method, error);
}

int query_history(struct cli *c, json_t **ret_reply, struct view_history *ret)
{
	struct view_error error;
	int code = rpc_call(c, "member.history", NULL, 0, ret_reply);

	if (!code && view_decode_history(*ret_reply, ret, &error))
		code = reject_reply(c, "member.history", ret_reply, &error);
	return code;
}

int query_requests(struct cli *c, json_t **ret_reply, struct view_requests *ret)
{
	struct view_error error;
	int code = rpc_call(c, "member.pending", NULL, 0, ret_reply);

	if (!code && view_decode_requests(*ret_reply, ret, &error))
		code = reject_reply(c, "member.pending", ret_reply, &error);
	return code;
}

int query_export(struct cli *c, json_t **ret_reply, struct view_export *ret)
{
	struct view_error error;
	int code = rpc_call(c, "member.export", NULL, 0, ret_reply);

	if (!code && view_decode_export(*ret_reply, ret, &error))
		code = reject_reply(c, "member.export", ret_reply, &error);
	return code;
}

int query_plan(struct cli *c, json_t *take_params, json_t **ret_reply, struct view_plan *ret)
{
	struct view_error error;
	int code = rpc_call(c, "member.plan", take_params, 0, ret_reply);

	if (!code && view_decode_plan(*ret_reply, ret, &error))
		code = reject_reply(c, "member.plan", ret_reply, &error);
	return code;
}

int query_receivers(struct cli *c, json_t *take_params, json_t **ret_reply, struct view_receivers *ret)
{
	struct view_error error;
	int code = rpc_call(c, "msg.receivers", take_params, 0, ret_reply);

	if (!code && view_decode_receivers(*ret_reply, ret, &error))
		code = reject_reply(c, "msg.receivers", ret_reply, &error);
	return code;
}
