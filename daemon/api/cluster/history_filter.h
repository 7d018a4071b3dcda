/* SPDX-License-Identifier: Apache-2.0 */
/* history_filter.h: the parameters that status.nodes and timeline.get share. */
#ifndef P2POS_API_CLUSTER_HISTORY_FILTER_H
#define P2POS_API_CLUSTER_HISTORY_FILTER_H

#include "daemon/control/call.h"
#include "proto/p2pos/history.h"

/* Reads `peer` and `service` into an empty filter. Returns NULL, or the answer that refuses one of them. */
struct answer *call_history_filter(struct call *c, struct history_filter *filter);

#endif
