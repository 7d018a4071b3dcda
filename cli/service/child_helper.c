/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/child_helper.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/base/text.h"

#define CALLER_FD     3
#define KILL_AGAIN_MS 10   /* SIGKILL is repeated, because a process can fork between scan and signal */
#define KILL_WAIT_MS  500  /* processes that survive SIGKILL for this long are blocked in the kernel */
#define KILL_SLOW_MS  5000 /* the interval from then on */

struct helper {
	const struct child_opts *o;
	int signal_fd, out_fd, err_fd;
	pid_t command; /* 0 once it is reaped; leads a process group */
	int status;
	size_t printed;
	struct child_report report;
};

void child_describe_timeout(char ret[RESOURCE_TEXT_SIZE], int64_t timeout_ms)
{
	(void)snprintf(ret, RESOURCE_TEXT_SIZE, "timed out after %g s", (double)timeout_ms / 1000);
}

void child_quote_line(char reason[RESOURCE_TEXT_SIZE], const char *line, size_t len)
{
	struct bytes text = text_trim(bytes_of(line, len));
	struct buf quoted = BUF_INIT;
	size_t used = strlen(reason);

	if (text.len == 0)
		return;
	(void)buf_put_str(&quoted, ": ");
	(void)text_escape(&quoted, text, RESOURCE_TEXT_SIZE);
	(void)text_copy(reason + used, RESOURCE_TEXT_SIZE - used, buf_bytes(&quoted));
	buf_deinit(&quoted);
}

/* A copy of the caller's control socket, netlink socket or watchdog would outlive the caller. */
static bool close_inherited(int fd)
{
	int null;

	if (dup2(fd, CALLER_FD) < 0 || fcntl(CALLER_FD, F_SETFD, FD_CLOEXEC))
		return false;
	if (syscall(SYS_close_range, CALLER_FD + 1, ~0u, 0) != 0) /* before Linux 5.9 */
		for (long i = sysconf(_SC_OPEN_MAX) - 1; i > CALLER_FD; i--)
			close((int)i);
	null = open("/dev/null", O_RDWR);
	if (null < 0 || dup2(null, 0) < 0 || dup2(null, 1) < 0 || dup2(null, 2) < 0)
		return false;
	if (null > CALLER_FD)
		close(null);
	return true;
}

