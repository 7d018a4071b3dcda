/* SPDX-License-Identifier: Apache-2.0 */
/* wiring_leases.c: connects the lease, service and job drivers to the rest of the node. */
#include <stdio.h>

#include "daemon/api/service/lease_clients.h"
#include "daemon/api/service/lease_status.h"
#include "daemon/api/service/service_clients.h"
#include "daemon/control/events.h"
#include "daemon/control/shape.h"
#include "daemon/node_private.h"
#include "daemon/sys/log.h"
#include "proto/p2pos/history.h"

/* ---- leases ---- */

static void on_lease(void *arg, const struct leases_decision *d)
{
	struct node *n = arg;
	char peer[PEER_ID_TEXT_SIZE], why[256];
	struct store_presence row = {.peer = n->key.id, .rtt_ms = -1, .reason = d->name};

	chores_look_at_clock(n);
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
	struct node *n = arg;

	service_drive_notify_leases(n->services);
	if (n->control)
		lease_clients_check_renewals(n->control);
}

static void on_lease_problem(void *arg, const struct lease_problem_event *e)
{
	struct node *n = arg;

	if (e->kind == LEASE_OUTAGE_ENDED)
		job_drive_catch_up(n->jobs);
	if (n->control)
		lease_status_send_event(n->control, e);
}

static void on_lease_recovery(void *arg)
{
	node_publish_metadata_soon(arg);
}

/* A service has events of its own, and stays listed without the help of its lease. */
static void on_lease_change(void *arg, const struct holder_change *c)
{
	struct node *n = arg;
	bool has_moved = c->kind == HOLDER_CHANGE_MOVED;
	const char *cause = c->was_released ? "released" : "expired";
	const struct history_change facts = {.subject = c->name, .token = c->token, .gap_ms = c->gap_ms,
		.previous = has_moved ? c->from : PEER_ID_NONE, .cause = has_moved ? cause : NULL};
	char text[HISTORY_CHANGE_SIZE];

	if (service_drive_knows(n->services, c->name)) {
		if (!has_moved)
			lease_drive_dismiss(n->leases, c->name, c->token);
		return;
	}
	if (has_moved)
		log_info("LEASE", "lease_moved", kv_text("lease", c->name), kv_peer("from", &c->from),
			kv_peer("peer_id", &c->to),
			kv_uint("token", c->token), kv_text("reason", facts.cause), kv_int("gap_ms", c->gap_ms));
	else
		log_warn("LEASE", "lease_no_holder", kv_text("lease", c->name), kv_peer("from", &c->from),
			kv_uint("token", c->token));
	store_put_presence(n->store, &(struct store_presence){.at = loop_wall(n->loop),
		.peer = has_moved ? c->to : c->from,
		.kind = has_moved ? STORE_LEASE_MOVED : STORE_LEASE_NO_HOLDER, .rtt_ms = -1,
		.reason = history_change_text(&facts, text)});
	if (n->control)
		lease_status_send_change(n->control, c);
}

static void on_lease_value(void *arg, const char *name)
{
	struct node *n = arg;

	job_drive_note_value(n->jobs, name);
}

static void on_other_list(void *arg)
{
	struct node *n = arg;

	(void)drive_sync_now(n->drive);
}

static void on_voter(void *arg, const struct peer_id *voter)
{
	struct node *n = arg;
	const struct snapshot *s = core_snapshot(n->core);

	if (s && snapshot_voter_count(s) <= LEASES_MEMBERS_MAX)
		drive_need(n->drive, voter);
}

void wiring_leases(struct node *n, struct lease_opts *ret)
{
	*ret = (struct lease_opts){.loop = n->loop, .swarm = n->swarm, .streams = n->streams, .store = n->store,
		.identity = n->key.pair, .arg = n, .on_news = on_lease, .on_other_list = on_other_list,
		.on_voter = on_voter, .on_renewal = on_lease_renewal, .on_problem = on_lease_problem,
		.on_recovery = on_lease_recovery, .on_change = on_lease_change, .on_value = on_lease_value, .core = n->core};
}

/* ---- services ---- */

static void on_service(void *arg, const struct registry_decision *d)
{
	const struct node *n = arg;

	if (n->control)
		service_clients_notify(n->control, d);
}

void wiring_client_stall(void *arg, const char *lease)
{
	const struct node *n = arg;

	service_drive_note_stall(n->services, lease);
}

void wiring_services(struct node *n, struct service_opts *ret)
{
	*ret = (struct service_opts){.loop = n->loop, .swarm = n->swarm, .streams = n->streams, .identify = n->identify,
		.store = n->store, .core = n->core, .leases = n->leases, .start = &n->start, .on_event = on_service,
		.arg = n};
}

/* ---- jobs ---- */

static void on_job_result(void *arg, const char *job, const struct job_run *run, wall_t at)
{
	struct node *n = arg;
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

	chores_look_at_clock(n);
	store_put_presence(n->store, &row);
	if (!n->control)
		return;
	event = history_run_json(text);
	json_object_set_new(event, "peer_id", shape_peer(&run->node));
	events_send(n->control, EVENT_JOB, event);
}

void wiring_jobs(struct node *n, struct job_opts *ret)
{
	*ret = (struct job_opts){.loop = n->loop, .leases = n->leases, .on_result = on_job_result, .arg = n};
}
