/* SPDX-License-Identifier: Apache-2.0 */
/* inventory.h: scans every database of a copy for proto/service/postgres/software.h. It blocks.
 *
 * The server itself looks for the files. It loads no library, because that would run its code on the primary. */
#ifndef P2POS_SUPERVISOR_POSTGRES_INVENTORY_H
#define P2POS_SUPERVISOR_POSTGRES_INVENTORY_H

#include "cli/supervisor/postgres/server/server.h"
#include "proto/service/postgres/software.h"

/* Adds to `own`, and replaces the session. Returns false if the server is not open or has no free connection.
 * Otherwise the server's error says why the result is incomplete, if it is. */
bool pg_take_inventory(struct pg_server *s, struct pg_inventory *own);

#endif
