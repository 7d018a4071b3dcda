/* SPDX-License-Identifier: Apache-2.0 */
/* peer_select.h: resolves the peers named on the command line. An id may be given in full, as a prefix, or abbreviated
 * as in tables (proto/p2pos/short_id.h). */
#ifndef P2POS_CLI_ADMIN_PEER_SELECT_H
#define P2POS_CLI_ADMIN_PEER_SELECT_H

#include <jansson.h>

#include "cli/cli.h"

/* Expands the command's arguments to the full ids of members. Names and arguments
 * without a match are left for the daemon to resolve. An ambiguous argument is an error that lists the candidates.
 * Returns 0 and an array that the caller owns, or the exit code. */
int peer_select_members(struct cli *c, json_t **ret);
/* Like peer_select_members(), for an array of objects with a `peer_id`. */
int peer_select_from(struct cli *c, const json_t *peers, json_t **ret);
/* Like peer_select_members(), for pending join requests, which may also be given by name. A name is the peer's own
 * claim, so the ID that it stands for is printed. A name that matches several requests, or also a member, is
 * refused. */
int peer_select_requests(struct cli *c, json_t **ret);
/* Returns 0, or the exit code if one of the `ids` asks to join under the name of an offline member, which would stay.
 */
int peer_select_refuse_rebuilt(struct cli *c, const json_t *ids);
/* Resolves the arguments of `member replace` to two arrays of one ID each. Without a second argument, the member must
 * be offline, and exactly one join request must have its name. */
int peer_select_replacement(struct cli *c, json_t **ret_removed, json_t **ret_added, bool *ret_is_non_voting);

/* Returns the command that replaces the offline member called `name`, as a hint in `to`; NULL if `members` has none. */
#define PEER_SELECT_HINT_SIZE 192
const char *peer_select_advise_replacement(const json_t *members, const char *name, char to[PEER_SELECT_HINT_SIZE]);

#endif
