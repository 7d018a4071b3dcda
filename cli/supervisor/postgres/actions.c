/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/actions.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/supervisor/postgres/replication/archive.h"
#include "cli/supervisor/postgres/replication/discarded.h"
#include "cli/supervisor/postgres/replication/force.h"
#include "cli/supervisor/postgres/replication/identity.h"
#include "cli/supervisor/postgres/replication/kept_wal.h"
#include "cli/supervisor/postgres/replication/rewind.h"
#include "cli/supervisor/postgres/server/promotion_marker.h"
#include "cli/supervisor/postgres/replication/slots.h"
#include "cli/process/child.h"
#include "proto/base/number.h"

#define START_MS   (24 * 3600 * INT64_C(1000)) /* pg_ctl and systemd have shorter limits of their own */
#define REBUILD_MS (30 * START_MS)
#define WALDUMP_MS 2000 /* a timeline that takes longer to read counts as having commits */

static enum pg_outcome conclude(bool ok)
{
	return ok ? PG_DONE : PG_ERROR;
}

/* ---- a standby ---- */

static bool stop_writable(struct pg_server *s)
{
	if (pg_is_being_restored(s))
		return pg_fail(s, "a restore of %s has begun", s->datadir);
	pg_remove_file(s->datadir, "recovery.signal");
	return pg_stop(s);
}

static bool demote_copy(struct pg_server *s, const struct pg_facts *f)
{
	if (!stop_writable(s))
		return false;
	if (f->cluster.record && f->copy.was_opened && !pg_mark_opened(s))
		return false;
	return pg_make_standby(s);
}

/* An operator may start it to export rows, and the primary's WAL must not overwrite its own then. */
static bool quarantine_copy(struct pg_node *n)
{
	struct pg_server *s = &n->server;

	if (!stop_writable(s))
		return false;
	(void)pg_detach(n, 0); /* after a failure, it is detached as soon as it runs */
	return pg_mark_own_writes(s) && pg_make_standby(s);
}

static bool run_start(struct pg_server *s, const void *timeline)
{
	return pg_start_standby(s, *(const uint32_t *)timeline);
}

/* The server needs a parent that reaps it, because PostgreSQL takes a zombie for a running server. */
static bool start_standby(struct pg_node *n, uint32_t timeline)
{
	/* ALTER SYSTEM on the primary has dropped the line that includes the override of restore_command. */
	if (pg_is_recorded_primary(n->last, &n->copy) && !pg_hides_upstream(&n->server) && !pg_detach(n, 0))
		return false;
	/* After a crash, the replay may reach a checkpoint that the next primary lacks. */
	if (n->copy.was_primary && !pg_is_disk_full(&n->server))
		pg_keep_wal(&n->server);
	return pg_run_job(&n->server, &(struct pg_job){"the start", run_start, &timeline, START_MS, true});
}

static bool attach_copy(struct pg_node *n, const char *upstream, const struct pg_recovery *r)
{
	struct pg_server *s = &n->server;

	if (n->copy.is_replaced)
		pg_discard_kept_wal(s);
	if (!pg_redirect(n, upstream, n->last->port))
		return false;
	/* An earlier driver may have died between writing the setting and the reload. */
	if (r->link != PG_LINK_PRIMARY)
		pg_reload(s);
	pg_archive_drop_backlog(s);
	/* A primary that has failed leaves it behind, and so does a base backup. A full disk must not fail the action. */
	(void)pg_write_setting(s, PG_CRASH_SETTING, NULL);
	return !r->has_archive || r->pinned || pg_disable_archive(s);
}

/* The archive goes first, so that a server which shows the new primary_conninfo has loaded both. */
static bool detach_copy(struct pg_node *n, uint64_t token, const struct pg_recovery *r)
{
	if (r->uses_archive)
		(void)pg_disable_archive(&n->server); /* an answer does not depend on it */
	if (!pg_detach(n, token))
		return false;
	if (r->link != PG_LINK_NOWHERE)
		pg_reload(&n->server);
	return true;
}

/* pg_terminate_backend() does not accept that process. */
static bool stop_receiver(struct pg_server *s)
{
	long pid;

	if (!pg_query(s, "select pid from pg_stat_get_activity(null) where backend_type = 'walreceiver'", PG_QUERY_MS))
		return false;
	pid = number_first(buf_cstr(&s->output));
	if (pg_has_process(s, pid))
		(void)kill((pid_t)pid, SIGTERM);
	return true;
}

static bool resume_replay(struct pg_server *s, const struct pg_recovery *r)
{
	if (!r->is_delayed)
		return pg_query(s, "select pg_wal_replay_resume()", PG_QUERY_MS);
	pg_reload(s); /* the file may be right already */
	return pg_write_setting(s, "recovery_min_apply_delay", "0");
}

