/* SPDX-License-Identifier: Apache-2.0 */
/* fetch.h: the signed list of a cluster's members from whichever of them has it, over TCP, without a daemon
 * here. A member is asked as a member: with this node's key. */
#ifndef P2POS_CLI_ADMIN_FETCH_H
#define P2POS_CLI_ADMIN_FETCH_H

#include "cli/cli.h"
#include "config/config.h"
#include "proto/p2pos/snapshot.h"

/* Somebody who may have it. */
struct fetch_source {
	struct peer_id peer;
	struct maddr seen; /* where he was seen last, which may be a port that he only called from; may be empty */
};

/* Asks where the configuration says, then the members, for 20 s at most. 0 with `ret` (to be deinitialised)
 * and `ret_from`, the whole address of who gave it; P2P_ERR_NOT_FOUND: nobody has a list that holds. */
int fetch_snapshot(struct cli *c, const struct config *cfg, const struct key_pair *identity,
	const struct fetch_source *members, size_t count, struct snapshot *ret, struct maddr *ret_from);

#endif
