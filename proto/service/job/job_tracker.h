/* SPDX-License-Identifier: Apache-2.0 */
/* job_tracker.h: follows one node's copy of the runs of a job, and finds one result for each run.
 *
 * A run whose server dies never gets a stored result. It counts as abandoned once the lease has been free for
 * JOB_ABANDONED_MS and a quorum has confirmed the copy. An invocation that resumes it later adds a second result. */
#ifndef P2POS_SERVICE_JOB_TRACKER_H
#define P2POS_SERVICE_JOB_TRACKER_H

#include "proto/service/job/job.h"

#define JOB_ABANDONED_MS 5000  /* a waiting invocation takes over sooner */
#define JOB_RESUME_MS    10000 /* an invocation that has outlived a restart of this node takes its lease back sooner */

struct job_tracker {
	struct job_runs runs;

	/* Private. All but the first three describe the newest run. */
	bool is_confirmed;
	bool needs_read;      /* the copy says that the job is overdue */
	int64_t confirmed_ms; /* the wall time of the last read from a quorum */
	bool is_abandoned;
	bool is_inherited; /* from before this node's start, which may have reported it as abandoned */
	mono_t abandoned_at;
};

/* `stored` has no runs for a new job. */
void job_tracker_init(struct job_tracker *t, const struct job_runs *stored, const struct peer_id *self, mono_t now);
/* The node was out of touch. It may have missed runs, and hears of another holder only at the next renewal. */
void job_tracker_distrust(struct job_tracker *t, const struct peer_id *self, mono_t now);
/* Takes a new copy. `ret_results` gets the runs that have ended since, oldest first. */
void job_tracker_update(struct job_tracker *t, const struct job_runs *runs, mono_t now, struct job_runs *ret_results);

/* While this is true, call job_tracker_poll() every few seconds. */
bool job_tracker_is_unsettled(const struct job_tracker *t);
/* Returns true if the runs must be read from a quorum. Then call job_tracker_update() and job_tracker_confirm(). */
bool job_tracker_poll(struct job_tracker *t, bool has_holder, mono_t now);
/* Returns true if the newest run is to be reported as abandoned. */
bool job_tracker_confirm(struct job_tracker *t, wall_t wall, mono_t now);

/* Whether a quorum has confirmed that the job is overdue. If only this node's copy says so, it may have missed a run,
 * and the tracker becomes unsettled. `is_queued` is as for job_schedule_find_deadline_ms(). */
bool job_tracker_check_overdue(struct job_tracker *t, bool is_queued, wall_t wall);

/* The last run that is over, unless it succeeded or was dismissed; otherwise an open key, or NULL. */
const struct job_run *job_tracker_find_failure(const struct job_tracker *t);

#endif
