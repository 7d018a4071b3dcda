/* SPDX-License-Identifier: Apache-2.0 */
/* events --notify --on members: runs a command until it has succeeded with the current list of members.
 *
 * The hook is level-triggered. The command gets the whole list, and also runs at each start. No state is stored, and
 * neither a dropped event nor a restart can hide the final list. */
#include <string.h>

#include "cli/cmd/diagnose/notify.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/member_state.h"
#include "cli/ui/out.h"
#include "proto/base/rfc3339.h"

#define COMPARE_MS 5000 /* between comparisons of the list, because no event reports a new address */

struct follower {
	struct cli *c;
	struct cli events; /* a second connection, for the subscription */
	json_t *applied;   /* the list that the command has applied; NULL if that is not known */
};

/* Omits the fields that change all the time, such as the latency. */
static int read_members(struct cli *c, json_t **ret)
{
	struct view_members members;
	int code = reply_fetch_members(c, &members);

	rpc_close(c);
	if (code)
		return code;
	*ret = json_array();
	for (size_t i = 0; i < members.count; i++) {
		const struct view_member *m = &members.at[i];
		const json_t *entry = json_array_get(members.json, i);

		json_array_append_new(*ret,
			json_pack("{s:s, s:s?, s:s, s:O?, s:O?}", "peer_id", m->peer_id, "name", m->name, "state",
				member_state_get(m), "ip", json_object_get(entry, "ip"), "tags",
				json_object_get(entry, "tags")));
	}
	view_members_deinit(&members);
	return 0;
}

static json_t *describe_members(json_t *members)
{
	char time[RFC3339_SIZE];
	size_t i, online = 0;
	const json_t *m;

	json_array_foreach (members, i, m)
		online += strcmp(out_text(m, "state"), "online") == 0;
	return json_pack("{s:s, s:o, s:s, s:O}", "event", "members", "text",
		json_sprintf("%zu of %zu members are online and not drained", online, json_array_size(members)), "time",
		rfc3339_text(cli_now(), time), "members", members);
}

static void forget_applied(struct follower *f)
{
	json_decref(f->applied);
	f->applied = NULL;
}

/* Returns after `wait_ms`, or `gather_ms` after the first event. An event causes a run even if the list is the same
 * again, because a command that queries the daemon itself may have seen the state in between. */
static int wait_for_events(struct follower *f, int64_t wait_ms, int64_t gather_ms)
{
	int64_t now = cli_clock_ms(), until = now + wait_ms;

	while (now < until) {
		json_t *e;
		int code = rpc_next_event(&f->events, until - now, &e);

		if (code)
			return code == CLI_TEMPFAIL ? 0 : code;
		json_decref(e);
		forget_applied(f);
		now = cli_clock_ms();
		if (now + gather_ms < until)
			until = now + gather_ms;
	}
	return 0;
}

/* Returns false if the command has failed. */
static bool apply_members(struct follower *f, json_t *members)
{
	if (json_equal(members, f->applied))
		return true;
	forget_applied(f); /* even a failed run may change something */
	if (!notify_run_command(f->c, describe_members(members)))
		return false;
	f->applied = json_incref(members);
	return true;
}

int notify_follow_members(struct cli *c)
{
	struct follower f = {.c = c, .events = *c};
	int64_t retry_ms = NOTIFY_RETRY_MS;
	json_t *r = NULL;
	int code = rpc_call(&f.events, "events.subscribe",
		json_pack("{s:[s, s, s, s]}", "types", "member", "membership", "metadata", "drain"), 0, &r);

	json_decref(r);
	while (!code) {
		json_t *members;

		code = read_members(c, &members);
		if (code)
			break;
		if (apply_members(&f, members)) {
			code = wait_for_events(&f, COMPARE_MS, NOTIFY_GATHER_MS);
			retry_ms = NOTIFY_RETRY_MS;
		} else {
			code = wait_for_events(&f, retry_ms, NOTIFY_RETRY_MS);
			retry_ms = 2 * retry_ms < NOTIFY_RETRY_MS_MAX ? 2 * retry_ms : NOTIFY_RETRY_MS_MAX;
		}
		json_decref(members);
	}
	json_decref(f.applied);
	rpc_close(&f.events);
	return code;
}
