/* SPDX-License-Identifier: Apache-2.0 */
/* lease_run.h: waits for a lease, and runs a command for as long as this client holds it. */
#ifndef P2POS_SUPERVISOR_LEASE_LEASE_RUN_H
#define P2POS_SUPERVISOR_LEASE_LEASE_RUN_H

#include "cli/cli.h"

#define LEASE_RUN_GO_ON (-1) /* in place of an exit code */

struct lease_run_opts {
	const char *lease;
	int64_t term_ms, margin_ms;
	int64_t stop_ms; /* the longest time between SIGTERM and SIGKILL while the lease is held */
	bool prefer;
	int first_argument; /* of c->argv: the command */

	/* The hooks are optional. They may block for a few seconds, and must not use the connection of `c`. */
	void *arg;
	/* Gets the lease's stored value ("" if it has none) when the wait begins, after each event of the lease, and
	 * once a second, while a quorum answers. Returns LEASE_RUN_GO_ON to keep waiting, or an exit code. */
	int (*on_value)(void *arg, const char *value);
	/* This server cannot compete for the lease at the moment, as when it is drained or has no quorum. */
	void (*on_barred)(void *arg);
	/* The command cannot be fenced, and lease_run() is about to return `code`. The error has been printed. */
	void (*on_refused)(void *arg, int code);
	/* The lease has been granted. Returns LEASE_RUN_GO_ON to start the command, or an exit code. */
	int (*on_granted)(void *arg, uint64_t token);
	/* The command has ended with `code`, and the lease has not been given back yet. `was_interrupted` means that it
	 * was stopped from outside. Returns the exit code. Unless `is_last_call`, it may return LEASE_RUN_GO_ON, and is then
	 * called again after the next renewal, or when the lease would have expired. */
	int (*on_ended)(void *arg, int code, bool was_interrupted, bool is_last_call);
};

/* Reads --term, --stop-margin and --stop-timeout. Returns 0, or the exit code of an error that has been printed. */
int lease_run_parse_options(struct cli *c, struct lease_run_opts *o);

/* Returns the exit code of the command, or that of an error that has been printed. --timeout limits the wait. */
int lease_run(struct cli *c, const struct lease_run_opts *o);

#endif
