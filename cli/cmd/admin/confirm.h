/* SPDX-License-Identifier: Apache-2.0 */
/* confirm.h: a revocation or a rekey succeeds only if a quorum has confirmed it, even with --force. Until then, the
 * other members may still accept the old key. */
#ifndef P2POS_CLI_CMD_CONFIRM_H
#define P2POS_CLI_CMD_CONFIRM_H

#include <jansson.h>

#include "cli/cli.h"

/* Has a quorum confirm the node's snapshot, unless `published` shows that already. That is a result of member.publish,
 * which is updated, or NULL. `what` names the change. Returns 0, or the exit code after printing the error. */
int confirm_require(struct cli *c, const char *what, json_t *published);
/* Prints that the change is in force only on this node, and returns CLI_TEMPFAIL. */
int confirm_fail(struct cli *c, const char *what, const char *detail, const char *why);

#endif
