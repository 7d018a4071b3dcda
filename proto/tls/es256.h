/* SPDX-License-Identifier: Apache-2.0 */
/* es256.h: P-256 keys for ACME accounts and certificate requests (ES256, RFC 7518 section 3.4). GnuTLS supplies the
 * randomness. */
#ifndef P2POS_TLS_ES256_H
#define P2POS_TLS_ES256_H

#include "proto/base/buf.h"

#define ES256_SIGNATURE_BYTES 64
#define ES256_PEM_BYTES_MAX   4096
#define ES256_CSR_BYTES_MAX   2048

struct gnutls_x509_privkey_int;

/* A zeroed struct holds no key. */
struct es256 {
	struct gnutls_x509_privkey_int *key; /* owned */
};

/* Generates a key. Returns 0 or P2P_ERR_CRYPTO. */
int es256_generate(struct es256 *ret);
/* Parses a key. Returns P2P_ERR_INVALID unless it is an unencrypted P-256 key in PEM format. */
int es256_read(struct bytes pem, struct es256 *ret);
void es256_deinit(struct es256 *k);

/* Appends the private key in PEM format. */
int es256_write(const struct es256 *k, struct buf *out);

/* Gets the coordinates of the public key. Returns 0 or P2P_ERR_CRYPTO. */
int es256_point(const struct es256 *k, uint8_t ret_x[32], uint8_t ret_y[32]);

/* Signs `what`. The signature is r followed by s, 32 bytes each, as JWS requires; it is not DER. Returns 0 or
 * P2P_ERR_CRYPTO. */
int es256_sign(const struct es256 *k, struct bytes what, uint8_t ret[ES256_SIGNATURE_BYTES]);

/* Appends a DER certificate signing request for this key and DNS name. Returns P2P_ERR_CRYPTO if GnuTLS fails. */
int es256_request(const struct es256 *k, const char *name, struct buf *out);

#endif
