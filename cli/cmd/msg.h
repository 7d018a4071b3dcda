/* SPDX-License-Identifier: Apache-2.0 */
/* msg.h: helpers for the MESSAGE objects that the daemon returns (proto/rpc/README.md). */
#ifndef P2POS_CLI_CMD_MSG_H
#define P2POS_CLI_CMD_MSG_H

#include <jansson.h>

#include "cli/cli.h"
#include "proto/base/buf.h"

/* Appends the decoded body of a message. */
int msg_body(const json_t *m, struct buf *out);

/* Fetches the message `id` and appends its body. Returns false if that fails, without printing an error. */
bool msg_fetch_body(struct cli *c, const char *id, struct buf *out);

/* Prints the headers and the escaped body of a message. */
void msg_print(struct cli *c, const json_t *m);

/* Prints the fingerprint of a key and its word form, for verification by hand. */
void msg_print_key(const json_t *o);

/* Reads an option that is a number from 1 to `max`. Without the option, `ret` is unchanged. Returns 0 or the exit
 * code. */
int msg_read_count(struct cli *c, const char *option, uint64_t max, uint64_t *ret);

/* Adds `body` to the parameters of msg.send, as text or in base64. Returns 0 or the exit code. */
int msg_put_body(struct cli *c, json_t *params, struct bytes body);

#endif
