/* SPDX-License-Identifier: Apache-2.0 */
/* caller.h: finds the shell or program that has started this command. */
#ifndef P2POS_CLI_PROCESS_CALLER_H
#define P2POS_CLI_PROCESS_CALLER_H

#include "proto/base/buf.h"

struct caller {
	long pid;
	long child; /* this process, or its outermost wrapper; a shell gives its own ID to its last command */
};

/* Skips subshells, and wrappers such as sudo, which have `word` among their arguments like this command. */
struct caller caller_find(const char *word);

/* Reads /proc/PID/NAME. The text is empty if that fails. */
struct buf caller_read_file(long pid, const char *name);

#endif
