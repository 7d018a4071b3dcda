/* SPDX-License-Identifier: Apache-2.0 */
/* cgroup.h: a cgroup (v2) for one supervised command.
 *
 * It is created below the caller's own cgroup, so a systemd unit still owns, limits and stops the command. Writing to
 * cgroup.kill (Linux 5.14) kills every process in it, whatever user it runs as. The kernel checks permissions when the
 * file is opened, so the open descriptor also works in the sandboxed daemon. */
#ifndef P2POS_SUPERVISOR_PROCESS_CGROUP_H
#define P2POS_SUPERVISOR_PROCESS_CGROUP_H

#include <stdbool.h>
#include <sys/types.h>

struct cgroup {
	char *path;    /* owned; NULL: there is no cgroup, and the functions below do nothing */
	int kill_fd;   /* cgroup.kill, open for writing */
	int events_fd; /* cgroup.events, open for reading */
};

#define CGROUP_NONE ((struct cgroup){NULL, -1, -1})

/* Does this process belong to an instance of p2pos-service@? This also works with cgroup v1. */
bool cgroup_is_service_unit(void);
/* The same for p2pos-handler@ and p2pos-shell. */
bool cgroup_is_handler_unit(void);

/* Moves this process and its descendants from their unit to a new systemd scope, so that they outlive the unit. It
 * needs root. Returns false if any of them may have stayed. */
bool cgroup_move_to_scope(void);

/* Creates the cgroup "p2pos-lease-PID-NAME", and removes empty ones that killed supervisors left beside it.
 * Returns CGROUP_NONE if the kernel, the mounts or the permissions do not allow it. */
struct cgroup cgroup_create(const char *name);

/* Moves a process into it. Returns 0 or an errno value. */
int cgroup_add(const struct cgroup *g, pid_t pid);

/* For a supervised command: moves a running process and its descendants into the command's own cgroup, so that they
 * are killed with it. Returns false if there is no such cgroup, or if any of them may have stayed outside. */
bool cgroup_adopt(const char *name, pid_t pid);

void cgroup_kill(const struct cgroup *g);
/* Kills its processes, and moves those that are blocked in the kernel to the parent cgroup. They die when they wake. */
void cgroup_evict_killed(const struct cgroup *g);
bool cgroup_is_populated(const struct cgroup *g);

/* Removes the cgroup if it is empty, closes the descriptors and leaves CGROUP_NONE. */
void cgroup_remove(struct cgroup *g);

#endif
