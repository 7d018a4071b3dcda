/* SPDX-License-Identifier: Apache-2.0 */
/* entry_facts.h: collects from the running node how the cluster is reached (proto/mesh/entry_points.h). */
#ifndef P2POS_API_ENTRY_FACTS_H
#define P2POS_API_ENTRY_FACTS_H

#include "daemon/control/client.h"
#include "proto/mesh/entry_points.h"
#include "proto/view/alert.h"

/* Appends this node's addresses. It need not be a member. */
void entry_facts_collect_own(const struct control *c, struct entry_list *to);

/* Fills `ret`, which needs entry_points_deinit(). It has no members if this node is not a member. */
void entry_facts_collect(const struct control *c, struct entry_points *ret);
/* The response to a call that needs a member. */
struct answer *entry_facts_refuse(struct call *c);

/* Returns a new array with the addresses of `announce` that evidently no longer lead to this node. */
json_t *entry_facts_list_stale_announce(const struct control *c);
/* Adds the alerts about `announce` and the DNS records. They need more evidence than the checks of `doctor`. */
void entry_facts_add_alerts(const struct control *c, struct view_alerts *alerts);

#endif
