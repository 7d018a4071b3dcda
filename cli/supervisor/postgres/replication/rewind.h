/* SPDX-License-Identifier: Apache-2.0 */
/* rewind.h: pg_rewind, made safe against an interruption. Both functions need the lock. */
#ifndef P2POS_SUPERVISOR_POSTGRES_REWIND_H
#define P2POS_SUPERVISOR_POSTGRES_REWIND_H

#include "cli/supervisor/postgres/replication/node.h"

/* PG_REWIND of proto/service/postgres/machine.h, from the recorded primary at `upstream`. */
enum pg_outcome pg_rewind_copy(struct pg_node *n, const char *upstream);
/* Completes a rewind that has begun. Fails if it was interrupted. */
bool pg_finish_rewind(struct pg_server *s);

#endif
