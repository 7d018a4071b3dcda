/* SPDX-License-Identifier: Apache-2.0 */
/* signs.h: what the ends of a peer's conns and the dials to it leave behind. Facts for the diagnosis
 * (causes.h); nothing else is decided by them. */
#ifndef P2POS_CLUSTER_SIGNS_H
#define P2POS_CLUSTER_SIGNS_H

#include "proto/liveness/alive.h"
#include "proto/mesh/addrs.h"

#define SIGNS_FORGET_SEC 600 /* an end that long ago does not belong to the next one */

struct core;
struct link;
struct peer;

/* Zero: nothing was seen. */
struct signs {
	uint32_t first_end, last_end; /* mono_sec() of the ends in a row */
	uint16_t ends;              /* so often its process went without a goodbye */
	uint8_t lists_lost;         /* conns in a row that fell silent with a list under way */
	bool may_have_ended;        /* its conn broke off, and nobody has been there since */
};

/* The conn that stood for the peer is over. */
void signs_conn_over(const struct core *c, struct peer *p, const struct link *l, enum alive_loss loss,
	mono_t now);
/* A dial to it came to nothing. */
void signs_dial_over(struct peer *p, mono_t now);

/* How far dials come. Where several addresses failed the one at which the peer was seen tells most,
 * else the one where the dial came farthest. */
enum reach {
	REACH_UNKNOWN,  /* not dialled, or with another end */
	REACH_NO_REPLY, /* no packet comes back */
	REACH_NO_ROUTE, /* the network says that there is no such machine */
	REACH_REFUSED,  /* the machine says that nobody listens */
	REACH_STUCK,    /* it connects, and nobody follows up */
};
/* `p` may be NULL: addresses of nobody in particular. `*ret` is an example, NULL when unknown. */
enum reach signs_reach(const struct addrs *as, const struct peer *p, const struct addr **ret);

#endif
