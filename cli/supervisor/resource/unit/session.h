/* SPDX-License-Identifier: Apache-2.0 */
/* session.h: finds work that has left a unit's cgroup through pam_systemd. Private to cli/supervisor/unit.
 *
 * PROCESS_NO_SESSION prevents that, unless a program clears the environment first, as in `sudo su -`. */
#ifndef P2POS_SUPERVISOR_UNIT_SESSION_H
#define P2POS_SUPERVISOR_UNIT_SESSION_H

#include <sys/types.h>

/* Calls `on_scope` for each process at or below `pid` that is in a session of su, runuser or sudo. */
void unit_find_sessions(pid_t pid, void (*on_scope)(void *arg, const char *name), void *arg);

#endif
