/* SPDX-License-Identifier: Apache-2.0 */
/* circuit.h: a connection that is carried by a stream to a relay (nat-protocol.md 3.2).
 *
 * It is authenticated and encrypted end to end like any other, so the relay sees only what a network would see. Closing
 * the stream closes the connection, and vice versa. */
#ifndef P2POS_NET_CIRCUIT_H
#define P2POS_NET_CIRCUIT_H

#include "daemon/net/streams.h"

#define CIRCUIT_DIAL_MS 10000 /* timeout for the relay to reach the target */
#define CIRCUIT_CLOSE_MS 1000  /* time for the peer to read a graceful close */

/* Turns a stream whose relay handshake is complete into a connection. `early` holds the bytes that have already
 * arrived. The other parameters are those of swarm_take_pipe(). */
uint64_t circuit_take(struct stream *take_stream, struct bytes early, enum conn_side side,
	const struct peer_id *expected, const struct maddr *remote, const struct swarm_birth *birth);

/* Receives the result of circuit_dial(). It is called once unless the dial is cancelled, and never from within
 * circuit_dial(). On success it must pass the stream and `early` to circuit_take() before it returns. The errors, which
 * `why` explains, are P2P_ERR_UNSUPPORTED (not a relay), P2P_ERR_NOT_FOUND (the peer has no reservation), P2P_ERR_FULL,
 * P2P_ERR_DENIED, P2P_ERR_UNREACHABLE, P2P_ERR_TIMEOUT and P2P_ERR_PROTOCOL. */
typedef void circuit_dialled_fn(void *arg, int err, const char *why, struct stream *take_stream, struct bytes early);

struct circuit_dial;

/* Requests a circuit to `peer` from the relay on `conn`. Returns 0, P2P_ERR_CLOSED or P2P_ERR_FULL. */
int circuit_dial(struct streams *st, uint64_t conn, const struct peer_id *peer, circuit_dialled_fn *on_done, void *arg,
	struct circuit_dial **ret);
/* The callback is not called afterwards. */
void circuit_dial_cancel(struct circuit_dial *d);

#endif
