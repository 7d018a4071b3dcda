/* SPDX-License-Identifier: Apache-2.0 */
/* effect.h: what another list of members would mean for this cluster, judged before anybody signs
 * (member.plan) and once more before it is taken (member.publish). */
#ifndef P2POS_CONTROL_EFFECT_H
#define P2POS_CONTROL_EFFECT_H

#include <jansson.h>

#include "daemon/control/face.h"
#include "proto/lease/change.h"
#include "proto/membership/change_check.h"

#define EFFECT_NODES_MAX 64 /* other nodes that a first list is held against */

struct effect {
	struct change_effect change;
	enum core_state state; /* after; of this node */
	struct lease_risks lease_risks;
	size_t members_up_to_date; /* members that are online and hold the current snapshot */
	bool uses_leases;          /* otherwise the lease risks do not refuse the change */
};

/* `text_count` entries are counted (N of the quorum rule), of which `peers` are peer ids. */
struct effect effect_of(const struct control_node *n, const struct peer_id *peers,
	size_t peer_count, size_t text_count);

/* The word for data.detail of would_lock_out ("self", "issuer", "quorum", "others"), NULL when nobody
 * is. */
const char *effect_lock_out(const struct effect *e);

/* The word for data.detail of leases_at_risk ("spreading", "majorities"), NULL when they are not. */
const char *effect_on_leases(const struct effect *e);

/* [{"type","text"}] */
json_t *effect_warnings(const struct effect *e);
/* Appends the one warning that --force does not silence, if it applies. */
void effect_warn_of_reset(const struct effect *e, json_t *list);

/* Whether the peer would count towards quorum if it were a member now. */
bool effect_is_present(const struct control_node *n, const struct peer_id *peer);

#endif
