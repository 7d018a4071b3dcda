/* SPDX-License-Identifier: Apache-2.0 */
/* relay_server.h: carries bytes between two peers of which one cannot be dialled (nat.md 3.2, 3.4; features.md P-035).
 *
 * A peer with RELAY_HOP_PROTOCOL in its grant may ask, unless `admits` refuses it. How much each of them gets is
 * proto/libp2p/relay_table.h's to say. Nothing is queued here: what the one end does not take stays with the other one's
 * connection, and slows down who sends it. */
#ifndef P2POS_NAT_RELAY_SERVER_H
#define P2POS_NAT_RELAY_SERVER_H

#include "daemon/net/identify.h"
#include "proto/libp2p/relay_table.h"

#define RELAY_REQUEST_MS   10000 /* for a question, and for the one who is called to answer */
#define RELAY_REQUESTS_MAX 256   /* streams that are still being asked on; the next is reset. Non-members get half */

struct relay_server;

struct relay_server_opts {
	struct streams *streams;
	struct identify_service *identify; /* told when the protocol appears or goes */
	struct self *self;
	struct relay_terms terms;
	/* Does the node at `conn` keep its connections, so that a circuit between two such may last? */
	bool (*lasts)(void *arg, uint64_t conn);
	/* May the peer of `conn` use the relay? Asked for each request; NULL: the grant decides alone. */
	bool (*admits)(void *arg, uint64_t conn);
	/* May `caller` open a circuit to the peer that has a reservation on `called`? NULL: always. */
	bool (*may_call)(void *arg, const struct peer_id *caller, uint64_t called);
	/* Non-members get half of RELAY_REQUESTS_MAX, and half of the circuits to each member. NULL: all are members. */
	bool (*is_member)(void *arg, const struct peer_id *peer);
	void *arg;
};

/* Serves nobody until relay_server_set_open(). */
struct relay_server *relay_server_new(const struct relay_server_opts *opts);
/* After streams_free(). NULL is fine. */
void relay_server_free(struct relay_server *r);

/* From now on it serves, or takes nothing new; circuits that stand go on. */
void relay_server_set_open(struct relay_server *r, bool is_open);
void relay_server_set_limits(struct relay_server *r, const struct relay_terms *terms);

struct relay_server_stats {
	bool is_open;
	size_t places, circuits;              /* now */
	uint64_t reserved, carried;           /* granted so far */
	uint64_t refused_reservations, refused_circuits; /* over a limit */
	uint64_t failed;                      /* the one who was called is not there, or did not answer */
	uint64_t cut;                         /* circuits that came to the end of their time or bytes, or stood still */
	uint64_t bytes;
};
void relay_server_stats(const struct relay_server *r, struct relay_server_stats *ret);

bool relay_server_has_reservation(const struct relay_server *r, const struct peer_id *peer);
/* Writes the ends of up to `max` established circuits, and returns how many it wrote. */
size_t relay_server_list_circuits(const struct relay_server *r, struct relay_circuit *ret, size_t max);

#endif
