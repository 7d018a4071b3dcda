/* SPDX-License-Identifier: Apache-2.0 */
/* standby.c: `service postgres ready`, `rank` and `follow`. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/supervisor/postgres/archive.h"
#include "cli/supervisor/postgres/heartbeat.h"
#include "cli/supervisor/postgres/monitor.h"
#include "cli/supervisor/postgres/node.h"
#include "cli/supervisor/postgres/own_files.h"
#include "cli/supervisor/postgres/rebuild.h"
#include "cli/ui/out.h"
#include "proto/base/text.h"

#define FOLLOW_MS        10000 /* `follow` waits this long for a new primary; it runs again while `ready` fails */
#define FOLLOW_POLL_MS   50
#define REWIND_RETRY_SEC 10

static uint64_t read_election(struct pg_server *s)
{
	struct buf text = BUF_INIT;
	uint64_t token = pg_read_file(s, s->statedir, "election", &text) ? strtoull(buf_cstr(&text), NULL, 10) : 0;

	buf_deinit(&text);
	return token;
}

const char *pg_find_upstream(struct pg_node *n)
{
	if (!n->last || n->last->is_stopped || n->last->system != n->copy.system ||
		n->record_token != (uint64_t)out_number(n->view, "token") ||
		n->record_token < read_election(&n->server))
		return NULL;
	return pg_find_address(n, &n->last->primary);
}

/* ---- ready and rank ---- */

static bool check_ready(struct pg_node *n)
{
	struct pg_server *s = &n->server;
	struct pg_reason why;

	if (pg_is_ready(n->last, &n->copy, n->max_lag, &why))
		return true;
	if (pg_is_recent(s->statedir, "rewind-failed", 2 * REWIND_RETRY_SEC) &&
		pg_read_file(s, s->statedir, "rewind-failed", &s->output))
		return pg_advise_rebuild(s, buf_cstr(&s->output));
	return pg_fail(s, "%s", why.text);
}

/* A primary that was restarted by hand may not have written any WAL yet, so the position does not reveal it. */
static bool streams_from_primary(struct pg_server *s)
{
	char host[PG_PATH_SIZE], *rest;
	uint32_t port;

	if (!pg_query(s, "select sender_port, sender_host from pg_stat_wal_receiver", PG_QUERY_MS))
		return false;
	port = (uint32_t)strtoul(buf_cstr(&s->output), &rest, 10);
	return rest[0] == '|' && text_copy(host, sizeof(host), bytes_str(rest + 1)) &&
	       pg_query_remote(s, host, port, "", "select pg_is_in_recovery()") &&
	       strcmp(buf_cstr(&s->output), "f") == 0;
}

/* For a copy that follows already. ALTER SYSTEM is routine, so a failure leaves it ready. An election may have begun
 * since `upstream` was found. */
static void redirect_again(struct pg_node *n, const char *upstream)
{
	int lock = pg_lock(n, "lock");

	if (lock < 0)
		return;
	if (!pg_is_primary_running(n) && !pg_has_file(n->server.statedir, PG_REBUILDING_FILE) && pg_find_upstream(n))
		(void)pg_redirect(n, upstream, n->last->port);
	close(lock);
}

bool pg_do_ready(struct pg_node *n)
{
	struct pg_recovery r;
	const char *upstream;

	if (pg_is_primary_running(n))
		return !pg_heartbeat_has_expired(n) || pg_fail(&n->server, "the former primary does not respond");
	if (!pg_load_view(n) || !pg_load_copy(n) || !pg_load_record(n))
		return false;
	if (n->copy.is_writable)
		return check_ready(n);
	/* An election detaches the standby by a reload. */
	if (!pg_can_reload(&n->server) || !pg_load_recovery(n, &r))
		return false;
	upstream = pg_find_upstream(n);
	if (upstream && n->copy.timeline == n->last->timeline && !pg_points_at(n, r.conninfo, upstream, n->last->port))
		return pg_fail(&n->server, "this copy does not follow the primary at %s yet", upstream);
	if (n->last && n->last->is_stopped && r.is_streaming && !n->copy.is_forced && streams_from_primary(&n->server))
		return pg_fail(&n->server, PG_RUNS_OUTSIDE);
	if (upstream && (n->copy.is_replaced || !pg_hides_upstream(&n->server)))
		redirect_again(n, upstream);
	if (!n->copy.is_forced && pg_lacks_wal(n))
		return pg_advise_rebuild(&n->server, "the primary has removed WAL that this copy needs");
	/* Without a primary it is a last resort, and its promotion resumes the replay. */
	if (upstream && r.is_paused)
		return pg_fail(
			&n->server, "replay is paused, by hand or by a setting that is lower than the primary's");
	if (!check_ready(n))
		return false;
	return !n->no_promote || n->copy.is_forced || pg_is_recorded_primary(n->last, &n->copy) ||
	       pg_fail(&n->server, "this server has --no-promote");
}

