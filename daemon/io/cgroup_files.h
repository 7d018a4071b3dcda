/* SPDX-License-Identifier: Apache-2.0 */
/* cgroup_files.h: kills a cgroup through descriptors that a client opened.
 *
 * The daemon's sandbox hides cgroups and other users' processes. An open cgroup.kill needs neither. No call blocks. */
#ifndef P2POS_IO_CGROUP_FILES_H
#define P2POS_IO_CGROUP_FILES_H

#include <stdbool.h>

struct cgroup_files {
	int kill_fd;   /* cgroup.kill; -1: none */
	int events_fd; /* cgroup.events; -1: none */
};

#define CGROUP_FILES_NONE ((struct cgroup_files){-1, -1})

/* Are both descriptors what their names say? cgroup_files_kill() requires it, or CGROUP_FILES_NONE. */
bool cgroup_files_are_valid(const struct cgroup_files *g);

/* Sends SIGKILL to every process in the cgroup. Returns whether it had any, so false confirms that it is empty. */
bool cgroup_files_kill(const struct cgroup_files *g);

/* Leaves CGROUP_FILES_NONE. */
void cgroup_files_close(struct cgroup_files *g);

#endif
