/* SPDX-License-Identifier: Apache-2.0 */
/* lease_status.h: shows the lease voters and the problems of proto/lease/problems.h on the control socket. */
#ifndef P2POS_API_LEASE_STATUS_H
#define P2POS_API_LEASE_STATUS_H

#include <jansson.h>

#include "daemon/control/call.h"
#include "daemon/control/control.h"
#include "daemon/control/status.h"
#include "daemon/lease/feature.h"

#define LEASE_STATUS_VACANCIES_SHOWN 8 /* as alerts and notes; further ones are only counted there */

/* LEASE_STATUS of rpc-methods.md; null on a node without the lease module. */
json_t *lease_status_json(const struct control_node *n);

/* Adds the facts, and one alert for each problem. */
void lease_status_add(const struct control_node *n, struct node_status *s);

void lease_status_send_event(struct control *c, const struct lease_problem_event *e);

void lease_status_send_change(struct control *c, const struct holder_change *change);

/* The last holder of a plain lease that has expired and is not dismissed; otherwise NULL. */
const struct lease_holder *lease_status_find_orphan(const struct control_node *n, const char *name);

/* Like lease_drive_after(), but it includes such leases. */
bool lease_status_after(const struct control_node *n, const char *name, struct leases_view *ret);

/* Adds the series of leases and jobs for the next print, after metrics_named_begin(). */
void lease_metrics_measure(const struct control_node *n);

#endif
