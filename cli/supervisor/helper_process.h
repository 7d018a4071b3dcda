/* SPDX-License-Identifier: Apache-2.0 */
/* helper_process.h: the helper process, and the messages between it and the supervisor. Private to this folder. */
#ifndef P2POS_SUPERVISOR_HELPER_PROCESS_H
#define P2POS_SUPERVISOR_HELPER_PROCESS_H

#include "cli/supervisor/supervisor.h"
#include "proto/base/clock.h"

#define KILL_AGAIN_NS (10 * NS_PER_MS) /* SIGKILL is repeated, because a process can fork between scan and signal */
#define KILL_STUCK_NS (500 * NS_PER_MS) /* the interval once processes count as stuck */

struct helper_order {
	struct supervisor_deadlines deadlines;
	int signum; /* to forward; 0: none */
};

struct helper_report {
	enum { HELPER_STARTED, HELPER_LEFTOVERS, HELPER_STUCK, HELPER_DONE } kind;
	int error;                       /* HELPER_STARTED: 0 or an errno value */
	struct supervisor_result result; /* HELPER_DONE */
};

/* Runs in a fresh child that has all signals blocked. `fd` is a SOCK_SEQPACKET socket to the supervisor. */
_Noreturn void helper_run(struct supervisor *s, int fd);

#endif
