/* SPDX-License-Identifier: Apache-2.0 */
/* force.h: `service postgres force`, and the file with which it and `adopt` permit a promotion that loses data. */
#ifndef P2POS_SUPERVISOR_POSTGRES_FORCE_H
#define P2POS_SUPERVISOR_POSTGRES_FORCE_H

#include "cli/supervisor/postgres/node.h"

int postgres_force(struct cli *c, const char *datadir);
/* Sets `forced_ms`, and `is_forced` and `is_chosen` of the copy. */
void pg_load_force(struct pg_node *n);
/* Leaves a command in effect that was given after pg_load_force(). */
void pg_end_force(struct pg_node *n);

#endif
