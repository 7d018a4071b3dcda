/* SPDX-License-Identifier: Apache-2.0 */
/* helper_process.c: the parent of the command. It keeps every signal blocked and leaves the caller's session, so that a
 * signal to the whole job (kill -9 %1, Ctrl-Z) does not keep it from enforcing the deadlines. */
#include "cli/supervisor/helper_process.h"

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

struct helper {
	struct supervisor *s;
	int fd; /* -1 once the supervisor is gone */
	int child_fd, timer_fd;
	pid_t command;     /* 0 once it is reaped */
	pid_t group;       /* the command's own process group; 0 if it has none, or its number may be reused */
	int64_t stop_by;   /* SIGKILL is due; INT64_MAX until the stop begins */
	int64_t killed_at; /* first SIGKILL; 0: none yet */
	bool is_stuck;
	struct supervisor_result result;
};

static void send_report(const struct helper *h, struct helper_report r)
{
	(void)send(h->fd, &r, sizeof(r), MSG_NOSIGNAL); /* the supervisor may be gone */
}

/* Waits at `gate` until the helper has put this process into the cgroup. */
static _Noreturn void exec_command(const struct supervisor *s, int gate)
{
	char go;
	int err;

	(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (read(gate, &go, 1) != 1)
		_exit(126);
	umask(s->opts.umask);
	(void)signal(SIGPIPE, s->opts.ignores_sigpipe ? SIG_IGN : SIG_DFL);
	(void)signal(SIGCHLD, s->ignores_sigchld ? SIG_IGN : SIG_DFL);
	(void)sigprocmask(SIG_SETMASK, &s->opts.signal_mask, NULL);
	execvp(s->opts.argv[0], s->opts.argv);
	err = errno;
	fprintf(stderr, "p2posctl: cannot run %s: %s\n", s->opts.argv[0], strerror(err));
	_exit(err == ENOENT ? 127 : 126);
}

/* Returns 0 or an errno value. After an error the helper exits, which ends a child that waits at the gate. */
static int start_command(struct helper *h)
{
	sigset_t child;
	int gate[2], err;

	sigemptyset(&child);
	sigaddset(&child, SIGCHLD);
	h->child_fd = signalfd(-1, &child, SFD_CLOEXEC | SFD_NONBLOCK);
	h->timer_fd = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC);
	if (h->child_fd < 0 || h->timer_fd < 0 || prctl(PR_SET_CHILD_SUBREAPER, 1) || pipe2(gate, O_CLOEXEC))
		return errno;
	h->command = fork();
	if (h->command < 0)
		return errno;
	if (h->command == 0) {
		close(gate[1]);
		exec_command(h->s, gate[0]);
	}
	if (!h->s->shares_group && setpgid(h->command, h->command) == 0)
		h->group = h->command;
	(void)setsid();
	(void)prctl(PR_SET_NAME, "p2pos-helper");
	err = cgroup_add(&h->s->cgroup, h->command);
	if (!err && write(gate[1], "", 1) != 1)
		err = errno;
	close(gate[0]);
	close(gate[1]);
	return err;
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

	while (h->fd >= 0) {
		ssize_t n = recv(h->fd, &order, sizeof(order), MSG_DONTWAIT);

		if (n < 0 && errno == EAGAIN)
			return;
		if (n != sizeof(order)) { /* the supervisor died, so nothing will report a lost lease */
			h->s->deadlines = (struct supervisor_deadlines){0, 0};
			h->fd = -1;
			return;
		}
		h->s->deadlines = order.deadlines;
		if (order.signum)
			forward_signal(h, order.signum);
	}
}

/* Returns whether children are left. */
static bool reap_children(struct helper *h)
{
	struct signalfd_siginfo info;
	int status;
	pid_t pid;

	while (read(h->child_fd, &info, sizeof(info)) > 0)
		;
	while ((pid = waitpid(-1, &status, WNOHANG | __WALL)) > 0)
		if (pid == h->command) {
			h->command = h->group = 0;
			h->result.status = status;
			h->result.was_killed = WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL && !h->killed_at;
		}
	return pid == 0;
}

static void signal_all(const struct helper *h, const struct tree *t, int signum)
{
	tree_signal(t, h->group, signum);
	if (t->count == 0 && h->command && !h->group) /* without /proc */
		(void)kill(h->command, signum);
}

static void begin_stop(struct helper *h, int64_t now)
{
	struct tree t = tree_scan(NULL);

	h->stop_by = now + h->s->opts.stop_ns;
	h->result.was_stopped = h->command != 0;
	if (!h->command && t.count > 0 && WIFEXITED(h->result.status))
		send_report(h, (struct helper_report){.kind = HELPER_LEFTOVERS});
	if (now < h->s->deadlines.kill_at) {
		if (h->command && h->s->opts.terminates_command_only)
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

	cgroup_kill(&h->s->cgroup);
	t = tree_scan(NULL);
	signal_all(h, &t, SIGKILL);
	tree_deinit(&t);
	if (!h->killed_at)
		h->killed_at = now;
	if (!h->is_stuck && now - h->killed_at >= SUPERVISOR_STUCK_MS * NS_PER_MS) {
		h->is_stuck = true;
		send_report(h, (struct helper_report){.kind = HELPER_STUCK});
	}
}

/* Sends the signals that are due. Returns when to call it again. */
static int64_t enforce_deadlines(struct helper *h)
{
	const struct supervisor_deadlines *d = &h->s->deadlines;
	int64_t now = supervisor_now(), term_at = d->term_at < d->kill_at ? d->term_at : d->kill_at, kill_at;

	if (h->stop_by == INT64_MAX) {
		if (h->command && now < term_at)
			return term_at;
		begin_stop(h, now);
	}
	kill_at = h->stop_by < d->kill_at ? h->stop_by : d->kill_at;
	if (!h->killed_at && now < kill_at)
		return kill_at;
	kill_all(h, now);
	return now + (h->is_stuck ? KILL_STUCK_NS : KILL_AGAIN_NS);
}

/* A timerfd, because the timeout of poll() does not count the time for which the machine was suspended. */
static void wait_until(const struct helper *h, int64_t at)
{
	struct itimerspec when = {.it_value = {at / NS_PER_SEC, at % NS_PER_SEC}};
	struct pollfd p[] = {{h->fd, POLLIN, 0}, {h->child_fd, POLLIN, 0}, {h->timer_fd, POLLIN, 0}};

	(void)timerfd_settime(h->timer_fd, TFD_TIMER_ABSTIME, &when, NULL);
	(void)poll(p, 3, -1);
}

_Noreturn void helper_run(struct supervisor *s, int fd)
{
	struct helper h = {.s = s, .fd = fd, .stop_by = INT64_MAX};
	int err = start_command(&h);

	send_report(&h, (struct helper_report){.kind = HELPER_STARTED, .error = err});
	if (err)
		_exit(1);
	for (;;) {
		read_orders(&h);
		if (!reap_children(&h) && !cgroup_is_populated(&s->cgroup))
			break;
		wait_until(&h, enforce_deadlines(&h));
	}
	send_report(&h, (struct helper_report){.kind = HELPER_DONE, .result = h.result});
	if (h.fd < 0)
		cgroup_remove(&s->cgroup);
	_exit(0);
}
