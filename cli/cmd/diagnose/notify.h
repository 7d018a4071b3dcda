/* SPDX-License-Identifier: Apache-2.0 */
/* notify.h: what the two modes of `events --notify` share. */
#ifndef P2POS_CLI_CMD_DIAGNOSE_NOTIFY_H
#define P2POS_CLI_CMD_DIAGNOSE_NOTIFY_H

#include <jansson.h>

#include "cli/cli.h"

#define NOTIFY_RETRY_MS     2000 /* after a failure of the command; doubles up to the next */
#define NOTIFY_RETRY_MS_MAX 60000
#define NOTIFY_GATHER_MS    200 /* the events within this time cause one read */

/* Runs the command with the facts on its standard input and in its environment. Returns true if it succeeded. */
bool notify_run_command(struct cli *c, json_t *take_facts);

/* Implements --on members. Returns an exit code when the connection to the daemon fails. */
int notify_follow_members(struct cli *c);

#endif
