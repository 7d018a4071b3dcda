/* SPDX-License-Identifier: Apache-2.0 */
/* relay_status.h: serializes the relay server, this node's reservations and hole punching for node.status. */
#ifndef P2POS_API_RELAY_STATUS_H
#define P2POS_API_RELAY_STATUS_H

#include <jansson.h>

#include "daemon/control/face.h"

json_t *relay_json(const struct control_node *n);

#endif
