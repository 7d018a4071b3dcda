/* SPDX-License-Identifier: Apache-2.0 */
/* lease_guard.h: the process that ties a server to the lease. Only a server in its custody may accept writes.
 *
 *   supervisor ── helper ── custodian ── PostgreSQL
 *            └─── driver ······┘
 *
 * The custodian is the service's command (process/process.h), so the helper kills it and its server when the lease
 * ends, whatever the driver does. The server is either its child, or a running standby that it has adopted
 * (process/adopt.h). Both get SIGQUIT from the kernel when the custodian exits, which it does when the driver closes
 * its socket or dies. The custodian decides nothing, except that it begins a shutdown if the driver does not. */
#ifndef P2POS_SUPERVISOR_POSTGRES_LEASE_GUARD_H
#define P2POS_SUPERVISOR_POSTGRES_LEASE_GUARD_H

#include "cli/supervisor/postgres/server/server.h"

#define CUSTODIAN_GRACE_MS 200 /* between SIGTERM and that shutdown */

struct custodian_request {
	enum { CUSTODIAN_SIGNAL, CUSTODIAN_ADOPT, CUSTODIAN_SPAWN } kind;
	int signum;                  /* to send; 0 only asks for the reply */
	pid_t pid;                   /* to adopt */
	char setting[PATH_MAX + 16]; /* these two are for the command line of a new server */
	struct pg_minimums minimums;
};

struct custodian_reply {
	pid_t pid;      /* of the server in custody; 0: none */
	bool must_stop; /* the service stops, or the lease is about to end */
	char error[2 * PG_REASON_SIZE];
};

struct custodian_opts {
	const char *service, *datadir;
	int fd; /* a SOCK_SEQPACKET socket */
};

/* For process_opts.function, with a struct custodian_opts. */
int custodian_run(const void *opts);

#endif
