/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/observe.h"

#include <fcntl.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "cli/supervisor/postgres/replication/access.h"
#include "cli/supervisor/postgres/server/activity.h"
#include "cli/supervisor/postgres/postmaster.h"
#include "cli/supervisor/postgres/checks/program.h"
#include "cli/supervisor/postgres/server/promotion_marker.h"
#include "proto/base/mem.h"
#include "proto/base/number.h"
#include "proto/base/text.h"

/* The first error of an observation is the cause of the others. */
static bool note_error(const struct pg_node *n, struct pg_facts *f)
{
	return !f->error.text[0] && pg_refuse(&f->error, "%s", n->server.error);
}

/* ---- the cluster ---- */

static struct pg_status read_status(const struct view_candidate *candidate)
{
	struct pg_status status = {0};

	(void)pg_status_decode(view_find_detail(candidate, PG_STATUS_KEY), &status);
	return status;
}

static bool is_running(const struct view_candidate *candidate)
{
	return candidate->is_online && candidate->state == REPORT_RUNNING;
}

static bool runs_service(const struct view_candidate *candidate)
{
	return candidate->is_online && candidate->state != REPORT_STOPPED;
}

static bool is_opened_primary(const struct pg_record *r, const struct view_candidate *candidate)
{
	if (!r || strcmp(pg_name_of_peer(candidate->peer_id).text, r->primary.text) != 0)
		return false;
	if (!runs_service(candidate))
		return false;
	return read_status(candidate).has_problem[PG_PROBLEM_OPENED];
}

static void read_candidate(struct pg_observer *o, const struct view_candidate *candidate, struct pg_facts *f)
{
	uint32_t timeline = read_status(candidate).timeline;
	struct pg_cluster_facts *c = &f->cluster;

	if (candidate->is_self) {
		c->holds_lease = candidate->is_holder;
		return;
	}
	c->other_count += runs_service(candidate);
	if (candidate->is_holder)
		c->is_holder_running = is_running(candidate);
	c->is_primary_opened |= is_opened_primary(c->record, candidate);
	if (timeline > c->used_timeline)
		c->used_timeline = timeline;
	if (candidate->has_rank && candidate->rank_token == f->token)
		o->answers[c->answer_count++] = (struct pg_answer){
			pg_name_of_peer(candidate->peer_id), candidate->rank, candidate->state != REPORT_STANDBY};
}

void pg_observe_cluster(struct pg_observer *o, struct pg_node *n, const struct pg_machine *m, struct pg_facts *f)
{
	struct pg_cluster_facts *c = &f->cluster;

	/* A stop must not wait for a daemon that does not answer. */
	if (f->token || !pg_machine_has_lease(m))
		c->has_view = pg_load_view(n) || note_error(n, f);
	if (c->has_view && !pg_machine_has_lease(m))
		c->is_record_current = pg_load_record(n) || note_error(n, f);
	c->record = n->last;
	c->record_token = n->record_token;
	c->lease_token = n->view.token;
	c->is_paused = n->view.is_paused;
	c->reaches_primary = n->last && pg_find_address(n, &n->last->primary);
	if (n->view.self && pg_access_find_failure(n, &o->access_error))
		c->access_error = o->access_error.text;
	o->answers = xrealloc(o->answers, (n->view.candidate_count + 1) * sizeof(*o->answers));
	c->answers = o->answers;
	view_each_candidate (&n->view, candidate)
		read_candidate(o, candidate, f);
}

/* A move ends the stream. With the view from before, the target would count as unfit just when it has to take over. */
void pg_observe_holder_again(struct pg_node *n, const struct pg_machine *m, struct pg_facts *f)
{
	if (!f->cluster.is_holder_running || pg_machine_has_lease(m))
		return;
	if (f->server.runs != PG_RUNS_STANDBY || f->server.recovery.is_streaming)
		return;
	if (pg_load_view(n))
		f->cluster.is_holder_running = n->view.holder && is_running(n->view.holder);
}

/* ---- the disk ---- */

