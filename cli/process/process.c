/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/process/process.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/capability.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "cli/process/subreaper.h"

int64_t process_now(void)
{
	struct timespec t;

	(void)clock_gettime(CLOCK_BOOTTIME, &t);
	return t.tv_sec * NS_PER_SEC + t.tv_nsec;
}

static bool has_terminal(void)
{
	int fd = open("/dev/tty", O_RDONLY | O_NONBLOCK | O_CLOEXEC);

	if (fd >= 0)
		close(fd);
	return fd >= 0;
}

void process_init(struct process *s, const struct process_opts *o)
{
	*s = (struct process){.opts = *o, .fd = -1, .stop_by = INT64_MAX, .shares_group = has_terminal()};
	s->cgroup = o->name ? cgroup_create(o->name) : CGROUP_NONE;
}

void process_deinit(struct process *s)
{
	cgroup_remove(&s->cgroup);
	tree_deinit(&s->foreign);
}

/* ---- permission to kill ---- */

static bool has_capability(unsigned capability)
{
	struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct data[_LINUX_CAPABILITY_U32S_3] = {{0}};

	return syscall(SYS_capget, &header, data) == 0 && (data[0].effective & 1u << capability);
}

const char *process_get_path(void)
{
	const char *dirs = getenv("PATH");

	return dirs ? dirs : "/bin:/usr/bin";
}

bool process_search_path(const char *name, const char *dirs, char ret[PATH_MAX])
{
	struct stat st;

	for (;; dirs++) {
		int len = (int)strcspn(dirs, ":");

		if (snprintf(ret, PATH_MAX, "%.*s%s%s", len, dirs, len ? "/" : "", name) < PATH_MAX &&
			access(ret, X_OK) == 0 && stat(ret, &st) == 0 && S_ISREG(st.st_mode))
			return true;
		dirs += len;
		if (!*dirs)
			return false;
	}
}

/* Finds the file that execvp() would run. */
static bool stat_program(const char *name, struct stat *ret)
{
	char path[PATH_MAX];

	if (strchr(name, '/'))
		return stat(name, ret) == 0;
	return process_search_path(name, process_get_path(), path) && stat(path, ret) == 0;
}

bool process_finds_program(const char *name)
{
	struct stat st;

	return stat_program(name, &st) && S_ISREG(st.st_mode) && (!strchr(name, '/') || access(name, X_OK) == 0);
}

const char *process_kill_obstacle(const struct process *s)
{
	struct stat st;

	if (!s->opts.argv[0])
		return NULL; /* `once --forget` takes the lease without a command */
	if (s->cgroup.path || has_capability(CAP_KILL))
		return NULL;
	if (has_capability(CAP_SETUID))
		return "it can switch to another user, and this process lacks CAP_KILL";
	if (stat_program(s->opts.argv[0], &st) && (st.st_mode & S_ISUID) && st.st_uid != geteuid())
		return "it is set-user-ID and runs as another user";
	return NULL;
}

/* ---- start ---- */

/* A shell that executes us can leave us children, such as the reader of `2> >(logger)`. They are not our work. */
static void note_foreign_children(struct process *s)
{
	siginfo_t info;

	tree_deinit(&s->foreign);
	if (waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0)
		s->foreign = tree_scan(NULL);
}

static void exec_command(const void *arg)
{
	const struct process *s = arg;
	int err;

	umask(s->opts.umask);
	(void)signal(SIGPIPE, s->opts.ignores_sigpipe ? SIG_IGN : SIG_DFL);
	(void)signal(SIGCHLD, s->ignores_sigchld ? SIG_IGN : SIG_DFL);
	(void)sigprocmask(SIG_SETMASK, &s->opts.signal_mask, NULL);
	if (s->opts.prepare && !s->opts.prepare(s->opts.arg))
		_exit(126);
	if (s->opts.function)
		_exit(s->opts.function(s->opts.arg));
	execvp(s->opts.argv[0], s->opts.argv);
	err = errno;
	fprintf(stderr, "p2posctl: cannot run %s: %s\n", s->opts.argv[0], strerror(err));
	_exit(err == ENOENT ? 127 : 126);
}

int process_start(struct process *s, struct process_deadlines d)
{
	struct helper_opts o = {.exec = exec_command,
		.arg = s,
		.deadlines = d,
		.stop_ns = s->opts.stop_ns,
		.stuck_ns = PROCESS_STUCK_MS * NS_PER_MS,
		.cgroup = s->cgroup,
		.shares_group = s->shares_group,
		.trusts_kill = s->opts.trusts_kill,
		.awaits_background = s->opts.awaits_background,
		.terminates_command_only = s->opts.terminates_command_only};
	struct helper_report report = {0};
	int fd;

	if (prctl(PR_SET_CHILD_SUBREAPER, 1))
		return errno;
	s->deadlines = d;
	s->stop_by = s->kill_by = INT64_MAX;
	s->killed_at = 0;
	s->adopted = (struct adopted){0};
	s->has_result = s->reported_stuck = false;
	s->ignores_sigchld = signal(SIGCHLD, SIG_DFL) == SIG_IGN; /* ignoring it would discard exit statuses */
	note_foreign_children(s);
	s->helper = helper_start(&o, &fd);
	if (s->helper < 0)
		return errno;
	/* If the helper dies without a report, the command may be running. process_next() handles that. */
	if (recv(fd, &report, sizeof(report), 0) == sizeof(report) && report.error) {
		(void)waitpid(s->helper, NULL, 0);
		close(fd);
		return report.error;
	}
	s->fd = fd;
	s->is_running = true;
	return 0;
}

