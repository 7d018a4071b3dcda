/* SPDX-License-Identifier: Apache-2.0 */
/* leftover.h: describes the processes that a command has left behind, and tells a server from a harmless one. */
#ifndef P2POS_SUPERVISOR_PROCESS_LEFTOVER_H
#define P2POS_SUPERVISOR_PROCESS_LEFTOVER_H

#include "cli/process/tree.h"

#define LEFTOVER_NAME_SIZE 16 /* as in the kernel */

/* Zeroed is none. */
struct leftover {
	char name[LEFTOVER_NAME_SIZE]; /* in printable ASCII */
	unsigned port;                 /* TCP or UDP, on which other hosts can reach it; 0: it is no server */
};

/* Returns the first server among the processes, or else the first process. It reads much of /proc, so only a helper
 * process may call it. */
struct leftover leftover_identify(const struct tree *t);

/* Is it one of the helpers that gpg, ssh and D-Bus start for later calls? They have no work of their own. */
bool leftover_is_agent(pid_t pid);

#endif
