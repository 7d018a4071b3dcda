/* SPDX-License-Identifier: Apache-2.0 */
/* catch_up.h: the result of a round of core_begin_catch_up(). */
#ifndef P2POS_CLUSTER_CATCH_UP_H
#define P2POS_CLUSTER_CATCH_UP_H

#include "proto/cluster/core.h"

/* For a round that core_is_caught_up() has ended. Returns whether a quorum has responded. If not, this node may have
 * missed a revocation. */
bool core_is_round_confirmed(const struct core *c, struct core_round round);

#endif