static _Noreturn void exec_command(const struct child_opts *o, int out_fd, int err_fd)
{
	sigset_t none;
	int err;

	(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
	(void)setpgid(0, 0);
	if (dup2(out_fd, 1) < 0 || dup2(err_fd, 2) < 0)
		_exit(126);
	umask(022);
	for (int signum = 1; signum < NSIG; signum++)
		(void)signal(signum, SIG_DFL);
	sigemptyset(&none);
	(void)sigprocmask(SIG_SETMASK, &none, NULL);
	(void)unsetenv("NOTIFY_SOCKET"); /* it belongs to the supervisor's unit */
	for (char *const *entry = o->env; entry && *entry; entry++)
		(void)putenv(*entry);
	if (o->function)
		_exit(o->function(o->arg));
	if (o->shell)
		execl("/bin/sh", "sh", "-c", o->shell, (char *)NULL);
	else
		execvp(o->argv[0], o->argv);
	err = errno;
	dprintf(2, "cannot run %s: %s\n", o->shell ? "/bin/sh" : o->argv[0], strerror(err));
	_exit(err == ENOENT ? 127 : 126);
}

static bool start_command(struct helper *h)
{
	int out[2], err[2];
	sigset_t child;

	(void)setsid();
	(void)prctl(PR_SET_NAME, "p2pos-child");
	(void)signal(SIGCHLD, SIG_DFL);
	sigemptyset(&child);
	sigaddset(&child, SIGCHLD);
	h->signal_fd = signalfd(-1, &child, SFD_CLOEXEC | SFD_NONBLOCK);
	if (h->signal_fd < 0 || prctl(PR_SET_CHILD_SUBREAPER, 1) || pipe2(out, O_CLOEXEC) || pipe2(err, O_CLOEXEC))
		return false;
	h->command = fork();
	if (h->command < 0)
		return false;
	if (h->command == 0)
		exec_command(h->o, out[1], err[1]);
	(void)setpgid(h->command, h->command);
	close(out[1]);
	close(err[1]);
	h->out_fd = out[0];
	h->err_fd = err[0];
	(void)fcntl(h->out_fd, F_SETFL, O_NONBLOCK);
	(void)fcntl(h->err_fd, F_SETFL, O_NONBLOCK);
	return true;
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

static void read_output(struct helper *h)
{
	const size_t max = CHILD_OUTPUT_SIZE - 1;
	struct child_result *r = &h->report.result;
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
}

/* Returns whether children are left. */
static bool reap_children(struct helper *h)
{
	struct signalfd_siginfo info;
	int status;
	pid_t pid;

	while (read(h->signal_fd, &info, sizeof(info)) > 0)
		;
	while ((pid = waitpid(-1, &status, WNOHANG | __WALL)) > 0)
		if (pid == h->command) {
			h->command = 0;
			h->status = status;
		}
	return pid == 0;
}

/* Waits for output or the end of a process. Returns whether `caller_fd`, which may be -1, was shut down. */
static bool wait_for_event(struct helper *h, int caller_fd, int timeout_ms)
{
	struct pollfd p[] = {
		{caller_fd, POLLIN, 0}, {h->signal_fd, POLLIN, 0}, {h->out_fd, POLLIN, 0}, {h->err_fd, POLLIN, 0}};

	(void)poll(p, 4, timeout_ms);
	read_output(h);
	return p[0].revents != 0;
}

static void describe_exit(struct helper *h)
{
	struct child_result *r = &h->report.result;
	struct bytes text = text_trim(bytes_of(r->errors, r->errors_len));
	const uint8_t *newline = memrchr(text.at, '\n', text.len);

	if (WIFSIGNALED(h->status)) {
		(void)snprintf(r->reason, sizeof(r->reason), "was killed by signal %d (%s)", WTERMSIG(h->status),
			strsignal(WTERMSIG(h->status)));
		return;
	}
	r->code = WEXITSTATUS(h->status);
	if (r->code == 0)
		return;
	(void)snprintf(r->reason, sizeof(r->reason), "exited with code %d", r->code);
	/* The last error message is the most telling line. Nagios plugins print theirs first on standard output. */
	if (newline)
		text = bytes_from(text, (size_t)(newline - text.at));
	if (text.len == 0)
		text = bytes_of(r->output, strcspn(r->output, "\n"));
	child_quote_line(r->reason, (const char *)text.at, text.len);
}

/* Fills in the result. Returns whether the command ended by itself. */
static bool wait_for_command(struct helper *h)
{
	int64_t deadline = supervisor_now() + h->o->timeout_ms * NS_PER_MS;
	char *reason = h->report.result.reason;

	for (;;) {
		int64_t left_ms = (deadline - supervisor_now() + NS_PER_MS - 1) / NS_PER_MS;

		(void)reap_children(h);
		if (!h->command)
			read_output(h);
		if (!h->o->may_daemonize && h->printed > CHILD_FLOOD_BYTES) {
			(void)snprintf(reason, RESOURCE_TEXT_SIZE, "printed more than %d MiB", CHILD_FLOOD_BYTES >> 20);
			return false;
		}
		if (!h->command) {
			describe_exit(h);
			return true;
		}
		if (left_ms <= 0) {
			child_describe_timeout(reason, h->o->timeout_ms);
			return false;
		}
		if (wait_for_event(h, CALLER_FD, left_ms < INT32_MAX ? (int)left_ms : INT32_MAX)) {
			(void)snprintf(reason, RESOURCE_TEXT_SIZE, "was cancelled");
			return false;
		}
	}
}

/* Returns false if processes are left after `rounds` attempts. */
static bool kill_all(struct helper *h, int64_t rounds, int interval_ms)
{
	while (reap_children(h)) {
		struct tree t;

		if (rounds-- == 0)
			return false;
		t = tree_scan(NULL);
		tree_signal(&t, h->command, SIGKILL);
		tree_deinit(&t);
		(void)poll(&(struct pollfd){h->signal_fd, POLLIN, 0}, 1, interval_ms);
	}
	return true;
}

static void send_report(struct helper *h, bool stays)
{
	h->report.stays = stays;
	(void)send(CALLER_FD, &h->report, sizeof(h->report), MSG_NOSIGNAL); /* the caller may be gone */
}

_Noreturn void child_helper_run(const struct child_opts *o, int fd)
{
	struct helper h = {.o = o, .report.result.code = -1};

	if (!close_inherited(fd) || !start_command(&h)) {
		(void)snprintf(h.report.result.reason, RESOURCE_TEXT_SIZE, "could not be started: %s", strerror(errno));
		send_report(&h, false);
	} else if (wait_for_command(&h) && o->may_daemonize) {
		/* Daemons need a parent that reaps them: an agent would take a zombie for a running process. */
		send_report(&h, reap_children(&h));
		while (reap_children(&h))
			(void)wait_for_event(&h, -1, -1);
	} else if (kill_all(&h, KILL_WAIT_MS / KILL_AGAIN_MS, KILL_AGAIN_MS)) {
		send_report(&h, false);
	} else {
		if (!o->may_daemonize)
			send_report(&h, true);
		(void)kill_all(&h, INT64_MAX, KILL_SLOW_MS);
		if (o->may_daemonize)
			send_report(&h, false);
	}
	_exit(0);
}
