/* SPDX-License-Identifier: Apache-2.0 */
/* supervisor.h: runs a command until a deadline, and confirms that its whole process tree has ended.
 *
 *   caller ── helper ── command ── ...
 *
 * The helper enforces the deadlines, so they hold while the caller is stopped or blocked. If either of the two dies,
 * the other kills the process tree at once. Both are child subreapers, and the command runs in its own cgroup if one
 * can be created (cgroup.h).
 *
 * The command inherits the caller's descriptors, umask, signal mask and ignored signals. With a controlling terminal
 * it stays in the caller's process group, so that job control and Ctrl-C work as without a supervisor. Without one it
 * gets its own group, so that a signal to the caller's group does not reach it twice.
 *
 * A process can have one supervisor. Times are nanoseconds on the clock of supervisor_now(). */
#ifndef P2POS_SUPERVISOR_SUPERVISOR_H
#define P2POS_SUPERVISOR_SUPERVISOR_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "cli/supervisor/cgroup.h"
#include "cli/supervisor/tree.h"

#define SUPERVISOR_STUCK_MS 2000 /* processes that survive SIGKILL for this long are reported */

struct supervisor_opts {
	const char *name;  /* part of the cgroup's name; NULL: use no cgroup */
	char *const *argv; /* borrowed until supervisor_deinit() */
	int64_t stop_ns;   /* the longest time between SIGTERM and SIGKILL */
	/* SIGTERM goes to the command alone, which stops its own children in order. SIGKILL still goes to all. */
	bool terminates_command_only;
	/* Names the children that the caller starts meanwhile, which are not part of the command. May be NULL. */
	bool (*is_foreign_child)(pid_t pid);
	/* What the caller inherited and has changed since. The command gets it back. */
	mode_t umask;
	sigset_t signal_mask;
	bool ignores_sigpipe;
};

/* SIGTERM is sent once at `term_at`, SIGKILL at `kill_at` at the latest. A stop that has begun is never undone. */
struct supervisor_deadlines {
	int64_t term_at, kill_at;
};

struct supervisor_result {
	int status;       /* of the command, as from waitpid() */
	bool was_stopped; /* the stop began while the command was running */
	bool was_killed;  /* the command or the helper died of a signal from outside that allows no cleanup */
	bool helper_died;
};

enum supervisor_event {
	SUPERVISOR_NOTHING,
	SUPERVISOR_LEFTOVERS, /* the command exited and left processes behind; they are being stopped */
	SUPERVISOR_STUCK,     /* processes survived SIGKILL; reported once, and the supervisor keeps trying */
	SUPERVISOR_DONE,      /* no process is left; `result` is valid */
};

struct supervisor {
	struct supervisor_opts opts;
	struct cgroup cgroup;
	bool is_running; /* from supervisor_start() to SUPERVISOR_DONE */
	int fd;          /* poll it for POLLIN; may be -1 */
	struct supervisor_result result;

	/* Private. */
	pid_t helper; /* 0 once it is reaped */
	bool shares_group, ignores_sigchld, has_result, reported_stuck;
	struct supervisor_deadlines deadlines;
	int64_t stop_by;     /* end of the stop that supervisor_stop() began */
	int64_t killed_at;   /* when this process first sent SIGKILL; 0: never */
	struct tree foreign; /* children that the caller had before the start */
};

/* CLOCK_BOOTTIME, which keeps counting while the machine is suspended. */
int64_t supervisor_now(void);

/* Creates the cgroup, if possible. Starts nothing. */
void supervisor_init(struct supervisor *s, const struct supervisor_opts *o);
/* Only while nothing runs. */
void supervisor_deinit(struct supervisor *s);

/* Would execvp() find this program? */
bool supervisor_finds_program(const char *name);

/* Why the command could not be killed once it runs, as a phrase; NULL if no reason is known. */
const char *supervisor_kill_obstacle(const struct supervisor *s);

/* Returns 0 or an errno value. A command that cannot be executed exits with 126, or 127 if it is not found.
 * It may be called again after SUPERVISOR_DONE. */
int supervisor_start(struct supervisor *s, struct supervisor_deadlines d);

void supervisor_set_deadlines(struct supervisor *s, struct supervisor_deadlines d);
/* Begins the stop now. */
void supervisor_stop(struct supervisor *s);
/* Passes on a signal that the caller received, unless the terminal sent it to the command too. `code` is si_code. */
void supervisor_forward(struct supervisor *s, int signum, int code);

/* Never blocks. Call it until it returns SUPERVISOR_NOTHING whenever `fd` is readable or supervisor_wakeup() is due. */
enum supervisor_event supervisor_next(struct supervisor *s);
int64_t supervisor_wakeup(const struct supervisor *s);

/* The exit code of the command, or 128 plus the signal that ended it. */
int supervisor_exit_code(const struct supervisor *s);

#endif
