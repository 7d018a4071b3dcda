/* SPDX-License-Identifier: Apache-2.0 */
/* operation.h: the replies to requests that check or change a node or the membership.
 * README.md has the rules of all decoders. These structs borrow their strings from the reply. */
#ifndef P2POS_VIEW_OPERATION_H
#define P2POS_VIEW_OPERATION_H

#include "proto/view/reader.h"

/* The field `changed` of any reply. Which value is the cautious one depends on the caller. */
enum view_change { VIEW_CHANGE_UNKNOWN, VIEW_UNCHANGED, VIEW_CHANGED };

/* `reply` may be NULL. */
enum view_change view_read_change(const json_t *reply);

/* The reply to node.check. */
struct view_safety {
	bool is_safe;
	bool harms_service; /* as a side effect, a service goes down wholly or in part; this need not block */
	const char *reason;
};

int view_decode_safety(const json_t *reply, struct view_safety *ret, struct view_error *ret_error);

/* From the reply to lease.list: whether this node may not vote for a new holder of some lease yet. */
int view_decode_vote_delay(const json_t *reply, bool *ret_is_delayed, struct view_error *ret_error);

/* The reply to member.leave, from a release that has its parameter `check`. */
struct view_leave {
	bool is_leaving, is_removed;
	bool is_handover_done, is_handover_optional; /* of its votes; an unknown state sets neither */
};

int view_decode_leave(const json_t *reply, struct view_leave *ret, struct view_error *ret_error);

/* Why member.publish has failed. */
struct view_publish_error {
	const char *detail; /* a code; may be NULL */
	bool is_applied;    /* this node uses the snapshot nevertheless */
};

/* `data` belongs to the error, and may be NULL. */
struct view_publish_error view_read_publish_error(const json_t *data);

#endif
