/* SPDX-License-Identifier: Apache-2.0 */
/* exclusion_view.h: what the daemon tells a candidate about others with the same addresses (network/exclusion.h). */
#ifndef P2POS_SERVICE_EXCLUSION_VIEW_H
#define P2POS_SERVICE_EXCLUSION_VIEW_H

#include "proto/service/report.h"

#define EXCLUSION_PEERS_MAX 256 /* a candidate that overlaps with more does not start */

/* A rival, or another candidate of this service. */
struct exclusion_peer {
	const char *service, *node;
	const char *ip;        /* at which this node reaches it; may be NULL */
	const char *addresses; /* the keys (resource_list.h) of those that it shares with this candidate */
	enum report_state state;
	uint64_t token;
	bool announces; /* if not, it may never give way */
	bool is_contested, is_online;
	bool is_current; /* the lease under which it reported is not known to have ended */
};

struct exclusion_view {
	uint64_t announced; /* the announcement that a majority has confirmed; 0: none */
	struct exclusion_peer *peers;
	size_t count;
};

#endif
