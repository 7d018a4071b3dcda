/* SPDX-License-Identifier: Apache-2.0 */
/* standby.c: the states without the lease, in which a copy is started, repaired and attached to the primary.
 *
 * A standby that reads the WAL archive would follow any timeline in it, such as that of a restore drill, and would wait
 * for an archive that is unreachable. So it uses the archive only when it must, and is then pinned to the recorded
 * timeline. That takes a restart, and another once it streams. */
#include <inttypes.h>

#include "proto/service/postgres/steps.h"

#define REWIND_RETRY_MS  10000
#define REBUILD_RETRY_MS 60000
#define CRASHES_MAX      2    /* after more, restore_command may be the cause, and the archive is given up */
#define LOOP_STARTS      3
#define SETTLED_MS       2000 /* a fact that a reload or a newer record would change is acted on after this long */

bool pg_has_upstream(const struct pg_facts *f)
{
	const struct pg_cluster_facts *c = &f->cluster;

	if (!c->is_record_current || !c->record)
		return false;
	if (c->record->is_stopped)
		return false;
	if (c->record->system != f->copy.system)
		return false;
	if (c->record_token != c->lease_token)
		return false;
	/* Rule 4: the view of the lease may be older than an election that the copy has answered. */
	if (c->record_token < f->disk.answered)
		return false;
	return c->reaches_primary;
}

bool pg_may_await_archive(const struct pg_recovery *r)
{
	if (r->is_idle || r->is_paused || r->is_blocked)
		return false;
	if (r->uses_archive || r->pinned)
		return true;
	/* A reload does not end a command that already hangs. */
	return r->has_archive && !r->has_receiver && r->received <= r->replayed + PG_TORN_BYTES;
}

bool pg_is_stalled(const struct pg_machine *m, const struct pg_facts *f)
{
	const struct pg_recovery *r = &f->server.recovery;

	if (m->now_ms - m->progress_ms < PG_STALLED_MS || m->now_ms - m->entered_ms < PG_STALLED_MS)
		return false;
	if (f->server.runs == PG_RUNS_STARTUP)
		return f->server.startup.is_idle && !f->server.startup.is_streaming;
	if (r->is_paused || r->is_blocked)
		return false;
	return r->is_idle || pg_may_await_archive(r);
}

bool pg_is_crash_looping(const struct pg_machine *m)
{
	if (m->state != PG_STARTING && m->state != PG_JOINING)
		return false;
	if (m->follower.starts < LOOP_STARTS)
		return false;
	return m->now_ms - m->follower.first_start_ms >= m->options.start_timeout_ms;
}

bool pg_is_replay_held(const struct pg_machine *m, const struct pg_facts *f, struct pg_step *ret)
{
	if (f->server.recovery.is_paused)
		*ret = pg_repeat(m, PG_RESUME_REPLAY, "resuming the replay, because commits depend on it");
	else if (f->server.recovery.is_blocked)
		*ret = pg_repeat(m, PG_CANCEL_QUERIES, "ending the open transactions, because one holds up the replay");
	else
		return false;
	return true;
}

static struct pg_step wait_in(struct pg_machine *m, enum pg_state state, const char *reason)
{
	pg_enter(m, state);
	return pg_wait(PG_TICK_MS, reason);
}

static struct pg_step wait_urgently(const struct pg_machine *m, int64_t since_ms, const char *reason)
{
	return pg_wait(m->now_ms - since_ms < PG_URGENT_MS ? PG_POLL_MS : PG_TICK_MS, reason);
}

/* ---- copies that cannot follow as they are ---- */

static struct pg_step step_writable(struct pg_machine *m, const struct pg_facts *f)
{
	const struct pg_record *r = f->cluster.record;

