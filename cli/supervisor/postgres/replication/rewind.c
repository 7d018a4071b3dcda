/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/replication/rewind.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/supervisor/postgres/replication/archive.h"
#include "cli/supervisor/postgres/replication/discarded.h"
#include "cli/supervisor/postgres/replication/kept_wal.h"
#include "cli/supervisor/postgres/server/own_files.h"
#include "cli/supervisor/postgres/replication/rebuild.h"
#include "proto/base/number.h"

#define FETCH_MAX 65536 /* segments in one batch; a rewind that lacks more after that fails */

/* Has the operator made a new copy since the rewind began? pg_rewind never writes PG_VERSION; pg_basebackup does. */
static bool is_replaced(const struct pg_server *s)
{
	struct stat began, version;

	return stat(pg_path_in(s->statedir, "rewinding").text, &began) == 0 &&
	       stat(pg_path_in(s->datadir, "PG_VERSION").text, &version) == 0 && version.st_mtime >= began.st_mtime;
}

/* Unless pg_rewind has succeeded, the directory may be a mixture of two timelines. A new pg_control does not prove
 * success, because pg_rewind flushes it to disk before the data. */
bool pg_finish_rewind(struct pg_server *s)
{
	struct buf before = BUF_INIT;
	bool ok;

	if (!pg_has_file(s->statedir, "rewinding"))
		return true;
	ok = pg_read_file(s, s->statedir, "rewinding", &before) &&
	     pg_read_file(s, s->datadir, "global/pg_control", &s->output);
	if (ok && (bytes_eq(buf_bytes(&before), buf_bytes(&s->output)) ||
			  (!pg_has_file(s->statedir, "rewound") && !is_replaced(s))))
		ok = pg_advise_rebuild(s, "pg_rewind was interrupted");
	if (ok && pg_read_file(s, s->datadir, "backup_label", &before) && strstr(buf_cstr(&before), "pg_rewind"))
		ok = pg_restore_own_files(s) &&
		     pg_write_file(s, s->datadir, "standby.signal", bytes_str(""));
	if (ok) {
		pg_remove_file(s->statedir, "rewinding");
		ok = pg_discard_own_files(s);
	}
	buf_deinit(&before);
	return ok;
}

static bool run_rewind(struct pg_node *n, const char *upstream, bool is_dry)
{
	struct pg_server *s = &n->server;
	struct buf source = BUF_INIT, password = BUF_SECRET(0);
	bool ok = pg_read_setting(s, "primary_conninfo");

	(void)pg_conninfo_redirect(&source, &password, buf_cstr(&s->output), upstream, n->last->port, "p2pos");
	(void)buf_put_str(&source, " dbname=postgres" PG_TRANSFER_OPTIONS);
	ok = ok &&
	     pg_run(s, &(struct pg_program){(const char *[]){"pg_rewind", "-D", s->datadir, "--no-ensure-shutdown",
						    "--source-server", buf_cstr(&source), is_dry ? "-n" : NULL, NULL},
			       .password = buf_cstr(&password)});
	buf_deinit(&source);
	buf_deinit(&password);
	return ok;
}

/* pg_rewind reads the primary's timeline from its last checkpoint, and would find nothing to do before that. */
static bool has_checkpoint(struct pg_node *n, const char *upstream)
{
	struct pg_server *s = &n->server;

	return pg_query_remote(s, upstream, n->last->port, "",
		       "select timeline_id from pg_control_checkpoint() where not pg_is_in_recovery()") &&
	       (number_first(buf_cstr(&s->output)) == n->last->timeline ||
		       pg_fail(s, "the primary has not finished its first checkpoint"));
}

/* Fetches the segment that pg_rewind has missed, and those before it, `count` in all. Returns whether it got one.
 * --restore-target-wal has no time limit, and before version 15 needs postgresql.conf in the data directory. */
