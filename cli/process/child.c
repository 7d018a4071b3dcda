/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/process/child.h"

#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/process/subreaper.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

#define HELPER_LATE_NS (2 * NS_PER_SEC) /* a helper that has not reported this long after the timeout is stopped */
#define STUCK_NS       (500 * NS_PER_MS) /* processes that survive SIGKILL for this long are blocked in the kernel */
#define SHELL_VARIABLE "P2POS_COMMAND"
#define RANK_MAX       (1LL << 53) /* the largest number that JSON-RPC carries */
#define RANK_QUOTE_MAX 40

/* Helpers that outlive their run. Each has a live process below it, or is about to exit. */
static struct detached {
	pid_t pid;
	bool has_daemons;
} *detached;
static size_t detached_count;

/* The helpers of runs in progress. */
static pid_t *running;
static size_t running_count;

static void forget_running(pid_t pid)
{
	for (size_t i = running_count; i-- > 0;)
		if (running[i] == pid)
			running[i] = running[--running_count];
}

bool child_is_helper(pid_t pid)
{
	for (size_t i = 0; i < running_count; i++)
		if (running[i] == pid)
			return true;
	for (size_t i = 0; i < detached_count; i++)
		if (detached[i].pid == pid)
			return true;
	return false;
}

/* Returns the number of helpers that are still trying to kill a command. */
static unsigned reap_detached(void)
{
	unsigned killing = 0;

	for (size_t i = detached_count; i-- > 0;)
		if (waitpid(detached[i].pid, NULL, WNOHANG) != 0)
			detached[i] = detached[--detached_count];
		else
			killing += !detached[i].has_daemons;
	return killing;
}

static void remember_running(pid_t pid)
{
	running = xrealloc(running, (running_count + 1) * sizeof(*running));
	running[running_count++] = pid;
}

static void detach(pid_t pid, bool has_daemons)
{
	forget_running(pid);
	detached = xrealloc(detached, (detached_count + 1) * sizeof(*detached));
	detached[detached_count++] = (struct detached){pid, has_daemons};
}

void child_adopt_helper(pid_t pid)
{
	detach(pid, true);
}

pid_t child_start_worker(void (*work)(void *arg, int fd), void *arg, int *ret_fd)
{
	pid_t pid = helper_fork(false, ret_fd);

	if (pid == 0) {
		work(arg, *ret_fd);
		_exit(0);
	}
	if (pid > 0)
		remember_running(pid);
	return pid;
}

void child_stop_worker(pid_t pid, int fd)
{
	close(fd);
	if (waitpid(pid, NULL, WNOHANG) == 0) /* otherwise the number may belong to another process */
		(void)kill(pid, SIGKILL);
	detach(pid, true);
	(void)reap_detached();
}

static void end_run(struct child *c)
{
	if (c->fd >= 0) {
		(void)shutdown(c->fd, SHUT_RDWR); /* a process that we forked may have a copy */
		close(c->fd);
	}
	if (c->helper)
		detach(c->helper, c->may_daemonize);
	c->helper = 0;
	c->fd = -1;
	c->wakeup = INT64_MAX;
	c->is_running = false;
}

void child_cancel(struct child *c)
{
	if (c->is_running)
		end_run(c);
}

void child_abort(struct child *c)
{
	c->is_aborted = true;
	if (c->fd >= 0)
		(void)shutdown(c->fd, SHUT_WR);
}

static void exec_command(const void *arg)
{
	const struct child_opts *o = arg;
	sigset_t none;
	int err;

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
	if (!o->shell)
		execvp(o->argv[0], o->argv);
	else if (setenv(SHELL_VARIABLE, o->shell, 1) == 0) /* in an argument, `pgrep -f` would find its own text */
		execl("/bin/sh", "sh", "-c", "eval \"unset " SHELL_VARIABLE "; $" SHELL_VARIABLE "\"", (char *)NULL);
	err = errno;
	dprintf(2, "cannot run %s: %s\n", o->shell ? "/bin/sh" : o->argv[0], strerror(err));
	_exit(err == ENOENT ? 127 : 126);
}

__attribute__((format(printf, 2, 3))) static void set_reason(struct child *c, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	(void)vsnprintf(c->result.reason, sizeof(c->result.reason), format, args);
	va_end(args);
}

void child_start(struct child *c, const struct child_opts *o)
{
	int64_t deadline = process_now() + o->timeout_ms * NS_PER_MS;
	struct helper_opts helper = {.exec = exec_command,
		.arg = o,
		.deadlines = {deadline, deadline},
		.stuck_ns = STUCK_NS,
		.cgroup = CGROUP_NONE,
		.captures_output = true,
		.may_daemonize = o->may_daemonize};
	pid_t pid;

	child_cancel(c);
	*c = (struct child){.is_running = true, .fd = -1, .result.code = -1, .timeout_ms = o->timeout_ms,
		.may_daemonize = o->may_daemonize};
	if (reap_detached() >= CHILD_UNKILLED_MAX && !o->may_daemonize) {
		set_reason(c, "was not started: %d earlier commands hang and cannot be killed", CHILD_UNKILLED_MAX);
		return;
	}
	pid = helper_start(&helper, &c->fd);
	if (pid < 0) {
		set_reason(c, "could not be started: %s", strerror(errno));
		return;
	}
	remember_running(pid);
	c->helper = pid;
	c->wakeup = deadline + HELPER_LATE_NS;
}