	if (!f->cluster.is_record_current)
		return wait_in(m, PG_UNMANAGED, f->error.text);
	if (!r)
		return wait_in(m, PG_UNMANAGED, "this copy is a primary, and none is recorded yet");
	if (r->system != f->copy.system)
		return wait_in(m, PG_UNMANAGED, "this copy is another database than the recorded one");
	if (f->copy.is_forced && !pg_has_upstream(f))
		return wait_in(m, PG_UNMANAGED, "an operator has chosen this copy as the next primary");
	if (!f->disk.is_managed && !pg_is_recorded_primary(r, &f->copy))
		return wait_in(m, PG_UNMANAGED,
			"this copy has never been a standby of this service; if it may lose the data that the primary "
			"lacks, stop it and create standby.signal in it");
	pg_enter(m, PG_STARTING);
	return pg_demote_copy(r, f);
}

/* Has an operator given up the data of this copy, by adopting another one? */
static bool is_given_up(const struct pg_facts *f)
{
	const struct pg_record *r = f->cluster.record;

	if (!pg_has_upstream(f) || r->chosen == 0)
		return false;
	/* The record is stored before the promotion, and a rebuild needs a primary. */
	if (!f->cluster.is_holder_running)
		return false;
	if (pg_has_stray_writes(r, &f->copy) || f->copy.is_forced)
		return false;
	if (f->copy.has_origin && f->copy.origin != r->origin)
		return true;
	return f->copy.timeline < r->chosen;
}

static struct pg_step rebuild_copy(struct pg_machine *m)
{
	pg_enter(m, PG_BROKEN);
	return pg_act(PG_REBUILD, "rebuilding this copy, because an operator has adopted another one");
}

static struct pg_step step_foreign(struct pg_machine *m, const struct pg_facts *f)
{
	pg_enter(m, PG_BROKEN);
	if (!f->copy.has_own_writes && pg_has_stray_writes(f->cluster.record, &f->copy))
		return pg_demote_copy(f->cluster.record, f);
	/* The primary's WAL would overwrite its own. */
	if (f->server.runs == PG_RUNS_STANDBY && f->server.recovery.link != PG_LINK_NOWHERE)
		return pg_repeat(m, PG_DETACH, "detaching a copy that has another history than the primary");
	if (is_given_up(f) && m->now_ms >= m->follower.repair_ms)
		return rebuild_copy(m);
	return pg_wait(PG_TICK_MS, f->copy.has_own_writes ? PG_HAS_OWN_WRITES : PG_IS_FOREIGN);
}

static void note_defect(struct pg_machine *m, enum pg_defect defect, const char *text)
{
	m->follower.defect = defect;
	m->follower.defect_at = m->end;
	(void)pg_refuse(&m->follower.defect_text, "%s", text);
}

/* What the copy has learned holds for one directory and one timeline of the primary, and until it makes progress. */
static void forget_outdated(struct pg_machine *m, const struct pg_facts *f)
{
	uint32_t timeline = f->cluster.record ? f->cluster.record->timeline : 0;
	struct pg_follower *w = &m->follower;

	if (w->timeline != timeline || f->disk.directory == PG_DIRECTORY_UNUSABLE)
		*w = (struct pg_follower){.timeline = timeline};
	if (f->disk.directory != PG_DIRECTORY_USABLE)
		return;
	if (m->progress_ms == m->now_ms || m->state == PG_FOLLOWING)
		w->searches = 0;
	if (f->copy.timeline != w->defect_at.timeline || m->end.position > w->defect_at.position)
		w->defect = PG_DEFECT_NONE;
}

/* ---- following ---- */

static bool must_attach(const struct pg_machine *m, const struct pg_facts *f)
{
	if (!pg_has_upstream(f))
		return false;
	if (m->follower.attached_ms == 0)
		return true;
	if (m->now_ms - m->follower.attached_ms < PG_TICK_MS || f->server.runs != PG_RUNS_STANDBY)
		return false;
	return f->server.recovery.link != PG_LINK_PRIMARY || f->disk.needs_attach;
}

static struct pg_step attach_copy(const struct pg_facts *f)
{
	return pg_act(PG_ATTACH, "pointing this copy at the primary of timeline %" PRIu32, f->cluster.record->timeline);
}

static bool must_start_with_archive(const struct pg_follower *w, const struct pg_facts *f)
{
	if (w->needs_archive)
		return true;
	/* A backup that has stalled would wait for the archive again. It streams instead, unless it cannot start so. */
	if (w->has_restarted && w->starts < CRASHES_MAX)
		return false;
	return f->disk.is_backup;
}

