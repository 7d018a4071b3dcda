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

#define HOLE_PUNCHES_MAX      64 /* relayed connections that are worked on; further ones stay as they are */
#define HOLE_PUNCH_OBSERVED_MAX 8  /* the newest addresses under which others see us */

struct hole_puncher;

struct hole_puncher_opts {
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

struct hole_puncher *hole_puncher_new(const struct hole_puncher_opts *opts);
/* Before dialer_free() and streams_free(). NULL is fine. */
void hole_puncher_free(struct hole_puncher *p);
/* Punches by TCP leave from its doors; NULL: there are none (any more). */
void hole_puncher_set_listener(struct hole_puncher *p, struct listener *l);

/* The peer of a connection has said what it speaks, and how it sees us. */
void hole_puncher_on_identify(struct hole_puncher *p, const struct identify_news *news);

/* Did this connection come of a punch, rather than of a dial that found us? For the latest HOLE_PUNCHES_MAX of them. */
bool hole_puncher_made_conn(const struct hole_puncher *p, uint64_t conn);

struct hole_puncher_stats {
	uint64_t ok, failed;
};
void hole_puncher_stats(const struct hole_puncher *p, struct hole_puncher_stats *ret);

#endif
