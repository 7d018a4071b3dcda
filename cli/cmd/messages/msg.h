/* SPDX-License-Identifier: Apache-2.0 */
/* msg.h: helpers for the MESSAGE objects that the daemon returns (rpc-methods.md). */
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
/* Says why this node's address works only in its own network. `code` is the value of `only_here`. */
const char *msg_explain_only_here(const char *code);

/* Reads an option that is a number from 1 to `max`. Without the option, `ret` is unchanged. Returns 0 or the exit
 * code. */
int msg_read_count(struct cli *c, const char *option, uint64_t max, uint64_t *ret);

/* Adds `body` to the parameters of msg.send, as text or in base64. Returns 0 or the exit code. */
int msg_put_body(struct cli *c, json_t *params, struct bytes body);

/* Says why messages for a peer wait. `queue` is the peer's entry in the result of msg.queue, or NULL. */
const char *msg_explain_wait(const json_t *queue);

/* Adds to `m`, an entry in the result of msg.send, its current `state`. If it is still queued, it also gets
 * `expires_at` and a `reason` that says why and until when, and the result is true. `queues` is the result of
 * msg.queue, or NULL. */
bool msg_update_state(struct cli *c, json_t *m, const json_t *queues);

/* Like rpc_try(), but repeats the call while the daemon is stopped, stopping or starting, until cli_clock_ms() reaches
 * `until`. The daemon may get the call twice. */
int msg_call_across_restart(
	struct cli *c, const char *method, json_t *take_params, int64_t until, json_t **ret, char *ret_reason);

/* Returns the events about the sent message `m` that a client has missed while it was disconnected, oldest first. It
 * may have seen some of them. */
json_t *msg_list_missed_events(struct cli *c, const json_t *m);

#endif
