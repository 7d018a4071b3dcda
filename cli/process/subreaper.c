/* SPDX-License-Identifier: Apache-2.0 */
/* subreaper.c: the parent of the command. It keeps every signal blocked and leaves the caller's session, so that a
 * signal to the whole job (kill -9 %1, Ctrl-Z) does not keep it from enforcing the deadlines. */
#include "cli/process/subreaper.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/process/descriptors.h"
#include "config/protection.h"
#include "proto/base/text.h"

#define SOCKET_FD     3   /* of a process that inherits no descriptors */
#define OWN_FILES_MAX 128 /* more than any caller has open at once */
/* For what is left after a command that should have stopped its own processes. */
#define ORPHANS_NS (500 * NS_PER_MS)
#define BACKGROUND_NS (500 * NS_PER_MS) /* no signal announces that a process has left the session */

struct helper {
	struct helper_opts o;
	int fd, child_fd, timer_fd, out_fd, err_fd;
	bool is_abandoned; /* the caller has died, or has shut its socket down */
	pid_t command;     /* 0 once it is reaped */
	pid_t group;       /* the command's own process group; 0 if it has none, or its number may be reused */
	pid_t session;     /* the command's; 0 also if its leader is outside this PID namespace */
	int64_t stop_by;   /* SIGKILL is due; INT64_MAX until the stop begins */
	int64_t killed_at; /* first SIGKILL; 0: none yet */
	int64_t detached_by; /* the end of the wait for processes outside the session; 0: it has not begun */
	bool is_stuck;
	size_t printed;
	struct helper_report report;
};

static void send_report(struct helper *h, int kind)
{
	h->report.kind = kind;
	(void)send(h->fd, &h->report, sizeof(h->report), MSG_NOSIGNAL); /* the caller may be gone */
}

/* Returns 0 or an errno value. After an error the helper exits, which ends a child that waits at the gate. */
static int start_command(struct helper *h)
{
	int gate[2], out[2] = {-1, -1}, errors[2] = {-1, -1}, err;
	sigset_t child;
	char go;

	(void)signal(SIGCHLD, SIG_DFL);
	sigemptyset(&child);
	sigaddset(&child, SIGCHLD);
	sigaddset(&child, ADOPT_SIGNAL);
	h->child_fd = signalfd(-1, &child, SFD_CLOEXEC | SFD_NONBLOCK);
	h->timer_fd = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC);
	if (h->child_fd < 0 || h->timer_fd < 0 || prctl(PR_SET_CHILD_SUBREAPER, 1) || pipe2(gate, O_CLOEXEC))
		return errno;
	if (h->o.captures_output && (setsid() < 0 || pipe2(out, O_CLOEXEC) || pipe2(errors, O_CLOEXEC)))
		return errno;
	h->command = fork();
	if (h->command < 0)
		return errno;
	if (h->command == 0) { /* it waits until it is in its process group and its cgroup */
		close(gate[1]);
		protection_drop();
		(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
		if (read(gate[0], &go, 1) == 1 && (out[1] < 0 || (dup2(out[1], 1) == 1 && dup2(errors[1], 2) == 2)))
			h->o.exec(h->o.arg);
		_exit(126);
	}
	if (!h->o.shares_group && setpgid(h->command, h->command) == 0)
		h->group = h->command;
	h->session = getsid(0);
	(void)setsid();
	(void)prctl(PR_SET_NAME, "p2pos-helper");
	err = cgroup_add(&h->o.cgroup, h->command);
	if (!err && write(gate[1], "", 1) != 1)
		err = errno;
	close(gate[0]);
	close(gate[1]);
	h->out_fd = out[0];
	h->err_fd = errors[0];
	if (h->o.captures_output) {
		close(out[1]);
		close(errors[1]);
		(void)fcntl(h->out_fd, F_SETFL, O_NONBLOCK);
		(void)fcntl(h->err_fd, F_SETFL, O_NONBLOCK);
	}
	return err;
}

