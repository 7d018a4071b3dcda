/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/api/lease/job_status.h"

#include "daemon/control/peer_names.h"
#include "daemon/control/shape.h"
#include "daemon/lease/feature.h"

static json_t *describe_failure(const struct control_node *n, const char *job, const struct job_run *run)
{
	char id[PEER_ID_TEXT_SIZE];
	const char *server = peer_names_label(n, &run->node, id);

	if (run->state == JOB_ENDED)
		return json_sprintf("job %s failed on %s with exit code %d", job, server, run->exit_code);
	return json_sprintf("job %s started on %s, which recorded no result", job, server);
}

void job_status_add(const struct control_node *n, json_t *status)
{
	json_t *names = json_array();
	const struct job_run *run;
	const char *job;

	for (size_t i = 0; leases_of(n) && (job = job_drive_at(lease_feature_of(n)->jobs, i, &run)); i++) {
		if (!run)
			continue;
		if (json_array_size(names) < JOB_STATUS_ALERTS_MAX)
			json_array_append_new(json_object_get(status, "alerts"),
				json_pack("{s:s, s:s, s:o, s:o}", "type", "job_failed", "subject", job, "text",
					describe_failure(n, job, run), "since",
					shape_time(wall_from_ms((uint64_t)run->started_ms))));
		json_array_append_new(names, json_string(job));
	}
	if (json_array_size(names)) /* this node may have missed a later success */
		lease_drive_refresh_values(leases_of(n), LEASE_JOB_PREFIX);
	json_object_set_new(status, "failed_jobs", names);
}
