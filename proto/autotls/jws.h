/* SPDX-License-Identifier: Apache-2.0 */
/* jws.h: requests that a certificate authority knows to be ours (RFC 7515, RFC 7638, RFC 8555 section 6). */
#ifndef P2POS_AUTOTLS_JWS_H
#define P2POS_AUTOTLS_JWS_H

#include "proto/tls/es256.h"

#define JWS_HASH_SIZE 44 /* SHA-256 as base64url, and a NUL */

struct jws {
	const struct es256 *key;
	const char *url, *nonce;
	const char *kid; /* the account's URL; NULL: the key itself is told */
};

/* Appends the request's body around `payload`. P2P_ERR_TOO_LARGE, P2P_ERR_CRYPTO. */
int jws_sign(const struct jws *j, struct bytes payload, struct buf *out);

/* What names a key: the hash of its canonical form. P2P_ERR_CRYPTO. */
int jws_thumbprint(const struct es256 *key, char ret[JWS_HASH_SIZE]);

/* What the TXT record has to say, so that the authority sees who answers for the name (RFC 8555 section 8.4). */
void jws_dns01(struct bytes token, const char *thumbprint, char ret[JWS_HASH_SIZE]);

#endif
