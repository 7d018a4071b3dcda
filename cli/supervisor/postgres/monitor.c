/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/monitor.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "cli/supervisor/postgres/replication/kept_wal.h"
#include "cli/supervisor/postgres/replication/slots.h"
#include "cli/ui/journal.h"
#include "proto/service/postgres/summary.h"

#define PROVOKE_MS    2000
#define QUIET_MS      1000 /* after a failover, the checks leave the CPU to the first commits */

void pg_monitor_init(struct pg_monitor *m, const struct definition *d)
{
	*m = (struct pg_monitor){0};
	pg_access_init(&m->access);
	pg_checker_init(&m->checker, d);
}

/* ---- from the facts ---- */

void pg_monitor_note_step(
	struct pg_monitor *m, const struct pg_machine *machine, const struct pg_facts *f, const struct pg_step *step)
{
	enum pg_status_role old_role = m->status.role;
	bool is_primary = machine->state == PG_PRIMARY;

	pg_update_status(&m->status, machine, f);
	if (m->status.role != old_role) {
		m->blocked_ticks = 0;
		m->due_ms = 0;
		m->archive = (struct pg_progress){0};
	}
	m->status.has_problem[PG_PROBLEM_DISK_LOW] = m->is_disk_low;
	if (!is_primary && machine->state != PG_FOLLOWING) {
		m->status.unreachable_count = 0;
		m->access.unmet = 0;
	}
	m->status.syncs_slots = is_primary && machine->record.has_slots;
	pg_checker_publish(&m->checker, &m->access, f, &m->status);
	if (!is_primary && !f->cluster.is_holder_running && m->status.checks.is_known)
		m->quiet_until_ms = f->now_ms + QUIET_MS;
	if (step->action == PG_SET_STANDBYS)
		m->provoke_until_ms = f->now_ms + PROVOKE_MS;
}

/* ---- with queries ---- */

static bool read_settings(struct pg_server *s, struct pg_status *status)
{
	uint64_t row[PG_STATUS_SETTINGS];
	struct buf sql = BUF_INIT;
	bool ok;

	for (size_t i = 0; i < PG_STATUS_SETTINGS; i++)
		(void)buf_printf(&sql, "%s current_setting('%s')", i ? "," : "select", pg_status_settings[i]);
	ok = pg_query(s, buf_cstr(&sql), PG_QUERY_MS) &&
	     pg_parse_numbers(s, buf_cstr(&s->output), row, PG_STATUS_SETTINGS);
	for (size_t i = 0; ok && i < PG_STATUS_SETTINGS; i++)
		status->settings[i] = (uint32_t)row[i];
	buf_deinit(&sql);
	return ok;
}

/* A standby's copy of a slot counts only while it is kept up to date. Most of these columns are new in version 17. */
static void watch_changes(struct pg_monitor *m, struct pg_node *n, bool is_primary)
{
	static const char sql[] =
		"select (extract(epoch from pg_conf_load_time()) * 1000)::bigint, "
		"current_setting('" PG_CRASH_SETTING "')::bool::int, "
		PG_HASH("string_agg(slot_name, ',' order by slot_name)") " from pg_get_replication_slots() s "
		"where not temporary and to_jsonb(s) @> '{\"failover\": true, \"invalidation_reason\": null}' and "
		"(not pg_is_in_recovery() or to_jsonb(s) ->> 'synced' = 'true' and "
		"current_setting('sync_replication_slots', true) = 'on' and "
		"current_setting('hot_standby_feedback') = 'on' and current_setting('primary_conninfo') ~ 'dbname')";
	enum { RELOADED, RESTARTS, SLOTS, COLUMNS };
	struct pg_server *s = &n->server;
	uint64_t row[COLUMNS];

	if (!pg_query(s, sql, PG_QUERY_MS) || !pg_parse_numbers(s, buf_cstr(&s->output), row, COLUMNS))
		return;
	m->checker.reloaded = row[RELOADED];
	m->checker.slots = n->last && n->last->has_slots ? (uint32_t)row[SLOTS] : 0;
	if (is_primary && row[RESTARTS])
		(void)pg_write_setting(s, PG_CRASH_SETTING, "off"); /* the next tick repeats it */
}

