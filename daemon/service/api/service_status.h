/* SPDX-License-Identifier: Apache-2.0 */
/* service_status.h: shows services in results and events. rpc-methods.md describes SERVICE. */
#ifndef P2POS_API_SERVICE_STATUS_H
#define P2POS_API_SERVICE_STATUS_H

#include <jansson.h>

#include "daemon/control/control.h"
#include "daemon/control/status.h"
#include "proto/service/registry/registry.h"

/* A new SERVICE, or NULL if the name is unknown. */
json_t *service_status_get(const struct control_node *n, const char *name);
/* A new array of all. */
json_t *service_status_list(const struct control_node *n);

void service_status_add(const struct control_node *n, struct node_status *s);

void service_status_send_event(struct control *c, const struct registry_decision *d);

#endif
