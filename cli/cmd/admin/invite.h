/* SPDX-License-Identifier: Apache-2.0 */
/* invite.h: finds the join requests that used an invitation, for `member approve --invite`. */
#ifndef P2POS_CLI_CMD_INVITE_H
#define P2POS_CLI_CMD_INVITE_H

#include <jansson.h>

#include "cli/cli.h"

/* `id` may be a prefix. Returns 0 and an array of peer ids that the caller owns, or the exit code. More requests than
 * the invitation allows are an error. */
int invite_list_requests(struct cli *c, const char *id, json_t **ret);

#endif
