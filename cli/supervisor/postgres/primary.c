/* SPDX-License-Identifier: Apache-2.0 */
/* primary.c: `service postgres primary`. After the promotion it keeps the record and the synchronous standbys
 * current, and watches the server (proto/service/postgres/holder.h). */
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/supervisor/postgres/archive.h"
#include "cli/supervisor/postgres/heartbeat.h"
#include "cli/supervisor/postgres/node.h"
#include "cli/supervisor/postgres/postmaster.h"
#include "cli/supervisor/postgres/slots.h"
#include "cli/ui/out.h"
#include "proto/base/text.h"
#include "proto/service/postgres/holder.h"

#define TICK_MS       1000
#define FAST_TICK_MS  50    /* during a restart, and while commits wait for the first standbys, */
#define FAST_TICKS_MS 10000 /* for this long after the promotion */
#define SETTLE_MS     300 /* before a restart: for pg_ctl to return, and for the backends of a crashed server to exit */
#define SENDERS_MAX   64 /* further rows of pg_stat_replication are ignored, after those that can acknowledge */
#define DISKS         2

struct upkeep {
	struct pg_sync sync;
	struct buf stored; /* the record as it was last confirmed */
	bool must_store;   /* a store failed, and may or may not have taken effect */
	bool is_configured;
	bool was_configured; /* at the previous tick */
	bool has_failed;     /* likewise */
	bool is_unenforced;  /* commits may still go without a standby, whatever the setting says */
	bool needs_checkpoint;
};

/* ---- the record and the standbys ---- */

static bool can_answer(const struct pg_node *n, const struct pg_name *name)
{
	const json_t *candidate;
	size_t i;

	json_array_foreach (json_object_get(n->view, "candidates"), i, candidate)
		if (strcmp(pg_name_of_peer(out_text(candidate, "peer_id")).text, name->text) == 0)
			return json_is_true(json_object_get(candidate, "online")) &&
			       strcmp(out_text(candidate, "state"), "stopped") != 0;
	return false;
}

static bool parse_sender(const struct pg_node *n, char *row, struct pg_sender *ret)
{
	const char *name = strsep(&row, "|"), *flags = strsep(&row, "|"), *sent = strsep(&row, "|");

	if (!row || strlen(flags) != 2 || !text_copy(ret->name.text, PG_NAME_SIZE, bytes_str(name)))
		return false;
	ret->is_streaming = flags[0] == '1';
	ret->can_acknowledge = flags[1] == '1';
	ret->can_answer = can_answer(n, &ret->name);
	return pg_lsn_parse(sent, &ret->sent) && pg_lsn_parse(row, &ret->flushed);
}

/* Commits wait again only once the checkpointer has reloaded. A checkpoint that is requested later proves that. */
static void track_enforcement(struct pg_server *s, struct upkeep *u)
{
	u->is_unenforced |= u->sync.is_waived;
	if (u->is_unenforced && !u->needs_checkpoint) {
		if (u->sync.is_waived || !u->is_configured)
			pg_forget_checkpoint(s);
		else
			u->is_unenforced = !pg_poll_checkpoint(s);
	}
}

/* Updates the record, `sync` and `is_configured`. */
static bool observe_standbys(struct pg_node *n, struct upkeep *u)
{
	/* The parts of a UNION ALL run in order, so the position is read after the rows. */
	static const char sql[] =
		"select current_setting('" PG_SYNC_SETTING "') union all (select concat_ws('|', application_name, "
		"concat((state = 'streaming')::int, (sync_priority > 0)::int), coalesce(sent_lsn, '0/0'), "
		"coalesce(flush_lsn, '0/0')) from pg_stat_replication where application_name ~ '^" PG_NAME_PREFIX
		"[a-z0-9_]+$' order by sync_priority desc) union all select pg_current_wal_flush_lsn()::text";
	struct pg_sender senders[SENDERS_MAX];
	struct pg_observation o = {.senders = senders, .now_ms = cli_clock_ms(), .may_be_alone = n->async_fallback};
	struct buf before = BUF_INIT, after = BUF_INIT;
	char *rest, *setting;
	bool ok;

	if ((n->quorum && !pg_load_view(n)) || !pg_query(&n->server, sql, PG_QUERY_MS))
		return false;
	rest = (char *)buf_cstr(&n->server.output);
	setting = strsep(&rest, "\n");
	while (rest && strchr(rest, '\n')) {
		char *row = strsep(&rest, "\n");

		o.count += o.count < SENDERS_MAX && parse_sender(n, row, &senders[o.count]);
	}
	ok = (rest && pg_lsn_parse(rest, &o.flushed)) || pg_fail(&n->server, "cannot understand pg_stat_replication");
	if (ok) {
		pg_sync_print(&before, &u->sync, n->quorum);
		o.has_setting = strcmp(setting, buf_cstr(&before)) == 0 && !u->is_unenforced;
		pg_sync_step(&u->sync, &n->record, &o, n->max_lag);
		pg_sync_print(&after, &u->sync, n->quorum);
		u->is_configured = n->quorum == 0 || strcmp(setting, buf_cstr(&after)) == 0;
		track_enforcement(&n->server, u);
	}
	buf_deinit(&before);
	buf_deinit(&after);
	return ok;
}

