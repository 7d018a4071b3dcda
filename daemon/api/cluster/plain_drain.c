/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/api/cluster/plain_drain.h"

#include <stdlib.h>

#include "daemon/api/cluster/drain_run.h"
#include "daemon/control/client.h"
#include "daemon/control/facts.h"
#include "daemon/control/peer_names.h"
#include "daemon/control/server.h"
#include "daemon/control/shape.h"
#include "daemon/lease/feature.h"
#include "proto/base/mem.h"
#include "proto/diagnose/safe_drain.h"

#define POLL_MS   5
#define BUSY_TEXT "a drain announcement is already in progress"

struct plain_drain {
	struct control *control; /* NULL once it has closed */
	struct ticket *ticket;
	struct timer timer;
	mono_t deadline;
	bool is_announcing, is_change, is_page;
	bool owns_restart_lease; /* as opposed to a client of this node, or a safe drain */
	json_t *warnings;        /* NULL for an undrain */
};

/* ---- the check ---- */

struct refusal {
	json_t *text; /* NULL if there is none */
	const char *hint;
};

static struct refusal find_refusal(const struct control_node *n, const struct operation *op, bool waits)
{
	struct node_facts facts = facts_collect(n);
	struct consequences list = consequences_predict(op, &facts);
	const struct consequence *outage = consequences_find_drain_refusal(&list, op, &facts, waits);
	struct refusal r = {.hint = "to wait until it has ended: p2posctl node drain --wait"};

	if (outage)
		r.text = json_sprintf("%s: %s", facts.is_drained ? "not safe to stop" : "not drained", outage->text);
	if (outage && outage->type == CONSEQUENCE_PAUSED)
		r.hint = "resume the service first; to move it anyway: --force";
	else if (outage && node_facts_find_service(&facts, outage->subject))
		r.hint = rpc_error_find(RPC_ERR_OUTAGE)->hint;
	else if (outage && outage->type == CONSEQUENCE_LOSES_QUORUM)
		r.hint = "to proceed anyway: --force";
	consequences_deinit(&list);
	node_facts_deinit(&facts);
	return r;
}

struct answer *plain_drain_refuse_outage(struct call *c, bool waits)
{
	const struct operation op = {.kind = call_flag(c, "permanent") ? OPERATION_LEAVE : OPERATION_DRAIN,
		.is_forced = call_flag(c, "force")};
	struct refusal r = find_refusal(call_node(c), &op, waits);
	struct answer *refused = NULL;

	if (r.text)
		refused = call_fail_with(c, RPC_ERR_OUTAGE, NULL, r.hint, "%s", json_string_value(r.text));
	json_decref(r.text);
	return refused;
}

/* ---- the announcement ---- */

static void end_drain(struct plain_drain *d)
{
	if (d->control) {
		loop_timer_stop(d->control->loop, &d->timer);
		d->control->plain_drain = NULL;
	}
	if (d->control && d->owns_restart_lease)
		(void)lease_drive_leave(leases_of(d->control->node), LEASE_RESTART, NULL);
	json_decref(d->warnings);
	free(d);
}

static void on_told(void *arg, size_t members, size_t told)
{
	struct plain_drain *d = arg;
	const struct control_node *n = ticket_node(d->ticket);
	struct ticket *ticket = d->ticket;
	json_t *result = json_pack("{s:b, s:o, s:I, s:I, s:O*}", "changed", d->is_change, "drained_at",
		shape_time(n->drained_at(n->arg)), "members", (json_int_t)members, "told", (json_int_t)told, "warnings",
		d->warnings);

	end_drain(d);
	ticket_ok(ticket, result);
}

static void announce(struct plain_drain *d, bool is_drained)
{
	struct control *control = d->control;
	const struct control_node *n = control->node;

	d->is_announcing = true;
	d->is_change = is_drained == wall_is_zero(n->drained_at(n->arg));
	d->warnings = is_drained ? facts_warn_of_stop(n, OPERATION_DRAIN) : NULL;
	if (n->drain(n->arg, is_drained, on_told, d) == 0) {
		drain_run_note_operator(control, is_drained);
		return;
	}
	ticket_fail(d->ticket, RPC_ERR_BUSY, BUSY_TEXT);
	end_drain(d);
}

/* ---- the turn ---- */

static bool needs_turn(const struct control_node *n)
{
	struct node_facts facts = facts_collect(n);
	const bool is_needed = leases_of(n) && consequences_depend_on_other_drains(&facts);

	node_facts_deinit(&facts);
	return is_needed;
}