/* ---- while the command runs ---- */

static void send_order(const struct process *s, int signum)
{
	struct helper_order order;

	memset(&order, 0, sizeof(order));
	order.deadlines = s->deadlines;
	order.signum = signum;
	order.awaits_background = s->opts.awaits_background;
	if (s->stop_by != INT64_MAX)
		order.deadlines.term_at = 0;
	if (s->kill_by < order.deadlines.kill_at)
		order.deadlines.kill_at = s->kill_by;
	if (!s->helper)
		return;
	/* This fails if the helper has just exited, which process_next() finds out. */
	(void)send(s->fd, &order, sizeof(order), MSG_NOSIGNAL | MSG_DONTWAIT);
	(void)kill(s->helper, SIGCONT); /* in case it was stopped */
}

void process_set_deadlines(struct process *s, struct process_deadlines d)
{
	s->deadlines = d;
	send_order(s, 0);
}

void process_stop(struct process *s)
{
	if (s->stop_by == INT64_MAX)
		s->stop_by = process_now() + s->opts.stop_ns;
	send_order(s, 0);
}

void process_abandon_background(struct process *s)
{
	s->opts.awaits_background = false;
	send_order(s, 0);
}

void process_limit_stop(struct process *s, int64_t ns)
{
	s->kill_by = process_now() + ns;
	send_order(s, 0);
}

void process_forward(struct process *s, int signum, int code)
{
	/* The terminal signals the whole foreground group, except that a hangup may reach only the session leader. */
	if (code != SI_KERNEL || !s->shares_group || signum == SIGHUP || signum == SIGALRM)
		send_order(s, signum);
}

/* Reaps what the dead helper left to us, and kills the rest. Returns whether processes are left. */
static bool kill_orphans(struct process *s)
{
	struct tree t;
	bool is_alive;
	pid_t pid;

	cgroup_kill(&s->cgroup);
	while ((pid = waitpid(-1, NULL, WNOHANG | __WALL)) > 0)
		;
	t = tree_scan_except(&s->foreign, s->opts.is_foreign_child);
	tree_signal(&t, 0, SIGKILL);
	/* waitpid() also sees children that /proc hides, but cannot tell them from foreign ones. */
	is_alive = s->foreign.count || s->opts.is_foreign_child ? t.count > 0 : pid == 0;
	tree_deinit(&t);
	return adopted_signal(&s->adopted, SIGKILL) || is_alive || cgroup_is_populated(&s->cgroup);
}

static void reap_helper(struct process *s)
{
	close(s->fd);
	s->fd = -1;
	while (waitpid(s->helper, NULL, 0) < 0 && errno == EINTR)
		;
	s->helper = 0;
	if (!s->has_result)
		s->result = (struct process_result){.status = SIGKILL, .was_killed = true, .helper_died = true};
}

/* It stays for killed processes that are blocked in the kernel. */
static void leave_helper(struct process *s, struct process_result result)
{
	child_adopt_helper(s->helper);
	close(s->fd);
	s->fd = -1;
	s->helper = 0;
	s->result = result;
	s->has_result = true;
}

static enum process_event read_reports(struct process *s)
{
	struct helper_report r;

	while (s->helper) {
		ssize_t n = recv(s->fd, &r, sizeof(r), MSG_DONTWAIT);

		if (n < 0 && errno == EAGAIN)
			break;
		if (n < 0 && errno == ECONNRESET) /* it exited with unread orders; its reports are still queued */
			continue;
		if (n != sizeof(r)) {
			reap_helper(s);
			break;
		}
		switch (r.kind) {
		case HELPER_STARTED: break;
		case HELPER_ADOPTED: s->adopted = r.adopted; break;
		case HELPER_DAEMONIZED: leave_helper(s, r.result); break;
		case HELPER_LEFTOVERS: return PROCESS_LEFTOVERS;
		case HELPER_STUCK: s->reported_stuck = true; return PROCESS_STUCK;
		case HELPER_DONE:
			s->result = r.result;
			s->has_result = true;
			break;
		}
	}
	return PROCESS_NOTHING;
}

enum process_event process_next(struct process *s)
{
	enum process_event e = s->is_running ? read_reports(s) : PROCESS_NOTHING;
	int64_t now = process_now();

	if (e != PROCESS_NOTHING || !s->is_running)
		return e;
	if (s->helper) {
		if (now >= s->deadlines.kill_at || now >= s->stop_by)
			send_order(s, 0); /* wakes a helper that was stopped */
		return PROCESS_NOTHING;
	}
	if (s->has_result || !kill_orphans(s)) {
		s->is_running = false;
		return PROCESS_DONE;
	}
	if (!s->killed_at)
		s->killed_at = now;
	if (s->reported_stuck || now - s->killed_at < PROCESS_STUCK_MS * NS_PER_MS)
		return PROCESS_NOTHING;
	s->reported_stuck = true;
	return PROCESS_STUCK;
}

int64_t process_wakeup(const struct process *s)
{
	int64_t now = process_now(), at = s->stop_by < s->deadlines.kill_at ? s->stop_by : s->deadlines.kill_at;

	if (!s->is_running)
		return INT64_MAX;
	if (s->helper && at > now)
		return at;
	return now + (s->reported_stuck ? KILL_STUCK_NS : KILL_AGAIN_NS);
}

int process_exit_code(const struct process *s)
{
	int status = s->result.status;

	return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}
