/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/rewind.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/supervisor/postgres/own_files.h"
#include "cli/supervisor/postgres/rebuild.h"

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
	       (strtoul(buf_cstr(&s->output), NULL, 10) == n->last->timeline ||
		       pg_fail(s, "the primary has not finished its first checkpoint"));
}

/* The dry run finds missing WAL and missing privileges while the directory is still whole. */
enum pg_outcome pg_rewind_copy(struct pg_node *n, const char *upstream)
{
	struct pg_server *s = &n->server;

	if (!has_checkpoint(n, upstream))
		return PG_LATER;
	if (!pg_stop(s) || !run_rewind(n, upstream, true))
		return PG_ERROR;
	if (strstr(buf_cstr(&s->errors), "no rewind required"))
		return PG_NO;
	pg_remove_file(s->statedir, "rewound");
	if (!pg_save_own_files(s) || !pg_read_file(s, s->datadir, "global/pg_control", &s->output))
		return PG_ERROR;
	if (!pg_write_file(s, s->statedir, "rewinding", buf_bytes(&s->output)))
		return PG_ERROR;
	if (!run_rewind(n, upstream, false))
		return PG_ERROR;
	return pg_write_file(s, s->statedir, "rewound", bytes_str("")) && pg_finish_rewind(s) ? PG_DONE : PG_ERROR;
}
