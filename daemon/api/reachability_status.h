/* SPDX-License-Identifier: Apache-2.0 */
/* reachability_status.h: whether others can dial this node, for node.status, node.addresses, explain and subscribers. */
#ifndef P2POS_API_REACHABILITY_STATUS_H
#define P2POS_API_REACHABILITY_STATUS_H

#include <jansson.h>

#include "daemon/control/control.h"

/* REACHABILITY of proto/rpc/README.md. */
json_t *reach_json(const struct control_node *n);

/* A line for each address of this machine that only those beside it can dial. */
void reach_explain(const struct control_node *n, json_t *notes);

/* From wiring: something else holds for one of our addresses. */
void control_send_reach_event(struct control *c, const struct dialable_addr *a);

#endif
