/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/postgres/progress.h"

#define LOW_BYTES_MAX (UINT64_C(1) << 30) /* the default of max_wal_size */

static bool has_known_cause(const struct pg_status *status)
{
	static const enum pg_problem causes[] = {PG_PROBLEM_REPLAY_STOPPED, PG_PROBLEM_WAL_MISSING,
		PG_PROBLEM_NEEDS_REBUILD, PG_PROBLEM_NOT_STREAMING, PG_PROBLEM_OPENED};

	for (size_t i = 0; i < sizeof(causes) / sizeof(causes[0]); i++)
		if (status->has_problem[causes[i]])
			return true;
	return false;
}

enum pg_task pg_find_task(
	const struct pg_machine *m, const struct pg_facts *f, enum pg_action action, const struct pg_status *status)
{
	if (pg_machine_has_lease(m) || f->cluster.is_paused)
		return PG_TASK_NONE;
	if (status->role == PG_STATUS_REBUILDING)
		return PG_TASK_REBUILD;
	if (action == PG_REWIND)
		return PG_TASK_REWIND;
	if (has_known_cause(status))
		return PG_TASK_NONE;
	if (status->role == PG_STATUS_STOPPED || status->role == PG_STATUS_UNAVAILABLE || action == PG_STOP_STANDBY)
		return PG_TASK_START;
	/* The service is down, or the delay is an unmet prerequisite. Each is a problem already. */
	if (!f->cluster.is_holder_running || f->server.recovery.is_delayed)
		return PG_TASK_NONE;
	return m->state == PG_FOLLOWING && status->lag == 0 ? PG_TASK_NONE : PG_TASK_CATCH_UP;
}

static bool has_advanced(const struct pg_progress *p, enum pg_task task, uint64_t measure)
{
	if (task != p->task)
		return false;
	if (task == PG_TASK_CATCH_UP || task == PG_TASK_ARCHIVE)
		return measure != p->measure;
	return measure > p->measure + PG_IDLE_IO_BYTES;
}

void pg_progress_note(struct pg_progress *p, enum pg_task task, uint64_t measure, int64_t limit_ms, int64_t now_ms)
{
	if (task == PG_TASK_NONE || p->task == PG_TASK_NONE || has_advanced(p, task, measure))
		*p = (struct pg_progress){.since_ms = now_ms};
	else if (p->stalled == PG_TASK_NONE && now_ms - p->since_ms >= limit_ms)
		p->stalled = task;
	p->task = task;
	p->measure = measure;
}

void pg_progress_report(const struct pg_progress *p, struct pg_status *status)
{
	if (p->stalled != PG_TASK_NONE)
		status->is_joining = false;
	switch (p->stalled) {
	case PG_TASK_NONE: break;
	case PG_TASK_START: status->has_problem[PG_PROBLEM_START_STALLED] = true; break;
	case PG_TASK_REWIND: status->has_problem[PG_PROBLEM_REWIND_STALLED] = true; break;
	case PG_TASK_REBUILD: status->has_problem[PG_PROBLEM_REBUILD_STALLED] = true; break;
	case PG_TASK_CATCH_UP: status->has_problem[PG_PROBLEM_CATCH_UP_STALLED] = true; break;
	case PG_TASK_ARCHIVE: status->has_problem[PG_PROBLEM_ARCHIVE_FAILING] = true; break;
	}
}

bool pg_is_space_low(uint64_t free_bytes, uint64_t total_bytes, bool was_low)
{
	uint64_t limit = total_bytes / 10 < LOW_BYTES_MAX ? total_bytes / 10 : LOW_BYTES_MAX;

	return free_bytes < (was_low ? limit + limit / 2 : limit);
}
