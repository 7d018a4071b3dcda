/* SPDX-License-Identifier: Apache-2.0 */
/* path_probe.h: which addresses of a peer carry data now, and how fast: each is tried three times. One that is in use is asked
 * over its connection, another one is dialled for it, and the connection that is too many ends by itself. */
#ifndef P2POS_NET_PATH_PROBE_H
#define P2POS_NET_PATH_PROBE_H

#include "daemon/net/dialer.h"
#include "daemon/net/ping.h"
#include "proto/rpc/path_ranking.h"

#define PATH_PROBE_ADDRS_MAX      8   /* addresses of one run; further ones are not tried */
#define PATH_PROBE_PINGS    3
#define PATH_PROBE_PING_MS   200 /* an answer that takes longer is none */
#define PATH_PROBE_RUNS_MAX 8   /* at a time; beyond: P2P_ERR_FULL */
#define PATH_PROBE_DIAL_MS  3000 /* for a connection to stand, before it is tried */

struct path_prober;

struct path_prober_opts {
	struct swarm *swarm; /* all borrowed, outlive it */
	struct dialer *dialer;
	struct pings *pings;
};

struct path_prober *path_prober_new(const struct path_prober_opts *opts);
/* Runs that go on end with nothing measured. NULL is fine. */
void path_prober_free(struct path_prober *p);

/* One address to be tried. */
struct path_probe_target {
	struct maddr addr; /* without /p2p */
	uint64_t conn;     /* that is there already and comes by it; 0: none is */
};

/* Told once, never from inside path_probe_start(): those that carry data, best first. */
typedef void path_probe_done_fn(void *arg, const struct ranked_path *paths, size_t count);

/* P2P_ERR_FULL. `targets` is copied. */
int path_probe_start(struct path_prober *p, const struct peer_id *peer, const struct path_probe_target *targets, size_t count,
	path_probe_done_fn *on_done, void *arg);

#endif
