/* SPDX-License-Identifier: Apache-2.0 */
/* upnp.h: port mapping on routers that support only UPnP IGD. It blocks for seconds, so use thread_pool_run(). */
#ifndef P2POS_IO_UPNP_H
#define P2POS_IO_UPNP_H

#include <stdatomic.h>

#include "proto/portmap/portmap.h"

#define UPNP_URL_SIZE  256
#define UPNP_SEARCH_MS 1500 /* for a router to respond to each search target */

struct upnp_request {
	struct maddr_ip client;                            /* the local address that faces the router */
	bool is_removal;                                   /* delete the mappings instead of adding them */
	struct portmap_upnp_port ports[PORTMAP_PORTS_MAX]; /* the requested mappings, and then their results */
	size_t count;
	struct maddr_ip ip;      /* the router's external address; family 0 if no router was found */
	char url[UPNP_URL_SIZE]; /* URL of the router's description; if empty, it is discovered and set */
	/* Any thread may set this. The search then ends within UPNP_SEARCH_MS, and added mappings are deleted. */
	atomic_bool is_cancelled;
};

void upnp_run(struct upnp_request *req);

#endif
