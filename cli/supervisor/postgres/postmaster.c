/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/postmaster.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/supervisor/process/adopt.h"

#define POLL_MS         10
#define CONTROL_POLL_MS 200
#define LAST_QUERY_MS   200  /* the shutdown begins after this time, even if this process is blocked */
#define SUBSCRIBERS_MS  300  /* for logical subscribers to confirm the last changes */
#define DRAIN_MS        5000 /* after the shutdown checkpoint, for the standbys and the archiver */

static volatile sig_atomic_t must_stop;
static volatile sig_atomic_t postmaster; /* 0: none */
static int tether[2] = {-1, -1};         /* open while the server is an adopted one */
static struct buf subscribers;           /* the process ids of the logical WAL senders, one per line */

static void handle_signal(int signum)
{
	static const struct itimerval delay = {.it_value.tv_usec = LAST_QUERY_MS * 1000L};
	int saved = errno;

	if (signum == SIGALRM && postmaster > 0)
		(void)kill(postmaster, SIGINT);
	if (signum != SIGCHLD && !must_stop) {
		must_stop = true;
		(void)setitimer(ITIMER_REAL, &delay, NULL);
	}
	errno = saved;
}

void postmaster_handle_signals(void)
{
	static const int signals[] = {SIGTERM, SIGINT, SIGHUP, SIGCHLD, SIGALRM};

	for (size_t i = 0; i < sizeof(signals) / sizeof(signals[0]); i++)
		(void)sigaction(
			signals[i], &(struct sigaction){.sa_handler = handle_signal, .sa_flags = SA_RESTART}, NULL);
}

bool postmaster_must_stop(void)
{
	return must_stop;
}

static void close_tether(void)
{
	for (int i = 0; i < 2; i++) {
		if (tether[i] >= 0)
			close(tether[i]);
		tether[i] = -1;
	}
}

/* PR_SET_PDEATHSIG for a process that is not our child: when one end of a pipe is closed, the kernel signals the owner
 * of the other. This stops the server even if the supervisor, its helper and p2posd are killed together. */
static bool open_tether(pid_t pid)
{
	bool ok = pipe2(tether, O_CLOEXEC) == 0;

	for (int i = 0; i < 2 && ok; i++)
		ok = fcntl(tether[i], F_SETOWN, pid) == 0 && fcntl(tether[i], F_SETSIG, SIGQUIT) == 0 &&
		     fcntl(tether[i], F_SETFL, O_ASYNC) == 0;
	if (!ok)
		close_tether();
	return ok;
}

bool postmaster_is_running(struct pg_server *s)
{
	siginfo_t info = {0};
	pid_t pid = postmaster;

	if (pid <= 0)
		return false;
	/* A child is reaped last, so that the handler cannot signal a process id that is free again. */
	if (waitid(P_PID, (id_t)pid, &info, WEXITED | WNOHANG | WNOWAIT) == 0 ? !info.si_pid : pg_has_process(s, pid))
		return true;
	postmaster = 0;
	(void)waitpid(pid, NULL, WNOHANG);
	close_tether();
	return false;
}

bool postmaster_adopt(struct pg_server *s, const char *service)
{
	bool ok = pg_has_process(s, s->only_pid);

	pg_act_as_owner(s, false);
	ok = ok && adopt_server(service, s->only_pid);
	pg_act_as_owner(s, true);
	ok = ok && open_tether(s->only_pid);
	if (ok)
		postmaster = s->only_pid;
	return ok;
}

/* ---- starting ---- */

/* Debian's unit runs its ExecStop after an adopted server has exited, which could hit the next one. */
static bool clear_directory(struct pg_server *s)
{
	char unit[NAME_MAX + 48];

	(void)snprintf(unit, sizeof(unit), "postgresql@%s-%s.service", s->version, s->cluster);
	if (s->is_root && s->cluster[0] && pg_has_file("/run/systemd", "system"))
		(void)pg_run(
			s, &(struct pg_program){(const char *[]){"systemctl", "stop", unit, NULL}, .is_system = true});
	if (!pg_stop(s))
		return false;
	while (!must_stop && postmaster_is_running(s))
		cli_pause_ms(POLL_MS);
	return !must_stop;
}

static int exec_from_path(const char *const *argv)
{
	execvp(argv[0], (char *const *)argv);
	perror(argv[0]);
	return 127;
}

/* Reads Debian's `environment` file with the function that pg_ctlcluster uses. The result is in `output`. A mistake in
 * the file must not leave the database without a primary. */
static struct bytes read_environment(struct pg_server *s)
{
	static const char script[] =
		"%e = read_cluster_conf_file(@ARGV, 'environment'); print \"$_=$e{$_}\\0\" for keys %e";
	const char *argv[] = {"perl", "-MPgCommon", "-e", script, s->version, s->cluster, NULL};

	if (!s->cluster[0])
		return (struct bytes){0};
	if (pg_run(s, &(struct pg_program){argv, .timeout_ms = PG_QUERY_MS, .function = exec_from_path}))
		return bytes_of(buf_cstr(&s->output), s->output.len);
	(void)dprintf(STDERR_FILENO, "warning: starting PostgreSQL without its environment file: %s\n", s->error);
	return (struct bytes){0};
}

