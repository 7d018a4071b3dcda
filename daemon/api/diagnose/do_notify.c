/* SPDX-License-Identifier: Apache-2.0 */
/* do_notify.c: notify.claim and notify.claims, with which the notifiers elect a sender (proto/diagnose/election.h). */
#include "daemon/api/cluster/stall_status.h"
#include "daemon/api/dispatch.h"
#include "daemon/cluster/drive.h"
#include "daemon/control/shape.h"
#include "proto/base/text.h"

static struct answer *refuse_hook(struct call *c)
{
	return call_refuse_param(c, "hook", "must have 1 to %d letters and digits", CLAIM_HOOK_SIZE - 1);
}

struct answer *do_NOTIFY_CLAIM(struct call *c)
{
	const struct control_node *n = call_node(c);
	const char *hook = call_text(c, "hook");

	if (!hook || !claims_hook_is_valid(hook))
		return refuse_hook(c);
	stall_status_note_hook(n->control, hook, call_flag(c, "failing"));
	return call_ok(c, json_pack("{s:b}", "changed", drive_set_claims(n->drive, hook, call_param(c, "claims"))));
}

static void on_reports(void *arg, int err, const struct history_report *reports, size_t count)
{
	struct ticket *t = arg;
	const struct snapshot *held;
	json_t *nodes;

	if (err) {
		ticket_fail(t, RPC_ERR_BUSY, NULL);
		return;
	}
	held = core_snapshot(ticket_node(t)->core);
	nodes = json_array();
	for (const struct history_report *r = reports; r < reports + count; r++)
		if (r->claims)
			json_array_append_new(nodes,
				json_pack("{s:o, s:I, s:O, s:O?, s:b}", "peer_id", shape_peer(&r->peer), "clock_ahead_ms",
					(json_int_t)(r->ahead_ns / NS_PER_MS), "claims", r->claims, "receipts",
					r->receipts, "voting", !held || !held->non_voting_count || snapshot_is_voter(held, &r->peer)));
	ticket_ok(t, json_pack("{s:o}", "nodes", nodes));
}

struct answer *do_NOTIFY_CLAIMS(struct call *c)
{
	const struct control_node *n = call_node(c);
	struct history_request q = {.since = WALL_ZERO, .until = WALL_ZERO};
	const char *hook = call_text(c, "hook");
	struct answer *answer;
	struct ticket *t;

	if (!hook || !claims_hook_is_valid(hook))
		return refuse_hook(c);
	(void)text_copy(q.hook, sizeof(q.hook), bytes_str(hook));
	answer = call_later(c, &t);
	n->history(n->arg, &q, on_reports, t);
	return answer;
}
