/* SPDX-License-Identifier: Apache-2.0 */
/* dcutr.h: Direct Connection Upgrade through Relay. Two peers with a relayed connection agree on when to dial each
 * other, in order to punch holes in their NATs (nat-protocol.md section 4).
 *
 *   listener of the relayed connection             dialer of the relayed connection
 *   CONNECT (its addresses)               ──►
 *   measures the round-trip time          ◄──      CONNECT (its addresses)
 *   SYNC                                  ──►      dials when SYNC arrives
 *   dials half a round trip later
 *
 * The dialer of the relayed connection is the client of the new connection, whichever packet arrives first. Each side
 * sends packets to addresses that the other side chose, so the addresses are limited in number and must be public. */
#ifndef P2POS_LIBP2P_DCUTR_H
#define P2POS_LIBP2P_DCUTR_H

#include "proto/base/buf.h"
#include "proto/base/clock.h"
#include "proto/multi/maddr.h"

#define DCUTR_PROTOCOL "/libp2p/dcutr"

#define DCUTR_BYTES_MAX      4096    /* message size; a longer message is refused unread */
#define DCUTR_ADDRS_MAX      8       /* sent and accepted; further addresses are dropped */
#define DCUTR_STREAM_MS      10000   /* timeout for the messages of one attempt */
#define DCUTR_PUNCH_MS       5000    /* how long each side then tries to connect */
#define DCUTR_TRIES          3       /* consecutive attempts in one round */
#define DCUTR_BACKOFF_MS     60000   /* delay after a failed round; doubles each time */
#define DCUTR_BACKOFF_MS_MAX 3600000 /* upper limit of that delay */
#define DCUTR_START_RETRY_MS 250     /* delay after an attempt that could not start; doubles up to DCUTR_BACKOFF_MS */
#define DCUTR_PACKET_BYTES   64      /* size of the random packets that open a NAT for QUIC (quic.md section 9) */
#define DCUTR_PACKET_MS_MIN  10
#define DCUTR_PACKET_MS_MAX  200     /* range of the interval between these packets */
#define DCUTR_PACKETS_MAX    30      /* packets per address */
#define DCUTR_DRAWN_PORT_MIN 49152   /* the dynamic ports of RFC 6335 */

enum dcutr_type { DCUTR_CONNECT = 100, DCUTR_SYNC = 300 };

struct dcutr_message {
	enum dcutr_type type;
	struct maddr addrs[DCUTR_ADDRS_MAX];
	size_t addr_count;
};

/* Accepts only public TCP and QUIC addresses. Others are useless for hole punching or could harm a third party. */
bool dcutr_may_punch(const struct maddr *a);

/* Parses one message without its length prefix, and omits the addresses that dcutr_may_punch() rejects. Returns 0,
 * P2P_ERR_INVALID or P2P_ERR_TRUNCATED. */
int dcutr_parse(struct bytes in, struct dcutr_message *ret);

/* Appends the length-prefixed message. Returns 0 or P2P_ERR_TOO_LARGE. */
int dcutr_put(struct buf *out, const struct dcutr_message *m);

/* Finds the port that the sender drew for this attempt: the last IPv4 address of that kind, if its port is dynamic. */
bool dcutr_find_drawn_port(const struct dcutr_message *m, enum maddr_kind kind, struct maddr_ip *ret);

/* Returns the delay between packet `i` (counted from 0) and the next one. `random` is any random number. */
int64_t dcutr_packet_wait_ms(unsigned i, uint64_t random);

/* Returns the backoff after `rounds` failed rounds of DCUTR_TRIES attempts. */
int64_t dcutr_backoff_ms(unsigned rounds);

/* Returns the delay after an attempt that could not start. `before` counts the consecutive earlier ones. */
int64_t dcutr_start_retry_ms(unsigned before);

#endif
