/* SPDX-License-Identifier: Apache-2.0 */
/* command.h: the states of a command on its recipient, and the transitions between them. Pure.
 *
 * A command is a message with a topic. The recipient applies each event in one database transaction, and acts on it
 * only after the commit. Two events for one command therefore have an order, and the table decides which one wins.
 * docs/reference/message-rules.md, "States of a command", describes the guarantees. */
#ifndef P2POS_MESSAGES_COMMAND_H
#define P2POS_MESSAGES_COMMAND_H

#include "proto/base/buf.h"
#include "proto/messages/message.h"

/* The values are stored on disk. */
enum command_state {
	COMMAND_UNKNOWN,     /* not a command, or its recipient has not reported a state */
	COMMAND_WAITING,     /* it has never been started */
	COMMAND_RUNNING,     /* a handler was started, or a reader has taken it */
	COMMAND_INTERRUPTED, /* the client or the daemon stopped before a result was stored */
	COMMAND_RETRYING,    /* an attempt has failed, and another one is due */
	COMMAND_DONE,
	COMMAND_FAILED, /* its last attempt has failed */
	COMMAND_REJECTED,
	COMMAND_WITHDRAWN,
	COMMAND_STOPPING, /* it never starts again, but its last attempt has not reported an end */
	COMMAND_STOPPED,
};
#define COMMAND_STATE_COUNT (COMMAND_STOPPED + 1)

enum command_event {
	COMMAND_ON_TAKE,  /* a reader gets it and will not announce the start */
	COMMAND_ON_START, /* counts an attempt */
	COMMAND_ON_SUCCESS,
	COMMAND_ON_FAILURE, /* of an attempt that will be repeated */
	COMMAND_ON_LAST_FAILURE,
	COMMAND_ON_INTERRUPT,
	COMMAND_ON_REJECT, /* the reader does not accept its sender, or command_check_start() rejects it */
	COMMAND_ON_WITHDRAW,
	COMMAND_ON_READ,   /* msg.read */
	COMMAND_ON_REVIVE, /* msg.retry */
	COMMAND_ON_STOP,   /* a withdrawal that also ends a started command */
};
#define COMMAND_EVENT_COUNT (COMMAND_ON_STOP + 1)

struct command_status {
	enum command_state state;
	unsigned attempts;
};

/* Returns true if messages with this topic are commands. Topics that start with "p2pos." are reserved. */
bool command_is_topic(struct bytes topic);

/* Applies an event. Returns false, and leaves `s` unchanged, if its state does not allow the event. */
bool command_apply(struct command_status *s, enum command_event event);

/* Returns true if the command is no longer offered to handlers. */
bool command_is_final(enum command_state state);
/* Returns true if it is final, and neither the end of an attempt nor an operator's retry can follow. */
bool command_is_settled(enum command_state state);
/* Returns true if the command is a dead letter, on its recipient and on its sender. */
bool command_is_failure(enum command_state state);

/* The order of commands. The senders' clocks decide it, so a wrong clock on the recipient changes nothing.
 *
 * `cluster_ms` serves only to recognize a command that is dated ahead, which must not block its topic until that date.
 * It is the result of core_get_cluster_ms(), which one slow clock cannot set back. While it is 0, all dates are
 * believed. */
#define COMMAND_AHEAD_MS 10000 /* a command is dated ahead if it exceeds `cluster_ms` by more than this */
/* p2posctl dates a signed command before it queues it, so parallel calls on one node can queue theirs in another order.
 * A call that begins after another has returned never does, and a node's messages arrive in the order of its queue. */
#define COMMAND_OVERLAP_MS 5000

/* A command's place in that order. The times are Unix times. */
struct command_stamp {
	int64_t number;     /* the order of arrival on this node */
	int64_t created_ms; /* by its sender's clock */
	int64_t sent_ms;    /* the same, or the time of its arrival if it is dated ahead */
	struct peer_id from; /* none if it is unknown */
	int64_t arrived_ms;  /* by this node's clock */
};

struct command_stamp command_make_stamp(int64_t number, const struct message *m, int64_t arrived_ms, int64_t cluster_ms);
/* Returns true if `c` is older than `newest`, the newest command that has started and replaces the same thing. */
bool command_is_older(const struct command_stamp *c, const struct command_stamp *newest, int64_t cluster_ms);
/* The same, but false if one node has sent both within COMMAND_OVERLAP_MS, and `c` has arrived second and as soon. A
 * longer gap is that of a dead letter which its sender has retried. */
bool command_is_late(const struct command_stamp *c, const struct command_stamp *newest, int64_t cluster_ms);

enum command_late_policy {
	COMMAND_LATE_REJECT,
	COMMAND_LATE_BY_NAME, /* the same, but a file replaces only a file with its name */
	COMMAND_LATE_RUN,
};
/* Parses the value of --late. Returns false if it is unknown. */
bool command_parse_late_policy(const char *name, enum command_late_policy *ret);

enum command_transfer {
	COMMAND_TRANSFER_NONE, /* it has no file */
	COMMAND_TRANSFER_ENDED,
	COMMAND_TRANSFER_ACTIVE,
	COMMAND_TRANSFER_SENDER_OFFLINE,
	COMMAND_TRANSFER_SENDER_REMOVED,
};

/* The result of asking the members for revocations, in a round that began for this attempt. */
enum command_round { COMMAND_ROUND_NONE, COMMAND_ROUND_NO_QUORUM, COMMAND_ROUND_CONFIRMED };

/* What is true immediately before an attempt. */
struct command_facts {
	enum command_state state;
	int64_t expires_ms, now_ms; /* Unix time */
	bool is_expiry_unknown;     /* the clock may be wrong, and the command may have expired */
	bool needs_admin, is_signed_by_admin;
	bool needs_member, is_from_member;
	bool is_node_stopping;
	enum command_round round;
	bool may_lack_quorum;
	enum command_transfer transfer;
	bool is_late;
	enum command_late_policy late_policy;
};

enum command_verdict {
	COMMAND_MAY_START,
	/* These leave the command as it is. */
	COMMAND_MUST_CATCH_UP,
	COMMAND_AWAITS_CLOCK,
	COMMAND_AWAITS_QUORUM,
	COMMAND_AWAITS_FILE,
	COMMAND_AWAITS_SENDER, /* the commands of other senders may go first */
	COMMAND_NODE_STOPPING,
	COMMAND_FINISHED, /* or withdrawn */
	/* These make it a dead letter. */
	COMMAND_EXPIRED,
	COMMAND_SUPERSEDED,
	COMMAND_FILE_LOST,
	COMMAND_NO_ADMIN,
	COMMAND_WRONG_SENDER,
};

/* Decides whether a handler may make an attempt now. */
enum command_verdict command_check_start(const struct command_facts *f);

/* Returns what the sender knows after a report from the recipient. Reports can overtake each other. */
struct command_status command_merge(struct command_status known, struct command_status reported);

const char *command_state_name(enum command_state state);
/* Returns COMMAND_UNKNOWN for a name of a later version. */
enum command_state command_parse_state(struct bytes name);

#endif