static void observe_disk(struct pg_node *n, const struct pg_machine *m, struct pg_facts *f)
{
	struct pg_server *s = &n->server;
	struct pg_disk_facts *d = &f->disk;

	if (!n->view.self || !pg_load_copy(n)) {
		(void)note_error(n, f);
		return;
	}
	if (pg_has_file(s->statedir, "rewinding")) {
		d->directory = PG_DIRECTORY_REWOUND;
		(void)pg_refuse(&f->error, "pg_rewind has not finished");
		return;
	}
	d->directory = PG_DIRECTORY_USABLE;
	d->is_managed = pg_has_file(s->statedir, "election");
	d->has_left = pg_has_file(s->statedir, PG_LEFT_FILE);
	d->answered = pg_read_election(s);
	d->is_marked = n->copy.was_opened && pg_is_marked_opened(s);
	d->forced_record = n->forced_record;
	d->is_backup = pg_is_incomplete_backup(s);
	d->is_full = pg_is_disk_full(s);
	d->needs_attach = n->copy.is_replaced || !pg_hides_upstream(s);
	if (f->server.is_in_custody || !(f->token || pg_machine_has_lease(m)))
		return;
	/* pg_controldata would only delay the promotion of a standby. */
	if (!n->last || !pg_name_eq(&n->last->primary, &n->copy.name))
		return;
	d->has_shut_down = postmaster_has_shut_down(s);
	if (!pg_read_control(s, "Latest checkpoint location") || !pg_lsn_parse(buf_cstr(&s->output), &d->checkpoint))
		d->has_shut_down = false;
}

/* ---- an open server ---- */

/* After a syntax error or an unknown name, a reload applies nothing. */
static bool read_configuration(struct pg_observer *o, struct pg_server *s)
{
	static const char sql[] =
		"with f as (select * from pg_file_settings), r as (select * from f where lower(name) = "
		"'restore_command') "
		"select (select translate(min(error || coalesce(' in ' || sourcefile || ', line ' || sourceline, '')), "
		"'|', '?') from f having not bool_or(applied)), "
		"(select setting not in ('', '" PG_NO_ARCHIVE "') from r order by seqno desc limit 1), "
		"(select setting from r where setting <> '" PG_NO_ARCHIVE "' order by seqno desc limit 1)";
	const char *error, *lacks_override;
	char *rest;

	if (cli_clock_ms() < o->settings_at)
		return true;
	if (!pg_query(s, sql, PG_QUERY_MS))
		return false;
	rest = (char *)buf_cstr(&s->output);
	error = strsep(&rest, "|");
	lacks_override = strsep(&rest, "|");
	if (!rest)
		return pg_fail(s, "cannot understand pg_file_settings");
	(void)pg_refuse(&o->reload_error, "%s", error);
	o->lacks_override = lacks_override[0] == 't';
	buf_reset(&o->restore_command);
	(void)buf_put_str(&o->restore_command, rest);
	o->settings_at = cli_clock_ms() + PG_TICK_MS;
	return true;
}

/* ---- a standby ---- */

/* A primary that was restarted by hand may not have written any WAL yet, so the position does not reveal it. */
static bool streams_from_primary(struct pg_server *s)
{
	char host[PG_PATH_SIZE];
	const char *rest;
	uint32_t port;

	if (!pg_query(s, "select sender_port, sender_host from pg_stat_wal_receiver", PG_QUERY_MS))
		return false;
	rest = buf_cstr(&s->output);
	port = (uint32_t)number_next(&rest);
	return rest[0] == '|' && text_copy(host, sizeof(host), bytes_str(rest + 1)) &&
	       pg_query_remote(s, host, port, "", "select pg_is_in_recovery()") &&
	       strcmp(buf_cstr(&s->output), "f") == 0;
}

static bool observe_standby(struct pg_observer *o, struct pg_node *n, struct pg_facts *f)
{
	struct pg_recovery *r = &f->server.recovery;

	if (!read_configuration(o, &n->server))
		return false;
	r->reload_error = o->reload_error.text[0] ? o->reload_error.text : NULL;
	r->has_archive = o->restore_command.len > 0;
	r->follows_outsider = n->last && n->last->is_stopped && r->is_streaming && streams_from_primary(&n->server);
	f->disk.needs_attach |= o->lacks_override && !r->pinned;
	return true;
}

/* ---- the primary ---- */

static void describe_sender(const struct pg_record *r, const struct view_candidate *candidate, struct pg_sender *x)
{
	const struct pg_status status = read_status(candidate);

	x->is_candidate = true;
	x->can_answer = runs_service(candidate);
	x->is_unconfirmed = !pg_is_confirmed(r, candidate->state == REPORT_STANDBY, status.has_lag, status.timeline);
	x->is_starting = status.role == PG_STATUS_UNAVAILABLE && status.has_lag;
	x->ignores_reloads = status.ignores_reloads;
}

/* Commits wait only once the last standby has left, so the end of any one sender is early enough to look again. */
static void watch_sender(struct pg_observer *o, const char *pid)
{
	if (o->sender_fd < 0)
		o->sender_fd = (int)syscall(SYS_pidfd_open, (pid_t)number_first(pid), 0);
}

