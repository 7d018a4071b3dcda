/* SPDX-License-Identifier: Apache-2.0 */
/* postmaster.h: the driver's side of lease_guard.h. It starts and stops the server that is in custody.
 *
 * While there is one, `only_pid` names it, so no query can reach a server that the lease does not cover. */
#ifndef P2POS_SUPERVISOR_POSTGRES_POSTMASTER_H
#define P2POS_SUPERVISOR_POSTGRES_POSTMASTER_H

#include "cli/supervisor/postgres/server/server.h"

struct postmaster {
	struct pg_server *server;
	int fd;                 /* to the custodian; -1: none */
	bool must_stop;         /* as of the last call; also if the custodian has ended */
	struct buf senders;     /* a line for each WAL sender that matters in a stop: its process id and its kind */
};

bool postmaster_is_running(struct postmaster *p);
/* Takes a running server into custody. Returns false, without an error, if it could not be killed. */
bool postmaster_adopt(struct postmaster *p, pid_t pid);
/* These two stop whatever runs, and do not wait for the new server to open. */
bool postmaster_start_standby(struct postmaster *p);
bool postmaster_start_primary(struct postmaster *p, uint32_t timeline);
/* Keeps `pg_ctl restart` from repeating the options that were meant for one start. */
bool postmaster_forget_options(struct pg_server *s);
/* A fast shutdown. Once one of the `successors` has all WAL, it no longer waits for the other standbys. */
void postmaster_stop(struct postmaster *p, const struct pg_set *successors);
/* Lets the custodian exit. */
void postmaster_release(struct postmaster *p);
/* Has a primary written its shutdown checkpoint? */
bool postmaster_has_shut_down(struct pg_server *s);

/* Remembers the logical subscribers that a stop must disconnect. Call it regularly, because a busy server may not
 * answer in the short time that the stop allows. */
void postmaster_note_subscribers(struct postmaster *p, int timeout_ms);

#endif
