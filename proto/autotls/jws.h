/* SPDX-License-Identifier: Apache-2.0 */
/* jws.h: signs ACME requests as JSON Web Signatures (RFC 7515, RFC 7638, RFC 8555 section 6). */
#ifndef P2POS_AUTOTLS_JWS_H
#define P2POS_AUTOTLS_JWS_H

#include "proto/tls/es256.h"

#define JWS_HASH_SIZE 44 /* SHA-256 as base64url, and a NUL */

struct jws {
	const struct es256 *key;
	const char *url, *nonce;
	const char *kid; /* the account URL; if NULL, the public key is sent instead */
};

/* Appends the signed request body for `payload`. Returns 0, P2P_ERR_TOO_LARGE or P2P_ERR_CRYPTO. */
int jws_sign(const struct jws *j, struct bytes payload, struct buf *out);

/* Computes the JWK thumbprint, the hash of the key's canonical form. Returns 0 or P2P_ERR_CRYPTO. */
int jws_thumbprint(const struct es256 *key, char ret[JWS_HASH_SIZE]);

/* Computes the TXT record value for a dns-01 challenge (RFC 8555 section 8.4). */
void jws_dns01(struct bytes token, const char *thumbprint, char ret[JWS_HASH_SIZE]);

#endif
