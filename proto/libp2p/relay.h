/* SPDX-License-Identifier: Apache-2.0 */
/* relay.h: the messages of Circuit Relay v2 (nat-protocol.md section 3).
 *
 *   unreachable peer  ── hop: RESERVE ──►  relay      the reservation lasts until it expires or the connection ends
 *   dialer            ── hop: CONNECT ──►  relay  ── stop: CONNECT ──►  the peer with the reservation
 *
 * After an OK on both streams, they form one byte pipe, on which the two peers run the usual security handshake. The
 * relay is not trusted: the peer id that it reports only says which peer to expect in that handshake. */
#ifndef P2POS_LIBP2P_RELAY_H
#define P2POS_LIBP2P_RELAY_H

#include "proto/base/buf.h"
#include "proto/base/clock.h"
#include "proto/keys/key.h"
#include "proto/multi/maddr.h"

#define RELAY_HOP_PROTOCOL  "/libp2p/circuit/relay/0.2.0/hop"
#define RELAY_STOP_PROTOCOL "/libp2p/circuit/relay/0.2.0/stop"

#define RELAY_BYTES_MAX 4096 /* message size; a longer message is refused unread */
#define RELAY_ADDRS_MAX 8    /* relay addresses sent and accepted; further ones are dropped */

enum relay_type {
	RELAY_RESERVE, /* hop only */
	RELAY_CONNECT,
	RELAY_STATUS,
};

enum relay_status {
	RELAY_UNUSED = 0,
	RELAY_OK = 100,
	RELAY_RESERVATION_REFUSED = 200,
	RELAY_RESOURCE_LIMIT_EXCEEDED = 201,
	RELAY_PERMISSION_DENIED = 202,
	RELAY_CONNECTION_FAILED = 203,
	RELAY_NO_RESERVATION = 204,
	RELAY_MALFORMED_MESSAGE = 400,
	RELAY_UNEXPECTED_MESSAGE = 401,
};
/* Returns a reason code such as "no_reservation", or "unknown" for an unknown status. */
const char *relay_status_name(unsigned status);

/* The limits of a circuit; 0 means unlimited. */
struct relay_limit {
	uint32_t duration_sec;
	uint64_t bytes; /* in each direction */
};

struct relay_message {
	enum relay_type type;
	unsigned status;          /* RELAY_STATUS only; an unknown value is preserved */
	struct peer_id peer;      /* RELAY_CONNECT only: the destination (hop) or the dialer (stop) */
	bool has_limit;
	struct relay_limit limit;
	/* A granted reservation. */
	bool has_reservation;
	uint64_t expires;         /* Unix time in seconds */
	struct maddr addrs[RELAY_ADDRS_MAX]; /* the relay's addresses, without /p2p */
	size_t addr_count;
	struct bytes voucher;     /* a signed envelope, borrowed from the message; may be empty */
};

/* Parse one message without its length prefix. They return P2P_ERR_INVALID or P2P_ERR_TRUNCATED if it is malformed, has
 * an invalid value, or is a CONNECT without a peer. Addresses in the peer field are ignored. */
int relay_hop_parse(struct bytes in, struct relay_message *ret);
int relay_stop_parse(struct bytes in, struct relay_message *ret);

/* Append the length-prefixed message, and return 0 or P2P_ERR_TOO_LARGE. The peer id `relay` is added to each address;
 * it is NULL if there are no addresses. */
int relay_hop_put(struct buf *out, const struct relay_message *m, const struct peer_id *relay);
int relay_stop_put(struct buf *out, const struct relay_message *m);

/* Appends a voucher: the relay's signed statement that `peer` has a reservation until `expires`. */
int relay_voucher_seal(struct buf *out, const struct key_pair *relay, const struct peer_id *peer, uint64_t expires);

/* Validates a granted reservation at the time `wall`. Returns P2P_ERR_STALE if it is missing or has expired,
 * P2P_ERR_MISMATCH if its voucher is for other peers, or an error of envelope_open(). The voucher is optional. */
int relay_reservation_check(const struct relay_message *m, const struct peer_id *relay, const struct peer_id *self,
	wall_t wall);

#endif