bool pg_do_rank(struct pg_node *n)
{
	int lock = pg_lock(n, "lock");
	bool ok = lock >= 0 && (!pg_is_primary_running(n) || pg_fail(&n->server, "this copy is the primary"));

	ok = ok && pg_load_view(n) && pg_load_copy(n) && pg_load_record(n);
	/* Without a record, the standbys still replicate as the operator has set them up. With the elector's record,
	 * the election is over, and this copy may already follow the new primary. */
	if (ok && !n->copy.is_writable && n->last && n->record_token == n->token)
		ok = pg_load_recovery(n, &(struct pg_recovery){0});
	else if (ok && !n->copy.is_writable && (n->copy.is_forced || (n->last && n->last->system == n->copy.system)))
		ok = pg_detach(n) && pg_await_detached(n);
	ok = ok && check_ready(n);
	if (ok)
		printf("%" PRId64 "\n", pg_rank(n->last, &n->copy));
	if (lock >= 0)
		close(lock);
	return ok;
}

/* ---- rewind ---- */

/* Has the operator made a new copy since the rewind began? pg_rewind never writes PG_VERSION; pg_basebackup does. */
static bool is_replaced(const struct pg_server *s)
{
	struct stat began, version;

	return stat(pg_path_in(s->statedir, "rewinding").text, &began) == 0 &&
	       stat(pg_path_in(s->datadir, "PG_VERSION").text, &version) == 0 && version.st_mtime >= began.st_mtime;
}

/* Unless pg_rewind has succeeded, the directory may be a mixture of two timelines. A new pg_control does not prove
 * success, because pg_rewind flushes it to disk before the data. */
static bool finish_rewind(struct pg_server *s)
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

