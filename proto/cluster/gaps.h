/* SPDX-License-Identifier: Apache-2.0 */
/* gaps.h: which members can reach which voters (docs/internals/connectivity.md).
 *
 * Only the exceptions are listed. A pair without a gap is directly connected if the paths of one end are known and the
 * other end is a voter. Nothing is known about any other pair. */
#ifndef P2POS_CLUSTER_GAPS_H
#define P2POS_CLUSTER_GAPS_H

#include "proto/cluster/core.h"

#define CORE_GAP_RELAYS_MAX 2 /* further relays are left out */

/* Two members, at least one a voter, without a direct connection. They are connected while any of `relays` runs, and
 * not at all if there is none. A relay need not be a member. */
struct core_gap {
	struct peer_id ends[2];
	struct peer_id relays[CORE_GAP_RELAYS_MAX];
	size_t relay_count;
};

typedef void core_gap_fn(void *arg, const struct core_gap *gap);

/* Whether there is current evidence of all paths of this member to the voters. Always true for this node. */
bool core_knows_paths(const struct core *c, const struct peer_id *member, mono_t now);
/* Visits the gaps between members that are online and not restarting. A pair may be visited once for each source of
 * evidence, and each source may know other relays. */
void core_visit_gaps(const struct core *c, mono_t now, core_gap_fn *visit, void *arg);
/* Likewise for the ends of a circuit that this node relays, which shows a gap before any report does. */
void core_visit_circuit(const struct core *c, const struct peer_id ends[2], core_gap_fn *visit, void *arg);

/* Passes one record of the response to CORE_ASK_STATUS: the address of the sender's connection to `peer`. */
void core_note_remote_path(struct core *c, uint64_t conn, const struct peer_id *peer, const struct maddr *addr);

#endif
