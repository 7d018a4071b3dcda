/* SPDX-License-Identifier: Apache-2.0 */
/* subreaper.h: the helper process, and the messages between it and its caller. Private to this folder.
 *
 * The helper is the parent of a command and a child subreaper. It sends SIGTERM and SIGKILL on time, whatever its
 * caller does, and kills the process tree when the caller shuts its socket down or dies. */
#ifndef P2POS_SUPERVISOR_PROCESS_SUBREAPER_H
#define P2POS_SUPERVISOR_PROCESS_SUBREAPER_H

#include "cli/process/child.h"
#include "proto/base/clock.h"

#define KILL_AGAIN_NS (10 * NS_PER_MS)  /* SIGKILL is repeated, because a process can fork between scan and signal */
#define KILL_STUCK_NS (500 * NS_PER_MS) /* the interval once processes count as stuck */

struct helper_opts {
	/* Runs in the command's process with all signals blocked, and does not return. */
	void (*exec)(const void *arg);
	const void *arg;
	struct process_deadlines deadlines;
	int64_t stop_ns;      /* the longest time between SIGTERM and SIGKILL */
	int64_t stuck_ns;     /* processes that survive SIGKILL for this long are reported */
	struct cgroup cgroup; /* may be CGROUP_NONE */
	bool shares_group, terminates_command_only, awaits_background, trusts_kill;
	bool captures_output; /* the command gets no descriptor of the caller, and the start is not reported */
	bool may_daemonize;   /* as in struct child_opts */
};

struct helper_order {
	struct process_deadlines deadlines;
	int signum; /* to forward; 0: none */
	bool awaits_background;
};

struct helper_report {
	enum {
		HELPER_STARTED,
		HELPER_ADOPTED,
		HELPER_LEFTOVERS,
		HELPER_STUCK,
		HELPER_DAEMONIZED, /* the command has ended, and the helper stays for the processes that it left */
		HELPER_DONE,
	} kind;
	int error; /* HELPER_STARTED: 0 or an errno value */
	struct process_result result;
	struct adopted adopted;
	bool has_flooded;
	struct child_result output; /* without `code` and `reason` */
};

/* Forks with all signals blocked in the new process. Each side gets its end of a SOCK_SEQPACKET socket pair. Unless it
 * `inherits`, the new process has only that socket, /dev/null as its standard streams, and ordinary priority
 * (config/protection.h). Returns as fork() does. */
pid_t helper_fork(bool inherits, int *ret_fd);

/* Returns the helper's process ID and its socket, or -1 with errno. */
pid_t helper_start(const struct helper_opts *o, int *ret_fd);

#endif