void child_quote_line(char reason[CHILD_REASON_SIZE], const char *line, size_t len)
{
	struct bytes text = text_trim(bytes_of(line, len));
	struct buf quoted = BUF_INIT;
	size_t used = strlen(reason);

	if (text.len == 0)
		return;
	(void)buf_put_str(&quoted, ": ");
	(void)text_escape(&quoted, text, CHILD_REASON_SIZE);
	(void)text_copy(reason + used, CHILD_REASON_SIZE - used, buf_bytes(&quoted));
	buf_deinit(&quoted);
}

static void describe_timeout(struct child *c)
{
	set_reason(c, "timed out after %g s", (double)c->timeout_ms / 1000);
}

static void describe_exit(struct child *c, int code)
{
	struct child_result *r = &c->result;
	struct bytes text = text_trim(bytes_of(r->errors, r->errors_len));
	const uint8_t *newline = memrchr(text.at, '\n', text.len);

	r->code = code;
	if (code == 0)
		return;
	set_reason(c, "exited with code %d", code);
	/* The last error message is the most telling line. Nagios plugins print theirs first on standard output. */
	if (newline)
		text = bytes_from(text, (size_t)(newline - text.at));
	if (text.len == 0)
		text = bytes_of(r->output, strcspn(r->output, "\n"));
	child_quote_line(r->reason, (const char *)text.at, text.len);
}

static void store_result(struct child *c, const struct helper_report *report)
{
	int status = report->result.status;

	c->has_result = true;
	c->result = report->output;
	c->result.code = -1;
	if (report->error)
		set_reason(c, "could not be started: %s", strerror(report->error));
	else if (report->has_flooded)
		set_reason(c, "printed more than %d MiB", CHILD_FLOOD_BYTES >> 20);
	else if (report->result.was_stopped && c->is_aborted)
		set_reason(c, "was cancelled");
	else if (report->result.was_stopped)
		describe_timeout(c);
	else if (WIFSIGNALED(status))
		set_reason(c, "was killed by signal %d (%s)", WTERMSIG(status), strsignal(WTERMSIG(status)));
	else
		describe_exit(c, WEXITSTATUS(status));
}

/* Returns whether the run is over. */
static bool read_report(struct child *c)
{
	struct helper_report report;
	ssize_t n;

	while ((n = recv(c->fd, &report, sizeof(report), MSG_DONTWAIT)) == sizeof(report)) {
		store_result(c, &report);
		if (report.kind == HELPER_DAEMONIZED || (report.kind == HELPER_STUCK && !c->may_daemonize))
			return true;
	}
	if (n < 0 && errno == EAGAIN)
		return false;
	/* The helper's socket closes only when it exits, so this does not wait. */
	while (waitpid(c->helper, NULL, 0) < 0 && errno == EINTR)
		;
	forget_running(c->helper);
	c->helper = 0;
	if (!c->has_result)
		set_reason(c, "was killed together with its helper process");
	return true;
}

bool child_step(struct child *c)
{
	(void)reap_detached();
	if (!c->is_running)
		return false;
	if (c->helper && !read_report(c)) {
		if (process_now() < c->wakeup)
			return false;
		(void)kill(c->helper, SIGCONT);
		c->wakeup = process_now() + HELPER_LATE_NS;
		if (c->may_daemonize)
			return false;
		if (!c->has_result)
			describe_timeout(c);
	}
	end_run(c);
	return true;
}

void child_wait(struct child *c)
{
	while (c->is_running && !child_step(c))
		(void)poll(&(struct pollfd){c->fd, POLLIN, 0}, 1, (int)(HELPER_LATE_NS / NS_PER_MS));
}

struct child_result child_run(char *const *argv, int64_t timeout_ms)
{
	struct child child = CHILD_INIT;

	child_start(&child, &(struct child_opts){.argv = argv, .timeout_ms = timeout_ms});
	child_wait(&child);
	return child.result;
}

bool child_read_rank(struct child *c, int64_t *ret)
{
	struct child_result *r = &c->result;
	struct bytes text = text_trim(bytes_of(r->output, r->output_len));
	long long rank;
	char *end;

	if (r->code != 0)
		return false;
	if (text.len == 0) {
		(void)snprintf(r->reason, sizeof(r->reason), "printed nothing instead of a number");
		return false;
	}
	errno = 0;
	rank = strtoll((const char *)text.at, &end, 10);
	if (rank > RANK_MAX || rank < -RANK_MAX)
		errno = ERANGE;
	if (!errno && end == (const char *)text.at + text.len && r->output_len < CHILD_OUTPUT_SIZE - 1) {
		*ret = rank;
		return true;
	}
	(void)snprintf(r->reason, sizeof(r->reason), "printed %s",
		errno == ERANGE ? "a number that is outside -2^53 to 2^53" : "something that is not a whole number");
	child_quote_line(r->reason, (const char *)text.at, bytes_head(text, RANK_QUOTE_MAX).len);
	return false;
}
