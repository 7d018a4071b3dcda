/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/server.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <inttypes.h>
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
#include "cli/supervisor/process/cgroup.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

#define SEGMENT_DIGITS  24
#define TIMELINE_DIGITS 8
#define STOP_POLL_MS    10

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

bool pg_write_file(struct pg_server *s, const char *dir, const char *name, struct bytes content)
{
	struct pg_path draft;
	bool ok;
	int fd;

	/* pg_basebackup skips this prefix. */
	(void)snprintf(draft.text, sizeof(draft.text), "%.3000s/pgsql_tmp.%.1000s.new", dir, basename(name));
	fd = open(draft.text, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (fd >= 0)
		errno = ENOSPC; /* the cause of a short write */
	ok = fd >= 0 && (content.len == 0 || write(fd, content.at, content.len) == (ssize_t)content.len) &&
	     fsync(fd) == 0 && rename(draft.text, pg_path_in(dir, name).text) == 0 && sync_directory(dir);
	if (!ok)
		(void)pg_fail(s, "cannot write %s/%s: %s", dir, name, strerror(errno));
	if (fd >= 0)
		close(fd);
	return ok;
}

void pg_remove_file(const char *dir, const char *name)
{
	if (unlink(pg_path_in(dir, name).text) == 0)
		(void)sync_directory(dir);
}

bool pg_is_recent(const char *dir, const char *name, int seconds)
{
	struct stat st;

	return stat(pg_path_in(dir, name).text, &st) == 0 && llabs(cli_now().sec - st.st_mtime) < seconds;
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

/* The timeline in the name of a WAL file that has `digits` digits and then `suffix`; 0 for any other file. */
static uint32_t parse_wal_name(const char *name, size_t digits, const char *suffix)
{
	char timeline[TIMELINE_DIGITS + 1];

	if (strspn(name, "0123456789ABCDEF") != digits || strcmp(name + digits, suffix) != 0)
		return 0;
	(void)text_copy(timeline, sizeof(timeline), bytes_str(name));
	return (uint32_t)strtoul(timeline, NULL, 16);
}

uint32_t pg_read_timeline(const struct pg_server *s)
{
	DIR *dir = opendir(pg_path_in(s->datadir, "pg_wal").text);
	uint32_t newest = 0;

	for (struct dirent *e; dir && (e = readdir(dir));) {
		uint32_t timeline = parse_wal_name(e->d_name, SEGMENT_DIGITS, "");
		char history[32];

		(void)snprintf(history, sizeof(history), "pg_wal/%08" PRIX32 ".history", timeline);
		if (timeline > newest && (timeline == 1 || pg_has_file(s->datadir, history)))
			newest = timeline;
	}
	if (dir)
		closedir(dir);
	return newest;
}

/* A standby that has diverged still fetches the primary's history files. With them it would refuse to start, and
 * pg_rewind needs a clean shutdown. A standby that can follow fetches them again. */
void pg_forget_unused_timelines(const struct pg_server *s)
{
	uint32_t newest = pg_has_file(s->datadir, "backup_label") ? 0 : pg_read_timeline(s);
	DIR *dir = newest ? opendir(pg_path_in(s->datadir, "pg_wal").text) : NULL;

	for (struct dirent *e; dir && (e = readdir(dir));)
		if (parse_wal_name(e->d_name, TIMELINE_DIGITS, ".history") > newest)
			(void)unlinkat(dirfd(dir), e->d_name, 0);
	if (dir)
		closedir(dir);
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
			closefrom(STDERR_FILENO + 1);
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
static bool collect_output(struct pg_server *s, int out, int err, int timeout_ms)
{
	struct pollfd fds[] = {{out, POLLIN, 0}, {err, POLLIN, 0}};
	int64_t until = cli_clock_ms() + timeout_ms;

	while (fds[0].fd >= 0 || fds[1].fd >= 0) {
		int64_t left = until - cli_clock_ms();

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
	in_time = pid < 0 || collect_output(s, out[0], err[0], p->timeout_ms);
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
	if (pg_has_process(s, strtol(lines[PID], NULL, 10))) {
		m.pid = (pid_t)strtol(lines[PID], NULL, 10);
		m.port = (uint32_t)strtoul(lines[PORT], NULL, 10);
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

enum { DEBIAN_WORDS = 4, PLAIN_WORDS = 7, WORDS_MAX = PLAIN_WORDS + 2 * PG_MINIMUMS + 1 };

/* Runs pg_ctl in a transient scope, because systemd kills all that is left in the service's unit when that stops.
 * `systemd-run --uid` would not set the supplementary groups. SIGINT is PostgreSQL's fast shutdown. */
static bool run_in_scope(struct pg_server *s, const char *const *pg_ctl)
{
	enum { SCOPE_WORDS = 12 };
	struct pg_path program = pg_path_in(s->bindir, pg_ctl[0]);
	char description[PG_PATH_SIZE + 48], home[PG_PATH_SIZE + 16], uid[32], gid[32];
	const char *argv[SCOPE_WORDS + WORDS_MAX] = {"systemd-run", "--scope", "--quiet", "--collect",
		"--property=KillSignal=SIGINT", description, home, "setpriv", uid, gid, "--init-groups", "--",
		program.text};

	if (!s->is_root || !cgroup_is_service_unit())
		return false;
	(void)snprintf(description, sizeof(description), "--description=PostgreSQL in %s", s->datadir);
	(void)snprintf(home, sizeof(home), "--setenv=HOME=%s", s->home);
	(void)snprintf(uid, sizeof(uid), "--reuid=%u", (unsigned)s->uid);
	(void)snprintf(gid, sizeof(gid), "--regid=%u", (unsigned)s->gid);
	for (size_t i = 1; pg_ctl[i]; i++)
		argv[SCOPE_WORDS + i] = pg_ctl[i];
	return pg_run(s, &(struct pg_program){argv, .is_system = true}) || pg_find_postmaster(s).pid;
}

/* A standby in the service's unit is better than none. */
static bool try_start(struct pg_server *s, const struct pg_program *start)
{
	return (!s->cluster[0] && run_in_scope(s, start->argv)) || pg_run(s, start) || pg_find_postmaster(s).pid;
}

static bool start_standby(struct pg_server *s)
{
	const char *debian[WORDS_MAX] = {"pg_ctlcluster", s->version, s->cluster, "start"};
	const char *plain[WORDS_MAX] = {"pg_ctl", "start", "-s", "-D", s->datadir, "-l", s->log.text};
	const char **next = s->cluster[0] ? debian + DEBIAN_WORDS : plain + PLAIN_WORDS;
	struct pg_program start = {s->cluster[0] ? debian : plain, .is_system = s->cluster[0] != '\0'};
	struct pg_minimums minimums;

	/* Everything else relies on this: only `service postgres primary` starts a server that accepts writes. */
	if (!pg_has_file(s->datadir, "standby.signal"))
		return pg_fail(s, "%s has no standby.signal", s->datadir);
	if (!pg_make_standby(s))
		return false;
	pg_forget_unused_timelines(s);
	if (try_start(s, &start))
		return true;
	minimums = pg_find_minimums(s);
	for (size_t i = 0; i < minimums.count; i++) {
		*next++ = "-o";
		*next++ = minimums.options[i];
	}
	return (minimums.count && try_start(s, &start)) ||
	       pg_fail(s, "the standby did not start (%s); see %s", s->error, s->log.text);
}

/* With restore_command, a starting standby finds the newest timeline in the archive. If it has diverged from that, it
 * either exits or restores segments that do not continue its WAL. The setting is read only at the start. It goes into
 * the file because pg_ctlcluster bypasses systemd when it is given options. */
bool pg_start_standby(struct pg_server *s, bool may_have_diverged)
{
	char timeline[16];
	bool ok;

	if (!pg_read_setting(s, "restore_command") || s->output.len == 0)
		return start_standby(s);
	if (!may_have_diverged || pg_has_file(s->datadir, "backup_label"))
		return pg_write_setting(s, PG_TIMELINE_SETTING, "latest") && start_standby(s);
	(void)snprintf(timeline, sizeof(timeline), "%" PRIu32, pg_read_timeline(s));
	ok = pg_write_setting(s, PG_TIMELINE_SETTING, timeline) && start_standby(s);
	return pg_write_setting(s, PG_TIMELINE_SETTING, "latest") && ok;
}

/* A unit whose server has exited runs its ExecStop, which could hit the next server. So the unit is stopped. */
static void stop_unit(struct pg_server *s, pid_t pid)
{
	char path[64], unit[NAME_MAX + 1];
	const char *found;

	(void)snprintf(path, sizeof(path), "/proc/%d/cgroup", (int)pid);
	found = s->is_root && read_path(path, &s->output) == 0 ? strstr(buf_cstr(&s->output), "/postgresql") : NULL;
	if (found && sscanf(found, "/%255[^/\n]", unit) == 1 && strstr(unit, ".service"))
		(void)pg_run(
			s, &(struct pg_program){(const char *[]){"systemctl", "stop", unit, NULL}, .is_system = true});
}

bool pg_stop(struct pg_server *s)
{
	pid_t pid = pg_find_postmaster(s).pid;

	pg_disconnect(s);
	if (!pid)
		return true;
	stop_unit(s, pid);
	if (pg_has_process(s, pid) && kill(pid, SIGINT) && errno != ESRCH)
		return pg_fail(s, "cannot stop PostgreSQL: %s", strerror(errno));
	while (pg_has_process(s, pid))
		cli_pause_ms(STOP_POLL_MS);
	return true;
}
