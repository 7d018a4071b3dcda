/* SPDX-License-Identifier: Apache-2.0 */
/* older_daemon.h: the safety checks for a daemon of an earlier release, which lacks node.check and the safe drain.
 *
 * A package upgrade replaces p2posctl before the daemon restarts, and that restart is what a drain prepares. So
 * p2posctl collects the facts over RPC, and applies the daemon's own rules from proto/diagnose.
 * Each function returns 0, or the exit code of an error that has been printed. */
#ifndef P2POS_CLI_OLDER_DAEMON_H
#define P2POS_CLI_OLDER_DAEMON_H

#include <jansson.h>

#include "cli/cli.h"
#include "proto/diagnose/consequences.h"

int older_daemon_detect(struct cli *c, bool *ret_is_older);

/* The parameter `force` for --force. Without the option it is NULL, because an earlier release refuses the parameter.
 */
json_t *older_daemon_force(const struct cli *c);

/* Returns a new object with the fields `safe`, `reason` and `consequences` of node.check, and with `warnings`. */
int older_daemon_check(struct cli *c, enum operation_kind kind, json_t **ret_result);

/* Acts like node.drain with `safe`. A timeout of 0 means no limit. */
int older_daemon_drain(struct cli *c, enum operation_kind kind, int64_t timeout_ms, json_t **ret_result);

#endif
