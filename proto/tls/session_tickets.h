/* SPDX-License-Identifier: Apache-2.0 */
/* session_tickets.h: skips the session tickets that some QUIC servers send after the handshake (RFC 8446 section
 * 4.6.1).
 *
 * QUIC allows no other TLS message at that point (RFC 9001 sections 4.4 and 6), so a connection can free its GnuTLS
 * session when the handshake is confirmed. */
#ifndef P2POS_TLS_SESSION_TICKETS_H
#define P2POS_TLS_SESSION_TICKETS_H

#include <stdbool.h>

#include "proto/base/bytes.h"

/* Starts zeroed. */
struct tls_ticket_skipper {
	uint32_t skip;   /* remaining bytes of the current ticket */
	uint8_t head[4]; /* type and length of the next message */
	uint8_t head_len;
};

/* Consumes `in`, which may be split anywhere. Returns false if it contains a message other than a ticket. */
bool tls_skip_tickets(struct tls_ticket_skipper *l, struct bytes in);

#endif
