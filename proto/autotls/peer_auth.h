/* SPDX-License-Identifier: Apache-2.0 */
/* peer_auth.h: a client that proves to a web server which peer it is, and learns that the server has the key that
 * it names (libp2p-PeerID; websocket.md 3.3). That the server is the one that was meant is proven by
 * its TLS certificate alone.
 *
 * Each question carries one field of ours, and each answer is shown to peer_auth_handle_response(). Nothing but that field
 * belongs into a question until peer_auth_is_server_verified(). */
#ifndef P2POS_AUTOTLS_PEER_AUTH_H
#define P2POS_AUTOTLS_PEER_AUTH_H

#include "proto/http/auth_params.h"

#define PEER_AUTH_VALUE_SIZE 1025 /* one of the server's words that we only repeat */

enum peer_auth_state {
	PEER_AUTH_START,    /* asks the server for its proof */
	PEER_AUTH_SERVER_VERIFIED,   /* the server has given it; here is ours */
	PEER_AUTH_CLIENT_FIRST,  /* it wants ours first */
	PEER_AUTH_HAS_BEARER, /* both are given, and this word stands for them */
};

struct peer_auth {
	const struct key_pair *identity; /* borrowed */
	struct rng *rng;                 /* borrowed */
	const char *host;                /* borrowed: the Host field of each question, which both sign */
	enum peer_auth_state state;
	char ours[AUTH_CHALLENGE_TEXT_SIZE];      /* what the server has to sign */
	char theirs[PEER_AUTH_VALUE_SIZE];     /* what we have to */
	char repeated[PEER_AUTH_VALUE_SIZE];   /* `opaque` or `bearer` */
	struct key_public server;
};

void peer_auth_init(struct peer_auth *a, const struct key_pair *identity, const char *host, struct rng *rng);

/* Appends the line that the next question carries. P2P_ERR_TOO_LARGE. */
int peer_auth_put(struct peer_auth *a, struct buf *out);

static inline bool peer_auth_is_server_verified(const struct peer_auth *a)
{
	return a->state == PEER_AUTH_SERVER_VERIFIED || a->state == PEER_AUTH_HAS_BEARER;
}

/* 0: this was the answer to what was really asked. P2P_ERR_AGAIN: ask once more, with what peer_auth_put() says now.
 * P2P_ERR_REFUSED: it does not believe us. P2P_ERR_SIGNATURE: it has not got the key that it names.
 * P2P_ERR_UNSUPPORTED, P2P_ERR_PROTOCOL. */
int peer_auth_handle_response(struct peer_auth *a, const struct http1_head *h);

#endif
