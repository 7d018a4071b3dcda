/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/api/cluster/drain_run.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/control/scripts.h"
#include "daemon/control/client.h"
#include "daemon/control/facts.h"
#include "daemon/control/server.h"
#include "daemon/control/shape.h"
#include "daemon/lease/feature.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/diagnose/safe_drain.h"

#define TIME_HINT "allow more time: --timeout 1m"
#define LIST_HINT "list the services: p2posctl service list"

enum run_state {
	RUN_STEPPING,
	RUN_ANNOUNCING, /* the members are being told of the drain */
	RUN_UNDOING,    /* it has failed, and the members are being told of the undrain */
	RUN_ENDED,
};

enum run_outcome { RUN_OPEN, RUN_SAFE, RUN_NO_SUCCESSOR, RUN_TIMED_OUT, RUN_ABANDONED, RUN_CANCELLED, RUN_SHUTDOWN };

struct caller {
	struct ticket *ticket;
	mono_t deadline;
	bool takes_progress; /* a request over libp2p would take the first notification for its response */
	bool knows_reason;
	char new_user[AUTHOR_TEXT_SIZE]; /* whom this call has added to the drain, or "" */
	pid_t new_script;                /* likewise, or 0 */
};

struct drain_run {
	struct control *control; /* NULL once it has been replaced or closed; the last callback then frees it */
	unsigned callback_count; /* that are still to come */
	enum run_state state;
	enum run_outcome outcome;
	struct safe_drain rules;
	struct timer timer;
	struct caller callers[DRAIN_CALLERS_MAX];
	size_t caller_count;
	mono_t background_until; /* MONO_ZERO without a call in the background */
	bool has_drained;        /* this run has set the flag, so a failure clears it */
	bool owns_restart_lease; /* as opposed to a client of this node, such as the handler of `node reboot` */
	size_t members, told;
	wall_t began; /* the announcement */
	bool is_fetching;
	mono_t fetch_at;
};

static void free_if_unused(struct drain_run *r)
{
	if (r->control || r->callback_count > 0)
		return;
	safe_drain_deinit(&r->rules);
	free(r);
}

/* Returns false if the run is over, and may have been freed. */
static bool accept_callback(struct drain_run *r)
{
	assert(r->callback_count > 0);
	r->callback_count--;
	if (r->control)
		return r->state != RUN_ENDED;
	free_if_unused(r);
	return false;
}

/* ---- answers ---- */

static json_t *encode_result(const struct drain_run *r, bool is_change)
{
	const struct control_node *n = r->control->node;
	json_t *result = json_pack("{s:b, s:o, s:I, s:I, s:o}", "changed", is_change, "drained_at",
		shape_time(n->drained_at(n->arg)), "members", (json_int_t)r->members, "told", (json_int_t)r->told,
		"warnings", consequences_encode_warnings(&r->rules.accepted));

	if (!r->rules.is_immediate)
		json_object_update_new(result,
			json_pack("{s:b, s:s}", "safe_to_stop", r->outcome == RUN_SAFE, "reason", r->rules.reason));
	return result;
}

static json_t *encode_failure(const struct drain_run *r)
{
	switch (r->outcome) {
	case RUN_OPEN:
		return json_sprintf(
			"timed out; this node is not safe to stop, and another caller continues the drain: %s",
			r->rules.reason);
	case RUN_TIMED_OUT:
		return json_sprintf("timed out; this node is not safe to stop, and its drain state is unchanged: %s",
			r->rules.reason);
	case RUN_NO_SUCCESSOR:
		return json_sprintf("this node is not safe to stop, and its drain state is unchanged: %s",
			r->rules.reason);
	case RUN_ABANDONED: return json_string("the caller disconnected before this node was safe to stop");
	case RUN_CANCELLED: return json_string("the drain was cancelled, because another client undrained this node");
	case RUN_SHUTDOWN:
	case RUN_SAFE: break;
	}
	return json_string("the node began to shut down before it was safe to stop");
}

