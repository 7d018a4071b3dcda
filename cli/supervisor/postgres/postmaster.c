/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/postmaster.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/supervisor/postgres/lease_guard.h"
#include "cli/supervisor/postgres/server/promotion_marker.h"
#include "proto/base/number.h"

#define POLL_MS         10
#define CONTROL_POLL_MS 200
#define SUBSCRIBERS_MS  300  /* for logical subscribers to confirm the last changes */

/* Returns whether a server is in custody afterwards. */
static bool call_custodian(struct postmaster *p, const struct custodian_request *request)
{
	struct custodian_reply reply;

	if (p->fd < 0 || send(p->fd, request, sizeof(*request), MSG_NOSIGNAL) != sizeof(*request) ||
		recv(p->fd, &reply, sizeof(reply), 0) != sizeof(reply))
		reply = (struct custodian_reply){.must_stop = true};
	p->must_stop = reply.must_stop;
	p->server->only_pid = reply.pid;
	if (!reply.pid && request->kind == CUSTODIAN_SPAWN)
		return pg_fail(p->server, "%s", reply.must_stop ? "the service is stopping" : reply.error);
	return reply.pid != 0;
}

static bool signal_server(struct postmaster *p, int signum)
{
	return call_custodian(p, &(struct custodian_request){CUSTODIAN_SIGNAL, .signum = signum});
}

bool postmaster_is_running(struct postmaster *p)
{
	return signal_server(p, 0);
}

bool postmaster_adopt(struct postmaster *p, pid_t pid)
{
	return call_custodian(p, &(struct custodian_request){CUSTODIAN_ADOPT, .pid = pid});
}

void postmaster_release(struct postmaster *p)
{
	if (p->fd >= 0)
		close(p->fd);
	p->fd = -1;
	buf_reset(&p->senders);
}

/* ---- starting ---- */

/* Debian's unit runs its ExecStop after an adopted server has exited, which could hit the next one. */
static bool clear_directory(struct postmaster *p)
{
	struct pg_server *s = p->server;
	char unit[NAME_MAX + 48];

	(void)snprintf(unit, sizeof(unit), "postgresql@%s-%s.service", s->version, s->cluster);
	if (s->is_root && s->cluster[0] && pg_has_file("/run/systemd", "system"))
		(void)pg_run(
			s, &(struct pg_program){(const char *[]){"systemctl", "stop", unit, NULL}, .is_system = true});
	if (!pg_stop(s))
		return false;
	while (postmaster_is_running(p) && !p->must_stop)
		cli_pause_ms(POLL_MS);
	return !p->must_stop || pg_fail(s, "the service is stopping");
}

bool postmaster_forget_options(struct pg_server *s)
{
	buf_reset(&s->output);
	(void)buf_printf(&s->output, "%s/postgres \"-D\" \"%s\" \"-c\" \"config_file=%s\"\n", s->bindir, s->datadir,
		s->config.text);
	return pg_write_file(s, s->datadir, "postmaster.opts", buf_bytes(&s->output));
}

bool postmaster_start_standby(struct postmaster *p)
{
	struct custodian_request request = {.kind = CUSTODIAN_SPAWN};
	struct pg_server *s = p->server;

	if (!clear_directory(p) || !pg_make_standby(s) || !pg_disable_archive(s))
		return false;
	request.minimums = pg_find_minimums(s);
	pg_forget_unused_timelines(s);
	(void)snprintf(request.setting, sizeof(request.setting), PG_TIMELINE_SETTING "=%" PRIu32, pg_read_timeline(s));
	return call_custodian(p, &request);
}

/* A starting server looks for standby.signal before it first writes pg_control. */
static bool start_without_signal(struct postmaster *p, const struct custodian_request *request)
{
	struct pg_server *s = p->server;
	struct buf control = BUF_INIT;
	bool ok = pg_read_file(s, s->datadir, "global/pg_control", &control) && pg_block_start(s);

	if (ok) {
		pg_remove_file(s->datadir, "standby.signal");
		ok = call_custodian(p, request);
	}
	while (ok && postmaster_is_running(p) && !p->must_stop &&
		pg_read_file(s, s->datadir, "global/pg_control", &s->output) &&
		bytes_eq(buf_bytes(&control), buf_bytes(&s->output)))
		cli_pause_ms(POLL_MS);
	buf_deinit(&control);
	return pg_make_standby(s) && ok && postmaster_forget_options(s);
}

