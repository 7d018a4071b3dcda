/* SPDX-License-Identifier: Apache-2.0 */
/* relay_server.h: the server side of circuit relay v2. It forwards bytes between two peers, one of which cannot be
 * dialed (nat-protocol.md 3.2, 3.4; features.md P-035).
 *
 * A peer with RELAY_HOP_PROTOCOL in its grant may send requests, unless `admits` refuses it. The limits are in
 * proto/libp2p/relay_table.h. Nothing is queued here: bytes that the receiver does not accept stay in the sender's
 * connection, which applies backpressure. */
#ifndef P2POS_NAT_RELAY_SERVER_H
#define P2POS_NAT_RELAY_SERVER_H

#include "daemon/net/identify.h"
#include "proto/libp2p/relay_table.h"

#define RELAY_REQUEST_MS   10000 /* timeout for a request, and for the target's response */
#define RELAY_REQUESTS_MAX 256   /* pending requests; the next stream is reset. Non-members get half */

struct relay_server;

struct relay_server_opts {
	struct streams *streams;
	struct identify_service *identify; /* announces when the protocol is enabled or disabled */
	struct self *self;
	struct relay_terms terms;
	/* Does the peer of `conn` keep its connections open? A circuit between two such peers has no time or data
	 * limit. */
	bool (*lasts)(void *arg, uint64_t conn);
	/* May the peer of `conn` use the relay? Asked for each request; NULL: the grant decides alone. */
	bool (*admits)(void *arg, uint64_t conn);
	/* May `caller` open a circuit to the peer that has a reservation on `called`? NULL: always. */
	bool (*may_call)(void *arg, const struct peer_id *caller, uint64_t called);
	/* Non-members get half of RELAY_REQUESTS_MAX, and half of the circuits to each member. NULL: all are members. */
	bool (*is_member)(void *arg, const struct peer_id *peer);
	void *arg;
};

/* The server refuses all requests until relay_server_set_open() enables it. */
struct relay_server *relay_server_new(const struct relay_server_opts *opts);
/* Call it after streams_free(). Accepts NULL. */
void relay_server_free(struct relay_server *r);

/* Starts or stops accepting requests. Established circuits continue. */
void relay_server_set_open(struct relay_server *r, bool is_open);
void relay_server_set_limits(struct relay_server *r, const struct relay_terms *terms);

struct relay_server_stats {
	bool is_open;
	size_t reservations, circuits;              /* current */
	uint64_t carried;                           /* total granted */
	uint64_t refused_reservations, refused_circuits; /* totals refused at a limit */
	uint64_t failed;                      /* the target had no reservation or did not respond */
	/* Circuits closed because they stalled or reached their time or data limit. */
	uint64_t cut;
	uint64_t bytes;
};
void relay_server_stats(const struct relay_server *r, struct relay_server_stats *ret);

bool relay_server_has_reservation(const struct relay_server *r, const struct peer_id *peer);
/* Writes the ends of up to `max` established circuits, and returns how many it wrote. */
size_t relay_server_list_circuits(const struct relay_server *r, struct relay_circuit *ret, size_t max);

#endif
