/* SPDX-License-Identifier: Apache-2.0 */
/* datagram.h: UDP datagrams as the pure code and the sockets hand them to each other. */
#ifndef P2POS_QUIC_DATAGRAM_H
#define P2POS_QUIC_DATAGRAM_H

#include "proto/base/bytes.h"
#include "proto/multi/maddr.h"

#define DATAGRAM_BYTES_MAX   65507 /* of UDP's payload over IPv4; nothing longer exists */
#define DATAGRAM_TRAIN_MAX   64    /* datagrams of one train: what the kernel takes at once */
#define DATAGRAM_TRAIN_BYTES 65000 /* of one train in all, below the kernel's own maximum */

/* The two ends of a datagram, ours first. */
struct datagram_path {
	struct maddr_ip local, remote;
};

static inline bool datagram_end_eq(const struct maddr_ip *a, const struct maddr_ip *b)
{
	return a->family == b->family && a->port == b->port && memcmp(a->ip, b->ip, sizeof(a->ip)) == 0;
}

static inline bool datagram_path_eq(const struct datagram_path *a, const struct datagram_path *b)
{
	return datagram_end_eq(&a->local, &b->local) && datagram_end_eq(&a->remote, &b->remote);
}

#define ECN_NONE 0 /* else the two bits of the IP header that routers report congestion with (RFC 3168) */

/* One that arrived. */
struct datagram {
	struct datagram_path path;
	uint8_t ecn;       /* ECN_… */
	struct bytes data; /* borrowed until the call that shows it returns */
};

/* Several that leave along one path: they stand behind each other in one buffer, all `segment` bytes
 * long but the last, which may be shorter. One system call sends them (UDP_SEGMENT). */
struct datagram_train {
	struct datagram_path path;
	uint8_t ecn;
	uint8_t dscp;   /* the other six bits of that byte (RFC 2474) */
	size_t segment; /* bytes of each but the last; 1 .. DATAGRAM_BYTES_MAX */
};

#endif
