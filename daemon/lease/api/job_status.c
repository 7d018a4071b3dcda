/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/lease/api/job_status.h"

#include <stdio.h>

#include "daemon/lease/api/lease_clients.h"
#include "daemon/control/peer_names.h"
#include "daemon/lease/feature.h"
#include "proto/base/mem.h"
#include "proto/base/rfc3339.h"

static json_t *describe_failure(const struct control_node *n, const char *job, const struct job_run *run)
{
	char id[PEER_ID_TEXT_SIZE];
	const char *server = peer_names_label(n, &run->node, id);

	if (run->state == JOB_ENDED)
		return json_sprintf("job %s failed on %s with exit code %d", job, server, run->exit_code);
	return json_sprintf("job %s started on %s, which recorded no result", job, server);
}

/* Returns whether job number `i` is overdue. */
static bool add_if_overdue(const struct control_node *n, struct node_status *s, size_t i, const char *job)
{
	char lease[LEASE_NAME_SIZE], id[PEER_ID_TEXT_SIZE], time[RFC3339_SIZE];
	const struct job_run *run;
	bool has_queue, is_running;

	(void)snprintf(lease, sizeof(lease), LEASE_JOB_PREFIX "%s", job);
	has_queue = n->control && lease_clients_count_queued(n->control, lease) > 0;
	run = job_drive_check_overdue(lease_feature_of(n)->jobs, i, has_queue, &is_running);
	if (!run)
		return false;
	(void)rfc3339_text(wall_from_ms((uint64_t)(run->started_ms / 1000 * 1000)), time);
	(void)status_add_alert(s, "job_overdue", job,
		is_running ? json_sprintf("job %s is overdue: it has been running on %s since %s", job,
				     peer_names_label(n, &run->node, id), time)
			   : json_sprintf("job %s is overdue: it has not started since %s", job, time));
	return true;
}

void job_status_add(const struct control_node *n, struct node_status *s)
{
	struct view_status *v = &s->view;
	const struct job_run *run;
	const char *job;
	size_t overdue = 0;

	for (size_t i = 0; (job = job_drive_at(lease_feature_of(n)->jobs, i, &run)); i++) {
		if (v->state == VIEW_NODE_HEALTHY && overdue < JOB_STATUS_ALERTS_MAX)
			overdue += add_if_overdue(n, s, i, job);
		if (!run)
			continue;
		if (v->failed_job_count < JOB_STATUS_ALERTS_MAX)
			status_add_alert(s, "job_failed", job, describe_failure(n, job, run))->since =
				wall_from_ms((uint64_t)run->started_ms);
		v->failed_jobs = (const char **)xrealloc(
			(void *)v->failed_jobs, (v->failed_job_count + 1) * sizeof(*v->failed_jobs));
		v->failed_jobs[v->failed_job_count++] = view_keep(v->json, json_string(job));
		if (s->reply)
			json_array_append_new(json_object_get(s->reply, "failed_jobs"), json_string(job));
	}
	if (v->failed_job_count > 0 || overdue > 0) /* this node may have missed a later success */
		lease_drive_refresh_values(leases_of(n), LEASE_JOB_PREFIX);
}
