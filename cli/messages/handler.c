/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/messages/handler.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/process/cgroup.h"
#include "cli/process/child.h"
#include "cli/process/descriptors.h"
#include "cli/process/tree.h"

#define TICK_MS     1000
#define STOPPING_MS 50    /* between checks whether a process group is empty; no event reports that */
#define LINGER_MS   250   /* after the exit, for output that still passes through a filter such as tee */
#define SYSTEMD_MS  5000  /* without a response by then, the machine counts as running */
#define CHUNK_BYTES 65536 /* the capacity of a pipe, so one read gets all that was written before the exit */

/* Indexes of the descriptors that are polled. The first three are also the command's descriptor numbers. */
enum { INPUT, OUTPUT, ERRORS, EXIT, WATCHED };

struct pids {
	pid_t child; /* the one that we wait for: the reaper, or else the command */
	pid_t command;
};

static _Noreturn void exec_command(const struct handler_opts *o, const int ends[EXIT], pid_t parent, int pid_fd)
{
	const pid_t self = getpid();
	sigset_t none;

	for (int signum = 1; signum < NSIG; signum++)
		(void)signal(signum, SIG_DFL);
	(void)sigemptyset(&none);
	(void)sigprocmask(SIG_SETMASK, &none, NULL);
	(void)prctl(PR_SET_PDEATHSIG, SIGTERM);
	if (getppid() != parent)
		_exit(1); /* it ended before that */
	if (o->timeout_ms)
		(void)setpgid(0, 0);
	if (pid_fd >= 0 && write(pid_fd, &self, sizeof(self)) < 0)
		_exit(1);
	(void)umask(o->umask);
	for (int i = 0; i < EXIT; i++)
		(void)dup2(ends[i], i);
	(void)execl("/bin/sh", "sh", "-c", o->command, (char *)NULL);
	_exit(127);
}

/* The new process writes its ID to `pid_fd`, unless that is -1. */
static pid_t fork_command(const struct handler_opts *o, const int ends[EXIT], int pid_fd)
{
	const pid_t parent = getpid(), pid = fork();

	if (pid == 0)
		exec_command(o, ends, parent, pid_fd);
	if (pid > 0 && o->timeout_ms)
		(void)setpgid(pid, pid); /* the child does the same, but may not have run yet at the time limit */
	return pid;
}