/* pg_stat_archiver counts no failure for a command that hangs, is killed or does not exist, so this watches the queue.
 */
static void watch_archive(struct pg_monitor *m, struct pg_server *s, int64_t now_ms)
{
	static const char sql[] =
		"select " PG_HASH("min(f)") ", count(*) from pg_ls_dir('pg_wal/archive_status') f "
					    "where f like '%.ready' and (current_setting('archive_mode') = 'always' or "
					    "current_setting('archive_mode') = 'on' and not pg_is_in_recovery())";
	enum { OLDEST, QUEUED, COLUMNS };
	uint64_t row[COLUMNS];

	if (now_ms < m->archive_due_ms || now_ms < m->quiet_until_ms)
		return;
	m->archive_due_ms = now_ms + PG_SAMPLE_MS;
	if (!pg_query(s, sql, PG_QUERY_MS) || !pg_parse_numbers(s, buf_cstr(&s->output), row, COLUMNS))
		return;
	pg_progress_note(
		&m->archive, row[QUEUED] ? PG_TASK_ARCHIVE : PG_TASK_NONE, row[OLDEST], PG_ARCHIVE_STALL_MS, now_ms);
	m->status.has_problem[PG_PROBLEM_ARCHIVE_FAILING] = false;
	pg_progress_report(&m->archive, &m->status);
}

static void note_slots(struct pg_monitor *m, const struct pg_server *s, bool ok)
{
	if (!ok && !m->has_slot_error && pg_find_postmaster(s).accepts_connections)
		(void)dprintf(STDERR_FILENO, "%swarning: cannot update the replication slots: %s\n", journal_warning(),
			s->error);
	m->has_slot_error = !ok;
}

/* Whatever a commit waits for, the client feels the same. The last one to begin is the most likely to last. */
static bool has_waiting_commit(struct pg_monitor *m, struct pg_server *s)
{
	enum { NEWEST, LASTS, COLUMNS };
	uint64_t *earlier = &m->waiters[m->waiter_count % PG_BLOCKED_TICKS], row[COLUMNS] = {0};
	char sql[512];

	(void)snprintf(sql, sizeof(sql),
		"with w as (select " PG_HASH("concat_ws(' ', pid, backend_xid, query_start)") " id, query_start "
		"from pg_stat_get_activity(null) where wait_event = 'SyncRep') "
		"select coalesce((select id from w order by query_start desc limit 1), 0), count(*) from w "
		"where id = %" PRIu64,
		*earlier);
	if (!pg_query(s, sql, PG_QUERY_MS) || !pg_parse_numbers(s, buf_cstr(&s->output), row, COLUMNS))
		return false;
	*earlier = row[NEWEST];
	m->waiter_count++;
	return row[LASTS] > 0;
}

static void describe_primary(struct pg_monitor *m, struct pg_node *n)
{
	static const char sql[] =
		"select (current_setting('synchronous_standby_names') <> '')::int, (select count(*) "
		"from pg_stat_replication where sync_priority > 0 and state = 'streaming' and flush_lsn is not null), "
		"count(*), count(*) filter (where to_jsonb(s) ->> 'failover' = 'true') "
		"from pg_replication_slots s where slot_type = 'logical' and not temporary";
	enum { IS_SYNCHRONOUS, STANDBYS, LOGICAL, FAILOVER, COLUMNS };
	uint64_t row[COLUMNS], needed = n->options.quorum ? n->options.quorum : 1;
	struct pg_server *s = &n->server;

	if (!pg_query(s, sql, PG_QUERY_MS) || !pg_parse_numbers(s, buf_cstr(&s->output), row, COLUMNS))
		return;
	/* An idle database has no commit that could show it. */
	m->blocked_ticks = row[IS_SYNCHRONOUS] && row[STANDBYS] < needed ? m->blocked_ticks + 1 : 0;
	m->status.is_synchronous = row[IS_SYNCHRONOUS] && !m->status.has_problem[PG_PROBLEM_ALONE];
	m->status.has_local_slots = row[LOGICAL] > (n->last && n->last->has_slots ? row[FAILOVER] : 0);
	m->status.has_problem[PG_PROBLEM_COMMITS_BLOCKED] =
		has_waiting_commit(m, s) || m->blocked_ticks >= PG_BLOCKED_TICKS;
}

