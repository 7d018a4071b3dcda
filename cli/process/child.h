/* SPDX-License-Identifier: Apache-2.0 */
/* child.h: runs a short command with a timeout, without blocking: a check, --rank, --on-change or an OCF agent.
 *
 *   caller ── helper ── command ── ...
 *
 * The helper is a child subreaper. It reads the output and enforces the timeout, so neither costs the caller anything,
 * and it kills the process tree if the caller dies. The caller waits only for its own helpers, and needs no SIGCHLD.
 * The command gets /dev/null as input, no other descriptor of the caller, default signal handling and umask 022.
 *
 * Poll `fd` for POLLIN until `wakeup`, then call child_step(). Times are on the clock of process_now(). */
#ifndef P2POS_SUPERVISOR_PROCESS_CHILD_H
#define P2POS_SUPERVISOR_PROCESS_CHILD_H

#include <sys/types.h>

#include "cli/process/leftover.h"
#include "cli/process/process.h"

#define CHILD_REASON_SIZE 256
#define CHILD_OUTPUT_SIZE 1024          /* of standard output that is kept, with a NUL */
#define CHILD_FLOOD_BYTES (1024 * 1024) /* of all output; see `may_daemonize` */
#define CHILD_UNKILLED_MAX 16           /* commands that survive SIGKILL; beyond it, checks fail without running */

struct child_opts {
	/* One of these three. */
	const char *shell; /* for /bin/sh -c */
	char *const *argv;
	int (*function)(const void *arg); /* runs in the new process, and returns its exit code */
	const void *arg;

	char *const *env; /* "KEY=VALUE" entries that are added to the environment, ended by NULL; may be NULL */
	int64_t timeout_ms;
	/* For hooks and agents: processes that the command leaves behind keep running, and excess output is discarded.
	 * After a timeout, the result waits until all processes are dead. Without this option, processes that are left
	 * behind are killed, and a command that prints more than CHILD_FLOOD_BYTES fails. */
	bool may_daemonize;
};

struct child_result {
	int code; /* the exit code; -1 if the command timed out, was killed or could not be started */
	/* Unless the code is 0: a phrase in printable ASCII, such as "exited with code 1: no such table". */
	char reason[CHILD_REASON_SIZE];
	char output[CHILD_OUTPUT_SIZE]; /* the beginning of standard output, as it was printed */
	size_t output_len;
	char errors[CHILD_OUTPUT_SIZE]; /* the end of standard error, as it was printed */
	size_t errors_len;
	struct leftover leftover; /* which was killed after the command had ended */
};

struct child {
	bool is_running; /* from child_start() until child_step() returns true, or child_cancel() */
	int fd;          /* may be -1 */
	int64_t wakeup;
	struct child_result result;

	/* Private. */
	pid_t helper;
	int64_t timeout_ms;
	bool may_daemonize, has_result, is_aborted;
};

#define CHILD_INIT ((struct child){.fd = -1, .wakeup = INT64_MAX})

/* Cancels a run that is in progress. The options are borrowed for the call. Errors are reported by child_step(). */
void child_start(struct child *c, const struct child_opts *o);
/* Returns true once for each run, when `result` is valid. May be called at any time. */
bool child_step(struct child *c);
/* Kills the command and its descendants without waiting for them. No result follows. Also call it before exiting. */
void child_cancel(struct child *c);
/* Kills the command and its descendants. With `may_daemonize`, child_step() returns true once they are dead. */
void child_abort(struct child *c);
/* Blocks until the result is valid. For constructors. */
void child_wait(struct child *c);
/* Runs a program and blocks until it has ended. For commands that have no poll loop. */
struct child_result child_run(char *const *argv, int64_t timeout_ms);

/* Runs `work` in a new process that has all signals blocked, and no descriptor of the caller. The two are connected by
 * a SOCK_SEQPACKET socket. Returns the process ID, or -1 with errno. */
pid_t child_start_worker(void (*work)(void *arg, int fd), void *arg, int *ret_fd);
/* Closes the socket and kills the process, without waiting for it. */
void child_stop_worker(pid_t pid, int fd);

/* Appends ": " and the line to `reason`, in printable ASCII and cut to fit. Does nothing for an empty line. */
void child_quote_line(char reason[CHILD_REASON_SIZE], const char *line, size_t len);

/* Takes over a helper that stays only to reap processes, and reaps it in turn. */
void child_adopt_helper(pid_t pid);

/* Did this module start the process? For process_opts.is_foreign_child. */
bool child_is_helper(pid_t pid);

/* Reads the result of a --rank command: one decimal integer up to 2^53. If it returns false, `result.reason` says why. */
bool child_read_rank(struct child *c, int64_t *ret);

#endif
