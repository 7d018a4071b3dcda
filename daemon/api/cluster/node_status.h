/* SPDX-License-Identifier: Apache-2.0 */
/* node_status.h: collects the status of this node, and exports it as metrics. */
#ifndef P2POS_API_NODE_STATUS_H
#define P2POS_API_NODE_STATUS_H

#include "daemon/control/status.h"

struct control;

/* `reply` is NULL, or the object in which the features set their fields. */
void node_status_collect(struct control *c, json_t *reply, struct node_status *ret);
/* Also collects the texts for node.explain. */
void node_status_explain(struct control *c, struct node_status *ret);
void node_status_deinit(struct node_status *s);

/* Adds the series of the alerts, the problems and the verdict, after metrics_named_begin(). */
void node_status_measure(struct control *c);

#endif
