/* SPDX-License-Identifier: Apache-2.0 */
/* hole_punch.h: upgrades relayed connections to direct ones by hole punching (nat-protocol.md section 4;
 * proto/libp2p/dcutr.h).
 *
 * The side that accepted the relayed connection starts. It dials the peer's listening addresses, and agrees with the
 * peer on a moment at which both dial each other. The result is an additional connection that passes the usual
 * admission check; the cluster core then prefers it to the relayed one. After a failure the relayed connection stays,
 * and the attempt is repeated later, because a router may have changed. */
#ifndef P2POS_NAT_HOLE_PUNCH_H
#define P2POS_NAT_HOLE_PUNCH_H

#include "daemon/net/dialer.h"
#include "daemon/net/listener.h"

#define HOLE_PUNCHES_MAX      64 /* concurrent upgrades; further connections stay relayed */

struct hole_puncher;
struct proxy;

struct hole_puncher_opts {
	struct streams *streams;
	struct dialer *dialer;
	struct quic_ports *ports;
	struct identify_service *identify;
	struct self *self;
	struct rng *rng;
	const struct proxy *proxy; /* may be NULL; while it is enabled, no upgrade is attempted */
	/* Writes up to `max` of the peer's advertised addresses, and returns their number. */
	size_t (*listens)(void *arg, const struct peer_id *peer, struct maddr *ret, size_t max);
	void *arg;
};

struct hole_puncher *hole_puncher_new(const struct hole_puncher_opts *opts);
/* Call it before dialer_free() and streams_free(). Accepts NULL. */
void hole_puncher_free(struct hole_puncher *p);
/* TCP hole punching connects from this listener's ports. NULL disables it. Ends all upgrades. */
void hole_puncher_set_listener(struct hole_puncher *p, struct listener *l);

/* Learns our observed address from an identify result, and returns true if it has changed. On a relayed connection it
 * starts an upgrade instead, or ends its backoff, because a push means that the peer has changed. */
bool hole_puncher_on_identify(struct hole_puncher *p, const struct identify_news *news, bool is_member);
/* Ends every backoff, because an address of this node has changed. */
void hole_puncher_restart(struct hole_puncher *p);
/* Returns whether a relayed connection is waiting for its upgrade. */
bool hole_puncher_is_waiting(const struct hole_puncher *p);

/* Returns whether hole punching, not an ordinary dial, made this connection. The last HOLE_PUNCHES_MAX are known. */
bool hole_puncher_made_conn(const struct hole_puncher *p, uint64_t conn);

struct hole_puncher_stats {
	uint64_t ok, failed;
};
void hole_puncher_stats(const struct hole_puncher *p, struct hole_puncher_stats *ret);

#endif
