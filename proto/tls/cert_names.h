/* SPDX-License-Identifier: Apache-2.0 */
/* cert_names.h: what a client verifies in the certificate of another program. Call tls_global_init() first. */
#ifndef P2POS_TLS_CERT_NAMES_H
#define P2POS_TLS_CERT_NAMES_H

#include "proto/base/buf.h"

/* Begin with zeros, and release both buffers. */
struct cert_names {
	struct buf names;  /* its DNS names and IP addresses, each with a line break; else its common name */
	struct buf issuer; /* of the last certificate in the chain; the key's hash if the first is self-signed */
	int64_t expires_sec;
};

/* Returns 0, or P2P_ERR_INVALID if `pem` has no certificate. Further text, such as a key, is ignored. */
int cert_read_names(struct bytes pem, struct cert_names *to);

#endif
