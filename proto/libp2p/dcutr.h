/* SPDX-License-Identifier: Apache-2.0 */
/* dcutr.h: two peers that met through a relay agree on the instant at which both dial each other (nat.md section 4).
 *
 *   who was called      CONNECT, its addresses  ──►            who called
 *                       ◄──  CONNECT, its addresses            (the time between is a round trip)
 *                       SYNC  ──►                              dials when that arrives
 *   dials half a round trip later
 *
 * The caller is the client of what comes of it, whoever's packet was first. The messages make both send packets to
 * addresses that the other one chose: these are few, and never private ones. */
#ifndef P2POS_LIBP2P_DCUTR_H
#define P2POS_LIBP2P_DCUTR_H

#include "proto/base/buf.h"
#include "proto/base/clock.h"
#include "proto/multi/maddr.h"

#define DCUTR_PROTOCOL "/libp2p/dcutr"

#define DCUTR_BYTES_MAX      4096  /* of a message; a longer one is refused before it is read */
#define DCUTR_ADDRS_MAX      8     /* said and taken; further ones are dropped */
#define DCUTR_STREAM_MS      10000 /* for the messages of one try */
#define DCUTR_PUNCH_MS       5000  /* for which either side then tries */
#define DCUTR_TRIES          3     /* one after the other */
#define DCUTR_BACKOFF_MS       60000 /* after that many, twice as long each time … */
#define DCUTR_BACKOFF_MS_MAX   3600000 /* … up to this */
#define DCUTR_START_RETRY_MS     250   /* after a try that could not begin, twice as long each time, up to DCUTR_BACKOFF_MS */
#define DCUTR_PACKET_BYTES   64    /* of noise that opens the way for QUIC (quic.md section 9) … */
#define DCUTR_PACKET_MS_MIN  10
#define DCUTR_PACKET_MS_MAX  200   /* … so long apart … */
#define DCUTR_PACKETS_MAX    30    /* … and so many to an address */

enum dcutr_type { DCUTR_CONNECT = 100, DCUTR_SYNC = 300 };

struct dcutr_message {
	enum dcutr_type type;
	struct maddr addrs[DCUTR_ADDRS_MAX];
	size_t addr_count;
};

/* Is an address worth a try, and harmless to a third party? Public ones over TCP and QUIC alone. */
bool dcutr_may_punch(const struct maddr *a);

/* One message without its length. P2P_ERR_INVALID, P2P_ERR_TRUNCATED. Addresses that dcutr_may_punch() refuses are left
 * out. */
int dcutr_parse(struct bytes in, struct dcutr_message *ret);

/* Appends the message behind its length. P2P_ERR_TOO_LARGE. */
int dcutr_put(struct buf *out, const struct dcutr_message *m);

/* How long after packet number `i` (from 0) the next one leaves; `random` is any number. */
int64_t dcutr_packet_wait_ms(unsigned i, uint64_t random);

/* How long to wait after `rounds` rounds of DCUTR_TRIES that failed. */
int64_t dcutr_backoff_ms(unsigned rounds);

/* How long to wait when a try could not begin, as `before` others in a row could not. */
int64_t dcutr_start_retry_ms(unsigned before);

#endif
