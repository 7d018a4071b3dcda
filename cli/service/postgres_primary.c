/* SPDX-License-Identifier: Apache-2.0 */
/* postgres_primary.c: `service postgres primary` and `check`.
 *
 * A standby runs outside the supervised process tree, where nothing would end it with the lease. So it is restarted as
 * a child of this process before it is promoted. standby.signal is put back afterwards: PostgreSQL reads it only when
 * it starts, so whatever starts this copy next gets a standby. */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/service/postgres_node.h"
#include "cli/ui/out.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

#define TICK_MS       1000
#define FAST_TICK_MS  100   /* while commits wait for the first standbys, */
#define FAST_TICKS_MS 10000 /* for this long after the promotion */
#define ANSWERS_MS    30000
#define STORE_MS      5000
#define LAST_STORE_MS 2000
#define DRAIN_MS      5000 /* after the shutdown checkpoint, for the standbys to confirm it */
#define SENDERS_MAX   64   /* further rows of pg_stat_replication are ignored, after those that can acknowledge */
#define SYNC_SETTING  "synchronous_standby_names"

static volatile sig_atomic_t is_stopping;
static volatile sig_atomic_t postmaster; /* our child; 0: none */

/* The handler begins the shutdown, so that a blocked call to p2posd or PostgreSQL cannot delay it. */
static void handle_signal(int signum)
{
	int saved = errno;

	if (signum != SIGCHLD) {
		is_stopping = true;
		if (postmaster > 0)
			(void)kill(postmaster, SIGINT);
	}
	errno = saved;
}

static bool is_server_running(void)
{
	siginfo_t info = {0};
	pid_t pid = postmaster;

	/* The handler must not signal a process id that is free again. */
	if (pid > 0 && waitid(P_PID, (id_t)pid, &info, WEXITED | WNOHANG | WNOWAIT) == 0 && info.si_pid) {
		postmaster = 0;
		(void)waitpid(pid, NULL, 0);
	}
	return postmaster > 0;
}

static bool may_continue(struct pg_server *s)
{
	return !is_stopping && (is_server_running() || pg_fail(s, "PostgreSQL exited; see %s", s->log.text));
}

bool pg_do_check(struct pg_node *n)
{
	struct pg_server *s = &n->server;

	if (!pg_query(s, "select current_setting('p2pos.token', true) where not pg_is_in_recovery()", PG_QUERY_MS))
		return false;
	return strtoull(buf_cstr(&s->output), NULL, 10) == n->token ||
	       pg_fail(s, "PostgreSQL has not been promoted under this lease");
}

/* ---- starting ---- */

static bool write_standbys(struct pg_node *n, const struct pg_sync *sync)
{
	struct buf names = BUF_INIT;
	bool ok;

	if (n->quorum)
		pg_sync_print(&names, sync, n->quorum);
	ok = pg_write_setting(&n->server, SYNC_SETTING, buf_cstr(&names));
	buf_deinit(&names);
	return ok;
}

static bool start_server(struct pg_node *n)
{
	struct pg_server *s = &n->server;
	char config[PATH_MAX + 16], token[48], timeline[48];
	/* After a crash of a backend, PostgreSQL would restart by itself and find standby.signal. */
	const char *argv[] = {"postgres", "-D", s->datadir, "-c", config, "-c", token, "-c", timeline, "-c",
		"restart_after_crash=off", NULL};

	if (!pg_stop(s) || !pg_detach(n) || !pg_read_setting(s, SYNC_SETTING))
		return false;
	if ((n->quorum || strstr(buf_cstr(&s->output), PG_NAME_PREFIX)) && !write_standbys(n, &(struct pg_sync){0}))
		return false;
	pg_forget_unused_timelines(s);
	(void)snprintf(config, sizeof(config), "config_file=%s", s->config.text);
	(void)snprintf(token, sizeof(token), "p2pos.token=%" PRIu64, n->token);
	(void)snprintf(timeline, sizeof(timeline), "recovery_target_timeline=%" PRIu32, pg_read_timeline(s));
	if (is_stopping)
		return false;
	postmaster = pg_spawn(s, argv);
	if (postmaster < 0)
		return false;
	while (may_continue(s)) {
		struct pg_postmaster m = pg_find_postmaster(s);

		if (m.pid == postmaster && m.accepts_connections)
			return true;
		cli_pause_ms(PG_POLL_MS);
	}
	return false;
}

