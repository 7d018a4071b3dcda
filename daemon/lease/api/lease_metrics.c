/* SPDX-License-Identifier: Apache-2.0 */
/* lease_metrics.c: the metrics that carry the name of a lease or a job. */
#include <string.h>

#include "daemon/lease/api/lease_status.h"
#include "daemon/lease/feature.h"
#include "daemon/sys/metrics_named.h"
#include "proto/service/job/job.h"

static void measure_lease(const struct control_node *n, const struct leases_view *v)
{
	if (lease_is_transient(v->name) || node_knows_service(n, v->name))
		return;
	metric_named(NAMED_LEASE_HELD, v->name, v->state == LEASES_HELD && v->left_ms > 0);
	metric_named(NAMED_LEASE_HAS_HOLDER, v->name, !peer_id_is_none(&v->holder));
	metric_named(NAMED_LEASE_WAITING, v->name, (double)v->waiting);
}

/* Only a voter hears of the holder of a lease that it does not want, and only while it is in touch with the others. */
static bool hears_of_holders(const struct control_node *n)
{
	const struct lease_monitor *m = lease_drive_monitor(leases_of(n));
	struct peer_id voter;

	for (size_t i = 0; leases_voter_at(m->o.leases, i, &voter); i++)
		if (peer_id_eq(&voter, swarm_self(n->swarm)))
			return m->problems.outage == LEASE_OUTAGE_NONE;
	return false;
}

/* From this node's own copy. It may have missed a run, so the alert rules take the newest of all nodes. */
static void measure_job(const struct control_node *n, const struct value_record *r)
{
	const size_t prefix = strlen(LEASE_JOB_PREFIX);
	struct leases_view lease;
	struct job_summary s;
	struct job_runs runs;

	if (strncmp(r->name, LEASE_JOB_PREFIX, prefix) != 0 ||
		!job_runs_parse(bytes_of(r->value.text, r->value.len), &runs) || runs.count == 0)
		return;
	(void)lease_drive_get(leases_of(n), r->name, &lease);
	s = job_summarize(&runs, hears_of_holders(n) ? &lease.holder : NULL);
	metric_named(NAMED_JOB_SUCCEEDED, r->name + prefix, (double)s.succeeded_ms / 1000);
	metric_named(NAMED_JOB_FAILED, r->name + prefix, (double)s.failed_ms / 1000);
	if (s.longest_gap_ms > 0)
		metric_named(NAMED_JOB_GAP, r->name + prefix, (double)s.longest_gap_ms / 1000);
}

void lease_metrics_measure(const struct control_node *n)
{
	struct leases_view lease = {0};
	const struct value_record *value;

	for (char name[LEASE_NAME_SIZE] = ""; lease_status_after(n, name, &lease);
		memcpy(name, lease.name, sizeof(name)))
		measure_lease(n, &lease);
	for (size_t i = 0; (value = lease_drive_value_at(leases_of(n), i)); i++)
		measure_job(n, value);
	lease_drive_refresh_values(leases_of(n), LEASE_JOB_PREFIX); /* or a forgotten job could alert for ever */
}
