/* SPDX-License-Identifier: Apache-2.0 */
/* invite.h: who came by an invitation, for `member approve --invite`. */
#ifndef P2POS_CLI_CMD_INVITE_H
#define P2POS_CLI_CMD_INVITE_H

#include <jansson.h>

#include "cli/cli.h"

/* The ids of those who ask by the invitation `id` (a beginning will do): 0 with `ret`, an array owned by the
 * caller; or the exit code, also when there are more than it was made for. */
int invite_list_requests(struct cli *c, const char *id, json_t **ret);

#endif