static bool update_record(struct pg_node *n, struct upkeep *u)
{
	uint32_t port = pg_find_postmaster(&n->server).port;
	struct buf text = BUF_INIT;

	if (port) /* a restart may have changed it */
		n->record.port = port;
	if (!u->must_store && !observe_standbys(n, u))
		return false;
	pg_record_encode(&text, &n->record);
	u->must_store = !bytes_eq(buf_bytes(&text), buf_bytes(&u->stored)) && !pg_store_record(n, PG_STORE_MS);
	if (!u->must_store)
		buf_swap(&text, &u->stored);
	buf_deinit(&text);
	if (u->must_store || u->is_configured)
		return !u->must_store;
	if (!u->was_configured) /* the file may be right, and an earlier reload may have failed */
		pg_reload(&n->server);
	return pg_write_standbys(n, &u->sync);
}

/* After a reload, PostgreSQL releases waiting commits only on a standby's next reply, which may be ten seconds away.
 * A WAL record provokes one. It is repeated on the next tick, in case it overtook the reload. */
static void provoke_replies(struct pg_node *n, struct upkeep *u)
{
	if (n->quorum && (!u->is_configured || !u->was_configured))
		(void)pg_query(&n->server, "select pg_logical_emit_message(true, 'p2pos', '')", PG_QUERY_MS);
	u->was_configured = u->is_configured;
}

static void keep_up(struct pg_node *n, struct upkeep *u)
{
	bool was_alone = pg_is_alone(&n->record), ok = update_record(n, u);

	if (postmaster_must_stop())
		return;
	if (!ok && !u->has_failed)
		out_note(n->c, "cannot update the stored position and standbys: %s", n->server.error);
	u->has_failed = !ok;
	if (was_alone != pg_is_alone(&n->record))
		out_note(n->c, "%s",
			was_alone ? "a standby has caught up, and commits are synchronous again"
				  : "no standby is left; commits go on without one, and no failover is possible");
	if (ok)
		provoke_replies(n, u);
	if (n->record.has_slots)
		(void)pg_hold_back_subscribers(&n->server); /* the next tick repeats it */
	if (u->needs_checkpoint)
		u->needs_checkpoint = !pg_poll_checkpoint(&n->server);
}

/* ---- the server ---- */

struct watch {
	struct pg_holder holder;
	int heartbeat_fd;
	int disks[DISKS]; /* unnamed files beside the WAL and the data; -1: none */
	int64_t probe_at;
};

static void beat(const struct pg_node *n, const struct watch *w, const char *reason)
{
	pg_heartbeat_write(n, w->heartbeat_fd, w->holder.healthy_until_ms, reason);
}

static int open_probe(const struct pg_server *s, const char *name)
{
	struct pg_path path = pg_path_in(s->datadir, name);
	int fd = open(path.text, O_WRONLY | O_CREAT | O_DSYNC | O_CLOEXEC, 0600);

	(void)unlink(path.text);
	return fd;
}

/* Finds the hangs that an open session does not show. A commit would do too, but an idle database would write WAL. */
static bool probe_server(struct pg_node *n, struct watch *w)
{
	if (cli_clock_ms() < w->probe_at)
		return true;
	for (int i = 0; i < DISKS; i++)
		(void)!pwrite(w->disks[i], "", 1, 0); /* PostgreSQL itself handles a write that fails */
	if (!pg_ping(&n->server))
		return false;
	w->probe_at = cli_clock_ms() + TICK_MS;
	return true;
}

static enum pg_sighting observe_server(struct pg_node *n, struct watch *w)
{
	struct pg_server *s = &n->server;
	bool is_ours = postmaster_is_running(s);
	struct pg_postmaster m = pg_find_postmaster(s);

	if (!is_ours || m.is_stopping) {
		pg_disconnect(s); /* a smart shutdown would wait for the session */
		if (is_ours)
			return PG_SEES_SHUTDOWN;
		if (m.pid)
			return m.accepts_connections ? PG_SEES_STANDBY : PG_SEES_STARTUP;
		return postmaster_has_shut_down(s) ? PG_SEES_STOPPED : PG_SEES_CRASHED;
	}
	if (pg_query(s, "select pg_is_in_recovery()", PG_QUERY_MS)) {
		if (strcmp(buf_cstr(&s->output), "f") != 0)
			return PG_SEES_STANDBY;
	} else if (!strstr(s->error, "too many clients")) { /* libpq gives no error code for a refused connection */
		return PG_SEES_SILENCE;
	}
	return probe_server(n, w) ? PG_SEES_PRIMARY : PG_SEES_SILENCE;
}

