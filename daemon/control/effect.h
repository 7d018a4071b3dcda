/* SPDX-License-Identifier: Apache-2.0 */
/* effect.h: what another list of members would mean for this cluster, judged before anybody signs
 * (member.plan) and once more before it is taken (member.publish). */
#ifndef P2POS_CONTROL_EFFECT_H
#define P2POS_CONTROL_EFFECT_H

#include "daemon/control/face.h"
#include "proto/diagnose/consequences.h"

#define EFFECT_NODES_MAX 64 /* other nodes that a first list is held against */

struct effect {
	struct operation_change change; /* borrows the peers */
	enum core_state state; /* after; of this node */
	size_t members_up_to_date; /* voters that are online and hold the current snapshot */
};

/* `odd_count` further entries count as voters, but can never be online. */
struct effect effect_of(const struct control_node *n, const struct member_list *after, size_t odd_count);

/* The result needs consequences_deinit(). */
struct consequences effect_predict(const struct control_node *n, const struct effect *e);

/* Whether the peer would count towards quorum if it were a member now. */
bool effect_is_present(const struct control_node *n, const struct peer_id *peer);

#endif
