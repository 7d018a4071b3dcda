/* SPDX-License-Identifier: Apache-2.0 */
/* postgres_copies.h: what `service show` and `service move` say about the copies of a PostgreSQL service. */
#ifndef P2POS_CLI_CMD_SERVICE_POSTGRES_COPIES_H
#define P2POS_CLI_CMD_SERVICE_POSTGRES_COPIES_H

#include <jansson.h>

#include "cli/cli.h"
#include "proto/view/service.h"

/* Prints a table and the problems. Prints nothing if no candidate of `service` reports a copy. */
void postgres_print_copies(struct cli *c, const json_t *service);
/* Warns if a move of this service would stop a logical subscriber. With failover slots, it also waits until a slot
 * that was just created has had time to make the standbys unready. */
void postgres_warn_of_move(struct cli *c, const char *name);
/* Only the wait for slots. `holder` may be NULL. */
void postgres_await_slots(const struct view_candidate *holder);
/* Before a restart of a running primary: waits until its report covers a file that was just changed. */
void postgres_await_checks(struct cli *c, const char *name);

#endif