/* The first start: the existing primary keeps its timeline, and its unlogged tables. Until the record is stored, no
 * standby can be promoted. */
static bool adopt_primary(struct pg_node *n)
{
	struct pg_server *s = &n->server;
	uint64_t position;

	if (!start_server(n) || !pg_query(s, "select pg_current_wal_flush_lsn()", PG_QUERY_MS))
		return false;
	if (!pg_lsn_parse(buf_cstr(&s->output), &position))
		return pg_fail(s, "cannot understand PostgreSQL's WAL position");
	n->record = (struct pg_record){.primary = n->copy.name,
		.system = n->copy.system,
		.port = pg_find_postmaster(s).port,
		.timeline = pg_read_timeline(s),
		.fork = position,
		.position = position,
		.quorum = n->quorum};
	return pg_mark_primary(n) && pg_store_record(n, STORE_MS);
}

static bool has_answered(const struct pg_node *n, const json_t *candidate)
{
	return json_is_integer(json_object_get(candidate, "rank")) &&
	       (uint64_t)out_number(candidate, "rank_token") == n->token;
}

/* Uses this copy's own answer if that is higher: a restart drops an incomplete record at the end of the WAL. */
static enum pg_verdict judge_election(struct pg_node *n)
{
	const json_t *candidates = json_object_get(n->view, "candidates"), *candidate;
	struct pg_answer *answers = xcalloc(json_array_size(candidates), sizeof(*answers));
	struct pg_copy copy = n->copy;
	struct pg_reason why;
	enum pg_verdict verdict;
	size_t i, count = 0;

	json_array_foreach(candidates, i, candidate)
	{
		int64_t rank = out_number(candidate, "rank");

		if (!has_answered(n, candidate))
			continue;
		if (candidate != n->self)
			answers[count++] = (struct pg_answer){pg_name_of_peer(out_text(candidate, "peer_id")), rank,
				strcmp(out_text(candidate, "state"), "backoff") == 0};
		else if (rank > 0 && rank < PG_RANK_FORCED && (uint64_t)rank > copy.position)
			copy.position = (uint64_t)rank;
	}
	verdict = pg_judge_election(n->last, &copy, n->max_lag, answers, count, &why);
	free(answers);
	if (verdict != PG_PROMOTE)
		(void)pg_fail(&n->server, "refusing to promote %s: %s", n->server.datadir, why.text);
	return verdict;
}

/* The supervisor has waited only for the nodes that were ready standbys at that moment. Others answer later. */
static bool check_election(struct pg_node *n)
{
	int64_t until = cli_clock_ms() + ANSWERS_MS;
	enum pg_verdict verdict = judge_election(n);

	if (verdict == PG_NEED_ANSWERS)
		out_note(n->c, "%s; waiting for more", n->server.error);
	while (verdict == PG_NEED_ANSWERS && !is_stopping && cli_clock_ms() < until) {
		cli_pause_ms(FAST_TICK_MS);
		if (!pg_load_view(n))
			return false;
		verdict = judge_election(n);
	}
	return verdict == PG_PROMOTE;
}

static bool wait_for_replay(struct pg_node *n)
{
	for (struct pg_recovery r; may_continue(&n->server) && pg_load_recovery(n, &r); cli_pause_ms(PG_POLL_MS))
		if (r.is_idle) {
			n->copy.position = r.replayed;
			return true;
		}
	return false;
}

/* PostgreSQL chooses the first timeline that has no history file, so each one to be skipped gets an empty file. */
static bool skip_timelines(struct pg_server *s, const struct pg_record *r)
{
	struct pg_path wal = pg_path_in(s->datadir, "pg_wal");

	for (uint32_t timeline = r->parent + 1; timeline < r->timeline; timeline++) {
		char name[32];

		(void)snprintf(name, sizeof(name), "%08" PRIX32 ".history", timeline);
		if (!pg_write_file(s, wal.text, name, bytes_str("# skipped by p2pos\n")))
			return false;
	}
	return true;
}

