/* SPDX-License-Identifier: Apache-2.0 */
/* relays.h: what the core knows about circuit relays (nat.md 3.5).
 *
 * A relay cannot dial a node behind NAT, so after a restart it has to wait for that node. A node that lacks a
 * reservation therefore retries known relays with a short backoff, however long they have been down. A member is a
 * known relay if this node has had a reservation there, or if a peer record has named it in a circuit address. */
#ifndef P2POS_CLUSTER_RELAYS_H
#define P2POS_CLUSTER_RELAYS_H

#include "proto/cluster/core.h"

/* The longest backoff for the address of such a relay, before 25 % jitter. Together with the longest pause within one
 * dial, it must stay below the 10 s in which reservations return. */
#define RELAYS_BACKOFF_MS_MAX 2000

/* Reports the `count` relays at which this node has a reservation, and how many reservations it wants: 0 if it is
 * publicly reachable. */
void core_set_reservations(struct core *c, const struct peer_id *relays, size_t count, size_t wanted);

#endif