/* The last user stays in the list, because only an undrain ends the drain. */
static void withdraw_user(struct control_node *n, const char *user, pid_t script)
{
	scripts_withdraw(n, script, SCRIPT_DRAIN);
	if (!user[0])
		return;
	(void)author_list_leave(&n->drain_users, user, false);
	n->describe(n->arg);
}

static void fail_caller(const struct drain_run *r, const struct caller *caller)
{
	json_t *message = encode_failure(r);
	const char *text = json_string_value(message);
	struct ticket *t = caller->ticket;

	withdraw_user(r->control->node, caller->new_user, caller->new_script);
	switch (r->outcome) {
	case RUN_NO_SUCCESSOR:
		ticket_fail_with(t, RPC_ERR_TIMEOUT, json_pack("{s:s}", "detail", "no_successor"), LIST_HINT, "%s",
			text);
		break;
	case RUN_CANCELLED:
		ticket_fail_with(t, RPC_ERR_BUSY, json_pack("{s:s}", "detail", "cancelled"), NULL, "%s", text);
		break;
	case RUN_SHUTDOWN: ticket_fail(t, RPC_ERR_SHUTTING_DOWN, "%s", text); break;
	case RUN_OPEN:
	case RUN_SAFE:
	case RUN_TIMED_OUT:
	case RUN_ABANDONED:
		ticket_fail_with(t, RPC_ERR_TIMEOUT, NULL, r->rules.is_immediate ? LIST_HINT : TIME_HINT, "%s", text);
		break;
	}
	json_decref(message);
}

static void answer_callers(struct drain_run *r)
{
	struct caller callers[DRAIN_CALLERS_MAX];
	size_t count = r->caller_count;

	memcpy(callers, r->callers, sizeof(callers));
	r->caller_count = 0;
	for (size_t i = 0; i < count; i++) {
		if (r->outcome == RUN_SAFE)
			ticket_ok(callers[i].ticket, encode_result(r, r->has_drained && i == 0));
		else
			fail_caller(r, &callers[i]);
	}
}

static void report_progress(struct drain_run *r)
{
	for (size_t i = 0; i < r->caller_count; i++) {
		struct caller *c = &r->callers[i];

		ticket_limit(c->ticket, CALL_MS_MAX); /* only `deadline` limits the call */
		if (c->takes_progress && !c->knows_reason)
			ticket_progress(c->ticket, r->rules.step, SAFE_DRAIN_DONE, "waiting", "%s", r->rules.reason);
		c->knows_reason = true;
	}
}

/* ---- the restart lease ---- */

static void release_restart_lease(struct drain_run *r)
{
	if (r->owns_restart_lease)
		(void)lease_drive_leave(leases_of(r->control->node), LEASE_RESTART, NULL);
	r->owns_restart_lease = false;
}

static void update_restart_lease(struct drain_run *r)
{
	const struct leases_want want = {.term_ms = LEASE_TERM_MS, .margin_ms = lease_default_margin_ms(LEASE_TERM_MS)};
	struct lease_drive *leases = leases_of(r->control->node);
	struct leases_view v;

	(void)lease_drive_get(leases, LEASE_RESTART, &v);
	if (!r->rules.wants_restart_lease || v.state == LEASES_ENDING)
		release_restart_lease(r);
	else if (v.state == LEASES_NOT_WANTED) /* after an error, the next round tries again */
		r->owns_restart_lease = lease_drive_take(leases, LEASE_RESTART, &want) == 0;
}

/* ---- the end ---- */

static void end_run(struct drain_run *r)
{
	assert(r->outcome != RUN_OPEN);
	r->state = RUN_ENDED;
	loop_timer_stop(r->control->loop, &r->timer);
	release_restart_lease(r);
	answer_callers(r);
}

static void on_undone(void *arg, size_t members, size_t told)
{
	struct drain_run *r = arg;

	(void)members;
	(void)told;
	if (accept_callback(r))
		end_run(r);
}

/* Does nothing while another announcement is in progress, so that the next round tries again. */
static void set_flag(struct drain_run *r, enum run_state next, void (*on_done)(void *arg, size_t members, size_t told))
{
	const struct control_node *n = r->control->node;

	assert(r->state == RUN_STEPPING);
	r->state = next;
	r->callback_count++;
	if (n->drain(n->arg, next == RUN_ANNOUNCING, on_done, r) == 0)
		return;
	r->callback_count--;
	r->state = RUN_STEPPING;
}

