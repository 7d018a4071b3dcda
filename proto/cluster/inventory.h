/* SPDX-License-Identifier: Apache-2.0 */
/* inventory.h: brings a non-voting member's knowledge of the other members up to date, on demand.
 *
 * In a star, such a member learns their states, metadata and addresses from the voters, in separate exchanges and with
 * different delays. A script that replaces a list of servers needs all three. */
#ifndef P2POS_CLUSTER_INVENTORY_H
#define P2POS_CLUSTER_INVENTORY_H

#include "proto/cluster/core.h"

/* Whether this node is a non-voting member of a star. */
bool core_has_indirect_inventory(const struct core *c);
/* Returns whether this node knows what most of its connected voters knew at `since`. If not, it asks them, within a
 * rate limit, and the caller repeats the call. */
bool core_refresh_inventory(struct core *c, mono_t since, wall_t wall, mono_t now);
/* core_peers_in() for the response to CORE_ASK_PEERS. */
int core_peers_response(struct core *c, uint64_t conn, struct bytes json, wall_t wall, mono_t now);

#endif
