/* SPDX-License-Identifier: Apache-2.0 */
/* outcome.h: the result of a handler, how it is reported to the sender, and which file a command refers to.
 *
 * A report is a message with the topic OUTCOME_TOPIC. It is not a reply, because senders of earlier releases take
 * every reply as success. Its body is one line, followed by the end of the handler's output:
 *
 *     ok|retrying|failed exit=N attempt=N id=MESSAGE-ID */
#ifndef P2POS_MESSAGES_OUTCOME_H
#define P2POS_MESSAGES_OUTCOME_H

#include "proto/messages/command.h"
#include "proto/messages/file.h"
#include "proto/messages/message.h"

#define OUTCOME_TOPIC            "p2pos.outcome"
#define OUTCOME_REPLY_TYPE       "text/plain; exit=0"         /* of a reply that is a handler's output */
#define OUTCOME_FILE_TYPE        "application/vnd.p2pos.file" /* of a command whose body is a file offer */
#define OUTCOME_PIN_TYPE         "text/plain; root="          /* followed by the hash of the file that it names */
#define OUTCOME_ATTEMPTS_DEFAULT 5
#define OUTCOME_ATTEMPTS_MAX     1000
#define OUTCOME_OUTPUT_MAX       16384 /* in a report; of longer output, the end is kept */
#define OUTCOME_ERRORS_MAX       65536 /* of standard error; the end is kept */
#define OUTCOME_NOT_RUN          126   /* the exit code if the handler was not run or its status is unknown */

enum outcome_state { OUTCOME_OK, OUTCOME_RETRYING, OUTCOME_FAILED };

struct outcome {
	struct message_id id; /* of the command */
	enum outcome_state state;
	unsigned exit_code;  /* 0 to 255; 0 exactly if the state is OUTCOME_OK */
	unsigned attempt;    /* from 1; 0 if the command was rejected before its first attempt */
	struct bytes output; /* borrowed, like `errors` */
	struct bytes errors; /* standard error, if the client has kept it apart from `output` */
	enum message_refusal rejection; /* why the command was rejected; it is not part of the body */
};

/* The bytes of standard error that fit into a reply with `output_len` bytes of standard output. */
size_t outcome_errors_room(size_t output_len);
/* The bytes of standard output that fit into the report of a failure. */
#define OUTCOME_FAILURE_OUTPUT_MAX (MESSAGE_BODY_MAX - OUTCOME_ERRORS_MAX - OUTCOME_OUTPUT_MAX)

/* "ok", "retrying" or "failed". */
const char *outcome_state_name(enum outcome_state state);

/* Appends the body of a report. */
void outcome_print(struct buf *out, const struct outcome *o);
/* Returns 0 or P2P_ERR_INVALID. `ret` borrows from `body`. */
int outcome_parse(struct bytes body, struct outcome *ret);

/* Makes the message that tells the sender of `command` about `o`; it borrows from `o` and `body`. Returns false if
 * none is due. Output, rejections and final failures are always sent. Everything else is sent only if the sender asked
 * for a receipt, so commands that no client waits for cause no traffic. */
bool outcome_make_message(
	const struct message *command, const struct outcome *o, struct buf *body, struct message *ret);

/* Returns true if `m` is a handler's reply or report, and gets the ID of its command. */
bool outcome_find_command(const struct message *m, struct message_id *ret);
/* Returns true if `m` is the final result of a command, and gets the ID and the status of that command. */
bool outcome_read_status(const struct message *m, struct message_id *ret_id, struct command_status *ret);

/* The delay after failed attempt number `attempt`: 1 s, doubling up to 1 minute. */
int64_t outcome_backoff_ms(unsigned attempt);

/* The search for the file that a command refers to.
 *
 * A command of the type OUTCOME_FILE_TYPE names the file by its hash. Any other command with a topic refers to a
 * file if its body is the name of one. It then means the last offer with that name before the command, or else the
 * sender's first offer after it. An offer from another node counts only if no other node has used the name.
 * If the command has the type OUTCOME_PIN_TYPE, that offer must also have the given hash. */
struct command_file {
	bool by_hash;
	bool is_found;
	bool is_ambiguous;
	struct file_offer offer; /* the one found; until then, what the command says */
	struct peer_id offered_by;
	bool is_pending; /* the offer is from the command's sender, and its file has not arrived yet */
	bool is_pinned;  /* the command's type has the hash `pin` */
	struct file_hash pin;
	/* Private. */
	struct peer_id sender;
	bool is_earlier;
};

/* Returns false if `command` cannot refer to a file. */
bool command_file_init(struct command_file *f, const struct message *command);
/* Considers one received offer. Call it for the newest offer first. `is_earlier` says that it arrived before the
 * command. Returns true when older offers cannot change the result. */
bool command_file_consider(struct command_file *f, const struct message *offer, bool is_earlier, bool is_pending);
/* Call it if the search ends before the result is settled and older offers remain. */
void command_file_give_up(struct command_file *f);

enum command_file_result {
	COMMAND_FILE_UNKNOWN, /* the file was not offered */
	COMMAND_FILE_AMBIGUOUS,
	COMMAND_FILE_PENDING,
	COMMAND_FILE_DONE,
};

enum command_file_result command_file_result(const struct command_file *f);
/* The name of the result: "unknown", "ambiguous", "pending" or "done". */
const char *command_file_state(const struct command_file *f);

#endif