/* A cancel would not end a transaction that is idle. Sessions without a transaction stay open. */
static bool cancel_queries(struct pg_server *s)
{
	static const char sql[] = "select pg_terminate_backend(pid) from pg_stat_get_activity(null) "
				  "where backend_type = 'client backend' and pid <> pg_backend_pid() "
				  "and (xact_start is not null or backend_xmin is not null)";

	return pg_query(s, sql, PG_QUERY_MS);
}

/* Compares the names of WAL segments without their timeline. pg_walfile_name() assigns the first byte of a segment to
 * the previous one before version 17, so it gets an odd position. */
static enum pg_outcome find_wal(struct pg_node *n, const char *upstream, const struct pg_facts *f)
{
	uint64_t position = f->server.runs == PG_RUNS_STARTUP ? f->server.startup.position : f->copy.position;
	struct pg_server *s = &n->server;
	char sql[256], lsn[PG_LSN_SIZE];

	(void)snprintf(sql, sizeof(sql),
		"select min(substr(f, 9) collate \"C\") > substr(pg_walfile_name('%s'), 9) "
		"from pg_ls_dir('pg_wal', true, false) f where f ~ '^[0-9A-F]{24}$'",
		pg_lsn_print(position | 1, lsn));
	if (!pg_query_remote(s, upstream, n->last->port, "", sql))
		return PG_ERROR;
	if (strcmp(buf_cstr(&s->output), "t") == 0)
		return PG_NO;
	return conclude(pg_query_remote(s, upstream, n->last->port, "replication=true", "IDENTIFY_SYSTEM"));
}

/* It runs as the command of an operator does, with the same checks and locks. */
static bool rebuild_copy(struct pg_server *s)
{
	char *argv[] = {"/proc/self/exe", "service", "postgres", "rebuild", s->datadir, "--yes", "--quiet", NULL};
	struct child child = CHILD_INIT;

	pg_disconnect(s);
	pg_act_as_owner(s, false);
	child_start(&child, &(struct child_opts){.argv = argv, .timeout_ms = REBUILD_MS, .may_daemonize = true});
	child_wait(&child);
	pg_act_as_owner(s, true);
	if (child.result.code == 0)
		return true;
	if (child.result.errors_len == 0)
		return pg_fail(s, "the rebuild %s", child.result.reason);
	return pg_fail(s, "the rebuild failed: %.*s", (int)strcspn(child.result.errors, "\n"), child.result.errors);
}

/* ---- the takeover ---- */

/* Without an address, the fetch makes no progress and ends. */
static bool fetch_wal(struct pg_node *n, const struct pg_name *donor, uint32_t port)
{
	const char *address = pg_find_address(n, donor);

	return !address || pg_redirect_to_standby(n, address, port);
}

/* After the crash of a backend, PostgreSQL would restart by itself and find standby.signal. */
static bool write_settings(struct pg_node *n)
{
	struct pg_server *s = &n->server;

	if (!pg_write_setting(s, PG_CRASH_SETTING, "off"))
		return false;
	if (n->options.quorum == 0) {
		if (!pg_read_reloadable(s, PG_SYNC_SETTING))
			return false;
		if (!strstr(buf_cstr(&s->output), PG_NAME_PREFIX))
			return true;
	}
	return pg_write_standbys(n, &(struct pg_sync){0});
}

static bool await_empty_set(struct pg_server *s)
{
	for (int64_t until = cli_clock_ms() + PG_QUERY_MS; cli_clock_ms() < until; cli_pause_ms(PG_POLL_MS)) {
		if (!pg_query(s, "show " PG_SYNC_SETTING, PG_QUERY_MS))
			return false;
		if (strstr(buf_cstr(&s->output), PG_NAME_PREFIX "none"))
			return true;
	}
	return pg_fail(s, "the standby does not load " PG_SYNC_SETTING " from its configuration files");
}

/* Commits wait only once the checkpointer has seen synchronous_standby_names set. A restartpoint proves that. */
static bool block_commits(struct pg_actor *a, const struct pg_facts *f)
{
	struct pg_server *s = &a->node->server;
	bool was_empty;

	if (f->server.runs != PG_RUNS_STANDBY || a->node->options.quorum == 0)
		return write_settings(a->node);
	if (!pg_query(s, "show " PG_SYNC_SETTING, PG_QUERY_MS))
		return false;
	was_empty = s->output.len == 0;
	if (!write_settings(a->node) || !await_empty_set(s))
		return false;
	pg_forget_checkpoint(s);
	for (; was_empty && !pg_poll_checkpoint(s); cli_pause_ms(PG_POLL_MS)) {
		(void)postmaster_is_running(a->postmaster);
		if (!s->checkpoint || a->postmaster->must_stop)
			return pg_fail(s, "the standby has not finished a restartpoint");
	}
	return true;
}

