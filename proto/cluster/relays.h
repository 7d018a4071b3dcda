/* SPDX-License-Identifier: Apache-2.0 */
/* relays.h: what the core knows about circuit relays. The rules are in proto/mesh/relay_state.h.
 *
 * A member is a known relay if this node has had a reservation there, or if a peer record has named it in a circuit
 * address. */
#ifndef P2POS_CLUSTER_RELAYS_H
#define P2POS_CLUSTER_RELAYS_H

#include "proto/cluster/core.h"
#include "proto/mesh/relay_state.h"

/* Reports the `count` relays at which this node has a reservation, and how many reservations it wants: 0 if it is
 * publicly reachable. */
void core_set_reservations(struct core *c, const struct peer_id *relays, size_t count, size_t wanted);

/* Whether this node needs a relay to reach `peer`, and is connected to none of the relays of `peer`. */
bool core_find_relay_outage(const struct core *c, const struct peer_id *peer, struct relay_outage *ret);
/* Whether this node needs a reservation, and is connected to none of the known relays. */
bool core_find_own_relay_outage(const struct core *c, struct relay_outage *ret);

#endif
