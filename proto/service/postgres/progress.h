/* SPDX-License-Identifier: Apache-2.0 */
/* progress.h: when a wait without progress, or a shrinking disk, becomes a problem of a copy. It only reports.
 * The states with the lease need none of this, because --start-timeout and --stop-timeout end them. */
#ifndef P2POS_SERVICE_POSTGRES_PROGRESS_H
#define P2POS_SERVICE_POSTGRES_PROGRESS_H

#include "proto/service/postgres/machine.h"
#include "proto/service/postgres/status.h"

#define PG_ARCHIVE_STALL_MS 60000
#define PG_SAMPLE_MS        5000        /* between two measurements of the progress */
#define PG_IDLE_IO_BYTES    (256 << 10) /* per sample; a server that only polls for WAL reads less */

/* Each with its measure of progress. */
enum pg_task {
	PG_TASK_NONE,
	PG_TASK_START,    /* the bytes that PostgreSQL's processes have read and written */
	PG_TASK_REWIND,   /* likewise */
	PG_TASK_REBUILD,  /* likewise */
	PG_TASK_CATCH_UP, /* the position of the replay */
	PG_TASK_ARCHIVE,  /* a hash of the name of the oldest file that is not archived */
};

/* What a copy with this status waits for while it carries out `action`. */
enum pg_task pg_find_task(
	const struct pg_machine *m, const struct pg_facts *f, enum pg_action action, const struct pg_status *status);

/* Starts zeroed. */
struct pg_progress {
	enum pg_task task;
	enum pg_task stalled; /* the task at which the time ran out */
	uint64_t measure;
	int64_t since_ms;
};

/* A change of the task is no progress, so a copy that alternates between two of them stalls too. */
void pg_progress_note(struct pg_progress *p, enum pg_task task, uint64_t measure, int64_t limit_ms, int64_t now_ms);
/* Sets the problem of a stalled task. */
void pg_progress_report(const struct pg_progress *p, struct pg_status *status);

/* Below a tenth of the disk or 1 GiB, whichever is less. It ends only at 1.5 times that, because WAL comes and goes. */
bool pg_is_space_low(uint64_t free_bytes, uint64_t total_bytes, bool was_low);

#endif
