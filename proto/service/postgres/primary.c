/* SPDX-License-Identifier: Apache-2.0 */
/* primary.c: the states PRIMARY and STOPPING. holder.h has the phases of a primary's server. */
#include <inttypes.h>

#include "proto/service/postgres/steps.h"

#define SETTLE_MS 300 /* before a restart: for pg_ctl to return, and for the backends of a crashed server to exit */

#define SEAL_RETRY_MS  10000
#define EXCUSED_MS_MAX 20000

static bool has_own_directory(const struct pg_machine *m, const struct pg_facts *f)
{
	return f->disk.directory == PG_DIRECTORY_USABLE && pg_is_recorded_primary(&m->record, &f->copy);
}

/* ---- the record and the standbys ---- */

static bool is_same_set(const struct pg_set *a, const struct pg_set *b)
{
	for (size_t i = 0; i < a->count && i < b->count; i++)
		if (!pg_name_eq(&a->at[i], &b->at[i]))
			return false;
	return a->count == b->count;
}

static void track_enforcement(struct pg_machine *m, const struct pg_facts *f)
{
	struct pg_tenure *t = &m->tenure;

	if (m->sync.is_waived) {
		t->enforcement = PG_UNENFORCED;
		return;
	}
	if (t->enforcement == PG_UNENFORCED && f->server.has_standbys) {
		t->enforcement = PG_AWAITS_CHECKPOINTER;
		t->checkpoint = PG_CHECKPOINT_DUE;
	}
}

static void finish_checkpoint(struct pg_machine *m, enum pg_outcome outcome)
{
	struct pg_tenure *t = &m->tenure;

	t->checkpoint_ms = m->now_ms + PG_REPEAT_MS;
	if (outcome != PG_DONE)
		return;
	if (m->action == PG_BEGIN_CHECKPOINT) {
		t->checkpoint = PG_CHECKPOINT_RUNNING;
		return;
	}
	t->checkpoint = PG_CHECKPOINT_NONE;
	if (t->enforcement == PG_AWAITS_CHECKPOINTER)
		t->enforcement = PG_ENFORCED;
}

/* It takes a write to the data directory, a reload, and a session that shows when the standby is back. */
bool pg_can_fall_back(const struct pg_machine *m, const struct pg_facts *f)
{
	if (f->server.ignores_reloads)
		return false;
	if (f->server.runs == PG_RUNS_FULL)
		return false;
	if (f->disk.is_full)
		return false;
	return m->options.async_fallback;
}

/* A store takes as long as the primary is cut off from the quorum, and so perhaps from its standbys. TCP doubles the
 * time between its attempts, so their connections can stay silent for as long again. */
static void excuse_standbys(struct pg_machine *m)
{
	int64_t ms = 2 * (m->now_ms - m->tenure.store_ms);
	int64_t until_ms = m->now_ms + (ms < EXCUSED_MS_MAX ? ms : EXCUSED_MS_MAX);

	if (until_ms > m->sync.excused_ms)
		m->sync.excused_ms = until_ms;
	m->tenure.store_ms = 0;
}

static int64_t plan_next_update(const struct pg_machine *m, const struct pg_facts *f)
{
	int64_t due_ms = pg_sync_find_deadline(&m->sync, &f->server.senders);
	bool is_blocked = m->sync.active.count < m->record.quorum && !m->sync.is_waived;

	if (m->tenure.must_set_standbys && f->server.has_standbys)
		return m->now_ms + PG_POLL_MS;
	if (is_blocked && m->now_ms - m->entered_ms < PG_URGENT_MS)
		return m->now_ms + PG_POLL_MS;
	if (due_ms > m->now_ms && due_ms - m->now_ms < PG_TICK_MS)
		return due_ms;
	return m->now_ms + PG_TICK_MS;
}

/* Returns the reason for the log. */
static const char *update_record(struct pg_machine *m, const struct pg_facts *f)
{
	struct pg_observation o = f->server.senders;
	const struct pg_record before = m->record;
	const struct pg_sync old = m->sync;
	struct pg_tenure *t = &m->tenure;

	track_enforcement(m, f);
	/* Rule 5: the primary stays in the record for as long as it may commit alone. */
	if (t->enforcement != PG_ENFORCED)
		o.has_setting = false;
	o.now_ms = m->now_ms;
	o.may_be_alone = pg_can_fall_back(m, f);
	if (m->sync.active.count == 0 && f->cluster.other_count < m->record.quorum)
		m->sync.alone_at_ms = m->now_ms; /* no wait could bring enough standbys */
	pg_sync_step(&m->sync, &m->record, &o, m->options.max_lag);
	t->sender_count = o.count;
	/* The store shows whether the fault is the primary's own. */
	if (o.may_be_alone && pg_sync_has_suspect(&m->sync, m->now_ms))
		t->is_stored = false;
	m->record.port = f->server.port; /* a restart may have changed it */
	if (m->record.position != before.position || m->record.port != before.port)
		t->is_stored = false;
	if (!is_same_set(&m->record.standbys, &before.standbys) || m->record.is_new != before.is_new)
		t->is_stored = false;
	if (m->record.quorum > 0 && !f->server.has_standbys)
		t->must_set_standbys = true;
	if (m->sync.is_waived != old.is_waived || !is_same_set(&m->sync.active, &old.active))
		t->must_set_standbys = true;
	t->sync_ms = plan_next_update(m, f);
	if (pg_is_alone(&before) == pg_is_alone(&m->record))
		return "";
	if (pg_is_alone(&before))
		return "a standby has caught up, and commits are synchronous now";
	if (m->record.is_new)
		return "too few standbys have the service yet; commits go on without one, and no failover is possible";
	return "no standby is left; commits go on without one, and no failover is possible";
}

