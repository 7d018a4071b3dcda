/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/server/server.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/process/child.h"
#include "cli/process/descriptors.h"
#include "cli/ui/journal.h"
#include "proto/base/mem.h"
#include "proto/base/number.h"
#include "proto/base/text.h"

#define STOP_POLL_MS 10

bool pg_fail(struct pg_server *s, const char *fmt, ...)
{
	char text[sizeof(s->error)]; /* an argument may be the previous error */
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	(void)snprintf(s->error, sizeof(s->error), "%s", text);
	return false;
}

/* ---- files ---- */

struct pg_path pg_path_in(const char *dir, const char *name)
{
	struct pg_path path;

	(void)snprintf(path.text, sizeof(path.text), "%.3000s/%.1000s", dir, name);
	return path;
}

bool pg_has_file(const char *dir, const char *name)
{
	struct stat st;

	return stat(pg_path_in(dir, name).text, &st) == 0;
}

/* Returns 0 or an errno value. */
static int read_path(const char *path, struct buf *ret)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK), err = 0;
	uint8_t block[4096];
	ssize_t n = 0;

	if (fd < 0)
		return errno;
	buf_reset(ret);
	while (!err && (n = read(fd, block, sizeof(block))) > 0)
		if (ret->len + (size_t)n > PG_FILE_MAX || buf_put(ret, bytes_of(block, (size_t)n)))
			err = EFBIG;
	if (n < 0)
		err = errno;
	close(fd);
	return err;
}

bool pg_read_file(struct pg_server *s, const char *dir, const char *name, struct buf *ret)
{
	int err = read_path(pg_path_in(dir, name).text, ret);

	return !err || pg_fail(s, "cannot read %s/%s: %s", dir, name, strerror(err));
}

static bool sync_directory(const char *dir)
{
	int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	bool ok = fd >= 0 && fsync(fd) == 0;

	if (fd >= 0)
		close(fd);
	return ok;
}

/* A missing file counts as empty. */
static bool has_content(const char *path, struct bytes expected)
{
	struct buf text = BUF_SECRET(0);
	int err = read_path(path, &text);
	bool is_same = err ? expected.len == 0 : bytes_eq(buf_bytes(&text), expected);

	buf_deinit(&text);
	return is_same;
}

static enum pg_swap install_draft(const char *draft, const char *path, const struct bytes *expected)
{
	if (expected && !has_content(path, *expected)) {
		(void)unlink(draft);
		return PG_SWAP_CONFLICT;
	}
	/* The exchange fails for a new file, and on some file systems. */
	if (!expected || renameat2(AT_FDCWD, draft, AT_FDCWD, path, RENAME_EXCHANGE) != 0)
		return rename(draft, path) == 0 ? PG_SWAP_DONE : PG_SWAP_FAILED;
	/* It shows a version that has appeared since the check. */
	if (!has_content(draft, *expected))
		return rename(draft, path) == 0 ? PG_SWAP_CONFLICT : PG_SWAP_FAILED;
	(void)unlink(draft);
	return PG_SWAP_DONE;
}

bool pg_write_file(struct pg_server *s, const char *dir, const char *name, struct bytes content)
{
	return pg_swap_file(s, dir, name, NULL, content) == PG_SWAP_DONE;
}

enum pg_swap pg_swap_file(
	struct pg_server *s, const char *dir, const char *name, const struct bytes *expected, struct bytes content)
{
	const struct pg_path path = pg_path_in(dir, name);
	enum pg_swap result = PG_SWAP_FAILED;
	struct pg_path draft;
	bool ok;
	int fd;

