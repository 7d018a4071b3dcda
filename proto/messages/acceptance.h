/* SPDX-License-Identifier: Apache-2.0 */
/* acceptance.h: decides whether this node accepts a parsed message. Each function returns MESSAGE_NONE, or the refusal
 * to acknowledge it with. Limits on queues and on disk space are checked by their owners. */
#ifndef P2POS_MESSAGES_ACCEPTANCE_H
#define P2POS_MESSAGES_ACCEPTANCE_H

#include "proto/messages/message.h"

/* What this node knows when a message arrives. */
struct acceptance_context {
	const struct peer_id *self;
	int64_t now_ms;         /* since 1970; the earliest that it may be */
	bool is_expiry_unknown; /* the clock may be wrong, and the message may have expired */
	bool is_from_member; /* its `from` field names a member, and not a contact */
	bool is_control;     /* the daemon handles its topic itself */
	bool is_from_participant; /* the sender is neither a member nor a contact (group.h) */
	bool is_in_shared_group;  /* the message names a group in which the sender is a participant */
};

/* For a message that arrived on a connection to `peer`. */
enum message_refusal acceptance_check_direct(
	const struct acceptance_context *c, const struct message *m, const struct peer_id *peer);

/* For a message to this node that was inside a sealed message, which has authenticated its sender. */
enum message_refusal acceptance_check_unsealed(const struct acceptance_context *c, const struct message *m);

/* What a mailbox node knows when it is asked to hold a sealed message. */
struct acceptance_hold {
	const struct peer_id *self, *recipient;
	int64_t life_ms; /* until the message expires */
	bool is_for_member;
	bool has_mailbox; /* the configuration gives the mailbox any space */
};

enum message_refusal acceptance_check_hold(const struct acceptance_hold *h);

#endif