static bool parse_sender(struct pg_observer *o, const struct pg_node *n, char *row, struct pg_sender *ret)
{
	const char *name = strsep(&row, "|"), *pid = strsep(&row, "|"), *flags = strsep(&row, "|");
	const char *sent = strsep(&row, "|");

	*ret = (struct pg_sender){0};
	if (!row || strlen(flags) != 2 || !text_copy(ret->name.text, PG_NAME_SIZE, bytes_str(name)))
		return false;
	ret->is_streaming = flags[0] == '1';
	ret->can_acknowledge = flags[1] == '1';
	if (ret->can_acknowledge)
		watch_sender(o, pid);
	view_each_candidate (&n->view, candidate)
		if (strcmp(pg_name_of_peer(candidate->peer_id).text, name) == 0)
			describe_sender(&n->record, candidate, ret);
	return pg_lsn_parse(sent, &ret->sent) && pg_lsn_parse(row, &ret->flushed);
}

static bool observe_senders(struct pg_observer *o, struct pg_node *n, const struct pg_machine *m, struct pg_facts *f)
{
	/* The parts of a UNION ALL run in order, so the position is read after the rows. */
	static const char sql[] =
		"select current_setting('" PG_SYNC_SETTING "') union all (select concat_ws('|', application_name, pid, "
		"concat((state = 'streaming')::int, (sync_priority > 0)::int), coalesce(sent_lsn, '0/0'), "
		"coalesce(flush_lsn, '0/0')) from pg_stat_replication where application_name ~ '^" PG_NAME_PREFIX
		"[a-z0-9_]+$' order by sync_priority desc) union all select pg_current_wal_flush_lsn()::text";
	struct pg_observation *seen = &f->server.senders;
	struct buf wanted = BUF_INIT;
	const char *loaded;
	char *rest;

	if (!read_configuration(o, &n->server) || !pg_query(&n->server, sql, PG_QUERY_MS))
		return false;
	f->server.ignores_reloads = o->reload_error.text[0] != '\0';
	rest = (char *)buf_cstr(&n->server.output);
	pg_sync_print(&wanted, &m->sync, m->record.quorum);
	loaded = strsep(&rest, "\n");
	f->server.is_uncovered = m->record.quorum > 0 && !pg_sync_is_covered(&m->record, loaded);
	f->server.has_standbys = strcmp(loaded, buf_cstr(&wanted)) == 0;
	buf_deinit(&wanted);
	*seen = (struct pg_observation){.has_setting = f->server.has_standbys, .senders = o->senders};
	while (rest && strchr(rest, '\n')) {
		char *row = strsep(&rest, "\n");

		seen->count += seen->count < PG_SENDERS_MAX && parse_sender(o, n, row, &o->senders[seen->count]);
	}
	return (rest && pg_lsn_parse(rest, &seen->flushed)) ||
	       pg_fail(&n->server, "cannot understand pg_stat_replication");
}

/* ---- the server ---- */

static void probe_disks(struct pg_observer *o, const struct pg_server *s)
{
	static const char *const names[PG_DISKS] = {"pg_wal/pgsql_tmp.p2pos-probe", "global/pgsql_tmp.p2pos-probe"};

	for (int i = 0; i < PG_DISKS; i++) {
		struct pg_path path = pg_path_in(s->datadir, names[i]);

		if (o->disks[i] < 0) {
			o->disks[i] = open(path.text, O_WRONLY | O_CREAT | O_DSYNC | O_CLOEXEC, 0600);
			(void)unlink(path.text);
		}
		if (o->disks[i] >= 0)
			(void)!pwrite(o->disks[i], "", 1, 0); /* PostgreSQL itself handles a write that fails */
	}
}

/* An open file would keep an operator from unmounting the disk. */
static void close_disks(struct pg_observer *o)
{
	for (int i = 0; i < PG_DISKS; i++) {
		if (o->disks[i] >= 0)
			close(o->disks[i]);
		o->disks[i] = -1;
	}
}

/* Finds the hangs that an open session does not show. A commit would do too, but an idle database would write WAL. */
static bool probe_server(struct pg_observer *o, struct pg_server *s, const struct pg_machine *m)
{
	int64_t now_ms = cli_clock_ms();

	if (now_ms < o->probe_at)
		return true;
	if (m->state == PG_PRIMARY)
		probe_disks(o, s);
	if (!pg_ping(s))
		return false;
	o->probe_at = now_ms + PG_TICK_MS / 2;
	return true;
}

