/* SPDX-License-Identifier: Apache-2.0 */
/* peer_select.h: peers of a list of the daemon, named as people name them: in full, by a beginning, or as a
 * table shortens them (proto/p2pos/short_id.h). */
#ifndef P2POS_CLI_ADMIN_PEER_SELECT_H
#define P2POS_CLI_ADMIN_PEER_SELECT_H

#include <jansson.h>

#include "cli/cli.h"

/* The words of the command as full ids, out of the array `list` in the answer to `method`. A name, and
 * what fits nobody there, stays as it is, for the daemon to judge; what fits several is refused with their ids.
 * 0 with `ret` (owned by the caller), or the exit code. */
int peer_select_by_rpc(struct cli *c, const char *method, const char *list, json_t **ret);
/* The same out of an array of objects with a `peer_id`. */
int peer_select_from(struct cli *c, const json_t *peers, json_t **ret);
/* The same for pending join requests, which may also be given by name. A name is the peer's own claim, so the ID that it
 * stands for is printed, and a name that fits several requests, or also a member, is refused. */
int peer_select_requests(struct cli *c, json_t **ret);

#endif