/* During a pause, a server that was stopped stays stopped. One that `has_crashed` would have recovered by itself. */
static bool restart_server(struct pg_node *n, bool has_crashed)
{
	struct pg_server *s = &n->server;

	cli_pause_ms(SETTLE_MS);
	if (postmaster_must_stop() ||
		(!has_crashed && pg_load_view(n) && json_is_true(json_object_get(n->view, "paused"))))
		return pg_fail(s, "PostgreSQL exited; see %s", s->log.text);
	if (!pg_load_copy(n) || !pg_is_recorded_primary(&n->record, &n->copy))
		return pg_fail(s, "%s was replaced while it was the primary", s->datadir);
	out_note(
		n->c, "PostgreSQL has stopped; restarting it as the primary, on timeline %" PRIu32, n->record.timeline);
	return postmaster_resume(s, n->record.timeline);
}

static void run_primary(struct pg_node *n, int heartbeat_fd)
{
	struct pg_server *s = &n->server;
	struct watch w = {.holder = {n->check_timeout_ms, n->start_timeout_ms, .phase = PG_RECOVERING},
		.heartbeat_fd = heartbeat_fd,
		.disks = {
			open_probe(s, "pg_wal/pgsql_tmp.p2pos-probe"), open_probe(s, "global/pgsql_tmp.p2pos-probe")}};
	/* pg_rewind needs a checkpoint, which PostgreSQL would spread over minutes. */
	struct upkeep u = {.needs_checkpoint = n->record.parent != 0};
	int64_t began = cli_clock_ms();

	pg_record_encode(&u.stored, &n->record);
	while (!postmaster_must_stop()) {
		enum pg_sighting sighting = observe_server(n, &w);
		bool has_crashed = w.holder.phase == PG_SERVING && sighting == PG_SEES_CRASHED;
		bool must_restart = pg_holder_step(&w.holder, sighting, cli_clock_ms()), is_urgent;

		if (w.holder.phase != PG_SERVING)
			beat(n, &w, "PostgreSQL did not restart within --start-timeout");
		else
			beat(n, &w, sighting == PG_SEES_SILENCE ? s->error : "PostgreSQL or its disk does not respond");
		if (w.holder.phase == PG_FAILED)
			(void)pg_fail(
				s, "PostgreSQL exited again after %d restarts; see %s", PG_RESTARTS_MAX, s->log.text);
		if (w.holder.phase == PG_FAILED || (must_restart && !restart_server(n, has_crashed)))
			break;
		if (sighting == PG_SEES_PRIMARY) {
			postmaster_note_subscribers(s, PG_QUERY_MS);
			keep_up(n, &u);
		}
		is_urgent =
			(u.sync.active.count < n->quorum || !u.is_configured) && cli_clock_ms() - began < FAST_TICKS_MS;
		if (!postmaster_must_stop())
			pg_await_close(s, is_urgent || sighting != PG_SEES_PRIMARY ? FAST_TICK_MS : TICK_MS);
	}
	for (int i = 0; i < DISKS; i++)
		if (w.disks[i] >= 0)
			close(w.disks[i]);
	buf_deinit(&u.stored);
}

/* The shutdown checkpoint is the last WAL record. Without this record, the next holder goes by --max-lag. */
static void record_shutdown(struct pg_node *n)
{
	struct pg_server *s = &n->server;
	uint64_t checkpoint;

	if (!pg_is_recorded_primary(&n->record, &n->copy) || pg_read_timeline(s) != n->record.timeline ||
		!postmaster_has_shut_down(s) || !pg_read_control(s, "Latest checkpoint location") ||
		!pg_lsn_parse(buf_cstr(&s->output), &checkpoint))
		return;
	n->record.position = checkpoint + 1;
	n->record.is_stopped = true;
	pg_archive_find_backlog(s, n->record.unarchived);
	if (pg_store_record(n, PG_STORE_MS) && n->record.unarchived[0])
		pg_archive_offer_backlog(s, n->record.unarchived);
}

bool pg_do_primary(struct pg_node *n)
{
	struct pg_server *s = &n->server;
	char error[sizeof(s->error)];
	/* Whatever waits for `lock` finds `primary` locked when it gets its turn. */
	int running = pg_lock(n, "primary"), lock;
	bool is_primary;

	if (running < 0)
		return false;
	pg_heartbeat_write(n, running, 0, "");
	lock = pg_lock(n, "lock");
	postmaster_handle_signals();
	is_primary = lock >= 0 && pg_become_primary(n);
	if (lock >= 0)
		close(lock);
	if (is_primary) {
		out_note(n->c, "%s is the primary, on timeline %" PRIu32, s->datadir, n->record.timeline);
		run_primary(n, running);
	}
	memcpy(error, s->error, sizeof(error));
	postmaster_stop(s);
	if (is_primary)
		record_shutdown(n);
	if (is_primary || (n->copy.system && !n->copy.is_writable)) /* a promotion or an operator may have removed it */
		(void)pg_make_standby(s);
	if (s->only_pid)
		(void)pg_write_setting(s, PG_CRASH_SETTING, NULL);
	pg_heartbeat_write(n, running, 0, "");
	close(running);
	return postmaster_must_stop() || pg_fail(s, "%s", error);
}
