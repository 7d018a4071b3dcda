/* SPDX-License-Identifier: Apache-2.0 */
/* path_ranking.h: ranks the network paths to a peer by success rate, then by latency, then by transport (http.md H-12).
 * The result does not depend on the input order. */
#ifndef P2POS_RPC_PATH_RANKING_H
#define P2POS_RPC_PATH_RANKING_H

#include "proto/base/clock.h"
#include "proto/multi/maddr.h"

struct ranked_path {
	struct maddr addr;     /* without /p2p */
	const char *transport; /* "quic-v1", "tcp", "wss", "ws" or "relay"; others rank last */
	unsigned tries, answered; /* `tries` is at least 1 */
	int64_t rtt_ns;        /* the lowest round-trip time; valid only if answered > 0 */
	wall_t at;             /* when it was measured */
};

/* Sorts the best path first. */
void ranked_paths_sort(struct ranked_path *paths, size_t count);

/* Returns the name of the address's transport. */
const char *ranked_path_transport(const struct maddr *addr);

#endif
