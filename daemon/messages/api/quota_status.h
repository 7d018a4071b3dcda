/* SPDX-License-Identifier: Apache-2.0 */
/* quota_status.h: the alerts for full queues, a full history and dead letters. */
#ifndef P2POS_API_QUOTA_STATUS_H
#define P2POS_API_QUOTA_STATUS_H

#include <jansson.h>

#include "daemon/control/control.h"
#include "daemon/control/status.h"

#define QUOTA_STATUS_ALERTS_MAX 8 /* further full quotas are only counted */

/* Appends one alert of node.status for each full quota. */
void quota_status_add_alerts(const struct control_node *n, struct node_status *s);
/* Logs them, and sends them as events. */
void quota_status_announce(struct control *c);

#endif
