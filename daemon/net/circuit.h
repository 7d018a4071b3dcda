/* SPDX-License-Identifier: Apache-2.0 */
/* circuit.h: a connection whose bytes are a stream of another one, through a relay (nat.md 3.2).
 *
 * It is a connection like any other: the two ends prove themselves to each other, and the relay in between sees what a
 * wire sees. When the stream ends, so does the connection, and the other way round. */
#ifndef P2POS_NET_CIRCUIT_H
#define P2POS_NET_CIRCUIT_H

#include "daemon/net/streams.h"

#define CIRCUIT_DIAL_MS 10000 /* for the relay to bring us together */
#define CIRCUIT_CLOSE_MS 1000  /* a goodbye may take so long to be read */

/* Makes a connection of a stream on which nothing more is to be said to the relay. `early` arrived already. `remote` and
 * the rest as swarm_take_pipe(). */
uint64_t circuit_take(struct stream *take_stream, struct bytes early, enum conn_side side, const struct peer_id *expected,
	const struct maddr *remote, const struct swarm_birth *birth);

/* Asking a relay; called once, unless cancelled, and never from inside circuit_dial(). 0, and the stream leads to the
 * peer: hand it with `early` to circuit_take() before returning. Else P2P_ERR_UNSUPPORTED (it is no relay),
 * P2P_ERR_NOT_FOUND (the peer has no place there), P2P_ERR_FULL, P2P_ERR_DENIED, P2P_ERR_UNREACHABLE, P2P_ERR_TIMEOUT,
 * P2P_ERR_PROTOCOL, and `why`. */
typedef void circuit_dialled_fn(void *arg, int err, const char *why, struct stream *take_stream, struct bytes early);

struct circuit_dial;

/* Asks the relay at the other end of `conn` for `peer`. P2P_ERR_CLOSED, P2P_ERR_FULL. */
int circuit_dial(struct streams *st, uint64_t conn, const struct peer_id *peer, circuit_dialled_fn *on_done, void *arg,
	struct circuit_dial **ret);
/* No callback follows. */
void circuit_dial_cancel(struct circuit_dial *d);

#endif
