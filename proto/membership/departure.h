/* SPDX-License-Identifier: Apache-2.0 */
/* departure.h: finds the members that lose contact because a relay leaves, by a restart, a drain or a removal. */
#ifndef P2POS_MEMBERSHIP_DEPARTURE_H
#define P2POS_MEMBERSHIP_DEPARTURE_H

#include "proto/libp2p/relay_table.h"

/* A member, as seen from the node that runs the check. */
struct departure_member {
	struct peer_id peer;
	bool is_self;
	bool is_non_voting;   /* it matters only as a relay */
	bool stays;           /* it is online and remains in service */
	bool is_relay;        /* it offers relaying to members */
	bool has_reservation; /* it uses this node as a relay */
	struct peer_id via;   /* the relay that carries this node's connection to it; none if that is direct */
};

/* Counts the staying voters that would be cut off from the largest connected group of staying voters.
 *
 * The result is 0 if a staying member is a relay, because connections move to it. Otherwise two members are assumed to
 * reach each other unless this node has seen that they need a relay. `circuits` are those that this node
 * relays. Sorts `members`. */
size_t departure_count_cut_off(struct departure_member *members, size_t member_count,
	const struct relay_circuit *circuits, size_t circuit_count);

#endif
