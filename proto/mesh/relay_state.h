/* SPDX-License-Identifier: Apache-2.0 */
/* relay_state.h: this node's reservations at circuit relays, and the outages of relays (nat-protocol.md 3.5).
 *
 * A relay cannot dial a node behind NAT, so after a restart it has to wait for that node. A node that lacks a
 * reservation therefore retries known relays with a short backoff, however long they have been down. */
#ifndef P2POS_MESH_RELAY_STATE_H
#define P2POS_MESH_RELAY_STATE_H

#include "proto/mesh/address_book.h"

/* The longest backoff for the address of such a relay, before 25 % jitter. Together with the longest pause within one
 * dial, it must stay below the 10 s in which reservations return. */
#define RELAYS_BACKOFF_MS_MAX 2000

/* Zero is the state of a publicly reachable node. The fields are private. */
struct relay_state {
	size_t held, wanted;
};

void relay_state_set_reservations(struct relay_state *r, size_t held, size_t wanted);
/* Whether this node wants more reservations than it has, so that it is waiting for its unreachable relays. */
bool relay_state_wants_more(const struct relay_state *r);
/* Whether this node needs a reservation and has none. */
bool relay_state_is_unreachable(const struct relay_state *r);

struct relay_outage {
	struct peer_id relay; /* one of the relays that are unreachable; none while the record is empty */
	bool is_one_of_several;
};

void relay_outage_add(struct relay_outage *o, const struct peer_id *relay);

/* A query without side effects: does this node have a working connection to that relay? */
typedef bool relay_is_usable_fn(const void *ctx, const struct peer_id *relay);
/* Whether this node needs a relay to reach the peer of `book`, and can use none of that peer's relays. */
bool relay_state_find_outage(const struct relay_state *r, const struct address_book *book,
	relay_is_usable_fn *is_usable, const void *ctx, struct relay_outage *ret);

#endif
