/* SPDX-License-Identifier: Apache-2.0 */
/* relay_client.h: the client side of circuit relay v2, for a node that cannot be dialed (nat-protocol.md 3.1, 3.2;
 * features.md P-034).
 *
 * While reservations are wanted, the client holds up to RELAY_SLOTS of them at connected peers that `may_ask` allows.
 * An inbound circuit becomes an ordinary connection, which passes the swarm's admission check after its handshake. */
#ifndef P2POS_NAT_RELAY_CLIENT_H
#define P2POS_NAT_RELAY_CLIENT_H

#include "daemon/net/identify.h"
#include "proto/libp2p/relay_selector.h"

#define RELAY_ADDRS_PER_RELAY  2     /* addresses advertised for one relay; further ones add nothing */
#define RELAY_RESERVE_MS  10000 /* timeout for a response */
#define RELAY_INBOUND_MAX   64    /* inbound circuits being set up; the next is refused */

struct relay_client;

struct relay_client_opts {
	struct streams *streams;
	struct identify_service *identify;
	struct self *self;
	struct rng *rng;
	/* May the client request a reservation on this connection, whose peer offers to relay? */
	bool (*may_ask)(void *arg, const struct swarm_conn *c);
	/* A reservation was granted or lost, so the advertised addresses must be updated. */
	void (*on_changed)(void *arg);
	void *arg;
	/* The operator has named the relays that may_ask() allows. They are asked whatever identify says.
	 * Such a client accepts no circuits itself: it must be the `named` of another one. */
	bool is_named;
	/* Circuits from the relays of this client are accepted, too. Borrowed; may be NULL. */
	const struct relay_client *named;
};

struct relay_client *relay_client_new(const struct relay_client_opts *opts);
/* Call it after streams_free(). Accepts NULL. */
void relay_client_free(struct relay_client *r);

/* Starts requesting reservations, or gives up those that are held. */
void relay_client_set_wanted(struct relay_client *r, bool is_wanted);
bool relay_client_is_wanted(const struct relay_client *r);
/* Requests the reservations that are missing or due. Call it when a new relay may be available. */
void relay_client_update(struct relay_client *r);

/* Writes this node's MADDR_CIRCUIT addresses and returns their number. */
size_t relay_client_addrs(const struct relay_client *r, struct maddr *ret, size_t max);
/* Gets the relay and the expiry of the i-th reservation. `ret_until` may be NULL. Returns false past the end. */
bool relay_client_reservation_at(const struct relay_client *r, size_t i, struct peer_id *ret, wall_t *ret_until);

#endif