/* Reads as much as a pipe holds by default. */
static struct bytes read_pipe(struct helper *h, int *fd)
{
	static char data[65536];
	ssize_t n = *fd < 0 ? -1 : read(*fd, data, sizeof(data));

	if (n == 0) {
		close(*fd);
		*fd = -1;
	}
	if (n <= 0)
		return BYTES_NONE;
	h->printed += (size_t)n;
	return bytes_of(data, (size_t)n);
}

/* Keeps the beginning of standard output and the end of standard error. */
static void read_output(struct helper *h)
{
	const size_t max = CHILD_OUTPUT_SIZE - 1;
	struct child_result *r = &h->report.output;
	struct bytes in = bytes_head(read_pipe(h, &h->out_fd), max - r->output_len);
	size_t kept;

	(void)text_copy(r->output + r->output_len, in.len + 1, in);
	r->output_len += in.len;

	in = read_pipe(h, &h->err_fd);
	if (in.len > max)
		in = bytes_from(in, in.len - max);
	kept = r->errors_len < max - in.len ? r->errors_len : max - in.len;
	memmove(r->errors, r->errors + r->errors_len - kept, kept);
	(void)text_copy(r->errors + kept, in.len + 1, in);
	r->errors_len = kept + in.len;

	h->report.has_flooded = !h->o.may_daemonize && h->printed > CHILD_FLOOD_BYTES;
	if (h->report.has_flooded)
		h->o.deadlines = (struct process_deadlines){0, 0};
}

static void forward_signal(const struct helper *h, int signum)
{
	/* SIGINT goes to the whole group, as from a terminal: a shell acts on it only after its child has ended. */
	if (h->command)
		(void)kill(signum == SIGINT && h->group ? -h->group : h->command, signum);
}

static void read_orders(struct helper *h)
{
	struct helper_order order;

	while (!h->is_abandoned) {
		ssize_t n = recv(h->fd, &order, sizeof(order), MSG_DONTWAIT);

		if (n < 0 && errno == EAGAIN)
			return;
		if (n != sizeof(order)) { /* nothing will report a lost lease any more */
			h->o.deadlines = (struct process_deadlines){0, 0};
			h->is_abandoned = true;
			return;
		}
		h->o.deadlines = order.deadlines;
		h->o.awaits_background = order.awaits_background;
		if (order.signum)
			forward_signal(h, order.signum);
	}
}

/* With a cgroup, p2posd takes an empty one for proof that nothing runs. The server must then be inside it. */
static void answer_adoption(struct helper *h, pid_t pid)
{
	bool ok = h->o.terminates_command_only && !h->o.cgroup.path && adopted_identify(pid, &h->report.adopted);

	if (ok)
		send_report(h, HELPER_ADOPTED); /* the caller takes over if this process dies */
	(void)sigqueue(h->command, ADOPT_SIGNAL, (union sigval){.sival_int = ok ? pid : 0});
}

/* Returns whether children are left. */
static bool reap_children(struct helper *h)
{
	struct signalfd_siginfo info;
	int status;
	pid_t pid;

	while (read(h->child_fd, &info, sizeof(info)) > 0)
		if (info.ssi_signo == ADOPT_SIGNAL && h->command && (pid_t)info.ssi_pid == h->command)
			answer_adoption(h, info.ssi_int);
	while ((pid = waitpid(-1, &status, WNOHANG | __WALL)) > 0)
		if (pid == h->command) {
			h->command = h->group = 0;
			h->report.result.status = status;
			h->report.result.was_killed =
				WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL && !h->killed_at;
		}
	return pid == 0;
}

static void signal_all(const struct helper *h, const struct tree *t, int signum)
{
	tree_signal(t, h->group, signum);
	if (t->count == 0 && h->command && !h->group) /* without /proc */
		(void)kill(h->command, signum);
}

