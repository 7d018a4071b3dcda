/* SPDX-License-Identifier: Apache-2.0 */
/* autotls_status.h: the certificate that the node gets by itself, for autotls.status and node.status. */
#ifndef P2POS_API_AUTOTLS_STATUS_H
#define P2POS_API_AUTOTLS_STATUS_H

#include <jansson.h>

#include "daemon/control/face.h"

/* The result of autotls.status; null where there is no such thing. */
json_t *autotls_json(const struct control_node *n);

#endif
