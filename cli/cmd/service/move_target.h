/* SPDX-License-Identifier: Apache-2.0 */
/* move_target.h: `service move` waits for a target that is about to become a ready standby. */
#ifndef P2POS_CLI_CMD_SERVICE_MOVE_TARGET_H
#define P2POS_CLI_CMD_SERVICE_MOVE_TARGET_H

#include <jansson.h>

#include "cli/cli.h"

#define MOVE_MS 120000 /* default of --timeout for move: a stop, and the default --start-timeout */

/* Calls service.move, but first waits until `until_ms` while the target starts or catches up. `target` may be NULL for
 * any standby. Returns 0 with the result, which the caller owns, or the exit code of an error that has been printed. */
int move_when_ready(struct cli *c, const char *name, const char *target, int64_t until_ms, json_t **ret);

#endif