/* Work that was started with & stays in the session. Outside it, work looks like a daemon that would never end. */
static bool has_background_work(struct helper *h, int64_t now)
{
	bool is_in_session = false, has_work;
	struct tree t;

	if (!h->o.awaits_background || h->report.result.status != 0)
		return false;
	t = tree_scan_except(NULL, leftover_is_agent);
	for (size_t i = 0; i < t.count; i++)
		is_in_session |= getsid(t.at[i].pid) == h->session;
	if (is_in_session || !h->detached_by)
		h->detached_by = now + PROCESS_DETACHED_S * NS_PER_SEC;
	has_work = t.count > 0 && now < h->detached_by;
	if (!has_work)
		h->report.result.unfinished = leftover_identify(&t);
	tree_deinit(&t);
	return has_work;
}

static void begin_stop(struct helper *h, int64_t now)
{
	struct tree t = tree_scan(NULL);

	h->stop_by = now + h->o.stop_ns;
	h->report.result.was_stopped = h->command != 0 || has_background_work(h, now);
	if (!h->command && h->o.captures_output)
		h->report.output.leftover = leftover_identify(&t);
	if (!h->report.result.was_stopped && t.count > 0 && WIFEXITED(h->report.result.status))
		send_report(h, HELPER_LEFTOVERS);
	if (now < h->o.deadlines.kill_at) {
		if (h->command && h->o.terminates_command_only)
			forward_signal(h, SIGTERM);
		else
			signal_all(h, &t, SIGTERM);
		signal_all(h, &t, SIGCONT); /* a stopped process cannot handle SIGTERM */
	}
	tree_deinit(&t);
}

static void kill_all(struct helper *h, int64_t now)
{
	struct tree t;

	cgroup_kill(&h->o.cgroup);
	(void)adopted_signal(&h->report.adopted, SIGKILL);
	t = tree_scan(NULL);
	signal_all(h, &t, SIGKILL);
	tree_deinit(&t);
	if (!h->killed_at)
		h->killed_at = now;
	if (!h->is_stuck && now - h->killed_at >= h->o.stuck_ns) {
		h->is_stuck = true;
		if (!h->o.trusts_kill)
			send_report(h, HELPER_STUCK);
	}
}

/* Sends the signals that are due. Returns when to call it again. */
static int64_t enforce_deadlines(struct helper *h)
{
	const struct process_deadlines *d = &h->o.deadlines;
	int64_t now = process_now(), term_at = d->term_at < d->kill_at ? d->term_at : d->kill_at, kill_at;

	if (h->stop_by == INT64_MAX) {
		if (h->command && now < term_at)
			return term_at;
		if (now < term_at && has_background_work(h, now))
			return term_at < now + BACKGROUND_NS ? term_at : now + BACKGROUND_NS;
		begin_stop(h, now);
	}
	if (!h->command && h->o.terminates_command_only && h->stop_by > now + ORPHANS_NS)
		h->stop_by = now + ORPHANS_NS;
	kill_at = h->stop_by < d->kill_at ? h->stop_by : d->kill_at;
	if (!h->killed_at && now < kill_at)
		return kill_at;
	kill_all(h, now);
	return now + (h->is_stuck ? KILL_STUCK_NS : KILL_AGAIN_NS);
}

/* A timerfd, because the timeout of poll() does not count the time for which the machine was suspended. With 0, it
 * waits without a limit. */
static void wait_until(const struct helper *h, int64_t at)
{
	struct itimerspec when = {.it_value = {at / NS_PER_SEC, at % NS_PER_SEC}};
	struct pollfd p[] = {{h->is_abandoned ? -1 : h->fd, POLLIN, 0}, {h->child_fd, POLLIN, 0},
		{h->timer_fd, POLLIN, 0}, {h->out_fd, POLLIN, 0}, {h->err_fd, POLLIN, 0}};

	(void)timerfd_settime(h->timer_fd, TFD_TIMER_ABSTIME, &when, NULL);
	(void)poll(p, sizeof(p) / sizeof(p[0]), -1);
}