/* Rule 3: the record is stored before the setting is changed. A store that has failed is repeated unchanged. */
static struct pg_step maintain_standbys(struct pg_machine *m, const struct pg_facts *f)
{
	struct pg_tenure *t = &m->tenure;
	const char *reason = "";
	struct pg_step step;

	if (pg_is_sync_overridden(m, f, &step))
		return step;
	if (m->now_ms < m->retry_ms)
		return pg_wait(m->retry_ms - m->now_ms, "");
	if (!f->cluster.has_view)
		return pg_wait(PG_TICK_MS, f->error.text);
	if (f->server.senders.count != t->sender_count)
		t->sync_ms = m->now_ms;
	if (t->is_stored && !t->must_set_standbys && m->now_ms >= t->sync_ms)
		reason = update_record(m, f);
	if (!t->is_stored && t->store_ms == 0)
		t->store_ms = m->now_ms;
	if (!t->is_stored)
		return pg_act(PG_STORE, "%s", reason);
	if (t->must_set_standbys)
		return pg_act(PG_SET_STANDBYS, "standbys that may acknowledge commits: %zu", m->sync.active.count);
	if (t->checkpoint == PG_CHECKPOINT_DUE)
		return pg_act_silently(PG_BEGIN_CHECKPOINT);
	if (t->checkpoint == PG_CHECKPOINT_RUNNING && m->now_ms >= t->checkpoint_ms)
		return pg_act_silently(PG_POLL_CHECKPOINT);
	return pg_wait(t->sync_ms - m->now_ms, "");
}

/* ---- the server ---- */

static enum pg_sighting classify_server(const struct pg_facts *f)
{
	bool is_ours = f->server.is_in_custody;

	switch (f->server.runs) {
	case PG_RUNS_NOTHING: break;
	case PG_RUNS_STARTUP: return is_ours ? PG_SEES_SILENCE : PG_SEES_STARTUP;
	case PG_RUNS_SHUTDOWN: return is_ours ? PG_SEES_SHUTDOWN : PG_SEES_STARTUP;
	case PG_RUNS_SILENT: return is_ours ? PG_SEES_SILENCE : PG_SEES_STANDBY;
	case PG_RUNS_STANDBY: return PG_SEES_STANDBY;
	case PG_RUNS_FULL:
	case PG_RUNS_PRIMARY: return is_ours ? PG_SEES_PRIMARY : PG_SEES_STANDBY;
	}
	return f->disk.has_shut_down ? PG_SEES_STOPPED : PG_SEES_CRASHED;
}

static struct pg_step restart_server(struct pg_machine *m, const struct pg_facts *f)
{
	if (m->now_ms < m->tenure.restart_ms)
		return pg_wait(m->tenure.restart_ms - m->now_ms, "");
	m->tenure.restart_ms = 0;
	m->sync.has_streamed = false;
	m->sync.alone_at_ms = 0;
	if (!has_own_directory(m, f))
		return pg_give_up(m, "the data directory was replaced while it was the primary");
	if (f->copy.timeline != m->record.timeline || f->disk.is_backup)
		return pg_give_up(m, "this copy was promoted or restored outside the service");
	if (f->copy.was_opened)
		return pg_give_up(m, "this copy was opened by hand, and needs a new promotion");
	return pg_act(PG_START_PRIMARY, "PostgreSQL has stopped; restarting it as the primary, on timeline %" PRIu32,
		m->record.timeline);
}

/* It restarts in place, as with the package's own scripts. A move would need a standby, and all servers may be upgraded
 * at the same time. */
static bool must_renew_program(const struct pg_machine *m, const struct pg_facts *f)
{
	if (f->server.program != PG_PROGRAM_RENEWABLE || m->holder.phase != PG_SERVING)
		return false;
	if (!f->cluster.has_view || f->cluster.is_paused)
		return false;
	return classify_server(f) == PG_SEES_PRIMARY;
}

struct pg_step pg_step_primary(struct pg_machine *m, const struct pg_facts *f)
{
	enum pg_sighting sighting = must_renew_program(m, f) ? PG_SEES_OUTDATED : classify_server(f);
	bool has_crashed = m->holder.phase == PG_SERVING && sighting == PG_SEES_CRASHED;

