/* SPDX-License-Identifier: Apache-2.0 */
/* job_schedule.h: when a job with --within has missed a run.
 *
 * Only cron knows the schedule, so it is inferred from the gaps between the starts. A job is regular if two gaps among
 * its listed runs are about equal, which runs by hand rarely are. It is overdue when no run has started for its longest
 * gap and half as long again. The listed runs of a frequent job do not reach back to its last night or weekend, so
 * `struct job_schedule` keeps the longest gaps of two weeks. A gap that was an outage counts too, until it is
 * forgotten.
 */
#ifndef P2POS_SERVICE_JOB_SCHEDULE_H
#define P2POS_SERVICE_JOB_SCHEDULE_H

#include "proto/service/job/job.h"

#define JOB_GRACE_MS 20000 /* the least delay that is reported */

/* Notes that the invocation starts a new run. */
void job_schedule_note_start(struct job_schedule *s, const struct job_invocation *i, int64_t now_ms);

/* The wall time from which the job is overdue, or INT64_MAX. `is_queued` says that the job's lease is held, and that
 * one node has two invocations. A node invokes each run once, so the second one then waits for a run of its own. */
int64_t job_schedule_find_deadline_ms(const struct job_runs *runs, bool is_queued);

#endif