/* Daemons need a parent that reaps them: an agent would take a zombie for a running process. */
static _Noreturn void reap_daemons(struct helper *h)
{
	send_report(h, HELPER_DAEMONIZED);
	h->is_abandoned = true;
	while (reap_children(h)) {
		wait_until(h, 0);
		read_output(h);
	}
	_exit(0);
}

static _Noreturn void run_helper(struct helper *h)
{
	h->report.error = start_command(h);
	if (h->report.error || !h->o.captures_output)
		send_report(h, HELPER_STARTED);
	if (h->report.error)
		_exit(1);
	protection_lock_memory();
	for (;;) {
		bool has_children;
		int64_t at;

		read_orders(h);
		has_children = reap_children(h);
		read_output(h);
		if (!has_children && !cgroup_is_populated(&h->o.cgroup) && !adopted_signal(&h->report.adopted, 0))
			break;
		if (h->o.may_daemonize && !h->command && !h->report.result.was_stopped)
			reap_daemons(h);
		at = enforce_deadlines(h);
		if (h->is_stuck && h->o.trusts_kill) {
			cgroup_evict_killed(&h->o.cgroup); /* p2posd keeps the lease until it is empty */
			reap_daemons(h);
		}
		/* No signal announces the end of an adopted process. */
		if (!has_children && !h->is_stuck && at > process_now() + KILL_AGAIN_NS)
			at = process_now() + KILL_AGAIN_NS;
		wait_until(h, at);
	}
	send_report(h, HELPER_DONE);
	if (h->is_abandoned)
		cgroup_remove(&h->o.cgroup);
	_exit(0);
}

/* The helper outlives a killed caller, and must not keep the caller's connections open. */
static void close_private_sockets(int except)
{
	struct stat st;

	/* Descriptors are allocated from the lowest free number. `except` is the newest, but may have filled a gap. */
	for (int fd = 0; fd < except + OWN_FILES_MAX; fd++)
		if (fd != except && fstat(fd, &st) == 0 && S_ISSOCK(st.st_mode) && (fcntl(fd, F_GETFD) & FD_CLOEXEC))
			close(fd);
}

/* Moves `fd` to SOCKET_FD. A copy of the caller's netlink socket or watchdog would outlive the caller. */
static bool close_inherited(int fd)
{
	int null;

	if (dup2(fd, SOCKET_FD) < 0 || fcntl(SOCKET_FD, F_SETFD, FD_CLOEXEC))
		return false;
	descriptors_close_from(SOCKET_FD + 1);
	null = open("/dev/null", O_RDWR);
	if (null < 0 || dup2(null, 0) < 0 || dup2(null, 1) < 0 || dup2(null, 2) < 0)
		return false;
	if (null > SOCKET_FD)
		close(null);
	return true;
}

pid_t helper_fork(bool inherits, int *ret_fd)
{
	sigset_t all, before;
	int pair[2], err;
	pid_t pid;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
		return -1;
	(void)fflush(NULL);
	sigfillset(&all);
	(void)sigprocmask(SIG_SETMASK, &all, &before);
	pid = fork();
	err = errno;
	if (pid == 0) {
		if (inherits)
			close_private_sockets(pair[1]);
		else if (!close_inherited(pair[1]))
			_exit(1);
		if (!inherits) /* only the helper of a service's command enforces the lease */
			protection_drop();
		*ret_fd = inherits ? pair[1] : SOCKET_FD;
		return 0;
	}
	(void)sigprocmask(SIG_SETMASK, &before, NULL);
	close(pair[1]);
	if (pid < 0)
		close(pair[0]);
	else
		*ret_fd = pair[0];
	errno = err;
	return pid;
}

pid_t helper_start(const struct helper_opts *o, int *ret_fd)
{
	pid_t pid = helper_fork(!o->captures_output, ret_fd);

	if (pid == 0)
		run_helper(&(struct helper){.o = *o, .fd = *ret_fd, .stop_by = INT64_MAX});
	return pid;
}
