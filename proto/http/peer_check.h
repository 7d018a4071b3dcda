/* SPDX-License-Identifier: Apache-2.0 */
/* peer_check.h: the server side of libp2p's HTTP peer ID authentication (websocket.md 3.3). The client is in
 * proto/autotls/peer_auth.h.
 *
 * The server keeps no state per client. The state is in tokens that the client sends back, protected by a MAC that only
 * this server can compute. A client that starts with its own challenge gets our challenge instead; clients support
 * this. */
#ifndef P2POS_HTTP_PEER_CHECK_H
#define P2POS_HTTP_PEER_CHECK_H

#include "proto/base/clock.h"
#include "proto/http/auth_params.h"

#define PEER_CHECK_ANSWER_SEC 300  /* lifetime of a challenge; a late client gets a new one */
#define PEER_CHECK_BEARER_SEC 3600 /* lifetime of a bearer token */

struct peer_check {
	const struct key_pair *identity; /* borrowed, as is `rng` */
	struct rng *rng;
	uint8_t secret[32];
};

void peer_check_init(struct peer_check *c, const struct key_pair *identity, struct rng *rng);
void peer_check_deinit(struct peer_check *c);

/* Appends the WWW-Authenticate header for a 401 response. */
void peer_check_put_challenge(struct peer_check *c, struct bytes host, mono_t now, struct buf *fields);

/* Verifies the Authorization header of a request to `host`. On success, it returns 0 and the peer, and appends to
 * `fields` the headers that the response must carry, whatever its status. On P2P_ERR_REFUSED, the caller sends a new
 * challenge. */
int peer_check(struct peer_check *c, const struct http1_field *authorization, struct bytes host, mono_t now,
	struct peer_id *ret_peer, struct buf *fields);

/* Like peer_check(), for only the value of the `bearer` parameter. */
int peer_check_bearer(
	struct peer_check *c, struct bytes token, struct bytes host, mono_t now, struct peer_id *ret_peer);

#endif
