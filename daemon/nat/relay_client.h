/* SPDX-License-Identifier: Apache-2.0 */
/* relay_client.h: places at relays, for a node that nobody can dial, and the calls that come by them (nat.md 3.1, 3.2;
 * features.md P-034).
 *
 * While places are wanted, up to RELAY_SLOTS are held at connected peers that relay_client_opts.may_ask allows. Who
 * calls there becomes a connection like any other, judged by the swarm's judge when it has proven itself. */
#ifndef P2POS_NAT_RELAY_CLIENT_H
#define P2POS_NAT_RELAY_CLIENT_H

#include "daemon/net/identify.h"
#include "proto/libp2p/relay_selector.h"

#define RELAY_ADDRS_PER_RELAY  2     /* of a relay's addresses lead to us; further ones would say nothing new */
#define RELAY_RESERVE_MS  10000 /* for the answer */
#define RELAY_INBOUND_MAX   64    /* on the way to a connection; the next is refused */

struct relay_client;

struct relay_client_opts {
	struct streams *streams;
	struct identify_service *identify;
	struct self *self;
	struct rng *rng;
	/* May we have a place at the other end of this connection, which we dialled and which says that it relays? */
	bool (*may_ask)(void *arg, const struct swarm_conn *c);
	/* A place was given, or is gone: others should be told other addresses. */
	void (*on_changed)(void *arg);
	void *arg;
	/* The operator has named the relays that may_ask() allows. They are asked whatever identify says.
	 * Such a client accepts no circuits itself: it must be the `named` of another one. */
	bool is_named;
	/* Circuits from the relays of this client are accepted, too. Borrowed; may be NULL. */
	const struct relay_client *named;
};

struct relay_client *relay_client_new(const struct relay_client_opts *opts);
/* After streams_free(). NULL is fine. */
void relay_client_free(struct relay_client *r);

/* Places are wanted from now on, or not any more: those that are held are given up. */
void relay_client_set_wanted(struct relay_client *r, bool is_wanted);
bool relay_client_is_wanted(const struct relay_client *r);
/* Somebody new may be asked. */
void relay_client_update(struct relay_client *r);

/* Where others find us: addresses of kind MADDR_CIRCUIT. Returns how many were written. */
size_t relay_client_addrs(const struct relay_client *r, struct maddr *ret, size_t max);
/* The relay of place number `i`, and for how long it is ours (may be NULL); false beyond the last. */
bool relay_client_reservation_at(const struct relay_client *r, size_t i, struct peer_id *ret, wall_t *ret_until);

#endif
