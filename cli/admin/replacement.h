/* SPDX-License-Identifier: Apache-2.0 */
/* replacement.h: recognizes a `member replace` that has already taken effect, so that it can be run again. */
#ifndef P2POS_CLI_ADMIN_REPLACEMENT_H
#define P2POS_CLI_ADMIN_REPLACEMENT_H

#include <jansson.h>

#include "cli/cli.h"

/* Returns the end state as parameters of member.plan, which the caller owns, or NULL if it has not been reached. */
json_t *replacement_find_done(struct cli *c);
/* For the successor of a voter, the one ID in `added`: sets `*ret_promoted` to `added` if it would get no vote
 * otherwise. Returns 0, or the exit code of a refusal that has been printed. */
int replacement_keep_vote(struct cli *c, json_t *added, json_t **ret_promoted);

#endif
