/* SPDX-License-Identifier: Apache-2.0 */
/* view.h: what a node without a snapshot can tell about its peers. The other views are in core.h. */
#ifndef P2POS_CLUSTER_VIEW_H
#define P2POS_CLUSTER_VIEW_H

#include "proto/cluster/core.h"

/* Does a connected peer treat this node as a guest? Only a member of a cluster has guests. */
bool core_is_guest_of_cluster(const struct core *c);

#endif