/* The dry run finds missing WAL and missing privileges while the directory is still whole. */
static bool rewind_copy(struct pg_node *n, const char *upstream)
{
	struct pg_server *s = &n->server;
	char reason[sizeof(s->error)];
	bool can_rewind, has_diverged;

	if (!pg_stop(s))
		return false;
	can_rewind = run_rewind(n, upstream, true);
	has_diverged = !can_rewind || !strstr(buf_cstr(&s->errors), "no rewind required");
	if (!has_diverged)
		can_rewind = pg_fail(s, "this copy needs no rewind, but does not stream; see %s", s->log.text);
	if (!can_rewind) {
		(void)snprintf(reason, sizeof(reason), "%s", s->error);
		return pg_write_file(s, s->statedir, "rewind-failed", bytes_str(reason)) &&
		       pg_start_standby(s, has_diverged) && pg_fail(s, "%s", reason);
	}
	pg_remove_file(s->statedir, "rewind-failed");
	pg_remove_file(s->statedir, "rewound");
	out_note(n->c, "rewinding %s to timeline %" PRIu32 " of the primary at %s", s->datadir, n->last->timeline,
		upstream);
	return pg_save_own_files(s) &&
	       pg_read_file(s, s->datadir, "global/pg_control", &s->output) &&
	       pg_write_file(s, s->statedir, "rewinding", buf_bytes(&s->output)) && run_rewind(n, upstream, false) &&
	       pg_write_file(s, s->statedir, "rewound", bytes_str("")) && finish_rewind(s) &&
	       pg_redirect(n, upstream, n->last->port) && pg_start_standby(s, false);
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

bool pg_needs_rebuild(struct pg_node *n)
{
	struct pg_server *s = &n->server;

	return pg_has_own_writes(s) || (pg_has_file(s->statedir, "rewinding") && !pg_is_locked(n, "lock")) ||
	       (n->last && pg_read_timeline(s) != n->last->timeline &&
		       pg_is_recent(s->statedir, "rewind-failed", 2 * REWIND_RETRY_SEC));
}

/* ---- follow ---- */

enum progress { FOLLOW_DONE, FOLLOW_WAITING, FOLLOW_FAILED };

static enum progress join_timeline(struct pg_node *n, const char *upstream)
{
	struct pg_server *s = &n->server;
	struct pg_recovery r;

	if (!pg_load_recovery(n, &r))
		return FOLLOW_WAITING;
	/* An earlier run may have died between writing the setting and the reload. */
	if (!pg_points_at(n, r.conninfo, upstream, n->last->port)) {
		pg_reload(s);
		(void)pg_fail(s, "the standby does not load primary_conninfo from its configuration files");
		return FOLLOW_WAITING;
	}
	n->copy.position = r.replayed;
	if (n->copy.timeline >= n->last->timeline || pg_is_recent(s->statedir, "rewind-failed", REWIND_RETRY_SEC))
		return FOLLOW_DONE;
	if (r.is_pinned && r.is_idle && !pg_may_have_diverged(n->last, &n->copy))
		return pg_stop(s) && pg_write_setting(s, PG_TIMELINE_SETTING, "latest") && pg_start_standby(s, false)
			       ? FOLLOW_DONE
			       : FOLLOW_FAILED;
	if (!r.is_idle || r.is_streaming || !pg_may_have_diverged(n->last, &n->copy)) {
		(void)pg_fail(
			s, "the standby has not reached timeline %" PRIu32 "; see %s", n->last->timeline, s->log.text);
		return FOLLOW_WAITING;
	}
	if (!has_checkpoint(n, upstream))
		return FOLLOW_WAITING;
	return rewind_copy(n, upstream) ? FOLLOW_DONE : FOLLOW_FAILED;
}

/* Does another node have the lease, and has yet to store its record? */
static bool is_record_due(const struct pg_node *n)
{
	const char *holder = json_string_value(json_object_get(n->view, "holder"));

	return holder && strcmp(holder, out_text(n->self, "peer_id")) != 0 &&
	       n->record_token != (uint64_t)out_number(n->view, "token");
}

/* A pause does not prevent a failover, which detaches the standbys. So a running one is still pointed at the new
 * primary, but no server is started, stopped or rewound. Needs the lock. */
static enum progress follow_in_pause(struct pg_node *n)
{
	struct pg_server *s = &n->server;
	const char *upstream;

	if (!pg_find_postmaster(s).pid || !pg_load_copy(n) || n->copy.is_writable)
		return FOLLOW_DONE;
	upstream = pg_find_upstream(n);
	if (upstream)
		return pg_redirect(n, upstream, n->last->port) ? FOLLOW_DONE : FOLLOW_FAILED;
	s->error[0] = '\0';
	return is_record_due(n) ? FOLLOW_WAITING : FOLLOW_DONE;
}

/* Needs the lock. `has_record` is false if the stored value could not be read. */
static enum progress follow_once(struct pg_node *n, bool has_record)
{
	struct pg_server *s = &n->server;
	struct pg_recovery r;
	const char *upstream;
	bool is_outdated;

	if (pg_has_file(s->statedir, PG_REBUILDING_FILE))
		return FOLLOW_DONE;
	if (json_is_true(json_object_get(n->view, "paused")))
		return has_record ? follow_in_pause(n) : FOLLOW_DONE;
	if (!finish_rewind(s) || !pg_load_copy(n))
		return FOLLOW_FAILED;
	if (!n->copy.is_writable)
		(void)pg_load_recovery(n, &r); /* finds a server that outlived `primary` */
	if (n->copy.is_writable && (!has_record || !n->last || n->last->system != n->copy.system))
		return FOLLOW_DONE;
	if (n->copy.is_writable && !pg_demote(n))
		return FOLLOW_FAILED;
	upstream = has_record ? pg_find_upstream(n) : NULL;
	if (upstream && !pg_has_file(s->statedir, "election") &&
		!pg_write_file(s, s->statedir, "election", bytes_str("0")))
		return FOLLOW_FAILED;
	is_outdated = !has_record || (n->last && n->copy.timeline < n->last->timeline);
	if ((upstream && !pg_redirect(n, upstream, n->last->port)) ||
		(!pg_find_postmaster(s).pid && !pg_start_standby(s, is_outdated)))
		return FOLLOW_FAILED;
	if (upstream) {
		pg_archive_drop_backlog(s);
		return join_timeline(n, upstream);
	}
	s->error[0] = '\0';
	return has_record && is_record_due(n) ? FOLLOW_WAITING : FOLLOW_DONE;
}

bool pg_do_follow(struct pg_node *n)
{
	int64_t until = cli_clock_ms() + FOLLOW_MS;

	while (!pg_is_primary_running(n)) {
		enum progress progress;
		bool has_record;
		int lock;

		if (!pg_load_view(n))
			return false;
		has_record = pg_load_record(n);
		lock = pg_lock(n, "lock");
		if (lock < 0)
			return false;
		progress = pg_is_primary_running(n) ? FOLLOW_DONE : follow_once(n, has_record);
		close(lock);
		if (progress != FOLLOW_WAITING)
			return progress == FOLLOW_DONE;
		if (cli_clock_ms() >= until)
			return n->server.error[0] == '\0';
		cli_pause_ms(FOLLOW_POLL_MS);
	}
	return true;
}
