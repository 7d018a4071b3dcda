/* SPDX-License-Identifier: Apache-2.0 */
/* wss_status.h: secure WebSocket and its certificate, as an operator should see them. */
#ifndef P2POS_API_WSS_STATUS_H
#define P2POS_API_WSS_STATUS_H

#include <jansson.h>

#include "daemon/control/face.h"

#define CERTIFICATE_ALERT_DAYS 14 /* one that ends earlier is worth a line */

/* {"port","names","valid_to","days_left","fault"}; null where none is wanted. What is wrong with it is
 * appended to `alerts` ({"type","text","since"}). */
json_t *wss_status_json(const struct control_node *n, json_t *alerts);

#endif
