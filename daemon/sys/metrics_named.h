/* SPDX-License-Identifier: Apache-2.0 */
/* metrics_named.h: the metrics whose label is the name of a lease, service or job.
 *
 * Their series are listed anew before each print, so they disappear with the name. The limits on leases and services
 * bound their number. */
#ifndef P2POS_SYS_METRICS_NAMED_H
#define P2POS_SYS_METRICS_NAMED_H

/* X(id, name, kind, label, help) */
#define METRICS_NAMED(X)                                                                           \
	X(LEASE_HELD, "p2pos_lease_held", GAUGE, "lease", "1 if this node holds the lease")        \
	X(LEASE_HAS_HOLDER, "p2pos_lease_has_holder", GAUGE, "lease", "1 if this node knows of a holder") \
	X(LEASE_WAITING, "p2pos_lease_waiting_nodes", GAUGE, "lease", "Nodes that wait for the lease") \
	X(SERVICE_UP, "p2pos_service_up", GAUGE, "service", "1 if the service runs on any node")   \
	X(SERVICE_HAS_HOLDER, "p2pos_service_has_holder", GAUGE, "service", "1 if a node holds its lease") \
	X(SERVICE_ACTIVE, "p2pos_service_active", GAUGE, "service", "1 if the service runs on this node") \
	X(SERVICE_STANDBYS, "p2pos_service_standbys", GAUGE, "service", "Standbys that are ready") \
	X(SERVICE_PAUSED, "p2pos_service_paused", GAUGE, "service", "1 if the service is paused")  \
	X(SERVICE_DIFFERS, "p2pos_service_definitions_differ", GAUGE, "service",                   \
		"1 if its definition differs between the nodes")                                   \
	X(SERVICE_FAILOVERS, "p2pos_service_failovers", COUNTER, "service",                        \
		"Changes of holder that this node has learned of, including planned moves")        \
	X(SERVICE_GAP, "p2pos_service_last_failover_gap_seconds", GAUGE, "service",                \
		"How long the service did not run during its last failover")                       \
	X(JOB_SUCCEEDED, "p2pos_job_last_success_timestamp_seconds", GAUGE, "name",                \
		"End of the job's last run that succeeded; 0 if there is none")                    \
	X(JOB_FAILED, "p2pos_job_last_failure_timestamp_seconds", GAUGE, "name",                   \
		"Start of its last run that failed or has an unknown outcome; 0 if there is none") \
	X(JOB_GAP, "p2pos_job_longest_interval_seconds", GAUGE, "name",                            \
		"Longest time between two of its recorded runs, once it has run three times with --within")

enum named_metric {
#define X(id, name, kind, label, help) NAMED_##id,
	METRICS_NAMED(X)
#undef X
};

/* Drops all series. */
void metrics_named_begin(void);
/* Adds one. `name` is copied. */
void metric_named(enum named_metric m, const char *name, double value);

#endif
