/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cmd/service/move_target.h"

#include <string.h>

#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "proto/rpc/jsonrpc.h"
#include "proto/service/postgres/status.h"
#include "proto/view/node.h"
#include "proto/view/service.h"

#define TARGET_POLL_MS   100
#define TARGET_SETTLE_MS 2000  /* between a copy that has caught up and the report of a ready standby */
#define TARGET_HOOK_MS   20000 /* a hook may fail for ever; the move is then refused with its error */
#define TARGET_REPEATS   3

/* In the order of preference among several possible targets. */
enum target_state {
	TARGET_SETTLED,
	TARGET_UNREADY,
	TARGET_HOOK_FAILED,
	TARGET_HOOK_PENDING,
	TARGET_UNDRAINED, /* its supervisor still reports the drain */
	TARGET_JOINING,
};

static enum target_state classify_target(const struct view_candidate *x)
{
	struct pg_status status;

	if (!x->is_online || x->is_drained || (x->state != REPORT_NOT_READY && x->state != REPORT_STOPPING))
		return TARGET_UNREADY;
	if (pg_status_decode(view_find_detail(x, PG_STATUS_KEY), &status) && status.is_joining)
		return TARGET_JOINING;
	if (x->is_ready_but_drained)
		return TARGET_UNDRAINED;
	if (!view_find_detail(x, REPORT_LACKS_DATA_KEY))
		return TARGET_UNREADY;
	return report_read_hook(x->details, x->state) == REPORT_HOOK_FAILED ? TARGET_HOOK_FAILED : TARGET_HOOK_PENDING;
}

/* `peer_id` may be NULL for any standby. TARGET_SETTLED: no wait would change the answer to a move. */
static enum target_state read_target(struct cli *c, const char *name, const char *peer_id)
{
	enum target_state state = TARGET_SETTLED;
	struct view_service service = {0};
	struct view_error error;
	bool is_ready = false;
	char reason[32];
	json_t *reply;

	if (rpc_try(c, "service.get", json_pack("{s:s}", "service", name), 0, &reply, reason))
		return TARGET_SETTLED; /* the move reports it */
	if (view_decode_service(reply, &service, &error) == 0 && service.state == REGISTRY_STATE_RUNNING &&
		!service.is_paused) {
		view_each_candidate (&service, x) {
			if (x->is_holder || (peer_id && strcmp(x->peer_id, peer_id) != 0))
				continue;
			is_ready |= x->state == REPORT_STANDBY;
			if (classify_target(x) > state)
				state = classify_target(x);
		}
	}
	view_service_deinit(&service);
	json_decref(reply);
	return is_ready ? TARGET_SETTLED : state;
}

static bool read_member(struct cli *c, const char *peer, struct view_member_details *ret)
{
	struct view_error error;
	char reason[32];
	json_t *reply;
	int err;

	if (rpc_try(c, "member.get", json_pack("{s:s}", "peer", peer), 0, &reply, reason))
		return false;
	err = view_decode_member_details(reply, ret, &error);
	json_decref(reply);
	return !err;
}

struct request {
	const char *name, *target; /* as the user has typed them; `target` may be NULL */
	const char *peer_id;       /* of `target`; NULL for any standby */
	bool may_wait;             /* false for an unknown `target`; the move reports that */
	int64_t until_ms, hook_until_ms;
};

/* Returns 0, also if the move will be refused. */
static int await_target(struct cli *c, const struct request *r)
{
	const char *target = r->target ? r->target : "a standby";
	int64_t settled_ms = 0, left_ms;

	for (; r->may_wait; cli_pause_ms(TARGET_POLL_MS)) {
		enum target_state state = read_target(c, r->name, r->peer_id);

		if (state == TARGET_SETTLED || (state == TARGET_UNREADY && cli_clock_ms() >= settled_ms))
			break;
		if (state == TARGET_UNREADY)
			continue;
		if (state != TARGET_JOINING && cli_clock_ms() >= r->hook_until_ms)
			break;
		if (settled_ms == 0)
			out_note(c, "waiting for %s to %s", target,
				state == TARGET_JOINING     ? "start PostgreSQL and catch up"
				: state == TARGET_UNDRAINED ? "return from its drain"
							    : "complete its --on-change command");
		settled_ms = cli_clock_ms() + TARGET_SETTLE_MS;
		if (cli_clock_ms() >= r->until_ms)
			return out_fail(c, CLI_TEMPFAIL, NULL,
				"timed out waiting for %s to catch up; service '%s' was not moved", target, r->name);
	}
	left_ms = r->until_ms - cli_clock_ms();
	if (settled_ms) /* the move gets the rest */
		c->timeout_ms = left_ms > TARGET_POLL_MS ? left_ms : TARGET_POLL_MS;
	return CLI_OK;
}

/* After 0, `ret` needs rpc_reply_deinit(). */
static int attempt_move(struct cli *c, const struct request *r, struct rpc_reply *ret)
{
	int code = await_target(c, r);

	if (code)
		return code;
	return rpc_call_for_reply(
		c, "service.move", json_pack("{s:s, s:s*}", "service", r->name, "peer", r->target), MOVE_MS, ret);
}

/* A copy can fall behind between the wait and the move. A target may notice the restart of its application only when
 * it is asked to confirm the move. */
static bool should_repeat(struct cli *c, const struct request *r, const struct rpc_reply *reply, unsigned repeats)
{
	enum target_state state;

	if (reply->kind == RPC_REPLY_RESULT || !r->may_wait || repeats == TARGET_REPEATS)
		return false;
	if (reply->code == RPC_ERR_BUSY)
		return true;
	state = read_target(c, r->name, r->peer_id);
	if (state == TARGET_JOINING)
		return reply->code != RPC_ERR_TIMEOUT;
	return state == TARGET_HOOK_PENDING && repeats == 0 && cli_clock_ms() < r->hook_until_ms;
}

int move_when_ready(struct cli *c, const char *name, const char *target, int64_t until_ms, json_t **ret)
{
	struct request r = {name, target, .until_ms = until_ms, .hook_until_ms = cli_clock_ms() + TARGET_HOOK_MS};
	struct view_member_details details = {0};
	struct rpc_reply reply;
	int code;

	r.may_wait = !target || read_member(c, target, &details);
	r.peer_id = details.member.peer_id;
	code = attempt_move(c, &r, &reply);
	for (unsigned repeats = 0; !code && should_repeat(c, &r, &reply, repeats); repeats++) {
		rpc_reply_deinit(&reply);
		code = attempt_move(c, &r, &reply);
	}
	view_member_details_deinit(&details);
	if (code)
		return code;
	if (reply.kind == RPC_REPLY_RESULT)
		*ret = json_incref(reply.result);
	else
		code = rpc_fail(c, &reply);
	rpc_reply_deinit(&reply);
	return code;
}