/* While this copy was down, an operator may have started a restored directory at the address of its last primary. */
static bool may_upstream_be_restored(const struct pg_facts *f)
{
	const struct pg_record *r = f->cluster.record;

	if (pg_has_upstream(f))
		return false;
	if (!f->cluster.is_record_current)
		return f->disk.is_managed;
	/* Until the service has taken over, the operator's replication must go on. */
	if (!r || r->system != f->copy.system)
		return false;
	return !pg_is_recorded_primary(r, &f->copy);
}

static struct pg_step start_standby(struct pg_machine *m, const struct pg_facts *f)
{
	const struct pg_record *r = f->cluster.record;
	struct pg_step step = pg_act(PG_START_STANDBY, "starting the standby, which is not running");

	if (m->state != PG_STARTING) {
		m->follower.attached_ms = 0;
		m->starts_detached = false;
	}
	pg_enter(m, PG_STARTING);
	if (must_attach(m, f))
		return attach_copy(f);
	if (!m->starts_detached && may_upstream_be_restored(f))
		return pg_act_silently(PG_DETACH);
	/* Without the recorded timeline, it could not read the archive. */
	if (f->disk.is_backup && !f->cluster.is_record_current)
		return pg_wait(PG_TICK_MS, f->error.text);
	if (!m->has_no_targets)
		return pg_act_silently(PG_CLEAR_TARGETS);
	if (r && r->system == f->copy.system && must_start_with_archive(&m->follower, f))
		step.timeline = r->timeline;
	return step;
}

static bool can_try_archive(const struct pg_machine *m, const struct pg_facts *f)
{
	/* restart_stalled() has cut the attempt short. Without a primary, it would do the same to the next one. */
	bool may_repeat = m->follower.has_restarted && pg_has_upstream(f);

	if (m->follower.has_tried_archive && !may_repeat)
		return false;
	/* A server that has not opened cannot say whether it has one. */
	return f->server.recovery.has_archive || f->server.runs == PG_RUNS_STARTUP;
}

static struct pg_step restart_with_archive(struct pg_machine *m)
{
	m->follower.needs_archive = m->follower.has_tried_archive = true;
	m->follower.has_restarted = false;
	return pg_act(PG_STOP_STANDBY, "restarting the standby to read the WAL that it lacks from the archive");
}

/* Only once, because the replay of a single record can take as long. */
static struct pg_step restart_stalled(struct pg_machine *m)
{
	m->follower.has_restarted = true;
	return pg_act(PG_STOP_STANDBY, "restarting the standby, which may wait for the archive or another timeline");
}

static struct pg_step await_primary(struct pg_machine *m, const struct pg_facts *f)
{
	pg_enter(m, PG_DETACHED);
	if (f->cluster.lease_token > f->cluster.record_token)
		return wait_urgently(m, m->lease_ms, "waiting for a primary");
	return pg_wait(PG_TICK_MS, "waiting for a primary");
}

static bool lags_too_far(const struct pg_machine *m, const struct pg_facts *f)
{
	const struct pg_record *r = f->cluster.record;

	if (!r || r->system != f->copy.system)
		return false;
	if (f->copy.position >= r->position || f->copy.timeline != r->timeline)
		return false;
	return !pg_is_ready(r, &f->copy, m->options.max_lag, &(struct pg_reason){0});
}

/* After a start, only the replay shows how much WAL a copy has. */
static bool needs_replay_to_compete(const struct pg_machine *m, const struct pg_facts *f)
{
	if (!f->cluster.is_record_current || !f->cluster.record)
		return false;
	if (f->cluster.is_holder_running || f->server.recovery.received != 0)
		return false;
	return !pg_is_ready(f->cluster.record, &f->copy, m->options.max_lag, &(struct pg_reason){0});
}