/* Any other obstacle lasts, and the check alone must then decide. */
static bool may_be_granted_soon(const struct leases_view *v)
{
	return v->why == LEASES_WHY_NONE || v->why == LEASES_WHY_HELD || v->why == LEASES_WHY_BUSY;
}

static bool moves_work(const struct control_node *n)
{
	struct node_facts facts = facts_collect(n);
	bool is_holder = false;

	for (size_t i = 0; i < facts.service_count; i++)
		is_holder |= facts.services[i].is_holder;
	for (size_t i = 0; i < facts.lease_count; i++)
		is_holder |= safe_drain_moves_command(&facts, &facts.leases[i]);
	node_facts_deinit(&facts);
	return is_holder;
}

/* A standby that was never tried may fail to start, which no check can predict. */
static void begin_drain(struct plain_drain *d)
{
	if (moves_work(d->control->node) &&
		drain_run_start_immediate(d->control, d->ticket, d->is_page, d->owns_restart_lease)) {
		d->owns_restart_lease = false;
		end_drain(d);
	} else {
		announce(d, true);
	}
}

static void end_turn(struct plain_drain *d, const struct leases_view *v)
{
	const struct control_node *n = d->control->node;
	struct refusal r = find_refusal(n, &(struct operation){.kind = OPERATION_DRAIN}, false);
	char id[PEER_ID_TEXT_SIZE];

	if (!r.text && v->state != LEASES_HELD && !peer_id_is_none(&v->holder))
		r.text = json_sprintf("not drained: %s holds the restart lease", peer_names_label(n, &v->holder, id));
	if (!r.text) {
		begin_drain(d);
		return;
	}
	ticket_fail_with(d->ticket, RPC_ERR_OUTAGE, NULL, r.hint, "%s", json_string_value(r.text));
	json_decref(r.text);
	end_drain(d);
}

static void on_timer(void *arg, mono_t now)
{
	struct plain_drain *d = arg;
	struct leases_view v;

	if (!ticket_is_wanted(d->ticket) || d->control->node->is_stopping) {
		ticket_fail(d->ticket, RPC_ERR_SHUTTING_DOWN, NULL);
		end_drain(d);
		return;
	}
	(void)lease_drive_get(leases_of(d->control->node), LEASE_RESTART, &v);
	if (v.state == LEASES_WAITING && may_be_granted_soon(&v) && mono_before(now, d->deadline))
		loop_timer_in_ms(d->control->loop, &d->timer, POLL_MS);
	else
		end_turn(d, &v);
}

static void await_turn(struct plain_drain *d)
{
	const struct leases_want want = {.term_ms = LEASE_TERM_MS, .margin_ms = lease_default_margin_ms(LEASE_TERM_MS)};
	struct lease_drive *leases = leases_of(d->control->node);
	struct leases_view v;

	(void)lease_drive_get(leases, LEASE_RESTART, &v);
	if (v.state == LEASES_NOT_WANTED)
		d->owns_restart_lease = lease_drive_take(leases, LEASE_RESTART, &want) == 0;
	d->deadline = mono_add_ms(loop_now(d->control->loop), PLAIN_DRAIN_TURN_MS);
	loop_timer_in_ms(d->control->loop, &d->timer, 0);
}

struct answer *plain_drain_set(struct call *c, bool is_drained)
{
	struct control *control = call_client(c)->control;
	const bool takes_turn = is_drained && !call_flag(c, "force") && needs_turn(control->node);
	struct plain_drain *d;
	struct answer *later;

	if (control->plain_drain)
		return call_fail(c, RPC_ERR_BUSY, BUSY_TEXT);
	d = control->plain_drain = xcalloc(1, sizeof(*d));
	d->control = control;
	d->is_page = call_client(c)->page;
	d->timer = TIMER(on_timer, d);
	later = call_later(c, &d->ticket);
	if (takes_turn)
		await_turn(d);
	else
		announce(d, is_drained);
	return later;
}

void plain_drain_close(struct control *c)
{
	struct plain_drain *d = c->plain_drain;

	if (!d)
		return;
	loop_timer_stop(c->loop, &d->timer);
	c->plain_drain = NULL;
	d->control = NULL;
	if (d->is_announcing) /* on_told() is still to come */
		return;
	ticket_fail(d->ticket, RPC_ERR_SHUTTING_DOWN, NULL);
	end_drain(d);
}
