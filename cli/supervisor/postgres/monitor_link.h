/* SPDX-License-Identifier: Apache-2.0 */
/* monitor_link.h: the supervisor's side of monitor.h. It keeps that process running, and never blocks.
 *
 * Poll `fd` for POLLIN until `wakeup`, then call monitor_link_step(). Times are on the clock of process_now(). */
#ifndef P2POS_SUPERVISOR_POSTGRES_MONITOR_LINK_H
#define P2POS_SUPERVISOR_POSTGRES_MONITOR_LINK_H

#include <sys/types.h>

#include "cli/cli.h"
#include "proto/service/postgres/status.h"

struct monitor_link {
	int fd; /* may be -1 */
	int64_t wakeup;
	struct pg_status status;

	/* Private. */
	char **argv;
	pid_t pid;
};

/* `argv` is borrowed until monitor_link_deinit(). If it is NULL, the link does nothing. */
void monitor_link_init(struct monitor_link *l, char **argv);
void monitor_link_deinit(struct monitor_link *l);
/* Returns true if `status` is new. May be called at any time. */
bool monitor_link_step(struct monitor_link *l, const struct cli *c);

#endif
