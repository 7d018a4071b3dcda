/* SPDX-License-Identifier: Apache-2.0 */
/* keeper.h: a command that runs until a moment and not longer, whatever becomes of its parent.
 *
 * The command runs in a process group of its own, under a small process that does nothing but mind
 * the clock. When the time is over, when it is told to, and when the parent is gone, it ends the
 * command and everything that the command started, also what made itself a daemon. */
#ifndef P2POS_CLI_KEEPER_H
#define P2POS_CLI_KEEPER_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct keeper {
	pid_t pid;
	int fd; /* readable once all of it has ended; -1: nothing runs */
	bool was_cut; /* after keeper_wait(): the time was over before the command was */
};

/* Both on CLOCK_BOOTTIME, in nanoseconds: SIGTERM then, and SIGKILL at the latest then. */
struct keeper_times {
	int64_t term_at, kill_at;
};

int64_t keeper_now(void);

/* Starts `argv` with our own standard files. 0, or P2P_ERR_IO. */
int keeper_start(struct keeper *k, char *const *argv, struct keeper_times t);
/* New times; a term_at that has passed ends the command now. */
void keeper_set(struct keeper *k, struct keeper_times t);
/* Waits for the end. The exit code of the command, 128 + its signal, 126 or 127 when it could not be run. */
int keeper_wait(struct keeper *k);

#endif
