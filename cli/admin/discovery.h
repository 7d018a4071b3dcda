/* SPDX-License-Identifier: Apache-2.0 */
/* discovery.h: clusters on the network segments of this machine, as their members tell everybody there
 * (proto/p2pos/cluster_note.h). Nothing of it is proven: a person compares the fingerprint. */
#ifndef P2POS_CLI_ADMIN_DISCOVERY_H
#define P2POS_CLI_ADMIN_DISCOVERY_H

#include "cli/cli.h"
#include "proto/multi/maddr.h"
#include "proto/p2pos/cluster_note.h"
#include "proto/p2pos/tokens.h"

#define DISCOVERY_WAIT_MS           2000 /* answers have so long */
#define DISCOVERY_CLUSTERS_MAX 16   /* further ones are left out, which is told */
#define DISCOVERY_ADDRESSES_MAX    JOIN_BOOTSTRAP_MAX /* addresses of one, likewise without a word: a few are enough */
#define DISCOVERY_PER_NODE_MAX     2    /* of one node, so that many of them have a place */

struct discovered_cluster {
	struct cluster_note note;
	size_t count;
	struct maddr at[DISCOVERY_ADDRESSES_MAX]; /* with /p2p */
};

struct discovered_clusters {
	size_t count;
	struct discovered_cluster at[DISCOVERY_CLUSTERS_MAX];
	bool is_truncated;
};

/* Asks on each interface and gathers for DISCOVERY_WAIT_MS. 0, or why nobody could be asked, an errno. */
int discovery_query(struct discovered_clusters *ret);

/* `join --local`: asks, shows who answered, and has one chosen by a person who has compared its fingerprint, or
 * by --key with --yes. 0 with what a join string would have told; or the exit code, said. */
int discovery_select_cluster(struct cli *c, struct join_token *ret);

#endif
