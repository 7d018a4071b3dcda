/* SPDX-License-Identifier: Apache-2.0 */
/* roster.h: in a star, a voter tells a non-voting member which of the others it hears from. This roster replaces their
 * signed heartbeats in the exchange of anti_entropy.c, whose cost then does not depend on the number of members.
 *
 * A roster is only the voter's statement, so it has three limits:
 *
 * - It says nothing about voters, which each member probes itself.
 * - It does not refute a suspicion (flood.c). That takes the member's signature, which the request asks for.
 * - An omission makes no member offline, because a voter that has just started knows of none. Instead, a roster repeats
 *   the recent suspicions, which the requester misses if it is disconnected during the flood.
 *
 * Private to proto/cluster. Both sides must have the same snapshot. */
#ifndef P2POS_CLUSTER_ROSTER_H
#define P2POS_CLUSTER_ROSTER_H

#include "proto/cluster/core_parts.h"
#include "proto/p2pos/heartbeat_sync.h"

/* Whether this node requests and accepts rosters on this connection. */
bool roster_is_source(const struct core *c, const struct link *l);
void roster_fill_request(const struct core *c, struct heartbeat_sync *request, mono_t now);
/* Also adds the heartbeats that are requested, and those of non-voting members that this node knows only indirectly. */
void roster_fill_response(
	const struct core *c, const struct heartbeat_sync *request, struct heartbeat_sync *response, mono_t now);
/* Call it after the heartbeats of the response. Returns 0, or P2P_ERR_INVALID if the roster is dated in the future. */
int roster_apply(struct core *c, const struct heartbeat_sync *response, mono_t now);
/* False while this node disagrees with the applied roster, until a suspicion times out or is refuted. */
bool roster_is_settled(const struct core *c, const struct heartbeat_sync *response, mono_t now);

#endif
