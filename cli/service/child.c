/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/child.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/service/child_helper.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

#define HELPER_LATE_NS (2 * NS_PER_SEC) /* a helper that has not reported this long after the timeout is stopped */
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

static void end_run(struct child *c)
{
	if (c->fd >= 0) {
		(void)shutdown(c->fd, SHUT_RDWR); /* a process that we forked may have a copy */
		close(c->fd);
	}
	if (c->helper) {
		forget_running(c->helper);
		detached = xrealloc(detached, (detached_count + 1) * sizeof(*detached));
		detached[detached_count++] = (struct detached){c->helper, c->may_daemonize};
	}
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
	if (c->fd >= 0)
		(void)shutdown(c->fd, SHUT_WR);
}

/* Returns 0 or an errno value. */
static int start_helper(struct child *c, const struct child_opts *o)
{
	sigset_t all, before;
	int pair[2], err;
	pid_t pid;

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
		return errno;
	sigfillset(&all);
	(void)sigprocmask(SIG_SETMASK, &all, &before);
	pid = fork();
	if (pid == 0)
		child_helper_run(o, pair[1]);
	err = pid < 0 ? errno : 0;
	(void)sigprocmask(SIG_SETMASK, &before, NULL);
	close(pair[1]);
	if (err) {
		close(pair[0]);
		return err;
	}
	running = xrealloc(running, (running_count + 1) * sizeof(*running));
	running[running_count++] = pid;
	c->helper = pid;
	c->fd = pair[0];
	c->wakeup = supervisor_now() + o->timeout_ms * NS_PER_MS + HELPER_LATE_NS;
	return 0;
}

void child_start(struct child *c, const struct child_opts *o)
{
	int err;

	child_cancel(c);
	*c = (struct child){.is_running = true, .fd = -1, .result.code = -1, .timeout_ms = o->timeout_ms,
		.may_daemonize = o->may_daemonize};
	if (reap_detached() >= CHILD_UNKILLED_MAX && !o->may_daemonize) {
		(void)snprintf(c->result.reason, RESOURCE_TEXT_SIZE,
			"was not started: %d earlier commands hang and cannot be killed", CHILD_UNKILLED_MAX);
		return;
	}
	err = start_helper(c, o);
	if (err)
		(void)snprintf(c->result.reason, RESOURCE_TEXT_SIZE, "could not be started: %s", strerror(err));
}

/* Returns whether the run is over. */
static bool read_report(struct child *c)
{
	struct child_report report;
	ssize_t n;

	while ((n = recv(c->fd, &report, sizeof(report), MSG_DONTWAIT)) == sizeof(report)) {
		c->result = report.result;
		c->has_result = true;
		if (report.stays)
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
		(void)snprintf(c->result.reason, RESOURCE_TEXT_SIZE, "was killed together with its helper process");
	return true;
}

bool child_step(struct child *c)
{
	(void)reap_detached();
	if (!c->is_running)
		return false;
	if (c->helper && !read_report(c)) {
		if (supervisor_now() < c->wakeup)
			return false;
		(void)kill(c->helper, SIGCONT);
		c->wakeup = supervisor_now() + HELPER_LATE_NS;
		if (c->may_daemonize)
			return false;
		if (!c->has_result)
			child_describe_timeout(c->result.reason, c->timeout_ms);
	}
	end_run(c);
	return true;
}

void child_wait(struct child *c)
{
	while (c->is_running && !child_step(c))
		(void)poll(&(struct pollfd){c->fd, POLLIN, 0}, 1, (int)(HELPER_LATE_NS / NS_PER_MS));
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