	if (m->tenure.restart_ms)
		return restart_server(m, f);
	/* During a pause, a server that was stopped stays stopped. One that has crashed would recover by itself. */
	if (f->cluster.is_paused && !f->server.is_in_custody && !has_crashed)
		return pg_give_up(m, "PostgreSQL was stopped during the pause");
	m->holder.check_timeout_ms = m->options.check_timeout_ms;
	m->holder.start_timeout_ms = m->options.start_timeout_ms;
	if (pg_holder_step(&m->holder, sighting, m->now_ms))
		m->tenure.restart_ms = m->now_ms + SETTLE_MS;
	if (m->holder.phase == PG_FAILED)
		return pg_give_up(m, "PostgreSQL exited again after %d restarts", PG_RESTARTS_MAX);
	if (sighting == PG_SEES_OUTDATED)
		return pg_act(PG_STOP_PRIMARY, "restarting the primary, because its program was upgraded");
	if (sighting != PG_SEES_PRIMARY)
		return pg_wait(PG_POLL_MS, "");
	if (!m->tenure.has_served) {
		m->tenure.has_served = true;
		return pg_act(PG_WAIT, "this copy is the primary, on timeline %" PRIu32, m->record.timeline);
	}
	/* While the server is in custody, no other can have run. */
	if (f->copy.was_opened && m->now_ms >= m->tenure.seal_ms) {
		m->tenure.seal_ms = m->now_ms + SEAL_RETRY_MS;
		return pg_act(PG_SEAL, "restoring standby.signal, which keeps this copy from starting as a primary");
	}
	if (f->server.runs == PG_RUNS_FULL)
		return pg_wait(PG_REPEAT_MS, f->error.text);
	return maintain_standbys(m, f);
}

void pg_finish_primary(struct pg_machine *m, enum pg_outcome outcome, const char *error)
{
	if (m->action == PG_STORE && outcome == PG_DONE)
		excuse_standbys(m);
	if (m->action == PG_SET_STANDBYS)
		m->tenure.must_set_standbys = false; /* the next observation shows whether it has worked */
	if (m->action == PG_BEGIN_CHECKPOINT || m->action == PG_POLL_CHECKPOINT)
		finish_checkpoint(m, outcome);
	if (outcome != PG_ERROR)
		return;
	if (m->action == PG_START_PRIMARY)
		(void)pg_give_up(m, "%s", error);
	else
		m->retry_ms = m->now_ms + PG_TICK_MS;
}

/* ---- STOPPING ---- */

/* Without the final position in the record, the next holder goes by --max-lag and the synchronous standbys. */
static bool has_final_position(const struct pg_machine *m, const struct pg_facts *f)
{
	if (!m->tenure.has_served || m->record.is_stopped)
		return false;
	if (!has_own_directory(m, f) || f->copy.timeline != m->record.timeline)
		return false;
	if (f->server.runs != PG_RUNS_NOTHING)
		return false;
	return f->disk.has_shut_down;
}

/* Rule 2. With a synchronous standby, the search would only delay a move. */
static bool may_be_empty(const struct pg_machine *m)
{
	if (!m->tenure.has_served || !m->record.is_stopped)
		return false;
	return m->record.base != 0 && m->sync.active.count == 0;
}

/* An operator who has stopped a paused primary may already be deleting or restoring its files. Such a copy has
 * standby.signal, and gets the other settings of a standby with PG_ATTACH. */
static bool may_be_under_restore(const struct pg_machine *m, const struct pg_facts *f)
{
	return f->cluster.is_paused && m->tenure.has_served;
}

struct pg_step pg_step_stopping(struct pg_machine *m, const struct pg_facts *f)
{
	char position[PG_LSN_SIZE];

	if (f->server.is_in_custody)
		return pg_act(PG_STOP_PRIMARY, "shutting PostgreSQL down");
	if (has_final_position(m, f)) {
		m->record.position = f->disk.checkpoint + 1; /* the shutdown checkpoint is the last WAL record */
		m->record.is_stopped = true;
		return pg_act(PG_STORE, "storing the final position %s", pg_lsn_print(m->record.position, position));
	}
	if (may_be_under_restore(m, f))
		return pg_act_silently(PG_RELEASE);
	/* The search comes second, because --stop-timeout may interrupt it. */
	if (may_be_empty(m) && !pg_has_done(m, PG_FIND_COMMIT))
		return pg_act_silently(PG_FIND_COMMIT);
	if (m->action == PG_FIND_COMMIT && m->record.is_empty)
		return pg_act(PG_STORE, "storing that timeline %" PRIu32 " has no commit", m->record.timeline);
	/* A promotion or an operator may have removed standby.signal. A restored directory is left alone. */
	if (m->tenure.may_be_writable && has_own_directory(m, f) && !pg_has_done(m, PG_KEEP_STANDBY))
		return pg_act_silently(PG_KEEP_STANDBY);
	return pg_act_silently(PG_RELEASE);
}

void pg_finish_stopping(struct pg_machine *m, enum pg_outcome outcome, const char *error)
{
	(void)error;
	if (m->action == PG_FIND_COMMIT)
		m->record.is_empty = outcome == PG_NO;
	if (m->action != PG_RELEASE)
		return;
	m->detached_token = 0;
	pg_enter(m, PG_UNMANAGED);
}
