/* SPDX-License-Identifier: Apache-2.0 */
/* postmaster.h: the one server that `primary` has in its custody. Only that server may accept writes.
 *
 * It is either a child of this process, or a running standby that it has adopted (process/adopt.h). Both are
 * killed when the lease ends (process/process.h), and both get SIGQUIT from the kernel if this process dies.
 *
 * The state is global, because a signal handler begins the shutdown. */
#ifndef P2POS_SUPERVISOR_POSTGRES_POSTMASTER_H
#define P2POS_SUPERVISOR_POSTGRES_POSTMASTER_H

#include "cli/supervisor/postgres/server.h"

void postmaster_handle_signals(void);
/* Has the supervisor asked this process to stop? */
bool postmaster_must_stop(void);
bool postmaster_is_running(struct pg_server *s);

/* Takes the running server `only_pid` into custody. Returns false, without an error, if it could not be killed. */
bool postmaster_adopt(struct pg_server *s, const char *service);
/* Restarts the server as a child, in the role that its files give it, and waits until it accepts connections. */
bool postmaster_restart(struct pg_server *s);
/* Restarts it as a primary, provided that it is still on `timeline`. Does not wait for its crash recovery. */
bool postmaster_resume(struct pg_server *s, uint32_t timeline);
/* A fast shutdown, if a server is in custody. */
void postmaster_stop(struct pg_server *s);
/* Has a primary written its shutdown checkpoint? */
bool postmaster_has_shut_down(struct pg_server *s);

/* Remembers the logical subscribers that a stop must disconnect. Call it regularly, because a busy server may not answer
 * in the short time that the stop allows. */
void postmaster_note_subscribers(struct pg_server *s, int timeout_ms);

#endif