static bool fetch_missing_wal(struct pg_server *s, unsigned count)
{
	const char *path = strstr(buf_cstr(&s->errors), "/pg_wal/");
	uint64_t segment_bytes = pg_measure_segment(s);
	struct buf command = BUF_SECRET(0);
	char name[PG_SEGMENT_SIZE];
	unsigned fetched = 0;
	struct pg_point at;

	if (!path || sscanf(path, "/pg_wal/%24s", name) != 1 || segment_bytes == 0)
		return false;
	at = pg_locate_segment(name, segment_bytes);
	if (pg_enable_archive(s) && pg_read_setting(s, "restore_command"))
		(void)buf_put(&command, buf_bytes(&s->output));
	(void)pg_disable_archive(s);
	for (; command.len > 0 && at.position > 0 && fetched < count; fetched++, at.position -= segment_bytes) {
		pg_name_segment(at, segment_bytes, name);
		if (pg_is_disk_low(s, false) || !pg_archive_fetch_segment(s, buf_cstr(&command), name))
			break;
	}
	buf_deinit(&command);
	return fetched > 0;
}

/* The dry run finds missing WAL and missing privileges while the directory is still whole. It reads the WAL backwards
 * from the fork each time, so the batches double. */
static bool prepare_rewind(struct pg_node *n, const char *upstream)
{
	struct pg_server *s = &n->server;
	char error[sizeof(s->error)];

	pg_keep_wal(s);
	if (!pg_stop(s))
		return false;
	pg_restore_kept_wal(s, UINT64_MAX);
	for (unsigned count = 1; !run_rewind(n, upstream, true); count *= 2) {
		memcpy(error, s->error, sizeof(error));
		if (count > FETCH_MAX || !fetch_missing_wal(s, count))
			return pg_fail(s, "%s", error);
	}
	pg_keep_wal(s);
	return true;
}

/* As pg_rewind has just printed it; zero if it has not. */
static struct pg_point read_divergence(struct pg_server *s)
{
	const char *line = strstr(buf_cstr(&s->errors), "diverged at");
	char position[PG_LSN_SIZE], timeline[16];
	struct pg_point fork = {0};

	if (!line || sscanf(line, "diverged at WAL location %17s on timeline %15s", position, timeline) != 2)
		return fork;
	if (pg_lsn_parse(position, &fork.position))
		fork.timeline = (uint32_t)number_first(timeline);
	return fork;
}

/* The replay begins before the fork. If the primary no longer has the segment of the fork, PostgreSQL would fall back
 * on this copy's version, and replay the WAL that was just undone. */
static void prepare_replay(struct pg_node *n, struct pg_point fork)
{
	struct pg_server *s = &n->server;

	if (fork.timeline == 0)
		return;
	if (fork.timeline == n->copy.timeline)
		pg_remove_forked_segment(s, fork);
	if (pg_is_incomplete_backup(s))
		pg_restore_kept_wal(s, fork.position);
}

enum pg_outcome pg_rewind_copy(struct pg_node *n, const char *upstream)
{
	struct pg_server *s = &n->server;

	if (!has_checkpoint(n, upstream))
		return PG_LATER;
	if (!prepare_rewind(n, upstream))
		return PG_ERROR;
	if (strstr(buf_cstr(&s->errors), "no rewind required"))
		return PG_NO;
	pg_note_rewind(n, read_divergence(s).position);
	pg_remove_file(s->statedir, "rewound");
	if (!pg_save_own_files(s) || !pg_read_file(s, s->datadir, "global/pg_control", &s->output))
		return PG_ERROR;
	if (!pg_write_file(s, s->statedir, "rewinding", buf_bytes(&s->output)))
		return PG_ERROR;
	if (!run_rewind(n, upstream, false))
		return PG_ERROR;
	prepare_replay(n, read_divergence(s));
	pg_discard_kept_wal(s);
	return pg_write_file(s, s->statedir, "rewound", bytes_str("")) && pg_finish_rewind(s) ? PG_DONE : PG_ERROR;
}
