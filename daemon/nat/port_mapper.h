/* SPDX-License-Identifier: Apache-2.0 */
/* port_mapper.h: has the router before this machine forward our ports, as long as that is wanted; what is said to it and when is
 * in proto/portmap/. */
#ifndef P2POS_NAT_PORT_MAPPER_H
#define P2POS_NAT_PORT_MAPPER_H

#include "daemon/net/listener.h"
#include "proto/portmap/portmap.h"

struct port_mapper;

struct port_mapper_opts {
	struct loop *loop; /* borrowed */
	uint8_t secret[PORTMAP_SECRET_BYTES]; /* see portmap_init() */
	/* The router promises something else than before. */
	void (*on_changed)(void *arg);
	void *arg;
};

struct port_mapper *port_mapper_new(const struct port_mapper_opts *opts);
/* Gives up what the router forwards; its answer is not waited for. NULL is fine. */
void port_mapper_free(struct port_mapper *r);

/* Has these doors forwarded, as far as others than this machine can get to them; not `wanted`: none. To be called again
 * now and then: the machine may have come into another network. */
void port_mapper_configure(struct port_mapper *r, bool wanted, const struct listen_door *doors, size_t count);

/* What is known; borrowed. NULL: nothing is wanted of it. */
const struct portmap *port_mapper_view(const struct port_mapper *r);

#endif
