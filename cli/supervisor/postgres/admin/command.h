/* SPDX-License-Identifier: Apache-2.0 */
/* command.h: the operator's commands for a PostgreSQL copy. */
#ifndef P2POS_SUPERVISOR_POSTGRES_ADMIN_COMMAND_H
#define P2POS_SUPERVISOR_POSTGRES_ADMIN_COMMAND_H

#include "cli/cli.h"
#include "proto/service/definition.h"

/* `service postgres` and its actions. They return the exit code. */
int cmd_service_postgres(struct cli *c);
int postgres_rebuild(struct cli *c, const char *datadir);
int postgres_force(struct cli *c, const char *datadir);

/* Prints each prerequisite that is not met, with its fix. Blocks for a few seconds at most.
 * With `is_adding`, one that an operator may have left unmet on purpose is only a warning.
 * Returns 0, or the exit code of an error that has been printed. */
int postgres_verify(struct cli *c, const char *datadir, const struct definition *d, bool is_adding);

#endif
