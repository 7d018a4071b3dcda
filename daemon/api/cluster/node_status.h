/* SPDX-License-Identifier: Apache-2.0 */
/* node_status.h: the result of node.status, from which the metrics and the notifications take the problems. */
#ifndef P2POS_API_NODE_STATUS_H
#define P2POS_API_NODE_STATUS_H

#include <jansson.h>

struct control;

/* Returns a new object. */
json_t *node_status_build(struct control *c);

#endif
