/* SPDX-License-Identifier: Apache-2.0 */
/* entry_facts.h: collects from the running node how the cluster is reached (proto/mesh/entry_points.h). */
#ifndef P2POS_API_ENTRY_FACTS_H
#define P2POS_API_ENTRY_FACTS_H

#include "daemon/control/call.h"
#include "proto/mesh/entry_points.h"

/* Appends this node's addresses. It need not be a member. */
void entry_facts_collect_own(struct call *c, struct entry_list *to);

/* Fills `ret`, which needs entry_points_deinit(). Returns NULL, or the error response if this node is not a member. */
struct answer *entry_facts_collect(struct call *c, struct entry_points *ret);

#endif