/* An operator may restore a primary that has stopped during a pause, and start it at the same address. */
static bool may_receive_other_wal(const struct pg_facts *f)
{
	const struct pg_record *r = f->cluster.record;

	if (!f->cluster.is_paused || !f->cluster.is_record_current)
		return false;
	if (!r || !r->is_stopped || r->system != f->copy.system)
		return false;
	return f->server.recovery.link != PG_LINK_NOWHERE && !f->server.recovery.follows_outsider;
}

static struct pg_step step_detached(struct pg_machine *m, const struct pg_facts *f)
{
	struct pg_step step;

	pg_enter(m, PG_DETACHED);
	if (may_receive_other_wal(f))
		return pg_repeat(m, PG_DETACH, "detaching from the primary, which was stopped during the pause");
	if (f->cluster.is_paused)
		return await_primary(m, f);
	if (needs_replay_to_compete(m, f) && pg_is_replay_held(m, f, &step))
		return step;
	/* It could not answer an election, because it has not found the end of its WAL. */
	if (pg_is_stalled(m, f) && !f->server.recovery.is_idle && f->cluster.record && !m->follower.has_restarted)
		return restart_stalled(m);
	if (pg_is_stalled(m, f) && can_try_archive(m, f) && lags_too_far(m, f))
		return restart_with_archive(m);
	return await_primary(m, f);
}

/* An incomplete record that begins at the fork needs no rewind. But PostgreSQL asks the new primary for the rest of it,
 * which never comes. The recorded fork is final only once that primary runs. */
static struct pg_step restart_at_fork(struct pg_machine *m, const struct pg_facts *f)
{
	const struct pg_record *r = f->cluster.record;
	struct pg_step step = restart_stalled(m);

	if (!f->cluster.is_holder_running || !f->server.recovery.is_idle)
		return step;
	if (f->copy.timeline == r->parent && f->server.recovery.replayed == r->fork)
		step.torn = (struct pg_point){r->parent, r->fork};
	return step;
}

static struct pg_step repair_stalled(struct pg_machine *m, const struct pg_facts *f)
{
	const struct pg_record *r = f->cluster.record;
	struct pg_follower *w = &m->follower;
	bool should_stream = w->searches > 0 && !f->disk.is_full;
	/* A restored primary may have overwritten its WAL, and a restart would replay that over the wrong data. */
	bool may_have_other_wal = f->copy.timeline < r->adopted && f->server.recovery.is_idle;
	bool may_restart_help = f->copy.timeline < r->timeline || !f->server.recovery.is_idle;

	if (m->now_ms >= w->find_wal_ms)
		return pg_act_silently(PG_FIND_WAL);
	if (w->defect == PG_DEFECT_WAL_MISSING && can_try_archive(m, f))
		return restart_with_archive(m);
	if (should_stream && may_have_other_wal)
		note_defect(m, PG_DEFECT_HISTORY, PG_IS_FOREIGN);
	else if (should_stream && may_restart_help && !w->has_restarted)
		return restart_at_fork(m, f);
	else if (should_stream && w->searches >= PG_SEARCHES_MAX)
		note_defect(m, PG_DEFECT_HISTORY, "this copy makes no progress, although the primary has its WAL");
	if (w->defect != PG_DEFECT_NONE && is_given_up(f) && m->now_ms >= w->repair_ms)
		return rebuild_copy(m);
	if (w->defect != PG_DEFECT_NONE)
		return pg_wait(PG_TICK_MS, w->defect_text.text);
	return pg_wait(PG_TICK_MS, "the standby receives no WAL from the primary");
}

static bool needs_rewind(const struct pg_machine *m, const struct pg_facts *f)
{
	struct pg_copy copy = f->copy;

	if (m->follower.is_prefix)
		return false;
	if (!pg_may_rewind(f->cluster.record, copy.timeline))
		return false;
	/* Its exact position is not known, so pg_rewind decides. That needs consistent data. */
	if (f->server.runs == PG_RUNS_STARTUP)
		return !f->disk.is_backup;
	copy.position = f->server.recovery.replayed;
	return pg_may_have_diverged(f->cluster.record, &copy);
}

static struct pg_step rewind_copy(struct pg_machine *m, const struct pg_facts *f)
{
	const struct pg_recovery *r = &f->server.recovery;
	bool has_stopped = r->is_idle && !r->is_streaming;

