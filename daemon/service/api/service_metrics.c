/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/service/api/service_metrics.h"

#include "daemon/service/drive.h"
#include "daemon/sys/metrics_named.h"

#define RECENT_MS 900000

/* Each node exports its own copy, so the label `instance` tells the copies apart. */
static void measure_copy(const struct control_node *n, const struct registry *r, const struct registry_view *v)
{
	struct registry_candidate self;
	struct pg_status s;

	if (!registry_find_candidate(r, v->name, swarm_self(n->swarm), loop_now(n->loop), &self) ||
		!registry_read_copy(v, &self, &s))
		return;
	metric_named(NAMED_PG_PRIMARY, v->name, s.role == PG_STATUS_PRIMARY);
	metric_named(NAMED_PG_STANDBY, v->name, s.role == PG_STATUS_STANDBY);
	metric_named(NAMED_PG_SYNCHRONOUS, v->name, s.is_synchronous);
	if (s.timeline)
		metric_named(NAMED_PG_TIMELINE, v->name, s.timeline);
	if (s.has_lag)
		metric_named(NAMED_PG_LAG, v->name, (double)s.lag);
	metric_named(NAMED_PG_BLOCKED, v->name, s.has_problem[PG_PROBLEM_COMMITS_BLOCKED]);
	metric_named(NAMED_PG_REPLAY_STOPPED, v->name, s.has_problem[PG_PROBLEM_REPLAY_STOPPED]);
	metric_named(NAMED_PG_NEEDS_REBUILD, v->name,
		s.has_problem[PG_PROBLEM_WAL_MISSING] || s.has_problem[PG_PROBLEM_NEEDS_REBUILD]);
	metric_named(NAMED_PG_SETTINGS_DIFFER, v->name, s.has_problem[PG_PROBLEM_SETTINGS_DIFFER]);
	metric_named(NAMED_PG_UNMET, v->name, __builtin_popcountll(s.checks.unmet));
}

static void measure_last_run(const struct control_node *n, const struct registry *r, const char *name)
{
	struct registry_candidate self;

	if (registry_find_candidate(r, name, swarm_self(n->swarm), loop_now(n->loop), &self))
		metric_named(NAMED_SERVICE_LAST_RUN, name,
			(double)registry_find_last_run(r, &self, loop_wall(n->loop), loop_now(n->loop)) / 1000);
}

static unsigned count_recent_failures(const struct registry_view *v, wall_t now)
{
	unsigned count = 0;

	for (size_t i = 0; i < v->failover_count; i++)
		count += report_cause_is_failure(v->failovers[i].cause) &&
			 wall_diff_ms(now, wall_from_ms(v->failovers[i].time_ms)) < RECENT_MS;
	return count;
}

static void measure_service(const struct control_node *n, const struct registry_view *v)
{
	bool is_running = v->state == REGISTRY_STATE_RUNNING;
	int64_t down_ms = registry_measure_outage(&v->outage, loop_wall(n->loop));

	metric_named(NAMED_SERVICE_UP, v->name, is_running);
	metric_named(NAMED_SERVICE_DOWN, v->name, (double)down_ms / 1000);
	metric_named(NAMED_SERVICE_OUTAGES, v->name, (double)v->outages_seen);
	metric_named(NAMED_SERVICE_HAS_HOLDER, v->name, !peer_id_is_none(&v->holder) || v->is_without_quorum);
	metric_named(NAMED_SERVICE_WITHOUT_QUORUM, v->name, v->is_without_quorum);
	metric_named(NAMED_SERVICE_ACTIVE, v->name, is_running && peer_id_eq(&v->holder, swarm_self(n->swarm)));
	metric_named(NAMED_SERVICE_STANDBYS, v->name, (double)v->standby_count);
	metric_named(NAMED_SERVICE_PAUSED, v->name, v->is_paused);
	metric_named(NAMED_SERVICE_STOPPED, v->name, v->is_stopped);
	metric_named(NAMED_SERVICE_DIFFERS, v->name, v->definitions_differ);
	metric_named(NAMED_SERVICE_HOOKS_BEHIND, v->name, (double)v->hooks_behind);
	metric_named(NAMED_SERVICE_FAILOVERS, v->name, (double)v->failovers_seen);
	metric_named(NAMED_SERVICE_FAILURES, v->name, count_recent_failures(v, loop_wall(n->loop)));
	if (v->failover_count > 0 && v->failovers[0].gap_ms >= 0)
		metric_named(NAMED_SERVICE_GAP, v->name, (double)v->failovers[0].gap_ms / 1000);
}

void service_metrics_measure(const struct control_node *n)
{
	const struct registry *r = node_read_services(n);
	struct registry_view service;

	for (const char *name = ""; (name = registry_after(r, name)) != NULL;)
		if (registry_get(r, name, loop_now(n->loop), &service)) {
			measure_service(n, &service);
			measure_copy(n, r, &service);
			measure_last_run(n, r, name);
		}
}
