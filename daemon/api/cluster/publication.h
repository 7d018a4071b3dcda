/* SPDX-License-Identifier: Apache-2.0 */
/* publication.h: one call of member.publish or member.confirm, from its place in the queue to its answer.
 *
 * The answer waits for the outcome of the change, and for the connected members to respond to the push. */
#ifndef P2POS_API_PUBLICATION_H
#define P2POS_API_PUBLICATION_H

#include "daemon/control/call.h"
#include "proto/publish/sequencer.h"

struct publication_opts {
	const struct snapshot *snapshot; /* has passed the checks; borrowed for the call */
	json_t *warnings;                /* for the result; a reference is kept */
	enum sequencer_override override;
	bool is_current; /* it is only to be confirmed */
	bool expects_quorum;
	bool may_reset_voters; /* rule L-11 */
};

struct answer *publication_start(struct call *c, const struct publication_opts *o);

/* Checks the effect of a successor of the current snapshot, for a sender that can be told only a text. Returns NULL, or
 * the reason for a refusal as a new JSON string. */
json_t *publication_find_obstacle(const struct control_node *n, const struct snapshot *s);

/* Refuses a membership without a voter, and a first non-voting member unless all members support roles. Otherwise it
 * returns NULL. */
struct answer *refuse_roles(struct call *c, const struct member_list *after);
/* The second of these checks, whatever the roles in `after`. */
struct answer *refuse_unsupported_roles(struct call *c, const struct member_list *after);
/* Reads the members of the parameter `snapshot`, or refuses a snapshot that is invalid or stale. */
struct answer *read_signed_members(struct call *c, struct member_list *ret, json_t **ret_description);

#endif
