/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/api/cluster/publication.h"

#include <stdlib.h>
#include <string.h>

#include "daemon/api/cluster/publish_queue.h"
#include "daemon/control/client.h"
#include "daemon/control/rules.h"
#include "daemon/control/server.h"
#include "daemon/control/shape.h"
#include "daemon/lease/feature.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

#define PUSH_WAIT_MS 10000 /* a push has 8 s; a member that has not responded by then is listed as failed */
#define CHECK_MS     200   /* between two checks whether a member has received the snapshot from another node */
#define PULL_WAIT_MS 1000  /* for the newer snapshot of a member that has refused this one */

struct publication {
	struct wait wait;
	struct publish_job job;
	struct control *control;
	struct ticket *ticket; /* NULL once the call has been answered */
	struct timer timer;
	mono_t pushes_end_at, pull_ends_at;
	json_t *info, *pushed, *failed, *warnings;
	struct peer_id *open; /* the members that have not responded yet */
	size_t open_count;
	bool may_reset_voters, is_changed, has_outcome;
	enum sequencer_outcome outcome;
};

static void free_publication(struct publication *p)
{
	list_remove(&p->wait.node);
	list_remove(&p->job.node);
	loop_timer_stop(p->control->loop, &p->timer);
	buf_deinit(&p->job.snapshot);
	json_decref(p->info);
	json_decref(p->pushed);
	json_decref(p->failed);
	json_decref(p->warnings);
	free(p->open);
	free(p);
}

static void on_close(struct wait *w)
{
	struct publication *p = list_entry(w, struct publication, wait);

	if (p->ticket)
		ticket_fail(p->ticket, RPC_ERR_SHUTTING_DOWN, NULL);
	free_publication(p);
}

/* ---- answers ---- */

static json_t *describe_current(const struct publication *p, const char *detail)
{
	const struct snapshot *held = core_snapshot(p->control->node->core);

	return json_pack("{s:s, s:o, s:o}", "detail", detail, "current_issued_at",
		held ? shape_stamp(held->issued_at) : json_null(), "current_hash",
		held ? shape_hash(held->hash) : json_null());
}

static void fail_refused(struct publication *p, const struct core_verdict *v)
{
	const struct snapshot *held = core_snapshot(p->control->node->core);
	const char *detail = rules_detail(v->reason), *text = snapshot_reason_text(v->reason);

	if (v->reason == SNAPSHOT_OK)
		ticket_fail(p->ticket, RPC_ERR_STORAGE, "%s",
			v->error && v->error[0] ? v->error : "the snapshot could not be stored");
	else if (v->reason == SNAPSHOT_STALE && held)
		ticket_fail_with(p->ticket, rules_error(v->reason), describe_current(p, detail),
			rules_cure_of_stale(held, loop_wall(p->control->loop)), "%s", text);
	else
		ticket_fail_with(p->ticket, rules_error(v->reason), json_pack("{s:s}", "detail", detail),
			rules_cure(v->reason), "%s", text);
	p->ticket = NULL;
}

static void fail_unconfirmed(struct publication *p, bool is_applied)
{
	const char *what = "nothing was changed";

	if (p->job.change.mode == SEQUENCER_CURRENT)
		what = "this node's membership could not be confirmed";
	else if (is_applied)
		what = "the change was applied on this node, but could not be confirmed";
	ticket_fail_with(p->ticket, RPC_ERR_UNCONFIRMED,
		json_pack("{s:s, s:b}", "detail", sequencer_outcome_name(p->outcome), "applied", is_applied),
		p->outcome == SEQUENCER_DATED_AHEAD ? RPC_HINT_AHEAD : NULL, "%s: %s", what,
		sequencer_outcome_text(p->outcome));
}

static void fail_unapplied(struct publication *p)
{
	if (p->outcome == SEQUENCER_CONFLICT)
		ticket_fail_with(p->ticket, RPC_ERR_SNAPSHOT_STALE, describe_current(p, "base_changed"), NULL,
			"base changed: %s", sequencer_outcome_text(p->outcome));
	else
		fail_unconfirmed(p, false);
}

/* Without a voter set, a conflict shows only afterwards. */
static bool was_replaced(const struct publication *p)
{
	const struct snapshot *held = core_snapshot(p->control->node->core);
	const uint8_t *hash = p->job.change.next.hash;

	return held && memcmp(held->hash, hash, sizeof(held->hash)) != 0 && !chain_has_ancestor(&held->chain, hash);
}

static void answer_applied(struct publication *p)
{
	bool is_confirmed = p->outcome == SEQUENCER_CONFIRMED;

	if (p->outcome == SEQUENCER_UNORDERED && was_replaced(p))
		p->outcome = SEQUENCER_CONFLICT;
	if (!sequencer_is_success(&p->job.change, p->outcome)) {
		fail_unconfirmed(p, true);
		return;
	}
	for (size_t i = 0; i < p->open_count; i++)
		json_array_append_new(p->failed, shape_failed(&p->open[i], P2P_ERR_TIMEOUT));
	ticket_ok(p->ticket,
		json_pack("{s:b, s:b, s:b, s:s?, s:O, s:O, s:O, s:O}", "changed", p->is_changed, "applied", 1,
			"confirmed", is_confirmed, "unconfirmed_because",
			is_confirmed ? NULL : sequencer_outcome_text(p->outcome), "snapshot", p->info, "pushed",
			p->pushed, "failed", p->failed, "warnings", p->warnings));
}

/* ---- pushes ---- */

