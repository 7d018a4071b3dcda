/* SPDX-License-Identifier: Apache-2.0 */
/* invite_gate.h: tells the core what the invitation table knows about non-members. */
#ifndef P2POS_CLUSTER_INVITE_GATE_H
#define P2POS_CLUSTER_INVITE_GATE_H

#include "daemon/cluster/invite.h"

/* Makes the core's join requests agree with the table. `is_live` says that new requests have only just been made. */
void invite_gate_update_requests(const struct invite_opts *o, const struct invites *table, bool is_live);

/* Sets the time until which a connecting guest may turn out to be invited. */
void invite_gate_update_admission(const struct invite_opts *o, const struct invites *table);

/* Reports an admitted non-member as a former member. The core cannot know of those that were removed before this node
 * joined. */
void invite_gate_check_former(const struct invite_opts *o, const struct invites *table, const struct peer_id *peer);

#endif
