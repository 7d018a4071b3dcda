/* SPDX-License-Identifier: Apache-2.0 */
/* metrics_named.h: the metrics whose label is the name of a lease, service, job, network or alert.
 *
 * Their series are listed anew before each print, so they disappear with the name. The limits on leases and services
 * bound their number. */
#ifndef P2POS_SYS_METRICS_NAMED_H
#define P2POS_SYS_METRICS_NAMED_H

/* X(id, name, kind, label, help) */
#define METRICS_NAMED(X)                                                                           \
	X(ALERTS, "p2pos_alerts", GAUGE, "type", "Alerts that status shows; absent if there is none") \
	X(PROBLEMS, "p2pos_problems", GAUGE, "code", "Problems that status lists; absent if there is none") \
	X(ACTIONABLE, "p2pos_actionable_problems", GAUGE, "code",                                  \
		"Problems that need an operator, and follow neither from another nor from planned work") \
	X(VERDICT, "p2pos_verdict", GAUGE, "level", "1 for the level of the verdict, otherwise 0") \
	X(LEASE_HELD, "p2pos_lease_held", GAUGE, "lease", "1 if this node holds the lease")        \
	X(LEASE_HAS_HOLDER, "p2pos_lease_has_holder", GAUGE, "lease",                              \
		"1 if this node knows of a holder; 0 also after the only holder died")             \
	X(LEASE_WAITING, "p2pos_lease_waiting_nodes", GAUGE, "lease", "Nodes that wait for the lease") \
	X(SERVICE_UP, "p2pos_service_up", GAUGE, "service",                                        \
		"1 if the service runs on any node and passes its check")                          \
	X(SERVICE_DOWN, "p2pos_service_down_seconds", GAUGE, "service",                            \
		"How long the service's current outage has lasted; 0 if there is none")            \
	X(SERVICE_OUTAGES, "p2pos_service_outages", COUNTER, "service",                            \
		"Outages that this node has learned of")                                           \
	X(SERVICE_HAS_HOLDER, "p2pos_service_has_holder", GAUGE, "service",                        \
		"1 if a node has the service by lease or tiebreaker, even while it starts or fails") \
	X(SERVICE_WITHOUT_QUORUM, "p2pos_service_without_quorum", GAUGE, "service",                \
		"1 if the service runs without quorum, by its tiebreaker")                         \
	X(SERVICE_ACTIVE, "p2pos_service_active", GAUGE, "service", "1 if the service runs on this node") \
	X(SERVICE_STANDBYS, "p2pos_service_standbys", GAUGE, "service", "Standbys that are ready") \
	X(SERVICE_PAUSED, "p2pos_service_paused", GAUGE, "service", "1 if the service is paused")  \
	X(SERVICE_STOPPED, "p2pos_service_stopped", GAUGE, "service", "1 if an operator stopped the service") \
	X(SERVICE_DIFFERS, "p2pos_service_definitions_differ", GAUGE, "service",                   \
		"1 if the service's definition differs between the nodes")                         \
	X(SERVICE_HOOKS_BEHIND, "p2pos_service_hooks_behind", GAUGE, "service",                    \
		"Candidates whose --on-change command has not succeeded for their present state")  \
	X(SERVICE_LAST_RUN, "p2pos_service_last_run_timestamp_seconds", GAUGE, "service",          \
		"When the service last ran on this node with its present definition; 0 if never")  \
	X(SERVICE_FAILOVERS, "p2pos_service_failovers", COUNTER, "service",                        \
		"Changes of holder that this node has learned of, including planned moves")        \
	X(SERVICE_FAILURES, "p2pos_service_recent_failures", GAUGE, "service",                     \
		"Unplanned failovers in the last 15 minutes, among the last 10 changes of holder") \
	X(SERVICE_GAP, "p2pos_service_last_failover_gap_seconds", GAUGE, "service",                \
		"How long the service did not run during its last failover")                       \
	X(PG_PRIMARY, "p2pos_postgres_primary", GAUGE, "service", "1 if this node's copy is the primary") \
	X(PG_STANDBY, "p2pos_postgres_standby", GAUGE, "service", "1 if this node's copy is a standby") \
	X(PG_SYNCHRONOUS, "p2pos_postgres_synchronous", GAUGE, "service",                          \
		"1 on a synchronous standby, and on a primary that waits for one")                 \
	X(PG_TIMELINE, "p2pos_postgres_timeline", GAUGE, "service",                                \
		"The timeline of this node's copy; absent if unknown")                             \
	X(PG_LAG, "p2pos_postgres_lag_bytes", GAUGE, "service",                                    \
		"WAL that this standby has not replayed; absent if unknown")                       \
	X(PG_BLOCKED, "p2pos_postgres_commits_blocked", GAUGE, "service",                          \
		"1 on a primary that has too few synchronous standbys")                            \
	X(PG_REPLAY_STOPPED, "p2pos_postgres_replay_stopped", GAUGE, "service",                    \
		"1 if the replay of this node's copy has stopped")                                 \
	X(PG_NEEDS_REBUILD, "p2pos_postgres_needs_rebuild", GAUGE, "service",                      \
		"1 if this node's copy can never catch up")                                        \
	X(PG_SETTINGS_DIFFER, "p2pos_postgres_settings_differ", GAUGE, "service",                  \
		"1 if a setting that must agree differs from the primary's")                       \
	X(PG_UNMET, "p2pos_postgres_unmet_prerequisites", GAUGE, "service",                        \
		"Prerequisites that this node's copy does not meet")                               \
	X(PATHS_UP, "p2pos_network_paths_up", GAUGE, "network", "Members that the network reaches") \
	X(PATHS_DOWN, "p2pos_network_paths_down", GAUGE, "network",                                \
		"Connected members that the network no longer reaches")                            \
	X(PATHS_ACTIVE, "p2pos_network_paths_active", GAUGE, "network",                            \
		"Members to which this node sends over the network")                               \
	X(JOB_SUCCEEDED, "p2pos_job_last_success_timestamp_seconds", GAUGE, "name",                \
		"End of the job's last run that succeeded; 0 if there is none")                    \
	X(JOB_FAILED, "p2pos_job_last_failure_timestamp_seconds", GAUGE, "name",                   \
		"Start of the job's last run that failed or has an unknown outcome; 0 if there is none") \
	X(JOB_GAP, "p2pos_job_longest_interval_seconds", GAUGE, "name",                            \
		"Longest time between two recorded runs of the job, after three runs with --within")

enum named_metric {
#define X(id, name, kind, label, help) NAMED_##id,
	METRICS_NAMED(X)
#undef X
};

/* Drops all series. */
void metrics_named_begin(void);
/* Adds one. `name` is copied. */
void metric_named(enum named_metric m, const char *name, double value);
/* Labels beside the one in the table. Each may be NULL; `level` and `scope` are static. */
struct named_labels {
	const char *level, *scope, *subject;
};
/* Adds 1 to a series, which it creates if necessary. */
void metric_named_count(enum named_metric m, const char *name, struct named_labels labels);

#endif
