/* SPDX-License-Identifier: Apache-2.0 */
/* discovery.h: finds clusters on the local network segments by mDNS. The announcements are not authenticated, so the
 * user must compare the fingerprint of the cluster's key. */
#ifndef P2POS_CLI_ADMIN_DISCOVERY_H
#define P2POS_CLI_ADMIN_DISCOVERY_H

#include "cli/cli.h"
#include "proto/multi/maddr.h"
#include "proto/p2pos/cluster_note.h"
#include "proto/p2pos/tokens.h"

#define DISCOVERY_WAIT_MS       2000               /* how long responses are collected */
#define DISCOVERY_CLUSTERS_MAX  16                 /* further clusters are dropped, with a note */
#define DISCOVERY_ADDRESSES_MAX JOIN_BOOTSTRAP_MAX /* per cluster; further ones are dropped silently */
#define DISCOVERY_PER_NODE_MAX  2                  /* leaves room for the addresses of several nodes */

struct discovered_cluster {
	struct cluster_note note;
	size_t count;
	struct maddr at[DISCOVERY_ADDRESSES_MAX]; /* each ends in /p2p/ID */
};

struct discovered_clusters {
	size_t count;
	struct discovered_cluster at[DISCOVERY_CLUSTERS_MAX];
	bool is_truncated;
};

/* Sends queries on each interface and collects responses for DISCOVERY_WAIT_MS. Returns 0, or an errno if no interface
 * could be used. */
int discovery_query(struct discovered_clusters *ret);

/* For `join --local`: lists the clusters that respond, and lets the user confirm one by its fingerprint, or select it
 * with --key and --yes. `ret` gets what a join string would contain. Returns 0, or the exit code after printing the
 * error. */
int discovery_select_cluster(struct cli *c, struct join_token *ret);

#endif