/* The restart lease is kept until the members know that this node is back in service. */
static void undo_and_end(struct drain_run *r)
{
	if (r->has_drained)
		set_flag(r, RUN_UNDOING, on_undone);
	else
		end_run(r);
}

static bool is_abandoned(const struct drain_run *r)
{
	for (size_t i = 0; i < r->caller_count; i++)
		if (ticket_is_wanted(r->callers[i].ticket))
			return false;
	return r->background_until.ns == MONO_ZERO.ns;
}

/* Dismisses the callers that have gone or timed out. The last ones stay, to be answered after the undrain. */
static void review_callers(struct drain_run *r, mono_t now)
{
	bool is_needed = mono_before(now, r->background_until);
	size_t kept = 0;

	for (size_t i = 0; i < r->caller_count; i++)
		is_needed |= ticket_is_wanted(r->callers[i].ticket) && mono_before(now, r->callers[i].deadline);
	if (!is_needed) {
		r->outcome = RUN_TIMED_OUT;
		return;
	}
	for (size_t i = 0; i < r->caller_count; i++) {
		if (ticket_is_wanted(r->callers[i].ticket) && mono_before(now, r->callers[i].deadline))
			r->callers[kept++] = r->callers[i];
		else
			fail_caller(r, &r->callers[i]);
	}
	r->caller_count = kept;
}

/* ---- the steps ---- */

static void on_announced(void *arg, size_t members, size_t told)
{
	struct drain_run *r = arg;

	if (!accept_callback(r))
		return;
	r->members = members;
	r->told = told;
	r->state = RUN_STEPPING;
	safe_drain_note_announced(&r->rules);
}

static void announce(struct drain_run *r)
{
	const struct control_node *n = r->control->node;
	bool was_drained = !wall_is_zero(n->drained_at(n->arg));

	r->began = loop_wall(n->loop);
	set_flag(r, RUN_ANNOUNCING, on_announced);
	r->has_drained = !was_drained && !wall_is_zero(n->drained_at(n->arg));
}

static void note_timeline(struct drain_run *r, const struct history_report *report)
{
	const struct drain_clock clock = {.ahead_ms = (double)report->ahead_ns / NS_PER_MS,
		.error_ms = (double)report->within_ns / NS_PER_MS};

	safe_drain_note_timeline(&r->rules, &(struct drain_timeline){report->events, clock, r->began});
}

static void on_timelines(void *arg, int err, const struct history_report *reports, size_t count)
{
	struct drain_run *r = arg;

	if (!accept_callback(r))
		return;
	r->is_fetching = false;
	r->fetch_at = mono_add_ms(loop_now(r->control->loop), SAFE_DRAIN_TIMELINES_MS);
	for (size_t i = 1; !err && i < count; i++) /* the first report is this node's */
		note_timeline(r, &reports[i]);
}

/* Only the successor knows that it has won a quorum or finished, and its timeline records that. */
static void fetch_timelines(struct drain_run *r, mono_t now)
{
	const struct history_request q = {
		.since = {r->began.sec - 1, 0}, .until = WALL_ZERO, .limit = SAFE_DRAIN_EVENTS_MAX};
	const struct control_node *n = r->control->node;

	if (r->is_fetching || mono_before(now, r->fetch_at))
		return;
	r->is_fetching = true;
	r->callback_count++;
	n->history(n->arg, &q, on_timelines, r);
}

