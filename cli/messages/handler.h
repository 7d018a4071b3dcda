/* SPDX-License-Identifier: Apache-2.0 */
/* handler.h: runs a command for one message or notification. */
#ifndef P2POS_CLI_MESSAGES_HANDLER_H
#define P2POS_CLI_MESSAGES_HANDLER_H

#include "proto/base/buf.h"

#define HANDLER_ERRORS_MAX 65536 /* bytes at the end of standard error that are kept */
#define HANDLER_GRACE_MS   5000  /* between SIGTERM and SIGKILL for a command that exceeds its time limit */
#define HANDLER_TIMED_OUT  124   /* the exit status of such a command, as in timeout(1) */
#define HANDLER_STOPPED    143   /* the exit status after `must_stop`, as after SIGTERM */

struct handler_opts {
	const char *command;   /* for the shell */
	struct bytes input;    /* its standard input */
	unsigned umask;
	int64_t timeout_ms;    /* 0: no time limit */
	void (*on_tick)(void *arg); /* called at least once a second while it runs; may be NULL */
	void *arg;
	const bool *must_stop; /* NULL, or a flag that `on_tick` may set */
	bool cleans_up_failure; /* with `must_stop`: if the command fails, the processes that it leaves behind are ended
				 */
};

struct handler_output {
	struct buf out;    /* standard output up to the buffer's maximum; the rest is dropped */
	bool is_cut;
	bool has_timed_out, was_stopped;
	struct buf errors; /* the end of standard error, all of which is also copied to ours */
	bool has_dropped_errors;
};

/* Runs the command with default signal handling, and returns when it has exited. It gets SIGTERM if the caller dies.
 * Processes that it leaves behind keep running, and their later output goes to our standard error. With `must_stop`,
 * they also outlive the included handler units. Returns the exit status as a shell counts it (128 + N for signal N),
 * or -1 if it could not be started.
 *
 * With a time limit, the command gets its own process group. If it still runs at the limit, the group gets SIGTERM,
 * and SIGKILL after HANDLER_GRACE_MS. The result is then HANDLER_TIMED_OUT, whatever the command exits with.
 *
 * After `must_stop`, all its descendants get the same signals, including detached ones. The call then returns
 * HANDLER_STOPPED, and only when all of them are gone. */
int handler_run(const struct handler_opts *o, struct handler_output *output);

/* Returns true if systemd has begun a shutdown, which can take minutes to reach the caller's unit. */
bool handler_is_machine_stopping(void);

#endif
