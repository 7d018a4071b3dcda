/* SPDX-License-Identifier: Apache-2.0 */
/* feature.c: connects leases and jobs to the node. */
#include "daemon/lease/feature.h"

#include <stdio.h>
#include <string.h>

#include "daemon/api/dispatch.h"
#include "daemon/lease/api/job_status.h"
#include "daemon/lease/api/lease_clients.h"
#include "daemon/lease/api/lease_status.h"
#include "daemon/control/events.h"
#include "daemon/control/shape.h"
#include "daemon/sys/log.h"
#include "proto/p2pos/history.h"
#include "proto/p2pos/restart.h"
#include "proto/service/registry/move.h"

/* features.md P-001 allows 5 s for the whole shutdown. */
#define EXTEND_MS  4000 /* before a restart, for a quorum to store the extensions; two writes of a slow disk */
#define RELEASE_MS 1800 /* for the work under the leases to end, so that others get them at once */

#define PROBE_MINUTES 10

/* ---- leases ---- */

static void on_lease(void *arg, const struct leases_decision *d)
{
	const struct lease_feature *f = arg;
	const struct control_node *n = f->node;
	char peer[PEER_ID_TEXT_SIZE], why[256];
	struct store_presence row = {.peer = *swarm_self(n->swarm), .rtt_ms = -1, .reason = d->name};

	n->check_clock(n->arg);
	row.at = loop_wall(n->loop);
	row.kind = d->kind == LEASES_TAKEN     ? STORE_LEASE_TAKEN
		   : d->kind == LEASES_LOST    ? STORE_LEASE_LOST
		   : d->kind == LEASES_REFUSED ? STORE_LEASE_REFUSED
					       : STORE_LEASE_GIVEN;
	if (d->kind == LEASES_REFUSED) {
		(void)snprintf(why, sizeof(why), "%s: %s%s", d->name,
			peer_id_is_none(&d->peer) ? leases_why_text(d->why) : peer_id_text(&d->peer, peer),
			peer_id_is_none(&d->peer) ? "" : " holds it");
		row.reason = why;
	}
	/* An invocation may take the lease of a job only to read the result, so the timeline shows runs instead. */
	if (d->kind != LEASES_WANTED && (d->kind == LEASES_LOST || !job_name_of(d->name)))
		store_put_presence(n->store, &row);
	if (n->control)
		control_send_lease_event(n->control, d);
}

static void on_lease_renewal(void *arg)
{
	const struct lease_feature *f = arg;
	const struct control_node *n = f->node;

	features_notify(n, ON_LEASES_CHANGED);
	if (n->control)
		lease_clients_check_renewals(n->control);
}

static void on_lease_problem(void *arg, const struct lease_problem_event *e)
{
	const struct lease_feature *f = arg;
	const struct control_node *n = f->node;

	if (e->kind == LEASE_OUTAGE_ENDED)
		job_drive_catch_up(f->jobs);
	if (n->control)
		lease_status_send_event(n->control, e);
}

static void on_lease_recovery(void *arg)
{
	const struct lease_feature *f = arg;

	f->node->describe(f->node->arg);
}

/* A service has events of its own, and stays listed without the help of its lease. */
static void on_lease_change(void *arg, const struct holder_change *c)
{
	const struct lease_feature *f = arg;
	const struct control_node *n = f->node;
	bool has_moved = c->kind == HOLDER_CHANGE_MOVED;
	const char *cause = c->was_released ? "released" : "expired";
	const struct history_change facts = {.subject = c->name,
		.token = c->token,
		.gap_ms = c->gap_ms,
		.previous = has_moved ? c->from : PEER_ID_NONE,
		.cause = has_moved ? cause : NULL};
	char text[HISTORY_CHANGE_SIZE];

	if (node_knows_service(n, c->name)) {
		if (!has_moved)
			lease_drive_dismiss(f->drive, c->name, c->token);
		return;
	}
	if (has_moved)
		log_info("LEASE", "lease_moved", kv_text("lease", c->name), kv_peer("from", &c->from),
			kv_peer("peer_id", &c->to), kv_uint("token", c->token), kv_text("reason", facts.cause),
			kv_int("gap_ms", c->gap_ms));
	else
		log_warn("LEASE", "lease_no_holder", kv_text("lease", c->name), kv_peer("from", &c->from),
			kv_uint("token", c->token));
	store_put_presence(n->store, &(struct store_presence){.at = loop_wall(n->loop),
					     .peer = has_moved ? c->to : c->from,
					     .kind = has_moved ? STORE_LEASE_MOVED : STORE_LEASE_NO_HOLDER,
					     .rtt_ms = -1,
					     .reason = history_change_text(&facts, text)});
	if (n->control)
		lease_status_send_change(n->control, c);
}