static bool spawn_server(struct pg_server *s, const char *setting, const struct pg_minimums *minimums)
{
	enum { WORDS = 7 };
	char config[PATH_MAX + 16];
	const char *argv[WORDS + PG_MINIMUMS + 1] = {"postgres", "-D", s->datadir, "-c", config, "-c", setting};

	(void)snprintf(config, sizeof(config), "config_file=%s", s->config.text);
	for (size_t i = 0; i < minimums->count; i++)
		argv[WORDS + i] = minimums->options[i];
	s->only_pid = pg_spawn(s, &(struct pg_program){argv, .variables = read_environment(s)});
	postmaster = s->only_pid;
	return s->only_pid > 0;
}

/* `pg_ctl restart` would repeat the options that were meant for one start. */
static bool forget_options(struct pg_server *s)
{
	buf_reset(&s->output);
	(void)buf_printf(&s->output, "%s/postgres \"-D\" \"%s\" \"-c\" \"config_file=%s\"\n", s->bindir, s->datadir,
		s->config.text);
	return pg_write_file(s, s->datadir, "postmaster.opts", buf_bytes(&s->output));
}

bool postmaster_restart(struct pg_server *s)
{
	struct pg_minimums minimums = {0};
	char timeline[48];

	if (!clear_directory(s))
		return false;
	if (pg_has_file(s->datadir, "standby.signal"))
		minimums = pg_find_minimums(s);
	pg_forget_unused_timelines(s);
	(void)snprintf(timeline, sizeof(timeline), PG_TIMELINE_SETTING "=%" PRIu32, pg_read_timeline(s));
	if (!spawn_server(s, timeline, &minimums))
		return false;
	while (!must_stop && postmaster_is_running(s)) {
		struct pg_postmaster m = pg_find_postmaster(s);

		if (m.pid == postmaster && m.accepts_connections)
			return forget_options(s);
		cli_pause_ms(POLL_MS);
	}
	return pg_fail(s, "PostgreSQL exited; see %s", s->log.text);
}

/* A starting server looks for standby.signal before it first writes pg_control. */
static bool start_without_signal(struct pg_server *s, const char *setting)
{
	struct buf control = BUF_INIT;
	bool ok = pg_read_file(s, s->datadir, "global/pg_control", &control) && pg_block_start(s);

	if (ok) {
		pg_remove_file(s->datadir, "standby.signal");
		ok = spawn_server(s, setting, &(struct pg_minimums){0});
	}
	while (ok && !must_stop && postmaster_is_running(s) &&
		pg_read_file(s, s->datadir, "global/pg_control", &s->output) &&
		bytes_eq(buf_bytes(&control), buf_bytes(&s->output)))
		cli_pause_ms(POLL_MS);
	buf_deinit(&control);
	return pg_make_standby(s) && ok && forget_options(s);
}

bool postmaster_resume(struct pg_server *s, uint32_t timeline)
{
	char hba[PATH_MAX + 16];

	if (!clear_directory(s) || !pg_read_setting(s, "hba_file"))
		return false;
	if (pg_read_timeline(s) != timeline || pg_has_file(s->datadir, "backup_label"))
		return pg_fail(s, "%s was promoted or restored outside the service", s->datadir);
	(void)snprintf(hba, sizeof(hba), "hba_file=%s", buf_cstr(&s->output));
	return start_without_signal(s, hba);
}

/* ---- stopping ---- */

bool postmaster_has_shut_down(struct pg_server *s)
{
	return pg_read_control(s, "Database cluster state") && strcmp(buf_cstr(&s->output), "shut down") == 0;
}

static bool await_exit(struct pg_server *s, int timeout_ms)
{
	for (int64_t until = cli_clock_ms() + timeout_ms; postmaster_is_running(s); cli_pause_ms(POLL_MS))
		if (cli_clock_ms() >= until)
			return false;
	return true;
}

void postmaster_note_subscribers(struct pg_server *s, int timeout_ms)
{
	static const char sql[] = "select active_pid from pg_replication_slots where active and slot_type = 'logical'";

	if (!s->session || !pg_query(s, sql, timeout_ms))
		return;
	buf_reset(&subscribers);
	(void)buf_put(&subscribers, buf_bytes(&s->output));
}

/* The shutdown checkpoint waits for logical subscribers, and those that used the virtual IP can no longer answer. */
static void begin_shutdown(struct pg_server *s)
{
	char *senders;

	postmaster_note_subscribers(s, LAST_QUERY_MS);
	pg_disconnect(s);
	(void)kill(postmaster, SIGINT);
	if (await_exit(s, SUBSCRIBERS_MS))
		return;
	senders = (char *)buf_cstr(&subscribers);
	for (long pid; (pid = strtol(senders, &senders, 10)) > 0;)
		if (pg_has_process(s, pid))
			(void)kill((pid_t)pid, SIGTERM);
}

/* A fast shutdown ends the sessions at once. It then waits for every connected standby, even for a dead one. */
void postmaster_stop(struct pg_server *s)
{
	if (postmaster_is_running(s))
		begin_shutdown(s);
	while (!await_exit(s, CONTROL_POLL_MS))
		if (postmaster_has_shut_down(s) && !await_exit(s, DRAIN_MS))
			(void)kill(postmaster, SIGQUIT);
	buf_reset(&subscribers);
}
