/* SPDX-License-Identifier: Apache-2.0 */
/* peer_check.h: a web server that finds out which peer asks (libp2p-PeerID; websocket.md 3.3). proto/autotls/peer_auth.h
 * is the other side.
 *
 * Nothing is kept for a client: what the server has to know again is in words that the client repeats, with a code that
 * only this server can make. Whoever opens with a challenge of its own is answered with ours, which clients follow. */
#ifndef P2POS_HTTP_PEER_CHECK_H
#define P2POS_HTTP_PEER_CHECK_H

#include "proto/base/clock.h"
#include "proto/http/auth_params.h"

#define PEER_CHECK_ANSWER_SEC 300  /* for a client to answer a challenge; then it gets another one */
#define PEER_CHECK_BEARER_SEC 3600 /* a word stands so long for a proof */

struct peer_check {
	const struct key_pair *identity; /* borrowed, as the next one */
	struct rng *rng;
	uint8_t secret[32];
};

void peer_check_init(struct peer_check *c, const struct key_pair *identity, struct rng *rng);
void peer_check_deinit(struct peer_check *c);

/* Appends the line of a 401 that asks a client to prove itself. */
void peer_check_put_challenge(struct peer_check *c, struct bytes host, mono_t now, struct buf *fields);

/* Reads the Authorization field of a question to `host`. 0 with the peer, and in `fields` what its answer has to carry,
 * whatever else the answer says. P2P_ERR_REFUSED: ask it (again). */
int peer_check(struct peer_check *c, const struct http1_field *authorization, struct bytes host, mono_t now,
	struct peer_id *ret_peer, struct buf *fields);

/* The same for a word alone: what stood behind "bearer=". */
int peer_check_bearer(struct peer_check *c, struct bytes word, struct bytes host, mono_t now, struct peer_id *ret_peer);

#endif