static void on_lease_value(void *arg, const char *name)
{
	const struct lease_feature *f = arg;

	job_drive_note_value(f->jobs, name);
}

static void on_other_list(void *arg)
{
	const struct lease_feature *f = arg;

	(void)drive_sync_now(f->node->drive);
}

static void on_voter(void *arg, const struct peer_id *voter)
{
	const struct lease_feature *f = arg;
	const struct control_node *n = f->node;
	const struct snapshot *s = core_snapshot(n->core);

	if (s && snapshot_voter_count(s) <= LEASES_MEMBERS_MAX)
		drive_need(n->drive, voter);
}

/* ---- jobs ---- */

static void on_job_result(void *arg, const char *job, const struct job_run *run, wall_t at)
{
	const struct lease_feature *f = arg;
	const struct control_node *n = f->node;
	const struct history_run facts = {.job = job,
		.started_ms = run->started_ms,
		.has_result = run->state == JOB_ENDED,
		.exit_code = run->exit_code,
		.duration_ms = run->duration_ms};
	char text[HISTORY_CHANGE_SIZE];
	const struct store_presence row = {.at = at,
		.peer = run->node,
		.kind = STORE_JOB_RUN,
		.rtt_ms = -1,
		.reason = history_run_text(&facts, text)};
	json_t *event;

	n->check_clock(n->arg);
	store_put_presence(n->store, &row);
	if (!n->control)
		return;
	event = history_run_json(text);
	json_object_set_new(event, "peer_id", shape_peer(&run->node));
	events_send(n->control, EVENT_JOB, event);
}

/* ---- shutdown ---- */

/* Returns the number of leases whose work would not survive the restart. */
static size_t review_extensions(const struct lease_feature *f, bool logs)
{
	struct leases_view v;
	size_t count = 0;

	for (char name[LEASE_NAME_SIZE] = ""; lease_drive_after(f->drive, name, &v);
		memcpy(name, v.name, sizeof(name))) {
		bool is_missing = (v.state == LEASES_HELD && !v.is_extended) || v.is_resuming;

		count += is_missing;
		if (logs && v.is_extended)
			log_info("LEASE", "lease_extended", kv_text("lease", v.name), kv_int("left_ms", v.left_ms));
		else if (logs && is_missing)
			log_warn("LEASE", "lease_not_extended", kv_text("lease", v.name),
				kv_text("text",
					"no quorum of the voters extended the lease for the restart, so it is handed "
					"over; voters may be offline, have a slow or full disk, or need an upgrade"));
	}
	return count;
}

/* A node that comes back in a moment keeps its leases, and their work goes on meanwhile. */
static bool is_restarting(const struct control_node *n)
{
	return n->restart_announced.ns != MONO_ZERO.ns &&
	       mono_since_ms(loop_now(n->loop), n->restart_announced) < RESTART_MS_MAX;
}

static bool has_handed_over(const struct lease_feature *f, mono_t now)
{
	if (!lease_drive_is_drained(f->drive))
		return false;
	return !f->node->services || !move_awaits_vote(node_read_services(f->node), now);
}

static void begin_releasing(struct lease_feature *f, mono_t now)
{
	f->shutdown = LEASE_SHUTDOWN_RELEASING;
	f->shutdown_since = now;
	lease_drive_drain(f->drive, true);
}

static void check_extensions(struct lease_feature *f, mono_t now)
{
	const bool is_done = lease_clients_deliver_extensions(f->node->control) && review_extensions(f, false) == 0;

	if (!is_done && mono_since_ms(now, f->shutdown_since) < EXTEND_MS)
		return;
	if (review_extensions(f, true) > 0)
		begin_releasing(f, now);
	else
		f->shutdown = LEASE_SHUTDOWN_DONE;
}

static void begin_shutdown(struct lease_feature *f, mono_t now)
{
	if (is_restarting(f->node)) {
		f->shutdown = LEASE_SHUTDOWN_EXTENDING;
		f->shutdown_since = now;
		lease_drive_extend(f->drive);
		check_extensions(f, now);
	} else if (lease_drive_is_drained(f->drive)) {
		f->shutdown = LEASE_SHUTDOWN_DONE;
	} else {
		begin_releasing(f, now);
	}
}