	if (!has_stopped && !pg_is_stalled(m, f))
		return wait_urgently(m, m->entered_ms, "");
	if (m->now_ms < m->follower.repair_ms)
		return pg_wait(PG_REPEAT_MS, "");
	if (m->follower.defect != PG_DEFECT_NONE && is_given_up(f))
		return rebuild_copy(m);
	return pg_act(PG_REWIND,
		"rewinding to timeline %" PRIu32 ", because this copy may have WAL that the primary lacks",
		f->cluster.record->timeline);
}

static struct pg_step step_joining(struct pg_machine *m, const struct pg_facts *f)
{
	const struct pg_recovery *recovery = &f->server.recovery;
	const struct pg_record *r = f->cluster.record;
	struct pg_step step;

	pg_enter(m, PG_JOINING);
	if (recovery->link != PG_LINK_PRIMARY)
		return wait_urgently(m, m->entered_ms, "");
	/* A standby connects to a new primary only at the end of its replay. */
	if (r->standbys.count < r->quorum && !m->options.no_sync && pg_is_replay_held(m, f, &step))
		return step;
	if (f->cluster.is_paused)
		return wait_urgently(m, m->entered_ms, "");
	/* The node of the recorded primary may be online without being able to serve. */
	if (needs_replay_to_compete(m, f) && pg_is_replay_held(m, f, &step))
		return step;
	if (needs_rewind(m, f))
		return rewind_copy(m, f);
	if (recovery->pinned && recovery->pinned != r->timeline)
		return pg_act(PG_STOP_STANDBY, "restarting the standby, which was started for another timeline");
	if (pg_is_stalled(m, f))
		return repair_stalled(m, f);
	/* Its first attempt to connect may have come too early. */
	if (!recovery->has_receiver && m->now_ms - m->entered_ms < SETTLED_MS &&
		m->now_ms - m->acted_ms >= PG_REPEAT_MS)
		return pg_act_silently(PG_WAKE);
	return wait_urgently(m, m->entered_ms, "");
}

static bool is_following(const struct pg_machine *m, const struct pg_facts *f)
{
	if (f->copy.timeline != f->cluster.record->timeline)
		return false;
	if (f->server.recovery.link != PG_LINK_PRIMARY || !f->server.recovery.is_streaming)
		return false;
	if (f->copy.position >= f->cluster.record->position)
		return true;
	/* Each attempt to connect looks like streaming for a moment. */
	if (m->state != PG_FOLLOWING)
		return m->progress_ms == m->now_ms && f->server.recovery.received >= f->server.recovery.replayed;
	return m->now_ms - m->progress_ms < PG_STALLED_MS;
}

static struct pg_step step_following(struct pg_machine *m, const struct pg_facts *f)
{
	const struct pg_recovery *r = &f->server.recovery;

	pg_enter(m, PG_FOLLOWING);
	m->follower.starts = 0;
	m->follower.has_tried_archive = false;
	m->follower.archive_crashes = 0;
	if (!r->uses_archive)
		m->follower.has_restarted = false;
	if (f->cluster.is_paused)
		return pg_wait(PG_TICK_MS, "");
	if (r->pinned)
		return pg_act(PG_STOP_STANDBY, "restarting the standby, so that it can follow the next timeline");
	/* Before version 14, a reload does not change restore_command. */
	if (r->uses_archive && !m->follower.has_restarted && m->now_ms - m->follower.attached_ms >= SETTLED_MS) {
		m->follower.has_restarted = true;
		return pg_act(PG_STOP_STANDBY, "restarting the standby, so that it no longer reads the WAL archive");
	}
	return pg_wait(PG_TICK_MS, "streaming from the primary");
}

/* A standby opens only when it is consistent, and knows all running transactions. Both may take the primary's WAL. */
static struct pg_step step_starting(struct pg_machine *m, const struct pg_facts *f)
{
	bool may_repair = pg_has_upstream(f) && f->cluster.is_holder_running && !f->cluster.is_paused;

