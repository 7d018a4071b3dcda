/* SPDX-License-Identifier: Apache-2.0 */
/* message.h: messages, their events, and the replies that send or start one.
 * README.md has the rules of all decoders. These structs borrow from the reply. */
#ifndef P2POS_VIEW_MESSAGE_H
#define P2POS_VIEW_MESSAGE_H

#include "proto/messages/command.h"
#include "proto/view/reader.h"

/* The reply to msg.send, msg.submit or file.send. Each array has one entry per recipient. */
struct view_sent {
	json_t *messages, *failed;
};

int view_decode_sent(const json_t *reply, struct view_sent *ret, struct view_error *ret_error);

/* A stored message. */
struct view_message {
	const json_t *json; /* for its body */
	const char *id, *peer_id, *state, *type;
	const char *topic, *in_reply_to, *reason, *signed_by; /* each may be NULL */
	int64_t number, tries;
	enum command_state command;
};

int view_decode_message(const json_t *message, struct view_message *ret, struct view_error *ret_error);

/* Any event that the sender of a message or file gets. Only `type` is never NULL. */
struct view_delivery_event {
	const char *type, *id, *peer_id, *topic, *in_reply_to, *reason;
	const json_t *removed; /* the peer IDs in a change of the membership */
};

int view_decode_delivery_event(const json_t *event, struct view_delivery_event *ret, struct view_error *ret_error);

struct view_attachment {
	const char *state; /* NULL: the message refers to no file */
	const char *name, *root, *kind;
	const char *inbox; /* may be NULL */
	int64_t size;
};

/* The reply to msg.start. */
struct view_start {
	int64_t attempt;       /* 0: the command must not start yet */
	const char *waits_for; /* may be NULL */
	bool is_late;
	struct view_attachment file;
};

int view_decode_start(const json_t *reply, struct view_start *ret, struct view_error *ret_error);

#endif
