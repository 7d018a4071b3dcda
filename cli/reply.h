/* SPDX-License-Identifier: Apache-2.0 */
/* reply.h: calls whose replies are decoded with proto/view, and the error for an invalid reply. */
#ifndef P2POS_CLI_REPLY_H
#define P2POS_CLI_REPLY_H

#include "cli/ui/out.h"
#include "proto/view/node.h"

/* For the method and the text of the `struct view_error`. */
#define REPLY_INVALID_FORMAT "invalid reply from p2posd to %s: %s"

/* Prints the error, and returns CLI_PROTOCOL. */
int reply_fail(struct cli *c, const char *method, const struct view_error *error);

/* Returns the result, which the caller owns, or NULL after any error. Prints nothing. */
json_t *reply_try(struct cli *c, const char *method, json_t *take_params);

/* Like rpc_call(), for a call of which only the success matters. */
int reply_require(struct cli *c, const char *method, json_t *take_params);

/* Calls the method, and prints its result or the error. Returns the exit code. */
int reply_print(struct cli *c, const char *method, json_t *take_params, out_printer *print);

/* Like rpc_call(), each returns 0, or the exit code of an error that has been printed. After 0, `ret` needs its deinit
 * function. `peer` is a name or a peer id. */
int reply_fetch_status(struct cli *c, struct view_status *ret);
int reply_fetch_members(struct cli *c, struct view_members *ret);
int reply_fetch_member(struct cli *c, const char *peer, struct view_member_details *ret);

/* The result of node.status for a view. Refuses a daemon that lists no problems, because it would look healthy. */
int reply_fetch_verdict(struct cli *c, json_t **ret_status);

#endif
