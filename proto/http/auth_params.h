/* SPDX-License-Identifier: Apache-2.0 */
/* auth_params.h: the header format and signed texts of libp2p's HTTP peer ID authentication, for both client and server
 * (websocket.md 3.3). A header has the scheme libp2p-PeerID, followed by NAME="VALUE" parameters. */
#ifndef P2POS_HTTP_AUTH_PARAMS_H
#define P2POS_HTTP_AUTH_PARAMS_H

#include "proto/http/http1.h"
#include "proto/keys/key.h"

#define AUTH_SCHEME              "libp2p-PeerID"
#define AUTH_FIELD_BYTES_MAX     2048 /* a longer header field is refused */
#define AUTH_CHALLENGE_BYTES     32   /* random bytes in a challenge */
#define AUTH_CHALLENGE_TEXT_SIZE 45   /* an encoded challenge and its NUL */
#define AUTH_CHALLENGE_TEXT_MIN  32   /* we refuse to sign a shorter challenge */

struct auth_params {
	struct bytes challenge_client, challenge_server, key, sig, opaque, bearer; /* borrowed; empty if absent */
};

/* Parses a header field, which may also list other schemes. Returns P2P_ERR_PROTOCOL if `field` is NULL,
 * P2P_ERR_UNSUPPORTED if it lacks our scheme, or P2P_ERR_TOO_LARGE. */
int auth_params_parse(const struct http1_field *field, struct auth_params *ret);

/* Decodes a public key parameter. Returns P2P_ERR_PROTOCOL or an error of key_public_parse(). */
int auth_parse_key(struct bytes encoded, struct key_public *ret);
/* Decodes base64url, with or without padding. */
int auth_decode_value(struct bytes encoded, struct buf *out);

/* Appends NAME="VALUE", with the bytes encoded as base64url. Returns 0 or P2P_ERR_TOO_LARGE. */
int auth_put_param(struct buf *out, const char *name, const void *at, size_t len);
int auth_put_key(struct buf *out, const struct key_pair *own);
void auth_make_challenge(struct rng *rng, char ret[AUTH_CHALLENGE_TEXT_SIZE]);

/* Append the text that the client or the server signs. `host` is the host name of the request. */
void auth_put_client_text(struct buf *out, struct bytes challenge, struct bytes host, const struct key_public *server);
void auth_put_server_text(struct buf *out, struct bytes challenge, struct bytes host, const struct key_public *client);

#endif