static enum pg_outcome find_timeline(struct pg_actor *a, uint32_t timeline)
{
	bool exists;

	if (!pg_archive_find_timeline(&a->node->server, buf_cstr(&a->observer->restore_command), timeline, &exists))
		return PG_ERROR;
	return exists ? PG_DONE : PG_NO;
}

static bool mark_primary(struct pg_actor *a)
{
	a->is_promoting = false;
	a->has_slots = a->machine->state == PG_RECORDING && pg_prepare_slots(a->node);
	return pg_mark_primary(a->node, a->machine->record.origin);
}

/* The backlog of the archiver travels in the last record of one primary, and the first of the next takes it over. */
static bool store_record(struct pg_node *n, const struct pg_machine *m)
{
	struct pg_record previous = n->last ? *n->last : (struct pg_record){0}, next = m->record;
	struct pg_server *s = &n->server;

	next.time_ms = wall_to_ms(cli_now());
	if (next.is_stopped)
		pg_archive_find_backlog(s, next.unarchived);
	if (!pg_store_record(n, &next, m->token))
		return false;
	if (n->copy.is_forced && m->state == PG_RECORDING)
		pg_note_forced(s, &previous, &next);
	if (next.unarchived[0])
		pg_archive_offer_backlog(s, next.unarchived);
	if (!next.is_stopped && previous.unarchived[0] && previous.origin == next.origin &&
		!pg_archive_take_backlog(s, previous.unarchived))
		(void)dprintf(STDERR_FILENO,
			"warning: the WAL archive lacks %s, and so does this server; take a new base backup\n",
			previous.unarchived);
	return true;
}

static bool prepare_promotion(struct pg_actor *a)
{
	const struct pg_record *r = &a->machine->record;
	struct pg_server *s = &a->node->server;

	if (!pg_skip_timelines(s, r))
		return false;
	if (!pg_archive_fill_gap(s, buf_cstr(&a->observer->restore_command), r))
		(void)dprintf(STDERR_FILENO,
			"warning: a timeline was skipped, so a restore may not find timeline %u; take a new base "
			"backup\n",
			(unsigned)r->timeline);
	return pg_block_start(s);
}

/* A repeated request fails if the promotion ends at that moment. */
static bool promote_server(struct pg_actor *a)
{
	struct pg_server *s = &a->node->server;
	bool is_repeated = a->is_promoting;

	assert(pg_machine_has_lease(a->machine));
	assert(a->postmaster->fd >= 0);
	assert(s->only_pid);
	if (!is_repeated && !prepare_promotion(a))
		return false;
	a->is_promoting = true;
	return pg_query(s, "select pg_promote(false) where pg_is_in_recovery()", PG_QUERY_MS) || is_repeated;
}

/* PostgreSQL reads standby.signal only when it starts, so whatever starts this copy next gets a standby. */
static bool finish_promotion(struct pg_node *n)
{
	struct pg_server *s = &n->server;

	if (!pg_seal_primary(s) || !pg_enable_archive(s) || !postmaster_forget_options(s))
		return false;
	pg_remove_file(s->datadir, "promote");
	pg_remove_file(s->statedir, "force");
	pg_end_adoption(n);
	pg_unmark_own_writes(s, n->record.parent);
	return true;
}

/* The file may be right, and an earlier reload may have failed. */
static bool set_standbys(struct pg_actor *a, const struct pg_facts *f)
{
	if (!f->server.has_standbys)
		pg_reload(&a->node->server);
	return pg_write_standbys(a->node, &a->machine->sync);
}

/* Without a known successor, any standby that could take over will do. */
static void stop_primary(struct pg_actor *a, const struct pg_facts *f)
{
	struct pg_set successors = {0};

	view_each_candidate (&a->node->view, other) {
		struct pg_name name = pg_name_of_peer(other->peer_id);

		if (a->successor.text[0] ? pg_name_eq(&name, &a->successor) : other->state == REPORT_STANDBY)
			(void)pg_set_add(&successors, &name);
	}
	if (!f->disk.is_full)
		pg_keep_wal(&a->node->server);
	postmaster_stop(a->postmaster, &successors);
}

/* pg_waldump fails unless it has read all WAL up to the shutdown checkpoint. The WAL of an old timeline is usually
 * gone, so that is no error. */
