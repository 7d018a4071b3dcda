/* SPDX-License-Identifier: Apache-2.0 */
/* replacement.h: recognizes a `member replace` that has already taken effect, so that it can be run again. */
#ifndef P2POS_CLI_ADMIN_REPLACEMENT_H
#define P2POS_CLI_ADMIN_REPLACEMENT_H

#include <jansson.h>

#include "cli/cli.h"

/* Returns the end state as parameters of member.plan, which the caller owns, or NULL if it has not been reached. */
json_t *replacement_find_done(struct cli *c);
/* Returns whether the successor, the one ID in `added`, would get no vote although it has no pending invitation. */
bool replacement_needs_promotion(struct cli *c, json_t *added);

#endif
