/* SPDX-License-Identifier: Apache-2.0 */
/* web.h: an in-memory TLS 1.2 or 1.3 session with web certificates, such as the outer layer of `/tls/ws`. It
 * authenticates the host to the client only. Peers authenticate each other in an inner handshake.
 *
 * A failure is final, and the alert for the peer is added to the output. `why` is then one of:
 *
 *   web_cert      the server's certificate does not match the name, has expired, or has no trusted issuer
 *   web_alert     the peer sent an alert, which `detail` names
 *   web_closed    the peer closed the session normally (P2P_ERR_CLOSED)
 *   web_protocol  any other error; `detail` is the GnuTLS error name */
#ifndef P2POS_TLS_WEB_H
#define P2POS_TLS_WEB_H

#include "proto/tls/web_cert.h"

#define WEB_HANDSHAKE_BYTES_MAX (64 * 1024) /* input during the handshake; more is an error */
#define WEB_HELLO_BYTES_MAX     16384 /* size of a client's handshake message */

struct gnutls_session_int;

/* The struct must not move between web_init() and web_deinit(). */
struct web {
	struct gnutls_session_int *session; /* owned; NULL after a failure */
	struct web_cert *cert;              /* holds a reference */
	struct bytes in;                    /* unread input, during a call only */
	struct buf wire;                    /* pending output, which the caller removes */
	uint32_t handshake_bytes;
	bool is_ready;
	const char *why, *detail;
};

/* For a client, `host` is the name or IP address to verify, and the ClientHello is placed in `wire`. For a server,
 * `host` is NULL. */
void web_init(struct web *w, struct web_cert *cert, const char *host);
void web_deinit(struct web *w);

/* Consumes all of `in` and appends the plaintext to `out`, which must have no size limit. An error ends the session,
 * but `out` keeps the data that preceded it. Errors: P2P_ERR_CLOSED, P2P_ERR_SIGNATURE (web_cert), P2P_ERR_REFUSED
 * (web_alert), P2P_ERR_PROTOCOL, P2P_ERR_TOO_LARGE. */
int web_recv(struct web *w, struct bytes in, struct buf *out);

/* Encrypts `plain` and appends it to `wire`. The handshake must be complete. */
int web_seal(struct web *w, struct bytes plain);

/* Ends the session and appends close_notify to `wire`. Does nothing unless `is_ready` is set. */
void web_shutdown(struct web *w);

#endif