static enum pg_outcome find_commit(struct pg_server *s, const struct pg_record *r)
{
	enum { HEADER_BYTES = 24 }; /* at the start of a page, it reads the header of a record beyond --end */
	char timeline[16], start[PG_LSN_SIZE], end[PG_LSN_SIZE];
	const char *argv[] = {"pg_waldump", "--path", s->datadir, "--timeline", timeline, "--start",
		pg_lsn_print(r->fork, start), "--end", pg_lsn_print(r->position - 1 + HEADER_BYTES, end), "--rmgr=Transaction",
		"--limit=1", NULL};

	(void)snprintf(timeline, sizeof(timeline), "%u", (unsigned)r->timeline);
	if (!pg_run(s, &(struct pg_program){argv, .timeout_ms = WALDUMP_MS}))
		return PG_DONE;
	return strstr(buf_cstr(&s->output), "Transaction") ? PG_DONE : PG_NO;
}

enum pg_outcome pg_carry_out(struct pg_actor *a, const struct pg_step *step, const struct pg_facts *f)
{
	struct pg_node *n = a->node;
	struct pg_server *s = &n->server;
	const char *upstream = pg_find_address(n, &n->record.primary);

	switch (step->action) {
	case PG_WAIT:
	case PG_ANSWER:
	case PG_ABSTAIN: break;
	case PG_END_FORCE: pg_end_force(n); break;
	case PG_MARK_OPENED: return conclude(pg_mark_opened(s));
	case PG_DEMOTE: return conclude(demote_copy(s, f));
	case PG_QUARANTINE: return conclude(quarantine_copy(n));
	case PG_CLEAR_TARGETS: return conclude(pg_clear_targets(s));
	case PG_START_STANDBY: return conclude(start_standby(n, step->timeline));
	case PG_STOP_STANDBY: return conclude(pg_stop(s) && (!step->torn.timeline || pg_erase_wal(s, step->torn)));
	case PG_ATTACH: return conclude(attach_copy(n, upstream, &f->server.recovery));
	case PG_DETACH: return conclude(detach_copy(n, step->token, &f->server.recovery));
	case PG_STOP_RECEIVER: return conclude(stop_receiver(s));
	case PG_RESUME_REPLAY: return conclude(resume_replay(s, &f->server.recovery));
	case PG_CANCEL_QUERIES: return conclude(cancel_queries(s));
	case PG_WAKE: pg_reload(s); break;
	case PG_FIND_WAL: return find_wal(n, upstream, f);
	case PG_REWIND: return pg_rewind_copy(n, upstream);
	case PG_FINISH_REWIND: return conclude(pg_finish_rewind(s));
	case PG_REBUILD: return conclude(rebuild_copy(s));
	case PG_MARK_ADOPTING: return conclude(pg_mark_adopting(n));
	case PG_FETCH: return conclude(fetch_wal(n, &step->donor, f->server.port));
	case PG_BLOCK_COMMITS: return conclude(block_commits(a, f));
	case PG_TAKE_CUSTODY: return postmaster_adopt(a->postmaster, a->observer->postmaster.pid) ? PG_DONE : PG_NO;
	case PG_RESTART_IN_CUSTODY: return conclude(postmaster_start_standby(a->postmaster));
	case PG_FIND_TIMELINE: return find_timeline(a, step->timeline);
	case PG_MARK_PRIMARY: return conclude(mark_primary(a));
	case PG_STORE: return conclude(store_record(n, a->machine));
	case PG_PROMOTE_SERVER: return conclude(promote_server(a));
	case PG_FINISH_PROMOTION: return conclude(finish_promotion(n));
	case PG_START_PRIMARY: return conclude(postmaster_start_primary(a->postmaster, a->machine->record.timeline));
	case PG_SET_STANDBYS: return conclude(set_standbys(a, f));
	case PG_SEAL: return conclude(pg_seal_primary(s));
	case PG_BEGIN_CHECKPOINT:
		pg_forget_checkpoint(s);
		(void)pg_poll_checkpoint(s);
		break;
	case PG_POLL_CHECKPOINT: return pg_poll_checkpoint(s) ? PG_DONE : PG_NO;
	case PG_STOP_PRIMARY: stop_primary(a, f); break;
	case PG_FIND_COMMIT: return find_commit(s, &a->machine->record);
	case PG_KEEP_STANDBY: return conclude(pg_make_standby(s));
	case PG_RELEASE:
		if (f->cluster.is_paused) /* a restore may have begun */
			break;
		if (f->disk.directory == PG_DIRECTORY_USABLE && !f->copy.is_replaced)
			return conclude(pg_write_setting(s, PG_CRASH_SETTING, NULL));
		break;
	}
	return PG_DONE;
}
