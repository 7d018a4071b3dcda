/* SPDX-License-Identifier: Apache-2.0 */
/* message.h: messages, their events, and the replies that send or start one.
 * README.md has the rules of all decoders. These structs borrow from the reply. */
#ifndef P2POS_VIEW_MESSAGE_H
#define P2POS_VIEW_MESSAGE_H

#include "proto/messages/command.h"
#include "proto/view/reader.h"

/* The reply to msg.send, msg.submit or file.send. Each array has one entry per recipient. */
struct view_sent {
	VIEW_OF(Sent);
	json_t *messages, *failed;
};

int view_decode_sent(const json_t *reply, struct view_sent *ret, struct view_error *ret_error);
/* Of an entry of `messages`; "-" if it has none. */
const char *view_read_sent_id(const json_t *entry);

/* A stored message. */
struct view_message {
	VIEW_OF(ListedMessage, WholeMessage);
	const json_t *json; /* for its body */
	const char *id, *peer_id, *state, *type, *topic, *in_reply_to, *reason;
	const char *signed_by, *signed_base64, *preview, *file_name;
	bool is_sent FROM(direction == "out"), is_received FROM(direction == "in"); /* an unknown one sets neither */
	bool has_result FROM(result_id);
	int64_t number, tries, attempts FROM(command.attempts);
	enum command_state command FROM(command.state);
	VIEW_DERIVED;
	const char *peer_name; /* may be NULL */
	bool is_unhandled;     /* only p2posctl sets it, from the reply to msg.refresh */
};

int view_decode_message(const json_t *reply, struct view_message *ret, struct view_error *ret_error);
/* The same, but an invalid message reads as zero, with empty strings where NULL is not allowed. */
struct view_message view_read_message(const json_t *message);
/* The message in the reply to msg.get; may be NULL. */
const json_t *view_unwrap_message(const json_t *reply);
/* Of a message, or of a recipient's entry in a result. */
enum command_state view_read_command_state(const json_t *entry);
/* Is it a sent and delivered command that has no outcome yet? It needs only a direction, a state and a topic. */
bool view_is_open_command(const json_t *entry);

/* Any event that the sender of a message or file gets. Only `type` is never NULL. */
struct view_delivery_event {
	const char *type, *id, *peer_id, *topic, *in_reply_to, *reason;
	const json_t *removed; /* the peer IDs in a change of the membership */
};

int view_decode_delivery_event(const json_t *event, struct view_delivery_event *ret, struct view_error *ret_error);

struct view_attachment {
	VIEW_OF(Attachment);
	const char *state; /* NULL: the message refers to no file */
	const char *name, *root, *kind, *inbox;
	int64_t size;
};

/* The reply to msg.start. */
struct view_start {
	VIEW_OF(msg.start);
	int64_t attempt; /* 0: the command must not start yet */
	const char *waits_for;
	bool is_late;
	struct view_attachment file;
};

int view_decode_start(const json_t *reply, struct view_start *ret, struct view_error *ret_error);

/* The reply to msg.list or file.list. Each pointer may be NULL. */
struct view_page {
	VIEW_OF(MessagePage, file.list);
	const json_t *messages;
	int64_t next; /* 0: this is the last page */
	const char *inbox, *spool;
};

struct view_page view_read_page(const json_t *reply);

/* The reply to msg.receivers. Each entry of the arrays has a peer ID. */
struct view_receivers {
	VIEW_OF(msg.receivers);
	const char *self_id FROM(from), *group;
	json_t *peers, *left_out;
	VIEW_DERIVED;
};

int view_decode_receivers(const json_t *reply, struct view_receivers *ret, struct view_error *ret_error);

/* An entry of msg.receivers or msg.queue. */
struct view_recipient {
	const char *id; /* empty if there is none */
	bool is_online, is_participant, has_messaging_off, is_unreached, is_identifying, takes_packs;
};

struct view_recipient view_read_recipient(const json_t *entry);
/* The entries of msg.queue; may be NULL. */
const json_t *view_read_queues(const json_t *reply);

/* Whether the reply to msg.delete, msg.cancel or msg.withdraw reports complete success. */
bool view_is_deleted(const json_t *reply);
bool view_is_cancelled(const json_t *reply);
bool view_is_withdrawn(const json_t *reply);
json_t *view_read_withdrawn_recipients(const json_t *reply);
/* What has become of the message `id`. NULL if `reply` is NULL or does not list it. */
const char *view_find_withdrawal_text(const json_t *reply, const char *id);

#endif
