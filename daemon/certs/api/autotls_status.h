/* SPDX-License-Identifier: Apache-2.0 */
/* autotls_status.h: serializes the state of AutoTLS for autotls.status and node.status. */
#ifndef P2POS_API_AUTOTLS_STATUS_H
#define P2POS_API_AUTOTLS_STATUS_H

#include <jansson.h>

#include "daemon/control/face.h"

/* Returns the result of autotls.status, or JSON null if the node does not provide it. */
json_t *autotls_json(const struct control_node *n);

#endif