static void note_pushed(struct publication *p, const struct peer_id *peer, bool is_applied)
{
	json_array_append_new(p->pushed, json_pack("{s:o, s:b}", "peer_id", shape_peer(peer), "applied", is_applied));
}

static void list_recipients(struct publication *p)
{
	const struct control_node *n = p->control->node;
	const struct snapshot *held = core_snapshot(n->core);
	size_t count = held ? held->member_count : 0;
	struct core_member m;

	p->open = xcalloc(count + 1, sizeof(*p->open));
	for (size_t i = 0; i < count && core_member_at(n->core, i, loop_wall(n->loop), loop_now(n->loop), &m); i++) {
		if (m.self || peer_id_is_none(&m.peer))
			continue;
		if (m.has_snapshot)
			note_pushed(p, &m.peer, true);
		else if (m.conn)
			p->open[p->open_count++] = m.peer;
		else if (!core_is_dialable(n->core, &m.peer)) /* otherwise another member forwards the snapshot */
			json_array_append_new(p->failed, shape_failed(&m.peer, P2P_ERR_UNREACHABLE));
	}
	p->pushes_end_at = mono_add_ms(loop_now(n->loop), PUSH_WAIT_MS);
}

/* No push is answered by a member that received the snapshot elsewhere, or that the next change has removed. */
static void review_recipients(struct publication *p, mono_t now)
{
	const struct control_node *n = p->control->node;
	struct core_member m;

	for (size_t i = p->open_count; i-- > 0;) {
		bool is_member = core_member_get(n->core, &p->open[i], loop_wall(n->loop), now, &m);

		if (is_member && !m.has_snapshot)
			continue;
		if (is_member)
			note_pushed(p, &p->open[i], true);
		p->open[i] = p->open[--p->open_count];
	}
}

static bool must_wait(const struct publication *p, mono_t now)
{
	if (p->open_count > 0 && mono_before(now, p->pushes_end_at))
		return true;
	return p->outcome == SEQUENCER_UNORDERED && mono_before(now, p->pull_ends_at);
}

static void check_progress(void *arg, mono_t now)
{
	struct publication *p = arg;

	if (!p->has_outcome)
		return;
	review_recipients(p, now);
	if (must_wait(p, now)) {
		loop_timer_in_ms(p->control->loop, &p->timer, CHECK_MS);
		return;
	}
	answer_applied(p);
	free_publication(p);
}

static void on_push(struct wait *w, const struct peer_id *peer, int err, bool is_applied)
{
	struct publication *p = list_entry(w, struct publication, wait);
	mono_t now = loop_now(p->control->loop);

	for (size_t i = 0; i < p->open_count; i++) {
		if (!peer_id_eq(&p->open[i], peer))
			continue;
		p->open[i] = p->open[--p->open_count];
		if (err)
			json_array_append_new(p->failed, shape_failed(peer, err));
		else
			note_pushed(p, peer, is_applied);
		if (!err && !is_applied)
			p->pull_ends_at = mono_add_ms(now, PULL_WAIT_MS);
		break;
	}
	if (p->open_count == 0)
		check_progress(p, now);
}

/* ---- the job ---- */

static void on_verdict(struct publish_job *job, const struct core_verdict *v)
{
	struct publication *p = list_entry(job, struct publication, job);
	struct lease_drive *leases = leases_of(p->control->node);

	if (!v->applied) {
		fail_refused(p, v);
		return;
	}
	if (p->may_reset_voters && leases && ticket_is_wanted(p->ticket))
		lease_drive_force(leases);
	p->is_changed = !v->unchanged;
	if (p->is_changed)
		list_recipients(p);
}

static void on_done(struct publish_job *job, enum sequencer_outcome outcome, bool is_applied)
{
	struct publication *p = list_entry(job, struct publication, job);

	p->has_outcome = true;
	p->outcome = outcome;
	if (is_applied) {
		check_progress(p, loop_now(p->control->loop));
		return;
	}
	if (p->ticket)
		fail_unapplied(p);
	free_publication(p);
}

static struct sequencer_change describe_change(const struct control_node *n, const struct publication_opts *o)
{
	struct sequencer_change change =
		sequencer_describe_change(o->snapshot, core_snapshot(n->core), o->override, loop_now(n->loop));

	change.expects_quorum = o->expects_quorum;
	if (o->is_current)
		change.mode = SEQUENCER_CURRENT;
	return change;
}

struct answer *publication_start(struct call *c, const struct publication_opts *o)
{
	struct control *control = call_client(c)->control;
	struct publication *p;

	if (publish_queue_is_full(control))
		return call_fail(c, RPC_ERR_BUSY, "%d membership changes are already in progress on this node",
			PUBLISH_QUEUE_MAX);
	p = xcalloc(1, sizeof(*p));
	*p = (struct publication){.wait = {.on_push = on_push, .on_close = on_close},
		.job = {.change = describe_change(control->node, o),
			.snapshot = BUF_INIT,
			.on_verdict = on_verdict,
			.on_done = on_done},
		.control = control,
		.timer = TIMER(check_progress, p),
		.info = shape_snapinfo(o->snapshot, "local"),
		.pushed = json_array(),
		.failed = json_array(),
		.warnings = json_incref(o->warnings),
		.may_reset_voters = o->may_reset_voters};
	(void)buf_put(&p->job.snapshot, buf_bytes(&o->snapshot->raw)); /* the buffer has no maximum */
	list_append(&control->waits, &p->wait.node);
	publish_queue_add(control, &p->job);
	return call_later(c, &p->ticket);
}
