/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/postgres/summary.h"

static enum pg_status_role choose_role(const struct pg_machine *machine, const struct pg_facts *f)
{
	switch (f->server.runs) {
	case PG_RUNS_NOTHING: return PG_STATUS_STOPPED;
	case PG_RUNS_STANDBY: return PG_STATUS_STANDBY;
	case PG_RUNS_PRIMARY: return PG_STATUS_PRIMARY;
	case PG_RUNS_FULL: return machine->state == PG_PRIMARY ? PG_STATUS_PRIMARY : PG_STATUS_UNAVAILABLE;
	case PG_RUNS_STARTUP:
	case PG_RUNS_SHUTDOWN:
	case PG_RUNS_SILENT: break;
	}
	return PG_STATUS_UNAVAILABLE;
}

/* The primary makes only a copy with a lag synchronous. The record is read first, so one that keeps up has 0. */
static void describe_standby(struct pg_status *status, const struct pg_facts *f)
{
	const struct pg_recovery *recovery = &f->server.recovery;
	const struct pg_record *r = f->cluster.record;
	uint64_t replayed = f->server.runs == PG_RUNS_STARTUP ? f->server.startup.position : recovery->replayed;

	status->has_problem[PG_PROBLEM_REPLAY_STOPPED] = recovery->is_paused && !recovery->is_delayed;
	status->is_synchronous = false;
	if (!r || f->disk.directory != PG_DIRECTORY_USABLE)
		return;
	if (r->system != f->copy.system || r->timeline != f->copy.timeline)
		return;
	if (pg_has_stray_writes(r, &f->copy) || pg_is_foreign(r, &f->copy))
		return;
	status->has_lag = true;
	status->lag = r->position > replayed ? r->position - replayed : 0;
	status->is_synchronous = recovery->is_streaming && pg_set_has(&r->standbys, f->copy.name.text);
}

static bool can_answer(const struct pg_machine *machine, const struct pg_facts *f)
{
	if (f->server.runs != PG_RUNS_STANDBY || f->disk.directory != PG_DIRECTORY_USABLE)
		return false;
	/* An election detaches the standby by a reload. */
	if (f->server.recovery.reload_error)
		return false;
	return pg_is_ready(f->cluster.record, &f->copy, machine->options.max_lag, &(struct pg_reason){0});
}

static bool may_compete(const struct pg_machine *machine, const struct pg_facts *f)
{
	if (machine->options.no_promote || f->disk.is_full)
		return false;
	/* Without a primary, a standby that lags too far reads the archive. */
	return can_answer(machine, f) || f->server.recovery.has_archive;
}

static struct pg_mode describe_mode(const struct pg_machine *machine, const struct pg_facts *f)
{
	const struct pg_record *r = f->cluster.record;

	if (!r)
		return (struct pg_mode){0};
	return (struct pg_mode){.is_known = true,
		.quorum = machine->options.quorum,
		.async_fallback = pg_can_fall_back(machine, f),
		.no_sync = machine->options.no_sync,
		.recorded_quorum = r->quorum,
		.recorded_count = (uint32_t)r->standbys.count,
		.can_answer = pg_set_has(&r->standbys, f->copy.name.text) && can_answer(machine, f),
		.may_compete = may_compete(machine, f)};
}

static bool may_commit(const struct pg_machine *machine, const struct pg_facts *f)
{
	if (machine->state == PG_STOPPING)
		return machine->tenure.has_served && f->server.is_in_custody;
	return machine->state == PG_PRIMARY;
}

void pg_update_status(struct pg_status *status, const struct pg_machine *machine, const struct pg_facts *f)
{
	struct pg_readiness r =
		pg_machine_has_lease(machine) ? (struct pg_readiness){0} : pg_machine_assess(machine, f);
	enum pg_status_role role = choose_role(machine, f);
	bool *has_problem = status->has_problem;

	if (role != status->role)
		*status = (struct pg_status){.role = role};
	status->mode = describe_mode(machine, f);
	status->is_joining = r.is_joining || (machine->state == PG_STOPPING && !machine->failure.text[0]);
	status->ignores_reloads = role == PG_STATUS_STANDBY && f->server.recovery.reload_error;
	status->timeline = f->copy.timeline;
	status->port = f->server.port;
	has_problem[PG_PROBLEM_NEEDS_REBUILD] = r.defect == PG_DEFECT_HISTORY;
	has_problem[PG_PROBLEM_WAL_MISSING] = r.defect == PG_DEFECT_WAL_MISSING;
	has_problem[PG_PROBLEM_NOT_STREAMING] = r.is_stalled && r.defect == PG_DEFECT_NONE;
	has_problem[PG_PROBLEM_START_STALLED] = pg_is_crash_looping(machine);
	has_problem[PG_PROBLEM_OPENED] = r.is_opened;
	has_problem[PG_PROBLEM_OUTDATED] = f->server.program != PG_PROGRAM_CURRENT;
	has_problem[PG_PROBLEM_ALONE] = may_commit(machine, f) && pg_is_alone(&machine->record);
	if (has_problem[PG_PROBLEM_ALONE])
		status->is_synchronous = false;
	status->has_lag = false;
	if (role == PG_STATUS_STANDBY || f->server.startup.is_streaming)
		describe_standby(status, f);
}