static int get_exit_code(int status)
{
	return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

/* Returns true if a child is left. Unlike a scan of /proc, this cannot miss a process that has just forked. */
static bool reap_children(void)
{
	pid_t pid;

	while ((pid = waitpid(-1, NULL, WNOHANG)) > 0)
		;
	return pid == 0;
}

static size_t signal_descendants(const struct tree *others, int signum)
{
	struct tree t = tree_scan(others);
	const size_t count = t.count;

	tree_signal(&t, 0, signum);
	tree_deinit(&t);
	return count;
}

static void wait_for_children(int64_t ms, int signum)
{
	for (const int64_t until = cli_clock_ms() + ms; reap_children() && cli_clock_ms() < until;) {
		if (signum)
			(void)signal_descendants(NULL, signum);
		cli_pause_ms(STOPPING_MS);
	}
}

/* systemd kills everything in a unit that stops. That must end a running command, but not what a finished one has
 * started. Any other unit keeps its processes, because its owner may rely on that, as a supervisor does for fencing. */
static void leave_handler_unit(void)
{
	if (cgroup_is_handler_unit() && !cgroup_move_to_scope())
		(void)fputs("warning: the command's background processes will end when this unit stops\n", stderr);
}

/* Once the reaper has exited, a stop can no longer find the command's orphans. */
static _Noreturn void exit_reaper(const struct handler_opts *o, int code, int64_t began)
{
	const bool has_timed_out = o->timeout_ms && cli_clock_ms() - began >= o->timeout_ms;
	const bool has_failed = code != 0 || has_timed_out;
	const bool is_signal = code > 128 && code < 128 + NSIG; /* which may be the stop of the unit */
	const bool has_finished = !is_signal && !has_timed_out;

	if (has_failed && o->cleans_up_failure && reap_children()) {
		wait_for_children(LINGER_MS, 0);
		(void)signal_descendants(NULL, SIGTERM);
		wait_for_children(HANDLER_GRACE_MS, 0);
		wait_for_children(HANDLER_GRACE_MS, SIGKILL);
	} else if (has_finished && reap_children()) {
		leave_handler_unit();
	}
	_exit(code);
}

/* The reaper is the command's parent, adopts its orphans, and exits with it. The command itself might not reap them,
 * and in the caller they would mix with those of earlier commands. A signal to $PPID is meant for the caller. */
static _Noreturn void run_reaper(const struct handler_opts *o, const int ends[EXIT], pid_t caller, int pid_fd)
{
	const int64_t began = cli_clock_ms();
	pid_t command, ended;
	siginfo_t info;
	sigset_t all;
	int status;

	(void)sigfillset(&all);
	(void)sigprocmask(SIG_SETMASK, &all, NULL);
	(void)prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (getppid() != caller)
		_exit(1);
	(void)prctl(PR_SET_CHILD_SUBREAPER, 1);
	command = fork_command(o, ends, pid_fd);
	if (command < 0)
		_exit(1);
	descriptors_close_from(STDERR_FILENO + 1);
	for (;;) {
		if (sigwaitinfo(&all, &info) < 0)
			continue;
		if (info.si_signo == SIGCHLD) {
			while ((ended = waitpid(-1, &status, WNOHANG)) > 0)
				if (ended == command)
					exit_reaper(o, get_exit_code(status), began);
		} else if (info.si_code == SI_USER && info.si_pid != caller) {
			(void)kill(caller, info.si_signo);
		}
	}
}

/* After a failure, `command` is -1. */
static struct pids start_command(const struct handler_opts *o, const int ends[EXIT])
{
	const pid_t caller = getpid();
	struct pids pids = {-1, -1};
	int fds[2];

	if (!o->must_stop) {
		pids.child = pids.command = fork_command(o, ends, -1);
		return pids;
	}
	if (pipe2(fds, O_CLOEXEC) != 0)
		return pids;
	pids.child = fork();
	if (pids.child == 0)
		run_reaper(o, ends, caller, fds[1]);
	close(fds[1]);
	while (read(fds[0], &pids.command, sizeof(pids.command)) < 0 && errno == EINTR)
		;
	close(fds[0]);
	if (pids.child > 0 && pids.command < 0)
		(void)waitpid(pids.child, NULL, 0);
	return pids;
}

/* Writes what the pipe takes; closes it after the last byte, or when the reader has closed it. */
static void feed(int *to, struct bytes *left)
{
	ssize_t n = write(*to, left->at, left->len);

	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	*left = n < 0 ? BYTES_NONE : bytes_from(*left, (size_t)n);
	if (left->len == 0)
		descriptors_close(to);
}

/* Returns what the pipe has, and closes it at its end. */
static struct bytes read_pipe(struct pollfd *p, uint8_t chunk[CHUNK_BYTES])
{
	ssize_t n;

	if (!p->revents)
		return BYTES_NONE;
	n = read(p->fd, chunk, CHUNK_BYTES);
	if (n == 0 || (n < 0 && errno != EINTR && errno != EAGAIN))
		descriptors_close(&p->fd);
	return n > 0 ? bytes_of(chunk, (size_t)n) : BYTES_NONE;
}

static void copy_to_stderr(struct bytes text)
{
	for (ssize_t n; text.len && (n = write(STDERR_FILENO, text.at, text.len)) > 0;)
		text = bytes_from(text, (size_t)n);
}

static void collect_output(struct pollfd p[WATCHED], struct handler_output *output)
{
	uint8_t chunk[CHUNK_BYTES];
	struct bytes text = read_pipe(&p[OUTPUT], chunk);

	if (output->out.max && text.len > output->out.max - output->out.len) {
		text = bytes_head(text, output->out.max - output->out.len);
		output->is_cut = true;
	}
	(void)buf_put(&output->out, text);
	text = read_pipe(&p[ERRORS], chunk);
	copy_to_stderr(text);
	(void)buf_put(&output->errors, text);
	if (output->errors.len > HANDLER_ERRORS_MAX) {
		buf_drop(&output->errors, output->errors.len - HANDLER_ERRORS_MAX);
		output->has_dropped_errors = true;
	}
}

static bool has_writers(const struct pollfd p[WATCHED])
{
	return p[OUTPUT].fd >= 0 || p[ERRORS].fd >= 0;
}

/* Waits up to `ms` for an event, and transfers input and output. */
static void poll_command(const struct handler_opts *o, struct pollfd p[WATCHED], int64_t ms, struct bytes *input,
	struct handler_output *output)
{
	struct signalfd_siginfo info;

	if (poll(p, WATCHED, (int)(ms < TICK_MS ? ms : TICK_MS)) > 0) {
		if (p[INPUT].revents)
			feed(&p[INPUT].fd, input);
		if (p[EXIT].revents && read(p[EXIT].fd, &info, sizeof(info)) < 0)
			descriptors_close(&p[EXIT].fd); /* the tick then notices the exit */
		collect_output(p, output);
	}
	if (o->on_tick)
		o->on_tick(o->arg);
}

/* The grace period covers the whole group, because the shell often exits before its children have cleaned up. */
static void stop_process_group(const struct handler_opts *o, struct pids pids, struct pollfd p[WATCHED],
	struct bytes *input, struct handler_output *output)
{
	const int64_t kill_at = cli_clock_ms() + HANDLER_GRACE_MS;
	bool has_exited = false;

	(void)kill(-pids.command, SIGTERM);
	(void)kill(-pids.command, SIGCONT); /* a stopped process cannot handle SIGTERM */
	while (cli_clock_ms() < kill_at) {
		poll_command(o, p, STOPPING_MS, input, output);
		has_exited = has_exited || waitpid(pids.child, NULL, WNOHANG) != 0;
		if (has_exited && kill(-pids.command, 0) != 0)
			return;
	}
	(void)kill(-pids.command, SIGKILL);
	if (!has_exited)
		(void)kill(pids.command, SIGKILL); /* it may have left its group */
	while (!has_exited && waitpid(pids.child, NULL, WNOHANG) == 0)
		poll_command(o, p, TICK_MS, input, output);
}

/* A process that we may not signal keeps this waiting, because a return would confirm that the command has ended. */
static void stop_process_tree(const struct handler_opts *o, struct pids pids, struct pollfd p[WATCHED],
	struct bytes *input, struct handler_output *output)
{
	const int64_t kill_at = cli_clock_ms() + HANDLER_GRACE_MS;
	/* A wrapper script can have passed its own children on to us. */
	struct tree others = tree_scan(&(struct tree){.at = &(struct tree_entry){.pid = pids.child}, .count = 1});

	(void)prctl(PR_SET_CHILD_SUBREAPER, 1);
	if (signal_descendants(&others, SIGTERM) == 0)
		(void)kill(pids.command, SIGTERM); /* there is no /proc */
	(void)signal_descendants(&others, SIGCONT);
	while (reap_children()) {
		if (cli_clock_ms() >= kill_at && signal_descendants(&others, SIGKILL) == 0 && others.count > 0)
			break;
		poll_command(o, p, TICK_MS, input, output);
	}
	(void)prctl(PR_SET_CHILD_SUBREAPER, 0);
	tree_deinit(&others);
}

/* The command's exit ends the wait. The end of its output does not, because a background process can delay that. */
static int wait_for_exit(const struct handler_opts *o, struct pids pids, struct pollfd p[WATCHED],
	struct handler_output *output)
{
	const int64_t deadline = o->timeout_ms ? cli_clock_ms() + o->timeout_ms : INT64_MAX;
	struct bytes left = o->input;
	int64_t until, ms = LINGER_MS;
	int status = 0;

	while (waitpid(pids.child, &status, WNOHANG) == 0) {
		const int64_t remaining_ms = deadline - cli_clock_ms();

		if (o->must_stop && *o->must_stop) {
			output->was_stopped = true;
			stop_process_tree(o, pids, p, &left, output);
			break;
		}
		if (remaining_ms <= 0) {
			output->has_timed_out = true;
			stop_process_group(o, pids, p, &left, output);
			break;
		}
		poll_command(o, p, remaining_ms, &left, output);
	}
	/* Without the reaper, the result is unknown and the command may still run, as if we had been killed. */
	if (pids.child != pids.command && WIFSIGNALED(status))
		(void)raise(WTERMSIG(status));
	descriptors_close(&p[INPUT].fd);
	descriptors_close(&p[EXIT].fd);
	for (until = cli_clock_ms() + ms; ms > 0 && has_writers(p); ms = until - cli_clock_ms())
		if (poll(p, WATCHED, (int)ms) > 0)
			collect_output(p, output);
	if (output->was_stopped)
		return HANDLER_STOPPED;
	if (output->has_timed_out)
		return HANDLER_TIMED_OUT;
	return get_exit_code(status);
}

/* If we closed the pipes, a background process would die of SIGPIPE at its next write. So a detached process reads
 * them until the last writer is gone. It must not keep our other descriptors, such as the daemon's socket. */
static void forward_later_output(struct pollfd p[WATCHED])
{
	uint8_t chunk[CHUNK_BYTES];
	pid_t pid = fork();
	sigset_t none;

	if (pid != 0) {
		if (pid > 0)
			(void)waitpid(pid, NULL, 0);
		return;
	}
	if (fork() != 0) {
		leave_handler_unit();
		_exit(0);
	}
	(void)sigemptyset(&none);
	(void)sigprocmask(SIG_SETMASK, &none, NULL); /* the caller may have blocked SIGTERM */
	for (int i = OUTPUT; i <= ERRORS; i++) {
		close(i - OUTPUT);
		p[i].fd = p[i].fd < 0 ? -1 : dup2(p[i].fd, i - OUTPUT);
	}
	descriptors_close_from(STDERR_FILENO + 1);
	while (has_writers(p))
		if (poll(p, WATCHED, -1) > 0) {
			copy_to_stderr(read_pipe(&p[OUTPUT], chunk));
			copy_to_stderr(read_pipe(&p[ERRORS], chunk));
		}
	_exit(0);
}

/* Our ends go into `p` and the command's into `ends`. */
static bool open_pipes(struct pollfd p[WATCHED], int ends[EXIT])
{
	for (int i = 0; i < EXIT; i++) {
		int fds[2];

		if (pipe2(fds, O_CLOEXEC) != 0)
			return false;
		p[i].fd = fds[i == INPUT];
		ends[i] = fds[i != INPUT];
		(void)fcntl(p[i].fd, F_SETFL, O_NONBLOCK);
	}
	return true;
}

int handler_run(const struct handler_opts *o, struct handler_output *output)
{
	struct pollfd p[WATCHED] = {{-1, POLLOUT, 0}, {-1, POLLIN, 0}, {-1, POLLIN, 0}, {-1, POLLIN, 0}};
	int ends[EXIT] = {-1, -1, -1}, status = -1;
	struct pids pids = {-1, -1};
	sigset_t child, before;

	(void)signal(SIGCHLD, SIG_DFL); /* ignoring it would discard the exit status */
	(void)sigemptyset(&child);
	(void)sigaddset(&child, SIGCHLD);
	(void)sigprocmask(SIG_BLOCK, &child, &before);
	p[EXIT].fd = signalfd(-1, &child, SFD_CLOEXEC | SFD_NONBLOCK);
	if (p[EXIT].fd >= 0 && open_pipes(p, ends))
		pids = start_command(o, ends);
	for (int i = 0; i < EXIT; i++)
		descriptors_close(&ends[i]);
	if (pids.command > 0)
		status = wait_for_exit(o, pids, p, output);
	if (pids.command > 0 && has_writers(p))
		forward_later_output(p);
	for (int i = 0; i < WATCHED; i++)
		descriptors_close(&p[i].fd);
	(void)sigprocmask(SIG_SETMASK, &before, NULL);
	return status;
}

/* systemctl also exits with 1 in harmless states such as `degraded`. */
bool handler_is_machine_stopping(void)
{
	static const char state_script[] = "exec systemctl is-system-running";
	struct child child = CHILD_INIT;

	if (!getenv("INVOCATION_ID"))
		return false; /* we do not run in a unit */
	child_start(&child, &(struct child_opts){.shell = state_script, .timeout_ms = SYSTEMD_MS});
	child_wait(&child);
	return strcmp(child.result.output, "stopping\n") == 0;
}
