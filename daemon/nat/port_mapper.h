/* SPDX-License-Identifier: Apache-2.0 */
/* port_mapper.h: asks the default gateway to forward this node's ports, and keeps the mappings alive. The protocols and
 * their timing are in proto/portmap/. */
#ifndef P2POS_NAT_PORT_MAPPER_H
#define P2POS_NAT_PORT_MAPPER_H

#include "daemon/net/listener.h"
#include "proto/portmap/portmap.h"

struct port_mapper;

struct port_mapper_opts {
	struct loop *loop; /* borrowed */
	uint8_t secret[PORTMAP_SECRET_BYTES]; /* see portmap_init() */
	/* Called when the mappings have changed. */
	void (*on_changed)(void *arg);
	void *arg;
};

struct port_mapper *port_mapper_new(const struct port_mapper_opts *opts);
/* Deletes the mappings without waiting for the router's response. Accepts NULL. */
void port_mapper_free(struct port_mapper *r);

/* Maps the ports of the IPv4 listeners that are not on loopback, or deletes all mappings unless `wanted`. Call it
 * periodically, because the host may have moved to another network. */
void port_mapper_configure(struct port_mapper *r, bool wanted, const struct listen_door *sockets, size_t count);
/* See portmap_renew(). */
void port_mapper_renew(struct port_mapper *r);

/* Returns the current state, borrowed, or NULL while port mapping is inactive. */
const struct portmap *port_mapper_view(const struct port_mapper *r);

#endif
