/* SPDX-License-Identifier: Apache-2.0 */
/* authority.h: a temporary certificate authority that signs host certificates for tests. */
#ifndef P2POS_TESTS_LIB_AUTHORITY_H
#define P2POS_TESTS_LIB_AUTHORITY_H

#include "proto/base/buf.h"

struct gnutls_x509_crt_int;
struct gnutls_x509_privkey_int;

struct authority {
	struct gnutls_x509_crt_int *cert;
	struct gnutls_x509_privkey_int *key;
	struct buf pem; /* its certificate */
};

/* Call tls_global_init() first. An error fails the test. */
void authority_init(struct authority *a);
void authority_deinit(struct authority *a);

/* Signs a certificate for `names`, a comma-separated list of host names and IPv4 addresses. It is valid from yesterday
 * for `days`. Appends the certificate and its key as PEM. */
void authority_sign(struct authority *a, const char *names, int days, struct buf *ret_cert, struct buf *ret_key);

#endif