/* After a reload, PostgreSQL releases waiting commits only on a standby's next reply, which may be ten seconds away.
 * A WAL record provokes one. It is repeated for a while, in case it overtakes the reload. */
static void provoke_replies(const struct pg_monitor *m, struct pg_server *s, const struct pg_facts *f)
{
	if (f->now_ms < m->provoke_until_ms)
		(void)pg_query(s, "select pg_logical_emit_message(true, 'p2pos', '')", PG_QUERY_MS);
}

static void tend_server(struct pg_monitor *m, struct pg_node *n, struct postmaster *p, const struct pg_machine *machine,
	const struct pg_facts *f)
{
	bool is_primary = machine->state == PG_PRIMARY && f->server.runs == PG_RUNS_PRIMARY && f->server.is_in_custody;
	bool is_following = machine->state == PG_FOLLOWING && f->server.runs == PG_RUNS_STANDBY;
	struct pg_server *s = &n->server;

	if (is_primary)
		provoke_replies(m, s, f);
	if (f->now_ms < m->due_ms || (f->server.runs != PG_RUNS_STANDBY && f->server.runs != PG_RUNS_PRIMARY))
		return;
	m->due_ms = f->now_ms + PG_TICK_MS - PG_POLL_MS;
	if (!read_settings(s, &m->status))
		return;
	watch_changes(m, n, is_primary);
	if (f->server.runs == PG_RUNS_PRIMARY)
		describe_primary(m, n);
	if (is_primary || is_following)
		watch_archive(m, s, f->now_ms);
	if (!f->cluster.has_view)
		return;
	if ((is_primary || is_following) && f->now_ms >= m->quiet_until_ms)
		pg_access_step(&m->access, n, &m->status);
	if (is_following && !f->cluster.is_paused) {
		note_slots(m, s, pg_drop_old_slots(n));
		if (f->disk.is_full && f->server.recovery.replayed > f->copy.fork.position)
			pg_remove_forked_segment(s, f->copy.fork);
	}
	if (!is_primary)
		return;
	postmaster_note_subscribers(p, PG_QUERY_MS);
	note_slots(m, s, pg_keep_slots(n));
	if (machine->record.has_slots)
		(void)pg_hold_back_subscribers(s); /* the next tick repeats it */
}

static bool is_kept_wal_obsolete(const struct pg_machine *machine, const struct pg_facts *f)
{
	if (f->disk.directory != PG_DIRECTORY_USABLE)
		return false;
	if (f->disk.is_full)
		return true;
	return machine->state == PG_FOLLOWING || machine->state == PG_PRIMARY;
}

void pg_monitor_tick(struct pg_monitor *m, struct pg_node *n, struct postmaster *p, const struct pg_machine *machine,
	const struct pg_facts *f)
{
	if (f->disk.directory == PG_DIRECTORY_USABLE)
		m->is_disk_low = f->disk.is_full || pg_is_disk_low(&n->server, m->is_disk_low);
	if (is_kept_wal_obsolete(machine, f))
		pg_discard_kept_wal(&n->server);
	if (f->disk.has_left && pg_has_rejoined(machine, f))
		pg_remove_file(n->server.statedir, PG_LEFT_FILE);
	tend_server(m, n, p, machine, f);
	if (f->now_ms >= m->quiet_until_ms)
		pg_checker_step(&m->checker, n, machine, f);
	pg_checker_publish(&m->checker, &m->access, f, &m->status);
}
