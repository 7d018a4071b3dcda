/* SPDX-License-Identifier: Apache-2.0 */
/* monitor.h: `service postgres monitor` observes the local copy and keeps its replication slots.
 *
 * It is a process of its own, so that a slow query delays neither the supervisor nor the primary. It sends a line of
 * proto/service/postgres/status.h whenever that changes, and ends when its standard output is closed. The supervisor
 * logs any other line, which must be sent with one write. */
#ifndef P2POS_SUPERVISOR_POSTGRES_MONITOR_H
#define P2POS_SUPERVISOR_POSTGRES_MONITOR_H

#include "cli/supervisor/postgres/node.h"

/* In DATADIR.p2pos. */
#define PG_SERVICE_FILE     "service"     /* the name of the service, for `rebuild` */
#define PG_WAL_MISSING_FILE "wal-missing" /* the position whose WAL the primary has removed */

bool pg_do_monitor(struct pg_node *n);
/* Has the monitor found that the copy cannot get beyond `copy.position`? */
bool pg_lacks_wal(struct pg_node *n);

#endif
