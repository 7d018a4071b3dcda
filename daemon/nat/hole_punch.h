/* SPDX-License-Identifier: Apache-2.0 */
/* hole_punch.h: relayed connections become direct ones where routers let them (nat.md section 4; proto/libp2p/dcutr.h).
 *
 * Who was called through a relay begins: it dials the caller where that says it listens, and agrees with it on the
 * moment at which both dial each other. What comes of it is one more connection to that peer, and judged like any; the
 * judge's owner prefers it to the relayed one (proto/cluster/conns.c). Where nothing comes of it the relayed one stays,
 * and some time later there is another try: a router may have been changed. */
#ifndef P2POS_NAT_HOLE_PUNCH_H
#define P2POS_NAT_HOLE_PUNCH_H

#include "daemon/net/dialer.h"
#include "daemon/net/listener.h"

#define PUNCHES_MAX      64 /* relayed connections that are worked on; further ones stay as they are */
#define PUNCHES_SEEN_MAX 8  /* the newest addresses under which others see us */

struct punches;

struct punches_opts {
	struct streams *streams;
	struct dialer *dialer;
	struct quic_ports *ports;
	struct identify_service *identify;
	struct self *self;
	struct rng *rng;
	/* Where the peer says that it listens: up to `max` addresses. */
	size_t (*listens)(void *arg, const struct peer_id *peer, struct maddr *ret, size_t max);
	void *arg;
};

struct punches *punches_new(const struct punches_opts *opts);
/* Before dialer_free() and streams_free(). NULL is fine. */
void punches_free(struct punches *p);
/* Punches by TCP leave from its doors; NULL: there are none (any more). */
void punches_set_listener(struct punches *p, struct listener *l);

/* The peer of a connection has said what it speaks, and how it sees us. */
void punches_met(struct punches *p, const struct identify_news *news);

/* Did this connection come of a punch, rather than of a dial that found us? For the latest PUNCHES_MAX of them. */
bool punches_made(const struct punches *p, uint64_t conn);

struct punches_stats {
	uint64_t ok, failed;
};
void punches_stats(const struct punches *p, struct punches_stats *ret);

#endif
