/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/postmaster.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/supervisor/postgres/lease_guard.h"
#include "cli/supervisor/postgres/promotion_marker.h"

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
	buf_reset(&p->subscribers);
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

void postmaster_note_subscribers(struct postmaster *p, int timeout_ms)
{
	static const char sql[] = "select active_pid from pg_replication_slots where active and slot_type = 'logical'";
	struct pg_server *s = p->server;

	if (!s->session || !pg_query(s, sql, timeout_ms))
		return;
	buf_reset(&p->subscribers);
	(void)buf_put(&p->subscribers, buf_bytes(&s->output));
}

/* The shutdown checkpoint waits for logical subscribers, and those that used the virtual IP can no longer answer. */
static void begin_shutdown(struct postmaster *p)
{
	struct pg_server *s = p->server;
	char *senders;

	postmaster_note_subscribers(p, CUSTODIAN_GRACE_MS);
	pg_disconnect(s);
	(void)signal_server(p, SIGINT);
	if (await_exit(p, SUBSCRIBERS_MS))
		return;
	senders = (char *)buf_cstr(&p->subscribers);
	for (long pid; (pid = strtol(senders, &senders, 10)) > 0;)
		if (pg_has_process(s, pid))
			(void)kill((pid_t)pid, SIGTERM);
}

/* A fast shutdown ends the sessions at once. It then waits for every connected standby, even for a dead one. */
void postmaster_stop(struct postmaster *p)
{
	begin_shutdown(p);
	while (!await_exit(p, CONTROL_POLL_MS))
		if (postmaster_has_shut_down(p->server) && !await_exit(p, PG_DRAIN_MS))
			(void)signal_server(p, SIGQUIT);
}
