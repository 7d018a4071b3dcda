/* SPDX-License-Identifier: Apache-2.0 */
/* network_status.h: the alerts and the advice about failed cluster networks. */
#ifndef P2POS_API_NETWORK_STATUS_H
#define P2POS_API_NETWORK_STATUS_H

#include "daemon/control/face.h"
#include "daemon/control/status.h"

/* Appends one alert for each network that has a path down, and one if quorum depends on a single relay. */
void network_status_add(const struct control_node *n, struct node_status *s);

#endif
