/* SPDX-License-Identifier: Apache-2.0 */
/* path_probe.h: measures which addresses of a peer work, and their latency. Each address is pinged three times, over
 * its existing connection or over a new one. A redundant connection is then closed by the usual rule. */
#ifndef P2POS_NET_PATH_PROBE_H
#define P2POS_NET_PATH_PROBE_H

#include "daemon/net/dialer.h"
#include "daemon/net/ping.h"
#include "proto/rpc/path_ranking.h"

#define PATH_PROBE_ADDRS_MAX      8   /* addresses in one run; further ones are ignored */
#define PATH_PROBE_PINGS    3
#define PATH_PROBE_PING_MS   200 /* a slower response counts as lost */
#define PATH_PROBE_RUNS_MAX 8   /* concurrent runs; the next fails with P2P_ERR_FULL */
#define PATH_PROBE_DIAL_MS  3000 /* timeout for connecting, before the pings */

struct path_prober;

struct path_prober_opts {
	struct swarm *swarm; /* all pointers are borrowed and must outlive the prober */
	struct dialer *dialer;
	struct pings *pings;
};

struct path_prober *path_prober_new(const struct path_prober_opts *opts);
/* Ends the active runs and calls their callbacks. Accepts NULL. */
void path_prober_free(struct path_prober *p);

/* An address to probe. */
struct path_probe_target {
	struct maddr addr; /* without /p2p */
	uint64_t conn;     /* an existing connection to this address; 0: none */
};

/* Receives the working addresses, best first. It is called once, and never from within path_probe_start(). */
typedef void path_probe_done_fn(void *arg, const struct ranked_path *paths, size_t count);

/* Copies `targets`. Returns 0 or P2P_ERR_FULL. */
int path_probe_start(struct path_prober *p, const struct peer_id *peer, const struct path_probe_target *targets,
	size_t count, path_probe_done_fn *on_done, void *arg);

#endif
