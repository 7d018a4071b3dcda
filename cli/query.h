/* SPDX-License-Identifier: Apache-2.0 */
/* query.h: calls whose decoded result borrows from the reply.
 * Like rpc_call(), each returns 0, or the exit code of an error that has been printed. After 0, the caller owns
 * `*ret_reply`. */
#ifndef P2POS_CLI_QUERY_H
#define P2POS_CLI_QUERY_H

#include "cli/cli.h"
#include "proto/view/membership.h"
#include "proto/view/message.h"

int query_history(struct cli *c, json_t **ret_reply, struct view_history *ret);
int query_requests(struct cli *c, json_t **ret_reply, struct view_requests *ret);
int query_export(struct cli *c, json_t **ret_reply, struct view_export *ret);
int query_plan(struct cli *c, json_t *take_params, json_t **ret_reply, struct view_plan *ret);
int query_receivers(struct cli *c, json_t *take_params, json_t **ret_reply, struct view_receivers *ret);

#endif
