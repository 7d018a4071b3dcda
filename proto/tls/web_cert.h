/* SPDX-License-Identifier: Apache-2.0 */
/* web_cert.h: what TLS needs as browsers speak it: a certificate for names, signed by an authority, or
 * the authorities that we trust ourselves (spec websocket.md section 2). It proves a host, never a peer.
 *
 * Sessions hold it, so one that is replaced lives on as long as they do. */
#ifndef P2POS_TLS_WEB_CERT_H
#define P2POS_TLS_WEB_CERT_H

#include "proto/base/buf.h"
#include "proto/base/clock.h"

#define WEB_PEM_BYTES_MAX (64 * 1024) /* of a certificate with its chain, or of a key */
#define WEB_NAMES_MAX     8           /* further names of a certificate are served and not listed */
#define WEB_NAME_SIZE     254

struct gnutls_certificate_credentials_st;
struct gnutls_priority_st;

struct web_cert {
	unsigned holders;
	bool trusts_any; /* a client's: it does not verify the server */
	struct gnutls_certificate_credentials_st *credentials; /* owned */
	struct gnutls_priority_st *priority;                   /* owned */
	wall_t from, until;                  /* a server's: its certificate is valid between */
	char names[WEB_NAMES_MAX][WEB_NAME_SIZE]; /* whole names of hosts, no wildcards */
	unsigned name_count;
	char wildcard[WEB_NAME_SIZE]; /* what stands behind "*." in the first name that begins so; "": none does */
};

/* A server's certificate, with its chain, and its key, both as PEM. On an error `ret_why` is a sentence
 * about it without an end: P2P_ERR_INVALID (not readable as what it should be), P2P_ERR_MISMATCH (they do
 * not belong together). The caller holds it. */
int web_cert_server(struct bytes cert, struct bytes key, struct web_cert **ret, const char **ret_why);

/* A client's: the authorities that it trusts, as PEM. P2P_ERR_INVALID when there is none. */
int web_cert_client(struct bytes authorities, struct web_cert **ret);

/* For health checks: a client that accepts any certificate. NULL if GnuTLS fails. */
struct web_cert *web_cert_unverified_client(void);

struct web_cert *web_cert_hold(struct web_cert *c);
/* NULL is fine. */
void web_cert_release(struct web_cert *c);

#endif
