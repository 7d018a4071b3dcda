/* SPDX-License-Identifier: Apache-2.0 */
/* adopt.h: adds a running server to a supervised command, so that it is killed with that command.
 *
 * If the command has a cgroup, the server is moved into it. Otherwise the helper notes the server's program and working
 * directory, and treats every process that has both as part of the command. Unlike the process tree, this still finds
 * the children after their parent has died. It suits a server that changes to a directory of its own and then forks. */
#ifndef P2POS_SUPERVISOR_PROCESS_ADOPT_H
#define P2POS_SUPERVISOR_PROCESS_ADOPT_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* Carries the request and the answer. A parent that is not a helper ignores it. */
#define ADOPT_SIGNAL SIGURG

struct adopted_file {
	uint64_t device, inode;
};

/* Zeroed: nothing is adopted. */
struct adopted {
	struct adopted_file program, directory;
};

/* For the command, which has this `name` in its process_opts. Blocks for ten seconds at most. Returns false if the
 * server might outlive the command. */
bool adopt_server(const char *name, pid_t pid);

/* For the helper. Returns false if it may not inspect or signal that process. */
bool adopted_identify(pid_t pid, struct adopted *ret);
/* Sends the signal, which may be 0, to each of the processes. Returns whether there is any. */
bool adopted_signal(const struct adopted *a, int signum);

#endif