/* A primary that refuses only the service's login still serves its clients, and the other copies may refuse it too. */
static enum pg_run_state classify_failure(const struct pg_server *s, const struct pg_machine *m)
{
	if (s->refusal == PG_REFUSAL_FULL)
		return PG_RUNS_FULL;
	if (s->refusal != PG_REFUSAL_LOGIN || m->state != PG_PRIMARY)
		return PG_RUNS_SILENT;
	/* Without a session, commits that still wait for the first standbys would wait for ever. */
	return m->sync.is_waived || m->sync.active.count >= m->record.quorum ? PG_RUNS_FULL : PG_RUNS_SILENT;
}

static enum pg_run_state query_server(
	struct pg_observer *o, struct pg_node *n, const struct pg_machine *m, struct pg_facts *f)
{
	if (!pg_load_recovery(n, &f->server.recovery))
		return classify_failure(&n->server, m);
	if (!n->runs_as_primary)
		return observe_standby(o, n, f) ? PG_RUNS_STANDBY : PG_RUNS_SILENT;
	if (m->state == PG_PRIMARY && !observe_senders(o, n, m, f))
		return PG_RUNS_SILENT;
	return PG_RUNS_PRIMARY;
}

static enum pg_run_state observe_open_server(
	struct pg_observer *o, struct pg_node *n, const struct pg_machine *m, struct pg_facts *f)
{
	int64_t began_ms = cli_clock_ms();
	enum pg_run_state runs;

	runs = query_server(o, n, m, f);
	/* A conflict with the replay, or the end of the recovery, can fail a single query. */
	if (runs == PG_RUNS_SILENT && cli_clock_ms() - began_ms < PG_TICK_MS)
		runs = query_server(o, n, m, f);
	return runs != PG_RUNS_SILENT && probe_server(o, &n->server, m) ? runs : PG_RUNS_SILENT;
}

static bool has_time_for_restart(const struct pg_machine *m, const struct pg_facts *f)
{
	if (m->state == PG_FETCHING)
		return true;
	if (f->election || f->cluster.is_paused)
		return false;
	return f->token ? m->state == PG_PRIMARY : !pg_machine_has_lease(m);
}

/* A backup may have no WAL at all. */
static uint64_t find_segment_size(struct pg_server *s)
{
	uint64_t bytes = pg_measure_segment(s);

	if (bytes == 0 && pg_read_control(s, "Bytes per WAL segment"))
		return number_first_unsigned(buf_cstr(&s->output), 10);
	return bytes;
}

static enum pg_run_state observe_server(
	struct pg_observer *o, struct pg_node *n, const struct pg_machine *m, struct pg_facts *f)
{
	struct pg_server *s = &n->server;
	struct pg_postmaster p = pg_find_postmaster(s);

	if (f->server.is_in_custody && p.pid != s->only_pid)
		p = (struct pg_postmaster){.pid = s->only_pid};
	if (p.pid != o->postmaster.pid) {
		pg_disconnect(s);
		o->settings_at = 0;
	}
	o->postmaster = p;
	f->server.port = p.port;
	if (p.port)
		f->server.program = pg_inspect_program(s, p.pid, has_time_for_restart(m, f));
	if (p.accepts_connections && f->server.is_in_custody && !f->token)
		return PG_RUNS_SILENT; /* a query could only delay the stop */
	if (p.accepts_connections)
		return observe_open_server(o, n, m, f);
	pg_disconnect(s); /* a smart shutdown would wait for the session */
	(void)pg_fail(s, p.pid ? "PostgreSQL is starting or shutting down" : "PostgreSQL is not running");
	if (!p.pid)
		return PG_RUNS_NOTHING;
	if (p.is_stopping)
		return PG_RUNS_SHUTDOWN;
	if (!f->token && !pg_machine_has_lease(m))
		f->server.startup = pg_read_startup(p.pid, find_segment_size(s));
	if (f->server.startup.is_streaming)
		(void)pg_fail(s, "PostgreSQL is starting: it streams, and may wait for the end of a transaction with "
				 "more than 64 savepoints on the primary");
	return PG_RUNS_STARTUP;
}

void pg_observe_copy(struct pg_observer *o, struct pg_node *n, const struct pg_machine *m, struct pg_facts *f)
{
	if (!f->server.is_in_custody)
		close_disks(o);
	observe_disk(n, m, f);
	f->server.runs = observe_server(o, n, m, f);
	if (f->server.runs != PG_RUNS_STANDBY && f->server.runs != PG_RUNS_PRIMARY)
		(void)note_error(n, f);
	f->copy = n->copy;
	/* A server outlives its custodian by a moment. */
	if (f->server.is_in_custody)
		o->custody_pid = o->postmaster.pid;
	if (f->server.runs == PG_RUNS_PRIMARY && o->postmaster.pid != o->custody_pid)
		f->copy.was_opened = true;
}
