/* SPDX-License-Identifier: Apache-2.0 */
/* tree.h: finds and signals the descendants of this process.
 *
 * The caller is a child subreaper, so a process that detaches itself (setsid, double fork) stays its descendant. This
 * also reaches processes that left the command's cgroup, as those started by su or sudo can. */
#ifndef P2POS_SUPERVISOR_PROCESS_TREE_H
#define P2POS_SUPERVISOR_PROCESS_TREE_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

struct tree_entry {
	pid_t pid, parent, group;
	char state; /* as in /proc/PID/stat */
	bool is_sudo;
};

/* Zeroed is empty. */
struct tree {
	struct tree_entry *at; /* owned; parents come before their children */
	size_t count;
};

/* The descendants of this process, without zombies. The processes in `except` (may be NULL) and their descendants are
 * left out. Empty if /proc is missing or belongs to another PID namespace. */
struct tree tree_scan(const struct tree *except);
/* Also leaves out the processes that `is_excepted` (may be NULL) names, and their descendants. */
struct tree tree_scan_except(const struct tree *except, bool (*is_excepted)(pid_t pid));
/* The descendants of another process. */
struct tree tree_scan_below(pid_t root);

/* Sends the signal once to each process. `group`, if not 0, is a process group that contains only descendants. It is
 * signalled as a whole, which includes members that were forked after the scan. */
void tree_signal(const struct tree *t, pid_t group, int signum);

/* Does this process, or the sudo or install.sh that runs it, lead the foreground process group of its terminal? An
 * interactive shell arranges that for each command, but a script does not. */
bool tree_is_own_job(void);

void tree_deinit(struct tree *t);

#endif