	pg_enter(m, PG_STARTING);
	if (may_repair && pg_is_stalled(m, f))
		return needs_rewind(m, f) ? rewind_copy(m, f) : repair_stalled(m, f);
	return pg_wait(m->now_ms - m->entered_ms < PG_URGENT_MS ? PG_REPEAT_MS : PG_TICK_MS, f->error.text);
}

static struct pg_step step_running(struct pg_machine *m, const struct pg_facts *f)
{
	if (must_attach(m, f)) {
		if (f->server.recovery.link != PG_LINK_PRIMARY)
			pg_enter(m, PG_JOINING);
		return attach_copy(f);
	}
	if (f->server.runs != PG_RUNS_STANDBY)
		return step_starting(m, f);
	if (f->server.recovery.has_target && f->cluster.record && !f->cluster.is_paused)
		return pg_act(
			PG_STOP_STANDBY, "restarting the standby, which could promote itself at its recovery target");
	if (!pg_has_upstream(f))
		return step_detached(m, f);
	return is_following(m, f) ? step_following(m, f) : step_joining(m, f);
}

static bool has_other_history(const struct pg_facts *f)
{
	return pg_has_stray_writes(f->cluster.record, &f->copy) || pg_is_foreign(f->cluster.record, &f->copy);
}

/* A pause does not prevent a failover, which detaches the standbys. So a running one is still pointed at the new
 * primary, but no server is started, stopped or rewound. */
static struct pg_step step_paused(struct pg_machine *m, const struct pg_facts *f)
{
	static const char reason[] = "the service is paused";

	if (f->disk.directory != PG_DIRECTORY_USABLE || f->server.runs == PG_RUNS_NOTHING)
		return wait_in(m, PG_UNMANAGED, reason);
	if (f->copy.is_writable || f->copy.is_chosen)
		return wait_in(m, PG_UNMANAGED, reason);
	if (has_other_history(f))
		return wait_in(m, PG_UNMANAGED, reason);
	return step_running(m, f);
}

/* A start as a standby would empty its unlogged tables. */
static bool awaits_restart(const struct pg_facts *f)
{
	if (!f->cluster.holds_lease || f->cluster.record_token != f->cluster.lease_token)
		return false;
	return pg_is_recorded_primary(f->cluster.record, &f->copy);
}

/* Without a primary, an election may need the standby, and a restart would forget how much WAL it has received. */
static bool must_renew_program(const struct pg_facts *f)
{
	if (f->server.program != PG_PROGRAM_RENEWABLE)
		return false;
	return f->cluster.is_holder_running || f->server.runs != PG_RUNS_STANDBY;
}

struct pg_step pg_step_standby(struct pg_machine *m, const struct pg_facts *f)
{
	forget_outdated(m, f);
	if (f->election)
		return pg_answer_election(m, f);
	if (f->is_ending)
		return pg_wait(PG_TICK_MS, "");
	if (m->now_ms < m->retry_ms)
		return pg_wait(m->retry_ms - m->now_ms, "");
	if (!f->cluster.has_view || f->disk.directory == PG_DIRECTORY_UNUSABLE)
		return wait_in(m, PG_UNMANAGED, f->error.text);
	if (f->cluster.is_paused)
		return step_paused(m, f);
	if (f->disk.directory == PG_DIRECTORY_REWOUND) {
		pg_enter(m, PG_BROKEN);
		return pg_act(PG_FINISH_REWIND, "checking what an earlier pg_rewind has left");
	}
	if (f->copy.is_writable)
		return step_writable(m, f);
	if (f->copy.is_chosen)
		return wait_in(m, PG_UNMANAGED, "an operator has chosen this copy as the next primary");
	/* Only the record says whether it may start, or would then receive WAL that overwrites its own. */
	if (f->copy.was_opened && !f->cluster.is_record_current)
		return wait_in(m, PG_UNMANAGED, f->error.text);
	if (has_other_history(f))
		return step_foreign(m, f);
	if (awaits_restart(f))
		return wait_in(m, PG_UNMANAGED, "this copy is not started as a standby while its node has the lease");
	if (f->server.runs == PG_RUNS_NOTHING)
		return start_standby(m, f);
	if (must_renew_program(f))
		return pg_act(PG_STOP_STANDBY, "restarting the standby, because its program was upgraded");
	return step_running(m, f);
}

