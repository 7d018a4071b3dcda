/* SPDX-License-Identifier: Apache-2.0 */
/* force.h: the file with which `service postgres force` and `adopt` permit a promotion that loses data. */
#ifndef P2POS_SUPERVISOR_POSTGRES_FORCE_H
#define P2POS_SUPERVISOR_POSTGRES_FORCE_H

#include "cli/supervisor/postgres/replication/node.h"

#define PG_FORCE_FILE    "force" /* it is empty, unless `adopt` has written it */
#define PG_FORCE_MINUTES 10

/* The permission lasts only until another record than the loaded one is stored. */
bool pg_give_force(struct pg_node *n);
/* Sets `forced_ms` and `forced_record`, and `is_forced` and `is_chosen` of the copy. */
void pg_load_force(struct pg_node *n);
/* Leaves a command in effect that was given after pg_load_force(). */
void pg_end_force(struct pg_node *n);

#endif
