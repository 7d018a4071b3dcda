/* SPDX-License-Identifier: Apache-2.0 */
/* member leave: asks the admins to remove this node. With --wait, it returns when the server can be shut down. */
#include <stdio.h>

#include "cli/cmd.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/hint.h"
#include "cli/ui/out.h"
#include "proto/view/operation.h"

#define POLL_MS     250
#define WAIT_MS     300000 /* the default of --timeout with --wait */
#define DAEMON_MS   60000  /* the default of --wait-daemon */
#define OPTIONAL_MS 3000   /* for a handover that the other voters can also make without this node */

static void print_leave(struct cli *c, json_t *r)
{
	(void)c;
	if (json_is_true(json_object_get(r, "removed")))
		printf("This node has been removed from the cluster.\n");
	else if (json_is_true(json_object_get(r, "leaving")))
		hint_printf("This node has requested to leave. It stays a member until an admin removes it:\n"
			"  p2posctl member remove %s --admin-key @admin.key\n", out_text(r, "peer_id"));
	else if (json_is_true(json_object_get(r, "changed")))
		printf("The request to leave has been withdrawn.\n");
	else
		printf("This node has no pending request to leave.\n");
}

/* Replaces `*reply`. */
static int call(struct cli *c, const char *method, json_t *take_params, json_t **reply)
{
	json_decref(*reply);
	*reply = NULL;
	return rpc_call(c, method, take_params, 0, reply);
}

/* With `is_check`, it only reads the state of the request. */
static int request_leave(struct cli *c, bool is_check, json_t **reply, struct view_leave *ret)
{
	struct view_error error;
	int code = call(c, "member.leave", json_pack("{s:b}", "check", is_check), reply);

	if (!code && view_decode_leave(*reply, ret, &error))
		code = reply_fail(c, "member.leave", &error);
	return code;
}

static int pause_until(struct cli *c, int64_t ends_at, const char *awaited)
{
	if (cli_clock_ms() >= ends_at)
		return out_fail_error(c, RPC_ERR_TIMEOUT, NULL, NULL, "timed out waiting for %s", awaited);
	cli_pause_ms(POLL_MS);
	return 0;
}

static int await_removal(struct cli *c, int64_t ends_at, json_t **reply, struct view_leave *leave)
{
	int code = request_leave(c, false, reply, leave);

	while (!code && !leave->is_removed) {
		if (!leave->is_leaving)
			return out_fail(c, CLI_FAILED, NULL, "the request to leave was withdrawn");
		code = pause_until(c, ends_at, "an admin to remove this node; the request to leave still stands");
		if (!code)
			code = request_leave(c, true, reply, leave);
	}
	return code;
}

/* Unlike `node drain --wait`, this does not take turns with other nodes, because their removal lowers the quorum. */
static int drain_and_leave(struct cli *c, int64_t ends_at, json_t **reply, struct view_leave *leave)
{
	int64_t left_ms = ends_at - cli_clock_ms();
	json_t *drained = NULL;
	int code = drain_safely(c, true, left_ms > 0 ? left_ms : 1, &drained);

	if (!code)
		out_warnings(c, drained);
	if (!code)
		code = await_removal(c, ends_at, reply, leave);
	/* The server may stay a member, or be added again. */
	if (view_read_change(drained) == VIEW_CHANGED)
		json_decref(reply_try(c, "node.undrain", NULL));
	json_decref(drained);
	return code;
}

static int await_handover(struct cli *c, int64_t ends_at, json_t **reply, struct view_leave *leave)
{
	int64_t optional_ends_at = cli_clock_ms() + OPTIONAL_MS;
	int code = 0;

	while (!code && !leave->is_handover_done) {
		if (!leave->is_removed)
			return out_fail(c, CLI_FAILED, NULL, "this node has become a member again");
		if (leave->is_handover_optional && cli_clock_ms() >= optional_ends_at)
			break;
		code = pause_until(c, ends_at, "the members to take over this node's votes; keep it running");
		if (!code)
			code = request_leave(c, true, reply, leave);
	}
	return code;
}

/* Suggests at least twice the time. */
static void advise_longer_limit(int64_t limit_ms)
{
	const long long minutes = limit_ms / 30000 + 1;
	char option[48];

	(void)snprintf(option, sizeof(option), "--timeout %lldm", minutes);
	hint_set_longer_limit(option);
}

static int leave_and_wait(struct cli *c, int64_t limit_ms, json_t **reply)
{
	int64_t ends_at = cli_clock_ms() + limit_ms;
	struct view_leave leave = {0};
	bool was_member;
	int code;

	advise_longer_limit(limit_ms);
	c->wait_ms = c->wait_ms < limit_ms ? c->wait_ms : limit_ms;
	c->timeout_ms = 0; /* it limits the whole wait, and not each call */
	code = request_leave(c, true, reply, &leave);
	was_member = !leave.is_removed;
	if (!code && was_member)
		code = drain_and_leave(c, ends_at, reply, &leave);
	if (!code)
		code = await_handover(c, ends_at, reply, &leave);
	if (!code)
		json_object_set_new(*reply, "changed", json_boolean(was_member));
	return code;
}

int cmd_member_leave(struct cli *c)
{
	json_t *reply = NULL, *self = NULL;
	int64_t limit_ms = c->has_timeout ? c->timeout_ms : WAIT_MS;
	int code;

	if (cli_given(c, "wait") && !c->wait_ms)
		c->wait_ms = DAEMON_MS;
	if (cli_given(c, "wait") && !cli_given(c, "cancel"))
		code = leave_and_wait(c, limit_ms, &reply);
	else
		code = call(c, "member.leave", json_pack("{s:b}", "cancel", cli_given(c, "cancel")), &reply);
	if (!code)
		code = call(c, "node.id", NULL, &self);
	if (code) {
		json_decref(reply);
		return code;
	}
	json_object_set(reply, "peer_id", json_object_get(self, "peer_id"));
	json_decref(self);
	return out_result(c, reply, CLI_OK, print_leave);
}