	/* pg_basebackup skips this prefix. */
	(void)snprintf(draft.text, sizeof(draft.text), "%.3000s/pgsql_tmp.%.1000s.new", dir, basename(name));
	fd = open(draft.text, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (fd >= 0)
		errno = ENOSPC; /* the cause of a short write */
	ok = fd >= 0 && (content.len == 0 || write(fd, content.at, content.len) == (ssize_t)content.len) &&
	     fsync(fd) == 0;
	if (ok)
		result = install_draft(draft.text, path.text, expected);
	if (result == PG_SWAP_DONE && !sync_directory(dir))
		result = PG_SWAP_FAILED;
	if (result == PG_SWAP_CONFLICT)
		(void)pg_fail(s, "cannot write %s: another program is changing it", path.text);
	if (result == PG_SWAP_FAILED)
		(void)pg_fail(s, "cannot write %s: %s", path.text, strerror(errno));
	if (fd >= 0)
		close(fd);
	return result;
}

void pg_remove_file(const char *dir, const char *name)
{
	if (unlink(pg_path_in(dir, name).text) == 0)
		(void)sync_directory(dir);
}

/* The owner may replace any directory on the path with a symbolic link, at any time. So root resolves the path once,
 * and writes only to a directory that only root can change and that contains the data directory. */
static bool create_statedir_as_root(struct pg_server *s)
{
	const char *name = strrchr(s->statedir, '/') + 1;
	char path[sizeof(s->statedir)];
	struct stat parent, data;
	bool ok;
	int fd;

	(void)snprintf(path, sizeof(path), "%.*s", (int)(name - s->statedir), s->statedir);
	fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
	ok = fd >= 0 && fstat(fd, &parent) == 0 && parent.st_uid == 0 && !(parent.st_mode & (S_IWGRP | S_IWOTH)) &&
	     fstatat(fd, strrchr(s->datadir, '/') + 1, &data, AT_SYMLINK_NOFOLLOW) == 0 && S_ISDIR(data.st_mode) &&
	     data.st_uid == s->uid;
	if (ok) {
		pg_act_as_owner(s, false);
		ok = (mkdirat(fd, name, 0700) == 0 && fchownat(fd, name, s->uid, s->gid, AT_SYMLINK_NOFOLLOW) == 0) ||
		     pg_fail(s, "cannot create %s: %s", s->statedir, strerror(errno));
		pg_act_as_owner(s, true);
	} else {
		(void)pg_fail(s, "cannot create %s: permission denied; create it with the owner %s and mode 700",
			s->statedir, s->user);
	}
	if (fd >= 0)
		close(fd);
	return ok;
}

bool pg_create_statedir(struct pg_server *s)
{
	if (pg_has_file(s->statedir, ".") || mkdir(s->statedir, 0700) == 0 || errno == EEXIST)
		return true;
	if (errno == EACCES && s->is_root)
		return create_statedir_as_root(s);
	return pg_fail(s, "cannot create %s: %s", s->statedir, strerror(errno));
}

/* The identifier is the first field of pg_control in every version, and reading it costs no process. */
bool pg_read_system(struct pg_server *s, uint64_t *ret)
{
	if (!pg_read_file(s, s->datadir, "global/pg_control", &s->output))
		return false;
	if (s->output.len < sizeof(*ret))
		return pg_fail(s, "%s/global/pg_control is truncated", s->datadir);
	memcpy(ret, s->output.data, sizeof(*ret));
	return true;
}

bool pg_is_same_file(const char *a, const char *b)
{
	struct stat x, y;

	return stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

/* ---- the owner ---- */

void pg_act_as_owner(const struct pg_server *s, bool as_owner)
{
	pid_t parent = getppid();
	int signum = 0;

	if (!s->is_root)
		return;
	/* A change of the user clears the signal that ends this process together with its supervisor. */
	(void)prctl(PR_GET_PDEATHSIG, &signum);
	if (as_owner ? setegid(s->gid) || seteuid(s->uid) : seteuid(0) || setegid(getgid()))
		abort(); /* root may always do this, and going on as the wrong user is not safe */
	(void)prctl(PR_SET_PDEATHSIG, signum);
	if (signum && getppid() != parent)
		(void)raise(signum);
}

/* ---- programs ---- */

/* PostgreSQL's programs find themselves, each other and their libraries through argv[0]. They would look for a bare
 * name in PATH, which on Debian has none of them, or those of another version. Returns only on failure. */
static void exec_from_bindir(const struct pg_server *s, const char *const *argv)
{
	struct pg_path path = pg_path_in(s->bindir, argv[0]);
	size_t count = 1;
	char **copy;

	while (argv[count])
		count++;
	copy = xcalloc(count + 1, sizeof(*copy));
	memcpy(copy, argv, count * sizeof(*copy));
	copy[0] = path.text;
	execv(path.text, copy);
	free(copy);
}

static _Noreturn void exec_program(
	const struct pg_server *s, const struct pg_program *p, int out, int err, pid_t parent)
{
	/* PostgreSQL would report to systemd in the supervisor's name, and its messages could not be parsed. */
	static const char *const unwanted[] = {"NOTIFY_SOCKET", "LC_ALL", "LANGUAGE"};
	int null = open("/dev/null", O_RDONLY | O_CLOEXEC);
	sigset_t none;

	if (null < 0 || dup2(null, STDIN_FILENO) < 0 || dup2(out, STDOUT_FILENO) < 0 || dup2(err, STDERR_FILENO) < 0)
		_exit(126);
	pg_act_as_owner(s, false);
	if (s->is_root && !p->is_system &&
		(initgroups(s->user, s->gid) || setresgid(s->gid, s->gid, s->gid) || setresuid(s->uid, s->uid, s->uid)))
		_exit(126);
	if (prctl(PR_SET_PDEATHSIG, SIGQUIT) || getppid() != parent || chdir("/"))
		_exit(126);
	sigemptyset(&none);
	(void)sigprocmask(SIG_SETMASK, &none, NULL);
	(void)signal(SIGPIPE, SIG_DFL);
	(void)signal(SIGQUIT, SIG_DFL);
	for (size_t i = 0; i < sizeof(unwanted) / sizeof(unwanted[0]); i++)
		(void)unsetenv(unwanted[i]);
	(void)setenv("LC_MESSAGES", "C", 1);
	if (p->password && p->password[0])
		(void)setenv("PGPASSWORD", p->password, 1);
	if (p->is_system) {
		execvp(p->argv[0], (char *const *)p->argv);
	} else {
		(void)setenv("HOME", s->home, 1);
		for (size_t i = 0; i < p->variables.len; i += strlen((const char *)p->variables.at + i) + 1)
			(void)putenv((char *)p->variables.at + i);
		/* Without exec, it would keep the connection to p2posd and the locks. */
		if (p->function) {
			descriptors_close_from(STDERR_FILENO + 1);
			_exit(p->function(p->argv));
		}
		exec_from_bindir(s, p->argv);
	}
	fprintf(stderr, "cannot run %s: %s\n", p->argv[0], strerror(errno));
	_exit(127);
}

static pid_t start_program(struct pg_server *s, const struct pg_program *p, int out, int err)
{
	pid_t parent = getpid(), pid = fork();

	if (pid == 0)
		exec_program(s, p, out, err, parent);
	if (pid < 0)
		(void)pg_fail(s, "cannot run %s: %s", p->argv[0], strerror(errno));
	return pid;
}

pid_t pg_spawn(struct pg_server *s, const struct pg_program *p)
{
	int log = open(s->log.text, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
	pid_t pid;

	if (log < 0) {
		(void)pg_fail(s, "cannot write %s: %s", s->log.text, strerror(errno));
		return -1;
	}
	pid = start_program(s, p, log, log);
	close(log);
	return pid;
}

/* Returns false if the time ran out. Output beyond PG_FILE_MAX is dropped. */
static bool collect_output(struct pg_server *s, int out, int err, const struct pg_program *p)
{
	int timeout_ms = p->timeout_ms;
	struct pollfd fds[] = {{out, POLLIN, 0}, {err, POLLIN, 0}};
	int64_t until = cli_clock_ms() + timeout_ms;

	while (fds[0].fd >= 0 || fds[1].fd >= 0) {
		int64_t left = until - cli_clock_ms();

		if (left <= 0 && p->starts_server && !pg_find_postmaster(s).pid) {
			until += timeout_ms;
			continue;
		}
		if (timeout_ms != PG_NO_TIMEOUT && left <= 0)
			return false;
		if (poll(fds, 2, timeout_ms == PG_NO_TIMEOUT ? -1 : (int)left) <= 0)
			continue;
		for (int i = 0; i < 2; i++) {
			uint8_t block[4096];
			ssize_t n = fds[i].revents ? read(fds[i].fd, block, sizeof(block)) : -1;

			if (n > 0)
				(void)buf_put(i ? &s->errors : &s->output, bytes_of(block, (size_t)n));
			else if (n == 0)
				fds[i].fd = -1;
		}
	}
	return true;
}

static bool fail_with_output(struct pg_server *s, const char *program)
{
	const char *all = buf_cstr(&s->errors), *error = strstr(all, "error: ");
	size_t len = 0;
	char line[PG_REASON_SIZE];

	for (const char *p = error ? error + strlen("error: ") : all; *p && *p != '\n' && len < sizeof(line) - 1; p++)
		line[len++] = *p >= ' ' && *p <= '~' ? *p : '?';
	return pg_fail(s, "%s failed%s%.*s", program, len ? ": " : "", (int)len, line);
}

bool pg_run(struct pg_server *s, const struct pg_program *p)
{
	int out[2] = {-1, -1}, err[2] = {-1, -1}, status = -1;
	bool in_time;
	pid_t pid = -1;

	if (pipe2(out, O_CLOEXEC) || pipe2(err, O_CLOEXEC))
		(void)pg_fail(s, "cannot run %s: %s", p->argv[0], strerror(errno));
	else
		pid = start_program(s, p, out[1], err[1]);
	if (out[1] >= 0)
		close(out[1]);
	if (err[1] >= 0)
		close(err[1]);
	buf_reset(&s->output); /* only now, because an argument may point into it */
	buf_reset(&s->errors);
	in_time = pid < 0 || collect_output(s, out[0], err[0], p);
	if (out[0] >= 0)
		close(out[0]);
	if (err[0] >= 0)
		close(err[0]);
	if (pid < 0)
		return false;
	if (!in_time)
		(void)kill(pid, SIGKILL);
	while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
		;
	if (s->output.len && s->output.data[s->output.len - 1] == '\n')
		buf_truncate(&s->output, s->output.len - 1);
	if (!in_time)
		return pg_fail(s, "%s did not finish within %d s", p->argv[0], p->timeout_ms / 1000);
	return status == 0 || fail_with_output(s, p->argv[0]);
}

struct job {
	struct pg_server *server;
	const struct pg_job *job;
};

static int run_job(const void *arg)
{
	const struct job *j = arg;

	j->server->session = j->server->checkpoint = NULL; /* their descriptors are closed here */
	if (j->job->run(j->server, j->job->arg))
		return 0;
	(void)dprintf(STDOUT_FILENO, "%s", j->server->error);
	return 1;
}

bool pg_run_job(struct pg_server *s, const struct pg_job *job)
{
	struct child child = CHILD_INIT;

	child_start(&child, &(struct child_opts){.function = run_job,
				    .arg = &(struct job){s, job},
				    .timeout_ms = job->timeout_ms,
				    .may_daemonize = job->may_daemonize});
	child_wait(&child);
	if (child.result.code == 1)
		return pg_fail(s, "%s", child.result.output);
	return child.result.code == 0 || pg_fail(s, "%s %s", job->name, child.result.reason);
}

static int exec_from_path(const char *const *argv)
{
	execvp(argv[0], (char *const *)argv);
	perror(argv[0]);
	return 127;
}

/* Reads Debian's `environment` file with the function that pg_ctlcluster uses. The result is in `output`. A mistake in
 * the file must not leave the database without a primary. */
struct bytes pg_read_environment(struct pg_server *s)
{
	static const char script[] =
		"%e = read_cluster_conf_file(@ARGV, 'environment'); print \"$_=$e{$_}\\0\" for keys %e";
	const char *argv[] = {"perl", "-MPgCommon", "-e", script, s->version, s->cluster, NULL};

	if (!s->cluster[0])
		return (struct bytes){0};
	if (pg_run(s, &(struct pg_program){argv, .timeout_ms = PG_QUERY_MS, .function = exec_from_path}))
		return bytes_of(buf_cstr(&s->output), s->output.len);
	(void)dprintf(STDERR_FILENO, "%swarning: starting PostgreSQL without its environment file: %s\n",
		journal_warning(), s->error);
	return (struct bytes){0};
}

bool pg_read_setting(struct pg_server *s, const char *name)
{
	char config[PATH_MAX + 16];

	(void)snprintf(config, sizeof(config), "config_file=%s", s->config.text);
	return pg_run(
		s, &(struct pg_program){(const char *[]){"postgres", "-C", name, "-D", s->datadir, "-c", config, NULL},
			   .timeout_ms = PG_QUERY_MS});
}

bool pg_read_control(struct pg_server *s, const char *label)
{
	const char *all, *value;

	if (!pg_run(s, &(struct pg_program){
			       (const char *[]){"pg_controldata", s->datadir, NULL}, .timeout_ms = PG_QUERY_MS}))
		return false;
	all = buf_cstr(&s->output);
	value = strstr(all, label);
	if (!value)
		return pg_fail(s, "pg_controldata did not print \"%s\"", label);
	value += strlen(label) + strspn(value + strlen(label), ": ");
	buf_truncate(&s->output, (size_t)(value - all) + strcspn(value, "\n"));
	buf_drop(&s->output, (size_t)(value - all));
	return true;
}

/* ---- the server ---- */

/* After a crash the pid file stays, and its number may belong to a zombie or to another process. */
bool pg_has_process(const struct pg_server *s, long pid)
{
	char cwd[64];

	(void)snprintf(cwd, sizeof(cwd), "/proc/%ld/cwd", pid);
	return pid > 1 && pg_is_same_file(cwd, s->datadir);
}

struct pg_postmaster pg_find_postmaster(const struct pg_server *s)
{
	enum { PID, PORT = 3, SOCKET_DIR, STATUS = 7, LINES };
	struct pg_postmaster m = {0};
	struct buf text = BUF_INIT;
	char *rest = read_path(pg_path_in(s->datadir, "postmaster.pid").text, &text) ? NULL : (char *)buf_cstr(&text);
	const char *lines[LINES];

	for (int i = 0; i < LINES; i++)
		lines[i] = rest && text.len ? strsep(&rest, "\n") : "";
	if (pg_has_process(s, number_first(lines[PID]))) {
		m.pid = (pid_t)number_first(lines[PID]);
		m.port = (uint32_t)number_first(lines[PORT]);
		(void)text_copy(m.host, sizeof(m.host), bytes_str(lines[SOCKET_DIR]));
		m.accepts_connections = strncmp(lines[STATUS], "ready", strlen("ready")) == 0;
		m.is_stopping = strncmp(lines[STATUS], "stopping", strlen("stopping")) == 0;
	}
	buf_deinit(&text);
	return m;
}

void pg_reload(const struct pg_server *s)
{
	pid_t pid = pg_find_postmaster(s).pid;

	if (pid)
		(void)kill(pid, SIGHUP);
}

/* A unit whose server has exited runs its ExecStop, which could hit the next server. So the unit is stopped. */
static bool find_unit(struct pg_server *s, pid_t pid, char unit[NAME_MAX + 1])
{
	char path[64];
	const char *found;

	(void)snprintf(path, sizeof(path), "/proc/%d/cgroup", (int)pid);
	found = s->is_root && read_path(path, &s->output) == 0 ? strstr(buf_cstr(&s->output), "/postgresql") : NULL;
	return found && sscanf(found, "/%255[^/\n]", unit) == 1 && strstr(unit, ".service");
}

/* After the timeout, systemd goes on stopping it. */
static bool stop_unit(struct pg_server *s, const char *unit, int timeout_ms)
{
	const char *argv[] = {"systemctl", "stop", unit, NULL};

	return pg_run(s, &(struct pg_program){argv, .is_system = true, .timeout_ms = timeout_ms});
}

/* After its shutdown checkpoint, a server waits without a limit for an archive_command that hangs. */
static void await_exit(struct pg_server *s, pid_t pid)
{
	int64_t check_at = cli_clock_ms() + PG_DRAIN_MS;

	for (; pg_has_process(s, pid); cli_pause_ms(STOP_POLL_MS)) {
		if (cli_clock_ms() < check_at)
			continue;
		check_at = cli_clock_ms() + PG_DRAIN_MS;
		if (!pg_read_control(s, "Database cluster state") || !strstr(buf_cstr(&s->output), "shut down"))
			continue;
		if (pg_has_process(s, pid))
			(void)kill(pid, SIGQUIT);
	}
}

bool pg_stop(struct pg_server *s)
{
	pid_t pid = pg_find_postmaster(s).pid;
	char unit[NAME_MAX + 1];
	bool is_unit_stopping;

	pg_disconnect(s);
	if (!pid)
		return true;
	is_unit_stopping = find_unit(s, pid, unit) && !stop_unit(s, unit, PG_DRAIN_MS);
	if (pg_has_process(s, pid) && kill(pid, SIGINT) && errno != ESRCH)
		return pg_fail(s, "cannot stop PostgreSQL: %s", strerror(errno));
	await_exit(s, pid);
	if (is_unit_stopping)
		(void)stop_unit(s, unit, PG_NO_TIMEOUT);
	return true;
}
