/* SPDX-License-Identifier: Apache-2.0 */
/* web.h: a TLS session as browsers and web servers speak it, 1.2 or 1.3, over bytes in memory: what lies
 * around a WebSocket with `/tls/ws`. It proves the host to the client and nothing to the server; peers
 * prove themselves inside.
 *
 * A failure is final, and the alert that tells the peer is among the bytes to be sent.
 *
 *   web_cert      the server's certificate is not for this name, has ended, or nobody we trust signed it
 *   web_alert     the peer refuses us; `detail` is its alert
 *   web_closed    the peer has said that it ends; its plain end, with P2P_ERR_CLOSED
 *   web_protocol  anything else; `detail` is what GnuTLS calls it */
#ifndef P2POS_TLS_WEB_H
#define P2POS_TLS_WEB_H

#include "proto/tls/web_cert.h"

#define WEB_HANDSHAKE_BYTES_MAX (64 * 1024) /* received of a peer until it has shaken hands; more fails */
#define WEB_HELLO_BYTES_MAX     16384 /* of a message of a client */

struct gnutls_session_int;

/* Does not move between web_init() and web_deinit(). */
struct web {
	struct gnutls_session_int *session; /* owned; NULL when it has failed */
	struct web_cert *cert;              /* held */
	struct bytes in;                    /* during a call: what is not read yet */
	struct buf wire;                    /* to be sent; the owner takes it from here */
	uint32_t handshake_bytes;
	bool is_ready;
	const char *why, *detail;
};

/* `host` is the name or the IP address that a client wants to be proven; NULL for a server. The client's
 * first words are in `wire`. */
void web_init(struct web *w, struct web_cert *cert, const char *host);
void web_deinit(struct web *w);

/* Takes all of `in` and appends what it carried to `out`, which has no maximum. An error has ended it; what
 * came before is in `out`. P2P_ERR_CLOSED, P2P_ERR_SIGNATURE (web_cert), P2P_ERR_REFUSED (web_alert),
 * P2P_ERR_PROTOCOL. */
int web_recv(struct web *w, struct bytes in, struct buf *out);

/* Appends `plain` to `wire`, sealed. Only when it is ready. */
int web_seal(struct web *w, struct bytes plain);

/* We end it: the last word is in `wire`. Does nothing unless it is ready. */
void web_shutdown(struct web *w);

#endif
