/* SPDX-License-Identifier: Apache-2.0 */
/* heartbeat.h: how `primary` tells `check` that the database works.
 *
 * `primary` has a connection that outlasts a shortage of connections, and knows when it restarts the server. It writes
 * until when the check may pass. If it blocks, on a hung disk for example, that time passes. */
#ifndef P2POS_SUPERVISOR_POSTGRES_HEARTBEAT_H
#define P2POS_SUPERVISOR_POSTGRES_HEARTBEAT_H

#include "cli/supervisor/postgres/node.h"

/* `fd` is the locked file `primary`. `until_ms` is on the clock of cli_clock_ms(), or 0 before the promotion.
 * `reason` is what the check says after that time. */
void pg_heartbeat_write(const struct pg_node *n, int fd, int64_t until_ms, const char *reason);
bool pg_heartbeat_has_expired(struct pg_node *n);

#endif