/* The timeline is checked again, because the server that ran until now may have been promoted. */
bool postmaster_start_primary(struct postmaster *p, uint32_t timeline)
{
	struct custodian_request request = {.kind = CUSTODIAN_SPAWN};
	struct pg_server *s = p->server;

	if (!clear_directory(p) || !pg_make_standby(s) || !pg_read_setting(s, "hba_file"))
		return false;
	if (pg_read_timeline(s) != timeline || pg_has_file(s->datadir, "backup_label"))
		return pg_fail(s, "%s was promoted or restored outside the service", s->datadir);
	(void)snprintf(request.setting, sizeof(request.setting), "hba_file=%s", buf_cstr(&s->output));
	return start_without_signal(p, &request);
}

/* ---- stopping ---- */

bool postmaster_has_shut_down(struct pg_server *s)
{
	return pg_read_control(s, "Database cluster state") && strcmp(buf_cstr(&s->output), "shut down") == 0;
}

static bool await_exit(struct postmaster *p, int timeout_ms)
{
	for (int64_t until = cli_clock_ms() + timeout_ms; postmaster_is_running(p); cli_pause_ms(POLL_MS))
		if (cli_clock_ms() >= until)
			return false;
	return true;
}

/* The shutdown checkpoint waits for these obstacles: logical subscribers, which can no longer answer if they used the
 * virtual IP, and standbys whose connection is full. Such a standby was not even sent what a successor has flushed. */
enum sender_kind { SENDER_OBSTACLE, SENDER_SUCCESSOR, SENDER_OTHER };

static void note_senders(struct postmaster *p, const struct pg_set *successors, int timeout_ms)
{
	struct pg_server *s = p->server;
	struct buf sql = BUF_INIT;

	(void)buf_put_str(&sql, "with r as (select *, application_name in (''");
	for (size_t i = 0; i < successors->count; i++)
		(void)buf_printf(&sql, ", '%s'", successors->at[i].text);
	(void)buf_printf(&sql,
		") is_next from pg_stat_replication where application_name ~ '^" PG_NAME_PREFIX "') "
		"select pid || ' ' || case when sent_lsn < (select max(flush_lsn) from r where is_next) then %d "
		"when is_next then %d else %d end from r union all "
		"select active_pid || ' %d' from pg_replication_slots where active and slot_type = 'logical'",
		SENDER_OBSTACLE, SENDER_SUCCESSOR, SENDER_OTHER, SENDER_OBSTACLE);
	if (s->session && pg_query(s, buf_cstr(&sql), timeout_ms)) {
		buf_reset(&p->senders);
		(void)buf_put(&p->senders, buf_bytes(&s->output));
	}
	buf_deinit(&sql);
}

void postmaster_note_subscribers(struct postmaster *p, int timeout_ms)
{
	note_senders(p, &(struct pg_set){0}, timeout_ms);
}

/* Returns true if a sender of this kind has exited. */
static bool signal_senders(struct postmaster *p, enum sender_kind kind, int signum)
{
	const char *rest = buf_cstr(&p->senders);
	bool has_exited = false;

	for (long pid; (pid = number_next(&rest)) > 0;) {
		if (number_next(&rest) != kind)
			continue;
		if (pg_has_process(p->server, pid))
			(void)kill((pid_t)pid, signum);
		else
			has_exited = true;
	}
	return has_exited;
}

/* A fast shutdown ends the sessions at once. After its checkpoint, each WAL sender exits when its standby has flushed
 * everything, so PostgreSQL would wait for a dead one. The signals are repeated, because a sender with a full
 * connection blocks in reporting the first. An election compares the WAL itself, so it relies on none of this. */
void postmaster_stop(struct postmaster *p, const struct pg_set *successors)
{
	int64_t quit_ms = INT64_MAX;
	bool is_delivered = false;

	note_senders(p, successors, CUSTODIAN_GRACE_MS);
	pg_disconnect(p->server);
	(void)signal_server(p, SIGINT);
	for (int wait_ms = SUBSCRIBERS_MS; !await_exit(p, wait_ms); wait_ms = CONTROL_POLL_MS) {
		(void)signal_senders(p, SENDER_OBSTACLE, SIGTERM);
		if (is_delivered) { /* the others have had one more round */
			(void)signal_senders(p, SENDER_SUCCESSOR, SIGTERM);
			(void)signal_senders(p, SENDER_OTHER, SIGTERM);
		}
		if (quit_ms == INT64_MAX && postmaster_has_shut_down(p->server))
			quit_ms = cli_clock_ms() + PG_DRAIN_MS;
		is_delivered = quit_ms != INT64_MAX && signal_senders(p, SENDER_SUCCESSOR, 0);
		if (cli_clock_ms() >= quit_ms)
			(void)signal_server(p, SIGQUIT);
	}
}
