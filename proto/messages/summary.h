/* SPDX-License-Identifier: Apache-2.0 */
/* summary.h: anti-entropy between the sender and the recipient of messages. Pure.
 *
 * A sent message is unsettled until the sender knows that the recipient has finished with it. The sender lists the IDs
 * of its unsettled messages on /p2pos/message-summary/1.0.0, and the recipient reports the state of each. This repairs
 * lost acknowledgements, lost read receipts, and a database that was restored from a backup on either side.
 *
 * The same exchange reports the states of commands (command.h), and withdraws or stops commands. */
#ifndef P2POS_MESSAGES_SUMMARY_H
#define P2POS_MESSAGES_SUMMARY_H

#include "proto/base/jsonscan.h"
#include "proto/messages/command.h"
#include "proto/messages/message.h"

#define SUMMARY_IDS_MAX     500   /* per request; further IDs go into the next request */
#define SUMMARY_INTERVAL_MS 30000 /* between comparisons, while a message is unsettled */
/* A recipient remembers a message for at least 7 days. An older message that it does not know may have been read and
 * forgotten, so it is never sent again. One day is left as a margin for clock differences. */
#define SUMMARY_WINDOW_MS (6 * INT64_C(86400000))

/* The state of a message at its recipient. */
enum summary_state {
	SUMMARY_MISSING,
	SUMMARY_STORED, /* not read yet */
	SUMMARY_READ,
	SUMMARY_CLOSED, /* finished without a read receipt, for example because no reader accepted it */
};

/* What the sender does about a message. */
enum summary_action {
	SUMMARY_WAIT, /* compare it again later */
	SUMMARY_SETTLE,
	SUMMARY_RESEND,
	SUMMARY_MARK_DELIVERED,
	SUMMARY_MARK_READ,
	SUMMARY_MARK_CANCELLED, /* the recipient has withdrawn the command */
};

struct summary {
	bool has_commands; /* the request asks for `command`; in a response: it has them */
	bool withdraws;    /* the recipient first withdraws those commands that have not started */
	bool stops;        /* with `withdraws`, for one ID: it applies COMMAND_ON_STOP instead */
	bool has_handlers; /* the request asks for `is_unhandled` */
	size_t count;
	struct summary_entry {
		struct message_id id;
		enum summary_state state;
		struct command_status command;
		bool is_unhandled;          /* the command needs a reader, and none is connected for its topic */
		enum summary_action action; /* the action taken; local only */
	} entries[SUMMARY_IDS_MAX];
};

/* The sender's record of a message that is delivered or dead. */
struct summary_record {
	bool is_dead, wants_receipt;
	bool is_finished; /* the recipient has reported that before, so sending it again could run it twice */
	int64_t created_ms, expires_ms;
};

enum summary_action summary_decide(const struct summary_record *sent, enum summary_state remote, int64_t now_ms);

/* Returns true if a recipient stores messages with this topic. Control messages between daemons are consumed. */
bool summary_covers_topic(struct bytes topic);

extern const struct json_limits summary_limits;

/* The request carries the IDs, and the response carries their states in the same order. The parsers return 0 or
 * P2P_ERR_INVALID. summary_parse_response() fills in the states of the summary from which the request was made. */
void summary_encode_request(struct buf *out, const struct summary *s);
int summary_parse_request(struct bytes text, struct summary *ret);
void summary_encode_response(struct buf *out, const struct summary *s);
int summary_parse_response(struct bytes text, struct summary *s);

#endif
