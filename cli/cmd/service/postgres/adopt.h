/* SPDX-License-Identifier: Apache-2.0 */
/* adopt.h: `service postgres adopt` makes the local copy the database, and gives up what only other copies have.
 *
 * The command does not touch the server. It writes "adopt" to DATADIR.p2pos/force, which lets this copy win the next
 * election, and causes that election by stopping and starting the service. The marker counts only while the
 * command has an exclusive lock on DATADIR.p2pos/adopt, so it cannot decide a later failover. */
#ifndef P2POS_SUPERVISOR_POSTGRES_ADMIN_ADOPT_H
#define P2POS_SUPERVISOR_POSTGRES_ADMIN_ADOPT_H

#include "cli/cli.h"

/* Returns the exit code. It is 0 only if the copy is the service's primary and can commit. */
int postgres_adopt(struct cli *c, const char *datadir);

#endif
