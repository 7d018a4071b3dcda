/* SPDX-License-Identifier: Apache-2.0 */
/* topology.h: which members keep a connection to each other (docs/internals/gossip.md).
 *
 *     Topology   Two voters    A voter and a non-voting member    Two non-voting members
 *     full       always
 *     star       always        always                             never
 *     backbone   always        if they are neighbours             if they are neighbours
 *     sparse     if they are neighbours (rendezvous.h), whatever their roles
 *
 * Any other pair connects on demand (targets.h). In a star, each member probes the voters itself, but a voter's load
 * grows with the cluster. The backbone limits that load. */
#ifndef P2POS_MESH_TOPOLOGY_H
#define P2POS_MESH_TOPOLOGY_H

#include <stddef.h>

/* A star has at most this many times mesh.full_limit members. By default, they use half of limits.connections. */
#define TOPOLOGY_STAR_FACTOR 4

enum topology { TOPOLOGY_FULL, TOPOLOGY_STAR, TOPOLOGY_BACKBONE, TOPOLOGY_SPARSE };

static inline enum topology topology_choose(size_t members, size_t non_voting, size_t full_limit)
{
	if (members - non_voting > full_limit)
		return TOPOLOGY_SPARSE;
	if (non_voting == 0)
		return TOPOLOGY_FULL;
	return members <= TOPOLOGY_STAR_FACTOR * full_limit ? TOPOLOGY_STAR : TOPOLOGY_BACKBONE;
}

#endif