static bool delays_shutdown(void *state)
{
	struct lease_feature *f = state;
	const mono_t now = loop_now(f->node->loop);

	switch (f->shutdown) {
	case LEASE_SHUTDOWN_NONE: begin_shutdown(f, now); break;
	case LEASE_SHUTDOWN_EXTENDING: check_extensions(f, now); break;
	case LEASE_SHUTDOWN_RELEASING:
		if (has_handed_over(f, now) || mono_since_ms(now, f->shutdown_since) >= RELEASE_MS)
			f->shutdown = LEASE_SHUTDOWN_DONE;
		break;
	case LEASE_SHUTDOWN_DONE: break;
	}
	return f->shutdown != LEASE_SHUTDOWN_DONE;
}

/* ---- the table ---- */

static void start(void *state, struct control_node *n)
{
	struct lease_feature *f = state;

	f->node = n;
	list_init(&f->clients);
	f->drive = lease_drive_new(&(struct lease_opts){.loop = n->loop,
		.swarm = n->swarm,
		.streams = n->streams,
		.store = n->store,
		.core = n->core,
		.identity = n->identity,
		.kept = n->start->leases,
		.kept_count = n->start->lease_count,
		.record = buf_bytes(&n->start->lease_voters),
		.values = buf_bytes(&n->start->lease_values),
		.origin = n->origin,
		.arg = f,
		.on_news = on_lease,
		.on_other_list = on_other_list,
		.on_voter = on_voter,
		.on_renewal = on_lease_renewal,
		.on_problem = on_lease_problem,
		.on_recovery = on_lease_recovery,
		.on_change = on_lease_change,
		.on_value = on_lease_value});
	lease_drive_set_membership(f->drive, core_snapshot(n->core));
	f->jobs = job_drive_new(&(struct job_opts){.loop = n->loop,
		.leases = f->drive,
		.self = *swarm_self(n->swarm),
		.on_result = on_job_result,
		.arg = f});
}

/* A voter writes only when a lease changes hands, which is too late to find out that its disk is slow. */
static void probe_disk(const struct lease_feature *f, int64_t minute)
{
	struct store_figures disk;

	store_figures(f->node->store, &disk);
	if (disk.slow_sync_ms || (minute % PROBE_MINUTES == 0 && lease_drive_is_used(f->drive)))
		store_probe(f->node->store);
}

static void on_event(void *state, const struct feature_event *e)
{
	struct lease_feature *f = state;

	switch (e->kind) {
	case ON_CONN_UP: lease_drive_note_conn(f->drive, &e->conn->peer); break;
	case ON_CONN_GONE: lease_drive_note_loss(f->drive, &e->conn->peer); break;
	case ON_MINUTE: probe_disk(f, e->number); break;
	case ON_DRAIN_CHANGED: lease_drive_drain(f->drive, e->is_on); break;
	case ON_CLIENT_INPUT_END: lease_clients_disconnect(e->client); break;
	case ON_CONTROL_CLOSING: lease_clients_close(f->node->control); break;
	default: break;
	}
}

static void on_decision(void *state, const struct core_decision *d)
{
	lease_drive_notify(((struct lease_feature *)state)->drive, d);
}

static bool serves(void *state, const struct peer_id *peer)
{
	return lease_drive_serves(((struct lease_feature *)state)->drive, peer);
}

static void describe(void *state, struct metadata *meta)
{
	meta->cannot_vote |= lease_drive_monitor(((struct lease_feature *)state)->drive)->is_recovering;
}

static void measure(void *state)
{
	lease_metrics_measure(((struct lease_feature *)state)->node);
}

static void status(void *state, struct node_status *s)
{
	const struct lease_feature *f = state;

	lease_status_add(f->node, s);
	job_status_add(f->node, s);
	if (s->notes)
		control_explain_leases(f->node, s);
}

static void stop(void *state)
{
	struct lease_feature *f = state;

	lease_drive_free(f->drive);
	f->drive = NULL;
	job_drive_free(f->jobs);
}

const struct feature lease_feature_table = {
	.state_size = sizeof(struct lease_feature),
	.methods = (const struct feature_method[]){RPC_LEASE_METHODS(FEATURE_METHOD){0}},
	.start = start,
	.on_event = on_event,
	.on_decision = on_decision,
	.serves = serves,
	.describe = describe,
	.measure = measure,
	.delays_shutdown = delays_shutdown,
	.status = status,
	.stop = stop,
};