static void advance(struct drain_run *r, mono_t now)
{
	struct node_facts facts = facts_collect(r->control->node);
	char previous[SAFE_DRAIN_REASON_SIZE];

	memcpy(previous, r->rules.reason, sizeof(previous));
	safe_drain_advance(&r->rules, &facts, now.ns / NS_PER_MS);
	node_facts_deinit(&facts);
	if (strcmp(previous, r->rules.reason) != 0)
		for (size_t i = 0; i < r->caller_count; i++)
			r->callers[i].knows_reason = false;
	update_restart_lease(r);
	switch (r->rules.step) {
	case SAFE_DRAIN_DONE: r->outcome = RUN_SAFE; break;
	case SAFE_DRAIN_FAILED: r->outcome = RUN_NO_SUCCESSOR; break;
	case SAFE_DRAIN_ANNOUNCE: announce(r); break;
	case SAFE_DRAIN_LEASES:
		if (r->rules.handovers.count + r->rules.command_count > 0)
			fetch_timelines(r, now);
		break;
	case SAFE_DRAIN_CHECK:
	case SAFE_DRAIN_RESTART_LEASE:
	case SAFE_DRAIN_SERVICES: break;
	}
}

static bool is_undecided(const struct drain_run *r)
{
	return r->state == RUN_STEPPING && r->outcome == RUN_OPEN;
}

static void on_timer(void *arg, mono_t now)
{
	struct drain_run *r = arg;

	loop_timer_in_ms(r->control->loop, &r->timer, SAFE_DRAIN_POLL_MS);
	if (r->control->node->is_stopping) {
		r->outcome = RUN_SHUTDOWN;
		end_run(r);
		return;
	}
	/* This comes first, because a drain that succeeded without a caller would never be undone. */
	if (is_undecided(r) && is_abandoned(r))
		r->outcome = RUN_ABANDONED;
	if (is_undecided(r))
		advance(r, now);
	if (is_undecided(r))
		review_callers(r, now);
	if (r->outcome == RUN_OPEN)
		report_progress(r);
	if (r->state != RUN_STEPPING)
		return;
	switch (r->outcome) {
	case RUN_OPEN: break;
	case RUN_NO_SUCCESSOR:
	case RUN_ABANDONED:
	case RUN_TIMED_OUT: undo_and_end(r); break;
	case RUN_SAFE:
	case RUN_CANCELLED:
	case RUN_SHUTDOWN: end_run(r); break;
	}
}

/* ---- requests ---- */

static bool is_running(const struct drain_run *r)
{
	return r && r->state != RUN_ENDED;
}

static void forget_run(struct control *c)
{
	struct drain_run *r = c->drain_run;

	if (!r)
		return;
	assert(r->caller_count == 0);
	loop_timer_stop(c->loop, &r->timer);
	c->drain_run = NULL;
	r->control = NULL;
	free_if_unused(r);
}

static struct drain_run *start_run(struct control *c, enum operation_kind kind)
{
	struct drain_run *r = xcalloc(1, sizeof(*r));

	forget_run(c);
	r->control = c;
	r->background_until = r->fetch_at = MONO_ZERO;
	r->timer = TIMER(on_timer, r);
	safe_drain_init(&r->rules, kind);
	loop_timer_in_ms(c->loop, &r->timer, 0);
	c->drain_run = r;
	return r;
}

static struct answer *refuse_join(struct call *c, const struct drain_run *r, enum operation_kind kind)
{
	if (r->outcome != RUN_OPEN)
		return call_fail(c, RPC_ERR_BUSY, "an earlier drain has failed, and is being undone");
	if (r->rules.kind != kind || r->rules.is_immediate == call_flag(c, "safe"))
		return call_fail(c, RPC_ERR_BUSY, "this node is already being drained %s",
			r->rules.kind == OPERATION_LEAVE ? "to leave the cluster" : "for maintenance");
	if (r->caller_count == DRAIN_CALLERS_MAX)
		return call_fail(c, RPC_ERR_BUSY, "%d callers already wait for the drain, which is the limit",
			DRAIN_CALLERS_MAX);
	return NULL;
}

static mono_t choose_deadline(struct call *c, int64_t timeout_ms)
{
	mono_t now = loop_now(call_node(c)->loop);

	if (call_flag(c, "background"))
		return mono_add_ms(now, timeout_ms ? timeout_ms : SAFE_DRAIN_BACKGROUND_MS);
	if (call_client(c)->page && (timeout_ms == 0 || timeout_ms > DRAIN_PAGE_MS))
		return mono_add_ms(now, DRAIN_PAGE_MS);
	return timeout_ms ? mono_add_ms(now, timeout_ms) : MONO_NEVER;
}

