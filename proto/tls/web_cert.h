/* SPDX-License-Identifier: Apache-2.0 */
/* web_cert.h: credentials for web TLS: a server's certificate, or the certificate authorities that a client trusts
 * (websocket.md section 2). They authenticate a host, never a peer.
 *
 * Credentials are reference-counted, so sessions can keep using a certificate after it has been replaced. */
#ifndef P2POS_TLS_WEB_CERT_H
#define P2POS_TLS_WEB_CERT_H

#include "proto/base/buf.h"
#include "proto/base/clock.h"

#define WEB_PEM_BYTES_MAX (64 * 1024) /* size of a certificate with its chain, or of a key */
#define WEB_NAMES_MAX     8           /* further names are served, but not listed */
#define WEB_NAME_SIZE     254

struct gnutls_certificate_credentials_st;
struct gnutls_priority_st;

struct web_cert {
	unsigned holders;
	bool trusts_any; /* client only: the server is not verified */
	struct gnutls_certificate_credentials_st *credentials; /* owned */
	struct gnutls_priority_st *priority;                   /* owned */
	wall_t from, until;                  /* server only: the validity period */
	char names[WEB_NAMES_MAX][WEB_NAME_SIZE]; /* host names without wildcards */
	unsigned name_count;
	char wildcard[WEB_NAME_SIZE]; /* the first wildcard name without its "*."; "" if there is none */
};

/* Loads a server's certificate chain and key from PEM. The caller gets one reference. Returns P2P_ERR_INVALID if either
 * cannot be parsed, and P2P_ERR_MISMATCH if the key does not match. On error, `ret_why` is a sentence without a full
 * stop. */
int web_cert_server(struct bytes cert, struct bytes key, struct web_cert **ret, const char **ret_why);

/* Loads a client's trusted certificate authorities from PEM. Returns P2P_ERR_INVALID if there are none. */
int web_cert_client(struct bytes authorities, struct web_cert **ret);

/* For health checks: a client that accepts any certificate. NULL if GnuTLS fails. */
struct web_cert *web_cert_unverified_client(void);

/* Returns whether a server's certificate should have been replaced by now: in the last quarter of its lifetime, but at
 * most 14 days before it expires. Automatic renewals are due earlier, when a third is left. */
bool web_cert_is_expiring(const struct web_cert *c, wall_t now);

struct web_cert *web_cert_hold(struct web_cert *c);
/* Drops a reference. Accepts NULL. */
void web_cert_release(struct web_cert *c);

#endif
