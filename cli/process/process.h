/* SPDX-License-Identifier: Apache-2.0 */
/* process.h: runs a command until a deadline, and confirms that its whole process tree has ended.
 *
 *   caller ── helper ── command ── ...
 *
 * The helper enforces the deadlines, so they hold while the caller is stopped or blocked. If either of the two dies,
 * the other kills the process tree at once. Both are child subreapers, and the command runs in its own cgroup if one
 * can be created (cgroup.h).
 *
 * The command inherits the caller's descriptors, umask, signal mask and ignored signals. With a controlling terminal
 * it stays in the caller's process group, so that job control and Ctrl-C work as without the helper. Without one it
 * gets its own group, so that a signal to the caller's group does not reach it twice.
 *
 * A caller can run one command at a time. Times are nanoseconds on the clock of process_now(). */
#ifndef P2POS_SUPERVISOR_PROCESS_PROCESS_H
#define P2POS_SUPERVISOR_PROCESS_PROCESS_H

#include <limits.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "cli/process/adopt.h"
#include "cli/process/cgroup.h"
#include "cli/process/leftover.h"
#include "cli/process/tree.h"

#define PROCESS_STUCK_MS   2000 /* processes that survive SIGKILL for this long are reported */
#define PROCESS_DETACHED_S 30   /* `awaits_background` waits this long for those that have left the session */

/* With this variable, `su -` stays in its cgroup. pam_systemd would otherwise move it into a login session. The class
 * is documented since systemd 258; earlier releases reject it, which PAM tolerates because the module is optional. */
#define PROCESS_NO_SESSION "XDG_SESSION_CLASS=none"

struct process_opts {
	const char *name;  /* part of the cgroup's name; NULL: use no cgroup */
	char *const *argv; /* borrowed until process_deinit() */
	/* If set, it runs in place of the program that `argv` then only names, and returns the exit code. */
	int (*function)(const void *arg);
	/* If set, it runs first in the new process. It prints the reason when it returns false. */
	bool (*prepare)(const void *arg);
	const void *arg;   /* of both */
	int64_t stop_ns;   /* the longest time between SIGTERM and SIGKILL */
	/* SIGTERM goes to the command alone, which stops its own children in order. SIGKILL still goes to all.
	 * Such a command may also adopt a server (adopt.h). */
	bool terminates_command_only;
	bool awaits_background; /* what a successful command has left running counts as the command, except agents */
	/* Processes that are blocked in the kernel after SIGKILL count as ended, and are not reported as
	 * stuck. They run no further instruction, but may complete a write. Only for a command that shares no storage.
	 */
	bool trusts_kill;
	/* Names the children that the caller starts meanwhile, which are not part of the command. May be NULL. */
	bool (*is_foreign_child)(pid_t pid);
	/* What the caller inherited and has changed since. The command gets it back. */
	mode_t umask;
	sigset_t signal_mask;
	bool ignores_sigpipe;
};

/* SIGTERM is sent once at `term_at`, SIGKILL at `kill_at` at the latest. A stop that has begun is never undone. */
struct process_deadlines {
	int64_t term_at, kill_at;
};

struct process_result {
	int status;       /* of the command, as from waitpid() */
	bool was_stopped; /* the stop began while the command was running */
	bool was_killed;  /* the command or the helper died of a signal from outside that allows no cleanup */
	bool helper_died;
	struct leftover unfinished; /* it was still running after PROCESS_DETACHED_S */
};

enum process_event {
	PROCESS_NOTHING,
	PROCESS_LEFTOVERS, /* the command exited and left processes behind; they are being stopped */
	PROCESS_STUCK,     /* processes survived SIGKILL; reported once, and SIGKILL is repeated */
	PROCESS_DONE,      /* no process is left; `result` is valid */
};

struct process {
	struct process_opts opts;
	struct cgroup cgroup;
	bool is_running; /* from process_start() to PROCESS_DONE */
	int fd;          /* poll it for POLLIN; may be -1 */
	struct process_result result;

	/* Private. */
	pid_t helper; /* 0 once it is reaped */
	bool shares_group, ignores_sigchld, has_result, reported_stuck;
	struct process_deadlines deadlines;
	int64_t stop_by;     /* end of the stop that process_stop() began */
	int64_t kill_by;     /* from process_limit_stop() */
	int64_t killed_at;   /* when this process first sent SIGKILL; 0: never */
	struct tree foreign; /* children that the caller had before the start */
	struct adopted adopted;
};

/* CLOCK_BOOTTIME, which keeps counting while the machine is suspended. */
int64_t process_now(void);

/* Creates the cgroup, if possible. Starts nothing. */
void process_init(struct process *s, const struct process_opts *o);
/* Only while nothing runs. */
void process_deinit(struct process *s);

/* Would execvp() find this program? */
bool process_finds_program(const char *name);
/* The directories that execvp() searches. */
const char *process_get_path(void);
/* Finds a program in such a list. `ret` is also written on failure. */
bool process_search_path(const char *name, const char *dirs, char ret[PATH_MAX]);

/* Why the command could not be killed once it runs, as a phrase; NULL if no reason is known. */
const char *process_kill_obstacle(const struct process *s);

/* Returns 0 or an errno value. A command that cannot be executed exits with 126, or 127 if it is not found.
 * It may be called again after PROCESS_DONE. */
int process_start(struct process *s, struct process_deadlines d);

void process_set_deadlines(struct process *s, struct process_deadlines d);
/* Begins the stop now. */
void process_stop(struct process *s);
/* Ends `awaits_background`: that work is stopped as soon as the command has ended. */
void process_abandon_background(struct process *s);
/* Shortens the stop that has begun to at most `ns` from now. */
void process_limit_stop(struct process *s, int64_t ns);
/* Passes on a signal that the caller received, unless the terminal sent it to the command too. `code` is si_code. */
void process_forward(struct process *s, int signum, int code);

/* Never blocks. Call it until it returns PROCESS_NOTHING whenever `fd` is readable or process_wakeup() is due. */
enum process_event process_next(struct process *s);
int64_t process_wakeup(const struct process *s);

/* The exit code of the command, or 128 plus the signal that ended it. */
int process_exit_code(const struct process *s);

#endif
