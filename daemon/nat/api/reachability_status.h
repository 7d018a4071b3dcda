/* SPDX-License-Identifier: Apache-2.0 */
/* reachability_status.h: reports whether this node can be dialed, in node.status, node.addresses, node.explain and
 * events. */
#ifndef P2POS_API_REACHABILITY_STATUS_H
#define P2POS_API_REACHABILITY_STATUS_H

#include <jansson.h>

#include "daemon/control/control.h"
#include "daemon/control/status.h"
#include "daemon/nat/feature.h"

/* Returns REACHABILITY of rpc-methods.md. */
json_t *reach_json(const struct control_node *n);

/* Adds a note for each public address of this host that cannot be dialed from outside. */
void reach_explain(const struct control_node *n, struct node_status *s);

/* Tells subscribers that the state of an address has changed. */
void control_send_reach_event(struct control *c, const struct dialable_addr *a);

#endif
