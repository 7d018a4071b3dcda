/* SPDX-License-Identifier: Apache-2.0 */
/* fetch.h: fetches a cluster's snapshot from any member over TCP, without a local daemon. The connection is
 * authenticated with this node's key, so the member treats it as coming from a member. */
#ifndef P2POS_CLI_ADMIN_FETCH_H
#define P2POS_CLI_ADMIN_FETCH_H

#include "cli/cli.h"
#include "config/config.h"
#include "proto/p2pos/snapshot.h"

/* A member that may have the snapshot. */
struct fetch_source {
	struct peer_id peer;
	struct maddr seen; /* last known address, possibly with an ephemeral port; may be empty */
};

/* Tries the bootstrap addresses of `cfg` and then `members`, for at most 20 s. On success it returns 0, the snapshot
 * (which the caller deinitializes) and the full address of the node that provided it. Returns P2P_ERR_NOT_FOUND if no
 * node provided a valid snapshot. */
int fetch_snapshot(struct cli *c, const struct config *cfg, const struct key_pair *identity,
	const struct fetch_source *members, size_t count, struct snapshot *ret, struct maddr *ret_from);

#endif
