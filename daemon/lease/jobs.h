/* SPDX-License-Identifier: Apache-2.0 */
/* jobs.h: the driver of proto/service/job/job_tracker.h. It has one tracker for each job that this node has a copy of, so
 * at most LEASES_COPIES_MAX. While no job runs, it has no timer and sends nothing. */
#ifndef P2POS_LEASE_JOBS_H
#define P2POS_LEASE_JOBS_H

#include "daemon/lease/drive.h"
#include "proto/service/job/job_tracker.h"

struct job_drive;

struct job_opts {
	struct loop *loop; /* both borrowed */
	struct lease_drive *leases;
	struct peer_id self;
	/* A run was over at `at`. Its outcome is unknown unless its state is JOB_ENDED. */
	void (*on_result)(void *arg, const char *job, const struct job_run *run, wall_t at);
	void *arg;
};

struct job_drive *job_drive_new(const struct job_opts *o);
/* Call it after lease_drive_free(), which ends the reads. Accepts NULL. */
void job_drive_free(struct job_drive *d);

/* This node's copy of the value of any lease may have changed. */
void job_drive_note_value(struct job_drive *d, const char *lease);
/* This node can reach a quorum again. */
void job_drive_catch_up(struct job_drive *d);

/* The name of job number `i`, or NULL beyond the last. `ret_failure` is as from job_tracker_find_failure(). */
const char *job_drive_at(const struct job_drive *d, size_t i, const struct job_run **ret_failure);
/* The newest run of job number `i` if the next one is overdue; otherwise NULL. The first call after the deadline only
 * starts a read from a quorum. `has_queue`: an invocation on this node waits behind another one on this node. */
const struct job_run *job_drive_check_overdue(struct job_drive *d, size_t i, bool has_queue, bool *ret_is_running);

#endif
