/* SPDX-License-Identifier: Apache-2.0 */
/* upnp.h: ports forwarded by a router that speaks UPnP alone (IGD). It takes seconds: for thread_pool_run() only. */
#ifndef P2POS_IO_UPNP_H
#define P2POS_IO_UPNP_H

#include <stdatomic.h>

#include "proto/portmap/portmap.h"

#define UPNP_URL_SIZE  256
#define UPNP_SEARCH_MS 1500 /* for a router to answer to each of the names that it may have */

struct upnp_request {
	struct maddr_ip client;  /* our address on the way to the router */
	bool is_removal;             /* take the ports back instead */
	struct portmap_upnp_port ports[PORTMAP_PORTS_MAX]; /* asked for; then what became of each */
	size_t count;
	struct maddr_ip ip;      /* the router's outside; family 0: there is none that speaks it */
	char url[UPNP_URL_SIZE]; /* where it describes itself; "": it is looked for, and written here */
	atomic_bool is_cancelled;      /* nobody wants it any more, which any thread may say: it ends within UPNP_SEARCH_MS, and what
				  * was forwarded is taken back */
};

void upnp_run(struct upnp_request *req);

#endif
