/* SPDX-License-Identifier: Apache-2.0 */
/* unverified.h: keeps a change from admitting a peer on the strength of its own claims.
 *
 * Any host can ask to join under any name, and can generate a key that matches a short prefix of a peer ID. So a new
 * member needs one of these: the operator has typed its peer ID, it has a valid invitation, or a prompt shows its ID.
 */
#ifndef P2POS_CLI_ADMIN_UNVERIFIED_H
#define P2POS_CLI_ADMIN_UNVERIFIED_H

#include <jansson.h>

#include "cli/cli.h"

/* `typed` has the words with which the operator has selected the new members of `plan`, a result of member.plan.
 * Returns 0, or the exit code after an error. */
int unverified_refuse(struct cli *c, const json_t *typed, const json_t *plan);

#endif
