/* SPDX-License-Identifier: Apache-2.0 */
/* auth_params.h: what client and server of libp2p's HTTP peer-ID authentication say and sign (websocket.md 3.3): a field
 * with the scheme libp2p-PeerID and words NAME="VALUE" behind it. */
#ifndef P2POS_HTTP_AUTH_PARAMS_H
#define P2POS_HTTP_AUTH_PARAMS_H

#include "proto/http/http1.h"
#include "proto/keys/key.h"

#define AUTH_SCHEME     "libp2p-PeerID"
#define AUTH_FIELD_BYTES_MAX  2048 /* a longer field is refused */
#define AUTH_CHALLENGE_BYTES     32   /* bytes of a challenge … */
#define AUTH_CHALLENGE_TEXT_SIZE  45   /* … as a text with its NUL */
#define AUTH_CHALLENGE_TEXT_MIN   32   /* characters of one that we sign; a shorter one is refused */

struct auth_params {
	struct bytes challenge_client, challenge_server, key, sig, opaque, bearer; /* borrowed; empty: not there */
};

/* `field` may be NULL (P2P_ERR_PROTOCOL). P2P_ERR_UNSUPPORTED when the scheme is not in it: others may stand in the same
 * field; P2P_ERR_TOO_LARGE. */
int auth_params_parse(const struct http1_field *field, struct auth_params *ret);

/* The key that a word carries. P2P_ERR_PROTOCOL, and as key_public_parse(). */
int auth_parse_key(struct bytes word, struct key_public *ret);
/* Base64url, padded or not. */
int auth_decode_value(struct bytes word, struct buf *out);

/* Appends NAME="base64url of the bytes". P2P_ERR_TOO_LARGE. */
int auth_put_param(struct buf *out, const char *name, const void *at, size_t len);
int auth_put_key(struct buf *out, const struct key_pair *own);
void auth_make_challenge(struct rng *rng, char ret[AUTH_CHALLENGE_TEXT_SIZE]);

/* What a client signs for a server, and a server for a client. `host` is that of the question. */
void auth_put_client_text(struct buf *out, struct bytes challenge, struct bytes host, const struct key_public *server);
void auth_put_server_text(struct buf *out, struct bytes challenge, struct bytes host, const struct key_public *client);

#endif