static bool promote_standby(struct pg_node *n)
{
	struct pg_server *s = &n->server;
	bool is_recorded = pg_is_recorded_primary(n->last, &n->copy);

	if (n->copy.is_writable && !pg_demote(n))
		return false;
	/* A refusal should not cost the standby a restart. */
	if (!is_recorded && has_answered(n, n->self) && !check_election(n))
		return false;
	if (!start_server(n) || !wait_for_replay(n) || !check_election(n))
		return false;
	n->record = pg_record_promotion(n->last, &n->copy, pg_find_postmaster(s).port, n->quorum);
	/* Once the record is stored, no other copy is eligible. A server that is shutting down must not get that far.
	 */
	if (!skip_timelines(s, &n->record) || !pg_mark_primary(n) || !may_continue(s) ||
		!pg_store_record(n, STORE_MS) || !pg_query(s, "select pg_promote(true, 86400)", PG_NO_TIMEOUT))
		return false;
	if (strcmp(buf_cstr(&s->output), "t") != 0)
		return pg_fail(s, "the promotion failed; see %s", s->log.text);
	if (pg_read_timeline(s) == n->record.timeline)
		return true;
	/* The WAL archive had a history file of that number. No copy is on the recorded timeline, so none was promoted.
	 */
	n->record.timeline = pg_read_timeline(s);
	return pg_store_record(n, STORE_MS);
}

/* ---- running ---- */

static bool can_answer(const struct pg_node *n, const struct pg_name *name)
{
	const json_t *candidate;
	size_t i;

	json_array_foreach(json_object_get(n->view, "candidates"), i,
		candidate) if (strcmp(pg_name_of_peer(out_text(candidate, "peer_id")).text, name->text) ==
			       0) return json_is_true(json_object_get(candidate, "online")) &&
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

/* Updates the record and `sync`. `ret_is_configured`: does the server use the active set? */
static bool observe_standbys(struct pg_node *n, struct pg_sync *sync, bool *ret_is_configured)
{
	/* The parts of a UNION ALL run in order, so the position is read after the rows. */
	static const char sql[] =
		"select current_setting('" SYNC_SETTING "') union all (select concat_ws('|', application_name, "
		"concat((state = 'streaming')::int, (sync_priority > 0)::int), coalesce(sent_lsn, '0/0'), "
		"coalesce(flush_lsn, '0/0')) from pg_stat_replication where application_name ~ '^" PG_NAME_PREFIX
		"[a-z0-9_]+$' order by sync_priority desc) union all select pg_current_wal_flush_lsn()::text";
	struct pg_sender senders[SENDERS_MAX];
	struct pg_observation o = {.senders = senders};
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
		pg_sync_print(&before, sync, n->quorum);
		o.has_setting = strcmp(setting, buf_cstr(&before)) == 0;
		pg_sync_step(sync, &n->record, &o, n->max_lag);
		pg_sync_print(&after, sync, n->quorum);
		*ret_is_configured = n->quorum == 0 || strcmp(setting, buf_cstr(&after)) == 0;
	}
	buf_deinit(&before);
	buf_deinit(&after);
	return ok;
}

struct upkeep {
	struct pg_sync sync;
	struct buf stored; /* the record as it was last confirmed */
	bool must_store;   /* a store failed, and may or may not have taken effect */
	bool is_configured;
	bool was_configured; /* at the previous tick */
};

static bool update_record(struct pg_node *n, struct upkeep *u)
{
	struct buf text = BUF_INIT;

	if (!u->must_store && !observe_standbys(n, &u->sync, &u->is_configured))
		return false;
	pg_record_encode(&text, &n->record);
	u->must_store = !bytes_eq(buf_bytes(&text), buf_bytes(&u->stored)) && !pg_store_record(n, STORE_MS);
	if (!u->must_store)
		buf_swap(&text, &u->stored);
	buf_deinit(&text);
	return !u->must_store && (u->is_configured || write_standbys(n, &u->sync));
}

/* After a reload, PostgreSQL releases waiting commits only on a standby's next reply, which may be ten seconds away.
 * A WAL record provokes one. It is repeated on the next tick, in case it overtook the reload. */
static void provoke_replies(struct pg_node *n, struct upkeep *u)
{
	if (n->quorum && (!u->is_configured || !u->was_configured))
		(void)pg_query(&n->server,
			"set synchronous_commit = local; select pg_logical_emit_message(true, 'p2pos', '')",
			PG_QUERY_MS);
	u->was_configured = u->is_configured;
}

