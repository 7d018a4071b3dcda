/* SPDX-License-Identifier: Apache-2.0 */
/* path_ranking.h: which way to a peer is the best one: how many of its tries were answered, then how fast, then by which transport
 * (http.md H-12). The same ways come in the same order, whatever their order was. */
#ifndef P2POS_RPC_PATH_RANKING_H
#define P2POS_RPC_PATH_RANKING_H

#include "proto/base/clock.h"
#include "proto/multi/maddr.h"

struct ranked_path {
	struct maddr addr;     /* without /p2p */
	const char *transport; /* "quic-v1", "tcp", "wss", "ws", "relay"; another one comes last */
	unsigned tries, answered; /* at least one try */
	int64_t rtt_ns;        /* the fastest answer; counts only when there is one */
	wall_t at;             /* when it was measured */
};

/* Best first. */
void ranked_paths_sort(struct ranked_path *paths, size_t count);

/* The word for how an address is dialled. */
const char *ranked_path_transport(const struct maddr *addr);

#endif
