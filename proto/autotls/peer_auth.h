/* SPDX-License-Identifier: Apache-2.0 */
/* peer_auth.h: the client side of libp2p's HTTP peer ID authentication (websocket.md 3.3). The client proves its peer
 * id, and verifies that the server holds the key that it presents. Only the TLS certificate proves that it is the
 * intended server.
 *
 * Add the header from peer_auth_put() to every request, and pass every response to peer_auth_handle_response(). Do not
 * send the real content of a request until peer_auth_is_server_verified() returns true. */
#ifndef P2POS_AUTOTLS_PEER_AUTH_H
#define P2POS_AUTOTLS_PEER_AUTH_H

#include "proto/http/auth_params.h"

#define PEER_AUTH_VALUE_SIZE 1025 /* a server parameter that we only send back */

enum peer_auth_state {
	PEER_AUTH_START,    /* we send a challenge to the server */
	PEER_AUTH_SERVER_VERIFIED,   /* the server's proof is valid, and we send ours */
	PEER_AUTH_CLIENT_FIRST,  /* the server wants our proof before it sends its own */
	PEER_AUTH_HAS_BEARER, /* both proofs are done, and we send the bearer token */
};

struct peer_auth {
	const struct key_pair *identity; /* borrowed */
	struct rng *rng;                 /* borrowed */
	const char *host;                /* borrowed; the Host header, which both sides sign */
	enum peer_auth_state state;
	char ours[AUTH_CHALLENGE_TEXT_SIZE];      /* the challenge that the server must sign */
	char theirs[PEER_AUTH_VALUE_SIZE];     /* the challenge that we must sign */
	char repeated[PEER_AUTH_VALUE_SIZE];   /* `opaque` or `bearer` */
	struct key_public server;
};

void peer_auth_init(struct peer_auth *a, const struct key_pair *identity, const char *host, struct rng *rng);

/* Appends the Authorization header for the next request. Returns 0 or P2P_ERR_TOO_LARGE. */
int peer_auth_put(struct peer_auth *a, struct buf *out);

static inline bool peer_auth_is_server_verified(const struct peer_auth *a)
{
	return a->state == PEER_AUTH_SERVER_VERIFIED || a->state == PEER_AUTH_HAS_BEARER;
}

/* Returns 0 if this is the response to the request itself, and P2P_ERR_AGAIN if the request must be repeated with a new
 * header from peer_auth_put(). Errors: P2P_ERR_REFUSED (the server rejects our proof), P2P_ERR_SIGNATURE (the server's
 * proof is invalid), P2P_ERR_UNSUPPORTED, P2P_ERR_PROTOCOL. */
int peer_auth_handle_response(struct peer_auth *a, const struct http1_head *h);

#endif