struct answer *drain_run_join(struct call *c, bool is_new_user, pid_t new_script)
{
	enum operation_kind kind = call_flag(c, "permanent") ? OPERATION_LEAVE : OPERATION_DRAIN;
	struct control *control = call_client(c)->control;
	struct drain_run *r = control->drain_run;
	struct caller *caller;
	char new_user[AUTHOR_TEXT_SIZE];
	uint64_t timeout_ms;
	struct answer *refused;

	(void)text_copy(
		new_user, sizeof(new_user), bytes_str(is_new_user ? call_author(c) : "")); /* a refusal frees it */
	refused = call_uint(c, "timeout_ms", 0, SAFE_DRAIN_TIMEOUT_MS_MAX, 0, &timeout_ms);
	if (!refused && !is_running(r))
		r = start_run(control, kind);
	if (!refused)
		refused = refuse_join(c, r, kind);
	if (refused) {
		withdraw_user(control->node, new_user, new_script);
		return refused;
	}
	r->rules.is_forced |= call_flag(c, "force");
	if (call_flag(c, "background")) {
		r->background_until = mono_max(r->background_until, choose_deadline(c, (int64_t)timeout_ms));
		return call_ok(c, encode_result(r, false));
	}
	caller = &r->callers[r->caller_count++];
	*caller = (struct caller){
		.new_script = new_script,
		.deadline = choose_deadline(c, (int64_t)timeout_ms),
		.takes_progress = !call_client(c)->page && !r->rules.is_immediate};
	memcpy(caller->new_user, new_user, sizeof(new_user));
	if (r->rules.is_immediate)
		caller->deadline = mono_min(caller->deadline, r->background_until);
	return call_later(c, &caller->ticket);
}

bool drain_run_start_immediate(struct control *c, struct ticket *ticket, bool is_page, bool owns_restart_lease)
{
	const mono_t now = loop_now(c->loop);
	struct drain_run *r;

	if (is_running(c->drain_run))
		return false;
	r = start_run(c, OPERATION_DRAIN);
	r->rules.is_immediate = true;
	r->owns_restart_lease = owns_restart_lease;
	r->background_until = mono_add_ms(now, SAFE_DRAIN_BACKGROUND_MS);
	r->callers[r->caller_count++] = (struct caller){
		.ticket = ticket, .deadline = is_page ? mono_add_ms(now, DRAIN_PAGE_MS) : r->background_until};
	return true;
}

bool drain_run_is_running(const struct control *c)
{
	return is_running(c->drain_run);
}

bool drain_run_is_immediate(const struct control *c)
{
	return is_running(c->drain_run) && c->drain_run->rules.is_immediate;
}

void drain_run_note_operator(struct control *c, bool is_drained)
{
	struct drain_run *r = c->drain_run;

	if (!r)
		return;
	if (is_drained) {
		r->has_drained = false;
	} else if (r->state == RUN_ENDED) {
		forget_run(c);
	} else {
		r->outcome = RUN_CANCELLED;
		end_run(r);
	}
}

json_t *drain_run_describe(const struct control *c)
{
	const struct drain_run *r = c->drain_run;

	if (!r || (r->outcome == RUN_SAFE && wall_is_zero(c->node->drained_at(c->node->arg)))) /* after a removal */
		return json_null();
	if (r->outcome == RUN_SAFE && r->rules.is_immediate) /* "done" would say that the node is safe to stop */
		return json_null();
	if (r->state != RUN_ENDED)
		return json_pack("{s:s, s:s, s:s}", "state", "running", "step", safe_drain_step_name(r->rules.step),
			"reason", r->rules.reason);
	if (r->outcome == RUN_SAFE)
		return json_pack("{s:s, s:s, s:s}", "state", "done", "step", "done", "reason", r->rules.reason);
	return json_pack("{s:s, s:s, s:o}", "state", "failed", "step", "failed", "reason", encode_failure(r));
}

void drain_run_close(struct control *c)
{
	struct drain_run *r = c->drain_run;

	if (!r)
		return;
	r->outcome = RUN_SHUTDOWN;
	answer_callers(r);
	forget_run(c);
}
