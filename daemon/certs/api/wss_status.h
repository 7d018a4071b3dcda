/* SPDX-License-Identifier: Apache-2.0 */
/* wss_status.h: serializes the secure WebSocket listener and its certificate for node.status. */
#ifndef P2POS_API_WSS_STATUS_H
#define P2POS_API_WSS_STATUS_H

#include <jansson.h>

#include "daemon/control/face.h"
#include "proto/view/alert.h"

/* Returns {"port","names","valid_to","days_left","fault"}, or null if secure WebSocket is not enabled. Problems are
 * appended to `alerts` as {"type","text","since"}. */
json_t *wss_status_json(const struct control_node *n, struct view_alerts *alerts);

#endif