static void run_primary(struct pg_node *n)
{
	struct pg_server *s = &n->server;
	/* pg_rewind needs this checkpoint, which PostgreSQL would spread over minutes. */
	pid_t checkpoint = n->record.parent ? pg_spawn_query(s, "checkpoint") : -1;
	int64_t began = cli_clock_ms();
	struct upkeep u = {0};
	bool was_ok = true;

	pg_record_encode(&u.stored, &n->record);
	while (may_continue(s)) {
		bool ok = update_record(n, &u);

		if (!may_continue(s))
			break;
		if (!ok && was_ok)
			out_note(n->c, "cannot update the stored position and standbys: %s", s->error);
		was_ok = ok;
		if (ok)
			provoke_replies(n, &u);
		if (checkpoint > 0 && waitpid(checkpoint, NULL, WNOHANG) != 0)
			checkpoint = -1;
		cli_pause_ms(u.sync.active.count < n->quorum && cli_clock_ms() - began < FAST_TICKS_MS ? FAST_TICK_MS
												       : TICK_MS);
	}
	buf_deinit(&u.stored);
}

/* ---- stopping ---- */

static bool is_shut_down(struct pg_server *s)
{
	return pg_read_control(s, "Database cluster state") && strcmp(buf_cstr(&s->output), "shut down") == 0;
}

/* A fast shutdown ends the sessions at once. It then waits for every connected standby, even for a dead one. */
static void stop_server(struct pg_server *s)
{
	int64_t quit_at = INT64_MAX;

	if (is_server_running())
		(void)kill(postmaster, SIGINT);
	while (is_server_running()) {
		cli_pause_ms(FAST_TICK_MS);
		if (is_server_running() && quit_at == INT64_MAX && is_shut_down(s))
			quit_at = cli_clock_ms() + DRAIN_MS;
		if (is_server_running() && cli_clock_ms() >= quit_at)
			(void)kill(postmaster, SIGQUIT);
	}
}

/* The shutdown checkpoint is the last WAL record. Without this record, the next holder goes by --max-lag. */
static void record_shutdown(struct pg_node *n)
{
	struct pg_server *s = &n->server;
	uint64_t checkpoint;

	if (!is_shut_down(s) || !pg_read_control(s, "Latest checkpoint location") ||
		!pg_lsn_parse(buf_cstr(&s->output), &checkpoint))
		return;
	n->record.position = checkpoint + 1;
	n->record.is_stopped = true;
	(void)pg_store_record(n, LAST_STORE_MS);
}

static bool become_primary(struct pg_node *n)
{
	struct pg_server *s = &n->server;
	bool is_first, ok;

	if (!pg_load_view(n) || !pg_load_copy(n) || !pg_load_record(n))
		return false;
	is_first = n->copy.is_writable && (!n->last || (n->copy.is_forced && n->last->system != n->copy.system));
	if (n->copy.is_writable && !is_first && n->last->system != n->copy.system)
		return check_election(n); /* refuses, and leaves another database alone */
	ok = is_first ? adopt_primary(n) : promote_standby(n);
	if (ok)
		pg_remove_file(s->statedir, "force");
	return ok && pg_write_file(s, s->datadir, "standby.signal", bytes_str(""));
}

bool pg_do_primary(struct pg_node *n)
{
	static const int signals[] = {SIGTERM, SIGINT, SIGHUP, SIGCHLD};
	struct pg_server *s = &n->server;
	char error[sizeof(s->error)];
	/* Whatever waits for `lock` finds `primary` locked when it gets its turn. */
	int running = pg_lock(n, "primary"), lock = running < 0 ? -1 : pg_lock(n, "lock");
	bool is_primary;

	for (size_t i = 0; i < sizeof(signals) / sizeof(signals[0]); i++)
		(void)sigaction(
			signals[i], &(struct sigaction){.sa_handler = handle_signal, .sa_flags = SA_RESTART}, NULL);
	is_primary = lock >= 0 && become_primary(n);
	if (lock >= 0)
		close(lock);
	if (is_primary) {
		out_note(n->c, "%s is the primary, on timeline %" PRIu32, s->datadir, n->record.timeline);
		run_primary(n);
	}
	memcpy(error, s->error, sizeof(error));
	stop_server(s);
	if (is_primary)
		record_shutdown(n);
	if (is_primary || (n->copy.system && !n->copy.is_writable)) /* a promotion or an operator may have removed it */
		(void)pg_write_file(s, s->datadir, "standby.signal", bytes_str(""));
	if (running >= 0)
		close(running);
	return is_stopping || pg_fail(s, "%s", error);
}