/* ---- outcomes ---- */

static void finish_rewind(struct pg_machine *m, enum pg_outcome outcome, const char *error)
{
	switch (outcome) {
	case PG_DONE:
		m->follower.defect = PG_DEFECT_NONE;
		m->follower.has_restarted = false;
		m->follower.attached_ms = 0;
		break;
	case PG_NO:
		m->follower.defect = PG_DEFECT_NONE;
		m->follower.is_prefix = true;
		break;
	case PG_LATER:
		m->follower.repair_ms = m->now_ms + PG_REPEAT_MS;
		(void)pg_refuse(&m->error, "%s", error);
		break;
	case PG_ERROR:
		note_defect(m, PG_DEFECT_HISTORY, error);
		m->follower.repair_ms = m->now_ms + REWIND_RETRY_MS;
		break;
	}
}

static void finish_wal_search(struct pg_machine *m, enum pg_outcome outcome)
{
	m->follower.find_wal_ms = m->now_ms + PG_STALLED_MS;
	/* After a connection was repaired, the WAL receiver needs time for its next attempt. */
	if (outcome == PG_DONE && !m->follower.has_search_failed)
		m->follower.searches++;
	else
		m->follower.searches = 0;
	m->follower.has_search_failed = outcome == PG_ERROR;
	if (outcome == PG_NO)
		note_defect(m, PG_DEFECT_WAL_MISSING, "the primary has removed WAL that this copy needs");
	if (outcome == PG_DONE && m->follower.defect == PG_DEFECT_WAL_MISSING)
		m->follower.defect = PG_DEFECT_NONE;
}

/* A server that has exited by itself starts without the archive, which may still have the WAL that it lacks. */
static void finish_start(struct pg_follower *w)
{
	bool was_interrupted = w->has_tried_archive && !w->needs_archive && !w->has_restarted;

	if (was_interrupted && w->archive_crashes < CRASHES_MAX) {
		w->archive_crashes++;
		w->has_tried_archive = false;
	}
	w->needs_archive = false;
}

static void count_starts(struct pg_machine *m)
{
	struct pg_follower *w = &m->follower;

	if (m->action == PG_STOP_STANDBY || m->action == PG_REWIND)
		w->starts = 0;
	if (m->action != PG_START_STANDBY)
		return;
	if (w->starts == 0)
		w->first_start_ms = m->now_ms;
	w->starts++;
}

void pg_finish_standby(struct pg_machine *m, enum pg_outcome outcome, const char *error)
{
	struct pg_follower *w = &m->follower;

	count_starts(m);
	if (m->action == PG_DETACH)
		w->attached_ms = 0;
	if (m->action == PG_DETACH || m->action == PG_FIND_WAL || m->action == PG_REWIND)
		m->error.text[0] = '\0';
	if (m->action == PG_ATTACH || outcome == PG_ERROR)
		m->detached_token = 0;
	if (m->action == PG_ATTACH && outcome == PG_DONE)
		w->attached_ms = m->now_ms;
	if (m->action == PG_DETACH)
		m->starts_detached = outcome == PG_DONE;
	if (m->action == PG_ATTACH || m->action == PG_START_STANDBY)
		m->starts_detached = false;
	if (m->action == PG_START_STANDBY) {
		finish_start(w);
		m->detached_token = 0;
	}
	if (m->action == PG_REWIND)
		finish_rewind(m, outcome, error);
	if (m->action == PG_FIND_WAL)
		finish_wal_search(m, outcome);
	if (m->action == PG_REBUILD)
		*w = (struct pg_follower){.timeline = w->timeline, .repair_ms = m->now_ms + REBUILD_RETRY_MS};
	if (outcome != PG_ERROR)
		return;
	if (m->action == PG_STOP_STANDBY)
		w->has_restarted = w->has_tried_archive = false;
	(void)pg_refuse(&m->error, "%s", error);
	m->retry_ms = m->now_ms + PG_TICK_MS;
}
