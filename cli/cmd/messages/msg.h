/* SPDX-License-Identifier: Apache-2.0 */
/* msg.h: helpers for the MESSAGE objects that the daemon returns (rpc-methods.md). */
#ifndef P2POS_CLI_CMD_MSG_H
#define P2POS_CLI_CMD_MSG_H

#include <jansson.h>
#include <signal.h>

#include "cli/cli.h"
#include "proto/base/buf.h"
#include "proto/view/message.h"

/* Appends the decoded body of a message. */
int msg_body(const json_t *m, struct buf *out);

/* Appends the decoded base64 field `key`. Returns false if it is missing or empty. */
bool msg_decode(const json_t *m, const char *key, struct buf *out);

/* Returns the reply from which `ret` borrows, which the caller owns; or NULL, without printing an error. */
json_t *msg_fetch(struct cli *c, const char *id, struct view_message *ret);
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

/* The text is the last argument. "-" or no text means standard input, and "@FILE" means a file. Sets the number of
 * arguments that are recipients. Returns 0 or the exit code. */
int msg_read_body(struct cli *c, struct buf *out, int *ret_receivers);
/* Adds `body` to the parameters of msg.send, as text or in base64. Returns 0 or the exit code. */
int msg_put_body(struct cli *c, json_t *params, struct bytes body);

/* Uploads --file and offers it. `to` and `life_s` are as in file.send; the latter may be NULL. If `caught_signal` is
 * set by then, the offers are cancelled. Returns 0 or the exit code. */
struct file_upload;
int msg_offer_file(struct cli *c, struct file_upload *file, json_t *to, json_t *life_s,
	const volatile sig_atomic_t *caught_signal);

/* Signs and submits the message that the parameters of msg.send describe. Returns 0 or the exit code. */
struct admin;
int msg_send_signed(struct cli *c, const json_t *params, const struct admin *a, json_t **ret);

/* Describes the state of the `file` of the message `m` for a table. The text is in `to`. */
const char *msg_describe_file_state(const json_t *m, const json_t *file, struct buf *to);

#define MSG_CANCEL_MS 90000 /* the daemon waits for the mailbox nodes and the recipient */

#define MSG_CLOCKS_DIFFER " by the recipient's clock, which is ahead of the sender's; check both clocks"

/* Says why messages for a peer wait. `queue` is the peer's entry in the result of msg.queue, or NULL. */
const char *msg_explain_wait(const json_t *queue);

/* Adds to `m`, an entry in the result of msg.send, its current `state`. If it is still queued, it also gets
 * `expires_at` and a `reason` that says why and until when, and the result is true. A command also gets its `command`.
 * `queues` is the result of msg.queue, or NULL. */
bool msg_update_state(struct cli *c, json_t *m, const json_t *queues);

/* Like rpc_try(), but repeats the call while the daemon is stopped, stopping or starting, until cli_clock_ms() reaches
 * `until`. The daemon may get the call twice. */
int msg_call_across_restart(
	struct cli *c, const char *method, json_t *take_params, int64_t until, json_t **ret, char *ret_reason);

/* Returns the events about the sent message `m` that a client has missed while it was disconnected, oldest first. It
 * may have seen some of them. */
json_t *msg_list_missed_events(struct cli *c, const json_t *m);

/* Asks the recipients for the current states of the sent commands among `messages`. Returns true if it did, so that
 * the caller should fetch them again. It sets `unhandled` in each command for whose topic no handler runs. With
 * `warns`, it names the recipients that did not respond. */
bool msg_refresh_commands(struct cli *c, const json_t *messages, bool warns);
/* Gives the handlers a moment to check the delivered commands among `messages`, the entries in the result of msg.send.
 * A rejected one is printed, and gets the `outcome` "failed". A missing handler gets a note. */
void msg_report_rejections(struct cli *c, const json_t *messages);
/* Why messages to that peer wait, according to the result of msg.queue. */
const char *msg_explain_delay(const json_t *queues, const char *peer);
void msg_note_unhandled(struct cli *c, const json_t *m, const char *topic);
/* Returns the state of a command for people, as in "running (2 attempts)", or NULL if `m` has none. */
#define MSG_COMMAND_TEXT_SIZE 64
const char *msg_describe_command(const json_t *m, char to[MSG_COMMAND_TEXT_SIZE]);

/* msg_answer.c. `m` is an entry in the result of msg.send. */
bool msg_has_outcome(const json_t *m, const char *outcome);
json_t *msg_output_to_json(struct bytes output);
/* Sets `stdout` and `stderr` to the outputs that the message `result` has beside its body. */
void msg_copy_outputs(json_t *m, const json_t *result);
/* Sets `command`, and `attempts` after a success. */
void msg_copy_command(struct cli *c, json_t *m);
/* Returns the outcome and the output of the stored message `command`, in the fields of such an entry, or NULL. */
json_t *msg_fetch_result(struct cli *c, const json_t *command);
void msg_print_answer(struct cli *c, const json_t *m);

/* msg_result.c. A result is the ID of a message, the number of the attempt, and the parameters of msg.finish. */
struct outcome;
json_t *msg_make_result(const json_t *message, long long attempt, const struct outcome *o);
/* Writes --result-file, if that is given. A failure is only noted, because the daemon may still get the result. */
void msg_save_result(struct cli *c, const json_t *result);
/* Calls msg.finish, for up to `wait_ms` if the daemon is restarting, and then deletes --result-file. Returns 0, or the
 * exit code without printing an error. */
int msg_send_result(struct cli *c, json_t *result, int64_t wait_ms, char ret_reason[32]);
/* Sends the result that an earlier process has left in --result-file. Returns 0 or the exit code. */
int msg_recover_result(struct cli *c);

#endif
