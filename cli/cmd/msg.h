/* SPDX-License-Identifier: Apache-2.0 */
/* msg.h: messages as the daemon gives them (MESSAGE of proto/rpc/README.md). */
#ifndef P2POS_CLI_CMD_MSG_H
#define P2POS_CLI_CMD_MSG_H

#include <jansson.h>

#include "cli/cli.h"
#include "proto/base/buf.h"

/* Appends the bytes of its body. */
int msg_body(const json_t *m, struct buf *out);

/* Fetches the message `id` and appends its body. Returns false if that fails, without printing an error. */
bool msg_fetch_body(struct cli *c, const char *id, struct buf *out);

/* All of it, for people. */
void msg_print(struct cli *c, const json_t *m);

/* Fingerprint and words of a key, for two people to compare. */
void msg_print_key(const json_t *o);

/* Reads an option that is a number from 1 to `max`. Without the option, `ret` is unchanged. 0 or the exit code. */
int msg_read_count(struct cli *c, const char *option, uint64_t max, uint64_t *ret);

/* Body and options of a new message as parameters of msg.send. 0 or the exit code. */
int msg_put_body(struct cli *c, json_t *params, struct bytes body);

#endif
