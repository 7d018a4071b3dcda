/* SPDX-License-Identifier: Apache-2.0 */
/* departure.h: the checks that precede taking a member out of service, by a restart, a drain or a removal.
 *
 * Two questions are answered here: which of the remaining members lose contact because a relay leaves, and whether a
 * lease that the departing node held has found a successor. */
#ifndef P2POS_MEMBERSHIP_DEPARTURE_H
#define P2POS_MEMBERSHIP_DEPARTURE_H

#include "proto/libp2p/relay_table.h"

/* ---- relays ---- */

/* A member, as seen from the node that runs the check. */
struct departure_member {
	struct peer_id peer;
	bool is_self;
	bool stays;           /* it is online and remains in service */
	bool is_relay;        /* it offers relaying to members */
	bool has_reservation; /* it uses this node as a relay */
	struct peer_id via;   /* the relay that carries this node's connection to it; none if that is direct */
};

/* Counts the staying members that would be cut off from the largest connected group of staying members.
 *
 * The result is 0 if a staying member is a relay, because connections move to it. Otherwise two members are assumed to
 * reach each other unless this node has seen that they need a relay. `circuits` are those that this node
 * relays. Sorts `members`. */
size_t departure_count_cut_off(struct departure_member *members, size_t member_count,
	const struct relay_circuit *circuits, size_t circuit_count);

/* ---- leases ---- */

/* A candidate that fails to win a quorum returns its promises within this time, so an older promise is a holder's. */
#define DEPARTURE_PROMISE_MS INT64_C(10000)
/* A candidate whose attempt failed asks again within a second. Until then, no voter lists it as waiting. */
#define DEPARTURE_QUIET_MS INT64_C(1500)

/* What the departing node knows about a lease at one instant. */
struct departure_lease {
	bool is_held_here;    /* its work may still run here */
	bool is_wanted;       /* another node waits for it */
	bool is_taken;        /* another node reports that it has acquired the lease since the drain began */
	uint64_t other_token; /* this voter promised it to another node under this fencing token; 0 if not */
};

/* The progress of one handover. Starts zeroed. */
struct departure_handover {
	bool is_open;     /* the lease was held here, or was wanted and had no holder */
	bool is_watching; /* `token` and `since_ms` are valid */
	uint64_t token;
	int64_t since_ms; /* since when `token` has been unchanged */
};

/* Records an observation, and returns whether the lease has a successor or no other node wants it. One voter's promise
 * is no proof of a successor: the other voters may have refused the candidate. */
bool departure_observe_lease(struct departure_handover *h, const struct departure_lease *l, int64_t now_ms);

#endif
